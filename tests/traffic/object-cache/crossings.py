"""A cache together with encryption at rest, backups and upgrades."""
import os
from pathlib import Path

from common import Pair, await_hit, get, master_key_flags, start_with_users

from lib.cluster import binary
from lib.patience import administer
from lib.released import LEVEL_2, raise_level, released_binary
from lib.report import expect
from lib.s3 import MIB, S3Cluster, fill, names, read, same, verify

CANARY = "a canary in plain text"
LONG = "stale=1h"


def files_with(text, directory):
    return [path.name for path in Path(directory).rglob("*")
            if path.is_file() and text.encode() in path.read_bytes()]


def put_canaries(s3, bucket, prefix, **more):
    """An inline object and one in chunks."""
    bodies = {f"{prefix} {count}": CANARY.encode() * count for count in (1, 50_000)}
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body, Metadata={"note": CANARY}, **more)
    return bodies


def encrypted_edge(shared):
    origin, bucket = shared.source.s3(), shared.source.bucket("sealed")
    bodies = put_canaries(origin, bucket, CANARY)
    bodies |= put_canaries(origin, bucket, "sse", ServerSideEncryption="AES256")
    with shared.with_one_node("sealed", *master_key_flags(shared.edge.dir, "sealed")) as pair:
        edge, s3, cache = pair.edge, pair.edge.s3(), pair.link(bucket, LONG)
        put_canaries(s3, cache, "written through")
        for key, body in bodies.items():
            await_hit(s3, cache, key, body)
        administer(edge, "encryption", "rotate")
        for stop in (edge.kill_all, edge.stop_all):  # the second leaves a checkpoint
            stop()
            same(files_with(CANARY, edge.node(1).dir), [], "the list of files with plain text")
            edge.start()
        before = pair.fetches()
        for key, body in bodies.items():
            await_hit(s3, cache, key, body)
        same(pair.fetches(), before, "the number of fetches after the restarts")


def plain_edge(shared):
    bucket = shared.source.bucket("unsealed")
    with shared.with_one_node("unsealed") as pair:
        edge, s3, cache = pair.edge, pair.edge.s3(), pair.link(bucket, LONG)
        for key, body in put_canaries(s3, cache, "sse", ServerSideEncryption="AES256").items():
            for _ in range(2):
                expect(get(s3, cache, key) == (body, "pass"), f"{key} is cached")
            same(s3.head_object(Bucket=cache, Key=key)["ServerSideEncryption"], "AES256")
        s3.put_object(Bucket=cache, Key="plain", Body=b"an object without encryption")
        await_hit(s3, cache, "plain", b"an object without encryption")
        edge.kill_all()
        expect(files_with("an object without encryption", edge.node(1).dir), "the search is blind")
        same(files_with(CANARY, edge.node(1).dir), [], "the list of files with plain text")


def backup_of_a_cache(shared):
    origin, bucket = shared.source.s3(), shared.source.bucket("saved")
    bodies = put_canaries(origin, bucket, "copy")
    folder = os.path.join(shared.edge.dir, "backup-of-a-cache")
    rules = [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]
    with shared.with_one_node("saved") as pair:
        s3, cache = pair.edge.s3(), pair.link(bucket, LONG)
        s3.put_bucket_cors(Bucket=cache, CORSConfiguration={"CORSRules": rules})
        for key, body in bodies.items():
            await_hit(s3, cache, key, body)
        pair.edge.quorate("backup", folder)
    same(files_with(CANARY, folder), [], "the list of files with a copy")
    for key in bodies:
        origin.put_object(Bucket=bucket, Key=key, Body=b"new")
    with shared.with_one_node("restored") as pair:
        s3 = pair.edge.s3()
        pair.edge.quorate("restore", folder, cache)
        same((names(s3, cache), pair.status(cache)), ([], {}))
        same(s3.get_bucket_cors(Bucket=cache)["CORSRules"], rules)
        verify(s3, pair.link(bucket, LONG), dict.fromkeys(bodies, b"new"))


def restore_into_a_cache(shared):
    """The cache has no entry yet, so the bucket looks empty."""
    bucket, folder = shared.source.bucket("target"), os.path.join(shared.edge.dir, "objects")
    with shared.with_one_node("target") as pair:
        edge, s3 = pair.edge, pair.edge.s3()
        bodies = fill(s3, edge.bucket(bucket, "replicas=1"), [10, MIB])
        edge.quorate("backup", folder)
        administer(edge, "ks", "drop", bucket, "--yes")
        edge.quorate("link", "create", edge.bucket(bucket, "replicas=1"), "mode=cache",
                     f"from={pair.url(bucket)}", "credentials=link")
        pair.refuses("link drop", "restore", folder, bucket)
        edge.quorate("link", "drop", bucket)
        edge.quorate("restore", folder, bucket)
        verify(s3, bucket, bodies)


def upgrade(shared):
    bucket = shared.source.bucket("upgraded")
    bodies = fill(shared.source.s3(), bucket, [10, MIB])
    with S3Cluster(os.path.join(shared.edge.dir, "upgraded"), tls=True, settings=()) as edge:
        s3_flags = {node: node.flags for node in edge.nodes}
        edge.binary = released_binary(LEVEL_2)
        for node in edge.nodes:
            node.flags = []
        start_with_users(edge)
        pair = Pair(shared.source, edge)
        edge.binary = binary()
        for node in edge.nodes:  # the commands go to the first node
            node.terminate()
            node.flags = s3_flags[node]
            edge.start()
            pair.refuses("level 3", "link", "create", "early", "into=default", "mode=cache",
                         f"from={pair.url(bucket)}", "credentials=link")
        pair.refuses("level 3", "ks", "create", "early", "model=bucket")
        raise_level(edge)
        administer(edge, "settings", "chunk-groups=8")
        edge.key = edge.add_user("admin")
        cache = pair.link(bucket, LONG)
        for node in edge.nodes:
            for key, body in bodies.items():
                await_hit(edge.s3(node), cache, key, body)
        edge.s3().put_object(Bucket=cache, Key="written", Body=b"through")
        same(read(shared.source.s3(), bucket, "written"), b"through")


CASES = [
    ("an edge with a master key has no plain byte of a copy on its disk", encrypted_edge),
    ("an edge without a master key passes encrypted objects on, and stores none", plain_edge),
    ("a backup has the rules of a cache and no copy, and the restored bucket is linked again",
     backup_of_a_cache),
    ("a restore into a cache is refused", restore_into_a_cache),
    ("during an upgrade the cache is refused by its level, and then works", upgrade),
]
