#!/usr/bin/env python3
"""`quorate import etcd://` from a real etcd. etcd's JSON gateway is the judge of both sides."""
import contextlib
import itertools
import os
import signal
import subprocess
import sys
import threading

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, ROOT, WATCHDOG, binary, run_limited, wait_until
from lib.etcd import EtcdApiCluster, RealEtcd, b64, read_line
from lib.report import expect, run
from lib.tls import Authority

ALL = {"key": b64(b"\0"), "range_end": b64(b"\0")}


def ask(cluster, path, **body):
    status, reply = cluster.post(f"/v3/{path}", body)
    expect(status == 200, f"{path}: {status} {reply}")
    return reply


def put(cluster, key, value, lease=0):
    reply = ask(cluster, "kv/put", key=b64(key), value=b64(value), lease=lease)
    return int(reply["header"]["revision"])


def contents(cluster):
    reply = ask(cluster, "kv/range", **ALL)
    leases = {lease["ID"]: ask(cluster, "lease/timetolive", ID=lease["ID"])["grantedTTL"]
              for lease in ask(cluster, "lease/leases").get("leases", [])}
    return reply["header"]["revision"], reply.get("kvs", []), leases


def command(url, target, *flags):
    return [binary(), "import", url, "--node", f"127.0.0.1:{target.nodes[0].admin_port}", *flags]


def url_of(source, login=""):
    return f"etcd://{login}127.0.0.1:{source.etcd_port(source.nodes[0])}"


def check_import(words, status, text):
    done = run_limited(words)
    output = done.stdout + done.stderr
    expect(done.returncode == status and text in output, f"{words[1:]}: {done.returncode} {output}")


@contextlib.contextmanager
def following(words):
    """An import that has copied and verified. Leaving the block interrupts it."""
    with subprocess.Popen([*DIE_WITH_PARENT, *words], stdout=subprocess.PIPE, text=True) as child:
        try:
            while not read_line(child).startswith("following"):
                pass
            yield child
            child.send_signal(signal.SIGINT)
            output = child.communicate(timeout=WATCHDOG)[0]
            expect(child.returncode == 0 and "--resume --switch" in output, output)
        finally:
            child.kill()


@contextlib.contextmanager
def writing(source):
    """Overwrites, deletes, grants and revokes until the block ends."""
    stop, failures = threading.Event(), []

    def write():
        try:
            for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                lease = ask(source, "lease/grant", TTL=3000 + i % 7)["ID"] if i % 5 == 0 else 0
                put(source, f"key/{i * 37 % 3000:04}", f"again {i}", lease)
                ask(source, "kv/deleterange", key=b64(f"key/{i * 101 % 3000:04}"))
                if i % 10 == 0:
                    ask(source, "lease/revoke", ID=lease)
        except Exception as error:
            failures.append(error)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    expect(not failures, f"the writer failed: {failures}")


def fill(source):
    for first in range(0, 3000, 100):
        ask(source, "kv/txn", success=[
            {"request_put": {"key": b64(f"key/{i:04}"), "value": b64(str(i) * (i % 300))}}
            for i in range(first, first + 100)])
    for i in range(5):
        put(source, f"large/{i}", os.urandom(1 << 20))
    put(source, b"\0", "")
    put(source, b"\xff\xff\0", b"\0\xff")
    put(source, "leased", "v", ask(source, "lease/grant", TTL=5000, ID=-7)["ID"])
    ask(source, "lease/grant", TTL=6000)
    ask(source, "kv/compaction", revision=put(source, "key/0001", "second version"))


def wait_revision(target, revision):
    def has_arrived():
        return int(ask(target, "kv/range", key=b64("x"))["header"]["revision"]) >= revision
    wait_until(has_arrived, f"the target reaches revision {revision}")


def follow(source, target):
    with contextlib.ExitStack() as stack:
        with writing(source):
            stack.enter_context(following(command(url_of(source), target)))
            wait_revision(target, put(source, "marker", "1") + 30)
        source.nodes[0].kill9()
        source.nodes[0].start()
        source.wait_serving()
        target.etcd_leader().kill9()
        target.make_whole()
        target.wait_serving()
        wait_revision(target, put(source, "marker", "2"))
        expect(contents(target)[:2] == contents(source)[:2], "the keys differ")


def resume(source, target):
    url = url_of(source)
    ask(source, "kv/deleterange", key=b64("key/1"), range_end=b64("key/2"))
    ask(source, "lease/revoke", ID=-7)
    put(source, "large/1", "small")
    ask(source, "kv/compaction", revision=put(source, "new", "v"))
    check_import(command(url, target, "--verify"), 1, "1 keys missing, 1 different")
    check_import(command(url, target), 1, "add --resume")
    with writing(source):
        check_import(command(url, target, "--resume", "--switch"), 1, "still being written")
    check_import(command(url, target, "--resume", "--switch"), 0, "point the clients at Quorate")
    expect(contents(target) == contents(source), "the revision, keys or leases differ")
    check_import(command(url, target, "--verify"), 0, "verified")


