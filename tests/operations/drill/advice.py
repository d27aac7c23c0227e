"""What the operator does about the advice of `quorate status`. Nothing else mends a fault."""
from lib import ledger
from lib.remedies import PATTERNS
from lib.report import wait_until


def restart(site, node):
    """After a lost disk, a founder keeps its number, and any other node is replaced."""
    if node.alive():
        return
    if node.disks[1].is_broken:
        replace_chunk_disk(site, node)
    if not node.joins or any(node.disks[0].path.iterdir()):
        node.start()
        return
    site.output("node", "remove", str(node.id), "--force")
    if all(row["id"] != node.id or row["state"] == "removed" for row in site.listing("nodes")):
        site.members.remove(node)
        for disk in node.disks:
            disk.discard()
        site.add_member(node.rack)


def replace_in_ledger(site, leaving, coming):
    members = next(nodes for keyspace, nodes in site.voters() if keyspace == "ledger")
    able = [node for node in site.running()
            if node.id in members and ledger.status(node).get(b"has-begun") == 1]
    if leaving in members and len(able) >= 3:
        ledger.replace(site, sorted(able, key=lambda node: node.id == leaving)[:3], leaving, coming)
        wait_until(lambda: ledger_move(site) != (leaving, coming), "the ledger's move ends", 0.2)


def ledger_move(site):
    """The leaving and the coming node, or None."""
    group = next(g for g in site.listing("groups") if g["keyspace"] == "ledger")
    move = group.get("operation")
    return move and (move["from-node"], move["to-node"])


def admit_to_ledger(site, node):
    replace_in_ledger(site, *(ledger_move(site) or (node.id, node.id)))


def free_space(_site, node):
    for disk in node.disks:
        disk.free()


def replace_chunk_disk(_site, node):
    if node.disks[1].is_broken:
        node.disks[1].replace()
    (node.disks[1].path / "identity").touch()


# The row of the table of remedies, which of its values is the node, and the action.
ACTIONS = [("DISK_FULL", 1, free_space), ("CHUNK_DISK_FULL", 1, free_space),
           ("CHUNK_DISK_FAILED", 1, replace_chunk_disk), ("NODE_SILENT", 1, restart),
           ("LEDGER_OUTSIDER", 3, admit_to_ledger)]


def follow_advice(site):
    text = site.output("status")
    if advice := PATTERNS["PLAN_LEDGER_SHARES_RACK"].search(text):
        site.output(*site.command_in(advice))
    for row, value, action in ACTIONS:
        for advice in PATTERNS[row].finditer(text):
            if (node := site.node(int(advice[value]))) in site.members:
                action(site, node)
                if action is admit_to_ledger:  # the rest of the text is outdated
                    return
