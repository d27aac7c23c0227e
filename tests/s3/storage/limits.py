"""Memory, other disks, encryption and growth."""
import contextlib
import hashlib
import os
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.patience import administer, patient
from lib.report import aim, expect, wait_until
from lib.s3 import KIB, MIB, S3Cluster, data, fill, refused, same, verify

HUGE_MIB = 4769 if os.environ.get("LONG") else 600  # 5 GB


def redis_p99(node, has_ended):
    times = []
    with patient(node) as c:
        while len(times) < 1000 or not has_ended():
            began = time.perf_counter()
            c.call("GET", "k")
            times.append(time.perf_counter() - began)
            time.sleep(0.001)  # the pace of the load
    return sorted(times)[len(times) * 99 // 100]


def transfer(cluster):
    piece, sent, got = data(MIB), hashlib.md5(), hashlib.md5()

    def pieces():
        for number in range(HUGE_MIB):
            sent.update(block := number.to_bytes(4) + piece[4:])
            yield block

    reply = cluster.raw("PUT", "/box/huge", pieces(), {"Content-Length": str(HUGE_MIB * MIB)})
    same((reply.status, reply.headers["ETag"]), (200, f'"{sent.hexdigest()}"'), reply.body)
    with contextlib.closing(cluster.s3_connection()) as c:
        c.request("GET", "/box/huge", headers=cluster.sign("GET", "/box/huge"))
        stream = c.getresponse()
        while block := stream.read(MIB):
            got.update(block)
    same(got.digest(), sent.digest())


def huge_object(directory):
    with S3Cluster(directory) as cluster, ThreadPoolExecutor(1) as pool:
        cluster.start()
        fill(cluster.s3(), cluster.bucket("box", "code=2+1"), [MIB])
        before = [node.memory_kb() for node in cluster.nodes]
        idle, ended = redis_p99(cluster.node(1), lambda: True), threading.Event()
        busy = pool.submit(redis_p99, cluster.node(1), ended.is_set)
        try:
            transfer(cluster)
        finally:
            ended.set()
        added = max(n.memory_kb("VmHWM") - kb for n, kb in zip(cluster.nodes, before, strict=True))
        print(f"    {HUGE_MIB} MiB add {added // 1000} MB; p99 of Redis GET {idle * 1000:.2f} ms "
              f"before, {busy.result() * 1000:.2f} ms beside them")
        aim(busy.result() / idle, 3, "p99 of Redis GET beside a large S3 transfer", "times")
        expect(added < 250_000, f"a node has grown by {added} KiB")
    shutil.rmtree(directory)


def crowd(directory):
    with S3Cluster(directory, 1, ["--memory", "128MB"]) as cluster, ThreadPoolExecutor(48) as pool:
        cluster.start()
        s3, box = cluster.s3(max_pool_connections=48), cluster.bucket("box", "replicas=1")
        fill(s3, box, [MIB])
        before = cluster.node(1).memory_kb()
        list(pool.map(lambda n: verify(s3, box, fill(s3, box, [4 * MIB], f"{n}-")), range(48)))
        added = cluster.node(1).memory_kb("VmHWM") - before
        expect(added < 128 * KIB, f"the node has grown by {added} KiB")


def many_deletes(directory):
    keys = "".join(f"<Object><Key>{number}</Key></Object>" for number in range(32))
    body = f"<Delete>{keys}</Delete>".encode()
    with S3Cluster(directory) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        box, node = cluster.bucket("box"), cluster.node(1)
        fill(cluster.s3(node), box, [1])
        connections = [stack.enter_context(contextlib.closing(cluster.s3_connection(node)))
                       for _ in range(300)]
        for c in connections:
            c.request("POST", f"/{box}?delete", body, cluster.sign("POST", f"/{box}?delete"))
        same({c.getresponse().status for c in connections}, {200})


def encrypted(directory):
    key, canary = Path(directory, "master.key"), b"a canary in plain text"
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    with S3Cluster(directory, 1, ["--master-key-file", str(key)]) as cluster:
        cluster.start()
        box = cluster.bucket("box", "replicas=1")
        bodies = {f"{canary.decode()} {count}": canary * count for count in (1, 50_000)}
        for name, body in bodies.items():
            cluster.s3().put_object(Bucket=box, Key=name, Body=body, ServerSideEncryption="AES256")
        administer(cluster, "encryption", "rotate")
        cluster.node(1).kill9()
        for path in Path(cluster.node(1).dir).rglob("*"):
            expect(not path.is_file() or canary not in path.read_bytes(), f"{path} has the canary")
        cluster.start()
        verify(cluster.s3(), box, bodies)


@contextlib.contextmanager
def unmounted(disk):
    away = disk.rename(f"{disk}.unmounted")
    disk.mkdir()
    yield
    same(list(disk.iterdir()), [], "what was written to the mount point")
    away.rename(disk)


def other_disk(directory):
    disk = Path(directory, "disk")
    disk.mkdir()
    with S3Cluster(directory, 1, ["--chunk-dir", str(disk)]) as cluster:
        cluster.start()
        node, box = cluster.node(1), cluster.bucket("box", "replicas=1")
        with unmounted(disk), refused("ServiceUnavailable", "SlowDown"):
            fill(cluster.s3(attempts=1), box, [MIB])
        bodies = fill(cluster.s3(), box, [MIB])
        same(cluster.fragments(), [])
        node.kill9()
        with unmounted(disk):
            expect(node.start().wait_dead() and "--chunk-dir" in node.log_since_start(), node.log())
        cluster.start()
        verify(cluster.s3(), box, bodies)


def absent_at_last_drop(directory):
    with S3Cluster(directory, 4) as cluster:
        cluster.start()
        fill(cluster.s3(), cluster.bucket("box", "code=2+1"), [100 * KIB] * 20)
        absent = cluster.node(3)
        expect(cluster.fragments(absent), "the node has no fragment")
        absent.kill9()
        administer(cluster, "ks", "drop", "box")
        administer(cluster, "node", "drain", "4")  # which drops the unused pool
        absent.start()
        wait_until(lambda: not cluster.fragments(absent), "the node deletes its fragments")


def stalled_strangers(directory):
    with S3Cluster(directory, 1, ["--memory", "128MB"]) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        box = cluster.bucket("box", "replicas=1", "public=yes")
        bodies = fill(cluster.s3(), box, [32 * MIB])
        cluster.key = cluster.add_user("admin", ">password", "role=admin")
        responses = []  # nobody reads their bodies
        while len(responses) < 200 and (not responses or responses[-1].status == 200):
            c = stack.enter_context(contextlib.closing(cluster.s3_connection()))
            c.request("GET", f"/{box}/o0000")
            responses.append(c.getresponse())
        same({response.status for response in responses}, {200, 503})
        verify(cluster.s3(attempts=1), box, bodies)


def grown(directory):
    with S3Cluster(directory, 1, settings=["chunk-groups=5"]) as cluster:
        cluster.start()
        cluster.s3().create_bucket(Bucket="box")
        bodies = fill(cluster.s3(), "box", [100 * KIB] * 10)
        same(len(cluster.ask("/v1/groups?keyspace=pool:1%2B2")["groups"]), 5)
        for _ in range(2):
            cluster.add_node().start()
        cluster.wait_ready()
        cluster.wait_repaired(3 * len(bodies))
        verify(cluster.s3(cluster.node(3)), "box", bodies)


CASES = [
    (f"a PUT and a GET of {HUGE_MIB} MiB add less than 256 MB of memory", huge_object),
    ("48 transfers at once stay within --memory", crowd),
    ("more DeleteObjects at once than there are workers all end", many_deletes),
    ("with a master key, no file has a name or a byte of an object", encrypted),
    ("a --chunk-dir that is not mounted stops the start, and gets no fragment", other_disk),
    ("a node that was down while the last pool was dropped frees its disk", absent_at_last_drop),
    ("unsigned readers that stall leave memory for users", stalled_strangers),
    ("a cluster that grows from one node to three makes three copies", grown),
]
