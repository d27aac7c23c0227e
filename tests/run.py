#!/usr/bin/python3
"""Run test suites: those of `make test`, all of them, or the ones named. See tests/README.md.

The last line is the sum, `N passed, N failed, N skipped`. A failed suite is never run again."""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT, LANES, ROOT, binary_path

# The suites of `make test`, longest first. Together they must stay within its budget.
QUICK = [
    "unit", "tidy", "sim", "instructions", "etcd", "redis", "differential", "cost", "upkeep",
    "registers", "released", "transactions", "bank", "chaos/jobs", "chaos/kill9", "history",
    "types", "kafka", "s3", "startup", "members", "reference",
]
# These keep every processor busy, so they run one after another, beside the others.
COMPUTING = ["unit", "tidy", "sim", "instructions", "fuzz", "mutants", "portable"]
# These start early in `make test-all`, or they would be left to run alone at the end.
LONGEST = ["redis-tcl", "kubernetes", "etcd-compat", "package", "ops", "programs", "clients",
           "libraries", "ring", "kafka-exactly-once", "kafka-queues", "s3-storage", "s3-compat"]
# Outside programs with a short time limit of their own. They run last, on an idle machine.
ALONE = ["kafka-self-test"]

COUNTS = re.compile(r"(\d+) passed, (\d+) failed, (\d+) skipped")
FAILURE = re.compile(r"^ *(FAILED|violation|replay)|\[  FAILED  \]|Assertion|ERROR: ")


@dataclass(frozen=True)
class Suite:
    name: str
    command: tuple[str, ...]


@dataclass(frozen=True)
class Result:
    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float
    output: str


def find_suites() -> dict[str, Suite]:
    """Each tests/NAME/run.sh or run.py, and each script of tests/chaos as chaos/NAME."""
    programs = sorted(Path(ROOT).glob("tests/*/run.[sp][hy]"))
    suites = {path.parent.name: Suite(path.parent.name, (str(path),)) for path in programs}
    length = () if os.environ.get("LONG") else ("--short",)
    for script in sorted(Path(ROOT).glob("tests/chaos/*.py")):
        name = f"chaos/{script.stem}"
        suites[name] = Suite(name, (sys.executable, str(script), *length))
    return suites


def select(names: list[str], suites: dict[str, Suite]) -> list[Suite]:
    chosen: list[Suite] = []
    for name in names:
        found = [s for s in suites.values() if name in (s.name, s.name.split("/")[0])]
        if not found:
            sys.exit(f"there is no suite {name}; there are: {' '.join(suites)}")
        chosen += found
    return list(dict.fromkeys(chosen))


def run_suite(suite: Suite, env: dict[str, str]) -> Result:
    """A suite that ends without counts, or with a bad status and no failure, is one failure."""
    started = time.monotonic()
    # A file, not a pipe: a server that outlives the suite must not keep the runner waiting.
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        status = subprocess.call([*DIE_WITH_PARENT, *suite.command], cwd=ROOT, env=env,
                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.seek(0)
        output = log.read()
    counts = COUNTS.fullmatch(output.rstrip().rpartition("\n")[2])
    passed, failed, skipped = map(int, counts.groups()) if counts else (0, 0, 0)
    if not failed and (status or not counts):
        failed = 1
        output += f"FAILED: the suite ended with status {status}, and counted no failure\n"
    return Result(suite.name, passed, failed, skipped, time.monotonic() - started, output)


def run_all(suites: list[Suite], lanes: int, scratch: str) -> list[Result]:
    """Each lane has its own ports (lib/cluster.py): those of a killed node look free to others."""
    computing = deque(suite for suite in suites if suite.name in COMPUTING)
    waiting = deque(suite for suite in suites if suite.name not in COMPUTING + ALONE)
    results: list[Result] = []
    lock = threading.Lock()

    def work(lane: int, queue: deque[Suite]) -> None:
        env = os.environ | {"TEST_LANE": str(lane), "TMPDIR": scratch, "QUORATE_BIN": binary_path()}
        while True:
            with lock:
                if not queue:
                    return
                suite = queue.popleft()
            result = run_suite(suite, env)
            with lock:
                results.append(result)
                print(f"=== {suite.name}\n{result.output}", end="", flush=True)

    with ThreadPoolExecutor(lanes + 1) as pool:
        queues = [computing] + [waiting] * lanes
        for worker in [pool.submit(work, lane, queue) for lane, queue in enumerate(queues)]:
            worker.result()
    work(0, deque(suite for suite in suites if suite.name in ALONE))
    return results


def failure_lines(result: Result) -> list[str]:
    """Each line that reports a failure and the two after it; else the end of the output."""
    lines = result.output.splitlines()
    starts = [at for at, line in enumerate(lines) if FAILURE.search(line)]
    wanted = sorted({at + after for at in starts for after in range(3) if at + after < len(lines)})
    shown = [lines[at] for at in wanted[:40]] or lines[-20:]
    return [f"{result.name}: {line:.400}" for line in shown]


def report(results: list[Result], seconds: float) -> int:
    print("=== summary")
    for r in sorted(results, key=lambda r: r.name):
        print(f"{r.name:18} {r.passed:5} passed {r.failed:4} failed {r.skipped:4} skipped"
              f" {r.seconds:5.0f} s")
    failures = [line for r in results if r.failed for line in failure_lines(r)]
    if failures:
        print("=== what failed", *failures, sep="\n")
    print(f"=== {seconds:.0f} s")
    print(f"{sum(r.passed for r in results)} passed, {sum(r.failed for r in results)} failed, "
          f"{sum(r.skipped for r in results)} skipped")
    return 1 if failures else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SUITE", help="like unit, chaos or chaos/kill9")
    parser.add_argument("--all", action="store_true", help="every suite, the named ones first")
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="run each suite N times")
    parser.add_argument("--busy", type=int, default=0, metavar="N", help="beside N busy processes")
    parser.add_argument("--lanes", type=int, default=3, choices=range(1, LANES),
                        help="how many suites with real processes run at a time (3)")
    args = parser.parse_args()

    suites = find_suites()
    names = [*args.names, *LONGEST, *COMPUTING, *suites] if args.all else args.names or QUICK
    chosen = select(names, suites) * args.repeat
    started = time.monotonic()
    spin = [*DIE_WITH_PARENT, "sh", "-c", "while :; do :; done"]
    busy = [subprocess.Popen(spin) for _ in range(args.busy)]
    scratch = tempfile.mkdtemp(prefix="quorate-tests-")
    try:
        results = run_all(chosen, args.lanes, scratch)
    finally:
        for process in busy:
            process.kill()
            process.wait()
    if any(result.failed for result in results):
        print(f"=== logs and data of the failed suites are in {scratch}")
    else:
        subprocess.run(["rm", "-rf", scratch], check=False)
    return report(results, time.monotonic() - started)


if __name__ == "__main__":
    sys.exit(main())
