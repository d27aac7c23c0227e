"""The source of a copy, and copies that take long."""
import email.utils
import http.client
import socket
import time
from xml.etree import ElementTree

from lib.report import wait_until
from lib.s3 import read, same


def plus_signs(cluster, s3, box):
    def copy(source):
        same(cluster.raw("PUT", f"/{box}/to", b"", {"x-amz-copy-source": source}).status, 200)
        return read(s3, box, "to")

    s3.put_object(Bucket=box, Key="a+b", Body=b"plus")
    same(copy(f"{box}/a+b"), b"plus")
    s3.put_object(Bucket=box, Key="a b", Body=b"space")
    same((copy(f"{box}/a+b"), copy(f"{box}/a%2Bb")), (b"space", b"plus"))


def own_headers(_, s3, box):
    def redirect_of_copy(key, **more):
        reply = s3.copy_object(Bucket=box, Key=key, CopySource=f"{box}/k", **more)
        same(reply["CopyObjectResult"]["ChecksumType"], "FULL_OBJECT")
        copy = s3.head_object(Bucket=box, Key=key)
        same(copy["Metadata"], {"m": "1"})
        return copy.get("WebsiteRedirectLocation")

    s3.put_object(Bucket=box, Key="k", Metadata={"m": "1"}, WebsiteRedirectLocation="/a")
    same(redirect_of_copy("to"), None)
    same(redirect_of_copy("k", WebsiteRedirectLocation="/b"), "/b")
    same(redirect_of_copy("k", StorageClass="STANDARD_IA"), None)


def long_copy(cluster, s3, box):
    """A copy ignores its body, so a late body makes the copy last as long as the test needs."""
    def node_time():
        date = cluster.raw("HEAD", f"/{box}").headers["Date"]
        return email.utils.parsedate_to_datetime(date).timestamp()

    s3.put_object(Bucket=box, Key="k", Body=b"1")
    for root in "CopyObjectResult", "Error":
        with socket.create_connection(("127.0.0.1", cluster.s3_port())) as connection:
            connection.sendall(
                f"PUT /{box}/to?AWSAccessKeyId=a&Signature=a&Expires={int(time.time()) + 900} "
                f"HTTP/1.1\r\nHost: localhost\r\nx-amz-copy-source: {box}/k\r\nIf-None-Match: *\r\n"
                "Content-Length: 1\r\nExpect: 100-continue\r\n\r\n".encode())
            connection.recv(1, socket.MSG_PEEK)
            due = node_time() + 3
            wait_until(lambda due=due: node_time() >= due, "the copy has lasted over 2 s", 0.2)
            connection.sendall(b" ")
            reply = http.client.HTTPResponse(connection)
            reply.begin()
            same((reply.status, reply.chunked), (200, True))
            same(ElementTree.fromstring(reply.read()).tag.split("}")[-1], root)
    same(read(s3, box, "to"), b"1")


CASES = [("a plus sign in a copy's source is a space, or else itself", plus_signs),
         ("a copy has its own redirect, and may change only the storage class", own_headers),
         ("a long copy sends its status early, and its outcome in the body", long_copy)]
