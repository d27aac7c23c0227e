"""The nodes that have crashed. A cluster hides one such node from its clients, and so from most
cases, which is why the runners ask here after each case."""

import contextlib
import os
import signal
from pathlib import Path

SIGNALS = signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV
STATUSES = {-number: number.name for number in SIGNALS} | {os.EX_SOFTWARE: "a panic"}
START_LINE = b"--- start\n"
SHOWN_BYTES = 600

watched = {}  # by process: the log's path, and the offset of the process's output


def watch(process, log_path, offset):
    watched[process] = log_path, offset


def last_output(log_path, offset):
    with contextlib.suppress(FileNotFoundError):
        output = Path(log_path).read_bytes()[offset:].partition(START_LINE)[0]
        return output[-SHOWN_BYTES:].decode(errors="replace")
    return "(the case has deleted the log)"


def take_reports():
    """One text for each crash since the last call."""
    ended = {each: watched.pop(each) for each in list(watched) if each.poll() is not None}
    return [
        f"a node crashed with {STATUSES[process.returncode]}; {path}: {last_output(path, offset)}"
        for process, (path, offset) in ended.items()
        if process.returncode in STATUSES
    ]
