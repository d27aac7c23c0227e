"""Every verb of the verb table on a secured cluster, from another host: by password and by
certificate, as a user who has only the rights that docs/reference/security.md names for it.
A verb that asks a node is also run without credentials and without rights, and must report the
refusal."""
import glob
import json
import os
import subprocess
from collections.abc import Callable

from lib.backup_agent import running_agent
from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT, ROOT
from lib.report import WATCHDOG, Failed, expect, wait_until
from lib.resp import Client
from lib.secured import Login, SecuredCluster, environment
from verb_table import verb_of, verbs

DATA = ["~*", "+@all", "-@admin"]
USERS = {
    "looker": ["+admin.read"],
    "changer": ["+admin.write"],
    "logger": ["+admin.logs"],
    "registrar": ["+admin.users"],
    "archivist": ["+admin.backup"],
    "scheduler": ["+admin.backup", "+admin.write"],
    "stopper": ["+admin.chaos"],
    "restorer": [*DATA, "+admin.write"],
    "prober": ["+admin.read", "+select", "+q.explain", "+at", "+get", "~*", "home=home",
               "keyspace=*"],
    "app": [*DATA, "+q.feed|begin", "home=home", "keyspace=*"],
    "deriver": [*DATA, "+q.consumer", "keyspace=*"],
    "subscriber": ["~*", "+select", "+q.feed", "keyspace=*"],
    "analyst": ["role=reader", "keyspace=*"],
    "cacher": ["+q.origin", "+q.invalidate", "+select", "+ping", "~*", "keyspace=*"],
    "announcer": ["keyspace=services", "+select", "+multi", "+exec", "+hset", "+hpexpire", "+hdel",
                  "~api"],
    "discoverer": ["keyspace=services", "+select", "+hgetall", "+scan", "%R~*"],
    "curator": ["+select", "+q.dataset", "%R~*", "keyspace=*"],
    "statistician": ["+select", "+q.dp", "keyspace=*"],
    "officer": ["+admin.read", "+admin.write", "+select", "+q.subject", "+@read", "~*",
                "keyspace=*"],
    "powerless": ["+ping"],
}
NOT_RUN = {
    ("start",): "it is the fixture",
    ("demo",): "it starts nodes of its own",
    ("sim",): "it opens no socket",
    ("chaos",): "it disturbs the other verbs; tests/operations/chaos-command runs it",
    ("origin", "postgres"): "it needs PostgreSQL; tests/derived/origins runs it with TLS",
    **{("link", verb): "it needs two clusters; tests/traffic/links runs it with TLS and users"
       for verb in ("create", "status", "switch", "promote", "drop")},
    **{("sum", verb): "it needs several clusters; tests/privacy runs it with TLS and users"
       for verb in ("open", "add", "status", "collect", "drop")},
}
REFUSALS = ("NOAUTH", "NOPERM", "refuses")
OUTAGES = ("does not answer", "has not answered", "cannot connect to", "no HTTP answer",
           "no leader")
UNCALLED_ORIGIN = f"127.0.0.1:{EXTRA_PORT}"
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


