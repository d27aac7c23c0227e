"""The export and the erasure of a subject take as many steps for each key when the subject has ten
times the keys. One page of either takes as many steps in all."""

from collections.abc import Callable

from growth import compare

from lib.cluster import Cluster
from lib.report import expect, wait_until

SIZES = (12_000, 120_000)  # the command erases both in pages
BATCH = 2000
GROWTH_MAX = 1.5  # of the steps for each key


def check(
    cluster: Cluster, steps: Callable[[], float], _: tuple[int, int], ratio: float
) -> list[str]:
    """Returns a line for each request."""
    cluster.make_keyspace("people", "replicas=1", "subjects=hashtag")
    with cluster.node(1).client() as client:
        wait_until(lambda: client.call("SELECT", "people") == "OK", "people can be selected")

        def load(subject: str, size: int) -> None:
            for first in range(0, size, BATCH):
                numbers = range(first, first + BATCH)
                client.must("MSET", *(word for n in numbers for word in (f"{n}{{{subject}}}", n)))

        def pages(_: int, size: int) -> dict[str, Callable[[], object]]:
            load(f"paged{size}", size)
            return {
                "a page of keys": lambda: client.must("Q.SUBJECT", "SCAN", f"paged{size}", 0),
                "a deleted page": lambda: client.must("Q.SUBJECT", "DELETE", f"paged{size}", 0),
            }

        def steps_for_each_key(size: int) -> dict[str, float]:
            load(str(size), size)
            start = steps()
            exported = cluster.quorate("subject", "export", "people", str(size))
            middle = steps()
            erased = cluster.quorate("subject", "erase", "people", str(size), "--yes")
            expect(exported.count('"key":') == size and f"deleted {size} keys" in erased, erased)
            return {"an export": (middle - start) / size, "an erasure": (steps() - middle) / size}

        small, large = map(steps_for_each_key, SIZES)
        lines = [f"{name}: {small[name]:.1f} steps a key, then {large[name]:.1f}" for name in small]
        expect(all(0 < large[name] <= GROWTH_MAX * small[name] for name in small), f"{lines}")
        return lines + compare(pages, steps, SIZES, ratio)
