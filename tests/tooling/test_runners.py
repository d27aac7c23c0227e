"""Each test runner fails when a failure is planted, and passes without one.
The linters have such tests in tests/tooling/tidy."""
import os
import shutil
import signal
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest
from lib.cluster import ROOT, run_limited
from lib.report import WATCHDOG, wait_until

SUITE = """#!/usr/bin/env python3
import os, sys, threading
sys.path.insert(0, "tests")
from lib.report import Skip, expect, run_cases

def skip(_):
    raise Skip("planted")

def thread(_):
    child = threading.Thread(target=lambda: expect(False, "planted"))
    child.start()
    child.join()

run_cases("planted", [%s])
"""
GOOD = '("it works", lambda _: None)'


class Tree:
    """A project that has the real runners, and only planted tests."""

    def __init__(self, root):
        self.root = root
        self.env = {name: value for name, value in os.environ.items()
                    if not name.startswith(("PYTEST_", "QUORATE_", "TEST_", "LONG"))}
        self.env |= {"BUILD": "build", "XDG_CACHE_HOME": str(root / "cache"), "TMPDIR": str(root)}

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text))
        path.chmod(0o755)

    def copy(self, *names):
        for name in names:
            self.write(name, Path(ROOT, name).read_text())

    def link(self, *names):
        for name in names:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).symlink_to(Path(ROOT, name))

    def run(self, *words, **env):
        """Returns the exit status and the last line."""
        done = run_limited(words, 5 * WATCHDOG, cwd=self.root, env=self.env | env)
        self.output = done.stdout + done.stderr
        return done.returncode, done.stdout.rstrip().rpartition("\n")[2]

    def pytest(self, *words):
        return self.run(sys.executable, "-m", "pytest", *words)


@pytest.fixture
def tree(tmp_path):
    made = Tree(tmp_path)
    made.copy("pytest.ini", "tests/conftest.py")
    made.link("tests/lib", "tools")
    return made


def node_variables():
    return {name: os.environ.get(name, "") for name in ("QUORATE_BIN", "TEST_LANE")}


def counts(passed, failed, skipped=0):
    return int(failed > 0), f"{passed} passed, {failed} failed, {skipped} skipped"


@pytest.mark.parametrize(("cases", "words", "expected"), [
    (GOOD, ["works"], counts(1, 0)),
    (f'{GOOD}, ("it fails", lambda _: expect(False, "planted"))', [], counts(1, 1)),
    (f'{GOOD}, ("a thread fails", thread)', [], counts(1, 1)),
    (GOOD, ["misspelt"], counts(0, 1)),
    (GOOD, ["works", "misspelt"], counts(1, 1)),
    ("", [], counts(0, 1)),
], ids=["control", "exception", "thread", "no case selected", "one word misspelt", "no case"])
def test_a_suite(tree, cases, words, expected):
    tree.write("tests/a/run.py", SUITE % cases)
    assert tree.run("tests/a/run.py", *words) == expected, tree.output


NODE_DIES = """
    import sys
    sys.path.insert(0, "tests")
    from lib.cluster import Cluster
    from lib.report import run_cases

    def test_restart(tmp_path):
        with Cluster(str(tmp_path), 1) as cluster:
            cluster.start().process.send_signal(%d)
            cluster.node(1).wait_dead()
            cluster.start()

    if __name__ == "__main__":
        run_cases("planted", [("a node starts again", test_restart)])
"""


@pytest.mark.parametrize("runner", [[], ["-m", "pytest"]], ids=["script", "pytest"])
@pytest.mark.parametrize(("number", "expected"), [
    (signal.SIGKILL, counts(1, 0)), (signal.SIGABRT, counts(0, 1))], ids=["control", "abort"])
def test_a_crash_that_the_case_does_not_notice(tree, runner, number, expected):
    tree.write("tests/a/test_a.py", NODE_DIES % number)
    outcome = tree.run(sys.executable, *runner, "tests/a/test_a.py", **node_variables())
    assert outcome == expected, tree.output
    assert ("crashed with SIGABRT" in tree.output) == (number == signal.SIGABRT)


