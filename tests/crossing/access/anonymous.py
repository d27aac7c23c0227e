"""Other hosts get nothing without credentials. Each node has a network namespace, and this script
is the other host."""
import functools
import http.client
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

from lib.cluster import (EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster, Node, binary, http_get,
                         run_limited)
from lib.ledger import FLAGS as LEDGER_FLAGS
from lib.ledger import Agent, open_ledger
from lib.namespaces import Network
from lib.patience import TRANSIENT
from lib.released import LEVEL_2, RELEASED, newest_level, released_binary
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed
from lib.tls import Authority

PASSWORD = "admin-password"
ETCD_PORT = 2379  # in the node's own namespace
OWN_ADDRESS = "10.77.0.254"  # on the bridge of lib.namespaces.Network
CLOSE = "quorate settings anonymous=local"


class Host(Node):
    """A node that has --insecure only if its flags say so."""

    def command(self) -> list[str]:
        return [word for word in super().command() if word != "--insecure"] + (
            ["--insecure"] if self.is_insecure else [])

    is_insecure = False


@functools.cache
def network() -> Network:
    return Network([1, 2, 3, 4])


@contextmanager
def one_host(directory: str, name: str, program: str | None = None) -> Iterator[Host]:
    flags = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(directory, name), 1, flags, binary_file=program) as cluster:
        cluster.nodes = [Host(cluster, 1)]
        network().take(cluster)
        yield start(cluster.nodes[0])


def start(node: Host) -> Host:
    node.start()
    wait_until(node.is_ready, lambda: f"the node is ready: {node.log_since_start()}")
    return node


def new_host(cluster: Cluster, *flags: str) -> Host:
    """A node that joins when it is started."""
    joiner = Host(cluster, len(cluster.nodes) + 1)
    joiner.joins = True
    joiner.flags = list(flags)
    cluster.nodes.append(joiner)
    network().take(cluster)
    return joiner


def secret_of(node: Node) -> list[str]:
    return ["--cluster-secret-file", os.path.join(node.dir, "secret")]


def upgrade(node: Host) -> None:
    node.terminate()
    node.cluster.binary = binary()
    start(node)


def command_at(node: Node, *words: str) -> list[str]:
    return [*node.prefix, node.cluster.binary, *words, "--node", f"{node.host}:{node.admin_port}"]


def locally(node: Node, *words: str) -> str:
    """Run a command on the node's own host until it has an outcome, which must be success."""
    def outcome() -> subprocess.CompletedProcess[str] | None:
        done = run_limited(command_at(node, *words))
        is_early = any(sign in done.stderr for sign in (*TRANSIENT, "LOADING", "NOTFOUNDED"))
        return None if done.returncode and is_early else done
    done = wait_until(outcome, f"{words} has an outcome", every=0.1)
    expect(done.returncode == 0, f"{words}: {done.stdout}{done.stderr}")
    return str(done.stdout)


def writes(node: Node, *login: str) -> bool:
    try:
        with node.client() as client:
            if login:
                client.call("AUTH", *login)
            return bool(client.call("SET", "k", "v") == "OK")
    except (Closed, OSError):
        return False


def expect_closed(node: Node, when: str) -> None:
    for login in ((), ("default", "any"), ("orders", "any"), ("guest", "any")):
        expect(not writes(node, *login), f"{when}: another host writes as {login}")
    status, _ = http_get(node.host, node.admin_port, "/v1/users")
    expect(status in (401, 403), f"{when}: the admin port answers {status}")


def add_users(node: Node) -> None:
    locally(node, "ks", "create", "orders", "replicas=1", "--accept-risk")
    locally(node, "user", "set", "admin", "on", "role=admin", f">{PASSWORD}")
    locally(node, "user", "set", "guest", "on", "nopass", "role=admin")


def get_locally(node: Node, path: str) -> str:
    get = (f"import http.client; c = http.client.HTTPConnection('{node.host}', {node.admin_port}); "
           f"c.request('GET', '{path}'); print(c.getresponse().read().decode())")
    return str(network().inside(node.id, sys.executable, "-c", get))


