"""Users of one protocol among those of the others."""

import os

from lib import identity
from lib.cluster import run_limited
from lib.etcd import b64
from lib.identity import LoginCluster, etcd_call, etcd_token
from lib.patience import administer
from lib.report import expect

PERMISSION_DENIED = 7


def root_runs_commands(directory):
    with LoginCluster(directory) as cluster:
        cluster.prepare(nodes=2)
        node = cluster.node(2)
        cluster.etcd("auth/user/add", node, name="root", password="secret")
        cluster.etcd("auth/user/grant", node, user="root", role="root")
        cluster.etcd("auth/enable", node)
        root = {"QUORATE_USER": "root", "QUORATE_PASSWORD": "secret"}
        for words in "spec", "link status", "consumer list", "status", "user list":
            done = cluster.command(node, *words.split(), **root)
            expect(done.returncode == 0, f"{words}: {done.stdout}{done.stderr}")
        with node.client() as c:
            c.must("SET", "kept", "in default")
        done = cluster.command(node, "sql", "SELECT * FROM keys", **root)
        expect("--keyspace" in done.stderr, f"sql names no remedy: {done.stderr}")
        dump = f"{cluster.dir}/dump.rdb"
        for words, says in (
            (
                ["sql", "--keyspace=default", "--no-snapshot", "SELECT value FROM strings"],
                "in default",
            ),
            (["dp", "list"], ""),
            (["export", dump, "default"], "1 keys"),
        ):
            done = cluster.command(node, *words, **root)
            expect(done.returncode == 0 and says in done.stdout, f"{words}: {done}")
        with node.client() as c:
            c.must("DEL", "kept")
            words = "import", dump, "--to", f"127.0.0.1:{node.redis_port}", "--dir", f"{dump}.work"
            done = run_limited(
                [cluster.binary, *words, *cluster.command_flags], env=os.environ | root
            )
            expect(c.call("GET", "kept") == b"in default", f"import: {done}")
        for verb in "drop", "promote", "switch":
            done = cluster.command(node, "link", verb, "absent", **root)
            expect("no such link" in done.stderr, f"link {verb}: {done.stderr}")


def tenant_stays_inside(directory):
    rules = ["on", ">secret", "home=etcd", "+@read", "+@write", "+@connection", "+admin.users"]
    permission = {"permType": "READ", "key": b64("k")}
    with LoginCluster(directory) as cluster:
        cluster.prepare()
        cluster.secure()
        node = cluster.node(1)
        administer(cluster, "user", "set", "owner", *rules, "~*")
        administer(cluster, "role", "set", "wide@etcd", "+@all", "keyspace=*")
        owner = etcd_token(node, "owner", "secret")

        def auth(rpc, **fields):
            return cluster.etcd(f"auth/{rpc}", token=owner, **fields)

        auth("role/add", name="read@etcd")
        auth("role/grant", name="read@etcd", perm=permission)
        for name in "app@etcd", "raised@etcd", "wide@etcd":
            auth("user/add", name=name, password="first")
        auth("user/changepw", name="app@etcd", password="secret")
        auth("user/grant", user="app@etcd", role="read@etcd")
        expect(identity.etcd(node, etcd_token(node, "app@etcd", "secret")), "the user cannot read")
        expect(auth("user/get", name="app@etcd")["roles"] == ["read@etcd"], "the user's roles")
        names = auth("user/list")["users"] + auth("role/list")["roles"]
        expect(all(name.endswith("@etcd") for name in names), f"the lists have {names}")

        administer(cluster, "user", "set", "raised@etcd", "+admin.write")
        administer(cluster, "user", "set", "wide@etcd", "role=wide@etcd")
        refused = [("disable", {}), ("enable", {}), ("user/get", {"name": "admin"})]
        for name in "root", "*", "app@other", "jwt:ann@etcd":
            refused += [("user/add", {"name": name, "password": "x"}), ("role/add", {"name": name})]
        for name in "admin", "default", "raised@etcd", "wide@etcd":
            refused += [("user/changepw", {"name": name, "password": "x"})]
            refused += [("user/delete", {"name": name})]
        for role in "root", "quorate:writer", "wide@etcd":
            refused += [("user/grant", {"user": u, "role": role}) for u in ("owner", "app@etcd")]
            refused += [("role/grant", {"name": role, "perm": permission})]
            refused += [("role/delete", {"role": role})]
        for rpc, fields in refused:
            reply = etcd_call(node, f"auth/{rpc}", owner, **fields)
            expect(reply.get("code") == PERMISSION_DENIED, f"{rpc} {fields}: {reply}")
        login = {"QUORATE_USER": "owner", "QUORATE_PASSWORD": "secret"}
        done = cluster.command(node, "user", "set", "owner", "role=admin", **login)
        expect("may not" in done.stderr, f"the admin port: {done.stdout}{done.stderr}")
        auth("role/delete", role="read@etcd")
        auth("user/delete", name="app@etcd")

        for more in ["~app/*"], ["~*", "from=127.0.0.0/8"], ["~*", "+@all"]:
            administer(cluster, "user", "set", "lesser", "reset", *rules, *more)
            lesser = etcd_token(node, "lesser", "secret")
            reply = etcd_call(node, "auth/role/add", lesser, name="new@etcd")
            expect(reply.get("code") == PERMISSION_DENIED, f"with {more}: {reply}")


