#!/usr/bin/env python3
"""etcd's Auth service and Redis clients of an etcd keyspace, on three nodes with TLS.

transcript.txt has the output of etcd 3.7. `SERVER=etcd run.py` checks that file against etcd
itself, and with UPDATE=1 rewrites the outputs. ETCDCTL names another etcdctl."""
import base64
import contextlib
import json
import os
import re
import shlex
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.etcd import EtcdApiCluster, RealEtcd, b64, expect_line
from lib.report import Failed, expect, run, wait_until
from lib.resp import RespError

TRANSCRIPT = Path(__file__).with_name("transcript.txt")
BCRYPT = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # of "secret"
ROOT = "root:secret"


def equal(got, wanted):
    expect(got == wanted, f"{got!r}, not {wanted!r}")


def refused(reply, text):
    expect(isinstance(reply, RespError) and text in reply, f"{reply!r} lacks {text!r}")


def transcript(cluster):
    """Each line `USER$ WORDS` runs at the next node, so every change must have reached them all."""
    wanted = TRANSCRIPT.read_text(encoding="utf-8")
    got = ""
    for number, (user, words) in enumerate(re.findall(r"^(\S*)\$ (.*)$", wanted, re.MULTILINE)):
        done = cluster.try_etcdctl(*shlex.split(words), user=user,
                                   at=cluster.nodes[number % len(cluster.nodes)])
        errors = [line for line in done.stderr.splitlines(True) if not line.startswith("{")]
        output = done.stdout.replace(" (prefix )", "")  # etcdctl 3.4 calls the empty key a prefix
        got += f"{user}$ {words}\n{output}{''.join(errors)}"
        got += f"[exit {done.returncode}]\n" if done.returncode else ""
    if os.environ.get("UPDATE"):
        TRANSCRIPT.write_text(got, encoding="utf-8")
        return
    steps = [re.split(r"^(?=\S*\$ )", text, flags=re.MULTILINE) for text in (got, wanted)]
    differing = [f"{ours}--- etcd:\n{theirs}"
                 for ours, theirs in zip(*steps, strict=True) if ours != theirs]
    expect(not differing, "\n".join(differing))


def call(cluster, token, path, at=None, **body):
    """The reply of the JSON gateway, or the text of its error."""
    status, reply = cluster.post("/v3/" + path, body, at, {"Authorization": token} if token else {})
    return reply if status == 200 else reply["message"]


def login(cluster, name, password="secret", at=None):
    reply = call(cluster, "", "auth/authenticate", at, name=name, password=password)
    expect("token" in reply, f"{name}: {reply}")
    return reply["token"]


def add_user(cluster, name, *grants):
    """A user with a bcrypt hash, and a role of the same name with (access, prefix) permissions."""
    root = login(cluster, "root")
    steps = [("user/add", {"name": name, "hashedPassword": b64(BCRYPT)}),
             ("role/add", {"name": name}), ("user/grant", {"user": name, "role": name})]
    steps += [("role/grant", {"name": name, "perm": {
        "permType": access, "key": b64(prefix + "/"), "range_end": b64(prefix + "0")}})
        for access, prefix in grants]
    for path, body in steps:
        succeeds(call(cluster, root, "auth/" + path, **body))
    return login(cluster, name)


def succeeds(reply):
    expect(isinstance(reply, dict), reply)
    return reply


def denied(reply):
    equal(reply, "etcdserver: permission denied")


def transactions(cluster):
    token = add_user(cluster, "txn", ("READWRITE", "rw"), ("WRITE", "w"), ("READ", "r"))

    def txn(**body):
        return call(cluster, token, "kv/txn", **body)

    def put(key, **more):
        return {"request_put": {"key": b64(key), **more}}

    def nested(key):
        return {"request_txn": {"compare": [{"key": b64(key)}]}}

    succeeds(txn(compare=[{"key": b64("r/a")}], success=[put("w/a"), nested("r/b")]))
    denied(txn(compare=[{"key": b64("w/a")}]))
    denied(txn(compare=[{"key": b64("r/a"), "range_end": b64("s")}]))
    denied(txn(success=[put("rw/a")], failure=[put("r/a")]))
    denied(txn(failure=[nested("other")]))
    denied(txn(success=[put("w/a", prev_kv=True)]))
    denied(txn(success=[{"request_delete_range": {"key": b64("w/a"), "prev_kv": True}}]))
    expect("kvs" not in call(cluster, token, "kv/range", key=b64("rw/a")), "a refused Txn wrote")


