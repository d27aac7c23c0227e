#!/usr/bin/env python3
"""boto3 on three nodes with TLS and users, through a `kill -9`. The other s3 suites are longer."""
import io
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.patience import administer
from lib.report import expect, run, wait_until
from lib.s3 import KIB, MIB, S3Cluster, data, fill, names, read, refused, same, verify


class KillingFile(io.BytesIO):
    """Kills a node when half of the bytes have been read."""

    def __init__(self, body, node):
        super().__init__(body)
        self.node, self.left = node, len(body) // 2

    def read(self, size=-1):
        piece = super().read(size)
        self.left -= len(piece)
        if self.left < 0 and self.node.alive():
            self.node.kill9()
        return piece


def through_kill(cluster, s3):
    bodies = fill(s3, "photos", [0, 100, 64 * KIB, 64 * KIB + 1, 3 * MIB])
    bodies["film"] = data(24 * MIB)
    s3.upload_fileobj(KillingFile(bodies["film"], cluster.node(3)), "photos", "film")
    expect(not cluster.node(3).alive(), "the upload has not read its file")
    verify(s3, "photos", bodies)
    same(names(s3, "photos"), sorted(bodies))
    cluster.node(3).start()
    cluster.wait_ready()
    wait_until(lambda: len(cluster.fragments(cluster.node(3))) >= 5, "node 3 is repaired")
    cluster.node(1).kill9()
    verify(cluster.s3(cluster.node(3)), "photos", bodies)
    cluster.node(1).start()
    cluster.wait_ready()


def without_rights(cluster):
    reader = cluster.s3(key=cluster.add_user("ann", "+s3.get", "~o*", "keyspace=photos"))
    same(read(reader, "photos", "o0001"), data(100, "o1"))
    with refused("AccessDenied"):
        read(reader, "photos", "film")
    with refused("AccessDenied"):
        reader.put_object(Bucket="photos", Key="o0001", Body=b"")
    with refused("SignatureDoesNotMatch"):
        read(cluster.s3(key=(cluster.key[0], "another-secret")), "photos", "o0001")


def deleted(cluster, s3):
    administer(cluster, "settings", "garbage-delay=1")
    s3.delete_objects(Bucket="photos",
                      Delete={"Objects": [{"Key": k} for k in names(s3, "photos")]})
    s3.delete_bucket(Bucket="photos")
    wait_until(lambda: not cluster.fragments(), lambda: f"{cluster.fragments()} are deleted")


def body(suite):
    with S3Cluster(suite.dir, tls=True) as cluster:
        cluster.start()
        cluster.add_admin()
        cluster.key = cluster.add_user("admin")
        s3 = cluster.s3(cluster.node(1))
        s3.create_bucket(Bucket="photos")
        with suite.case("an upload goes on when a node dies, and that node is repaired"):
            through_kill(cluster, s3)
        with suite.case("an access key has the rights of its user"):
            without_rights(cluster)
        with suite.case("a deleted bucket leaves no fragment"):
            deleted(cluster, s3)


if __name__ == "__main__":
    run("s3", body)
