"""Backups of buckets, and backups to S3."""
import json
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from failures import flip_bit

from lib.cluster import run_limited
from lib.interceptor import Interceptor
from lib.patience import administer, patient
from lib.report import WATCHDOG, expect
from lib.s3 import KIB, MIB, Minio, S3Cluster, data, fill, md5, names, same, upload_parts, verify

CORS = [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]


def command(cluster, *words, store=None, fails=None):
    """The output of a command that has the credentials of `store`."""
    node = next(n for n in cluster.nodes if n.serving())
    done = run_limited([cluster.binary, *map(str, words), "--node",
                        f"{node.host}:{node.admin_port}"],
                       5 * WATCHDOG, env=store and store.client_env())
    said = done.stdout + done.stderr
    expect(done.returncode and fails in said if fails else not done.returncode, f"{words}: {said}")
    return done.stdout


def populate(cluster):
    """The arguments that complete an upload which is left open."""
    s3 = cluster.s3()
    for box in (cluster.bucket("copies", "public=yes"), cluster.bucket("coded", "code=2+1")):
        fill(s3, box, [MIB] * 3)
        fill(s3, box, [0, 100, 100 * KIB, 20 * MIB])
    s3.put_object(Bucket="copies", Key="tagged", Metadata={"a": "1"}, Tagging="t=1")
    s3.put_object(Bucket="copies", Key="o0001", Body=data(MIB), WriteOffsetBytes=100)
    s3.put_bucket_cors(Bucket="copies", CORSConfiguration={"CORSRules": CORS})
    s3.complete_multipart_upload(**upload_parts(s3, "coded", "parts", [data(5 * MIB), b"end"]))
    with patient(cluster.node(1)) as c:
        c.must("SET", "key", "value")
    return upload_parts(s3, "coded", "open", [data(MIB)])


def contents(cluster):
    s3, found = cluster.s3(), {}
    for box in ("copies", "coded"):
        settings = cluster.ask(f"/v1/keyspaces/{box}")["keyspace"]
        found[box] = settings["code"], settings["public"]
        for key in names(s3, box):
            got = s3.get_object(Bucket=box, Key=key, ChecksumMode="ENABLED")
            del got["ResponseMetadata"]
            found[box, key] = got | {"Body": md5(got["Body"].read())}
    with patient(cluster.node(1)) as c:
        return found | {"key": c.must("GET", "key"),
                        "cors": s3.get_bucket_cors(Bucket="copies")["CORSRules"]}


def expect_restored(directory, wanted, upload, *words, store=None):
    with S3Cluster(os.path.join(directory, "target")) as cluster:
        cluster.start()
        command(cluster, "restore", *words, store=store)
        cluster.wait_for_map()
        same(contents(cluster), wanted)
        cluster.s3().complete_multipart_upload(**upload)
        verify(cluster.s3(), "coded", {"open": data(MIB)})
        same(json.loads(cluster.quorate("bucket", "check", "--json"))["problems"], [])
        command(cluster, "restore", *words, store=store, fails="holds keys already")


def incremental(directory):
    key, first, second = (Path(directory, name) for name in ("master.key", "first", "second"))
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    secrets = ["--master-key-file", key, "--keys", Path(directory, "backup.keys")]
    with S3Cluster(directory) as cluster:
        cluster.start()
        upload = populate(cluster)
        command(cluster, "backup", first, *secrets)
        fill(cluster.s3(), "copies", [MIB], "new")
        wanted = contents(cluster)
        cluster.node(3).kill9()
        command(cluster, "backup", second, "--base", first, *secrets)
        same([path.stat().st_size // MIB for path in second.glob("blob-*")
              if path.stat().st_nlink == 1], [1], "the sizes of the copied blobs")
    expect_restored(directory, wanted, upload, second, *secrets)
    flip_bit(next(second.glob("blob-*")), 1000)
    done = run_limited([cluster.binary, "backup", "verify", second, *secrets])
    expect(done.returncode and "is damaged" in done.stderr, done.stdout + done.stderr)


def beside_deletes(directory):
    with S3Cluster(directory) as cluster, ThreadPoolExecutor(1) as pool:
        cluster.start()
        s3, box = cluster.s3(), cluster.bucket("box")
        bodies = fill(s3, box, [MIB] * 3)
        administer(cluster, "settings", "garbage-delay=10")
        backup = pool.submit(command, cluster, "backup", f"{directory}/backup")
        while not backup.done():
            fill(s3, box, [MIB] * 3)
        backup.result()
        administer(cluster, "ks", "drop", box)
        command(cluster, "restore", f"{directory}/backup", box)
        verify(cluster.s3(), box, bodies)


