#!/usr/bin/env python3
"""Redis OM for Python and for Node, unmodified and from their registries, on a keyspace of four
partitions with TLS and users. Each saves through one node and queries through another, also after a
`kill -9` of the first and of all nodes. Words select the libraries."""
import os
import shutil
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.install import install
from lib.patience import administer
from lib.report import expect, run

HERE = os.path.dirname(os.path.abspath(__file__))


def python(place):
    install([sys.executable, "-m", "venv", place])
    install([f"{place}/bin/pip", "install", "-q", "--no-compile", "redis-om==1.2.0"])
    return [f"{place}/bin/python", f"{HERE}/om.py"]


def redis_py(place):
    return [sys.executable, f"{HERE}/pipelines.py"]


def node(place):
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", place,
             "redis-om@0.4.7"])
    return ["node", shutil.copy(f"{HERE}/om.mjs", place)]


def through_kills(cluster, ca, name, program):
    def step(word, at):
        url = f"rediss://{name}:password@localhost:{at.redis_port}"
        done = run_limited([*program, word], env=os.environ | {
            "REDIS_OM_URL": url, "SSL_CERT_FILE": ca, "NODE_EXTRA_CA_CERTS": ca})
        expect(not done.returncode, f"{word} at node {at.id}: {done.stdout}{done.stderr[-2000:]}")

    cluster.make_keyspace(name, "partitions=hash:4")
    administer(cluster, "user", "set", name, "on", ">password", f"home={name}", "~*", "+@all",
               "-@admin")
    step("save", cluster.node(1))
    step("query", cluster.node(2))
    cluster.node(1).kill9()
    step("query", cluster.node(3))
    cluster.kill_all()
    cluster.start()
    step("query", cluster.node(1))


def body(suite):
    flags = LONG_REQUEST_TIMEOUT
    with Cluster(os.path.join(suite.dir, "cluster"), flags=flags, tls=True, users=True) as cluster:
        cluster.start()
        for name, library, make in (("python", "Redis OM for python", python),
                                    ("node", "Redis OM for node", node),
                                    ("redis-py", "ft().pipeline() of redis-py", redis_py)):
            if suite.wants(claim := f"{library} saves and queries through kills"):
                with suite.case(claim):
                    program = make(os.path.join(suite.dir, name))
                    through_kills(cluster, cluster.authority.ca, f"app-{name}", program)


if __name__ == "__main__":
    run("search-clients", body)
