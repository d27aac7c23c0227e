"""residency=stored and strict. Nodes 1 to 3 are in fra, and node 4 is in nyc."""
import json
import os
import subprocess

from common import FRA, connect, equal, files_with, groups, refusal, started, wait_for_members

from lib import etcd as etcd_tests
from lib import kafka_share, kafka_txn
from lib import s3 as s3_tests
from lib.cluster import binary, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import WATCHDOG, expect, wait_until

CANARY = b"frankfurt-canary"
KEY, VALUE = CANARY + b"-key", CANARY + b"-value"
STRICT = ("datacentres=fra", "residency=strict")
KINDS = {"shop": ["partitions=hash:2", "notify=KEA"], "cells": ["leader=none"],
         "carts": ["consistency=eventual", "sloppy=on"]}
LIBRARY = "#!lua name=lib\nredis.register_function('note', function() return 1 end)"


def says(reply, word):
    expect(str(reply).startswith(word), f"{reply!r:.300} does not begin with {word}")


def refuses(cluster, text, *words):
    said = refusal(cluster, *words)
    expect(text in said, f"{said!r} lacks {text!r}")


def run_at(cluster, node, *words):
    return run_limited([binary(), *words, "--node", f"127.0.0.1:{node.admin_port}",
                        *cluster.command_flags])


def has_setting(node, keyspace, setting, value):
    return ((node.ask(f"/v1/keyspaces/{keyspace}") or {}).get("keyspace", {}).get(setting) == value)


def memory_has(node, text):
    """Reads the memory of the test's own child process."""
    with open(f"/proc/{node.pid}/maps", encoding="ascii") as maps, \
            open(f"/proc/{node.pid}/mem", "rb", buffering=0) as memory:
        for span, rights, *_ in map(str.split, maps):
            start, end = (int(edge, 16) for edge in span.split("-"))
            if not rights.startswith("rw") or end - start > 1 << 30:
                continue
            try:
                memory.seek(start)
                if text in memory.read(end - start):
                    return True
            except OSError:  # unmapped meanwhile
                continue
    return False


def fill(cluster, node):
    for name in KINDS:
        client = connect(node, name)
        wait_until(lambda c=client: c.call("SET", KEY, VALUE) == "OK", f"{name} takes a write")
    cluster.s3(node).put_object(Bucket="photos", Key=KEY.decode(), Body=VALUE * 100_000)


def use_from_outside(cluster, far):
    """The requests have no canary, so only the cluster could bring one to the node."""
    for name in KINDS:
        client = connect(far, name)
        for words in (("GET", "k"), ("SET", "k", "v"), ("KEYS", "*"), ("AT", "local", "GET", "k"),
                      ("EVAL", "return redis.call('KEYS', '*')", "0"), ("SUBSCRIBE", "news")):
            says(client.call(*words), "ELSEWHERE")
    for words in (("Q.DP", "COUNT", "users", "*", "EPSILON", "1"), ("Q.DP", "BUDGET", "users"),
                  ("Q.SUM", "INFO"), ("Q.SUM", "ADD", "round", "12345678")):
        says(connect(far).call(*words), "ELSEWHERE")
    client = connect(far, "default")
    says(client.pipeline([("MULTI",), ("SELECT", "shop"), ("GET", "k"), ("EXEC",)])[2], "ELSEWHERE")
    with s3_tests.refused("AccessDenied"):
        cluster.s3(far).list_objects_v2(Bucket="photos")
    done = run_at(cluster, far, "sql", "SELECT * FROM keys", "--keyspace", "shop", "--no-snapshot")
    expect(done.returncode and "ELSEWHERE" in done.stderr, f"SQL: {done.stdout}{done.stderr}")


def make_hot(cluster, far):
    client = connect(cluster.node(1))

    def hot_keys(node):
        client.pipeline([("GET", KEY)] * 1000)
        return [row["key"] for row in json.loads(run_at(cluster, node, "status", "--json").stdout)
                ["hot-keys"]]
    wait_until(lambda: KEY.decode() in hot_keys(cluster.node(2)), "the key is hot", every=0)
    client.pipeline([("GET", KEY)] * 1000)
    asked = far.ask("/v1/hot-keys?all=1")["hot-keys"]
    equal([row for row in asked if row["keyspace"] == "shop"], [])


