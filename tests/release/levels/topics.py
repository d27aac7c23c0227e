"""Topics need level 3, by the command line, the admin routes and the Kafka protocol."""

import urllib.parse
from http.client import HTTPConnection

from lib.cluster import EXTRA_PORT, Cluster, Node, run_limited
from lib.kafka import now_ms
from lib.kafka_wire import Connection, Error, batch, records
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until

USER, PASSWORD = "broker-client", "secret"
TOPIC = {"name": "events", "num_partitions": 2, "replication_factor": -1}


def kafka_port(node: Node) -> int:
    return EXTRA_PORT + node.cluster.offset + node.id - 1


def listen(node: Node) -> None:
    """From the node's next start on."""
    node.flags += ["--kafka", f"{node.host}:{kafka_port(node)}"]


def add_user(cluster: Cluster) -> None:
    """Only nodes of the metadata service change users, and one of four founders leaves it."""
    def is_added_at(node: Node) -> bool:
        with node.client() as client:
            return client.call("ACL", "SETUSER", USER, "on", f">{PASSWORD}", "~*", "&*",
                               "+@all") == "OK"

    wait_until(lambda: any(map(is_added_at, cluster.nodes)), "a node adds the user")


def connect(node: Node) -> Connection:
    c = Connection(node.host, kafka_port(node))
    c.call("SaslHandshake", 1, mechanism="PLAIN")
    reply = c.call("SaslAuthenticate", 1, auth_bytes=f"\0{USER}\0{PASSWORD}")
    expect(not reply.error_code, f"the login: {reply}")
    return c


def post(node: Node, path: str, form: dict) -> tuple[int, str]:
    connection = HTTPConnection(node.host, node.admin_port, timeout=WATCHDOG)
    connection.request("POST", path, urllib.parse.urlencode(form))
    answer = connection.getresponse()
    body = answer.read().decode()
    connection.close()
    return answer.status, body


def one_record() -> list[dict]:
    return [{"name": "events", "partition_data": [{"index": 0, "records": batch(["x"], now_ms())}]}]


def check_refused(cluster: Cluster, node: Node) -> None:
    """`node` runs the new program. An older node would stop at a command for topics."""
    for words in ("create", "events"), ("defaults", "num.partitions=2"):
        done = run_limited([cluster.binary, "topic", *words,
                            "--node", f"{node.host}:{node.admin_port}"])
        expect(done.returncode and "quorate version raise" in done.stderr,
               f"{words}: {done.stderr}")
    for path, form in (("/v1/topics", {"name": "events"}), ("/v1/backup/coordinator", {}),
                       ("/v1/kafka/settings", {"num.partitions": 2})):
        status, body = post(node, path, form)
        expect(status == 409 and "quorate version raise" in body, f"{path}: {status} {body}")
    with node.client() as client:
        for words in ("ADD", "events", "k", "v"), ("READ", "events", 0, 0):
            reply = client.call("Q.TOPIC", *words)
            expect("needs level 3" in reply, f"{words}: {reply}")
    with connect(node) as c:
        made = c.call("CreateTopics", 7, topics=[TOPIC]).topics[0]
        expect(made.error_code == Error.UNSUPPORTED_VERSION and "level 3" in made.error_message,
               f"CreateTopics: {made}")
        used = c.call("Metadata", 12, topics=[{"name": "events"}], allow_auto_topic_creation=True)
        expect(used.topics[0].error_code == Error.UNSUPPORTED_VERSION, f"Metadata: {used}")
        found = c.call("FindCoordinator", 3, key="readers")
        expect(found.error_code == Error.UNSUPPORTED_VERSION, f"FindCoordinator: {found}")
        joined = c.call("JoinGroup", 5, group_id="readers", session_timeout_ms=10000,
                        protocol_type="consumer", protocols=[{"name": "range", "metadata": b""}])
        expect(joined.error_code, f"JoinGroup: {joined}")
        # The counter of producer ids is older than level 3.
        wait_until(lambda: not c.call("InitProducerId", 4).error_code, "a producer id", every=0.1)
        sent = c.call("Produce", 9, acks=-1, timeout_ms=20000, topic_data=one_record())
        error = sent.responses[0].partition_responses[0].error_code
        expect(error == Error.UNKNOWN_TOPIC_OR_PARTITION, f"Produce: {sent}")
    cluster.wait_ready()  # fails if a node has stopped


def check_accepted(cluster: Cluster, node: Node) -> None:
    """Without a restart, the listeners are announced and serve records and groups."""
    administer(cluster, "topic", "create", "events")

    def at_some_node(api: str, version: int, result_of, **fields):
        def ask():
            for broker in cluster.nodes:
                with connect(broker) as c:
                    result = result_of(c.call(api, version, **fields))
                if not result.error_code:
                    return result
            return None

        return wait_until(ask, f"a node serves {api}", every=0.1)

    with connect(node) as c:
        wait_until(lambda: len(c.call("Metadata", 12, topics=[]).brokers) == len(cluster.nodes),
                   "every node is a broker", every=0.1)
    at_some_node("Produce", 9, lambda r: r.responses[0].partition_responses[0], acks=-1,
                 timeout_ms=20000, topic_data=one_record())
    wanted = [{"topic": "events", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
    fetched = at_some_node("Fetch", 12, lambda r: r.responses[0].partitions[0], topics=wanted)
    expect(next(iter(records(fetched.records))).value == b"x", f"Fetch: {fetched}")
    at_some_node("FindCoordinator", 3, lambda r: r, key="readers")
    offsets = [{"name": "events", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
    at_some_node("OffsetCommit", 8, lambda r: r.topics[0].partitions[0], group_id="readers",
                 topics=offsets)
