"""Encryption at rest, from outside: what can be found on the disk, and who may read it."""
import os
import secrets
import shutil
import subprocess

from verbs import asked, done, led, make_keyspace, quorate, start
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until

KEY, FIELD, VALUE = (f"{what}-that-nobody-else-has-{secrets.token_hex(8)}" for what in ("key", "field", "value"))
BRISK = ["--checkpoint-every", "300ms", "--wal-segment", "2MB", "--value-max", "64KB"]


def master(directory, name="master"):
    """A file with a new master key."""
    path = os.path.join(directory, name)
    os.makedirs(directory, exist_ok=True)
    with open(path, "w", encoding="ascii") as f:
        f.write(secrets.token_hex(32) + "\n")
    return path


def write_markers(node, count=300):
    """Small and large ones, in rows of all kinds, and some that are deleted again."""
    with node.client() as c:
        for i in range(count):
            c.must("SET", f"{KEY}:{i}", f"{VALUE}:{i}" * 20)
            c.must("HSET", f"{KEY}:hash", f"{FIELD}:{i}", f"{VALUE}:{i}")
        c.must("DEL", f"{KEY}:list")
        c.must("RPUSH", f"{KEY}:list", *[f"{VALUE}:{i}" * 10 for i in range(2000)])
        for i in range(0, count, 3):
            c.must("DEL", f"{KEY}:{i}")


def check_markers(node, count=300):
    with node.client() as c:
        for i in range(count):
            wanted = None if i % 3 == 0 else (f"{VALUE}:{i}" * 20).encode()
            expect(c.call("GET", f"{KEY}:{i}") == wanted, f"{KEY}:{i} is not what it was")
        expect(c.call("HGET", f"{KEY}:hash", f"{FIELD}:7") == f"{VALUE}:7".encode(), "a field is not what it was")
        expect(c.call("LLEN", f"{KEY}:list") == 2000, "a list is not what it was")


def found(directory):
    """Files that have one of the markers, whatever they are."""
    done = subprocess.run(["grep", "-rlaF", "-e", KEY, "-e", FIELD, "-e", VALUE, directory], capture_output=True, text=True, check=False)
    gone = [line for line in done.stderr.splitlines() if line.endswith("No such file or directory")]  # compacted away meanwhile
    expect(len(gone) == len(done.stderr.splitlines()) and os.path.isdir(directory), done.stderr)
    return sorted(os.path.relpath(path, directory) for path in done.stdout.split("\n") if path)


def checkpointed(node):
    """All that was written before is in the store."""
    wait_until(lambda: node.metric("store_dirty_bytes") == 0, f"node {node.id} has written a checkpoint")


def split_at_a_marker(node):
    """Boundaries of groups are keys of users, and more places than rows have them."""
    done("settings", "merge-bytes=0", node=node)  # or the halves merge again within a second
    make_keyspace(node, "ranges", "partitions=range")
    number = asked("ks", "show", "ranges", node=node)["keyspace"]["id"]
    with node.client() as c:
        c.must("SELECT", number)
        for i in range(100):
            c.must("SET", f"{KEY}:{i:03}", VALUE)
    group = asked("group", "list", "ranges", node=node)["groups"][0]["id"]
    done("group", "split", str(group), f"at={KEY}:050", node=node)
    wait_until(lambda: led(node, "ranges") and len(asked("group", "list", "ranges", node=node)["groups"]) == 2, "the group is split")


def nothing_stored_can_be_found(directory):
    key = master(directory)
    with start(os.path.join(directory, "plain"), nodes=1, flags=BRISK) as cluster:
        write_markers(cluster.node(1), 20)
        checkpointed(cluster.node(1))
        there = found(cluster.node(1).dir)
        expect({f.split("/")[0] for f in there} == {"wal", "store"}, f"in plain the search finds them in {there}")
    with start(os.path.join(directory, "sealed"), flags=[*BRISK, "--master-key-file", key]) as cluster:
        write_markers(cluster.leader())
        one, two, three = cluster.nodes
        split_at_a_marker(one)
        with open(f"/proc/{one.pid}/coredump_filter", encoding="ascii") as f:
            expect(int(f.read(), 16) == 0, "a core dump would have its memory")
        for n in cluster.nodes:
            cluster.wait_caught_up(n)
        one.kill9()
        two.terminate()
        two.wipe()  # it gets a snapshot
        one.start()
        two.start()
        cluster.wait_ready()
        for n in cluster.nodes:
            cluster.wait_caught_up(n)
        write_markers(cluster.leader())
        for n in cluster.nodes:
            cluster.wait_caught_up(n)
            checkpointed(n)
            expect(not found(n.dir), f"node {n.id} has markers in {found(n.dir)}")
        check_markers(three)
        cluster.kill_all()
        for n in cluster.nodes:
            expect(not found(n.dir), f"after kill -9 node {n.id} has markers in {found(n.dir)}")
        cluster.start()
        check_markers(cluster.leader())


