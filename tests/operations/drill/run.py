#!/usr/bin/env python3
"""An operator who trusts the product fills, breaks and wipes disks, nodes and racks as soon as any
signal allows that, and mends only what `quorate status` names. Nothing may be lost.
The seed chooses the order of the steps, their nodes and the sizes of the disks. LONG=1 runs ten.
The drills of restores.py make mistakes instead, and restore from scheduled backups or the archive.
The drills of erasures.py erase subjects that have copies."""
import os
import random
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from erasures import run_erasures
from lib.namespaces import in_namespaces, must
from lib.report import SCRIPT_WATCHDOG, Skip, run
from machines import Site
from restores import ALL_ROUNDS, run_restores
from steps import STEPS, Drill, wipe_node

SEEDS = range(1, 11 if os.environ.get("LONG") else 2)
CASES = [("a short drill loses nothing", 0, [wipe_node, wipe_node]),
         *((f"the drill of seed {seed} loses nothing", seed, STEPS) for seed in SEEDS)]
RESTORES = [("restores on one node equal their source", 0, 1, 1, False),
            ("restores to a time equal their source", 0, 1, 1, True),
            *((f"the restores of seed {seed} equal their source", seed, 3, ALL_ROUNDS,
               seed % 2 == 0)
              for seed in SEEDS)]
ERASURES = [(f"the erasures of seed {seed} reach each copy and spare a held subject", seed)
            for seed in SEEDS]


def body(suite):
    if REFUSAL:
        raise Skip(REFUSAL)
    must("ip", "link", "set", "lo", "up")
    for claim, seed, steps in suite.selected(CASES):
        rng = random.Random(seed)
        with suite.case(claim), Site(os.path.join(suite.dir, str(seed)), rng) as site:
            site.begin()
            drill = Drill(site, suite.say)
            for step in rng.sample(steps, len(steps)):
                step(drill)
            drill.finish()
    for claim, seed, nodes, rounds, has_archive in suite.selected(RESTORES):
        with suite.case(claim):
            directory = os.path.join(suite.dir, f"restores{seed}-{has_archive}")
            run_restores(directory, random.Random(seed), suite.say, nodes, rounds, has_archive)
    for claim, seed in suite.selected(ERASURES):
        with suite.case(claim):
            run_erasures(os.path.join(suite.dir, f"erasures{seed}"), random.Random(seed), suite.say)


if __name__ == "__main__":
    REFUSAL = in_namespaces("mount", "net")
    run("drill", body, 3 * len(SEEDS) * SCRIPT_WATCHDOG)
