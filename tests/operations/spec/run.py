#!/usr/bin/env python3
"""`quorate spec`, `diff` and `apply` on clusters with TLS and users. Words select cases."""
import json
import os
import re
import select
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from common import PASSWORD, PIPE_BYTES, SAMPLE, Site, edited

from lib.released import LEVEL_2, released_binary
from lib.report import WATCHDOG, expect, run, wait_until

ADMIN = "users:\n  admin: {rules: on role=admin, password-file: admin.pw}\n"
EARLY_CHANGE = edited("merge-bytes: 0", "merge-bytes: 1")


def accept(*names):
    return [word for name in names for word in ("--accept-loss", name)]


LOSSES = accept("empty", "full", "topic:old", "topic:t")


def second_apply(site):
    before = site.stored()
    expect(site.apply(SAMPLE, "--prune") == "no changes\n", "a second apply has changes")
    expect(site.diff(SAMPLE, "--prune") == "no changes\n", "diff has changes")
    site.apply(site.run("spec"), "--prune", says="no changes")
    expect(site.stored() == before, "a second apply has changed the cluster")
    with site.connect("shop") as shop, site.connect("reports") as reports:
        shop.must("HSET", "order:1", "customer", "bo", "total", 7)
        expect(shop.must("FT.SEARCH", "orders", "@customer:{bo}")[0] == 1, "the alias fails")
        expect(reports.must("HGET", "spend:bo", "total") == b"7", "the view is wrong")
        wait_until(lambda: shop.call("GET", "audit:bo") == b"1", "the trigger has run")
    with site.nodes[0].client() as ann:
        ann.must("AUTH", "ann", "ann's first")
        expect(ann.call("HGET", "order:1", "total") == b"7", "ann cannot read")
        expect("NOPERM" in ann.call("DEL", "order:1"), "ann can write")
    site.run("ks", "list", user=None, status=1, says="NOAUTH")


def editors(site):
    upper_keys = re.sub(r"(?m)^( *)(version|settings|keyspaces|partitions|rules|indexes|from|ttl):",
                        lambda key: key[0].upper(), SAMPLE)
    upper_values = SAMPLE
    for old, new in (("hash:2", "HASH:2"), ("1gb", "1GB"), ("eventual", "Eventual"),
                     ("public: yes", "public: True"), ("count: yes", "count: TRUE"),
                     ("ON HASH PREFIX", "on hash prefix"), ("on role=clerk", "ON role=clerk")):
        upper_values = edited(old, new, upper_values)
    for text in (SAMPLE.replace("\n", "\r\n"), SAMPLE.replace("\n", "\r"), "\ufeff" + SAMPLE,
                 SAMPLE.encode("utf-16"), SAMPLE.rstrip(), f"---\n{SAMPLE}...\n", upper_keys,
                 upper_values, edited("maxmemory: 1gb", "maxmemory:\t1gb\t")):
        expect(site.diff(text, "--prune") == "no changes\n", f"{text[:60]!r} differs")
    site.refuses(edited("  merge-bytes", "\tmerge-bytes"), "\tmerge", "indented with a tab")
    site.refuses(edited("  reports:", "  Reports:"), "Reports:", "only in letter case", "--prune")
    site.diff(SAMPLE.encode("cp1252"), status=2, says="line 12: invalid trailing UTF-8")
    site.write("crlf.pw", "ann's first\r\n")
    site.diff(edited("ann.pw", "crlf.pw"), says="no changes")
    site.write("bom.pw", "\ufeffann's first\n")
    site.refuses(edited("ann.pw", "bom.pw"), "bom.pw", "byte order mark")
    code = re.search(r"audit: \|\n(.*\n.*\n)", SAMPLE)
    site.write("audit.lua", "\ufeff" + "".join(f"{s.strip()}\r\n" for s in code[1].splitlines()))
    site.diff(edited(code[0], "audit: {file: audit.lua}\n"), says="no changes")


