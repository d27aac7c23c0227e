"""A read level or a setting keeps its guarantee in every partition and every kind of keyspace."""
import itertools
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.history import History, now
from lib.keyspaces import Configuration, Keyspace
from lib.patience import administer
from lib.proxy import Proxies, isolate
from lib.report import expect, wait_until
from lib.resp import RespError

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
BOUNDED = ("stale:100", "follower")
LEVELS = ("lease", "quorum", "follower", "stale:1", "sequential", "session", "local")
REFUSAL_MS = 500  # the deadline of requests that are expected to run into it


@contextmanager
def secured(directory, name, nodes=3):
    with Cluster(os.path.join(directory, name), nodes, FLAGS, tls=True, users=True) as cluster:
        cluster.start()
        yield cluster


@contextmanager
def with_cuts(directory, name):
    cluster = Cluster(os.path.join(directory, name), 3, FLAGS, extra_ports=6, tls=True,
                      users=True)
    net = Proxies(cluster)
    try:
        with cluster:
            cluster.start()
            yield cluster, net
    finally:
        net.close()


def connect(node, keyspace="default"):
    client = node.client()
    if node.cluster.login:
        wait_until(lambda: client.call("AUTH", *node.cluster.login) == "OK", "the user logs in")
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
    return client


def succeed(client, *words):
    wait_until(lambda: not isinstance(client.call(*words), RespError), f"{words} succeeds")


def explained(client, *words):
    reply = client.must("Q.EXPLAIN", *words)
    return {name.decode(): value for name, value in itertools.batched(reply, 2, strict=True)}


def keys_in_each_partition(client, count):
    """One key for each partition, with the value 0."""
    keys = {}
    for key in (f"key:{n}" for n in itertools.count()):
        succeed(client, "SET", key, 0)
        keys.setdefault(explained(client, "GET", key)["group"], key)
        if len(keys) == count:
            break
    return list(keys.values())


def through_kills(cluster, keys, workers, rounds):
    """Repeats each worker while a leader of the keys is killed and restarted. The workers use nodes
    1 and 2, and each completes `rounds` calls before, during and after the outage."""
    done, stop = [0] * len(workers), threading.Event()

    def repeat(number):
        while not stop.is_set():
            workers[number]()
            done[number] += 1

    def advance():
        goals = [count + rounds for count in done]
        wait_until(lambda: any(f.done() for f in futures)
                   or all(count >= goal for count, goal in zip(done, goals, strict=True)),
                   lambda: f"the clients advance: {done}")

    with connect(cluster.node(1), "wide") as client:
        wait_until(lambda: any(explained(client, "GET", key)["served-by"] == 3 for key in keys),
                   "node 3 leads a partition")
    with ThreadPoolExecutor(len(workers)) as pool:
        futures = [pool.submit(repeat, number) for number in range(len(workers))]
        try:
            advance()
            cluster.node(3).kill9()
            advance()
            cluster.node(3).start()
            cluster.wait_ready()
            advance()
        finally:
            stop.set()
        for future in futures:
            future.result()
    return done


