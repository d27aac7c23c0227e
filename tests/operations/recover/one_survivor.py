"""Recovery from a single node."""

import contextlib
import json
from pathlib import Path

from recovery_site import KEYS, RecoverySite

from lib import ledger
from lib.background import in_threads
from lib.cluster import binary
from lib.etcd import b64
from lib.patience import administer
from lib.recover import command, losses, recover
from lib.released import released_binary
from lib.remedies import POLL, start_with
from lib.report import expect, wait_until
from lib.resp import RespError
from lib.s3 import KIB, data
from lib.topics import equal

LARGE = data(200 * KIB)


def files_of(node):
    paths = [p for p in Path(node.dir).rglob("*") if p.is_file() and p.name != "lock"]
    return {p: hash(p.read_bytes()) for p in paths}


def write_all(site, tag):
    """Returns the etcd revision, a fencing token and the topic's leader epoch."""
    site.must("SET", tag, tag)
    site.kcat("-P", "-t", "events", text=f"{tag}\n")
    site.must_s3("PUT", f"/photos/{tag}", LARGE)
    revision = site.etcdctl_json("put", tag, tag)["header"]["revision"]
    epoch = site.topic_metadata("events").partitions[0].leader_epoch
    return revision, site.must("Q.LOCK", f"lock-{tag}", 60000), epoch


def check_all(site, *tags):
    equal([r.value.decode() for r in site.consume("events")], list(tags))
    for tag in tags:
        equal(site.must("GET", tag), tag.encode())
        equal(site.etcdctl("get", tag).split(), [tag, tag])
        expect(site.must_s3("GET", f"/photos/{tag}").body == LARGE, f"object {tag} differs")


def read_as_group(site):
    return site.kcat("-G", "readers", "-X", "auto.offset.reset=earliest", "-e", "events").split()


def begin_all(site):
    site.begin()
    if site.login:
        made = json.loads(site.quorate("user", "key", "create", site.login[0], "--json"))
        site.key = made["id"], made["secret"]
        site.user = ":".join(site.login)
    administer(site, "settings", "chunk-groups=4")
    site.make_keyspace("etcd", "model=etcd")
    site.make_keyspace("photos", "model=bucket")
    site.create_topic("events")
    numbers = write_all(site, "before")
    equal(read_as_group(site), ["before"])
    site.await_logs()
    wait_until(lambda: all(any(Path(n.dir).glob("chunks/*/*-*")) for n in site.nodes), "fragments")
    return numbers


def continue_all(site, survivor, before):
    recover([survivor])
    wait_until(survivor.is_ready, "the survivor is ready", aim_seconds=60)
    after = write_all(site, "after")
    expect(all(a > b for a, b in zip(after, before, strict=True)), f"{before}, then {after}")
    check_all(site, "before", "after")
    equal(read_as_group(site), ["after"])


def four_protocols(directory):
    with RecoverySite(directory, is_encrypted=True, tls=True, users=True) as site:
        before, survivor = begin_all(site), site.node(2)
        expect("stop the node" in command(survivor, "plan", status=1), "a running node is refused")
        site.kill_all()
        files = files_of(survivor)
        expect("removed nodes  1,3" in command(survivor, "plan"), "the plan names the lost nodes")
        command(survivor, "apply", status=2)
        expect(files_of(survivor) == files, "the plan has changed the directory")
        continue_all(site, survivor, before)
        site.refusal("NODE_FENCED", site.node(1))
        survivor.kill9()
        files = files_of(site.node(1))
        site.refusal("NODE_FENCED", site.node(1))
        expect(files_of(site.node(1)) == files, "the fenced node has changed its files")
        survivor.start()
        site.wait_ready()
        check_all(site, "before", "after")


def released_directory(directory):
    with RecoverySite(directory, binary_file=released_binary("8547c5c2")) as site:
        before, old = begin_all(site), site.binary
        site.binary = binary()
        continue_all(site, site.node(3), before)
        site.binary = old
        site.refusal("NODE_REMOVED", site.node(1))
        site.node(3).kill9()
        expect(site.node(3).start().wait_dead(), "the release opens a recovered directory")