def listing(directory):
    return {os.path.join(at, f): os.stat(os.path.join(at, f)).st_mtime_ns for at, _, files in os.walk(directory) for f in files
            if f != "lock"}


def refused(node, *flags):
    """A start by these flags ends by itself, and has changed nothing."""
    before = listing(node.dir)
    node.flags = list(flags)
    node.start()
    code = node.wait_dead()
    expect(code == 1, f"it ended with {code}")
    expect(listing(node.dir) == before, f"it changed {set(listing(node.dir).items()) ^ set(before.items())}")
    return node.log_since_start()


def only_the_right_master_key_opens_a_node(directory):
    key, other, text = master(directory), master(directory, "other"), os.path.join(directory, "text")
    with open(text, "w", encoding="ascii") as f:
        f.write("correct horse battery staple\n")
    with Cluster(os.path.join(directory, "one"), nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        node = cluster.node(1)
        node.flags = ["--master-key-file", key]
        cluster.start()
        with node.client() as c:
            c.must("SET", KEY, VALUE)
        node.terminate()
        for flags, words in ([], "--master-key-file"), (["--master-key-file", other], "another master key"), \
                (["--master-key-file", text], "64 hex digits"), (["--master-key-file", text + "s"], "No such file"), \
                (["--master-key-command", "exit 3"], "status 3"), (["--master-key-file", key, "--master-key-command", "id"], "one of them"):
            said = refused(node, *flags)
            expect(words in said, f"{flags}: {said}")
        os.rename(os.path.join(node.dir, "keys"), os.path.join(directory, "keys"))
        expect("`keys`" in refused(node, "--master-key-file", key), "it does not say what is gone")
        os.rename(os.path.join(directory, "keys"), os.path.join(node.dir, "keys"))
        node.flags = ["--master-key-command", f"cat '{key}'"]
        cluster.start()
        with node.client() as c:
            reply = c.call("GET", KEY)
            expect(reply == VALUE.encode(), f"GET answers {reply!r}")


def a_start_that_waits_for_its_key_says_so(directory: str) -> None:
    """From a pipe that nobody writes."""
    with Cluster(os.path.join(directory, "waits"), nodes=1) as cluster:
        node, pipe = cluster.node(1), os.path.join(cluster.dir, "pipe")
        os.mkfifo(pipe)
        for flags in ["--master-key-file", pipe], ["--master-key-command", f"exec setpriv --pdeathsig KILL cat '{pipe}'"]:
            node.flags = flags
            node.start()
            wait_until(lambda: "has not returned the master key" in node.log_since_start(), f"{flags[0]}: it says what it waits for")
            node.terminate()


def a_plain_directory_goes_on_encrypted(directory):
    key, newer = master(directory, "older"), master(directory, "newer")
    with Cluster(os.path.join(directory, "over"), nodes=1, flags=[*BRISK, *LONG_REQUEST_TIMEOUT]) as cluster:
        node = cluster.node(1)
        cluster.start()
        write_markers(node, 50)
        checkpointed(node)
        node.terminate()
        node.flags = [*BRISK, "--master-key-file", key]
        cluster.start()
        check_markers(node, 50)
        write_markers(node, 100)
        node.kill9()
        with open(key, encoding="ascii") as old, open(newer, "a", encoding="ascii") as both:
            both.write(old.read())
        node.flags = [*BRISK, "--master-key-file", newer]
        cluster.start()
        check_markers(node, 100)
        node.terminate()
        expect("another master key" in refused(node, "--master-key-file", key), "the old master key opens it still")


def told(node):
    return asked("encryption", node=node)["nodes"][0]


def keys_are_changed_while_a_node_works(directory):
    key = master(directory, "first")
    with start(os.path.join(directory, "changed"), nodes=1, flags=BRISK) as cluster:
        node = cluster.node(1)
        expect(not told(node)["encrypted"], "a plain node says that it is encrypted")
        expect("--master-key-file" in quorate("encryption", "rotate", node=node)[1], "it does not say how to encrypt")
        write_markers(node)
        checkpointed(node)
        node.terminate()
        node.flags = [*BRISK, "--master-key-file", key]
        cluster.start()
        wait_until(lambda: not told(node)["busy"], "what was plain is written anew")
        there = [f for f in found(node.dir) if f.startswith("store")]
        expect(not there, f"plain tables are left: {there}")
        before = told(node)
        with open(key, "r+", encoding="ascii") as f:
            old = f.read()
            f.seek(0)
            f.write(secrets.token_hex(32) + "\n")
        done("encryption", "rotate", node=node)
        wait_until(lambda: told(node)["newest"] == before["newest"] + 1 and not told(node)["busy"], "there is a new key")
        expect(told(node)["master-key"] != before["master-key"], "the file of keys has the old master key")
        check_markers(node)
        node.kill9()
        node.flags = [*BRISK, "--master-key-file", key]
        cluster.start()
        check_markers(node)
        write_markers(node, 100)
        node.terminate()
        with open(key, "w", encoding="ascii") as f:
            f.write(old)
        expect("another master key" in refused(node, "--master-key-file", key), "the old master key opens it still")


def an_erased_keyspace_is_in_no_backup(directory):
    key, kept, where = master(directory, "backups"), os.path.join(directory, "kept.keys"), os.path.join(directory, "sealed-backup")
    flags = ["--master-key-file", key, "--keys", kept]
    with start(os.path.join(directory, "erasing"), nodes=1) as cluster:
        node = cluster.node(1)
        numbers = {name: make_keyspace(node, name, "replicas=1") for name in ("orders", "carts", "mails")}
        write_markers(node, 50)
        for number in numbers.values():
            with node.client() as c:
                c.must("SELECT", number)
                c.must("SET", KEY, VALUE)
        code, _, said = quorate("backup", where, "--master-key-file", key, node=node)
        expect(code == 2 and "--keys FILE" in said, f"a backup without its keys: {code} {said}")
        done("backup", where, *flags, node=node)
        expect(not found(where), f"markers are in {found(where)}")
        expect("were not checked" in done("backup", "verify", where, node=node), "it read without a key")
        done("backup", "verify", where, *flags, node=node)
        done("ks", "erase", "carts", node=node)
        done("ks", "drop", "mails", "--yes", node=node)
        done("backup", "keys", kept, node=node)
    with start(os.path.join(directory, "erased"), nodes=1) as cluster:
        node = cluster.node(1)
        code, _, said = quorate("restore", where, "--accept-risk", node=node)
        expect(code == 1 and "none of its keys" in said, f"restored without a key: {code} {said}")
        code, out, said = quorate("restore", where, "--accept-risk", *flags, node=node)
        expect(code == 0 and "carts cannot be restored" in said and "mails cannot be restored" in said, f"{code} {out} {said}")
        check_markers(node, 50)
        number = asked("ks", "show", "orders", node=node)["keyspace"]["id"]
        with node.client() as c:
            c.must("SELECT", number)
            expect(c.call("GET", KEY) == VALUE.encode(), "orders is not what it was")
        expect(quorate("ks", "show", "carts", node=node)[0] == 1, "there is a keyspace that was erased")


def a_log_that_was_not_mounted_keeps_its_keys(directory):
    flags = ["--checkpoint-every", "1h", "--master-key-file", master(directory)]
    with start(os.path.join(directory, "unmounted"), flags=flags) as cluster:
        nodes = [cluster.node(number) for number in (1, 2, 3)]
        write_markers(nodes[0])
        done("encryption", "rotate", node=nodes[0])
        for node in nodes:
            wait_until(lambda n=node: n.metric("encryption_key") == 2, "each node has the new key")
        cluster.kill_all()
        cluster.start()  # from now on only the log needs the first key
        cluster.kill_all()
        for node in nodes:
            log = os.path.join(node.dir, "wal")
            os.rename(log, log + ".away")
            node.start()
            wait_until(lambda n=node: (n.ask("/v1/encryption") or {}).get("busy") is False, "it has looked at its keys")
            node.terminate()
            shutil.rmtree(log)
            os.rename(log + ".away", log)
        cluster.start()
        check_markers(nodes[0])


CASES = [
    ("nothing that is stored can be found on an encrypted disk", nothing_stored_can_be_found),
    ("only the right master key opens a node", only_the_right_master_key_opens_a_node),
    ("a start that waits for its master key says so, and can be stopped", a_start_that_waits_for_its_key_says_so),
    ("a plain directory goes on encrypted, and its master key is changed", a_plain_directory_goes_on_encrypted),
    ("keys are changed while a node works", keys_are_changed_while_a_node_works),
    ("a start without the log's disk keeps the log's keys", a_log_that_was_not_mounted_keeps_its_keys),
    ("an erased keyspace is in no backup", an_erased_keyspace_is_in_no_backup),
]
