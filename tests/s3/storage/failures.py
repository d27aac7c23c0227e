"""Nodes that are down, lost or drained, and files that are damaged."""
import contextlib
import itertools
import json
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.cluster import run_limited
from lib.patience import administer
from lib.report import expect, wait_until
from lib.s3 import KIB, MIB, S3Cluster, data, fill, read, refused, same, upload_parts, verify

SIZES = [100, 65 * KIB, 256 * KIB, 256 * KIB + 1, MIB + 17, 9 * MIB]
CHUNKS = 5
HANDED_OVER = "a former member has handed over a missing fragment"
KEPT = "a former member keeps a damaged fragment"


def flip_bit(path, offset):
    content = bytearray(path.read_bytes())
    content[offset] ^= 4
    path.write_bytes(content)


def check(cluster):
    """The states that `quorate bucket check` reports, by object."""
    node = next(n for n in cluster.nodes if n.serving())
    done = run_limited([cluster.binary, "bucket", "check", "--json", "--node",
                        f"{node.host}:{node.admin_port}"])
    states = {row["object"]: row["state"] for row in json.loads(done.stdout)["problems"]}
    same(done.returncode, int(bool(set(states.values()) - {"degraded"})), "the exit status")
    return states


def wait_for_status(cluster, text):
    wait_until(lambda: text in cluster.quorate("status"), f"status says: {text}", 0.2)
    wait_until(lambda: text in str(cluster.ask("/v1/survey")), f"the page says: {text}", 0.2)


def any_two_down(directory):
    with S3Cluster(directory, 6) as cluster:
        cluster.start()
        box = cluster.bucket("coded", "code=4+2")
        bodies = fill(cluster.s3(), box, SIZES)
        cluster.wait_repaired(6 * CHUNKS)
        stored = sum(path.stat().st_size for path in cluster.fragments())
        expect(stored <= 1.55 * sum(SIZES), f"{stored} bytes hold {sum(SIZES)}")
        wait_for_status(cluster, "survives the loss of 2 more")
        for down in itertools.combinations(cluster.nodes, 2):
            for node in down:
                node.kill9()
            verify(cluster.s3(), box, bodies)
            if down == tuple(cluster.nodes[-2:]):
                with refused("ServiceUnavailable"):
                    cluster.s3(attempts=1).put_object(Bucket=box, Key="k", Body=data(MIB))
            for node in down:
                node.start()
            cluster.wait_ready()


