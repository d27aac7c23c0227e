#!/usr/bin/env python3
"""A cluster as its operator meets it: the verbs of `quorate`, growing and shrinking, backup and restore under load.
Ends with `N passed, N failed, N skipped`. QUORATE_BIN is the program; LONG=1 backs up more often."""
import json
import os
import random
import time

from verbs import asked, done, has_map, led, make_keyspace, quorate, start
import backup
import backup_cluster
import backup_faults
import doors
import encryption
import users
import window
from chain import Load, judge, read_all
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, Node, build_target
from lib.report import expect, in_own_directory, run_cases, wait_until
from lib.resp import RespError

LONG = bool(os.environ.get("LONG"))


class Joiner(Node):
    """A node that asks the first one to be let in."""

    def command(self):
        return DIE_WITH_PARENT + [self.cluster.binary, "start", "--dir", self.dir, "--host", self.host,
                                  "--redis-port", str(self.redis_port), "--peer-port", str(self.peer_port),
                                  "--admin-port", str(self.admin_port), "--join",
                                  f"127.0.0.1:{self.cluster.nodes[0].peer_port}"] + self.cluster.flags + self.flags


def up(node):
    rows = asked("node", "list", node=node)["nodes"]
    return {r["id"] for r in rows if r["state"] == "up"}


# ---- the verbs ----

def keyspaces_are_made_shown_changed_and_dropped(directory):
    with start(os.path.join(directory, "ks")) as cluster:
        one, two = cluster.node(1), cluster.node(2)
        number = make_keyspace(one, "orders", "partitions=hash:4", "value-bytes-max=1MB")
        expect(number >= 16, f"its number is {number}")
        shown = asked("ks", "show", "orders", node=two)["keyspace"]
        expect((shown["partitions"], shown["replicas"], shown["value-bytes-max"]) == ("hash:4", 3, 1 << 20), f"shown: {shown}")
        for n in cluster.nodes:
            with n.client() as c:
                replies = [c.call("SELECT", str(number)), c.call("SET", f"k{n.id}", "v")]
                expect(replies == ["OK", "OK"], f"a write into the new keyspace through node {n.id}: {replies}")
        with one.client() as c:
            expect(c.call("GET", "k1") is None, "the default keyspace has what another was given")
        done("ks", "set", "orders", "value-bytes-max=2MB", node=one)
        for wanted, shown in (("KEA", "AKE"), ("none", "none")):
            done("ks", "set", "orders", f"notify={wanted}", node=one)
            expect(f"notify             {shown}\n" in done("ks", "show", "orders", node=one), f"notify={wanted} is shown as {shown}")
        code, _, said = quorate("ks", "set", "orders", "partitions=hash:8", node=one)
        expect(code == 1 and "INVALID" in said and "create another" in said, f"partitions changed? {said}")
        code, _, said = quorate("ks", "create", "orders", node=one)
        expect(code == 1 and "EXISTS" in said, f"a second one: {said}")
        code, _, said = quorate("ks", "create", "wide", "replicas=5", node=one)
        expect(code == 1 and "UNSAFE" in said and "join 2 more" in said, f"no remedy: {said}")
        code, out, _ = quorate("ks", "drop", "orders", "--dry-run", node=one)
        expect(code == 0 and "nothing was done" in out, f"dry run: {out}")
        expect("orders" in done("ks", "list", node=two), "a dry run dropped it")
        done("ks", "drop", "orders", node=one)
        expect(asked("ks", "list", node=one)["keyspaces"][-1]["name"] == "default", "it is still there")


def every_noun_has_help_and_refuses_what_it_does_not_know(directory):
    for noun in ("ks", "node", "group", "rebalance", "settings", "limits", "user", "role", "status", "top", "backup", "restore", "version", "price",
                 "why-unavailable", "explain"):
        code, out, _ = quorate(noun, "--help")
        expect(code == 0 and "Usage: quorate " + noun in out and "Examples:" in out, f"{noun} --help: {out}")
    code, _, said = quorate("ks", "shrink")
    expect(code == 2 and "there is no shrink" in said, said)
    code, _, said = quorate("ks", "create")
    expect(code == 2 and "NAME" in said, said)
    code, _, said = quorate("node", "list", "--node", "127.0.0.1:1")
    expect(code == 1 and "--node HOST:PORT" in said, f"nobody there: {said}")
    code, _, said = quorate("node", "list", "--node", "nonsense")
    expect(code == 2 and "HOST:PORT" in said, said)


