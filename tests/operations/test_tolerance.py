"""Every signal of health follows the one verdict on fault tolerance."""
import contextlib
import json
import os
import shutil

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, http_get, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.remedies import Site
from lib.report import WATCHDOG, wait_until
from lib.resp import RespError

LARGE = b"p" * (1 << 20)


def command(cluster, *words):
    at = next(node for node in cluster.nodes if node.serving())
    return run_limited([cluster.binary, *words, "--node", f"{at.host}:{at.admin_port}",
                        *cluster.command_flags])


def await_figures(cluster, **wanted):
    """For each keyspace, the nodes that may fail before a stop and before a loss."""
    def have_arrived():
        rows = cluster.ask("/v1/tolerance")["keyspaces"]
        figures = {row["name"].split(":")[-1]: (row["stop-nodes"], row["loss-nodes"])
                   for row in rows}
        return wanted.items() <= figures.items()

    wait_until(have_arrived, lambda: cluster.ask("/v1/tolerance"), every=0.2)


@pytest.mark.quick
def test_all_signals_agree_with_requests_through_a_kill(tmp_path):
    with FourProtocols(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        administer(cluster, "settings", "chunk-groups=4")
        cluster.make_keyspace("cold", "model=bucket", "code=2+1")
        cluster.make_keyspace("carts", "consistency=eventual")
        cluster.make_keyspace("flags", "leader=none")
        administer(cluster, "topic", "create", "events")
        cluster.must_s3("PUT", "/cold/large", LARGE)
        healthy = {"default": (1, 2), "carts": (1, 2), "flags": (1, 1), "events": (1, 2),
                   "cold": (0, 1)}
        await_figures(cluster, **healthy)
        assert "cold would stop: chunk group" in command(cluster, "node", "ok-to-stop", "3").stdout
        cluster.quorate("node", "ok-to-stop", "3", "--except", "cold", "--wait")

        administer(cluster, "rebalance", "pause")  # the verdict is unknown during a leader transfer
        cluster.node(3).kill9()
        await_figures(cluster, default=(0, 1), carts=(0, 1), flags=(0, 0), cold=(-1, 0))
        with contextlib.closing(cluster.s3_connection(cluster.node(1))) as connection:
            assert cluster.try_s3(connection, "PUT", "/cold/next", LARGE).status == 503
        why = command(cluster, "why-unavailable", "cold")
        assert why.returncode == 1 and "works: everything" not in why.stdout
        for name in "carts", "flags":
            assert "redundancy is reduced" in cluster.quorate("why-unavailable", name)
        assert "some requests fail now" in cluster.quorate("status")
        wait_until(lambda: not command(cluster, "why-unavailable", "topic:events").returncode,
                   "the topic is available")
        gauge = 'tolerated_nodes{keyspace="cold",before="stop"}'
        assert cluster.node(1).metric(gauge) == -1
        assert "outage" in {warning["kind"] for warning in cluster.ask("/v1/survey")["warnings"]}
        refused = command(cluster, "node", "ok-to-wipe", "2", "--json")
        assert refused.returncode == 1
        assert any(text.startswith("cold could lose data")
                   for text in json.loads(refused.stdout)["reasons"])

        administer(cluster, "rebalance", "resume")
        cluster.node(3).start()
        await_figures(cluster, **healthy)


def test_no_signal_is_green_while_a_repair_waits_for_the_operator(tmp_path):
    with FourProtocols(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        administer(cluster, "settings", "chunk-groups=4")
        cluster.make_keyspace("cold", "model=bucket", "code=2+1")
        cluster.must_s3("PUT", "/cold/large", LARGE)
        administer(cluster, "rebalance", "pause")
        node = cluster.node(3)
        node.kill9()
        node.wipe()
        node.start()

        def names_the_lost_copy():
            with contextlib.suppress(OSError):
                status, body = http_get(node.host, node.admin_port, "/readyz", WATCHDOG)
                assert status == 503
                return "has lost its copy" in body
            return False

        wait_until(names_the_lost_copy, "/readyz gives the reason", every=0.05)

        def refusal():
            done = command(cluster, "node", "ok-to-wipe", "2")
            assert done.returncode == 1
            return done.stdout

        wait_until(lambda: "copy lost on node 3" in refusal(), refusal)  # node 1 has to reconnect
        administer(cluster, "rebalance", "resume")
        await_figures(cluster, cold=(0, 1), default=(1, 2))
        cluster.wait_ready()


def test_an_unknown_state_is_never_a_yes(tmp_path):
    with Cluster(tmp_path, tls=True, users=True) as cluster:
        cluster.start()
        cluster.quorate("node", "ok-to-wipe", "3", "--wait")
        assert "not a member" in command(cluster, "node", "ok-to-stop", "9", "--wait").stderr
        cluster.node(2).pause()
        assert command(cluster, "node", "ok-to-stop", "3").returncode == 1
        cluster.node(3).kill9()
        wait_until(lambda: cluster.node(1).metric("tolerance_known") == 0, "the lease ends")
        done = command(cluster, "node", "ok-to-wipe", "3", "--except", "core,default",
                       "--timeout", "1s")
        assert done.returncode == 1 and "the state is unknown" in done.stdout


def test_a_command_reads_past_a_hung_leader(tmp_path):
    with Cluster(tmp_path) as cluster:
        cluster.start()
        cluster.core_leader().pause()
        assert "default" in cluster.quorate("ks", "list")


def replicas_of(site, keyspace):
    group = next(g for g in site.ask("/v1/groups")["groups"] if g["keyspace"] == keyspace)
    return [site.node(member["node"]) for member in group["members"]]


def write_weakly(node, count):
    with node.client() as client:
        client.must("SELECT", "carts")
        for key in range(count):
            wait_until(lambda k=key: client.call("AT", "w=1", "SET", k, bytes(100_000)) == "OK",
                       "a write")
    return range(count)


def lose_when_allowed(site, node, keys):
    wait_until(lambda: (node.ask(f"/v1/tolerance?wipe={node.id}") or {}).get("ok"), "ok to wipe")
    node.kill9()
    for key in keys:
        site.await_reply(1, "EXISTS", key, keyspace="carts")


def test_a_node_may_be_wiped_only_after_its_backlog_of_weak_writes(tmp_path):
    with Site(tmp_path, 3, LONG_REQUEST_TIMEOUT) as site:
        site.start()
        site.make_keyspace("carts", "consistency=eventual")
        await_figures(site, carts=(1, 2))
        first, second, third = site.nodes
        second.kill9()
        third.kill9()
        keys = write_weakly(first, 400)
        first.terminate()
        second.start()
        third.start()
        site.wait_ready()
        site.quorate("node", "ok-to-stop", "1", "--wait")
        wait_until(lambda: "--except" in site.output("node", "ok-to-wipe", "1"), "a refusal", 0.2)
        site.quorate("node", "ok-to-wipe", "1", "--wait", "--except", "carts")
        first.start()
        lose_when_allowed(site, first, keys)


def test_weak_writes_just_before_the_question_count(tmp_path):
    with Site(tmp_path, 3, LONG_REQUEST_TIMEOUT) as site:
        site.start()
        site.make_keyspace("carts", "consistency=eventual", "partitions=hash:1")
        await_figures(site, carts=(1, 2))
        first, *others = site.nodes
        for node in others:
            node.pause()
        keys = write_weakly(first, 500)
        for node in others:
            node.resume()
        lose_when_allowed(site, first, keys)


def test_a_node_may_be_wiped_only_after_its_hinted_writes(tmp_path):
    with Site(tmp_path, 4, LONG_REQUEST_TIMEOUT) as site:
        site.start()
        site.make_keyspace("carts", "consistency=eventual", "sloppy=on", "partitions=hash:1")
        replicas = replicas_of(site, "carts")
        spare = next(node for node in site.nodes if node not in replicas)
        site.await_reply("OK", "SET", "key", "value", keyspace="carts", at=spare)
        for node in replicas:
            node.kill9()
        keys = write_weakly(spare, 400)
        for node in replicas:
            node.start()
        lose_when_allowed(site, spare, keys)


def test_a_deleted_data_directory_does_not_count(tmp_path):
    with Site(tmp_path, 3) as site:
        site.start()
        await_figures(site, default=(1, 2))
        shutil.rmtree(site.node(3).dir, ignore_errors=True)  # the node may add a file meanwhile
        wait_until(lambda: command(site, "node", "ok-to-wipe", "2").returncode, "a refusal", 0.2)
        assert "no warnings" not in site.output("status")


def test_an_only_replica_that_begins_again_is_not_intact(tmp_path):
    with Site(tmp_path, 3) as site:
        site.start()
        site.make_keyspace("solo", "consistency=eventual", "replicas=1", "--accept-risk")
        await_figures(site, solo=(0, 0), core=(1, 2), default=(1, 2))
        [node] = replicas_of(site, "solo")
        node.kill9()
        node.wipe()
        site.start()
        await_figures(site, solo=(-1, -1))
        assert isinstance(site.redis("GET", "k", keyspace="solo"), RespError)
        site.obey(site.warning("GROUP_LOST_ROWS"))
        await_figures(site, solo=(0, 0))


def test_an_only_replica_of_registers_refuses_requests_on_a_new_disk(tmp_path):
    with Site(tmp_path, 3) as site:
        site.start()
        site.make_keyspace("solo", "leader=none", "replicas=1", "--accept-risk")
        site.await_reply("OK", "SET", "lock", "held", keyspace="solo")
        await_figures(site, core=(1, 2), default=(1, 2))
        [node] = replicas_of(site, "solo")
        node.kill9()
        node.wipe()
        site.start()
        await_figures(site, solo=(-1, -1), core=(1, 2))
        assert isinstance(site.redis("GET", "lock", keyspace="solo"), RespError)
        site.restart(node)
        assert isinstance(site.redis("SET", "lock", "taken", "NX", keyspace="solo"), RespError)
        administer(site, "ks", "drop", "solo", "--yes")
        wait_until(lambda: "no warnings" in site.output("status"), "a healthy cluster", 0.2)


def test_the_diagnosis_fails_while_a_keyspace_refuses_writes(tmp_path):
    with Site(tmp_path) as site:
        site.start()
        site.etcd("kv/put", key="YQ==", value="YQ==")
        site.etcd("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
        site.diagnosis("WHY_ETCD_ALARM", "etcd")
        assert command(site, "why-unavailable", "etcd").returncode == 1
        site.quorate("why-unavailable", "default")
        site.add_keyspace("small", "disk-quota=1MB")
        site.diagnosis("DISK_QUOTA", "small", lambda: site.redis(
            "SET", os.urandom(8), os.urandom(500_000), keyspace="small"))
        assert command(site, "why-unavailable", "small").returncode == 1
