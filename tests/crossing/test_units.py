"""Sizes and durations have one grammar, and are stored as every release reads them."""
import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer

ORIGIN = "127.0.0.1:1"  # never called


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    flags = [*LONG_REQUEST_TIMEOUT, "--origin-http", ORIGIN]
    with Cluster(tmp_path_factory.mktemp("units"), 1, flags) as started:
        started.start()
        yield started


def last_reply(cluster, keyspace, *commands):
    with cluster.node(1).client() as client:
        return [client.call(*command.split()) for command in (f"SELECT {keyspace}", *commands)][-1]


@pytest.mark.parametrize("setting, stored", [
    ("maxmemory=1.5GB", 3 << 29), ("maxmemory=2MiB", 2 << 20), ("maxmemory=2m", 2_000_000),
    ("value-bytes-max=2m", 2 << 20), ("history=1.5h", "90m"), ("history=5 min", "5m"),
    ("history=90", "90s")])
def test_keyspace_settings(cluster, setting, stored):
    administer(cluster, "ks", "set", "default", setting)
    default = next(k for k in cluster.ask("/v1/keyspaces")["keyspaces"] if k["name"] == "default")
    assert default[setting.partition("=")[0]] == stored


def test_cluster_and_topic_settings(cluster):
    administer(cluster, "settings", "garbage-delay=1.5h", "clock-bound=0.1s")
    assert "'garbage-delay': 5400" in str(cluster.ask("/v1/settings"))
    assert "'clock-bound': 100" in str(cluster.ask("/v1/settings"))
    administer(cluster, "topic", "create", "t", "retention=1.5d", "retention.bytes=1.5GiB")
    described = str(cluster.ask("/v1/topics/t"))
    assert "129600000" in described
    assert str(3 << 29) in described


@pytest.mark.parametrize("name, commands, stored", [
    ("trigger", ["Q.CONSUMER CREATE t trigger from=default/a: keys=$key copy=yes backlog=1.5MiB",
                 "Q.CONSUMER LIST"], "backlog=1536kb"),
    ("origin", [f"Q.ORIGIN SET url=http://{ORIGIN}/$key ttl=1.5h", "Q.ORIGIN SHOW"], "ttl=90m"),
    ("dataset", ["FT.CREATE i SCHEMA who TAG", "Q.DATASET CREATE d index=i unit=who epsilon=1 "
                 "delay=0.5s", "Q.DATASET LIST"], "delay=500ms")])
def test_definitions(cluster, name, commands, stored):
    cluster.make_keyspace(name, "replicas=1")
    assert stored in str(last_reply(cluster, name, *commands))


@pytest.mark.parametrize("partitions", [1, 2])
def test_feeds(cluster, partitions):
    name = f"feed{partitions}"
    cluster.make_keyspace(name, "replicas=1", f"partitions=hash:{partitions}")
    for command in "Q.FEED BEGIN 1.5MiB", "Q.FEED SUBSCRIBE s a: FIELD backlog BACKLOG 2MiB":
        assert last_reply(cluster, name, command) == "OK"


def test_a_spec_equals_the_converted_values(cluster, tmp_path):
    spec = tmp_path / "cluster.yaml"
    spec.write_text("version: 1\nkeyspaces:\n  cache:\n    replicas: 1\n    maxmemory: 1.5GiB\n"
                    f"    origin:\n      url: http://{ORIGIN}/$key\n      ttl: 1.5h\n")
    administer(cluster, "apply", "-f", str(spec))
    assert "no changes" in cluster.quorate("diff", "-f", str(spec)).lower()