def replicas_return(directory):
    engines = {"ring": "consistency=eventual", "paxos": "leader=none", "fast": "durability=memory"}
    with RecoverySite(directory) as site:
        begin_all(site)
        site.make_keyspace("coded", "model=bucket", "code=2+1")
        site.must_s3("PUT", "/coded/lost", LARGE)
        for name, setting in engines.items():
            site.make_keyspace(name, setting, "partitions=hash:2")
        site.node(3).kill9()  # so that each write needs the survivor
        for name in engines:
            site.fill(name, "kept")
        site.must("SET", "durable", "with all earlier entries")
        plan = recover([site.node(1)])
        expect("fewer than 2 fragments" in str(losses(plan, "objects")), plan)
        equal(len(losses(plan, "registers")), 1)
        site.wait_ready()
        for name in engines:
            site.must("SET", "alone", 1, keyspace=name)
        site.join()
        site.join()
        site.await_replicas(3)
        expect("lost" in site.output("bucket", "check", "coded"), "the lost object is named")
        site.must_s3("PUT", "/coded/new", LARGE)
        site.node(1).kill9()
        for name in engines:
            equal(set(site.values(name)), {b"kept"})
        equal(read_as_group(site), [])
        equal(site.kcat("-C", "-t", "events", "-e").split(), ["before"])
        for path in "/coded/new", "/photos/before":
            expect(site.must_s3("GET", path).body == LARGE, f"{path} differs")


def without_metadata(directory):
    with RecoverySite(directory) as site:
        site.begin()
        site.make_keyspace("shop", "partitions=range")
        site.make_keyspace("etcd", "model=etcd")
        site.create_topic("events")
        site.fill("shop", "kept")
        revision = site.etcdctl_json("put", "a", "1")["header"]["revision"]
        administer(site, "rebalance", "pause")  # or the small ranges merge again
        site.reshape("shop", "split", 0, "at=g")
        site.reshape("shop", "split", 1, "at=s")
        survivor = site.join()
        wait_until(lambda: "joining" not in site.output("node", "list"), "the node is up", POLL)
        site.move("shop", 1, survivor)
        plan = recover([survivor])
        expect("shop, keys from s: no survivor" in str(losses(plan, "uncovered")), plan)
        site.await_reply(b"kept", "GET", "m0", keyspace="shop")
        with survivor.client() as client:
            client.must("CLIENT", "DEADLINE", 300)
            expect(isinstance(client.call("GET", "canary"), RespError), "a lost key is absent")
        recover([survivor], "--empty-lost")
        site.wait_ready()
        equal(site.values("shop"), [b"kept" if "g" <= key < "s" else None for key in KEYS])
        site.fill("shop", "new")
        site.fill("default", "new")
        equal(site.scan("shop"), KEYS)
        site.reshape("shop", "merge", 0)
        site.reshape("shop", "merge", 0)
        site.restart(survivor)
        equal(site.must("DBSIZE", keyspace="shop"), len(KEYS))
        equal(site.produce("events", 0, ["new"]), 0)
        expect(site.etcdctl_json("put", "a", "2")["header"]["revision"] > revision, "the revision")


def under_load(directory):
    with RecoverySite(directory) as site:
        site.begin()
        survivor = site.node(1)
        site.make_keyspace("bank", "partitions=hash:4")
        site.create_topic("wide", 40, configs={"min.insync.replicas": 2})
        site.node(3).kill9()  # so that each write needs the survivor
        site.fill("bank", 0)
        site.kcat("-P", "-t", "wide", text=f"{'x' * 9999}\n" * 3000)
        with survivor.client() as looping, survivor.client() as paying:
            looping.send("EVAL", "redis.call('SET', KEYS[1], 1) while true do end", 1, "canary")
            paying.must("SELECT", "bank")
            for value in range(1, 200):
                paying.send("MSET", *(word for key in KEYS for word in (key, value)))
            for _ in range(20):
                equal(paying.receive(), "OK")
            recover([survivor])
        site.wait_ready()
        site.await_service()
        values = set(site.values("bank"))
        expect(len(values) == 1 and int(min(values)) >= 20, f"the balances are {values}")
        site.kcat("-P", "-t", "wide", "-X", "message.timeout.ms=20000", text="new\n")
        equal(len(site.kcat("-C", "-t", "wide", "-e", "-f", "%o\n").split()), 3001)


def writers_at_crash(directory):
    with RecoverySite(directory) as site:
        begin_all(site)
        survivor = site.node(1)
        site.node(3).kill9()  # so that each write needs the survivor
        write_all(site, "two")
        writers = {
            "redis": lambda key: site.must("SET", key, key, at=survivor),
            "etcd": lambda key: site.etcd("kv/put", survivor, key=b64(key), value=b64(key)),
            "kafka": lambda key: site.produce("events", 0, [key]),
            "s3": lambda key: site.must_s3("PUT", f"/photos/{key}", LARGE, at=survivor),
        }
        acknowledged = {name: [] for name in writers}

        def write(stop):
            name, put = writers.popitem()
            with contextlib.suppress(Exception):  # the crash
                while not stop.is_set():
                    key = f"key{len(acknowledged[name])}"
                    put(key)
                    acknowledged[name].append(key)

        with in_threads(len(writers), write):
            wait_until(lambda: min(map(len, acknowledged.values())) >= 30, "writes")
            recover([survivor])
            site.wait_ready()
        for key in acknowledged["redis"]:
            equal(site.must("GET", key), key.encode())
        for key in acknowledged["etcd"]:
            equal(site.etcd_value(key), key.encode())
        for key in acknowledged["s3"]:
            expect(site.must_s3("GET", f"/photos/{key}").body == LARGE, f"object {key} differs")
        equal(
            set(acknowledged["kafka"]) - {r.value.decode() for r in site.consume("events")}, set()
        )


