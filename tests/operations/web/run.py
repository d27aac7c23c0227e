#!/usr/bin/env python3
"""The page of the admin port as people use it, in headless Chromium, on three real nodes of which one after the other dies. What cannot
be installed here is skipped by name. SCREENSHOTS=DIR keeps pictures. Ends with `N passed, N failed, N skipped`."""
import os
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import views
from lib.browser import Browser
from lib.cluster import LONG_REQUEST_TIMEOUT, ROOT, Cluster, Node
from lib.etcd import EtcdApiCluster, b64
from lib.kafka import KafkaCluster
from lib.report import WATCHDOG, Suite, expect, wait_until


class Sources:
    """Do they give the page that is in the program? Found out while the browser is at work."""

    def __init__(self) -> None:
        how = "--same" if shutil.which("npm") else "--check"
        self.compares = subprocess.Popen([f"{ROOT}/web/build.py", how], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def judge(self) -> None:
        said, _ = self.compares.communicate(timeout=5 * WATCHDOG)
        expect(self.compares.returncode == 0, said.strip()[-2000:])


def page_of(node: Node) -> str:
    return f"http://{node.host}:{node.admin_port}"


def topics(browser: Browser, directory: str) -> None:
    with KafkaCluster(directory, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        cluster.create_topic("events", 2)
        cluster.create_topic("lone", replicas=1)
        cluster.produce("events", 1, ["x"] * 9)
        cluster.commit("<b>slow</b>", "events", {0: 0, 1: 2})
        browser.does("topics", page_of(cluster.node(1)))
        holder = cluster.partition_leader("lone")
        holder.kill9()
        other = next(n for n in cluster.nodes if n is not holder)
        browser.does("leaderless_topic", page_of(other), str(holder.id))


def rules(browser: Browser, directory: str) -> None:
    with Cluster(directory, 2, ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        cluster.make_keyspace("tenant", "replicas=1", "observers=1", "max-requests=1")
        with cluster.node(1).client() as c:
            wait_until(lambda: c.call("SELECT", "tenant") == "OK" and "OVERLOADED" in str(c.call("GET", "k")), "the quota is reached", every=0)
        browser.does("rules", page_of(cluster.node(1)), "tenant")


def traffic(browser: Browser, directory: str) -> None:
    """Node 2 has the hot keys, and the page is that of node 1."""
    def keep_hot() -> None:
        with cluster.node(2).client() as c:
            wait_until(lambda: c.call("SELECT", "services") == "OK", "node 2 knows the keyspace")
            while not done.is_set():
                c.pipeline([("EXISTS", "<i>mine</i>", "theirs")] * 200)

    done = threading.Event()
    with (Cluster(directory, 2, ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster,
          ThreadPoolExecutor(1) as pool):
        cluster.start()
        cluster.make_keyspace("services", "replicas=1")
        with cluster.node(1).client() as c:
            wait_until(lambda: c.call("SELECT", "services") == "OK", "node 1 knows the keyspace")
            c.must("HSET", "api", "10.0.0.1:80", '{"datacentre":"<b>fra</b>","weight":3}',
                   "10.0.0.2:80", '{"datacentre":"ams","draining":true}', "10.0.0.3:80", "invalid")
            for name in ("hidden", *(f"more-{n:02}" for n in range(20))):
                c.must("HSET", name, "10.0.0.9:80", "{}")
            c.must("SET", "no-hash", 1)
            load = pool.submit(keep_hot)
            try:
                browser.does("traffic", page_of(cluster.node(1)))
                c.must("ACL", "SETUSER", "ann", "on", ">secret", "role=admin")
                c.must("ACL", "SETUSER", "eve", "on", ">secret", "role=operator")
                c.must("ACL", "SETUSER", "bob", "on", ">secret", "role=operator", "+@read",
                       "%R~api", "%W~hidden", "%R~<i>*")
                c.must("ACL", "SETUSER", "default", "resetpass", ">unknown")
                browser.does("traffic_by_rules", page_of(cluster.node(1)))
            finally:
                done.set()
            load.result()


def main() -> None:
    suite = Suite("web")
    browser = Browser(f"{suite.dir}/browser")
    sources = Sources()
    browser.open()
    with EtcdApiCluster(suite.dir, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        cluster.leader()
        one, two, three = cluster.nodes
        with suite.case("a cluster that is well says so, and what a cut would leave"):
            browser.does("well", page_of(one))
        with suite.case("the console runs commands, completes them and tells their price"):
            browser.does("console", page_of(one))
        with suite.case("the browser shows keys of all types, whatever bytes they have"):
            browser.does("keys", page_of(two))
        with suite.case("a leaderless keyspace is shown without a leader or a lease"):
            cluster.make_keyspace("flags", "leader=none")
            with one.client() as c:
                wait_until(lambda: c.call("SELECT", "flags") == "OK" and c.call("GET", "k") is None, "the keyspace serves a read")
            browser.does("leaderless", page_of(one), "flags")
        with suite.case("a keyspace that cannot be listed shows no keys of the previous one"):
            browser.does("unlisted", page_of(one), "flags")
        with suite.case("an etcd keyspace is shown with its numbers, endpoints and alarms"):
            lease = cluster.post("/v3/lease/grant", {"TTL": 3600})[1]["ID"]
            for key in "a", "b", "a":
                cluster.post("/v3/kv/put", {"key": b64(key), "value": b64("the value"), "lease": lease})
            cluster.post("/v3/kv/compaction", {"revision": 3})
            alarm = {"memberID": 1, "alarm": "NOSPACE"}
            cluster.post("/v3/maintenance/alarm", alarm | {"action": "ACTIVATE"})
            browser.does("etcd", page_of(one), cluster.endpoints().replace("http://", ""))
            cluster.post("/v3/maintenance/alarm", alarm | {"action": "DEACTIVATE"})
        with suite.case("a keyspace is shown with its consumers and indexes"):
            cluster.make_keyspace("shop")
            with one.client() as c:
                wait_until(lambda: c.call("SELECT", "shop") == "OK", "the node knows the keyspace")
                c.must("FT.CREATE", "numbers", "SCHEMA", "n", "NUMERIC")
                c.must("Q.CONSUMER", "CREATE", "audit", "TRIGGER", "from=shop/in:", "keys=out", "function=missing")
                c.must("SET", "in:1", 1)
                browser.does("derived", page_of(one))
                c.must("Q.CONSUMER", "DROP", "audit")
        with suite.case("a dead node is named, and what to do"):
            three.kill9()
            browser.does("dead", page_of(one), "3")
        with suite.case("when its own node dies the page says so, and where else it is"):
            three.start()
            cluster.make_whole()
            two.down = True
            browser.does("lost", page_of(two), str(two.pid))
        with suite.case("who logs in with a wrong password is told"):
            with one.client() as c:
                c.must("ACL", "SETUSER", "ann", "on", ">secret", "role=admin")
                c.must("ACL", "SETUSER", "bob", "on", ">secret", "+@all", "~*", "-pttl")
                c.must("ACL", "SETUSER", "default", "off")
            browser.does("login", page_of(one))
        with suite.case("an expiry time that the node refuses to tell is shown as unknown"):
            browser.does("expiry", page_of(one), "bob", "secret")
    with suite.case("topics are shown with their state, offsets and consumer lag"):
        topics(browser, f"{suite.dir}/topics")
    with suite.case("observers and quotas are shown"):
        rules(browser, f"{suite.dir}/rules")
    with suite.case("services and hot keys are shown as text, as far as the user may read them"):
        traffic(browser, f"{suite.dir}/traffic")
    views.run(suite, browser)
    with suite.case("the page in the program is what its sources give"):
        sources.judge()
    sys.exit(suite.finish())


if __name__ == "__main__":
    main()
