#!/usr/bin/env python3
"""A worker of the share group `workers`. Each record of the topic `jobs` is a number to factorise.

    worker.py 127.0.0.1:9092 [SETTING=VALUE...]     the settings are librdkafka's"""
import sys

from confluent_kafka import AcknowledgeType, Message, ShareConsumer  # type: ignore


def factorise(number: int) -> list[int]:
    if not 2 <= number < 10**12:
        raise ValueError("out of range")
    factors, divisor = [], 2
    while divisor * divisor <= number:
        if number % divisor:
            divisor += 1
        else:
            factors.append(divisor)
            number //= divisor
    return [*factors, number]


def handle(job: Message) -> AcknowledgeType:
    """RELEASE would be the answer to a temporary failure: the job is then delivered again."""
    text = (job.value() or b"").decode(errors="replace")
    try:
        print(text, "=", " * ".join(map(str, factorise(int(text)))), flush=True)
    except ValueError:
        print(text, "is rejected", flush=True)
        return AcknowledgeType.REJECT
    return AcknowledgeType.ACCEPT


def main(servers: str, *settings: str) -> None:
    config = {"bootstrap.servers": servers, "group.id": "workers",
              "share.acknowledgement.mode": "explicit", "max.poll.records": 10}
    with ShareConsumer(config | dict(each.split("=", 1) for each in settings)) as consumer:
        consumer.subscribe(["jobs"])
        while True:
            for job in consumer.poll(1):  # also sends the acknowledgements of the last round
                if job.error():
                    print(job.error(), file=sys.stderr)
                else:
                    consumer.acknowledge(job, handle(job))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except KeyboardInterrupt:
        pass
