#!/usr/bin/env python3
"""Each mode of the simulator: its first two seeds, which `make test` runs, and further seeds.
LONG=1 runs ten times as many, each twice as long."""
import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import binary, run_limited
from lib.report import SCRIPT_WATCHDOG, expect, run

FACTOR, UNTIL = (10, "60s") if os.environ.get("LONG") else (1, "30s")
FOUNDED = "--cluster --founders 3 --workloads"
# The options of each mode, and the number of its seeds.
MODES = {
    "": 50,
    **dict.fromkeys([
        "--reactors 3 --cluster", "--nodes 5 --founders 3", "--cluster", "--memory", "--eventual",
        "--upgrade", "--transactions", "--past", "--swarm", "--drill",
        "--config tests/engines/registers/simulate.conf",
        "--config tests/engines/ledger/simulate.conf"], 10),
    # Without faults, as most clusters run all day. These modes take ten times the memory.
    **dict.fromkeys([
        "--plain", "--plain --cluster"], 3),
    **dict.fromkeys([
        f"{FOUNDED} consumers", f"{FOUNDED} projections", f"{FOUNDED} origins",
        f"{FOUNDED} recovery", f"{FOUNDED} replacement", f"{FOUNDED} budgets,sums",
        f"{FOUNDED} ordered,calls", "--swarm --features contracts,ledger",
        "--swarm --features archive,hash,split,merge,move", "--memory --workloads archive",
        "--past --founders 3 --workloads snapshots", "--etcd", "--kafka", "--s3", "--links",
        "--links --workloads rollback",
        "--drill --features hash,s3,links --steps crash-node"], 3),
}
SALVAGE_MODES = ["--eventual", "--swarm --features causal,carts",
                 "--config tests/engines/registers/simulate.conf"]
SEED_LINE = re.compile(r"seed (\d+) trace-hash [0-9a-f]{16}")


def simulate(options, first, last, jobs=None):
    """Returns the line of each seed."""
    jobs = os.cpu_count() if jobs is None else jobs
    done = run_limited([binary(), "sim", "--seeds", f"{first}-{last}", "--until", UNTIL,
                        "--jobs", str(jobs), *options.split()], FACTOR * SCRIPT_WATCHDOG)
    lines = (done.stdout + done.stderr).splitlines()
    other = [line for line in lines if not SEED_LINE.fullmatch(line)]
    expect(done.returncode == 0, "\n    ".join([f"status {done.returncode}", *other[:60]]))
    ended = {int(found[1]): line for line in lines if (found := SEED_LINE.fullmatch(line))}
    expect(sorted(ended) == list(range(first, last + 1)), f"only these seeds ended: {list(ended)}")
    return ended


def check_salvage(options):
    done = run_limited([binary(), "sim", *options.split(), "--faults", "lost-rows,crash", "--nodes",
                        "3", "--seeds", f"1-{8 * FACTOR}", "--until", "40s", "--mode", "safety",
                        "--verbose"], FACTOR * SCRIPT_WATCHDOG)
    expect(done.returncode == 0, f"status {done.returncode}: {done.args}")
    expect("keeps its readable rows" in done.stdout, "no replica was salvaged")


def body(suite):
    for options in SALVAGE_MODES:
        if suite.wants(claim := f"damaged replicas are salvaged: sim {options}"):
            with suite.case(claim):
                check_salvage(options)
    for options, count in MODES.items():
        for which, first, last in (("first seeds", 1, 2), ("further seeds", 3, FACTOR * count)):
            if suite.wants(claim := f"{which}, {first} to {last}: sim {options}".rstrip()):
                with suite.case(claim):
                    simulate(options, first, last)
    if suite.wants(claim := "a seed has the same trace in a worker and in the main process"):
        with suite.case(claim):
            expect(simulate("", 7, 7) == simulate("", 7, 7, jobs=0), "the hashes differ")


if __name__ == "__main__":
    run("sim", body, FACTOR * SCRIPT_WATCHDOG)
