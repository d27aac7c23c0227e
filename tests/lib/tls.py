"""Certificates for test clusters, made by `quorate cert`, as people make them.

    authority = Authority(os.path.join(directory, "certs"))
    cluster.flags += authority.node_flags()
    cluster.tls = authority.context()
"""
import os
import ssl

from lib.cluster import binary, run_limited
from lib.report import Failed


def cert(*words):
    """`quorate cert` with these words; all it said."""
    done = run_limited([binary(), "cert", *map(str, words)])
    if done.returncode:
        raise Failed(f"quorate cert {' '.join(map(str, words))}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


class Authority:
    def __init__(self, directory, cluster="tests"):
        self.dir, self.cluster = directory, cluster
        self.ca = os.path.join(directory, "ca.crt")
        os.makedirs(directory, exist_ok=True)

    def _make(self, kind, name, file, more):
        path = os.path.join(self.dir, file)
        if not os.path.exists(path + ".crt"):
            cert("create", kind, name, *more, f"dir={self.dir}", f"cluster={self.cluster}")
        return path + ".crt", path + ".key"

    def node(self, name="any", *more):
        return self._make("node", name, f"node-{name}", more)

    def user(self, name, *more):
        return self._make("user", name, name, more)

    def node_flags(self, name="any"):
        """For `quorate start`: TLS on every port."""
        chain, key = self.node(name)
        return ["--tls-cert", chain, "--tls-key", key, "--tls-ca", self.ca]

    def context(self, user=None):
        """How a client trusts the nodes, and shows itself as that user."""
        if not os.path.exists(self.ca):
            self.node()
        context = ssl.create_default_context(cafile=self.ca)
        if user:
            context.load_cert_chain(*self.user(user))
        return context
