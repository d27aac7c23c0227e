"""A client for clients.py."""
import os
import select
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.kafka import confluent_kafka

PROTOCOLS = {
    "cooperative": {"partition.assignment.strategy": "cooperative-sticky",
                    "heartbeat.interval.ms": 300},
    "consumer": {"group.protocol": "consumer"},
}


def produce(config, topic, compression):
    producer = confluent_kafka().Producer(
        config | {"compression.type": compression, "enable.idempotence": True})
    errors = []
    for key, value in (line.strip().split(":") for line in sys.stdin):
        producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    sys.exit(next(filter(None, errors), None))


def consume(config, topic, protocol):
    consumer = confluent_kafka().Consumer(config | PROTOCOLS[protocol] | {
        "group.id": topic, "auto.offset.reset": "earliest", "enable.auto.commit": False,
        "check.crcs": True})
    consumer.subscribe([topic])
    while not select.select([sys.stdin], [], [], 0)[0]:
        records = consumer.consume(1000, 0.1)
        for r in records:
            if r.error():
                sys.exit(r.error())
            print(r.partition(), r.offset(), r.value().decode(), flush=True)
        if records:
            consumer.commit(asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    action, servers, *rest = sys.argv[1:]
    {"produce": produce, "consume": consume}[action]({"bootstrap.servers": servers}, *rest)
