#!/usr/bin/env python3
"""Where the processor time of a request goes: `perf` samples the leader and a follower of three durable nodes with one reactor each, at
four kinds of load, and each sample is counted for the folder of the source it was in, or for what the kernel did. Needs Debian's
linux-perf, and binutils' nm."""
import argparse
import collections
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import Servers, Target, binary, target_of

KEYS, VALUE_BYTES, CONNECTIONS = 100_000, 256, 50
LOADS = {"SET P=1": (0, 1), "SET P=16": (0, 16), "GET P=1": (100, 1), "GET P=16": (100, 16)}  # percent of reads, how many at once
# A sample of the kernel belongs to the first of these that one of its callers matches.
KERNEL = [("sockets", r"tcp_|sock_|inet_|__sys_send|__sys_recv|unix_stream"), ("disk", r"io_uring|io_submit|ext4|xfs|blk_|iomap|fsync|fdatasync"),
          ("waiting and waking", r"epoll|futex|schedule|poll")]
# A sample of the program, by the folders of its sources.
PARTS = [("checksums", r"^base/crc"), ("Redis frontend", r"^(frontend/redis|wire/resp|server/access)"), ("routing to the leader", r"^(server/gateway|server/peers|wire/peer)"),
         ("replication", r"^(replica|algorithms/(raft|live|quorum|clock))"), ("write-ahead log", r"^storage/wal"), ("commands and rows", r"^(model/kv|storage/store)"), ("event loop", r"^(runtime|server|frontend)")]
LIBRARIES = [("checksums", r"libisal"), ("copying and allocating", r"libc\.so|ld-linux"), ("event loop", r"libuv|liburing|vdso")]


def sources() -> dict[str, str]:
    """Function -> its source below src. A static name that several files have belongs to any of them: they are small."""
    build = os.path.dirname(binary())
    found: dict[str, str] = {}
    for path in glob.glob(os.path.join(build, "CMakeFiles", "**", "src", "**", "*.c.o"), recursive=True):
        source = path.rpartition("/src/")[2].removesuffix(".c.o")
        if source.endswith(("_test", "_fuzz")):
            continue
        listed = subprocess.run(["nm", "--defined-only", path], capture_output=True, text=True, check=True).stdout
        found.update({line.split()[2].partition(".")[0]: source for line in listed.splitlines() if line.split()[1] in "tT"})
    return found


def first(table: list[tuple[str, str]], text: str) -> str | None:
    return next((name for name, pattern in table if re.search(pattern, text)), None)


def part_of(frames: list[tuple[str, str]], where: dict[str, str]) -> str:
    """What a sample counts for; its frames are (function, object), innermost first."""
    function, library = frames[0]
    if "kernel" in library:
        callers = " ".join(name for name, owner in frames if "kernel" in owner)
        return f"kernel: {first(KERNEL, callers) or 'other'}"
    if os.path.basename(library) == os.path.basename(binary()):
        return first(PARTS, where.get(function.partition(".")[0], "")) or "other"
    return first(LIBRARIES, library) or "other"


def shares(recorded: str, part: Callable[[list[tuple[str, str]]], str]) -> dict[int, dict[str, float]]:
    """Of each process; `part` tells what a sample's frames count for."""
    text = subprocess.run(["perf", "script", "-i", recorded, "-F", "pid,ip,sym,dso"], capture_output=True, text=True, check=True).stdout
    counts: dict[int, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for sample in text.split("\n\n"):
        lines = sample.strip("\n").splitlines()
        frames = [m.groups() for m in (re.match(r"\s*[0-9a-f]+ (.+) \((.+)\)$", line) for line in lines[1:]) if m]
        if frames:
            counts[int(lines[0].split()[0])][part(frames)] += 1
    return {pid: {name: n / sum(c.values()) for name, n in c.items()} for pid, c in counts.items()}


def measure(target: Target, reads: int, pipeline: int, seconds: float, directory: str, where: dict[str, str]) -> dict[str, dict[str, float]]:
    """Microseconds of an operation, by part, of the leader and of one follower."""
    recorded = os.path.join(directory, "perf.data")
    got: dict = {}
    load = threading.Thread(target=lambda: got.update(target.load(
        "--rate", "max", "--reads", reads, "--pipeline", pipeline, "--connections", CONNECTIONS, "--keys", KEYS, "--size", VALUE_BYTES,
        "--warmup", "0s", "--duration", f"{seconds}s")))
    before = target.cpu_seconds_each()
    load.start()
    subprocess.run(["perf", "record", "-q", "-e", "cpu-clock", "-F", "999", "-g", "-o", recorded, "-p", ",".join(map(str, target.pids)),
                    "--", "sleep", str(seconds)], check=True, stderr=subprocess.DEVNULL)
    load.join()
    took = [(now - then) * 1e6 / got["all_us"]["count"] for now, then in zip(target.cpu_seconds_each(), before)]
    found = shares(recorded, lambda frames: part_of(frames, where))
    leader = max(range(len(took)), key=took.__getitem__)
    return {who: {name: share * took[i] for name, share in found.get(target.pids[i], {}).items()}
            for who, i in (("leader", leader), ("follower", (leader + 1) % len(took)))}


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--seconds", type=float, default=6, help="of each load (default 6)")
    words.add_argument("--port", type=int, default=24000, help="the servers listen from here on (default 24000)")
    words.add_argument("--docs", action="store_true", help="write docs/reference/performance.md, too")
    args = words.parse_args()
    if not shutil.which("perf"):
        raise SystemExit("perf is missing: apt-get install linux-perf")
    machine = docs.machine()
    where = sources()
    with tempfile.TemporaryDirectory(prefix="quorate-where-") as directory, Servers(directory, args.port) as servers:
        target = target_of(servers.quorate(3, "--reactors", "1"), "Quorate, 3 nodes")
        target.load("--fill", "--keys", KEYS, "--size", VALUE_BYTES, "--duration", "0s")
        loads = {name: measure(target, *shape, args.seconds, directory, where) for name, shape in LOADS.items()}
    docs.finish("where", {"machine": machine, "loads": loads}, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
