"""Restores without a second copy, the pause after a restore, and the epochs of a replaced topic."""

import contextlib
import itertools
import json
import struct
import subprocess
import threading
import urllib.request
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from lib import kafka_wire
from lib.cluster import LONG_REQUEST_TIMEOUT, run_limited
from lib.etcd import b64
from lib.interceptor import Interceptor
from lib.report import WATCHDOG, Failed, wait_until
from lib.resp import RespError, encode
from lib.single import request, single_node
from test_undo import Site

LIBRARY = "#!lua name=lib\nredis.register_function('version', function() return {} end)"
EXPIRE_ALL = (
    b"<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration>"
    b"<Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>"
)


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as cluster:
        cluster.start()
        cluster.quorate("settings", "chunk-groups=4", "drop=keep")
        yield cluster


def restores(site):
    return {k["name"]: k["state"] for k in site.ask("/v1/cluster").get("restores", [])}


def test_an_interrupted_replacement_of_default_refuses_clients_and_can_be_repeated(tmp_path):
    with Site(tmp_path, 3, tls=True, users=True) as site:
        site.start()
        site.create("orders", "partitions=hash:2")
        site.redis(0, "MSET", "a", "old", "large", "x" * 4000)
        site.redis(0, "FUNCTION", "LOAD", LIBRARY.format(1))
        site.backup("monday")
        site.redis(0, "FUNCTION", "LOAD", "REPLACE", LIBRARY.format(2))
        site.redis(3, "SET", "later", 1)
        site.quorate("ks", "set", "default", "value-bytes-max=2048")  # which does not stop a load
        url = f"https://127.0.0.1:{site.node(1).admin_port}/v1/keyspaces/default/restore-state"
        login = {"Authorization": f"Basic {b64(':'.join(site.login))}"}
        first_step = urllib.request.Request(url, b"state=guarded", login)
        urllib.request.urlopen(first_step, context=site.tls).close()
        for node in site.nodes:
            with site.connect_to(0, node) as client:
                for words in ("GET", "a"), ("SET", "a", "new"), ("DBSIZE",):
                    assert "being restored" in str(client.call(*words))
        for other, is_refused in ("orders", False), ("default", True):
            with site.connect_to("orders") as client:
                for words in ("MULTI",), ("SET", "a", 1), ("SELECT", other), ("SET", "b", 1):
                    client.must(*words)
                assert isinstance(client.call("EXEC"), RespError) == is_refused
        with pytest.raises(Failed, match="incomplete"):
            site.quorate("restore", "resume")
        with pytest.raises(Failed, match="incomplete"):
            site.backup("tuesday")
        with pytest.raises(Failed, match="slots 0 to"):
            site.quorate("backup", str(site.dir / "partial"), "--skip-damaged")
        assert (site.dir / "partial/manifest.json").exists()
        site.node(3).kill9()
        site.core_leader()
        site.restore("monday", "default", "--replace")
        assert site.redis(0, "MGET", "a", "b") == [b"old", None]
        assert (site.redis(3, "DBSIZE"), site.redis(0, "FCALL", "version", 0)) == (0, 1)


def replace_default_through(site, intercept, *flags):
    with Interceptor(site.node(1).admin_port, intercept) as proxy:
        words = ["restore", str(site.dir / "monday"), "default", "--replace", *site.keys]
        return run_limited([site.binary, *words, *flags, "--node", proxy.address])


def test_no_other_flush_reaches_a_load_in_place(site):
    flushes = []

    def repeat_flushes(sent):
        if b"FLUSH" in sent.body and "check=" not in sent.path:
            flushes.append(sent)
        for flush in flushes if b"state=paused" in sent.body else ():
            flush.forward(flush.body)

    def refuse_load(sent):
        return (409, b"") if b"SET" in sent.body and "check=" not in sent.path else None

    def begin_second_restore(sent):
        if b"state=paused" in sent.body:
            replace_default_through(site, refuse_load)

    site.redis(0, "SET", "a", "old")
    site.backup("monday")
    assert not replace_default_through(site, repeat_flushes).returncode
    assert flushes
    assert site.redis(0, "GET", "a") == b"old"
    assert replace_default_through(site, begin_second_restore).returncode
    assert restores(site) == {"default": "guarded"}