def leases(cluster):
    root, token = login(cluster, "root"), add_user(cluster, "lessee", ("READWRITE", "mine"))
    own, other = (succeeds(call(cluster, token, "lease/grant", TTL=600))["ID"] for _ in "12")
    succeeds(call(cluster, root, "kv/put", key=b64("theirs"), lease=other))
    succeeds(call(cluster, token, "kv/put", key=b64("mine/a"), lease=own))
    denied(call(cluster, token, "kv/put", key=b64("mine/b"), lease=other))
    denied(call(cluster, token, "kv/txn", success=[
        {"request_put": {"key": b64(f"mine/{lease}"), "lease": lease}} for lease in (own, other)]))
    denied(call(cluster, token, "lease/revoke", ID=other))
    denied(call(cluster, token, "lease/timetolive", ID=other, keys=True))
    for lease, is_allowed in ((own, True), (other, False)):
        done = cluster.try_etcdctl("lease", "keep-alive", "--once", f"{int(lease):x}",
                                   user="lessee:secret")
        equal(done.returncode == 0, is_allowed)
    succeeds(call(cluster, token, "lease/revoke", ID=own))
    denied(call(cluster, token, "lock/lock", name=b64("theirs")))


def watches(cluster):
    add_user(cluster, "watcher", ("READ", "seen"))
    start = cluster.etcdctl_json("put", "seen/a", "1")["header"]["revision"]
    watch = cluster.etcdctl_command("watch", "--prefix", "seen/", "--rev", start)
    with cluster.running(watch, at=cluster.node(3), user="watcher:secret") as watcher:
        for line in ("PUT", "seen/a", "1"):
            expect_line(watcher, line)
        cluster.etcdctl("role", "revoke-permission", "watcher", "--prefix", "seen/",
                        at=cluster.node(1))
        cluster.etcdctl("put", "seen/b", "2")
        expect("seen/b" not in watcher.communicate(timeout=120)[0], "an event after the revocation")
    done = cluster.try_etcdctl("watch", "seen/a", user="watcher:secret")
    expect(done.returncode and "permission denied" in done.stderr, done)


def hours(cluster):
    """The window ends with the current minute, or with the next if little of it is left."""
    add_user(cluster, "shift", ("READ", "shift"))
    start = cluster.etcdctl_json("put", "shift/a", "1")["header"]["revision"]
    watch = cluster.etcdctl_command("watch", "shift/a", "--rev", start)
    with cluster.running(watch, at=cluster.node(3), user="shift:secret") as watcher:
        expect_line(watcher, "PUT")
        now = time.time()
        first, end = (time.strftime("%H:%M", time.gmtime(now + s)) for s in (-3600, 65))
        cluster.quorate("user", "set", "shift", f"hours={first}-{end}")
        watcher.communicate(timeout=180)
        expect(time.time() >= (now + 65) // 60 * 60, "the watch ended within its hours")


def tokens(cluster):
    def read(token, node):
        return call(cluster, token, "kv/range", node, key=b64("t/a"))

    invalid = "etcdserver: invalid auth token"
    token = add_user(cluster, "holder", ("READ", "t"))
    for node in cluster.nodes:
        succeeds(read(token, node))
    succeeds(read("Bearer " + token, None))
    claims = base64.urlsafe_b64decode(token + "==").replace(b"\x06holder", b"\x04root")
    equal(read(base64.urlsafe_b64encode(claims).decode().rstrip("="), None), invalid)
    with contextlib.closing(cluster.http()) as connection:  # a client renews on this response
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("t")}}),
                           {"Authorization": "expired"})
        refused = json.loads(connection.getresponse().readline())["result"]
    equal(refused["cancel_reason"], f"rpc error: code = Unauthenticated desc = {invalid}")
    equal((refused["canceled"], refused["header"].get("revision")), (True, None))

    cluster.quorate("secret", "renew")
    for node in cluster.nodes:
        wait_until(lambda node=node: read(token, node) == invalid, "the old secret is retired")
    token = login(cluster, "holder")
    for node in cluster.nodes:
        succeeds(read(token, node))

    succeeds(call(cluster, login(cluster, "root"), "auth/user/changepw", name="holder",
                  password="new"))
    for node in cluster.nodes:
        equal(read(token, node), invalid)
    for name in ("default", "etcd"):  # they have no password
        expect("authentication failed" in call(cluster, "", "auth/authenticate", name=name), name)


