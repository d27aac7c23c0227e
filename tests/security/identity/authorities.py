"""Certificates of an organisation's own authorities."""

import tempfile
from pathlib import Path

from lib.cluster import run_limited
from lib.report import expect
from lib.single import command, single_node


def intermediate_authority(parent):
    place = tempfile.mkdtemp(dir=parent)

    def issue(name, issuer=None, *extensions):
        words = ["openssl", "req", "-x509", "-nodes", "-newkey", "ed25519", "-subj", f"/CN={name}"]
        words += ["-keyout", f"{name}.key", "-out", f"{name}.crt", *extensions]
        words += ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
        done = run_limited(words, cwd=place)
        expect(done.returncode == 0, done.stderr)
        files = {"cert": f"{name}.crt", "key": f"{name}.key", "ca": "issuing.crt"}
        return [word for flag in files for word in (f"--tls-{flag}", f"{place}/{files[flag]}")]

    issue("root", None, "-addext", "nameConstraints=critical,excluded;DNS:other.invalid")
    issue("issuing", "root")
    own = issue("node", "issuing", "-addext", "subjectAltName=IP:127.0.0.1,URI:quorate://c/node")
    with single_node(place, *own, "--tls-admin", "optional") as node:
        status, said = command("ks", "list", *issue("ann", "issuing"), node=node)
        expect(status == 0, said)
        status, said = command("ks", "list", *issue("bob", "root"), node=node)
        expect(status != 0, "another certificate of the root is trusted")
    with Path(place, "issuing.crt").open("ab") as authorities:
        authorities.write(Path(place, "root.crt").read_bytes())
    with single_node(place, *own, "--tls-admin", "optional") as node:
        for host, is_allowed in ("own.invalid", True), ("other.invalid", False):
            flags = issue("eve", "issuing", "-addext", f"subjectAltName=DNS:{host}")
            status, said = command("ks", "list", *flags, node=node)
            expect((status == 0) == is_allowed, f"the root's constraint on {host}: {said}")


CASES = [("an intermediate authority is trusted without its root", intermediate_authority)]