ANONYMOUS = {
    "--redis-anonymous-user": identity.redis,
    "--etcd-anonymous-user": identity.etcd,
    "--kafka-anonymous-user": identity.kafka,
    "--s3-anonymous-user": lambda node: identity.s3(node, node.cluster.key),
}


def anonymous_clients_are_mapped(directory):
    with LoginCluster(directory) as cluster:
        cluster.prepare()
        cluster.create_topic("events")
        cluster.secure()
        node = cluster.node(1)

        def served():
            return [flag for flag, is_served in ANONYMOUS.items() if is_served(node)]

        administer(cluster, "user", "set", "legacy", "on", "role=reader")
        expect(not served(), "anonymous clients are served by default")
        for count, flag in enumerate(ANONYMOUS, 1):
            node.kill9()
            node.flags += [flag, "legacy"]
            cluster.start()
            expect(served() == list(ANONYMOUS)[:count], f"with {flag}: {served()}")
        expect(identity.s3(node), "an unsigned request is refused")
        for headers in {"origin": "https://page.invalid"}, {"host": "page.invalid"}:
            expect(not identity.s3(node, headers=headers), f"a web page is served: {headers}")
        expect(not identity.s3(node, request=("PUT", "/files/a")), "an S3 client writes")
        expect("code" in etcd_call(node, "kv/put", key=b64("k")), "an etcd client writes")
        with identity.kafka_connection(node) as c:
            topics = c.call("Metadata", 9, topics=[{"name": "events"}]).topics
            expect(not topics[0].error_code, f"a Kafka client sees {topics}")
            results = c.call("DeleteTopics", 4, topic_names=["events"]).responses
            expect(results[0].error_code, "a Kafka client deletes a topic")
        administer(cluster, "user", "set", "legacy", "home=etcd", "keyspace=*")
        with node.client() as c:
            expect(c.must("GET", "k") == b"v", "a Redis client is not in the user's home")
            expect(c.call("SET", "k", "w").name == "NOPERM", "a Redis client writes")
        for rules in ["off"], ["on", "from=127.0.0.2/32"]:
            administer(cluster, "user", "set", "legacy", *rules)
            expect(not served(), f"with {rules}: {served()}")
        administer(cluster, "user", "set", "legacy", "resetfrom")
        administer(cluster, "ks", "set", "etcd", "auth=required")
        expect(not identity.etcd(node) and not identity.redis(node), "auth=required is ignored")


CASES = [
    ("etcd's root, made at a node without metadata, runs commands", root_runs_commands),
    ("the administrator of an etcd keyspace gains nothing outside", tenant_stays_inside),
    ("each listener maps anonymous clients to a user", anonymous_clients_are_mapped),
]
