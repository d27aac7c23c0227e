#!/usr/bin/env python3
"""Redis's own test suite, against this program and against the redis-server it was written for.

    suite.py [--why] [UNIT...]      make test-redis ARGS="--why type/hash"

The suite is that of Debian's source package. It is fetched when it is first needed, into a cache outside
this repository. Each unit runs in its external mode against a server of its own. A test counts if
redis-server passes it here; the table says how many of those Quorate passes, too.
"""
import argparse
import hashlib
import io
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.request
from dataclasses import dataclass, field
from typing import Callable, Dict, List, Optional

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
from lib.cache import CACHE
from lib.cluster import DIE_WITH_PARENT, binary, port_range

VERSION = "7.0.15"
SOURCE = f"http://deb.debian.org/debian/pool/main/r/redis/redis_{VERSION}.orig.tar.gz"
SHA256 = "4b1dc4ee6d622a09fff9c6777191209750fb5e5a725ef78ea012d6eef4c22982"

# All that have tests for a server that runs already: 1,957 of them, which redis-server passes, and
# maxmemory, most of which needs a change for that.
UNITS = (
    "type/string type/incr type/list type/list-2 type/list-3 type/hash type/set type/zset type/stream "
    "type/stream-cgroups expire scan keyspace multi scripting functions dump sort bitops bitfield "
    "hyperloglog geo pubsub other protocol quit introspection introspection-2 info-command slowlog "
    "latency-monitor pause lazyfree tracking violations replybufsize maxmemory acl acl-v2 auth"
).split()
# What the suite needs and Quorate has not, by the suite's own tags. Such tests are not begun there, as many would
# leave the connection in a state that fails those behind them. They count as failed.
LACKS = ["needs:repl", "needs:save"]
# The same of single tests, and why.
LEFT_OUT = {"tracking": {"Tracking invalidation message is not interleaved with multiple keys response":
                         "a key that a read finds expired is invalidated before that read's reply",
                         "Tracking invalidation message of eviction keys should be before response":
                         "keys go a moment after the write that takes too much, not before the next command"}}
# Groups of tests that are skipped for a server that runs already, and need not be.
OPENED = {"maxmemory": ('\nstart_server {tags {"maxmemory external:skip"}} {', '\nstart_server {tags {"maxmemory"}} {'),
          "acl": ('start_server {tags {"acl external:skip"}} {', 'start_server {tags {"acl"}} {'),
          "acl-v2": ('start_server {tags {"acl external:skip"}} {', 'start_server {tags {"acl"}} {'),
          "auth": ('start_server {tags {"auth external:skip"}} {', 'start_server {tags {"auth"}} {')}
ALL_SLOW = ["type/list-2"]  # of the others, tests with this tag are left out


@dataclass
class Outcome:
    """What one server did with one unit."""

    passed: List[str] = field(default_factory=list)
    failed: Dict[str, str] = field(default_factory=dict)  # why, in one line
    ended: str = ""  # what ended the unit before its last test

    def good(self) -> List[str]:
        return sorted(set(self.passed) - set(self.failed))


def cache_directory() -> str:
    return os.path.join(CACHE, f"redis-{VERSION}")


def suite_directory() -> str:
    """The unpacked source, fetched if it is not there."""
    cache = cache_directory()
    found = os.path.join(cache, f"redis-{VERSION}")
    if os.path.isdir(found):
        return found
    print(f"fetching {SOURCE}", file=sys.stderr)
    with urllib.request.urlopen(SOURCE, timeout=60) as reply:
        packed = reply.read()
    if hashlib.sha256(packed).hexdigest() != SHA256:
        sys.exit(f"{SOURCE} is not the file that was expected; nothing was unpacked")
    os.makedirs(cache, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=cache) as fresh:
        with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
            tar.extractall(fresh)
        os.rename(os.path.join(fresh, f"redis-{VERSION}"), found)
    return found


def opened(suite: str, unit: str, scratch: str) -> str:
    """The suite, or a copy of it in which all groups of the unit run that can."""
    if unit not in OPENED:
        return suite
    copy = os.path.join(scratch, "suite")
    if os.path.isdir(copy):
        return copy
    os.mkdir(copy)
    for name in os.listdir(suite):
        if name != "tests":
            os.symlink(os.path.join(suite, name), os.path.join(copy, name))
    shutil.copytree(os.path.join(suite, "tests"), os.path.join(copy, "tests"))
    path = os.path.join(copy, "tests", "unit", f"{unit}.tcl")
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(text.replace(*OPENED[unit]))
    return copy


# --- servers ---


