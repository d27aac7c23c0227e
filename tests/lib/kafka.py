"""Clusters that serve the Kafka protocol, Quorate's and Kafka's own, and their clients.

    with KafkaCluster(directory) as cluster:        # or RealKafka(directory)
        cluster.start()
        cluster.create_topic("events", partitions=3, configs={"retention.ms": 60000})
        cluster.kcat("-P", "-t", "events", text="a\\nb\\n")     # its output; Failed if it fails
        cluster.tool("TopicCommand", "--describe")              # one of Kafka's own tools
        cluster.produce("events", 0, ["c"])                     # raw; the base offset
        with cluster.connect(cluster.partition_leader("events", 0)) as c:
            c.call("ListOffsets", 7, ...)                       # see lib/kafka_wire.py

Clients other than kcat are installed on first use, into the cache of lib/etcd.py.
"""
import contextlib
import hashlib
import importlib
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from lib import kafka_wire
from lib.cluster import DIE_WITH_PARENT, Cluster, Node, run_limited
from lib.etcd import PEERS, conda, locked
from lib.install import install
from lib.kafka_wire import Connection, Error
from lib.report import WATCHDOG, Skip, expect, wait_until

KAFKA_VERSION = "4.4.0"
KAFKA_ARTIFACTS = ("kafka_2.13", "kafka-tools")
SLF4J = "org.slf4j:slf4j-simple:2.0.20"
TOOLS = {"ConsumerGroupCommand": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
         "ConsoleConsumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
         "ConsoleShareConsumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
         "ShareGroupCommand": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
         "ReassignPartitionsCommand": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"}
# A short-lived JVM spends most of its time in the optimising compiler.
SHORT_LIVED = ("-Xmx512M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")

# The request had no effect, and another node or a later attempt can serve it.
NOT_HERE = {Error.UNKNOWN_TOPIC_OR_PARTITION, Error.LEADER_NOT_AVAILABLE,
            Error.NOT_LEADER_OR_FOLLOWER, Error.OFFSET_NOT_AVAILABLE}
EARLIEST, LATEST = -2, -1


def now_ms():
    return time.time_ns() // 10**6


def installed(name, fill):
    """A directory of the cache that fill(directory) has filled once."""
    place = PEERS / name
    with locked(place):
        if not (place / "installed").exists():
            shutil.rmtree(place, ignore_errors=True)
            place.mkdir()
            fill(place)
            (place / "installed").touch()
    return place


def java_program(name):
    """java or mvn: the machine's if it has Maven, else those of conda-forge."""
    return name if shutil.which("mvn") else str(conda("java-25", "openjdk=25", "maven") / name)


def maven(name, wanted):
    """The directory of these artifacts and of all that they need. Each is written as
    "group:artifact:version", and may end with ":classifier"."""
    def dependency(artifact):
        parts = zip(("groupId", "artifactId", "version", "classifier"), artifact.split(":"),
                    strict=False)
        fields = "".join(f"<{tag}>{text}</{tag}>" for tag, text in parts)
        return f"<dependency>{fields}</dependency>"

    dependencies = "".join(map(dependency, [SLF4J, *wanted]))  # the first chooses slf4j-api

    def fill(place):
        (place / "pom.xml").write_text(
            "<project><modelVersion>4.0.0</modelVersion><groupId>tests</groupId><artifactId>jars"
            f"</artifactId><version>1</version><dependencies>{dependencies}</dependencies></project>")
        install([java_program("mvn"), "-q", "-B", "-f", str(place / "pom.xml"),
                 "dependency:copy-dependencies", "-DincludeScope=runtime",
                 f"-DoutputDirectory={place}"])

    return installed(f"{name}-{hashlib.sha256(dependencies.encode()).hexdigest()[:12]}", fill)


def jars(version=KAFKA_VERSION, artifacts=KAFKA_ARTIFACTS):
    """The directory of these artifacts of org.apache.kafka and of all that they need."""
    return maven(f"{artifacts[0]}-{version}",
                 [f"org.apache.kafka:{name}:{version}" for name in artifacts])


def java(main, *words, directory=None, classes=None, options=SHORT_LIVED, log_level="error"):
    """The command of a class or a .java file. A name without a dot is one of Kafka's tools, unless
    there is a directory of `classes`."""
    if "." not in main and not classes:
        main = TOOLS.get(main, f"org.apache.kafka.tools.{main}")
    path = f"{directory or jars()}/*" + (f":{classes}" if classes else "")
    return [java_program("java"), *options, f"-Dorg.slf4j.simpleLogger.defaultLogLevel={log_level}",
            "-cp", path, main, *map(str, words)]


def python_package(name, version):
    """Makes a package of PyPI importable."""
    place = installed(f"{name}-{version}-{sys.implementation.cache_tag}", lambda place: (
        install([sys.executable, "-m", "venv", str(place / "venv")]),
        install([str(place / "venv/bin/pip"), "install", "-q", "--target", str(place / "modules"),
                 f"{name}=={version}"])))
    sys.path.append(str(place / "modules"))


def confluent_kafka():
    """The module confluent_kafka, with its `admin`. It contains librdkafka of the same version."""
    python_package("confluent-kafka", "2.16.2")
    importlib.import_module("confluent_kafka.admin")
    return sys.modules["confluent_kafka"]


def kafkajs_env():
    """The environment in which a script of node can require("kafkajs")."""
    place = installed("kafkajs-2.2.4", lambda place: install(
        ["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", str(place),
         "kafkajs@2.2.4"]))
    return os.environ | {"NODE_PATH": str(place / "node_modules"),
                         "KAFKAJS_NO_PARTITIONER_WARNING": "1"}


def output_of(done):
    name = " ".join(done.args[len(DIE_WITH_PARENT):])
    expect(done.returncode == 0, f"{name}: {done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


@contextlib.contextmanager
def running(words, **options):
    """A client that runs beside the test. Its input and output are pipes, unless options differ."""
    options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True} | options
    with subprocess.Popen([*DIE_WITH_PARENT, *words], **options) as child:
        try:
            yield child
        finally:
            child.kill()


class Brokers:
    """What clients need of either kind of cluster. `at` is a node; the default is all of them.
    Clients send the cluster's `login` by SASL PLAIN."""

    def kafka_port(self, node):
        return self.listener_port("kafka", node)

    def bootstrap(self, at=None):
        return ",".join(f"127.0.0.1:{self.kafka_port(n)}" for n in ([at] if at else self.nodes))

    # ---- other people's clients ----

    def security_protocol(self):
        return ("SASL_" if self.login else "") + ("SSL" if self.authority else "PLAINTEXT")

    def librdkafka_config(self, at=None):
        """For kcat and confluent-kafka."""
        config = {"bootstrap.servers": self.bootstrap(at),
                  "security.protocol": self.security_protocol()}
        if self.authority:
            config["ssl.ca.location"] = self.authority.ca
        if self.login:
            config |= {"sasl.mechanism": "PLAIN", "sasl.username": self.login[0],
                       "sasl.password": self.login[1]}
        return config

    def java_config(self, extra=None):
        """The path of a new properties file for a Java client."""
        config = {"bootstrap.servers": self.bootstrap(),
                  "security.protocol": self.security_protocol()}
        if self.authority:
            config |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.ca}
        if self.login:
            config |= {"sasl.mechanism": "PLAIN", "sasl.jaas.config":
                       "org.apache.kafka.common.security.plain.PlainLoginModule required "
                       f'username="{self.login[0]}" password="{self.login[1]}";'}
        path = Path(self.dir, f"client-{time.monotonic_ns()}.properties")
        path.write_text("".join(f"{k}={v}\n" for k, v in (config | (extra or {})).items()))
        return str(path)

    def kcat_command(self, *words, at=None):
        if not shutil.which("kcat"):
            raise Skip("there is no kcat")
        settings = [f"-X{name}={value}" for name, value in self.librdkafka_config(at).items()]
        return ["kcat", "-m", str(WATCHDOG), *settings, *map(str, words)]

    def try_kcat(self, *words, at=None, text=""):
        """The CompletedProcess of kcat; `text` is its input."""
        return run_limited(self.kcat_command(*words, at=at), input=text, errors="replace")

    def kcat(self, *words, **options):
        return output_of(self.try_kcat(*words, **options))

    def try_tool(self, name, *words, config=None):
        """The CompletedProcess of one of Kafka's tools, as "TopicCommand"."""
        return run_limited(java(name, *words, "--bootstrap-server", self.bootstrap(),
                                "--command-config", self.java_config(config)), 5 * WATCHDOG)

    def tool(self, name, *words, **options):
        return output_of(self.try_tool(name, *words, **options))

    # ---- the raw client ----

    def connect(self, at=None, **options):
        at = at or next(node for node in self.nodes if node.serving())
        c = Connection("127.0.0.1", self.kafka_port(at), self.tls, **options)
        if self.login:
            c.call("SaslHandshake", 1, mechanism="PLAIN")
            reply = c.call("SaslAuthenticate", 1, auth_bytes="\0".join(["", *self.login]))
            expect(not reply.error_code, f"the login failed: {reply}")
        return c

    def call(self, api, version, /, at=None, **fields):
        """One request on a connection of its own."""
        with self.connect(at) as c:
            return c.call(api, version, **fields)

    def wait_serving(self):
        """Each running node lists every running node as a broker."""
        serving = [node for node in self.nodes if node.serving()]

        def lists_all(node):
            try:
                brokers = self.call("Metadata", 9, at=node, topics=[]).brokers
            except OSError:
                return False
            return {b.node_id for b in brokers} >= {n.id for n in serving}

        for node in serving:
            wait_until(lambda node=node: lists_all(node), f"node {node.id} lists all brokers", 0.05)

    def topic_metadata(self, topic, at=None):
        """A starting node closes the connection until it knows the topic. Clients ask again."""
        def attempt():
            with contextlib.suppress(kafka_wire.Closed):
                return self.call("Metadata", 12, at=at, topics=[{"name": topic}],
                                 allow_auto_topic_creation=False).topics

        return wait_until(attempt, f"a node answers Metadata for {topic}", 0.005)[0]

    def create_topic(self, name, partitions=1, replicas=-1, configs=None):
        """Returns the topic's id, when every running node knows a leader of each partition."""
        topic = {"name": name, "num_partitions": partitions, "replication_factor": replicas,
                 "configs": [{"name": k, "value": str(v)} for k, v in (configs or {}).items()]}
        transient = {Error.REQUEST_TIMED_OUT, Error.NOT_CONTROLLER}
        results = []

        def has_outcome():
            results.extend(self.call("CreateTopics", 7, topics=[topic], timeout_ms=30000).topics)
            return results[-1].error_code not in transient

        def has_leaders(node):
            found = self.topic_metadata(name, node)
            return not found.error_code and all(p.leader_id >= 0 for p in found.partitions)

        wait_until(has_outcome, lambda: f"{name} is created: {results[-1]}", 0.1)
        made_before = len(results) > 1 and results[-1].error_code == Error.TOPIC_ALREADY_EXISTS
        expect(not results[-1].error_code or made_before, f"{name} is not created: {results[-1]}")
        wait_until(lambda: all(has_leaders(n) for n in self.nodes if n.serving()),
                   f"each partition of {name} has a leader", 0.05)
        return self.topic_metadata(name).topic_id

    def ask_leader(self, topic, partition, ask):
        """(node, reply) for the first reply of ask(node) that is not about another leader."""
        seen = None

        def attempt():
            nonlocal seen
            seen = self.topic_metadata(topic)
            leaders = [p.leader_id for p in seen.partitions if p.partition_index == partition]
            for node in self.nodes:
                if node.id in leaders and node.serving():
                    seen = ask(node)
                    return None if seen.error_code in NOT_HERE else (node, seen)
            return None

        return wait_until(attempt, lambda: f"a leader of {topic}/{partition}: {seen}", 0.05)

    def list_offset(self, node, topic, partition, timestamp):
        wanted = {"partition_index": partition, "timestamp": timestamp}
        return self.call("ListOffsets", 7, at=node, replica_id=-1, topics=[
            {"name": topic, "partitions": [wanted]}]).topics[0].partitions[0]

    def partition_leader(self, topic, partition=0):
        """The node that answers as the leader."""
        return self.ask_leader(topic, partition,
                               lambda node: self.list_offset(node, topic, partition, LATEST))[0]

    def offset_at(self, topic, partition=0, timestamp=LATEST):
        """The end offset, the start offset (EARLIEST), or the first one at or after a time."""
        _, reply = self.ask_leader(topic, partition,
                                   lambda node: self.list_offset(node, topic, partition, timestamp))
        expect(not reply.error_code, f"ListOffsets of {topic}/{partition}: {reply}")
        return reply.offset

    def try_produce(self, topic, partition, records):
        """The partition's reply. `records` are the bytes of a batch, or what kafka_wire.batch
        takes."""
        data = records if isinstance(records, bytes) else kafka_wire.batch(records, now_ms())
        topics = [{"name": topic, "partition_data": [{"index": partition, "records": data}]}]
        return self.ask_leader(topic, partition, lambda node: self.call(
            "Produce", 9, at=node, acks=-1, timeout_ms=WATCHDOG * 500,
            topic_data=topics).responses[0].partition_responses[0])[1]

    def produce(self, topic, partition, records):
        reply = self.try_produce(topic, partition, records)
        expect(not reply.error_code, f"Produce to {topic}/{partition}: {reply}")
        return reply.base_offset

    def try_fetch(self, topic, partition, offset):
        """The partition's reply, at once."""
        wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
        return self.ask_leader(topic, partition, lambda node: self.call(
            "Fetch", 12, at=node,
            topics=[{"topic": topic, "partitions": [wanted]}]).responses[0].partitions[0])[1]

    def consume(self, topic, partition=0, offset=None):
        """Each kafka_wire.Record from an offset, or from the start, to the present end."""
        offset = self.offset_at(topic, partition, EARLIEST) if offset is None else offset
        end, found = self.offset_at(topic, partition), []
        while offset < end:
            reply = self.try_fetch(topic, partition, offset)
            batches = list(kafka_wire.batches(reply.records))
            expect(batches, f"Fetch of {topic}/{partition} at {offset} of {end}: {reply}")
            found += [r for r in kafka_wire.records(reply.records) if r.offset >= offset]
            offset = batches[-1].base_offset + batches[-1].last_offset_delta + 1
        return found

    def coordinator(self, group):
        """The running node that FindCoordinator names."""
        def find():
            reply = self.call("FindCoordinator", 3, key=group)
            return next((n for n in self.nodes
                         if not reply.error_code and n.id == reply.node_id and n.serving()), None)

        return wait_until(find, f"{group} has a coordinator", 0.05)

    def commit(self, group, topic, offsets):
        """`offsets` are by partition. The client is no member of the group."""
        partitions = [{"partition_index": p, "committed_offset": o} for p, o in offsets.items()]

        def is_committed():
            reply = self.call("OffsetCommit", 8, at=self.coordinator(group), group_id=group,
                              topics=[{"name": topic, "partitions": partitions}])
            return not any(p.error_code for p in reply.topics[0].partitions)

        wait_until(is_committed, f"{group} commits offsets of {topic}", 0.1)

    def committed_offsets(self, group, topic):
        """By partition; empty while the coordinator changes."""
        reply = self.call("OffsetFetch", 7, at=self.coordinator(group), group_id=group)
        return {p.partition_index: p.committed_offset
                for found in reply.topics if found.name == topic for p in found.partitions}


