"""Access keys, presigned URLs and rights. Each operation needs a row in `calls`."""
import base64
import hmac
import json
import os
import re
import time
from pathlib import Path

from browsers import post_form
from defaults import QUESTIONS

from lib.cluster import ROOT
from lib.patience import administer
from lib.report import expect
from lib.s3 import module, names, read, refused, same, upload_parts, verify

RIGHTS = ["s3.get", "s3.put", "s3.delete", "s3.list", "s3.bucket"]
# Any right will do for the first three. The others have cases of their own.
WITHOUT_ROW = {"ListBuckets", "HeadBucket", "GetBucketLocation", "PostObject", "OptionsObject",
               "OptionsBucket", "LinkChanges", "LinkList", "LinkFetch", *QUESTIONS}


def secure(cluster):
    if "QUORATE_USER" not in os.environ:
        cluster.add_admin()
        cluster.key = cluster.add_user("admin")


def calls(box, upload):
    """Operation: (the rights that it needs, its arguments)."""
    bucket, at = {"Bucket": box}, {"Bucket": box, "Key": "canary"}
    part = at | {"UploadId": upload["UploadId"]}
    copy = {"CopySource": f"{box}/canary"}
    cors = {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}
    lifecycle = {"Rules": [{"Status": "Disabled", "Filter": {}, "Expiration": {"Days": 1}}]}
    return {
        "GetObject": ("get", at), "HeadObject": ("get", at), "GetObjectTagging": ("get", at),
        "GetObjectAttributes": ("get", at | {"ObjectAttributes": ["ETag"]}),
        **dict.fromkeys(["ListObjects", "ListObjectsV2", "ListObjectVersions",
                         "ListMultipartUploads"], ("list", bucket)),
        **dict.fromkeys(["GetObjectAcl", "GetObjectRetention", "GetObjectLegalHold"], ("get", at)),
        "PutObjectAcl": ("put", at | {"ACL": "private"}),
        "PutBucketAcl": ("bucket", bucket | {"ACL": "private"}),
        "PutBucketTagging": ("bucket", bucket | {"Tagging": {"TagSet": []}}),
        **dict.fromkeys(["GetBucketTagging", "DeleteBucketTagging", "DeleteBucketPolicy",
                         "DeleteBucketEncryption", "DeleteBucketReplication", "DeleteBucketWebsite",
                         "DeletePublicAccessBlock"], ("bucket", bucket)),
        "PutObject": ("put", at), "CreateMultipartUpload": ("put", at),
        "PutObjectTagging": ("put", at | {"Tagging": {"TagSet": []}}),
        "DeleteObjectTagging": ("put", at),
        "CopyObject": ("get put", at | copy | {"MetadataDirective": "REPLACE"}),
        "UploadPart": ("put", part | {"PartNumber": 2}), "ListParts": ("put", part),
        "UploadPartCopy": ("get put", part | copy | {"PartNumber": 3}),
        "CompleteMultipartUpload": ("put", upload), "AbortMultipartUpload": ("put", part),
        "DeleteObject": ("delete", at),
        "DeleteObjects": ("delete", bucket | {"Delete": {"Objects": [{"Key": "canary"}]}}),
        "PutBucketCors": ("bucket", bucket | {"CORSConfiguration": cors}),
        "PutBucketLifecycleConfiguration": ("bucket",
                                            bucket | {"LifecycleConfiguration": lifecycle}),
        **dict.fromkeys(["GetBucketCors", "DeleteBucketCors", "GetBucketLifecycleConfiguration",
                         "DeleteBucketLifecycle", "DeleteBucket"], ("bucket", bucket)),
        "CreateBucket": ("bucket", {"Bucket": f"{box}-new"}),
    }


def is_allowed(client, operation, arguments):
    """A listing that omits the canary counts as refused."""
    try:
        reply = getattr(client, module("botocore").xform_name(operation))(**arguments)
    except module("botocore.exceptions").ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"] != 403
    return "canary" in str(reply) if operation.startswith("List") else not reply.get("Errors")


