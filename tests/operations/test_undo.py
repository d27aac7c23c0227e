"""Drops that can be undone, and restores over what a cluster has."""

import binascii
import itertools
import http.client
import json
import os
import re
import shutil
import struct
import urllib.request

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT, http_get, run_limited
from lib.etcd import b64
from lib.interceptor import Interceptor
from lib.kafka_txn import Producer, committed_values, wait_for_state
from lib.protocols import FourProtocols
from lib.recover import recover
from lib.report import Failed, wait_until
from lib.resp import Closed, encode

LARGE = os.urandom(300_000)


class Site(FourProtocols):
    def __init__(self, directory, nodes=1, flags=LONG_REQUEST_TIMEOUT, **options):
        directory.mkdir(exist_ok=True)
        master = directory / "master.key"
        master.touch(0o600)
        master.write_text(os.urandom(32).hex())
        encryption = ["--master-key-file", str(master)]
        super().__init__(directory, nodes, [*flags, *encryption], **options)
        self.keys = [*encryption, "--keys", str(directory / "backup.keys")]

    def create(self, name, *settings):
        self.make_keyspace(name, f"replicas={len(self.nodes)}", *settings)
        return self.show(name)["id"]

    def show(self, name):
        return self.ask(f"/v1/keyspaces/{name}")["keyspace"]

    def hidden(self):
        return {k["name"]: k["state"] for k in self.ask("/v1/keyspaces").get("hidden", [])}

    def connect_to(self, keyspace, node=None):
        client = (node or next(n for n in self.nodes if n.serving())).client()
        client.must("SELECT", keyspace)
        return client

    def redis(self, keyspace, *words):
        with self.connect_to(keyspace) as client:
            return client.call(*words)

    def put(self, key, value):
        return int(self.etcd("kv/put", key=b64(key), value=b64(value))["header"]["revision"])

    def backup(self, name):
        self.quorate("backup", str(self.dir / name), *self.keys)

    def restore(self, name, *words):
        return self.quorate("restore", str(self.dir / name), *words, *self.keys)

    def fill(self):
        self.create("orders", "partitions=hash:2")
        self.redis("orders", "MSET", "a", "old", "b", "old")
        self.put("a", "old")
        self.create_topic("events")
        self.produce("events", 0, ["old"])
        self.commit("readers", "events", {0: 1})
        self.must_s3("PUT", "/photos")
        self.must_s3("PUT", "/photos/a", LARGE)

    def assert_filled(self):
        assert self.redis(16, "MGET", "a", "b") == [b"old", b"old"]
        assert self.etcd_value("a") == b"old"
        assert [record.value for record in self.consume("events")] == [b"old"]
        wait_until(lambda: self.committed_offsets("readers", "events") == {0: 1}, "the offsets")
        assert self.must_s3("GET", "/photos/a").body == LARGE


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as cluster:
        cluster.start()
        cluster.quorate("settings", "chunk-groups=4")
        yield cluster


def test_undrop_reverses_the_drop_of_each_model(site):
    site.quorate("settings", "drop=keep", "garbage-delay=5")
    site.fill()
    site.must_s3("PUT", "/empty")
    with site.connect_to("orders") as blocked:
        blocked.send("BLPOP", "queue", 0)
        for name in "orders", "etcd", "photos":
            site.quorate("ks", "drop", name)
        with pytest.raises(Closed):
            blocked.receive()
    site.must_s3("DELETE", "/empty")
    site.call("DeleteTopics", 4, topic_names=["events"], timeout_ms=30000)
    assert b"<Name>" not in site.must_s3("GET", "/").body
    assert "events" not in str(site.call("Metadata", 9, topics=None)) + site.quorate(
        "topic", "list"
    )
    for name in 16, "orders", "orders@16":
        assert site.redis(0, "SELECT", name) != "OK"
    assert site.etcd_value("a") is None  # which creates another keyspace
    site.backup("without")
    assert "orders" not in (site.dir / "without/manifest.json").read_text()
    site.kill_all()
    site.start()
    assert "topic:events@" in site.quorate("ks", "dropped")
    wait_until(lambda: site.ask("/v1/survey"), "the page has its data")
    with pytest.raises(Failed, match="--replace"):
        site.quorate("ks", "undrop", "etcd")
    for name in "orders", "etcd", "photos", "empty", "topic:events":
        site.quorate("ks", "undrop", name, "--replace")
    site.assert_filled()
    site.must_s3("PUT", "/empty/a", b"open again")


