"""A secured cluster with content of each protocol, some of which a browser must never run."""
import contextlib
import json
from pathlib import Path

from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import wait_until

PASSWORD = ADMIN[1]
HTML = "<img src=x onerror=alert(1)><script>alert(1)</script>"
SVG = '<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)"><script>alert(1)</script></svg>'
USERS = {
    "viewer": ["role=operator"],  # sees the cluster, and none of its data
    "partial": ["role=operator", "(+s3.get +s3.list ~web/* keyspace=photos)",
                "range=r:etcd:/app/*", "+q.topic|read", "allow=read:topic:orders"],
}


class ContentCluster(FourProtocols):
    def __init__(self, directory, nodes, flags=()):
        super().__init__(directory, nodes, ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *flags],
                         tls=True)
        for node in self.nodes:
            node.flags += ["--audit-file", f"{directory}/audit-{node.id}.log",
                           "--audit-data", "photos,etcd,topic:orders"]

    def fill(self):
        self.start()
        administer(self, "settings", "chunk-groups=4")
        self.must_s3("PUT", "/photos")
        for name, text, kind in (("page.html", HTML, "text/html"), ("a.svg", SVG, "image/svg+xml")):
            self.must_s3("PUT", f"/photos/web/{name}", text, {"content-type": kind})
        self.must_s3("PUT", "/photos/private", "not for everybody")
        self.create_topic("orders", 3)
        self.produce("orders", 0, [HTML, SVG])
        self.produce("orders", 1, [json.dumps({"order": n, "id": 2**63 - 1}) for n in range(150)])
        self.commit("billing", "orders", {0: 1, 1: 100})
        self.lease = self.etcd("lease/grant", TTL=3600)["ID"]
        for key, value in (("/app/page", "compacted"), ("/app/page", HTML), ("/app/page", SVG),
                           (f"/app/{HTML}", "v")):
            self.etcd("kv/put", key=b64(key), value=b64(value))
        self.etcd("kv/put", key=b64("/other/leader"), value=b64("me"), lease=self.lease)
        self.etcd("kv/compaction", revision=3)

    def secure(self):
        self.add_admin()
        for name, rules in USERS.items():
            administer(self, "user", "set", name, "on", f">{PASSWORD}", *rules)
        administer(self, "user", "set", "default", "off")
        wait_until(lambda: len({n.ask("/v1/cluster")["epoch"] for n in self.nodes}) == 1,
                   "all nodes know the users")

    def page(self, node=1):
        return f"https://127.0.0.1:{self.node(node).admin_port}"

    def audited(self, **wanted):
        """The lines of node 1 that have these members."""
        lines = Path(self.dir, "audit-1.log").read_text(encoding="utf-8").split("\n")[:-1]
        return [line for line in map(json.loads, lines) if wanted.items() <= line.items()]


@contextlib.contextmanager
def secured_content(directory, nodes=1, flags=()):
    with ContentCluster(directory, nodes, flags) as cluster:
        cluster.fill()
        cluster.secure()
        yield cluster