def memory_directory() -> Optional[str]:
    """The suite waits for each of its writes. On a disk that is all the time it takes."""
    room = os.path.isdir("/dev/shm") and shutil.disk_usage("/dev/shm").free > 2 << 30
    return "/dev/shm" if room and os.access("/dev/shm", os.W_OK) else None


def free_ports(first: int, count: int) -> int:
    """The first of so many free ports in a row. Below 32768 nobody dials out."""
    at = first
    while at + count < 32768:
        try:
            for port in range(at, at + count):
                with socket.socket() as s:
                    s.bind(("127.0.0.1", port))
            return at
        except OSError:
            at = port + 1
    sys.exit("no free ports")


def answers(port: int) -> bool:
    """Does it write, and know its keyspaces?"""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=2) as s:
            for request in (b"SET ready 1\r\n", b"CONFIG SET maxmemory-samples 6\r\n", b"CONFIG SET maxmemory-samples 5\r\n"):
                s.sendall(request)
                if not s.recv(100).startswith(b"+OK"):
                    return False
            return True
    except OSError:
        return False


def start(command: List[str], port: int, log: str) -> "subprocess.Popen[bytes]":
    with open(log, "wb") as out:
        process = subprocess.Popen(DIE_WITH_PARENT + command, stdout=out, stderr=out)
    for _ in range(300):
        if answers(port):
            return process
        if process.poll() is not None:
            break
        time.sleep(0.05)
    process.kill()
    with open(log, errors="replace") as out:
        sys.exit(f"the server did not come up:\n{out.read()}")


def ours(port: int, directory: str) -> List[str]:
    return [binary(), "start", "--dir", directory, "--redis-port", str(port), "--peer-port", str(port + 1),
            "--admin-port", str(port + 2), "--debug-commands", "on"]


def theirs(port: int, directory: str) -> List[str]:
    return ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", directory, "--save", "",
            "--enable-debug-command", "yes", "--enable-protected-configs", "yes"]


# --- a unit ---

MARK = re.compile(r"^\[(ok|err|skip|ignore|exception|TIMEOUT|ready|done|testing)\]: ?(.*)")


def read_report(text: str, unit: str) -> Outcome:
    """Lines like "[ok]: name (3 ms)", and "[err]: name in FILE" with the reason behind it. The second test of a
    name is called "name #2": EVAL and FCALL have the same ones."""
    out = Outcome()
    seen: Dict[str, int] = {}

    def numbered(name: str) -> str:
        seen[name] = seen.get(name, 0) + 1
        return name if seen[name] == 1 else f"{name} #{seen[name]}"

    lines = re.sub(r"\x1b\[[0-9;]*m", "", text).split("\n")
    for i, line in enumerate(lines):
        if line.startswith("!!! WARNING"):
            break  # failures once more
        mark = MARK.match(line)
        if not mark:
            continue
        kind, rest = mark.groups()
        following = [x.strip() for x in lines[i + 1:i + 6] if x.strip()] + ["", ""]
        # Of an error that is no assertion the first ten letters are cut off, and it comes again in full.
        why = following[1] if following[1].endswith(following[0]) else following[0]
        if kind == "ok":
            out.passed.append(numbered(re.sub(r" \(\d+ ms\)$", "", rest)))
        elif kind == "err":
            name, found, _ = rest.partition(f" in tests/unit/{unit}")
            if found:
                out.failed[numbered(name)] = why
            else:  # outside of any test: its group of tests ended there
                out.ended = out.ended or why
        elif kind == "ignore":
            name, found, tag = rest.partition(": Tag: ")
            if found and "slow" not in tag:
                out.failed[numbered(name)] = "not begun: " + tag.split(" ")[0]
        elif kind in ("exception", "TIMEOUT"):
            out.ended = out.ended or rest
    return out


def with_stand_ins(server_log: str, unit: str) -> List[str]:
    """The tests that called a DEBUG subcommand which has no effect here. The suite writes each test's name into the log."""
    names, current = [], ""
    for line in server_log.split("\n"):
        if started := re.search(rf"### Starting test (.*) in tests/unit/{unit}", line):
            current = started[1]
        elif line.endswith("has no effect here"):
            names.append(current)
    return names


