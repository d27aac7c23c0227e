"""Effects of the settings of `quorate ks`. The control is a keyspace without the setting."""
import json

from effects import Rig, create_keyspace, error_name, shows
from lib.keyspaces import Configuration, Keyspace
from lib.patience import administer
from lib.report import Failed, expect, wait_until
from lib.resp import Client

KIB = "x" * 1024


def local_groups(keyspace: Keyspace) -> list[dict]:
    """The replicas of the keyspace, as the nodes that run them report them."""
    ids = {group["id"] for group in keyspace.groups()}
    return [group for node in keyspace.cluster.nodes
            for group in (node.ask("/v1/local") or {"groups": []})["groups"] if group["id"] in ids]


@shows("partitions")
def writes_spread_over_that_many_groups(rig: Rig) -> None:
    for settings, wanted in ((), 1), (("partitions=hash:4",), 4):
        keyspace = rig.keyspace(*settings)
        client = rig.connect(keyspace)
        for i in range(40):
            client.must("SET", f"key:{i}", "value")
        writes = [group["writes"] for group in local_groups(keyspace)]
        expect(len(writes) == wanted and min(writes) >= 5, f"{settings}: writes are {writes}")


@shows("replicas", "f")
def that_many_nodes_run_a_replica(rig: Rig) -> None:
    cluster = rig.cluster(7, "--election-timeout", "2s")
    cluster.start()
    for settings, wanted in (((), 3), (("replicas=5",), 5), (("consistency=byzantine",), 4),
                             (("consistency=byzantine", "f=2"), 7)):
        keyspace = create_keyspace(cluster, *settings)
        wait_until(lambda k=keyspace, n=wanted: len(local_groups(k)) == n,
                   f"{settings}: {wanted} nodes run a replica", every=0.2)


@shows("consistency", "level", "read", "write")
def one_node_of_three_serves_what_needs_no_majority(rig: Rig) -> None:
    cluster = rig.cluster(3, "--election-timeout", "1s")
    cluster.start()
    get, put, eventual = ("GET", "key"), ("SET", "other", "value"), "consistency=eventual"
    served = {(): [], ("level=local",): [get], (eventual,): [], (eventual, "read=1"): [get],
              (eventual, "write=1"): [put]}
    keyspaces = {settings: create_keyspace(cluster, *settings) for settings in served}
    clients = {settings: rig.connect(keyspace) for settings, keyspace in keyspaces.items()}
    for client in clients.values():
        wait_until(lambda c=client: c.call("SET", "key", "value") == "OK", "the key is written")
        wait_until(lambda c=client: c.call("AT", "local", *get) == b"value", "node 1 has the key")
    for node in cluster.nodes[1:]:
        node.kill9()
    for settings, client in clients.items():
        for command in served[settings]:
            reply = client.call(*command)
            expect(reply in (b"value", "OK"), f"{settings}: {command} answers {reply!r}")
        client.must("CLIENT", "DEADLINE", 100)
        for command in {get, put}.difference(served[settings]):  # a lease may last a moment more
            wait_until(lambda c=client, words=command: error_name(c.call(*words)) == "NOQUORUM",
                       f"{settings}: {command} needs a majority")


@shows("value-bytes-max")
def a_larger_value_is_refused(rig: Rig) -> None:
    rig.connect(rig.keyspace()).must("SET", "key", KIB + "x")
    client = rig.connect(rig.keyspace("value-bytes-max=1024"))
    client.must("SET", "key", KIB)
    for prefix in ((), ("Q.EXPLAIN",)):
        reply = client.call(*prefix, "SET", "key", KIB + "x")
        expect(error_name(reply) == "TOOBIG", f"a value of 1025 bytes answers {reply!r}")


def write_400_kib(client: Client) -> set[str | None]:
    """The errors of the writes. Key i expires before key i + 1."""
    return {error_name(reply) for first in range(0, 400, 20) for reply in client.pipeline(
        [("SET", f"key:{i}", KIB, "EX", 100000 + 1000 * i) for i in range(first, first + 20)])}