def expect_warnings(node: Node, remedy: str, metric: str = "access_anonymous_remote") -> None:
    # The log warns once, perhaps before the running members have confirmed the secret.
    logged = remedy.removesuffix(" 3;")
    wait_until(lambda: logged in node.log_since_start(), "the log names the remedy")
    expect(remedy in locally(node, "status"), "status names no remedy")
    wait_until(lambda: remedy in get_locally(node, "/v1/survey"), "the page names the remedy")
    expect(f"\nquorate_{metric} 1\n" in get_locally(node, "/metrics"), "the metric does not warn")


def new_cluster(directory: str) -> None:
    with one_host(directory, "new") as node:
        expect_closed(node, "before the first user")
        add_users(node)
        expect(writes(node, "admin", PASSWORD), "the administrator is refused")
        expect_closed(node, "after the first user")
        expect("without a password" not in locally(node, "status"), "status warns")

        node.terminate()
        node.is_insecure = True
        start(node)
        wait_until(lambda: writes(node) and writes(node, "guest", "any"), "--insecure opens it")
        expect_warnings(node, "start it without --insecure")

        locally(node, "user", "set", "default", "off")
        expect(not writes(node, "orders", "any"), "a keyspace's name still logs in")
        expect(writes(node, "guest", "any"), "a user that was made by hand was turned off")

        node.terminate()
        node.is_insecure = False
        start(node)
        expect_closed(node, "after --insecure was dropped")


def etcd_call(node: Node, path: str, token: str = "", **body: str) -> dict[str, str]:
    with closing(http.client.HTTPConnection(node.host, ETCD_PORT, timeout=WATCHDOG)) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token})
        return dict(json.load(connection.getresponse()))


def etcd_listener(directory: str) -> None:
    def expect_refused(text: str) -> None:
        for path in ("kv/put", "kv/range", "auth/user/add", "cluster/member/list", "lease/grant"):
            reply = etcd_call(node, path, key="aw==", name="me")
            expect(text in reply.get("message", ""), f"{path}: {reply}")
        expect(http_get(node.host, ETCD_PORT, "/metrics")[0] != 200, "/metrics is served")

    with one_host(directory, "etcd") as node:
        locally(node, "ks", "create", "etcd", "model=etcd", "replicas=1", "--accept-risk")
        node.terminate()
        node.flags += ["--etcd", f"{node.host}:{ETCD_PORT}"]
        start(node)
        wait_until(lambda: "only local clients" in str(etcd_call(node, "auth/status")),
                   "the etcd listener says why it refuses another host")
        expect_refused("only local clients")
        add_users(node)
        expect_refused("user name is empty")
        for name in ("default", "etcd", "guest"):
            reply = etcd_call(node, "auth/authenticate", name=name, password="any")
            expect("token" not in reply, f"{name} gets a token without a password")
        token = etcd_call(node, "auth/authenticate", name="admin", password=PASSWORD)["token"]
        expect("header" in etcd_call(node, "kv/put", token, key="aw=="), "admin is refused")


def node_without_a_map(directory: str) -> None:
    """The new node announces an address at which no node listens."""
    with one_host(directory, "mapless") as node:
        add_users(node)
        wait_until(lambda: os.path.exists(secret_of(node)[1]), "the cluster has a secret")
        joiner = new_host(node.cluster, *secret_of(node), "--announce", Network.address(4))
        joiner.flags += ["--etcd", f"{joiner.host}:{ETCD_PORT}"]
        joiner.start()

        def says_why() -> bool:
            with suppress(OSError):
                return "cluster map" in http_get(joiner.host, joiner.admin_port, "/v1/nodes")[1]
            return False

        wait_until(says_why, "the admin port says why it refuses another host")
        reply = http_get(joiner.host, ETCD_PORT, "/metrics")
        expect(reply[0] == 503 and "no leader" in reply[1], f"the etcd port answers {reply}")
        expect(not writes(joiner), "the Redis port serves another host")


