"""Whole objects: bodies, ranges, conditions, copies, appends and tags."""
import base64
import contextlib
import hashlib
import struct
from concurrent.futures import ThreadPoolExecutor

from lib.report import expect
from lib.s3 import KIB, MIB, data, fill, md5, module, names, read, refused, same, verify
from lib.single import request

SMALL, LARGE = 1000, 300 * KIB  # in a row, and in chunks


def sizes(cluster, s3, box):
    bodies = fill(s3, box, [0, 1, 64 * KIB, 64 * KIB + 1, MIB - 1, MIB, MIB + 1, 65 * MIB])
    for node in cluster.nodes:
        verify(cluster.s3(node), box, bodies)
    for key, body in bodies.items():
        head = s3.head_object(Bucket=box, Key=key)
        same((head["ETag"], head["ContentLength"]), (f'"{md5(body)}"', len(body)))


def odd_names(cluster, s3, box):
    keys = ["a//b", "a/../b", "a/./b", "/a", "a/", "a b+c%2F", "é✓", "\x01\n<&>", "?x=#",
            "k" * 1024]
    for key in keys:
        s3.put_object(Bucket=box, Key=key, Body=key.encode())
    verify(s3, box, {key: key.encode() for key in keys})
    same(names(s3, box), sorted(keys, key=str.encode))
    with refused("KeyTooLongError"):
        s3.put_object(Bucket=box, Key="k" * 1025)
    same(cluster.raw("PUT", f"/{box}/a%00b").status, 400)


def headers(_, s3, box):
    given = {"ContentType": "text/x-note", "CacheControl": "max-age=60", "ContentEncoding": "gzip",
             "ContentDisposition": "attachment", "ContentLanguage": "de", "Metadata": {"a": "b c"}}
    s3.put_object(Bucket=box, Key="k", Body=b"1", **given)
    head = s3.head_object(Bucket=box, Key="k")
    same({name: head[name] for name in given}, given)
    same(s3.get_object(Bucket=box, Key="k", ResponseContentType="a/b")["ContentType"], "a/b")
    with refused("MetadataTooLarge"):
        s3.put_object(Bucket=box, Key="k", Metadata={"a": "x" * 3000})


