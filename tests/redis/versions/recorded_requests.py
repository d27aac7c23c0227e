"""The requests of the golden transcripts, on a newer Redis and on a node with its version."""

import os
import re
import sys
from pathlib import Path

REDIS_TESTS = Path(__file__).resolve().parent.parent
sys.path.append(str(REDIS_TESTS))
import record  # noqa: E402
import transcript  # noqa: E402

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster  # noqa: E402
from lib.peers import server_program  # noqa: E402
from lib.report import expect  # noqa: E402

# Redis 8.8 awaits the rest of an oversized request, and refuses a payload that later ones need.
SKIPPED = {"7.4": (), "8.8": ("protocol", "dump")}
# The differences that docs/reference/redis.md lists, as patterns over a request and its replies.
KNOWN = {
    "a request that 7.0 serves": r"wanted [^-].*\n +got +-ERR",
    "the digits of a number": r"wanted .*(\d{12}|e-05)",
    "Redis's internals": r"> (OBJECT|DUMP|FUNCTION DUMP|COMMAND|MODULE)\b",
    "a consumer that has found nothing": r"active-time|inactive|> XINFO GROUPS",
    "the version that a script sees": r"REDIS_VERSION",
    "an overflow, or a malformed cursor": r"timeout is out of range|too large to be|invalid cursor",
}


def deviations(path, port):
    """From the replies of Redis 7.0."""
    return {failure.text for failure in transcript.replay(path, "127.0.0.1", port)[1]}


def compare(directory, version):
    flags = ["--redis-version", f"{version}.0", "--debug-commands", *LONG_REQUEST_TIMEOUT]
    differences = []
    with Cluster(directory, nodes=1, flags=flags) as cluster:
        node = cluster.start()
        server, port = record.start_server(server_program(f"redis-{version}"), directory)
        with server:
            try:
                for path in sorted(REDIS_TESTS.glob("golden/*.txt")):
                    if path.stem not in SKIPPED[version] and b"Redis 7.0" in path.read_bytes()[:50]:
                        differences += deviations(path, port) ^ deviations(path, node.redis_port)
            finally:
                server.kill()
    for reason, pattern in KNOWN.items():
        expect(any(re.search(pattern, text) for text in differences), f"no longer known: {reason}")
    unknown = [text for text in differences if not re.search("|".join(KNOWN.values()), text)]
    expect(not unknown, "\n".join(sorted(unknown)))


def run_cases(suite):
    for version in SKIPPED:
        if suite.wants(claim := f"all recorded requests get the replies of Redis {version}"):
            with suite.case(claim):
                compare(os.path.join(suite.dir, f"recorded-{version}"), version)