class KafkaCluster(Brokers, Cluster):
    """Quorate nodes that each listen for the Kafka protocol."""

    def __init__(self, directory, nodes=3, flags=(), **options):
        super().__init__(directory, nodes, flags, listeners=["kafka"], **options)

    def start(self):
        leader = super().start()
        self.wait_serving()
        return leader


class KafkaNode(Node):
    """A broker that is also a controller, on the node's peer port."""

    def properties(self):
        cluster, copies = self.cluster, min(len(self.cluster.nodes), 3)
        client = f"PLAINTEXT://{cluster.bootstrap(self)}"
        return {
            "process.roles": "broker,controller", "node.id": self.id, "log.dirs": self.dir,
            "controller.quorum.voters": ",".join(f"{n.id}@127.0.0.1:{n.peer_port}"
                                                 for n in cluster.nodes),
            "listeners": f"{client},CONTROLLER://127.0.0.1:{self.peer_port}",
            "advertised.listeners": client, "controller.listener.names": "CONTROLLER",
            "default.replication.factor": copies, "offsets.topic.replication.factor": copies,
            "transaction.state.log.replication.factor": copies,
            "transaction.state.log.min.isr": copies // 2 + 1,
            "add.partitions.to.txn.retry.backoff.ms": 1,
            "share.coordinator.state.topic.replication.factor": copies,
            "share.coordinator.state.topic.min.isr": copies // 2 + 1,
            "group.share.max.record.lock.duration.ms": 3600_000,
            "min.insync.replicas": copies // 2 + 1, "group.initial.rebalance.delay.ms": 0}

    def command(self):
        path = Path(f"{self.dir}.properties")
        path.write_text("".join(f"{k}={v}\n" for k, v in self.properties().items()))
        if not os.path.exists(self.dir):
            output_of(run_limited(java("kafka.tools.StorageTool", "format", "-c", path,
                                       "-t", "cXVvcmF0ZS1wZWVycy0wMQ")))
        return DIE_WITH_PARENT + java("kafka.Kafka", path, options=self.cluster.flags,
                                      log_level="warn")


class RealKafka(Brokers, Cluster):
    """Kafka itself, without TLS. Its nodes are started, killed and paused like Quorate's."""

    def __init__(self, directory, nodes=3, jvm_options=SHORT_LIVED):
        super().__init__(directory, nodes, jvm_options, binary_file="java", extra_ports=nodes)
        self.nodes = [KafkaNode(self, node.id) for node in self.nodes]

    def wait_ready(self):
        self.wait_serving()


def cluster_under_test(directory, nodes=3, flags=()):
    """Quorate. With SERVER=kafka it is Kafka, which shows whether a test itself is right."""
    if os.environ.get("SERVER") == "kafka":
        return RealKafka(directory, nodes)
    return KafkaCluster(directory, nodes, flags)