def bounded_reads_ask_enough_replicas(directory):
    kinds = {"carts": ["consistency=eventual", "read=1"], "chats": ["consistency=causal"]}
    with with_cuts(directory, "bounded") as (cluster, net):
        one, two, three = cluster.nodes
        for name, settings in kinds.items():
            cluster.make_keyspace(name, *settings)
            with connect(three, name) as client:
                succeed(client, "AT", "w=all", "SET", "k", "old")
                for level in BOUNDED:
                    told = explained(client, "AT", level, "GET", "k")
                    expect((told["delivered"], told["stale-us"]) == (b"r=2 of 3", 0),
                           f"{name} at {level}: {told}")
                for level in ("local", "session", "lease", "r=1"):
                    told = explained(client, "AT", level, "GET", "k")
                    expect(told["stale-us"] == b"unknown", f"{name} at {level}: {told}")
        cluster.make_keyspace("lone", "consistency=eventual", "write=1", "--accept-risk")
        for node in one, three:
            with connect(node, "lone") as client:
                succeed(client, "AT", "w=all", "SET", "k", "old")
        isolate(net, three, [one, two])
        with connect(three, "lone") as writer, connect(one, "lone") as reader:
            succeed(writer, "SET", "k", "new")
            reader.must("CLIENT", "DEADLINE", REFUSAL_MS)
            for level in BOUNDED:
                reply = reader.call("AT", level, "GET", "k")
                expect(getattr(reply, "name", "") == "NOQUORUM", f"a majority at {level}: {reply}")
        for name in kinds:
            with connect(one, name) as writer, connect(three, name) as reader:
                succeed(writer, "SET", "k", "new")
                expect(reader.call("AT", "local", "GET", "k") == b"old", "node 3 is stale")
                reader.must("CLIENT", "DEADLINE", REFUSAL_MS)
                for level in BOUNDED:
                    reply = reader.call("AT", level, "GET", "k")
                    expect(getattr(reply, "name", "") == "NOQUORUM", f"{name} at {level}: {reply}")
        one.kill9()
        net.heal()
        for name, level in itertools.product(kinds, BOUNDED):
            with connect(three, name) as client:
                def is_answered(client=client, level=level):
                    reply = client.call("AT", level, "GET", "k")
                    expect(reply != b"old", f"a stale value at {level}")
                    return reply == b"new"
                wait_until(is_answered, f"two replicas of {name} answer at {level}")


def pipelines_keep_their_order(directory):
    with secured(directory, "pipelines") as cluster:
        cluster.make_keyspace("wide", "partitions=hash:8")
        administer(cluster, "ks", "set", "wide", "pipelines=ordered")
        wait_until(lambda: all("ordered" in str(n.ask("/v1/keyspaces")) for n in cluster.nodes),
                   "all nodes have the setting")
        with connect(cluster.node(1), "wide") as writer, connect(cluster.node(2), "wide") as reader:
            keys, numbers = keys_in_each_partition(writer, 8), itertools.count(1)

            def write():
                number = next(numbers)
                commands = [("SET", key, 2 * number + n) for key in keys for n in (0, 1)]
                replies = writer.pipeline(commands)
                expect(set(replies) == {"OK"}, f"{replies}")

            def read():  # each key is the flag of the keys before it
                values = [int(value) for value in reader.pipeline([("GET", k) for k in keys[::-1]])]
                expect(values == sorted(values), f"a flag without its data: {values}")

            through_kills(cluster, keys, [write, read], 20)


def splits_leave_no_gap_in_a_pipeline(directory):
    ranged = Configuration("range", "linearizable", ("partitions=range", "pipelines=ordered"))
    with Cluster(os.path.join(directory, "gaps"), 1, FLAGS) as cluster:
        cluster.start()
        keyspace = Keyspace(cluster, "wide", ranged, "replicas=1")
        with keyspace.connect(cluster.node(1)) as writer, ThreadPoolExecutor(1) as pool:
            splits = pool.submit(lambda: [keyspace.split(key) for key in "bcd"])
            while not splits.done():
                replies = writer.pipeline([("SET", key, 1) for key in "zd" * 200 + "a"])
                expect(set(replies) == {"OK"}, f"later writes passed these: {set(replies)}")
            splits.result()


def sequential_reads_fit_one_order(directory):
    with secured(directory, "sequential") as cluster:
        cluster.make_keyspace("wide", "partitions=hash:8", "level=sequential")
        history = History(os.path.join(directory, "sequential.jsonl"))
        clients = [connect(cluster.node(1 + n % 2), "wide") for n in range(6)]
        keys, values = keys_in_each_partition(clients[0], 8), itertools.count(1)
        for key in keys:
            clients[0].must("SET", key, 0)
            history.add(history.process(), "set", key, 0, 1, "ok", value="0", part="wide")

        def worker(client):
            process = history.process()
            choices = random.Random(process)

            def pipeline():
                commands = [("SET", key, str(next(values))) if choices.random() < 0.3
                            else ("GET", key) for key in choices.choices(keys, k=4)]
                invoked, replies = now(), client.pipeline(commands)
                for (op, key, *value), reply in zip(commands, replies, strict=True):
                    expect(not isinstance(reply, RespError), f"{op} {key}: {reply}")
                    details = ({"value": value[0]} if value
                               else {"result": reply.decode(), "level": "sequential"})
                    history.add(process, op.lower(), key, invoked, now(), "ok", part="wide",
                                **details)
            return pipeline

        through_kills(cluster, keys, [worker(client) for client in clients], 50)
        for client in clients:
            client.close()
        is_good, said = history.check(cluster.binary)
        expect(is_good and "sequential: " in said, said)