def old_majority(directory):
    with RecoverySite(directory) as site:
        site.begin()
        site.await_logs()
        survivor, *others = site.nodes
        survivor.kill9()
        site.await_reply("OK", "SET", "canary", "diverged")
        command(survivor, "apply", "--accept-loss")
        survivor.peer_port = site.listener_port("s3", site.node(3)) + 1  # unknown to the others
        start_with(survivor)
        wait_until(lambda: not any(n.alive() for n in others), "both stop", aim_seconds=5)
        for node in others:
            site.refusal("NODE_FENCED", node)
        site.await_service()


def unknown_data(directory):
    with RecoverySite(directory, 1, is_encrypted=True) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        survivor = site.join()
        wait_until(lambda: "joining" not in site.output("node", "list"), "the node is up", POLL)
        saved = Path(survivor.dir, "map")
        old_map = wait_until(lambda: saved.exists() and saved.read_bytes(), "a saved map")
        site.make_keyspace("late", "model=bucket", "replicas=2", "--accept-risk")
        site.must_s3("PUT", "/late/object", LARGE)
        group = site.groups("late")[0]["id"]
        site.kill_all()
        saved.unlink()
        expect("cluster map" in command(survivor, "plan", status=1), "a plan needs a map")
        saved.write_bytes(old_map)
        equal(len(losses(recover([survivor], "--empty-lost"), "quarantine")), 1)
        site.wait_ready()
        site.restart(survivor)
        equal(len(list(Path(survivor.dir, "chunks/quarantine").iterdir())), 1)
        site.make_keyspace("people", "subjects=hashtag", "replicas=1", "--accept-risk")
        site.await_reply("OK", "SET", "name:{1}", "Ann", keyspace="people")
        site.quorate("subject", "erase", "people", "1", "--yes")
        expect("quarantined" in site.output("subject", "purge", "people"), "a purge is refused")
        expect(f"ledger forget {group} " in site.output("status"), "status names the partition")
        site.quorate("ledger", "forget", str(group))
        old_log = Path(survivor.dir, "wal/quarantine-1-log")
        old_log.touch()
        expect("wal/quarantine" in site.output("subject", "purge", "people"), "a purge is refused")
        old_log.unlink()
        site.quorate("subject", "purge", "people")


def ledger_does_not_fork(directory):
    with RecoverySite(directory, 4) as site:
        site.begin()
        ledger.open_ledger(site)
        equal(ledger.says(site.node(1), "SET", "a", "1"), "OK")
        site.must("Q.PROOF", "a", keyspace="ledger")
        equal(len(losses(recover(site.nodes[:3]), "ledger")), 1)
        site.wait_ready()
        with site.node(1).client() as client:
            client.must("SELECT", "ledger")
            client.must("CLIENT", "DEADLINE", 2000)
            expect(isinstance(client.call("SET", "a", "2"), RespError), "the ledger takes a write")
        site.output("backup", f"{directory}/backup", "--include", "ledger", "--skip-damaged")
        site.quorate("restore", f"{directory}/backup", "ledger", "--as", "copy")
        site.await_reply(b"1", "GET", "a", keyspace="copy")
        site.quorate("ks", "drop", "ledger", "--yes")
        site.await_replicas(3)


CASES = [
    ("one survivor continues with four protocols, and fences a returning node", four_protocols),
    ("a directory of the last release recovers, and the release is refused", released_directory),
    ("each engine continues, and new nodes bring the replica counts back", replicas_return),
    (
        "a survivor without metadata serves its spans, and lost spans can be emptied",
        without_metadata,
    ),
    ("transactions, an endless script and a wide topic recover from the log", under_load),
    ("writers of four protocols lose no write that the survivor acknowledged", writers_at_crash),
    ("a survivor at a new address stops the old majority", old_majority),
    ("replicas and fragments that no map names are kept", unknown_data),
    ("a ledger does not fork, and gives a read-only copy", ledger_does_not_fork),
]
