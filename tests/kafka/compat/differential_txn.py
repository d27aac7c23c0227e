"""Seeded steps of transactional producers get the same errors from Quorate and from Kafka, and
leave the same records and offsets. Some steps come from an earlier state of a producer, as a
delayed request or a fenced instance does. SEED=7 chooses other steps, and LONG=1 ten times as many.
"""
import collections
import copy
import os
import random
import tempfile

from lib.kafka import KafkaCluster, RealKafka
from lib.kafka_txn import NEW, OLD, Producer, answered, committed_values, describe
from lib.kafka_wire import Error
from lib.report import expect, wait_until

SEED = int(os.environ.get("SEED", "1"))
ROUNDS = 120 if os.environ.get("LONG") else 12
STEPS = 30  # of a round
# Kafka must give these errors, or the steps have stopped testing them.
REACHED = {Error.NONE, Error.INVALID_TXN_STATE, Error.INVALID_PRODUCER_EPOCH, Error.PRODUCER_FENCED}
# An EndTxn that contradicts the outcome of its epoch: the step, Quorate's error, and Kafka's.
KNOWN = {(f"{NEW.name}: stale {step}", Error.PRODUCER_FENCED, Error.INVALID_TXN_STATE)
         for step in ("commit", "abort")}


class Side:
    """A topic, a group and a transactional id of one name, on one server. Steps return an error."""

    def __init__(self, cluster, name, protocol):
        cluster.create_topic(name, 2)
        self.cluster, self.name = cluster, name
        self.current = Producer(cluster, name, protocol)
        self.earlier = copy.copy(self.current)

    def write(self, p, number):
        return (p.protocol is OLD and p.try_add(self.name, number % 2)) or self.send(p, number)

    def send(self, p, number):
        return p.try_send(self.name, [str(number)], number % 2)

    def write_offset(self, p, number):
        return (p.protocol is OLD and p.try_add_group(self.name)) or self.send_offset(p, number)

    def send_offset(self, p, number):
        return p.try_send_offset(self.name, self.name, number)

    def commit(self, p, _):
        return p.try_end(True)

    def abort(self, p, _):
        return p.try_end(False)

    def restart(self, *_):
        self.current = Producer(self.cluster, self.name, self.current.protocol)
        return Error.NONE

    def take(self, step, is_stale, number):
        before = copy.copy(self.current)
        error = step(self, copy.copy(self.earlier) if is_stale else self.current, number)
        if before.epoch != self.current.epoch:
            self.earlier = before
        return error

    def state(self):
        """When all markers are written."""
        cluster, name = self.cluster, self.name
        found = wait_until(lambda: "Prepare" not in (d := describe(cluster, name)).transaction_state
                           and d, f"{name} has its markers")
        offset = answered(lambda: cluster.call(
            "OffsetFetch", 7, group_id=name, require_stable=True,
            topics=[{"name": name, "partition_indexes": [0]}])).topics[0].partitions[0]
        return {"state": found.transaction_state, "epoch": found.producer_epoch,
                "partitions": [sorted(t.partitions) for t in found.topics if t.topic == name],
                "offset": (offset.error_code, offset.committed_offset),
                "records": [(committed_values(cluster, name, p), cluster.offset_at(name, p))
                            for p in range(2)]}


WEIGHTS = {Side.write: 6, Side.send: 1, Side.write_offset: 2, Side.send_offset: 1, Side.commit: 3,
           Side.abort: 2, Side.restart: 1}


def run_round(sides, choices, outcomes, differences):
    for number, step in enumerate(choices.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS)):
        is_stale = sides[0].earlier.epoch != sides[0].current.epoch and choices.random() < 0.25
        ours, theirs = (side.take(step, is_stale, number) for side in sides)
        what = f"{sides[0].current.protocol.name}: {'stale ' * is_stale}{step.__name__}"
        outcomes[theirs] += 1
        states = [side.state() for side in sides]
        if ours != theirs and (what, ours, theirs) not in KNOWN:
            differences.setdefault((what, ours, theirs), f"{what} gets {ours.name}, and from Kafka "
                                                         f"{theirs.name}, in {states[1]}")
        if states[0] != states[1]:
            differences[what] = f"{what} leaves {states[0]}, and in Kafka {states[1]}"
            return


def check(directory):
    choices, outcomes, differences = random.Random(SEED), collections.Counter(), {}
    with (KafkaCluster(tempfile.mkdtemp(dir=directory), 1) as quorate,
          RealKafka(tempfile.mkdtemp(dir=directory), 1) as kafka):
        quorate.start()
        kafka.start()
        for number in range(ROUNDS):
            sides = [Side(cluster, f"round-{number}", (NEW, OLD)[number % 2])
                     for cluster in (quorate, kafka)]
            for side in sides:
                side.cluster.coordinator(side.name)
            run_round(sides, choices, outcomes, differences)
    expect(not differences, "\n".join([f"seed {SEED}:", *differences.values()]))
    expect(set(outcomes) >= REACHED, f"seed {SEED} never gets {REACHED - set(outcomes)}")
    print(f"    seed {SEED}: {outcomes.total()} steps")