def test_a_paused_node_delivers_no_flush_after_the_restore(tmp_path):
    flush, path = encode("FLUSHALL"), "/v1/keyspaces/default/restore"
    with Site(tmp_path, 3) as site:
        site.start()
        site.redis(0, "SET", "a", "old")
        site.backup("monday")
        for _ in range(3):
            leaders = site.core_leader(), site.leader()
            node = next(n for n in site.nodes if n not in leaders)
            url = f"http://127.0.0.1:{leaders[0].admin_port}{path}-state"
            with urllib.request.urlopen(url, b"state=guarded") as reply:
                guarded = f"{path}?guard={json.load(reply)['epoch']}"
            with contextlib.closing(HTTPConnection(node.host, node.admin_port, WATCHDOG)) as admin:
                admin.request("GET", path)
                admin.getresponse().read()
                node.pause()
                admin.request("POST", guarded, struct.pack("<BI", 0, len(flush)) + flush)
                site.restore("monday", "default", "--replace")
                node.resume()
                with contextlib.suppress(ConnectionError):
                    admin.getresponse()
            with site.connect_to(0, leaders[0]) as client:
                assert client.call("GET", "a") == b"old"


def test_default_is_flushed_only_on_request(site):
    site.create("orders")
    site.backup("monday")
    site.redis(0, "FUNCTION", "LOAD", LIBRARY.format(2))
    site.restore("monday", "--replace")
    assert site.redis(0, "FCALL", "version", 0) == 2
    site.redis(3, "SET", "later", 1)
    site.quorate("ks", "drop", "orders")
    with pytest.raises(Failed, match="cannot be undone"):
        site.restore("monday", "--replace")
    assert "orders" not in site.quorate("ks", "list")
    assert site.redis(3, "DBSIZE")
    site.restore("monday", "--replace", "--no-staging")
    assert not site.redis(3, "DBSIZE")


def test_an_expired_value_does_not_replace_a_live_key(site):
    site.create("ring", "consistency=eventual")
    keys = [("default", "string"), ("default", "hash"), ("ring", "string")]
    for keyspace in "default", "ring":
        site.redis(keyspace, "SET", "lasting", "old", "EX", 3600)
        site.redis(keyspace, "SET", "string", "old", "EX", 2)
    site.redis(0, "HSET", "hash", "field", "old")
    site.redis(0, "HEXPIRE", "hash", 2, "FIELDS", 1, "field")
    site.backup("monday")
    wait_until(lambda: not any(site.redis(k, "EXISTS", key) for k, key in keys), "the keys expire")
    for keyspace, key in keys:
        site.redis(keyspace, "SET", key, "new")
        with pytest.raises(Failed, match="expired|does not have"):
            site.restore("monday", keyspace, "--key", key, "--replace")
        assert site.redis(keyspace, "GET", key) == b"new"
        site.restore("monday", keyspace, "--key", "lasting", "--replace")


def install_placeholder(site, name):
    """The first steps of --no-staging."""
    listed = site.ask(f"/v1/keyspaces?kafka=1&only={name}")["keyspaces"][0]
    request(site.node(1), "POST", f"/v1/keyspaces/{name}/stage")
    copy = next(label for label, state in site.hidden().items() if state == "restoring")
    request(site.node(1), "POST", f"/v1/keyspaces/{copy}/restore-state?state=guarded")
    request(site.node(1), "POST", f"/v1/keyspaces/{copy}/switch?replaces={listed['id']}")


def test_no_staging_keeps_no_second_copy_and_continues_after_an_interruption(site):
    names = "orders", "ring", "etcd", "photos", "topic:events"
    site.fill()
    site.create("ring", "consistency=eventual")
    site.backup("monday")
    revision = site.put("a", "new")
    site.restore("monday", *names, "--replace", "--no-staging")
    site.assert_filled()
    assert site.put("b", "later") > revision
    assert set(site.hidden().values()) <= {"backup-key"}
    for name in names:
        install_placeholder(site, name)
    site.kill_all()
    site.start()
    assert restores(site) == dict.fromkeys(names, "guarded")
    for name in "orders", "ring":
        assert "being restored" in str(site.redis(name, "SET", "a", "new"))
    assert isinstance(site.redis("orders", "MSET", "a", 1, "b", 2), RespError)
    assert "no leader" in site.post("/v3/kv/put", {"key": "YQ=="})[1]["message"]
    with pytest.raises(Failed, match="ServiceUnavailable"):
        site.must_s3("GET", "/photos/a")
    with pytest.raises(Failed, match="--replace"):
        site.restore("monday", "orders")
    site.restore("monday", *names, "--replace", "--no-staging")
    site.assert_filled()