def certificates(cluster):
    cluster.etcdctl("user", "add", "kube", "--no-password")
    cluster.etcdctl("user", "grant-role", "kube", "root")
    for name, error in (("kube", ""), ("stranger", "permission denied")):
        chain, key = cluster.authority.user(name)
        done = cluster.try_etcdctl("--cert", chain, "--key", key, "put", "k", name, user="")
        expect(error in done.stderr and bool(done.returncode) == bool(error), done)


def other_listeners(cluster):
    with cluster.node(2).client() as client:
        equal(client.call("SET", "k", "v"), "OK")  # in the keyspace `default`
        refused(client.call("SELECT", "etcd"), "NOAUTH")
        refused(client.call("ACL", "SETUSER", "me", "on", ">p", "role=admin"), "NOAUTH")
        client.call("AUTH", "etcd", "any")
        refused(client.call("GET", "k"), "NOAUTH")
    flags, cluster.command_flags = cluster.command_flags, cluster.command_flags[:2]
    try:
        cluster.quorate("ks", "list")
        for words in (["ks", "set", "etcd", "auth=optional"], ["user", "set", "me", "on"]):
            try:
                cluster.quorate(*words)
            except Failed as error:
                expect("authentication required" in str(error), error)
            else:
                raise Failed(f"an anonymous client ran {words}")
    finally:
        cluster.command_flags = flags


def redis_client(cluster, user="root"):
    client = cluster.node(2).client()
    client.must("AUTH", user, "secret")
    return client


def scan(client, *options):
    keys, cursor = [], b"0"
    while True:
        cursor, found = client.must("SCAN", cursor, *options)
        keys += found
        if cursor == b"0":
            return keys


def redis_commands(cluster):
    with redis_client(cluster) as client:
        steps = [("GET x/a", None), ("SET x/a 1 XX", None), ("SET x/a 1 NX", "OK"),
                 ("SET x/a 2 NX", None), ("SET x/a 2 NX GET", b"1"), ("SET x/a 3 GET", b"1"),
                 ("SET x/b 4 GET", None), ("SET x/b 5 XX", "OK"), ("GET x/a", b"3"),
                 ("MGET x/a x/none x/b", [b"3", None, b"5"]), ("EXISTS x/a x/a x/none", 2),
                 ("DEL x/b x/b x/none", 1), ("EXISTS x/b", 0), ("PING", "PONG")]
        equal(client.pipeline([words.split() for words, _ in steps]), [reply for _, reply in steps])
        row = cluster.etcdctl_json("get", "x/a")["kvs"][0]
        equal((row["version"], row["value"]), (2, b64("3")))
        watch = cluster.etcdctl_command("watch", "x/b", "--rev", row["create_revision"])
        with cluster.running(watch) as watcher:
            for line in ("PUT", "x/b", "4", "PUT", "x/b", "5", "DELETE", "x/b"):
                expect_line(watcher, line)

        keys = [b"s/%03d" % i for i in range(200)]
        replies = client.pipeline([words for key in keys for words in (
            ["GET", "s/last"], ["SET", key, "v"], ["SET", "s/last", key])])
        equal(replies[::3], [None, *keys[:-1]])
        equal(scan(client, "MATCH", "s/[01]*", "COUNT", "7"), keys)
        expect(b"x/a" in scan(client), "SCAN misses a key")
        expect(b"redis_version" in client.must("INFO"), "INFO")


def redis_refusals(cluster):
    with redis_client(cluster) as client:
        for words in ("INCR n", "EXPIRE n 1", "SET n 1 EX 5", "EVAL return 0", "FLUSHALL",
                      "WATCH n", "AT local GET n", "Q.TXN BEGIN", "DBSIZE", "SCAN 7", "BLPOP n 0"):
            refused(client.call(*words.split()), "model=etcd")
        refused(client.call("SET", "", "v"), "empty")
        refused(client.call("SET", "n", "v" * 2_000_000), "larger")
        replies = client.pipeline([["MULTI"], ["SET", "n", "1"], ["EXEC"], ["GET", "n"]])
        refused(replies[1], "Txn")
        refused(replies[2], "EXECABORT")
        equal(replies[3], None)


def redis_ranges(cluster):
    add_user(cluster, "cache", ("READWRITE", "c"), ("READ", "d"))
    cluster.etcdctl("put", "d/a", "1")
    with redis_client(cluster, "cache") as client:
        equal(client.call("SET", "c/a", "2"), "OK")
        equal(client.call("MGET", "c/a", "d/a"), [b"2", b"1"])
        for words in ("SET d/a 2", "DEL c/a d/a", "MGET c/a k", "SELECT default"):
            refused(client.call(*words.split()), "NOPERM")
        equal(scan(client, "COUNT", "100"), [b"c/a", b"d/a"])