def run_unit(suite: str, unit: str, server_of: Callable[[int, str], List[str]], args: argparse.Namespace,
             scratch: str) -> Outcome:
    port = free_ports(args.ports, 4)
    directory, log = os.path.join(scratch, server_of.__name__), os.path.join(scratch, server_of.__name__ + ".txt")
    os.mkdir(directory)
    server = start(server_of(port, directory), port, log + ".server")
    # The suite itself listens 32 ports below its base port.
    run = ["./runtest", "--host", "127.0.0.1", "--port", str(port), "--baseport", str(port + 3 + 32), "--single",
           f"unit/{unit}", "--durable", "--clients", "1", "--timeout", str(args.limit // 2)]
    denied = ["slow"] if unit not in ALL_SLOW else []
    denied += LACKS if server_of is ours else []
    left_out = LEFT_OUT.get(unit, {}) if server_of is ours else {}
    for name in left_out:
        run += ["--skiptest", name]
    run += ["--tags", " ".join("-" + tag for tag in denied)]
    with open(log, "wb") as out:
        tests = subprocess.Popen(run, cwd=opened(suite, unit, scratch), stdout=out, stderr=out, start_new_session=True)
        try:
            tests.wait(args.limit)
            late = ""
        except subprocess.TimeoutExpired:
            late = f"stopped after {args.limit} s"
        try:
            os.killpg(tests.pid, signal.SIGKILL)  # its children, too
        except ProcessLookupError:
            pass
        tests.wait()
    died = server.poll()
    server.kill()
    server.wait()
    with open(log, errors="replace") as out:
        outcome = read_report(out.read(), unit)
    outcome.failed.update(left_out)
    with open(log + ".server", errors="replace") as out:
        spoiled = with_stand_ins(out.read(), unit)
    for name in outcome.passed:
        if re.sub(r" #\d+$", "", name) in spoiled:
            outcome.failed[name] = "passed, but with a DEBUG subcommand that has no effect here"
    if died is not None:
        outcome.ended = f"the server ended with {died}"
    outcome.ended = outcome.ended or late
    return outcome


def reference(suite: str, unit: str, args: argparse.Namespace, scratch: str) -> Outcome:
    """What redis-server does is remembered: neither it nor its suite changes."""
    path = os.path.join(cache_directory(), "passed", unit.replace("/", "_") + ".json")
    if os.path.exists(path) and not args.again:
        with open(path) as f:
            return Outcome(**json.load(f))
    outcome = run_unit(suite, unit, theirs, args, scratch)
    if outcome.ended and not outcome.passed:
        sys.exit(f"redis-server passes nothing of {unit}: {outcome.ended}")
    if not outcome.ended:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w") as f:
            json.dump(vars(outcome), f, indent=1)
    return outcome


def reason(mine: Outcome, name: str) -> str:
    if name in mine.failed:
        return mine.failed[name]
    return "not run: " + (mine.ended or "a test before it ended them")


def main() -> None:
    about = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    about.add_argument("units", nargs="*", metavar="UNIT", help="type/hash, expire, ... (all that are of use here)")
    about.add_argument("--why", action="store_true", help="name the tests that fail, and why")
    about.add_argument("--again", action="store_true", help="ask redis-server again, too")
    about.add_argument("--limit", type=int, default=1800, metavar="SECONDS", help="watchdog of each unit (1800)")
    about.add_argument("--ports", type=int, default=port_range()[0], metavar="FIRST", help="take free ones from here")
    about.add_argument("--at-least", type=int, metavar="PERCENT", help="fail if a smaller share passes; end with the counts of a suite")
    about.add_argument("--keep", metavar="DIR", help="leave the suite's output there")
    args = about.parse_args()

    for program in ("tclsh", "redis-server"):
        if not shutil.which(program):
            sys.exit(f"there is no {program}: install {'tcl' if program == 'tclsh' else program}")
    suite = suite_directory()
    sum_mine = sum_all = 0
    print(f"{'unit':22} {'Quorate':>8} {'Redis':>6}")
    for unit in args.units or UNITS:
        with tempfile.TemporaryDirectory(prefix="quorate-suite-", dir=memory_directory()) as scratch:
            wanted = reference(suite, unit, args, scratch).good()
            mine = run_unit(suite, unit, ours, args, scratch)
            if args.keep:
                os.makedirs(args.keep, exist_ok=True)
                shutil.copy(os.path.join(scratch, "ours.txt"), os.path.join(args.keep, unit.replace("/", "_") + ".txt"))
        missing = [name for name in wanted if name not in mine.good()]
        passed = len(wanted) - len(missing)
        sum_mine, sum_all = sum_mine + passed, sum_all + len(wanted)
        print(f"{unit:22} {passed:8} {len(wanted):6} {percent(passed, len(wanted))}", flush=True)
        if args.why:
            for name in missing:
                print(f"    {name}: {reason(mine, name)}")
    print(f"{'all':22} {sum_mine:8} {sum_all:6} {percent(sum_mine, sum_all)}")
    if args.at_least:
        enough = 100 * sum_mine >= args.at_least * sum_all > 0
        print(f"{int(enough)} passed, {int(not enough)} failed, 0 skipped")
        sys.exit(0 if enough else 1)


def percent(part: int, whole: int) -> str:
    return f"{100 * part // whole:4}%" if whole else "   -"


if __name__ == "__main__":
    main()
