"""Unmodified clients with the tokens of npm's oidc-provider."""

import contextlib
import http.client
import json
import os
from pathlib import Path
from unittest import mock

from lib import identity, s3
from lib.cluster import EXTRA_PORT, free_offset, run_limited
from lib.etcd import b64, read_line
from lib.install import install
from lib.kafka import confluent_kafka, installed
from lib.protocols import exchange
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect

VERSION = "9.17.0"


def packages():
    npm = ["npm", "install", "--silent", "--no-audit", "--no-fund", f"oidc-provider@{VERSION}"]
    return installed(f"oidc-provider-{VERSION}", lambda to: install([*npm, "--prefix", str(to)]))


@contextlib.contextmanager
def provider_with_new_key(cluster, port):
    """Yields a token."""
    script = Path(__file__).with_suffix(".mjs")
    words = ["node", script, packages(), str(port), *cluster.authority.node()]
    with cluster.running(words) as child:
        while read_line(child) != "listening":
            continue
        headers = {
            "Authorization": f"Basic {b64('shop:secret')}",
            "Content-Type": "application/x-www-form-urlencoded",
        }
        c = http.client.HTTPSConnection("127.0.0.1", port, timeout=WATCHDOG, context=cluster.tls)
        with contextlib.closing(c):
            reply = exchange(c, "POST", "/token", "grant_type=client_credentials", headers)
        expect(reply.status == 200, reply.body)
        yield json.loads(reply.body)["access_token"]


def use_redis(cluster, node, token):
    ca = cluster.authority.ca
    with redis_client(node.host, node.redis_port, password=token, ssl=True, ssl_ca_certs=ca) as c:
        expect(c.set("k", "v"), "redis-py cannot write")
    words = ["redis-cli", "--tls", "--cacert", ca, "-p", str(node.redis_port), "-a", token]
    expect(run_limited([*words, "GET", "k"]).stdout == "v\n", "redis-cli cannot read")


def use_kafka(cluster, node, issuer):
    """librdkafka gets its token from the provider."""
    config = {
        "bootstrap.servers": cluster.bootstrap(node),
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": cluster.authority.ca,
        "https.ca.location": cluster.authority.ca,
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.client.id": "shop",
        "sasl.oauthbearer.client.secret": "secret",
        "sasl.oauthbearer.token.endpoint.url": f"{issuer}/token",
    }
    producer, errors = confluent_kafka().Producer(config), []
    producer.produce("events", b"v", on_delivery=lambda error, _: errors.append(error))
    producer.flush(WATCHDOG)
    expect(errors == [None], f"librdkafka: {errors}")


def use_s3(cluster, node, token):
    """boto3 finds the token as in a Kubernetes pod, and asks the other node for credentials."""
    path = Path(cluster.dir, "token")
    path.write_text(token + "\n")
    env = s3.ISOLATED | {
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(path),
        "AWS_ROLE_ARN": "arn:aws:iam::000000000000:role/writer",
        "AWS_ENDPOINT_URL": cluster.url(node),
        "AWS_ENDPOINT_URL_STS": cluster.url(cluster.node(3 - node.id)),
        "AWS_CA_BUNDLE": cluster.authority.ca,
        "AWS_DEFAULT_REGION": s3.REGION,
    }
    boto3 = s3.module("boto3")
    with mock.patch.dict(os.environ, env, clear=True):
        client = boto3.session.Session().client("s3")
        client.put_object(Bucket="files", Key="a", Body=b"v")
    url = client.generate_presigned_url("get_object", {"Bucket": "files", "Key": "a"})
    reply = cluster.raw("GET", url, signed=False, at=node)
    expect(reply.body == b"v", f"a presigned URL: {reply.body}")
    fields = client.generate_presigned_post("files", "b")["fields"] | {"file": "v"}
    part = '--edge\r\nContent-Disposition: form-data; name="{}"\r\n\r\n{}\r\n'
    form = "".join(part.format(*field) for field in fields.items()) + "--edge--\r\n"
    headers = {"Content-Type": "multipart/form-data; boundary=edge"}
    reply = cluster.raw("POST", "/files", form, headers, signed=False, at=node)
    expect(reply.status == 204, f"a form: {reply.body}")
    return client


def clients_through_a_rotation(directory):
    port = EXTRA_PORT + free_offset(1, 1)
    issuer, tokens, s3_clients = f"https://127.0.0.1:{port}", [], []
    with identity.LoginCluster(directory, "--oidc-issuer", issuer, *identity.ROLE_CLAIM) as cluster:
        cluster.node(1).env = {"SSL_CERT_FILE": cluster.authority.ca}
        cluster.prepare(nodes=2)
        cluster.create_topic("events", replicas=1)
        cluster.secure()
        cluster.map_groups()
        for _ in range(2):
            with provider_with_new_key(cluster, port) as token:
                for node in cluster.nodes:
                    cluster.etcdctl("put", "k", "v", at=node, user=f"token:{token}")
                    use_redis(cluster, node, token)
                    use_kafka(cluster, node, issuer)
                    s3_clients.append(use_s3(cluster, node, token))
                    done = cluster.command(node, "ks", "list", QUORATE_TOKEN=token)
                    expect(done.returncode == 0, done.stderr)
                    expect(
                        not any(identity.redis(node, old) for old in tokens), "an old key counts"
                    )
                tokens.append(token)
                cluster.node(2).kill9()
                cluster.start()
        for client in s3_clients:
            expect(s3.read(client, "files", "a") == b"v", "a session has ended")


CASES = [
    ("real clients log in by a real provider, through a key rotation", clients_through_a_rotation),
]
