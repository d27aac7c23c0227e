"""Compares the steps of requests at two sizes of their data."""
from collections.abc import Callable

from lib.report import expect

REQUEST_STEPS = 2
ATTEMPTS = 5  # a cold cache and a checkpoint only add steps


def compare(grow: Callable[[int, int], dict[str, Callable[[], object]]], steps: Callable[[], float],
            sizes: tuple[int, int], ratio: float) -> list[str]:
    """`grow` adds the items from one size to the next, and returns the requests by name. The result
    has a line for each request."""
    def measure(request: Callable[[], object]) -> float:
        before = steps()
        request()
        return steps() - before + REQUEST_STEPS

    small, large = ({name: min(measure(request) for _ in range(ATTEMPTS))
                     for name, request in grow(first, size).items()}
                    for first, size in zip((0, sizes[0]), sizes, strict=True))
    lines = {name: f"{name}: {small[name]:.0f} steps at {sizes[0]}, {large[name]:.0f} at {sizes[1]}"
             for name in small}
    faults = [line for name, line in lines.items() if large[name] > ratio * small[name]]
    expect(not faults, "\n    ".join(faults))
    return list(lines.values())
