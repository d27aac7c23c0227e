"""The functional tests of minio-go, built from its Go module."""
import json
import re
import shutil

from lib.cluster import run_limited
from lib.etcd import go
from lib.kafka import installed
from lib.report import expect

MODULE, VERSION = "github.com/minio/minio-go/v7", "v7.4.1"

# The features that get 501, and the names of the tests that need each.
NOT_IMPLEMENTED = {
    "versioning": r".*Version(s|ing)|GetObjectAttributes(ErrorCases)?|ListObjectsChecksums",
    "object lock": r"ListMultipartUpload|RemoveObjects(Iter)?|RemoveMultipleObjectsWithResult|"
                   r"(Get|Set|Remove)BucketTagging",
    "bucket policies": r"Cors|Functional(V2)?",
    "notifications": r"BucketNotification",
    "annotations": r"ObjectAnnotations",
    "ACLs": r"GetObjectACLContext",
    "SSE-C": r".*SSEC.*|EncryptedCopyObjectV2|EncryptedEmptyObject|DecryptedCopyObject",
    "extensions of MinIO": r"GetObjectS3Zip|ListObjects|ListUnsorted",
}


def build(place):
    (place / "go.mod").write_text(f"module tests\n\ngo 1.27\n\nrequire {MODULE} {VERSION}\n")
    source = go(place, "list", "-m", "-f", "{{.Dir}}", MODULE, needs=MODULE).strip()
    shutil.copyfile(f"{source}/functional_tests.go", place / "main.go")
    go(place, "build", "-mod=mod", "-ldflags=-s -w", "-o", "program", "main.go", needs=MODULE)


def check(cluster, directory):
    """Without SERVER_ENDPOINT the program would use a public server."""
    program = installed(f"minio-go-{VERSION}", build) / "program"
    done = run_limited([program], 3000, cwd=directory, env=cluster.client_env() | {
        "SERVER_ENDPOINT": f"127.0.0.1:{cluster.s3_port()}", "ACCESS_KEY": cluster.key[0],
        "SECRET_KEY": cluster.key[1], "ENABLE_HTTPS": "1", "SSL_CERT_FILE": cluster.authority.ca,
        "MINT_MODE": "full", "RUN_ON_FAIL": "1"})
    rows = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    others = {row["name"].removeprefix("minio-go: test"): row for row in rows
              if row["status"] != "PASS"}
    print(f"    {len(rows) - len(others)} pass, and {len(others)} need other features")
    unexpected = [row for name, row in others.items()
                  if not re.fullmatch("|".join(NOT_IMPLEMENTED.values()), name)]
    expect(not unexpected, "\n".join(f"{row['name']}: {row.get('message')}: {row.get('error')}"
                                     for row in unexpected))
    expect(rows and not done.stderr, done.stderr[-3000:])
    for feature, pattern in NOT_IMPLEMENTED.items():
        expect(any(re.fullmatch(pattern, name) for name in others), f"{feature} works after all")
