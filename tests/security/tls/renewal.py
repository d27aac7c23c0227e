"""Certificates that are replaced or expire while the node runs."""
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from lib.cluster import binary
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


def fake_clock(path):
    """The environment of a process whose wall clock is off by the seconds in the file."""
    expect(FAKETIME, "libfaketime is missing: tools/setup.sh installs it")
    return {"LD_PRELOAD": str(FAKETIME), "FAKETIME_TIMESTAMP_FILE": str(path),
            "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


def set_clock(path, seconds):
    Path(f"{path}.new").write_text(f"{seconds:+}")
    os.replace(f"{path}.new", path)


def only_valid_certificates_are_reloaded(directory):
    authority = Authority(tempfile.mkdtemp(dir=directory))
    chain, key = authority.node("1")
    flags, context = authority.node_flags("1"), authority.context()
    clock, day = Path(authority.dir, "clock"), 86400

    def renew(days_from_now):
        then = Path(authority.dir, "then")
        set_clock(then, days_from_now * day)
        subprocess.run([binary(), "cert", "renew", chain, "days=1"], check=True,
                       capture_output=True, env=os.environ | fake_clock(then))

    set_clock(clock, 0)
    with single_node(directory, *flags, tls=context, env=fake_clock(clock)) as node:
        first = connect(node, context)[3]
        for days, problem in (-3, "has expired"), (3, "is not valid yet"):
            renew(days)
            wait_until(lambda p=problem: p in node.log(), f"the certificate {problem}")
            expect(connect(node, context)[3] == first, "the valid certificate is not in use")
            status, said = command("config", "check", "-", stdin=(
                f"tls-cert: {chain}\ntls-key: {key}\ntls-ca: {authority.ca}\n"))
            expect(status == 1 and problem in said, f"config check: {said}")
        set_clock(clock, 3 * day + 60)
        wait_until(lambda: "certificates were reloaded\n" in node.log(),
                   "the unchanged file is loaded once it is valid")
        node.terminate()
        set_clock(clock, 5 * day)
        node.start()
        lax = ssl.create_default_context()
        lax.check_hostname, lax.verify_mode = False, ssl.CERT_NONE
        node.cluster.tls = lax
        wait_until(node.is_ready, "the node starts with an expired certificate")


def tickets_expire_with_the_certificate(directory):
    """The node's clock moves from half an hour before the expiry to half an hour after it, which
    is within the lifetime of a ticket."""
    authority = Authority(tempfile.mkdtemp(dir=directory))
    flags = authority.node_flags("1")
    authority.user("ann", "days=1")
    clock = Path(authority.dir, "clock")
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        set_clock(clock, 86400 - 1800)
        env = fake_clock(clock)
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
            set_clock(clock, 86400 + 1800)
            wait_until(lambda c=context: connect(node, c)[0] is None, "the certificate expires")
            for session in sessions:
                expect(connect(node, context, session)[0] is None, f"{version}: it is resumed")


RENEWAL = [
    ("renewed files are loaded without a signal, a key of another type never",
     renewed_files_are_loaded),
    ("a certificate is reloaded only while it is valid", only_valid_certificates_are_reloaded),
    ("an expired certificate resumes no session", tickets_expire_with_the_certificate),
]