def flipped_bits(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        s3, box = cluster.s3(), cluster.bucket("coded", "code=2+1")
        bodies = fill(s3, box, [3 * MIB])
        cluster.wait_repaired(3)
        good = {path: path.read_bytes() for path in cluster.fragments()}

        def wait_intact():
            wait_until(lambda: all(p.read_bytes() == good[p] for p in good), "the file is repaired")

        for path in good:
            flip_bit(path, MIB)
            verify(s3, box, bodies)
            check(cluster)  # a read does not touch parity
            wait_intact()
        flip_bit(path, -3)
        administer(cluster, "settings", "scrub-interval=1")
        wait_intact()
        expect(cluster.total("chunk_damaged_fragments_total") >= 4, "the damage is not counted")
        same(check(cluster), {})


def last_footers(directory):
    with S3Cluster(directory, 1, settings=["chunk-groups=4", "garbage-delay=1"]) as cluster:
        cluster.start()
        s3, box = cluster.s3(), cluster.bucket("box", "replicas=1")
        fill(s3, box, [MIB], "deleted")
        orphan, = cluster.fragments()
        content = orphan.read_bytes()
        s3.delete_object(Bucket=box, Key="deleted0000")
        wait_until(lambda: not cluster.fragments(), "the fragment is collected")
        bodies = fill(s3, box, [MIB], "z")
        cluster.split(box, "m")  # the search must go on to the second partition
        cluster.node(1).kill9()
        needed, = cluster.fragments()
        orphan.write_bytes(content)
        for path in (orphan, needed):
            flip_bit(path, -3)
        cluster.start()
        administer(cluster, "settings", "scrub-interval=1")
        wait_until(lambda: not orphan.exists(), "the orphan is deleted")
        found = cluster.total("chunk_damaged_fragments_total")
        wait_until(lambda: cluster.total("chunk_damaged_fragments_total") >= found + 2,
                   "a whole pass has judged the other fragment")
        verify(s3, box, bodies)


def beyond_repair(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        s3, box = cluster.s3(attempts=1), cluster.bucket("coded", "code=2+1")
        fill(cluster.s3(), box, [MIB], "gone")
        for path in cluster.fragments():
            path.unlink()
        fill(cluster.s3(), box, [MIB], "damaged")
        for path in cluster.fragments()[:2]:
            flip_bit(path, 100)
        for key in ("gone0000", "damaged0000"):
            with refused("InternalError", "ServiceUnavailable"):
                read(s3, box, key)
        same(check(cluster), {"gone0000": "lost", "damaged0000": "lost"})
        wait_for_status(cluster, "some objects cannot be read")
        same(len(cluster.fragments()), 3)
        why = run_limited([cluster.binary, "why-unavailable", box, "--node",
                           f"{cluster.node(1).host}:{cluster.node(1).admin_port}"])
        expect("too few fragments" in why.stdout, "no reason is given")
        expect("model bucket" in cluster.quorate("explain", box), "the bucket is not explained")


def drain(cluster, node):
    cluster.drain(node.id)
    wait_until(lambda: "drained" in cluster.quorate("node", "list"), "the drain ends", 0.5,
               watchdog=600)


def break_disk(node):
    """Every file call under the chunk directory fails from now on."""
    root = Path(node.dir, "chunks")
    if root.exists():
        root.rename(f"{root}.failed")
    root.touch()


def failed_disks(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        box = cluster.bucket("coded", "code=2+1")
        bodies = fill(cluster.s3(), box, SIZES)
        cluster.wait_repaired(3 * CHUNKS)
        useless = cluster.add_node().start()
        cluster.wait_ready()
        for node in (cluster.node(3), useless):
            break_disk(node)
        spare = cluster.add_node().start()
        drain(cluster, cluster.node(3))
        expect(cluster.fragments(spare), "the only usable node has got nothing")
        verify(cluster.s3(), box, bodies)


def damaged_and_drained(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        box = cluster.bucket("coded", "code=2+1")
        body = fill(cluster.s3(), box, [9 * MIB])["o0000"]
        cluster.wait_repaired(3)
        for path in cluster.fragments():
            flip_bit(path, 100)
        flip_bit(cluster.fragments(cluster.node(1))[0], -MIB // 4)
        cluster.add_node().start()
        drain(cluster, cluster.node(3))
        wait_until(lambda: not cluster.fragments(cluster.node(3)), "the node has no fragment")
        same(read(cluster.s3(), box, "o0000", Range=f"bytes={8 * MIB}-"), body[8 * MIB:])


def footerless_and_drained(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        box = cluster.bucket("copies")
        bodies = fill(cluster.s3(), box, [3 * MIB])
        cluster.wait_repaired(3)
        for path in cluster.fragments():
            flip_bit(path, -3)
        for node in (cluster.node(1), cluster.node(2)):
            flip_bit(cluster.fragments(node)[0], 100)
        verify(cluster.s3(), box, bodies)
        cluster.add_node().start()
        drain(cluster, cluster.node(3))
        wait_until(lambda: not cluster.fragments(cluster.node(3)), "the node has no fragment")
        verify(cluster.s3(attempts=2), box, bodies)


def drain_last_copies(cluster, destroy, moves_wait=False, without_footer=()):
    """Drains node 3, whose failed disk has the last copies, and then brings that disk back."""
    node = cluster.node(3)
    waiting = {path.parent for path in cluster.fragments(node) if moves_wait}
    others = set(cluster.fragments()) - set(cluster.fragments(node))
    break_disk(node)
    for path in others:
        destroy(path)
    for path in without_footer:
        flip_bit(Path(node.dir, "chunks.failed", path.parent.name, path.name), -1)
    cluster.add_node().start()
    cluster.drain(node.id)
    wait_until(lambda: cluster.replicas_on(node) <= len(waiting), "all other groups have moved",
               0.2)
    Path(node.dir, "chunks").unlink()
    Path(node.dir, "chunks.failed").rename(Path(node.dir, "chunks"))


@contextlib.contextmanager
def three_objects(directory):
    """The last object's file has exactly 256 KiB, so a copy of that file ends with an empty
    piece."""
    with S3Cluster(directory, settings=["chunk-groups=16", "moves-per-node=4"]) as cluster:
        cluster.start()
        box, node = cluster.bucket("copies"), cluster.node(3)
        bodies = fill(cluster.s3(), box, [255 * KIB, 3 * MIB], "a")
        cluster.wait_repaired(6)
        overhead = min(path.stat().st_size for path in cluster.fragments(node)) - 255 * KIB
        bodies |= fill(cluster.s3(), box, [256 * KIB - overhead], "b")
        cluster.wait_repaired(9)
        expect(256 * KIB in {path.stat().st_size for path in cluster.fragments(node)},
               "no file has 256 KiB")
        yield cluster, box, bodies


def expect_all_copies_moved(cluster, box, bodies):
    wait_until(lambda: not cluster.fragments(cluster.node(3)), "the node has no fragment", 0.2)
    verify(cluster.s3(attempts=2), box, bodies)
    cluster.wait_repaired(9)


def last_copy_on_failed_disk(directory):
    with three_objects(directory) as (cluster, box, bodies):
        drain_last_copies(cluster, lambda path: path.write_bytes(b""), moves_wait=True)
        expect_all_copies_moved(cluster, box, bodies)
        expect(HANDED_OVER not in cluster.node(3).log(), "a move has ended without the failed disk")


def last_copy_at_former_member(directory):
    with three_objects(directory) as (cluster, box, bodies):
        drain_last_copies(cluster, Path.unlink)
        expect_all_copies_moved(cluster, box, bodies)
        wait_until(lambda: HANDED_OVER in cluster.node(3).log(), "the node logs a warning")


def last_copy_without_footer(directory):
    with three_objects(directory) as (cluster, box, bodies):
        node = cluster.node(3)
        largest = max(cluster.fragments(node), key=lambda path: path.stat().st_size)
        drain_last_copies(cluster, Path.unlink, without_footer=[largest])
        wait_until(lambda: KEPT in node.log(), "the node logs a warning")
        wait_until(lambda: list(cluster.fragments(node)) == [largest], "one fragment stays", 0.2)
        cluster.s3().delete_object(Bucket=box, Key=max(bodies, key=lambda key: len(bodies[key])))
        wait_until(lambda: not cluster.fragments(node), "the node has no fragment", 0.2)


@contextlib.contextmanager
def under_load(cluster, box, at):
    """Yields the acknowledged objects. Each is read back at once."""
    bodies, stop, s3 = {}, threading.Event(), cluster.s3(at)

    def write():
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            written = fill(s3, box, [200 * KIB], f"load{number}-")
            verify(s3, box, written)
            bodies.update(written)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            wait_until(lambda: len(bodies) >= 5 or writer.done(), "the load has begun")
            yield bodies
        finally:
            stop.set()
        writer.result()


def drained(directory):
    with S3Cluster(directory, 6) as cluster:
        cluster.start()
        box, leaving = cluster.bucket("coded", "code=4+2"), cluster.node(6)
        with under_load(cluster, box, cluster.node(1)) as bodies:
            cluster.add_node().start()
            drain(cluster, leaving)
        wait_until(lambda: not cluster.fragments(leaving), "the drained node has no fragment")
        for node in (leaving, cluster.node(1), cluster.node(2)):
            node.kill9()
        verify(cluster.s3(), box, bodies)


def replaced(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        box, lost = cluster.bucket("coded", "code=2+1"), cluster.node(3)
        bodies = fill(cluster.s3(), box, SIZES)
        lost.kill9()
        wait_for_status(cluster, "no spare fragment")
        same(set(check(cluster).values()), {"degraded"})
        lost.wipe()
        cluster.start()
        cluster.wait_repaired(3 * CHUNKS)
        cluster.make_whole()
        wait_until(lambda: not check(cluster), "the new members serve their fragments", 0.5)
        cluster.node(1).kill9()
        verify(cluster.s3(), box, bodies)


def expect_fragments_when_ready(cluster, node, count):
    wait_until(node.is_ready, f"node {node.id} is ready")
    same(len(cluster.fragments(node)), count, f"the fragments of node {node.id}")
    same(node.metric("replicas_resyncing"), 0)


def replaced_in_turn(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        box = cluster.bucket("coded", "code=2+1")
        bodies = fill(cluster.s3(), box, [100 * KIB] * 20)
        for node in cluster.nodes:
            node.kill9()
            node.wipe()
            expect_fragments_when_ready(cluster, node.start(), len(bodies))
            cluster.make_whole()
        verify(cluster.s3(), box, bodies)


def fragments_deleted(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        node = cluster.node(3)
        bodies = fill(cluster.s3(), cluster.bucket("coded", "code=2+1"), [100 * KIB] * 20)
        node.kill9()
        shutil.rmtree(Path(node.dir, "chunks"))
        cluster.node(2).kill9()  # so that the rebuild cannot end
        for _ in range(2):
            node.kill9()
            node.start()
            wait_until(lambda: node.is_ready() or
                       "fragments" in (node.ask("/v1/local") or {}).get("starting", ""),
                       "the node has the cluster map")
            expect(not node.is_ready(), "the node is ready without fragments")
            expect(node.metric("replicas_resyncing"), "no chunk group is counted")
        cluster.node(2).start()
        expect_fragments_when_ready(cluster, node, len(bodies))


def ready_without_remedy(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        fill(cluster.s3(), cluster.bucket("coded", "code=2+1"), [100 * KIB])
        for node in cluster.nodes[1:]:
            node.kill9()
            shutil.rmtree(Path(node.dir, "chunks"))
        cluster.start()
        expect(cluster.total("chunks_lost"), "the nodes were ready before they found the loss")
        node.kill9()
        break_disk(node)
        node.start()
        wait_until(lambda: "failed" in str((node.ask("/v1/local") or {}).get("directories")),
                   "the node finds its failed disk")
        expect(not node.is_ready(), "the node is ready, but its bucket tolerates no failure")
        expect(node.metric("replicas_resyncing"), "a failed disk counts as complete")


def ready_beside_absent_node(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        fill(cluster.s3(), cluster.bucket("coded", "code=2+1"), [100 * KIB])
        for node in cluster.nodes[1:]:
            node.kill9()
        expect_fragments_when_ready(cluster, node.start(), 1)


def garbage(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        s3, box, dropped = cluster.s3(), cluster.bucket("kept"), cluster.bucket("dropped")
        for bucket in (box, box, dropped):
            keys = fill(s3, bucket, [MIB] * 3)
        upload = upload_parts(s3, box, "aborted", [data(MIB)])
        with contextlib.closing(cluster.s3_connection(cluster.node(3))) as c:
            before = len(cluster.fragments())
            c.request("PUT", f"/{box}/interrupted", data(8 * MIB), cluster.sign(
                "PUT", f"/{box}/interrupted", at=cluster.node(3)) | {"Content-Length": 9 * MIB})
            wait_until(lambda: len(cluster.fragments()) > before, "the upload has begun")
            cluster.node(3).kill9()
        administer(cluster, "settings", "garbage-delay=1")
        administer(cluster, "ks", "drop", dropped)
        s3.abort_multipart_upload(Bucket=box, Key="aborted", UploadId=upload["UploadId"])
        for key in keys:
            s3.delete_object(Bucket=box, Key=key)
        wait_until(lambda: not cluster.total("objects_garbage_blobs") and
                   not cluster.fragments(cluster.node(1)), "the garbage is collected", 0.2)
        cluster.start()
        wait_until(lambda: not cluster.fragments(), lambda: f"{cluster.fragments()} are deleted")


def slow_reader(directory):
    with S3Cluster(directory) as cluster:
        cluster.start()
        s3, box = cluster.s3(), cluster.bucket("box")
        old = fill(s3, box, [40 * MIB])["o0000"]
        stream = s3.get_object(Bucket=box, Key="o0000")["Body"]
        first = stream.read(MIB)
        s3.put_object(Bucket=box, Key="o0000", Body=b"new")
        cluster.node(3).kill9()
        expect(first + stream.read() == old, "the download has other bytes")


CASES = [
    ("with code=4+2, any two of six nodes may be down", any_two_down),
    ("a flipped bit is never sent, and is repaired", flipped_bits),
    ("a last fragment with a damaged footer is deleted only if its object is gone", last_footers),
    ("an object beyond repair is named, and its fragments are kept", beyond_repair),
    ("a move keeps the intact stripes of such an object", damaged_and_drained),
    ("a move keeps a fragment whose chunk has no intact footer", footerless_and_drained),
    ("a move waits for a failed disk with the last intact fragment", last_copy_on_failed_disk),
    ("a former member hands over the last fragment of a chunk", last_copy_at_former_member),
    ("a former member keeps the last fragment if its footer is damaged", last_copy_without_footer),
    ("a node whose chunk disk fails can be drained, and gets no fragments", failed_disks),
    ("a drain under load loses nothing", drained),
    ("a node with an empty disk gets its fragments back", replaced),
    ("disks that are replaced in turn, each after /readyz, lose no object", replaced_in_turn),
    ("a node is not ready while deleted fragments are missing, also after a restart",
     fragments_deleted),
    ("a node that cannot get its fragments back becomes ready", ready_without_remedy),
    ("a restarted node with all its fragments is ready while another is down",
     ready_beside_absent_node),
    ("deletes, aborts and broken uploads leave no fragment", garbage),
    ("a download keeps its version when the object is replaced", slow_reader),
]
