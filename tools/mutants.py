#!/usr/bin/env python3
"""Prove the checkers: build with every known mistake compiled in, switch each on in turn, and see that some
seed of `quorate sim` finds it. One row per mutant of src/verify/sim/mutants.def, src/verify/sim/mutants/ and src/model/coordinator/mutants.def.

Rows below the lines that say so are run with --cluster, --memory, --eventual, --upgrade, --transactions, --past, --reactors 3, --swarm, --etcd, --kafka, --s3 or --links. All rows get the same first seeds, then those not yet caught get more. Rows that --seeds-first seeds did not catch
are given to the unit tests of the part they are in; what those catch is told apart. The rest get seeds up to the
budget. No unit test is sought for rows of --swarm. With --known each row is first tried with the unit test, the suite or the seed that tests/mutants/known.txt
names for it, then with the quick unit tests, and only then hunted; --record rewrites that file. A row is told when it is decided: its kind, the seed, the
seeds and seconds it took, and what found it. The last line is `N caught, N missed`; exit 1 if a safety mutant
is missed."""
import argparse
import concurrent.futures
import functools
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile
import threading
import time

import layers

ROOT = pathlib.Path(__file__).resolve().parent.parent
FOLDERS = layers.read_declared()
ROW = re.compile(r'^MUTANT_ROW\(\s*(\w+)\s*,\s*(SAFETY|LIVENESS)\s*,\s*"(.*)"\s*\)')
ROUNDS = [2, 4, 10, 20, 40, 80, 160, 320]  # seeds; then 500 at a time up to the budget
KNOWN = ROOT / "tests/mutants/known.txt"
TEST_SECONDS_MAX = 400
QUICK_SECONDS = 1  # of processor time, without a mutant
MODES = ("--cluster", "--memory", "--eventual", "--upgrade", "--transactions", "--past", "--reactors 3", "--swarm", "--etcd", "--kafka", "--s3", "--links")  # "with MODE" in a line: the rows below it
SUITE_PORTS = threading.Lock()  # suites with real processes use the same ones
PIECE = 10  # seeds of one process of the simulator: what may run in vain on one core when another finds it


class Row:
    def __init__(self, name, kind, options):
        self.name, self.kind, self.options = name, kind, options
        self.seed = self.reason = None
        self.seeds, self.seconds = 0, 0.0
        self.test = None
        self.hints = []  # more options of the simulator, from KNOWN


def rows():
    found = []
    more = [*sorted((ROOT / "src/verify/sim/mutants").glob("*.def")), ROOT / "src/model/coordinator/mutants.def"]
    for path in [ROOT / "src/verify/sim/mutants.def", *more]:
        options = []
        for line in path.read_text().splitlines():
            match = ROW.match(line)
            for option in MODES:
                options = option.split() if f"with {option}" in line else options
            if match:
                found.append(Row(match[1], match[2], options))
            elif line.startswith("MUTANT_ROW"):
                sys.exit(f"{path.name}: cannot read: {line}")
    return found


def folder_of(source):
    """As CMakeLists.txt calls the tests of a source's folder."""
    return layers.library_of(layers.folder_of(str(source.relative_to(ROOT / "src")), FOLDERS))


@functools.cache
def source_texts():
    return {source: source.read_text() for source in (ROOT / "src").rglob("*.[ch]") if not source.name.endswith("_test.c")}


def folders_with(text):
    """Whose sources have it; tests are none."""
    return sorted({folder_of(source) for source, content in source_texts().items() if text in content})


def build(directory, jobs):
    subprocess.run(["cmake", "-S", str(ROOT), "-B", str(directory), "-G", "Ninja", "-DQUORATE_MUTANTS=ON"],
                   check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["ninja", "-C", str(directory), f"-j{jobs}", "quorate"], check=True, stdout=subprocess.DEVNULL)
    return directory / "quorate"


def build_tests(directory, jobs, table):
    """Of the folders that have these rows"""
    tests = {f"{folder}_tests" for row in table for folder in folders_with(f"MUTANT({row.name})")}
    subprocess.run(["ninja", "-C", str(directory), f"-j{jobs}", *sorted(tests)], check=True, stdout=subprocess.DEVNULL)


