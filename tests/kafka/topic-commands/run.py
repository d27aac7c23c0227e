#!/usr/bin/env python3
"""Q.TOPIC: Redis clients write records, alone and in one commit with keys, and read them."""
import contextlib
import hashlib
import itertools
import os
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import redis

from lib.cluster import run_limited
from lib.kafka import KafkaCluster, confluent_kafka
from lib.kafka_wire import batches
from lib.patience import administer
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until
from lib.resp import RespError
from lib.topics import equal

WRITERS, KEYS, KILLS = 4, 3, 6


def refused(reply, name, words):
    expect(isinstance(reply, RespError) and reply.name == name and words in reply,
           f"{reply!r} is not {name} ... {words}")


def values(cluster, topic, partition=0):
    return [r.value for r in cluster.consume(topic, partition)]


def add_and_read(cluster, c):
    cluster.create_topic("plain")
    equal(c.pipeline([("Q.TOPIC", "ADD", "plain", "k", n) for n in range(50)]), [0] * 50)
    c.must("Q.TOPIC", "ADD", "plain", "", "", "HEADER", "a", "1", "HEADER", "b", "")
    c.must("Q.TOPIC", "ADD", "plain", "k", "", "TOMBSTONE")
    equal(cluster.kcat("-C", "-t", "plain", "-o", 49, "-e", "-Z", "-X", "check.crcs=true",
                       "-f", "%o %K %S %h\n"), "49 1 2 \n50 0 0 a=1,b=\n51 1 -1 \n")
    cluster.kcat("-P", "-t", "plain", "-z", "zstd", text="x" * 100 + "\ny\nz\n")

    following, records = c.must("Q.TOPIC", "READ", "plain", 0, 50, "COUNT", 4)
    equal(following, 54)
    equal([(r[0], *r[2:]) for r in records],
          [(50, b"", b"", [b"a", b"1", b"b", b""]), (51, b"k", None, []),
           (52, None, b"x" * 100, []), (53, None, b"y", [])])
    equal([r[3] for r in c.must("Q.TOPIC", "READ", "plain", 0, 54)[1]], [b"z"])
    equal(c.must("Q.TOPIC", "READ", "plain", 0, 55), [55, []])


def bad_requests(cluster, c):
    cluster.create_topic("small", partitions=2, configs={"max.message.bytes": 200})
    for words, name, text in [
            (("ADD", "none", "k", "v"), "ERR", "no topic"),
            (("ADD", "a\r\nb", "k", "v"), "ERR", "invalid"),
            (("ADD", "small", "k", "v", "PARTITION", 2), "ERR", "0 to 1"),
            (("ADD", "small", "k", "v", "TOMBSTONE"), "ERR", "syntax"),
            (("ADD", "small", "k", "v", "NOKEY"), "ERR", "syntax"),
            (("ADD", "small", "k", "v", "HEADER", "a"), "ERR", "syntax"),
            (("ADD", "small", "k", "v", "HEADER", b"\xff", "v"), "ERR", "UTF-8"),
            (("ADD", "small", "k", "v" * 200), "TOOBIG", "max.message.bytes"),
            (("READ", "small", 0, 1), "ERR", "ends at 0"),
            (("READ", "small", 0, -1), "ERR", "out of range"),
            (("READ", "small", 0, 0, "COUNT", 0), "ERR", "out of range")]:
        refused(c.call("Q.TOPIC", *words), name, text)
    replies = c.pipeline([("MULTI",), ("SET", "bad", 1), ("Q.TOPIC", "ADD", "none", "k", "v"),
                          ("EXEC",), ("EXISTS", "bad")])
    refused(replies[3], "EXECABORT", "previous errors")
    equal(replies[4], 0)
    c.pipeline([("MULTI",), ("SET", "bad", 1), ("Q.TOPIC", "ADD", "small", "k", "v")])
    cluster.quorate("topic", "delete", "small", "--yes")
    refused(c.call("EXEC"), "ERR", "no topic")
    equal(c.must("EXISTS", "bad"), 0)


