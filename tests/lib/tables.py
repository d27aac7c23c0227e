"""The files of a node's store."""

import os
from pathlib import Path

from lib import walfile
from lib.patience import administer
from lib.report import wait_until

CIPHER_HEADER_BYTES = 4096


def damage_largest_table(node, share=0.5):
    """Flips a bit in a block of rows, which no start reads. Returns the file's name."""
    path = max(Path(node.dir, "store").glob("*.sst"), key=lambda p: p.stat().st_size)
    return damage_table(path, int(path.stat().st_size * share))


def damage_table(path, at):
    with path.open("r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 1]))
    return path.name


def damage_store(node, share):
    """Damages a stopped node at that share of its largest table. The note is what a read of the
    damaged block leaves (docs/formats/store.md)."""
    notes = Path(node.dir, "store.mend")
    notes.mkdir()
    Path(notes, str(int(Path(damage_largest_table(node, share)).stem))).touch()


def damage_checkpoint_records(node, is_encrypted=False):
    """The records are in the first blocks of a stopped node's tables."""
    notes = Path(node.dir, "store.mend")
    notes.mkdir()
    for path in Path(node.dir, "store").glob("*.sst"):
        damage_table(path, CIPHER_HEADER_BYTES if is_encrypted else 0)
        Path(notes, str(int(path.stem))).touch()


def restart_with_damage(cluster, shares):
    """Damages each node of `shares`, and restarts all nodes."""
    cluster.stop_all()
    for number, share in shares.items():
        damage_store(cluster.node(number), share)
    for node in cluster.nodes:
        node.start()
    for node in map(cluster.node, shares):
        wait_until(lambda n=node: "rows damaged" in n.log_since_start() and n.serving(), "a repair")


def load_beyond_log(site, *settings):
    """Fills the keyspace `data` of a Site until no log can rebuild its rows. Returns the keys."""
    def restart_recycles_logs():
        site.stop_all()
        site.start()
        return all(int(Path(walfile.segments(node.dir)[0]).name, 16) > 1 for node in holders)

    rows = {f"k{number}": os.urandom(200_000) for number in range(100)}
    site.add_keyspace("data", "partitions=hash:1", *settings)
    for key, value in rows.items():
        site.await_reply("OK", "SET", key, value, keyspace="data")
    group = next(g for g in site.ask("/v1/groups")["groups"] if g["keyspace"] == "data")
    holders = [site.node(member["node"]) for member in group["members"]]
    if len(holders) > 2:  # two replicas both acknowledge each write
        administer(site, "node", "ok-to-wipe", "1", "--wait")
    wait_until(lambda: not any(node.metric("eventual_unconfirmed_changes") for node in site.nodes),
               "all changes are stable")
    wait_until(restart_recycles_logs, "the first log files are gone")
    return rows
