"""A node keeps its code in memory, if the limit of locked memory allows that."""
import os
import re
from pathlib import Path

import pytest
from lib.cluster import Cluster
from lib.report import wait_until

MIB = 2**20


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can drop a capability")
@pytest.mark.parametrize(("prefix", "is_locked"), [
    ([], True),
    (["setpriv", "--bounding-set=-ipc_lock", "prlimit", f"--memlock={4 * MIB}"], False),
], ids=["unlimited", "limited"])
def test_a_node_locks_all_of_its_code_or_none(tmp_path, prefix, is_locked):
    status = Path("/proc/self/status").read_text()
    if is_locked and not int(re.search(r"CapEff:\s+(\w+)", status)[1], 16) & 1 << 14:
        pytest.skip("this process lacks CAP_IPC_LOCK")
    with Cluster(str(tmp_path), 1) as cluster:
        cluster.node(1).prefix = prefix
        mappings = Path(f"/proc/{cluster.start().pid}/smaps").read_text()
        if not is_locked:
            wait_until(lambda: "the code is not locked" in cluster.node(1).log(), "the warning")
    flags = re.findall(r"^\S+ r-xp \S+ \S+ \S+ +/.*?^VmFlags:(.*?)$", mappings, re.M | re.S)
    assert {"lo" in each.split() for each in flags} == {is_locked}
