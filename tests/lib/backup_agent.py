"""`quorate backup agent` beside a cluster."""

import contextlib
import subprocess
import time
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT
from lib.report import wait_until


@contextlib.contextmanager
def running_agent(cluster, *words, node=None, env=None, login=None):
    """`login` replaces the flags of the cluster's administrator. A failure prints the log."""
    node, path = node or cluster.nodes[0], Path(cluster.dir, "agents.log")
    line = [*DIE_WITH_PARENT, cluster.binary, "backup", "agent", *words]
    line += ["--node", f"{node.host}:{node.admin_port}"]
    line += cluster.command_flags if login is None else login
    with path.open("ab") as log, subprocess.Popen(line, stdout=log, stderr=log, env=env) as agent:
        try:
            yield agent
        except Exception:
            print(path.read_text(encoding="utf-8")[-3000:])
            raise
        finally:
            agent.kill()


def archive_status(cluster):
    """The archive of the first schedule, as a node has it."""
    node = next(n for n in cluster.nodes if n.serving())
    schedules = node.ask("/v1/cluster").get("schedules", [{}])
    return schedules[0].get("archive", {"ranges": [], "marks": []})


def at_ms(unix_ms):
    return f"@{unix_ms // 1000}.{unix_ms % 1000:03}"


def await_point(cluster):
    """The time, as --at takes it, of a point that has all that was acknowledged so far."""
    now_ms = time.time() * 1000 + 50  # the nodes' times differ a little

    def latest():
        ranges = archive_status(cluster)["ranges"]
        return ranges and ranges[-1]["to-ms"] > now_ms and ranges[-1]["to-ms"]

    return at_ms(wait_until(latest, lambda: f"a new point in {archive_status(cluster)}", 0.1))