def test_the_backup_key_outlives_the_grace_period_until_it_is_erased(site):
    site.quorate("settings", "drop=keep", "drop-grace=1")
    for name in "kept", "erased", "at-once":
        site.create(name)
        site.redis(name, "SET", "a", "old")
    site.backup("monday")
    site.quorate("ks", "drop", "kept")
    site.quorate("ks", "drop", "erased")
    site.quorate("ks", "drop", "at-once", "--erase")
    wait_until(lambda: site.hidden() == {"kept": "backup-key", "erased": "backup-key"}, site.hidden)
    site.kill_all()
    site.start()
    site.quorate("ks", "erase", "erased", "--yes")
    master, new = site.dir / "master.key", os.urandom(32).hex()
    master.write_text(f"{new}\n{master.read_text()}\n")
    site.backup("tuesday")
    master.write_text(new)
    assert json.loads(site.restore("monday", "--json"))["erased"] == 2
    assert site.redis(16, "GET", "a") == b"old"


def test_replace_brings_each_model_back_twice(site):
    site.fill()
    site.backup("monday")
    key = site.show("orders")["backup-key"]
    site.quorate("ks", "set", "orders", "value-bytes-max=2048")
    for _ in range(2):
        site.redis("orders", "SET", "a", "new")
        revision = site.put("a", "new")
        site.produce("events", 0, ["new"])
        site.commit("readers", "events", {0: 2})
        site.must_s3("PUT", "/photos/a", b"new")
        site.restore("monday", "--replace")
        site.assert_filled()
        assert site.put("b", "later") > revision + 1
    assert (site.show("orders")["backup-key"], site.show("orders")["value-bytes-max"]) == (
        key,
        2048,
    )
    site.quorate("ks", "undrop", "orders", "--replace")
    assert site.redis(16, "GET", "a") == b"new"


def test_emptied_keyspaces_and_other_names_take_a_restore(site):
    site.fill()
    site.backup("monday")
    site.etcd("kv/deleterange", key=b64("a"))
    site.must_s3("DELETE", "/photos/a")
    site.restore("monday", "etcd", "photos")
    for name, copy in ("orders", "copy"), ("topic:events", "copy"), ("photos", "album"):
        site.restore("monday", name, "--as", copy)
    site.assert_filled()
    assert site.redis("copy", "GET", "a") == b"old"
    assert [record.value for record in site.consume("copy")] == [b"old"]
    assert site.must_s3("GET", "/album/a").body == LARGE


