#!/usr/bin/env python3
"""`quorate chaos` on a cluster with a host for each node, TLS and users.

usage: tests/operations/chaos-command/run.py [WORD...]     only the cases that have a WORD"""
import json
import os
import signal
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster, Node, run_limited
from lib.namespaces import in_namespaces
from lib.report import WATCHDOG, Suite, expect, run, wait_until
from lib.secured import SecuredCluster, network
from rig import FLAG, KINDS, RUN, Rig

SUM = "shop: SELECT sum(value) = 100 FROM strings"


def state_of(node: Node) -> dict:
    state: dict = wait_until(lambda: node.ask("/v1/chaos"), f"node {node.id} answers")
    return state


def write_through(node: Node) -> None:
    with node.client() as client:
        wait_until(lambda: client.call("SET", "probe", node.id) == "OK", "a write succeeds")


def fill_shop(rig: Rig) -> None:
    rig.cluster.make_keyspace("shop", "partitions=hash:2", "history=10m")
    with rig.nodes[0].client() as client:
        client.must("SELECT", "shop")
        wait_until(lambda: client.call("MSET", "a", 60, "b", 40) == "OK", "the shop is filled")


def healthy_cluster_passes(rig: Rig) -> None:
    fill_shop(rig)
    boots = {node.id: state_of(node)["boot"] for node in rig.nodes}
    report = rig.report("PASS", "--seed", "7", "--invariant", SUM, "--invariant", "shop:SELECT 1")
    faults = report["faults"]
    expect(sorted(f["kind"] for f in faults) == sorted(KINDS), f"{faults}")
    expect(all(len(f["nodes"]) == 1 and "outage-ms" in f for f in faults), f"{faults}")
    crashed = next(f["nodes"] for f in faults if f["kind"] == "crash")
    expect([n.id for n in rig.nodes if state_of(n)["boot"] != boots[n.id]] == crashed,
           f"only node {crashed} must have restarted")
    expect([x["held"] >= 2 + len(KINDS) for x in report["invariants"]] == [True, True], f"{report}")

    history = Path(report["history"])
    expect(json.loads(history.with_name("report.json").read_text()) == report, "report.json")
    checked = run_limited([rig.cluster.binary, "check", str(history)])
    expect(checked.returncode == 0 and "strictly serializable" in checked.stdout, checked.stdout)
    done = {(e["op"], "transaction" in e) for e in map(json.loads, history.read_text().splitlines())
            if e["outcome"] == "ok"}
    expect(len(done) == 5, f"the history has only {done}")
    expect(not rig.scratch_keyspaces() and "chaos" not in rig.status(), rig.status())

    for node in rig.nodes:
        lines = [e for e in rig.audit(node) if f"/fault run={report['run']}" in e.get("what", "")]
        expect([(e["user"], e["status"]) for e in lines] == [("monkey", 200)] * len(KINDS),
               f"{lines}")
        verified = run_limited([rig.cluster.binary, "audit", "verify", f"{node.dir}.audit"])
        expect(verified.returncode == 0, verified.stdout + verified.stderr)
    wait_until(lambda: "kind=pause" in rig.cluster.quorate("events"), "the event of a fault")


def self_test_fails(rig: Rig) -> None:
    report = rig.report("FAIL", "--self-test", "--fault-seconds", "6")
    expect(report["violations"] and '"op":"get"' in report["proof"], f"{report}")
    checked = run_limited([rig.cluster.binary, "check", report["history"]])
    expect(checked.returncode == 1, checked.stdout)


def killed_command_leaves_no_fault(rig: Rig) -> None:
    for kind in KINDS:
        rig.stop()  # the lease of the previous run, which has no fault any more
        with rig.running("--faults", kind, "--fault-seconds", "3") as command:
            command.kill()
        wait_until(lambda: not any("fault" in state_of(n) for n in rig.nodes), "the fault ends")
        rig.wait_healthy()
        before = [state_of(node)["effects"] for node in rig.nodes]
        for node in rig.nodes:
            write_through(node)
        expect([state_of(node)["effects"] for node in rig.nodes] == before, f"{kind} goes on")
    wait_until(lambda: "chaos run" not in rig.status(), "the lease expires", every=0.5)
    expect(len(rig.scratch_keyspaces()) == 1, f"{rig.scratch_keyspaces()}")
    rig.report("PASS", "--faults", "delay")
    expect(not rig.scratch_keyspaces(), "the next run drops the leftover")


