#!/usr/bin/env python3
"""What eventual keyspaces hold and say, on real nodes that are cut in two and killed: versions, lists, sketches, graphs, and requests that
choose how many replicas they ask. Ends with `N passed, N failed, N skipped`."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.patience import patient
from lib.proxy import Proxies, isolate
from lib.report import Suite, expect, run, wait_until
from lib.resp import RespError
from engines.ring.run import open_carts, says


def name(answer):
    return getattr(answer, "name", answer)


def all_say(cluster, wanted, *words):
    wait_until(lambda: all(says(n, "AT", "local", *words, hasty=True) == wanted for n in cluster.nodes), f"all say {wanted} to {words}")


def both_sides_write(suite):
    cluster = Cluster(os.path.join(suite.dir, "sides"), 3, flags=["--memory", "128MB"], extra_ports=6)
    net = Proxies(cluster)
    with cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "read=1", "write=1", "conflict=siblings")
        alone, others = cluster.nodes[0], cluster.nodes[1:]
        says(alone, "SET", "cart", "empty")
        says(alone, "RPUSH", "log", "begin")
        says(alone, "Q.GRAPH", "ADDV", "friends", "ann", "bob", "eve")
        for words in (("GET", "cart"), ("LLEN", "log"), ("SCARD", "friends")):
            wait_until(lambda w=words: says(others[0], "AT", "local", *w, hasty=True) == says(alone, "AT", "local", *w, hasty=True), "both sides have it")
        values, context = says(alone, "Q.GET", "cart")
        expect(values == [b"empty"], f"one value: {values}")
        isolate(net, alone, others)
        expect(says(alone, "Q.SET", "cart", "lamp", "CONTEXT", context) == "OK", "one side writes by what it read")
        expect(says(others[0], "Q.SET", "cart", "book", "CONTEXT", context) == "OK", "and so does the other")
        expect(name(says(alone, "Q.SET", "other", "x", "CONTEXT", context)) == "BADCONTEXT", "a context is of its key")
        for i in range(5):
            expect(says(alone, "RPUSH", "log", f"a{i}") == i + 2, "a list grows on one side")
            expect(says(others[i % 2], "RPUSH", "log", f"b{i}") == i + 2, "and at two nodes of the other")
            wait_until(lambda i=i: says(others[1 - i % 2], "LLEN", "log", hasty=True) == i + 2, "they hear of each other")
        expect(says(alone, "PFADD", "seen", "x", "y") == 1 and says(others[0], "PFADD", "seen", "y", "z") == 1, "both count")
        expect(says(alone, "Q.GRAPH", "ADDE", "friends", "ann", "bob") == 1, "an edge")
        expect(says(others[0], "Q.GRAPH", "DELV", "friends", "bob", "eve") == 2, "while its end is removed")
        net.heal()
        all_say(cluster, 3, "PFCOUNT", "seen")
        all_say(cluster, [b"bob"], "Q.GRAPH", "NEIGHBOURS", "friends", "ann")
        all_say(cluster, 2, "SCARD", "friends")
        all_say(cluster, 11, "LLEN", "log")
        sides = [e[:1] for e in says(alone, "LRANGE", "log", "1", "-1")]
        expect(sides in ([b"a"] * 5 + [b"b"] * 5, [b"b"] * 5 + [b"a"] * 5), f"what a side pushed stays together: {sides}")

        def have(*wanted):
            return all(isinstance(told, list) and sorted(told[0]) == [*wanted] for told in [says(n, "Q.GET", "cart", hasty=True) for n in cluster.nodes])
        wait_until(lambda: have(b"book", b"lamp"), "all have both values")
        all_say(cluster, says(alone, "GET", "cart"), "GET", "cart")
        context = says(alone, "Q.GET", "cart")[1]
        expect(says(others[1], "Q.SET", "cart", "book, lamp", "CONTEXT", context) == "OK", "a reader of both puts them together")
        wait_until(lambda: have(b"book, lamp"), "one value is left")
        for n in cluster.nodes:
            n.kill9()
        cluster.start()
        all_say(cluster, 11, "LLEN", "log")
        wait_until(lambda: says(others[0], "RPUSH", "log", "end") == 12, "it goes on")
        all_say(cluster, b"end", "LINDEX", "log", "-1")


def explained(node, *words):
    told = says(node, "Q.EXPLAIN", *words)
    return dict(zip(told[::2], told[1::2])) if isinstance(told, list) else told


def requests_choose(suite):
    with Cluster(os.path.join(suite.dir, "choose"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:2")
        node, lost = cluster.nodes[0], cluster.nodes[2]
        expect(says(node, "AT", "w=all", "SET", "x", "1") == "OK", "all have it")
        for which, asked, words in (("w=3 of 3", "w=all", ("SET", "x", "2")), ("r=3 of 3", "r=all", ("GET", "x")), ("r=1 of 3", "r=1", ("GET", "x"))):
            told = explained(node, "AT", asked, *words)
            expect(told[b"asked"] == asked.encode() and told[b"delivered"] == which.encode(), f"{asked} {words}: {told}")
        expect(explained(node, "GET", "x")[b"delivered"] == b"r=2 of 3", "a majority, as the keyspace is set")
        for words in (("r=4", "GET", "x"), ("r=none", "GET", "x"), ("r=1", "SET", "x", "1"), ("w=1", "GET", "x")):
            expect(name(says(node, "AT", *words)) == "LEVEL", f"AT {words} is refused")
        lost.kill9()
        wait_until(lambda: name(says(node, "AT", "w=all", "SET", "x", "3", hasty=True)) == "NOQUORUM", "not all are there")
        expect(name(says(node, "AT", "r=all", "GET", "x", hasty=True)) == "NOQUORUM", "nor for a read")
        expect(says(node, "AT", "w=quorum", "SET", "x", "4") == "OK" and says(node, "AT", "r=quorum", "GET", "x") == b"4", "two are")
        cluster.nodes[1].kill9()
        wait_until(lambda: says(node, "AT", "w=1", "SET", "x", "5", hasty=True) == "OK", "one is enough for who says so")
        told = name(says(node, "SET", "x", "6", hasty=True))
        expect(told in ("NOQUORUM", "UNKNOWN"), "and for nobody else")
        expect(says(node, "AT", "r=1", "GET", "x") in ([b"5"] if told == "NOQUORUM" else [b"5", b"6"]), "it reads what it wrote")


def many_keys_at_once(suite):
    """Keys of one command lie in many partitions, some of which this node has not asked before."""
    with Cluster(os.path.join(suite.dir, "many"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:16", "replicas=2")
        keys = [f"k{i}" for i in range(100)]
        for node in cluster.nodes:
            pairs = [w for k in keys for w in (k, f"{node.id}:{k}")]
            expect(says(node, "MSET", *pairs) == "OK", "all are set")
            expect(says(node, "MGET", "none", *keys, "k7") == [None] + [f"{node.id}:{k}".encode() for k in keys] + [f"{node.id}:k7".encode()], "in their order")
            expect(says(node, "EXISTS", *keys, "none", "k1") == 101, "they are counted")
            expect(says(node, "DEL", *keys[:50], "none") == 50 and says(node, "UNLINK", *keys) == 50, "and go")
        expect(name(says(node, "MSET", "a", "1", "b")) == "ERR", "a key without a value")
        expect(name(says(node, "PFCOUNT", *keys)) == "CROSSSLOT", "what is no sum of its parts is refused")


JOINED = """#!lua name=carts
redis.register_function{function_name='joined', flags={'no-writes'}, callback=function(keys, args)
  local seen, all = {}, {}
  for word in (args[1] .. ',' .. args[2]):gmatch('[^,]+') do
    if not seen[word] then seen[word] = true; all[#all + 1] = word end
  end
  table.sort(all)
  return table.concat(all, ',')
end}"""


def functions_merge(suite):
    cluster = Cluster(os.path.join(suite.dir, "function"), 3, flags=["--memory", "128MB"], extra_ports=6)
    net = Proxies(cluster)
    with cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:4", "read=1", "write=1", "conflict=function:joined")
        alone, others = cluster.nodes[0], cluster.nodes[1:]
        told = says(alone, "FUNCTION", "LOAD", JOINED.replace("return table.concat(all, ',')", "return args[1]"))
        expect(name(told) == "NOMERGE" and "not commutative" in told, f"an order matters: {told}")
        expect(says(alone, "FUNCTION", "LOAD", JOINED) == b"carts", "it stands the trials")
        wait_until(lambda: all("joined" in str(says(n, "AT", "local", "FUNCTION", "LIST", hasty=True)) for n in cluster.nodes), "all have it")
        isolate(net, alone, others)
        for i in range(8):
            expect(says(alone, "SET", f"cart:{i}", "lamp,pen") == "OK" and says(others[0], "SET", f"cart:{i}", "book,pen") == "OK", "both sides write")
        net.heal()
        for i in range(8):
            all_say(cluster, b"book,lamp,pen", "GET", f"cart:{i}")
        alone.kill9()
        alone.start()
        all_say(cluster, b"book,lamp,pen", "GET", "cart:3")


def every_command_is_answered(suite):
    """None of Redis's commands hangs, crashes a node or is done by half: those that write have a reply or a named refusal."""
    with Cluster(os.path.join(suite.dir, "every"), 3, flags=["--memory", "128MB"]) as cluster:
        cluster.start()
        open_carts(cluster, "partitions=hash:1")
        node, odd = cluster.nodes[0], []
        with patient(node) as c:
            c.must("SELECT", "16")
            for row in c.must("COMMAND"):
                word, arity, flags = row[0].decode(), abs(row[1]), [f.decode() if isinstance(f, bytes) else str(f) for f in row[2]]
                if "write" not in flags and word not in ("eval", "evalsha", "fcall", "xread") or word.startswith("q.session"):
                    continue
                words = [word] + {"eval": ["return 1", "0"], "evalsha": ["0" * 40, "0"], "fcall": ["f", "0"]}.get(word, ["1"] * (arity - 1))
                told = c.call(*words)
                known = not isinstance(told, RespError) or told.name in ("NOMERGE", "NOCAS", "ERR", "WRONGTYPE", "BADCONTEXT")
                if not known or isinstance(told, RespError) and "unknown command" in told:
                    odd.append((words, told))
            c.must("MULTI")
            c.call("SET", "a", "1")
            expect(name(c.call("EXEC")) == "NOCAS", "transactions are refused by name")
            for words in (("XREAD", "BLOCK", "100", "STREAMS", "s", "$"), ("BLPOP", "none", "0.1"), ("BZPOPMIN", "none", "0.1")):
                told = c.call(*words)
                expect(told is None or name(told) in ("NOMERGE", "NOCAS"), f"{words}: {told}")
        expect(not odd, f"not answered by name: {odd}")
        expect(all(n.alive() for n in cluster.nodes), "a node is gone")


def body(suite: Suite) -> None:
    with suite.case("both sides of a cut write versions, lists, sketches and graphs, which come together"):
        both_sides_write(suite)
    with suite.case("AT r= and AT w= choose how many replicas a request asks, and the price says what it was"):
        requests_choose(suite)
    with suite.case("MGET, MSET, EXISTS and DEL of plain clients work over several partitions"):
        many_keys_at_once(suite)
    with suite.case("a function of the user's own makes one value of those of both sides"):
        functions_merge(suite)
    with suite.case("every command that writes is done, or refused by name"):
        every_command_is_answered(suite)


if __name__ == "__main__":
    run("types", body)
