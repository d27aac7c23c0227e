"""`quorate topic`, topics in `quorate status`, and commands for keyspaces that name a topic."""
from checks import describe, refusal, same, values, wait_line

from lib.kafka import now_ms
from lib.report import expect
from lib.resp import RespError


def verbs(cluster):
    cluster.quorate("topic", "create", "events", "partitions=6", "retention=7d")
    same(len(cluster.topic_metadata("events").partitions), 6)
    cluster.quorate("topic", "alter", "events", "partitions=8", "retention.bytes=10gb",
                    "segment.ms=1h", "cleanup.policy=compact,delete")
    same(describe(cluster, "events")["topic"]["settings"],
         {"cleanup.policy": "compact,delete", "retention.ms": "604800000",
          "retention.bytes": str(10 << 30), "segment.ms": "3600000"})
    wait_line(cluster, ["topic", "list"], "events 8 8 3 0 B compact, 7d, 10.0 GB")
    cluster.quorate("topic", "alter", "events", "retention=unlimited", "retention.bytes=default",
                    "cleanup.policy=default")
    wait_line(cluster, ["topic", "describe", "events"], "retention unlimited")
    cluster.produce("events", 7, ["in a new partition"])
    same(values(cluster, "events", 7), ["in a new partition"])
    cluster.quorate("topic", "delete", "events", "--dry-run")
    cluster.quorate("topic", "create", "dry", "--dry-run")
    names = {topic["name"] for topic in cluster.ask("/v1/topics")["topics"]}
    same(names & {"events", "dry"}, {"events"})
    cluster.quorate("topic", "delete", "events")
    expect("NOSUCH" in refusal(cluster, "topic", "describe", "events"), "the topic remains")


def wrong_input(cluster):
    cluster.quorate("topic", "create", "a.b", "partitions=2")
    for line, wanted in {
        "create a.b": "EXISTS",
        "create a_b": "collides with topic a.b",
        "create a/b": "letters, digits",
        "create ..": "letters, digits",
        "create bad partitions=0": "at least 1",
        "create bad partitions=16385": "at most 16384",
        "create bad replicas=4": "3 are up",
        "create bad retention=7": "needs a unit",
        "create bad retention.ms=soon": "retention.ms must be",
        "create bad retention=1h retention.ms=5": "given twice",
        "create __consumer_offsets": "reserved",
        "create bad no.such=1": "no setting no.such",
        "create bad num.partitions=2": "no setting num.partitions",
        "create bad min.insync.replicas=0": "from 1 to",
        "create bad durability=memory flush.ms=0": "need quorate.durability=disk",
        "create bad remote.storage.enable=true": "no tiered storage",
        "alter a.b": "nothing to change",
        "alter a.b partitions=1": "can only be added",
        "alter bad retention=1h": "no topic bad",
        "delete bad": "no topic bad",
        "defaults retention.ms=1": "no setting retention.ms",
    }.items():
        said = refusal(cluster, "topic", *line.split())
        expect(wanted in said, f"{line}: {said}")


def defaults(cluster):
    cluster.quorate("topic", "defaults", "num.partitions=2", "log.retention.ms=12h",
                    "delete.topic.enable=false")
    try:
        cluster.quorate("topic", "create", "inherits")
        wait_line(cluster, ["topic", "list"], "inherits 2 2 3 0 B 12h")
        wait_line(cluster, ["topic", "defaults"], "num.partitions 2 set")
        expect("delete.topic.enable" in refusal(cluster, "topic", "delete", "inherits"), "why")
    finally:
        cluster.quorate("topic", "defaults", "num.partitions=default", "log.retention.ms=default",
                        "delete.topic.enable=default")
    wait_line(cluster, ["topic", "list"], "inherits 2 2 3 0 B 7d")


def holders(cluster):
    def status_says(offsets, holder):
        size = sum(p["bytes"] for p in describe(cluster, "held")["partitions"])
        wait_line(cluster, ["status"], f"held 2 2 {offsets} {size} B {holder}")

    cluster.quorate("topic", "create", "held", "partitions=2")
    status_says(0, "nothing")
    cluster.produce("held", 0, ["a", "b", "c"])
    status_says(3, "retention.ms")
    for setting, holder in (("retention=unlimited", "unlimited-retention"),
                            ("retention.bytes=1gb", "retention.bytes"),
                            ("cleanup.policy=compact", "cleanup.policy")):
        cluster.quorate("topic", "alter", "held", setting)
        status_says(3, holder)
    cluster.quorate("topic", "alter", "held", "cleanup.policy=delete", "retention=1d",
                    "message.timestamp.after.max.ms=2d")
    cluster.produce("held", 1, [(None, "early", now_ms() + 24 * 3600 * 1000)])
    status_says(4, "future-timestamp, in partition 1")
    same([p["held-by"] for p in describe(cluster, "held")["partitions"]],
         ["retention.ms", "future-timestamp"])


def lag(cluster):
    cluster.create_topic("lagging", 3)
    cluster.create_topic("unrelated")
    cluster.produce("lagging", 0, ["x"] * 5)
    cluster.produce("lagging", 1, ["x"] * 9)
    cluster.commit("slow", "lagging", {0: 4, 1: 2})
    cluster.commit("slow", "unrelated", {0: 0})
    cluster.commit("odd\x1b[2J", "lagging", {0: 5})
    cluster.commit("elsewhere", "unrelated", {0: 0})
    same({c["group"]: (c["lag"], [o["lag"] for o in c["offsets"]])
          for c in describe(cluster, "lagging")["consumers"]},
         {"slow": (8, [1, 7]), "odd\x1b[2J": (0, [0])})
    wait_line(cluster, ["topic", "describe", "lagging"], "slow Empty 0 8 partition 1, by 7")
    expect("\x1b" not in cluster.quorate("topic", "describe", "lagging"), "a control character")


def not_a_keyspace(cluster):
    cluster.quorate("topic", "create", "orders", "partitions=2")
    cluster.produce("orders", 0, ["kept"])
    found = describe(cluster, "orders")
    for name in "orders", "topic:orders":
        for line in ("ks show {}", "ks set {} replicas=1", "ks pin {} node=1", "ks drop {}",
                     "explain {}", "price {}"):
            said = refusal(cluster, *line.format(name).split())
            expect("orders is a topic, not a keyspace" in said, f"{line.format(name)}: {said}")
    said = refusal(cluster, "why-unavailable", "orders")
    expect("orders is a topic, not a keyspace" in said, said)
    for verb in "split", "merge":
        said = refusal(cluster, "group", verb, str(found["partitions"][0]["group"]))
        expect("neither split nor merge" in said, said)
    expect("orders" not in cluster.quorate("ks", "list"), "a topic is listed as a keyspace")
    with cluster.node(1).client() as client:
        for name in "orders", "topic:orders":
            expect("only Kafka clients" in client.call("SELECT", name), f"SELECT {name}")
        for command in ("SELECT", found["topic"]["id"]), ("AUTH", "orders", "-"):
            expect(isinstance(client.call(*command), RespError), f"{command} is accepted")
    cluster.make_keyspace("orders")
    cluster.quorate("ks", "drop", "orders")
    same(values(cluster, "orders"), ["kept"])


CASES = [
    ("quorate topic creates, alters, lists and deletes", verbs),
    ("quorate topic refuses wrong input with the reason", wrong_input),
    ("quorate topic defaults hold for topics without a setting of their own", defaults),
    ("quorate status names what holds the low-water mark", holders),
    ("quorate topic describe shows the lag of each group", lag),
    ("keyspace commands and Redis clients are told that a name is a topic's", not_a_keyspace),
]
