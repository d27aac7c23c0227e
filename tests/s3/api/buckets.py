"""Buckets, listings and lifecycle rules."""
import contextlib
import datetime
import email.utils
import itertools
from concurrent.futures import ThreadPoolExecutor

from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import RespError
from lib.s3 import KIB, fill, module, names, read, refused, same, upload_parts, verify

KEYS = sorted("/".join(path) for depth in (1, 2, 3)
              for path in itertools.product("abc", repeat=depth))


def life(cluster, s3, box):
    with refused("BucketAlreadyOwnedByYou"):
        s3.create_bucket(Bucket=box)
    with refused("BucketAlreadyExists"):
        s3.create_bucket(Bucket="default")
    with refused("InvalidBucketName"):
        s3.create_bucket(Bucket="Upper_Case")
    expect(box in [row["Name"] for row in s3.list_buckets()["Buckets"]], "it is not listed")
    same(s3.list_buckets(Prefix=box)["Buckets"][0]["BucketRegion"], "us-east-1")
    s3.put_object(Bucket=box, Key="k", Body=b"1")
    same(cluster.raw("GET", "/k", headers={"Host": f"{box}.s3.test"}).body, b"1")
    with refused("BucketNotEmpty"):
        s3.delete_bucket(Bucket=box)
    s3.put_object(Bucket=box, Key="l")
    deleted = s3.delete_objects(Bucket=box, Delete={"Objects": [{"Key": k} for k in "klm"]})
    same([row["Key"] for row in deleted["Deleted"]], list("klm"))
    s3.delete_bucket(Bucket=box)
    with refused("NoSuchBucket"):
        read(s3, box, "k")
    s3.create_bucket(Bucket=box)
    same(names(s3, box), [])


def delete_races_put(cluster, *_):
    writer, deleter = (cluster.s3(node, attempts=1) for node in cluster.nodes[:2])

    def succeeds(call, **arguments):
        with contextlib.suppress(module("botocore.exceptions").ClientError):
            return call(**arguments)

    with ThreadPoolExecutor(2) as pool:
        for attempt in range(10):
            box = cluster.bucket(f"racing{attempt}")
            names(cluster.s3(), box)
            delete = pool.submit(succeeds, deleter.delete_bucket, Bucket=box)
            put = pool.submit(succeeds, writer.put_object, Bucket=box, Key="k", Body=b"1")
            expect(not (delete.result() and put.result()), "an acknowledged object was dropped")


def listings(cluster, s3, box):
    for key in KEYS:
        s3.put_object(Bucket=box, Key=key)
    for key in ("a/b/b", "b/b"):
        cluster.split(box, key)
    forms = [("list_objects", "Contents"), ("list_objects_v2", "Contents"),
             ("list_object_versions", "Versions")]
    for (form, rows), prefix, delimiter, size in itertools.product(
            forms, ["", "a/", "b/b", "z"], ["", "/", "b/"], [1, 4, 1000]):
        if size == 1 and not prefix and not delimiter:
            continue
        wanted = set()
        for key in (key for key in KEYS if key.startswith(prefix)):
            at = key.find(delimiter, len(prefix)) if delimiter else -1
            wanted.add(key if at < 0 else key[:at + len(delimiter)])
        got = []
        for page in s3.get_paginator(form).paginate(Bucket=box, Prefix=prefix, Delimiter=delimiter,
                                                    PaginationConfig={"PageSize": size}):
            found = [row["Key"] for row in page.get(rows, [])]
            found += [row["Prefix"] for row in page.get("CommonPrefixes", [])]
            expect(len(found) <= size, f"{found} in a page of {size}")
            got += sorted(found)
        same(got, sorted(wanted), f"{form} {prefix!r} {delimiter!r} {size}")
    same(names(s3, box, StartAfter="c/b/c"), KEYS[-4:])