def test_pytest_believes_neither_status_nor_counts_alone(tree):
    for name, script in {"good": "echo 3 passed, 0 failed, 1 skipped",
                         "status": "echo 1 passed, 0 failed, 0 skipped; exit 1",
                         "counts": "echo 0 passed, 2 failed, 0 skipped",
                         "empty": "echo 0 passed, 0 failed, 0 skipped",
                         "silent": "true"}.items():
        tree.write(f"tests/{name}/run.sh", f"#!/bin/sh\n{script}\n")
    tree.write("tests/functions/test_a.py", "def test_a():\n    assert False\n")
    assert tree.pytest("-n", "2", "--dist", "loadgroup") == counts(4, 6, 1), tree.output
    assert tree.pytest("--suites", "good") == counts(3, 0, 1), tree.output
    assert tree.pytest("--suites", "good misspelt")[0] == pytest.ExitCode.USAGE_ERROR


@pytest.mark.parametrize(("cited", "expected"), [
    ("it works", counts(1, 0)), ("it was renamed", counts(1, 1)), ("it skips", counts(1, 1, 1))])
def test_ci_needs_the_case_of_each_pattern_to_pass(tree, cited, expected):
    tree.write("tests/a/run.py", SUITE % f'{GOOD}, ("it skips", skip), ("it is long", thread)')
    tree.write("tests/tiers.toml", '[quick.A]\na = ["it works"]\n[ci]\n')
    tree.write("docs/reference/patterns.md", f'| 1 | A | `tests/a/run.py` "{cited}" | |\n')
    assert tree.pytest("--tier", "ci") == expected, tree.output


def test_an_interrupted_run_continues_on_the_same_source_only(tree):
    def started():
        runs = tree.root / "cache/runs"
        return runs.read_text().split() if runs.exists() else []

    tree.write(".gitignore", "*\n!/source\n")
    tree.write("source", "one")
    tree.write("cache/hang", "")
    for name, middle in ("a", ""), ("b", "[ ! -e cache/hang ] || exec tail -f /dev/null"):
        tree.write(f"tests/{name}/run.sh", f"#!/bin/sh\necho {name} >>cache/runs\n{middle}\n"
                                           "echo 1 passed, 0 failed, 0 skipped\n")
    tree.write("tests/a/test_a.py", """
        def test_a():
            with open("cache/runs", "a") as runs:
                print("function", file=runs)
        """)
    for words in ("init", "add source", "-c user.name=a -c user.email=a@b commit -m a"):
        assert tree.run("git", *words.split())[0] == 0, tree.output
    with subprocess.Popen([sys.executable, "-m", "pytest", "--resume"], cwd=tree.root,
                          env=tree.env) as first:
        wait_until(lambda: started() == ["a", "function", "b"], "the second suite starts")
        first.send_signal(signal.SIGKILL)
    (tree.root / "cache/hang").unlink()
    assert tree.pytest("--resume") == counts(3, 0), tree.output
    assert started() == ["a", "function", "b", "b"]
    tree.write("source", "two")
    assert tree.pytest("--resume") == counts(3, 0), tree.output
    assert started() == ["a", "function", "b", "b", "a", "function", "b"]
    tree.write("tests/a/test_teardown.py", """
        def test_teardown(request):
            request.addfinalizer(lambda: 1 / 0)
        """)
    for _ in range(2):
        assert tree.pytest("--resume") == counts(4, 1), tree.output


PROGRAM = """
    #include <pthread.h>
    #include <stdlib.h>
    #include "base/testing/test.h"
    void *volatile shared;
    void *leak(void *x) { for (int i = 0; i < 100; i++) shared = malloc(64); return x; }
    void race(void) { pthread_t t; pthread_create(&t, 0, leak, 0); leak(0); pthread_join(t, 0); }
    TEST(planted, works) { %s; }
    TEST_MAIN(RUN(planted, works))
"""


