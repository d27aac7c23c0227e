"""Certificates that are replaced or expire while the node runs."""
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from lib.report import WATCHDOG, expect, wait_until
from lib.single import command, single_node
from lib.tls import Authority, cert

FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)


def connect(node, context, session=None):
    """(the connection's user or None, whether it was resumed, its session, the node's serial)"""
    try:
        with (socket.create_connection((node.host, node.redis_port), WATCHDOG) as plain,
              context.wrap_socket(plain, server_hostname="localhost", session=session) as s):
            s.sendall(b"ACL WHOAMI\r\n")
            words = s.recv(100).split()
            return words[1], s.session_reused, s.session, s.getpeercert()["serialNumber"]
    except (OSError, IndexError):
        return None, False, None, None


def renewed_files_are_loaded(directory):
    authority = Authority(tempfile.mkdtemp(dir=directory))
    chain, key = authority.node("1")
    context = authority.context()
    with single_node(directory, *authority.node_flags("1"), tls=context) as node:
        first = connect(node, context)[3]
        cert("renew", chain)
        wait_until(lambda: connect(node, context)[3] not in (first, None), "the new certificate")
        second = connect(node, context)[3]

        shutil.copy(key, key + ".good")
        subprocess.run(["openssl", "genpkey", "-quiet", "-algorithm", "RSA", "-out", key],
                       check=True)
        wait_until(lambda: "another type" in node.log(), "the RSA key is refused")
        expect(connect(node, context)[3] == second, "the previous certificate is not in use")
        status, said = command("start", "--dir", node.dir + "-2", *authority.node_flags("1"))
        expect(status == 1 and "another type" in said, f"a start ends with {status}: {said}")

        os.replace(key + ".good", key)
        wait_until(lambda: "problem" not in node.ask("/v1/certificates"), "the warning ends")


def tickets_expire_with_the_certificate(directory):
    """The node's clock moves from half an hour before the expiry to half an hour after it, which
    is within the lifetime of a ticket."""
    expect(FAKETIME, "libfaketime is missing: tools/setup.sh installs it")
    authority = Authority(tempfile.mkdtemp(dir=directory))
    flags = authority.node_flags("1")
    authority.user("ann", "days=1")
    clock = Path(authority.dir, "clock")
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        clock.write_text(f"+{86400 - 1800}")
        env = {"LD_PRELOAD": str(FAKETIME), "FAKETIME_TIMESTAMP_FILE": str(clock),
               "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        context = authority.context("ann")
        context.maximum_version = version
        with single_node(directory, *flags, tls=authority.context(), env=env) as node:
            with node.client() as client:
                client.must("ACL", "SETUSER", "ann", "on", ">password", "~*", "+@all")
            sessions = [connect(node, context)[2]]
            for _ in range(2):
                user, is_resumed, session, _ = connect(node, context, sessions[-1])
                expect((user, is_resumed) == (b"ann", True), f"{version}: {user}, {is_resumed}")
                sessions.append(session)
            Path(f"{clock}.new").write_text(f"+{86400 + 1800}")
            os.replace(f"{clock}.new", clock)
            wait_until(lambda c=context: connect(node, c)[0] is None, "the certificate expires")
            for session in sessions:
                expect(connect(node, context, session)[0] is None, f"{version}: it is resumed")


RENEWAL = [
    ("renewed files are loaded without a signal, a key of another type never",
     renewed_files_are_loaded),
    ("an expired certificate resumes no session", tickets_expire_with_the_certificate),
]