@shows("maxmemory")
def a_full_keyspace_refuses_writes(rig: Rig) -> None:
    for settings, wanted in ((), {None}), (("maxmemory=100kb",), {None, "OOM"}):
        errors = write_400_kib(rig.connect(rig.keyspace(*settings)))
        expect(errors == wanted, f"{settings}: the errors are {errors}")


@shows("policy")
def a_full_keyspace_evicts_instead(rig: Rig) -> None:
    keyspace = rig.keyspace("maxmemory=100kb")
    client = rig.connect(keyspace)
    write_400_kib(client)
    reply, keys = client.call("SET", "new", KIB), client.must("KEYS", "*")
    expect(error_name(reply) == "OOM", f"without a policy a write answers {reply!r}")
    administer(keyspace.cluster, "ks", "set", keyspace.name, "policy=volatile-random")
    wait_until(lambda: client.call("SET", "new", KIB) == "OK", "a write is taken")
    wait_until(lambda: client.must("EXISTS", *keys) < len(keys), "a key is evicted")


@shows("samples")
def more_samples_choose_better_victims(rig: Rig) -> None:
    """Over 100 of 400 keys are evicted. One sample picks about half of them from the 200 that
    expire last, and 64 samples almost none. Either is over six standard deviations from 15%."""
    def wrong_share(samples: int) -> float:
        keyspace = rig.keyspace("policy=volatile-ttl", f"samples={samples}")
        client = rig.connect(keyspace)
        write_400_kib(client)
        used = rig.plain.metric(f'keyspace_used_bytes{{keyspace="{keyspace.name}"}}')
        administer(keyspace.cluster, "ks", "set", keyspace.name, f"maxmemory={int(used * 0.7)}")
        wait_until(lambda: client.call("SET", "new", "1") == "OK" and client.must("DBSIZE") < 300,
                   "keys are evicted")
        kept = client.pipeline([("EXISTS", f"key:{i}") for i in range(400)])
        return kept[200:].count(0) / kept.count(0)

    one, many = wrong_share(1), wrong_share(64)
    expect(many < 0.15 < one, f"wrong victims: {one:.0%} with one sample, {many:.0%} with 64")


@shows("notify")
def only_the_chosen_events_are_published(rig: Rig) -> None:
    """E$ is the events of strings, and El those of lists."""
    for letters, wanted in ("E$", b"string"), ("El", b"list"):
        keyspace = rig.keyspace(f"notify={letters}")
        writer, listener = rig.connect(keyspace), rig.connect(keyspace)
        listener.must("PSUBSCRIBE", "__keyevent@*")
        for _ in range(2):
            writer.must("SET", "string", "value")
            writer.must("RPUSH", "list", "value")
        keys = [listener.receive()[-1] for _ in range(2)]
        expect(keys == [wanted, wanted], f"notify={letters} publishes events of {keys}")


@shows("history-bytes")
def old_versions_beyond_it_are_dropped(rig: Rig) -> None:
    for settings, wanted in ((), b"first"), (("history-bytes=1mb",), "NOHISTORY"):
        client = rig.connect(rig.keyspace("history=1h", *settings))
        client.must("SET", "key", "first")
        seconds, microseconds = map(int, client.must("TIME"))
        for i in range(100):
            client.must("SET", "key", f"{i}{KIB * 30}")
        reply = client.call("AT", f"ts:{seconds}.{microseconds:06}", "GET", "key")
        expect((error_name(reply) or reply) == wanted, f"{settings}: the past reads {reply!r:.80}")


