#!/usr/bin/env python3
"""Keyspaces that always take writes, on real nodes: cut in two, killed, and on new disks. What was acknowledged is there in the end, once,
and all replicas say the same. Ends with `N passed, N failed, N skipped`."""
import os
import random
import shutil
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, Cluster, Node, binary
from lib.patience import LONG_DEADLINE, patient
from lib.proxy import Proxies, isolate
from lib.report import WATCHDOG, Suite, expect, run, wait_until
from lib.resp import Closed, RespError
from engines.ring.split import brief_cut, five_nodes_cut_in_two, three_nodes_cut_in_two

NUMBER = "16"  # of the first keyspace that is made


def quorate(node, *words):
    done = subprocess.run(DIE_WITH_PARENT + [binary(), *words, "--node", f"127.0.0.1:{node.admin_port}"], capture_output=True, text=True,
                          timeout=WATCHDOG, stdin=subprocess.DEVNULL, check=False)
    return done.returncode, done.stdout + done.stderr


def open_carts(cluster, *settings):
    """An eventual keyspace that each node serves."""
    cluster.make_keyspace("carts", *settings, *(() if "consistency=causal" in settings else ("consistency=eventual",)))
    for n in cluster.nodes:
        wait_until(lambda n=n: says(n, "SET", f"ready:{n.id}", "1", hasty=True) == "OK", f"node {n.id} takes writes")


def says(node, *words, hasty=False):
    """One answer, errors and lost connections as values. hasty: with the node's own timeout, for a request that may fail or is polled.
    The nodes keep their short timeout, as replicas may repeat an exchange that a fault has interrupted only after that time."""
    try:
        with node.client() as c:
            if not hasty:
                c.call(*LONG_DEADLINE)
            selected = c.call("SELECT", NUMBER)
            return c.call(*words) if selected == "OK" else selected
    except (Closed, OSError) as lost:
        return lost


class Writer(threading.Thread):
    """Counts, and collects, at one node; remembers what was acknowledged and what may have been done."""

    def __init__(self, node, name, connect=Node.client):
        super().__init__(daemon=True)
        self.node, self.name, self.ends = node, name, threading.Event()
        self.connect = connect
        self.counted = self.unsure = 0
        self.members = set()
        self.refused = 0

    def step(self, client, i):
        answer = client.call("INCR", "clicks")
        if isinstance(answer, RespError):
            self.unsure += answer.name == "UNKNOWN"
            self.refused += answer.name != "UNKNOWN"
        else:
            self.counted += 1
        member = f"{self.name}:{i}"
        if client.call("SADD", "visitors", member) == 1:
            self.members.add(member)
        client.call("HSET", "cart", member, i)
        if i % 3 == 0:
            client.call("HDEL", "cart", member)

    def run(self):
        i = 0
        while not self.ends.is_set():
            try:
                with self.connect(self.node) as client:
                    if client.call("SELECT", NUMBER) != "OK":  # it has started a moment ago
                        raise Closed
                    while not self.ends.is_set():
                        i += 1
                        self.unsure += 1  # until it is answered
                        self.step(client, i)
                        self.unsure -= 1
            except (Closed, OSError):
                self.ends.wait(0.05)

    def end(self):
        self.ends.set()
        self.join()


def state(node, more=()):
    """What its own replica has; None: it does not say."""
    asked = (("GET", "clicks"), ("SMEMBERS", "visitors"), ("HGETALL", "cart"), ("DBSIZE",), *more)
    read = [says(node, "AT", "local", *words, hasty=True) for words in asked]
    if any(isinstance(r, (RespError, Exception)) for r in read):
        return None
    return [sorted(r) if isinstance(r, list) else r for r in read]


def agree(cluster, more=()):
    """The state that all replicas have, with the answers to `more`; None: they differ."""
    states = [state(n, more) for n in cluster.nodes]
    return states[0] if all(s == states[0] for s in states) else None


