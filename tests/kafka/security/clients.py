"""Outside clients over TLS, as a user with the fewest rights, while a leader is killed."""
import contextlib
import functools
import itertools
import subprocess
import time
from pathlib import Path

from lib.cluster import run_limited
from lib.etcd import finish
from lib.kafka import confluent_kafka, java, running
from lib.report import WATCHDOG, expect, wait_until
from sasl import HASHES, MECHANISMS, PASSWORD, TOKEN_SECRET, token

USER, TOPIC = "shop", "orders"
WAYS = (*MECHANISMS, "certificate")
KCAT_WAYS = ("PLAIN", *HASHES, "certificate")  # kcat cannot be given a signed token
PROMPT = {"reconnect.backoff.max.ms": 200, "topic.metadata.refresh.interval.ms": 500}
JAAS = {"PLAIN": "plain.PlainLoginModule", "OAUTHBEARER": "oauthbearer.OAuthBearerLoginModule",
        **dict.fromkeys(HASHES, "scram.ScramLoginModule")}


def prepare(cluster):
    cluster.create_topic(TOPIC)
    cluster.add_user(USER, f"allow=read,write:topic:{TOPIC}", "allow=read:group:shop-*")


def librdkafka_config(cluster, way, password=PASSWORD):
    config = {"bootstrap.servers": cluster.bootstrap(), "ssl.ca.location": cluster.authority.ca,
              **PROMPT}
    if way == "certificate":
        chain, key = cluster.authority.user(USER)
        return config | {"security.protocol": "SSL", "ssl.certificate.location": chain,
                         "ssl.key.location": key}
    config |= {"security.protocol": "SASL_SSL", "sasl.mechanism": way}
    if way == "OAUTHBEARER":
        return config | {"oauth_cb": lambda _: (token(USER), time.time() + 3600)}
    return config | {"sasl.username": USER, "sasl.password": password}


def kcat(cluster, way, *words, password=PASSWORD):
    settings = librdkafka_config(cluster, way, password)
    return ["kcat", "-m", str(WATCHDOG), *(f"-X{k}={v}" for k, v in settings.items()), *words]


def java_config(cluster, way):
    config = {"client.id": f"java-{way}", "security.protocol": "SASL_SSL", "sasl.mechanism": way}
    if way == "certificate":
        store = Path(cluster.dir, "keystore.pem")
        store.write_bytes(b"".join(Path(p).read_bytes() for p in cluster.authority.user(USER)))
        return cluster.java_config(config | {"security.protocol": "SSL", "ssl.keystore.type": "PEM",
                                             "ssl.keystore.location": store})
    options = (f'user="{USER}" secret="{TOKEN_SECRET}" seconds="3600"' if way == "OAUTHBEARER"
               else f'username="{USER}" password="{PASSWORD}"')
    return cluster.java_config(config | {
        "sasl.jaas.config": f"org.apache.kafka.common.security.{JAAS[way]} required {options};"})


def values_by_key(pairs):
    found = {}
    for key, value in pairs:
        found.setdefault(key, []).append(value)
    return found


def stored(cluster, prefix):
    pairs = ((r.key.decode(), r.value.decode()) for r in cluster.consume(TOPIC))
    return values_by_key(pair for pair in pairs if pair[0].startswith(prefix))


@contextlib.contextmanager
def leader_killed(cluster):
    """The node is back afterwards. A node that has just started has no login in its memory."""
    leader = cluster.partition_leader(TOPIC)
    leader.kill9()
    try:
        yield
    finally:
        cluster.start()


