"""Kafka's StreamsSmokeTest. One process writes for 90 s and verifies, and another is the job."""
from programs import PATIENCE, count_committed, started

from lib.kafka import maven
from lib.report import expect

VERSION = "4.2.2"  # the test jar of 4.4.0 lacks the driver
MAIN = "org.apache.kafka.streams.tests.StreamsSmokeTest"
TOPICS = ("data", "echo", "max", "min", "min-suppressed", "min-raw", "dif", "sum", "sws-raw",
          "sws-suppressed", "cnt", "avg", "tagg", "fk")


def check(cluster):
    libraries = maven(f"streams-smoke-{VERSION}", [
        f"org.apache.kafka:{name}:{VERSION}{classifier}"
        for name in ("kafka-streams", "kafka-clients") for classifier in ("", ":test")])
    for topic in TOPICS:
        cluster.create_topic(topic, 2)
    config = cluster.java_config({"processing.guarantee": "exactly_once_v2",
                                  "state.dir": f"{cluster.dir}/state"})
    with (started(cluster, "job", MAIN, config, "process", directory=libraries) as job,
          started(cluster, "driver", MAIN, config, "run", directory=libraries) as driver):
        job.wait_until(lambda: count_committed(cluster, "echo"), "the job has committed")
        cluster.partition_leader("echo").kill9()
        driver.process.wait(2 * PATIENCE)
    lines = driver.log.read_text().splitlines()
    expect("SUCCESS" in lines and "ALL-RECORDS-DELIVERED" in lines, "\n".join(lines[-40:]))
