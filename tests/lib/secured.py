"""A cluster as it runs in production: a network namespace for each node, TLS on every port, a
cluster secret, users, and `default` off. The script is a client on another host.

    refusal = in_namespaces("net")                  # first of all, in the script's main
    with SecuredCluster(directory) as cluster:
        cluster.start()
        cluster.quorate("ks", "list")               # as the administrator, by certificate
        cluster.run(cluster.by_password("admin"), "status")
"""
import functools
import os
import subprocess
from collections.abc import Sequence

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node, binary, run_limited
from lib.namespaces import INSIDE, Network
from lib.report import WATCHDOG, Skip, expect, wait_until
from lib.tls import Authority

HOSTS = 4
Login = dict[str, str]  # the variables that tell a command whom to trust and who it is


@functools.cache
def network() -> Network:
    if os.environ.get(INSIDE) != "yes":
        raise Skip("namespaces are not allowed here")
    return Network(range(1, HOSTS + 1))


def environment(login: Login) -> dict[str, str]:
    return {k: v for k, v in os.environ.items() if not k.startswith("QUORATE_")} | login


class SecuredCluster(Cluster):
    def __init__(self, directory: str, nodes: int = 3, flags: Sequence[str] = ()) -> None:
        super().__init__(directory, nodes, ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *flags])
        network().take(self)
        self.authority = Authority(os.path.join(directory, "certs"))
        secret = os.path.join(directory, "secret")
        with open(os.open(secret, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
            f.write(run_limited([binary(), "secret", "new"]).stdout)
        for n in self.nodes:
            self.authority.node(n.id, n.host)
            n.flags += [*self.authority.node_flags(n.id), "--cluster-secret-file", secret]
            n.serves_strangers = False
        self.tls = self.authority.context("admin")
        chain, key = self.authority.user("admin")
        self.command_flags = ["--tls-ca", self.authority.ca, "--tls-cert", chain, "--tls-key", key]

    def start_without_users(self) -> None:
        for n in self.nodes:
            n.start()
        wait_until(lambda: all(n.is_ready() for n in self.nodes), "all nodes are ready")

    def start(self) -> Node:
        self.start_without_users()
        first = self.nodes[0]
        done = self.run(self.anonymous(), "user", "set", "admin", "on", "role=admin",
                        f">{self.password('admin')}", on=first)
        expect(done.returncode == 0, f"the first user: {done.stderr}")
        self.quorate("user", "set", "default", "off")
        leader: Node = self.wait_ready()
        return leader

    @staticmethod
    def password(user: str) -> str:
        return f"{user}-password"

    def add_user(self, name: str, *rules: str) -> None:
        self.quorate("user", "set", name, "on", f">{self.password(name)}", *rules)

    def anonymous(self) -> Login:
        return {"QUORATE_TLS_CA": self.authority.ca}

    def by_password(self, user: str) -> Login:
        return self.anonymous() | {"QUORATE_USER": user, "QUORATE_PASSWORD": self.password(user)}

    def by_certificate(self, user: str) -> Login:
        chain, key = self.authority.user(user)
        return self.anonymous() | {"QUORATE_TLS_CERT": chain, "QUORATE_TLS_KEY": key}

    def admin_address(self, node: Node | None = None) -> str:
        node = node or self.nodes[0]
        return f"{node.host}:{node.admin_port}"

    def redis_address(self, node: Node | None = None) -> str:
        node = node or self.nodes[0]
        return f"{node.host}:{node.redis_port}"

    def run(self, login: Login, *words: str, on: Node | None = None, names_node: bool = True,
            text: str = "", watchdog: int = WATCHDOG) -> subprocess.CompletedProcess[str]:
        """A command on the script's host, or on the host of the node `on`, which it then asks."""
        at = ["--node", self.admin_address(on)] if names_node else []
        done: subprocess.CompletedProcess[str] = run_limited(
            [*(on.prefix if on else []), binary(), *words, *at], watchdog, env=environment(login),
            input=text, cwd=self.dir)
        return done