def test_no_staging_deletes_nothing_that_the_user_could_not_load(site):
    site.fill()
    site.backup("monday")
    site.add_admin("password")
    site.quorate("user", "set", "operator", "on", ">password", "+admin.read", "+admin.write")
    for name in "default", "orders", "etcd", "photos", "topic:events":
        with pytest.raises(Failed, match="unchanged"):
            site.restore("monday", name, "--replace", "--no-staging", "--user", "operator")
    assert not restores(site)


def test_a_missing_command_right_or_a_size_limit_deletes_nothing(site):
    def assert_refused(rule, keyspace, *flags):
        site.quorate("user", "set", "limited", "on", ">password", "~*", "+@all", rule)
        with pytest.raises(Failed, match="NOPERM"):
            site.restore("monday", keyspace, "--replace", *flags, "--user", "limited")
        assert site.redis(keyspace, "EXISTS", "string", "list", "stream", "later") == 4

    site.create("orders")
    for name in "default", "orders":
        site.redis(name, "SET", "string", 1)
        site.redis(name, "RPUSH", "list", "x" * 4000)
        site.redis(name, "XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM")
        site.redis(name, "FUNCTION", "LOAD", LIBRARY.format(1))
    site.backup("monday")
    site.add_admin("password")
    for name in "default", "orders":
        site.redis(name, "SET", "later", 1)
        for rule in "-set", "-rpush", "-xgroup|setid", "-function|load":
            assert_refused(rule, name, "--no-staging")
    assert_refused("-function|flush", "default")
    assert_refused("-rpush", "orders", "--key", "list")
    site.restore("monday", "orders", "--key", "stream", "--replace", "--user", "limited")
    site.quorate("ks", "set", "orders", "value-bytes-max=2048")
    with pytest.raises(Failed, match="TOOBIG"):
        site.restore("monday", "orders", "--key", "list", "--replace")
    site.quorate("ks", "set", "default", "maxmemory=1MB")
    with pytest.raises(Failed, match="--accept-risk"):
        site.restore("monday", "default", "--key", "list", "--replace")
    site.restore("monday", "default", "--key", "list", "--replace", "--accept-risk")
    assert site.redis("orders", "LLEN", "list") == 1
    assert "restored 3 keys" in site.restore("monday", "orders", "--replace", "--no-staging")


def test_no_staging_keeps_an_etcd_keyspace_whose_backup_is_over_the_value_limit(site):
    site.put("a", "x" * 1_400_000)
    site.backup("monday")
    site.put("a", "new")
    site.stop_all()
    site.flags = [*site.flags, "--value-max", "64KB"]
    site.start()
    with pytest.raises(Failed, match=r"TOOBIG.*unchanged"):
        site.restore("monday", "etcd", "--replace", "--no-staging")
    assert site.etcd_value("a") == b"new"


def test_nothing_is_deleted_for_values_that_another_engine_may_refuse(site):
    site.create("orders")
    site.redis("orders", "HSET", "a", "field", "old")
    site.backup("monday")
    site.quorate("ks", "drop", "orders")
    site.create("orders", "leader=none")
    wait_until(lambda: site.redis("orders", "SET", "a", "new") == "OK", "a write")
    for flags in ["--key", "a"], ["--no-staging"]:
        with pytest.raises(Failed):
            site.restore("monday", "orders", "--replace", *flags)
        assert site.redis("orders", "GET", "a") == b"new"


