"""Each kind of request through a cache, and what an operator does with it."""
import base64
import contextlib
import hashlib
import io
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

from common import LINK_RIGHTS, await_hit, get, stalled_get

from lib.patience import administer
from lib.report import expect, wait_until
from lib.s3 import KIB, MIB, data, fill, md5, names, read, refused, same, upload_parts, verify

LONG = "stale=1h"  # so that a slow machine causes no pass


def description(reply):
    return {name: value for name, value in reply.items() if name != "ResponseMetadata"}


def reads(pair):
    origin, s3 = pair.source.s3(), pair.edge.s3()
    bucket = pair.source.bucket("reads")
    bodies = fill(origin, bucket, [0, 100, 64 * KIB + 1, 3 * MIB])
    origin.put_object(Bucket=bucket, Key="a b/é?", Body=b"text", ContentType="text/plain",
                      CacheControl="max-age=60", Metadata={"colour": "red"}, Tagging="a=1&b=2")
    parts = [data(5 * MIB), b"end"]
    origin.complete_multipart_upload(**upload_parts(origin, bucket, "parts", parts))
    bodies |= {"a b/é?": b"text", "parts": b"".join(parts)}
    ranged = fill(origin, bucket, [12 * MIB] * 3, "r")
    cache = pair.link(bucket, LONG)
    other = pair.edge.s3(pair.edge.node(2))

    for key, body in bodies.items():
        wanted = description(origin.head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED"))
        for result in ("miss", "hit"):
            same(description(s3.head_object(Bucket=cache, Key=key, ChecksumMode="ENABLED")), wanted)
            expect(get(other if result == "hit" else s3, cache, key) == (body, result), key)
        same(description(s3.head_object(Bucket=cache, Key=key, ChecksumMode="ENABLED")), wanted)
    same(get(s3, cache, "parts", PartNumber=2), (b"end", "pass"))
    for result in ("miss", "hit"):
        reply = pair.edge.raw("GET", f"/{cache}/absent")
        same((reply.status, reply.headers["x-quorate-cache"]), (404, result))

    near, far, unchanged = ranged
    for key, first, result in ((near, MIB, "miss"), (far, 11 * MIB, "pass")):
        wanted = ranged[key][first:first + 10]
        same(get(s3, cache, key, Range=f"bytes={first}-{first + 9}"), (wanted, result))
        await_hit(s3, cache, key, ranged[key])
    for _ in ("a miss", "a hit"):
        with refused("304"):
            read(s3, cache, unchanged, IfNoneMatch=md5(ranged[unchanged]))
    with refused("PreconditionFailed"):
        read(s3, cache, unchanged, IfMatch="0" * 32)
    reply = pair.edge.raw("GET", f"/{cache}/o0001", headers={"Range": "bytes=100-"})
    same((reply.status, reply.headers["Content-Range"]), (416, "bytes */100"))

    origin.put_object(Bucket=bucket, Key="absent", Body=b"present")
    wait_until(lambda: pair.edge.raw("GET", f"/{cache}/absent").body == b"present", "a new object")
    origin.put_object(Bucket=bucket, Key="o0003", Body=b"replaced")
    await_hit(other, cache, "o0003", b"replaced")
    origin.delete_object(Bucket=bucket, Key="o0003")
    wait_until(lambda: pair.edge.raw("GET", f"/{cache}/o0003").status == 404, "a deletion")


def shared_fill(pair):
    bucket = pair.source.bucket("shared")
    bodies = fill(pair.source.s3(), bucket, [2 * MIB])
    cache = pair.link(bucket, LONG)
    clients = [pair.edge.s3(node) for node in pair.edge.nodes * 4]
    before = pair.fetches()
    with ThreadPoolExecutor(len(clients)) as pool:
        replies = list(pool.map(lambda client: get(client, cache, "o0000"), clients))
    expect(all(body == bodies["o0000"] for body, _ in replies), "a reader got other bytes")
    same(sorted(result for _, result in replies), ["hit"] * 11 + ["miss"])
    same(pair.fetches() - before, 1, "the number of fetches")


def post_form(cluster, fields, bucket, body):
    parts = [(f'name="{name}"', value.encode()) for name, value in fields.items()]
    parts.append(('name="file"; filename="f"', body))
    form = b"".join(b"--edge\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n"
                    % (head.encode(), value) for head, value in parts) + b"--edge--\r\n"
    return cluster.raw("POST", f"/{bucket}", form,
                       {"Content-Type": "multipart/form-data; boundary=edge"}, signed=False)


def writes(pair):
    origin, s3, other = pair.source.s3(), pair.edge.s3(), pair.edge.s3(pair.edge.node(3))
    bucket = pair.source.bucket("writes")
    cache = pair.link(bucket, LONG)
    at = {"Bucket": cache, "Key": "k"}

    def is_everywhere(body):
        expect(read(other, cache, "k") == body == read(origin, bucket, "k"), f"{len(body)} bytes")
        await_hit(other, cache, "k", body)

    for body in (b"", b"small", data(3 * MIB)):
        reply = s3.put_object(**at, Body=body, ChecksumAlgorithm="SHA256", Metadata={"a": "b"})
        same(reply["ChecksumSHA256"], base64.b64encode(hashlib.sha256(body).digest()).decode())
        is_everywhere(body)
    same(origin.head_object(Bucket=bucket, Key="k")["Metadata"], {"a": "b"})
    with refused("PreconditionFailed"):
        s3.put_object(**at, Body=b"x", IfNoneMatch="*")
    wrong = {"x-amz-content-sha256": hashlib.sha256(b"other").hexdigest()}
    same(pair.edge.raw("PUT", f"/{cache}/k", data(MIB), wrong).status, 400)
    is_everywhere(data(3 * MIB))

    upload = upload_parts(s3, cache, "k", [data(5 * MIB), b"end"], ChecksumAlgorithm="CRC32")
    same([row["Key"] for row in s3.list_multipart_uploads(Bucket=cache)["Uploads"]], ["k"])
    same(len(s3.list_parts(**at, UploadId=upload["UploadId"])["Parts"]), 2)
    same(s3.complete_multipart_upload(**upload)["Bucket"], cache)
    is_everywhere(data(5 * MIB) + b"end")
    s3.put_object(Bucket=cache, Key="dir/a b", Body=b"copied")
    s3.copy_object(**at, CopySource={"Bucket": cache, "Key": "dir/a b"})
    is_everywhere(b"copied")
    s3.put_object(**at, Body=b"!", WriteOffsetBytes=6)
    is_everywhere(b"copied!")
    fields = s3.generate_presigned_post(cache, "k")["fields"]
    same(post_form(pair.edge, fields, cache, b"form").status, 204)
    is_everywhere(b"form")
    tags = [{"Key": "a", "Value": "1"}]
    s3.put_object_tagging(**at, Tagging={"TagSet": tags})
    same(other.get_object_tagging(**at)["TagSet"], tags)
    same(other.get_object(**at)["TagCount"], 1)

    same(names(s3, cache, PaginationConfig={"PageSize": 1}), ["dir/a b", "k"])
    same(s3.list_objects_v2(Bucket=cache, Delimiter="/")["CommonPrefixes"], [{"Prefix": "dir/"}])
    plain = pair.edge.bucket("plain")
    s3.put_object(Bucket=plain, Key="own", Body=b"own")
    for target, source in ((cache, f"{plain}/own"), (plain, f"{cache}/k")):
        with refused("NotImplemented"):
            s3.copy_object(Bucket=target, Key="copy", CopySource=source)
    await_hit(other, cache, "dir/a b", b"copied")
    s3.delete_object(**at)
    same(s3.delete_objects(Bucket=cache, Delete={"Objects": [{"Key": "dir/a b"}]})["Deleted"],
         [{"Key": "dir/a b"}])
    for key in ("k", "dir/a b"):
        with refused("NoSuchKey"):
            read(other, cache, key)
    same(names(origin, bucket), [])


def rights(pair):
    origin, edge = pair.source.s3(), pair.edge
    bucket = pair.source.bucket("rights")
    for key in ("mine", "secret"):
        origin.put_object(Bucket=bucket, Key=key, Body=key.encode(), Tagging="a=1")
    cache = pair.link(bucket, LONG)
    await_hit(edge.s3(), cache, "secret", b"secret")
    ann = edge.s3(key=edge.add_user("ann", *LINK_RIGHTS[:4], "~mine*", f"keyspace={cache}"))
    same(read(ann, cache, "mine"), b"mine")
    same(names(ann, cache), ["mine"])
    secret = f"{cache}/secret"
    for forbidden in (lambda: read(ann, cache, "secret"),
                      lambda: ann.put_object(Bucket=cache, Key="secret"),
                      lambda: ann.copy_object(Bucket=cache, Key="mine", CopySource=secret)):
        with refused("AccessDenied"):
            forbidden()
    reply = ann.delete_objects(Bucket=cache, Delete={"Objects": [{"Key": "secret"}]})
    same([row["Code"] for row in reply["Errors"]], ["AccessDenied"])
    with refused("InvalidAccessKeyId"):
        read(edge.s3(key=pair.key), cache, "mine")
    verify(origin, bucket, {"mine": b"mine", "secret": b"secret"})

    same(edge.raw("GET", f"/{cache}/secret", signed=False).status, 403)
    administer(edge, "ks", "set", cache, "public=yes")
    edge.wait_for_map()
    for query in ("", "?partNumber=1"):
        reply = edge.raw("GET", f"/{cache}/secret{query}", signed=False)
        same((reply.body, reply.headers["x-amz-tagging-count"]), (b"secret", None))
    for query in ("", "partNumber=1&"):
        target = f"/{cache}/secret?{query}response-content-type=text/html"
        same(edge.raw("GET", target, signed=False).status, 400)
    administer(pair.source, "ks", "set", bucket, "public=yes")
    pair.source.wait_for_map()
    for method, target in (("GET", "/secret?quorate-link=fetch"), ("POST", "?quorate-link=changes"),
                           ("POST", "?quorate-link=list")):
        same(pair.source.raw(method, f"/{bucket}{target}", signed=False).status, 403)

    pair.add_credentials("reader", "+s3.get", "+s3.list", "~*", "keyspace=*")
    read_only = pair.link(bucket, cache="read-only", credentials="reader")
    with refused("AccessDenied"):
        edge.s3().put_object(Bucket=read_only, Key="mine", Body=b"new")
    same(read(edge.s3(), read_only, "mine"), b"mine")
    shown = edge.quorate("link", "status", "--json") + json.dumps(edge.ask("/v1/local"))
    shown += "".join(node.log() for node in edge.nodes + pair.source.nodes)
    expect(pair.key[1] not in shown, "the link's secret is shown")


def eviction(pair):
    s3 = pair.edge.s3()
    bucket = pair.source.bucket("small")
    bodies = fill(pair.source.s3(), bucket, [500 * KIB] * 7 + [600 * KIB])
    hot, *cold, large = bodies
    cache = pair.link(bucket, LONG, "size=2mb", "object-max=512kb")
    await_hit(s3, cache, hot, bodies[hot])
    before = pair.edge.total("link_object_evictions_total")
    for key in cold:
        await_hit(s3, cache, key, bodies[key])
        time.sleep(1.2)  # the time between two uses, which the cache records to the second
        same(get(s3, cache, hot)[1], "hit", "the object in use")
    wait_until(lambda: pair.edge.total("link_object_evictions_total") >= before + 3, "evictions")
    same(get(s3, cache, cold[-1])[1], "hit", "the newest object")
    same(get(s3, cache, cold[0])[1], "miss", "the oldest object")
    before = pair.fetches()
    for _ in range(2):
        expect(get(s3, cache, large) == (bodies[large], "pass"), "an oversized object")
    same(get(s3, cache, large, Range="bytes=-3"), (bodies[large][-3:], "pass"))
    same(pair.fetches() - before, 1, "the fetches of an oversized object")


def concurrent_fills(pair):
    """Three fills are half as much again as the limit."""
    bucket = pair.source.bucket("crowded")
    *stalled, late = fill(pair.source.s3(), bucket, [32 * MIB] * 3 + [100])
    cache = pair.link(bucket, LONG, "size=64mb", "object-max=32mb")
    with contextlib.ExitStack() as stack:
        for key in stalled:
            reply = stack.enter_context(stalled_get(pair.edge, f"/{cache}/{key}"))
            same(reply.headers["x-quorate-cache"], "miss")
        same(pair.result(cache, late), "pass")
    wait_until(lambda: pair.result(cache, late) == "hit", "the cache has room again", every=0.1)


def transfers(pair):
    origin, s3 = pair.source.s3(), pair.edge.s3()
    bucket, body = pair.source.bucket("transfers"), data(20 * MIB)
    cache = pair.link(bucket, LONG)
    s3.upload_fileobj(io.BytesIO(body), cache, "large")
    for _ in ("a fill", "hits"):
        file = io.BytesIO()
        s3.download_fileobj(cache, "large", file)
        expect(file.getvalue() == body, "the download has other bytes")
    keys = ["/lead", "a//b", "dir/", "../up", ".", "100%25 + more", "tab\there", "n" * 1024]
    for key in keys:
        s3.put_object(Bucket=cache, Key=key, Body=b"first", Metadata={"note": "two  spaces"},
                      ContentEncoding="gzip")
        await_hit(s3, cache, key, b"first")
        reply = s3.head_object(Bucket=cache, Key=key)
        same((reply["Metadata"], reply["ContentEncoding"]), ({"note": "two  spaces"}, "gzip"))
        origin.put_object(Bucket=bucket, Key=key, Body=b"second")
    for key in keys:
        await_hit(s3, cache, key, b"second")
    same(names(s3, cache), sorted([*keys, "large"]))


def new_key(pair):
    """The edge has idle connections from before the change."""
    bucket, s3 = pair.source.bucket("rotated"), pair.edge.s3(attempts=1)
    old = pair.add_credentials("rotated", *LINK_RIGHTS)
    cache = pair.link(bucket, LONG, credentials="rotated")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda i: s3.put_object(Bucket=cache, Key=str(i)), range(8)))
    pair.add_credentials("rotated", *LINK_RIGHTS)
    administer(pair.source, "user", "key", "drop", "rotated", old[0])
    pair.source.wait_for_map()
    for i in range(8):
        s3.put_object(Bucket=cache, Key=str(i), Body=b"new")
        same(read(s3, cache, str(i)), b"new")


