#!/usr/bin/env python3
"""Every setting has a test that shows its effect. The settings are read from a running node.

    tests/operations/settings/run.py [SETTING...]      a flag without its dashes"""
import contextlib
import json
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import of_cluster  # noqa: F401 (each of these registers its tests)
import of_etcd  # noqa: F401
import of_kafka  # noqa: F401
import of_keyspace  # noqa: F401
import of_node  # noqa: F401
import of_ports  # noqa: F401
from effects import EFFECTS, Rig
from existing import EXISTING
from lib.cluster import Cluster
from lib.report import Failed, Suite, expect, run, wait_until


def keyspace_settings(cluster: Cluster) -> list[str]:
    """`ks show` omits those that do not apply, but the error for an unknown name lists all."""
    def listed() -> str:
        try:
            cluster.quorate("ks", "set", "default", "no-such-setting=1")
        except Failed as refused:
            return str(refused).partition("there are: ")[2].strip()
        raise Failed("an unknown keyspace setting is accepted")

    return wait_until(listed, "the node lists the keyspace settings", every=0.1).split(", ")


def read_settings(cluster: Cluster) -> list[str]:
    of_keyspaces = keyspace_settings(cluster)
    flags = json.loads(cluster.quorate("config", "show", "--json"))["settings"]
    return [*json.loads(cluster.quorate("settings", "--json"))["settings"], *of_keyspaces,
            *(f"--{flag['name']}" for flag in flags)]


def check_coverage(suite: Suite, rig: Rig) -> None:
    with suite.case("each setting has a test, and each test names a setting"):
        settings = read_settings(rig.plain.cluster)
        here = {name for effect in EFFECTS for name in effect.settings}
        elsewhere = {name for test in EXISTING for name in test.settings.split()}
        suite.say(f"{len(settings)} settings: {len(here)} tested here, {len(elsewhere)} elsewhere")
        expect(len(set(settings)) == len(settings), "two tables have a setting of the same name")
        missing, unknown = set(settings) - here - elsewhere, (here | elsewhere) - set(settings)
        expect(not missing and not unknown,
               f"without a test: {sorted(missing)}; not settings: {sorted(unknown)}")
    with suite.case("each test that existing.py names exists and mentions its settings"):
        problems = [problem for test in EXISTING for problem in test.problems()]
        expect(not problems, "\n    ".join(problems))


def body(suite: Suite) -> None:
    wanted = set(sys.argv[1:])
    chosen = [effect for effect in EFFECTS
              if not wanted or wanted & {name.removeprefix("--") for name in effect.settings}]
    with contextlib.ExitStack() as shared:
        rig = Rig(suite.dir, shared)
        check_coverage(suite, rig)
        expect(chosen, f"no test here is about {sorted(wanted)}")
        for effect in chosen:
            with suite.case(effect.claim), rig.of_case:
                effect.test(rig)


if __name__ == "__main__":
    run("settings", body)