@pytest.mark.parametrize(("sanitizers", "statement", "expected", "reason"), [
    ("address", "CHECK(1)", counts(1, 0), ""),
    ("", "CHECK(0)", counts(0, 1), "planted__works"),
    ("", "_Exit(3)", counts(0, 1), "FAILED: planted"),
    ("address", "leak(0)", counts(1, 1), "detected memory leaks"),
    ("thread", "race()", counts(1, 1), "data race"),
], ids=["control", "check", "exit", "leak", "race"])
def test_unit_tests(tree, sanitizers, statement, expected, reason):
    tree.copy("tests/unit/run.sh")
    tree.write("planted.c", PROGRAM % statement)
    tree.write("CMakeLists.txt", f"""
        cmake_minimum_required(VERSION 4.4)
        project(planted C)
        enable_testing()
        add_executable(planted planted.c)
        target_include_directories(planted PRIVATE {ROOT}/src)
        target_link_libraries(planted cmocka)
        if(QUORATE_SANITIZE)
            target_compile_options(planted PRIVATE -fsanitize=${{QUORATE_SANITIZE}})
            target_link_options(planted PRIVATE -fsanitize=${{QUORATE_SANITIZE}})
        endif()
        add_test(NAME planted COMMAND planted)
    """)
    if not sanitizers:
        assert tree.run("cmake", "-B", "build", "-G", "Ninja")[0] == 0, tree.output
    assert tree.run("tests/unit/run.sh", *sanitizers.split()) == expected, tree.output
    assert reason in tree.output


def test_fuzzers(tree):
    tree.copy("tests/tooling/fuzz/run.sh")
    for name, statement in ("sound", "return 0"), ("planted", "return at[size]"):
        tree.write(f"src/{name}_fuzz.c", "int LLVMFuzzerTestOneInput(const char *at, unsigned long"
                                         f" size) {{ (void)at; (void)size; {statement}; }}\n")
    tree.write("CMakeLists.txt", """
        cmake_minimum_required(VERSION 4.4)
        project(planted C)
        add_compile_options(-fsanitize=fuzzer,address)
        add_link_options(-fsanitize=fuzzer,address)
        add_executable(sound_fuzz src/sound_fuzz.c)
        add_executable(planted_fuzz src/planted_fuzz.c)
    """)
    assert tree.run("tests/tooling/fuzz/run.sh", FUZZ_SECONDS="1") == counts(1, 1), tree.output
    assert "planted_fuzz: FINDING" in tree.output


@pytest.mark.parametrize("program", ["false", "true"], ids=["fails", "runs no seed"])
def test_the_simulator(tree, program):
    tree.link("tests/sim")
    outcome = tree.run("tests/sim/run.py", "1 to 2: sim --etcd", QUORATE_BIN=shutil.which(program))
    assert outcome == counts(0, 1), tree.output


def test_golden_transcripts(tree):
    tree.copy(*(f"tests/redis/{path.name}" for path in Path(ROOT, "tests/redis").glob("*.py")))
    for name, reply in ("sound", "+PONG"), ("planted", "+PING"):
        tree.write(f"tests/redis/golden/{name}.txt", f"@ proto 2\n> PING\n< {reply}\\r\\n\n")
    outcome = tree.run("tests/redis/run.py", "through the leader", **node_variables())
    assert outcome == counts(1, 1), tree.output


@pytest.mark.skipif(os.geteuid() != 0, reason="the suite needs root")
def test_other_systems(tree):
    tree.copy("tests/release/portable/run.sh")
    tree.write("bin/debootstrap", "#!/bin/sh\nexit 1\n")
    path = f"{tree.root}/bin:{os.environ['PATH']}"
    assert tree.run("tests/release/portable/run.sh", PATH=path) == counts(0, 1), tree.output