class Shell:
    """Runs commands with one kind of login, and records which verbs have done their job."""

    def __init__(self, cluster: SecuredCluster, login: Callable[[str], Login], tag: str) -> None:
        self.cluster, self.login, self.tag = cluster, login, tag
        self.done: set[tuple[str, ...]] = set()

    def check_refusals(self, words: tuple[str, ...], names_node: bool, text: str) -> None:
        for login in (self.cluster.anonymous(), self.login("powerless")):
            done = self.cluster.run(login, *words, names_node=names_node, text=text)
            said = done.stdout + done.stderr
            expect(done.returncode and any(word in said for word in REFUSALS) and
                   not any(word in said for word in OUTAGES),
                   f"{' '.join(words)} reports no refusal: {done.returncode} {said}")

    def __call__(self, user: str | None, *words: str, says: str = "", status: int = 0,
                 names_node: bool = True, text: str = "") -> str:
        """`user` is None for a verb that asks no node."""
        verb = verb_of(words).words
        if user and verb not in self.done:
            self.check_refusals(words, names_node, text)
        done = self.cluster.run(self.login(user) if user else {}, *words,
                                names_node=names_node and bool(user), text=text)
        said = done.stdout + done.stderr
        expect(done.returncode == status and says in said,
               f"{' '.join(words)} as {user}: {done.returncode} {said}")
        self.done.add(verb)
        return done.stdout

    def client(self, keyspace: str) -> Client:
        client: Client = self.cluster.nodes[0].client()
        client.must("SELECT", keyspace)
        return client

    def write(self, name: str, content: bytes) -> str:
        path = os.path.join(self.cluster.dir, f"{self.tag}-{name}")
        with open(path, "wb") as f:
            f.write(content)
        return path

    def groups(self, keyspace: str) -> list[dict]:
        found: list[dict] = self.cluster.ask(f"/v1/groups?keyspace={keyspace}")["groups"]
        return found

    def settle(self, keyspace: str, count: int) -> dict:
        """Its first group, once it has so many and nothing is under way."""
        def at_rest() -> dict | None:
            groups = self.groups(keyspace)
            is_busy = any(g.get("operation") or not g["leader-node"] for g in groups)
            return groups[0] if len(groups) == count and not is_busy else None
        group: dict = wait_until(at_rest, lambda: f"at rest: {self.groups(keyspace)}", every=0.1)
        return group


def looking(q: Shell) -> None:
    q("looker", "status", says=q.cluster.redis_address(q.cluster.nodes[3]))
    q("looker", "top", says="default")
    q("looker", "events", says="node 1")
    q("looker", "metrics", says="write-latency")
    q("looker", "forecast", says="too little history")
    q("logger", "logs", "--since", "1h", says="node 4  info  node starts")
    q("looker", "bundle", f"{q.tag}.tar.gz", says="4 of 4 nodes")
    q("looker", "limits", "gateway", says="gateway")
    q("looker", "config", "show", says="tls-cert")
    q.done.add(("clients",))  # no user is refused
    q("powerless", "clients", "redis", says="--tls --cacert")
    q("looker", "explain", "default", says="default")
    q("looker", "why-unavailable", "default", says="default")
    q("looker", "price", "default", says="LEVEL")
    q("prober", "price", "default", "--probe", says="probe")
    q("looker", "price", "default", "--probe", says="NOPERM", status=1)
    q("looker", "version", "show", says="node 4 knows")
    q("looker", "encryption", says="MASTER KEY")
    q("looker", "rebalance", "status", says="\n")
    q("looker", "node", "ok-to-stop", "1", "2", "3", says="core would stop", status=1)
    q("looker", "node", "ok-to-wipe", "1", "2", "3", "4", says="could lose data", status=1)
    q("looker", "node", "list", says=q.cluster.admin_address())


def keyspaces_and_groups(q: Shell) -> None:
    name = f"{q.tag}-ranges"
    q("changer", "rebalance", "pause", says="is paused")
    q("changer", "ks", "create", name, "partitions=range", says="is created")
    q("changer", "ks", "set", name, "value-bytes-max=4096", says="is changed")
    q("looker", "ks", "show", name, says="4096")
    q("looker", "ks", "list", says=name)
    first = q.settle(name, 1)
    group, holders = str(first["id"]), [m["node"] for m in first["members"]]
    other = next(n.id for n in q.cluster.nodes if n.id not in holders)
    q("looker", "group", "list", name, says=group)
    q("looker", "group", "show", group, says="voter")
    q("changer", "group", "recover", group, says="HASLEADER", status=1)
    q("changer", "group", "move", group, f"from={holders[0]}", f"to={other}", "--dry-run",
      says="would be accepted")
    q("changer", "group", "split", group, "at=m", says="has begun")
    q.settle(name, 2)
    q("changer", "group", "merge", group, says="has begun")
    q.settle(name, 1)
    q("changer", "group", "transfer", group, f"to={holders[1]}", says="transfer has begun")
    q("changer", "ks", "pin", name, f"node={holders[1]}", says="follow the pin")
    q.cluster.quorate("settings", "drop=keep")
    q("changer", "ks", "drop", name, says="is dropped")
    q("looker", "ks", "dropped", says=name)
    q("changer", "ks", "undrop", name, says="is back")
    q.cluster.quorate("settings", "drop=erase")
    q("changer", "ks", "drop", name, "--erase", says="is dropped")
    q("changer", "rebalance", "resume", says="is resumed")