def lifecycle(cluster, s3, box):
    past = {"Date": datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)}
    rules = [{"Status": "Enabled", "Filter": {"Prefix": "old"}, "Expiration": past},
             {"Status": "Enabled", "Filter": {"Tag": {"Key": "t", "Value": "1"}},
              "Expiration": past},
             {"Status": "Disabled", "Filter": {"Prefix": "o"}, "Expiration": past},
             {"Status": "Enabled", "Filter": {"Prefix": "o"}, "Expiration": {"Days": 1}}]
    kept = fill(s3, box, [1, 100 * KIB])
    fill(s3, box, [1, 100 * KIB], "old")
    s3.put_object(Bucket=box, Key="tagged", Tagging="t=1")
    cluster.split(box, "old0001")
    with refused("NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket=box)
    with refused("NotImplemented"):
        s3.put_bucket_lifecycle_configuration(Bucket=box, LifecycleConfiguration={"Rules": [
            {"Status": "Enabled", "Filter": {},
             "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]}]})
    s3.put_bucket_lifecycle_configuration(Bucket=box, LifecycleConfiguration={"Rules": rules})
    for ids in ["a", "a"], ["a" * 256]:
        with refused("InvalidArgument"):
            s3.put_bucket_lifecycle_configuration(Bucket=box, LifecycleConfiguration={
                "Rules": [rules[0] | {"ID": name} for name in ids]})
    reply = s3.get_bucket_lifecycle_configuration(Bucket=box)
    same(reply["TransitionDefaultMinimumObjectSize"], "all_storage_classes_128K")
    stored = reply["Rules"]
    same(len({rule.pop("ID") for rule in stored}), len(rules))
    same(stored, rules)
    wait_until(lambda: names(s3, box) == sorted(kept), "the new rules have run", 0.2)
    fill(s3, box, [1], "old")
    administer(cluster, "settings", "garbage-delay=1")
    wait_until(lambda: names(s3, box) == sorted(kept), "the expired objects are deleted", 0.2)
    administer(cluster, "settings", "garbage-delay=900")
    verify(s3, box, kept)


def expiry_headers(cluster, s3, box):
    """A slow node leaves the headers out, so each check waits."""
    def announces(request, wanted, field="Expiration"):
        wait_until(lambda: request().get(field) == wanted, f"{field} is {wanted}")

    at = {"Bucket": box, "Key": "a"}
    s3.put_object(**at, Tagging="t=1")
    other = cluster.s3(cluster.nodes[-1])
    written = other.head_object(**at)["LastModified"].timestamp()
    rules = [{"ID": 'a "b"', "Filter": {"Prefix": "a"}, "Expiration": {"Date": "2200-01-01"},
              "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}},
             {"Filter": {"Tag": {"Key": "t", "Value": "1"}}, "Expiration": {"Days": 2}},
             {"Filter": {"ObjectSizeGreaterThan": 9}, "Expiration": {"Days": 1}},
             {"Filter": {}, "Expiration": {"Days": 1}, "Status": "Disabled"}]
    s3.put_bucket_lifecycle_configuration(Bucket=box, LifecycleConfiguration={
        "Rules": [{"Status": "Enabled"} | rule for rule in rules]})
    generated = s3.get_bucket_lifecycle_configuration(Bucket=box)["Rules"][1]["ID"]
    date = email.utils.formatdate((written // 86400 + 3) * 86400, usegmt=True)
    announces(lambda: other.head_object(**at), f'expiry-date="{date}", rule-id="{generated}"')
    same(s3.put_object(Bucket=box, Key="b").get("Expiration"), None)
    for request in (lambda: s3.put_object(**at), lambda: s3.get_object(**at),
                    lambda: s3.copy_object(**at, CopySource=f"{box}/b"),
                    lambda: s3.complete_multipart_upload(**upload_parts(s3, box, "a", [b"1"]))):
        announces(request, 'expiry-date="Wed, 01 Jan 2200 00:00:00 GMT", rule-id="a%20%22b%22"')
    upload = s3.create_multipart_upload(**at)["UploadId"]
    announces(lambda: s3.create_multipart_upload(**at), "a%20%22b%22", "AbortRuleId")
    announces(lambda: s3.list_parts(**at, UploadId=upload), "a%20%22b%22", "AbortRuleId")
    s3.delete_bucket_lifecycle(Bucket=box)
    announces(lambda: s3.head_object(**at), None)


def bucket_tags(cluster, s3, box):
    tags = [{"Key": f"é&{i}", "Value": "<"} for i in range(51)]
    s3.put_bucket_tagging(Bucket=box, Tagging={"TagSet": tags[:50]})
    for wrong in tags, tags[:1] * 2:
        with refused("InvalidTag"):
            s3.put_bucket_tagging(Bucket=box, Tagging={"TagSet": wrong})
    same(cluster.s3(cluster.nodes[-1]).get_bucket_tagging(Bucket=box)["TagSet"], tags[:50])
    with refused("InvalidTag"):
        s3.create_bucket(Bucket="tagged", CreateBucketConfiguration={"Tags": tags})
    s3.create_bucket(Bucket="tagged", CreateBucketConfiguration={"Tags": tags[:2]},
                     BucketNamespace="global")
    same(s3.get_bucket_tagging(Bucket="tagged")["TagSet"], tags[:2])
    s3.delete_bucket_tagging(Bucket=box)
    with refused("NoSuchTagSet"):
        s3.get_bucket_tagging(Bucket=box)


def not_for_redis(cluster, _, box):
    number = cluster.ask(f"/v1/keyspaces/{box}")["keyspace"]["id"]
    with cluster.node(1).client() as c:
        for command in (("SELECT", number), ("AUTH", box, "-")):
            expect(isinstance(c.call(*command), RespError), f"{command} was accepted")


CASES = [
    ("buckets are created, listed and deleted", life),
    ("a bucket is not deleted with an acknowledged object", delete_races_put),
    ("listings over three partitions equal a model", listings),
    ("lifecycle rules delete what they select", lifecycle),
    ("responses name the lifecycle rule that acts first", expiry_headers),
    ("a bucket has up to 50 tags", bucket_tags),
    ("Redis clients cannot enter a bucket", not_for_redis),
]
