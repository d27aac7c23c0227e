#!/usr/bin/env python3
"""JSON documents and secondary indexes on three nodes with TLS and users. Words select cases.
`SEED=7` draws other documents and queries, and `LONG=1` ten times as many queries."""
import json
import os
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import model

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.patience import administer
from lib.report import expect, run, wait_until
from lib.resp import RespError
from lib.single import single_node

QUERIES = 10000 if os.environ.get("LONG") else 1000
BY_NAME = {configuration.name: configuration for configuration in CONFIGURATIONS}
NUMBERS = ("ON", "JSON", "PREFIX", 1, "doc:", "SCHEMA", "$.n", "AS", "n", "NUMERIC")


def equal(got, expected, what="the reply"):
    expect(got == expected, f"{what} is {got!r:.600}, not {expected!r:.600}")


def refused(reply, words):
    expect(isinstance(reply, RespError) and words in reply, f"{reply!r:.300} lacks {words!r}")


def connect(keyspace, node, user="admin"):
    client = node.client()
    client.must("AUTH", user, "password")
    wait_until(lambda: client.call("SELECT", keyspace.number) == "OK", "the node has the keyspace")
    return client


def info(client, index):
    reply = client.must("FT.INFO", index)
    return dict(zip(reply[::2], reply[1::2], strict=True))


def count(client, index, query="*"):
    return client.must("FT.SEARCH", index, query, "LIMIT", 0, 0)[0]


def fill(client, documents):
    replies = client.pipeline([("JSON.SET", f"doc:{n}", "$", json.dumps({"n": n}))
                               for n in range(documents)])
    equal(set(replies), {"OK"})