def topics(q: Shell) -> None:
    name = f"{q.tag}.events"
    q("changer", "topic", "create", name, "partitions=2", "retention=7d", says="is created")
    q("changer", "topic", "alter", name, "retention.bytes=1gb", says="is changed")
    q("looker", "topic", "alter", name, "retention=1s", says="NOPERM", status=1)
    q("looker", "topic", "list", says="7d, 1.0 GB")
    q("looker", "topic", "describe", name, says="retention.bytes=1073741824")
    q("changer", "topic", "defaults", "num.partitions=2", says="are changed")
    q("looker", "topic", "defaults", says="auto.create.topics.enable")
    q("changer", "topic", "delete", name, says="is deleted")


def buckets(q: Shell) -> None:
    name = f"{q.tag}-bucket"
    q("changer", "ks", "create", name, "model=bucket", says="is created")
    q.settle(name, 1)
    q("changer", "bucket", "check", name, says="0 unreadable")
    q("looker", "bucket", "check", says="+admin.write", status=1)
    q("changer", "ks", "drop", name, says="is dropped")


def nodes_and_settings(q: Shell) -> None:
    q("changer", "rebalance", "pause")
    q("changer", "node", "drain", "4", says="is draining")
    q("changer", "node", "remove", "4", says="drain", status=1)
    q("changer", "node", "undrain", "4", says="takes groups again")
    q("changer", "rebalance", "resume")
    q("changer", "settings", "moves-per-node=3", says="are changed")
    q("looker", "settings", says="moves-per-node   3")
    q("changer", "version", "raise", "--dry-run", says="would be accepted")
    q("changer", "encryption", "rotate", says="rotation has started")
    q("changer", "cert", "reload", says="has reloaded its certificates")
    q("registrar", "secret", "show", says="secret")
    q("registrar", "secret", "renew", says="\n")


def users_and_roles(q: Shell) -> None:
    q("registrar", "role", "set", "clerk", "+get", "~orders:*", says="is set")
    q("registrar", "role", "get", "clerk", says="~orders:*")
    q("registrar", "role", "list", says="clerk")
    q("registrar", "user", "set", "ann", "on", "role=clerk", "+admin.metrics", says="is set")
    q("registrar", "user", "password", "ann", text="a password\n", says="has only this password")
    q("registrar", "user", "key", "create", "ann", "days=1", says="AWS_SECRET_ACCESS_KEY=")
    q("registrar", "user", "key", "import", "ann", "OLD-KEY", text="an-old-secret\n",
      says="imported")
    q("registrar", "user", "key", "list", says="OLD-KEY")
    q("registrar", "user", "key", "drop", "ann", "OLD-KEY", says="is deleted")
    q("registrar", "user", "get", "ann", says="role=clerk")
    q("registrar", "user", "list", says="ann")
    q("registrar", "user", "explain", "ann", "get", "orders:1", says="clerk")
    q("registrar", "user", "explain", "ann", "admin.metrics", says="+admin.metrics")
    q("registrar", "user", "del", "ann", says="is deleted")
    q("registrar", "role", "del", "clerk", says="is deleted")


def specs(q: Shell) -> None:
    path = q.write("spec.yaml", b"version: 1\ntopics: {declared: {partitions: 1}}\n")
    q("looker", "spec", says="keyspaces:")
    q("looker", "diff", "-f", path, says="+ topic declared", status=1)
    q("changer", "apply", "-f", path, says="1 change applied")
    q("looker", "diff", "-f", path, says="no changes")
    q.cluster.quorate("topic", "delete", "declared")
    users = q.write("users.yaml", b"version: 1\nusers: {}\n")
    q("admin", "diff", "-f", users, "--prune", says="the user who runs it", status=2)