def test_a_key_whose_deletion_is_still_under_way_is_reported_as_unknown(site):
    delayed = []

    def delay_first_delete(sent):
        if b"DEL" in sent.body and not delayed:
            delayed.append(sent)
            raise ConnectionError

    site.redis(0, "HSET", "a", "field", "old")
    site.backup("monday")
    done = replace_default_through(site, delay_first_delete, "--key", "a")
    assert done.returncode == 1
    assert "may still take effect" in done.stderr
    assert site.redis(0, "HGET", "a", "field") == b"old"


def test_a_parallel_restore_can_be_repeated_after_a_kill(tmp_path):
    def kill_at_third_batch(sent):
        if b"RPUSH" in sent.body and "check=" not in sent.path and next(batches) == 3:
            command.kill()
            site.kill_all()
            is_killed.set()

    items = [b"%d" % i for i in range(600)]
    with Site(tmp_path, 3) as site:
        site.start()
        site.create("orders", "partitions=hash:6")
        for key in range(30):
            site.redis("orders", "RPUSH", key, *items)
        site.backup("monday")
        for flags in ["--replace"], ["--replace", "--no-staging"]:
            site.redis("orders", "SET", "later", 1)
            batches, is_killed = itertools.count(1), threading.Event()
            words = [site.binary, "restore", site.dir / "monday", "orders", *flags, *site.keys]
            with Interceptor(site.node(1).admin_port, kill_at_third_batch) as proxy:
                command = subprocess.Popen([*words, "--node", proxy.address])
                assert command.wait(WATCHDOG) < 0
                assert is_killed.wait(WATCHDOG)
            site.start()
            expected = "being restored" if "--no-staging" in flags else "31"
            assert expected in str(site.redis("orders", "DBSIZE"))
            site.restore("monday", "orders", *flags)
            assert site.redis("orders", "DBSIZE") == 30
            assert all(site.redis("orders", "LRANGE", key, 0, -1) == items for key in range(30))
            assert "restoring" not in site.hidden().values()


def test_retention_waits_in_dropped_and_restored_topics(site):
    def await_retention(topic):
        wait_until(lambda: site.offset_at(topic, 0, -2) == 1, f"retention empties {topic}")

    def set_default(ms):
        config = {"name": "log.retention.ms", "config_operation": 0, "value": str(ms)}
        resource = {"resource_type": 4, "resource_name": "", "configs": [config]}
        reply = site.call("IncrementalAlterConfigs", 1, resources=[resource])
        assert not reply.responses[0].error_code

    set_default(-1)
    for topic in "dropped", "replaced", "control":
        site.create_topic(topic)
        site.produce(topic, 0, kafka_wire.batch(["old"], 1000))
    site.backup("monday")
    site.restore("monday", "topic:replaced", "--replace")
    site.restore("monday", "topic:replaced", "--as", "copy")
    site.call("DeleteTopics", 4, topic_names=["dropped"], timeout_ms=30000)
    set_default(1)
    await_retention("control")
    set_default(-1)
    site.quorate("ks", "undrop", "topic:dropped")
    site.restore("monday", "topic:control")  # an emptied topic needs no --replace
    for topic in "dropped", "replaced", "copy", "control":
        assert [record.value for record in site.consume(topic)] == [b"old"]
    assert restores(site) == {"topic:replaced": "paused", "topic:copy": "paused"}
    set_default(1)
    assert json.loads(site.quorate("restore", "resume", "--json")) == {"resumed": 2}
    await_retention("replaced")


def test_consumers_wait_for_resume(site):
    def create(keyspace, name):
        options = "from=source/k", "keys=$key", "copy=yes"
        return site.redis(keyspace, "Q.CONSUMER", "CREATE", name, "trigger", *options)

    for name in "source", "paused", "control":
        site.create(name)
    assert create("paused", "first") == "OK"
    site.backup("monday")
    site.restore("monday", "source", "paused", "--replace")
    assert site.redis("paused", "Q.CONSUMER", "ADOPT", "first") == "OK"
    assert "restore resume" in str(create("paused", "second"))
    assert create("control", "second") == "OK"
    for key in "k1", "k2":
        site.redis("source", "HSET", key, "field", 1)
        wait_until(lambda key=key: site.redis("control", "EXISTS", key), "the trigger runs")
    assert not site.redis("paused", "EXISTS", "k1")
    site.quorate("restore", "resume", "paused")
    wait_until(lambda: site.redis("paused", "EXISTS", "k1"), "the trigger runs")


