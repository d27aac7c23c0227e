"""What a backup has besides keys: functions, scripts, users, roles and settings."""

import glob
import hashlib
import json
import os
import stat

from backup_faults import key_flags
from verbs import asked, done, make_keyspace, quorate, start

from lib.report import expect, wait_until
from lib.resp import RespError

LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return '%s' end)"
SAGA = {"steps": [{"name": "a", "do": "a"}, {"name": "b", "do": "b"}]}


def write(directory, name, text):
    path = os.path.join(directory, name)
    with open(path, "w", encoding="ascii") as file:
        file.write(text)
    return path


def login(directory, user):
    """Each user's password is its name backwards."""
    return ["--user", user, "--password-file", write(directory, f"{user}.password", user[::-1])]


def password(user):
    return "#" + hashlib.sha256(user[::-1].encode()).hexdigest()


def call_as(node, user, *words):
    with node.client() as client:
        entered = client.call("AUTH", user, user[::-1])
        return entered if isinstance(entered, RespError) else client.call(*words)


def is_refused(reply):
    return isinstance(reply, RespError) and reply.name in ("NOAUTH", "WRONGPASS", "NOPERM")


def functions_and_scripts_come_back(directory):
    where = os.path.join(directory, "functions")
    large = [f"return {n} --" + "x" * 200_000 for n in range(3)]  # more than one block
    with start(os.path.join(directory, "functions-from"), nodes=1) as cluster:
        node = cluster.node(1)
        make_keyspace(node, "orders", "partitions=hash:4", "replicas=1", "history=1h")
        done("saga", "define", "s", write(directory, "saga.json", json.dumps(SAGA)), node=node)
        done("saga", "start", "s", "id=one", node=node)
        with node.client() as client:
            client.must("FUNCTION", "LOAD", LIBRARY % ("mine", "whose", "backup"))
            client.must("SELECT", "orders")
            client.must("FUNCTION", "LOAD", LIBRARY % ("lib", "where", "orders"))
            loaded = [client.must("SCRIPT", "LOAD", text) for text in large]
            client.pipeline([("SET", n % 20, n) for n in range(100)])
        done("backup", where, node=node)
    with start(os.path.join(directory, "functions-to"), nodes=1) as cluster:
        node = cluster.node(1)
        with node.client() as client:
            client.must("FUNCTION", "LOAD", LIBRARY % ("mine", "whose", "target"))
            status, out, said = quorate("restore", where, "--accept-risk", "--json", node=node)
            expect(status == 0 and "library mine of keyspace default is not restored" in said, said)
            counts = json.loads(out)
            expect((counts["libraries"], counts["scripts"]) == (2, 3), out)
            expect(client.must("FCALL", "whose", 0) == b"target", "a library was overwritten")
            expect(isinstance(client.call("FCALL", "where", 0), RespError), "of another keyspace")
            client.must("FCALL", "saga_done", 1, "{saga}", "one/a/do", "ok")
            wait_until(lambda: client.must("XLEN", "{saga}:b") == 1, "the saga takes its next step")
            client.must("SELECT", "orders")
            for key in range(20):
                expect(client.must("FCALL", "where", 1, key) == b"orders", "at every partition")
            replies = [client.must("EVALSHA", sha, 1, "a") for sha in loaded]
            expect(replies == [0, 1, 2], f"the scripts answer {replies}")
    os.truncate(glob.glob(os.path.join(where, "scripts-*.rows"))[0], 50)
    expect(quorate("backup", "verify", where)[0] == 1, "a damaged file of scripts passes")


def make_secured_backup(directory, name, *flags):
    """The backup's directory, and the users and roles that its cluster lists."""
    where, admin = os.path.join(directory, name), login(directory, "admin")
    with start(os.path.join(directory, name + "-from"), nodes=1) as cluster:
        node = cluster.node(1)
        for keyspace in ("orders", "carts", "gone"):
            make_keyspace(node, keyspace, "replicas=1")
        done("settings", "replace-after=10m", "paused=yes", node=node)
        done("ks", "set", "default", "value-bytes-max=1MB", "maxmemory=64mb", node=node)
        done("role", "set", "clerk", "+@read", "~a*", node=node)
        with node.client() as client:
            client.must("SELECT", "orders")
            client.must("SET", "a", "1")
            for user, rules in {
                "admin": ["role=admin"],
                "ann": ["home=orders", "role=clerk", "(+set ~b*)"],
                "bob@x/y": ["home=orders", "keyspace=gone", "+get", "~a"],
                "wide": ["+get", *(f"~{n}:{'k' * 60}&*" for n in range(150))],
                "saver": ["+admin.read", "+admin.backup"],
                "watcher": ["role=operator"],
            }.items():
                client.must("ACL", "SETUSER", user, "on", password(user), *rules)
        done("user", "del", "orders", node=node)
        done("ks", "drop", "gone", node=node)
        done("user", "set", "default", "off", node=node)
        done("user", "set", "carts", "on", *admin, node=node)  # it was turned off with default
        watcher = login(directory, "watcher")
        status, _, said = quorate("backup", where, *flags, *watcher, node=node)
        expect(status == 1 and "admin.backup" in said, f"a backup without the right: {said}")
        done("backup", where, *flags, *login(directory, "saver"), node=node)
        return where, accounts(node, admin)


