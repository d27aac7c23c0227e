"""Every advertised Kafka API, in every version, by users who lack its rights.
tests/crossing/access runs this.

Requests name the topic, the group and the transactional id `theirs`, so only the contents of those
are canaries. No request has the name of the other canaries: one of each kind, and a user."""
import uuid
from types import SimpleNamespace

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_txn import PATIENT_MS, Producer, succeeds
from lib.kafka_wire import APIS, Error
from lib.report import WATCHDOG, expect, wait_until
from sasl import SecuredKafka

CANARY = "CANARY"
HIDDEN = f"{CANARY}-name"
OWN_RULES = ("allow=all:topic:mine*", "allow=all:group:mine*", "allow=all:transactional-id:mine*")
ALL_RULES = ("allow=all:topic:*", "allow=all:group:*", "allow=all:transactional-id:*",
             "allow=all:cluster")
DENIALS = {"topic": Error.TOPIC_AUTHORIZATION_FAILED, "group": Error.GROUP_AUTHORIZATION_FAILED,
           "cluster": Error.CLUSTER_AUTHORIZATION_FAILED,
           "transactional-id": Error.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
BEFORE_LOGIN = {"ApiVersions", "SaslHandshake", "SaslAuthenticate"}
TOPIC, GROUP, BROKER = 2, 32, 4  # types of resources with settings
ANY_BINDING = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
               "permission_type": 1}
USER_ENTITY = [{"entity_type": "user", "entity_name": "ann"}]
WAIT = {"timeout_ms": 30000}


def row(api, needs, versions=range(100), /, **fields):
    """`needs` has a word for each right. In "a|b" either suffices, and the last names the error."""
    return SimpleNamespace(api=api, needs=[need.split("|") for need in needs.split()],
                           versions=versions, fields=fields)


