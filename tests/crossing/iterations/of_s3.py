"""Long S3 requests: full pages of long keys, and large bodies."""
import base64
import hashlib
import re
from pathlib import Path

from lib.cluster import ROOT
from lib.report import expect

KEYS = [f"{i}/{'k' * 200}" for i in range(1000)]
LARGE = bytes(4 * 2**20)
DELETE = "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in KEYS) + "</Delete>"
DELETE_MD5 = base64.b64encode(hashlib.md5(DELETE.encode()).digest()).decode()
TABS = "<Delete><Object><Key>" + "\t" * 30_000 + "</Key></Object></Delete>"
TABS_MD5 = base64.b64encode(hashlib.md5(TABS.encode()).digest()).decode()
HEADERS = [f"h{i}" for i in range(500)]
CORS = ("<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin>"
        + "".join(f"<AllowedHeader>{name}</AllowedHeader>" for name in HEADERS)
        + "<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>")
PREFLIGHT = {"origin": "http://a.test", "access-control-request-method": "GET",
             "access-control-request-headers": ",".join(HEADERS * 4)}
CASES = {
    "PREFLIGHT_OBJECT": ("OPTIONS", "/long/large", None, PREFLIGHT),
    "LIST_OBJECTS": ("GET", "/long?delimiter=%2F"),
    "LIST_OBJECTS_V2": ("GET", "/long?encoding-type=url&list-type=2"),
    "LIST_VERSIONS": ("GET", "/long?versions="),
    "LIST_UPLOADS": ("GET", "/long?uploads="),
    "PUT_OBJECT": ("PUT", "/long/large", LARGE),
    "GET_OBJECT": ("GET", "/long/large"),
    "COPY_OBJECT": ("PUT", "/long/copy", None, {"x-amz-copy-source": "/long/large"}),
    "DELETE_OBJECTS": ("POST", "/long?delete=", DELETE, {"content-md5": DELETE_MD5}),
    "DELETE_OBJECTS with a key to escape":
        ("POST", "/long?delete=", TABS, {"content-md5": TABS_MD5}),
}
LEFT_OUT = {
    "it is about one object or a bucket's settings":
        r"(GET|PUT|DELETE|HEAD|CREATE|PREFLIGHT)_\w+|ABORT_UPLOAD|LIST_BUCKETS",
    "its data takes the path of PUT_OBJECT or GET_OBJECT": r"UPLOAD_PART\w*|POST_OBJECT|LINK_FETCH",
    "its list is read or written as those of the cases are": r"LIST_PARTS|COMPLETE_UPLOAD|LINK_\w+",
}


def load(cluster):
    table = re.findall(r"^OPERATION\((\w+)",
                       Path(ROOT, "src/wire/s3/operations.def").read_text(), re.M)
    missing = [name for name in table
               if not re.fullmatch("|".join([*CASES, *LEFT_OUT.values()]), name)]
    expect(not missing, f"no case for {missing}")
    cluster.must_s3("PUT", "/long")
    cluster.must_s3("PUT", "/long?cors=", CORS)
    for key in KEYS:
        cluster.must_s3("PUT", f"/long/{key}")
        cluster.must_s3("POST", f"/long/{key}?uploads=")


def cases(cluster):
    for name, request in CASES.items():
        yield name, lambda request=request: cluster.must_s3(*request)