def settings_and_pauses_are_taken(directory):
    with start(os.path.join(directory, "settings")) as cluster:
        one = cluster.node(1)
        done("settings", "replace-after=10m", "moves-per-node=3", node=one)
        now = asked("settings", node=cluster.node(3))["settings"]
        wait_until(lambda: asked("settings", node=cluster.node(3))["settings"]["replace-after"] == 600, f"node 3 knows the setting: {now}")
        code, _, said = quorate("settings", "replace-after=1s", node=one)
        expect(code == 1 and "10 to" in said, f"what may it be? {said}")
        code, _, said = quorate("settings", "colour=red", node=one)
        expect(code == 1 and "there are: replace-after" in said, said)
        done("rebalance", "pause", node=one)
        expect("paused" in done("rebalance", "status", node=one), "it does not say that it is paused")
        expect("rebalancing is paused" in done("status", node=one), "status does not say that it is paused")
        done("rebalance", "resume", node=one)


def status_and_top_show_what_is_wrong(directory):
    with start(os.path.join(directory, "status")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "orders", "partitions=hash:4")
        said = []

        def nothing_to_warn_of():
            said[:] = [done("status", node=one)]
            return "no warnings" in said[0]
        wait_until(nothing_to_warn_of, lambda: f"status goes on warning: {said[0]}")
        wait_until(lambda: "no moves in progress" in done("top", node=one), lambda: f"top: {done('top', node=one)}")
        out = done("top", node=one)
        expect("COMMANDS" in out and "orders" in out, f"top: {out}")
        report = asked("status", node=one)
        expect(len(report["nodes"]["nodes"]) == 3 and len(report["groups"]["groups"]) == 6, f"status --json: {report}")
        cluster.node(3).kill9()
        wait_until(lambda: "node 3 is silent" in done("status", node=one), "status misses the dead node")


def every_limit_has_a_name_and_a_place(directory):
    with start(os.path.join(directory, "limits")) as cluster:
        one = cluster.node(1)
        limits = {row["name"]: row for row in asked("limits", node=one)["limits"]}
        expect(len(limits) > 40, f"limits: {sorted(limits)}")
        for quota in "keyspace.maxmemory", "keyspace.max-requests", "keyspace.max-connections", "user.requests", "user.connections":
            expect(limits.pop(quota)["value"] == 0, f"{quota} has a value although none was set")
        for row in limits.values():
            expect(row["value"] > 0 and row["unit"] and row["owner"] and row["change"] and row["what"], f"limits: {row}")
            expect(row.get("use", 0) <= row["value"], f"exceeded at rest: {row}")
        expect(limits["cluster.nodes"]["use"] == 3 and limits["client.value-bytes"]["value"] == 16 << 20, f"limits: {limits}")
        with one.client() as c:
            reply = c.call("SET", "huge", b"x" * ((16 << 20) + 1))
            expect(isinstance(reply, RespError) and "limit=client.value-bytes" in str(reply), f"{reply!r:.80}")
        limits = {row["name"]: row for row in asked("limits", node=one)["limits"]}
        expect(limits["client.value-bytes"]["reached"] == 1, f"not counted: {limits['client.value-bytes']}")
        expect(one.metric('limit_reached_total{limit="client.value-bytes"}') == 1, "the metric does not count it")
        shown = done("limits", "gateway", node=one)
        expect("gateway.writes" in shown and "client." not in shown and "32.8k requests" in shown, shown)
        code, _, said = quorate("limits", "nonsense", node=one)
        expect(code == 1 and "no name begins with nonsense" in said, said)


def leadership_moves_on_request(directory):
    with start(os.path.join(directory, "transfer")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "orders", "partitions=hash:1")
        done("rebalance", "pause", node=one)
        group = asked("group", "list", "orders", node=one)["groups"][0]
        to = next(m["node"] for m in group["members"] if m["node"] != group["leader-node"])

        def moved():
            quorate("group", "transfer", str(group["id"]), f"to={to}", node=one)
            return asked("group", "list", "orders", node=one)["groups"][0]["leader-node"] == to
        wait_until(moved, "the other node leads", every=0.5)


def scan_all(client, count=50):
    found, cursor = [], b"0"
    while True:
        cursor, keys = client.call("SCAN", cursor, "COUNT", str(count))
        found += [k.decode() for k in keys]
        if cursor == b"0":
            return found


