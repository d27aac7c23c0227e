"""Quotas. The cases use rates at which a debt outlasts the watchdog, so none depends on speed."""
import contextlib
import time

from lib import kafka_wire
from lib.kafka import now_ms
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until

TOPIC = "metered"
SLOW = 10  # bytes per second
LARGE = 2 * SLOW * WATCHDOG * 10
LONG_MS = WATCHDOG * 1000


def prepare(cluster):
    cluster.create_topic(TOPIC)
    administer(cluster, "role", "set", "metered", f"allow=read,write:topic:{TOPIC}")


def send_produce(c, size):
    records = kafka_wire.batch(["x" * size], now_ms())
    c.send("Produce", 9, acks=-1, timeout_ms=60000,
           topic_data=[{"name": TOPIC, "partition_data": [{"records": records}]}])


def produce(c, size):
    send_produce(c, size)
    reply = c.receive()
    expect(not reply.responses[0].partition_responses[0].error_code, f"Produce: {reply}")
    return reply.throttle_time_ms


def fetch(c, offset):
    """The throttle time and the number of records."""
    reply = c.call("Fetch", 12, topics=[{"topic": TOPIC, "partitions": [
        {"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}])
    return reply.throttle_time_ms, sum(len(kafka_wire.records(p.records))
                                       for topic in reply.responses for p in topic.partitions)


def connect(cluster, user, client_id="test"):
    return cluster.open_as(user, at=cluster.partition_leader(TOPIC), client_id=client_id)


def who_shares(cluster):
    """After a large request of (ann, app), which clients are in debt?"""
    clients = [("ann", "app"), ("ann", "other"), ("bob", "app"), ("bob", "other")]
    for number, (owner, rule, wanted) in enumerate((
            ("ann", "quota=produce:{slow}", [0, 1]),
            ("ann", "quota=produce:{slow}:*", [0]),
            ("ann", "quota=produce:{slow} quota=produce:1gb:{app}", []),
            ("ann", "quota=fetch:{slow}", []),
            ("*", "quota=produce:{slow}", [0, 1]),
            ("*", "clientquota=produce:{slow}:{app}", [0, 2]),
            ("*", "clientquota=produce:{slow}:*", [0, 2]),
            ("*", "clientquota=produce:{slow}:{app} quota=produce:1gb", []))):
        for user in "ann", "bob":
            cluster.set_user(f"{user}{number}", "on", "role=metered")
        noun = ("role", "set", "*") if owner == "*" else ("user", "set", f"ann{number}")
        with contextlib.ExitStack() as stack:
            opened = [stack.enter_context(connect(cluster, f"{user}{number}", f"{client}{number}"))
                      for user, client in [clients[0], *clients]]
            for c in opened:
                produce(c, 1)  # a connection's first request would wait for the debt
            administer(cluster, *noun, *rule.format(slow=SLOW, app=f"app{number}").split())
            waits = [produce(c, 1 if i else LARGE) for i, c in enumerate(opened)]
        administer(cluster, *noun, "resetquotas")
        found = [i for i, wait in enumerate(waits[1:]) if wait > LONG_MS]
        expect(found == wanted, f"with `{rule}` of {owner}, the throttle times are {waits}")


def rate_holds(cluster):
    """The client ignores throttle_time_ms. A slow machine only makes the claim easier."""
    rate, size, count = 20000, 10000, 6
    cluster.set_user("eager", "on", "role=metered", f"quota=produce:{rate}", f"quota=fetch:{rate}")
    offset = cluster.offset_at(TOPIC)
    with connect(cluster, "eager") as c:
        began = time.monotonic()
        for _ in range(count):
            produce(c, size)
        produced = time.monotonic()
        got = 0
        while got < count:
            got += fetch(c, offset + got)[1]
        fetch(c, offset + got)
        fetched = time.monotonic()
    least = (count - 1) * size / rate - 1  # the last request, and one second, need no wait
    expect(produced - began >= least and fetched - produced >= least,
           f"producing took {produced - began:.1f} s and fetching {fetched - produced:.1f} s")


def new_connections_do_not_help(cluster):
    cluster.set_user("greedy", "on", "role=metered", f"quota=fetch:{SLOW}")
    offset = cluster.produce(TOPIC, 0, ["x" * LARGE])
    cluster.produce(TOPIC, 0, ["x" * LARGE])
    results = []
    for _ in range(2):
        with connect(cluster, "greedy") as c:
            results.append(fetch(c, offset))
    expect([count for _, count in results] == [1, 0] and min(results)[0] > LONG_MS,
           f"the throttle times and records are {results}")


def new_producer_waits(cluster):
    cluster.set_user("restless", "on", "role=metered", f"quota=produce:{SLOW}:test")
    node = cluster.partition_leader(TOPIC)
    with connect(cluster, "restless") as c:
        produce(c, LARGE)
    end, throttled = cluster.offset_at(TOPIC), node.metric("kafka_throttled_requests_total")
    with connect(cluster, "restless") as c:
        send_produce(c, 1)
        wait_until(lambda: node.metric("kafka_throttled_requests_total") > throttled,
                   "the request waits")
        expect(cluster.offset_at(TOPIC) == end, "the batch is appended beyond the quota")
        cluster.set_user("restless", "resetquotas")
        reply = c.receive().responses[0].partition_responses[0]
        expect(reply.base_offset == end, f"after the wait: {reply}")


def removal_ends_the_wait(cluster):
    cluster.set_user("stuck", "on", "role=metered", f"quota=produce:{SLOW}")
    with connect(cluster, "stuck") as c:
        expect(produce(c, LARGE) > LONG_MS, "the request is not throttled")
        cluster.set_user("stuck", "quota=produce:none")
        expect(produce(c, LARGE) == 0, "the quota still applies")


def config_command(cluster):
    def configs(*words):
        return cluster.tool("ConfigCommand", *words)

    entity = ("--user", "quinn", "--client", "my app")
    cluster.set_user("quinn", "on", "role=metered")
    configs("--alter", *entity, "--add-config",
            f"producer_byte_rate={SLOW},consumer_byte_rate=2048")
    with connect(cluster, "quinn", "my app") as c:
        expect(produce(c, LARGE) > LONG_MS, "the quota has no effect")
    text = configs("--describe", "--entity-type", "users", "--entity-type", "clients")
    expect(all(part in text for part in ("'quinn'", "'my app'", f"producer_byte_rate={SLOW}.0",
                                         "consumer_byte_rate=2048.0")), text)
    configs("--alter", *entity, "--delete-config", "producer_byte_rate")
    rules = cluster.quorate("user", "get", "quinn")
    expect("quota=fetch:2048:my%20app" in rules and "produce" not in rules, f"the rules: {rules}")
    done = cluster.try_tool("ConfigCommand", "--alter", "--user-defaults", "--add-config",
                            "request_percentage=50")
    expect(done.returncode and "only producer_byte_rate" in done.stderr, f"{done}")


CASES = [
    ("the most specific quota applies, to the clients that the manual names", who_shares),
    ("the node holds a client to its rate", rate_holds),
    ("a consumer over its quota gets no records on a new connection", new_connections_do_not_help),
    ("a producer over its quota waits on a new connection too", new_producer_waits),
    ("removing a quota ends the wait of a throttled connection", removal_ends_the_wait),
    ("ConfigCommand sets, describes and deletes quotas", config_command),
]
