#!/usr/bin/env python3
"""Ledgers (consistency=byzantine) on four real nodes: what clients get when one is killed, and when one lies. Ends with
`N passed, N failed, N skipped`."""
import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from contracts import token_binds_everybody
from replays import request_is_for_one_ledger
from lib.cluster import Cluster, build_target
from lib.ledger import FLAGS, HASTY, Agent, name, open_ledger, says, status, verify
from lib.report import Suite, expect, run, wait_until
from lib.resp import Client


def commands_run(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "commands"), 4, flags=FLAGS) as cluster:
        cluster.start()
        id = open_ledger(cluster, cluster.nodes)
        a, b, c, d = cluster.nodes
        for at, words, wanted in (
            (a, ("SETNX", "k", "1"), 1), (b, ("SETNX", "k", "2"), 0), (c, ("GET", "k"), b"1"), (d, ("INCR", "k"), 2), (a, ("GET", "k"), b"2"),
            (b, ("APPEND", "k", "ab"), 3), (c, ("DEL", "k"), 1), (d, ("GET", "k"), None)):
            told = says(at, *words)
            expect(told == wanted, f"{words}: {told!r}, not {wanted!r}")
        for words in (("MSET", "a", "1", "b", "2"), ("FLUSHDB",)):
            expect(name(says(a, *words)) == "ONEKEY", f"{words}: {says(a, *words)!r}")
        with a.client() as client:
            client.call("SELECT", "ledger")
            expect([client.call("INCR", "n") for _ in range(20)] == list(range(1, 21)), "one after the other")
        told = says(b, "Q.EXPLAIN", "GET", "n")
        expect(dict(zip(told[::2], told[1::2])).get(b"trusts") == b"node 2", f"whom a plain client believes: {told}")
        library = "#!lua name=l\nredis.register_function('move', function(k, a)\n" \
                  "  redis.call('decrby', k[1], a[1]) return redis.call('incrby', k[2], a[1]) end)"
        expect(says(a, "FUNCTION", "LOAD", library) == b"l", "a library of functions")
        expect(says(d, "FCALL", "move", "2", "from", "to", "5") == 5, "a function changes two keys")
        expect([says(b, "GET", "from"), says(c, "GET", "to")] == [b"-5", b"5"], "everywhere")
        told = verify(suite.dir, id, says(a, "Q.PROOF", "k"))
        expect('"k" is not there, by batch' in told, f"what is gone says since when: {told}")
        gone = int(re.search(r"by batch (\d+)", told).group(1))
        told = verify(suite.dir, id, says(b, "Q.PROOF", "k", "AT", gone - 1))
        expect('"k" = "2ab"' in told and f"until batch {gone}" in told, f"what a key was: {told}")
        proof = says(c, "Q.PROOF", "n")
        expect('"n" = "20"' in verify(suite.dir, id, proof), f"the ledger proves what it has: {verify(suite.dir, id, proof)}")
        expect('"n" = "20"' in verify(suite.dir, id, proof + b"\n"), "as redis-cli writes it into a file")
        expect("another ledger" in verify(suite.dir, "0" * 64, proof), "of no other one")
        b.kill9()
        wait_until(lambda: says(c, "SET", "m", "1") == "OK", "three of four go on")
        b.start()
        wait_until(lambda: not b.alive() or status(b), "it tells of the ledger", every=0)
        expect(b.alive(), "agents may ask a node as soon as it listens")
        wait_until(lambda: says(b, "GET", "m") == b"1", "the fourth comes back")
        for n in cluster.nodes:
            n.kill9()
        cluster.start()
        for n in cluster.nodes:
            wait_until(lambda n=n: says(n, "GET", "n") == b"20", f"node {n.id} has what was acknowledged after a power cut")