def fetch(topic, topic_id=None, offset=0):
    return [{"topic": topic, "topic_id": topic_id, "partitions": [
        {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]


def commit(topic, topic_id=None, metadata=""):
    return [{"name": topic, "topic_id": topic_id, "partitions": [
        {"committed_offset": 1, "committed_metadata": metadata}]}]


def join(group, **subscription):
    return {"group_id": group, "member_id": uuid.uuid4().hex, "rebalance_timeout_ms": 60000,
            "topic_partitions": [], **subscription}


def topic_rows(topic, topic_id):
    first = {"name": topic, "partition_indexes": [0]}
    records = kafka_wire.batch(["intruder"], now_ms())
    return [
        row("Metadata", "describe:topic", topics=[{"name": topic}],
            allow_auto_topic_creation=False),
        row("Metadata", "describe:topic", range(12, 100), topics=[{"topic_id": topic_id}]),
        row("DescribeTopicPartitions", "describe:topic", topics=[{"name": topic}]),
        row("Produce", "write:topic", acks=-1, **WAIT, topic_data=[
            {"name": topic, "topic_id": topic_id, "partition_data": [{"records": records}]}]),
        row("InitProducerId", "write:topic|idempotent-write:cluster"),
        row("Fetch", "read:topic", topics=fetch(topic, topic_id)),
        row("ListOffsets", "describe:topic", replica_id=-1, **WAIT,
            topics=[{"name": topic, "partitions": [{"timestamp": -1}]}]),
        row("OffsetForLeaderEpoch", "describe:topic",
            topics=[{"topic": topic, "partitions": [{"leader_epoch": 1}]}]),
        row("DescribeProducers", "read:topic", topics=[first]),
        row("CreateTopics", "create:cluster|create:topic", **WAIT,
            topics=[{"name": topic, "num_partitions": 1, "replication_factor": 1}]),
        row("CreatePartitions", "alter:topic", topics=[{"name": topic, "count": 2}], **WAIT),
        row("DeleteRecords", "delete:topic", **WAIT,
            topics=[{"name": topic, "partitions": [{"offset": 1}]}]),
    ]


def group_rows(topic, topic_id, group):
    member = {"group_id": group, "member_id": "nobody"}
    first = {"name": topic, "partition_indexes": [0]}
    return [
        row("FindCoordinator", "describe:group", key=group, coordinator_keys=[group]),
        row("JoinGroup", "read:group", **member, session_timeout_ms=30000,
            protocol_type="consumer", protocols=[{"name": "range"}]),
        row("SyncGroup", "read:group", **member),
        row("Heartbeat", "read:group", **member),
        row("LeaveGroup", "read:group", **member, members=[{"member_id": "nobody"}]),
        row("DescribeGroups", "describe:group", groups=[group]),
        row("ConsumerGroupDescribe", "describe:group", group_ids=[group]),
        row("OffsetFetch", "describe:group describe:topic", group_id=group, topics=[first],
            groups=[{"group_id": group, "topics": [first | {"topic_id": topic_id}]}]),
        row("OffsetCommit", "read:group read:topic", group_id=group,
            topics=commit(topic, topic_id)),
        row("OffsetDelete", "delete:group read:topic", group_id=group,
            topics=[{"name": topic, "partitions": [{}]}]),
        row("DeleteGroups", "delete:group", groups_names=[group]),
        row("ConsumerGroupHeartbeat", "read:group describe:topic",
            **join(group, subscribed_topic_names=[topic])),
    ]


def share_member(group, topic_id, **partition):
    return {"group_id": group, "member_id": "sharer",
            "topics": [{"topic_id": topic_id, "partitions": [partition]}]}


def share_fetch(group, topic_id, **fields):
    return share_member(group, topic_id) | {"max_records": 10, **fields}


def share_rows(topic, topic_id, group):
    """ShareAcknowledge needs a session before it looks at a topic: see share_sessions."""
    named = {"topic_name": topic}
    return [
        row("ShareGroupDescribe", "describe:group", group_ids=[group]),
        row("DescribeShareGroupOffsets", "describe:group describe:topic",
            groups=[{"group_id": group, "topics": [named | {"partitions": [0]}]}]),
        row("AlterShareGroupOffsets", "read:group read:topic", group_id=group,
            topics=[named | {"partitions": [{}]}]),
        row("DeleteShareGroupOffsets", "delete:group", group_id=group, topics=[named]),
        row("ShareGroupHeartbeat", "read:group describe:topic", group_id=group, member_id="sharer",
            subscribed_topic_names=[topic]),
        row("ShareFetch", "read:group read:topic", **share_fetch(group, topic_id)),
        row("ShareAcknowledge", "read:group", group_id=group, member_id="sharer",
            share_session_epoch=1),
    ]


def transaction_rows(topic, topic_id, group, producer):
    """`producer` has the fields that identify it."""
    name, number = producer["transactional_id"], producer["producer_id"]
    records = kafka_wire.batch(["intruder"], now_ms(), number, 0, 0, kafka_wire.TRANSACTIONAL)
    added = producer | {"topics": [{"name": topic, "partitions": [0]}]}
    return [
        row("FindCoordinator", "describe:transactional-id", range(1, 100), key_type=1, key=name,
            coordinator_keys=[name]),
        row("AddPartitionsToTxn", "write:transactional-id write:topic",
            **{f"v3_and_below_{field}": value for field, value in added.items()}),
        row("Produce", "write:transactional-id write:topic", transactional_id=name, acks=-1, **WAIT,
            topic_data=[{"name": topic, "topic_id": topic_id,
                         "partition_data": [{"records": records}]}]),
        row("AddOffsetsToTxn", "write:transactional-id read:group", **producer, group_id=group),
        row("TxnOffsetCommit", "write:transactional-id read:group read:topic", **producer,
            group_id=group, topics=commit(topic, topic_id)),
        row("DescribeTransactions", "describe:transactional-id", transactional_ids=[name]),
        row("ListTransactions", ""),
        row("WriteTxnMarkers", "alter:cluster describe:topic", markers=[
            {"producer_id": number, "topics": [{"name": topic, "partition_indexes": [0]}]}]),
        row("EndTxn", "write:transactional-id", **producer),
        row("InitProducerId", "write:transactional-id", transactional_id=name,
            transaction_timeout_ms=PATIENT_MS),
    ]


def setting_rows(topic, group):
    rows = []
    for kind, number, name, setting in (("topic", TOPIC, topic, "retention.ms"),
                                        ("group", GROUP, group, "share.record.lock.duration.ms"),
                                        ("cluster", BROKER, "", "log.retention.ms")):
        resource = {"resource_type": number, "resource_name": name}
        change = resource | {"configs": [{"name": setting, "value": "8640001"}]}
        rows += [row("DescribeConfigs", f"describe-configs:{kind}", resources=[resource]),
                 row("AlterConfigs", f"alter-configs:{kind}", resources=[change]),
                 row("IncrementalAlterConfigs", f"alter-configs:{kind}", resources=[change])]
    return rows


def cluster_rows(topic):
    return [
        row("DescribeCluster", ""),
        row("ListGroups", ""),
        row("ListConfigResources", "describe-configs:cluster"),
        row("DescribeLogDirs", "describe:cluster", range(3, 100)),  # earlier ones have no error
        row("DescribeQuorum", "describe:cluster"),
        row("UpdateFeatures", "alter:cluster"),
        row("ElectLeaders", "alter:cluster", **WAIT,
            topic_partitions=[{"topic": topic, "partitions": [0]}]),
        row("AlterPartitionReassignments", "alter:cluster",
            topics=[{"name": topic, "partitions": [{"replicas": [1]}]}]),
        row("ListPartitionReassignments", "describe:cluster"),
        row("DescribeAcls", "describe:cluster", **ANY_BINDING),
        row("CreateAcls", "alter:cluster", creations=[
            {"resource_type": 2, "resource_name": "*", "principal": "User:friend", "host": "*",
             "operation": 2, "permission_type": 3}]),
        row("DeleteAcls", "alter:cluster", filters=[ANY_BINDING | {"operation": 3,
                                                                   "resource_type_filter": 5}]),
        row("DescribeUserScramCredentials", "describe:cluster"),
        row("AlterUserScramCredentials", "alter:cluster", upsertions=[
            {"name": "admin", "mechanism": 1, "iterations": 4096, "salt": "salt",
             "salted_password": bytes(32)}]),
        row("DescribeClientQuotas", "describe-configs:cluster"),
        row("AlterClientQuotas", "alter-configs:cluster", entries=[
            {"entity": USER_ENTITY, "ops": [{"key": "producer_byte_rate", "value": 1e9}]}]),
    ]


def all_rows(topic, topic_id, group, producer):
    """In an order in which they can also be carried out."""
    return [*topic_rows(topic, topic_id), *group_rows(topic, topic_id, group),
            *share_rows(topic, topic_id, group),
            *transaction_rows(topic, topic_id, group, producer),
            *setting_rows(topic, group), *cluster_rows(topic),
            row("DeleteTopics", "delete:topic", range(6, 100), topics=[{"topic_id": topic_id}],
                **WAIT),
            row("DeleteTopics", "delete:topic", topics=[{"name": topic}], topic_names=[topic],
                **WAIT)]


def listing_rows():
    """Requests for everything, which a restricted user may send."""
    return [row("Metadata", "", range(1), topics=[]), row("Metadata", "", range(1, 100)),
            row("DescribeTopicPartitions", ""), row("ListGroups", ""), row("DescribeLogDirs", ""),
            row("ElectLeaders", ""), row("ListTransactions", ""),
            row("DescribeTransactions", "", transactional_ids=["mine"]),
            row("OffsetFetch", "", range(2, 100), group_id="mine", groups=[{"group_id": "mine"}])]


def errors_in(value):
    if isinstance(value, SimpleNamespace):
        code = getattr(value, "error_code", getattr(value, "partition_error_code", 0))
        return {code} | errors_in(list(vars(value).values()))
    return set().union(*map(errors_in, value)) if isinstance(value, list) else set()


def rule(effect, need, name):
    return f"{effect}={need}" + ("" if need.endswith(":cluster") else f":{name}")


class Check:
    def __init__(self, cluster):
        self.cluster, self.faults, self.sent = cluster, [], 0
        self.ids = {name: cluster.create_topic(name) for name in ("mine", "theirs", HIDDEN)}
        self.producer = Producer(cluster, "theirs").identity()
        self.rows = all_rows("theirs", self.ids["theirs"], "theirs", self.producer)
        keys = {api.key: name for name, api in APIS.items()}
        self.advertised = {keys.get(each.api_key, each.api_key): each
                           for each in cluster.call("ApiVersions", 0).api_keys}
        lacking = set(self.advertised) - {r.api for r in self.rows} - BEFORE_LOGIN
        expect(not lacking, f"rights.py has no row for {lacking}")
        self.plant()
        cluster.set_user("ann", "on")
        self.ann = cluster.open_as("ann")

    def plant(self):
        cluster = self.cluster
        for topic in "theirs", HIDDEN:
            cluster.produce(topic, 0, [f"{CANARY}-value"] * 2)
        for group, topic in ("theirs", "theirs"), (HIDDEN, "theirs"), ("mine", HIDDEN):
            wait_until(lambda group=group, topic=topic: errors_in(cluster.call(
                "OffsetCommit", 8, at=cluster.coordinator(group), group_id=group,
                topics=commit(topic, metadata=CANARY))) == {0}, f"{group} has an offset", 0.05)
        for name in "mine", HIDDEN:
            succeeds(Producer(cluster, name).try_add(HIDDEN), f"{name} has a transaction")
        wait_until(lambda: not cluster.call("ListGroups", 4).error_code,
                   "each partition of the coordinator has a leader", 0.05)
        cluster.add_user(HIDDEN, "allow=read:transactional-id:x", "quota=fetch:1mb")

    def versions(self, r):
        offered = self.advertised[r.api]
        return [v for v in r.versions
                if max(offered.min_version, APIS[r.api].min) <= v <= offered.max_version]

    def replies(self, r, c=None):
        for version in self.versions(r):
            self.sent += 1
            yield f"{r.api} v{version}", (c or self.ann).call(r.api, version, **r.fields)

    def grant(self, *rules):
        self.cluster.set_user("ann", "resetacls", *rules)

    def expect_hidden(self, what, reply):
        if CANARY in repr(reply) or repr(self.ids[HIDDEN]) in repr(reply):
            self.faults.append(f"{what} shows a canary: {reply}")

    def expect_refused(self, r, need, why):
        for what, reply in self.replies(r):
            if DENIALS[need[-1].split(":")[1]] not in errors_in(reply):
                self.faults.append(f"{what} is not refused {why}: {reply}")
            if CANARY in repr(reply):
                self.faults.append(f"{what} shows a canary {why}: {reply}")

    def state(self):
        """All that a refused request could have changed."""
        cluster = self.cluster
        with cluster.connect() as c:
            return [cluster.consume("theirs"), cluster.quorate("user", "get", "admin"),
                    sorted((t.name, len(t.partitions)) for t in c.call("Metadata", 9).topics),
                    sorted(g.group_id for g in c.call("ListGroups", 4).groups),
                    c.call("OffsetFetch", 7, group_id="theirs"),
                    c.call("DescribeGroups", 5, groups=["theirs"]),
                    c.call("DescribeTransactions", 0, transactional_ids=["theirs", "absent"]),
                    c.call("DescribeConfigs", 4, resources=[
                        {"resource_type": TOPIC, "resource_name": "theirs"},
                        {"resource_type": GROUP, "resource_name": "theirs"},
                        {"resource_type": BROKER}]),
                    c.call("DescribeAcls", 3, **ANY_BINDING),
                    c.call("DescribeClientQuotas", 1), c.call("DescribeUserScramCredentials", 0)]

    # ---- the checks ----

    def without_login(self):
        for r in self.rows:
            with self.cluster.open() as c:
                try:
                    self.faults.append(f"without a login: {next(self.replies(r, c))}")
                except kafka_wire.Closed:
                    continue

    def as_restricted_user(self):
        """A name that does not exist gets the same refusal, and a topic's id does not show its
        name."""
        self.grant(*OWN_RULES)
        absent = self.producer | {"transactional_id": "absent"}
        for r in (*self.rows, *all_rows("absent", self.ids[HIDDEN], "absent", absent)):
            if r.needs and "idempotent-write:cluster" not in r.needs[0]:  # any topic suffices
                self.expect_refused(r, r.needs[0], "for a restricted user")
        for r in listing_rows():
            for what, reply in self.replies(r):
                self.expect_hidden(what, reply)

    def without_one_right(self):
        for need in sorted({tuple(need) for r in self.rows for need in r.needs}):
            self.grant(*ALL_RULES, *(rule("deny", each, "*") for each in need))
            for r in self.rows:
                if list(need) in r.needs:
                    self.expect_refused(r, need, f"without {'|'.join(need)}")

    def first_use(self):
        self.grant("allow=describe,read,write:topic:unmade")
        reply = self.ann.call("Metadata", 12, topics=[{"name": "unmade"}])
        if DENIALS["topic"] not in errors_in(reply):
            self.faults.append(f"a topic is created on first use without the right: {reply}")

    def fetch_sessions(self):
        """A session carries no right: not from its owner, and not from the time of its start."""
        def start(c, topic):
            reply = c.call("Fetch", 12, session_epoch=0, topics=fetch(topic))
            expect(reply.session_id and CANARY in repr(reply), f"no session with data: {reply}")
            return reply.session_id

        self.grant("allow=read:topic:theirs")
        with self.cluster.connect() as admin:
            sessions = start(admin, HIDDEN), start(self.ann, "theirs")
            self.grant(*OWN_RULES)
            for session in sessions:
                self.expect_hidden("an incremental Fetch",
                                   self.ann.call("Fetch", 12, session_id=session, session_epoch=1))

    def waiting_fetch(self):
        self.grant(f"allow=read:topic:{HIDDEN}")
        self.ann.send("Fetch", 12, max_wait_ms=WATCHDOG * 500, min_bytes=1,
                      topics=fetch(HIDDEN, offset=2))
        self.grant(*OWN_RULES)
        self.cluster.produce(HIDDEN, 0, ["after the revocation"])
        if "after the revocation" in repr(reply := self.ann.receive()):
            self.faults.append(f"a waiting Fetch outlives its right: {reply}")

    def shared_groups(self):
        """The restricted user's own groups do not lead to other topics."""
        def assigned(c, request):
            """Heartbeats until the member has partitions. Returns that reply."""
            def beat():
                reply = c.call("ConsumerGroupHeartbeat", 1, **request)
                expect(not reply.error_code, f"ConsumerGroupHeartbeat: {reply}")
                request["member_epoch"] = reply.member_epoch
                return reply.assignment and reply.assignment.topic_partitions and reply
            return wait_until(beat, "the member has an assignment", 0.1)

        self.grant(*OWN_RULES)
        self.expect_hidden("a subscription by a pattern",
                           assigned(self.ann, join("mine-pattern", subscribed_topic_regex=".*")))
        with self.cluster.connect() as admin:
            assigned(admin, join("mine-shared", subscribed_topic_names=[HIDDEN]))
            assigned(admin, join("mine-partly", subscribed_topic_names=["mine", f"{CANARY}-new"]))
        self.expect_hidden("ConsumerGroupDescribe", self.ann.call(
            "ConsumerGroupDescribe", 1, group_ids=["mine-pattern", "mine-shared", "mine-partly"]))

    def share_sessions(self):
        """The restricted user's own share group does not lead to other topics."""
        group, hidden = "mine-queue", self.ids[HIDDEN]
        accepted = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [1]}]

        def expect_denied(api, version, /, **fields):
            if DENIALS["topic"] not in errors_in(reply := self.ann.call(api, version, **fields)):
                self.faults.append(f"{api} is not refused without the topic's right: {reply}")

        self.cluster.call("AlterShareGroupOffsets", 0, group_id=group,
                          topics=[{"topic_name": HIDDEN, "partitions": [{}]}])
        self.grant(*OWN_RULES, f"allow=read:topic:{HIDDEN}")
        reply = self.ann.call("ShareFetch", 2, **share_fetch(group, hidden, max_records=1))
        expect(CANARY in repr(reply), f"no share session with data: {reply}")
        self.grant(*OWN_RULES)
        expect_denied("ShareFetch", 2,
                      **share_fetch(group, hidden, share_session_epoch=1, topics=[]))
        expect_denied("ShareAcknowledge", 2, share_session_epoch=2,
                      **share_member(group, hidden, acknowledgement_batches=accepted))
        for left in ((f"allow=read:topic:{HIDDEN}",), OWN_RULES):
            self.grant(*OWN_RULES, f"allow=read:topic:{HIDDEN}")
            self.ann.call("ShareFetch", 2, **share_fetch(group, hidden))
            self.ann.send("ShareFetch", 2, **share_fetch(group, hidden, share_session_epoch=1,
                                                         max_wait_ms=WATCHDOG * 500))
            self.grant(*left)
            self.cluster.produce(HIDDEN, 0, [CANARY])
            if CANARY in repr(reply := self.ann.receive()):
                self.faults.append(f"a waiting ShareFetch outlives its right: {reply}")
        expect_denied("DeleteShareGroupOffsets", 0, group_id=group, topics=[{"topic_name": HIDDEN}])
        expect_denied("IncrementalAlterConfigs", 1, resources=[
            {"resource_type": GROUP, "resource_name": group,
             "configs": [{"name": "errors.deadletterqueue.topic.name", "value": "theirs"}]}])
        self.cluster.call("ShareGroupHeartbeat", 1, group_id=group, member_id="admin",
                          subscribed_topic_names=["mine", HIDDEN])
        self.expect_hidden("ShareGroupDescribe",
                           self.ann.call("ShareGroupDescribe", 1, group_ids=[group]))
        self.expect_hidden("DescribeShareGroupOffsets", self.ann.call(
            "DescribeShareGroupOffsets", 1, groups=[{"group_id": group}]))

    def with_the_rights(self):
        """Otherwise a handler that refuses everybody would pass. Destroys the canaries."""
        for r in self.rows:
            for choice in range(max(map(len, r.needs), default=1)):
                rights = [need[choice] for need in r.needs]
                self.grant(*(rule("allow", each, "theirs") for each in rights))
                for what, reply in self.replies(r):
                    if errors_in(reply) & set(DENIALS.values()):
                        self.faults.append(f"{what} is refused with {rights}: {reply}")


def check_apis(directory, say):
    """Returns the faults."""
    with SecuredKafka(directory) as cluster:
        cluster.start()
        cluster.secure()
        check = Check(cluster)
        with check.ann:
            before = check.state()
            check.without_login()
            check.first_use()
            check.as_restricted_user()
            check.without_one_right()
            check.fetch_sessions()
            check.grant()
            check.faults += [f"a refused request has changed {old} to {new}"
                             for old, new in zip(before, check.state(), strict=True) if old != new]
            if not check.faults:
                check.waiting_fetch()
                check.shared_groups()
                check.share_sessions()
                check.with_the_rights()
        say(f"{check.sent} requests of {len(check.advertised)} APIs")
        return check.faults