def mistakes(site):
    for old, new, part, says in (
            ("maxmemory: 1gb", "maxmemroy: 1gb", "maxmemroy", "there is no setting maxmemroy"),
            ("hash:2", "hash:4", "hash:4", "partitions is fixed"),
            ("    partitions: 2\n", "    partitions: 1\n", "partitions: 1", "can only be added"),
            ("retention: 3d", "retention: 3", "retention: 3", "needs a unit"),
            ("sum: total", "sum: price", "sum: price", "sum is fixed"),
            ("customer TAG", "customer TEXT", "orders-1: ON", "can only gain fields"),
            ("function: note", "function: nought", "nought", "no library"),
            ("keys[1]) end)", "keys[1]) en)", "audit: |", "Error compiling"),
            ("role=clerk", "role=clark", "role=clark", "no such role"),
            ("on role=clerk", "on >hunter2 role=clerk", "hunter2", "use password-file"),
            ("ann.pw", "absent.pw", "absent.pw", "cannot read"),
            ("buckets:", "nodes: {3: drained}\nbuckets:", "nodes:", "cannot be emptied"),
            ("  flags:", "  five: {replicas: 5}\n  flags:", "five", "needs as many nodes")):
        site.refuses(edited(old, new, EARLY_CHANGE), part, says)


def changes(site):
    text = SAMPLE
    for old, new in (("  replace-after: 10m\n", ""), ("num.partitions: 2", "num.partitions: 3"),
                     ("    maxmemory: 1gb\n", ""), ("'INCR'", "'DECR'"), ("ttl: 1m", "ttl: 2m"),
                     ("total NUMERIC", "total NUMERIC city TAG"),
                     ("    partitions: 2\n    retention: 3d", "    partitions: 3"),
                     ("+@read ~order:*", "+get " + " ".join(f"~k{i}:*" for i in range(90))),
                     ("on role=clerk home=shop", "on +ping")):
        text = edited(old, new, text)
    site.run("user", "key", "create", "ann")
    site.diff(text, status=1, says="maxmemory: 1073741824 -> 0")
    expect(site.changes(text) == ["change settings", "change kafka", "change keyspace shop",
                                  "change topic clicks", "change role clerk", "change user ann",
                                  "change library audit", "change index orders-1", "change origin"],
           "other changes were made")
    expect(not site.changes(text), "the changes have not arrived")
    expect(site.accepts("ann", "ann's first") and "ann" in site.run("user", "key", "list"),
           "new rules have cost ann her password or her access key")
    site.write("new.pw", "ann's second\n")
    text = edited("ann.pw", "new.pw", text)
    expect(site.changes(text) == ["change user ann"], "the password is not changed")
    expect(site.accepts("ann", "ann's second") and not site.accepts("ann", "ann's first"), "login")
    text = text.replace("orders-1", "orders-2")
    expect(site.changes(text, "--prune") == ["create index orders-2", "change alias orders",
                                             "drop index orders-1"], "the alias does not move")
    site.run("consumer", "drop", "hits", "into=stats")
    site.run("topic", "delete", "clicks")


def refused_listing(site):
    """A paused view refuses FT.INFO once its source has changed."""
    text = edited("    views:", "    indexes: {i: SCHEMA total NUMERIC}\n    views:")
    site.apply(text, "--wait")
    site.run("consumer", "pause", "spend", "into=reports")
    try:
        site.connect("shop").must("HSET", "order:2", "customer", "cy", "total", 1)
        expect("# incomplete" in site.run("spec", says="left out in 1 keyspace: indexes"), "note")
        site.diff(text, status=2, says="cannot be listed: STALE")
        site.diff(SAMPLE, says="no changes")
    finally:
        site.run("consumer", "resume", "spend", "into=reports")


