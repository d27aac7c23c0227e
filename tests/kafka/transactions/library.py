"""confluent-kafka copies a topic exactly once, with TLS and only the rights that it needs."""
from lib.kafka import confluent_kafka
from lib.kafka_txn import committed_values, coordinator_of
from lib.patience import administer
from lib.report import WATCHDOG, wait_until
from lib.topics import equal

ROUNDS, RECORDS = 4, 10  # of each round
RIGHTS = ("allow=read:topic:in", "allow=write:topic:out", "allow=read:group:copier",
          "allow=write:transactional-id:copier")
PROMPT = {"reconnect.backoff.max.ms": 100, "topic.metadata.refresh.interval.ms": 200,
          "log_level": 0}


def copies_through_kills(cluster):
    kafka, values = confluent_kafka(), [str(n) for n in range(ROUNDS * RECORDS)]
    cluster.add_admin()
    administer(cluster, "user", "set", "copier", "on", ">password", *RIGHTS)
    for topic in "in", "out":
        cluster.create_topic(topic)
    cluster.produce("in", 0, values)
    config = cluster.librdkafka_config() | PROMPT | {"sasl.username": "copier"}
    consumer = kafka.Consumer(config | {"group.id": "copier", "enable.auto.commit": False})
    consumer.assign([kafka.TopicPartition("in", 0, 0)])
    producer = kafka.Producer(config | {"transactional.id": "copier",
                                        "transaction.timeout.ms": 5 * WATCHDOG * 1000})
    producer.init_transactions(WATCHDOG)

    def write(messages):
        producer.begin_transaction()
        for message in messages:
            producer.produce("out", message.value())
        producer.send_offsets_to_transaction(
            [kafka.TopicPartition("in", 0, messages[-1].offset() + 1)],
            consumer.consumer_group_metadata(), WATCHDOG)
        equal(producer.flush(WATCHDOG), 0, "records that are not sent")

    victims = (None, lambda: coordinator_of(cluster, "copier"),
               lambda: cluster.partition_leader("out"), lambda: cluster.coordinator("copier"))
    for victim in victims:
        messages = [wait_until(lambda: (m := consumer.poll(0.1)) and not m.error() and m, "input")
                    for _ in range(RECORDS)]
        write(messages)
        producer.abort_transaction(WATCHDOG)
        write(messages)
        if victim:
            victim().kill9()
        producer.commit_transaction(WATCHDOG)
        cluster.make_whole()
    committed, = consumer.committed([kafka.TopicPartition("in", 0)], WATCHDOG)
    consumer.close()
    equal(committed.offset, len(values), "the group's offset")
    wait_until(lambda: len(committed_values(cluster, "out")) >= len(values), "the last marker")
    equal(cluster.kcat("-C", "-t", "out", "-e").split(), values, "what kcat reads")


CASES = [("confluent-kafka copies exactly once through kills, with TLS and users",
          copies_through_kills)]
