"""An operator's mistakes, and the features that depend on recovered data."""

from pathlib import Path

from one_survivor import LARGE
from recovery_site import KEYS, RecoverySite

from lib import ledger
from lib.backup_agent import running_agent
from lib.patience import administer
from lib.recover import command, losses, recover
from lib.remedies import POLL
from lib.report import expect, wait_until
from lib.resp import RespError
from lib.topics import equal


def join_without_replicas(site):
    administer(site, "rebalance", "pause")
    node = site.join()
    wait_until(lambda: "joining" not in site.output("node", "list"), "the node is up", POLL)
    return node


def forgotten_flags(directory):
    with RecoverySite(directory, 1) as site:
        site.begin()
        node = site.node(1)
        expect(isinstance(site.redis("SETRANGE", "big", 3 << 20, "x"), RespError), "no limit")
        node.kill9()
        text = command(node, "plan", "--value-max", "1MB", status=1, takes=())
        expect("last ran with" in text, text)
        command(node, "apply", "--accept-loss", takes=())
        Path(node.dir, "sizes").unlink()
        expect("--value-max" in command(node, "plan", status=1, takes=()), "the limit is guessed")
        leftover = Path(node.dir, "recovery.tmp/store")
        leftover.mkdir(parents=True)
        site.start()
        equal(site.must("EXISTS", "big"), 0)
        expect(not leftover.exists(), "the copy of an interrupted plan stays")


def view_ahead_of_source(directory):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        site.make_keyspace("ring", "consistency=eventual", "partitions=hash:1", "write=3")
        for name, node in ("orders", site.node(1)), ("reports", site.node(2)):
            site.make_keyspace(name, "partitions=hash:1", "replicas=1")
            site.move(name, 0, node)
        site.quorate("view", "create", "v", "from=orders/o:", "into=reports", "keys=$by", "sum=n")

        def order(number, total):
            site.await_reply(2, "HSET", f"o:{number}", "by", "ann", "n", number, keyspace="orders")
            equal(site.must("HGET", "ann", "n", keyspace="reports"), total)

        order(1, b"1")
        site.snapshot(site.node(1))
        order(2, b"3")
        site.kill_all()
        site.roll_back(site.node(1))
        equal(len(losses(recover(site.nodes[:2]), "quorum")), 1)
        site.wait_ready()
        order(4, b"5")
        administer(site, "ks", "set", "ring", "write=2")
        site.await_reply("OK", "SET", "a", 1, keyspace="ring")


def processor_ahead_of_topic(directory):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        site.create_topic("events", 1, 1)
        holder = site.partition_leader("events")
        options = "from=topic:events", "into=default", "keys=total", "sum=n"
        site.quorate("processor", "create", "p", *options)
        site.produce("events", 0, ['{"n":1}'])
        site.snapshot(holder)
        site.produce("events", 0, ['{"n":10}'] * 2)
        site.await_reply(b"21", "HGET", "total", "n")
        site.must("Q.CONSUMER", "PAUSE", "p")
        site.kill_all()
        site.roll_back(holder)
        recover(site.nodes)
        site.wait_ready()
        term = site.ask("/v1/groups?keyspace=topic:events")["groups"][0]["leader-term"]
        expect(term > 2**16, f"the map has the term {term}, from before the recovery")
        site.quorate("backup", f"{directory}/backup")
        site.produce("events", 0, ['{"n":100}'] * 3)
        site.must("Q.CONSUMER", "RESUME", "p")
        wait_until(lambda: site.must("HGET", "total", "n") != b"21", "the next batch")
        equal(site.must("HGET", "total", "n"), b"321")
        site.quorate("restore", f"{directory}/backup", "topic:events", "--replace")
        wait_until(lambda: "TOOLATE" in site.output("status"), "the processor stops", POLL)


def spread_keyspace(site, name):
    """Node 1 has the key b, and node 2 has the key a."""
    site.make_keyspace(name, "partitions=hash:2", "replicas=1")
    for index in 0, 1:
        site.move(name, index, site.nodes[index])


