"""Certificates that OpenSSL makes, with properties that `quorate cert` does not give them."""
import os
import socket
import ssl

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary, http_get, run_limited
from lib.report import WATCHDOG, expect
from lib.resp import Client
from lib.tls import Authority


def issue(authority, name, subject, *extensions):
    """An RSA certificate that the authority has signed, and its key. In the subject, a text
    that is no PrintableString becomes a BMPString."""
    chain, key, config = (os.path.join(authority.dir, name + end)
                          for end in (".crt", ".key", ".cnf"))
    authority.node()  # creates the authority's files
    with open(config, "w", encoding="ascii") as file:
        file.write("[req]\nstring_mask = MASK:0x802\n")
    done = run_limited([
        "openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", "2",
        "-config", config, "-utf8",
        "-CA", authority.ca, "-CAkey", os.path.join(authority.dir, "ca.key"),
        "-subj", subject, "-out", chain, "-keyout", key, "-addext", "basicConstraints=CA:FALSE",
        *(word for extension in extensions for word in ("-addext", extension)),
    ])
    expect(done.returncode == 0, done.stderr)
    return chain, key


def lookalike(text):
    """Other characters, which have the bytes of `text` in a BMPString."""
    return text.encode().decode("utf-16-be")


def units_decide(directory):
    authority = Authority(os.path.join(directory, "units", "certs"))
    contexts = {}
    for name, subject in (("billing", "/OU=Site_Ops/OU=billing/CN=ann"),
                          ("sales", "/OU=sales/CN=ann"),
                          ("forged", "/OU=sales\nbilling/O=billing/CN=ann"),
                          ("wide", f"/OU={lookalike('Site Ops')}/CN=ann"),
                          ("none", "/CN=ann")):
        contexts[name] = authority.context()
        contexts[name].load_cert_chain(*issue(authority, name, subject))
    flags = [*LONG_REQUEST_TIMEOUT, *authority.node_flags(), "--reactors", "2", "--restless", "3"]
    with Cluster(os.path.join(directory, "units"), nodes=1, flags=flags) as cluster:
        cluster.tls = authority.context()
        cluster.command_flags = ["--tls-ca", authority.ca]
        cluster.start()
        node = cluster.nodes[0]
        with node.client() as admin:
            admin.must("ACL", "SETUSER", "ann", "on", ">secret", "~*", "+get",
                       "(~* +set +admin.read ou=billing)")
            admin.must("ACL", "SETUSER", "ops", "on", "nopass", "~*", "&*", "+@all", "ou=Site?Ops")
            admin.must("ACL", "SETUSER", "root", "on", ">secret", "role=admin")

        def check():
            for name, context in contexts.items():
                with Client(node.host, node.redis_port, tls=context) as client:
                    client.must("GET", "k")
                    replies = [client.call("SET", "k", name) for _ in range(10)]
                    replies.append(client.call("AUTH", "ops", "any"))
                got = [getattr(reply, "name", reply) for reply in replies]
                got.append(http_get(node.host, node.admin_port, "/v1/nodes", WATCHDOG, context)[0])
                allowed, denied = [*["OK"] * 11, 200], [*["NOPERM"] * 10, "WRONGPASS", 403]
                expect(got == (allowed if name == "billing" else denied), f"{name} gets {got}")

        check()
        impostor = authority.context()
        impostor.load_cert_chain(*issue(authority, "impostor", f"/CN={lookalike('root')}"))
        with Client(node.host, node.redis_port, tls=impostor) as client:
            expect(client.call("ACL", "WHOAMI") == b"default", "a lookalike name logs in")
        node.kill9()
        node.start()
        cluster.wait_ready()
        check()
        for unit, status in (("billing", 0), ("sales", 1)):
            done = run_limited([binary(), "user", "explain", "ann", f"ou={unit}", "SET", "k", "v",
                                "--node", f"{node.host}:{node.admin_port}", *cluster.command_flags])
            expect(done.returncode == status and "ou=billing" * status in done.stdout, str(done))


def handshake(authority, port, cipher):
    """The negotiated suite of TLS 1.2, or OpenSSL's reason for the failure."""
    context = authority.context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(cipher)
    context.load_cert_chain(*authority.node())
    with socket.create_connection(("127.0.0.1", port), WATCHDOG) as plain:
        try:
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as secured:
                return secured.cipher()[0]
        except ssl.SSLError as error:
            return error.reason


def forward_secrecy_is_required(directory):
    """The node has an RSA key, because only then could it agree to RSA key transport."""
    authority = Authority(os.path.join(directory, "secrecy", "certs"))
    chain, key = issue(authority, "rsa", "/CN=node",
                       f"subjectAltName=IP:127.0.0.1,URI:quorate://{authority.cluster}/node")
    flags = [*LONG_REQUEST_TIMEOUT, "--tls-cert", chain, "--tls-key", key, "--tls-ca", authority.ca]
    with Cluster(os.path.join(directory, "secrecy"), nodes=1, flags=flags) as cluster:
        cluster.tls = authority.context()
        cluster.start()
        node, ephemeral = cluster.nodes[0], "ECDHE-RSA-AES128-GCM-SHA256"
        for port in node.redis_port, node.admin_port, node.peer_port:
            got = handshake(authority, port, ephemeral)
            expect(got == ephemeral, f"port {port} answers ECDHE with {got}")
            got = handshake(authority, port, "kRSA")
            expect(got.endswith("ALERT_HANDSHAKE_FAILURE"), f"port {port} answers RSA with {got}")


SUBJECTS = [
    ("a rule can require the organisational unit of a certificate", units_decide),
    ("cipher suites without forward secrecy are refused", forward_secrecy_is_required),
]
