#!/usr/bin/env python3
"""An operator's tasks on topics, on the cluster of the manual: a host for each node, TLS, and users
with roles. The Kafka client is kcat. tests/operations/manual follows the installation itself."""
import json
import os
import shutil
import struct
import sys
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import run_limited
from lib.namespaces import in_namespaces
from lib.report import WATCHDOG, Skip, expect, run, wait_until
from lib.secured import SecuredCluster, network

ROLES = ["reader", "writer", "operator", "admin"]
RECORDS = [f"record-{i:03}" for i in range(100)]


def succeeds(done, text=""):
    expect(done.returncode == 0 and text in done.stdout, f"no {text!r} in {done}")
    return done.stdout


def fails(done, text):
    expect(done.returncode == 1 and text in done.stderr, f"no {text!r} in {done}")


def kcat(cluster, user, *words, text="", mechanism=None):
    """Logs in by certificate, or by SASL with the mechanism."""
    settings = {"bootstrap.servers": ",".join(f"{n.host}:9092" for n in cluster.nodes
                                              if n.serving()),
                "ssl.ca.location": cluster.authority.ca,
                "ssl.endpoint.identification.algorithm": "https"}
    if mechanism:
        settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism,
                     "sasl.username": user, "sasl.password": cluster.password(user)}
    else:
        chain, key = cluster.authority.user(user)
        settings |= {"security.protocol": "SSL", "ssl.certificate.location": chain,
                     "ssl.key.location": key}
    return run_limited(["kcat", "-m", str(WATCHDOG), *(f"-X{k}={v}" for k, v in settings.items()),
                        *words], input=text)


def as_shop(cluster, *words, text=""):
    return succeeds(kcat(cluster, "shop", *words, text=text, mechanism="SCRAM-SHA-512"))


def produce(cluster, records):
    as_shop(cluster, "-P", "-t", "orders", "-K:", "-Xenable.idempotence=true",
            text="".join(f"{r}:{r}\n" for r in records))


def expect_records(cluster, wanted, *words):
    found = sorted(as_shop(cluster, "-e", "-q", *words).split())
    expect(found == sorted(wanted), f"kcat {' '.join(words)} reads {found}, not {wanted}")


def expect_stored(cluster, wanted):
    expect_records(cluster, wanted, "-C", "-t", "orders")


def expect_unread(cluster, wanted):
    expect_records(cluster, wanted, "-G", "shop", "-Xauto.offset.reset=earliest", "orders")


def brokers(cluster):
    return {b["id"]: b["name"] for b in json.loads(as_shop(cluster, "-L", "-J"))["brokers"]}


def wait_status(cluster, text):
    wait_until(lambda: text in cluster.quorate("status"),
               lambda: f"status has {text!r}: {cluster.quorate('status')}", 0.2)


def enable_listener(cluster, node):
    settings = Path(f"{node.dir}.yaml")
    settings.write_text("kafka: 0.0.0.0:9092\n", encoding="ascii")
    node.flags += ["--config", str(settings)]


def first_listener(cluster):
    cluster.quorate("topic", "create", "orders", "partitions=3")
    cluster.quorate("user", "set", "shop", "on", "allow=read,write:topic:orders",
                    "allow=read:group:shop")
    succeeds(cluster.run(cluster.by_certificate("admin"), "user", "password", "shop", "scram",
                         text=f"{cluster.password('shop')}\n"))
    for node in cluster.nodes:
        enable_listener(cluster, node)
        node.terminate()
        node.start()
        cluster.wait_ready()
        if node.id == 1:
            produce(cluster, RECORDS[:50])
            expect_unread(cluster, RECORDS[:50])
    wanted = {n.id: f"{n.host}:9092" for n in cluster.nodes}
    wait_until(lambda: brokers(cluster) == wanted, f"the brokers are {wanted}", 0.2)
    produce(cluster, RECORDS[50:])
    expect_stored(cluster, RECORDS)


def command_rights(cluster):
    """Each row has the roles that may run the command. Bindings give no right on the admin port."""
    for role in ROLES[:-1]:
        cluster.add_user(role, f"role={role}")
    cluster.add_user("bound", "allow=all:topic:*", "allow=all:cluster")
    for command, allowed in [
        ("create scratch", "admin"),
        ("list", "operator admin"),
        ("describe scratch", "operator admin"),
        ("alter scratch partitions=2 retention=1h", "admin"),
        ("defaults", "operator admin"),
        ("defaults num.partitions=2", "admin"),
        ("delete scratch --yes", "admin"),
    ]:
        for user in "bound", *ROLES:
            done = cluster.run(cluster.by_password(user), "topic", *command.split())
            if user in allowed.split():
                succeeds(done)
            else:
                fails(done, "admin.")


def client_rights(cluster):
    """The table of roles is in kafka-security.md. `user explain` must agree with the Kafka port."""
    cluster.quorate("topic", "create", "shared")
    for right, words, allowed in [
        ("write", ["-P"], "writer admin"),
        ("read", ["-C", "-e"], "reader writer admin"),
    ]:
        for user in "shop", *ROLES:
            done = kcat(cluster, user, *words, "-t", "shared", text="a\n")
            why = cluster.run(cluster.by_certificate("admin"), "user", "explain", user, "kafka",
                              right, "topic", "shared")
            expect(why.returncode == (user not in allowed.split()), f"{why}")
            if user in allowed.split():
                succeeds(done)
            else:
                fails(done, "Topic authorization failed")
    listed = json.loads(as_shop(cluster, "-L", "-J"))["topics"]
    expect([t["topic"] for t in listed] == ["orders"], f"a restricted user sees {listed}")