def pruning(site):
    for name in "empty", "full":
        site.run("ks", "create", name)
    site.run("topic", "create", "old")
    site.run("user", "set", "bob", "on")
    with site.connect("full") as full:
        full.must("SELECT", 9)
        full.must("SET", "k", "v")
    said = site.apply(SAMPLE, says="no changes")
    expect(all(f"? {name} is" in said for name in ("keyspace full", "topic old", "user bob")), said)
    site.diff(SAMPLE, "--prune", status=1, says="- keyspace full (deletes data)")
    site.refuses(SAMPLE, None, "--accept-loss topic:old", "--prune")
    site.refuses(SAMPLE, None, "--accept-loss empty", "--prune", *accept("topic:old", "full"))
    site.refuses(edited('  clerk: "+@read ~order:* keyspace=shop"\n', ""), "  ann:",
                 "refers to role clerk", "--prune", *LOSSES)
    site.refuses(edited("retention: 3d", "retention: 3s"), "  clicks:",
                 "--accept-loss topic:clicks")
    site.run("topic", "defaults", "offsets.retention.minutes=99999")
    site.refuses(SAMPLE, "kafka:", "offsets.retention.minutes is missing")
    site.run("topic", "defaults", "offsets.retention.minutes=default")
    site.apply("version: 1\n", "--prune", says="no changes")
    expect(site.changes(SAMPLE, "--prune", *LOSSES) ==
           ["drop user bob", "drop topic old", "drop keyspace empty", "drop keyspace full"], "all")


def concurrent_change(site):
    """The apply begins with a role whose long report holds it up until the test reads."""
    text = f"version: 1\nroles: {{a: ~{'x' * (PIPE_BYTES + 100)}}}\nusers: {{ann: on +ping}}\n"
    with site.running_apply(text) as (apply, output):
        expect(select.select([output], [], [], WATCHDOG)[0], "apply has not begun")
        site.run("user", "set", "ann", "+time")
        said = output.read()
        expect(apply.wait(WATCHDOG) == 1 and "someone else" in said, said[-500:])
    expect("+time" in site.run("user", "get", "ann"), "the change was overwritten")


def conditional_requests(site):
    """Of requests that were all based on one read, only one may apply."""
    def change(epoch, mebibytes):
        return site.post("/v1/keyspaces/shop", f"maxmemory={mebibytes}mb&if-epoch={epoch}")

    def race():
        epoch = site.ask("/v1/cluster")["epoch"]
        with ThreadPoolExecutor(12) as pool:
            answers = dict(zip(sizes, pool.map(partial(change, epoch), sizes), strict=True))
        expect(set(answers.values()) <= {"OK", "STALE"}, f"{answers}")
        return [size for size, answer in answers.items() if answer == "OK"]

    sizes = range(100, 112)
    winners = wait_until(race, "a round without an election")
    expect(len(winners) == 1, f"{winners} have all applied")
    expect(f"maxmemory: {winners[0] << 20}" in site.run("spec"), "a refused request has applied")
    expect([change(epoch, 1) for epoch in (0, 1 << 40, "x")] == ["STALE", "STALE", "INVALID"],
           "a condition that cannot hold is accepted")
    expect(site.post("/v1/events", "drift=1&if-epoch=1") == "INVALID", "a condition is ignored")


def conditions_and_elections(site):
    """Otherwise a busy cluster would refuse every request of a distant client."""
    epoch = site.ask("/v1/cluster")["epoch"]
    group = site.ask("/v1/groups?keyspace=default")["groups"][0]
    other = next(n.id for n in site.nodes if n.id != group["leader-node"])
    site.run("group", "transfer", str(group["id"]), f"to={other}")
    wait_until(lambda: site.nodes[0].ask("/v1/cluster")["epoch"] > epoch, "a later epoch")
    split = site.post(f"/v1/groups/{group['id']}/split", f"at=100&if-epoch={epoch}")
    expect(split == "STALE", f"a split ignores a change of its partition: {split}")
    form = f"maxmemory=99mb&if-epoch={epoch}"
    wait_until(lambda: site.post("/v1/keyspaces/shop", form) == "OK", "the change applies")
    expect(site.post("/v1/keyspaces/shop", form) == "STALE", "a change of a keyspace is ignored")


