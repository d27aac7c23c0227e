"""`quorate backup agent` beside a cluster."""

import contextlib
import subprocess
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT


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