def canary(directory):
    with started(s3_tests.S3Cluster(directory, 4, tls=True)) as cluster:
        near, far = cluster.node(1), cluster.node(4)
        administer(cluster, "ks", "set", "default", "datacentres=none")
        for name, settings in KINDS.items():
            cluster.make_keyspace(name, "datacentres=fra", "residency=stored", *settings)
        cluster.key = cluster.add_user("bob", "role=admin")
        cluster.bucket("photos", *STRICT)
        cluster.bucket("anywhere")

        # A subscriber outside, from before the keyspace was strict.
        listener, witness = connect(far), connect(cluster.node(2))
        for client in (listener, witness):
            client.call("PSUBSCRIBE", "*")
        wait_until(lambda: connect(far).call("SET", "k", "v") == "OK", "stored lets node 4 forward")
        for name in KINDS:
            administer(cluster, "ks", "set", name, "residency=strict")
        cluster.wait_for_map()
        fill(cluster, near)
        connect(near).must("FT.CREATE", "users", "PREFIX", 1, "user:", "SCHEMA", "mail", "TAG")
        connect(near).must("Q.DATASET", "CREATE", "users", "index=users", "unit=mail",
                           "max-rows=1", "epsilon=9")
        cluster.wait_for_map()
        wait_until(lambda: KEY in witness.receive()[-1], "a subscriber inside is notified", every=0)
        use_from_outside(cluster, far)
        make_hot(cluster, far)

        client = connect(near)
        says(client.pipeline([("MULTI",), ("SET", KEY, "x"), ("SELECT", "default"),
                              ("SET", "a", "b"), ("EXEC",)])[-1], "RESIDENCY")
        connect(near).must("MSET", KEY + b"1", VALUE, KEY + b"2", VALUE, KEY + b"3", VALUE)
        with s3_tests.refused("AccessDenied"):
            cluster.s3(near).copy_object(Bucket="anywhere", Key="copy",
                                         CopySource={"Bucket": "photos", "Key": KEY.decode()})

        cluster.node(3).kill9()
        fill(cluster, near)
        cluster.start()
        backup = os.path.join(directory, "backup")
        refuses(cluster, "--datacentre", "backup", backup)
        refuses(cluster, "--datacentre", "export", backup + ".rdb", "shop")
        done = run_at(cluster, far, "backup", backup + "-nyc", "--datacentre", "nyc")
        expect(done.returncode == 0 and "skipped shop" in done.stdout, done.stdout + done.stderr)
        equal(subprocess.run(["grep", "-rl", CANARY, backup + "-nyc"], check=False,
                             capture_output=True, timeout=WATCHDOG).stdout, b"")
        done = run_at(cluster, far, "backup", backup, "--datacentre", "fra")
        expect(done.returncode == 0, done.stderr)
        for name in (*KINDS, "photos"):
            administer(cluster, "ks", "drop", name)
        cluster.wait_for_map()
        done = run_at(cluster, far, "restore", backup, *KINDS, "photos")
        expect(done.returncode == 0, done.stderr)
        for name in KINDS:
            expect(has_setting(near, name, "residency", "strict"), f"{name} is strict again")
            equal(connect(near, name).call("GET", KEY), VALUE)
        equal(s3_tests.read(cluster.s3(near), "photos", KEY.decode()), VALUE * 100_000)
        expect("is inside fra" in cluster.quorate("residency", "check", "photos"), "the check")

        expect(files_with(near, CANARY) and memory_has(near, CANARY), "the searches work")
        expect(not memory_has(far, CANARY), "node 4 has the canary in its memory")
        equal(files_with(far, CANARY), [])


