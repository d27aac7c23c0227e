"""The answers that a client gets while a topic is created, grown or deleted, and during a failover.

After each event, every broker is polled until all answers are final. The timing decides which
intermediate answers appear. So both servers are held to one table of those answers."""
import collections
import tempfile
import time

from lib import kafka_wire
from lib.kafka import LATEST, KafkaCluster, RealKafka, now_ms
from lib.kafka_wire import Error
from lib.report import WATCHDOG, expect, wait_until

NODES, GROUP = 4, "readers"  # one node has no replica
TIMEOUT_MS = WATCHDOG * 500

DEAD, NO_LEADER = "a dead broker", "a partition without a leader"
TOO_FEW = "too few partitions, or replicas in sync"
UNKNOWN = "UNKNOWN_TOPIC_OR_PARTITION"
NOT_LEADER = {"NOT_LEADER_OR_FOLLOWER", "OFFSET_NOT_AVAILABLE"}
NOT_COORDINATOR = {"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS"}
# The answers that may precede the final one: (of Metadata, of all other APIs).
INTERMEDIATE = {
    "first use": ({UNKNOWN, "LEADER_NOT_AVAILABLE"}, {UNKNOWN, *NOT_LEADER}),
    "creation": ({UNKNOWN}, {UNKNOWN, *NOT_LEADER}),
    "deletion": ({"NONE"}, {"NONE", *NOT_LEADER}),
    "second creation": ({UNKNOWN}, {UNKNOWN, *NOT_LEADER}),
    "growth": ({TOO_FEW}, set()),
    "stop": (set(), NOT_LEADER | NOT_COORDINATOR),
    "kill": ({DEAD}, {DEAD, *NOT_LEADER, *NOT_COORDINATOR}),
    "restart": ({TOO_FEW}, NOT_LEADER | NOT_COORDINATOR),
}
ELECTION_WAIT_S = 1  # after which Quorate reports a partition without a leader