def agent_answers_as_redis_does(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "agent"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        with Agent(cluster, open_ledger(cluster)) as agent, Client("127.0.0.1", agent.port) as client:
            for words in (("INCRBY", "to"), ("MSET", "a", "1", "b", "2"), ("HSET", "h", "f", "1"), ("PING",), ("SELECT", "3")):
                told = [name(client.call(*one)) for one in (("MULTI",), ("DECR", "from"), words, ("EXEC",), ("GET", "from"))]
                expect(told[3:] == ["EXECABORT", None], f"{words} spoils its transaction: {told}")
            told = [name(client.call(*one)) for one in (("MULTI",), ("DECR", "from"), ("FUNCTION", "LIST"), ("INCR", "to"), ("EXEC",))]
            expect(told[-1] == [-1, [], 1], f"the next one is done: {told}")
            client.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('tell', function() redis.call('publish', 'news', 'x') return 7 end)")
            expect(client.call("FCALL", "tell", "0") == 7, "a function that publishes has its reply")


def make_liar(cluster: Cluster) -> None:
    """The first node, which proposes first, is a program that lies."""
    liar = build_target("quorate_liar")
    command = cluster.nodes[0].command
    cluster.nodes[0].command = lambda: [liar if word == cluster.binary else word for word in command()]


def one_lies(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "lies"), 4, flags=FLAGS, extra_ports=2) as cluster:
        make_liar(cluster)
        honest = cluster.nodes[1:]
        cluster.start()
        id = open_ledger(cluster, honest)
        with Agent(cluster, id) as agent:
            with Client("127.0.0.1", agent.port) as client:
                expect([client.call("INCR", "n") for _ in range(10)] == list(range(1, 11)), "the agent's answers are right")
                expect(says(honest[0], "GET", "n") == b"10", "the member that is to prove it has it")
                old = says(honest[0], "Q.PROOF", "n")
                expect(client.call("SET", "n", "x") == "OK" and client.call("GET", "n") == b"x", "and stay so")
                for words in (("SELECT", "3"), ("CLIENT", "TRACKING", "ON"), ("SUBSCRIBE", "news")):
                    expect(name(client.call(*words)) == "ERR", f"{words}: an agent says what it cannot do")
                expect(client.call("SELECT", "ledger") == client.call("CLIENT", "SETNAME", "a") == "OK", "what libraries say at first")
            expect([says(n, "GET", "n") for n in honest] == [b"x"] * 3, "honest members agree")
            batch = re.search(r"behind batch (\d+)", verify(suite.dir, id, old)).group(1)
            path = os.path.join(suite.dir, "older")
            with open(path, "wb") as file:
                file.write(old)
            said = verify(suite.dir, id, says(honest[1], "Q.PROOF", "n", "SINCE", batch), "--extends", path)
            expect('"n" = "x"' in said, f"the ledger verifies, and goes on from what it was: {said}")
        outside = cluster.add_node().start()
        wait_until(lambda: name(says(outside, "SET", "m", "0")) == "OK", "a node that is no member asks them for its clients")
        told = [says(outside, "INCR", "m") for _ in range(30)]
        expect(told == [*range(1, 31)], f"and believes no single one: {told}")


KINDS = ["digests", "flags", "far", "silent", "replays", "forgets", "slow", "corrupts", "writes"]


def all_lies(suite: Suite) -> None:
    """Each kind of liar for a while; then an honest member is killed beside it, which one more fault than f: nothing has to go on, but no
    answer may be wrong, and all of it goes on when that one is back."""
    with Cluster(os.path.join(suite.dir, "all"), 4, flags=HASTY, extra_ports=1) as cluster:
        make_liar(cluster)
        liar, *honest = cluster.nodes
        cluster.start()
        count = 0
        with Agent(cluster, open_ledger(cluster, honest)) as agent:
            with Client("127.0.0.1", agent.port) as client:
                for turn, kind in enumerate(KINDS):
                    liar.kill9()
                    liar.start(QUORATE_LIAR=kind)
                    for _ in range(5):
                        told, count = client.call("INCR", "n"), count + 1
                        expect(told == count, f"beside one that {kind}: {told!r}, not {count}")
                    victim = primary(honest) or honest[turn % 3]
                    victim.kill9()
                    told = name(says(honest[(honest.index(victim) + 1) % 3], "SET", "m", kind))
                    expect(told in ("OK", "NOQUORUM", "UNKNOWN"), f"one that {kind}, and one is dead: {told!r}")
                    wait_until(victim.start().view, f"node {victim.id} listens")
                    told, count = client.call("INCR", "n"), count + 1
                    expect(told == count, f"one that {kind}, and one is back: {told!r}, not {count}")
            for n in honest:
                wait_until(lambda n=n: says(n, "GET", "n") == str(count).encode(), f"node {n.id} has the same")


def primary(nodes: list) -> object:
    """As one of these says; None: it is none of them."""
    number = status(nodes[0]).get(b"primary")
    return next((n for n in nodes if n.id == number), None)


CASES = [
    ("four members agree, go on when one is killed, and prove it", commands_run),
    ("an agent answers as clients of Redis expect", agent_answers_as_redis_does),
    ("contracts bind every writer of a token, through a kill of the primary", lambda suite: token_binds_everybody(suite.dir)),
    ("a signed request runs on no other ledger", lambda suite: request_is_for_one_ledger(suite.dir)),
    ("one of four lies, and clients of the agent do not notice", one_lies),
    ("whatever a member does, no answer is wrong, and the others go on", all_lies),
]


def body(suite: Suite) -> None:
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            case(suite)


if __name__ == "__main__":
    run("ledger", body)