def ways_out(directory):
    flags = ["--origin-http", "127.0.0.1:1"]
    with started(s3_tests.S3Cluster(directory, 4, flags, tls=True)) as cluster:
        refuses(cluster, "needs datacentres=", "ks", "create", "x", "residency=strict")
        refuses(cluster, "partitions=hash:N", "ks", "create", "x", "partitions=range", *STRICT)
        refuses(cluster, "core has no residency", "ks", "set", "core", "residency=stored")
        for name, settings in {"shop": STRICT, "near": STRICT, "open": ()}.items():
            cluster.make_keyspace(name, *settings)
        cluster.bucket("photos", *STRICT)
        [group] = groups(cluster, "photos")
        refuses(cluster, "does not split", "group", "split", str(group["id"]), "at=m")
        for change in ("residency=stored", "datacentres=fra,nyc"):
            refuses(cluster, "--accept-risk", "ks", "set", "shop", change)
        refuses(cluster, "outside datacentres", "ks", "set", "shop", "observers=nyc:1")

        cluster.quorate("topic", "create", "events")
        for name in ("shop", "open", "near"):
            equal(connect(cluster.node(1), name).call("FUNCTION", "LOAD", LIBRARY), b"lib")
        out = "out of datacentres=fra"
        trigger = ("keys=n:$key", "function=note")
        refuses(cluster, out, "view", "create", "v", "from=shop/o:", "into=open", "keys=$key",
                "sum=n")
        refuses(cluster, out, "trigger", "create", "t", "from=shop/o:", "into=open", *trigger)
        refuses(cluster, out, "trigger", "create", "t", "from=shop/o:", "into=shop",
                "publish=events")
        refuses(cluster, "an origin", "origin", "set", "shop", "url=http://127.0.0.1:1/$key")
        hello = ("Q.LINK", "HELLO", "1", "mirror", "0" * 32, "2")
        says(connect(cluster.node(1)).call(*hello), "RESIDENCY")
        cluster.quorate("trigger", "create", "t", "from=shop/o:", "into=near", *trigger)
        refuses(cluster, out, "ks", "set", "near", "residency=none", "--accept-risk")
        expect("consumer t" in cluster.quorate("residency", "check", "shop"), "the check lists it")
        refuses(cluster, "has no residency", "residency", "check", "open")

        says(connect(cluster.node(1)).pipeline(
            [("MULTI",), ("SET", "a", "b"), ("Q.TOPIC", "ADD", "events", "k", "v"), ("EXEC",)])[-1],
            "RESIDENCY")
        spec = os.path.join(directory, "cluster.yaml")
        with open(spec, "w", encoding="utf-8") as file:
            file.write(cluster.quorate("spec"))
        expect("residency: strict" in cluster.quorate("spec"), "the spec has the setting")
        cluster.quorate("diff", "-f", spec)


