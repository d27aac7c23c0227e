"""A marker value takes every flow of flows.py, and each verdict must agree with a search."""
import json
import os
import re
from contextlib import contextmanager
from pathlib import Path

from flows import ELSEWHERE, FLOWS
from forensics import recoverable
from people import People, equal, says

from lib.cluster import ROOT
from lib.patience import administer
from lib.report import Failed, expect, wait_until

MARKER = "zq-marker"
DUMP = """local all = {}
local reads = {string = {'GET'}, hash = {'HGETALL'}, stream = {'XRANGE', '-', '+'},
               zset = {'ZRANGE', 0, -1}}
for db = 0, 2 do
  redis.call('SELECT', db)
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local read = reads[redis.call('TYPE', key).ok]
    all[#all + 1] = {key, redis.call(read[1], key, unpack(read, 2))}
  end
end
return all"""


def tables_are_covered(_):
    stored = Path(ROOT, "src/server/stored/kinds.c").read_text(encoding="utf-8")
    kinds = Path(ROOT, "src/model/core/definition_kinds.def").read_text(encoding="utf-8")
    rows = re.findall(r'(?s)\{\.name = "(.*?)".*?\.flows =\s*(\w*)', stored)
    rows += re.findall(r"(?ms)^KIND\((\w+).*?KIND_FLOWS_(\w+)", kinds)
    covered = " ".join([*(flow.covers for flow in FLOWS), *ELSEWHERE.values()]).split()
    equal({name for name, flow in rows if flow != "NOWHERE"} ^ set(covered), set())


class Home(People):
    remote = None

    def expand(self, text, flow, source):
        url = f"rediss://127.0.0.1:{self.node(1).redis_port}/$S"
        return text.replace("$URL", url).replace("$T", f"$S-{flow.name}").replace("$S", source)

    def follow(self, steps, flow, source="people"):
        for step in steps:
            words = self.expand(step, flow, source).split()
            if words == ["SYNC"]:
                self.connect(f"{source}-{flow.name}").must("DBSIZE")
            elif words[0] == "remote":
                self.remote.quorate(*words[1:])
            else:
                self.quorate(*words)

    def verdict(self, *words):
        try:
            return True, json.loads(self.quorate(*words, "--json"))
        except Failed as failed:
            return False, json.loads(str(failed).split(": ", 1)[1])


@contextmanager
def two_clusters(directory):
    with Home(os.path.join(directory, "home"), nodes=1) as home, \
            People(os.path.join(directory, "remote"), nodes=1) as remote:
        Path(remote.path("admin")).write_text("admin\npassword\n", encoding="ascii")
        home.flags += ["--datacentre", "fra"]
        home.remote = remote
        remote.flags += ["--link-to", f"127.0.0.1:{home.node(1).redis_port}",
                         "--link-ca", home.authority.ca, "--link-credentials", remote.dir]
        for cluster in home, remote:
            cluster.start()
            administer(cluster, "settings", "clock-bound=0", "drop=keep")
        yield home, remote


def write(home, subject, source="people"):
    with home.connect(source) as client:
        client.must("HSET", f"user:{{{subject}}}", "note", f"{MARKER}-{subject}")
        client.must("XADD", f"log:{{{subject}}}", "*", "note", f"{MARKER}-{subject}")
    home.connect("default").must("SET", f"ask:{subject}", f"user:{{{subject}}}")


def holders(cluster, user="admin", past="local", marker=MARKER):
    """The keyspaces and topics with the marker in any reply to this user."""
    questions = [("AT", "local", "EVAL_RO", DUMP, 0), ("AT", "local", "KEYS", "*"),
                 ("AT", past, "HGETALL", "user:{late}"), ("Q.FEED", "READ", 0),
                 ("Q.CONSUMER", "LIST"), ("FT.SEARCH", "notes", "*")]
    with cluster.connect("default", user) as client:
        replies = {"node": client.pipeline([("SLOWLOG", "GET", -1), ("ACL", "LOG")])}
        for row in cluster.ask("/v1/topics")["topics"]:
            replies[f"topic:{row['name']}"] = client.call("Q.TOPIC", "READ", row["name"], 0, 0)
        for row in cluster.ask("/v1/keyspaces")["keyspaces"]:
            if client.call("SELECT", row["name"]) == "OK":
                replies[row["name"]] = client.pipeline(questions)
    return {name for name, reply in replies.items() if marker in str(reply)}


def fill_diagnostics(home):
    client, key = home.connect(), f"{MARKER}{{late}}"
    says(home.connect(user="stranger").call("GET", key), "NOPERM")
    wait_until(lambda: client.pipeline([("GET", key)] * 2000)
               and MARKER in str(home.ask("/v1/hot-keys")), "a hot key", every=0)


def check_first_purge(home, past):
    """Returns the external copies."""
    advice = re.search(r"ks drop people-hidden@\d+ --erase",
                       home.refusal("subject", "purge", "people"))
    home.quorate(*advice[0].split())
    is_green, report = home.verdict("subject", "purge", "people")
    expect(not is_green and "copies" in report and not report["purged"], f"{report}")
    listed = {row["name"]: row["verdict"] == "remains" for row in report["copies"]}
    got = ["!" * remains + re.sub(r"(^external:).*", r"\1", name)
           for name, remains in listed.items()]
    expected = [name for flow in FLOWS for name in home.expand(flow.copies, flow, "people").split()]
    expect(sorted(got) == sorted(expected), f"{set(got) ^ set(expected)} in {report}")
    equal({name for name in holders(home, past=past) if not listed.get(name)}, set())
    published = {name for name in holders(home, marker=f"{MARKER}-early") if "topic:" in name}
    equal(published, set())
    return [name for name in listed if name.startswith("external:")]


