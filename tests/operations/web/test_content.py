"""The views of stored content, in Chromium with TLS and users. content.mjs has the steps."""
import pytest
from content import HTML, PASSWORD, SVG, ContentCluster, secured_content
from lib.backup_agent import await_point, running_agent
from lib.browser import Browser
from lib.etcd import b64
from lib.patience import administer
from lib.report import wait_until


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    opened = Browser(f"{tmp_path_factory.mktemp('web')}/browser")
    opened.open()
    assert not opened.problem
    return opened


def test_objects_are_listed_uploaded_downloaded_and_shared(browser, tmp_path):
    with ContentCluster(tmp_path, 1) as cluster:
        cluster.fill()
        for n in range(201):
            cluster.must_s3("PUT", f"/photos/many/{n:03}", "")
        cluster.secure()
        browser.does("buckets", cluster.page(), PASSWORD, HTML, SVG)
        for what in "PutObject", "GetObject":
            assert cluster.audited(event="data", user="admin", what=what, key="web/ä +%&#?.txt")
        assert cluster.audited(event="refused", user="viewer")


def test_records_are_read_followed_and_produced_and_offsets_reset(browser, tmp_path):
    with secured_content(tmp_path, 3) as cluster:
        cluster.commit("busy", "orders", {1: 5})
        joined = cluster.call("JoinGroup", 2, at=cluster.coordinator("busy"), group_id="busy",
                              session_timeout_ms=600_000, rebalance_timeout_ms=600_000,
                              protocol_type="consumer", protocols=[{"name": "range"}])
        assert not joined.error_code
        coordinator = cluster.coordinator("billing")
        other = next(node for node in cluster.nodes if node is not coordinator)
        browser.does("records", cluster.page(other.id), PASSWORD, HTML, SVG)
        assert cluster.committed_offsets("billing", "orders") == {0: 0, 1: 42, 2: 0}
        assert cluster.committed_offsets("busy", "orders") == {1: 5}


def test_etcd_keys_are_shown_with_revisions_and_leases(browser, tmp_path):
    with ContentCluster(tmp_path, 1) as cluster:
        cluster.fill()
        puts = [{"request_put": {"key": b64(f"/registry/{n:03}")}} for n in range(110)]
        cluster.etcd("kv/txn", success=puts)
        cluster.secure()
        browser.does("revisions", cluster.page(), PASSWORD, HTML, SVG, f"{int(cluster.lease):016x}")
        assert cluster.audited(event="data", user="partial", keyspace="etcd", key="/app/page")


def test_safety_backups_and_resources_are_shown(browser, tmp_path):
    with secured_content(tmp_path, 3) as cluster:
        (tmp_path / "backups").mkdir()
        administer(cluster, "settings", "drop=keep")
        administer(cluster, "schedule", "set", "hourly", f"to={tmp_path}/backups", "every=1h",
                   "keep=7d", "archive=on")
        with running_agent(cluster, "hourly"):
            await_point(cluster)
            administer(cluster, "ks", "create", "mistake")
            await_point(cluster)
            administer(cluster, "ks", "drop", "mistake", "--yes")
            wait_until(lambda: "backup-age-ms" in cluster.ask("/v1/cluster")["schedules"][0],
                       "a backup is complete", every=0.2)
            cluster.node(3).down = True
            browser.does("safety", cluster.page(), PASSWORD, str(cluster.node(3).pid))


def test_the_page_works_behind_a_proxy_and_keeps_its_login(browser, tmp_path):
    with secured_content(tmp_path) as cluster:
        browser.does("proxied", cluster.page(), PASSWORD)