class Recorder(BaseHTTPRequestHandler):
    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.paths.add(self.path)
        self.send_response(204)
        self.end_headers()

    def do_POST(self):
        self.do_PUT()


def start_jobs(site, name, address):
    saga = site.dir / "saga.json"
    saga.write_text(json.dumps({"steps": [{"name": "a", "do": f"http://{address}/{name}/saga"}]}))
    site.quorate("saga", "define", "s", str(saga), f"keyspace={name}-sagas")
    with site.connect_to(f"{name}-sagas") as client:
        client.must("FCALL", "saga_start", 1, "{saga}", "s", "s", "{}")
    with site.connect_to(f"{name}-cache") as client:
        url = f"url=http://{address}/{name}/$key"
        client.must("Q.ORIGIN", "SET", url, "write=behind", "conditional=no")
        client.must("SET", "key", 1)
    site.must_s3("PUT", f"/{name}/object", b"1")
    site.must_s3("PUT", f"/{name}?lifecycle", EXPIRE_ALL)


def test_sagas_origins_and_lifecycle_rules_wait_for_resume(tmp_path):
    def have_run(name):
        has_expired = b"<Key>" not in site.must_s3("GET", f"/{name}").body
        return f"/{name}/saga" in server.paths, f"/{name}/key" in server.paths, has_expired

    with ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as server:
        server.paths, address = set(), f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        flags = [*LONG_REQUEST_TIMEOUT, "--saga-http", address, "--origin-http", address]
        with Site(tmp_path, flags=flags) as site:
            site.start()
            site.quorate("settings", "chunk-groups=4", "garbage-delay=5")
            site.create("control-sagas")
            site.create("control-cache")
            site.must_s3("PUT", "/control")
            site.backup("monday")
            for suffix in "-sagas", "-cache", "":
                site.restore("monday", f"control{suffix}", "--as", f"paused{suffix}")
            for name in "paused", "control":
                start_jobs(site, name, address)
            wait_until(lambda: all(have_run("control")), lambda: have_run("control"), every=0.1)
            assert not any(have_run("paused"))
            site.quorate("restore", "resume")
            wait_until(lambda: all(have_run("paused")), lambda: have_run("paused"), every=0.1)
        server.shutdown()


def test_a_consumer_of_a_replaced_topic_finds_where_the_logs_diverge(site):
    def epoch():
        return site.topic_metadata("events").partitions[0].leader_epoch

    site.create_topic("events")
    site.produce("events", 0, ["old"])
    site.backup("monday")
    for _ in range(2):
        site.produce("events", 0, ["lost", "lost"])
        seen = epoch()
        site.restore("monday", "topic:events", "--replace")
        site.produce("events", 0, ["new"] * 5)
        assert epoch() > seen
        asked = {"partition": 0, "current_leader_epoch": epoch(), "leader_epoch": seen}
        topics = [{"topic": "events", "partitions": [asked]}]
        end = site.call("OffsetForLeaderEpoch", 4, replica_id=-1, topics=topics)
        assert end.topics[0].partitions[0].end_offset == 1
    seen = epoch()
    site.quorate("ks", "undrop", "topic:events", "--replace", "--accept-risk")
    wait_until(lambda: epoch() > seen, "the original continues above the epoch of its copy")
    site.produce("events", 0, ["back"])


def test_a_batch_for_an_id_that_a_node_has_not_seen_is_retried_and_not_refused(tmp_path):
    """Such a node may have restarted with an older map."""
    with single_node(tmp_path) as node:
        def status(name, keyspace_id):
            return request(node, "POST", f"/v1/keyspaces/{name}/restore?id={keyspace_id}", b"")[0]

        node.cluster.make_keyspace("orders", "replicas=1", "--accept-risk")
        known = json.loads(request(node, "GET", "/v1/keyspaces/orders/restore")[1])["id"]
        assert status("orders", known + 1) == status("absent", known + 1) == 503
        assert status("default", known) == status("absent", known) == 404