def backup_and_restore(q: Shell) -> None:
    name, copy, keys = f"{q.tag}-orders", f"{q.tag}-copy", f"{q.tag}-keys"
    sealed = ["--master-key-file", "master.key", "--keys", keys]
    q.cluster.make_keyspace(name)
    with q.client(name) as c:
        c.must("SET", "k", "kept")
    q("archivist", "backup", copy, *sealed, says="holds all keyspaces")
    q("archivist", "backup", "keys", keys, says="has the current keys")
    q(None, "backup", "verify", copy, *sealed, says="is intact")
    q("archivist", "ks", "erase", name, "--yes", says="is deleted from the cluster")
    q.cluster.quorate("ks", "drop", name)
    q("restorer", "restore", copy, name, *sealed, says="restored 1 keys")
    q("changer", "restore", "resume", name, says="is resumed")
    with q.client(name) as c:
        expect(c.call("GET", "k") == b"kept", "the restored key is there")


def schedules(q: Shell) -> None:
    options = [f"to={q.cluster.dir}", "every=1h", "keep=1d", "include=default"]
    q.cluster.quorate("settings", "drop=erase")
    q("scheduler", "schedule", "set", "main", *options, says="is set")
    q("changer", "schedule", "set", "main", *options, says="+admin.backup", status=1)
    q.check_refusals(("backup", "agent", "main"), True, "")
    with running_agent(q.cluster, "main", env=environment(q.login("archivist")), login=[]):
        wait_until(lambda: "last complete" in q("looker", "schedule", "list"), "a backup")
    q.done.add(("backup", "agent"))
    q("changer", "schedule", "drop", "main", says="is dropped")


def export_and_import(q: Shell) -> None:
    """Without --keyspace, the keys go to the importing user's home keyspace."""
    name, dump = f"{q.tag}-exported", f"{q.tag}.rdb"
    q.cluster.make_keyspace(name)
    with q.client(name) as c:
        c.must("SET", q.tag, "moved")
        c.must("FUNCTION", "LOAD", LIBRARY)
    q("archivist", "export", dump, name, says="has 1 keys")
    to = ["--to", q.cluster.redis_address(), "--dir", f"{q.tag}-import", "--on-conflict", "replace"]
    q("app", "import", dump, *to, "--keyspace", "missing", names_node=False, status=1,
      says="there is no keyspace missing")
    q("app", "import", dump, *to, "--keyspace", "default", names_node=False, says="1 keys")
    with q.client("default") as c, q.client("home") as home:
        expect(c.call("GET", q.tag) == b"moved" and c.call("FCALL", "one", 0) == 1,
               "the key and the function have arrived in the default keyspace")
        expect(home.call("DBSIZE") == 0, "the home keyspace is untouched")
        c.must("FUNCTION", "FLUSH")
        q("app", "import", dump, *to, names_node=False, says="1 keys")
        expect(home.call("GET", q.tag) == b"moved", "the key has arrived in the home keyspace")
        home.must("DEL", q.tag)
        home.must("FUNCTION", "FLUSH")


def feed_and_sagas(q: Shell) -> None:
    name = f"{q.tag}-fed"
    q.cluster.make_keyspace(name)
    q("app", "feed", name, "until=now")
    with q.client(name) as c:
        c.must("SET", "fed", "v")
    wait_until(lambda: '"fed"' in q("app", "feed", name, "after=0", "until=now"), "the change")
    where = f"keyspace={name}"
    steps = q.write("saga.json", b'{"steps":[{"name":"a","do":"a"}]}')
    q("app", "saga", "define", "order", steps, where)
    q("app", "saga", "start", "order", "id=one", where, says="one")
    q("app", "saga", "list", where, says="order")
    q("app", "saga", "show", "one", where, says="order")
    q("app", "saga", "retry", "one", where, says="parked", status=1)


