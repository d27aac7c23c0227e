"""Moves and repairs that the planner cannot make."""
import os
from pathlib import Path

from lib import ledger
from lib.patience import administer
from lib.remedies import POLL, follows
from lib.report import wait_until
from of_disks import OBJECT, fill, small_disk, try_s3


def group_of(site, keyspace):
    """The id of the keyspace's only group, and the nodes of its members."""
    group, = (g for g in site.ask("/v1/groups")["groups"] if g["keyspace"] == keyspace)
    return str(group["id"]), sorted(member["node"] for member in group["members"])


@follows("PLAN_NO_SPARE", "PLAN_NO_SPARE_IN_DATACENTRE", "PLAN_NO_NODE_FOR_OBSERVER",
         is_started=False)
def too_few_nodes(site):
    site.node(1).flags += ["--datacentre", "fra"]
    site.begin()
    site.make_keyspace("confined", "datacentres=fra", "--accept-risk")
    site.add_keyspace("observed", "observers=1")
    for row in "PLAN_NO_SPARE", "PLAN_NO_SPARE_IN_DATACENTRE", "PLAN_NO_NODE_FOR_OBSERVER":
        site.warning(row)
    site.join("--datacentre", "fra")
    site.join("--datacentre", "fra")


@follows("PLAN_NO_SPARE_FOR_CHUNKS", nodes=3)
def no_node_for_fragments(site):
    administer(site, "settings", "chunk-groups=4", "replace-after=10s")
    site.add_keyspace("photos", "model=bucket", "code=2+1")
    wait_until(lambda: try_s3(site, "PUT", "/photos/cat", OBJECT).status == 200, "the upload", POLL)
    site.node(3).kill9()
    site.warning("PLAN_NO_SPARE_FOR_CHUNKS")
    site.join()
    site.await_replicas(3)


@follows("PLAN_DRAIN_BLOCKED", nodes=3)
def drain_without_a_destination(site):
    administer(site, "rebalance", "pause")
    site.join().kill9()
    site.warning("NODE_SILENT")
    site.drain(3)
    administer(site, "rebalance", "resume")
    administer(site, "node", "undrain", site.warning("PLAN_DRAIN_BLOCKED")[1])


@follows("PLAN_REPAIR_NEEDS_QUORUM", "PLAN_REMOVAL_NEEDS_QUORUM", "PLAN_MOVE_NEEDS_QUORUM", nodes=5)
def changes_without_a_quorum(site):
    for keyspace in "core", "default":
        administer(site, "ks", "set", keyspace, "replicas=5")
    site.await_replicas(5)
    site.add_keyspace("orders", "partitions=hash:1")
    site.await_reply("OK", "SET", "k", "v", keyspace="orders")
    group, members = group_of(site, "orders")
    for number in members[1:]:
        site.node(number).kill9()
    administer(site, "settings", "replace-after=10s")
    site.warning("PLAN_REPAIR_NEEDS_QUORUM")
    administer(site, "ks", "set", "orders", "replicas=1", "--accept-risk")
    site.warning("PLAN_REMOVAL_NEEDS_QUORUM")
    spare = next(node.id for node in site.nodes if node.id not in members)
    administer(site, "group", "move", group, f"from={members[1]}", f"to={spare}")
    site.warning("PLAN_MOVE_NEEDS_QUORUM")
    site.start()
    wait_until(lambda: len(group_of(site, "orders")[1]) == 1, "the changes end", POLL)
    site.await_reply(b"v", "GET", "k", keyspace="orders")


@follows("PLAN_DESTINATION_FULL", nodes=3, is_started=False)
def move_to_a_full_disk(site):
    directory = site.node(3).dir

    def write():
        fill(directory)
        site.redis("SET", os.urandom(8), OBJECT)
    for node, datacentre in zip(site.nodes, ("fra", "nyc", "nyc"), strict=True):
        node.flags += ["--datacentre", datacentre]
    with small_disk(site, directory, "256m"):
        site.begin()
        site.add_keyspace("orders", "partitions=hash:1", "replicas=1", "leaders=fra",
                          "--accept-risk")
        site.warning("DISK_FULL", write)
        administer(site, "group", "move", group_of(site, "orders")[0], "from=1", "to=3")
        site.warning("PLAN_DESTINATION_FULL", write)
        Path(directory, "filler").unlink()


@follows("PLAN_LEDGER_SHARES_RACK", "PLAN_LEDGER_NEEDS_APPROVAL", nodes=4, is_started=False)
def ledger_in_too_few_racks(site):
    for node, rack in zip(site.nodes, "abcc", strict=True):
        node.flags += ["--rack", rack]
    site.begin()
    ledger.open_ledger(site)
    site.join("--rack", "d")
    site.obey(site.warning("PLAN_LEDGER_SHARES_RACK"))
    words = site.command_in(site.warning("PLAN_LEDGER_NEEDS_APPROVAL"), KEYSPACE="ledger")
    staying = [node for node in site.nodes[:4] if str(node.id) not in words]
    ledger.approved(site, staying, *words[1:])