def range_all(client, first="", end=""):
    """Pairs in the order of Q.SCAN, over all groups."""
    found, key = [], first
    while True:
        key, items = client.call("Q.SCAN", key, end, "COUNT", "500")
        found += [(k.decode(), v.decode()) for k, v in zip(items[::2], items[1::2])]
        if key is None:
            return found


def a_range_of_keys_splits_moves_and_merges(directory):
    """By size, by itself; at a key, by command; while nodes die and rows are read in order."""
    rows = 5000
    with start(os.path.join(directory, "range")) as cluster:
        one = cluster.node(1)
        done("settings", "merge-bytes=256KB", "split-bytes=1MB", node=one)
        number = make_keyspace(one, "events", "partitions=range")

        def groups():
            return asked("group", "list", "events", node=one)["groups"]

        def write(keys, value, node=one):
            with node.client() as c:
                c.call("SELECT", str(number))
                for key in keys:
                    while True:
                        reply = c.call("SET", key, value)
                        if not isinstance(reply, RespError):
                            break
                        expect(reply.name in Load.RETRIABLE, f"SET {key}: {reply}")
        names = [f"user:{i:06d}" for i in range(rows)]
        order = list(names)
        random.shuffle(order)
        write(order, "x" * 900)
        wait_until(lambda: len(groups()) >= 4, lambda: f"4 MB in ranges of 1 MB are {len(groups())} groups", every=0.5)
        cluster.node(3).kill9()
        write(order[:500], "y" * 900, cluster.node(2))
        cluster.node(3).start()
        wait_until(cluster.node(3).is_ready, "the node is back")
        wait_until(lambda: all(g["leader-node"] for g in groups()) and not any(g.get("operation") for g in groups()), "ranges are at rest", every=0.5)

        def split_there():
            """Ranges go on changing by themselves: a command decided on an older map is refused, and repeated."""
            lowest = min(groups(), key=lambda g: g.get("from", ""))
            code, _, said = quorate("group", "split", str(lowest["id"]), "at=user:000010", node=one)
            expect(code == 0 or "STALE" in said or "UNDERWAY" in said or "INVALID" in said, f"a split: {said}")
            return any("user:000010" in (g.get("from"), g.get("to")) for g in groups())
        wait_until(split_there, "the group is split at that key", every=0.5)
        for node in cluster.nodes:
            with node.client() as c:
                c.call("SELECT", str(number))
                expect(c.call("DBSIZE") == rows, f"DBSIZE on node {node.id}")
                expect(sorted(set(scan_all(c))) == names, f"SCAN on node {node.id} misses keys")
                pairs = range_all(c)
                expect([k for k, _ in pairs] == names, f"Q.SCAN on node {node.id} is not all keys in order")
                changed = set(order[:500])
                expect(all(v == ("y" if k in changed else "x") * 900 for k, v in pairs), "a value is old")
                expect([k for k, _ in range_all(c, "user:000005", "user:000012")] == names[5:12], "a small range")
        with one.client() as c:
            c.call("SELECT", str(number))
            for at in range(0, rows - 100, 50):
                for key in names[at:at + 50]:
                    while isinstance(c.call("DEL", key), RespError):
                        pass
        wait_until(lambda: len(groups()) == 1, lambda: f"nearly empty ranges stay {len(groups())} groups", every=0.5, watchdog=360)
        with cluster.node(2).client() as c:
            c.call("SELECT", str(number))
            expect([k for k, _ in range_all(c)] == names[rows - 100:], "after the merges other keys are left")