def refusals(pair):
    edge, s3 = pair.edge, pair.edge.s3()
    bucket, cache = pair.source.bucket("checked"), edge.bucket("checked-edge")
    pair.add_credentials("narrow", "+s3.get", "+s3.list", "~a*", "keyspace=*")
    (pair.credentials / "wrong").write_text(f"{pair.key[0]}\nanother-secret\n")
    url = f"from={pair.url(bucket)}"
    own = f"from=https://{edge.s3_host}:{edge.s3_port()}/{cache}"
    for text, *options in [
            ("--link-to", own, "credentials=link"),
            ("SignatureDoesNotMatch", url, "credentials=wrong"),
            ("all names", url, "credentials=narrow"),
            ("cannot read the credentials", url, "credentials=missing"),
            ("NoSuchBucket", f"from={pair.url('missing')}", "credentials=link"),
            ("must be a bucket", url, "credentials=link", "into=default"),
            ("has no option backlog=", url, "backlog=1mb"),
            ("half of size=", url, "size=1mb", "object-max=1mb")]:
        pair.refuses(text, "link", "create", cache, "mode=cache", *options)
    pair.refuses("only with mode=cache", "link", "create", cache, "mode=mirror", url)
    s3.put_object(Bucket=cache, Key="own", Body=b"own")
    pair.refuses("without objects", "link", "create", cache, "mode=cache", url, "credentials=link")
    same(read(s3, cache, "own"), b"own")
    same(pair.status(cache), {})


