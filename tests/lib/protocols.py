"""A cluster that serves all four protocols, with the clients of lib/kafka.py, etcd.py and s3.py.
The requests of this module need no package.

    with FourProtocols(directory) as cluster:
        cluster.start()
        cluster.etcd("kv/put", key=b64("a"), value=b64("1"))
        cluster.produce("events", 0, ["b"])              # see lib/kafka.py
        cluster.must_s3("PUT", "/photos/c", b"body").status
"""

import base64
import contextlib
import hashlib
import hmac
import json
import time
import urllib.parse
from types import SimpleNamespace

from lib import etcd, s3
from lib.cluster import Cluster
from lib.kafka import Brokers
from lib.report import expect


def signed_headers(key, seconds, method, target, headers):
    """Signature version 4 at the time `seconds`. It covers no body. Names are in lower case."""
    path, _, query = target.partition("?")
    pairs = sorted(urllib.parse.parse_qsl(query, keep_blank_values=True))
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(seconds))
    scope = f"{stamp[:8]}/us-east-1/s3/aws4_request"
    headers = headers | {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": stamp}
    headers = dict(sorted(headers.items()))
    names = ";".join(headers)
    request = [method, path, urllib.parse.urlencode(pairs, quote_via=urllib.parse.quote)]
    request += [*(f"{name}:{value}" for name, value in headers.items()), "", names]
    digest = hashlib.sha256("\n".join([*request, "UNSIGNED-PAYLOAD"]).encode()).hexdigest()
    signature = f"AWS4{key[1]}".encode()
    for text in *scope.split("/"), f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{digest}":
        signature = hmac.digest(signature, text.encode(), "sha256")
    fields = f"Credential={key[0]}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
    return headers | {"authorization": f"AWS4-HMAC-SHA256 {fields}"}


def exchange(connection, method, target, body, headers):
    connection.request(method, target, body, headers)
    reply = connection.getresponse()
    return SimpleNamespace(status=reply.status, headers=reply.headers, body=reply.read())


class FourProtocols(Brokers, etcd.Endpoints, s3.Endpoints, Cluster):
    """`client_env` is etcd's."""

    def __init__(self, directory, nodes=3, flags=(), **options):
        super().__init__(directory, nodes, flags, listeners=["etcd", "kafka", "s3"], **options)

    def etcd(self, rpc, at=None, /, token=None, **fields):
        """The reply of the JSON gateway. An error fails the test."""
        headers = {"Authorization": token} if token else {}
        with contextlib.closing(self.http(at)) as connection:
            reply = exchange(connection, "POST", f"/v3/{rpc}", json.dumps(fields), headers)
        expect(reply.status == 200, f"{rpc} {fields}: {reply.body!r}")
        return json.loads(reply.body)

    def etcd_value(self, key):
        """None: the key is absent."""
        rows = self.etcd("kv/range", key=etcd.b64(key)).get("kvs")
        return base64.b64decode(rows[0].get("value", "")) if rows else None

    def try_s3(self, connection, method, target, body=None, headers=None):
        # A signature must have the time of the nodes, which libfaketime may have shifted.
        seconds = time.time() + int(self.nodes[0].env.get("FAKETIME", 0))
        headers = {"host": f"{connection.host}:{connection.port}"} | (headers or {})
        signed = signed_headers(self.key, seconds, method, target, headers)
        return exchange(connection, method, target, body, signed)

    def must_s3(self, method, target, body=None, headers=None, at=None):
        """The reply's status, headers and body. An error fails the test."""
        with contextlib.closing(self.s3_connection(at)) as connection:
            reply = self.try_s3(connection, method, target, body, headers)
        expect(reply.status < 300, f"{method} {target}: {reply.status} {reply.body!r}")
        return reply