def consumers(q: Shell) -> None:
    source, view, copies = (f"{q.tag}-{name}" for name in ("source", "view", "copies"))
    for name in source, view, copies:
        q.cluster.make_keyspace(name)
    with q.client(source) as c:
        c.must("SET", "k", "v")
    q("subscriber", "feed", source, "subscription=s", "prefix=k", "backfill=yes", "until=now",
      says='"backfill"')
    q("app", "feed", source, "subscription=s", "prefix=k", "until=now", says="NOPERM", status=1)
    options = (f"from={source}", "keys=$key")
    q("deriver", "view", "create", "rows", *options, "count=yes", f"into={view}", says="is created")
    q("deriver", "view", "rebuild", "rows", f"into={view}", says="is rebuilt")
    q("deriver", "view", "verify", "rows", f"into={view}", says="is equal")
    into = f"into={copies}"
    q("deriver", "trigger", "create", "copier", *options, "copy=yes", into, says="is created")
    q("deriver", "processor", "create", "counter", f"from={source}", "keys=total", "count=yes",
      into, says="is created")
    listed = json.loads(q("deriver", "consumer", "list", "--json"))["consumers"]
    expect({(each["into"], each["name"]) for each in listed} ==
           {(view, "rows"), (copies, "copier"), (copies, "counter")}, f"{listed}")
    q("app", "consumer", "list", into, says="NOPERM", status=1)
    for verb, result in (("pause", "paused"), ("resume", "resumed"), ("skip", "told to skip"),
                         ("adopt", "adopted"), ("drop", "dropped")):
        q("deriver", "consumer", verb, "copier", into, says=f"is {result}")
    q.cluster.quorate("topic", "create", f"{q.tag}.changes")
    q("admin", "ks", "set", source, f"topic={q.tag}.changes", says="is published")
    q("deriver", "ks", "set", source, "topic=", says="not published")
    for name in view, copies, source:
        q.cluster.quorate("ks", "drop", name)


def sql(q: Shell) -> None:
    name = f"{q.tag}-queried"
    q.cluster.make_keyspace(name, "history=1h")
    with q.client(name) as c:
        c.must("SET", "k", "selected")
    q("analyst", "sql", "--keyspace", name, "SELECT value FROM strings", says="selected")


def private_queries(q: Shell) -> None:
    name = f"{q.tag}-private"
    q.cluster.make_keyspace(name)
    with q.client(name) as c:
        c.must("FT.CREATE", "rows", "SCHEMA", "n", "NUMERIC")
        c.must("HSET", "row", "n", 7)
    where, exact = f"keyspace={name}", "epsilon=10000"
    q("curator", "dp", "create", "d", "index=rows", "unit=__key", "bounds=n:0:9", "groups=n:7",
      "delay=1ms", "epsilon=1", where, says="is created")
    q("curator", "dp", "set", "d", "epsilon=20000", where, says="is set")
    q("statistician", "dp", "count", "d", "*", exact, "group-by=n", where, says=" 1\n")
    q("statistician", "dp", "sum", "d", "*", "n", exact, where, says="7\n")
    q("statistician", "dp", "budget", "d", where, says="exhausted")
    q("statistician", "dp", "set", "d", "epsilon=30000", where, says="NOPERM", status=1)
    q("curator", "dp", "list", where, says="unit=__key")
    q("curator", "dp", "drop", "d", where, says="is dropped")


def origins(q: Shell) -> None:
    name = f"{q.tag}-cached"
    q.cluster.make_keyspace(name)
    q("cacher", "origin", "set", name, f"url=http://{UNCALLED_ORIGIN}/$key", says="is set")
    q("cacher", "origin", "show", name, says="active")
    q("cacher", "origin", "drop", name, says="is dropped")