def a_directory_of_keys_is_pinned(directory):
    with start(os.path.join(directory, "pin")) as cluster:
        one = cluster.node(1)
        number = make_keyspace(one, "events", "partitions=range")
        names = [f"{d}:{i:03}" for d in ("order", "user", "zone") for i in range(50)]
        with one.client() as c:
            c.call("SELECT", str(number))
            for key in names:
                c.call("SET", key, "1")
        code, out, said = quorate("ks", "pin", "events", "user:", "node=2", "--dry-run", node=one)
        expect(code == 0 and "would be split at user:" in out and "nothing was done" in out, f"dry run: {out}{said}")
        done("ks", "pin", "events", "user:", "node=2", node=one)

        def groups():
            return {(g["from"], g["to"]): g for g in asked("group", "list", "events", node=one)["groups"]}
        expect(set(groups()) == {("", "user:"), ("user:", "user;"), ("user;", "")}, f"groups: {sorted(groups())}")
        wait_until(lambda: groups()[("user:", "user;")]["leader-node"] == 2, "the directory is led by node 2", every=0.2)
        other = groups()[("user:", "user;")]  # pinned: the planner may move the leader of any other group
        done("ks", "pin", "events", "zone:", f"group={other['id']}", node=one)  # beside another group

        def led_together():
            now = groups()
            leader = now[("zone:", "zone;")]["leader-node"]
            return leader and leader == now[("user:", "user;")]["leader-node"]
        wait_until(led_together, "a directory is led where the group is", every=0.2)
        done("ks", "pin", "events", "user:", "node=2", node=one)  # again: nothing to cut
        with cluster.node(3).client() as c:
            c.call("SELECT", str(number))
            expect([k for k, _ in range_all(c)] == names, "keys were lost")
            expect([k for k, _ in range_all(c, "user:", "user;")] == names[50:100], "the directory's keys")
        # The planner merges the halves of a newer split that is not pinned, so it has had the chance to merge the directory, too.
        last = str(groups()[("zone;", "")]["id"])
        wait_until(lambda: quorate("group", "split", last, "at=zz", node=one)[0] == 0, "the split of the last range begins", every=0.2)
        wait_until(lambda: (g := groups().get(("zone;", ""))) and not g["operation"], lambda: f"its halves are merged: {sorted(groups())}", every=0.2)
        expect(("user:", "user;") in groups(), f"the directory was merged away: {sorted(groups())}")
        make_keyspace(one, "slots", "partitions=hash:2")
        code, _, said = quorate("ks", "pin", "slots", "user:", "node=2", node=one)
        expect(code == 1 and "partitions=range" in said, f"a directory of slots: {said}")


def a_pin_names_the_move_that_it_needs(directory):
    with start(os.path.join(directory, "pin-move")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "single", "replicas=1", "--accept-risk")

        def group():
            return asked("group", "list", "single", node=one)["groups"][0]
        other = group()["members"][0]["node"] % 3 + 1
        code, _, said = quorate("ks", "pin", "single", f"node={other}", node=one)
        expect(code == 0 and "a pin moves no replica" in said, said)
        remedy = said.rpartition(": quorate ")[2].split()
        wait_until(lambda: quorate(*remedy, node=one)[0] == 0, f"{remedy} is accepted", every=0.2)
        wait_until(lambda: group()["leader-node"] == other, "the pinned node leads", every=0.2)
        expect(not quorate("ks", "pin", "single", f"node={other}", node=one)[2], "a needless warning")


def a_node_joins_and_another_is_drained_and_removed(directory):
    with start(os.path.join(directory, "grow")) as cluster:
        one = cluster.node(1)
        number = make_keyspace(one, "orders", "partitions=hash:4")
        with one.client() as c:
            c.call("SELECT", str(number))
            for i in range(500):
                c.call("SET", f"k{i}", f"v{i}")
        code, _, said = quorate("node", "drain", "3", node=one)
        expect(code == 1 and "UNSAFE" in said and "join 1 more node" in said, f"draining one of three: {said}")
        four = Joiner(cluster, 4)
        cluster.nodes.append(four)
        four.start()
        wait_until(lambda: 4 in up(one), "node 4 is up")
        wait_until(lambda: quorate("node", "drain", "3", "--dry-run", node=one)[0] == 0, "the core counts on node 4")
        code, out, _ = quorate("node", "drain", "3", "--dry-run", node=one)
        # The first steps may be others: groups move to the new node already.
        expect(code == 0 and "nothing was done" in out and ("from node 3 to node 4" in out or "to be moved in all" in out),
               f"what would move? {out}")
        expect(up(one) == {1, 2, 3, 4}, "a dry run drained")
        done("node", "drain", "3", node=one)

        def empty():
            rows = {r["id"]: r for r in asked("node", "list", node=one)["nodes"]}
            return rows[3]["replicas"] == 0
        wait_until(empty, "node 3 holds nothing", every=0.5, watchdog=270)
        done("node", "remove", "3", node=one)
        expect(up(one) == {1, 2, 4}, "node 3 is still a member")
        cluster.node(3).kill9()
        wait_until(four.is_ready, "node 4 serves")
        with four.client() as c:
            c.call("SELECT", str(number))
            lost = [i for i in range(500) if c.call("GET", f"k{i}") != f"v{i}".encode()]
        expect(not lost, f"lost after the drain: {lost[:10]}")


