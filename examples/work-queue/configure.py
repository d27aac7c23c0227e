#!/usr/bin/env python3
"""Creates the topics `jobs` and `failed-jobs`, and configures the share group `workers`.

    configure.py 127.0.0.1:9092 [SETTING=VALUE...]      the settings are librdkafka's"""
import sys
from concurrent.futures import Future

from confluent_kafka.admin import (  # type: ignore
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)

TOPICS = {"jobs": {}, "failed-jobs": {"errors.deadletterqueue.group.enable": "true"}}
GROUP = {
    "share.auto.offset.reset": "earliest",  # also jobs from before the first worker
    "share.record.lock.duration.ms": "10000",
    "errors.deadletterqueue.topic.name": "failed-jobs",
    "errors.deadletterqueue.copy.record.enable": "true",
}


def wait(futures: dict[object, Future[None]]) -> None:
    for future in futures.values():
        future.result()


def main(servers: str, *settings: str) -> None:
    admin = AdminClient({"bootstrap.servers": servers} | dict(s.split("=", 1) for s in settings))
    wait(admin.create_topics([NewTopic(name, 1, config=config) for name, config in TOPICS.items()]))
    entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
               for name, value in GROUP.items()]
    wait(admin.incremental_alter_configs(
        [ConfigResource(ResourceType.GROUP, "workers", incremental_configs=entries)]))


if __name__ == "__main__":
    main(*sys.argv[1:])
