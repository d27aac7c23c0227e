"""Copy records: what a second tenant can do with them, and records that cannot commit."""
import base64
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

from marker import write
from people import equal, says
from verdicts import COPY, copies, remaining, run_all, started

from lib.cluster import run_limited
from lib.protocols import FourProtocols
from lib.report import wait_until
from lib.resp import Closed

TENANT = "user set tenant on >password +@all +admin.read +admin.write ~* keyspace=default"


def record(home, keyspace, label):
    """Returns the status of the tenant's request."""
    request = urllib.request.Request(
        f"https://127.0.0.1:{home.node(1).admin_port}/v1/keyspaces/{keyspace}/copies",
        urllib.parse.urlencode({"copy": label, "made-by": "test"}).encode(),
        {"Authorization": "Basic " + base64.b64encode(b"tenant:password").decode()})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPSHandler(context=home.tls))
    try:
        with opener.open(request) as reply:
            return reply.status
    except urllib.error.HTTPError as refusal:
        return refusal.code


def foreign_label(directory):
    with started(directory) as home:
        run_all(home, f"{TENANT} keyspace=people", "ks create orders replicas=1",
                "ks create view replicas=1", f"view create v from=orders into=view {COPY}")
        view = home.connect("view")
        view.must("Q.FEED", "BEGIN")
        home.connect("orders").must("SET", "order", "unread")
        wait_until(lambda: "unread" in str(view.call("Q.FEED", "READ", 0)), "the view's feed")
        equal([record(home, name, "orders") for name in ("view", "people")], [403, 200])
        home.quorate("subject", "erase", "people", "42")
        names = remaining(home)
        says(view.call("Q.FEED", "READ", 0), "unread")
        equal(names, {"external:unlisted"})
        equal([record(home, "people", label) for label in ("a,b", "a\0b", "")], [400] * 3)
        home.refusal("ks", "create", "external:unlisted", "replicas=1")


def full_table(directory):
    with started(directory) as home:
        run_all(home, "ks set people residency=stored")
        home.with_keys("backup", home.path("monday"), "--datacentre", "fra")
        home.with_keys("restore", home.path("monday"), "people", "--as", "copy")
        for round_ in range(2):
            home.make_keyspace("junk", "replicas=1")
            run_all(home, f"{TENANT} keyspace=junk")
            for n in range(512):
                equal(record(home, "junk", f"external:{'cluster/' * (n % 2)}{round_}-{n}"), 200)
            home.quorate("ks", "drop", "junk", "--erase", "--yes")
        home.quorate("residency", "check", "people")
        home.make_keyspace("junk", "replicas=1")
        says(copies(home, "junk"), "external:unlisted")


def scoped_restore(directory):
    with started(directory) as home:
        write(home, "42")
        run_all(home, "ks create old replicas=1",
                f"view create v from=people into=old {COPY}", "consumer drop v into=old",
                "ks create copy replicas=1 subjects=hashtag datacentres=fra",
                f"{TENANT} keyspace=people keyspace=copy")
        home.quorate("user", "set", "tenant", "(+admin.read +admin.backup keyspace=*)")
        home.with_keys("backup", home.path("monday"), "--exclude", "copy")
        restore = ("restore", home.path("monday"), "people", "--user", "tenant")
        home.with_keys(*restore, "--replace")
        equal({name for name in copies(home, "people") if "@" not in name}, {"old", "backups:old"})
        says(home.refusal(*restore, "--as", "copy", "--keys", home.keys, "--master-key-file",
                          home.master), "must record the copy")
        equal(home.connect("copy").must("DBSIZE"), 0)


def untracked_copies(directory):
    with started(directory) as home:
        resident = "replicas=1 datacentres=fra residency=stored"
        run_all(home, "ks create old replicas=1", f"trigger create t from=people into=old {COPY}",
                f"topic create events {resident}", f"ks create resident {resident}")
        write(home, "42")
        home.with_keys("backup", home.path("monday"), "--datacentre", "fra")
        run_all(home, "ks create copy replicas=1 subjects=hashtag", "topic create copy",
                f"{TENANT} keyspace=*copy")
        home.quorate("user", "set", "tenant", "(+@all -admin.write ~* keyspace=*)")
        for words in ("people --key user:{42}", "old --user tenant", "topic:events --user tenant",
                      "resident --one-node --user tenant"):
            says(home.refusal("restore", home.path("monday"), *words.split(), "--as", "copy",
                              "--accept-risk", "--keys", home.keys, "--master-key-file",
                              home.master), "must record the copy")
        equal(home.connect("copy").must("DBSIZE"), 0)


def audit_without_quorum(directory):
    with started(directory, nodes=3) as home:
        run_all(home, "subject erase people 42")
        node = home.node(1)
        home.stop_all()
        node.flags += ["--audit-data", "people"]
        node.start()

        def is_logged():
            try:
                with node.client() as client:
                    client.pipeline([("AUTH", "admin", "password"), ("SELECT", "people"),
                                     ("AT", "local", "GET", "user:{42}")])
            except Closed:
                return False
            return "user:{42}" in Path(node.dir + ".audit").read_text(encoding="utf-8")

        wait_until(is_logged, "the key's name is in the audit log", every=0.2)
        home.kill_all()
        del node.flags[-2:]
        home.start()
        equal(remaining(home), {"external:audit/people"})


def one_exception(directory):
    with started(directory) as home:
        client = home.connect()
        client.must("Q.LINK", "HELLO", 1, "mirror", "ab" * 16, 16)
        client.must("Q.FEED", "SUBSCRIBE", "link:live", "")
        home.quorate("subject", "erase", "people", "42")
        equal(remaining(home, "--except", "external:links/people"), set())
        equal(remaining(home, "--except", f"external:cluster/{'ab' * 16}/16"),
              {"external:links/people"})


def untracked_snapshot(directory):
    with FourProtocols(directory, 1, ["--datacentre", "fra"]) as site:
        site.start()
        run_all(site, "ks create etcd model=etcd replicas=1 datacentres=fra residency=stored",
                "ks create copy model=etcd replicas=1")
        site.etcdctl("put", "k", "resident")
        site.etcdctl("snapshot", "save", f"{directory}/snapshot")
        for target in ["copy"], ["copy", "--one-node"], ["--as", "copy"]:
            done = run_limited([site.binary, "restore", f"{directory}/snapshot", *target, "--key",
                                "k", "--accept-risk", "--node",
                                f"127.0.0.1:{site.node(1).admin_port}"])
            says(done.stderr, "must record the copy")


CASES = [
    ("copy record: no etcd snapshot makes an untracked copy", untracked_snapshot),
    ("copy record: a tenant cannot lead a purge into a foreign view", foreign_label),
    ("copy record: a deleted keyspace leaves room for the records of others", full_table),
    ("copy record: a restore by the administrator of a keyspace hides no copy", scoped_restore),
    ("copy record: no form of restore --as makes an untracked copy", untracked_copies),
    ("copy record: an audit rule that ends without a quorum is remembered", audit_without_quorum),
    ("copy record: one exception covers all links of a keyspace", one_exception),
]
