#!/usr/bin/env python3
"""A keyspace with durability=memory: nodes killed one at a time lose nothing. All killed at once, the group stays down by
name until `quorate group recover ID --accept-loss`; then it has everything that its leader's loss window said was on disk."""
import argparse
import os
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster, run_limited
from lib.resp import Closed, RespError
from lib.patience import patient
from lib.report import expect, run, wait_until

KEYSPACE = "fast"
RETURN_MAX = 20.0


class Writer(threading.Thread):
    """Its own keys, one after the other, at whichever node answers; when each one was acknowledged."""

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.cluster, self.number = cluster, number
        self.acknowledged = {}  # key: acknowledged at
        self.ending = False

    def run(self):
        count = at = 0
        client = None
        while not self.ending:
            key = f"w{self.number}.{count}"
            count += 1
            try:
                if client is None:
                    client = self.cluster.nodes[(self.number + at) % len(self.cluster.nodes)].client()
                if client.call("SET", key, key) == "OK":
                    self.acknowledged[key] = time.monotonic()
                    continue
            except (Closed, OSError, ValueError, AssertionError):  # a node that is down, is going down, or has no map yet
                pass
            if client:
                client.close()
            client = None
            at += 1
            time.sleep(0.02)
        if client:
            client.close()


def group_of(cluster):
    groups = cluster.ask(f"/v1/groups?keyspace={KEYSPACE}")
    return groups["groups"][0]["id"] if groups and groups["groups"] else None


def own_view(node, group):
    local = node.ask("/v1/local")
    rows = [g for g in local["groups"] if g["id"] == group] if local else []
    return rows[0] if rows else None


def leader_view(cluster, group):
    views = (own_view(n, group) for n in cluster.nodes)
    return next((v for v in views if v and v["leads"]), None)


def is_whole(cluster, group):
    views = [own_view(n, group) for n in cluster.nodes]
    return all(v and not v["impaired"] and v["leader"] for v in views) and any(v["leads"] for v in views)


def missing(cluster, keys):
    keys = list(keys)
    node = next(n for n in cluster.nodes if n.serving())
    lost = []
    with patient(node) as c:
        for i in range(0, len(keys), 500):
            some = keys[i:i + 500]
            replies = c.pipeline([("GET", k) for k in some])
            for key, reply in zip(some, replies):
                expect(not isinstance(reply, RespError), f"GET {key} answered {reply!r}")
                if reply != key.encode():
                    lost.append(key)
    return lost


def more_writes(writers, count):
    goal = sum(len(w.acknowledged) for w in writers) + count
    wait_until(lambda: sum(len(w.acknowledged) for w in writers) >= goal, f"{count} more writes are acknowledged")