def compression(cluster, c):
    sent = [b"short", b"a" * 200_000, b"b" * 200_000, b"c" * 200_000]
    for number, codec in enumerate(["gzip", "snappy", "lz4", "zstd"], 1):
        cluster.create_topic(codec, configs={"compression.type": codec})
        adds = [("Q.TOPIC", "ADD", codec, "k", value) for value in sent]
        c.pipeline([*adds[:2], ("MULTI",), *adds[2:], ("EXEC",)])
        equal([b.attributes & 7 for b in batches(cluster.try_fetch(codec, 0, 0).records)],
              [0, number, number, 0])
        equal(cluster.kcat("-C", "-t", codec, "-e", "-X", "check.crcs=true").encode().split(), sent)


def min_insync(cluster, c):
    add = ("Q.TOPIC", "ADD", "thrice", "k", "v")
    cluster.create_topic("thrice", configs={"min.insync.replicas": 3})
    cluster.node(3).kill9()
    try:
        wait_until(lambda: "min.insync.replicas" in str(c.call(*add)), "a record is refused", 0.1)
        refused(c.pipeline([("MULTI",), ("SET", "thrice", 1), add, ("EXEC",)])[-1], "TRYAGAIN",
                "min.insync.replicas")
    finally:
        cluster.start()
    wait_until(lambda: c.call(*add) == 0, "a record is accepted", 0.1)
    equal(c.pipeline([("WAIT", 2, 0), ("EXISTS", "thrice")]), [2, 0])


def partitioner(cluster, c):
    cluster.create_topic("spread", partitions=7)
    keys = ["k" * n + str(n) for n in range(40)] + ["é€", "ÿ"]
    cluster.kcat("-P", "-t", "spread", "-K:", "-X", "partitioner=murmur2",
                 text="".join(f"{key}:v\n" for key in keys))
    chosen = {r.key.decode(): p for p in range(7) for r in cluster.consume("spread", p)}
    equal({key: c.must("Q.TOPIC", "ADD", "spread", key, "v") for key in keys}, chosen)


def without_key(cluster, c):
    cluster.create_topic("keyless", partitions=2)
    cluster.create_topic("keyed", configs={"cleanup.policy": "compact"})
    adds = [("Q.TOPIC", "ADD", "keyless", "", n, "NOKEY") for n in range(100)]
    chosen = c.pipeline([("MULTI",), *adds[:50], ("EXEC",)])[-1] + c.pipeline(adds[50:])
    equal(set(chosen), {0, 1})
    for partition in 0, 1:
        equal([(r.key, int(r.value)) for r in cluster.consume("keyless", partition)],
              [(None, n) for n in range(100) if chosen[n] == partition])
    refused(c.call("Q.TOPIC", "ADD", "keyed", "", "v", "NOKEY"), "ERR", "key")


def only_committed(cluster, c):
    cluster.create_topic("mixed")
    producer = confluent_kafka().Producer(cluster.librdkafka_config() | {"transactional.id": "t"})
    producer.init_transactions(WATCHDOG)
    for value, end in [("gone", producer.abort_transaction), ("kept", producer.commit_transaction),
                       ("gone", producer.abort_transaction), ("open", None)]:
        producer.begin_transaction()
        producer.produce("mixed", value)
        producer.flush(WATCHDOG)
        c.must("Q.TOPIC", "ADD", "mixed", "k", "plain")
        if end:
            end(WATCHDOG)
    following, records = c.must("Q.TOPIC", "READ", "mixed", 0, 0)
    equal([r[3] for r in records], [b"plain", b"kept", b"plain", b"plain"])
    equal(following, 9)
    described = cluster.quorate("topic", "describe", "mixed")
    expect("OPEN TRANSACTION" in described and "Ongoing" in described, described)
    producer.abort_transaction(WATCHDOG)


