"""A cluster whose logs can be slowed down, node by node."""
import os
import subprocess

from lib.cluster import LONG_REQUEST_TIMEOUT, Node
from lib.protocols import FourProtocols

SHIM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "slow_disk.c")


class SlowDisks(FourProtocols):
    def __init__(self, folder: str, nodes: int = 3):
        super().__init__(folder, nodes, flags=["--io", "thread", *LONG_REQUEST_TIMEOUT])
        shim = os.path.join(folder, "slow_disk.so")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", shim, SHIM], check=True)
        for node in self.nodes:
            node.env = {"LD_PRELOAD": shim, "SLOW_DISK_FILE": f"{node.dir}.delay"}

    def delay(self, node: Node, ms: int) -> None:
        with open(node.env["SLOW_DISK_FILE"], "wb") as file:
            file.truncate(ms)

    def write(self) -> None:
        with self.nodes[0].client() as client:
            client.must("INCR", "n")
