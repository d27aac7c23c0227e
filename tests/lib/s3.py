"""Clusters that serve the S3 API, Quorate's and MinIO's, and their clients.

    with S3Cluster(directory) as cluster:
        cluster.start()
        s3 = cluster.s3()                           # boto3, at the first node that serves
        s3.put_object(Bucket=cluster.bucket("photos", "code=4+2"), Key="a", Body=b"...")
        with refused("NoSuchKey"): ...
        cluster.raw("GET", "/photos/a").status      # signed, unless signed=False

Every client is given the endpoint and the key, so none looks for them elsewhere.
"""
import contextlib
import functools
import hashlib
import http.client
import importlib
import json
import os
import random
from pathlib import Path
from types import SimpleNamespace

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.etcd import conda
from lib.kafka import python_package
from lib.patience import administer
from lib.report import WATCHDOG, Failed, expect, wait_until

KIB, MIB = 1 << 10, 1 << 20
REGION = "us-east-1"
ISOLATED = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "NO_PROXY": "*", "no_proxy": "*"}
os.environ.update({name: value for name, value in ISOLATED.items() if name.startswith("AWS_")})


@functools.cache
def module(name):
    """boto3, or a module of botocore."""
    python_package("boto3", "1.45.15")
    return importlib.import_module(name)


def data(size, seed=0):
    return random.Random(f"{size} {seed}").randbytes(size)


def md5(body):
    return hashlib.md5(body).hexdigest()


def same(got, wanted, what="the value"):
    expect(got == wanted, f"{what} is {got!r:.300}, not {wanted!r:.300}")


@contextlib.contextmanager
def refused(*codes):
    try:
        yield
    except module("botocore.exceptions").ClientError as error:
        expect(error.response["Error"]["Code"] in codes, f"wanted {codes}: {error}")
    else:
        raise Failed(f"wanted {codes}, and the request succeeded")


def read(s3, bucket, key, **more):
    return s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def names(s3, bucket, **more):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **more)
    return [row["Key"] for page in pages for row in page.get("Contents", [])]


def fill(s3, bucket, sizes, prefix="o"):
    """One object of each size; their bodies by name."""
    bodies = {f"{prefix}{i:04}": data(size, f"{prefix}{i}") for i, size in enumerate(sizes)}
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    return bodies


def verify(s3, bucket, bodies):
    for key, body in bodies.items():
        expect(read(s3, bucket, key) == body, f"{key} has other bytes")


def upload_parts(s3, bucket, key, bodies, **more):
    """Begins a multipart upload; the arguments of complete_multipart_upload."""
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **more)["UploadId"]
    algorithm = {name: value for name, value in more.items() if name == "ChecksumAlgorithm"}
    parts = []
    for number, body in enumerate(bodies, 1):
        reply = s3.upload_part(**upload, PartNumber=number, Body=body, **algorithm)
        wanted = ["ETag", *(f"Checksum{name}" for name in algorithm.values())]
        parts.append({"PartNumber": number} | {name: reply[name] for name in wanted})
    return upload | {"MultipartUpload": {"Parts": parts}}


class Endpoints:
    """What clients need of either kind of cluster."""

    key = ("anybody", "any-secret")
    s3_host = "127.0.0.1"

    def s3_port(self, node=None):
        node = node or next(n for n in self.nodes if n.serving())
        return self.listener_port("s3", node)

    def url(self, at=None):
        return f"http{'s' if self.authority else ''}://{self.s3_host}:{self.s3_port(at)}"

    def s3(self, at=None, key=None, attempts=None, **config):
        """`attempts` counts the first. The default outlasts an election."""
        key = key or self.key
        config = {"retries": {"total_max_attempts": attempts or 12, "mode": "standard"},
                  "read_timeout": WATCHDOG, "proxies": {}} | config
        return module("boto3").session.Session().client(
            "s3", endpoint_url=self.url(at), region_name=REGION, aws_access_key_id=key[0],
            aws_secret_access_key=key[1], verify=self.authority.ca if self.authority else None,
            config=module("botocore.config").Config(**config))

    def client_env(self, at=None):
        """For programs that read the variables of the AWS SDKs."""
        env = os.environ | ISOLATED | {
            "AWS_ACCESS_KEY_ID": self.key[0], "AWS_SECRET_ACCESS_KEY": self.key[1],
            "AWS_DEFAULT_REGION": REGION, "AWS_ENDPOINT_URL": self.url(at)}
        env.pop("AWS_CA_BUNDLE", None)
        return env | ({"AWS_CA_BUNDLE": self.authority.ca} if self.authority else {})

    def s3_connection(self, at=None):
        if self.authority:
            return http.client.HTTPSConnection(self.s3_host, self.s3_port(at), timeout=WATCHDOG,
                                               context=self.tls)
        return http.client.HTTPConnection(self.s3_host, self.s3_port(at), timeout=WATCHDOG)

    def sign(self, method, target, headers=None, at=None):
        """The headers with a signature. It covers no body, unless they have its hash."""
        headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"} | (headers or {})
        request = module("botocore.awsrequest").AWSRequest(method, self.url(at) + target, headers)
        signer = module("botocore.auth").S3SigV4Auth(
            module("botocore.credentials").Credentials(*self.key), "s3", REGION)
        signer.payload = lambda _: headers["x-amz-content-sha256"]
        signer.add_auth(request)
        return dict(request.headers)

    def raw(self, method, target, body=None, headers=None, signed=True, at=None):
        """`target` may be a presigned URL."""
        target = target.removeprefix(self.url(at))
        with contextlib.closing(self.s3_connection(at)) as c:
            c.request(method, target, body,
                      self.sign(method, target, headers, at) if signed else headers or {})
            reply = c.getresponse()
            return SimpleNamespace(status=reply.status, headers=reply.headers, body=reply.read())