def sequential_reads_need_a_leader_only_to_change_partition(directory):
    with with_cuts(directory, "switch") as (cluster, net):
        cluster.make_keyspace("wide", "partitions=hash:2")
        with connect(cluster.node(1), "wide") as writer:
            x, y = keys_in_each_partition(writer, 2)
            leaders = {explained(writer, "GET", key)["served-by"] for key in (x, y)}
        near = next(node for node in cluster.nodes if node.id not in leaders)
        with connect(near, "wide") as client:
            for key in (x, y):
                client.must("AT", "sequential", "GET", key)
            for level, key in (("session", x), ("sequential", y)):
                wait_until(lambda level=level, key=key:
                           explained(client, "AT", level, "GET", key)["served-by"] == near.id,
                           "the node's own replica answers")
            isolate(net, near, [node for node in cluster.nodes if node is not near])
            expect(client.call("AT", "sequential", "GET", y) == b"0", "the same partition")
            client.must("CLIENT", "DEADLINE", REFUSAL_MS)

            def is_refused():  # a leader that has moved here serves until its lease ends
                client.call("AT", "local", "GET", y)
                return getattr(client.call("AT", "sequential", "GET", x), "name", "") == "NOQUORUM"
            wait_until(is_refused, "a read in the other partition is refused")
            succeed(client, "AT", "session", "GET", x)


def local_reads_report_their_age(directory):
    with with_cuts(directory, "local") as (cluster, net):
        leader, near = cluster.leader(), cluster.followers()[0]
        with connect(leader) as writer, connect(near) as reader:
            succeed(writer, "SET", "x", "old")
            wait_until(lambda: explained(reader, "AT", "local", "GET", "x")["served-by"] == near.id,
                       "the follower answers")
            told = explained(reader, "AT", "local", "GET", "x")
            expect(told["served-by"] != near.id or told["stale-us"] == b"unknown",
                   f"the follower has never asked its leader: {told}")
            wait_until(lambda: explained(reader, "AT", "follower", "GET", "x")["served-by"]
                       == near.id, "the follower is current")
            isolate(net, near, [node for node in cluster.nodes if node is not near])
            succeed(writer, "SET", "x", "new")
            overwritten = now()
            reader.must("CLIENT", "DEADLINE", REFUSAL_MS)
            expect(isinstance(reader.call("GET", "x"), RespError), "a lease read is refused")
            least_us = (now() - overwritten) // 1000
            told = explained(reader, "AT", "local", "GET", "x")
            expect(told["reply"] == b"old" and told["stale-us"] >= least_us, f"{least_us}: {told}")


def a_single_node_is_current_at_every_level(directory):
    with secured(directory, "single", nodes=1) as cluster:
        node, value = cluster.node(1), None
        for _ in range(2):
            with connect(node) as writer, connect(node) as reader:
                expect(reader.call("GET", "x") == value, "the last write has survived")
                for level in LEVELS:
                    value = level.encode()
                    writer.must("SET", "x", value)
                    told = explained(reader, "AT", level, "GET", "x")
                    expect((told["reply"], told["stale-us"]) == (value, 0), f"{level}: {told}")
            node.kill9()
            cluster.start()


CASES = [
    ("stale and follower reads of eventual and causal keyspaces ask enough replicas",
     bounded_reads_ask_enough_replicas),
    ("ordered pipelines keep their order over eight partitions, through a kill",
     pipelines_keep_their_order),
    ("a split fails no write of an ordered pipeline", splits_leave_no_gap_in_a_pipeline),
    ("sequential reads over eight partitions fit one order, through a kill",
     sequential_reads_fit_one_order),
    ("a sequential read needs a leader only to change the partition",
     sequential_reads_need_a_leader_only_to_change_partition),
    ("a local read without a quorum reports its age, or that the age is unknown",
     local_reads_report_their_age),
    ("a single node is current at every level, also after a kill",
     a_single_node_is_current_at_every_level),
]
