#!/usr/bin/env python3
"""Build with all mutants, and check that each is caught as its row of known.txt says.
Each catch has a control: the same run without the mutant, which must pass."""
import argparse
import collections
import fcntl
import functools
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build-mutants"
KNOWN = "tests/tooling/mutants/known.txt"
# The table of each other protocol core has its own mutants_test.c, which `make mutants` runs.
TABLES = ["src/verify/sim/mutants.def", "src/verify/sim/mutants/*.def",
          "src/model/coordinator/mutants.def"]
RECORD = os.environ.get("TEST_RECORD")  # of `make test-all`: has a file for each caught mutant
SEEDS = range(1, 21)
TEST_SECONDS_MAX = 400  # of processor time
CONTROL_LOCKS: dict[object, threading.Lock] = collections.defaultdict(threading.Lock)


class NotCaughtError(Exception):
    pass


def read_mutants() -> list[str]:
    texts = [path.read_text() for table in TABLES for path in ROOT.glob(table)]
    return re.findall(r"^MUTANT_ROW\(\s*(\w+)", "\n".join(texts), re.MULTILINE)


def read_rows() -> dict[str, str]:
    """Returns the rest of each row by its mutant. Exits unless each mutant has exactly one row."""
    lines = (ROOT / KNOWN).read_text().splitlines()
    rows = [line.partition(" ")[::2] for line in lines if line and not line.startswith("#")]
    named = collections.Counter(name for name, _ in rows)
    mutants = collections.Counter(read_mutants())
    problems = [f"{name} has no row" for name in mutants - named]
    problems += [f"{name} has two rows" if name in mutants else f"{name} is no mutant"
                 for name in named - mutants]
    problems += [f"{name} names no checker" for name, row in rows
                 if kind_of(row) == "scenario" and not row.partition(" => ")[2].strip()]
    if problems:
        sys.exit("\n".join(f"{KNOWN}: {problem}" for problem in problems))
    return dict(rows)


def kind_of(row: str) -> str:
    if row.startswith("--"):
        return "scenario"
    return "unit" if re.fullmatch(r"\w+_test", row) else "suite"


@functools.cache
def run_once(run: Callable[..., Any], *arguments: str | int) -> Any:
    return run(*arguments)


def control(run: Callable[..., Any], *arguments: str | int) -> Any:
    """Runs without a mutant. All rows with the same arguments share one run."""
    with CONTROL_LOCKS[run, arguments]:
        return run_once(run, *arguments)


def simulate(options: str, seed: int, mutant: str = "") -> list[str]:
    """Returns the violations."""
    command = [f"{BUILD}/quorate", "sim", *options.split(), "--seeds", str(seed), "--jobs", "1"]
    done = subprocess.run(command + (["--mutant", mutant] if mutant else []), cwd=ROOT,
                          capture_output=True, text=True, errors="replace", check=False)
    violations = re.findall(r"^violation: (.*)", done.stdout, re.MULTILINE)
    if done.returncode != bool(violations) or f"seed {seed} trace-hash" not in done.stdout:
        raise NotCaughtError(f"the simulator did not run seed {seed}: {done.stderr.strip()}")
    return violations


def check_control(options: str, seed: int) -> None:
    if violations := control(simulate, options, seed):
        raise NotCaughtError(f"the control fails at seed {seed}: {violations[0]}")


def check_scenario(mutant: str, row: str, measures_rate: bool) -> str:
    options, _, checker = row.partition(" => ")
    catches, other = [], ""
    for seed in SEEDS:
        violations = simulate(options, seed, mutant)
        if any(re.search(checker, violation) for violation in violations):
            catches.append(seed)
        elif violations:
            check_control(options, seed)
            other = other or f"another checker reports at seed {seed}: {violations[0]}"
        if catches and not measures_rate:
            break
    if not catches:
        raise NotCaughtError(other or f"missed by {len(SEEDS)} seeds")
    check_control(options, catches[0])
    if not measures_rate:
        return f"seed {catches[0]}"
    rate = f"{len(catches)} of {len(SEEDS)} seeds"
    if 2 * len(catches) < len(SEEDS):
        raise NotCaughtError(f"only {rate}")
    return rate