class Shop:
    """A keyspace and its model. Writes go through one node and queries through another."""

    def __init__(self, cluster, configuration, on_json):
        self.cluster, self.on_json, self.documents = cluster, on_json, {}
        self.keyspace = Keyspace(cluster, f"shop-{configuration}", BY_NAME[configuration])
        self.rng = random.Random(int(os.environ.get("SEED", "1")))
        self.connect()

    def connect(self):
        nodes = [node for node in self.cluster.nodes if node.alive()]
        self.writer, self.reader = (connect(self.keyspace, node) for node in nodes[-2:])

    def write(self, keys):
        changes = {f"order:{self.rng.randrange(300):03}":
                   model.new_document(self.rng) if self.rng.random() < 0.85 else None
                   for _ in range(keys)}
        commands = [c for key, new in changes.items() for c in model.writes(key, new, self.on_json)]
        wait_until(lambda: isinstance(
            self.writer.pipeline([("MULTI",), *commands, ("EXEC",)])[-1], list), "a commit")
        self.documents = {key: d for key, d in (self.documents | changes).items() if d}

    def check(self, queries):
        for _ in range(queries // 10):
            self.write(self.rng.randint(1, 4))
            requests = [model.new_request(self.rng, self.documents) for _ in range(9)]
            requests.append(requests[0])  # from the query cache
            replies = self.reader.pipeline([words for words, _ in requests])
            for (words, expected), reply in zip(requests, replies, strict=True):
                equal(reply, expected, " ".join(map(str, words)))

    def split_beside_queries(self):
        before = self.keyspace.groups()
        for group in before:
            if group.get("from", "") <= "order:" < (group.get("to") or "~"):
                at = ["at=order:150"] if self.keyspace.configuration.split_at else []
                administer(self.cluster, "group", "split", str(group["id"]), *at)
                break
        wait_until(lambda: self.check(10) or len(self.keyspace.groups()) > len(before), "a split")


def random_queries(cluster, configuration, on_json):
    administer(cluster, "settings", "merge-bytes=0")
    shop = Shop(cluster, configuration, on_json)
    shop.write(200)
    shop.writer.must("FT.CREATE", "orders", *model.definition(on_json))
    shop.check(QUERIES // 8)
    shop.split_beside_queries()
    shop.check(QUERIES // 8)
    victim = cluster.node(shop.keyspace.groups()[0]["leader-node"] or 1)
    victim.kill9()
    try:
        shop.connect()
        shop.check(QUERIES // 8)
    finally:
        victim.start()
        cluster.wait_ready()
    shop.reader = connect(shop.keyspace, victim)
    shop.check(QUERIES // 8)
    expect(sum(node.metric("index_cache_hits_total") for node in cluster.nodes), "no cache hit")


def definitions(cluster):
    keyspace = Keyspace(cluster, "defined", BY_NAME["hash"])
    a, b = (connect(keyspace, node) for node in cluster.nodes[:2])
    fill(a, 20)
    a.must("FT.CREATE", "first", *NUMBERS)
    equal(b.call("FT.CREATE", "first", *NUMBERS), "Index already exists")
    refused(b.call("FT.CREATE", "v", "SCHEMA", "v", "VECTOR", "FLAT"), "VECTOR is not supported")
    b.must("FT.ALIASADD", "current", "first")
    a.must("JSON.SET", "doc:3", "$.t", '"x"')
    a.must("FT.ALTER", "current", "SCHEMA", "ADD", "$.t", "AS", "t", "TAG")
    equal(b.must("FT.SEARCH", "current", "@t:{x}", "NOCONTENT"), [1, b"doc:3"])
    equal((info(b, "current")["index_name"], info(b, "current")["num_docs"]), (b"first", 20))
    query = ("FT.SEARCH", "first", "@t:{x}", "NOCONTENT")
    equal(b.pipeline([("MULTI",), query, ("FT.INFO", "absent"), query, ("EXEC",)])[-1],
          [[1, b"doc:3"], "Unknown index name", [1, b"doc:3"]])
    for other in ("DEL", "doc:3"), ("SELECT", 1):
        refused(b.pipeline([("MULTI",), query, other, ("EXEC",)])[2], "transaction")
    refused(b.call("EVAL", "return redis.call('FT.SEARCH', 'first', '*')", 0), "not allowed")
    a.must("FT.DROPINDEX", "first")
    refused(b.call("FT.SEARCH", "current", "*"), "no such index")
    equal((b.must("FT._LIST"), b.must("DBSIZE")), ([], 20))
    for flush in ("FLUSHDB", "FLUSHALL"):
        a.must("FT.CREATE", "first", *NUMBERS)
        equal(a.pipeline([("SELECT", 1), ("FLUSHDB",), ("SELECT", keyspace.number),
                          ("FLUSHDB", "x"), ("FT._LIST",), (flush,), ("FT._LIST",)])[-3:],
              [[b"first"], "OK", []])
        equal((b.must("FT._LIST"), b.must("DBSIZE")), ([], 0))
    loose = connect(Keyspace(cluster, "loose", BY_NAME["eventual"]), cluster.node(1))
    refused(loose.call("FT.CREATE", "first", *NUMBERS), "linearizable")


def drop_documents(cluster):
    c = connect(Keyspace(cluster, "dropped", BY_NAME["range"]), cluster.node(2))
    fill(c, 6000)
    c.must("JSON.SET", "doc:invalid", "$", '{"n":"text"}')
    c.must("SET", "doc:string", 1)
    c.must("FT.CREATE", "numbers", *NUMBERS)
    equal(c.pipeline([("FT.DROPINDEX", "numbers", "DD"), ("DBSIZE",), ("FT._LIST",)]),
          ["OK", 2, []])


def key_rules(cluster):
    keyspace = Keyspace(cluster, "guarded", BY_NAME["hash"])
    admin = connect(keyspace, cluster.node(1))
    fill(admin, 30)
    admin.must("FT.CREATE", "numbers", *NUMBERS)
    admin.must("ACL", "SETUSER", "ann", "on", ">password", "%R~doc:1?", "~doc:2", "+@json",
               "+@search", "+select", "+at", "+unlink")
    ann = connect(keyspace, cluster.node(3), "ann")
    equal((count(admin, "numbers"), count(ann, "numbers")), (30, 11))
    equal(info(ann, "numbers")["num_docs"], 11)
    equal(ann.must("AT", "quorum", "FT.AGGREGATE", "numbers", "*", "GROUPBY", 0, "REDUCE", "MAX", 1,
                   "@n", "AS", "most"), [1, [b"most", b"19"]])
    refused(ann.call("JSON.GET", "doc:3"), "NOPERM")
    for words in (("FT.DROPINDEX", "numbers", "DD"), ("FT.DROPINDEX", "numbers"),
                  ("FT.ALIASADD", "alias", "numbers"), ("FT.CREATE", "more", *NUMBERS)):
        refused(ann.call(*words), "NOPERM")
    admin.must("ACL", "SETUSER", "bob", "on", ">password", "~*", "+select", "(+@search ~doc:1*)")
    bob = connect(keyspace, cluster.node(2), "bob")
    equal(count(bob, "numbers"), 11)  # ~* belongs to other commands
    bob.must("FT.CREATE", "own", "PREFIX", 1, "doc:1", "SCHEMA", "n", "NUMERIC")
    equal(count(admin, "numbers", "-@n==2"), 29)
    admin.must("ACL", "SETUSER", "eve", "on", ">password", "~doc:", "~doc:[^a]*", "+@search",
               "+select")
    refused(connect(keyspace, cluster.node(1), "eve").call("FT.DROPINDEX", "numbers"), "NOPERM")


def past(cluster):
    c = connect(Keyspace(cluster, "past", BY_NAME["history-hash"]), cluster.node(1))
    fill(c, 50)
    c.must("FT.CREATE", "numbers", *NUMBERS)

    def moment_with_50():
        seconds, micros = c.must("TIME")
        moment = f"ts:{int(seconds)}.{int(micros):06}"
        return c.must("AT", moment, "FT.SEARCH", "numbers", "*", "LIMIT", 0, 0) == [50] and moment
    then = wait_until(moment_with_50, "a moment after the writes")
    c.pipeline([("DEL", "doc:1"), ("JSON.NUMINCRBY", "doc:2", "$.n", 70),
                ("JSON.SET", "doc:9", "$.n", 0)])
    search = ("FT.SEARCH", "numbers", "@n:[0 2]", "NOCONTENT")
    equal(c.must(*search), [2, b"doc:0", b"doc:9"])
    equal(c.must("AT", then, *search), [3, b"doc:0", b"doc:1", b"doc:2"])


def backup(cluster):
    c = connect(Keyspace(cluster, "saved", BY_NAME["hash"]), cluster.node(1))
    fill(c, 40)
    c.must("EXPIRE", "doc:7", 100000)
    c.must("FT.CREATE", "numbers", *NUMBERS)
    c.must("FT.ALIASADD", "alias", "numbers")
    folder = os.path.join(cluster.dir, "backup")
    cluster.quorate("backup", folder)
    administer(cluster, "ks", "drop", "saved", "--yes")
    expect("definitions: 2" in cluster.quorate("restore", folder, "saved"), "no definitions")
    c = connect(Keyspace(cluster, "saved", BY_NAME["hash"], exists=True), cluster.node(1))
    hit = [1, b"doc:7", [b"$", b'{"n":7}']]
    wait_until(lambda: c.call("FT.SEARCH", "alias", "@n:[7 7]") == hit, "the index answers")
    equal((count(c, "numbers"), c.must("TTL", "doc:7") > 0), (40, True))


def export_and_import(cluster):
    c = connect(Keyspace(cluster, "exported", BY_NAME["hash"]), cluster.node(1))
    text = '{"a":[1,2.5,"é\\n"],"b":{}}'
    c.must("JSON.SET", "doc", "$", text)
    file = os.path.join(cluster.dir, "dump.rdb")
    cluster.quorate("export", file, "exported")
    c = connect(Keyspace(cluster, "imported", BY_NAME["single"]), cluster.node(1))
    words = [cluster.binary, "import", file, "--keyspace", "imported", "--to",
             f"127.0.0.1:{cluster.node(1).redis_port}", *cluster.command_flags]
    for more in ([], ["--verify"]):
        done = run_limited(words + more)
        expect(not done.returncode, done.stderr)
    equal(c.must("JSON.GET", "doc"), text.encode())
    c.must("JSON.SET", "doc", "$.b.c", 1)
    equal(run_limited([*words, "--verify"]).returncode, 1, "the status of a failed comparison")


def beyond_memory(cluster):
    """Few large documents make an index of 36 MB, where 32 MB are allowed."""
    administer(cluster, "settings", "merge-bytes=0")
    keyspace = Keyspace(cluster, "large", BY_NAME["single"])
    c = connect(keyspace, cluster.node(1))
    c.must("FT.CREATE", "tags", "SCHEMA", "t", "TAG", "SORTABLE")
    for n in range(120):
        c.must("HSET", f"doc:{n}", "t", f"{n},{'x' * 150_000}")

    def check(node):
        client = connect(keyspace, node)
        scans = node.metric("index_scans_total")
        equal(client.must("AT", "follower", "FT.SEARCH", "tags", "@t:{77|78}", "NOCONTENT"),
              [2, b"doc:77", b"doc:78"])
        equal((count(client, "tags"), node.metric("index_scans_total")), (120, scans))

    node = cluster.node(2)
    check(node)
    wait_until(lambda: node.metric("index_bytes") < 20e6, "the index leaves memory")
    node.kill9()
    node.start()
    cluster.wait_ready()
    check(node)
    administer(cluster, "group", "split", str(keyspace.groups()[0]["id"]))
    wait_until(lambda: len(keyspace.groups()) == 2, "a split")
    wait_until(lambda: not any(n.metric("indexes_building") for n in cluster.nodes), "the builds")
    for node in cluster.nodes:
        check(node)


def scans_beside_writes(cluster):
    """Overlapping scans used to hold back all writes, and the build that would end them."""
    keyspace = Keyspace(cluster, "scanned", BY_NAME["single"])
    c = connect(keyspace, cluster.node(1))
    for at in range(0, 40_000, 1000):
        c.must("MSET", *(word for n in range(at, at + 1000) for word in (f"other:{n}", n)))
    is_over = threading.Event()

    def repeat(*words):
        client = connect(keyspace, cluster.node(1))
        while not is_over.is_set():
            client.call(*words)

    for words in (("FT.SEARCH", "numbers", "*"), ("KEYS", "none*")):
        is_over.clear()
        with ThreadPoolExecutor(3) as pool:
            try:
                for _ in range(3):
                    pool.submit(repeat, *words)
                c.call("FT.CREATE", "numbers", *NUMBERS)
                for n in range(10):
                    c.must("JSON.SET", f"doc:{n}", "$", '{"n":1}')
                wait_until(lambda: not info(c, "numbers")["indexing"], "the index is built")
            finally:
                is_over.set()


def documents_beyond_memory(cluster):
    c = connect(Keyspace(cluster, "cold", BY_NAME["single"]), cluster.node(1))
    c.must("FT.CREATE", "numbers", *NUMBERS)
    for n in range(600):
        c.must("JSON.SET", f"doc:{n}", "$", json.dumps({"n": n, "m": 1, "text": "x" * 500_000}))
    before = [node.memory_kb("VmHWM") for node in cluster.nodes]
    equal(c.must("FT.AGGREGATE", "numbers", "*", "LOAD", 3, "$.m", "AS", "m", "GROUPBY", 0,
                 "REDUCE", "SUM", 1, "@m", "AS", "sum"), [1, [b"sum", b"600"]])
    grown = [node.memory_kb("VmHWM") - kb for node, kb in zip(cluster.nodes, before, strict=True)]
    expect(max(grown) < 64 * 1024, f"a query of 300 MB raised the nodes' peaks by {grown} KiB")


def many_queries(cluster):
    """A partition runs eight queries at a time. The others wait while the state changes."""
    keyspace = Keyspace(cluster, "crowded", BY_NAME["single"])
    c = connect(keyspace, cluster.node(1))
    c.must("FT.CREATE", "numbers", *NUMBERS)
    fill(c, 4000)

    def query_between_writes(n):
        key, client = f"doc:own{n}", connect(keyspace, cluster.nodes[n % 3])
        level = ("AT", "follower") if n % 2 else ()
        search = (*level, "FT.SEARCH", "numbers", f"@n:[0 inf] | @n:[-{n} -{n}]", "LIMIT", 0, 0)
        commands = [("JSON.SET", key, "$", json.dumps({"n": -n})), search, ("DEL", key), search]
        return client.pipeline(commands)

    with ThreadPoolExecutor(30) as pool:
        equal(list(pool.map(query_between_writes, range(1, 31))), [["OK", [4001], 1, [4000]]] * 30)


def queries_beside_splits(cluster):
    administer(cluster, "settings", "merge-bytes=0")
    keyspace = Keyspace(cluster, "splitting", BY_NAME["single"])
    c = connect(keyspace, cluster.node(1))
    c.must("FT.CREATE", "numbers", *NUMBERS)
    fill(c, 3000)
    is_over = threading.Event()

    def repeat(node, level):
        client = connect(keyspace, node)
        while not is_over.is_set():
            client.must("JSON.SET", "doc:1", "$.n", 1)  # clears the query cache
            equal(client.call("AT", level, "FT.SEARCH", "numbers", "@n>0", "LIMIT", 0, 0), [2999])

    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(repeat, node, level)
                   for node in cluster.nodes for level in ("lease", "follower")]
        try:
            for groups in range(2, 6):
                administer(cluster, "group", "split", str(keyspace.groups()[-1]["id"]))
                wait_until(lambda n=groups: len(keyspace.groups()) == n, "a split")
            for groups in 4, 3:
                administer(cluster, "group", "merge", str(keyspace.groups()[0]["id"]))
                wait_until(lambda n=groups: len(keyspace.groups()) == n, "a merge")
        finally:
            is_over.set()
    for client in clients:
        client.result()


def huge_document(cluster):
    """The terms of this hash exceed the largest message between two nodes."""
    flags = ["--memory", "1GB", "--value-max", "256KB", *LONG_REQUEST_TIMEOUT]
    fields = [f"f{n}" for n in range(200)]
    with Cluster(os.path.join(cluster.dir, "huge"), 1, flags, tls=True, users=True) as small:
        small.start()
        small.make_keyspace("huge", "partitions=hash:1", "replicas=1")
        keyspace = Keyspace(small, "huge", BY_NAME["single"], exists=True)
        c = connect(keyspace, small.node(1))
        c.pipeline([("HSET", "doc", field, "tag," + "x" * 230_000) for field in fields])
        c.must("FT.CREATE", "i", "SCHEMA",
               *(word for field in fields for word in (field, "TAG", "CASESENSITIVE")))
        wait_until(lambda: not info(c, "i")["indexing"], "a build")
        administer(small, "settings", "merge-bytes=0")
        group = keyspace.groups()[0]["id"]
        administer(small, "group", "split", str(group), "at=16383")  # truncates the log
        wait_until(lambda: len(keyspace.groups()) == 2, "a split")
        wait_until(small.add_node().start().is_ready, "node 2 joins")
        administer(small, "ks", "set", "huge", "replicas=2", "--accept-risk")
        wait_until(lambda: c.pipeline([("SET", "{doc}", 1), ("WAIT", 1, 100)])[1] == 1,
                   "a second replica")
        equal(count(c, "i", "@f39:{tag}"), 1)


def one_node(cluster):
    return single_node(cluster.dir, "--reactors", "1")


def many_parameters(cluster):
    """Each of eight partitions parses the query. Work that grows with the product of two of these
    sizes outlasts the watchdog."""
    names = [bytes((128 + i // 128, 128 + i % 128)) for i in range(10000)]
    stop_words = [word for name in names for word in (name, "the")]
    with one_node(cluster) as node, node.client() as client:
        node.cluster.make_keyspace("eight", "partitions=hash:8", "replicas=1")
        wait_until(lambda: client.call("SELECT", "eight") == "OK", "the node has the keyspace")
        client.must("FT.CREATE", "i", "SCHEMA", "x", "TEXT", "t", "TAG")
        client.must("HSET", "d", "x", "word", "t", "tag")
        for query, pairs in (((b"$" + names[-1]) * 340000 + b" word", stop_words),
                             ("@t:{" + "|".join(["$p"] * 9000) + "}", ["p", " " * 4000000 + "tag"]),
                             ("$p", ["p", "word", "a", "other", "p", "other"])):
            equal(client.call("FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", len(pairs), *pairs,
                              "DIALECT", 2), [1, b"d"])


def repeated_parameter(cluster):
    steps = ["APPLY", "+".join(["$p"] * 64), "AS", "a"] * 12
    with one_node(cluster) as node, node.client() as client:
        client.must("FT.CREATE", "i", "SCHEMA", "x", "TEXT")
        before = node.memory_kb("VmHWM")
        client.must("FT.AGGREGATE", "i", "*", *steps, "PARAMS", 2, "p", "x" * 10**6)
        grown = (node.memory_kb("VmHWM") - before) // 1000
        expect(grown < 256, f"768 uses of 1 MB take {grown} MB")


def long_parameter_in_conditions(cluster):
    """A conversion for each use would freeze the node for seconds, and shows in its memory."""
    with one_node(cluster) as node, node.client() as client:
        client.must("FT.CREATE", "i", "SCHEMA", "x", "TEXT", "t", "TAG", "c", "TAG",
                    "CASESENSITIVE")
        client.must("HSET", "d", "t", "tag", "c", "Tag")

        def found(query, value):
            return client.must("FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", 2, "p", value,
                               "DIALECT", 2)[0]

        equal(found("@t:{$p} @c:{$p} -@t:{$p*} -@c:{w'$p'} @t:{$p}", "Tag "), 1)
        equal(found("@t:{w'$p'} @c:{w'$p'} -@t:{$p} -@c:{$p}", "T\\a?"), 1)
        before = node.memory_kb("VmHWM")
        for use, times in (("@t:{$p}", 60), ("@c:{w'$p'}", 60), ("$p", 30)):
            equal(found("|".join([use] * times), "É" * 500000), 0)
        grown = (node.memory_kb("VmHWM") - before) // 1000
        expect(grown < 30, f"60 uses of 1 MB take {grown} MB")


def long_patterns(cluster):
    """The product of the two lengths is far beyond the steps that one document may take."""
    run_of_a = "a" * 100000
    with one_node(cluster) as node, node.client() as client:
        client.must("FT.CREATE", "i", "SCHEMA", "t", "TAG")
        client.must("HSET", "d", "t", run_of_a * 2 + "b")
        for pattern, found in ((f"*{run_of_a}b", 1), (f"*{run_of_a}", 0), (f"*{run_of_a}b*", 1),
                               (f"*{run_of_a}c*", 0), (f"w'{run_of_a}*?b'", 1)):
            equal(count(client, "i", f"@t:{{{pattern}}}"), found, f"the count of {pattern[-3:]}")


CASES = [
    ("random queries of JSON documents equal a model across a split and a kill -9",
     lambda cluster: random_queries(cluster, "hash", True)),
    ("random queries of hashes in key ranges equal a model across a split and a kill -9",
     lambda cluster: random_queries(cluster, "range", False)),
    ("a definition holds at every node when it is acknowledged", definitions),
    ("FT.DROPINDEX DD deletes the documents of the index, and no other key", drop_documents),
    ("hits, counts and deletions obey the user's key rules", key_rules),
    ("a query reads a past moment", past),
    ("a backup restores documents, indexes and aliases", backup),
    ("a dump file carries documents", export_and_import),
    ("an index beyond the node's memory answers through a kill -9 and a split", beyond_memory),
    ("writes and an index's build go on beside overlapping scans", scans_beside_writes),
    ("each of 30 concurrent queries sees its connection's earlier writes only", many_queries),
    ("no query or write fails beside splits and merges", queries_beside_splits),
    ("a snapshot carries a partition with a huge document", huge_document),
    ("a query reads more documents than fit into memory", documents_beyond_memory),
    ("a query's work does not grow with parameters times their uses", many_parameters),
    ("an expression does not copy a parameter for each use", repeated_parameter),
    ("a query does not convert a parameter for each use", long_parameter_in_conditions),
    ("a suffix or an infix takes linear work in a long tag", long_patterns),
]


def body(suite):
    flags = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(suite.dir, "cluster"), flags=flags, tls=True, users=True) as cluster:
        cluster.start()
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    run("search", body)
