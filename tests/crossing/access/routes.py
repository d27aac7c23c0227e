"""Every route of the admin port, by users who lack its right."""
import base64
import json
import re
import urllib.parse
from http.client import HTTPConnection

from canaries import CANARY, PASSWORD, SECRET, rules
from lib.cluster import Cluster, Node
from lib.keyspaces import Keyspace
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until

PUBLIC = {"/", "/healthz", "/readyz"}
FOR_ANY_USER = {"/v1/addresses", "/v1/session", "/v1/session/end"}
# The other ports check what these carry: matrix.py and operations/web/test_relays.py.
POSTED_BY_READERS = {"/v1/redis", "/v1/etcd", "/v1/kafka", "/v1/s3", "/v1/buckets/*/share"}


def request(node: Node, method: str, path: str, user: str | None,
            form: dict | None = None) -> tuple[int, bytes]:
    """Without a user, the request comes from the local `default`, who may do everything."""
    login = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
    connection = HTTPConnection(node.host, node.admin_port, timeout=WATCHDOG)
    sent = urllib.parse.urlencode(form or {}) if method == "POST" else None
    connection.request(method, path, sent, {"Authorization": f"Basic {login}"} if user else {})
    answer = connection.getresponse()
    body = answer.read()
    connection.close()
    return answer.status, body


def route_table(node: Node) -> list[str]:
    """The answer to an unknown path lists the table."""
    status, body = request(node, "GET", "/unknown", None)
    paths = re.findall(r"^  (?:GET|POST) +(/\S*)", body.decode(), re.MULTILINE)
    expect(status == 404 and {"/metrics", "/v1/users/*"} <= set(paths), f"no table: {body!r}")
    return paths


def paths_of(route: str, keyspaces: list[Keyspace], groups: list[str]) -> list[str]:
    names = {"groups": groups, "nodes": ["1"], "users": ["operator"], "roles": ["reader"],
             "topics": ["events"]}
    if "*" not in route:
        return [route]
    return [route.replace("*", name)
            for name in names.get(route.split("/")[2], [keyspace.name for keyspace in keyspaces])]


def shows_secret(body: bytes) -> bool:
    return any(text.encode() in body for text in (CANARY, CANARY.encode().hex(), "$argon2"))


def check_routes(cluster: Cluster, keyspaces: list[Keyspace]) -> list[str]:
    node = cluster.node(1)
    request(node, "POST", "/v1/sample", None, {"rate": 1, "seconds": 600})
    for keyspace in keyspaces:
        with keyspace.connect(node) as admin:
            wait_until(lambda a=admin: a.call("SET", f"{CANARY}-name", SECRET) == "OK"
                       and a.call("SET", "theirs:string", SECRET) == "OK", "canaries are stored")
    administer(cluster, "user", "set", "client", *rules(keyspaces[0].name))
    administer(cluster, "topic", "create", "events")
    groups = [str(keyspace.groups()[0]["id"]) for keyspace in keyspaces]
    faults, shown_to_admin = [], False
    for route in route_table(node):
        for path in paths_of(route, keyspaces, groups):
            query = f"{path}?key=theirs:string" if route.endswith("/versions") else path
            shown_to_admin |= SECRET.encode() in request(node, "GET", query, None)[1]
            for user, method in (("client", "GET"), ("client", "POST"), ("operator", "GET"),
                                 ("operator", "POST"), ("unknown", "GET")):
                if user == "unknown" and "*" in route:
                    continue  # wrong passwords are slow on purpose
                status, body = request(node, method, query if method == "GET" else path, user)
                may_pass = (route in PUBLIC or (user != "unknown" and route in FOR_ANY_USER)
                            or (user == "operator"
                                and (method == "GET" or route in POSTED_BY_READERS)))
                refusals = (401, 403, 429) + (405,) * (user == "operator")
                if shows_secret(body) or not (may_pass or status in refusals):
                    faults.append(f"{user}: {method} {path} answers {status} {body!r:.200}")
    expect(shown_to_admin, "no route shows a canary even to an administrator")
    return faults


def check_hot_keys(cluster: Cluster) -> None:
    node = cluster.node(1)
    administer(cluster, "user", "set", "partial", "on", f">{PASSWORD}", "+admin.read", "+@read",
               "~mine:*")
    load = [("EXISTS", f"{CANARY}-hot", "mine:hot", "mine:" + "x" * 300)] * 2000

    def names(user: str | None) -> list[str]:
        status, body = request(node, "GET", "/v1/hot-keys", user)
        keys = json.loads(body)["hot-keys"] if status == 200 else []
        return sorted(key.get("key", "")[:40] for key in keys)

    def all_listed() -> list[list[str]] | None:
        admin.pipeline(load)
        lists = [names(user) for user in (None, "operator", "partial")]
        return lists if all(len(each) == 3 for each in lists) else None
    with node.client() as admin:
        everything, of_operator, of_partial = wait_until(all_listed, "three keys are hot")
    expect(all(everything), f"an administrator sees {everything}")
    expect(not any(of_operator), f"an operator sees {of_operator}")
    expect(of_partial == ["", "", "mine:hot"], f"a user with ~mine:* sees {of_partial}")


def check_hot_keys_of_keyspaces(cluster: Cluster) -> None:
    """The same two keys are hot in two keyspaces at node 2, and node 1 is asked."""
    keyspaces, keys = ("default", "tenant"), ("mine:warm", f"{CANARY}-warm")
    allowed = {  # an operator's further rules, and the keys that the user may see
        "anywhere": ("(+@read ~mine:*)", {("default", keys[0]), ("tenant", keys[0])}),
        "owner": ("(+@read ~* keyspace=tenant)", {("tenant", key) for key in keys}),
        "visitor": ("(+@read ~mine:* keyspace=tenant)", {("tenant", keys[0])}),
        "stranger": ("(+@read ~* keyspace=default)", {("default", key) for key in keys}),
        "writer": ("(+@all %W~*)", set())}
    cluster.make_keyspace("tenant")
    for user, (selector, _) in allowed.items():
        administer(cluster, "user", "set", user, "on", f">{PASSWORD}", "role=operator", selector)
    administer(cluster, "user", "set", "at-home", "on", f">{PASSWORD}", "+@all", "+admin.read",
               "~*", "home=tenant")
    status, _ = request(cluster.node(1), "GET", "/v1/hot-keys?all=1", "at-home")
    expect(status == 403, f"a user who is confined to one keyspace gets {status}")

    def named(user: str | None) -> set[tuple[str, str]]:
        status, body = request(cluster.node(1), "GET", "/v1/hot-keys?all=1", user)
        expect(status == 200, f"{user} gets {status} {body!r}")
        return {(row["keyspace"], row["key"]) for row in json.loads(body)["hot-keys"]
                if row.get("key") in keys}

    def seen_while_hot() -> dict | None:
        for keyspace in keyspaces:
            admin.pipeline([("SELECT", keyspace), *[("EXISTS", *keys)] * 2000])
        before, seen = named(None), {user: named(user) for user in allowed}
        return seen if len(before) == len(named(None)) == 4 else None
    with cluster.node(2).client() as admin:
        for user, seen in wait_until(seen_while_hot, "four keys are hot").items():
            expect(seen == allowed[user][1], f"a user with {allowed[user][0]} sees {seen}")