def run_unit_test(name: str, seconds_max: int, mutant: str = "") -> tuple[int | None, float]:
    """Returns the exit status, or None if the test hangs, and the processor seconds."""
    # Without the abort, each case after the first failure may wait for its watchdog.
    mutated = {"QUORATE_MUTANT": mutant, "CMOCKA_TEST_ABORT": "1"} if mutant else {}
    command = ["prlimit", f"--cpu={seconds_max}:{seconds_max + 1}", "--core=0",
               "timeout", str(5 * TEST_SECONDS_MAX), f"{BUILD}/{name}"]
    child = subprocess.Popen(command, env=os.environ | mutated, cwd=ROOT,
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    hangs = child.returncode in (124, -signal.SIGXCPU, 128 + signal.SIGXCPU)
    return None if hangs else child.returncode, usage.ru_utime + usage.ru_stime


def check_unit_test(mutant: str, name: str) -> str:
    status, seconds = control(run_unit_test, name, TEST_SECONDS_MAX)
    if status != 0:
        raise NotCaughtError(f"the control fails: {name}")
    if run_unit_test(name, int(10 + 4 * seconds), mutant)[0] in (0, None):
        raise NotCaughtError(f"missed by {name}")
    return name


def run_suite(row: str, mutant: str = "") -> subprocess.CompletedProcess[str]:
    suite, *words = row.split()
    mutated = {"QUORATE_MUTANT": mutant} if mutant else {}
    with tempfile.TemporaryDirectory() as scratch:
        env = os.environ | {"QUORATE_BIN": str(BUILD / "quorate"), "TMPDIR": scratch} | mutated
        return subprocess.run([ROOT / "tests" / suite / "run.py", *words], env=env, cwd=ROOT,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace", check=False)


def check_suite(mutant: str, row: str) -> str:
    if (done := control(run_suite, row)).returncode != 0:
        raise NotCaughtError(f"the control fails: {row}\n{done.stdout}")
    if run_suite(row, mutant).returncode != 1:
        raise NotCaughtError(f"missed by {row}")
    return row


def check(mutant: str, row: str, measures_rate: bool) -> tuple[bool, str]:
    record = Path(RECORD, mutant) if RECORD else None
    if record and record.exists():
        return True, f"{mutant}: caught earlier"
    began = time.monotonic()
    try:
        if kind_of(row) == "scenario":
            catcher = check_scenario(mutant, row, measures_rate)
        else:
            catcher = (check_unit_test if kind_of(row) == "unit" else check_suite)(mutant, row)
    except (NotCaughtError, OSError) as problem:
        return False, f"FAILED: {mutant}: {problem}"
    if record:
        record.parent.mkdir(parents=True, exist_ok=True)
        record.touch()
    return True, f"{mutant}: caught by {catcher} ({time.monotonic() - began:.1f} s)"


def build(targets: set[str], jobs: int) -> None:
    """Two suites share the build. Configuring it again could relink a program that is in use."""
    BUILD.mkdir(exist_ok=True)
    lock = os.open(BUILD, os.O_RDONLY)  # the same as build_target of tests/lib/cluster.py
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (BUILD / "build.ninja").exists():
            subprocess.run(["cmake", "-S", ROOT, "-B", BUILD, "-G", "Ninja",
                            "-DQUORATE_MUTANTS=ON"], check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["ninja", "--quiet", "-C", BUILD, f"-j{jobs}", *targets], check=True)
    finally:
        os.close(lock)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="only these mutants")
    parser.add_argument("--rate", action="store_true",
                        help="run only scenarios, each with all 20 seeds; half must catch")
    parser.add_argument("--kinds", default="scenario,unit,suite", help="only these kinds of row")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args()

    rows = read_rows()
    if unknown := set(options.names) - set(rows):
        sys.exit(f"no such mutant: {' '.join(sorted(unknown))}")
    kinds = ["scenario"] if options.rate else options.kinds.split(",")
    rows = {name: rows[name] for name in options.names or rows if kind_of(rows[name]) in kinds}
    if not rows:
        sys.exit(f"none of these mutants has a {' or a '.join(kinds)}")
    build({"quorate", *(row for row in rows.values() if kind_of(row) == "unit")}, options.jobs)

    failed = 0
    # Suites share their ports and mostly wait, so they run one at a time, beside the others.
    with ThreadPoolExecutor(options.jobs) as computing, ThreadPoolExecutor(1) as suites:
        checks = [(suites if kind_of(row) == "suite" else computing)
                  .submit(check, name, row, options.rate) for name, row in rows.items()]
        for done in as_completed(checks):
            is_caught, line = done.result()
            failed += not is_caught
            print(line, flush=True)
    print(f"{len(rows) - failed} passed, {failed} failed, 0 skipped")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
