"""Concurrent Kafka requests, each of which needs more than the node's budget for connections."""
import contextlib

from lib.report import expect

FLAGS = ["--memory", "64MB", "--value-max", "4MB"]
CLIENTS, TOPICS = 2, 500_000


def load(cluster):
    cluster.create_topic("t", partitions=1)


def list_offsets(cluster):
    topics = [{"name": "u", "partitions": []}] * TOPICS
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect()) for _ in range(CLIENTS)]
        for c in clients:
            c.send("ListOffsets", 7, topics=topics)
        counts = [len(c.receive().topics) for c in clients]
    expect(counts == [TOPICS] * CLIENTS, f"topics in the responses: {counts}")


def cases(cluster):
    yield "ListOffsets", lambda: list_offsets(cluster)