def similar_name_is_kept(rig: Rig) -> None:
    name = "chaos-2026010112000000"
    rig.cluster.make_keyspace(name)
    rig.wait_healthy()
    with rig.running("--faults", "delay", "--fault-seconds", "1") as command:
        command.kill()
    rig.stop()
    rig.wait_healthy()
    rig.report("PASS", "--faults", "delay")
    expect(rig.scratch_keyspaces() == [name], f"{rig.scratch_keyspaces()}")
    rig.cluster.quorate("ks", "drop", name)


def one_visible_run_until_stop(rig: Rig) -> None:
    gauge = 'chaos_fault_active{kind="clock"}'
    with rig.running("--faults", "clock", "--fault-seconds", "30") as command:
        expect(all(n.metric(gauge) and n.metric("chaos_run_active") for n in rig.nodes), "metrics")
        expect("injects a clock fault into node" in rig.status(), rig.status())
        rig.expect_refusal("is in progress")
        status, answer = rig.post(rig.nodes[0], "", {"run": RUN, "begin": 1})
        expect((status, answer["error"]) == (409, "CHAOSBUSY"), f"{answer}")
        rig.post(rig.nodes[0], "/stop", {"run": RUN})
        expect("run" in state_of(rig.nodes[0]), "another run has released the lease")
        expect("is stopped" in rig.stop(), "stop finds no run")
        expect(not any(n.metric(gauge) or n.metric("chaos_run_active") for n in rig.nodes), "left")
        said = command.communicate(timeout=WATCHDOG)[0]
    expect(command.returncode == 2 and "INCONCLUSIVE: quorate chaos stop" in said, said)
    expect(not rig.scratch_keyspaces() and "no chaos run" in rig.stop(), "something is left")


def signal_ends_the_run(rig: Rig) -> None:
    with rig.running("--faults", "partition", "--fault-seconds", "30") as command:
        command.send_signal(signal.SIGINT)
        said = command.communicate(timeout=WATCHDOG)[0]
    expect(command.returncode == 2 and "LONGEST OUTAGE" in said and "a signal" in said, said)
    expect(not any("run" in state_of(node) for node in rig.nodes), "the lease is left")
    wait_until(lambda: not rig.scratch_keyspaces(), "the keyspace is dropped")


def invariants_are_judged(rig: Rig) -> None:
    fill_shop(rig)
    for says, text in (("false before any fault", "shop: SELECT NULL"),
                       ("no such table", "shop: SELECT 1 FROM absent"),
                       ("one truth value", "shop: SELECT value FROM strings"),
                       ("one truth value", "shop: SELECT 1 WHERE 0"),
                       ("one truth value", "shop: SELECT 'yes'")):
        rig.expect_refusal(says, "--invariant", text)
    rig.expect_refusal("history=", "--invariant", "default: SELECT count(*) >= 0 FROM keys",
                       user="admin")
    with rig.running("--faults", "delay", "--seconds", "10", "--invariant", SUM) as command:
        with rig.nodes[0].client() as client:
            client.must("SELECT", "shop")
            wait_until(lambda: client.call("SET", "a", 59) == "OK", "the sum is broken")
        said = command.communicate(timeout=WATCHDOG)[0]
    expect(command.returncode == 1 and "FAIL: an invariant" in said, said)
    at = said.partition("violated at snapshot ")[2].partition(":")[0]
    seen = rig.cluster.quorate("sql", "--keyspace", "shop", "--at", at, "--csv",
                               "SELECT sum(value) FROM strings")
    expect(seen.split()[1] == "99", seen)


def invariant_error_is_no_pass(rig: Rig) -> None:
    fill_shop(rig)
    with (rig.running("--faults", "delay,clock", "--seconds", "1", "--invariant",
                      "shop: SELECT 1 FROM strings WHERE value + 0 = 60") as command,
          rig.nodes[0].client() as client):
        client.must("SELECT", "shop")
        wait_until(lambda: client.call("SET", "a", 59) == "OK", "the row is gone")
        expect(any(said.startswith("injected") for said in command.stdout), "no second fault")
        wait_until(lambda: client.call("SET", "a", 60) == "OK", "the row is back")
        said = command.communicate(timeout=WATCHDOG)[0]
    expect(command.returncode == 2 and "INCONCLUSIVE: --invariant 1: the result" in said, said)


def other_restart_is_noticed(rig: Rig) -> None:
    with rig.running("--faults", "clock", "--seconds", "1", "--fault-seconds", "10") as command:
        command.send_signal(signal.SIGSTOP)
        targets = state_of(rig.nodes[0]).get("nodes", [])
        node = next(n for n in reversed(rig.nodes) if n.id not in targets)
        node.kill9()
        node.start()
        rig.wait_healthy()
        command.send_signal(signal.SIGCONT)
        said = command.communicate(timeout=WATCHDOG)[0]
    expect(command.returncode == 2 and f"node {node.id} restarted unexpectedly" in said, said)


