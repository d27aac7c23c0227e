"""What `quorate status`, `quorate consumer list`, the page and the metrics report."""
import json
import os
import re

from common import connect, create, equal, keyspace, load_function, refused

from lib.patience import administer
from lib.report import expect, wait_until


def await_status(cluster, text, is_shown=True):
    wait_until(lambda: (text in cluster.quorate("status")) == is_shown,
               lambda: f"{text!r} is shown: {is_shown}: {cluster.quorate('status')}", every=0.2)


def failing_consumers(cluster):
    return sum(int(re.findall(r"^quorate_consumers_failing (\d+)$", node.metrics(), re.M)[0])
               for node in cluster.nodes)


def failing_trigger(cluster):
    source, into = (connect(keyspace(cluster, name, "single")) for name in ("noisy", "quiet"))
    create(into, "picky", "TRIGGER", "from=noisy", "keys=$key", "function=picky", "backlog=1mb")
    source.must("SET", "k", "bad")
    await_status(cluster, "trigger picky keeps retrying after the error ERR")
    load_function(into, "picky", "assert(record.after ~= 'bad')")
    await_status(cluster, "trigger picky is stopped after the error ERR: see quorate consumer list "
                          "picky into=quiet")
    expect(failing_consumers(cluster), "no node counts a failing consumer")
    refused(source.pipeline([("SET", n, "x" * 400_000) for n in range(4)])[-1], "feed.backlog")
    await_status(cluster, "keyspace noisy refuses writes to the keys that consumer picky reads")
    into.must("Q.CONSUMER", "SKIP", "picky")
    await_status(cluster, "picky", is_shown=False)


def full_subscription(cluster):
    c = connect(keyspace(cluster, "unread", "single"))
    c.must("Q.FEED", "SUBSCRIBE", "lossy", "", "BACKLOG", "1mb", "OVERFLOW", "DROP")
    c.must("Q.FEED", "SUBSCRIBE", "forgotten", "", "BACKLOG", "1mb")
    refused(c.pipeline([("SET", n, "x" * 400_000) for n in range(4)])[-1], "feed.backlog")
    await_status(cluster, "keyspace unread refuses writes to the keys of subscription forgotten")
    c.must("Q.FEED", "UNSUBSCRIBE", "forgotten")
    await_status(cluster, "keyspace unread refuses", is_shown=False)


def restored_trigger(cluster):
    create(connect(keyspace(cluster, "revived", "single")), "orphan", "TRIGGER", "from=revived/x",
           "keys=y$key", "copy=yes")
    folder = os.path.join(cluster.dir, "revived-backup")
    cluster.quorate("backup", folder)
    administer(cluster, "ks", "drop", "revived", "--yes")
    cluster.quorate("restore", folder, "revived")
    await_status(cluster, "run quorate consumer adopt orphan into=revived")
    cluster.quorate("consumer", "adopt", "orphan", "into=revived")
    await_status(cluster, "orphan", is_shown=False)


def owner_is_off(cluster):
    space = keyspace(cluster, "owned", "single")
    c = connect(space)
    c.must("ACL", "SETUSER", "leaver", "on", ">password", "~*", "+@all", "home=owned")
    create(connect(space, None, "leaver"), "heir", "TRIGGER", "from=owned/x", "keys=y$key",
           "copy=yes")
    c.must("ACL", "SETUSER", "leaver", "off")
    c.must("SET", "x", "1")
    await_status(cluster, "trigger heir keeps retrying after the error NOAUTH")
    equal(c.must("EXISTS", "yx"), 0)
    c.must("Q.CONSUMER", "ADOPT", "heir")
    wait_until(lambda: c.must("EXISTS", "yx"), "the trigger continues")


def listings(cluster):
    spaces = [keyspace(cluster, name) for name in ("left", "right")]
    for c in map(connect, spaces):
        create(c, "twin", "VIEW", "from=default/x", "keys=$key", "copy=yes")
    c.must("Q.CONSUMER", "PAUSE", "twin")
    await_status(cluster, "view twin is paused")
    c.must("FT.CREATE", "numbers", "SCHEMA", "n", "NUMERIC")

    def keyspaces_of(*words):
        listed = json.loads(cluster.quorate("consumer", "list", *words, "--json"))["consumers"]
        return [each["into"] for each in listed if each["name"] == "twin"]
    equal([keyspaces_of(), keyspaces_of("twin"), keyspaces_of("into=right")],
          [["left", "right"], ["left", "right"], ["right"]])
    expect(re.search(r"twin +view +default/x +right +paused", cluster.quorate("consumer", "list")),
           "the table lacks the view")
    equal(cluster.quorate("consumer", "list", "missing"), "there is no such consumer\n")
    c.must("ACL", "SETUSER", "leftist", "on", ">password", "+q.consumer", "+select", "home=left")
    for node in cluster.nodes:
        connect(spaces[0], node, "leftist").close()
    equal(keyspaces_of("--user", "leftist"), ["left"], "the list of a user of one keyspace")

    def surveyed():
        survey = cluster.ask("/v1/survey") or {}
        return [(row["type"], row["name"], row["state"])
                for row in survey.get("consumers", []) + survey.get("indexes", [])
                if row["keyspace"] == "right"]
    wait_until(lambda: surveyed() == [("view", "twin", "paused"), ("index", "numbers", "ready")],
               lambda: f"the view and the index in {surveyed()}", every=0.2)


CASES = [
    ("report: status names a failing trigger, and its full backlog", failing_trigger),
    ("report: status names a subscription that refuses writes", full_subscription),
    ("report: status names a restored consumer until it is adopted", restored_trigger),
    ("report: a consumer stops while its owner is off", owner_is_off),
    ("report: the consumers of all keyspaces are listed, and the page has their states", listings),
]
