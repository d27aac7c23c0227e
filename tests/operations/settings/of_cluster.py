"""Effects of the settings of `quorate settings`."""
import time

from effects import Rig, create_keyspace, shows
from lib.patience import administer
from lib.report import expect, wait_until


@shows("split-load")
def a_small_range_splits_under_load(rig: Rig) -> None:
    cluster = rig.node().cluster
    administer(cluster, "settings", "merge-bytes=0")
    keyspace = create_keyspace(cluster, "partitions=range", "replicas=1", "--accept-risk")
    client = rig.connect(keyspace)
    client.pipeline([("SET", f"key:{i:03}", "x" * 100) for i in range(500)])

    def groups_after_load() -> list[dict]:
        client.pipeline([("GET", f"key:{i:03}") for i in range(500)])
        return keyspace.groups()

    wait_until(lambda: groups_after_load()[0]["load"] > 1, "the planner knows the load", every=0.2)
    groups = groups_after_load()
    expect(len(groups) == 1 and not groups[0]["operation"], f"split by default: {groups}")
    administer(cluster, "settings", "split-load=1")
    wait_until(lambda: len(groups_after_load()) > 1, "the range is split", every=0.2)


@shows("clock-bound")
def a_write_is_answered_after_its_commit_wait(rig: Rig) -> None:
    """The bound is a minimum, which a slow machine cannot break."""
    cluster = rig.node().cluster
    client = rig.connect(create_keyspace(cluster, "partitions=hash:2", "history=1h", "replicas=1",
                                         "--accept-risk"))

    def write_waits() -> bool:
        began = time.monotonic()
        client.must("SET", "key", "value")
        return time.monotonic() - began >= 0.9

    wait_until(lambda: not write_waits(), "a write does not wait for a second by default")
    administer(cluster, "settings", "clock-bound=1000")
    wait_until(write_waits, "the partition has the new bound", every=0.1)
    expect(write_waits(), "a write was answered before all clocks could have passed its stamp")