def subjects(q: Shell) -> None:
    name = f"{q.tag}-people"
    q.cluster.make_keyspace(name, "subjects=hashtag")
    q("looker", "residency", "check", name, says="has no residency", status=1)
    q("officer", "subject", "purge", name, says="no subject")
    q("officer", "subject", "export", name, "42", says='"keys":[')
    q("officer", "subject", "hold", name, "42", "case-1", says="placed")
    q("officer", "subject", "holds", name, says="case-1")
    q("officer", "subject", "release", name, "42", "case-1", says="released")
    q("officer", "subject", "erase", name, "42", "--yes", says="deleted 0 keys")
    q("officer", "subject", "status", name, "42", says="NOT purged")
    q.cluster.quorate("ks", "drop", name, "--yes")


def services(q: Shell) -> None:
    port, node = EXTRA_PORT + q.cluster.offset, q.cluster.nodes[0]
    q("announcer", "service", "add", "api", "10.0.0.7:80", says="is registered")
    q("discoverer", "service", "list", says="10.0.0.7:80")
    q("announcer", "service", "remove", "api", "10.0.0.7:80", says="is removed")
    for user, says, words in (
            ("announcer", "registered", ("service", "run", "api", f"host={node.host}",
                                         f"port={node.redis_port}")),
            ("discoverer", "is ready", ("proxy", "--dns", f"127.0.0.1:{port}", "--dir",
                                        os.path.join(q.cluster.dir, "proxy")))):
        q.check_refusals(words, True, "")
        line = [*DIE_WITH_PARENT, q.cluster.binary, *words,
                "--node", f"{node.host}:{node.admin_port}"]
        with subprocess.Popen(line, env=environment(q.login(user)), stderr=subprocess.PIPE,
                              stdin=subprocess.DEVNULL, text=True) as process:
            try:
                expect(any(says in said for said in process.stderr or ()), f"{words} has ended")
            finally:
                process.kill()
        q.done.add(verb_of(words).words)


def checkers_and_load(q: Shell) -> None:
    name = f"{q.tag}-carts"
    q.cluster.make_keyspace(name, "consistency=eventual", "partitions=hash:1")
    q("archivist", "why-divergent", name, "cart", says="have the same")
    told = json.loads(q("archivist", "why-divergent", name, "cart", "--json"))
    expect(told["same"] and len(told["nodes"]) == 4, f"{told}")
    q("archivist", "check", "--online", "--seconds", "1", says="0 violations")
    q("looker", "check", "--online", "--seconds", "1", says="+admin.backup", status=2)
    q("stopper", "chaos", "stop", says="no chaos run")
    q("admin", "bench", "--protocols", "duration=1s", "keys=10", "clients=2", says="raft")


def run_agent(q: Shell, name: str, ledger: str) -> None:
    port = EXTRA_PORT + q.cluster.offset
    members = ",".join(q.cluster.redis_address(n) for n in q.cluster.nodes)
    words = [*DIE_WITH_PARENT, q.cluster.binary, "agent", "--keyspace", name, "--ledger", ledger,
             "--members", members, "--listen", f"127.0.0.1:{port}"]
    with subprocess.Popen(words, env=environment(q.login("app")), stdout=subprocess.PIPE,
                          stdin=subprocess.DEVNULL, text=True) as agent:
        try:
            expect(agent.stdout and "4 members" in agent.stdout.readline(), "it finds the members")
            with Client("127.0.0.1", port) as c:
                expect(c.call("GET", "k") == b"v", "the agent reads")
        finally:
            agent.kill()
            agent.wait(WATCHDOG)
    q.done.add(("agent",))


def ledgers(q: Shell) -> None:
    name, writer = f"{q.tag}-ledger", "ab" * 32
    q.cluster.make_keyspace(name, "consistency=byzantine", "f=1")
    group = q.groups(name)[0]["id"]
    with q.client(name) as c:
        wait_until(lambda: c.call("SET", "k", "v") == "OK", "the ledger takes writes")
        proof = q.write("proof", c.must("Q.PROOF", "k"))
    q(None, "verify", proof, says="ledger")
    run_agent(q, name, json.loads(q("app", "ledger", "status", name, "--json"))["ledger"])
    keys = [f"key={max(glob.glob(f'{n.dir}/ledger-*.key'))}" for n in q.cluster.nodes]
    q("app", "ledger", "propose", name, "4", "5", keys[0], says="node", status=1)
    q("app", "ledger", "deny", name, writer, keys[0], says="not among writers", status=1)
    code = q.write("library", b"#!lua name=l\n")
    q("app", "ledger", "permit", name, code, keys[0], says="without contracts=only", status=1)
    q("app", "ledger", "retire", name, "l", keys[0], says="without contracts=only", status=1)
    q("app", "ledger", "allow", name, writer, keys[2], says="may write")
    proposal = json.loads(q("app", "ledger", "keep", name, "7d", keys[0], "--json"))["members"]
    q("app", "ledger", "approve", name, proposal, keys[1], says="2 of 3")
    q.cluster.quorate("ks", "drop", name)
    q("changer", "ledger", "forget", str(group), says="deleted from this node")