def check_together(cluster, writers):
    started = time.monotonic()
    clicks, visitors, cart, _ = wait_until(lambda: agree(cluster), "all replicas say the same")
    counted, unsure = sum(w.counted for w in writers), sum(w.unsure for w in writers)
    expect(counted <= int(clicks) <= counted + unsure, f"{clicks} were counted, {counted} acknowledged, {unsure} unsure")
    wanted = {m.encode() for w in writers for m in w.members}
    expect(wanted <= set(visitors), f"{len(wanted - set(visitors))} acknowledged members are lost")
    back = [m for m in cart if b":" in m and int(m.split(b":")[1]) % 3 == 0 and m not in wanted]
    expect(not back, f"removed fields came back: {back[:5]}")
    return time.monotonic() - started


def both_sides_take_writes(suite):
    cluster = Cluster(os.path.join(suite.dir, "cut"), 3, flags=["--memory", "128MB"], extra_ports=6)
    net = Proxies(cluster)
    with cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "read=1", "write=1")
        alone, others = cluster.nodes[0], cluster.nodes[1:]
        says(alone, "SADD", "gone", "x")
        wait_until(lambda: all(says(n, "EXISTS", "gone", hasty=True) == 1 for n in others), "both sides have it")
        isolate(net, alone, others)
        writers = [Writer(n, f"w{n.id}", patient) for n in cluster.nodes]
        for w in writers:
            w.start()
        with alone.client() as c:  # beside it, in the same cluster, the other choice
            wait_until(lambda: getattr(c.call("SET", "x", "1"), "name", "") == "NOQUORUM", "the linearizable keyspace refuses on the small side")
        expect(says(others[0], "DEL", "gone") == 1, "one side deletes what both had")
        wait_until(lambda: all(w.counted > 300 for w in writers), "both sides go on")
        code, said = quorate(alone, "why-divergent", "carts", "clicks")
        expect(code == 1 and "they differ" in said and "added" in said, f"each side has its own counts: {said}")
        for w in writers:
            w.end()
        expect(all(w.counted > 50 and not w.refused for w in writers), f"both sides go on: {[(w.counted, w.refused) for w in writers]}")
        net.heal()
        took = check_together(cluster, writers)
        expect(says(alone, "EXISTS", "gone") == 0, "a deleted key came back")
        code, said = quorate(alone, "why-divergent", "carts", "clicks")
        expect(code == 0 and "all that answer have the same" in said, said)
        print(f"    {sum(w.counted for w in writers)} increments on both sides, together {took:.1f} s after the healing")


def no_answer_before_its_question(suite):
    """Who asks is cut off from the third node; who answers reaches both."""
    cluster = Cluster(os.path.join(suite.dir, "causes"), 3, flags=["--memory", "128MB"], extra_ports=6)
    net = Proxies(cluster)
    with cluster:
        cluster.start()
        open_carts(cluster, "consistency=causal", "write=1")
        asks, answers, reads = cluster.nodes
        isolate(net, asks, [reads])
        for i in range(30):
            expect(says(asks, "RPUSH", "questions", i) == i + 1, "a question")
            wait_until(lambda i=i: says(answers, "LLEN", "questions", hasty=True) == i + 1, "who answers has read it")
            expect(says(answers, "RPUSH", "answers", i) == i + 1, "an answer")
            with patient(reads) as c:
                c.must("SELECT", NUMBER)
                answered, asked = c.must("LLEN", "answers"), c.must("LLEN", "questions")
                expect(asked >= answered, f"{answered} answers to {asked} questions")
        wait_until(lambda: says(reads, "LLEN", "answers", hasty=True) == 30, "all answers come")
        with patient(asks) as c:
            c.must("SELECT", NUMBER)
            c.must("SET", "x", "1")
            token = c.must("Q.TOKEN")
        with patient(reads) as c:
            c.must("SELECT", NUMBER)
            c.must("Q.TOKEN", token)
            expect(c.call("GET", "x") == b"1", "who has the token sees what its connection wrote, from a replica that has it")