def upgraded_cluster(directory: str) -> None:
    with one_host(directory, "upgraded", released_binary(LEVEL_2)) as node:
        add_users(node)
        wait_until(lambda: writes(node), "the release serves anonymous clients")
        upgrade(node)
        wait_until(lambda: writes(node) and writes(node, "orders", "any"), "they are still served")
        expect_warnings(node, CLOSE)

        joiner = start(new_host(node.cluster, *secret_of(node)))
        wait_until(lambda: writes(joiner), "a new node serves them too")

        raise_level(node)
        with node.client() as connected:
            connected.must("SET", "k", "v")
            locally(node, *CLOSE.split()[1:])
            expect(connected.call("GET", "k").startswith("NOAUTH"), "an open connection reads on")
        wait_until(lambda: not writes(joiner), "the other node has the setting")
        for each in node.cluster.nodes:
            expect_closed(each, "after the command")
            expect(writes(each, "admin", PASSWORD), "the administrator is refused")


def raise_level(node: Node) -> None:
    level = newest_level(binary())

    def is_raised() -> bool:
        run_limited(command_at(node, "version", "raise"))  # refused until all nodes are known
        return f"level {level}, map" in locally(node, "status")
    wait_until(is_raised, f"the cluster works at level {level}", every=0.2)


def upgraded_cluster_without_users(directory: str) -> None:
    with one_host(directory, "first-release", released_binary(RELEASED)) as node:
        upgrade(node)
        raise_level(node)
        expect(writes(node), "the upgrade closed it")
        expect_warnings(node, CLOSE)
        locally(node, *CLOSE.split()[1:])
        expect_closed(node, "after the command")
        wait_until(lambda: os.path.exists(os.path.join(node.dir, "secret")), "peers need a secret")


@contextmanager
def three_upgraded_hosts(directory: str, name: str) -> Iterator[list[Host]]:
    flags = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(directory, name), 3, flags,
                 binary_file=released_binary(RELEASED), extra_ports=1) as cluster:
        hosts = [Host(cluster, number) for number in (1, 2, 3)]
        cluster.nodes = list(hosts)
        network().take(cluster)
        cluster.start()
        cluster.make_whole()
        for node in hosts:
            upgrade(node)
        yield hosts


def new_nodes_of_an_open_cluster(directory: str) -> None:
    with three_upgraded_hosts(directory, "open") as hosts:
        hosts[2].kill9()
        hosts[2].wipe()
        start(hosts[2])
        wait_until(lambda: writes(hosts[2]), "the node on a new disk serves other hosts")

        joiner = start(new_host(hosts[0].cluster))
        wait_until(lambda: writes(joiner), "a node that joins serves other hosts")
        expect_warnings(joiner, CLOSE)


def closed_with_a_member_down(directory: str) -> None:
    with three_upgraded_hosts(directory, "member-down") as (node, _, absent):
        raise_level(node)
        absent.kill9()
        locally(node, *CLOSE.split()[1:])
        remedy = "secret has not reached node 3;"
        wait_until(lambda: remedy in locally(node, "status"), "status names the member", every=0.2)
        expect_warnings(node, remedy, "access_unproven_peers")

        joiner = new_host(node.cluster)
        joiner.start()
        wait_until(lambda: not joiner.alive() or joiner.is_ready(), "the JOIN has an answer")
        expect(not os.path.exists(os.path.join(joiner.dir, "secret")), "it was given the secret")
        expect("--cluster-secret-file" in joiner.log(), f"no remedy is named: {joiner.log()}")
        joiner.flags = secret_of(node)
        start(joiner)

        start(absent)
        wait_until(lambda: "quorate_access_unproven_peers 0" in get_locally(node, "/metrics"),
                   "the warning ends", every=0.2)


def expect_stays_closed(node: Host, when: str) -> None:
    def has_decided() -> bool:
        with open(os.path.join(node.dir, "guard"), encoding="ascii") as guard:
            return "users=yes" in guard.read()
    wait_until(has_decided, f"{when}: the node has seen the users")
    wait_until(lambda: writes(node, "admin", PASSWORD), f"{when}: the administrator is served")
    expect_closed(node, when)