class S3Cluster(Endpoints, Cluster):
    def __init__(self, directory, nodes=3, flags=(), settings=("chunk-groups=8",), **options):
        super().__init__(directory, nodes, [*LONG_REQUEST_TIMEOUT, *flags], listeners=["s3"],
                         **options)
        self.settings = settings

    def start(self):
        leader = super().start()
        if self.settings:
            administer(self, "settings", *self.settings)
        self.settings = ()
        return leader

    def bucket(self, name, *settings):
        self.make_keyspace(name, "model=bucket", *settings)
        return name

    def add_user(self, name, *rules):
        """Its access key, once every node that serves accepts it."""
        administer(self, "user", "set", name, "on", *rules)
        made = json.loads(self.quorate("user", "key", "create", name, "--json"))
        self.wait_for_map()
        return made["id"], made["secret"]

    def wait_for_map(self):
        def epochs():
            return [(n.ask("/v1/cluster") or {}).get("epoch", 0) for n in self.nodes if n.serving()]
        newest = max(epochs())
        wait_until(lambda: min(epochs()) >= newest, "all nodes have the newest map")

    def split(self, bucket, key):
        def groups():
            return self.ask(f"/v1/groups?keyspace={bucket}")["groups"]

        administer(self, "settings", "merge-bytes=0")  # else small partitions merge again
        before = wait_until(lambda: all(g["leader-node"] and not g.get("operation")
                                        for g in groups()) and groups(),
                            "the bucket's groups are idle")
        group = max((g for g in before if g.get("from", "") < key), key=lambda g: g.get("from", ""))
        administer(self, "group", "split", str(group["id"]), f"at={key}")
        wait_until(lambda: len(groups()) > len(before), "the split has ended")

    # ---- fragments ----

    def fragments(self, node=None):
        found = []
        for n in [node] if node else self.nodes:
            for folder, _, files in os.walk(Path(n.dir, "chunks")):
                found += [Path(folder, name) for name in files if "-" in name or ".tmp" in name]
        return found

    def replicas_on(self, node):
        return next(n["replicas"] for n in self.ask("/v1/nodes")["nodes"] if n["id"] == node.id)

    def total(self, metric):
        return sum(n.metric(metric) for n in self.nodes if n.serving())

    def wait_repaired(self, fragments):
        def is_repaired():
            states = [(n.ask("/v1/local") or {}).get("objects") for n in self.nodes if n.serving()]
            counts = ("groups-unknown", "groups-repairing", "groups-arriving")
            return (all(state and not any(state[name] for name in counts) for state in states)
                    and sum(len(self.fragments(n)) for n in self.nodes if n.serving()) == fragments)
        wait_until(is_repaired, lambda: f"{fragments} fragments, not {len(self.fragments())}", 0.2)


class MinioNode(Node):
    def command(self):
        cluster = self.cluster
        self.env = {"MINIO_ROOT_USER": cluster.key[0], "MINIO_ROOT_PASSWORD": cluster.key[1],
                    "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on",
                    "MINIO_CALLHOME_ENABLE": "off",
                    "MINIO_STORAGE_CLASS_STANDARD": f"EC:{cluster.parity}"}
        drives = [f"{cluster.url(node)}{node.dir}" for node in cluster.nodes]
        return [*DIE_WITH_PARENT, cluster.binary, "server", "--quiet", "--certs-dir", cluster.dir,
                "--address", f"{cluster.s3_host}:{cluster.s3_port(self)}",
                *(drives if len(drives) > 1 else [self.dir])]

    def is_ready(self):
        try:
            return self.cluster.raw("GET", "/minio/health/cluster", signed=False,
                                    at=self).status == 200
        except OSError:
            return False


class Minio(Endpoints, Cluster):
    """MinIO itself, with one directory for each node."""

    def __init__(self, directory, nodes=1, parity=0, host=Endpoints.s3_host):
        program = conda("minio", "minio-server") / "minio"
        super().__init__(directory, nodes, binary_file=str(program), extra_ports=nodes)
        self.parity, self.s3_host = parity, host
        self.nodes = [MinioNode(self, node.id) for node in self.nodes]

    def leader(self):
        return None

    def bucket(self, name):
        self.s3().create_bucket(Bucket=name)
        return name