def a_datacentre_is_enough(suite):
    """Two nodes in each of two datacentres, which are cut off from each other."""
    cluster = Cluster(os.path.join(suite.dir, "places"), 4, flags=["--memory", "128MB"], extra_ports=12)
    net = Proxies(cluster)
    for n in cluster.nodes:
        n.flags = ["--datacentre", "north" if n.id < 3 else "south"]
    with cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2", "replicas=4")
        for n in cluster.nodes[:2]:
            isolate(net, n, cluster.nodes[2:])
        for n in (cluster.nodes[0], cluster.nodes[3]):
            wait_until(lambda n=n: getattr(says(n, "INCR", "all", hasty=True), "name", "") == "NOQUORUM", "a majority of all is not in reach")
            expect(says(n, "AT", "w=local-quorum", "SADD", "s", f"{n.id}") == 1, "those of its datacentre have it")
            expect(says(n, "AT", "r=local-quorum", "SMEMBERS", "s") == [str(n.id).encode()], "and show it")
            said = says(n, "Q.EXPLAIN", "AT", "w=local-quorum", "SET", "x", "1")
            expect(b"w=local-quorum" in said and b"w=2 of 4" in said, f"two of four have it: {said}")
        net.heal()
        wait_until(lambda: all(says(n, "AT", "local", "SCARD", "s", hasty=True) == 2 for n in cluster.nodes), "all have both")