def go_on(source, target):
    expect(put(target, "marker", "3") == put(source, "marker", "3"), "the revisions differ")
    expect(contents(target) == contents(source), "the versions differ")
    check_import(command(url_of(source), target, "--resume"), 1, "clients have written")


def guide(source, target):
    with open(os.path.join(ROOT, "docs/how-to/migrate-etcd.md"), encoding="utf-8") as page:
        lines = [line for line in page if line.startswith("quorate ")]
    addresses = {"quorate": binary(), "etcd://10.0.0.8:2379": url_of(source),
                 "10.0.0.1:8379": f"127.0.0.1:{target.nodes[0].admin_port}"}
    copy, switch, verify = ([*(addresses.get(word, word) for word in line.split()),
                             "--keyspace", "guide"] for line in lines)
    with following(copy):
        pass
    check_import(switch, 0, "imported")
    check_import(verify, 0, "verified")


def refusals(source, target):
    url, node = url_of(source), target.nodes[0]
    check_import(command(url, target, "--keyspace", "default"), 1, "does not have model=etcd")
    check_import(command(f"etcd://127.0.0.1:{node.admin_port}", target), 1, "etcd's client port")
    check_import(command(url + "/3", target), 2, "the source must be etcd://")
    check_import(command(url, target, "--to", "127.0.0.1:1"), 2, "use --node")


def replaced(source, target):
    words = command(url_of(source), target, "--keyspace", "replaced")
    with subprocess.Popen([*DIE_WITH_PARENT, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as child:
        try:
            while not read_line(child).startswith("following"):
                pass
            child.send_signal(signal.SIGSTOP)
            target.quorate("ks", "drop", "replaced", "--yes")
            target.make_keyspace("replaced", "model=etcd")
            child.send_signal(signal.SIGCONT)
            put(source, "marker", "3")
            output = child.communicate(timeout=WATCHDOG)[0]
        finally:
            child.kill()
    expect(child.returncode == 1 and "dropped" in output, output)


def users(source, target):
    source.etcdctl("user", "add", "root:p@ss")
    source.etcdctl("user", "grant-role", "root", "root")
    source.etcdctl("auth", "enable")
    flags = ("--keyspace", "second", "--switch")
    check_import(command(url_of(source), target, *flags), 1, "a user with the role root")
    check_import(command(url_of(source, "root:wrong@"), target, *flags), 1, "authentication failed")
    check_import(command(url_of(source, "root:p%40ss@"), target, *flags), 0, "keyspace second")


def tls(source, target):
    """The source gets a second listener, which demands a client certificate."""
    authority = Authority(os.path.join(target.dir, "source-certs"))
    chain, key = authority.node()
    port = source.etcd_port(source.nodes[0]) + 1
    source.flags += ["--listen-client-urls",
                     f"{source.endpoint(source.nodes[0])},https://127.0.0.1:{port}",
                     "--cert-file", chain, "--key-file", key, "--trusted-ca-file", authority.ca]
    source.nodes[0].kill9()
    source.nodes[0].start()
    source.wait_serving()
    words = command(f"etcds://root:p%40ss@127.0.0.1:{port}", target, "--keyspace", "second",
                    "--verify")
    check_import(words, 1, "--source-ca")
    words += ["--source-ca", authority.ca]
    check_import(words, 1, "--source-cert")
    chain, key = authority.user("root")
    check_import([*words, "--source-cert", chain, "--source-key", key], 0, "verified")


CASES = [
    ("the import follows writes, a restart of the source and a kill of a leader", follow),
    ("a resumed import repairs the target, and switches only when the source is idle", resume),
    ("the target goes on with the source's next revision and takes no second import", go_on),
    ("the commands of docs/how-to/migrate-etcd.md work", guide),
    ("a wrong keyspace, port or flag gets a clear error", refusals),
    ("an import ends when its keyspace is dropped and created again", replaced),
    ("a source with authentication needs a user", users),
    ("a source with TLS is verified, and gets a client certificate", tls),
]


def main(suite):
    with EtcdApiCluster(os.path.join(suite.dir, "target"), flags=["--memory", "256MB"]) as target:
        target.start()
        with RealEtcd(os.path.join(suite.dir, "source"), nodes=1) as source:
            source.start()
            fill(source)
            for claim, case in CASES:
                with suite.case(claim):
                    case(source, target)


if __name__ == "__main__":
    run("etcd-import", main)
