"""A source and an edge, each with users of its own. The cache of the bucket NAME is NAME-edge."""
import contextlib
import json
import os
from pathlib import Path

from lib.report import Failed, expect, wait_until
from lib.s3 import S3Cluster, module

# As docs/how-to/links.md lists them.
LINK_RIGHTS = ["+s3.get", "+s3.list", "+s3.put", "+s3.delete", "~*", "keyspace=*"]


def master_key_flags(directory, name):
    key = Path(directory, f"{name}.key")
    key.touch(0o600)
    key.write_text(os.urandom(32).hex())
    return ["--master-key-file", str(key)]


def start_with_users(side):
    os.environ.pop("QUORATE_USER", None)
    os.environ.pop("QUORATE_PASSWORD", None)
    side.start()
    side.add_admin()


class Pair:
    """The source runs already."""

    def __init__(self, source, edge):
        self.source, self.edge = source, edge
        self.addresses = ",".join(f"{source.s3_host}:{source.s3_port(n)}" for n in source.nodes)
        self.credentials = Path(edge.dir, "credentials")
        self.credentials.mkdir()
        edge.flags += ["--link-to", self.addresses, "--link-ca", source.authority.ca,
                       "--link-credentials", str(self.credentials)]
        self.key = self.add_credentials("link", *LINK_RIGHTS)

    def start_edge(self):
        start_with_users(self.edge)
        self.edge.key = self.edge.add_user("admin")
        return self

    @contextlib.contextmanager
    def with_one_node(self, name, *flags):
        """A pair of this source and another edge."""
        with S3Cluster(os.path.join(self.edge.dir, "..", name), 1, flags, tls=True) as edge:
            yield Pair(self.source, edge).start_edge()

    def add_credentials(self, name, *rights):
        key = self.source.add_user(name, *rights)
        (self.credentials / name).write_text(f"{key[0]}\n{key[1]}\n")
        return key

    def url(self, bucket):
        return f"https://{self.addresses}/{bucket}"

    def link(self, bucket, *options, cache=None, credentials="link", replicas=None):
        """The name of the cache."""
        cache = self.edge.bucket(cache or f"{bucket}-edge",
                                 f"replicas={replicas or len(self.edge.nodes)}")
        self.edge.wait_for_map()
        self.edge.quorate("link", "create", cache, f"from={self.url(bucket)}", "mode=cache",
                          f"credentials={credentials}", *options)
        self.await_state(cache, "following")
        self.edge.wait_for_map()
        for node in self.edge.nodes:
            wait_until(lambda at=node: self.result(cache, "follows", at) == "hit",
                       f"node {node.id} follows the source")
        return cache

    def result(self, cache, key, node=None):
        return self.edge.raw("GET", f"/{cache}/{key}", at=node).headers["x-quorate-cache"]

    def status(self, cache):
        links = json.loads(self.edge.quorate("link", "status", cache, "--json"))["links"]
        return links[0] if links else {}

    def await_state(self, cache, state):
        wait_until(lambda: self.status(cache).get("state") == state,
                   lambda: f"{cache} is {state}: {self.status(cache)}", every=0.1)
        return self.status(cache)

    def refuses(self, text, *words):
        try:
            self.edge.quorate(*words)
        except Failed as error:
            expect(text in str(error), f"wanted {text!r}: {error}")
        else:
            raise Failed(f"{words} has succeeded")

    def fetches(self):
        name = 'quorate_s3_requests_total{operation="LinkFetch"} '
        return sum(int(line.removeprefix(name)) for node in self.source.nodes
                   for line in node.metrics().splitlines() if line.startswith(name))


def client_errors():
    errors = module("botocore.exceptions")
    return errors.ClientError, errors.BotoCoreError


def get(s3, bucket, key, **more):
    """The bytes, and `hit`, `miss` or `pass`."""
    reply = s3.get_object(Bucket=bucket, Key=key, **more)
    return reply["Body"].read(), reply["ResponseMetadata"]["HTTPHeaders"].get("x-quorate-cache")


@contextlib.contextmanager
def stalled_get(edge, target):
    """A response whose body the client does not read yet."""
    with contextlib.closing(edge.s3_connection()) as connection:
        connection.request("GET", target, headers=edge.sign("GET", target))
        yield connection.getresponse()


def await_hit(s3, bucket, key, body):
    wait_until(lambda: get(s3, bucket, key) == (body, "hit"), f"{key} is a hit with its new bytes")