def founders_are_replaced_like_others(directory):
    """Five found a cluster, in three racks; three replicas of each group stay, in different ones, and any may go."""
    racks = {1: "a", 2: "a", 3: "b", 4: "b", 5: "c"}
    cluster = Cluster(os.path.join(directory, "founders"), 5, flags=LONG_REQUEST_TIMEOUT)
    for n in cluster.nodes:
        n.flags = ["--rack", racks[n.id]]
    with cluster:
        cluster.start()
        one = cluster.node(1)

        def placed():
            """Each group's nodes, when it has three and nothing is under way; else None."""
            code, out, _ = quorate("group", "list", "--json", node=one)
            found = json.loads(out)["groups"] if code == 0 else []
            if not found or any(g["operation"] or len(g["members"]) != 3 for g in found):
                return None
            return [{m["node"] for m in g["members"]} for g in found]
        wait_until(lambda: {r["id"]: r["rack"] for r in asked("node", "list", node=one)["nodes"]} == racks, "the map has all racks")
        wait_until(lambda: (p := placed()) and all(len({racks[n] for n in g}) == 3 for g in p), lambda: f"three replicas in three racks: {placed()}", every=0.2)
        leaving = 3
        done("node", "drain", str(leaving), node=one)
        wait_until(lambda: (p := placed()) and all(leaving not in g for g in p), lambda: f"node 3 is emptied: {placed()}", every=0.2)
        wait_until(lambda: "no warnings" in done("status", node=one), lambda: done("status", node=one))


def a_node_that_stays_away_is_replaced(directory):
    with start(os.path.join(directory, "replace")) as cluster:
        one = cluster.node(1)
        done("settings", "replace-after=1h", node=one)
        number = make_keyspace(one, "orders", "partitions=hash:6")
        with one.client() as c:
            c.call("SELECT", str(number))
            for i in range(300):
                c.call("SET", f"k{i}", f"v{i}")
        four = Joiner(cluster, 4)
        cluster.nodes.append(four)
        four.start()

        def placement():
            """Group: its members as (node, replica); None while something moves or somebody is missing."""
            groups = asked("group", "list", node=one)["groups"]
            if any(g.get("operation") or len(g["members"]) != 3 for g in groups):
                return None
            return {g["id"]: sorted((m["node"], m["replica"]) for m in g["members"]) for g in groups}

        def at_rest():
            before = placement()
            return before and "nothing has to be moved" in done("rebalance", "status", node=one) and before == placement() and before
        wait_until(lambda: 4 in up(one), "node 4 is up")
        wait_until(lambda: any(n == 4 for members in (placement() or {}).values() for n, _ in members), "node 4 is used")
        before = wait_until(at_rest, "the four are at rest", every=0.5)

        cluster.node(3).kill9()
        gone_at = time.monotonic()
        wait_until(lambda: "node 3 is silent" in quorate("status", node=one)[1], "node 3 is missed")
        cluster.node(3).start()
        wait_until(lambda: "no warnings" in quorate("status", node=one)[1], "node 3 is back")
        done("settings", "replace-after=10s", node=one)
        time.sleep(max(0, gone_at + 13 - time.monotonic()))  # an absence that still counted would now be longer than replace-after
        after = wait_until(at_rest, "at rest after the short absence", every=0.5)
        expect(after == before, f"something moved although node 3 came back: {before} {after}")

        gone_at = time.monotonic()
        cluster.node(3).kill9()
        wait_until(lambda: (p := placement()) and not any(n == 3 for members in p.values() for n, _ in members), lambda: f"node 3 is not replaced: {placement()}", every=0.5, watchdog=270)
        took = time.monotonic() - gone_at
        expect(took >= 10, f"replaced after {took:.1f} s already")
        print(f"    six groups and the cluster's own were whole again {took:.1f} s after the death, replace-after=10s", flush=True)
        with four.client() as c:
            c.call("SELECT", str(number))
            lost = [i for i in range(300) if c.call("GET", f"k{i}") != f"v{i}".encode()]
        expect(not lost, f"lost: {lost[:10]}")


# ---- a new program, node by node ----

def next_program():
    """The program as its next release would be, built beside the one that is tested."""
    return build_target("quorate_next")


class Upgradable(Node):
    program = None

    def command(self):
        words = super().command()
        words[words.index(self.cluster.binary)] = self.program or self.cluster.binary
        return words


