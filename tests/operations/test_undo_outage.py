"""Drops, replacements and partial backups while a node is away."""

import binascii
import contextlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib import kafka_wire
from lib.etcd import b64
from lib.kafka import now_ms
from lib.report import Failed
from lib.resp import Closed
from test_undo import LARGE, Site


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path, 3, flags=[]) as cluster:
        cluster.start()
        cluster.quorate("settings", "drop=keep", "chunk-groups=4")
        yield cluster


def follower(site):
    leader = site.core_leader()
    return next(n for n in site.nodes[::-1] if n is not leader)


def succeeds(receive):
    try:
        return receive()
    except (Closed, OSError, Failed):
        return False


def test_a_paused_node_does_not_serve_replaced_keyspaces(site):
    site.fill()
    site.create("ring", "consistency=eventual")
    site.create("registers", "consistency=linearizable", "leader=none")
    site.backup("monday")
    stale, waiting = follower(site), {}
    with contextlib.ExitStack() as stack:
        clients = {
            (name, *words): stack.enter_context(site.connect_to(name, stale))
            for name in ("orders", "ring", "registers")
            for words in (("SET", "late", 1), ("GET", "a"))
        }
        for client in clients.values():
            client.must("SET", "a", "new")
        etcd = stack.enter_context(contextlib.closing(site.http(stale)))
        etcd.request("POST", "/v3/kv/range", json.dumps({"key": b64("a")}))
        etcd.getresponse().read()
        kafka = stack.enter_context(site.connect(stale))
        kafka.call("Metadata", 9, topics=[])
        stale.pause()
        names = "orders", "ring", "registers", "etcd", "photos", "topic:events"
        site.restore("monday", "--replace", *names)
        data = [{"index": 0, "records": kafka_wire.batch(["late"], now_ms())}]
        topics = [{"name": "events", "partition_data": data}]
        kafka.send("Produce", 9, acks=-1, timeout_ms=5000, topic_data=topics)
        for request, client in clients.items():
            client.send(*request[1:])
        etcd.request("POST", "/v3/kv/put", json.dumps({"key": b64("late"), "value": b64("1")}))
        pool = stack.enter_context(ThreadPoolExecutor())
        for name, body in ("small", b"1"), ("large", LARGE):
            waiting[name] = pool.submit(site.must_s3, "PUT", f"/photos/{name}", body, at=stale)
        stale.resume()
        for request, client in clients.items():
            assert succeeds(client.receive) not in ("OK", b"new"), request
        assert etcd.getresponse().status != 200 or site.etcd_value("late") == b"1"
        produced = kafka.receive().responses[0].partition_responses[0]
        assert produced.error_code or site.consume("events")[-1].value == b"late"
        for name, put in waiting.items():
            assert not succeeds(put.result) or site.must_s3("GET", f"/photos/{name}")
    for name in "orders", "ring", "registers":
        site.quorate("ks", "undrop", name, "--replace", "--accept-risk")
        with site.connect_to(name, stale) as client:
            assert client.call("GET", "a") == b"new"
            client.must("SET", "a", "open")


def test_hidden_keyspaces_without_a_quorum_are_reported_and_keep_their_subjects_keys(site):
    names, subjects = ["dropped", "replaced"], [f"a{{s{i}}}" for i in range(20)]
    for name in names:
        site.make_keyspace(
            name, "replicas=1", "partitions=hash:6", "subjects=hashtag", "--accept-risk"
        )
    site.backup("empty")
    for name in names:
        for key in subjects:
            site.redis(name, "SET", key, 1)
    site.make_keyspace("plain", "replicas=1", "partitions=hash:6", "--accept-risk")
    site.redis("plain", "SET", "a", "old")
    site.backup("monday")
    site.quorate("ks", "drop", "replaced")
    site.create("replaced", "subjects=hashtag")
    site.restore("empty", "replaced")
    victim = follower(site)
    victim.kill9()
    with pytest.raises(Failed, match="UNFENCED"):
        site.quorate("ks", "drop", "dropped")
    site.quorate("ks", "set", "plain", "replicas=3")
    with pytest.raises(Failed, match="UNFENCED"):
        site.restore("monday", "plain", "--replace")
    assert site.redis("plain", "GET", "a") == b"old"
    site.quorate("backup", str(site.dir / "tuesday"), "--skip-damaged", *site.keys)
    victim.start()
    site.wait_ready()
    for name in names:
        site.restore("monday", name, "--as", f"{name}-copy")
        assert site.redis(f"{name}-copy", "DBSIZE") == len(subjects)


def test_a_partial_backup_passes_a_transaction_that_cannot_end(site):
    site.make_keyspace("p", "replicas=1", "partitions=hash:6", "--accept-risk")
    for key in range(50):
        site.redis("p", "SET", key, "old")
    # The partition of the first key decides the transaction.
    slot = binascii.crc_hqx(b"0", 0) % 16384
    (victim,) = (
        site.node(group["members"][0]["node"])
        for group in site.ask("/v1/groups")["groups"]
        if group["keyspace"] == "p" and group["slot-first"] <= slot <= group["slot-last"]
    )
    victim.pause()
    reply = site.redis("p", "MSET", *[word for key in range(50) for word in (key, "new")])
    assert "UNKNOWN" in str(reply)
    victim.kill9()
    site.core_leader()
    node = f"127.0.0.1:{next(n for n in site.nodes if n is not victim).admin_port}"
    words = [site.binary, "backup", site.dir / "partial", "--skip-damaged", "--node", node]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 3 and "whose writes the backup may lack" in done.stderr, done.stderr
    victim.start()
    site.wait_ready()
    site.quorate("restore", str(site.dir / "partial"), "p", "--as", "copy")
    assert set(site.redis("copy", "MGET", *range(50))) == {b"old", None}
