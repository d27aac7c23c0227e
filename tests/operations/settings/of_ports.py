"""Effects of the flags of `quorate start` on addresses, tokens and TLS."""
import base64
import contextlib
import hmac
import json
import time
from http.client import HTTPConnection
from pathlib import Path

from effects import Rig, shows
from lib.cluster import Cluster, Node, http_get
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed
from lib.tls import Authority

SECRET = b"a secret of at least thirty-two bytes"


@shows("--host")
def the_node_listens_only_there(rig: Rig) -> None:
    cluster = rig.cluster(1)
    cluster.node(1).host = "127.0.0.2"  # the library passes it as --host

    def listens_at(node: Node) -> list[str]:
        hosts = []
        for host in "127.0.0.1", "127.0.0.2":
            with contextlib.suppress(Closed), Client(host, node.redis_port):
                hosts.append(host)
        return hosts

    for node in rig.plain, cluster.start():
        expect(listens_at(node) == [node.host], f"{node.host}: it listens at {listens_at(node)}")


@shows("--announce", "--announce-redis-port", "--announce-peer-port", "--announce-admin-port")
def clients_and_the_map_get_the_announced_addresses(rig: Rig) -> None:
    """The node is alone, so nobody connects to them."""
    plain, mapped = rig.plain, rig.node(
        "--announce", "127.0.0.2", "--announce-redis-port", "1001", "--announce-peer-port", "1002",
        "--announce-admin-port", "1003")
    for node, host, ports in (
            (plain, "127.0.0.1", (plain.redis_port, plain.peer_port, plain.admin_port)),
            (mapped, "127.0.0.2", (1001, 1002, 1003))):
        row = wait_until(lambda n=node: (n.ask("/v1/nodes") or {}).get("nodes"), "the map")[0]
        expect([row["redis"], row["peer"], row["admin"]] == [f"{host}:{port}" for port in ports],
               f"the map has {row}")
        slots = rig.client(node).must("CLUSTER", "SLOTS")
        expect(slots[0][2][:2] == [host.encode(), ports[0]], f"clients are sent to {slots}")


@shows("--redis-version")
def info_and_hello_report_it(rig: Rig) -> None:
    for node, wanted in (rig.plain, False), (rig.node("--redis-version", "7.4.1"), True):
        client = rig.client(node)
        expect((b"redis_version:7.4.1" in client.must("INFO", "server")) == wanted, "INFO")
        expect((b"7.4.1" in client.must("HELLO")) == wanted, "HELLO")


def accepts_token(node: Node, secret: bytes = SECRET, **claims: str) -> bool:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    parts = {"alg": "HS256", "typ": "JWT"}, {"exp": int(time.time()) + 3600, **claims}
    signed = b".".join(encode(json.dumps(part).encode()) for part in parts)
    token = signed + b"." + encode(hmac.digest(secret, signed, "sha256"))
    with contextlib.closing(HTTPConnection(node.host, node.admin_port, WATCHDOG)) as connection:
        connection.request("GET", "/v1/nodes", headers={"Authorization": b"Bearer " + token})
        status = connection.getresponse().status
    expect(status in (200, 401), f"a token of {claims} is answered with {status}")
    return status == 200


@shows("--jwt-key-file", "--jwt-audience", "--jwt-issuer", "--jwt-user-claim")
def only_matching_tokens_are_accepted(rig: Rig) -> None:
    def node_with_user(*flags: str) -> Node:
        node = rig.node(*flags)
        client = rig.client(node)
        client.must("ACL", "SETUSER", "ann", "on", ">password", "~*", "&*", "+@all")
        client.must("ACL", "SETUSER", "default", "off")
        wait_until(lambda: http_get(node.host, node.admin_port, "/v1/nodes")[0] == 401,
                   "the admin port asks for a user")
        return node

    key = Path(rig.path("key"))
    key.write_bytes(SECRET)
    lenient = node_with_user("--jwt-key-file", str(key))
    strict = node_with_user("--jwt-key-file", str(key), "--jwt-audience", "us",
                            "--jwt-issuer", "them", "--jwt-user-claim", "name")
    good = {"sub": "ann", "name": "ann", "aud": "us", "iss": "them"}
    expect(not accepts_token(node_with_user(), **good), "a node without a key accepts a token")
    expect(not accepts_token(lenient, SECRET.upper(), sub="ann"), "another key is accepted")
    expect(accepts_token(strict, **good | {"sub": "other"}), "a matching token is refused")
    for claim in "aud", "iss", "name":
        by_default = accepts_token(lenient, **good | {"aud": "quorate", claim: "other"})
        expect(by_default == (claim != "aud"), f"the default for {claim} is wrong")
        expect(not accepts_token(strict, **good | {claim: "other"}), f"{claim} is ignored")


@shows("--tls-admin")
def the_admin_port_differs_from_the_redis_port(rig: Rig) -> None:
    authority = Authority(rig.path("certs"))
    control = rig.cluster(1, *authority.node_flags())
    control.tls = authority.context()
    node = control.start()
    expect(http_get(node.host, node.admin_port, "/readyz")[0] == 400, "plain HTTP by default")
    node = rig.node(*authority.node_flags(), "--tls-admin", "off")
    expect(http_get(node.host, node.admin_port, "/readyz")[0] == 200, "plain HTTP is refused")
    expect("TLS" in rig.client(node).call("PING"), "the Redis port takes plain text too")


@shows("--tls-peers", "--tls-peer-cert", "--tls-peer-key", "--tls-peer-ca")
def nodes_with_client_certificates_of_two_authorities_connect(rig: Rig) -> None:
    *own, common = (Authority(rig.path("certs")) for _ in range(3))

    def start(*flags: str) -> Cluster:
        cluster = rig.cluster(2, "--tls-admin", "off", *flags)
        for node, authority in zip(cluster.nodes, own, strict=True):
            node.flags = authority.node_flags()
            node.start()
        return cluster

    control = start()
    wait_until(lambda: any("certificate" in line and " warn " in line for node in control.nodes
                           for line in node.log().splitlines()), "a certificate is refused")
    expect(not control.leader_now(), "nodes that do not trust each other have a leader")
    control.kill_all()
    chain, key = common.node()
    opened = 'tls_handshakes_total{result="opened"}'
    for flags, uses_tls in (
            (("--tls-peers", "off"), False),
            (("--tls-peer-cert", chain, "--tls-peer-key", key, "--tls-peer-ca", common.ca), True)):
        leader = start(*flags).wait_ready()
        expect(bool(leader.metric(opened)) == uses_tls, f"{flags}: TLS is not {uses_tls}")