def prepared_advance(directory):
    def produce(number, count):
        records = [f'{{"to":"{key}","n":{number}}}' for key in "ab"]
        site.produce("events", 0, records * count)

    def await_lock(node):
        with node.client() as client:
            client.must("SELECT", "totals")
            client.must("CLIENT", "DEADLINE", 300)
            key = "b" if node.id == 1 else "a"
            wait_until(lambda: isinstance(client.call("HGET", key, "n"), RespError), "a lock")

    def total():
        return site.must("HGET", "a", "n", keyspace="totals")

    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        spread_keyspace(site, "totals")
        site.create_topic("events", 1, 1)
        site.move("topic:events", 0, site.node(3))
        options = "from=topic:events", "into=totals", "keys=$to", "sum=n"
        site.quorate("processor", "create", "p", *options)
        site.snapshot(site.node(3))
        produce(1, 1)
        wait_until(lambda: total() == b"1", "the first batch")
        other, runner = sorted(site.nodes[:2], key=lambda n: n.metric("consumers"))
        other.pause()
        produce(10, 1)
        await_lock(runner)
        runner.pause()
        other.resume()
        await_lock(other)
        site.kill_all()
        site.roll_back(site.node(3))
        recover(site.nodes)
        site.wait_ready()
        before = total()
        produce(100, 3)
        site.must("Q.CONSUMER", "RESUME", "p", keyspace="totals")
        wait_until(lambda: total() != before, "the next batch")
        equal(int(total()), int(before) + 300)


def trigger_behind_source(directory, has_fired):
    def write(key, value):
        site.await_reply("OK", "SET", key, value, keyspace="source")
        site.await_reply(value, "GET", key, keyspace="copies")
        wait_until(
            lambda: not site.must("Q.FEED", "SUBSCRIPTIONS", keyspace="source")[0][4],
            "an ACK",
            POLL,
        )

    def is_stopped():
        equal(site.must("GET", "a", keyspace="copies"), None, "the trigger has passed the gap")
        return "TOOLATE" in site.output("status")

    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        spread_keyspace(site, "source")
        site.make_keyspace("copies", "partitions=hash:1", "replicas=1")
        site.move("copies", 0, site.node(2))
        site.quorate(
            "trigger", "create", "t", "from=source", "into=copies", "keys=$key", "copy=yes"
        )
        if has_fired:
            write("b", b"first")
        site.snapshot(site.node(2))
        write("b", b"missed")
        site.kill_all()
        site.roll_back(site.node(2))
        recover(site.nodes)
        site.wait_ready()
        site.await_reply("OK", "SET", "a", "later", keyspace="source")
        wait_until(is_stopped, "the trigger stops", POLL)
        site.must("Q.CONSUMER", "SKIP", "t", keyspace="copies")
        wait_until(lambda: "TOOLATE" not in site.output("status"), "the trigger runs", POLL)
        write("a", b"new")


def stopped_ledger(directory):
    with RecoverySite(directory, 4) as site:
        site.begin()
        ledger.open_ledger(site)
        equal(ledger.says(site.node(1), "SET", "a", "1"), "OK")
        recover(site.nodes[:2])
        site.wait_ready()
        for text in "the ledger has stopped", "too few members":
            wait_until(lambda t=text: t in site.output("status"), text, POLL)
        status = site.output("status")
        for advice in "start their nodes", "must admit", "until the rebuild", "bring a node back":
            expect(advice not in status, status)


def schedule_after_outage(directory):
    repository = Path(directory, "repository")
    repository.mkdir()

    def runs():
        return sorted(path.parent for path in repository.glob("*/manifest.json"))

    def back_up(node):
        """An expiry precedes the second run."""
        before = set(runs())
        with running_agent(site, "main", node=node):
            wait_until(lambda: len(set(runs()) - before) >= 2, "two runs", POLL)

    def age_runs():
        for run in runs():
            run.rename(f"{str(run)[:-22]}2001{str(run)[-18:]}")

    with RecoverySite(directory, 1) as site:
        site.begin()
        site.quorate("settings", "drop=keep")
        site.quorate(
            "schedule", "set", "main", f"to={repository}", "every=1s", "keep=1d", "lease=6s"
        )
        back_up(site.node(1))
        survivor = join_without_replicas(site)
        site.make_keyspace("kept", "partitions=hash:1", "replicas=2", "--accept-risk")
        site.fill("kept", 1)
        saved = Path(survivor.dir, "map")
        wait_until(lambda: saved.exists() and b"kept" in saved.read_bytes(), "a saved map")
        age_runs()
        complete = runs()[-1]
        for flags in (), ("--empty-lost",):
            age_runs()
            recover([survivor], *flags)
            back_up(survivor)
            expect(complete in runs(), f"the last backup with the data has expired: {flags}")
        site.quorate("restore", str(complete), "default", "--replace", "--accept-risk")
        site.await_service()
        age_runs()
        back_up(survivor)
        expect(complete not in runs(), "the backup never expires")


