"""Effects of the settings of the Kafka listener."""
from effects import SMALL, Rig, shows

from lib.kafka import KafkaCluster
from lib.report import expect, wait_until


def started(rig: Rig, *flags: str) -> KafkaCluster:
    cluster = rig.of_case.enter_context(KafkaCluster(rig.path("kafka"), 1, [*SMALL, *flags]))
    cluster.start()
    return cluster


@shows("--kafka", "--announce-kafka-port")
def metadata_names_the_advertised_address(rig: Rig) -> None:
    plain = started(rig)
    mapped = started(rig, "--announce-kafka-port", "1004")
    for cluster, port in (plain, plain.kafka_port(plain.node(1))), (mapped, 1004):
        brokers = [(b.host, b.port) for b in cluster.call("Metadata", 12, topics=[]).brokers]
        expect(brokers == [("127.0.0.1", port)], f"clients are sent to {brokers}")
    expect("quorate_kafka_" not in rig.plain.metrics(), "a node without --kafka has its metrics")


@shows("--kafka-idle-timeout")
def an_idle_connection_is_closed(rig: Rig) -> None:
    """The default is longer than the watchdog."""
    cluster = started(rig, "--kafka-idle-timeout", "1s")
    with cluster.connect() as c:
        expect(c.socket.recv(1) == b"", "the node sent something")
    wait_until(lambda: cluster.node(1).metric("kafka_connections_idle_closed_total") >= 1,
               "the connection is counted")
