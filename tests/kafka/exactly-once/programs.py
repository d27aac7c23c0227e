"""Java programs that run beside a case, and the check of their output."""
import collections
import contextlib
from pathlib import Path

from lib.cluster import run_limited
from lib.kafka import java, java_program, output_of, running
from lib.kafka_txn import committed_records
from lib.report import WATCHDOG, expect, wait_until

PATIENCE = 5 * WATCHDOG  # a wait includes the start of a JVM and the timeouts of its clients


class Program:
    def __init__(self, process, log):
        self.process, self.log = process, log

    def wait_until(self, condition, what):
        def holds():
            expect(self.process.poll() is None, f"the program of {self.log.name} has ended")
            return condition()

        return wait_until(holds, what, 0.3, PATIENCE)


@contextlib.contextmanager
def started(cluster, name, main, *words, **options):
    """The end of the block is a kill -9. The name of the log makes a failure print its end."""
    log = Path(cluster.dir, f"node-{name}.log")
    with log.open("a") as output, running(java(main, *words, log_level="warn", **options),
                                          stdout=output, stderr=output) as process:
        yield Program(process, log)


def compiled(cluster, source, libraries):
    """The directory of its classes."""
    classes = Path(cluster.dir, "classes")
    output_of(run_limited([java_program("javac"), "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp",
                           f"{libraries}/*", "-d", str(classes), str(source)], PATIENCE))
    return classes


def count_committed(cluster, topic):
    return sum(len(committed_records(cluster, topic, p.partition_index))
               for p in cluster.topic_metadata(topic).partitions)


def expect_once(found, wanted):
    found, wanted = collections.Counter(found), collections.Counter(wanted)
    expect(wanted and found == wanted,
           f"lost: {list(wanted - found)[:10]}; repeated or aborted: {list(found - wanted)[:10]}")


def read_committed(cluster, topic):
    """By an outside client."""
    return cluster.kcat("-C", "-t", topic, "-eq", "-Xisolation.level=read_committed").splitlines()
