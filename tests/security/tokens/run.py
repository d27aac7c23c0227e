#!/usr/bin/env python3
"""JSON Web Tokens at the admin port. The openssl command makes the keys and the signatures."""
import base64
import hmac
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.report import expect, run_cases, wait_until
from lib.single import command, request, require_login, single_node


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*words, stdin=b""):
    return subprocess.run(["openssl", *words], input=stdin, capture_output=True, check=True).stdout


class Key:
    def __init__(self, directory, algorithm, kid):
        self.algorithm, self.kid = algorithm, kid
        self.path = os.path.join(tempfile.mkdtemp(dir=directory), "key.pem")
        kind = ["RSA"] if algorithm == "RS256" else ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
        openssl("genpkey", "-out", self.path, "-algorithm", *kind)
        self.pem = openssl("pkey", "-in", self.path, "-pubout")
        self.der = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")

    def jwk(self):
        if self.algorithm == "RS256":
            return {"kty": "RSA", "kid": self.kid, "n": encode(self.der[-261:-5]), "e": "AQAB"}
        return {"kty": "EC", "kid": self.kid, "crv": "P-256", "x": encode(self.der[-64:-32]),
                "y": encode(self.der[-32:])}

    def sign(self, text):
        signature = openssl("dgst", "-sha256", "-sign", self.path, stdin=text)
        if self.algorithm == "RS256":
            return signature
        end = 4 + signature[3]  # a DER sequence of two integers
        return b"".join(n[-32:].rjust(32, b"\0") for n in (signature[4:end], signature[end + 2:]))


class Secret:
    algorithm, kid = "HS256", None

    def __init__(self, secret):
        self.secret = secret

    def sign(self, text):
        return hmac.digest(self.secret, text, "sha256")


def accepts(node, key, header=None, **claims):
    parts = ({"alg": key.algorithm, **({"kid": key.kid} if header is None and key.kid else {}),
              **(header or {})}, {"sub": "admin", "exp": int(time.time()) + 3600, **claims})
    text = ".".join(encode(json.dumps(part).encode()) for part in parts)
    token = f"{text}.{encode(key.sign(text.encode()))}"
    status, body = request(node, "GET", "/v1/keyspaces", authorization=f"Bearer {token}")
    expect(status in (200, 401), f"{status} {body}")
    return status == 200


def jwks(*keys):
    return json.dumps({"keys": [*(key.jwk() for key in keys), {"kty": "OKP"}]}).encode()


def key_file(directory, content, name="keys"):
    path = Path(tempfile.mkdtemp(dir=directory), name)
    path.write_bytes(content)
    return path


def jwks_rotates(directory):
    old, new, curve = (Key(directory, *row)
                       for row in (("RS256", "old"), ("RS256", "new"), ("ES256", "curve")))
    path = key_file(directory, jwks(old, curve))
    with single_node(directory, "--jwt-key-file", str(path)) as node:
        require_login(node)
        expect(accepts(node, old) and accepts(node, curve), "a key of the set is refused")
        expect(accepts(node, old, header={}), "a token without kid is refused")
        expect(not accepts(node, old, header={"kid": "curve"}), "kid is ignored")
        expect(not accepts(node, new, header={"kid": "old"}), "the signature is ignored")
        wait_until(lambda: "kind=public keys=2 unsupported=1" in node.log(),
                   "the log does not count the keys")

        path.write_bytes(jwks(curve, new))
        wait_until(lambda: accepts(node, new), "the new key is loaded")
        expect(not accepts(node, old), "the removed key still counts")

        failed_download = b"upstream connect error or disconnect before headers"
        path.write_bytes(failed_download)
        wait_until(lambda: "only a restart" in node.log(), "the log reports the bad file")
        expect(not accepts(node, Secret(failed_download)), "the bad file became a secret")
        expect(accepts(node, new), "the previous keys are gone")


def public_key_is_no_secret(directory):
    key, other = Key(directory, "RS256", "1"), Key(directory, "ES256", "2")
    pkcs1 = openssl("rsa", "-in", key.path, "-RSAPublicKey_out", "-outform", "DER")
    for content in (jwks(key), json.dumps(key.jwk()).encode(), other.pem + key.pem, key.der,
                    base64.b64encode(key.der), key.der.hex().encode(), base64.b64encode(pkcs1)):
        with single_node(directory, "--jwt-key-file", str(key_file(directory, content))) as node:
            require_login(node)
            expect(not accepts(node, Secret(content.rstrip(b"\n"))), f"a secret: {content[:40]}")
            expect(accepts(node, key), f"not a public key: {content[:40]}")
    status, said = command("config", "check", "-",
                           stdin=f"jwt-key-file: {key_file(directory, jwks(key)[:-20])}")
    expect(status == 1 and "never used as a secret" in said, said)


def failed_download_is_no_secret(directory):
    for name in "keys.json", "keys.jwks", "key.pem", "key.pub", "key.crt", "KEYS.JSON":
        path = key_file(directory, b"upstream connect error or disconnect before headers", name)
        for status, said in (command("config", "check", "-", stdin=f"jwt-key-file: {path}"),
                             command("start", "--dir", path.parent / "d", "--jwt-key-file", path)):
            expect(status != 0 and "never used as a plain secret" in said, f"{name}: {said}")
    secret = json.dumps({"kty": "oct", "k": encode(os.urandom(32))}).encode()
    path = key_file(directory, secret, "key.json")
    with single_node(directory, "--jwt-key-file", str(path)) as node:
        wait_until(lambda: "kind=jwk-secret" in node.log(), node.log)


def issuer_of_certificate_signs_no_tokens(directory):
    leaf, issuer = Key(directory, "ES256", None), Key(directory, "ES256", None)
    root = openssl("req", "-x509", "-key", issuer.path, "-subj", "/CN=root")
    signed = openssl("req", "-x509", "-key", leaf.path, "-subj", "/CN=leaf", "-CAkey", issuer.path,
                     "-CA", str(key_file(directory, root)))
    with single_node(directory, "--jwt-key-file", str(key_file(directory, signed + root))) as node:
        require_login(node)
        expect(accepts(node, leaf) and not accepts(node, issuer), "the wrong key of a chain counts")


def audience_must_be_ours(directory):
    key = Secret(base64.b64encode(os.urandom(32)))
    path = key_file(directory, key.secret + b"\n")
    with single_node(directory, "--jwt-key-file", str(path)) as node:
        require_login(node)
        wait_until(lambda: "kind=plain-secret" in node.log(), node.log)
        expect(accepts(node, key), "a token without an audience is refused")
        expect(accepts(node, key, aud=["billing", "quorate"]), "a token for quorate is refused")
        for audience in "billing", ["billing"], [], None:
            expect(not accepts(node, key, aud=audience), f"a token for {audience} is accepted")


CASES = [
    ("a JWKS selects by kid, and rotates without a signal", jwks_rotates),
    ("a public key is never a secret, in any encoding", public_key_is_no_secret),
    ("a file named as public keys is never a plain secret", failed_download_is_no_secret),
    ("the issuer in a certificate chain signs no tokens", issuer_of_certificate_signs_no_tokens),
    ("a plain secret works, and the audience must be ours", audience_must_be_ours),
]

if __name__ == "__main__":
    run_cases("tokens", CASES)