def erasure(directory):
    """The subject `early` is older than the flows, and `late` is newer."""
    with two_clusters(directory) as (home, remote):
        home.make_keyspace("people", "subjects=hashtag", "replicas=1", "history=1h")
        administer(home, "user", "set", "stranger", "on", ">password", "+@all", "-@admin", "~pub:*",
                   "keyspace=*")
        client = home.connect()
        client.must("Q.FEED", "BEGIN")
        client.must("FT.CREATE", "notes", "PREFIX", 1, "user:", "SCHEMA", "note", "TEXT")
        client.must("SET", "name:{other}", "stays")
        write(home, "early")
        for flow in FLOWS:
            home.follow(flow.steps, flow)
            if flow.name == "view":  # the first build must not count as published changes
                home.follow(["SYNC"], flow)
        write(home, "late")
        reached = {"people", "topic:people-publish", "topic:people-republish"} | {
            f"people-{name}" for name in ("view", "chain", "stream", "skipped", "trigger", "failed",
                                          "processor", "join")}
        wait_until(lambda: reached <= holders(home, marker=f"{MARKER}-late"),
                   lambda: f"the marker is in {reached - holders(home)}", every=0.2)
        for name in "people-mirror", "people-cache":
            reader = remote.connect(name)
            wait_until(lambda r=reader: MARKER in str(r.call("HGETALL", "user:{late}")), name)
        past = "ts:{}.{:06}".format(*map(int, client.must("TIME")))
        equal(holders(home, "stranger", past), set())
        home.with_keys("backup", home.path("monday"))
        home.quorate("backup", home.path("plain"), "--include", "people-view")

        for subject in "early", "late":
            home.quorate("subject", "erase", "people", subject)
        home.kill_all()
        home.start()
        fill_diagnostics(home)
        external = check_first_purge(home, past)
        expect(MARKER not in str(home.ask("/v1/hot-keys")), "the hot keys are cleared")
        for flow in reversed(FLOWS):
            home.follow(flow.removal, flow)
        says(home.quorate("subject", "purge", "people", "--except", ",".join(external)), "excepted")
        equal(holders(home, past=past), set())
        equal(home.connect("people-view").must("GET", "name:{other}"), b"stays")
        says(home.refusal("subject", "purge", "people"), "cannot erase")
        home.quorate("backup", "keys", home.keys, "--master-key-file", home.master)
        home.kill_all()
        equal(recoverable(home.node(1).dir, home.master, MARKER.encode()), [])
        check_restore(home, remote, external)


def check_restore(home, remote, external):
    for name in "people-mirror", "people-cache":
        remote.quorate("ks", "drop", name, "--erase", "--yes")
    remote.connect("default").must("SLOWLOG", "RESET")
    restore = ("restore", home.path("monday"), "--master-key-file", home.master,
               "--keys", home.keys)
    remote.quorate(*restore, "people", "people-trigger")
    for name in "people-view", "people-failed", "topic:people-publish":
        says(remote.refusal(*restore, name), "key")
    equal(holders(remote), set())
    equal(remote.connect().must("GET", "name:{other}"), b"stays")
    says(remote.ask("/v1/keyspaces/people/copies"), external[-1])


def residency(directory):
    """No target has a residency: each flow is refused, refuses the setting or fails the check."""
    inside = ("datacentres=fra", "residency=stored")
    direct = [flow for flow in FLOWS if re.search(r"\$S[ /]|\$URL", " ".join(flow.steps))]
    with two_clusters(directory) as (home, remote):
        home.make_keyspace("first", "replicas=1", *inside)
        for flow in direct:
            home.follow(flow.steps[:1], flow, "first")
            try:
                home.follow(flow.steps[1:], flow, "first")
            except Failed as refused:
                says(str(refused).lower(), "residency")
            else:
                raise Failed(f"{flow.name} leaves the residency")
        write(home, "late", "first")
        home.quorate("residency", "check", "first")
        equal((holders(home) - {"node"}, holders(remote)), ({"first"}, set()))
        equal(recoverable(remote.node(1).dir, remote.master, MARKER.encode()), [])

        for flow in direct:
            source = f"{flow.name}s"
            home.make_keyspace(source, "replicas=1", inside[0])
            home.follow(flow.steps, flow, source)
            if flow.name not in ("dropped", "mirror", "cache"):
                says(home.refusal("ks", "set", source, inside[1]), "would take data")
                continue
            home.quorate("ks", "set", source, inside[1])
            is_green, report = home.verdict("residency", "check", source)
            copies = [f["what"].split()[1] for f in report["findings"] if f["verdict"] != "ok"]
            expect(not is_green, f"{report}")
            home.quorate("residency", "check", source, "--except", ",".join(copies))
            if flow.name == "dropped":
                home.follow(flow.removal, flow, source)
                home.quorate("residency", "check", source)


CASES = [
    ("marker: each flow of the tables has a row", tables_are_covered),
    ("marker: a purge names each copy, and a green purge leaves none", erasure),
    ("marker: no flow passes a residency check, in either order of creation", residency),
]