def run_piece(binary, row, first, last, options):
    """(row, first seed with a violation or None, what it was, seeds run, processor seconds)"""
    if row.seed:
        return row, None, None, 0, 0.0
    command = [str(binary), "sim", "--seeds", f"{first}-{last}", *(["--until", options.until] if options.until else []), "--jobs", "1",
               "--fail-fast", "--mutant", row.name, *row.options, *row.hints]
    started = time.monotonic()
    done = subprocess.run(command, capture_output=True, text=True, errors="replace")
    seconds = time.monotonic() - started
    if done.returncode not in (0, 1):
        raise RuntimeError(f"{' '.join(command)}\n{done.stderr}")
    reason, seeds = None, 0
    for line in done.stdout.splitlines():
        if line.startswith("violation: ") and reason is None:
            reason = line[len("violation: "):]
        seed = re.match(r"seed (\d+) ", line)
        seeds += seed is not None
        if seed and reason is not None:
            return row, int(seed[1]), reason, seeds, seconds
    return row, None, None, seeds, seconds


def run_test(test, environment, seconds=TEST_SECONDS_MAX):
    """(did it pass, its processor seconds). None: it does not end within `seconds` of those, which proves nothing."""
    limited = ["prlimit", f"--cpu={seconds}:{seconds + 1}", "--core=0", "timeout", str(5 * TEST_SECONDS_MAX), str(test)]
    child = subprocess.Popen(limited, env={**os.environ, **environment}, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    hangs = child.returncode in (124, -signal.SIGXCPU, 128 + signal.SIGXCPU)
    return None if hangs else child.returncode == 0, usage.ru_utime + usage.ru_stime


@functools.cache
def cost_of(test, seconds_max):
    """Its processor seconds without a mutant; None: it does not pass within `seconds_max` of them."""
    passed, seconds = run_test(test, {}, seconds_max)
    return seconds if passed else None


def catches(test, row, seconds_max=TEST_SECONDS_MAX):
    cost = cost_of(test, seconds_max)
    mutated = {"QUORATE_MUTANT": row.name, "CMOCKA_TEST_ABORT": "1"}  # or each further case may wait for its watchdog
    return cost is not None and run_test(test, mutated, int(10 + 4 * cost))[0] is False


def suite_catches(suite, arguments, binary, row):
    """The suite passes with this build of the server, and fails with the mutant."""
    def status(**mutant):
        with SUITE_PORTS, tempfile.TemporaryDirectory() as scratch:
            environment = {**os.environ, "QUORATE_BIN": str(binary), "TMPDIR": scratch, **mutant}
            return subprocess.run([suite, *arguments], env=environment, capture_output=True).returncode

    return status() == 0 and status(QUORATE_MUTANT=row.name) == 1


def run_tests(directory, row, seconds_max):
    """(row, the cheapest test that passes without the mutant and fails with it, or None)"""
    tests = [test for folder in folders_with(f"MUTANT({row.name})") for test in directory.glob(f"{folder}_*_test")]
    tests.sort(key=lambda test: cost_of(test, seconds_max) or 0)
    return row, next((test.name for test in tests if catches(test, row, seconds_max)), None)


def ask_tests(pool, directory, table, jobs, seconds_max=TEST_SECONDS_MAX):
    table = [row for row in table if "--swarm" not in row.options]
    if table:
        build_tests(directory, jobs, table)
    for done in concurrent.futures.as_completed([pool.submit(run_tests, directory, row, seconds_max) for row in table]):
        row, row.test = done.result()
        if row.test:
            tell(row, f"the unit test {row.test}")


def uncaught(table):
    return [row for row in table if not row.seed and not row.test]


def read_known():
    """By mutant: the name of a unit test; a suite and its arguments; or a seed and the options of the simulator that make its mistake likely."""
    lines = KNOWN.read_text().splitlines() if KNOWN.exists() else []
    return {words[0]: words[1:] for words in map(str.split, lines) if words[0] != "#"}


def record_known(table):
    known = read_known() | {row.name: row.test.split() if row.test else [str(row.seed), *row.hints] for row in table if row.test or row.seed}
    lines = [" ".join([row.name, *known[row.name]]) + "\n" for row in rows() if row.name in known]
    KNOWN.write_text("# The unit test, the suite or the seed that last caught each mutant. Written by tools/mutants.py --record.\n"
                     "# Options after a seed, like --faults lost-log, are added by hand. They are kept when the seed changes.\n" + "".join(lines))


def try_known(pool, binary, table, options):
    known = read_known()
    tests = {known[row.name][0] for row in table if row.name in known}
    targets = subprocess.check_output(["ninja", "-C", str(binary.parent), "-t", "targets", "all"], text=True)
    tests &= set(re.findall(r"^(\w+):", targets, re.M))  # one may have been renamed
    subprocess.run(["ninja", "-C", str(binary.parent), f"-j{options.jobs}", "quorate", *sorted(tests)], check=True, stdout=subprocess.DEVNULL)

    def try_row(row):
        catcher, *row.hints = known.get(row.name, [""])
        if catcher.isdigit():
            _, row.seed, row.reason, row.seeds, row.seconds = run_piece(binary, row, catcher, catcher, options)
        elif catcher and (suite := ROOT / "tests" / catcher / "run.py").exists():
            arguments, row.hints = row.hints, []
            if suite_catches(suite, arguments, binary, row):
                row.test, row.reason = " ".join([catcher, *arguments]), f"the suite {catcher}"
        elif catcher in tests and catches(binary.parent / catcher, row):
            row.test, row.reason = catcher, f"the unit test {catcher}"
        return row

    for row in pool.map(try_row, table):
        if row.reason:
            tell(row, row.reason)
    ask_tests(pool, binary.parent, [row for row in uncaught(table) if not row.hints], options.jobs, QUICK_SECONDS)


def tell(row, text):
    found = row.seed or ("by test" if row.test else "MISSED")
    print(f"{row.name} | {row.kind} | {found} | {row.seeds} | {row.seconds:.1f} | {text[:160]}", flush=True)


def hunt(pool, binary, table, options):
    first, sizes, started, tested = 1, list(ROUNDS), time.monotonic(), False
    while first <= options.seeds and uncaught(table):
        if first > options.seeds_first and not tested:
            ask_tests(pool, binary.parent, uncaught(table), options.jobs)
            tested = True
        last = min(first + (sizes.pop(0) if sizes else 500) - 1, options.seeds)
        pieces = [(row, at, min(at + PIECE - 1, last))
                  for at in range(first, last + 1, PIECE) for row in uncaught(table)]
        work = [pool.submit(run_piece, binary, *piece, options) for piece in pieces]
        for done in concurrent.futures.as_completed(work):
            row, seed, reason, seeds, seconds = done.result()
            row.seeds += seeds
            row.seconds += seconds
            if seed and not row.seed:
                row.seed, row.reason = seed, reason
                tell(row, reason)
        caught = sum(row.seed is not None or row.test is not None for row in table)
        print(f"-- seeds {first}-{last}: {caught} of {len(table)} caught after {time.monotonic() - started:.0f} s",
              flush=True)
        first = last + 1
    if not tested:
        ask_tests(pool, binary.parent, uncaught(table), options.jobs)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="only these mutants")
    parser.add_argument("--cluster", action="store_true", help="only those that are run with --cluster")
    parser.add_argument("--known", action="store_true", help="first try what caught each mutant last time")
    parser.add_argument("--record", action="store_true", help="write down what caught each mutant")
    parser.add_argument("--seeds", type=int, default=2000, help="budget per mutant (2000)")
    parser.add_argument("--seeds-first", type=int, default=36, help="seeds before the unit tests are asked (36)")
    parser.add_argument("--until", help="simulated time per seed (the simulator's default)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 2)
    parser.add_argument("--build-dir", type=pathlib.Path, default=ROOT / "build-mutants")
    options = parser.parse_args()

    table = [row for row in rows() if not options.names or row.name in options.names]
    if options.cluster:
        table = [row for row in table if row.options]
    unknown = set(options.names) - {row.name for row in rows()}
    if unknown:
        sys.exit(f"no such mutant: {' '.join(sorted(unknown))}")
    binary = build(options.build_dir, options.jobs)

    started = time.monotonic()
    print("mutant | kind | caught at seed | seeds run | seconds | by")
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        if options.known:
            try_known(pool, binary, table, options)
        hunt(pool, binary, table, options)
    if options.record:
        record_known(table)
    missed = uncaught(table)
    for row in missed:
        tell(row, f"not within {options.seeds} seeds")
    processor = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"{time.monotonic() - started:.0f} s, {processor.ru_utime + processor.ru_stime:.0f} s of processors, "
          f"up to {options.seeds} seeds for each")
    tests = [row.name for row in table if row.test]
    if tests:
        print(f"not by the simulator but by tests: {' '.join(tests)}")
    print(f"{len(table) - len(missed)} caught, {len(missed)} missed")
    sys.exit(1 if any(row.kind == "SAFETY" for row in missed) else 0)


if __name__ == "__main__":
    main()