def accounts(node, admin):
    listed = asked("user", "list", *admin, node=node)
    return listed["users"], listed["roles"]


def has_hash(where):
    with open(os.path.join(where, "users-1.rows"), "rb") as file:
        return password("ann").encode() in file.read()


def a_new_cluster_gets_users_and_settings(directory):
    flags, admin = key_flags(directory, "secured"), login(directory, "admin")
    where, before = make_secured_backup(directory, "secured", *flags)
    expect(not has_hash(where), "an encrypted backup shows the hash of a password")
    with start(os.path.join(directory, "secured-to")) as cluster:
        node = cluster.node(2)
        done("restore", where, "--accept-risk", *flags, node=node)
        after = accounts(node, admin)
        expect(after == before, f"users and roles were {before} and are {after}")
        expect(call_as(node, "ann", "GET", "a") == b"1", "a user's password and role")
        for user in ("default", "orders"):
            expect(is_refused(call_as(node, user, "GET", "a")), f"{user} is open")
        settings = asked("settings", *admin, node=node)["settings"]
        expect((settings["replace-after"], settings["paused"]) == (600, "no"), f"{settings}")
        shown = asked("ks", "show", "default", *admin, node=node)["keyspace"]
        expect((shown["value-bytes-max"], shown["maxmemory"]) == (1 << 20, 64 << 20), f"{shown}")


def a_live_cluster_keeps_users_and_settings(directory):
    where, _ = make_secured_backup(directory, "plain")
    mode = os.stat(os.path.join(where, "users-1.rows")).st_mode
    expect(has_hash(where) and not mode & stat.S_IRWXO, f"the file of users has mode {mode:o}")
    root = login(directory, "root")
    with start(os.path.join(directory, "live"), nodes=1) as cluster:
        node = cluster.node(1)

        def restore(*words):
            status, _, said = quorate("restore", where, "--accept-risk", *words, node=node)
            expect(status == 0, said)
            return said

        make_keyspace(node, "other", "replicas=1")
        said = restore(*root)  # a cluster without users ignores the name
        expect("--only users" in said and "replace-after=600" in said, said)
        expect(asked("user", "list", node=node)["open"], "clients of a live cluster are shut out")
        for keyspace in ("orders", "carts"):
            done("ks", "drop", keyspace, node=node)

        done("role", "set", "clerk", "+@all", "~*", node=node)
        with node.client() as client:
            client.must("SET", "live", "1")
            client.must("ACL", "SETUSER", "root", "on", password("root"), "role=admin")
            client.must("ACL", "SETUSER", "admin", "on", ">another", "+ping")
        done("user", "set", "default", "off", node=node)
        before = accounts(node, root)
        expect("--only users" in restore("orders", *root), "nothing is said of the users")
        expect(accounts(node, root) == before, "the restore of a keyspace changed users")
        names = [k["name"] for k in asked("ks", "list", *root, node=node)["keyspaces"]]
        expect("orders" in names and "carts" not in names, f"the keyspaces are {names}")

        said = restore("--only", "users", *root)
        users, roles = accounts(node, root)
        expect(all(user in users for user in before[0]) and roles == before[1], "overwritten")
        expect(is_refused(call_as(node, "admin", "PING")), "a password was overwritten")
        expect(call_as(node, "bob@x/y", "GET", "a") == b"1", "a missing user is added")
        for user in ("ann", "carts"):  # with the cluster's wider role; without a password
            expect(f"user {user} is restored as off" in said, said)
            expect(is_refused(call_as(node, user, "GET", "a")), f"{user} gets in")

        expect(asked("settings", *root, node=node)["settings"]["replace-after"] == 300, "settings")
        restore("--only", "settings", *root)
        expect(asked("settings", *root, node=node)["settings"]["replace-after"] == 600, "settings")
        for words, wanted in ((["nothing"], 1), (["--only", "all"], 2)):
            status, _, said = quorate("restore", where, *words, *root, node=node)
            expect(status == wanted, f"restore {words}: {status} {said}")


CASES = [
    ("a restore brings functions and scripts, and sagas go on", functions_and_scripts_come_back),
    ("a restore gives a new cluster users and settings", a_new_cluster_gets_users_and_settings),
    ("a restore leaves a live cluster its users", a_live_cluster_keeps_users_and_settings),
]
