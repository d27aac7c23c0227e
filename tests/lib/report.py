"""Cases of one script, counted; the last line is `N passed, N failed, N skipped`.

    def body(suite):
        with suite.case("a write without quorum answers NOQUORUM"):
            ...                 # an exception fails the case, Skip skips it with its reason
    run("quorum", body)

A script that asks `suite.wants(claim)` runs only the cases whose claims contain a word of the command line, or a line of TEST_CASES.
A script fails if a word selects no case, if no case runs, if a thread ends with an exception, or if a node crashes.
"""
import contextlib
import json
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback

from lib import crashes

LOG_LINES = 25

# Seconds after which a single wait counts as a hang. No test depends on the speed of the machine, so this is far above what any wait needs.
WATCHDOG = 120
SCRIPT_WATCHDOG = 3600

# bench/aims.py sets this to a file that collects the figures which tests measure.
AIMS_FILE = os.environ.get("QUORATE_AIMS")


class Skip(Exception):
    """The machine cannot show this; the text says why."""


class Failed(Exception):
    """A claim that did not hold."""


class TimeLimit(BaseException):
    """The script's own time is over. Not an Exception, so that no case swallows it."""


def expect(claim, text):
    if not claim:
        raise Failed(text)


def expect_no_crash():
    reports = crashes.take_reports()
    expect(not reports, "\n".join(reports))


def aim(measured, limit, what, unit="s"):
    """Record a figure that should be at most `limit` on a quiet machine. A test never fails on it: `make bench` reports it."""
    if AIMS_FILE:
        with open(AIMS_FILE, "a", encoding="utf-8") as file:
            print(json.dumps({"what": what() if callable(what) else what, "measured": measured, "limit": limit, "unit": unit}), file=file)


def wait_until(condition, what, every=0.02, watchdog=WATCHDOG, aim_seconds=None):
    """Poll until condition() is true, and return its value. `what` is a text or a function that returns one."""
    began = time.monotonic()
    while True:
        value = condition()
        took = time.monotonic() - began
        if value:
            if aim_seconds is not None:
                aim(took, aim_seconds, what)
            return value
        if took >= watchdog:
            raise Failed(f"not within {watchdog:g} s: {what() if callable(what) else what}")
        time.sleep(every)


class Suite:
    def __init__(self, name, watchdog=SCRIPT_WATCHDOG):
        self.name = name
        self.passed = self.failed = self.skipped = 0
        self.dir = tempfile.mkdtemp(prefix=f"quorate-{name}-")
        self.keep = False
        self.words = os.environ.get("TEST_CASES", "").splitlines()
        self.claims = []  # of the cases that have begun
        self.thread_errors = []
        threading.excepthook = self._thread_failed
        signal.signal(signal.SIGALRM, self._out_of_time)
        signal.signal(signal.SIGTERM, self._stopped)
        # A shell starts background jobs with SIGINT ignored, and children would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.setitimer(signal.ITIMER_REAL, watchdog)
        self.watchdog = watchdog

    def _out_of_time(self, *_):
        raise TimeLimit(f"no case has begun for {self.watchdog} s")

    def _stopped(self, *_):
        raise TimeLimit("asked to stop")

    def _thread_failed(self, failure):
        if failure.exc_type is not SystemExit:
            self.thread_errors.append("".join(traceback.format_exception(failure.exc_value)))

    def expect_threads_well(self):
        errors, self.thread_errors = self.thread_errors, []
        expect(not errors, f"{len(errors)} threads ended with an exception, first:\n{''.join(errors[:1])}")

    def wants(self, claim):
        self.words = self.words or sys.argv[1:]
        return not self.words or any(word in claim for word in self.words)

    def selected(self, cases):
        """The wanted rows of a table whose first column is the claim."""
        return [row for row in cases if self.wants(row[0])]

    def say(self, text):
        print(f"    {text}", flush=True)

    @contextlib.contextmanager
    def case(self, claim):
        started, began = time.monotonic(), time.time()
        self.claims.append(claim)
        signal.setitimer(signal.ITIMER_REAL, self.watchdog)
        try:
            yield
            self.expect_threads_well()
            expect_no_crash()
        except Skip as reason:
            self.skipped += 1
            print(f"skipped: {claim}: {reason}", flush=True)
        except (Exception, TimeLimit) as error:
            self.failed += 1
            self.keep = True
            print(f"FAILED: {claim} ({time.monotonic() - started:.1f} s)", flush=True)
            if isinstance(error, Failed):
                print(f"    {error}", flush=True)
            else:
                traceback.print_exc(file=sys.stdout)
            for report in crashes.take_reports():
                self.say(report)
            self.show_logs(began)
            if isinstance(error, TimeLimit):
                raise
        else:
            self.passed += 1
            print(f"ok: {claim} ({time.monotonic() - started:.1f} s)", flush=True)

    def show_logs(self, since):
        """The end of the log of each node that ran since then: the directory may be gone where only this output is kept."""
        for folder, _, names in sorted(os.walk(self.dir)):
            for name in sorted(names):
                path = os.path.join(folder, name)
                if not name.startswith("node") or not name.endswith(".log") or os.path.getmtime(path) < since:
                    continue
                with open(path, encoding="utf-8", errors="replace") as f:
                    lines = f.read().splitlines()[-LOG_LINES:]
                print(f"    the end of {os.path.relpath(path, self.dir)}:")
                for line in lines:
                    print(f"      {line:.200}")

    def finish(self):
        signal.setitimer(signal.ITIMER_REAL, 0)
        idle = [word for word in self.words if not any(word in claim for claim in self.claims)]
        try:
            self.expect_threads_well()
            expect_no_crash()
            expect(self.failed or not idle, f"these words select no case: {idle}")
            expect(self.passed + self.failed + self.skipped, "no case ran")
        except Failed as error:
            self.failed += 1
            print(f"FAILED: {self.name}: {error}", flush=True)
        if self.keep:
            print(f"    logs and histories are kept in {self.dir}")
        else:
            shutil.rmtree(self.dir, ignore_errors=True)
        print(f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped", flush=True)
        return 1 if self.failed else 0


def run(name, body, watchdog=SCRIPT_WATCHDOG):
    """A script's main: body(suite), then the count, whatever happened. Exits."""
    suite = Suite(name, watchdog)
    try:
        body(suite)
    except TimeLimit as limit_over:
        if not suite.failed:
            suite.failed += 1
            suite.keep = True
        print(f"FAILED: {name}: {limit_over}", flush=True)
    except KeyboardInterrupt:
        suite.failed += 1
    except Skip as reason:
        suite.skipped += 1
        suite.words = []
        print(f"skipped: {name}: {reason}", flush=True)
    except Exception as error:  # pylint: disable=broad-except
        suite.failed += 1
        suite.keep = True
        print(f"FAILED: {name}", flush=True)
        if isinstance(error, Failed):
            print(f"    {error}", flush=True)
        else:
            traceback.print_exc(file=sys.stdout)
        suite.show_logs(0)
    sys.exit(suite.finish())


def in_own_directory(case):
    """Only a failed case keeps its data. That of a whole suite could fill the disk."""
    def run_case(parent):
        directory = tempfile.mkdtemp(dir=parent)
        case(directory)
        expect_no_crash()
        shutil.rmtree(directory, ignore_errors=True)

    return run_case


def run_cases(name, cases):
    """A suite's main, for a table of (claim, function that takes a directory)."""
    def body(suite):
        for claim, case in suite.selected(cases):
            with suite.case(claim):
                case(suite.dir)

    run(name, body)