def by_kcat(cluster):
    # kcat reads its input in blocks, so the first lines must fill one.
    before, after = [f"before {i:0100}" for i in range(100)], ["after"]
    with contextlib.ExitStack() as stack:
        producers = [stack.enter_context(running(kcat(
            cluster, way, "-P", "-E", "-t", TOPIC, "-k", f"kcat-{way}",
            "-Xenable.idempotence=true"), stderr=subprocess.STDOUT)) for way in KCAT_WAYS]
        for producer in producers:
            print(*before, sep="\n", file=producer.stdin, flush=True)
        wait_until(lambda: len(stored(cluster, "kcat")) == len(KCAT_WAYS), "each kcat writes", 0.1)
        with leader_killed(cluster):
            for producer in producers:
                finish(producer, "after\n")
    wanted = {f"kcat-{way}": before + after for way in KCAT_WAYS}
    for way in KCAT_WAYS:
        done = run_limited(kcat(cluster, way, "-C", "-e", "-t", TOPIC, "-K:",
                                "-Xfetch.wait.max.ms=20"))
        found = values_by_key(line.split(":") for line in done.stdout.splitlines()
                              if line.startswith("kcat"))
        expect(found == wanted, f"kcat with {way} reads other records: {done.stderr}")


def kcat_explains_refusals(cluster):
    for words, text in (
            (kcat(cluster, "SCRAM-SHA-512", "-C", "-t", TOPIC, password="wrong"),
             "invalid username or password"),
            (kcat(cluster, "PLAIN", "-C", "-t", "other"), "Topic authorization failed"),
            (kcat(cluster, "PLAIN", "-G", "other", TOPIC), "not authorized for this group")):
        with running(words, stderr=subprocess.STDOUT) as child:
            said = list(itertools.takewhile(lambda line, text=text: text not in line,
                                            itertools.chain(child.stdout, ["(the end)"])))
            expect("(the end)" not in said, f"kcat does not say `{text}`, but {said}")


def by_confluent_kafka(cluster):
    module, failures, read = confluent_kafka(), [], {way: [] for way in WAYS}
    producers = {way: module.Producer(librdkafka_config(cluster, way) | {
        "enable.idempotence": True, "log_level": 0}) for way in WAYS}
    consumers = {way: module.Consumer(librdkafka_config(cluster, way) | {
        "group.id": f"shop-{way}", "auto.offset.reset": "earliest", "log_level": 0})
        for way in WAYS}

    def has_read(way, value):
        for m in consumers[way].consume(1000, 0.05):
            if not m.error() and m.key().startswith(b"python"):
                read[way].append((m.key(), m.value()))
        return sum(pair[1] == value for pair in set(read[way])) == len(WAYS)

    def exchange(value):
        for way, producer in producers.items():
            producer.produce(TOPIC, value, f"python-{way}",
                             on_delivery=lambda error, _: error and failures.append(error))
            expect(producer.flush(WATCHDOG) == 0 and not failures, f"{way}: {failures}")
        for way in WAYS:
            wait_until(functools.partial(has_read, way, value), f"{way} reads {value}", 0)

    with contextlib.ExitStack() as stack:
        for consumer in consumers.values():
            stack.enter_context(contextlib.closing(consumer)).subscribe([TOPIC])
        exchange(b"before")
        with leader_killed(cluster):
            exchange(b"after")
    found = stored(cluster, "python")
    expect(found == {f"python-{way}": ["before", "after"] for way in WAYS}, f"stored: {found}")
    for way in WAYS:  # a consumer commits when it is closed
        expect(cluster.committed_offsets(f"shop-{way}", TOPIC).get(0), f"{way} has not committed")


def by_java(cluster):
    source = str(Path(__file__).with_name("Logins.java"))
    with running(java(source, *(java_config(cluster, way) for way in WAYS))) as client:
        def send(line):
            print(line, file=client.stdin, flush=True)
            expect(client.stdout.readline() == "sent\n", f"the client has not sent {line}")

        send("before")
        with leader_killed(cluster):
            send("after")
        finish(client)
    found = stored(cluster, "java")
    expect(found == {f"java-{way}": ["before", "after"] for way in WAYS}, f"stored: {found}")


CASES = [
    ("kcat logs in by PLAIN, SCRAM and certificate, through a kill", by_kcat),
    ("kcat says why it is refused", kcat_explains_refusals),
    ("confluent-kafka produces and consumes by each login, through a kill", by_confluent_kafka),
    ("Java produces by each login through a kill, and re-authenticates", by_java),
]