def mirror_of_emptied_source(directory):
    with RecoverySite(directory, 1) as site, RecoverySite(f"{directory}/far", 1) as far:
        site.begin()
        survivor = join_without_replicas(site)
        source = f"{survivor.host}:{survivor.redis_port}"
        far.flags += ["--link-to", source]
        far.start()
        far.quorate("link", "create", "default", "mode=mirror", f"from=redis://{source}/default")
        far.await_reply(b"alive", "GET", "canary")
        wait_until(Path(survivor.dir, "map").exists, "a saved map")
        recover([survivor], "--empty-lost")
        wait_until(
            lambda: "lacks the subscription" in far.output("link", "status"), "a failure", POLL
        )
        far.quorate("link", "promote", "default", "--force")
        far.await_reply(b"alive", "GET", "canary")


def restore_uncovered(directory, name, *flags):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "settings", "chunk-groups=4")
        site.make_keyspace("shop", "partitions=hash:1")
        site.make_keyspace("photos", "model=bucket")
        site.fill("shop", "saved")
        site.must_s3("PUT", "/photos/a", LARGE)
        site.quorate("backup", f"{directory}/backup")
        survivor = join_without_replicas(site)
        site.move("default", 0, survivor)
        recover([survivor], *flags)
        site.await_service()
        administer(site, "rebalance", "resume")
        site.quorate("restore", f"{directory}/backup", name, "--replace", "--accept-risk")
        if name == "shop":
            equal(site.values("shop"), [b"saved"] * len(KEYS))
        else:
            expect(site.must_s3("GET", "/photos/a").body == LARGE, "the object differs")


def moved_fragments(directory):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "settings", "chunk-groups=4")
        site.make_keyspace("coded", "model=bucket", "code=2+1")
        site.must_s3("PUT", "/coded/a", LARGE)
        site.snapshot(site.node(1))
        site.join()
        site.drain(1)
        wait_until(lambda: not any(Path(site.node(1).dir).glob("chunks/*/*-*")), "a move", POLL)
        site.node(1).kill9()
        site.make_keyspace("later", "partitions=hash:1")
        site.await_reply(0, "DBSIZE", keyspace="later", at=site.node(2))
        site.kill_all()
        site.roll_back(site.node(1))
        plan = recover(site.nodes[:2])
        expect("fewer than" not in str(losses(plan, "objects")), plan)
        site.wait_ready()
        expect(site.must_s3("GET", "/coded/a").body == LARGE, "the object differs")


def other_secret(directory):
    with RecoverySite(directory) as site:
        secret = Path(directory, "secret")
        secret.touch(0o600)
        secret.write_text(f"quorate-secret 1 {'ab' * 32}\n", encoding="ascii")
        site.flags += ["--cluster-secret-file", str(secret)]
        site.begin()
        site.await_logs()
        stranger, *members = site.nodes
        stranger.kill9()
        command(stranger, "apply", "--accept-loss")
        for path in secret, Path(stranger.dir, "secret"):
            path.write_text(f"quorate-secret 1 {'cd' * 32}\n", encoding="ascii")
        stranger.start()
        for node in members:
            wait_until(lambda n=node: "peer refused" in n.log_since_start(), "a refusal")
        site.await_service()
        expect(not any(Path(n.dir, "fenced").exists() for n in members), "a member is fenced")


CASES = [
    ("the replay uses the recorded --value-max", forgotten_flags),
    ("a view forgets the writes that its source has lost", view_ahead_of_source),
    ("a processor reads the records that reuse lost offsets", processor_ahead_of_topic),
    ("a prepared advance of a cursor is clamped", prepared_advance),
    ("a trigger stops at a gap in one partition", lambda d: trigger_behind_source(d, True)),
    ("a trigger stops at a gap before its first change", lambda d: trigger_behind_source(d, False)),
    ("status names a stopped ledger, and asks for no removed node", stopped_ledger),
    ("a schedule spares the last backup from before a recovery", schedule_after_outage),
    ("a mirror keeps its keys when its source continues empty", mirror_of_emptied_source),
    ("a restore replaces an uncovered keyspace", lambda d: restore_uncovered(d, "shop")),
    ("a restore fills an emptied bucket", lambda d: restore_uncovered(d, "photos", "--empty-lost")),
    ("fragments that moved after a snapshot are read from the snapshot", moved_fragments),
    ("a recovered node with another secret fences no node", other_secret),
]
