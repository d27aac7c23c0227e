"""Tokens through `quorate proxy` and the SQL listener."""

import contextlib
import http.client
import subprocess
import tempfile
from pathlib import Path

from bearers import GROUPS, with_roles
from lib import identity
from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.protocols import exchange
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed
from lib.single import request, require_login, single_node


@contextlib.contextmanager
def serving(cluster, port, *words):
    node = f"127.0.0.1:{cluster.node(1).admin_port}"
    line = [*DIE_WITH_PARENT, cluster.binary, *words, "--node", node]

    def listens():
        with contextlib.suppress(Closed), Client("127.0.0.1", port):
            return True
        return False

    with subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(listens, f"{words[0]} listens")
            yield
        finally:
            process.kill()


def status_of(port, bearer, *message):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WATCHDOG)
    with contextlib.closing(connection):
        return exchange(connection, *message, {"Authorization": f"Bearer {bearer}"}).status


def user_of(client):
    """None: the proxy has closed the connection."""
    with contextlib.suppress(Closed, ConnectionError):
        while not isinstance(reply := client.call("ACL", "WHOAMI"), bytes):
            expect(reply.name == "UNKNOWN", reply)
        return reply
    return None


def tokens_pass_through(parent):
    """`default` stays on, so a lost login would show as that user."""
    key = Path(tempfile.mkdtemp(dir=parent), "token-key")
    key.write_text(identity.sasl.TOKEN_SECRET, encoding="ascii")
    flags = ["--jwt-key-file", str(key), *identity.ROLE_CLAIM, *LONG_REQUEST_TIMEOUT]
    flags += ["--trusted-proxies", "127.0.0.1"]
    with Cluster(str(key.parent), 1, flags, extra_ports=3) as cluster:
        cluster.start()
        cluster.add_admin()
        administer(cluster, "role", "set", "clerk", "~*", "+@all")
        sql, redis, admin = (EXTRA_PORT + cluster.offset + number for number in range(3))
        good, expired = with_roles(*GROUPS, "clerk"), with_roles("clerk", seconds=-1)
        routes = ["--resp", f"127.0.0.1:{redis}=quorate-redis", "--dir", f"{cluster.dir}/proxy"]
        routes += ["--http", f"127.0.0.1:{admin}=quorate-admin"]
        with serving(cluster, admin, "proxy", *routes):
            listing = "GET", "/v1/keyspaces", None
            wait_until(lambda: status_of(admin, good, *listing) == 200, "the proxy has a backend")
            expect(status_of(admin, expired, *listing) == 401, "an expired token passes")
            with Client("127.0.0.1", redis) as c, cluster.node(1).client() as direct:
                c.must("AUTH", good)
                direct.must("CLIENT", "KILL", "ID", c.must("CLIENT", "ID"))
                expect(user_of(c) == b"jwt:ann", "the proxy has not replayed the token")
                c.must("AUTH", with_roles("clerk", seconds=10))
                wait_until(lambda: user_of(c) != b"jwt:ann", "the token expires", 0.5)
                expect(user_of(c) is None, "the connection outlives its token")
        with serving(cluster, sql, "sql", "--listen", f"127.0.0.1:{sql}"):
            query = "POST", "/query?snapshot=no", "SELECT count(*) FROM keys"
            statuses = [status_of(sql, bearer, *query) for bearer in (good, expired)]
            expect(statuses == [200, 401], f"the SQL listener: {statuses}")


def node_without_keys(directory):
    with single_node(directory) as node:
        require_login(node)
        reply = request(node, "GET", "/v1/keyspaces", authorization=f"Bearer {with_roles()}")
        expect("start it with --jwt-key-file" in str(reply) and "oidc" not in str(reply), reply)


CASES = [
    ("tokens log in through the proxy and the SQL listener", tokens_pass_through),
    ("a node without token keys refuses in the words of the releases", node_without_keys),
]
