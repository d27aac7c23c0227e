"""Named listeners, each with its own advertised address, TLS mode and anonymous user."""
import tempfile
from pathlib import Path

from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.kafka import KafkaCluster, output_of
from lib.kafka_wire import Connection, Error
from lib.patience import administer
from lib.released import released_binary
from lib.report import WATCHDOG, expect, wait_until
from lib.topics import equal

NAMES = ("inside", "outside")
BROKER = 4  # a resource type


def new_cluster(directory, nodes, *flags, **options):
    return KafkaCluster(tempfile.mkdtemp(dir=directory), nodes,
                        ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *flags],
                        extra_ports=len(NAMES) * nodes, **options)


def port(node, name):
    first = EXTRA_PORT + node.cluster.offset + node.cluster.ports_per_listener
    return first + len(NAMES) * (node.id - 1) + NAMES.index(name)


def add_listeners(node):
    for name in NAMES:
        node.flags += ["--kafka-listener", f"{name}=127.0.0.1:{port(node, name)}"]


def metadata(at, tls=None, version=9):
    """Without a login. None: the node closes the connection."""
    try:
        with Connection("127.0.0.1", at, tls) as c:
            return c.call("Metadata", version, topics=None)
    except TimeoutError:
        raise
    except OSError:
        return None


def brokers(at, tls=None):
    reply = metadata(at, tls)
    return reply and [(b.host, b.port) for b in reply.brokers]


def kcat(cluster, name, *words, text=""):
    config = cluster.librdkafka_config() if name == "outside" else {}
    config["bootstrap.servers"] = ",".join(f"127.0.0.1:{port(n, name)}"
                                           for n in cluster.nodes if n.serving())
    return run_limited(["kcat", "-m", str(WATCHDOG), *(f"-X{k}={v}" for k, v in config.items()),
                        *words], input=text)


def check_described(cluster, node):
    result, = cluster.call("DescribeConfigs", 4, at=node, resources=[
        {"resource_type": BROKER, "resource_name": str(node.id)}]).results
    both = f"DEFAULT://{cluster.bootstrap(node)},INSIDE://127.0.0.1:{port(node, 'inside')}"
    equal({c.name: c.value for c in result.configs if "listener" in c.name}, {
        "listeners": f"{both},OUTSIDE://127.0.0.1:{port(node, 'outside')}",
        "advertised.listeners": f"{both},OUTSIDE://localhost:{port(node, 'outside')}",
        "listener.security.protocol.map": "DEFAULT:SSL,INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL"})
    equal([(each["name"], each["requires-tls"], each["has-anonymous-user"])
           for each in node.ask("/v1/local")["kafka"]["listeners"]],
          [("DEFAULT", True, True), ("INSIDE", False, True), ("OUTSIDE", True, False)])


def through_a_kill(directory):
    with new_cluster(directory, 3, "--kafka-listener-tls", "inside=off", "--reactors", "2",
                     "--kafka-listener-anonymous-user", "INSIDE=pods",
                     "--kafka-anonymous-user", "pods", tls=True, users=True) as cluster:
        for node in cluster.nodes:
            add_listeners(node)
            node.flags += ["--kafka-listener-announce",
                           f"outside=localhost:{port(node, 'outside')}"]
        cluster.start()
        administer(cluster, "user", "set", "pods", "on", "allow=read,write:topic:orders",
                   "allow=read:group:inside")
        for topic in "orders", "private":
            cluster.create_topic(topic)
        inside = [("127.0.0.1", port(n, "inside")) for n in cluster.nodes]
        for node in cluster.nodes:
            wait_until(lambda n=node: brokers(port(n, "inside")) == inside, "inside addresses")
            equal([t.name for t in metadata(port(node, "inside")).topics], ["orders"])
            expect(not metadata(port(node, "inside"), cluster.tls), "TLS is not off")
            expect(not metadata(port(node, "outside"), cluster.tls), "no login is required")
            expect(not metadata(cluster.kafka_port(node)), "--kafka accepts plaintext")
            check_described(cluster, node)
        equal(output_of(kcat(cluster, "outside", "-L")).count(" at localhost:"), 3)

        def produce():
            for name in NAMES:
                output_of(kcat(cluster, name, "-P", "-t", "orders", "-Xenable.idempotence=true",
                               text=f"{name}\n"))

        def consume(name, *words):
            return output_of(kcat(cluster, name, "-Xauto.offset.reset=earliest", *words)).split()

        produce()
        for name in NAMES:
            equal(consume(name, "-c2", "-G", name, "orders"), [*NAMES])
        cluster.partition_leader("orders").kill9()
        cluster.partition_leader("orders")
        produce()
        cluster.start()
        for name in NAMES:
            equal(consume(name, "-C", "-e", "-t", "orders"), [*NAMES, *NAMES])


