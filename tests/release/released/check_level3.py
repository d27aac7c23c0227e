"""The directories and the backup of release 8547c5c2, opened by today's program."""

import hashlib
import http.server
import tempfile
import threading

import check_level2
import level2
import level3
from check_level2 import unpack
from content import differing, expect_equal, is_known, shape
from level2 import connect
from level3 import OPEN

from lib.etcd import b64
from lib.kafka_share import Member
from lib.kafka_txn import NEW, Producer, committed_values
from lib.patience import administer
from lib.released import raise_level
from lib.report import expect, wait_until


class Origin(http.server.ThreadingHTTPServer):
    """Remembers the writes that it gets."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            self.server.pages[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.pages, self.address = {}, f"127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def expect_state(cluster, recorded, when):
    """An index is rebuilt after a start, and a view may lag."""
    for node in cluster.nodes:
        wanted = check_level2.by_command(recorded["reads"])

        def differences(node=node, wanted=wanted):
            found = check_level2.by_command(level2.ask(node, recorded["reads"]))
            return differing(found, wanted)

        wait_until(lambda d=differences: not d(), lambda d=differences: f"{when}: {d()}", 0.2)
        expect_equal(level3.state(cluster, node), recorded["state"], f"node {node.id} {when}")


def expect_whole(cluster, expected, when):
    check_level2.expect_whole(cluster, expected, when)
    expect_state(cluster, expected["level 3"], when)
    revision, past = expected["level 3"]["past"]
    expect_equal(level3.etcd_state(cluster, cluster.node(2), revision), past, f"etcd's past {when}")


def finish_transaction(cluster, identity):
    """The producer of the release commits. A new Producer would abort the transaction."""
    producer, name = Producer.__new__(Producer), identity["transactional_id"]
    producer.cluster, producer.name, producer.protocol = cluster, name, NEW
    producer.id, producer.epoch = identity["producer_id"], identity["producer_epoch"]
    expect(not cluster.committed_offsets(name, "events"), f"{name} has offsets before its commit")
    producer.commit()
    ended = OPEN.index(name) + 1
    values = committed_values(cluster, "payments")
    expect(values == ["committed", *OPEN[:ended]], f"after the commit of {name}: {values}")
    wait_until(lambda: cluster.committed_offsets(name, "events") == {0: ended}, "its offset")


def finish_upload(cluster, name, upload):
    target = f"/coded/{name}?uploadId={upload}"
    (etag,) = level3.elements(cluster.must_s3("GET", target), "ETag")
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    cluster.must_s3("POST", target, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>")
    body = cluster.must_s3("GET", f"/coded/{name}").body
    expect(hashlib.md5(body).hexdigest() in etag, f"the upload {name} has other bytes")


def finish(cluster, recorded, name):
    finish_transaction(cluster, recorded["producers"][name])
    finish_upload(cluster, name, recorded["state"]["s3"]["coded"]["uploads"][name])


def expect_links_follow(cluster, far, value):
    for mode in "mirror", "cache", "merge":
        with connect(far.node(1), mode) as source, connect(cluster.node(2), mode) as copy:
            source.must("SET", "linked", value)
            wait_until(lambda c=copy: c.call("GET", "linked") == value, f"the {mode} follows")


def expect_consumers_go_on(cluster):
    with connect(cluster.node(3), "shop") as shop, connect(cluster.node(3), "reports") as reports:
        shop.must("JSON.SET", "order:9", "$", '{"customer":"ann","total":5}')
        wait_until(lambda: reports.call("HGET", "spend:ann", "total") == b"25", "the view follows")
        wait_until(lambda: shop.call("GET", "changes") == b"7", "the trigger runs once")
        found = shop.must("FT.SEARCH", "sales", "@customer:{ann}", "NOCONTENT")
        expect(found[0] == 3, f"the index does not have the new document: {found}")


def expect_queue_goes_on(cluster):
    with Member(level3.queue_of(cluster)) as member:
        taken = member.take(1)
        expect(taken == [(1, 2)], f"not the second delivery of the released record: {taken}")


def expect_pending_write(cluster, origin):
    options = ["prefix=page:", "write=behind", "conditional=no"]
    administer(cluster, "origin", "set", "pages", f"url=http://{origin.address}/$suffix", *options)
    wait_until(lambda: origin.pages == {"/home": b"pending"}, "the origin gets the pending write")


def check_directories(directory):
    place, expected = unpack(directory, "cluster", level3.DATA)
    recorded = expected["level 3"]
    with Origin() as origin, level3.linked_clusters(place) as (cluster, far):
        cluster.cluster_id = expected["cluster-id"]
        cluster.flags += ["--origin-http", origin.address]
        level3.start_on_day(5, far, cluster)
        cluster.wait_serving()
        level = cluster.ask("/v1/version")["version"]
        expect(level == 3, f"the directories opened at level {level}")
        expect_whole(cluster, expected, "as opened")
        found = is_known(shape(cluster.node(1)), expected["shape"])
        expect_equal(found, expected["shape"], "the cluster map")
        expect_links_follow(cluster, far, b"at level 3")
        finish(cluster, recorded, "before")
        recorded["state"] = level3.state(cluster, cluster.node(1))

        level = raise_level(cluster)
        check_level2.write_everywhere(cluster)
        expect_whole(cluster, expected, f"at level {level}")
        finish(cluster, recorded, "after")
        check_level2.increment_old_counters(cluster, expected["reads"])
        expect_links_follow(cluster, far, b"after the raise")
        expect_consumers_go_on(cluster)
        expect_queue_goes_on(cluster)
        expect_pending_write(cluster, origin)
        cluster.etcd("lease/revoke", ID=7)
        left = cluster.etcd("kv/range", key=b64("/leased"))
        expect("kvs" not in left, f"a key outlives its lease: {left}")


def check_backup(directory):
    """Into a new cluster, which works at the newest level."""
    place, expected = unpack(directory, "cluster", level3.DATA)
    recorded = expected["level 3"] | expected["level 3"]["backup"]
    with Origin() as origin, level3.cluster_at(tempfile.mkdtemp(dir=directory), 3) as cluster:
        cluster.flags += ["--origin-http", origin.address]
        level3.start_on_day(5, cluster)
        check_level2.restore(cluster, place, expected, encrypted=True)
        cluster.wait_serving()
        expect_state(cluster, recorded, "after the restore")
        check_level2.expect_user(cluster.node(2), expected["backup"])
        for name in OPEN:
            finish(cluster, recorded, name)
        for consumer, keyspace in ("spend", "reports"), ("audit", "shop"):
            administer(cluster, "consumer", "adopt", consumer, f"into={keyspace}")
        expect_consumers_go_on(cluster)
        expect_queue_goes_on(cluster)
        expect_pending_write(cluster, origin)


CASES = [
    ("an encrypted 8547c5c2 cluster is whole, and its open work is finished", check_directories),
    ("an encrypted 8547c5c2 backup is restored, and its open work is finished", check_backup),
]