def to_minio(directory):
    with S3Cluster(directory) as cluster, Minio(os.path.join(directory, "minio")) as minio:
        cluster.start()
        minio.start()
        minio.s3().create_bucket(Bucket="backups", ObjectLockEnabledForBucket=True)
        minio.s3().put_object_lock_configuration(Bucket="backups", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        upload, path = populate(cluster), "s3://backups/a b"
        wanted = contents(cluster)
        command(cluster, "backup", f"{path}/1", store=minio)
        command(cluster, "backup", f"{path}/1/", store=minio, fails="exists")
        command(cluster, "backup", "s3://missing/1", store=minio, fails="NoSuchBucket")
        command(cluster, "backup", "s3://copies/1", store=cluster, fails="this very cluster")
        second = json.loads(command(cluster, "backup", f"{path}/2", "--base", f"{path}/1", "--json",
                                    "--endpoint", minio.url(), store=minio))
        expect(second["bytes-from-base"] > 0.99 * second["bytes"], str(second))
        cluster.kill_all()
        expect_restored(directory, wanted, upload, f"{path}/2", store=minio)


def same_prefix(directory):
    with S3Cluster(directory, 1) as cluster, S3Cluster(f"{directory}/store") as store:
        cluster.start()
        store.start()
        words = [cluster.binary, "backup", f"s3://{store.bucket('backups')}/1", "--node",
                 f"127.0.0.1:{cluster.node(1).admin_port}"]
        with ThreadPoolExecutor(8) as pool:
            runs = list(pool.map(lambda _: run_limited(words, WATCHDOG, env=store.client_env()),
                                 range(8)))
        same(sorted("exists" in run.stderr for run in runs), [False] + [True] * 7)
        same(sum(not run.returncode for run in runs), 1)


def to_quorate(directory):
    with S3Cluster(directory, 1) as cluster, S3Cluster(f"{directory}/store", tls=True) as store:
        cluster.start()
        store.start()
        bodies = fill(cluster.s3(), cluster.bucket("box", "replicas=1"), [100, 20 * MIB])
        path = f"s3://{store.bucket('backups')}/monday"
        store.node(3).kill9()
        command(cluster, "backup", path, store=store)
        administer(cluster, "ks", "drop", "box")
        command(cluster, "restore", path, "box", store=store)
        verify(cluster.s3(), "box", bodies)


def damaged_base(directory):
    with S3Cluster(directory, 1) as cluster, S3Cluster(f"{directory}/store", 1) as store:
        cluster.start()
        store.start()
        fill(cluster.s3(), cluster.bucket("box", "replicas=1"), [2000, MIB])
        s3, path = store.s3(), f"s3://{store.bucket('backups', 'replicas=1')}"
        command(cluster, "backup", f"{path}/1", store=store)
        for key in names(s3, "backups"):
            if key.startswith(("1/blob-", "1/group-")):
                body = bytearray(s3.get_object(Bucket="backups", Key=key)["Body"].read())
                body[len(body) // 2] ^= 1
                s3.put_object(Bucket="backups", Key=key, Body=body)
        command(cluster, "backup", f"{path}/2", "--base", f"{path}/1", store=store)
        command(cluster, "backup", "verify", f"{path}/2", store=store)


def unconfirmed_writes(directory):
    """The first attempt of each write gets the answer of an operation that S3 has aborted."""
    dropped = set()

    def drop_once(request):
        if request.command not in ("PUT", "POST") or request.path.endswith("?uploads") or \
                request.path in dropped:
            return None
        dropped.add(request.path)
        return 200, b'<?xml version="1.0" encoding="UTF-8"?>\n  '

    with S3Cluster(directory, 1) as cluster, S3Cluster(f"{directory}/store", 1) as store:
        cluster.start()
        store.start()
        bodies = fill(cluster.s3(), cluster.bucket("box", "replicas=1"), [100, 18 * MIB])
        path = f"s3://{store.bucket('backups', 'replicas=1')}"
        with Interceptor(store.s3_port(), drop_once) as faulty:
            endpoint = ["--endpoint", f"http://{faulty.address}"]
            command(cluster, "backup", f"{path}/1", *endpoint, store=store)
            second = json.loads(command(cluster, "backup", f"{path}/2", "--base", f"{path}/1",
                                        "--json", *endpoint, store=store))
        expect(second["bytes-from-base"], "the second backup has copied nothing")
        expect(any("?uploadId=" in target for target in dropped), "no upload was completed")
        administer(cluster, "ks", "drop", "box")
        command(cluster, "restore", f"{path}/2", "box", store=store)
        verify(cluster.s3(), "box", bodies)


CASES = [
    ("an encrypted, incremental backup restores objects, parts and open uploads", incremental),
    ("a backup is whole while its objects are replaced", beside_deletes),
    ("a backup to MinIO with Object Lock restores with equal digests", to_minio),
    ("of eight backups to one prefix at once, one is made", same_prefix),
    ("a backup to another cluster works over TLS", to_quorate),
    ("a backup copies no damaged file of a base in S3", damaged_base),
    ("a backup repeats each write that S3 answers with 200 and no result", unconfirmed_writes),
]
