"""A suite's script as one item of pytest. The script runs as a child process, because suites
install signal handlers, enter namespaces, and have modules of the same names."""
import contextlib
import fcntl
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from lib import results
from lib.cluster import DIE_WITH_PARENT, binary_path

# These keep every processor busy, so they run one after another, beside the others.
COMPUTING = ["unit", "sim", "tooling/instructions", "tooling/tidy", "tooling/fuzz",
             "tooling/mutants", "tooling/sanitizers/address", "tooling/sanitizers/thread",
             "tooling/sanitizers/nodes", "release/portable"]
# These start early, or they would be left to run alone at the end.
LONGEST = ["tooling/mutants/processes", "redis/tcl", "etcd/kubernetes", "etcd/compat",
           "release/package", "operations/ops", "operations/backups", "operations/drill",
           "derived/recomputation",
           "redis/programs", "redis/clients", "redis/libraries", "engines/ring",
           "kafka/compat", "kafka/exactly-once", "kafka/queues", "s3/storage", "s3/compat"]
# Whole, these run last, on an idle machine: their programs or nodes have short time limits.
ALONE = ["kafka/self-test", "kafka/scale", "etcd/tenants", "crossing/iterations",
         "operations/chaos-command"]

COUNTS = re.compile(r"(\d+) passed, (\d+) failed, (\d+) skipped")
SHOWN_LINES = 120


class ScriptFailed(Exception):
    pass


def start_order(item):
    suite = getattr(item, "suite", "")
    first = COMPUTING + LONGEST
    return getattr(item, "is_alone", False), first.index(suite) if suite in first else len(first)


class ScriptFile(pytest.File):
    def __init__(self, *, planned, **more):
        super().__init__(**more)
        self.suite, self.selection = planned

    def collect(self):
        for number in range(self.config.option.repeat):
            name = f"{self.suite}-{number + 1}" if number else self.suite
            yield Script.from_parent(self, name=name)


class Script(pytest.Item):
    def __init__(self, **more):
        super().__init__(**more)
        self.suite, self.selection = self.parent.suite, self.parent.selection
        self.is_alone = self.suite in ALONE and self.selection.is_whole
        self.build = Path(binary_path()).parent
        self.add_marker(pytest.mark.timeout(0))  # lib/report.py has the watchdogs of scripts
        if self.suite in COMPUTING:
            self.add_marker(pytest.mark.xdist_group("computing"))

    def runtest(self):
        log = self.build / "test-logs" / f"{self.name.replace('/', '-')}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        scratch = tempfile.mkdtemp(prefix="quorate-tests-")
        with self.turn():
            status, seconds = self.run_script(log, scratch)
        lines = log.read_text(errors="replace").splitlines()
        counts, problems = self.judge(status, lines)
        self.user_properties += [("counts", counts), ("note", f"{seconds:4.0f} s of processors")]
        if counts[1]:
            shown = [f"{line:.400}" for line in lines if not line.startswith("ok: ")]
            start = next((at for at, line in enumerate(shown) if "FAILED" in line), -SHOWN_LINES)
            raise ScriptFailed("\n".join([*shown[start:][:SHOWN_LINES], *problems,
                                          f"The output is in {log}, the data in {scratch}."]))
        shutil.rmtree(scratch, ignore_errors=True)

    @contextlib.contextmanager
    def turn(self):
        with open(self.build / "test-logs/lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX if self.is_alone else fcntl.LOCK_SH)
            yield

    def run_script(self, log, scratch):
        """Returns the exit status and the processor time."""
        command = [self.path]
        if self.path.stem != "run":
            command = [sys.executable, self.path, *([] if os.environ.get("LONG") else ["--short"])]
        cases = [] if self.selection.is_whole else self.selection.cases
        env = os.environ | {"TMPDIR": scratch, "TEST_CASES": "\n".join(cases),
                            "TEST_RECORD": str(results.record_of(self) or "")}
        # A file, not a pipe: a server that outlives the suite must not keep the runner waiting.
        with log.open("w") as output:
            child = subprocess.Popen([*DIE_WITH_PARENT, *command], cwd=self.config.rootpath,
                                     env=env, stdin=subprocess.DEVNULL, stdout=output,
                                     stderr=output)
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        return child.returncode, usage.ru_utime + usage.ru_stime

    def judge(self, status, lines):
        """Returns (passed, failed, skipped), and the failures that the script did not count."""
        found = COUNTS.fullmatch(lines[-1]) if lines else None
        passed, failed, skipped = map(int, found.groups()) if found else (0, 0, 0)
        problems = []
        if not failed and (status or not passed + skipped):
            problems.append(f"FAILED: the suite ended with status {status} and {passed} passed")
        elif not failed and self.config.option.tier == "ci":  # where a skipped case is no evidence
            claims = [line for line in lines if line.startswith("ok: ")]
            problems += [f"FAILED: no case passed that says: {case}"
                         for case in self.selection.cases
                         if not any(case in claim for claim in claims)]
            if not passed and not problems:
                problems.append("FAILED: every case was skipped")
        return (passed, failed + len(problems), skipped), problems

    def repr_failure(self, excinfo):
        if excinfo.errisinstance(ScriptFailed):
            return str(excinfo.value)
        return super().repr_failure(excinfo)

    def reportinfo(self):
        return self.path, None, self.name
