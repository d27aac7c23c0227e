"""A restore as it meets the admin port: failures on the way, rights, limits and bad batches."""
import base64
import json
import os
import socket
import struct
import subprocess
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.commands import read_table
from lib.patience import patient
from lib.released import LEVEL_2, released_binary
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import encode
from lib.single import PASSWORD, command, request, require_login, single_node

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
ROUTE = "/v1/keyspaces/default/restore"


def back_up(directory: str, name: str, writes: list[tuple]) -> str:
    where = os.path.join(directory, name)
    with single_node(directory) as node, node.client() as client:
        for words in writes:
            client.must(*words)
        status, said = command("backup", where, node=node)
        expect(status == 0, said)
    return where


def survives_the_death_of_the_leader(directory: str) -> None:
    """Each list takes several requests, which may neither be repeated nor overtake each other."""
    elements = [b"%0500d" % n for n in range(1000)]
    lists, large = [f"list{n}" for n in range(16)], os.urandom(5 << 20)
    where = back_up(directory, "lists",
                    [*(("RPUSH", key, *elements) for key in lists), ("SET", "large", large)])
    with Cluster(os.path.join(directory, "dying"), 3, LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        asked = cluster.followers()[0]
        words = [binary(), "restore", where, "--accept-risk", "--json", "--only", "keyspaces",
                 "--node", f"{asked.host}:{asked.admin_port}"]
        with (subprocess.Popen(DIE_WITH_PARENT + words, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE) as restore, patient(asked) as client):
            wait_until(lambda: client.must("DBSIZE") or restore.poll() is not None, "a first key")
            leader = cluster.leader()
            if leader is not asked:
                leader.kill9()
            out, said = restore.communicate(timeout=WATCHDOG)
            expect(restore.returncode == 0 and json.loads(out)["keys"] == 17, f"{out!r} {said!r}")
            for key in lists:
                expect(client.must("LRANGE", key, 0, -1) == elements, f"{key} differs")
            expect(client.must("GET", "large") == large, "the large string differs")


def needs_the_right_to_the_keys(directory: str) -> None:
    where = back_up(directory, "rights", [("RPUSH", "b", 1), ("FUNCTION", "LOAD", LIBRARY)])
    log, password = Path(directory, "audit.log"), Path(directory, "password")
    password.write_text(PASSWORD, encoding="ascii")
    users = {"reader": ["+@all", "-@admin", "+admin.read", "~*"],
             "narrow": ["+@all", "-@admin", "+admin.write", "~a*"],
             "no-push": ["+@all", "-@admin", "+admin.write", "-rpush", "~*"],
             "restorer": ["+@all", "-@admin", "+admin.write", "~*"]}
    with single_node(directory, "--audit-file", str(log)) as node, node.client() as client:
        require_login(node)
        client.must("AUTH", "admin", PASSWORD)
        for user, rules in users.items():
            client.must("ACL", "SETUSER", user, "on", f">{PASSWORD}", *rules)
            status, said = command("restore", where, "--user", user, "--password-file", password,
                                   node=node)
            may = user == "restorer"
            expect((status, client.must("DBSIZE")) == (int(not may), int(may)), f"{user}: {said}")
        lines = [json.loads(line) for line in log.read_text(encoding="utf-8").splitlines()]
    seen = [(line["event"], line.get("user"), line.get("what", "")) for line in lines]
    for event, user, what in (("refused", "reader", "admin.write"), ("refused", "narrow", "eval"),
                              ("admin", "restorer", f"POST {ROUTE}"),
                              ("admin", "restorer", "FUNCTION LOAD REPLACE ")):
        expect(any(line[:2] == (event, user) and line[2].startswith(what) for line in seen),
               f"no line of {user} with {what}: {seen}")


def says_that_it_is_incomplete(directory: str) -> None:
    where = back_up(directory, "wide", [("SET", "k", "v" * 100_000)])
    with single_node(directory, "--value-max", "64KB") as node:
        status, said = command("restore", where, node=node)
        expect(status == 1 and "TOOBIG" in said and "default is incomplete" in said, said)


def refuses_bad_batches(directory: str) -> None:
    def framed(*words: str, db: int = 0) -> bytes:
        return struct.pack("<BI", db, len(encode(*words))) + encode(*words)

    with single_node(directory) as node, node.client() as client:
        # A restore may send Q.CONSUMER RESTORE, but these arguments are no row of a backup.
        internal = [framed(*name.split("|"), *["1"] * count) for count in range(1, 5)
                    for name, row in read_table(client).items() if row.is_internal]
        expect(internal, "the command table has no internal command")
        for batch in (b"\0", framed("SET", "k", "v")[:-1], framed("FLUSHALL"), *internal,
                      framed("SET", "k", "v", db=16)):
            status, said = request(node, "POST", ROUTE, batch)
            expect(status == 409, f"{batch!r}: {status} {said}")
        expect(request(node, "POST", "/v1/keyspaces/core/restore", b"")[0] == 404, "the core")
        answer = request(node, "POST", ROUTE, framed("SET", "k", "v") + framed("FLUSHALL"))
        expect(answer == (200, "\1\0\0\0") and client.must("GET", "k") == b"v", f"{answer}")


def refuses_an_upload_before_its_body(directory: str) -> None:
    with single_node(directory) as node, node.client() as client:
        require_login(node)
        client.must("AUTH", "admin", PASSWORD)
        client.must("ACL", "SETUSER", "nobody", "on", f">{PASSWORD}")
        login = base64.b64encode(f"nobody:{PASSWORD}".encode()).decode()
        with socket.create_connection((node.host, node.admin_port), WATCHDOG) as stalled:
            stalled.sendall(f"POST {ROUTE} HTTP/1.1\r\nHost: {node.host}\r\nAuthorization: Basic "
                            f"{login}\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
            answer = stalled.recv(4096)
        expect(answer.startswith(b"HTTP/1.1 403"), f"{answer!r}")


def meets_a_cluster_of_the_last_release(directory: str) -> None:
    where = os.path.join(directory, "described")
    with single_node(directory) as node, node.client() as client:
        expect(command("ks", "create", "k", "replicas=1", "description=x", node=node)[0] == 0, "k")
        client.must("SET", "a", "1")
        expect(command("backup", where, node=node)[0] == 0, "the backup")
    with Cluster(os.path.join(directory, "old"), nodes=1) as cluster:
        cluster.binary = released_binary(LEVEL_2)
        cluster.start()
        node = cluster.node(1)
        status, said = command("restore", where, node=node)
        expect(status == 1 and "older program" in said, said)
        expect(request(node, "GET", "/v1/keyspaces/k")[0] == 404, "a refused restore created k")
        node.terminate()
        cluster.binary = binary()
        cluster.start()
        status, said = command("restore", where, node=node)
        expect(status == 0 and "without its description" in said, said)


def keeps_a_long_key_file_of_another_cluster(directory: str) -> None:
    keys = Path(directory, "long.keys")
    with single_node(directory) as node:
        for padding in (2 << 20, 20 << 20):  # as for thousands of keyspaces; beyond any limit
            text = json.dumps({"cluster": "f" * 32, "backup-keys": []}) + " " * padding
            keys.write_text(text, encoding="ascii")
            status, said = command("backup", "keys", keys, node=node)
            expect(status == 1 and "another cluster" in said, said)
            expect(keys.read_text(encoding="ascii") == text, "the file was replaced")


def restores_the_longest_rule(directory: str) -> None:
    pattern = ":" * 16000  # each byte is percent-encoded
    backup = back_up(directory, "long-rule", [("ACL", "SETUSER", "ann", "on", f"~{pattern}")])
    with single_node(directory) as node:
        status, said = command("restore", backup, node=node)
        expect(status == 0, said)
        expect(pattern in request(node, "GET", "/v1/users/ann")[1], "the rule is not restored")


CASES = [
    ("a restore brings back a user's longest rule", restores_the_longest_rule),
    ("a user without the right reserves no room for an upload", refuses_an_upload_before_its_body),
    ("a restore into an older cluster does all or nothing", meets_a_cluster_of_the_last_release),
    ("a long key file of another cluster stays", keeps_a_long_key_file_of_another_cluster),
    ("a restore survives the death of the leader", survives_the_death_of_the_leader),
    ("a restore needs the right to its keys, and is audited", needs_the_right_to_the_keys),
    ("a restore that is refused says that it is incomplete", says_that_it_is_incomplete),
    ("a node refuses bad batches, and acknowledges what came before", refuses_bad_batches),
]
