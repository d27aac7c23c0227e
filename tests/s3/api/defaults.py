"""Features that no bucket uses."""
import contextlib

from lib.report import expect
from lib.s3 import module, refused, same, verify

QUESTIONS = {  # and the error that is the answer
    "GetBucketVersioning": "",
    "GetBucketAcl": "",
    "GetObjectLockConfiguration": "ObjectLockConfigurationNotFoundError",
    "GetBucketPolicy": "NoSuchBucketPolicy",
    "GetBucketPolicyStatus": "",
    "GetBucketEncryption": "ServerSideEncryptionConfigurationNotFoundError",
    "GetBucketNotificationConfiguration": "",
    "GetBucketReplication": "ReplicationConfigurationNotFoundError",
    "GetBucketLogging": "",
    "GetBucketWebsite": "NoSuchWebsiteConfiguration",
    "GetBucketAccelerateConfiguration": "",
    "GetBucketRequestPayment": "",
    "GetBucketOwnershipControls": "",
    "GetPublicAccessBlock": "NoSuchPublicAccessBlockConfiguration",
}


def questions(_, s3, box):
    for question, error in QUESTIONS.items():
        ask = getattr(s3, module("botocore").xform_name(question))
        with refused(error) if error else contextlib.nullcontext():
            ask(Bucket=box)
        with refused("NoSuchBucket"):
            ask(Bucket="missing")


def acls(cluster, s3, box):
    at = {"Bucket": box, "Key": "k"}
    with refused("NoSuchKey"):
        s3.get_object_acl(**at)
    s3.put_object(**at, Body=b"1", RequestPayer="requester", StorageClass="STANDARD_IA")
    acl = s3.get_object_acl(**at)
    del acl["ResponseMetadata"]
    s3.put_object_acl(**at, AccessControlPolicy=acl)
    acl["Grants"][0]["Permission"] = "READ"
    with refused("NotImplemented"):
        s3.put_object_acl(**at, AccessControlPolicy=acl)
    verify(s3, box, {"k": b"1"})
    public = cluster.bucket(f"{box}-public", "public=yes")
    same(s3.get_bucket_policy_status(Bucket=public)["PolicyStatus"], {"IsPublic": True})
    with refused("NotImplemented"):
        s3.put_bucket_acl(Bucket=public, ACL="private")
    with refused("NotImplemented"):
        s3.delete_bucket_policy(Bucket=public)


def expected_owner(_, s3, box):
    at = {"Bucket": box, "Key": "k"}
    owner = s3.get_bucket_acl(Bucket=box)["Owner"]["ID"]
    s3.put_object(**at, Body=b"1", ExpectedBucketOwner=owner)
    for request in s3.get_object, s3.put_object, s3.delete_object:
        with refused("AccessDenied"):
            request(**at, ExpectedBucketOwner="111122223333")
    with refused("AccessDenied"):
        s3.copy_object(Bucket=box, Key="l", CopySource=at, ExpectedSourceBucketOwner="111122223333")
    verify(s3, box, {"k": b"1"})


def errors(cluster, _, box):
    key = {"x-amz-server-side-encryption-aws-kms-key-id": "k"}
    kms = key | {"x-amz-server-side-encryption": "aws:kms"}
    for method, headers, status in [("PUT", kms, 501), ("PUT", key, 400), ("GET", kms, 400),
                                    ("PUT", {"x-amz-server-side-encryption": "none"}, 400)]:
        same(cluster.raw(method, f"/{box}/k", b"", headers).status, status)
    reply = cluster.raw("PUT", f"/{box}/k", b"", {"x-amz-object-lock-mode": "GOVERNANCE"})
    for text in "x-amz-object-lock-mode", f"<RequestId>{reply.headers['x-amz-request-id']}<":
        expect(text.encode() in reply.body, f"{text} is not in {reply.body}")


CASES = [("a question about an unused feature gets the ordinary answer", questions),
         ("the only ACL is the private one", acls),
         ("a request that expects another owner is refused", expected_owner),
         ("an error names its request and the refused header", errors)]