def each_operation(cluster, s3, box):
    s3.put_object(Bucket=box, Key="canary", Body=b"secret")
    table = calls(box, upload_parts(s3, box, "canary", [b"1"]))
    defined = Path(ROOT, "src/wire/s3/operations.def").read_text()
    same(set(re.findall(r'^OPERATION\(\w+, "(\w+)"', defined, re.M)), set(table) | WITHOUT_ROW)
    everything = [f"+{right}" for right in RIGHTS]
    outsiders = [cluster.s3(key=cluster.add_user("other-keys", *everything, "~mine*",
                                                 "keyspace=*")),
                 cluster.s3(key=cluster.add_user("other-bucket", *everything, "~*",
                                                 "keyspace=default")),
                 cluster.s3(signature_version=module("botocore").UNSIGNED)]
    lacking = {right: cluster.s3(key=cluster.add_user(right, *everything, f"-{right}", "~*",
                                                      "keyspace=*"))
               for right in RIGHTS}
    for question in QUESTIONS:
        same([is_allowed(client, question, {"Bucket": box}) for client in outsiders],
             [True, False, False], question)
    for operation, (needs, arguments) in table.items():
        for client in [*outsiders, *(lacking[f"s3.{right}"] for right in needs.split())]:
            expect(not is_allowed(client, operation, arguments), f"{operation} was allowed")
    verify(s3, box, {"canary": b"secret"})
    for operation, (needs, arguments) in table.items():
        for right in (right for right in RIGHTS if right[3:] not in needs):
            expect(is_allowed(lacking[right], operation, arguments), f"{operation} needs {right}")
    same(outsiders[1].list_buckets()["Buckets"], [])


def foreign_upload(cluster, s3, box):
    s3.put_object(Bucket=box, Key="canary", Body=b"secret")
    theirs = upload_parts(s3, box, "canary", [b"1"])
    other = cluster.s3(key=cluster.add_user("uploader", "+s3.get", "+s3.put", "~mine*",
                                            f"keyspace={box}"))
    own = upload_parts(other, box, "mine", [b"1"])
    at = {"Bucket": box, "Key": "mine", "UploadId": theirs["UploadId"]}
    for call, arguments in [(other.list_parts, at), (other.upload_part, at | {"PartNumber": 1}),
                            (other.complete_multipart_upload, theirs | at),
                            (other.abort_multipart_upload, at)]:
        with refused("NoSuchUpload"):
            call(**arguments)
    with refused("AccessDenied"):
        other.upload_part_copy(**at | {"UploadId": own["UploadId"]}, PartNumber=2,
                               CopySource=f"{box}/canary")
    s3.complete_multipart_upload(**theirs)
    verify(s3, box, {"canary": b"1"})


def link_operations(cluster, s3, box):
    """No SDK sends these. An empty LinkList that is allowed gets 400."""
    s3.put_object(Bucket=box, Key="canary", Body=b"secret")
    administer(cluster, "ks", "set", box, "public=yes")
    requests = [("GET", f"/{box}/canary?quorate-link=fetch"),
                ("POST", f"/{box}?quorate-link=changes"), ("POST", f"/{box}?quorate-link=list")]
    everything, own_key = [f"+{right}" for right in RIGHTS], cluster.key
    for number, (rules, statuses) in enumerate([
            (["+s3.get", "~*", f"keyspace={box}"], [200, 403, 403]),
            (["+s3.list", "~*", f"keyspace={box}"], [403, 200, 400]),
            ([*everything, "-s3.get", "-s3.list", "~*", "keyspace=*"], [403] * 3),
            ([*everything, "~mine*", "keyspace=*"], [403] * 3),
            ([*everything, "~*", "keyspace=default"], [403] * 3)]):
        cluster.key = cluster.add_user(f"link{number}", *rules)
        try:
            same([cluster.raw(*request).status for request in requests], statuses, str(rules))
        finally:
            cluster.key = own_key
    same([cluster.raw(*request, signed=False).status for request in requests], [403] * 3)


def keys(cluster, s3, box):
    key = cluster.add_user("ann", "+s3.list", "~*", f"keyspace={box}")
    same(names(cluster.s3(key=key), box), [])
    shown = cluster.quorate("user", "key", "list") + json.dumps(cluster.ask("/v1/users"))
    with cluster.node(1).client() as c:
        c.must("AUTH", "admin", "password")
        shown += str([c.must("ACL", "LIST"), c.must("ACL", "GETUSER", "ann")])
    shown += "".join(node.log() for node in cluster.nodes)
    expect(key[0] in shown and key[1] not in shown, shown)
    with cluster.node(1).client() as c:
        expect("WRONGPASS" in str(c.call("AUTH", "ann", key[1])), "the secret is a password")
    for change, code in [(("set", "ann", "off"), "AccessDenied"),
                         (("key", "drop", "ann", key[0]), "InvalidAccessKeyId")]:
        administer(cluster, "user", *change)
        cluster.wait_for_map()
        with refused(code):
            names(cluster.s3(key=key), box)
    s3.head_bucket(Bucket=box)


