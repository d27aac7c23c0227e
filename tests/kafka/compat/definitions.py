"""Quorate takes each spelling of each topic setting that Kafka takes."""
import tempfile

from lib.kafka import KafkaCluster, RealKafka
from lib.report import WATCHDOG, expect

TOPIC = 2
VALUES = ["", "0", "1", "-1", "-2", "-3", "+5", "007", " 2000000\n", "\t1", str(2**31 - 1),
          str(2**63 - 1), "1e-2", ".5", "0.5d", "TRUE", "false\n", "compact,\n delete", "compact,",
          "delete,delete", "none", "lz4", "LogAppendTime", "*", "0:1,", "0:1,,1:1"]


def accepted(cluster, name):
    reply = cluster.call("CreateTopics", 7, validate_only=True, timeout_ms=WATCHDOG * 500, topics=[
        {"name": str(index), "num_partitions": 1, "replication_factor": 1,
         "configs": [{"name": name, "value": value}]} for index, value in enumerate(VALUES)])
    return {VALUES[int(topic.name)] for topic in reply.topics if not topic.error_code}


def check(directory):
    with RealKafka(tempfile.mkdtemp(dir=directory), 1) as kafka:
        kafka.start()
        kafka.create_topic("t")
        described, = kafka.call("DescribeConfigs", 4, resources=[
            {"resource_type": TOPIC, "resource_name": "t"}]).results
        wanted = {config.name: accepted(kafka, config.name) for config in described.configs}
    expect(wanted and all(wanted.values()), f"a setting needs a valid value: {wanted}")
    with KafkaCluster(tempfile.mkdtemp(dir=directory), 1) as cluster:
        cluster.start()
        for name, values in wanted.items():
            refused = values - accepted(cluster, name)
            expect(not refused, f"{name} refuses {refused}")
