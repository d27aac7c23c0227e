"""The views beside the overview, on clusters with TLS and users. views.mjs has the steps."""
import base64
import json
import math
import os
import sys
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import ROOT, binary
from lib.patience import administer
from lib.released import LEVEL_2, released_binary
from lib.report import WATCHDOG, expect, wait_until

sys.path.append(os.path.join(ROOT, "tests/operations/observe"))
from detection import DISK, GIB, writers
from fixture import FAST, PASSWORD, attempt, connect, quorate, restart, samples, secured, started
from history import write_history

REQUESTS = 0  # the index of that series in the file
ODD_KEYS = [b"a*:1", b"ab:1", b"a?:1", b"[x]:1", b"x:1", b"back\\:1", b"\xff\xfe:\x00", b"\xff\xff",
            b"\\xff\\xff", b"\xef\xbb\xbfx:1", b"<img src=x>:<b>", b"deep:er:est", b"deep:", b""]


def page_of(node):
    return f"https://{node.host}:{node.admin_port}"


def post(node, path, form):
    """The status of the answer."""
    login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
    request = urllib.request.Request(page_of(node) + path, urllib.parse.urlencode(form).encode(),
                                     {"Authorization": f"Basic {login}"})
    try:
        with urllib.request.urlopen(request, timeout=WATCHDOG, context=node.cluster.tls) as answer:
            return answer.status
    except urllib.error.HTTPError as refusal:
        return refusal.code


def while_browsing(browse, repeat):
    """Keep up a passing state of the cluster until the browser has seen it."""
    with ThreadPoolExecutor(1) as pool:
        browsing = pool.submit(browse)
        wait_until(lambda: browsing.done() or repeat(), "the browser is done", every=0.3,
                   watchdog=4 * WATCHDOG)
        browsing.result()


def accounts(browser, cluster):
    administer(cluster, "role", "set", "orders", "+@read", "~x:*", "keyspace=*")
    for name, *rules in (("viewer", "role=operator"), ("clerk", "+admin.users"),
                         ("<b>shop</b>", "role=operator", "role=orders")):
        administer(cluster, "user", "set", name, "on", f">{PASSWORD}", *rules)
    key = json.loads(quorate(cluster.node(1), "user", "key", "create", "clerk", "--json"))
    stored = cluster.node(1).ask("/v1/backup/users")
    expect(stored, "the users as stored, with their hashes")
    browser.does("users", page_of(cluster.node(1)), PASSWORD, json.dumps(key), json.dumps(stored))


def keyspaces(browser, cluster):
    cluster.make_keyspace("carts", "consistency=eventual")
    cluster.make_keyspace("flags", "leader=none")
    cluster.make_keyspace("wide", "partitions=hash:12", "description=<i>a note</i>",
                          f"stream-node-max-entries={2**63 - 1}")
    browser.does("keyspaces", page_of(cluster.node(1)), PASSWORD)


def tree(browser, cluster):
    cluster.make_keyspace("sorted", "partitions=range")
    for name in ("wide", "sorted"):
        with connect(cluster.node(1), name) as client:
            client.pipeline([("SET", key, b"of " + key) for key in ODD_KEYS])
            for start in range(0, 20_000, 1000):
                client.must("MSET", *(w for n in range(start, start + 1000)
                                      for w in (f"bulk:{n % 2}:{n}", "v")))
    cluster.make_keyspace("long")
    with connect(cluster.node(1), "long") as client:
        client.must("MSET", "l" * 50_000, "v", "short", "v")
    browser.does("tree", page_of(cluster.node(1)), PASSWORD)


def history(browser, cluster):
    def values(ago):
        return {REQUESTS: 900 + 400 * math.sin(ago / 24 * math.tau),
                DISK: (2000 - ago) * GIB / 100}
    node = cluster.node(2)
    node.kill9()
    write_history(node, 24 * 20, values)
    restart(node)
    browser.does("history", page_of(cluster.node(1)), PASSWORD)


def fault(browser, cluster):
    """A partition is both a fault and the cause of an anomaly."""
    first, run_id = cluster.node(1), "00000000000000aa"
    members = first.ask("/v1/groups?keyspace=default")["groups"][0]["members"]
    target = max(member["node"] for member in members)

    def keep_cut_off():
        for node in cluster.nodes:
            post(node, "/v1/chaos", {"run": run_id, "begin": 1})
            post(node, "/v1/chaos/fault",
                 {"run": run_id, "kind": "partition", "nodes": target, "for-ms": 30_000})

    def is_noted():
        keep_cut_off()
        notes = first.ask("/v1/survey")["warnings"]
        return any(note["text"].startswith("anomaly: replication-lag on node") for note in notes)
    wait_until(lambda: all(len(samples(n)) > 40 for n in cluster.nodes), "a baseline", every=1)
    try:
        with writers(first, count=1):
            wait_until(is_noted, "the survey has the anomaly", every=0.3)
            while_browsing(lambda: browser.does("fault", page_of(first), PASSWORD, str(target)),
                           keep_cut_off)
    finally:
        for node in cluster.nodes:
            post(node, "/v1/chaos/stop", {})
    cluster.wait_ready()


def moves(browser, cluster):
    """Replicas leave node 4 and return, one at a time."""
    def keep_moving():
        state = cluster.node(1).ask("/v1/nodes")["nodes"][3]["state"]
        if state != "draining":
            attempt(cluster.node(1), "node", "undrain" if state == "drained" else "drain", "4")
    administer(cluster, "settings", "moves-at-once=1")
    cluster.make_keyspace("many", "partitions=hash:32")
    while_browsing(lambda: browser.does("moves", page_of(cluster.node(1)), PASSWORD), keep_moving)


def node_down(browser, cluster):
    node = cluster.node(2)
    node.down = True
    browser.does("node_down", page_of(cluster.node(1)), PASSWORD, str(node.pid))


def mixed_versions(browser, directory):
    cluster = secured(directory, "mixed")
    cluster.binary = released_binary(LEVEL_2)
    with started(cluster):
        cluster.binary = binary()
        for upgraded, step in ((cluster.nodes[:1], "mixed"), (cluster.nodes[1:], "upgraded")):
            for node in upgraded:
                node.kill9()
                restart(node)
            browser.does(step, page_of(cluster.node(1)), PASSWORD)


def step(name):
    return lambda browser, cluster: browser.does(name, page_of(cluster.node(1)), PASSWORD)


CASES = [
    ("users and roles are shown as text, without a hash or secret", accounts),
    ("each keyspace is shown with its engine and all its settings", keyspaces),
    ("the prefix tree reads little, and is right for any bytes", tree),
    ("a restricted user is told which right is missing", step("restricted")),
    ("a logout leaves no credentials and no data, in any tab", step("logout")),
    ("20 days of history are charted, and give a forecast", history),
    ("a chaos fault is announced, and its anomaly is marked", fault),
    ("events are filtered and followed", step("events")),
    ("moves are shown with the time left", moves),
    ("the views of a node say so when it is killed", node_down),
]


def run(suite, browser):
    with started(secured(suite.dir, "views", [*FAST, "--allow-chaos"], nodes=4)) as cluster:
        for claim, case in CASES:
            with suite.case(claim):
                case(browser, cluster)
    with suite.case("mixed releases and the format level are visible"):
        mixed_versions(browser, suite.dir)