def patterns(cluster, s3, box):
    for name in ("a/x.txt", "b/c/1.jpg", "b/c/2.jpg", "b/d.txt", "e/3.jpg", "f.jpg"):
        s3.put_object(Bucket=box, Key=name)
    client = cluster.s3(key=cluster.add_user("photos", "+s3.list", "~*.jpg", f"keyspace={box}"))
    for size in (1, 1000):
        pages = client.get_paginator("list_objects_v2").paginate(
            Bucket=box, Delimiter="/", PaginationConfig={"PageSize": size})
        same(list(pages.search("[CommonPrefixes[].Prefix, Contents[].Key][]")),
             ["b/", "e/", "f.jpg"])


def wrong_keys(cluster, s3, box):
    for key in (("UNKNOWN", "secret"), (cluster.key[0], "wrong")):
        client = cluster.s3(key=key)
        for _ in range(100):
            with refused("InvalidAccessKeyId", "SignatureDoesNotMatch"):
                names(client, box)
    same(names(cluster.s3(attempts=1), box), [])


def presigned(cluster, s3, box):
    at = {"Bucket": box, "Key": "a b"}
    s3.put_object(Bucket=box, Key="canary", Body=b"secret")
    for version in ("s3", "s3v4"):
        client = cluster.s3(signature_version=version)
        verify(client, box, {"canary": b"secret"})
        put, get = (client.generate_presigned_url(name, at)
                    for name in ("put_object", "get_object"))
        same(cluster.raw("PUT", put, version.encode(), signed=False).status, 200)
        same(cluster.raw("GET", get, signed=False).body, version.encode())
        same(cluster.raw("GET", get.replace("a%20b", "canary"), signed=False).status, 403)
        same(cluster.raw("DELETE", get, signed=False).status, 403)
        same(cluster.raw("PUT", put, headers={"x-amz-copy-source": f"{box}/canary"},
                         signed=False).status, 403)
        fields = client.generate_presigned_post(box, "form")["fields"]
        forged = {name: "0" * 64 for name in fields if "signature" in name}
        same(post_form(cluster, box, fields | forged, b"1").status, 403)
        same(post_form(cluster, box, fields, b"1").status, 204)
    same(post_form(cluster, box, {"key": "form"}, b"2").status, 403)
    expired = cluster.s3(signature_version="s3").generate_presigned_url("get_object", at, -1000)
    same(cluster.raw("GET", expired, signed=False).status, 403)


def public(cluster, s3, box):
    anybody = cluster.s3(signature_version=module("botocore").UNSIGNED)
    s3.put_object(Bucket=box, Key="k", Body=b"1")
    with refused("AccessDenied"):
        read(anybody, box, "k")
    administer(cluster, "ks", "set", box, "public=yes")
    cluster.wait_for_map()
    same(read(anybody, box, "k"), b"1")
    with refused("AccessDenied"):
        names(anybody, box)
    with refused("AccessDenied"):
        anybody.put_object(Bucket=box, Key="k")
    same(cluster.raw("GET", f"/{box}/k?v=2", signed=False).body, b"1")
    same(cluster.raw("GET", f"/{box}/k?acl", signed=False).status, 403)


def numeric_zone(cluster, _, box):
    """s3cmd writes the date in this form."""
    date = time.strftime("%a, %d %b %Y %H:%M:%S +0000", time.gmtime())
    text = f"GET\n\n\n\nx-amz-date:{date}\n/{box}/"
    mac = base64.b64encode(hmac.digest(cluster.key[1].encode(), text.encode(), "sha1")).decode()
    headers = {"x-amz-date": date, "Authorization": f"AWS {cluster.key[0]}:{mac}"}
    same(cluster.raw("GET", f"/{box}/", headers=headers, signed=False).status, 200)


CASES = [
    ("a version 2 signature may have the time zone +0000", numeric_zone),
    ("each operation needs its rights, and only those", each_operation),
    ("the id of a foreign upload is useless with an allowed name", foreign_upload),
    ("the requests of a link need their rights, also in a public bucket", link_operations),
    ("a secret key is shown once, and opens only the S3 port", keys),
    ("a listing shows the prefixes under which the user may see a name", patterns),
    ("wrong signatures do not lock out a right one", wrong_keys),
    ("a presigned URL or form allows only its own request", presigned),
    ("a public bucket lets anybody read objects", public),
]
