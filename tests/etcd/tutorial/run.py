#!/usr/bin/env python3
"""Run the shell examples of docs/kubernetes.md, in the notation of tests/operations/guides/run.py.
Ports 2379 to 2381 and 6443 are replaced by free ones."""
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from operations.guides.run import Shell, run_page
from lib.cluster import EXTRA_PORT
from lib.etcd import conda, program
from lib.report import run_cases

PORTS = {"2379": EXTRA_PORT, "2380": EXTRA_PORT + 1, "2381": EXTRA_PORT + 2,
         "6443": EXTRA_PORT + 3}


class KubernetesShell(Shell):
    def furnish(self):
        super().furnish()
        (self.directory / "build/etcdctl").symlink_to(program("etcdctl"))

    def localize(self, text):
        text = re.sub(rf"(?<=[: ])({'|'.join(PORTS)})\b", lambda port: str(PORTS[port[0]]), text)
        return super().localize(text)


def tutorial(directory):
    kubernetes = conda("kubernetes-1.34.3", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3")
    os.environ["PATH"] += f"{os.pathsep}{kubernetes}"
    os.environ["QUORATE_ETCD_PORT"] = str(EXTRA_PORT)
    os.environ["ETCDCTL_COMMAND_TIMEOUT"] = os.environ["ETCDCTL_DIAL_TIMEOUT"] = "60s"
    run_page(Path("docs/kubernetes.md"), directory, KubernetesShell)


if __name__ == "__main__":
    run_cases("etcd-tutorial", [("docs/kubernetes.md", tutorial)])
