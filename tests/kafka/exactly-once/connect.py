"""A distributed worker of Kafka Connect with exactly-once sources, through a kill of a node and a
kill of the worker. The worker also writes its own configuration in transactions."""
import http.client
import json
from pathlib import Path

from programs import compiled, count_committed, expect_once, read_committed, started

from lib.cluster import EXTRA_PORT
from lib.kafka import KAFKA_VERSION, jars
from lib.kafka_txn import coordinator_of
from lib.report import WATCHDOG

MAIN = "org.apache.kafka.connect.cli.ConnectDistributed"
STEP = 1000  # records before each kill, and after the last
WORKER = {"group.id": "connect", "exactly.once.source.support": "enabled",
          "key.converter": "org.apache.kafka.connect.storage.StringConverter",
          "value.converter": "org.apache.kafka.connect.storage.StringConverter",
          "config.storage.topic": "configs", "offset.storage.topic": "offsets",
          "status.storage.topic": "statuses", "offset.storage.partitions": 2,
          "status.storage.partitions": 1, "plugin.discovery": "service_load",
          "scheduled.rebalance.max.delay.ms": 0}


def is_configured(port, config):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=WATCHDOG)
    try:
        c.request("PUT", "/connectors/numbers/config", json.dumps(config),
                  {"Content-Type": "application/json"})
        return c.getresponse().status in (200, 201)
    except OSError:
        return False
    finally:
        c.close()


def check(cluster):
    libraries = jars(KAFKA_VERSION, ("connect-runtime",))
    classes = compiled(cluster, Path(__file__).with_name("Numbers.java"), libraries)
    services = classes / "META-INF/services"
    services.mkdir(parents=True)
    (services / "org.apache.kafka.connect.source.SourceConnector").write_text("Numbers\n")
    port, limit = EXTRA_PORT + cluster.offset + len(cluster.nodes), Path(cluster.dir, "limit")
    config = cluster.java_config(WORKER | {"listeners": f"http://127.0.0.1:{port}"})

    def start():
        return started(cluster, "connect", MAIN, config, directory=libraries, classes=classes)

    def allow_and_await(worker, allowed, awaited):
        limit.write_bytes(bytes(allowed))
        worker.wait_until(lambda: count_committed(cluster, "numbers") >= awaited,
                          f"{awaited} records are committed")

    cluster.create_topic("numbers", 2)
    with start() as worker:
        worker.wait_until(lambda: is_configured(port, {
            "connector.class": "Numbers", "exactly.once.support": "required", "limit": str(limit)}),
            "the worker accepts the connector")
        allow_and_await(worker, STEP, 1)
        coordinator_of(cluster, "connect-numbers-0").kill9()
        allow_and_await(worker, 2 * STEP, STEP + 1)
    cluster.start()
    with start() as worker:
        allow_and_await(worker, 3 * STEP, 3 * STEP)
    expect_once(read_committed(cluster, "numbers"), map(str, range(3 * STEP)))
