"""Groups of confluent-kafka's consumers, and failovers of the coordinator."""
import contextlib
import time

from lib.kafka import confluent_kafka
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from members import (
    Classic,
    describe,
    describe_consumers,
    finish_rebalance,
    form_group,
    needs_quorate,
    same,
    setting,
)

SESSION_MS = 12000
CLASSIC = {"heartbeat.interval.ms": 200, "session.timeout.ms": SESSION_MS}
PROTOCOLS = {"eager": CLASSIC | {"partition.assignment.strategy": "range"},
             "cooperative": CLASSIC | {"partition.assignment.strategy": "cooperative-sticky"},
             "consumer": {"group.protocol": "consumer"}}


class Reader:
    """Commits each record that it reads. `events` are its rebalance callbacks with partitions."""

    def __init__(self, cluster, group, topic, protocol, **config):
        self.events, self.owned, self.values = [], set(), []
        self.client = confluent_kafka().Consumer(
            cluster.librdkafka_config() | PROTOCOLS[protocol] | config | {
                "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                "fetch.wait.max.ms": 50, "reconnect.backoff.max.ms": 200, "log_level": 0})
        self.client.subscribe([topic], **{f"on_{kind}": self.callback(kind)
                                          for kind in ("assign", "revoke", "lost")})

    def callback(self, kind):
        def note(_, partitions):
            numbers = {p.partition for p in partitions}
            self.owned = self.owned | numbers if kind == "assign" else self.owned - numbers
            self.events += [(kind, len(numbers))] * bool(numbers)

        return note

    def poll(self):
        record = self.client.poll(0.02)
        if record is not None:
            expect(not record.error(), f"the consumer got {record.error()}")
            self.values.append(record.value().decode())
            self.client.commit(record, asynchronous=False)

    def close(self):
        self.client.close()


def poll_until(readers, condition, what):
    def holds():
        for r in readers:
            r.poll()
        return condition()

    wait_until(holds, lambda: f"{what}: {[(r.events, r.values) for r in readers]}", 0)


def share(readers):
    poll_until(readers, lambda: all(len(r.owned) == 4 // len(readers) for r in readers) and
               len(set().union(*(r.owned for r in readers))) == 4, "the partitions are shared")


def read_round(cluster, topic, tag, *groups):
    """Each group of readers gets one new record of each partition, and no other."""
    everybody = [r for readers in groups for r in readers]
    wanted = [f"{tag} {partition}" for partition in range(4)]
    for r in everybody:
        r.values = []
    for partition, value in enumerate(wanted):
        cluster.produce(topic, partition, [value])
    poll_until(everybody, lambda: all(sum(len(r.values) for r in readers) >= 4
                                      for readers in groups), f"round {tag} is read")
    for readers in groups:
        same(sorted(value for r in readers for value in r.values), wanted)


def rebalances(protocol):
    def case(cluster, name):
        with contextlib.closing(Reader(cluster, name, name, protocol)) as first:
            read_round(cluster, name, "alone", [first])
            with contextlib.closing(Reader(cluster, name, name, protocol)) as second:
                share([first, second])
                same(first.events[:2], [("assign", 4), ("revoke", 4 if protocol == "eager" else 2)])
                read_round(cluster, name, "both", [first, second])
            share([first])
            read_round(cluster, name, "again", [first])
        same(cluster.committed_offsets(name, name), dict.fromkeys(range(4), 3))

    return case


def static(protocol):
    def case(cluster, name):
        def start(instance):
            return contextlib.closing(
                Reader(cluster, name, name, protocol, **{"group.instance.id": instance}))

        with start("a") as stays:
            with start("b") as old:
                share([stays, old])
                read_round(cluster, name, "before", [stays, old])
                events, owned = list(stays.events), old.owned
            with start("b") as new:
                read_round(cluster, name, "after", [stays, new])
                same((stays.events, new.owned), (events, owned))

    return case


def rolling_restart(classic, is_static):
    def case(cluster, name):
        def start(place, protocol, config):
            instance = {"group.instance.id": f"instance-{place}"} if is_static else {}
            return Reader(cluster, name, name, protocol, **instance, **config)

        def is_shared():
            expect(not readers[0].owned & readers[1].owned, "a partition has two owners")
            return all(len(r.owned) == 2 for r in readers)

        readers = [start(place, classic, {}) for place in range(2)]
        share(readers)
        for protocol, assignor in ("consumer", "range"), ("consumer", None), (classic, None):
            for place in range(2):
                readers[place].close()
                readers[place] = start(place, protocol,
                                       {"group.remote.assignor": assignor} if assignor else {})
                poll_until(readers, is_shared, f"member {place} uses {protocol}")
                for r in readers:
                    same([event for event in r.events if event[0] == "lost"], [])
            if protocol == "consumer":
                same(describe_consumers(cluster, name).assignor_name, assignor or "uniform")
        poll_until(readers, lambda: describe(cluster, name).group_state == "Stable" and is_shared(),
                   "the group is classic again")
        read_round(cluster, name, "after", readers)
        for r in readers:
            r.close()

    return case


def mixed_failover(cluster, name):
    needs_quorate(cluster)
    with contextlib.closing(Reader(cluster, name, name, "cooperative")) as old:
        read_round(cluster, name, "classic", [old])
        with contextlib.closing(Reader(cluster, name, name, "consumer")) as new:
            share([old, new])
            node = cluster.coordinator(name)
            node.kill9()
            node.start()
            cluster.wait_serving()
            read_round(cluster, name, "mixed", [old, new])
            same(sorted(m.member_type for m in describe_consumers(cluster, name).members), [0, 1])
        share([old])
        read_round(cluster, name, "again", [old])
        same(old.events, [("assign", 4), ("revoke", 2), ("assign", 2)])


def group_at(cluster, node, prefix):
    return next(group for group in (f"{prefix}-{i}" for i in range(200))
                if cluster.coordinator(group) is node)


def failover(cluster, name):
    with (setting(cluster, "group.consumer.session.timeout.ms", SESSION_MS),
          contextlib.ExitStack() as stack):
        node = cluster.coordinator(name)
        names = {p: group_at(cluster, node, f"{name}-{p}") for p in ("cooperative", "consumer")}
        groups = [[stack.enter_context(contextlib.closing(Reader(cluster, group, name, protocol)))
                   for _ in range(2)] for protocol, group in names.items()]
        everybody = groups[0] + groups[1]
        poll_until(everybody, lambda: all(len(r.owned) == 2 for r in everybody), "groups form")
        read_round(cluster, name, "before", *groups)

        def memberships():
            consumers = describe_consumers(cluster, names["consumer"])
            return ([list(r.events) for r in everybody], describe(cluster, names["cooperative"]),
                    consumers.group_epoch, [m.member_id for m in consumers.members])

        before = memberships()
        node.kill9()
        stack.callback(cluster.wait_serving)
        stack.callback(node.start)
        same(memberships(), before, "the state at the new coordinator")
        # Only after a whole session is it certain that the heartbeats reach the new coordinator.
        end = time.monotonic() + SESSION_MS / 1000 + 1
        poll_until(everybody, lambda: time.monotonic() > end, "a session passes")
        read_round(cluster, name, "after", *groups)
        same(memberships(), before, "the state after a session")


def failover_in_rebalance(cluster, name):
    needs_quorate(cluster)
    first, = form_group(Classic(cluster, name))
    second, node = Classic(cluster, name), cluster.coordinator(name)
    second.begin_join()
    first.await_rebalance()
    node.pause()
    try:
        same(first.heartbeat(), Error.REBALANCE_IN_PROGRESS)
        first.begin_join()
        first.end_join()
    finally:
        node.resume()
    same((first.generation, len(first.joined.members)), (2, 2))
    second.connection.close()
    for m in (second, first):
        m.begin_join()
    finish_rebalance([first, second])
    same((first.generation, second.generation), (2, 2))


def restart(cluster, name):
    needs_quorate(cluster)
    members = form_group(Classic(cluster, name), Classic(cluster, name))
    same(members[1].commit(9), Error.NONE)
    cluster.kill_all()
    cluster.start()
    same([m.heartbeat() for m in members], [Error.NONE] * 2)
    wait_until(lambda: cluster.committed_offsets(name, name) == {0: 9}, "the offset is there")


CASES = [
    *((f"confluent-kafka, {p}: members come and go, and read each record once", rebalances(p))
      for p in PROTOCOLS),
    *((f"confluent-kafka, {p}: a static member restarts without a rebalance", static(p))
      for p in ("eager", "consumer")),
    *((f"confluent-kafka, {p}, {kind}: rolling restarts change the protocol and the assignor",
       rolling_restart(p, kind == "static"))
      for p in ("eager", "cooperative") for kind in ("dynamic", "static")),
    ("failover: a group with members of both protocols reads each record once", mixed_failover),
    ("failover: a kill of the coordinator causes no rebalance in either protocol", failover),
    ("failover: a new coordinator finishes the rebalance of one that hangs", failover_in_rebalance),
    ("failover: members and offsets outlast a kill of all nodes", restart),
]