def kills_lose_nothing(suite):
    with Cluster(os.path.join(suite.dir, "kills"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2")
        writers = [Writer(n, f"w{n.id}") for n in cluster.nodes]
        for w in writers:
            w.start()
        for _ in range(6):
            node = random.choice(cluster.nodes)
            node.kill9()
            others = {w: w.counted + 20 for w in writers if w.node is not node}
            wait_until(lambda o=others: all(w.counted > n for w, n in o.items()), "the others go on without it")
            node.start()
            wait_until(lambda n=node: says(n, "PING", hasty=True) == "PONG", "it is back")
        for w in writers:
            w.end()
        expect(sum(w.counted for w in writers) > 100, "they hardly wrote")
        check_together(cluster, writers)


def a_pipeline_sees_its_writes(suite):
    with Cluster(os.path.join(suite.dir, "pipeline"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2")
        for node in cluster.nodes:
            with patient(node) as c:
                c.must("SELECT", NUMBER)
                for i in range(20):
                    key = f"{node.id}:{i}"
                    saw = c.pipeline([("SET", key, "1"), ("GET", key), ("INCR", key), ("GET", key), ("DEL", key), ("EXISTS", key)])
                    expect(saw == ["OK", b"1", 2, b"2", 1, 0], f"node {node.id}: {saw}")


def refusals_say_what_helps(suite):
    """`foo` and `bar` lie in different partitions, which is not why these are refused."""
    with Cluster(os.path.join(suite.dir, "refusals"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2")
        with patient(cluster.nodes[1]) as c:
            c.must("SELECT", NUMBER)
            names = [getattr(c.call(*words), "name", "") for words in (("RENAME", "foo", "bar"), ("MSETNX", "foo", "1", "bar", "1"),
                                                                       ("EVAL", "return 1", "2", "foo", "bar"), ("SINTER", "foo", "bar"))]
            expect(names == ["NOMERGE", "NOCAS", "NOCAS", "CROSSSLOT"], f"commands: {names}")
            told = c.pipeline([("WATCH", "foo", "bar"), ("MULTI",), ("SET", "foo", "1"), ("MSET", "foo", "1", "bar", "1"), ("EXEC",)])
            expect(told[-1].name == "NOCAS", f"a transaction: {told}")
            told = c.pipeline([("MULTI",), ("SET", "foo", "1"), ("SELECT", "default"), ("EXEC",)])
            expect("eventual" in str(told[2]) and told[3].name == "EXECABORT", f"one over two keyspaces: {told}")


def a_new_disk_is_filled(suite):
    with Cluster(os.path.join(suite.dir, "disk"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2")
        writer = Writer(cluster.nodes[0], "w")
        writer.start()
        wait_until(lambda: writer.counted > 100, "it writes")
        lost = cluster.nodes[2]
        lost.kill9()
        shutil.rmtree(lost.dir)
        says(cluster.nodes[0], "DEL", "ready:1")
        lost.start()
        wait_until(lambda: says(lost, "AT", "local", "EXISTS", "ready:2", hasty=True) == 1, "it has what was there before")
        writer.end()
        check_together(cluster, [writer])


def a_repair_is_counted(suite):
    with Cluster(os.path.join(suite.dir, "counted"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster)
        for i in range(100):
            expect(says(cluster.nodes[0], "AT", "w=all", "SET", f"k{i}", "x" * 1000) == "OK", "a key is written")
        wait_until(lambda: not any(n.metric("eventual_unconfirmed_changes") for n in cluster.nodes), "only rows are left to compare")
        lost = cluster.nodes[2]
        lost.kill9()
        shutil.rmtree(lost.dir)
        lost.start()
        wait_until(lambda: says(lost, "AT", "local", "EXISTS", "k0", hasty=True) == 1, "the node has a replica again")
        wait_until(lambda: lost.metric("eventual_repaired_rows_total") >= 100, "each key is counted")
        clocks, merkle = (sum(n.metric(f'eventual_anti_entropy_bytes_total{{kind="{kind}"}}') for n in cluster.nodes)
                          for kind in ("clocks", "merkle"))
        expect(clocks > 0 and merkle >= 100 * 1000, f"{clocks} bytes of clocks and {merkle} of comparisons carried 100 kB")


def a_drained_node_is_emptied(suite):
    """Its replicas go to the one that has none, while all write."""
    with Cluster(os.path.join(suite.dir, "moves"), 4, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "write=2")
        writers = [Writer(n, f"w{n.id}") for n in cluster.nodes]
        for w in writers:
            w.start()
        wait_until(lambda: all(w.counted > 50 for w in writers), "all write")
        cluster.drain(4)
        wait_until(lambda: "drained" in quorate(cluster.nodes[0], "node", "list")[1], "it has nothing any more")
        for w in writers:
            w.end()
        check_together(cluster, writers)


def who_keeps_writes_for_others_is_not_removed(suite: Suite) -> None:
    """The only replica is away, so who stands in has the only copy."""
    with Cluster(os.path.join(suite.dir, "keeps"), 5, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "replicas=1", "--accept-risk", "sloppy=on")

        def has_state(node: Node, what: str) -> bool:
            return any(n["id"] == node.id and n["state"] == what for n in (cluster.ask("/v1/nodes") or {"nodes": []})["nodes"])

        def keeps(node: Node) -> int:
            return (node.ask("/v1/local") or {}).get("standins-bytes", 0)

        groups = wait_until(lambda: cluster.ask("/v1/groups"), "the map is told")["groups"]
        away = cluster.node(next(g for g in groups if g["keyspace"] == "carts")["members"][0]["node"])
        away.kill9()
        others = [n for n in cluster.nodes if n is not away]
        wait_until(lambda: says(others[0], "SET", "kept", "1", hasty=True) == "OK", "somebody stands in")
        keeper = wait_until(lambda: next((n for n in others if keeps(n)), None), "and says so")
        asked = next(n for n in others if n is not keeper)
        wait_until(lambda: quorate(asked, "node", "drain", str(keeper.id))[0] == 0, "it is asked to leave")
        wait_until(lambda: has_state(keeper, "drained"), "it has no replica any more")
        code, said = quorate(asked, "node", "remove", str(keeper.id))
        expect(code == 1 and "sloppy=on" in said, f"it has the only copy of a write: {said}")
        keeper.kill9()
        code, said = quorate(asked, "node", "remove", str(keeper.id))
        expect(code == 1 and "does not answer" in said, f"nobody knows what it has: {said}")
        keeper.start()
        away.start()
        wait_until(lambda: quorate(asked, "node", "remove", str(keeper.id))[0] == 0, "it has handed all over, and is removed")
        wait_until(lambda: says(away, "GET", "kept", hasty=True) == b"1", "the write is there")


def damage(path):
    """The first block that its reader meets."""
    with open(path, "r+b") as f:
        first = f.read(64)
        f.seek(0)
        f.write(bytes(b ^ 0xFF for b in first))


def tables(node):
    return [os.path.join(folder, name) for folder, _, names in os.walk(node.dir) for name in names if name.endswith(".sst")]


def an_older_directory_takes_part(suite):
    with Cluster(os.path.join(suite.dir, "older"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2", "write=2")
        node, kept = cluster.nodes[2], os.path.join(cluster.dir, "kept")
        expect(says(node, "SADD", "gone", "x") == 1, "a set is made")
        node.kill9()
        shutil.copytree(node.dir, kept)
        node.start()
        wait_until(lambda: says(node, "EXISTS", "gone", hasty=True) == 1, "it serves again")
        expect(says(node, "DEL", "gone") == 1, "it goes")
        writer = Writer(node, "w")
        writer.start()
        wait_until(lambda: writer.counted > 100, "it writes")
        node.kill9()
        shutil.rmtree(node.dir)
        os.rename(kept, node.dir)
        node.start()
        counted = writer.counted
        wait_until(lambda: writer.counted > counted + 100, "the node with the older directory takes writes")
        writer.end()
        check_together(cluster, [writer])
        expect(says(node, "EXISTS", "gone") == 0, "a deleted key came back")


def a_damaged_table_is_filled(suite):
    short_log = ["--value-max", "256KB", "--wal-segment", "2MB", "--log-keep", "1MB", "--checkpoint-dirty", "512KB", "--checkpoint-every", "1s"]
    with Cluster(os.path.join(suite.dir, "table"), 3, flags=["--memory", "128MB", *short_log]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2", "write=2")
        writer, node = Writer(cluster.nodes[0], "w"), cluster.nodes[2]
        writer.start()
        for i in range(400):  # so that its own log does not make the rows anew
            expect(says(node, "SET", f"long:{i % 8}", "x" * 50000) == "OK", "a long value is written")
        wait_until(lambda: tables(node) and writer.counted > 100, "it has tables")
        node.terminate()
        damage(min(tables(node), key=os.path.getsize))  # with what a start reads
        node.start()
        wait_until(lambda: says(node, "AT", "local", "SISMEMBER", "visitors", "w:1", hasty=True) == 1, "it serves what the others have")
        wait_until(lambda: "store damaged" in node.log_since_start(),
                   "nothing was read of the damaged table")
        writer.end()
        check_together(cluster, [writer])


KINDS = (("GET", "text"), ("GET", "number"), ("LRANGE", "list", "0", "-1"), ("SMEMBERS", "set"), ("HGETALL", "hash"), ("PFCOUNT", "seen"),
         ("ZRANGE", "scores", "0", "-1", "WITHSCORES"), ("PEXPIRETIME", "ends"), ("Q.GRAPH", "NEIGHBOURS", "graph", "a"), ("DBSIZE",))


def fill_kinds(node):
    """One key of each type, of which something went again."""
    lines = ("SET text x", "SET number 5", "INCRBY number 37", "RPUSH list b c gone d", "LPUSH list a", "LREM list 0 gone", "SADD set x y gone",
             "SREM set gone", "HSET hash f 1 g 2 gone 3", "HDEL hash gone", "HINCRBY hash n 7", "ZADD scores 1.5 a 2 b", "ZINCRBY scores 3 a",
             "PFADD seen a b c d", "SET ends 1 PXAT 33177117420000", "Q.GRAPH ADDV graph a b c", "Q.GRAPH ADDE graph a b", "SADD lost x", "DEL lost")
    for line in lines:
        expect(not isinstance(says(node, *line.split()), (RespError, Exception)), line)


def a_backup_is_restored(suite):
    """By somebody who is none of the writers: what they write afterwards is merged with it."""
    where = os.path.join(suite.dir, "carts")
    with Cluster(os.path.join(suite.dir, "source"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "read=1", "write=1")
        writer = Writer(cluster.nodes[2], "w")
        writer.start()
        fill_kinds(cluster.nodes[1])
        wait_until(lambda: writer.counted > 100, "it writes")
        counted = writer.counted
        code, said = quorate(cluster.nodes[0], "backup", where)
        expect(code == 0, said)
        writer.end()
        wait_until(lambda: agree(cluster, KINDS), "all replicas say the same")
        before = [says(cluster.nodes[0], *words) for words in KINDS]
    with Cluster(os.path.join(suite.dir, "target"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        first, second = cluster.nodes[:2]
        code, said = quorate(first, "restore", where)
        expect(code == 0, said)
        wait_until(lambda: agree(cluster, KINDS), "one replica's word is as good as another's")
        after = [says(second, *words) for words in KINDS]
        expect([sorted(x) if isinstance(x, list) else x for x in after] == [sorted(x) if isinstance(x, list) else x for x in before],
               f"{before} came back as {after}")
        expect(after[2] == before[2] == [b"a", b"b", b"c", b"d"], f"the list is {after[2]}")
        clicks = int(says(second, "GET", "clicks"))
        expect(counted <= clicks <= writer.counted + writer.unsure, f"{clicks} clicks, {counted} were acknowledged before")
        expect(says(first, "INCR", "number") == 43 and says(second, "RPUSH", "list", "e") == 5, "restored values are written")
        expect(says(second, "SREM", "set", "x") == 1 and says(first, "SADD", "set", "z") == 1, "a restored member goes")
        wait_until(lambda: agree(cluster, KINDS), "all replicas say the same")
        expect(sorted(says(cluster.nodes[2], "SMEMBERS", "set")) == [b"y", b"z"], "what was restored is merged with what was written")


def everything_goes_everywhere(suite):
    with Cluster(os.path.join(suite.dir, "flush"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "read=1", "write=1")
        with patient(cluster.nodes[0]) as c:
            c.must("SELECT", NUMBER)
            for i in range(0, 20000, 1000):
                expect(c.call("SADD", "large", *range(i, i + 1000)) == 1000, "members come")
            c.must("SET", "small", "1")
            wait_until(lambda: c.call("AT", "w=all", "DEL", "large") in (0, 1), "a very large set goes")  # 0: after an -UNKNOWN
        for n in cluster.nodes:
            wait_until(lambda n=n: says(n, "AT", "local", "EXISTS", "small", hasty=True) == 1, f"node {n.id} has the other key")
            wait_until(lambda n=n: says(n, "AT", "local", "SCARD", "large", hasty=True) == 0, f"node {n.id} has nothing of it")
        cluster.nodes[2].kill9()
        wait_until(lambda: getattr(says(cluster.nodes[0], "FLUSHDB", hasty=True), "name", "") == "NOQUORUM", "all keys go at all replicas or at none")
        expect(says(cluster.nodes[1], "EXISTS", "small") == 1, "a refused FLUSHDB has done something")
        cluster.nodes[2].start()
        wait_until(lambda: says(cluster.nodes[1], "FLUSHDB", hasty=True) == "OK", "with all of them it is done")
        for n in cluster.nodes:  # one that has just started may not know the keyspace yet
            left = wait_until(lambda n=n: [size for size in [says(n, "AT", "local", "DBSIZE", hasty=True)] if isinstance(size, int)], f"node {n.id} answers")
            expect(left == [0], f"keys are left at node {n.id} behind a FLUSHDB: {left}")


CASES = [
    ("both sides of a cut network take writes, and come together", both_sides_take_writes),
    ("three nodes cut in two take the writes of two languages' clients on both sides", lambda suite: three_nodes_cut_in_two(suite, brief_cut(suite))),
    ("five nodes cut in two take writes on both sides, also where a partition has no replica", lambda suite: five_nodes_cut_in_two(suite, brief_cut(suite))),
    ("a causal keyspace shows no answer before its question", no_answer_before_its_question),
    ("a datacentre that is cut off goes on with its own replicas, for who asks for that", a_datacentre_is_enough),
    ("kill -9 loses no acknowledged write, and doubles none", kills_lose_nothing),
    ("a read in a pipeline sees the writes before it, and none behind it", a_pipeline_sees_its_writes),
    ("a refusal says what does it instead, wherever the keys lie", refusals_say_what_helps),
    ("a node with a new disk is filled by the others", a_new_disk_is_filled),
    ("metrics count the repair of a new disk", a_repair_is_counted),
    ("a node that is drained loses nothing that was acknowledged", a_drained_node_is_emptied),
    ("a node that keeps writes for others is not removed before it has handed them over", who_keeps_writes_for_others_is_not_removed),
    ("a node whose directory was copied back from earlier takes writes, and is filled by the others", an_older_directory_takes_part),
    ("a node with a damaged table starts, and is filled by the others", a_damaged_table_is_filled),
    ("a backup is restored, and merged with what is written then", a_backup_is_restored),
    ("very large keys go, and all keys at all replicas or at none", everything_goes_everywhere),
]


def body(suite: Suite) -> None:
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            case(suite)


if __name__ == "__main__":
    run("ring", body)