def restricted_users(site):
    for name, *rules in (("looker", "+admin.read"), ("changer", "+admin.write"),
                         ("registrar", "+admin.read", "+admin.users"),
                         ("lister", "+admin.write", "+select", "+function|list")):
        site.run("user", "set", name, "on", f">{PASSWORD}", *rules)
    secret = site.run("user", "key", "create", "admin").split("=")[-1].strip()
    whole = site.run("spec") + site.run("spec", "--json")
    expect(not any(s in whole for s in ("argon2", "scram-", "ann's", secret)), "spec has a secret")
    seen = site.run("spec", user="looker", says="need +admin.users")
    expect("shop" in seen and not any(s in seen for s in ("ann", "/prices/", "INCR")), seen)
    site.diff(seen, "--prune", user="looker", says="no changes")
    site.diff(SAMPLE, user="looker", status=2, says="+admin.users")
    before = site.stored()
    site.apply(edited("merge-bytes: 0", "merge-bytes: 1", seen), user="looker", status=1,
               says="+admin.write")
    library = ('version: 1\nsettings: {}\nkeyspaces:\n  default:\n    functions:\n'
               '      f: "#!lua name=f\\nredis.register_function(\'f\', function() end)"\n')
    site.apply(library, user="lister", status=1, says="function|load")
    expect(site.stored() == before, "a step was sent before the rights of a later one were checked")
    site.refuses(library, "f: ", "cannot be listed", user="changer")
    expect(site.changes("version: 1\ntopics: {t: {}}\n", user="changer") == ["create topic t"],
           "+admin.write creates no topic")
    users = "version: 1\nusers:\n  ann: {rules: on role=clerk home=shop, password-file: ann.pw}\n"
    expect(not site.changes(users, user="registrar"), "a right password is set again")
    users = edited("ann.pw", site.write("third.pw", "third\n"), users)
    expect(site.changes(users, user="registrar") == ["change user ann"], "a wrong one stays")
    expect(site.accepts("ann", "third"), "the new password does not work")


def watching(site):
    with site.running_apply(SAMPLE, "--watch", "--interval", "100ms") as (_, output):
        expect(output.readline() == "no changes\n", "the first round has changes")
        site.run("ks", "set", "shop", "maxmemory=2gb")
        expect(output.readline() == "~ keyspace shop\n", "the drift is not corrected")
        wait_until(lambda: "drift from the spec file" in site.run("events"), "the event")
    site.diff(SAMPLE, says="no changes")


def kills(site):
    """The long definitions fill the pipe, so no apply can end before its kill."""
    names = [f"k{i}" for i in range(8)]
    index = f"{{indexes: {{i: PREFIX 1 {'x' * PIPE_BYTES} SCHEMA t TAG}}}}"

    def with_keyspaces(count):
        return edited("keyspaces:\n",
                      "keyspaces:\n" + "".join(f"  {name}: {index}\n" for name in names[:count]))

    leader = site.core_leader()
    with site.running_apply(with_keyspaces(4)) as (apply, output):
        expect(output.readline().startswith("+ keyspace"), "apply has not begun")
        leader.kill9()
        leader.start()
        said = output.read()
        expect(apply.wait(WATCHDOG) == 0 or "changes are applied" in said, said[-500:])
    site.make_whole()
    text = with_keyspaces(len(names))
    for marker in "+ keyspace", "+ index":
        with site.running_apply(text) as (apply, output):
            expect(any(line.startswith(marker) for line in output), f"no {marker}")
            apply.kill()
        site.diff(text, status=1)
    site.apply(text, "--wait")
    expect(not site.changes(text), "the repeated apply has left something")
    for name in names:
        expect(site.connect(name).must("FT._LIST") == [b"i"], f"{name} lacks its index")


