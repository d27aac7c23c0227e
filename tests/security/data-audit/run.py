#!/usr/bin/env python3
"""--audit-data on a node with TLS, users and two event loops."""
import contextlib
import json
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
sys.path += [f"{sys.path[0]}/crossing/{name}" for name in ("access", "differential")]
import canaries
from calls import WRAPPERS, Context, calls_of, changes_connection
from canaries import SECRET
from lib import kafka_wire
from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.commands import read_table
from lib.etcd import b64
from lib.protocols import FourProtocols
from lib.report import expect, run, wait_until
from lib.resp import RespError
from stream import LIBRARY, SCRIPTS

RULES = "shop/theirs:,ranges/m,copies,etcd//pay/,photos/private%20files/,topic:payments"


class Audited(FourProtocols):
    def __init__(self, directory):
        self.log, self.read_bytes = Path(directory, "audit.log"), 0
        super().__init__(directory, 1, [*LONG_REQUEST_TIMEOUT, "--audit-file", str(self.log),
                                        "--audit-data", RULES, "--reactors", "2"],
                         tls=True, users=True)

    def redis(self, keyspace):
        client = self.node(1).client()
        client.must("AUTH", *ADMIN)
        client.must("SELECT", keyspace)
        return client

    def news(self):
        """The new lines about data, as "OPERATION KEY", "OPERATION PREFIX*" or "OPERATION TOPIC".
        A line precedes its reply, so nothing is awaited."""
        with self.log.open("rb") as file:
            file.seek(self.read_bytes)
            whole = [text for text in file if text.endswith(b"\n")]
        self.read_bytes += sum(map(len, whole))
        lines = [line for line in map(json.loads, whole) if line["event"] == "data"]
        expect(all(line["user"] == ADMIN[0] and line["from"] for line in lines), lines)
        return [f"{line['what']} {line.get('key') or line.get('topic') or line['prefix'] + '*'}"
                for line in lines]

    def expect_news(self, *wanted):
        expect((got := self.news()) == list(wanted), f"{got}, not {wanted}")


def every_command(site):
    with site.redis("shop") as client:
        table = read_table(client)
        client.pipeline([("Q.FEED", "BEGIN"), ("Q.FEED", "SUBSCRIBE", "all", ""),
                         ("FT.CREATE", "hashes", "SCHEMA", "a", "TAG", "CASESENSITIVE"),
                         *canaries.store("theirs:", SECRET)])
        site.news()
        for call in calls_of(table):
            command = table[call.name]
            if ("admin" in command.flags or changes_connection(command)
                    or call.name in (*canaries.DENIED, "cluster|keyslot")):
                continue
            reply, news = client.call(*call.words), site.news()
            if isinstance(reply, RespError):
                continue
            for key in call.keys:
                expect((f"{call.name} {key}" in news) == key.startswith("theirs:"), (call, news))
            if "theirs:" in repr(reply) and "theirs:" not in repr(call.words) and not call.keys:
                expect(news, f"{call} names a key, and leaves no line")
        client.must("Q.FEED", "UNSUBSCRIBE", "all")


def wrapped_commands(site):
    with site.redis("shop") as client:
        client.pipeline([("SCRIPT", "LOAD", SCRIPTS[0]), ("FUNCTION", "LOAD", "REPLACE", LIBRARY),
                         ("SET", "theirs:{t}k", SECRET), ("DEL", "mine:{t}lock")])
        context = Context(client.must("Q.SESSION", "OPEN"),
                          client.must("Q.LOCK", "mine:{t}lock", 3_600_000))
        site.news()
        for wrapper in WRAPPERS:
            replies = client.pipeline(wrapper.wrap(context, ("GET", "theirs:{t}k")))
            expect(SECRET in repr(replies), f"{wrapper.name}: {replies}")
            is_script = wrapper.name.startswith(("eval", "fcall"))
            site.expect_news(f"{wrapper.name} theirs:*" if is_script else "get theirs:{t}k")