def a_cluster_is_upgraded_node_by_node(directory):
    new, writers = next_program(), 4
    cluster = Cluster(os.path.join(directory, "upgrade"), 3, flags=LONG_REQUEST_TIMEOUT)
    cluster.nodes = [Upgradable(cluster, n) for n in (1, 2, 3)]
    with cluster:
        cluster.start()
        one, three = cluster.node(1), cluster.node(3)
        for n in cluster.nodes:
            wait_until(lambda n=n: has_map(n), f"node {n.id} has the map")
        level = one.ask("/v1/version")["version"] + 1
        number = make_keyspace(one, "orders", "partitions=hash:4")
        with Load(cluster, number, writers) as load:
            for n in cluster.nodes:
                load.goes_on()
                code = n.terminate()
                expect(code == 0, f"node {n.id} did not stop cleanly: {code}")
                n.program = new
                n.start()
                wait_until(n.is_ready, f"node {n.id} serves with the new program")
                wait_until(lambda n=n: knows(one, n.id) == level, f"the core knows what node {n.id} serves")
                load.goes_on()
                code, _, said = quorate("version", "raise", node=one)
                if n is three:
                    expect(code == 0, f"all are new, and it is refused: {said}")
                else:
                    expect(code == 1 and "VERSION" in said and "upgrade or remove the node" in said, f"raised too early: {code} {said}")
            expect(f"level {level}" in done("version", "show", node=three), f"the level is not {level}")
            load.goes_on()
            three.terminate()
            three.program = None
            three.start()
            wait_until(lambda: not three.alive(), "the old program ends")
            expect("does not support; install a newer version" in three.log_since_start(), f"why? {three.log_since_start()[-400:]}")
            load.goes_on()
            three.program = new
            three.start()
            wait_until(three.is_ready, "node 3 serves again")
            code, _, said = quorate("version", "raise", "to=2", node=one)
            expect(code == 1 and "cannot be lowered" in said, f"lowered: {said}")
        expect(not load.errors, f"the load met errors: {load.errors[:3]}")
        judge(read_all(three, number), load, load.acknowledged, load.issued, writers)


def knows(node, number):
    rows = {r["id"]: r for r in asked("node", "list", node=node)["nodes"]}
    return rows[number]["version-max"]


CASES = [
    ("each noun has --help, and names what it does not know", every_noun_has_help_and_refuses_what_it_does_not_know),
    ("keyspaces are made, shown, changed and dropped", keyspaces_are_made_shown_changed_and_dropped),
    ("settings and pauses are taken, and refused with what would do", settings_and_pauses_are_taken),
    ("every limit has a name and a place", every_limit_has_a_name_and_a_place),
    ("status and top show what is wrong", status_and_top_show_what_is_wrong),
    ("top fits its window and has keys", window.top_fits_its_window_and_has_keys),
    ("leadership moves on request", leadership_moves_on_request),
    ("a range of keys splits, moves and merges", a_range_of_keys_splits_moves_and_merges),
    ("a directory of keys is pinned", a_directory_of_keys_is_pinned),
    ("a pin without a replica names the move that it needs", a_pin_names_the_move_that_it_needs),
    ("a node joins, another is drained and removed, nothing is lost", a_node_joins_and_another_is_drained_and_removed),
    ("founders are replaced like others, and their racks count", founders_are_replaced_like_others),
    ("a node that stays away is replaced, one that comes back is not", a_node_that_stays_away_is_replaced),
    ("backups under load are one cut and restore elsewhere", backup.backups_under_load_are_consistent_and_restore_elsewhere),
    ("collections are backed up while they are written", backup.collections_are_backed_up_while_they_are_written),
    ("streams come back with their groups", backup.streams_come_back_with_their_groups),
    ("groups that were split are backed up whole", backup.groups_that_were_split_are_backed_up_whole),
    ("rows are read after their group is gone", backup.rows_are_read_after_their_group_is_gone),
    ("a node that was away leaves nothing out of a backup", backup.a_node_that_was_away_leaves_nothing_out),
    ("a keyspace comes back with its settings and newer tokens", backup.a_keyspace_comes_back_with_its_settings_and_newer_tokens),
    ("a damaged backup is noticed", backup.a_damaged_backup_is_noticed),
    ("a backup while nodes die is whole", backup.a_backup_while_nodes_die_is_whole),
    *backup_faults.CASES,
    *backup_cluster.CASES,
    *users.CASES,
    ("a cluster is upgraded node by node under load", a_cluster_is_upgraded_node_by_node),
    *encryption.CASES,
    *doors.CASES,
]


if __name__ == "__main__":
    run_cases("ops", [(claim, in_own_directory(case)) for claim, case in CASES])
