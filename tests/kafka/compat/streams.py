"""Kafka Streams with its default guarantee, at least once. It creates a repartition topic and a
compacted changelog, deletes the records that it has processed, and brings its own assignor."""
import collections
from pathlib import Path

from lib.etcd import finish
from lib.kafka import EARLIEST, KAFKA_VERSION, jars, java, running
from lib.report import expect, wait_until

PARTITIONS = 4
LINES = [f"all {n % 3} of-{n % 40}" for n in range(200)]


def counts(cluster):
    return {r.key.decode(): int(r.value)
            for partition in range(PARTITIONS) for r in cluster.consume("counts", partition)}


def is_purged(cluster):
    topic, = (t.name for t in cluster.call("Metadata", 12, topics=None).topics
              if t.name.endswith("-repartition"))
    return all(cluster.offset_at(topic, p, EARLIEST) == cluster.offset_at(topic, p)
               for p in range(PARTITIONS))


def word_count(cluster):
    """The second run has an empty state directory, so it restores the counts from the changelog."""
    directory = jars(KAFKA_VERSION, ("kafka-streams",))
    wanted = collections.Counter()
    for topic in ("lines", "counts"):
        cluster.create_topic(topic, PARTITIONS)
    for run in ("first", "second"):
        for partition in range(PARTITIONS):
            cluster.produce("lines", partition, LINES)
            wanted.update(" ".join(LINES).split())
        with running(java(str(Path(__file__).with_name("WordCount.java")), cluster.bootstrap(),
                          f"{cluster.dir}/{run}", directory=directory)) as application:
            def has_counted(application=application):
                expect(application.poll() is None, "the application has ended")
                return counts(cluster) == wanted

            wait_until(has_counted, lambda: f"the counts are {wanted}: {counts(cluster)}", 0.5)
            wait_until(lambda: is_purged(cluster), "the repartition topic is emptied", 0.5)
            finish(application, "stop\n")