def restore_topic(cluster):
    admin = cluster.by_password("admin")
    cluster.add_user("archivist", "+admin.backup")
    succeeds(cluster.run(cluster.by_password("archivist"), "backup", "backup"))
    succeeds(cluster.run({}, "backup", "verify", "backup", names_node=False), "intact")
    produce(cluster, ["after-the-backup"])
    fails(cluster.run(admin, "restore", "backup", "topic:orders"), "orders")
    expect_unread(cluster, [*RECORDS[50:], "after-the-backup"])
    cluster.quorate("topic", "delete", "orders", "--yes")
    for i, rule in enumerate(["role=reader", "allow=all:topic:*", "role=writer"]):
        cluster.add_user(f"manager{i}", "+admin.read", "+admin.write", rule)
        done = cluster.run(cluster.by_password(f"manager{i}"), "restore", "backup", "topic:orders")
        if rule == "role=writer":
            succeeds(done, "topics: 1")
            cluster.quorate("topic", "delete", "orders", "--yes")
        else:
            fails(done, "+kafka.write")
        expect("orders" not in cluster.quorate("topic", "list"), f"{rule} leaves an empty topic")
    succeeds(cluster.run(admin, "restore", "backup", "topic:orders"))
    expect_stored(cluster, RECORDS)
    expect_unread(cluster, RECORDS[50:])


def restore_route(cluster):
    """A request that begins the load of partition 0, sent without `quorate restore`."""
    def begin_load(user):
        return run_limited(["curl", "-sS", "--noproxy", "*", "--cacert", cluster.authority.ca,
                            "-u", f"{user}:{cluster.password(user)}", "--data-binary", "@-",
                            f"https://{cluster.admin_address()}/v1/keyspaces/topic:orders/restore"],
                           input=struct.pack("<BIIB", 0, 5, 0, 1).decode())

    succeeds(begin_load("manager0"), "+kafka.write")
    expect("+kafka.write" not in succeeds(begin_load("manager2"), "REFUSED"), "a writer may not")
    expect_stored(cluster, RECORDS)


def replace_disks(cluster):
    """Each step begins as soon as `status` has no warning. In the end no original disk is left."""
    for node in cluster.nodes:
        wait_status(cluster, "no warnings")
        node.terminate()
        node.wipe()
        node.start()
        cluster.wait_ready()
    wait_status(cluster, "no warnings")
    expect_stored(cluster, RECORDS)
    expect_unread(cluster, [])


def replace_node(cluster):
    cluster.node(3).kill9()
    wait_until(lambda: "no warnings" not in cluster.quorate("status"), "status warns", 0.2)
    produce(cluster, ["without-node-3"])
    admin = cluster.by_certificate("admin")
    wait_until(lambda: not cluster.run(admin, "node", "remove", "3", "--force").returncode,
               "the dead node is removed", 0.2)
    wait_status(cluster, "a replica on a removed node")

    new = cluster.add_node()
    network().take(cluster)
    cluster.authority.node("new", new.host)
    new.flags += [*cluster.authority.node_flags("new"), "--cluster-secret-file",
                  os.path.join(cluster.dir, "secret")]
    new.serves_strangers = False
    enable_listener(cluster, new)
    new.start()
    wait_status(cluster, "no warnings")
    cluster.node(1).kill9()
    produce(cluster, ["without-node-1"])
    expect_stored(cluster, [*RECORDS, "without-node-3", "without-node-1"])
    expect_unread(cluster, ["without-node-3", "without-node-1"])
    wanted = {n.id: f"{n.host}:9092" for n in cluster.nodes if n.serving()}
    wait_until(lambda: brokers(cluster) == wanted, f"the brokers are {wanted}", 0.2)


def restore_cluster(old):
    old.kill_all()
    with SecuredCluster(os.path.join(old.dir, "new")) as cluster:
        for node in cluster.nodes:
            enable_listener(cluster, node)
        cluster.start_without_users()
        succeeds(cluster.run(cluster.anonymous(), "restore", os.path.join(old.dir, "backup"),
                             on=cluster.node(1)))
        expect_stored(cluster, RECORDS)
        expect_unread(cluster, RECORDS[50:])
        fails(kcat(cluster, "shop", "-C", "-e", "-t", "shared"), "Topic authorization failed")


CASES = [
    ("a running cluster gets its listeners one by one, and serves from the first", first_listener),
    ("`quorate topic` needs the admin rules that the manual lists", command_rights),
    ("each role has the Kafka rights that the manual lists", client_rights),
    ("a restore of a topic needs the right to all topics, and its group continues", restore_topic),
    ("the route of a restore checks that right too, and overwrites no records", restore_route),
    ("when status has no warning, the next disk can be replaced", replace_disks),
    ("when status has no warning, a new node has replaced a dead one", replace_node),
    ("a restored cluster has the records, offsets, SCRAM credentials and ACLs", restore_cluster),
]


def main(suite):
    if not shutil.which("kcat"):
        raise Skip("there is no kcat")
    with SecuredCluster(suite.dir) as cluster:
        cluster.start()
        for claim, case in CASES:
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    in_namespaces("net")
    run("kafka-operator", main)