def ranges_and_copies(site):
    with site.redis("ranges") as client:
        for call, *lines in (
                ("Q.FEED SUBSCRIBE s m",), ("Q.FEED FETCH s 0",), ("HSET m1 a b", "hset m1"),
                ("Q.FEED FETCH s 0", "q.feed|fetch m1"), ("Q.SCAN a m",),
                ("Q.SCAN a z", "q.scan m*"), ("KEYS a*",), ("SCAN 0 MATCH m1*", "scan m1*"),
                ("SORT list GET m*", "sort m*"), ("FT.CREATE i PREFIX 1 m2 SCHEMA a TAG",),
                ("HSET m2 a b", "hset m2"), ("FT.SEARCH i *", "ft.search m2*"),
                ("FT.DROPINDEX i DD", "unlink m2"), ("FLUSHDB", "flushdb m*"),
                ('GET m\u00e4"\x1b', 'get m\u00e4"\x1b')):
            client.must(*call.split())
            expect(set(got := site.news()) == set(lines), f"{call}: {got}")
        with site.redis("copies") as copies:
            copies.must(*"Q.CONSUMER CREATE t TRIGGER from=ranges/m keys=c:$key copy=yes".split())
            client.must("SET", "m3", SECRET)
            wait_until(lambda: copies.must("DBSIZE"), "the trigger copies the key")
            copies.must("Q.CONSUMER", "DROP", "t")
        expect({"q.feed|fetch m3", "set c:m3"} <= set(got := site.news()), got)


def many_keys(site):
    keys = [f"theirs:{{t}}{number}" for number in range(3000)]
    with site.redis("shop") as client:
        client.must("EXISTS", *["mine:{t}"] * 2000, *keys)
        site.expect_news(*(f"exists {key}" for key in keys[:1024]), "exists theirs:*")
        client.must("SORT", "mine:{t}none", *["GET", "theirs:{t}*"] * 3000)
        site.expect_news("sort theirs:*")
    token = site.etcd("auth/authenticate", name=ADMIN[0], password=ADMIN[1])["token"]
    reads = {"request_txn": {"success": [{"request_range": {"key": b64("/pay/1")}}] * 40}}
    site.etcd("kv/txn", token=token, success=[reads] * 40)
    site.expect_news(*["etcdserverpb.KV/Txn range /pay/1"] * 1024, "etcdserverpb.KV/Txn /pay/*")


def etcd(site):
    token = site.etcd("auth/authenticate", name=ADMIN[0], password=ADMIN[1])["token"]
    key = {"key": b64("/pay/1")}
    everything = {"key": b64("\0"), "range_end": b64("\0")}
    for rpc, fields, *lines in (
            ("lease/grant", {"ID": 7, "TTL": 3600}),
            ("kv/put", key | {"value": b64(SECRET), "lease": 7}, "KV/Put /pay/1"),
            ("kv/range", {"key": b64("/a"), "range_end": b64("/pay/")}),
            ("kv/range", everything, "KV/Range /pay/*"),
            ("kv/txn", {"compare": [key], "failure": [{"request_range": key}]},
             "KV/Txn compare /pay/1", "KV/Txn range /pay/1"),
            ("lease/revoke", {"ID": 7}, "Lease/LeaseRevoke /pay/1"),
            ("kv/deleterange", key, "KV/DeleteRange /pay/1"),
            ("watch", {"create_request": everything}, "Watch/Watch /pay/*"),
            ("maintenance/snapshot", {}, "Maintenance/Snapshot /pay/*")):
        with contextlib.closing(site.http()) as connection:
            connection.request("POST", f"/v3/{rpc}", json.dumps(fields), {"Authorization": token})
            expect(b'"error"' not in (answer := connection.getresponse().readline()), answer)
        site.expect_news(*(f"etcdserverpb.{line}" for line in lines))
    with site.redis("etcd") as client:
        client.must("GET", "/pay/1")
    site.expect_news("get /pay/1")


def topics(site):
    for topic in "payments", "other":
        site.create_topic(topic)
        site.produce(topic, 0, [SECRET])
        site.consume(topic)
        with site.redis("shop") as client:
            client.must("Q.TOPIC", "ADD", topic, SECRET, SECRET)
            client.must("Q.TOPIC", "READ", topic, 0, 0)
    wanted = {f"{name} payments" for name in ("Produce", "Fetch", "q.topic|add", "q.topic|read")}
    expect(set(got := site.news()) == wanted, got)
    records = [{"index": 0, "records": kafka_wire.batch([b"x"], 0)}]
    with site.connect(site.node(1)) as connection:
        connection.send("Produce", 9, acks=-1, timeout_ms=20000, topic_data=[
            {"name": name, "partition_data": records} for name in ("payments", "other") * 5])
        connection.receive()
    site.expect_news("Produce payments")


