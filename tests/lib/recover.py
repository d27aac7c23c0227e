"""`quorate recover` on the stopped nodes of a cluster."""

import json

from lib.cluster import binary, run_limited
from lib.report import expect


def command(node, verb, *words, status=0, takes=("--value-max", "--wal-segment")):
    """What the verb prints, with those flags of the node that the verb takes."""
    start = node.command()
    flags = [
        word
        for flag in ("--dir", "--master-key-file", *takes)
        if flag in start
        for word in (flag, start[start.index(flag) + 1])
    ]
    done = run_limited([binary(), "recover", verb, *words, *flags], input="")
    expect(done.returncode == status, f"{verb}: {done.returncode} {done.stdout}{done.stderr}")
    return done.stderr if status else done.stdout


def reports(survivors, *flags):
    for node in survivors:
        command(node, "report", f"{node.dir}.report", *flags)
    return [f"{node.dir}.report" for node in survivors]


def recover(survivors, *flags):
    """Kills all nodes, and starts the recovered survivors. Returns the plan."""
    survivors[0].cluster.kill_all()
    files = reports(survivors, *flags) if len(survivors) > 1 else []
    plans = set()
    for node in survivors:
        plans.add(command(node, "apply", *files, *flags, "--accept-loss", "--json"))
        files.reverse()
    expect(len(plans) == 1, f"the survivors have different plans: {plans}")
    for node in survivors:
        node.start()
    return json.loads(plans.pop())


def losses(plan, kind):
    return [loss["text"] for loss in plan["losses"] if loss["kind"] == kind]
