"""Random data, settings and definitions. A new setting of the product needs values here."""

import base64
import hashlib
import re

from lib import kafka_share
from lib.etcd import b64
from lib.kafka_txn import Producer
from lib.recipes import DATACENTRE
from lib.report import expect

FAR_MS = 4_000_000_000_000
TOPIC, BROKER = 2, 4  # types of Kafka's resources
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 1 end)"
SCRIPT = "return 'loaded'"
GROUPS = ("readers", "auditors")

SHAPES = {  # with the settings that only a creation takes
    "hashed": "partitions=hash:5",
    "ranged": "partitions=range",
    "people": "partitions=hash:2 subjects=hashtag",
    "carts": "consistency=eventual partitions=hash:2",
    "chats": "consistency=causal",
    "flags": "leader=none",
    "etcd": "model=etcd",
    "photos": f"model=bucket code=1+1 datacentres={DATACENTRE}",
}
KEYSPACE_VALUES = {
    "f": "",  # a restored ledger is read-only, and has its own tests
    "contracts": "",  # likewise
    "durability": "memory",
    "value-bytes-max": "500000 1000000",
    "level": "follower stale:50 session",
    "maxmemory": "1gb",
    "policy": "allkeys-lru volatile-ttl",
    "samples": "1 64",
    "notify": "KEA E$",
    "read": "0 1",
    "write": "1",
    "require-fence": "none",
    "conflict": "lww siblings",
    "sloppy": "on",
    "history": "90s 1h",
    "history-bytes": "2mb",
    "stream-node-max-entries": "0 7",
    "stream-node-max-bytes": "100",
    "history-revisions": "1000",
    "auth": "required",
    "public": "yes",
    "max-requests": "100000",
    "max-connections": "500",
    "disk-quota": "1gb",
    "weight": "50 300",
    "priority": "high normal",
    "pipelines": "ordered",
    "description": "a&b=ü%41+ 007 none",
    "datacentres": DATACENTRE,
    "leaders": DATACENTRE,
    "observers": "1",
    "residency": "stored strict",
}
# A keyspace with these settings would refuse its own data.
RESTRICTIONS = {"value-bytes-max": "1024", "require-fence": "guard", "disk-quota": "1"}
CLUSTER_VALUES = {
    "paused": "",  # a restore leaves these two alone
    "anonymous": "",
    "replace-after": "600",
    "moves-per-node": "3 8",
    "moves-at-once": "32",
    "split-bytes": "2147483648",
    "merge-bytes": "0 1000",
    "split-load": "1000000",
    "clock-bound": "0 5",
    "garbage-delay": "300",
    "scrub-interval": "86400",
    "chunk-groups": "4 5",
    "drop": "keep",
    "drop-grace": "1 3600",
    "forecast-target": "50",
    "forecast-lead": "1800",
}
KAFKA_WORDS = {"false": "true", "true": "false", "CreateTime": "LogAppendTime"}
KAFKA_WORDS |= {"delete": "compact,delete", "disk": "memory", "0.5": "0.25"}
RULES = (
    "off nopass +@read -get +config|get %R~stock:* ~ü:* &news.* keyspace=ha* home=hashed "
    "from=10.0.0.0/8 hours=mon-fri/08:00-18:00 cert=app ou=ops role=writer +s3.get"
)


def expect_values(site, known, *command):
    listed = re.search("there are: (.*)", site.output(*command, "nonesuch=1"))[1].split(", ")
    expect(set(listed) <= set(known), f"these settings need values: {set(listed) - set(known)}")


def put_rules(site, target, text):
    digest = base64.b64encode(hashlib.md5(text.encode()).digest()).decode()
    site.must_s3("PUT", target, text, {"content-md5": digest})


