"""The counts of a test run, and the record of what has passed on a source tree."""
import functools
import hashlib
import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from lib.cache import CACHE

# With another value of one of these, a suite does something else.
VARIABLES = ("LONG", "SERVER", "SEED", "ONLY", "NODE_FLAGS", "FUZZ_SECONDS", "QUORATE_BIN")
COUNTS = pytest.StashKey()  # of an item whose test has passed


@functools.cache
def fingerprint(root):
    """The commit, with a hash of all uncommitted changes and of the variables."""
    def git(*words):
        return subprocess.check_output(["git", "-C", root, *words])

    digest = hashlib.sha256(git("diff", "--binary", "HEAD"))
    for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]:
        digest.update(name + b"\0" + Path(root, os.fsdecode(name)).read_bytes())
    digest.update(json.dumps([os.environ.get(name) for name in VARIABLES]).encode())
    return f"{git('rev-parse', '--short=12', 'HEAD').decode().strip()}-{digest.hexdigest()[:12]}"


def record_of(item):
    """The directory for what an item has passed. None without --resume, and outside a git
    checkout."""
    config = item.config
    if not config.option.resume or not (config.rootpath / ".git").exists():
        return None
    folder = f"{fingerprint(config.rootpath)}-{config.option.tier}"
    digest = hashlib.sha256(f"{item.path}::{item.name}".encode()).hexdigest()[:12]
    name = re.sub(r"\W", "-", item.name)
    return Path(CACHE, "passed", folder, f"{name:.60}-{digest}")


def counts_of(report):
    told = dict(report.user_properties) if report.when == "call" else {}
    return told.get("counts", (report.passed, report.failed, report.skipped))


class PassedEarlier(pytest.Item):
    def runtest(self):
        counts = json.loads((record_of(self) / "counts.json").read_text())
        self.user_properties += [("counts", counts), ("note", "passed earlier")]

    def reportinfo(self):
        return self.path, None, self.name


def resumed(item):
    """The item, or a substitute that reports its recorded counts."""
    record = record_of(item)
    if record and (record / "counts.json").exists():
        return PassedEarlier.from_parent(item.parent, name=item.name)
    return item


def record_result(item, report):
    """An item that skipped everything runs again: the machine may have what it lacked."""
    if report.when == "call" and report.passed and counts_of(report)[0]:
        item.stash[COUNTS] = counts_of(report)
    record = record_of(item)
    if record and report.when == "teardown" and report.passed and COUNTS in item.stash:
        record.mkdir(parents=True, exist_ok=True)
        (record / "counts.new").write_text(json.dumps(item.stash[COUNTS]))
        (record / "counts.new").rename(record / "counts.json")


class Summary:
    """A plugin that prints a line for each finished item, and the sum as the last line."""

    def __init__(self):
        self.total = [0, 0, 0]
        self.has_run = False

    def pytest_sessionstart(self, session):
        self.terminal = session.config.pluginmanager.get_plugin("terminalreporter")
        self.has_run = not session.config.option.collectonly

    def pytest_report_teststatus(self, report):
        return (report.outcome, "", "") if report.when == "call" else None  # no progress letters

    def pytest_runtest_logreport(self, report):
        if report.when != "call" and report.passed:
            return
        counts = counts_of(report)
        note = dict(report.user_properties).get("note", "")
        self.total = [old + new for old, new in zip(self.total, counts, strict=True)]
        self.terminal.write_line(
            f"{'FAILED' if report.failed else 'ok':6} {report.head_line:24} {counts[0]:5} passed"
            f" {counts[1]:3} failed {counts[2]:3} skipped {report.duration:5.0f} s"
            f" {note}".rstrip())
        self.terminal.flush()

    def pytest_sessionfinish(self, exitstatus):
        if exitstatus != pytest.ExitCode.OK:  # also an interruption, or an empty selection
            self.total[1] = max(self.total[1], 1)

    def pytest_unconfigure(self):
        if self.has_run:
            print("{} passed, {} failed, {} skipped".format(*self.total), flush=True)