def without_a_node(q: Shell) -> None:
    node, certs = q.cluster.nodes[0], f"{q.tag}-certs"
    q(None, "cert", "create", "user", "ann", f"dir={certs}", says="ann.crt")
    q(None, "cert", "renew", f"{certs}/ann.crt", says="new key")
    q(None, "cert", "show", f"{certs}/ann.crt", says="user/ann")
    q(None, "init", "db1", f"dir={q.tag}-cluster", says="profile.yaml")
    q(None, "init", "add", "db2", f"dir={q.tag}-cluster", says="db2")
    q(None, "install", "absent", says="quorate install: ", status=1)  # operations/manual installs
    q(None, "config", "example", says="tls-cert")
    q(None, "config", "check", f"{ROOT}/share/examples/one.yaml")
    q(None, "secret", "new", says="\n")
    q(None, "secret", "token", node.dir, "for=1h", says="\n")
    with open(os.path.join(q.cluster.dir, "audit-1"), "rb") as f:
        lines = f.read().rpartition(b"\n")[0]
    q(None, "audit", "verify", q.write("audit", lines), says="as they were written")
    q(None, "help", "status", says="--tls-cert")


def stopped_node(q: Shell) -> None:
    node = q.cluster.nodes[3]
    node.terminate()
    q(None, "wal", "verify", node.dir, "--master-key-file", "master.key", says="0 damaged")
    directory = "--dir", node.dir, "--master-key-file", "master.key"
    q(None, "recover", "report", "node.report", *directory, says="wrote the report")
    q(None, "recover", "plan", "node.report", *directory, says="What may be lost")
    q(None, "recover", "apply", "node.report", *directory, "--accept-loss", says="timeline")


STEPS = [looking, keyspaces_and_groups, topics, buckets, users_and_roles, backup_and_restore,
         schedules,
         export_and_import, feed_and_sagas, checkers_and_load, ledgers, nodes_and_settings,
         sql, consumers, origins, subjects, specs, private_queries,
         services,
         without_a_node, stopped_node]


def every_verb_works(directory: str, tag: str) -> None:
    place = os.path.join(directory, tag)
    master = os.path.join(place, "master.key")
    with SecuredCluster(place, 4, ["--master-key-file", master]) as cluster:
        cluster.flags += ["--origin-http", UNCALLED_ORIGIN]
        with open(os.open(master, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
            f.write(os.urandom(32).hex())
        cluster.nodes[0].flags += ["--audit-file", os.path.join(place, "audit-1")]
        cluster.start()
        cluster.make_keyspace("home")
        cluster.make_keyspace("services")
        for name, rules in USERS.items():
            cluster.add_user(name, *rules)
        q = Shell(cluster, getattr(cluster, f"by_{tag}"), tag)
        faults = []
        for step in STEPS:
            try:
                step(q)
            except Failed as fault:
                faults.append(f"{step.__name__}: {fault}")
    expect(not faults, "\n".join(faults))
    table = {verb.words for verb in verbs()}
    expect(table - q.done == set(NOT_RUN), f"not run: {sorted(table - q.done - set(NOT_RUN))}")


CASES = [
    ("every verb works with a password", lambda place: every_verb_works(place, "password")),
    ("every verb works with a certificate", lambda place: every_verb_works(place, "certificate")),
]