class Administrator:
    def __init__(self, site, rng):
        self.site, self.rng = site, rng
        self.topics = ["events", "audit.log", "jobs"]

    def some(self, items):
        return self.rng.sample(list(items), self.rng.randint(1, len(items)))

    def text(self, most=40):
        return self.rng.randbytes(self.rng.randrange(1, most))

    def replicas(self):
        return self.rng.randint(1, len(self.site.nodes))

    def add_keyspace(self, name, settings=""):
        words = f"replicas={self.replicas()} {settings} --accept-risk"
        self.site.make_keyspace(name, *words.split())

    def set_up(self):
        fixed = re.findall(r"(\S+)=", " ".join(SHAPES.values()))
        expect_values(self.site, [*KEYSPACE_VALUES, *fixed, "replicas"], "ks", "set", "default")
        expect_values(self.site, CLUSTER_VALUES, "settings")
        values = {name: self.rng.choice(v.split()) for name, v in CLUSTER_VALUES.items() if v}
        expect(self.site.accepts("/v1/settings", values), f"refused: {values}")
        for name in self.rng.sample(list(SHAPES), len(SHAPES)):
            self.add_keyspace(name, SHAPES[name])
        steps = [self.fill_redis, self.fill_etcd, self.fill_topics, self.fill_buckets]
        for step in self.rng.sample([*steps, self.add_users], len(steps) + 1):
            step()
        self.change_keyspaces(KEYSPACE_VALUES)
        self.change_topics()

    # ---- Data ----

    def fill_redis(self):
        for keyspace in 0, 3, "hashed", "ranged", "people", "carts", "chats", "flags":
            commands = [("SET", f"k{{{i}}}", self.text(3000)) for i in range(8)]
            self.site.send(keyspace, *commands)
            commands = [
                ("HSET", "hash{1}", "tag", "x", "field", self.text()),
                ("RPUSH", "list{2}", self.text(), self.text()),
                ("SADD", "set", self.text(), self.text()),
                ("ZADD", "zset", str(self.rng.random()), self.text()),
                ("XADD", "stream", "5-1", "field", self.text()),
                "XGROUP CREATE stream group 0",
                "XREADGROUP GROUP group reader STREAMS stream >",
                'JSON.SET document $ {"a":[1,"ü"]}',
                f"PEXPIREAT {self.rng.choice(['k{1}', 'set', 'zset'])} {FAR_MS}",
                ("FUNCTION", "LOAD", LIBRARY % ("library", f"f{self.rng.randrange(99)}")),
                ("SCRIPT", "LOAD", SCRIPT),
                "FT.CREATE tags SCHEMA tag TAG",
                "FT.ALIASADD alias tags",
            ]
            self.site.send(keyspace, *commands, may_fail=True)  # no engine has them all
        self.site.send("people", "Q.SUBJECT ERASE 7")
        self.site.send("hashed", "CONFIG SET notify-keyspace-events Kg")

    def fill_etcd(self):
        self.site.etcd("lease/grant", ID=7, TTL=86400)
        for _ in range(10):
            key, lease = b64(f"/app/{self.rng.randrange(6)}"), self.rng.choice([0, 7])
            self.site.etcd("kv/put", key=key, value=b64(self.text()), lease=lease)
        self.site.etcd("kv/compaction", revision=self.rng.randint(2, 9))

    def fill_topics(self):
        site = self.site
        site.create_topic("events", self.rng.randint(2, 5))
        nodes = [node.id for node in site.nodes][:2]  # no replication factor gives two replicas
        topic = {"name": "audit.log", "num_partitions": -1, "replication_factor": -1}
        topic["assignments"] = [{"partition_index": 0, "broker_ids": nodes}]
        site.call("CreateTopics", 7, topics=[topic], timeout_ms=30000)
        queue = kafka_share.Queue(site, "jobs", {kafka_share.LIMIT: self.rng.randint(2, 9)})
        for name, partition in ("events", 0), ("events", 1), ("audit.log", 0), ("jobs", 0):
            site.produce(name, partition, [self.text() for _ in range(3)])
            site.commit(self.rng.choice(GROUPS), name, {partition: self.rng.randint(1, 3)})
        queue.heartbeat("worker")
        with kafka_share.Member(queue) as member:
            member.take(3)
            member.acknowledge({0: kafka_share.ACCEPT, range(1, 3): kafka_share.RELEASE})
        queue.heartbeat("worker", -1)
        producer = Producer(site, "writer")
        producer.write("events", ["in a transaction"])
        self.rng.choice([producer.commit, producer.abort])()

    def fill_buckets(self):
        self.site.must_s3("PUT", "/papers")
        for bucket in "photos", "papers":
            for name, size in ("small", 100), ("large", 200_000):
                headers = {"x-amz-meta-n": self.text().hex(), "x-amz-tagging": f"size={size}"}
                self.site.must_s3("PUT", f"/{bucket}/{name}", self.rng.randbytes(size), headers)
            self.site.must_s3("POST", f"/{bucket}/open?uploads")
            rule = "<ID>old</ID><Filter><Prefix>s</Prefix></Filter><Status>Enabled</Status>"
            rule += f"<Expiration><Days>{self.rng.randint(2, 99)}</Days></Expiration>"
            text = f"<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>"
            put_rules(self.site, f"/{bucket}?lifecycle", text)
            rule = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
            text = f"<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>"
            put_rules(self.site, f"/{bucket}?cors", text)

    # ---- Users, by each API that has them ----

    def add_users(self):
        site = self.site
        for role in "team", "gone":
            site.quorate("role", "set", role, "+@read", f"~{self.text().hex()}*")
        for name in "ann", "bob":
            rules = [*self.some(RULES.split()), "(+set ~own:*)", "role=team", "role=gone"]
            site.send(0, ("ACL", "SETUSER", name, "on", ">secret", *rules))
        site.quorate("role", "del", "gone")
        site.quorate("user", "key", "create", "bob", "days=30")
        site.etcd("auth/user/add", name="kube", password="secret")
        site.etcd("auth/role/add", name="apps")
        permission = {"permType": "READ", "key": b64(self.text(9)), "range_end": b64("\0")}
        site.etcd("auth/role/grant", name="apps", perm=permission)
        site.etcd("auth/user/grant", user="kube", role="apps")
        secret = {"name": "app", "mechanism": 1, "iterations": 4096, "salt": self.text()}
        secret["salted_password"] = self.rng.randbytes(32)
        results = site.call("AlterUserScramCredentials", 0, upsertions=[secret]).results
        for principal in "User:app", "User:unknown", "User:*":
            acl = {"resource_type": 3, "resource_name": "a b:ü%41*", "principal": principal}
            acl |= {"host": "*", "operation": 3, "permission_type": self.rng.choice([2, 3])}
            results += site.call("CreateAcls", 3, creations=[acl]).results
        for name in "app", None:
            quota = {"entity": [{"entity_type": "user", "entity_name": name}]}
            quota["ops"] = [{"key": "consumer_byte_rate", "value": 10**8}]
            results += site.call("AlterClientQuotas", 1, entries=[quota]).entries
        expect(not any(result.error_code for result in results), results)

    # ---- Settings ----

    def change_keyspaces(self, table):
        """Each setting goes to some of the keyspaces that accept it, and to at least one."""
        names = [*SHAPES, "default", "papers"]
        for setting, values in table.items():
            is_taken = not values
            for name in self.rng.sample(names, len(names)):
                if values and (not is_taken or self.rng.random() < 0.4):
                    change = {setting: self.rng.choice(values.split()), "accept-risk": 1}
                    is_taken |= self.site.accepts(f"/v1/keyspaces/{name}", change)
            expect(is_taken, f"no keyspace takes {setting}")

    def other_value(self, value):
        """Never so small that records are deleted or refused."""
        if not re.fullmatch(r"-?\d+", value):
            return KAFKA_WORDS.get(value, value)
        is_limit = 0 < int(value) < 2**31 - 9
        return str(
            int(value) + self.rng.randint(0, 1) if is_limit else self.rng.randint(1, 9) << 26
        )

    def alter_configs(self, kind, name, settings):
        """Kafka's API may refuse each change."""
        for setting in self.some(sorted(set(settings) - {"delete.topic.enable"})):
            config = {"name": setting, "value": self.other_value(settings[setting])}
            resource = {"resource_type": kind, "resource_name": name, "configs": [config]}
            self.site.call("IncrementalAlterConfigs", 1, resources=[resource])

    def change_topics(self):
        retention = f"retain-for={','.join(self.some(GROUPS))}"
        self.site.quorate("topic", "alter", "events", retention, "disk-quota=1gb")
        for name in self.topics:
            self.alter_configs(
                TOPIC, name, self.site.ask(f"/v1/topics/{name}")["topic"]["effective"]
            )
        self.alter_configs(BROKER, "", self.site.ask("/v1/kafka/settings")["effective"])

    def restrict(self):
        """`default` gets every restriction, because only that keyspace is loaded in place."""
        self.change_keyspaces(RESTRICTIONS)
        limits = RESTRICTIONS | {"maxmemory": 1000, "policy": "noeviction"}
        expect(self.site.accepts("/v1/keyspaces/default", limits), "default takes no limits")
        self.site.quorate("topic", "alter", "events", "disk-quota=1")
        self.site.accepts("/v1/topics/events", {"max.message.bytes": 20})

    # ---- Definitions and settings that stand in the way of a replacement ----

    def add_derived(self):
        site, url = self.site, f"redis://{self.site.remote.redis_address}"
        for name in self.rng.sample(["source", "view", "results", "cached", "mirror", "cache"], 6):
            self.add_keyspace(name)
        site.send("view", "Q.CONSUMER CREATE copy view from=source keys=$key copy=yes")
        site.send(
            "results",
            "Q.CONSUMER CREATE copy trigger from=source/a keys=$key copy=yes",
            "Q.CONSUMER CREATE sum processor from=source keys=all sum=n on-error=skip",
            "Q.CONSUMER CREATE out trigger from=source/never publish=events",
            f"Q.CONSUMER CREATE post trigger from=source/never retries=7 timeout=9s "
            f"call=http://{site.remote.s3_address}/changes",
            f"Q.CONSUMER PAUSE {self.rng.choice(['copy', 'sum', 'out', 'post'])}",
        )
        site.send(
            "source",
            "FT.CREATE people SCHEMA who TAG",
            "Q.DATASET CREATE visits index=people unit=who epsilon=9",
            "Q.FEED SUBSCRIBE reader a",
        )
        site.send("cached", f"Q.ORIGIN SET url=http://{site.remote.s3_address}/$key prefix=far:")
        for mode in "mirror", "cache":  # a backup has no merge link, and no link of a bucket
            source = site.remote.add_keyspace()
            site.send(0, f"Q.LINK CREATE {mode} into={mode} mode={mode} from={url}/{source}")
        site.quorate("topic", "defaults", "delete.topic.enable=false")