def keys_files(directory):
    def lists_subjects(name):
        with open(os.path.join(directory, name), encoding="ascii") as file:
            return any("subjects" in row for row in json.load(file)["backup-keys"])

    def back_up(name, keys, datacentre):
        cluster.quorate("backup", os.path.join(directory, name), *master,
                        "--datacentre", datacentre, "--keys", os.path.join(directory, keys))
        return lists_subjects(keys)

    with started(s3_tests.S3Cluster(directory, 3, tls=True)) as cluster:
        master = ("--master-key-file", os.path.join(directory, "master"))
        with open(os.open(master[1], os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
            file.write("5a" * 32 + "\n")
        cluster.make_keyspace("shop", "subjects=hashtag", *STRICT)
        connect(cluster.node(1)).must("SET", "{ann}", "v")
        expect(back_up("a", "fra.keys", "fra"), "the file inside has the subjects")
        expect(not back_up("b", "nyc.keys", "nyc"), "the file outside has none")
        expect(back_up("c", "fra.keys", "nyc"), "a file keeps what its backups need")
        command = ("backup", "keys", os.path.join(directory, "new.keys"), *master)
        refuses(cluster, "--datacentre", *command)
        cluster.quorate(*command, "--datacentre", "fra")
        expect(lists_subjects("new.keys"), "a new file inside has the subjects")


def relabel(node, datacentre):
    node.kill9()
    node.flags[node.flags.index("--datacentre") + 1] = datacentre
    node.start()


def labels(directory):
    def label(number):
        return next(n["rack"] for n in cluster.ask("/v1/nodes")["nodes"] if n["id"] == number)

    def verdict():
        done = run_at(cluster, cluster.node(1), "residency", "check", "shop", "--json")
        report = json.loads(done.stdout)
        equal(done.returncode, int(report["verdict"] != "ok"))
        return report["verdict"]

    with started(s3_tests.S3Cluster(directory, 4, tls=True)) as cluster:
        cluster.make_keyspace("shop", *STRICT)
        wait_for_members(cluster, "shop", FRA, 0)
        equal(connect(cluster.node(1)).call("SET", KEY, VALUE), "OK")
        equal(verdict(), "ok")
        cluster.node(4).kill9()
        equal(verdict(), "unknown")

        relabel(cluster.node(4), "fra")
        wait_until(lambda: "node drain 4" in cluster.node(4).log(), "the new label is refused")
        expect(label(4).startswith("nyc"), "node 4 keeps its label")
        says(connect(cluster.node(4)).call("GET", "k"), "ELSEWHERE")

        relabel(cluster.node(3), "nyc")
        wait_until(lambda: verdict() == "breach", "a node that has left is a breach")
        wait_until(lambda: "residency check shop" in cluster.quorate("status"), "status warns")
        equal(cluster.node(1).metric("residency_replicas_outside"), 1)

        administer(cluster, "node", "drain", "4")
        wait_until(lambda: label(4).startswith("fra"), "a drained node takes the label")
        administer(cluster, "node", "undrain", "4")
        wait_for_members(cluster, "shop", {1, 2, 4}, 0)
        wait_until(lambda: verdict() == "ok", "node 3 has given its replica up")
        equal(connect(cluster.node(4)).call("GET", KEY), VALUE)


def etcd_api(directory):
    with started(etcd_tests.EtcdApiCluster(directory, 4, tls=True,
                                           settings=["datacentres=fra"])) as cluster:
        near, far, user = cluster.node(1), cluster.node(4), "admin:password"
        cluster.etcdctl("put", "k", "v", at=far, user=user)
        watch = cluster.etcdctl_command("watch", "--prefix", "", "--rev=1")
        with cluster.running(watch, at=far, user=user) as watcher:
            etcd_tests.expect_line(watcher, "PUT")
            administer(cluster, "ks", "set", "etcd", "residency=strict")
            wait_until(lambda: all(has_setting(n, "etcd", "residency", "strict")
                                   for n in cluster.nodes), "all nodes have the setting")
            # Later messages would overwrite a short value in the node's receive buffer.
            cluster.etcdctl("put", KEY.decode(), VALUE.decode() * 5000, at=near, user=user)
            for words in (("get", "--prefix", ""), ("put", "k", "v"),
                          ("snapshot", "save", os.path.join(directory, "snapshot"))):
                done = cluster.try_etcdctl(*words, at=far, user=user)
                expect(done.returncode and "ELSEWHERE" in done.stderr, f"{words}: {done.stderr}")
            expect(not memory_has(far, CANARY), "node 4 has the canary in its memory")
        equal(files_with(far, CANARY), [])


class Brokers(FourProtocols):
    wait_for_map = s3_tests.S3Cluster.wait_for_map


def topics(directory):
    with started(Brokers(directory, 4, tls=True)) as cluster:
        near, far = cluster.node(1), cluster.node(4)
        refuses(cluster, "needs datacentres=", "topic", "create", "t", "residency=strict")
        refuses(cluster, "no node is up", "topic", "create", "t", "datacentres=sin")
        cluster.quorate("topic", "create", "orders", "partitions=4")
        refuses(cluster, "wait for the moves", "topic", "alter", "orders", *STRICT)
        cluster.quorate("topic", "alter", "orders", STRICT[0])
        wait_for_members(cluster, "topic:orders", FRA, 0, count=4)
        cluster.quorate("topic", "alter", "orders", STRICT[1], "partitions=5")
        refuses(cluster, "--accept-risk", "topic", "alter", "orders", "residency=none")
        refuses(cluster, "would take data", "processor", "create", "p", "from=topic:orders",
                "keys=$value", "count=yes")
        cluster.wait_for_map()
        cluster.node(3).kill9()
        cluster.start()

        def far_ids():
            return [n for n in map(str, range(40)) if kafka_txn.coordinator_of(cluster, n) is far]
        name, *_ = wait_until(far_ids, "node 4 coordinates a transactional id", every=1)
        producer = kafka_txn.Producer(cluster, name)
        producer.write("orders", [(KEY, VALUE)])
        producer.commit()
        wait_until(lambda: kafka_txn.committed_values(cluster, "orders") == [VALUE.decode()],
                   "the commit marker")
        says(connect(far, "default").call("Q.TOPIC", "READ", "orders", 0, 0), "ELSEWHERE")
        check = ("residency", "check", "topic:orders")
        wait_until(lambda: not run_at(cluster, far, *check).returncode, "the check", every=0.5)

        spec, backup = os.path.join(directory, "spec"), os.path.join(directory, "backup")
        with open(spec, "w", encoding="utf-8") as file:
            file.write(cluster.quorate("spec"))
        equal(cluster.quorate("apply", "-f", spec), "no changes\n")
        refuses(cluster, "--datacentre", "backup", backup)
        cluster.quorate("backup", backup, "--datacentre", "fra")
        cluster.quorate("topic", "delete", "orders")
        cluster.quorate("topic", "create", "orders")
        refuses(cluster, "datacentres=", "restore", backup, "topic:orders", "--replace")
        for words in ("apply", "-f", spec), ("restore", backup, "topic:orders"):
            cluster.quorate("topic", "delete", "orders")
            cluster.wait_for_map()
            done = run_at(cluster, far, *words)
            expect(done.returncode == 0, done.stderr)
            expect("strict" in cluster.quorate("topic", "describe", "orders"), f"{words}")
        records = connect(near, "default").must("Q.TOPIC", "READ", "orders", 0, 0)
        expect(VALUE.decode() in str(records), "the record is restored")
        dead_letters(cluster)
        expect(not memory_has(far, CANARY), "node 4 has the canary in its memory")
        equal(files_with(far, CANARY), [])


def dead_letters(cluster):
    cluster.quorate("topic", "create", "dead", "errors.deadletterqueue.group.enable=true")
    cluster.wait_for_map()
    queue = kafka_share.Queue(cluster, "jobs", {
        "errors.deadletterqueue.topic.name": "dead",
        "errors.deadletterqueue.copy.record.enable": "true"})
    cluster.quorate("topic", "alter", "jobs", *STRICT, "--accept-risk")
    wait_for_members(cluster, "topic:jobs", FRA, 0)
    wait_until(lambda: not cluster.node(4).ask("/v1/keyspaces/topic:jobs/residency")["stored-here"],
               "node 4 has deleted its replica")
    cluster.wait_for_map()
    cluster.produce("jobs", 0, [(KEY, VALUE)])
    with kafka_share.Member(queue) as member:
        member.take(1)
        member.acknowledge({0: kafka_share.REJECT})
    wait_until(lambda: any("within the residency" in n.log_since_start() for n in cluster.nodes),
               "the dead letter waits")
    refuses(cluster, "topic:dead", "residency", "check", "topic:jobs")


CASES = [
    ("with residency=strict a canary reaches neither the disk nor the memory of a node outside",
     canary),
    ("residency refuses ranges, consumers, origins, links and topics that lead outside", ways_out),
    ("residency: a keys file outside lists no subjects", keys_files),
    ("residency: a node cannot label itself inside, and the check finds one that has left", labels),
    ("residency: etcdctl gets ELSEWHERE outside, and a watch there ends", etcd_api),
    ("residency: a topic's records and dead letters stay inside, also after a restore", topics),
]