def copy_and_links(site):
    printed = site.run("spec")
    with Site(f"{site.dir}-copy") as copy:
        credentials = os.path.dirname(copy.write("source", f"admin\n{PASSWORD}\n"))
        address = f"127.0.0.1:{site.nodes[0].redis_port}"
        copy.flags += ["--link-to", address, "--link-ca", site.authority.ca, "--link-credentials",
                       credentials]
        copy.start()
        copy.apply(printed, status=2, says="would end the login of admin")
        copy.apply(printed, user=None, status=2, says="no administrator could log in")
        text = re.sub(r"(?m)^  (admin|ann):\n", r"\g<0>    password-file: \1.pw\n", printed)
        copy.apply(text, "--wait")
        expect(copy.run("spec") == printed, f"the copy has another spec: {copy.run('spec')}")
        site.connect("default").must("SET", "k", "mirrored")
        text = edited("keyspaces:\n", "keyspaces:\n" + "".join(
            f"  {mode}:\n    links:\n      {mode}: {{from: 'rediss://{address}/default', "
            f"mode: {mode}, credentials: source{more}}}\n"
            for mode, more in (("mirror", ", replace: yes"), ("cache", ""))), text)
        copy.apply(text, "--wait", *accept("mirror"))
        expect(copy.connect("mirror").must("GET", "k") == b"mirrored", "the mirror is empty")
        copy.apply(copy.run("spec"), "--prune", says="no changes")
        copy.run("link", "promote", "mirror", "--force")
        copy.apply(text, status=2, says="--accept-loss mirror")
        expect(copy.changes(printed, "--prune", *accept("mirror", "cache")) ==
               ["drop link cache", "drop keyspace cache", "drop keyspace mirror"], "drops")


def level_2(site):
    text = ("version: 1\nsettings: {moves-per-node: 3}\nnodes: {4: drained}\nkeyspaces:\n  shop:\n"
            "    history: 1h\n    max-requests: 0\n    functions:\n"
            "      f: \"#!lua name=f\\nredis.register_function('f', function() return 1 end)\"\n"
            "  carts: {consistency: eventual, level: local}\nroles: {clerk: +get ~a:*}\n"
            f"{ADMIN}  default: 'off'\n  ann: {{rules: on role=clerk, password-file: ann.pw}}\n")
    with Site(f"{site.dir}-old", 4, released_binary(LEVEL_2)) as old:
        old.start()
        expect(old.ask("/v1/cluster")["version"] == 2, "the cluster is not at level 2")
        old.apply(text, "--wait")
        states = [n["state"] for n in json.loads(old.run("node", "list", "--json"))["nodes"]]
        expect(states == ["up", "up", "up", "drained"], f"--wait has ended at {states}")
        expect(not old.changes(text, "--prune") and not old.changes(old.run("spec"), "--prune"),
               "a second apply has changes")
        old.refuses(text + "topics: {t: {}}\n", "topics", "need format level 3")
        old.refuses(edited("max-requests: 0", "max-requests: 9", text), "max-req", "needs level 3")
        old.refuses(edited("  shop:\n", "  shop:\n    indexes: {i: SCHEMA t TAG}\n", text),
                    "indexes", "need format level 3")
        old.refuses(edited("on role=clerk", "on ou=ops", text), "ou=ops", "need format level 3")
        text = edited("on role=clerk", "on +ping", edited("drained", "up", text))
        expect(old.changes(text) == ["change node 4", "change user ann"], "other changes")
        expect(old.accepts("ann", "ann's first") and not old.changes(text), "ann's new rules")


DATASET = """    datasets:
      d:
        index: visits
        unit: who
        bounds: ["age:0:99", "cost:0:9"]
        groups: ward:a,b
        delay: 0.001s
        epsilon: 2.50
        per-user: 2
"""
CLINIC = ("version: 1\nkeyspaces:\n  clinic:\n    indexes:\n"
          "      visits: SCHEMA id AS who TAG ward TAG age NUMERIC cost NUMERIC\n")


