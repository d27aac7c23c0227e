"""Requests about topics take as many steps in a long partition as in a short one: those of
producers, consumers, share groups and transactions, and Q.TOPIC.

Here a step is also a read of a segment file, a run of batches from its cache, or 64 KiB read."""
import itertools
from collections.abc import Callable

from growth import compare

from lib import kafka_wire
from lib.kafka import KafkaCluster, now_ms
from lib.kafka_share import ACCEPT, Member, Queue
from lib.kafka_txn import Producer
from lib.report import expect, wait_until

TOPIC, GROUP, VALUE = "measured", "readers", "x" * 1000
SEGMENT_STEPS = {"cache_hits": 1, "reads": 1, "read_bytes": 2**-16}


def grow(cluster: KafkaCluster, first: int, end: int, began_ms: int) -> None:
    """Appends batches of one record. Each hundred has a timestamp of its own."""
    with cluster.connect() as c:
        for at in range(first, end, 100):
            data = [{"index": 0, "records": kafka_wire.batch([VALUE], began_ms + at)}]
            for _ in range(100):
                c.send("Produce", 9, acks=-1, timeout_ms=60000,
                       topic_data=[{"name": TOPIC, "partition_data": data}])
            replies = [c.receive().responses[0].partition_responses[0] for _ in range(100)]
            expect(not any(reply.error_code for reply in replies), replies[-1])


def requests(queue: Queue, size: int, began_ms: int) -> dict[str, Callable[[], object]]:
    cluster = queue.cluster
    producer, offsets = Producer(cluster, "measured"), itertools.count(size // 2)

    def fetch(offset: int) -> None:
        wanted = {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 2000}
        reply = cluster.call("Fetch", 12, topics=[{"topic": TOPIC, "partitions": [wanted]}])
        found = kafka_wire.records(reply.responses[0].partitions[0].records)
        expect([record.offset for record in found] == [offset], reply)

    def find(at: int) -> None:
        expect(cluster.offset_at(TOPIC, 0, began_ms + at) >= at, f"the offset of time {at}")

    def work() -> None:
        with Member(queue) as member:
            member.acknowledge({member.take(1)[0][0]: ACCEPT})

    def release() -> None:
        offset = next(offsets)
        cluster.commit(GROUP, TOPIC, {0: offset})
        wait_until(lambda: cluster.node(1).ask(f"/v1/topics/{TOPIC}")["partitions"][0]
                   .get("finished") == offset, "the partition has the group's offset", 0.1)

    def transact(end: Callable[[], object]) -> None:
        producer.write(TOPIC, [VALUE])
        end()

    def redis(*commands: tuple[object, ...]) -> None:
        with cluster.node(1).client() as c:
            reply = c.pipeline(commands)[-1]
        expect(isinstance(reply, int | list), reply)

    add = ("Q.TOPIC", "ADD", TOPIC, "key", VALUE)
    return {
        "a Produce": lambda: cluster.produce(TOPIC, 0, kafka_wire.batch([VALUE], began_ms)),
        "a Fetch at the start": lambda: fetch(0),
        "a Fetch in the middle": lambda: fetch(size // 2),
        "a Fetch at the end": lambda: fetch(size - 1),
        "a lookup by time": lambda: find(size - 100),
        "a ShareFetch and its acknowledgement": work,
        "an offset of a group of retain-for": release,
        "a committed transaction": lambda: transact(producer.commit),
        "an aborted transaction": lambda: transact(producer.abort),
        "Q.TOPIC ADD": lambda: redis(add),
        "Q.TOPIC ADD with a key": lambda: redis(("MULTI",), ("SET", "key", 1), add, ("EXEC",)),
        "Q.TOPIC READ": lambda: redis(("Q.TOPIC", "READ", TOPIC, 0, size // 2, "COUNT", 1)),
    }


def check(cluster: KafkaCluster, store_steps: Callable[[], float], sizes: tuple[int, int],
          ratio: float) -> list[str]:
    """Returns a line for each request."""
    def steps() -> float:
        return store_steps() + sum(weight * cluster.node(1).metric(f"segment_{name}_total")
                                   for name, weight in SEGMENT_STEPS.items())

    queue = Queue(cluster, TOPIC)
    cluster.quorate("topic", "alter", TOPIC, f"retain-for={GROUP}", "disk-quota=10gb")
    began_ms = now_ms() + 3 * 10**6  # after the records that take the present time

    def grown(first: int, size: int) -> dict[str, Callable[[], object]]:
        grow(cluster, first, size, began_ms)
        return requests(queue, size, began_ms)

    return compare(grown, steps, sizes, ratio)
