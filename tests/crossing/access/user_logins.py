"""Each way to create a user with each way to log in, at a node with and a node without metadata."""

import hashlib
from pathlib import Path

from lib import identity
from lib.etcd import b64
from lib.identity import LoginCluster, admin_status, etcd, etcd_token, kafka, redis, token
from lib.patience import administer
from lib.report import expect

PASSWORD = "a-long-password"
BY_CREDENTIAL = {
    "password": {
        "Redis": lambda node, name: redis(node, name, PASSWORD),
        "admin": lambda node, name: admin_status(node, f"Basic {b64(f'{name}:{PASSWORD}')}") == 200,
        "etcd": lambda node, name: etcd(node, etcd_token(node, name, PASSWORD)),
        "Kafka": lambda node, name: kafka(node, "PLAIN", name, PASSWORD),
    },
    "scram": {"Kafka": lambda node, name: kafka(node, "SCRAM-SHA-256", name, PASSWORD)},
    "key": {"S3": lambda node, name: identity.s3(node, (f"key-{name}", PASSWORD))},
    "certificate": {
        "Redis": lambda node, name: redis(node, certificate=name),
        "admin": lambda node, name: admin_status(node, certificate=name) == 200,
        "etcd": lambda node, name: etcd(node, certificate=name),
        "Kafka": lambda node, name: kafka(node, certificate=name),
    },
    "token": {
        way: lambda node, name, logs_in=logs_in: logs_in(node, token(name))
        for way, logs_in in identity.BY_TOKEN.items()
    },
}


def must(node, *words, text=""):
    done = node.cluster.command(node, *words, text=text)
    expect(done.returncode == 0, f"{words}: {done.stdout}{done.stderr}")


# Each of these returns the credentials that it has given the user.


def by_command(node, name):
    must(node, "user", "set", name, "on")
    must(node, "user", "password", name, "scram", text=PASSWORD)
    return {"password", "scram"}


def by_spec(node, name):
    directory = Path(node.cluster.dir)
    (directory / "password").write_text(PASSWORD)
    user = f'{name}: {{rules: "on", password-file: password}}'
    (directory / "spec.yaml").write_text(f"version: 1\nusers:\n  {user}\n")
    must(node, "apply", "-f", directory / "spec.yaml")
    return {"password"}


def by_restore(node, name):
    credentials = by_command(node, name)
    must(node, "backup", f"{node.cluster.dir}/{name}")
    must(node, "user", "del", name)
    must(node, "restore", f"{node.cluster.dir}/{name}", "--only", "users")
    return credentials


def by_redis(node, name):
    with node.client() as c:
        c.must("AUTH", *node.cluster.login)
        c.must("ACL", "SETUSER", name, "on", f">{PASSWORD}")
    return {"password"}


def by_etcd(node, name):
    bearer = etcd_token(node, *node.cluster.login)
    node.cluster.etcd("auth/user/add", node, token=bearer, name=name, password=PASSWORD)
    return {"password"}


def by_kafka_scram(node, name):
    salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), b"salt", 4096)
    row = {"name": name, "mechanism": 1, "iterations": 4096, "salt": "salt"}
    rows = [row | {"salted_password": salted}]
    reply = node.cluster.call("AlterUserScramCredentials", 0, at=node, upsertions=rows)
    expect(not reply.results[0].error_code, reply)
    return {"scram"}


def by_kafka_acl(node, name):
    row = {"resource_type": 2, "resource_name": "t", "operation": 3, "permission_type": 3}
    rows = [row | {"principal": f"User:{name}", "host": "*"}]
    reply = node.cluster.call("CreateAcls", 3, at=node, creations=rows)
    expect(not reply.results[0].error_code, reply)
    return set()


CREATORS = by_command, by_spec, by_restore, by_redis, by_etcd, by_kafka_scram, by_kafka_acl


def compare(cluster, name, credentials, is_served):
    return [
        f"{name} is {'refused' if is_served else 'served'} at node {node.id}: {credential}, {way}"
        for node in cluster.nodes
        for credential in credentials
        for way, logs_in in BY_CREDENTIAL[credential].items()
        if logs_in(node, name) != is_served
    ]


def check_automatic_users(cluster):
    """A local client may be such a user anyway, except on Kafka's port and with auth=required."""
    administer(cluster, "ks", "set", "etcd", "auth=required")
    faults = []
    for name in "default", "etcd":
        faults += compare(cluster, name, ["token", "scram", "key"], is_served=False)
        faults += [
            f"{name} is served at node {node.id}: {credential}, {way}"
            for node in cluster.nodes
            for credential in ("password", "certificate")
            for way in ("etcd", "Kafka")
            if BY_CREDENTIAL[credential][way](node, name)
        ]
    return faults


def check_logins(directory):
    with LoginCluster(directory) as cluster:
        cluster.prepare(nodes=2)
        cluster.add_admin()
        cluster.wait_for_secret()
        faults = check_automatic_users(cluster)
        administer(cluster, "user", "set", "default", "off")
        users = {}
        for node in cluster.nodes:
            for create in CREATORS:
                name = f"{create.__name__}{node.id}"
                users[name] = create(node, name) | {"certificate", "token", "key"}
                must(node, "user", "set", name, "role=admin")
                must(node, "user", "key", "import", name, f"key-{name}", text=PASSWORD)
                faults += compare(cluster, name, users[name], is_served=True)
        # Failed passwords are throttled, so the refusals come last and try few of them.
        faults += compare(cluster, "by_kafka_acl2", ["password", "scram"], is_served=False)
        for name in users:
            session = identity.assume_role(cluster.node(1), token(name))
            must(cluster.node(2), "user", "set", name, "off")
            tried = users[name] if name == "by_command2" else ["certificate", "token", "key"]
            faults += compare(cluster, name, tried, is_served=False)
            must(cluster.node(2), "user", "del", name)
            must(cluster.node(2), "user", "set", name, "on", "role=admin")
            if identity.s3_session(cluster.node(2), session):
                faults.append(f"the session of {name} outlives its user")
        return faults
