"""One stream of random requests gets the same replies from MinIO, from a bucket of copies and from
an erasure-coded bucket that is split on the way. SEED selects the stream.

No key is a prefix of another up to a slash, because MinIO stores keys as directories."""
import os
import random
from collections import Counter

from lib.report import Failed, expect
from lib.s3 import KIB, MIB, Minio, data, md5, module, same, upload_parts

ROUNDS = 6000 if os.environ.get("LONG") else 600
KEYS = [folder + name for folder in ("", "a/", "a/b/", "a-b/", "é +/")
        for name in ("1", "2.txt", "x y", "ü&<")]
PREFIXES = ["", "a", "a/", "a/b", "a/b/", "é", "x", "nothing"]
SIZES = [0, 1, 100, 4 * KIB, 64 * KIB, 64 * KIB + 1, 300 * KIB, MIB, 2 * MIB + 7]
FIELDS = ["ETag", "ContentLength", "ContentRange", "ContentType", "Metadata", "CacheControl"]


def description(reply):
    return {name: reply.get(name) for name in FIELDS}


def etag_of(s3, box, key, is_wrong):
    """Fails if there is no such object: unlike AWS, MinIO ignores If-Match on a PUT then."""
    etag = s3.head_object(Bucket=box, Key=key)["ETag"]
    return f'"{md5(b"wrong")}"' if is_wrong else etag


def attributes(rng):
    return {"Metadata": {f"m{rng.randrange(3)}": f"v {rng.randrange(9)}"},
            "ContentType": rng.choice(["text/plain", "image/png"])} | rng.choice(
                [{}, {"CacheControl": "max-age=5"}, {"Tagging": "t=1"}])


def put(s3, box, key, rng):
    condition = rng.choice([{}, {}, {}, {"IfNoneMatch": "*"}, None])
    if condition is None:
        condition = {"IfMatch": etag_of(s3, box, key, rng.random() < 0.5)}
    return s3.put_object(Bucket=box, Key=key, Body=data(rng.choice(SIZES), rng.random()),
                         **attributes(rng), **condition)["ETag"]


def upload(s3, box, key, rng):
    bodies = [data(rng.choice([5 * MIB, 5 * MIB, KIB])), data(rng.choice(SIZES[1:]))]
    arguments = upload_parts(s3, box, key, bodies[rng.randrange(2):], **attributes(rng))
    return s3.complete_multipart_upload(**arguments)["ETag"]


def get(s3, box, key, rng):
    first, length = rng.choice(SIZES), rng.choice(SIZES[1:])
    more = rng.choice([{}, {"Range": f"bytes={first}-"}, {"Range": f"bytes=-{length}"},
                       {"Range": f"bytes={first}-{first + length}"}])
    if not s3.head_object(Bucket=box, Key=key)["ContentLength"]:
        more = {}  # RFC 9110 leaves the reply to a range of nothing open
    reply = s3.get_object(Bucket=box, Key=key, **more)
    return description(reply), md5(reply["Body"].read())


def get_if(s3, box, key, rng):
    condition = {rng.choice(["IfMatch", "IfNoneMatch"]): etag_of(s3, box, key, rng.random() < 0.5)}
    return description(s3.head_object(Bucket=box, Key=key, **condition))


def copy(s3, box, key, rng):
    more = rng.choice([{}, {"MetadataDirective": "REPLACE", "Metadata": {"copied": "yes"},
                            "ContentType": "text/html"}])
    source = {"Bucket": box, "Key": rng.choice(KEYS)}
    if "-" in s3.head_object(**source)["ETag"]:
        return None  # the ETag of a multipart object's copy is the server's choice
    return s3.copy_object(Bucket=box, Key=key, CopySource=source,
                          **more)["CopyObjectResult"]["ETag"]


def tag(s3, box, key, rng):
    if rng.random() < 0.5:
        tags = [{"Key": name, "Value": "a b"} for name in rng.sample("pqr", 2)]
        s3.put_object_tagging(Bucket=box, Key=key, Tagging={"TagSet": tags})
    return sorted((t["Key"], t["Value"])
                  for t in s3.get_object_tagging(Bucket=box, Key=key)["TagSet"])


def delete(s3, box, key, rng):
    if rng.random() < 0.5:
        return s3.delete_object(Bucket=box, Key=key)["ResponseMetadata"]["HTTPStatusCode"]
    reply = s3.delete_objects(Bucket=box,
                              Delete={"Objects": [{"Key": k} for k in rng.sample(KEYS, 2)]})
    return sorted(row["Key"] for row in reply["Deleted"])


def listing(s3, box, _key, rng):
    pages = list(s3.get_paginator(rng.choice(["list_objects", "list_objects_v2"])).paginate(
        Bucket=box, Prefix=rng.choice(PREFIXES), **rng.choice([{}, {"Delimiter": "/"}]),
        PaginationConfig={"PageSize": rng.choice([1, 3, 1000])}))
    return ([(row["Key"], row["Size"], row["ETag"])
             for page in pages for row in page.get("Contents", [])],
            [row["Prefix"] for page in pages for row in page.get("CommonPrefixes", [])])


REQUESTS = {put: 25, upload: 3, get: 25, get_if: 8, copy: 10, tag: 8, delete: 6, listing: 15}


def compare(sides, request, key, seed):
    """The common error code, or None."""
    replies = []
    for s3, box in sides:
        try:
            replies.append((None, request(s3, box, key, random.Random(seed))))
        except module("botocore.exceptions").ClientError as error:
            replies.append((error.response["Error"]["Code"],
                            error.response["ResponseMetadata"]["HTTPStatusCode"]))
    for (_, box), reply in zip(sides[1:], replies[1:], strict=True):
        same(reply, replies[0], f"in {box}, the reply to {request.__name__} of {key!r} ({seed})")
    return replies[0][0]


def expect_change_is_found(sides):
    for number, (s3, box) in enumerate(sides):
        s3.put_object(Bucket=box, Key="planted", Metadata={"m": str(number // 2)})
    try:
        compare(sides, get, "planted", 0)
    except Failed:
        return
    raise Failed("the comparison misses a changed object")


def check(cluster, source):
    rng, outcomes = random.Random(os.environ.get("SEED", "1")), Counter()
    with Minio(f"{source}.minio") as minio:
        minio.start()
        sides = [(minio.s3(), minio.bucket("peer")),
                 (cluster.s3(cluster.node(1)), cluster.bucket("copies")),
                 (cluster.s3(cluster.node(2)), cluster.bucket("coded", "code=2+1"))]
        for number in range(ROUNDS):
            if number in (ROUNDS // 4, ROUNDS // 2):
                cluster.split("coded", "a/b/2" if number == ROUNDS // 4 else "x")
            request, = rng.choices(list(REQUESTS), list(REQUESTS.values()))
            outcomes[compare(sides, request, rng.choice(KEYS), rng.random()) or request] += 1
        expect(outcomes.keys() >= {*REQUESTS, "PreconditionFailed", "InvalidRange", "304"},
               f"the stream lacks a case: {outcomes}")
        expect_change_is_found(sides)
