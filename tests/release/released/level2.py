"""What the makers and the checks of the fixtures of 8a6c1c4 and later releases share.

A fixture's expected.json has *reads*: [keyspace, command, reply of the released program]."""

import json
import os

from content import FAKETIME, FLAGS, WRITTEN_AT, clock, text

from lib.cluster import Cluster, run_limited
from lib.report import Skip, expect, wait_until
from lib.resp import RespError

DATA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "data", "8a6c1c4")
DAY = 86400
DEADLINE_MS = (WRITTEN_AT + 20 * DAY) * 1000  # of the keys named ttl:*
MASTER_KEY = "5a" * 32
LEADERLESS = ("eventual", "causal")


def cluster_at(directory, nodes, program=None, encrypted=False, kind=Cluster):
    if not os.path.exists(FAKETIME):
        raise Skip(f"there is no {FAKETIME}: keys with a TTL cannot be compared")
    cluster = kind(directory, nodes, flags=FLAGS, binary_file=program)
    if encrypted:
        cluster.flags += master_key_flags(directory)
    return cluster


def master_key_flags(directory):
    path = os.path.join(directory, "master.key")
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
        f.write(MASTER_KEY + "\n")
    return ["--master-key-file", path]


def backup_key_flags(directory):
    return [*master_key_flags(directory), "--keys", os.path.join(directory, "backup.keys")]


def start_on_day(cluster, day, now):
    """Start all nodes, with clocks that were `day` days after WRITTEN_AT at the time `now`."""
    for node in cluster.nodes:
        node.env = clock(now, WRITTEN_AT + day * DAY)
    cluster.start()
    for node in cluster.nodes:
        wait_until(lambda n=node: n.ask("/v1/groups"), f"node {node.id} has the cluster map")


def connect(node, keyspace):
    client = node.client()
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"node {node.id} has {keyspace}")
    return client


def plain(reply):
    """A reply as JSON can hold it."""
    if isinstance(reply, RespError):
        return {"error": str(reply)}
    return [plain(part) for part in reply] if isinstance(reply, list) else text(reply)


def comparable(command, reply):
    """The reply, sorted where Redis promises no order."""
    reply = plain(reply)
    if not isinstance(reply, list):
        return reply
    if command[0] == "HGETALL":
        return dict(zip(reply[::2], reply[1::2], strict=True))
    return sorted(reply) if command[0] == "SMEMBERS" else reply


def ask(node, reads):
    """Today's replies to the commands of `reads`, as reads."""
    found = []
    for keyspace in dict.fromkeys(read[0] for read in reads):
        commands = [read[1] for read in reads if read[0] == keyspace]
        with connect(node, keyspace) as client:
            # No pipeline: a read that has to find a new leader fails if a script was sent after it.
            replies = [client.call(*command) for command in commands]
        found += [[keyspace, c, comparable(c, r)] for c, r in zip(commands, replies, strict=True)]
    return found


def feed(node, program, after):
    """The changes of the keyspace `orders` after a position."""
    words = ["feed", "orders", f"after={after}", "until=now"]
    done = run_limited([program, *words, "--node", f"{node.host}:{node.admin_port}"])
    expect(done.returncode == 0, f"quorate {' '.join(words)}: {done.stderr}")
    return [json.loads(line) for line in done.stdout.splitlines()]
