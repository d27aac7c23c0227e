"""Seeded steps of the members of a share group acquire the same records, with the same delivery
counts, from Quorate and from Kafka, and get the same errors. SEED=7 chooses other steps, and LONG=1
ten times as many.
"""
import collections
import contextlib
import os
import random
import tempfile

from lib.kafka import KafkaCluster, RealKafka
from lib.kafka_share import ACCEPT, LIMIT, LOCK, REJECT, RELEASE, RENEW, Member, Queue
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from lib.topics import equal

SEED = int(os.environ.get("SEED", "1"))
ROUNDS = 40 if os.environ.get("LONG") else 4
STEPS = 60  # of a round
DELIVERIES = 3
LOCK_MS = 3600_000
RECORD_LIMIT = 1  # the acquire mode in which Kafka keeps to max_records


class Side:
    """A queue and two members on one server. Kafka releases records in the background, so a step
    takes only as many as must become available."""

    def __init__(self, stack, cluster, name):
        self.queue = Queue(cluster, name, {LIMIT: DELIVERIES, LOCK: LOCK_MS})
        self.epoch = 0
        wait_until(self.is_assigned, "the group has its partition", 0.2)
        self.members = [stack.enter_context(Member(self.queue)) for _ in range(2)]

    def is_assigned(self):
        """Kafka prepares a partition for a group only when a member subscribes to it."""
        reply = self.queue.heartbeat("subscriber", self.epoch)
        self.epoch = reply.member_epoch
        return reply.assignment and reply.assignment.topic_partitions

    def take(self, member, count):
        return sorted(self.members[member].take(count, share_acquire_mode=RECORD_LIMIT))

    def acquires_more(self):
        self.members[0].send_fetch()
        return any(p.acquired_records for topic in self.members[0].c.receive().responses
                   for p in topic.partitions)


def on_both(sides, what, step, *arguments):
    ours, theirs = (step(side, *arguments) for side in sides)
    equal(ours, theirs, f"seed {SEED}: {what} {arguments}")
    return theirs


def run_round(sides, choices, seen):
    available, held = 0, {}  # by offset: the member and the delivery count
    for number in range(STEPS):
        member, kind = choices.randrange(2), choices.random()
        if kind < 0.2 or not (available or held):
            values = [str(number)] * choices.randint(1, 4)
            on_both(sides, "produce", lambda side, values: side.queue.produce(*values), values)
            available += len(values)
        elif available and (kind < 0.5 or not held):
            for offset, deliveries in on_both(sides, "take", Side.take, member, available):
                held[offset] = member, deliveries
                seen[f"delivery {deliveries}"] += 1
            available = 0
        else:
            offset = choices.choice(sorted(held))
            verdict = choices.choice([ACCEPT, RELEASE, RELEASE, RELEASE, REJECT, RENEW])
            holder, deliveries = held[offset]
            member = holder if choices.random() < 0.8 else 1 - holder
            error = on_both(sides, "acknowledge",
                            lambda side, m, verdicts: side.members[m].try_acknowledge(verdicts),
                            member, {offset: verdict})
            seen[error] += 1
            if not error and verdict != RENEW:
                available += verdict == RELEASE and deliveries < DELIVERIES
                del held[offset]
    on_both(sides, "produce", lambda side: side.queue.produce("last"))
    on_both(sides, "take", Side.take, 0, available + 1)
    on_both(sides, "a further fetch", Side.acquires_more)


def check(directory):
    choices, seen = random.Random(SEED), collections.Counter()
    with (KafkaCluster(tempfile.mkdtemp(dir=directory), 1) as quorate,
          RealKafka(tempfile.mkdtemp(dir=directory), 1) as kafka):
        quorate.start()
        kafka.start()
        for number in range(ROUNDS):
            with contextlib.ExitStack() as stack:
                run_round([Side(stack, cluster, f"round-{number}") for cluster in (quorate, kafka)],
                          choices, seen)
    wanted = {Error.NONE, Error.INVALID_RECORD_STATE, f"delivery {DELIVERIES}"}
    expect(set(seen) >= wanted, f"seed {SEED} never gets {wanted - set(seen)}")
