"""A backup finishes, as one cut, whatever happens to nodes and partitions while it runs."""

import contextlib
import json
import os
import random
import subprocess
import threading
import time

from chain import Load, judge, read_all
from verbs import asked, done, led, make_keyspace, quorate, start

from lib.cluster import DIE_WITH_PARENT, binary
from lib.report import WATCHDOG, aim, expect, wait_until
from lib.resp import Closed

ACCOUNTS, WRITERS = 200, 2


class Transfers:
    """Transactions over partitions, which keep the sum of all accounts at 0."""

    def __init__(self, node, keyspace, clients):
        self.node, self.keyspace, self.took = node, keyspace, []
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self._run) for _ in range(clients)]

    def _run(self):
        with contextlib.suppress(Closed, OSError), self.node.client() as client:
            client.must("SELECT", self.keyspace)
            while not self.stopped.is_set():
                a, b = (f"account{n}" for n in random.sample(range(ACCOUNTS), 2))
                began = time.monotonic()
                client.pipeline([("MULTI",), ("DECR", a), ("INCR", b), ("EXEC",)])
                self.took.append(time.monotonic() - began)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        wait_until(lambda: len(self.took) > 20, "transactions run")
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for thread in self.threads:
            thread.join()


@contextlib.contextmanager
def restored(target, where, *flags):
    """The keys of `orders` in this backup, whose transactions are whole."""
    done("restore", where, "--accept-risk", *flags, node=target)
    found = read_all(target, asked("ks", "show", "orders", node=target)["keyspace"]["id"])
    balances = [int(value) for key, value in found.items() if key.startswith("account")]
    expect(balances and sum(balances) == 0, f"{where}: the accounts sum to {sum(balances)}")
    yield found
    done("ks", "drop", "orders", node=target)


def key_flags(directory, name):
    master = os.path.join(directory, "faults.master")
    with open(master, "w", encoding="ascii") as file:
        file.write("5a" * 32 + "\n")
    folder = os.path.join(directory, name + ".keys")  # a backup locks the folder of its keys file
    os.makedirs(folder, exist_ok=True)
    return ["--master-key-file", master, "--keys", os.path.join(folder, "keys")]


@contextlib.contextmanager
def backup_after_its_cut(node, where, flags):
    """A backup that stands between its cut and the reading of its rows: it reads its file of keys
    there, and that is a FIFO here. Yields a function that lets it end: (status, complaints)."""
    os.mkfifo(flags[-1])
    words = [binary(), "backup", where, *flags, "--node", f"127.0.0.1:{node.admin_port}"]
    with subprocess.Popen(
        DIE_WITH_PARENT + words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    ) as backup:

        def open_fifo():
            expect(backup.poll() is None, "the backup ended before its cut")
            with contextlib.suppress(OSError):
                return os.open(flags[-1], os.O_WRONLY | os.O_NONBLOCK)
            return None

        def finish():
            os.close(fifo)
            said = backup.communicate(timeout=WATCHDOG)[1]
            return backup.returncode, said

        try:
            fifo = wait_until(open_fifo, "the cut is ready")
            os.unlink(flags[-1])
            yield finish
        finally:
            backup.kill()


def groups_of(node):
    groups = asked("group", "list", "orders", node=node)["groups"]
    return sorted(groups, key=lambda group: group["slot-first"])


def reshape(node, verb, count):
    """Splits or merges the first partition, so that there are `count`."""

    def is_done():
        groups = groups_of(node)
        if any(group.get("operation") for group in groups):
            return False
        if len(groups) != count:
            quorate("group", verb, str(groups[0]["id"]), node=node)
        return len(groups) == count and led(node, "orders")

    wait_until(is_done, f"the {verb} is done", every=0.05)


def transfer(node):
    group = groups_of(node)[0]
    to = next(m["node"] for m in group["members"] if m["node"] != group["leader-node"])

    def leads():
        quorate("group", "transfer", str(group["id"]), f"to={to}", node=node)
        return groups_of(node)[0]["leader-node"] == to

    wait_until(leads, "another node leads", every=0.2)


def move_leader_away(node):
    group = groups_of(node)[0]
    (to,) = {1, 2, 3, 4} - {member["node"] for member in group["members"]}
    done("group", "move", str(group["id"]), f"to={to}", f"from={group['leader-node']}", node=node)
    wait_until(lambda: not groups_of(node)[0].get("operation"), "the move is done", every=0.1)


