"""The operator's steps. A step leaves its fault behind, and the next waits for a green signal."""
import json
from collections import Counter

from advice import follow_advice
from lib.patience import administer
from lib.report import WATCHDOG, Failed, expect, wait_until
from loads import LOADS
from machines import RACKS
from signals import SIGNALS, readiness

ITEMS = 3  # of each load, after each fault


class Drill:
    def __init__(self, site, say):
        self.site, self.rng, self.say = site, site.rng, say
        self.loads = [load(site) for load in LOADS]
        table = {kind["name"] for kind in site.ask("/v1/stored")["kinds"]}
        loaded = {kind for load in self.loads for kind in load.kinds}
        expect(table == loaded, f"the loads and the table of stored data differ: {table ^ loaded}")
        for load in self.loads:
            load.add(4 * ITEMS)
        self.await_rest()

    def await_state(self, condition, what, follows_advice=True):
        def holds():
            for node in self.site.members:
                expect(node.alive() or node.down, f"node {node.id} has ended by itself")
            return condition() or (follows_advice and follow_advice(self.site))

        return wait_until(holds, lambda: f"{what}:\n{self.site.output('status')}"
                          f"{self.site.output('status', '--tolerance')}", 0.1,
                          watchdog=3 * WATCHDOG)

    def await_green(self, fault):
        """Returns a node, at the first moment at which any signal allows its loss."""
        place = self.rng.randrange(len(self.site.members))

        def find_green():
            nodes = [self.site.members[place]]
            self.site.verdict()  # or /metrics may repeat the verdict from before the last fault
            return nodes[0].alive() and next((s for s in SIGNALS if s(self.site, nodes)), None)

        signal = self.await_state(find_green, "a green signal")
        self.say(f"{fault}: node {self.site.members[place].id}, allowed by {signal.__name__}")
        return self.site.members[place], signal is not readiness

    def compare_with_requests(self, is_promised):
        """Whatever was promised to work, or is diagnosed as working, must take writes."""
        for load in self.loads:
            if not is_promised:
                verdict = self.site.verdict()
                if not verdict or any(verdict[name]["stop-nodes"] < 0 for name in load.labels()):
                    continue
            load.add(ITEMS)

    def await_warning(self, node, word):
        def is_printed():
            return any(f"node {node.id}" in line and word in line
                       for line in self.site.output("status").splitlines())

        self.await_state(is_printed, f"a warning of node {node.id}", follows_advice=False)

    def await_rest(self):
        """Full redundancy, and nothing left to move."""
        def rests():
            verdict = self.site.verdict()
            is_quiet = self.site.output("status").endswith("\nno warnings\n")
            plan = json.loads(self.site.output("rebalance", "status", "--json")) if is_quiet else {}
            return (plan.get("moves-running") == plan.get("blocked-count") == 0
                    and not plan["steps"] and verdict
                    and all(row["stop-nodes"] > 0 == row["missing"] for row in verdict.values()))

        self.await_state(rests, "full redundancy")
        self.expect_rack_spread()

    def expect_rack_spread(self):
        for keyspace, nodes in self.site.voters():
            racks = Counter(self.site.node(number).rack for number in nodes)
            expect(max(racks.values()) <= -(-len(nodes) // len(RACKS)), f"{keyspace}: {racks}")

    def finish(self):
        self.await_rest()
        for load in self.loads:
            load.add(ITEMS)
            load.check()


def crash_node(drill):
    node, is_promised = drill.await_green("crash")
    node.kill9()
    drill.compare_with_requests(is_promised)


def wipe_node(drill):
    node, is_promised = drill.await_green("new disks")
    node.kill9()
    for disk in node.disks:
        disk.replace()
    drill.compare_with_requests(is_promised)


def replace_chunk_disks(drill):
    """One after the other, with no pause but for the signal."""
    for _ in range(4):
        node, _ = drill.await_green("new chunk disk")
        node.kill9()
        node.disks[1].replace()
        (node.disks[1].path / "identity").touch()
        node.start()


def break_chunk_disk(drill):
    node, is_promised = drill.await_green("broken chunk disk")
    node.disks[1].fail()
    drill.await_warning(node, "fail")
    drill.compare_with_requests(is_promised)


def fill_disk(drill):
    node, is_promised = drill.await_green("full disk")
    node.disks[0].fill()
    drill.await_warning(node, "full disk")
    drill.compare_with_requests(is_promised)


def abandon_node(drill):
    """The cluster must repair everything but the ledger by itself."""
    drill.await_rest()
    node, _ = drill.await_green("dead node")
    node.kill9()
    drill.compare_with_requests(is_promised=True)
    drill.await_state(lambda: all(node.id not in nodes or keyspace == "ledger"
                                  for keyspace, nodes in drill.site.voters()),
                      "the repair", follows_advice=False)
    drill.expect_rack_spread()


def stop_rack(drill):
    """Four members do not fit three racks, so some keyspaces stop, as the verdict says."""
    drill.await_rest()
    rack = drill.rng.choice(RACKS)
    nodes = [node for node in drill.site.members if node.rack == rack]
    answer = drill.site.ask(f"/v1/tolerance?stop={','.join(str(node.id) for node in nodes)}")
    stopped = {row["name"] for row in answer["keyspaces"] if "refusal" in row}
    drill.say(f"rack {rack} fails, and stops {sorted(stopped)}")
    expect(stopped <= {"ledger", "coded"}, "the loss of a rack would stop more")
    for node in nodes:
        node.kill9()
    for load in drill.loads:
        if load.name not in stopped:
            load.add(ITEMS)


def fill_all_disks(drill):
    drill.await_rest()
    drill.say("all disks are full")
    for node in drill.site.members:
        node.disks[0].fill()
    for node in drill.site.members:
        drill.await_warning(node, "full disk")
    for load in drill.loads:
        if load.can_delete:
            load.delete_oldest()
    drill.await_rest()


def exceed_quota(drill):
    """One owner is refused and can delete, while all others go on."""
    drill.await_rest()
    load = drill.rng.choice([load for load in drill.loads if load.can_delete])
    drill.say(f"{load.name} is over its quota")

    def is_refused():
        try:
            load.put(load.items[-1])
        except Failed as refusal:
            return any(word in str(refusal) for word in ("OOM", "space exceeded", "QuotaExceeded"))
        return False

    administer(drill.site, "ks", "set", load.name, "disk-quota=1")
    wait_until(is_refused, f"{load.name} refuses a write", 0.2)
    load.delete_oldest()
    for other in drill.loads:
        if other is not load:
            other.add(1)
    administer(drill.site, "ks", "set", load.name, "disk-quota=0")


STEPS = [crash_node, wipe_node, wipe_node, replace_chunk_disks, break_chunk_disk, fill_disk,
         abandon_node, stop_rack, fill_all_disks, exceed_quota]
