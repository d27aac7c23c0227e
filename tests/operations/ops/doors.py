"""Once there are users, no port answers anything but a refusal without credentials; each in the words of its protocol."""
import base64
import json
import os
import socket
from http.client import HTTPConnection

from verbs import quorate, start
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import RespError

ROUTES = ["/cluster", "/metrics", "/v1/config", "/v1/groups", "/v1/keyspaces", "/v1/local", "/v1/nodes", "/v1/sample", "/v1/secret", "/v1/backup"]
PASSWORD = "a long password"


def http(node, path, method="GET", user=None, body=None):
    """(status, headers, body)"""
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()} if user else {}
    line = http_client(node)
    line.request(method, path, body=body, headers=headers)
    answer = line.getresponse()
    said = answer.read().decode()
    line.close()
    return answer.status, answer.headers, said


def http_client(node):
    return HTTPConnection("127.0.0.1", node.admin_port, timeout=WATCHDOG)


def make_users(node):
    with node.client() as c:
        c.must("ACL", "SETUSER", "admin", "on", f">{PASSWORD}", "~*", "&*", "+@all")
        c.must("ACL", "SETUSER", "default", "off")


def ports_refuse_who_says_no_name(directory):
    with start(os.path.join(directory, "doors")) as cluster:
        make_users(cluster.node(1))
        for node in cluster.nodes:
            wait_until(lambda n=node: http(n, "/cluster")[0] == 401, f"node {node.id} knows the users")
            for method in ("GET", "POST"):
                for path in ROUTES:
                    status, headers, said = http(node, path, method, body="" if method == "POST" else None)
                    expect(status == 401 and "Basic" in headers["WWW-Authenticate"], f"{method} {path} answers {status}")
                    expect(json.loads(said)["error"] == "NOAUTH", f"{method} {path} says {said}")
            expect(http(node, "/healthz")[0] == 200, "a probe needs no name")
            expect(http(node, "/")[0] == 200, "the page, which has no data, asks for one")
            with socket.create_connection(("127.0.0.1", node.redis_port), WATCHDOG) as s:
                for command in ("GET k", "INFO", "CLUSTER NODES", "CONFIG GET *", "Q.EXPLAIN GET k", "SUBSCRIBE c"):
                    s.sendall(command.encode() + b"\r\n")
                    said = s.recv(1000)
                    expect(said.startswith(b"-NOAUTH"), f"{command} answers {said}")
        expect(http(cluster.node(2), "/v1/nodes", user="admin")[0] == 200, "an administrator may look")


def nodes_without_the_core_administer_nothing(directory):
    with start(os.path.join(directory, "data-node")) as cluster:
        one = cluster.node(1)
        code, _, said = quorate("rebalance", "pause", node=one)  # or a new node may get the core
        expect(code == 0, f"rebalancing is paused: {said}")
        make_users(one)
        for _ in range(2):
            cluster.add_node().start()

        def without_the_core():
            status, _, said = http(one, "/v1/groups", user="admin")
            core = json.loads(said)["groups"][0] if status == 200 else {}
            has = {m["node"] for m in core.get("members", [])}
            return [n for n in cluster.nodes if len(has) == 3 and not core.get("operation") and n.id not in has and n.is_ready()]

        node = wait_until(without_the_core, "three of five nodes have the core")[0]
        with node.client() as c:
            c.must("AUTH", "admin", PASSWORD)
            for command in (("ACL", "SETUSER", "eve", "on", "nopass", "+@all"), ("CONFIG", "SET", "maxmemory", "1")):
                # The core may be changing its members still: then nobody knows what became of it.
                wait_until(lambda command=command: getattr(c.call(*command), "name", "") == "ELSEWHERE", f"{command} is refused at a node without the core")
            expect(c.call("ACL", "GETUSER", "eve") is None, "nothing was done")
            c.must("CONFIG", "SET", "notify-keyspace-events", "KEA")  # libraries set it where they are connected
        status, headers, _ = http(node, "/v1/keyspaces", "POST", user="admin", body="name=made")
        expect(status == 307 and headers["Location"].endswith("/v1/keyspaces"), f"its admin port answers {status}")
        words = os.path.join(directory, "password")
        with open(words, "w", encoding="utf-8") as f:
            f.write(PASSWORD + "\n")
        code, _, said = quorate("ks", "create", "made", "--user", "admin", "--password-file", words, node=node)
        expect(code == 0, f"the command goes where it is sent: {said}")