def upgraded_closed_cluster(directory: str) -> None:
    with one_host(directory, "closed", released_binary(LEVEL_2)) as node:
        upgrade(node)
        add_users(node)
        expect(writes(node, "admin", PASSWORD), "the administrator is refused")
        expect_closed(node, "after the first user")

        joiner = start(new_host(node.cluster, *secret_of(node)))
        expect_stays_closed(joiner, "at a node that joins")
        raise_level(node)
        joiner.terminate()
        os.remove(os.path.join(joiner.dir, "guard"))
        expect_stays_closed(start(joiner), "after the raise, without the file `guard`")


def restored_cluster(directory: str) -> None:
    backup = os.path.join(directory, "open.backup")
    with one_host(directory, "source", released_binary(LEVEL_2)) as node:
        add_users(node)
        upgrade(node)
        locally(node, "backup", backup)
    with one_host(directory, "target") as node:
        locally(node, "restore", backup)
        expect(writes(node, "admin", PASSWORD), "the restored administrator is refused")
        expect_closed(node, "after the restore")


def refusals_over_tls(directory: str) -> None:
    """The node must finish the handshake before it closes the connection."""
    authority = Authority(os.path.join(directory, "certs"))
    with one_host(directory, "tls") as node:
        node.terminate()
        node.flags = authority.node_flags()
        node.cluster.tls = authority.context()
        node.cluster.tls.check_hostname = False
        start(node)
        with node.client() as client:
            reply = client.call("PING")
        expect(str(reply).startswith("DENIED"), f"another host gets {reply!r}")


def agent_on_a_network_address(directory: str) -> None:
    """Here the agent runs beside this script, and a namespace is the other host."""
    def from_other_host(port: int) -> str:
        ping = (f"import socket; s = socket.create_connection(('{OWN_ADDRESS}', {port})); "
                "s.sendall(b'PING\\r\\n'); print(s.recv(200))")
        return str(network().inside(1, sys.executable, "-c", ping))

    with Cluster(os.path.join(directory, "agent"), 4, LEDGER_FLAGS, extra_ports=1) as cluster:
        cluster.start()
        ledger = open_ledger(cluster)
        port = EXTRA_PORT + cluster.offset
        with Agent(cluster, ledger, "--listen", f"0.0.0.0:{port}") as agent:
            expect("-DENIED" in from_other_host(port), "another host is served")
            with Client(OWN_ADDRESS, port) as client:
                client.must("SET", "k", "v")
        with subprocess.Popen(agent.command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True) as again:
            first_line = again.stdout.readline() if again.stdout else ""
            again.kill()
        expect("start the agent with --insecure" in first_line, f"it starts with {first_line!r}")
        with Agent(cluster, ledger, "--insecure", "--listen", f"0.0.0.0:{port}"):
            expect("+PONG" in from_other_host(port), "--insecure does not serve another host")


CASES = [
    ("a new cluster serves no other host without credentials", new_cluster),
    ("the etcd listener serves no other host without credentials", etcd_listener),
    ("a node without the cluster map does not claim that there are no users", node_without_a_map),
    ("an upgraded cluster goes on serving anonymous clients, and warns until it is closed",
     upgraded_cluster),
    ("one command closes an upgraded cluster that has no users", upgraded_cluster_without_users),
    ("new disks and nodes of an open cluster need no new flag", new_nodes_of_an_open_cluster),
    ("a closed cluster refuses to be joined, and warns, while a member lacks the secret",
     closed_with_a_member_down),
    ("neither the first user nor a new node opens an upgraded cluster", upgraded_closed_cluster),
    ("a backup of an open cluster does not open the one it is restored into", restored_cluster),
    ("another host learns over TLS why it is refused", refusals_over_tls),
    ("an agent serves other hosts only with --insecure", agent_on_a_network_address),
]
