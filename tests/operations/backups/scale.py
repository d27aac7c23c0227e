"""How the cost of backup and restore grows. The ratios are recorded as aims."""

import os
import time
from functools import partial

from common import redis, started

from lib.cluster import run_limited
from lib.report import WATCHDOG, aim, expect

SCALE = 10 if os.environ.get("LONG") else 1


def add_data(c, numbers):
    for n in numbers:
        redis(c, "default", *(("SET", f"{n}:{i}", "v" * 2000) for i in range(200)))


def add_objects(c, numbers):
    if 0 in numbers:
        c.make_keyspace("box", "model=bucket", "replicas=1")
    for n in numbers:
        c.must_s3("PUT", f"/box/{n}", bytes(100_000))


def add_keyspaces(c, numbers):
    for n in numbers:
        c.quorate("ks", "create", f"k{n}", "replicas=1")
    for n in numbers:
        redis(c, f"k{n}", ("SET", "k", "v"))


def measure(c, *words):
    """Seconds and peak KB. The peak of wait4 would include this process, from before the exec."""
    began = time.monotonic()
    words = [c.binary, *words, "--accept-risk", "--node", f"127.0.0.1:{c.node(1).admin_port}"]
    done = run_limited(["time", "--format=%M", *words], 5 * SCALE * WATCHDOG)
    expect(not done.returncode, f"{words} has failed: {done.stderr}")
    return time.monotonic() - began, int(done.stderr.split()[-1])


def grow(add, count, directory):
    costs = {"backup": [], "incremental backup": [], "restore": []}
    with started(directory) as c:
        for numbers in range(count), range(count, 10 * count):
            add(c, numbers)
            path = f"{directory}/{numbers.stop}"
            costs["backup"].append(measure(c, "backup", path))
            costs["incremental backup"].append(measure(c, "backup", f"{path}+", "--base", path))
            with started(f"{path}-target") as target:
                costs["restore"].append(measure(target, "restore", f"{path}+"))
    for name, (small, large) in costs.items():
        print(f"    {name}: {small[0]:.2f} to {large[0]:.2f} s, {small[1]} to {large[1]} KB")
        aim(large[0] / small[0], 12, f"{name}, {add.__name__}: tenfold", "times")
        aim(large[1] / max(small[1], 1), 2, f"memory of {name}, {add.__name__}: tenfold", "times")


CASES = [
    (f"ten times the {what} are backed up and restored", partial(grow, add, count * SCALE))
    for what, add, count in (
        ("data", add_data, 10),
        ("objects", add_objects, 20),
        ("keyspaces", add_keyspaces, 8),
    )
]
