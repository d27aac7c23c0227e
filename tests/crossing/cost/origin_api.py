"""Requests to a cache over an origin take as many steps with many cached keys as with few."""
import itertools
import os
import sys
from collections.abc import Callable

from growth import compare

from lib.cluster import EXTRA_PORT, Cluster
from lib.report import wait_until

sys.path.append(os.path.join(os.path.dirname(__file__), "../../derived/origins"))
from common import Origin


class OriginCluster(Cluster):
    def __init__(self, directory: str, count: int, flags: list[str]):
        super().__init__(directory, count, flags, extra_ports=1)
        self.origin_port = EXTRA_PORT + self.offset
        self.flags = [*flags, "--origin-http", f"127.0.0.1:{self.origin_port}"]


def check(cluster: OriginCluster, steps: Callable[[], float], sizes: tuple[int, int],
          ratio: float) -> list[str]:
    """Returns a line for each request."""
    numbers = itertools.count()
    with Origin(cluster.origin_port) as origin, cluster.node(1).client() as client:
        def set_origin(mode: str) -> None:
            client.must("Q.ORIGIN", "SET", f"url={origin.url}", f"write={mode}", "conditional=no",
                        "ttl=1h", "timeout=60s")

        def grow(first: int, end: int) -> dict[str, Callable[[], object]]:
            set_origin("none")
            client.pipeline([("SET", f"key:{i}", i) for i in range(first, end)])
            set_origin("through")
            wait_until(lambda: client.must("INCR", "n") and origin.values.pop("n", None),
                       "writes reach the origin")
            return {"a hit": lambda: client.must("GET", "key:1"),
                    "a miss": lambda: client.must("GET", f"new:{next(numbers)}"),
                    "a write-through": lambda: client.must("SET", "key:2", next(numbers)),
                    "an invalidation": lambda: client.must("Q.INVALIDATE", f"key:{next(numbers)}")}

        return compare(grow, steps, sizes, ratio)
