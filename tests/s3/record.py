#!/usr/bin/env python3
"""Records requests as boto3 signs them, for src/wire/s3/signature_test.c and the fuzzer.
It needs boto3. Each request is intercepted before it is sent."""
import contextlib
import datetime
from pathlib import Path
from unittest import mock
from urllib.parse import urlsplit

import boto3
from botocore.config import Config

CORPUS = Path(__file__).resolve().parents[1] / "tooling/fuzz/corpus/s3_request_fuzz"
SIGNED_AT = datetime.datetime(2013, 5, 24, tzinfo=datetime.UTC)
BUCKET = {"Bucket": "box"}
OBJECT = BUCKET | {"Key": "a//../é +~*%&=?"}
UPLOAD = OBJECT | {"UploadId": "u+/="}
PUT = OBJECT | {"Body": b"123456789", "Metadata": {"Note": "two  words"}, "ContentType": "a/b"}
CALLS = {
    **dict.fromkeys(("create_bucket", "head_bucket", "delete_bucket", "get_bucket_location",
                     "get_bucket_cors", "delete_bucket_cors", "delete_bucket_lifecycle",
                     "get_bucket_lifecycle_configuration"), BUCKET),
    **dict.fromkeys(("list_objects", "list_objects_v2", "list_object_versions",
                     "list_multipart_uploads"), BUCKET | {"Prefix": "é +", "Delimiter": "/"}),
    **dict.fromkeys(("head_object", "delete_object", "get_object_tagging",
                     "delete_object_tagging"), OBJECT),
    **dict.fromkeys(("list_parts", "abort_multipart_upload"), UPLOAD),
    "list_buckets": {},
    "put_bucket_cors": BUCKET | {"CORSConfiguration": {"CORSRules": []}},
    "put_bucket_lifecycle_configuration": BUCKET | {"LifecycleConfiguration": {"Rules": []}},
    "delete_objects": BUCKET | {"Delete": {"Objects": [{"Key": "k"}]}},
    "put_object": PUT,
    "get_object": OBJECT | {"ResponseContentDisposition": 'attachment; filename="a b"'},
    "get_object_attributes": OBJECT | {"ObjectAttributes": ["ETag", "ObjectSize"]},
    "put_object_tagging": OBJECT | {"Tagging": {"TagSet": []}},
    "copy_object": OBJECT | {"CopySource": OBJECT},
    "create_multipart_upload": OBJECT | {"ChecksumAlgorithm": "CRC32"},
    "upload_part": UPLOAD | {"PartNumber": 1, "Body": b"part"},
    "upload_part_copy": UPLOAD | {"PartNumber": 1, "CopySource": OBJECT},
    "complete_multipart_upload": UPLOAD | {"ChecksumCRC32": "y/Q5Jg==", "MultipartUpload": {
        "Parts": [{"PartNumber": 1, "ETag": "e"}]}},
}


class Recorded(Exception):
    """Ends a call before it reaches the network."""


def new_client(endpoint="http://127.0.0.1:9379", **config):
    return boto3.client("s3", "us-east-1", endpoint_url=endpoint, config=Config(**config),
                        aws_access_key_id="AKIAIOSFODNN7EXAMPLE",
                        aws_secret_access_key="wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")


def save(name, method, url, headers, body=b""):
    parts = urlsplit(url)
    if "Transfer-Encoding" in headers:
        body = b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
    lines = [f"{method} {parts.path}{'?' * bool(parts.query)}{parts.query} HTTP/1.1",
             f"Host: {parts.netloc}",
             *(f"{key}: {value.decode() if isinstance(value, bytes) else value}"
               for key, value in headers.items() if not key.startswith(("User-Agent", "amz-sdk")))]
    (CORPUS / f"{name}.http").write_bytes("\r\n".join([*lines, "", ""]).encode() + body)


def record_call(client, call, form):
    def intercept(request, **_):
        body = request.body.read() if hasattr(request.body, "read") else request.body or b""
        save(f"{client.meta.method_to_api_mapping[call]}.{form}", request.method, request.url,
             request.headers, body)
        raise Recorded

    client.meta.events.register("before-send", intercept)
    with contextlib.suppress(Recorded):
        getattr(client, call)(**CALLS[call])


def record_url(client, call, form):
    arguments = {key: value for key, value in CALLS[call].items() if key != "Body"}
    headers = {"Content-Type": "a/b", "x-amz-meta-note": "two  words"}
    save(f"{client.meta.method_to_api_mapping[call]}.{form}", "GET" if "get" in call else "PUT",
         client.generate_presigned_url(call, arguments), headers if call == "put_object" else {})


def main():
    virtual = {"endpoint": "http://s3.amazonaws.com", "s3": {"addressing_style": "virtual"}}
    with (mock.patch("botocore.auth.get_current_datetime", return_value=SIGNED_AT),
          mock.patch("botocore.auth.time.time", return_value=SIGNED_AT.timestamp())):
        for call in CALLS:
            record_call(new_client(), call, "header")
        record_call(new_client("https://127.0.0.1:9379"), "put_object", "trailer")
        record_call(new_client(**virtual), "put_object", "virtual")
        record_url(new_client(**virtual), "get_object", "v2-url-virtual")
        for call in "get_object", "put_object", "upload_part":
            record_url(new_client(), call, "v2-url")
            record_url(new_client(signature_version="s3v4"), call, "v4-url")


if __name__ == "__main__":
    main()
