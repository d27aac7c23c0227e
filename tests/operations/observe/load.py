"""quorate bench load, for every protocol."""
import json
import signal
import subprocess

from fixture import FAST, PASSWORD, connect, samples, serving, with_all_protocols
from lib.cluster import DIE_WITH_PARENT, binary, run_limited
from lib.report import WATCHDOG, expect, wait_until
from lib.s3 import names

LOGIN = ["--user", "admin", "--pass", PASSWORD]
SMALL = ["--keys", "40", "--connections", "6", "--warmup", "0s"]


def targets(cluster, nodes=None):
    def command(port_of, *words):
        places = [f"127.0.0.1:{port_of(node)}" for node in nodes or cluster.nodes]
        return [binary(), "bench", "load", *places, *cluster.command_flags, *SMALL, *words]
    key, secret = cluster.key
    return {
        "redis": command(lambda node: node.redis_port, *LOGIN),
        "etcd": command(cluster.etcd_port, "--protocol", "etcd", *LOGIN),
        "kafka": command(cluster.kafka_port, "--protocol", "kafka", "--topic", "orders", *LOGIN),
        "s3": command(cluster.s3_port, "--protocol", "s3", "--bucket", "photos",
                      "--user", key, "--pass", secret)}


def measure(command, *words):
    done = run_limited([*command, "--json", "--rate", "100", "--duration", "1s", *words])
    expect(done.returncode == 0, f"{done}")
    return json.loads(done.stdout)


def records(cluster):
    return [cluster.offset_at("orders", partition) for partition in range(3)]


def check_refusals(cluster):
    commands = targets(cluster)
    for protocol, words, status, text in (
            ("etcd", ["--pass", "wrong"], 1, "refuses the login"),
            ("kafka", ["--pass", "wrong"], 1, "SASL_AUTHENTICATION_FAILED"),
            ("kafka", ["--topic", "none"], 1, "UNKNOWN_TOPIC_OR_PARTITION"),
            ("s3", ["--pass", "wrong"], 1, "SignatureDoesNotMatch"),
            ("s3", ["--bucket", "none"], 1, "NoSuchBucket"),
            ("s3", ["--protocol", "ftp"], 2, "redis, etcd, kafka or s3"),
            ("s3", ["--pipeline", "2"], 2, "no --pipeline"),
            ("s3", ["--bucket", "a/b"], 2, "--bucket"),
            ("etcd", ["--mset", "2"], 2, "--mset needs --protocol redis"),
            ("redis", ["--batch", "2"], 2, "--batch needs --protocol kafka"),
            ("redis", ["--protocol", "kafka"], 2, "needs --topic")):
        done = run_limited([*commands[protocol], *words])
        expect(done.returncode == status and text in done.stderr, f"{protocol} {words}: {done}")


def every_protocol(directory):
    with serving(with_all_protocols(directory, "load", FAST)) as cluster:
        for protocol, command in targets(cluster, [cluster.node(1)]).items():
            empty = measure(command, "--reads", "100")
            expect(empty["misses"] == 100 - empty["unsent"], f"{protocol}: {empty}")
            more = [] if protocol == "s3" else ["--pipeline", "4"]
            result = measure(command, "--fill", *more)
            expect(not result["errors"] and result["all_us"]["count"] == 100
                   and result["get_us"]["count"] and result["set_us"]["count"]
                   and (protocol == "kafka" or not result["misses"]), f"{protocol}: {result}")
        expect(len(names(cluster.s3(), "photos")) == 40, "the objects are in the bucket")
        expect(len(cluster.etcdctl_json("get", "--prefix", "key:")["kvs"]) == 40,
               "the keys are in etcd")

        before = records(cluster)
        result = measure(targets(cluster)["kafka"], "--reads", "0", "--batch", "7")
        added = [after - then for after, then in zip(records(cluster), before, strict=True)]
        expect(all(added) and sum(added) == 7 * (100 - result["unsent"]), f"{added}: {result}")
        done = run_limited([*targets(cluster)["s3"], "--size", "1MB", "--rate", "4", "--keys", "1",
                            "--reads", "0", "--duration", "1s"])
        expect("PutObject" in done.stdout and "errors" not in done.stdout, f"{done}")
        for rate, latency in (("produces", "produce-latency"), ("s3-requests", "s3-latency")):
            expect(any(s[rate] and s[latency] for node in cluster.nodes for s in samples(node)),
                   f"the metric history has no {latency}")
        check_refusals(cluster)


def through_a_kill(directory):
    """A closed loop would leave out the requests that are due during the election."""
    with serving(with_all_protocols(directory, "stall")) as cluster:
        runs = {protocol: subprocess.Popen(
            [*DIE_WITH_PARENT, *command, "--json", "--rate", "50", "--reads", "0",
             "--duration", "1h"], stdout=subprocess.PIPE, text=True)
            for protocol, command in targets(cluster).items()}
        try:
            wait_progress(cluster)
            cluster.partition_leader("orders").kill9()
            wait_progress(cluster)
            for run in runs.values():
                run.send_signal(signal.SIGINT)
            for protocol, run in runs.items():
                result = json.loads(run.communicate(timeout=WATCHDOG)[0])
                counted = result["all_us"]["count"] + sum(result["errors"].values())
                expect(abs(counted - result["took_us"] * 50 / 1e6) <= 2, f"{protocol}: {result}")
        finally:
            for run in runs.values():
                run.kill()
                run.wait()


def wait_progress(cluster):
    """Until each protocol has written more, and Kafka to each partition."""
    def state():
        with connect(next(node for node in cluster.nodes if node.serving())) as client:
            values = client.call("MGET", *(f"key:{n:012}" for n in range(40)))
        listed = cluster.s3().list_objects_v2(Bucket="photos").get("Contents", [])
        return [values, cluster.etcdctl_json("get", "x")["header"]["revision"],
                [entry["ETag"] for entry in listed], *records(cluster)]
    before = state()
    wait_until(lambda: all(a != b for a, b in zip(state(), before, strict=True)),
               "all four loads write", every=0.3)


CASES = [
    ("bench load: every protocol, with TLS and users", every_protocol),
    ("bench load: every scheduled request is counted through a kill -9", through_a_kill),
]
