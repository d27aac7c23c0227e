"""MirrorMaker 2 copies from Kafka, with the file and the commands of migrate-kafka.md."""
import re
from pathlib import Path

from operations.guides.run import ROOT, fenced_blocks
from lib.cluster import run_limited
from lib.kafka import RealKafka, jars, java, output_of, running
from lib.report import WATCHDOG, expect, wait_until

PAGE = ROOT / "docs/how-to/migrate-kafka.md"
SCRIPTS = {"connect-mirror-maker.sh": "org.apache.kafka.connect.mirror.MirrorMaker",
           "kafka-consumer-groups.sh": "ConsumerGroupCommand"}
PARTITIONS = 3
RECORDS = 300  # of each partition, before MirrorMaker starts
DELETED = 100  # from the start of each partition, so that offsets differ between the clusters
ORDERS = {"resource_type": 2, "resource_name": "orders"}
COPIED = {"retention.ms": str(30 * 86_400_000), "max.message.bytes": "2000000",
          "compression.type": "gzip"}
NOT_COPIED = {"unclean.leader.election.enable": "true"}
ONE_BROKER = "\noffset-syncs.topic.replication.factor = 1\n"  # this topic is in the source


def examples(source, target):
    """The page's properties, and the words of its commands."""
    text = PAGE.read_text().replace("10.0.0.8:9092", source.bootstrap())
    blocks = list(fenced_blocks(text.replace("10.0.0.1:9092", target.bootstrap())))
    properties, = ("\n".join(lines) for _, language, lines in blocks if language == "properties")
    return properties, [lines[0].split() for _, language, lines in blocks if language == "sh"]


def write(source, numbers):
    for partition in range(PARTITIONS):
        source.kcat("-P", "-t", "orders", "-p", partition, "-K:", "-H", f"first={numbers[0]}",
                    text="".join(f"{n % 7}:{partition}/{n}\n" for n in numbers))


def commit(source, group, offset):
    source.commit(group, "orders", dict.fromkeys(range(PARTITIONS), offset))


def settings(cluster):
    result, = cluster.call("DescribeConfigs", 4, resources=[ORDERS]).results
    return {c.name: c.value for c in result.configs}


def change_setting(source, target):
    result, = source.call("IncrementalAlterConfigs", 1, resources=[ORDERS | {"configs": [
        {"name": "segment.ms", "value": "3600000"}]}]).responses
    expect(not result.error_code, result)
    wait_until(lambda: settings(target).get("segment.ms") == "3600000", "segment.ms arrives", 0.5)


def write_through_kill(source, target, numbers):
    """MirrorMaker's connection to a leader breaks, and it has to continue with the next one."""
    victim, half = target.partition_leader("orders", 0), len(numbers) // 2
    write(source, numbers[:half])
    victim.kill9()
    write(source, numbers[half:])
    wait_until(lambda: target.offset_at("orders", 0) >= numbers.stop - DELETED,
               "the records arrive while a node is down", 0.5, 3 * WATCHDOG)
    victim.start()
    target.wait_ready()
    target.wait_serving()


def fill(source):
    source.create_topic("orders", PARTITIONS, configs=COPIED | NOT_COPIED)
    write(source, range(RECORDS))
    reply = source.call("DeleteRecords", 2, timeout_ms=30_000, topics=[
        {"name": "orders",
         "partitions": [{"partition_index": p, "offset": DELETED} for p in range(PARTITIONS)]}])
    expect(not any(p.error_code for p in reply.topics[0].partitions), reply)
    commit(source, "billing", RECORDS)


def check_records(source, target):
    for partition in range(PARTITIONS):
        wanted, got = ([(r.key, r.value, r.headers, r.timestamp)
                        for r in side.consume("orders", partition)] for side in (source, target))
        expect(wanted and got == wanted, f"partition {partition}: {got[:2]}, not {wanted[:2]}")


def check_settings(source, target):
    """Quorate has every topic setting of Kafka, with the same default."""
    got = settings(target)
    differing = {name: (value, got.get(name)) for name, value in settings(source).items()
                 if got.get(name) != value}
    expect(set(differing) == {*NOT_COPIED, "min.insync.replicas"}, differing)
    partitions = target.topic_metadata("orders").partitions
    expect([len(p.replica_nodes) for p in partitions] == [3] * PARTITIONS, partitions)


def migrate(target):
    directory = jars("4.3.2", ("connect-mirror",))
    with RealKafka(f"{target.dir}/kafka", nodes=1) as source:
        source.start()
        fill(source)
        properties, (start, describe) = examples(source, target)
        Path(target.dir, start[1]).write_text(properties + ONE_BROKER)
        log = Path(target.dir, "node-mirror.log")  # the name makes a failure print its end
        with log.open("w") as output, running(
                java(SCRIPTS[start[0]], *start[1:], directory=directory, log_level="warn"),
                cwd=target.dir, stdout=output, stderr=output) as mirror:
            def offsets(group):
                expect(mirror.poll() is None, "MirrorMaker has ended")
                return list(target.committed_offsets(group, "orders").values())

            def wait_translated(end):
                wait_until(lambda: offsets("billing") == [end - DELETED] * PARTITIONS,
                           lambda: f"billing is at {end}: {offsets('billing')}", 0.5, 3 * WATCHDOG)

            wait_translated(RECORDS)
            behind, end = RECORDS + 50, 2 * RECORDS
            write_through_kill(source, target, range(RECORDS, end))
            commit(source, "behind", behind)
            commit(source, "billing", end)
            wait_translated(end)
            wait_until(lambda: len(offsets("behind")) == PARTITIONS, "behind has offsets", 0.5)
            expect(max(offsets("behind")) <= behind - DELETED, f"skipped: {offsets('behind')}")
            change_setting(source, target)
        check_records(source, target)
        check_settings(source, target)

    table = output_of(run_limited(java(SCRIPTS[describe[0]], *describe[1:])))
    lags = re.findall(r"^billing +orders +\d+ +\d+ +\d+ +(\d+)", table, re.MULTILINE)
    expect(lags == ["0"] * PARTITIONS, table)
    target.produce("orders", 0, ["after the switch"])
    read = target.kcat("-G", "billing", "-X", "auto.offset.reset=earliest", "-eq", "orders")
    expect(read == "after the switch\n", f"billing continued with {read[:200]!r}")