def in_multi(cluster, c):
    cluster.create_topic("a", partitions=2)
    cluster.create_topic("b")
    replies = c.pipeline([
        ("MULTI",), ("Q.TOPIC", "ADD", "a", "k", "first", "PARTITION", 1), ("INCR", "n"), ("PING",),
        ("Q.TOPIC", "ADD", "b", "k", "other"),
        ("Q.TOPIC", "ADD", "a", "k", "second", "PARTITION", 1),
        ("MSET", "x", 1, "y", 2), ("EXEC",)])
    equal(replies[-1], [1, 1, "PONG", 0, 1, "OK"])
    equal((values(cluster, "a", 1), values(cluster, "b")), ([b"first", b"second"], [b"other"]))

    equal(c.pipeline([("MULTI",),
                      *[("Q.TOPIC", "ADD", "a", "k", p, "PARTITION", p) for p in (0, 1)],
                      ("EXEC",)])[-1], [0, 1])
    equal(c.pipeline([("MULTI",), ("Q.TOPIC", "ADD", "b", "k", "alone"), ("EXEC",)])[-1], [0])
    equal(c.pipeline([("WATCH", "n"), ("INCR", "n"), ("MULTI",),
                      ("Q.TOPIC", "ADD", "b", "k", "changed"), ("EXEC",)])[-1], None)
    equal(c.pipeline([("MULTI",), ("Q.TOPIC", "ADD", "b", "k", "discarded"),
                      ("DISCARD",)])[-1], "OK")
    equal((values(cluster, "a"), values(cluster, "b")), ([b"0"], [b"other", b"alone"]))