def redis_fencing(cluster):
    with redis_client(cluster) as client:
        token = cluster.etcdctl_json("put", "job/holder", "")["header"]["revision"]
        cluster.quorate("ks", "set", "etcd", "require-fence=job")
        refused(client.call("SET", "f", "1"), "FENCED")
        refused(client.call("FENCE", "job", token - 1, "SET", "f", "1"), "FENCED")
        equal(client.call("FENCE", "job", token, "SET", "f", "2"), "OK")
        equal(client.call("GET", "f"), b"2")


def too_long(cluster):
    root = login(cluster, "root")
    for path in "auth/user/add", "auth/role/add":
        equal(call(cluster, root, path, name="n" * 256),
              "quorate: a name has 1 to 255 bytes, and no blanks")
    succeeds(call(cluster, root, "auth/role/add", name="long"))

    def grant(key):
        return call(cluster, root, "auth/role/grant", name="long", perm={"key": b64(key)})

    # The longest key that fits, and then one whose escaped form takes the rules beyond 64 KiB.
    expect(any(isinstance(grant("k" * n), dict) for n in range(16384, 16200, -1)), "no key fits")
    reply = grant("\1" * 16384)
    expect("at most 16384 bytes" in reply, reply)


def audit(cluster):
    def events():
        lines = [line for node in cluster.nodes
                 for line in audit_file(cluster, node).read_text(encoding="utf-8").splitlines()]
        expect(not [line for line in lines if "hunter2" in line or "$2a$" in line], "a password")
        return [json.loads(line) for line in lines]

    cluster.etcdctl("user", "add", "audited:hunter2")
    cluster.try_etcdctl("user", "add", "audited:hunter2")
    cluster.try_etcdctl("get", "k", user="audited:hunter2")
    cluster.try_etcdctl("get", "k", user="audited:wrong")
    added = {"event": "admin", "user": "root", "what": "etcdserverpb.Auth/UserAdd audited"}
    for wanted in ({**added, "result": "OK"}, {**added, "result": "FailedPrecondition"},
                   {"user": "audited", "what": "etcdserverpb.KV/Range", "reason": "key"},
                   {"user": "audited", "what": "login", "reason": "password"}):
        wait_until(lambda wanted=wanted: any(wanted.items() <= e.items() for e in events()),
                   f"the audit log has {wanted}")


def guessing(cluster):
    add_user(cluster, "guessed")
    replies = (call(cluster, "", "auth/authenticate", name="guessed", password=str(guess))
               for guess in range(1000))
    expect(any("too many failed logins" in reply for reply in replies), "guesses are not limited")


CASES = [
    ("a name or rules that are too long are refused", too_long),
    ("both branches and nested compares of a Txn are checked", transactions),
    ("a lease is as protected as its keys", leases),
    ("a running watch ends when its permission is revoked", watches),
    ("a running watch ends with the hours of its user", hours),
    ("every node accepts a token, until its user or the cluster secret changes", tokens),
    ("a client certificate names a user", certificates),
    ("auth=required holds on the Redis and admin ports", other_listeners),
    ("Redis commands make revisions, in the order of their pipeline", redis_commands),
    ("other Redis commands get a clear error and change nothing", redis_refusals),
    ("Redis clients have the key ranges of their roles", redis_ranges),
    ("Redis clients are fenced", redis_fencing),
    ("refusals and changes reach the audit log, and passwords do not", audit),
    ("failed logins are rate-limited", guessing),
]


def audit_file(cluster, node):
    return Path(node.dir).with_name(f"audit-{node.id}.log")


def main(suite):
    if os.environ.get("SERVER") == "etcd":
        with RealEtcd(suite.dir, 1, ["--bcrypt-cost", "4"]) as cluster, suite.case("etcd's output"):
            cluster.start()
            transcript(cluster)
        return
    with EtcdApiCluster(suite.dir, flags=["--memory", "256MB"], tls=True) as cluster:
        for node in cluster.nodes:
            node.flags += ["--audit-file", str(audit_file(cluster, node))]
        cluster.start()
        with suite.case("etcdctl prints what it prints with etcd"):
            transcript(cluster)
        password = Path(suite.dir, "password")
        password.write_text("secret", encoding="utf-8")
        password.chmod(0o600)
        cluster.user = ROOT
        cluster.command_flags += ["--user", "root", "--password-file", str(password)]
        for claim, case in CASES:
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    run("etcd-auth", main)