def test_one_key_or_object_is_restored_beside_newer_data(site):
    site.fill()
    site.create("flags", "leader=none")
    site.redis("flags", "SET", "a", "old")
    site.create("carts", "consistency=eventual")
    for name in "orders", "carts":
        site.redis(name, "RPUSH", "list", 1, 2)
    site.redis("carts", "INCRBY", "a", 5)
    site.redis("carts", "INCR", "deleted")
    site.redis("carts", "DEL", "deleted")
    site.must_s3("PUT", "/photos/small", b"small")
    created = site.must_s3("POST", "/photos/parts?uploads").body.decode()
    upload = "/photos/parts?uploadId=" + re.search("<UploadId>(.*?)<", created)[1]
    parts = ""
    for number, body in (1, LARGE * 18), (2, b"end"):
        etag = site.must_s3("PUT", f"{upload}&partNumber={number}", body).headers["ETag"]
        parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
    site.must_s3("POST", upload, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")
    objects = {name: site.must_s3("GET", f"/photos/{name}") for name in ("a", "small", "parts")}
    site.backup("monday")
    site.redis("orders", "MSET", "a", "new", "b", "new")
    for name in "orders", "carts":
        site.redis(name, "LPUSH", "list", 0)
    site.redis("carts", "INCR", "a")
    site.put("a", "new")
    items = [(keyspace, "--key", "a") for keyspace in ("orders", "etcd", "flags", "carts")]
    for name in objects:
        site.must_s3("PUT", f"/photos/{name}", b"new")
        items.append(("photos", "--object", name))
    for item in *items, ("orders", "--key", "list"), ("carts", "--key", "list"):
        with pytest.raises(Failed, match="exists: --replace"):
            site.restore("monday", *item)
        site.restore("monday", *item, "--replace")
    for name in "orders", "carts":
        with pytest.raises(Failed, match="does not have it"):
            site.restore("monday", name, "--key", "deleted")
        assert site.redis(name, "LRANGE", "list", 0, -1) == [b"1", b"2"]
    assert site.redis("orders", "MGET", "a", "b") == [b"old", b"new"]
    assert site.redis("carts", "GET", "a") == b"5"
    assert site.etcd_value("a") == b"old"
    for name, old in objects.items():
        got = site.must_s3("GET", f"/photos/{name}")
        assert (got.headers["ETag"], got.body) == (old.headers["ETag"], old.body)
    assert b"<Upload>" not in site.must_s3("GET", "/photos?uploads").body


def test_a_dropped_topic_gets_its_markers_and_leaderless_keyspaces_come_back(site):
    site.quorate("settings", "drop=keep")
    site.create_topic("events")
    producer = Producer(site, "writer")
    producer.write("events", ["late"])
    site.quorate("topic", "delete", "events", "--yes")
    producer.commit()
    wait_for_state(site, "writer", "CompleteCommit")
    site.quorate("ks", "undrop", "topic:events")
    assert len(committed_values(site, "events")) == 1
    for name, setting in ("carts", "consistency=eventual"), ("flags", "leader=none"):
        number = site.create(name, setting)
        site.redis(name, "SET", "a", "old")
        site.backup(name)
        site.redis(name, "SET", "a", "new")
        site.restore(name, name, "--replace")
        assert site.redis(number, "GET", "a") == b"old"
        site.quorate("ks", "undrop", name, "--replace")
        assert site.redis(number, "GET", "a") == b"new"


def test_a_restore_locks_a_data_set_that_was_created_again(site):
    def create():
        site.create("clinic")
        site.redis("clinic", "FT.CREATE", "visits", "SCHEMA", "patient", "TAG")
        options = "index=visits", "unit=patient", "max-rows=1", "epsilon=2"
        assert site.redis("clinic", "Q.DATASET", "CREATE", "visits", *options) == "OK"

    def count():
        return site.redis("clinic", "Q.DP", "COUNT", "visits", "*", "EPSILON", 1)

    create()
    site.redis("clinic", "HSET", "visit", "patient", "ann")
    site.backup("monday")
    site.quorate("ks", "drop", "clinic")
    create()
    site.restore("monday", "clinic")
    assert "locked" in str(count()).lower()
    assert site.redis("clinic", "Q.DATASET", "SET", "visits", "epsilon=1") == "OK"
    assert isinstance(count(), int)


def test_each_number_selects_the_same_keyspace_in_a_new_cluster(site, tmp_path):
    numbers = {name: site.create(name) for name in ("trial", "orders", "sessions")}
    for name in numbers:
        site.redis(name, "SET", "owner", name)
    site.quorate("ks", "drop", "trial")
    site.backup("monday")
    site.restore("monday", "orders", "--replace")
    assert site.redis(site.show("orders")["id"], "GET", "owner") == b"orders"
    site.backup("tuesday")
    with Site(tmp_path / "new") as new:
        new.start()
        new.quorate("restore", str(site.dir / "tuesday"), *site.keys)
        assert new.redis(0, "SELECT", numbers.pop("trial")) != "OK"
        for name, number in numbers.items():
            assert new.redis(number, "GET", "owner") == name.encode()
            assert new.show(name)["id"] == number


def test_restores_after_erasing_drops_keep_number_key_and_rising_revisions(site):
    assert http_get("127.0.0.1", site.etcd_port(site.node(1)), "/health")[0] == 200
    assert "etcd" not in site.quorate("ks", "list")
    revision = site.put("a", "old")
    site.backup("monday")
    for day in "tuesday", "wednesday":
        site.quorate("ks", "drop", "etcd")
        site.restore("monday", "etcd")
        site.backup(day)
        assert site.redis(16, "GET", "a") == b"old"
        earlier, revision = revision, site.put("a", day)
        assert revision > earlier


def test_backups_and_snapshots_keep_the_settings_of_an_etcd_keyspace(site):
    site.put("a", "old")
    site.quorate("ks", "set", "etcd", "replicas=5", "history-revisions=77", "--accept-risk")
    site.etcdctl("snapshot", "save", str(site.dir / "snapshot"))
    site.quorate("ks", "drop", "etcd")
    site.restore("snapshot")
    site.restore("snapshot", "--replace")
    assert site.etcd_value("a") == b"old"
    site.add_admin()
    site.quorate("ks", "set", "etcd", "auth=required")
    site.backup("monday")
    site.quorate("ks", "drop", "etcd")
    site.create("etcd", "model=etcd")
    site.restore("monday", "etcd")
    shown = site.show("etcd")
    assert (shown["replicas"], shown["history-revisions"], shown["auth"]) == (5, 77, "required")


def test_an_erasing_drop_leaves_no_data_and_no_key_of_a_subject(site):
    def read(name, route, *words):
        batch = struct.pack("<BI", 0, len(encode(*words))) + encode(*words)
        url = f"http://127.0.0.1:{site.node(1).admin_port}/v1/keyspaces/{name}/{route}"
        with urllib.request.urlopen(url, batch) as answer:
            return answer.read()[12:]

    def is_empty(name):
        in_slot_0 = next(n for n in itertools.count() if not binascii.crc_hqx(b"%d" % n, 0) % 16384)
        keys = read(name, "subject-keys", "Q.SUBJECT", "RECORDS", in_slot_0, 0)
        return read(name, "restore", "DBSIZE") == b":0\r\n", keys == b"$8\r\n%s\r\n" % bytes(8)

    site.create("people", "subjects=hashtag")
    site.redis("people", "MSET", *(word for n in range(2500) for word in (f"a:{{{n}}}", n)))
    site.backup("monday")
    site.quorate("subject", "erase", "people", "7", "--yes")
    assert is_empty("people") == (False, False)
    site.quorate("ks", "drop", "people")
    wait_until(lambda: site.hidden() == {"people@16": "subject-records"}, site.hidden)
    assert is_empty("people@16") == (True, True)


def test_an_erased_subject_stays_erased_through_drops_and_restores(site):
    def assert_only_bob(keyspace):
        assert site.redis(keyspace, "MGET", "a:{ann}", "a:{bob}") == [None, b"2"]

    site.create("people", "subjects=hashtag", "partitions=hash:2")
    site.redis("people", "MSET", "a:{ann}", 1, "a:{bob}", 2)
    site.backup("monday")
    site.quorate("subject", "erase", "people", "ann", "--yes")
    for _ in range(2):
        site.quorate("ks", "drop", "people")
        wait_until(lambda: set(site.hidden().values()) == {"subject-records"}, site.hidden)
        site.restore("monday", "people")
        assert_only_bob("people")
    site.restore("monday", "people", "--as", "copy")
    assert_only_bob("copy")
    site.restore("monday", "people", "--replace")
    assert_only_bob("people")
    site.quorate("subject", "erase", "people", "eve", "--yes")
    with pytest.raises(Failed, match="may still hold the erased subjects"):
        site.quorate("subject", "purge", "people")
    site.quorate("settings", "drop=keep", "drop-grace=1")
    site.quorate("ks", "drop", "people")
    wait_until(lambda: set(site.hidden().values()) == {"subject-records"}, site.hidden)
    site.backup("tuesday")
    site.restore("monday", "people")
    assert_only_bob("people")


def test_the_keys_file_keeps_the_subjects_of_a_replaced_keyspace(site):
    site.create("people", "subjects=hashtag")
    site.backup("monday")
    site.restore("monday", "people", "--replace")
    site.redis("people", "MSET", "a:{ann}", 1, "a:{bob}", 2)
    site.backup("tuesday")
    site.quorate("ks", "undrop", "people", "--replace", "--accept-risk")
    site.quorate("subject", "erase", "people", "ann", "--yes")
    for day in "wednesday", "thursday":
        site.backup(day)
        assert ": 1 key" in site.quorate("backup", "verify", str(site.dir / "tuesday"), *site.keys)
        site.restore("monday", "people", "--replace")
    site.restore("tuesday", "people", "--replace")
    assert site.redis("people", "MGET", "a:{ann}", "a:{bob}") == [None, b"2"]


def test_a_restore_installs_no_erased_or_foreign_backup_key(site, tmp_path):
    site.create("orders")
    site.backup("monday")
    site.quorate("ks", "erase", "orders", "--yes")
    site.restore("monday", "orders", "--replace")
    assert not site.show("orders").get("backup-key")
    site.quorate("ks", "drop", "orders")
    site.kill_all()
    site.start()
    site.restore("monday", "orders")
    assert not site.show("orders").get("backup-key")
    assert "backup-key" not in site.hidden().values()
    with Site(tmp_path / "other") as other:
        other.start()
        other.quorate("restore", str(site.dir / "monday"), "orders", *site.keys)
        other.backup("tuesday")


def test_the_administrator_of_one_keyspace_restores_but_inherits_nothing(site, monkeypatch):
    site.create("mine")
    site.redis("mine", "SET", "a", "old")
    site.backup("monday")
    site.redis("mine", "SET", "a", "new")
    site.add_admin()
    site.quorate(
        "user", "set", "tenant", "on", ">secret", "+admin.read", "(keyspace=mine ~* +@all)"
    )
    connection = http.client.HTTPConnection("127.0.0.1", site.node(1).admin_port)
    login = {"Authorization": f"Basic {b64('tenant:secret')}"}
    connection.request("POST", "/v1/keyspaces/mine/inherit", "number=99", login)
    assert connection.getresponse().status == 403
    connection.close()
    with monkeypatch.context() as patch:
        patch.setenv("QUORATE_USER", "tenant")
        patch.setenv("QUORATE_PASSWORD", "secret")
        site.restore("monday", "mine", "--replace")
        site.restore("monday", "mine", "--replace", "--no-staging")
    assert site.redis(16, "GET", "a") == b"old"


def test_a_secured_cluster_undoes_and_replaces_without_its_leader(tmp_path):
    with Site(tmp_path, 3, tls=True, users=True) as site:
        victim = site.start()
        site.quorate("settings", "drop=keep")
        number = site.create("orders", "notify=KEA")
        site.redis("orders", "SET", "a", "old")
        site.backup("monday")
        site.redis("orders", "SET", "a", "new")
        site.quorate("ks", "drop", "orders")
        victim.kill9()
        site.core_leader()
        site.quorate("ks", "undrop", "orders")
        assert site.redis(number, "GET", "a") == b"new"
        site.restore("monday", "orders", "--replace")
        assert site.redis(number, "GET", "a") == b"old"
        databases = number, site.show("orders")["id"]
        for node, db in itertools.product(set(site.nodes) - {victim}, databases):
            with site.connect_to(db, node) as listener:
                listener.must("SUBSCRIBE", f"__keyevent@{db}__:set")
                site.redis(number, "SET", "b", 1)
                assert listener.receive()[2] == b"b"


def test_the_keys_file_loses_no_key_to_an_older_map(site):
    node, keys = site.node(1), site.dir / "backup.keys"
    site.stop_all()
    shutil.copytree(node.dir, site.dir / "snapshot")
    site.start()
    for name in "orders", "carts", "prices":
        site.create(name)
    site.backup("monday")
    site.kill_all()
    shutil.rmtree(node.dir)
    (site.dir / "snapshot").rename(node.dir)
    for start in node.start, lambda: recover([node]):
        start()
        site.wait_ready()
        while (epoch := site.ask("/v1/keyspaces")["epoch"]) <= json.loads(keys.read_text())[
            "epoch"
        ]:
            site.create(f"later-{epoch}")
        with pytest.raises(Failed, match="another file"):
            site.backup("tuesday")
        assert "orders" in keys.read_text()


def test_the_keys_file_waits_for_a_lagging_node_and_follows_drops_after_a_recovery(site):
    def lag(sent):
        return (200, json.dumps(stale.pop()).encode()) if stale and path in sent.path else None

    path, keys = "/v1/keyspaces?kafka=1", site.dir / "backup.keys"
    stale = [site.ask(path)] * 2
    site.create("orders")
    site.backup("monday")
    with Interceptor(site.node(1).admin_port, lag) as proxy:
        words = [site.binary, "backup", "keys", keys, "--node", proxy.address]
        assert not run_limited(words).returncode
    assert not stale
    assert "orders" in keys.read_text()
    site.quorate("ks", "drop", "orders")
    recover([site.node(1)])
    site.wait_ready()
    site.backup("tuesday")
    assert "orders" not in keys.read_text()


def test_no_keys_file_overwrites_the_master_key(site):
    with pytest.raises(Failed, match="master key"):
        site.quorate("backup", "keys", site.keys[1], *site.keys[:2])


def test_a_backup_links_no_damaged_object(site):
    site.must_s3("PUT", "/photos")
    site.must_s3("PUT", "/photos/a", LARGE)
    site.backup("monday")
    (blob,) = site.dir.glob("monday/blob-*")
    blob.write_bytes(blob.read_bytes()[::-1])
    site.quorate("backup", str(site.dir / "tuesday"), "--base", str(blob.parent), *site.keys)
    site.quorate("backup", "verify", str(site.dir / "tuesday"), *site.keys)