def in_interactive_transaction(cluster, c):
    cluster.create_topic("thought")
    for end in ("ABORT", "COMMIT"):
        replies = c.pipeline([("Q.TXN", "BEGIN", "MS", 60000),
                              ("Q.TOPIC", "ADD", "thought", "k", end),
                              ("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "balance"),
                              ("INCR", "balance"), ("Q.TXN", end)])
    equal(replies[1:], ["QUEUED", None, "QUEUED", [0, 1]])
    equal(values(cluster, "thought"), [b"COMMIT"])


def other_engines(cluster, c):
    cluster.create_topic("weak")
    cluster.make_keyspace("loose", "consistency=eventual")
    c.must("SELECT", "loose")
    equal(c.must("Q.TOPIC", "ADD", "weak", "k", "alone"), 0)
    reply = c.pipeline([("MULTI",), ("SET", "k", 1), ("Q.TOPIC", "ADD", "weak", "k", "v"),
                        ("EXEC",)])
    refused(reply[-1], "CROSSSLOT", "linearizable")
    equal((c.must("GET", "k"), values(cluster, "weak")), (None, [b"alone"]))


def whole_database(cluster, c):
    cluster.create_topic("whole")
    c.must("SET", "stays", 1)
    for command in [("FLUSHDB",), ("FLUSHALL",), ("SWAPDB", 0, 1), ("DBSIZE",), ("KEYS", "*")]:
        reply = c.pipeline([("MULTI",), command, ("Q.TOPIC", "ADD", "whole", "k", "v"), ("EXEC",)])
        refused(reply[-1], "CROSSSLOT", "whole database")
    equal((c.must("GET", "stays"), values(cluster, "whole")), (b"1", []))


def contended_script(cluster, c):
    cluster.create_topic("counted")
    script, rounds = "return redis.call('INCR', 'undeclared')", 50

    def write(writer):
        with cluster.nodes[writer % len(cluster.nodes)].client() as own:
            return [own.pipeline([("MULTI",), ("EVAL", script, 1, f"own:{writer}"),
                                  ("Q.TOPIC", "ADD", "counted", writer, "v"), ("EXEC",)])[-1]
                    for _ in range(rounds)]

    with ThreadPoolExecutor(WRITERS) as pool:
        replies = list(itertools.chain(*pool.map(write, range(WRITERS))))
    equal({r for r in replies if isinstance(r, RespError) and r.name == "CROSSSLOT"}, set())
    wait_until(lambda: len(values(cluster, "counted")) == int(c.must("GET", "undeclared")),
               "there is a record for each increment")


def missing_script(cluster, c):
    cluster.create_topic("scripted")
    commands = [("MULTI",), ("EVALSHA", hashlib.sha1(b"return 37").hexdigest(), 1, "k"),
                ("Q.TOPIC", "ADD", "scripted", "k", "v"), ("EXEC",)]
    refused(c.pipeline(commands)[-1], "NOSCRIPT", "No matching script")
    c.must("SCRIPT", "LOAD", "return 37")
    equal(c.pipeline(commands)[-1], [37, 0])
    equal(values(cluster, "scripted"), [b"v"])


def long_pipeline(cluster, c):
    cluster.create_topic("flooded")
    node, others = cluster.node(1), cluster.nodes[1:]
    pauses = node.metric("redis_gateway_pauses_total")
    sent = [str(n).encode().ljust(100_000) for n in range(100)]
    with ThreadPoolExecutor(1) as pool:
        try:
            for other in others:
                other.pause()
            replies = pool.submit(c.pipeline, [("Q.TOPIC", "ADD", "flooded", "k", v) for v in sent])
            wait_until(lambda: node.metric("redis_gateway_pauses_total") > pauses,
                       "the node stops reading from the connection")
        finally:
            for other in others:
                other.resume()
        acknowledged = [v for v, reply in zip(sent, replies.result(), strict=True) if reply == 0]
    stored = values(cluster, "flooded")
    expect(stored == sorted(set(stored), key=int), "the records are repeated or out of order")
    expect(set(acknowledged) <= set(stored), "a record is lost")


def refused_commit(cluster, c):
    cluster.create_topic("doomed")
    begin = ("Q.TXN", "BEGIN", "MS", 60000)
    c.pipeline([begin, ("INCR", "claimed"), ("Q.TOPIC", "ADD", "doomed", "k", "v")])
    cluster.quorate("topic", "delete", "doomed", "--yes")
    wait_until(lambda: cluster.topic_metadata("doomed", cluster.node(1)).error_code,
               "the node knows that the topic is deleted")
    refused(c.call("Q.TXN", "COMMIT"), "ERR", "no topic")
    equal(c.pipeline([begin, ("INCR", "claimed"), ("Q.TXN", "COMMIT")])[-1], [1])


def locked_record_key(cluster, _):
    """The first transaction locks the record key, and waits for a partition that is down."""
    cluster.create_topic("down", replicas=1)
    cluster.create_topic("hot")
    holder = cluster.partition_leader("down")
    node = next(n for n in cluster.nodes if n is not holder)
    add = ("Q.TOPIC", "ADD", "hot", "k", "v")

    def is_blocked():
        with node.client() as first, node.client() as second:
            for words in ("MULTI",), add, ("Q.TOPIC", "ADD", "down", "k", "v"):
                first.must(*words)
            first.send("EXEC")
            reply = second.pipeline([("CLIENT", "DEADLINE", 200), ("MULTI",), ("INCR", "hot"), add,
                                     ("EXEC",)])[-1]
            first.receive()
        return isinstance(reply, RespError) and reply.name == "TRYAGAIN"

    holder.kill9()
    try:
        wait_until(is_blocked, "the second transaction gets TRYAGAIN")
    finally:
        cluster.start()


def rights(cluster, _):
    cluster.create_topic("orders")
    cluster.create_topic("secrets")
    cluster.add_admin()
    administer(cluster, "user", "set", "shop", "on", ">password", "~shop:*", "+@all",
               "allow=write:topic:orders")
    administer(cluster, "user", "set", "wide", "on", ">password", "role=writer",
               "deny=read:topic:secrets")
    for topic, answer in ("orders", "yes"), ("secrets", "no"):
        said = run_limited([cluster.binary, "user", "explain", "wide", "Q.TOPIC", "READ", topic,
                            "0", "0", "--node", f"127.0.0.1:{cluster.node(1).admin_port}",
                            *cluster.command_flags]).stdout
        expect(said.startswith(answer), f"user explain for {topic}: {said}")
    with cluster.node(1).client() as c:
        wait_until(lambda: c.call("AUTH", "wide", "password") == "OK", "the user is known")
        equal(c.must("Q.TOPIC", "READ", "orders", 0, 0), [0, []])
        refused(c.call("Q.TOPIC", "READ", "secrets", 0, 0), "NOPERM", "secrets")
        c.must("AUTH", "admin", "password")
        equal(c.must("ACL", "LOG", 1)[0][2:10], [b"reason", b"topic", b"context", b"toplevel",
                                                 b"object", b"secrets", b"username", b"wide"])
        c.must("AUTH", "shop", "password")
        equal(c.must("Q.TOPIC", "ADD", "orders", "k", "v"), 0)
        refused(c.call("Q.TOPIC", "READ", "orders", 0, 0), "NOPERM", "orders")
        for topic in ("secrets", "none"):
            refused(c.call("Q.TOPIC", "ADD", topic, "k", "v"), "NOPERM", topic)
        c.pipeline([("MULTI",), ("SET", "shop:1", 1), ("Q.TOPIC", "ADD", "orders", "k", "late")])
        administer(cluster, "user", "set", "shop", "deny=write:topic:orders")
        with cluster.node(1).client() as other:
            other.must("AUTH", "shop", "password")
            wait_until(lambda: isinstance(other.call("Q.TOPIC", "ADD", "orders", "k", "v"),
                                          RespError), "the rule has arrived")
        expect("NOPERM" in c.call("EXEC"), "a queued record ignores the new rule")
    expect(b"late" not in values(cluster, "orders"), "the refused record is stored")


def redis_py(cluster, node):
    return redis_client("127.0.0.1", node.redis_port, username="admin", password="password",
                        ssl=True, ssl_ca_certs=cluster.authority.ca)


def outbox_through_kills(cluster, _):
    """Each commit pushes one id to a list and appends it to the topic, under the list's name."""
    cluster.add_admin()
    cluster.create_topic("outbox", partitions=2)
    acknowledged, stop = [], []

    def write(writer):
        for n in itertools.takewhile(lambda _: not stop, itertools.count()):
            key, value = f"order:{n % KEYS}", f"{writer}-{n}"
            node = cluster.nodes[(writer + n // 20) % len(cluster.nodes)]
            if n % 20 == 0:
                client = redis_py(cluster, node)
            with contextlib.suppress(redis.RedisError, ssl.SSLError, OSError):
                client.pipeline().rpush(key, value).execute_command(
                    "Q.TOPIC", "ADD", "outbox", key, value).execute()
                acknowledged.append(value.encode())

    def progress():
        before = len(acknowledged)
        wait_until(lambda: len(acknowledged) > before + 30 or any(w.done() for w in writers),
                   "transactions commit")

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, n) for n in range(WRITERS)]
        try:
            for kill in range(KILLS):
                progress()
                node = cluster.partition_leader("outbox") if kill % 2 else cluster.nodes[kill // 2]
                node.kill9()
                progress()
                cluster.start()
        finally:
            stop.append(True)
        for writer in writers:
            writer.result()

    def lists_and_records():
        records = cluster.consume("outbox", 0) + cluster.consume("outbox", 1)
        keys = [f"order:{n}".encode() for n in range(KEYS)]
        return ([redis_py(cluster, cluster.node(1)).lrange(key, 0, -1) for key in keys],
                [[r.value for r in records if r.key == key] for key in keys])

    def all_are_resolved():
        lists, records = lists_and_records()
        return sum(map(len, lists)) == sum(map(len, records))

    wait_until(all_are_resolved, "there is a record for each element", 0.2)
    lists, records = lists_and_records()
    expect(lists == records, "the records of a key are not those of its list, in that order")
    expect(set(acknowledged) <= {v for found in lists for v in found}, "a commit is lost")


CASES = [("records of Q.TOPIC ADD reach kcat, and Q.TOPIC READ reads kcat's", add_and_read),
         ("a bad request gets a clear error, and spoils its transaction", bad_requests),
         ("a key goes to the partition that a murmur2 producer chooses", partitioner),
         ("records without a key spread over the partitions", without_key),
         ("Q.TOPIC READ skips aborted records and markers, and stops at an open transaction",
          only_committed),
         ("MULTI commits keys and records of several topics, or nothing", in_multi),
         ("Q.TXN commits records", in_interactive_transaction),
         ("an eventual keyspace takes no part in such a transaction", other_engines),
         ("a command on a whole database is refused beside a record", whole_database),
         ("a script beside a record tries again if an undeclared key is locked", contended_script),
         ("an unknown script beside a record gets NOSCRIPT, and nothing is done", missing_script),
         ("a pipeline of records waits in its socket while the partition is behind", long_pipeline),
         ("a Q.TXN COMMIT that is refused releases its keys", refused_commit),
         ("a transaction that times out behind a lock gets TRYAGAIN", locked_record_key),
         ("records get the topic's compression.type", compression),
         ("min.insync.replicas refuses a record and its transaction", min_insync),
         ("a topic's rules hold on the Redis port", rights),
         ("through kills, a record exists exactly when its key does, in commit order",
          outbox_through_kills)]


def body(suite):
    with KafkaCluster(suite.dir, tls=True) as cluster:
        cluster.start()
        for claim, case in suite.selected(CASES):
            with suite.case(claim), cluster.node(1).client() as c:
                case(cluster, c)


if __name__ == "__main__":
    run("topic-commands", body)