def only_named_listeners_have_tls(directory):
    with new_cluster(directory, 1, "--tls", "off", "--kafka-listener-tls",
                     "outside=on,inside=optional", tls=True) as cluster:
        node, tls = cluster.node(1), cluster.tls
        cluster.tls, cluster.command_flags = None, []
        add_listeners(node)
        Cluster.start(cluster)
        ports = cluster.kafka_port(node), port(node, "inside"), port(node, "outside")
        wait_until(lambda: brokers(ports[0]), "the broker answers")
        equal([(bool(brokers(at)), bool(brokers(at, tls))) for at in ports],
              [(True, False), (True, True), (False, True)])


def half_upgraded(directory):
    with new_cluster(directory, 3, binary_file=released_binary("8547c5c2")) as cluster:
        cluster.start()
        cluster.create_topic("orders", partitions=6, replicas=1)
        cluster.binary = binary()
        upgraded = cluster.nodes[:2]
        for node in upgraded:
            node.kill9()
            add_listeners(node)
            cluster.start()
        at = port(upgraded[0], "inside")
        wait_until(lambda: brokers(at) == [("127.0.0.1", port(n, "inside")) for n in upgraded],
                   "only the brokers with the listener are listed")
        for node in cluster.nodes:
            equal(brokers(cluster.kafka_port(node)),
                  [("127.0.0.1", cluster.kafka_port(n)) for n in cluster.nodes])
        for partition in range(6):
            cluster.kcat("-P", "-t", "orders", "-p", str(partition), text="a record\n")

        def reports(version, error):
            topic, = (t for t in metadata(at, version=version).topics if t.name == "orders")
            return all((p.error_code, p.leader_id) ==
                       ((error, -1) if p.replica_nodes == [3] else (0, p.replica_nodes[0]))
                       for p in topic.partitions)

        wait_until(lambda: reports(9, Error.LISTENER_NOT_FOUND) and
                   reports(5, Error.LEADER_NOT_AVAILABLE), "node 3 is no leader for these clients")


def config_check(directory):
    def check(flags):
        words, path = ["--dir", directory, *flags.split()], Path(directory, "node.yaml")
        pairs = zip(words[::2], words[1::2], strict=True)
        path.write_text("".join(f'{flag[2:]}: "{value}"\n' for flag, value in pairs), "utf-8")
        return run_limited([binary(), "config", "check", str(path)])

    good = "--kafka 127.0.0.1:9092 --kafka-listener a=127.0.0.1:9094"
    with new_cluster(directory, 1, tls=True) as cluster:
        mutual = " ".join(cluster.authority.node_flags()) + " --tls-auth-clients yes"
        output_of(check(f"{good} {mutual}"))
        for flags, reason in (
                ("--kafka-listener a=127.0.0.1:9094", "with --kafka"),
                (f"{good},", "NAME="),
                (f"{good},{'b' * 32}=127.0.0.1:9095", "1 to 31"),
                (f"{good},b=9095", "HOST:PORT"),
                (f"{good},A=127.0.0.1:9095", "twice"),
                (f"{good},default=127.0.0.1:9095", "reserved"),
                (f"{good},b=127.0.0.2:9092", "has this port"),
                (f"{good},b=127.0.0.2:6379", "has this port"),
                (f"{good} --s3 127.0.0.2:9094", "has this port"),
                (good + "".join(f",n{i}=127.0.0.1:910{i}" for i in range(4)), "at most 4"),
                (f"{good} --kafka-listener-announce a=0.0.0.0:1", "wildcard"),
                (f"{good} --kafka-listener-anonymous-user a=", "NAME=USER"),
                (f"{good} --kafka-listener-tls b=off", "has this name"),
                (f"{good} --kafka-listener-tls a=yes", "off, optional or on"),
                (f"{good} --kafka-listener-tls a=on", "needs a certificate"),
                (f"{good} {mutual} --kafka-listener-tls a=optional", "must be on")):
            done = check(flags)
            expect(done.returncode and reason in done.stdout + done.stderr, f"{flags}: {done}")


CASES = [
    ("named listeners have their own addresses, TLS and logins, through a kill", through_a_kill),
    ("a named listener can be the only port with TLS", only_named_listeners_have_tls),
    ("named listeners leave a half-upgraded cluster unharmed", half_upgraded),
    ("config check explains a wrong named listener", config_check),
]
