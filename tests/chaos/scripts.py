#!/usr/bin/python3
"""Scripts that take seconds: the leader dies under one, others want them to end, and everybody else waits."""
import argparse
import os
import sys
import threading

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster
from lib.report import expect, run, wait_until
from lib.resp import RespError

COUNT = "for i = 1, tonumber(ARGV[1]) do if i % 100000 == 0 then redis.call('incr', KEYS[1]) end end return redis.call('get', KEYS[1])"
ENDLESS = "redis.call('set', KEYS[1], 'by a script') while true do redis.call('rpush', 'more', 'x') end"


class Running:
    """A script on a connection of its own."""

    def __init__(self, node, text, *words):
        self.client = node.client(timeout=60)
        self.reply = None
        self.thread = threading.Thread(target=self._run, args=("EVAL", text, "1", *words))
        self.thread.start()

    def _run(self, *words):
        with self.client as c:
            self.reply = c.call(*words)

    def end(self):
        self.thread.join(60)
        expect(not self.thread.is_alive(), "the script's client was not answered")
        return self.reply


def runs(node):
    with node.client() as c:
        stats = c.call("FUNCTION", "STATS")
    return isinstance(stats, list) and stats[1] is not None


def survives_its_leader(suite, cluster, rounds):
    """Through a follower, so that its way to the leader is what breaks."""
    leader, gateway = cluster.leader(), cluster.followers()[0]
    script = Running(gateway, COUNT, "counted", str(rounds))
    wait_until(lambda: runs(gateway), "the script runs")
    leader.kill9()
    reply = script.end()
    expect(reply == str(rounds // 100000).encode(), f"a script whose leader died answers {reply!r}")
    leader.start()
    cluster.wait_ready()
    with gateway.client() as c:
        expect(c.must("GET", "counted") == reply, "it did not run once")
    suite.say(f"answered with {reply.decode()} by node {cluster.leader().id}")


def is_ended(cluster):
    script = Running(cluster.leader(), ENDLESS, "written")
    other = cluster.followers()[-1]
    wait_until(lambda: runs(other), "the script runs")
    with other.client() as c:
        busy = c.call("GET", "written")
        expect(isinstance(busy, RespError) and busy.name == "BUSY", f"a read beside it answers {busy!r}")
        busy = c.call("SET", "written", "by another")
        expect(isinstance(busy, RespError) and busy.name == "BUSY", f"a write beside it answers {busy!r}")
        killed = c.call("SCRIPT", "KILL")  # on a busy machine that takes longer than a request may: it is heard all the same
        expect(not isinstance(killed, RespError) or killed.name == "BUSY", f"SCRIPT KILL answers {killed!r}")
    expect(isinstance(script.end(), RespError), f"an ended script answers {script.reply!r}")
    for node in cluster.nodes:
        with node.client() as c:
            c.must("READONLY")
            expect(c.must("EXISTS", "written", "more") == 0, f"node {node.id} has something of an ended script")
    with other.client() as c:
        none = c.call("SCRIPT", "KILL")
        expect(isinstance(none, RespError) and none.name == "NOTBUSY", f"with nothing to end it answers {none!r}")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster")) as cluster:
            cluster.start()
            for i in range(1 if args.short else 5):
                with suite.case(f"a script goes on when its leader dies, and runs once ({i + 1})"):
                    with cluster.node(1).client() as c:
                        c.must("DEL", "counted")
                    survives_its_leader(suite, cluster, 100000000 if args.short else 400000000)
                with suite.case(f"an endless script is ended through any node, and leaves nothing ({i + 1})"):
                    is_ended(cluster)

    run("scripts", body)


if __name__ == "__main__":
    main()
