"""Clusters and commands for the cases of this suite."""

import contextlib

from lib.cluster import LONG_REQUEST_TIMEOUT, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import RespError
from lib.topics import master_key


@contextlib.contextmanager
def started(directory, nodes=1, flags=LONG_REQUEST_TIMEOUT, **options):
    with FourProtocols(directory, nodes, ["--memory", "256MB", *flags], **options) as cluster:
        cluster.start()
        administer(cluster, "settings", "chunk-groups=4")
        yield cluster


def command(cluster, *words, status=0, says=(), env=None):
    """Both outputs of a command that must exit with `status`."""
    node = next((n for n in cluster.nodes if n.serving()), cluster.node(1))
    at = ["--node", f"{node.host}:{node.admin_port}", *cluster.command_flags]
    done = run_limited([cluster.binary, *map(str, words), *at], 5 * WATCHDOG, env=env)
    said = done.stdout + done.stderr
    is_right = done.returncode == status and all(text in said for text in says)
    expect(is_right, f"{words} exits with {done.returncode}, wanted {status} and {says}: {said}")
    return said


def key_flags(directory):
    return [*master_key(directory), "--keys", f"{directory}/backup.keys"]


def redis(cluster, keyspace, *commands):
    """The replies, none of which may be an error."""
    number = cluster.ask(f"/v1/keyspaces/{keyspace}")["keyspace"]["id"]
    with next(n for n in cluster.nodes if n.serving()).client() as client:
        if keyspace != "default":
            wait_until(lambda: client.call("SELECT", number) == "OK", "the node has the keyspace")
        replies = client.pipeline(commands)
    errors = [reply for reply in replies if isinstance(reply, RespError)]
    expect(not errors, f"{keyspace}: {errors[:3]}")
    return replies
