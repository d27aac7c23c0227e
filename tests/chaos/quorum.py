#!/usr/bin/env python3
"""Two of three nodes down: what is in no log answers -NOQUORUM (the aim is within 2 s) and is never done; what is in a
log answers -UNKNOWN, never -NOQUORUM; when a node returns, service returns without anyone's help."""
import argparse
import contextlib
import os
import re
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster
from lib.resp import RespError, encode
from lib.patience import patient
from lib.report import aim, expect, run, wait_until

ANSWER_MAX = 2.0
PIPELINE = 50  # at once from one connection
LONG_PIPELINE = 1000  # likewise; it is not under way all at once, and must not be answered in rounds
RETURN_MAX = 5.0  # of service, when a node is back


def ask(client, *words):
    """(reply, seconds)"""
    started = time.monotonic()
    return client.call(*words), time.monotonic() - started


def must_be_noquorum(node, commands, count=1):
    """Each of them as often, on a fresh connection of its own, of which the node does not know yet how long its replies are. All at once: each
    takes what a request may. The seconds of the slowest."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.client()) for _ in commands]
        started = time.monotonic()
        for c, words in zip(clients, commands):
            c.send_bytes(encode(*words) * count)
        for c, words in zip(clients, commands):
            names = {getattr(r, "name", r) for r in (c.receive() for _ in range(count))}
            expect(names == {"NOQUORUM"}, f"{count} {words[0]} {words[1]} answered {names}, not NOQUORUM")
        seconds = time.monotonic() - started
    aim(seconds, ANSWER_MAX, f"without a quorum, {count} requests each of {len(commands)} clients are refused")
    return seconds


def delays_differ(node, count=40):
    """Clients that are refused together get different retry delays."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.client()) for _ in range(count)]
        for c in clients:
            c.send_bytes(encode("GET", "crowd"))
        replies = [str(c.receive()) for c in clients]
    hints = [re.match(r"NOQUORUM retry=(1\d\d) no quorum", reply) for reply in replies]
    expect(all(hints), f"a refusal has no delay from 100 to 199 ms: {set(replies)}")
    expect(len({hint[1] for hint in hints}) > count // 4, f"the delays hardly differ: {replies}")


def until_noquorum(client):
    """Right after the others are gone the leader may still believe in its quorum: writes enter its log
    and answer UNKNOWN. Returns the names of all answers; the last one is NOQUORUM."""
    names = []

    def is_refused():
        reply, seconds = ask(client, "SET", f"early{len(names)}", "x")
        expect(isinstance(reply, RespError), f"a write without a quorum was acknowledged: {reply!r}")
        expect(reply.name in ("UNKNOWN", "NOQUORUM"), f"a write without a quorum answered {reply!r}")
        aim(seconds, ANSWER_MAX, "without a quorum, a write is answered")
        names.append(reply.name)
        return reply.name == "NOQUORUM"
    wait_until(is_refused, "writes answer NOQUORUM instead of UNKNOWN")
    return names


def two_down(suite, cluster, survivor):
    with patient(survivor) as c:
        c.must("SET", "known", "before")
    for n in cluster.nodes:
        if n is not survivor:
            n.kill9()
    with survivor.client() as c:
        early = until_noquorum(c)
        worst = must_be_noquorum(survivor, [*(("SET", f"refused{i}", "x") for i in range(6)), ("GET", "known"), ("INCR", "refused-n"), ("GET", "nothing"),
                                            ("MSET", "refused6", "x", "refused7", "y"), ("BLPOP", "nothing", 0),
                                            ("XREAD", "BLOCK", 0, "STREAMS", "nothing", "$")])
        expect(c.must("PING") == "PONG", "PING needs no quorum")
    for count in (PIPELINE, LONG_PIPELINE):
        worst = max(worst, must_be_noquorum(survivor, [("SET", "refused8", "x"), ("GET", "known"), ("SET", "refused8", "x" * 100, "GET")], count))
    delays_differ(survivor)
    suite.say(f"{early.count('UNKNOWN')} early UNKNOWN, then NOQUORUM, slowest {worst:.2f} s")
    back = [n for n in cluster.nodes if n is not survivor][0]
    back.start()
    wait_until(back.view, "its process is up")
    seconds = cluster.first_write([survivor, back], "returned")
    aim(seconds, RETURN_MAX, "service returns with the second node of three")
    suite.say(f"service is back {seconds:.2f} s after node {back.id}")
    with patient(survivor) as c:
        expect(c.must("GET", "known") == b"before", "the acknowledged write is lost")
        for i in range(9):
            expect(c.must("GET", f"refused{i}") is None, f"refused{i} answered NOQUORUM and was done")
        expect(c.must("GET", "refused-n") is None, "an INCR answered NOQUORUM and was done")
    for n in cluster.nodes:
        if not n.alive():
            n.start()
    cluster.wait_ready()


def count_sent(replies):
    """The gateway's window admits the beginning of a burst. The other writes wait outside any log, and answer NOQUORUM."""
    names = [getattr(r, "name", r) for r in replies]
    sent = len(names) - names.count("NOQUORUM")
    expect(set(names[:sent]) <= {"UNKNOWN", "OK"}, f"a burst answered {names}")
    return sent


def in_the_log(suite, cluster):
    """Both followers are stopped, and at once a burst goes to the leader, which still leads: it is in its log. False: it did not lead any
    more when the burst came."""
    leader = cluster.leader()
    followers = [n for n in cluster.nodes if n is not leader]
    prefix = f"burst{time.monotonic_ns()}."
    with leader.client() as c, leader.client() as late, patient(leader) as setup:
        setup.must("SET", "known", prefix)
        late.must("PING")
        for n in followers:
            n.pause()
        c.send_bytes(b"".join(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$1\r\nx\r\n" % (len(k), k)
                              for k in (f"{prefix}{i:03}".encode() for i in range(PIPELINE))))
        started = time.monotonic()
        replies = [c.receive() for _ in range(PIPELINE)]
        seconds = time.monotonic() - started
        names = {getattr(r, "name", r) for r in replies}
        sent = count_sent(replies)
        expect(names != {"OK"}, f"{PIPELINE} writes without followers answered {names}")
        aim(seconds, ANSWER_MAX, "a leader without followers answers the writes in its log")
        wait_until(lambda: getattr(late.call("SET", "later", "x"), "name", "") == "NOQUORUM", "the leader without followers steps down")
        must_be_noquorum(leader, [("GET", "known"), ("SET", f"refused{prefix}", "x")])
    for n in followers:
        n.resume()
    cluster.first_write(cluster.nodes, "returned")
    with patient(cluster.leader()) as c:
        done = [c.must("GET", f"{prefix}{i:03}") for i in range(PIPELINE)]
        acknowledged = [i for i, r in enumerate(replies) if r == "OK"]
        expect(all(done[i] == b"x" for i in acknowledged), "an acknowledged write of the burst is lost")
        expect(c.must("GET", f"refused{prefix}") is None and not any(done[sent:]), "a write answered NOQUORUM and was done")
        suite.say(f"{sum(1 for r in replies if r != 'OK')} UNKNOWN in {seconds:.2f} s, of which "
                  f"{sum(1 for d in done if d)} were done in the end")
    return sent > 0


def sent_to_a_silent_leader(suite, cluster):
    """The leader stops with forwarded writes on their way: their gateway cannot know. False: it knew already that there was no leader."""
    leader = cluster.leader()
    gateway, other = [n for n in cluster.nodes if n is not leader]
    with gateway.client() as c, patient(gateway) as setup:
        setup.must("SET", "known", "x")
        other.pause()
        leader.pause()
        started = time.monotonic()
        replies = c.pipeline([("SET", f"silent{i}", "x") for i in range(PIPELINE)])
        seconds = time.monotonic() - started
        names = {getattr(r, "name", r) for r in replies}
        sent = count_sent(replies)
        expect("OK" not in names, "a silent leader has acknowledged a write")
        aim(seconds, ANSWER_MAX, "a follower answers the writes that it sent to a silent leader")
        wait_until(lambda: getattr(c.call("SET", "later", "x"), "name", "") == "NOQUORUM", "the follower notices that there is no leader")
        must_be_noquorum(gateway, [("GET", "known"), ("SET", "refused-silent", "x")])
    other.resume()
    seconds = cluster.first_write([gateway, other], "returned")
    leader.resume()
    cluster.wait_ready()
    with patient(gateway) as c:
        refused = ["refused-silent", *(f"silent{i}" for i in range(sent, PIPELINE))]
        expect(not c.must("EXISTS", *refused), "a write answered NOQUORUM and was done")
    suite.say(f"{PIPELINE} {names}; service was back {seconds:.2f} s after one node went on")
    return sent > 0


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster")) as cluster:
            cluster.start()
            with suite.case("the leader alone answers NOQUORUM, and service returns with a node"):
                two_down(suite, cluster, cluster.leader())
            cluster.make_whole()
            with suite.case("a follower alone answers NOQUORUM, and service returns with a node"):
                two_down(suite, cluster, cluster.followers()[0])
            cluster.make_whole()
            with suite.case("what is in the leader's log answers UNKNOWN, never NOQUORUM"):
                for _ in range(1 if args.short else 10):
                    wait_until(lambda: in_the_log(suite, cluster), "a burst comes while the leader leads")
            cluster.make_whole()
            with suite.case("what was sent to a leader that fell silent answers UNKNOWN"):
                wait_until(lambda: sent_to_a_silent_leader(suite, cluster), "writes come before their node knows that there is no leader")

    run("quorum", body)


if __name__ == "__main__":
    main()