def ranges(_, s3, box):
    for key, body in fill(s3, box, [SMALL, 3 * MIB + 5]).items():
        size = len(body)
        for text, wanted in [("0-0", body[:1]), ("-7", body[-7:]), ("5-", body[5:]),
                             (f"{size // 3}-{size // 2}", body[size // 3:size // 2 + 1]),
                             (f"{size - 1}-{size + 9}", body[-1:])]:
            expect(read(s3, box, key, Range=f"bytes={text}") == wanted, f"{text} of {size} bytes")
        with refused("InvalidRange"):
            read(s3, box, key, Range=f"bytes={size}-")


def conditions(_, s3, box):
    for size in (SMALL, LARGE):
        at = {"Bucket": box, "Key": str(size)}
        with refused("NoSuchKey"):
            s3.put_object(**at, Body=data(size), IfMatch='"0"')
        etag = s3.put_object(**at, Body=data(size), IfNoneMatch="*")["ETag"]
        for key in at["Key"], f"new{size}":
            s3.put_object(Bucket=box, Key=key, Body=data(size), IfNoneMatch='"0"')
        for condition in ({"IfNoneMatch": "*"}, {"IfNoneMatch": etag}, {"IfMatch": '"0"'}):
            with refused("PreconditionFailed"):
                s3.copy_object(**at, CopySource=at, MetadataDirective="REPLACE", **condition)
            with refused("PreconditionFailed"):
                s3.put_object(**at, Body=data(size, 1), **condition)
        with refused("304"):
            s3.get_object(**at, IfNoneMatch=etag)
        with refused("PreconditionFailed"):
            s3.get_object(**at, IfMatch='"0"')
        with refused("PreconditionFailed"):
            s3.delete_object(**at, IfMatch='"0"')
        verify(s3, box, {at["Key"]: data(size)})
        s3.delete_object(**at, IfMatch=etag)
        with refused("NoSuchKey"):
            s3.get_object(**at)


def racing_writers(cluster, s3, box):
    """A retry after an unknown outcome may count twice, so the counter holds the writers' names."""
    clients = [cluster.s3(node) for node in cluster.nodes]
    s3.put_object(Bucket=box, Key="log", Body=b"." * LARGE)

    def add(word):
        client = clients[word % 3]
        while True:
            old = client.get_object(Bucket=box, Key="log")
            body = old["Body"].read()
            if b" %d " % word in body:
                return
            with contextlib.suppress(module("botocore.exceptions").ClientError):
                client.put_object(Bucket=box, Key="log", Body=body + b" %d " % word,
                                  IfMatch=old["ETag"])

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(add, range(18)))
    same(sorted(map(int, read(s3, box, "log")[LARGE:].split())), list(range(18)))


def checksums(_, s3, box):
    for algorithm in ("CRC32", "SHA1", "SHA256"):
        field = f"Checksum{algorithm}"
        put = s3.put_object(Bucket=box, Key="k", Body=data(LARGE), ChecksumAlgorithm=algorithm)
        got = s3.get_object(Bucket=box, Key="k", ChecksumMode="ENABLED")
        same((got["Body"].read(), got[field]), (data(LARGE), put[field]))
        expect(field not in s3.get_object(Bucket=box, Key="k", Range="bytes=0-1"), "of a range")
        same(s3.get_object_attributes(Bucket=box, Key="k", ObjectAttributes=["Checksum"])
             ["Checksum"][field], put[field])


def wrong_bodies(cluster, s3, box):
    wrong = [{"Content-MD5": base64.b64encode(bytes(16)).decode()},
             {"x-amz-checksum-crc32": "AAAAAA=="}, {"x-amz-checksum-crc64nvme": "AAAAAAAAAAA="},
             {"x-amz-content-sha256": hashlib.sha256().hexdigest()}]
    for size in (SMALL, 2 * MIB):
        for fields in wrong:
            same(cluster.raw("PUT", f"/{box}/k", data(size), fields).status, 400, str(fields))
        with contextlib.closing(cluster.s3_connection()) as c:
            c.request("PUT", f"/{box}/k", data(size),
                      cluster.sign("PUT", f"/{box}/k") | {"Content-Length": size + 1})
    same(names(s3, box), [])


def copies(cluster, s3, box):
    other = cluster.bucket(f"{box}-copies", "code=2+1")
    for size in (SMALL, 3 * MIB):
        s3.put_object(Bucket=box, Key="a b", Body=data(size), Metadata={"m": "1"}, Tagging="t=1")
        source = {"Bucket": box, "Key": "a b"}
        s3.copy_object(Bucket=other, Key="c", CopySource=source)
        with refused("PreconditionFailed"):
            s3.copy_object(Bucket=other, Key="d", CopySource=source, CopySourceIfMatch='"0"')
        with refused("InvalidRequest"):
            s3.copy_object(**source, CopySource=source)
        s3.copy_object(**source, CopySource=source, MetadataDirective="REPLACE",
                       Metadata={"m": "2"})
        same(s3.head_object(**source)["Metadata"], {"m": "2"})
        verify(s3, box, {"a b": data(size)})
        s3.delete_object(**source)
        got = s3.get_object(Bucket=other, Key="c")
        same((got["Body"].read(), got["Metadata"], got["TagCount"]), (data(size), {"m": "1"}, 1))


def appends(_, s3, box):
    whole, etags = b"", set()
    for size in (SMALL, LARGE, 1, SMALL):
        reply = s3.put_object(Bucket=box, Key="k", Body=data(size), WriteOffsetBytes=len(whole))
        whole += data(size)
        etags.add(reply["ETag"])
        verify(s3, box, {"k": whole})
    same(len(etags), 4)
    with refused("InvalidWriteOffset"):
        s3.put_object(Bucket=box, Key="k", Body=b"x", WriteOffsetBytes=len(whole) - 1)


def tags(_, s3, box):
    at = {"Bucket": box, "Key": "k"}
    s3.put_object(**at, Tagging="a=1&b%20c=")
    same(s3.get_object_tagging(**at)["TagSet"],
         [{"Key": "a", "Value": "1"}, {"Key": "b c", "Value": ""}])
    s3.put_object_tagging(**at, Tagging={"TagSet": [{"Key": "é&", "Value": "<="}]})
    same(s3.get_object_tagging(**at)["TagSet"], [{"Key": "é&", "Value": "<="}])
    with refused("InvalidTag"):
        s3.put_object_tagging(**at, Tagging={"TagSet": [{"Key": "a", "Value": ""}] * 2})
    s3.delete_object_tagging(**at)
    same(s3.get_object_tagging(**at)["TagSet"], [])
    s3.put_object(**at, Tagging="b=1&a")
    same([tag["Key"] for tag in s3.get_object_tagging(**at)["TagSet"]], ["a", "b"])


def not_implemented(cluster, s3, box):
    at = {"Bucket": box, "Key": "k"}
    for extra in ({"ACL": "public-read"}, {"ServerSideEncryption": "aws:kms"},
                  {"ServerSideEncryption": "AES256"}, {"ObjectLockLegalHoldStatus": "ON"},
                  {"StorageClass": "GLACIER"}):
        with refused("NotImplemented"):
            s3.put_object(**at, **extra)
    with refused("NotImplemented"):
        s3.put_bucket_versioning(Bucket=box, VersioningConfiguration={"Status": "Enabled"})
    with refused("NotImplemented"):
        s3.put_bucket_policy(Bucket=box, Policy="{}")
    same(cluster.raw("PUT", f"/{box}/k?retention", b"x").status, 501)
    same(names(s3, box), [])


def ignored_headers(cluster, s3, box):
    s3.put_object(Bucket=box, Key="k", Body=b"1")
    for fields in ({"Content-Range": "bytes 0-0/2"},
                   {"x-amz-write-offset-bytes": "1", "x-amz-meta-a": "1"}):
        same(cluster.raw("PUT", f"/{box}/k", b"2", fields).status, 501)
    same(cluster.raw("PUT", f"/{box}/k", b"2", {"x-amz-decoded-content-length": "2"}).status, 400)
    same(cluster.raw("POST", f"/{box}/k?uploads", b"", {"Origin": "http://a.test"}).status, 403)
    verify(s3, box, {"k": b"1"})


def restore_empty_object(cluster, box, key, headers):
    """A RESTORE_ROW for the table of objects (docs/formats/objects.md)."""
    def text(value):
        return struct.pack("<I", len(value)) + value

    record = bytes(34) + text(b"etag") + b"\0" + text(headers) + text(b"")
    row = (bytes([0xb1, 42, 0, 0]) + text(key.encode()) + struct.pack("<40xQ12x", 5)
           + text(b"") + text(record) + text(b"") * 4)
    answer = request(cluster.node(1), "POST", f"/v1/keyspaces/{box}/restore", b"\0" + text(row))
    same(answer, (200, "\1\0\0\0"))


def damaged_headers(cluster, s3, box):
    s3.put_object(Bucket=box, Key="k")
    for damage in b"no colon\n", b"no:end", b"late\n:colon\n":
        restore_empty_object(cluster, box, "k", b"x-amz-meta-a:1\n" + damage)
        reply = cluster.raw("GET", f"/{box}/k")
        same((reply.status, reply.headers["x-amz-meta-a"]), (200, "1"))


CASES = [
    ("a write is refused rather than done in another way than asked", ignored_headers),
    ("objects of every size come back through every node", sizes),
    ("names are bytes, not paths", odd_names),
    ("headers are stored", headers),
    ("ranges", ranges),
    ("conditional reads, writes and deletes", conditions),
    ("If-Match loses no update among racing writers", racing_writers),
    ("checksums are stored and returned", checksums),
    ("a body that is short or fails a checksum stores nothing", wrong_bodies),
    ("a copy outlives its source", copies),
    ("appends", appends),
    ("tags", tags),
    ("a restored object with damaged headers stops no node", damaged_headers),
    ("other features get 501, and change nothing", not_implemented),
]
