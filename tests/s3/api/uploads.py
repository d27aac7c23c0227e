"""Multipart uploads."""
import base64
import hashlib
import zlib

from lib.report import expect
from lib.s3 import MIB, data, md5, read, refused, same, upload_parts, verify

BODIES = [data(5 * MIB), data(5 * MIB + 1), data(100)]
WHOLE = b"".join(BODIES)


def without_parts(upload):
    return {name: value for name, value in upload.items() if name != "MultipartUpload"}


def completed(_, s3, box):
    upload = upload_parts(s3, box, "k", BODIES, ContentType="a/b")
    listed = s3.get_paginator("list_parts").paginate(**without_parts(upload),
                                                     PaginationConfig={"PageSize": 2})
    same([part["Size"] for page in listed for part in page["Parts"]], list(map(len, BODIES)))
    with refused("NoSuchKey"):
        read(s3, box, "k")
    etag = md5(b"".join(hashlib.md5(body).digest() for body in BODIES))
    for _ in range(2):
        same(s3.complete_multipart_upload(**upload)["ETag"], f'"{etag}-3"')
    verify(s3, box, {"k": WHOLE})
    expect(read(s3, box, "k", PartNumber=2) == BODIES[1], "part 2 has other bytes")
    same(read(s3, box, "k", Range=f"bytes={5 * MIB - 2}-{5 * MIB + 1}"),
         WHOLE[5 * MIB - 2:5 * MIB + 2])
    head = s3.head_object(Bucket=box, Key="k", PartNumber=3)
    same((head["ContentType"], head["PartsCount"], head["ContentLength"]), ("a/b", 3, 100))
    with refused("NoSuchUpload"):
        s3.upload_part(**without_parts(upload), PartNumber=4, Body=b"late")


def wrong_lists(_, s3, box):
    upload = upload_parts(s3, box, "k", [BODIES[0], b"small", b"last"])
    first, small, last = upload.pop("MultipartUpload")["Parts"]
    for parts, code in [([first, small, last], "EntityTooSmall"),
                        ([last, first], "InvalidPartOrder"),
                        ([first | {"ETag": last["ETag"]}], "InvalidPart"),
                        ([first | {"PartNumber": 9}], "InvalidPart")]:
        with refused(code):
            s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    s3.put_object(Bucket=box, Key="k")
    with refused("PreconditionFailed"):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [first]}, IfNoneMatch="*")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [first, last]})
    verify(s3, box, {"k": BODIES[0] + b"last"})


def checksums(_, s3, box):
    upload = upload_parts(s3, box, "k", BODIES, ChecksumAlgorithm="SHA256")
    digest = hashlib.sha256(b"".join(hashlib.sha256(body).digest() for body in BODIES)).digest()
    same(s3.complete_multipart_upload(**upload)["ChecksumSHA256"],
         f"{base64.b64encode(digest).decode()}-3")
    upload = upload_parts(s3, box, "k", BODIES, ChecksumAlgorithm="CRC32",
                          ChecksumType="FULL_OBJECT")
    with refused("BadDigest"):
        s3.complete_multipart_upload(**upload, ChecksumCRC32="AAAAAA==", ChecksumType="FULL_OBJECT")
    same(s3.complete_multipart_upload(**upload)["ChecksumCRC32"],
         base64.b64encode(zlib.crc32(WHOLE).to_bytes(4, "big")).decode())
    verify(s3, box, {"k": WHOLE})


def copied_parts(_, s3, box):
    s3.put_object(Bucket=box, Key="source", Body=WHOLE)
    upload = without_parts(upload_parts(s3, box, "k", []))
    parts = [{"PartNumber": number, "ETag": s3.upload_part_copy(
        **upload, PartNumber=number, CopySource=f"{box}/source",
        CopySourceRange=f"bytes={span}")["CopyPartResult"]["ETag"]}
        for number, span in [(1, f"7-{6 * MIB}"), (5, "0-6")]]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    verify(s3, box, {"k": WHOLE[7:6 * MIB + 1] + WHOLE[:7]})


def listed_and_aborted(_, s3, box):
    def listed():
        pages = s3.get_paginator("list_multipart_uploads").paginate(
            Bucket=box, PaginationConfig={"PageSize": 2})
        return sorted((row["Key"], row["UploadId"]) for p in pages for row in p.get("Uploads", []))

    uploads = [without_parts(upload_parts(s3, box, key, [b"1"]))
               for key in ("a", "b", "b", "b", "c")]
    same(listed(), sorted((upload["Key"], upload["UploadId"]) for upload in uploads))
    for upload in uploads:
        s3.abort_multipart_upload(**upload)
    same(listed(), [])
    with refused("NoSuchUpload"):
        s3.list_parts(**uploads[0])


CASES = [
    ("a multipart upload appears whole, and completes twice", completed),
    ("a wrong list of parts leaves the upload open", wrong_lists),
    ("multipart checksums are composite or combined", checksums),
    ("parts are copied from ranges", copied_parts),
    ("uploads are listed and aborted", listed_and_aborted),
]