def objects(site):
    made = json.loads(site.quorate("user", "key", "create", ADMIN[0], "--json"))
    site.key = made["id"], made["secret"]
    path = "/photos/private%20files/a"
    site.must_s3("PUT", "/photos")
    site.must_s3("PUT", path, SECRET.encode())
    site.must_s3("GET", path)
    site.must_s3("PUT", "/photos/open", headers={"x-amz-copy-source": path})
    site.must_s3("GET", "/photos?list-type=2&prefix=open")
    site.must_s3("GET", "/photos?list-type=2")
    site.must_s3("DELETE", path)
    site.expect_news("PutObject private files/a", "GetObject private files/a",
                     "CopyObject source private files/a", "ListObjectsV2 private files/*",
                     "DeleteObject private files/a")


def backup(site):
    site.quorate("backup", str(Path(site.dir, "backup")))
    wanted = {f"GET /v1/groups/*/rows {name}"
              for name in ("theirs:*", "/pay/*", "private files/*", "payments")}
    expect(wanted <= set(got := site.news()), got)


def losses(site):
    node, kept = site.node(1), site.log.with_suffix(".kept")
    with site.redis("shop") as client:
        site.log.rename(kept)
        site.log.symlink_to("/dev/full")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: client.must("INCR", "theirs:n") and node.metric("audit_lost_total"),
                   "a line is lost")
        kept.replace(site.log)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: client.must("INCR", "theirs:n") and b'"lost"' in site.log.read_bytes(),
                   "the log mentions the loss")
        count = client.must("INCR", "theirs:n")
    node.kill9()
    lost = sum(line["count"] for line in map(json.loads, site.log.read_bytes().splitlines())
               if line["event"] == "lost")
    site.expect_news(*["incr theirs:n"] * (count - lost))
    site.start()
    with site.redis("shop") as client:
        client.must("GET", "theirs:n")
    site.expect_news("get theirs:n")
    done = run_limited([binary(), "audit", "verify", str(site.log)])
    expect(not done.returncode, done)
    expect(SECRET.encode() not in site.log.read_bytes(), "the log has a value")


def bad_rules(site):
    file = Path(site.dir, "quorate.yaml")
    for settings, text in (("audit-data: shop", "need --audit-file"),
                           (f"audit-data: a,b/c*\naudit-file: {site.log}", "rule 2")):
        file.write_text(f"{settings}\n", encoding="utf-8")
        done = run_limited([binary(), "config", "check", str(file)])
        expect(done.returncode and text in done.stdout + done.stderr, done)


def joining_node(site):
    with Cluster(f"{site.dir}/joining", 1, LONG_REQUEST_TIMEOUT, users=True) as cluster:
        log, key = Path(cluster.dir, "audit.log"), Path(cluster.dir, "master.key")
        key.touch(0o600)
        key.write_text(os.urandom(32).hex(), encoding="ascii")
        cluster.flags += ["--master-key-file", str(key)]
        node = cluster.add_node()
        node.flags += ["--audit-file", str(log), "--audit-data", "default/theirs:"]
        cluster.start()
        with node.client() as client:
            client.must("AUTH", *ADMIN)
            client.must("GET", "theirs:1")
        expect("theirs:1" in log.read_text(encoding="utf-8"), "the read has no line")


CASES = [
    ("each Redis command records its audited keys, and no other", every_command),
    ("a command inside another one or in a script is recorded", wrapped_commands),
    ("scans, searches, subscriptions and consumers are recorded", ranges_and_copies),
    ("etcd's ranges, transactions, leases and watches are recorded", etcd),
    ("a request with many keys writes a bounded number of lines", many_keys),
    ("reads and writes of a topic are recorded", topics),
    ("reads, writes, copies and listings of objects are recorded", objects),
    ("a backup is recorded", backup),
    ("each access has a line or is counted as lost, through a kill -9", losses),
    ("rules that could record nothing are refused", bad_rules),
    ("a joining node records from its first start on", joining_node),
]


def body(suite):
    with Audited(suite.dir) as site:
        site.start()
        site.quorate("user", "set", "default", "off")
        for words in ["shop"], ["ranges", "partitions=range"], ["copies"]:
            site.quorate("ks", "create", *words, "replicas=1", "--accept-risk")
        for claim, case in CASES:
            with suite.case(claim):
                case(site)


if __name__ == "__main__":
    run("data-audit", body)