def a_backup_survives_faults(directory):
    taken = []
    with start(os.path.join(directory, "faults"), nodes=4) as cluster:
        one = cluster.node(1)
        number = make_keyspace(one, "orders", "partitions=hash:4")
        done("settings", "merge-bytes=0", "paused=yes", node=one)

        def take(name, fault, node):
            where, flags = os.path.join(directory, f"beside-{name}"), key_flags(directory, name)
            before = dict(load.acknowledged)
            with backup_after_its_cut(node, where, flags) as finish:
                fault()
                status, said = finish()
            expect(status == 0, f"{name}: {said}")
            taken.append((where, flags, before, dict(load.issued)))

        def a_leader():
            leaders = {group["leader-node"] for group in groups_of(one)}
            return cluster.node(max(leaders))

        def restart():
            victim.kill9()
            victim.start()
            wait_until(victim.is_ready, "the node is back")

        with Load(cluster, number, WRITERS) as load, Transfers(one, "orders", 2):
            take("transfer", lambda: transfer(one), one)
            take("split", lambda: reshape(one, "split", 5), one)
            take("merge", lambda: reshape(one, "merge", 4), one)
            take("move", lambda: move_leader_away(one), one)
            victim = a_leader()
            take("restart", restart, victim)
            victim = a_leader()
            take("death", victim.kill9, victim)
    with start(os.path.join(directory, "faults-target"), nodes=1) as target:
        for where, flags, before, issued in taken:
            with restored(target.node(1), where, *flags) as found:
                judge(found, load, before, issued, WRITERS)


def backups_beside_splits_and_merges_have_every_key(directory):
    with start(os.path.join(directory, "reshaped")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "orders", "partitions=hash:2")
        done("settings", "merge-bytes=0", "paused=yes", node=one)
        with one.client() as client:
            client.must("SELECT", "orders")
            expect(set(client.pipeline([("SET", n, n) for n in range(500)])) == {"OK"}, "writes")
        for attempt in range(8):
            verb, count = ("merge", 2) if attempt % 2 else ("split", 3)
            where = os.path.join(directory, f"reshaped{attempt}")
            quorate("group", verb, str(groups_of(one)[0]["id"]), node=one)
            done("backup", where, node=one)
            with open(os.path.join(where, "manifest.json"), encoding="utf-8") as file:
                rows = sum(group["rows"] for group in json.load(file)["manifest"]["groups"])
            expect(rows == 500, f"a backup beside a {verb} has {rows} of 500 keys")
            reshape(one, verb, count)


def a_backup_gives_way_to_a_later_one(directory):
    first, second = (os.path.join(directory, name) for name in ("overtaken", "overtaking"))
    with start(os.path.join(directory, "two-backups"), nodes=1) as cluster:
        node = cluster.node(1)
        with (
            backup_after_its_cut(node, first, key_flags(directory, "overtaken")) as finish_first,
            backup_after_its_cut(node, second, key_flags(directory, "overtaking")) as finish_second,
        ):
            status, said = finish_first()
            expect(status == 1 and "another backup" in said and not os.path.exists(first), said)
            status, said = finish_second()
            expect(status == 0 and "new snapshot" not in said, f"the later backup: {said}")


def transactions_go_on_beside_backups(directory):
    places = [os.path.join(directory, f"beside{n}") for n in range(3)]
    with start(os.path.join(directory, "beside"), nodes=1) as cluster:
        node = cluster.node(1)
        make_keyspace(node, "orders", "partitions=hash:8", "replicas=1")
        with Transfers(node, "orders", 6) as transfers:
            for where in places:
                done("backup", where, node=node)
                count = len(transfers.took) + 100
                wait_until(lambda count=count: len(transfers.took) > count, "transactions go on")
        aim(max(transfers.took), 0.3, "the slowest transaction beside backups")
        done("ks", "drop", "orders", node=node)
        for where in places:
            with restored(node, where):
                pass


CASES = [
    ("a backup survives faults", a_backup_survives_faults),
    (
        "backups beside splits and merges have every key",
        backups_beside_splits_and_merges_have_every_key,
    ),
    ("a backup gives way to a later one", a_backup_gives_way_to_a_later_one),
    ("transactions go on beside backups", transactions_go_on_beside_backups),
]