def each_fault_has_its_effect(rig: Rig) -> None:
    node, other = rig.nodes[1], rig.nodes[0]

    def inject(kind: str, more: dict) -> None:
        rig.stop()
        rig.wait_healthy()
        status, answer = rig.announce(node, kind, more)
        expect(status == 200, f"{answer}")

    inject("partition", {})
    wait_until(lambda: not other.view(WATCHDOG)["nodes"][node.id - 1]["alive"], "it is missed")
    with node.client() as client:
        client.must("CLIENT", "DEADLINE", 200)
        reply = client.call("SET", "probe", "isolated")
        expect("NOQUORUM" in str(reply) or "UNKNOWN" in str(reply), f"{reply}")
    write_through(other)

    inject("clock", {"amount-ms": -20000})
    wait_until(lambda: node.ask("/v1/local")["clock-behind-ms"] > 10000, "the clock is behind")

    inject("slow-disk", {"amount-ms": 700})
    write_through(node)
    wait_until(lambda: node.ask("/v1/local")["log-write-us"] >= 700000, "a write is slow")

    for kind, restarts in ("pause", 0), ("crash", 1):
        boot, began = state_of(node)["boot"], time.monotonic()
        inject(kind, {"for-ms": 1500})
        expect(state_of(node)["boot"] == boot + restarts and node.alive(), f"{kind}: the boot")
        expect(time.monotonic() - began >= 1.49, f"the node has answered during its {kind}")

    inject("partition", {})
    expect(node.terminate() == 0, "a fault prevents a clean stop")


def crash_needs_the_start_files(rig: Rig) -> None:
    secret = Path(rig.cluster.dir, "secret")
    hidden = secret.rename(secret.with_name("hidden"))
    try:
        report = rig.report("INCONCLUSIVE", "--faults", "crash")
    finally:
        hidden.rename(secret)
    node = rig.cluster.node(report["faults"][0]["nodes"][0])
    expect("did not restart" in report["reason"] and node.alive(), f"{report}")
    expect("could not start again: --cluster-secret-file" in node.log(), "the log has no reason")


def quorums_are_spared(rig: Rig) -> None:
    node = rig.nodes[0]

    def expect_unsafe(says: str, kind: str, more: dict) -> None:
        status, answer = rig.announce(node, kind, more)
        expect(status == 409 and answer["error"] == "UNSAFE" and says in answer["reason"],
               f"{answer}")

    expect_unsafe("--majority", "pause", {"nodes": "1,2"})
    expect_unsafe("expire keys", "clock", {"nodes": "1,2", "majority": 1, "amount-ms": 1})
    rig.cluster.make_keyspace("volatile", "durability=memory")
    expect_unsafe("durability=memory", "crash", {"nodes": "2,3", "majority": 1})
    rig.cluster.quorate("ks", "drop", "volatile")
    rig.stop()

    rig.cluster.make_keyspace("single", "replicas=1", "partitions=hash:12")
    groups = rig.cluster.ask("/v1/groups?keyspace=single")["groups"]
    expect({g["members"][0]["node"] for g in groups} == {1, 2, 3}, f"{groups}")
    rig.wait_healthy()
    report = rig.report("INCONCLUSIVE", "--faults", "pause")
    expect(not report["faults"] and "(single)" in report["reason"], f"{report}")
    rig.cluster.quorate("ks", "drop", "single")


def ledger_clocks_are_spared(rig: Rig) -> None:
    with Cluster(os.path.join(rig.cluster.dir, "ledger"), 4, [FLAG, "--memory", "256MB"]) as four:
        four.start()
        four.make_keyspace("books", "consistency=byzantine")

        def try_clock() -> str:
            entry = f"{four.nodes[0].host}:{four.nodes[0].admin_port}"
            said = run_limited([four.binary, "chaos", "--faults", "clock", "--seconds", "1",
                                "--out", rig.new_directory(), "--node", entry]).stdout
            return said if "chaos run" in said else ""  # a new cluster is not healthy at once
        said = wait_until(try_clock, "a run begins", every=0.5)
    expect("member of a ledger" in said and "injected clock" not in said, said)


def majority_on_request(rig: Rig) -> None:
    report = rig.report("PASS", "--majority", "--faults", "crash,clock", "--fault-seconds", "4")
    faults = {f["kind"]: f for f in report["faults"]}
    expect(len(faults["crash"]["nodes"]) >= 2 and len(faults["clock"]["nodes"]) == 1, f"{faults}")
    expect(faults["crash"]["outage-ms"] > 0 and report["operations"]["ok"], f"{report}")