@shows("stream-node-max-entries", "stream-node-max-bytes")
def approximate_trimming_removes_whole_nodes(rig: Rig) -> None:
    """An entry counts 32 bytes. The keys {a} and {b} lie in different partitions."""
    script = "redis.call('SET', KEYS[2], 1) return redis.call('XTRIM', KEYS[1], 'MAXLEN', '~', 3)"
    trim = ("XTRIM", "{a}", "MAXLEN", "~", 3)
    ways = {"a command": [trim], "a script": [("EVAL", script, 2, "{a}", "{b}")],
            "a transaction": [("MULTI",), trim, ("SET", "{b}", 1), ("EXEC",)]}

    def left_after(client: Client, commands: list) -> int:
        client.must("DEL", "{a}")
        client.pipeline([("XADD", "{a}", f"{i}-1", "f", "x" * 21) for i in range(1, 26)])
        client.pipeline(commands)
        return client.must("XLEN", "{a}")

    for settings, wanted in (((), 25), (("stream-node-max-entries=10",), 5),
                             (("stream-node-max-bytes=512",), 9)):
        client = rig.connect(rig.keyspace("partitions=hash:2", *settings))
        for way, commands in ways.items():
            left = left_after(client, commands)
            expect(left == wanted, f"{settings}: {way} leaves {left} entries")
    client.must("CONFIG", "SET", "stream-node-max-entries", 7, "stream-node-max-bytes", 0)
    wait_until(lambda: left_after(client, [trim]) == 4, "CONFIG SET takes effect")


def restored(rig: Rig, keyspace: Keyspace) -> dict:
    """The keyspace as a new cluster lists it after a backup and a restore."""
    directory, target = rig.path("backup"), rig.node().cluster
    keyspace.cluster.quorate("backup", directory)
    target.quorate("restore", directory)
    return target.ask(f"/v1/keyspaces/{keyspace.name}")["keyspace"]


def refusal(keyspace: Keyspace, setting: str) -> str:
    try:
        keyspace.cluster.quorate("ks", "set", keyspace.name, setting)
    except Failed as refused:
        return str(refused)
    return "accepted"


@shows("model")
def it_is_listed_and_restored_and_others_are_refused(rig: Rig) -> None:
    """The name is the longest that a keyspace can have."""
    configuration = Configuration("modelled", "", ("replicas=1", "model=redis"))
    keyspace = Keyspace(rig.node().cluster, "n" * 249, configuration)
    rig.connect(keyspace).must("SET", "key", "value")
    rows = [line.split() for line in keyspace.cluster.quorate("ks", "list").splitlines()]
    expect([keyspace.name, "redis"] in ([row[0], row[-1]] for row in rows), f"ks list: {rows}")
    expect("model is redis" in refusal(keyspace, "model=table"), "an unknown model is refused")
    expect(restored(rig, keyspace)["model"] == "redis", "the restored keyspace has the model")


@shows("description")
def it_stays_text_wherever_it_is_shown(rig: Rig) -> None:
    keyspace = create_keyspace(rig.node().cluster, "replicas=1", "description=12")
    expect(keyspace.describe()["description"] == "12", "digits stay a JSON string")
    text = 'a "b" \\ &replicas=3 +%41\nmodel x\x1b[2J\x9b \u00e4\u20ac'
    text += "\u00f6" * ((255 - len(text.encode())) // 2)
    keyspace.cluster.quorate("ks", "set", keyspace.name, f"description={text}")
    expect(keyspace.describe()["description"] == text, f"the JSON has {keyspace.describe()}")
    shown = keyspace.cluster.quorate("ks", "show", keyspace.name)
    quoted = dict(line.split(None, 1) for line in shown.splitlines())["description"]
    expect(quoted.isprintable() and json.loads(quoted) == text, f"ks show prints {quoted!r}")
    expect(restored(rig, keyspace)["description"] == text, "the restored keyspace has the text")
    expect("255 bytes" in refusal(keyspace, f"description={'x' * 256}"), "256 bytes are refused")
    keyspace.cluster.quorate("ks", "set", keyspace.name, "description=")
    expect(keyspace.describe()["description"] == "", "an empty value clears the text")
