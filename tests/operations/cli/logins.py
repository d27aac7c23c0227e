"""Commands before the cluster has users, and with credentials that a node refuses."""
import json
import os

from lib.cluster import http_get
from lib.released import LEVEL_2, released_binary
from lib.report import expect, wait_until
from lib.secured import SecuredCluster
from lib.tls import Authority
from secured_verbs import LIBRARY
from words import at_a_terminal


def a_new_cluster_is_shown_as_it_is(directory: str) -> None:
    """Each node accepts only its own host, so the other two refuse the command."""
    with SecuredCluster(os.path.join(directory, "new")) as cluster:
        cluster.start_without_users()
        for n in cluster.nodes:
            def says(*words: str, node=n) -> str:
                done = cluster.run(cluster.anonymous(), *words, on=node)
                expect(done.returncode == 0, f"{words} at node {node.id}: {done}")
                return done.stdout + done.stderr

            wait_until(lambda: "no leader" not in says("status"), lambda: says("status"), every=0.2)
            for words in ("status", "top", "why-unavailable default", "price default"):
                said = says(*words.split())
                expect(not any(sign in said for sign in ("no answer", "not answer", "403")),
                       f"{words} at node {n.id}: {said}")
            nodes = json.loads(says("status", "--json"))["nodes"]
            expect(nodes["self"] == nodes["core-leader"], f"not the leader's view: {nodes}")
            says("ks", "create", f"orders{n.id}")
            expect(f"orders{n.id}" in says("group", "list", f"orders{n.id}"), "its groups")
            says("user", "set", "app", "on", ">secret", "--dry-run")
        done = cluster.run(cluster.anonymous(), "backup", "copy", "--json", on=n)
        expect(json.loads(done.stdout)["error"] == "REFUSED", f"a backup needs every node: {done}")
        done = cluster.run(cluster.anonymous(), "status", "--json")
        expect(json.loads(done.stdout)["error"] == "REFUSED", f"from another host: {done}")

        follower = next(n for n in cluster.nodes if n.id != nodes["core-leader"])
        says("user", "set", "admin", "on", "role=admin", node=follower)
        says("user", "set", "admin", f">{cluster.password('admin')}", node=follower)
        expect("no answer" not in says("status", node=follower), "with users, without a login")
        expect(cluster.run(cluster.by_password("admin"), "status").returncode == 0, "as admin")


def older_nodes_are_served(directory: str) -> None:
    """They relay nothing, have no /v1/addresses, and their cuts have no functions."""
    with SecuredCluster(os.path.join(directory, "older")) as cluster:
        cluster.binary = released_binary(LEVEL_2)
        cluster.start_without_users()
        first, admin = cluster.nodes[0], cluster.by_password("admin")

        def status() -> str:
            return cluster.run(cluster.anonymous(), "status", on=first).stdout

        wait_until(lambda: status().count("is not shown") == 2 and "no leader" not in status(),
                   status, every=0.2)
        expect("not answer" not in status(), status())
        cluster.run(cluster.anonymous(), "user", "set", "admin", "on", "role=admin",
                    f">{cluster.password('admin')}", on=first)
        wait_until(lambda: all(n.view() for n in cluster.nodes), "all nodes serve the user")
        cluster.quorate("user", "set", "default", "off")
        with first.client() as c:
            c.must("FUNCTION", "LOAD", LIBRARY)
        done = cluster.run(admin, "export", "older.rdb")
        expect(done.returncode == 0, f"{done}")
        with open(os.path.join(cluster.dir, "older.rdb"), "rb") as f:
            expect(b"#!lua name=lib" in f.read(), "the export has the library")


def credentials_do_no_harm_without_users(directory: str) -> None:
    with SecuredCluster(os.path.join(directory, "early"), 1) as cluster:
        cluster.start_without_users()
        node, login = cluster.nodes[0], cluster.by_password("ann")
        for words in (["ks", "create", "orders", "replicas=1", "--accept-risk"],
                      ["feed", "orders", "until=now"], ["price", "orders", "--probe"],
                      ["saga", "define", "order", "-"], ["saga", "list"]):
            done = cluster.run(login, *words, on=node,
                               text='{"steps": [{"name": "a", "do": "a", "retries": 0}]}')
            expect(done.returncode == 0 and not done.stderr, f"{words}: {done}")
        told, _ = at_a_terminal("n", "ks", "drop", "orders", "--node", cluster.admin_address(),
                                login=login, prefix=node.prefix)
        expect("with its 0 keys?" in told, told)


def bad_credentials_are_named(directory: str) -> None:
    with SecuredCluster(os.path.join(directory, "bad"), 1) as cluster:
        cluster.start()
        cluster.quorate("export", os.path.join(cluster.dir, "empty.rdb"))
        other = Authority(os.path.join(directory, "other-certs"))
        chain, key = other.user("admin")
        admin = cluster.by_password("admin")
        for login, claim in (
                (admin | {"QUORATE_PASSWORD": "wrong"}, "password"),
                (admin | {"QUORATE_TLS_CA": other.ca}, "no TLS with"),
                (admin | {"QUORATE_TLS_CERT": chain, "QUORATE_TLS_KEY": key}, "refuses the TLS")):
            done = cluster.run(login, "status", "--json")
            told = json.loads(done.stdout)
            expect(told["error"] == "REFUSED" and claim in told["reason"], f"status: {told}")
            done = cluster.run(login, "import", "empty.rdb", "--dir", "import", "--to",
                               cluster.redis_address(), names_node=False)
            expect(done.returncode == 1 and claim in done.stderr, f"import: {done}")


def the_metrics_right_allows_metrics_alone(directory: str) -> None:
    with SecuredCluster(os.path.join(directory, "metrics"), 1) as cluster:
        node = cluster.start()
        cluster.add_user("prometheus", "+admin.metrics")
        tls = cluster.authority.context("prometheus")
        for path, status in (("/metrics", 200), ("/v1/settings", 403), ("/v1/nodes", 403),
                             ("/v1/nodes/1/relay?path=/v1/local", 403)):
            got = http_get(node.host, node.admin_port, path, tls=tls)
            expect(got[0] == status, f"{path}: {got}")
        got = http_get(node.host, node.admin_port, "/v1/nodes/1/relay?path=/v1/backup/users",
                       tls=cluster.tls)
        expect(got[0] == 503, f"only status documents are relayed: {got}")


CASES = [
    ("a new cluster on three hosts is shown as it is, and takes its first user at any node",
     a_new_cluster_is_shown_as_it_is),
    ("nodes of the last release are shown as refusing, and exported from", older_nodes_are_served),
    ("credentials do no harm on a cluster without users", credentials_do_no_harm_without_users),
    ("a wrong password or certificate is reported as a refusal", bad_credentials_are_named),
    ("+admin.metrics allows /metrics alone", the_metrics_right_allows_metrics_alone),
]