def bad_requests_are_refused(rig: Rig) -> None:
    node = rig.nodes[0]
    for kind, more in (("fire", {}), ("pause", {"for-ms": 30001}), ("pause", {"for-ms": 0}),
                       ("pause", {"run": "x"}), ("pause", {"amount-ms": 1}), ("delay", {}),
                       ("clock", {"amount-ms": 60001}), ("pause", {"dry-run": 1}),
                       *(("pause", {"nodes": nodes}) for nodes in ("", "9", "1,", "1,1", "-1"))):
        status, answer = rig.announce(node, kind, more)
        expect((status, answer.get("error")) == (400, "INVALID"), f"{kind} {more}: {answer}")
    expect(rig.announce(node, "pause", {"nodes": 2})[0] == 200, "a fault of another node")
    expect(rig.announce(node, "pause", {})[1]["error"] == "CHAOSBUSY", "two faults overlap")
    rig.stop()
    expect(rig.post(node, "", {"run": RUN})[1]["error"] == "STOPPED", "a stopped run goes on")
    status, said = rig.chaos("--out", "/dev/null/out")
    expect(status == 2 and "--out" in said and not rig.scratch_keyspaces(), said)


def rights_are_needed(rig: Rig) -> None:
    rig.expect_refusal("+admin.chaos", user="bystander")
    status, said = rig.chaos("stop", user="bystander")
    expect(status == 1 and "+admin.chaos" in said, said)
    expect(any(e.get("user") == "bystander" and e["event"] != "admin"
               for e in rig.audit(rig.nodes[0])), "the refusal is not audited")
    rig.expect_refusal("NOPERM", user="keyless")
    expect(not rig.scratch_keyspaces() and "chaos run" not in rig.status(), "something is left")
    done = rig.cluster.run(rig.cluster.anonymous(), "chaos")
    expect(done.returncode == 2 and "authentication required" in done.stderr, done.stderr)


def unhealthy_cluster_is_refused(rig: Rig) -> None:
    rig.nodes[2].kill9()
    rig.expect_refusal("not healthy")
    expect("node 3 does not answer" in rig.stop(), "stop hides a silent node")
    rig.cluster.make_whole()
    rig.wait_healthy()
    try:
        for other in 1, 2:
            network().cut(3, other)
        wait_until(lambda: "node 3 is silent" in rig.status(), rig.status, every=0.2)
        rig.expect_refusal("not healthy: node 3 is silent")
    finally:
        network().heal()


def flag_is_needed(rig: Rig) -> None:
    for node in rig.nodes[:2]:
        rig.set_flag(node, False)
    for path in "", "/fault", "/stop":
        status, answer = rig.post(rig.nodes[0], path, {"run": RUN})
        expect((status, answer["error"]) == (409, "NOCHAOS"), f"{path}: {answer}")
    report = rig.report("PASS", "--majority", "--faults", "crash,pause")
    expect([f["nodes"] for f in report["faults"]] == [[3], [3]], f"{report['faults']}")
    rig.set_flag(rig.nodes[2], False)
    rig.expect_refusal("--allow-chaos")


CASES = [
    ("a healthy cluster passes every kind of fault", healthy_cluster_passes),
    ("--self-test fails", self_test_fails),
    ("a killed command leaves no fault behind", killed_command_leaves_no_fault),
    ("a user's keyspace with a name like a leftover is kept", similar_name_is_kept),
    ("a run shows in status and metrics, excludes others, and stops", one_visible_run_until_stop),
    ("SIGINT ends the fault and cleans up", signal_ends_the_run),
    ("a violated invariant fails, and a wrong one is refused", invariants_are_judged),
    ("an invariant with a passing error prevents a pass", invariant_error_is_no_pass),
    ("a restart of a node that got no fault prevents a pass", other_restart_is_noticed),
    ("each fault has its effect", each_fault_has_its_effect),
    ("a node that could not start again does not crash", crash_needs_the_start_files),
    ("quorums and data in memory are spared", quorums_are_spared),
    ("the clocks of a ledger are spared", ledger_clocks_are_spared),
    ("--majority strikes a majority", majority_on_request),
    ("bad requests are refused", bad_requests_are_refused),
    ("a user without the right is refused", rights_are_needed),
    ("an unhealthy cluster is refused", unhealthy_cluster_is_refused),
    ("a node without the flag is spared, and a cluster without it is refused", flag_is_needed),
]


def main(suite: Suite) -> None:
    with SecuredCluster(suite.dir) as cluster:
        rig = Rig(cluster)
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                rig.reset()
                case(rig)


if __name__ == "__main__":
    in_namespaces("net")
    run("chaos-command", main)