def budget(site):
    with site.connect("clinic") as owner:
        return b" ".join(owner.must("Q.DP", "BUDGET", "d")[3:8:2]).decode()


def datasets(site):
    text, backup = CLINIC + DATASET, f"{site.dir}/clinic-backup"
    for old, new, says in (("2.50", "much", "epsilon is 0 or"),
                           ("x: visits", "x: v", "no such index"),
                           ("age:0:99", "age:9:0", "LOW below HIGH")):
        site.refuses(edited(old, new, text), new, says)
    site.apply(edited("unit: who", "unit: name", text), status=2, says="has no field 'name'")
    expect(site.changes(text, "--wait")[-1] == "create dataset d", "the data set is not created")
    with site.connect("clinic") as owner:
        owner.must("Q.DP", "COUNT", "d", "*", "EPSILON", 1)
    printed = site.run("spec")
    unlisted = re.sub(r"    datasets:\n(      .*\n)+", "", printed)
    expect(unlisted != printed and not site.changes(text) and not site.changes(printed, "--prune")
           and not site.changes(unlisted, "--prune"), "a second apply has changes")
    for old, new, says in (("2.50", "3.5", "no budget"), ("user: 2", "user: 0", "no budget"),
                           ("a,b", "a,c", "fixed at creation")):
        site.refuses(edited(old, new, text), new, says)
    site.run("user", "set", "blind", "on", f">{PASSWORD}", "~*", "+@all", "-q.dataset",
             "+admin.write")
    expect(not site.changes(CLINIC, user="blind"), "a file without data sets needs their right")
    site.refuses(text, "  d:", "cannot be listed", user="blind")
    expect(budget(site) == "open 2.5 1", budget(site))

    site.run("backup", backup)
    with site.running_apply(text, "--watch", "--interval", "100ms") as (_, output):
        expect("no changes\n" in output, "the first round has failed")
        site.run("dp", "drop", "d", "keyspace=clinic")
        line = next(line for line in output if "--watch" in line or "applied" in line)
        expect("grants no new budget" in line, line)
    site.run("ks", "drop", "clinic")
    site.run("restore", backup, "clinic")
    expect(not site.changes(text, "--wait") and budget(site) == "locked 0 0", budget(site))
    site.run("ks", "drop", "clinic")
    site.apply(printed, "--wait")
    site.run("restore", backup, "clinic")
    expect(budget(site) == "locked 0 0", f"a printed spec grants a budget: {budget(site)}")
    site.run("ks", "drop", "clinic")


CASES = [
    ("a second apply changes nothing, and the objects work", second_apply),
    ("a file as editors save it gives the same result, or names the cause", editors),
    ("a mistake is named by its line before anything changes", mistakes),
    ("changes arrive, and omitted settings return to their defaults", changes),
    ("only --prune drops, and only --accept-loss deletes data", pruning),
    ("a concurrent change is noticed, not overwritten", concurrent_change),
    ("of requests with one if-epoch, one applies", conditional_requests),
    ("an election does not make if-epoch stale", conditions_and_elections),
    ("restricted users see no secret, and change nothing without every right", restricted_users),
    ("a keyspace that refuses a listing does not hide the others", refused_listing),
    ("--watch corrects drift and records an event", watching),
    ("a data set is created, and its budget never changes", datasets),
    ("the spec of a cluster builds an empty one; links follow", copy_and_links),
    ("a level-2 cluster takes what it knows, and the rest is refused", level_2),
    ("an apply is repeated after kill -9 of the command and of the leader", kills),
]


def body(suite):
    with Site(os.path.join(suite.dir, "site")) as site:
        site.start()
        os.environ.update(QUORATE_USER="admin", QUORATE_PASSWORD=PASSWORD)
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                site.apply(SAMPLE, "--prune", "--wait", *LOSSES)
                case(site)


if __name__ == "__main__":
    run("spec", body)