def lifetime(pair):
    edge, origin, s3 = pair.edge, pair.source.s3(), pair.edge.s3()
    bucket = pair.source.bucket("life")
    bodies = fill(origin, bucket, [10, MIB])
    cache = pair.link(bucket)
    for key, body in bodies.items():
        await_hit(s3, cache, key, body)
    with refused("InvalidBucketState"):
        s3.delete_bucket(Bucket=cache)
    pair.refuses("link drop", "ks", "drop", cache, "--yes")
    folder = os.path.join(edge.dir, "backup")
    edge.quorate("backup", folder)

    edge.quorate("link", "drop", cache)
    edge.wait_for_map()
    same(names(s3, cache), [])
    s3.put_object(Bucket=cache, Key="own", Body=b"own")
    same(get(s3, cache, "own"), (b"own", None))
    same(names(origin, bucket), sorted(bodies))

    administer(edge, "ks", "drop", cache, "--yes")
    edge.quorate("restore", folder, cache)
    same(names(s3, cache), [])
    verify(s3, pair.link(bucket, "stale=500ms"), bodies)

    administer(pair.source, "ks", "drop", bucket, "--yes")
    origin.put_object(Bucket=pair.source.bucket(bucket), Key="o0000", Body=b"of another bucket")
    wait_until(lambda: "created again" in pair.status(cache)["error"], "the link fails", every=0.1)
    wait_until(lambda: edge.raw("GET", f"/{cache}/o0000").status == 503, "reads are refused")
    same(edge.raw("PUT", f"/{cache}/new", b"new").status, 503)
    same(names(origin, bucket), ["o0000"])
    edge.quorate("link", "drop", cache)


CASES = [
    ("misses and hits have the source's bytes, headers, ranges and conditions", reads),
    ("concurrent misses on three nodes share one fill", shared_fill),
    ("writes and listings pass through, and a write drops the copy", writes),
    ("the edge checks the rights of its own users", rights),
    ("eviction takes the least recently used, and oversized objects pass", eviction),
    ("fills under way count towards size=", concurrent_fills),
    ("boto3's managed transfers and unusual names pass through", transfers),
    ("a new access key of the link fails no request", new_key),
    ("a wrong link is refused, and leaves the bucket alone", refusals),
    ("a drop and a restore leave an empty bucket, and a recreated source is noticed", lifetime),
]