class Client:
    def __init__(self, cluster):
        self.cluster = cluster
        self.traces = collections.defaultdict(list)  # by event, API and the broker asked first
        self.end = 0  # of the acknowledged records
        self.had_long_election = False

    def ask_leader(self, leader, topic):
        call = self.cluster.call
        listed = self.cluster.list_offset(leader, topic, 0, LATEST)
        fetched = call("Fetch", 12, at=leader, topics=[{"topic": topic, "partitions": [
            {"fetch_offset": self.end, "partition_max_bytes": 1000}]}]).responses[0].partitions[0]
        data = [{"name": topic, "partition_data": [{"records": kafka_wire.batch(["v"], now_ms())}]}]
        produced = call("Produce", 9, at=leader, acks=-1, timeout_ms=TIMEOUT_MS,
                        topic_data=data).responses[0].partition_responses[0]
        expect(listed.error_code or listed.offset >= self.end, f"{listed} lies before {self.end}")
        if not produced.error_code:
            self.end = produced.base_offset + 1
        replies = {"ListOffsets": listed, "Fetch": fetched, "Produce": produced}
        return {api: Error(reply.error_code).name for api, reply in replies.items()}

    def metadata(self, node, topic, creates=False):
        began = time.monotonic()
        found = self.cluster.call("Metadata", 12, at=node, topics=[{"name": topic}],
                                  allow_auto_topic_creation=creates).topics[0]
        self.had_long_election |= time.monotonic() - began >= ELECTION_WAIT_S
        return found

    def ask_about_topic(self, node, topic, creates=False):
        found = self.metadata(node, topic, creates)
        if found.error_code:
            return {"Metadata": Error(found.error_code).name}
        leader = found.partitions[0].leader_id
        if leader < 0 or not self.cluster.node(leader).serving():
            return {"Metadata": NO_LEADER if leader < 0 else DEAD}
        return {"Metadata": "NONE"} | self.ask_leader(self.cluster.node(leader), topic)

    def ask_about_partitions(self, node, topic, count):
        partitions = self.metadata(node, topic).partitions
        if any(p.leader_id < 0 for p in partitions):
            return {"Metadata": NO_LEADER}
        complete = sum(len(p.isr_nodes) == len(p.replica_nodes) for p in partitions)
        return {"Metadata": "NONE" if complete == count else TOO_FEW}

    def ask_about_group(self, node):
        found = self.cluster.call("FindCoordinator", 3, at=node, key=GROUP)
        if found.error_code or not self.cluster.node(found.node_id).serving():
            return {"FindCoordinator": Error(found.error_code).name if found.error_code else DEAD}
        reply = self.cluster.call("OffsetFetch", 7, at=self.cluster.node(found.node_id),
                                  group_id=GROUP)
        expect(reply.error_code or reply.topics, "the committed offset is missing")
        return {"FindCoordinator": "NONE", "OffsetFetch": Error(reply.error_code).name}

    def observe(self, event, ask, final="NONE"):
        def is_final():
            answers = [(api, node.id, answer) for node in self.cluster.nodes if node.serving()
                       for api, answer in ask(node).items()]
            for api, node, answer in answers:
                if self.traces[event, api, node][-1:] != [answer]:
                    self.traces[event, api, node].append(answer)
            return all(answer == final for _, _, answer in answers)

        wait_until(is_final, lambda: f"the final answers after {event}: {self.traces}")

    def create(self, topic, brokers):
        self.end = 0
        result, = self.cluster.call("CreateTopics", 7, timeout_ms=TIMEOUT_MS, topics=[{
            "name": topic, "num_partitions": -1, "replication_factor": -1,
            "assignments": [{"broker_ids": brokers}]}]).topics
        expect(not result.error_code, f"{topic} is not created: {result}")

    def wait_in_sync(self):
        wait_until(lambda: all(len(p.isr_nodes) == len(p.replica_nodes)
                               for t in self.cluster.call("Metadata", 12, topics=None).topics
                               for p in t.partitions), "all replicas are in sync", 0.2)

    def fail_over(self, event, stop):
        """The node that stops leads the topic and coordinates the group."""
        cluster = self.cluster
        self.wait_in_sync()
        victim = cluster.coordinator(GROUP)
        self.create(event, [victim.id, *[n.id for n in cluster.nodes if n is not victim][1:]])
        wait_until(lambda: cluster.partition_leader(event) is victim, "the first replica leads")
        self.end = cluster.produce(event, 0, ["before"]) + 1
        stop(victim)
        self.observe(event, lambda n: self.ask_about_topic(n, event) | self.ask_about_group(n))
        cluster.start()
        self.observe("restart", lambda n: self.ask_about_topic(n, event) | self.ask_about_group(n)
                     | self.ask_about_partitions(n, event, 1))

    def run(self):
        self.cluster.start()
        self.observe("first use", lambda n: self.ask_about_topic(n, "used", creates=True))
        self.create("t", [2, 3, 4])
        self.observe("creation", lambda n: self.ask_about_topic(n, "t"))
        self.cluster.call("DeleteTopics", 5, topic_names=["t"], timeout_ms=TIMEOUT_MS)
        self.observe("deletion", lambda n: self.ask_about_topic(n, "t") | self.ask_leader(n, "t"),
                     UNKNOWN)
        self.create("t", [3, 4, 1])
        self.observe("second creation", lambda n: self.ask_about_topic(n, "t"))
        self.cluster.call("CreatePartitions", 3, topics=[{"name": "t", "count": 4}],
                          timeout_ms=TIMEOUT_MS)
        self.observe("growth", lambda n: self.ask_about_partitions(n, "t", 4))
        self.cluster.commit(GROUP, "t", {0: 1})
        self.fail_over("stop", lambda node: node.terminate())
        self.fail_over("kill", lambda node: node.kill9())


def check(directory):
    for server in KafkaCluster, RealKafka:
        with server(tempfile.mkdtemp(dir=directory), NODES) as cluster:
            client = Client(cluster)
            client.run()
        for (event, api, node), answers in client.traces.items():
            allowed = INTERMEDIATE[event][api != "Metadata"] | {answers[-1]}
            if client.had_long_election:
                allowed.add(NO_LEADER)
            expect(set(answers) <= allowed,
                   f"{server.__name__}: after {event}, {api} through broker {node} gives {answers}")