def any_node_changes_users_on_request(directory):
    with start(os.path.join(directory, "any-node"), flags=["--user-changes", "any"]) as cluster:
        code, _, said = quorate("rebalance", "pause", node=cluster.node(1))  # or the new node may get the core
        expect(code == 0, f"rebalancing is paused: {said}")
        make_users(cluster.node(1))
        node = cluster.add_node()
        node.start()
        wait_until(node.is_ready, "the node has joined")
        with node.client() as c:
            c.must("AUTH", "admin", PASSWORD)
            c.must("ACL", "SETUSER", "eve", "on", "+get")
            reply = c.call("CONFIG", "SET", "maxmemory", "1")
            expect(getattr(reply, "name", "") == "ELSEWHERE", f"another change gets {reply}")


def nodes_ask_each_other_for_the_secret_once_there_are_users(directory):
    with start(os.path.join(directory, "peers")) as cluster:
        one = cluster.node(1)
        make_users(one)
        words = os.path.join(directory, "password")
        with open(words, "w", encoding="utf-8") as f:
            f.write(PASSWORD + "\n")

        def spread():
            code, out, _ = quorate("secret", "show", "--user", "admin", "--password-file", words, node=one)
            return code == 0 and "all nodes have secret number 1" in out

        wait_until(spread, "all nodes have a secret")
        wrong = os.path.join(directory, "wrong")
        with open(wrong, "w", encoding="utf-8") as f:
            f.write("a secret of another cluster, of 32 letters and more\n")
        stranger = cluster.add_node()
        stranger.flags = ["--cluster-secret-file", wrong]
        stranger.start()
        wait_until(lambda: not stranger.alive(), "a stranger is refused")
        wait_until(lambda: "requires its secret or a valid join token" in stranger.log_since_start(),
                   "it is told why")
        stranger.flags = []  # on a member's machine, as its user
        stranger.start()
        wait_until(stranger.is_ready, "the node joins")


def audit_log_tells_who_did_what(directory):
    path = os.path.join(directory, "audit.log")
    with start(os.path.join(directory, "audited"), nodes=1, flags=["--audit-file", path]) as cluster:
        one = cluster.node(1)
        make_users(one)
        http(one, "/v1/keyspaces", "POST", "admin", "name=orders&partitions=hash%3A1&replicas=1")
        http(one, "/v1/nodes")
        http(one, "/v1/redis", "POST", "admin", f"user=admin&password={PASSWORD}&requests=SET+cart+lamp%0D%0AACL+SETUSER+bob+%3Ehidden%0D%0A")
        with one.client() as c:
            try:
                c.call("GET", "k")
            except RespError:
                pass
    with open(path, encoding="utf-8") as f:
        lines = f.read().splitlines()
    events = [json.loads(line) for line in lines]
    expect(any(e["event"] == "admin" and e.get("user") == "admin" and "name=orders" in e["what"] and e["status"] == 200 for e in events), f"{events}")
    expect(any(e["event"] == "refused" and e["what"] == "admin.read" for e in events), f"{events}")
    expect(any("/v1/redis" in e["what"] for e in events), f"{events}")
    for secret in (PASSWORD, "hidden", "lamp"):
        expect(secret not in "".join(lines), f"it has {secret}")
    expect(quorate("audit", "verify", path)[0] == 0, "it is as it was written")
    for what, changed, at in (("changed", [lines[0], lines[1].replace("refused", "admin").replace('"status":200', '"status":409') + " ", *lines[2:]], 2),
                              ("missing", [lines[0], *lines[2:]], 2), ("moved", [lines[1], lines[0], *lines[2:]], 2)):
        with open(path, "w", encoding="utf-8") as f:
            f.write("\n".join(changed) + "\n")
        code, out, _ = quorate("audit", "verify", path, "--json")
        fault = json.loads(out)["faults"][0]
        expect(code == 1 and (fault["fault"], fault["line"]) == (what, at), f"{what}: {out}")


CASES = [
    ("no port answers anything but a refusal without credentials", ports_refuse_who_says_no_name),
    ("nodes without the core administer nothing", nodes_without_the_core_administer_nothing),
    ("every node changes users with --user-changes any", any_node_changes_users_on_request),
    ("nodes ask each other for the secret once there are users", nodes_ask_each_other_for_the_secret_once_there_are_users),
    ("the audit log tells who did what, and that it is whole", audit_log_tells_who_did_what),
]
