#!/usr/bin/env python3
"""Run the shell examples of docs/how-to/migrate-s3.md against MinIO, in the notation of
tests/operations/guides/run.py, and check what the page says is copied."""
import os
import sys
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from operations.guides.run import Shell, run_page
from lib.cluster import EXTRA_PORT
from lib.etcd import conda
from lib.report import run_cases
from lib.s3 import ISOLATED, KIB, MIB, Endpoints, Minio, data, fill, same, upload_parts, verify

BUCKET = "photos"
HEADERS = {"ContentType": "image/png", "CacheControl": "no-cache", "Metadata": {"by": "ann"}}


class Demo(Endpoints):
    authority = None

    def __init__(self, port):
        self.port = port

    def s3_port(self, node=None):
        return self.port


class MigrationShell(Shell):
    """Port 9000 is the source's. The target is checked before its nodes are killed."""

    def __init__(self, source, bodies, directory):
        self.source, self.bodies = source, bodies
        super().__init__(directory)
        (directory / "build/rclone").symlink_to(conda("rclone", "rclone") / "rclone")

    def localize(self, text):
        parts = map(super().localize, text.split("http://127.0.0.1:9000"))
        return self.source.url().join(parts)

    def __exit__(self, failure, *_):
        try:
            if not failure:
                check_copy(Demo(EXTRA_PORT + self.offset).s3(), self.bodies)
        finally:
            super().__exit__()


def fill_source(source):
    s3 = source.s3()
    s3.create_bucket(Bucket=BUCKET)
    bodies = fill(s3, BUCKET, [0, KIB, MIB], prefix="a b/é+")
    s3.put_object(Bucket=BUCKET, Key="cat", Body=b"purr", Tagging="kind=pet", **HEADERS)
    parts = [data(5 * MIB), data(KIB)]
    s3.complete_multipart_upload(**upload_parts(s3, BUCKET, "film", parts))
    return bodies | {"cat": b"purr", "film": b"".join(parts)}


def check_copy(s3, bodies):
    verify(s3, BUCKET, bodies)
    head = s3.head_object(Bucket=BUCKET, Key="cat")
    same(sorted(head["Metadata"]), ["btime", "by", "mtime"])  # rclone adds the source's times
    head["Metadata"] = {"by": head["Metadata"]["by"]}
    same({name: head.get(name) for name in HEADERS}, HEADERS)
    same(s3.get_object_tagging(Bucket=BUCKET, Key="cat")["TagSet"], [])


def guide(directory):
    with Minio(f"{directory}/minio") as source:
        source.start()
        bodies = fill_source(source)
        os.environ.pop("AWS_CA_BUNDLE", None)  # rclone refuses it
        os.environ.update(ISOLATED, QUORATE_S3_PORT=str(EXTRA_PORT),
                          OLD_KEY=source.key[0], OLD_SECRET=source.key[1])
        run_page(Path("docs/how-to/migrate-s3.md"), Path(directory),
                 partial(MigrationShell, source, bodies))


if __name__ == "__main__":
    run_cases("s3-migrate", [("the commands of docs/how-to/migrate-s3.md copy a bucket", guide)])
