#!/usr/bin/env python3
"""Scripts that take seconds: the leader dies under one, others want them to end, and everybody else waits."""
import argparse
import itertools
import os
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import WATCHDOG, expect, run, wait_until
from lib.resp import RespError

COUNT = "for i = 1, tonumber(ARGV[1]) do if i % 100000 == 0 then redis.call('incr', KEYS[1]) end end return redis.call('get', KEYS[1])"
ENDLESS = "redis.call('set', KEYS[1], 'by a script') while true do redis.call('rpush', 'more', 'x') end"


class Running:
    """A script on a connection of its own."""

    def __init__(self, node, text, *words):
        self.client = node.client()
        self.reply = None
        self.thread = threading.Thread(target=self._run, args=("EVAL", text, "1", *words))
        self.thread.start()

    def _run(self, *words):
        with self.client as c:
            self.reply = c.call(*words)

    def end(self):
        self.thread.join(WATCHDOG)
        expect(not self.thread.is_alive(), "the script's client was not answered")
        return self.reply


def runs(node):
    with node.client() as c:
        stats = c.call("FUNCTION", "STATS")
    return isinstance(stats, list) and stats[1] is not None


def survives_its_leader(suite, cluster, rounds):
    """Through a follower, so that its way to the leader is what breaks."""
    leader = cluster.leader()
    gateway = next(n for n in cluster.nodes if n is not leader)

    def caught_running():
        """None: the script ended before the test saw it run."""
        with gateway.client() as c:
            c.must("DEL", "counted")
        started = Running(gateway, COUNT, "counted", str(rounds))
        wait_until(lambda: runs(gateway) or not started.thread.is_alive(), "the script runs")
        return started if started.thread.is_alive() else None
    script = wait_until(caught_running, "the script is seen while it runs")
    leader.kill9()
    reply = script.end()
    expect(reply == str(rounds // 100000).encode(), f"a script whose leader died answers {reply!r}")
    leader.start()
    cluster.wait_ready()
    with gateway.client() as c:
        expect(c.must("GET", "counted") == reply, "it did not run once")
    suite.say(f"answered with {reply.decode()} by node {cluster.leader().id}")


def until_busy(client, command):
    """The command that was answered BUSY. A leader that is late with that answer leaves the client with a timeout instead."""
    attempts = itertools.count(time.monotonic_ns())

    def is_busy():
        words = command(next(attempts))
        reply = client.call(*words)
        expect(isinstance(reply, RespError) and reply.name in ("BUSY", "NOQUORUM", "UNKNOWN"), f"{words[0]} beside a script answers {reply!r}")
        return words if reply.name == "BUSY" else None
    return wait_until(is_busy, "a request beside an endless script answers BUSY", aim_seconds=2)


def is_ended(cluster):
    script = Running(cluster.leader(), ENDLESS, "written")
    other = cluster.followers()[-1]
    wait_until(lambda: runs(other), "the script runs")
    with other.client() as c:
        c.must("CLIENT", "DEADLINE", 1500)
        until_busy(c, lambda _: ("GET", "written"))
        refused = until_busy(c, lambda attempt: ("SET", f"beside{attempt}", "by another"))[1]
        c.must("CLIENT", "DEADLINE", "DEFAULT")
        killed = c.call("SCRIPT", "KILL")  # on a busy machine that takes longer than a request may: it is heard all the same
        expect(not isinstance(killed, RespError) or killed.name == "BUSY", f"SCRIPT KILL answers {killed!r}")
    expect(isinstance(script.end(), RespError), f"an ended script answers {script.reply!r}")
    for node in cluster.nodes:
        with node.client() as c:
            c.must("READONLY")
            expect(c.must("EXISTS", "written", "more", refused) == 0, f"node {node.id} has something of an ended script, or a refused write")
    with other.client() as c:
        none = c.call("SCRIPT", "KILL")
        expect(isinstance(none, RespError) and none.name == "NOTBUSY", f"with nothing to end it answers {none!r}")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster"), flags=[*LONG_REQUEST_TIMEOUT, "--entry-time", "1h"]) as cluster:
            cluster.start()
            for i in range(1 if args.short else 5):
                with suite.case(f"a script goes on when its leader dies, and runs once ({i + 1})"):
                    survives_its_leader(suite, cluster, 100000000 if args.short else 400000000)
                with suite.case(f"an endless script is ended through any node, and leaves nothing ({i + 1})"):
                    is_ended(cluster)

    run("scripts", body)


if __name__ == "__main__":
    main()