def one_at_a_time(suite, cluster, group, writers, rounds):
    for i in range(rounds):
        victim = cluster.nodes[i % len(cluster.nodes)]
        more_writes(writers, 300)
        victim.kill9()
        victim.start()
        wait_until(lambda: is_whole(cluster, group), f"durability=memory: all replicas are whole again after the kill of node {victim.id}", aim_seconds=RETURN_MAX)
        told = "recovering: an unclean stop" in victim.log_since_start()
        expect(told, f"node {victim.id} does not say that it was recovering")
    acknowledged = {k for w in writers for k in list(w.acknowledged)}
    lost = missing(cluster, acknowledged)
    expect(not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost: {lost[:5]}")
    suite.say(f"{rounds} kills, {len(acknowledged)} acknowledged writes, all there")


def cli(cluster, *words):
    node = next(n for n in cluster.nodes if n.serving())
    return run_limited([cluster.binary, *words, "--node", f"{node.host}:{node.admin_port}"])


def all_at_once(suite, cluster, group, writers):
    wait_until(lambda: leader_view(cluster, group), "the group has a leader")
    more_writes(writers, 1000)
    asked = time.monotonic()
    view = wait_until(lambda: leader_view(cluster, group), "the leader tells its loss window")
    expect(view["durability"] == "memory", f"the leader says durability={view['durability']}")
    on_disk_before = asked - view.get("loss-window-ms", 0) / 1000 - 0.002
    cluster.kill_all()
    ended = time.monotonic()
    for w in writers:
        w.ending = True
    for w in writers:
        w.join()
    acknowledged = {k: at for w in writers for k, at in w.acknowledged.items()}
    for n in cluster.nodes:
        n.start()
    wait_until(lambda: all((own_view(n, group) or {}).get("recovering") for n in cluster.nodes), "all replicas say that they are recovering")
    time.sleep(1.5)  # several election timeouts: nobody may come to lead by itself
    expect(leader_view(cluster, group) is None, "somebody leads the group without an operator's word")
    with cluster.nodes[0].client() as c:
        reply = c.call("GET", "w0.0")
        expect(isinstance(reply, RespError) and reply.name == "NOQUORUM", f"a read of the group answered {reply!r}")
    wait_until(lambda: f"group recover {group} --accept-loss" in cli(cluster, "status").stdout, "quorate status tells the remedy", every=0.3)

    def names_the_loss():
        refused = cli(cluster, "group", "recover", str(group))
        expect(refused.returncode != 0, f"without --accept-loss: {refused.stdout}{refused.stderr}")
        return refused.returncode == 1 and "LOSS" in refused.stderr
    wait_until(names_the_loss, "without --accept-loss the command is refused with LOSS", every=0.3)
    others = cluster.nodes[1:]
    for n in others:
        n.kill9()
    alone = wait_until(lambda: cli_refuses(cluster, group), "a lone node refuses")
    expect("NOQUORUM" in alone, f"with one of three nodes: {alone}")
    for n in others:
        n.start()
    wait_until(lambda: all((own_view(n, group) or {}).get("recovering") for n in cluster.nodes), "all are up again")
    answers = []
    def recovered():
        done = cli(cluster, "group", "recover", str(group), "--accept-loss")
        answers.append(done.stdout + done.stderr)
        return done.returncode == 0 or is_whole(cluster, group)  # after an attempt that timed out
    wait_until(recovered, lambda: f"the group is recovered: {answers[-1:]}", every=0.3)
    wait_until(lambda: is_whole(cluster, group), "durability=memory: all replicas are whole after the recovery", aim_seconds=RETURN_MAX)
    lost = missing(cluster, acknowledged)
    old = [k for k in lost if acknowledged[k] < on_disk_before]
    expect(not old, f"{len(old)} writes are lost that the status said were on disk: {old[:5]}")
    named = sum("MEMORY_LOSS" in n.log_since_start() for n in cluster.nodes)
    expect(named == 1, f"MEMORY_LOSS is in the logs of {named} nodes")
    counted = sum(n.metric("memory_loss_recoveries_total") for n in cluster.nodes)
    expect(counted == 1, f"memory_loss_recoveries_total is {counted}")
    with patient(cluster.nodes[1]) as c:
        expect(c.must("SET", "after", "1") == "OK", "no write after the recovery")
    suite.say(f"{len(lost)} of {len(acknowledged)} acknowledged writes lost, none acknowledged more than "
              f"{ended - on_disk_before:.3f} s before the end; {answers[-1].strip().splitlines()[-1]}")


def cli_refuses(cluster, group):
    done = cli(cluster, "group", "recover", str(group), "--accept-loss")
    return done.stderr if done.returncode else None


def clean_stop(suite, cluster, group):
    cluster.stop_all()
    cluster.start()
    wait_until(lambda: is_whole(cluster, group), "durability=memory: the group leads again after a clean stop, without an operator", aim_seconds=RETURN_MAX)
    for n in cluster.nodes:
        expect("recovering: an unclean stop" not in n.log_since_start(), f"node {n.id} was stopped cleanly and does not believe it")
    suite.say("all nodes stopped cleanly and started again: nothing in doubt")


def body(suite, options):
    with Cluster(os.path.join(suite.dir, "c")) as cluster:
        cluster.start()
        cluster.make_keyspace(KEYSPACE, "partitions=hash:1", "durability=memory")
        group = wait_until(lambda: group_of(cluster), "the keyspace has a group")
        cluster.keyspace = KEYSPACE
        wait_until(lambda: is_whole(cluster, group), "the group has a leader")
        wait_until(lambda: (leader_view(cluster, group) or {}).get("durability") == "memory", "entries count in memory")
        with suite.case("a clean stop of all nodes leaves nothing in doubt"):
            clean_stop(suite, cluster, group)
        writers = [Writer(cluster, i) for i in range(3)]
        for w in writers:
            w.start()
        with suite.case("nodes killed one at a time lose nothing"):
            one_at_a_time(suite, cluster, group, writers, 3 if options.short else 20)
        with suite.case("all nodes killed at once: down by name, recovered by an operator, and what was on disk is there"):
            all_at_once(suite, cluster, group, writers)
        for w in writers:
            w.ending = True


if __name__ == "__main__":
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    chosen = words.parse_args()
    run("loss", lambda suite: body(suite, chosen))
