"""After random administration, each mistake is undone and each restore equals the source."""

import contextlib
import json
from pathlib import Path

from administration import GROUPS, Administrator
from loads import persist
from secured_site import SecuredSite
from state import ALL_ETCD_KEYS, differences, read_state

from lib import recipes, remedies
from lib.backup_agent import await_point, running_agent
from lib.kafka import EARLIEST
from lib.report import expect, wait_until


def delete_objects(site, bucket):
    for name in "small", "large":
        site.must_s3("DELETE", f"/{bucket}/{name}")


def delete_bucket(site, bucket):
    delete_objects(site, bucket)
    site.must_s3("DELETE", f"/{bucket}")


def delete_rules(site, bucket):
    for rules in "lifecycle", "cors":
        site.must_s3("DELETE", f"/{bucket}?{rules}")


def delete_topic(site, topic):
    reply = site.call("DeleteTopics", 4, topic_names=[topic], timeout_ms=30000)
    expect(not reply.responses[0].error_code, reply)


def delete_records(site, topic):
    wanted = [{"name": topic, "partitions": [{"partition_index": 0, "offset": 3}]}]
    site.call("DeleteRecords", 2, site.partition_leader(topic), topics=wanted, timeout_ms=30000)
    expect(site.offset_at(topic, 0, EARLIEST) == 3, "the records are not deleted")


def delete_offsets(site, topic):
    wanted = [{"name": topic, "partitions": [{"partition_index": 0}]}]
    for group in GROUPS:
        site.call("OffsetDelete", 0, site.coordinator(group), group_id=group, topics=wanted)
        expect(0 not in site.committed_offsets(group, topic), "the offset is not deleted")


def drop(site, name):
    site.quorate("ks", "drop", name, "--yes")


def redis(*commands):
    return lambda site, name: site.send(name, *commands)


def etcd(rpc, **fields):
    return lambda site, _: site.etcd(rpc, **fields)


FLUSHES = [redis("FLUSHALL"), redis("FLUSHDB")]
DEFINITIONS = redis("FUNCTION FLUSH", "SCRIPT FLUSH", "FT.DROPINDEX tags DD")
# Each round makes one mistake in each keyspace. Of a family, each takes another mistake.
MISTAKES = {
    "default": [*FLUSHES, redis("SWAPDB 0 3"), DEFINITIONS],
    "hashed ranged people": [*FLUSHES, drop, DEFINITIONS],
    "carts chats": [redis("FLUSHALL"), drop],
    "flags": [redis("DEL k{1}"), drop],
    "etcd": [etcd("kv/deleterange", **ALL_ETCD_KEYS), etcd("lease/revoke", ID=7), drop],
    "topic:events topic:audit.log topic:jobs": [delete_topic, delete_records, delete_offsets],
    "photos papers": [delete_objects, delete_bucket, delete_rules, drop],
}
ALL_ROUNDS = max(map(len, MISTAKES.values()))


class RestoreDrill:
    def __init__(self, site, say, has_archive):
        self.site, self.say, self.has_archive = site, say, has_archive
        self.state, self.highest = {}, (0, 0)

    def scheduled_backup(self):
        """The agent runs until it has completed one more backup. Returns the arguments of a
        restore, and the names of the keyspaces."""
        repository = Path(self.site.dir, "repository")
        if not repository.exists():
            repository.mkdir()
            options = [f"to={repository}", "every=1s", "keep=1d"]
            options += ["archive=on"] * self.has_archive
            self.site.quorate("schedule", "set", "main", *options)
        before = set(repository.glob("*/manifest.json"))
        flags = [*self.site.key_flags, "--datacentre", recipes.DATACENTRE]
        with running_agent(self.site, "main", *flags) as agent:
            new = wait_until(lambda: set(repository.glob("*/manifest.json")) - before, "a backup")
            manifest = json.loads(min(new).read_text())["manifest"]
            if self.has_archive:
                words = [repository, "--at", await_point(self.site), *flags]
            else:
                words = [min(new).parent, *self.site.key_flags]
            agent.terminate()
            agent.wait()
        return words, [k["name"] for k in manifest["keyspaces"]]

    def record_state(self):
        """Indexes, transaction markers and eventual replicas follow a write with a delay."""

        def is_stable():
            earlier, self.state = self.state, read_state(self.site)
            return earlier == self.state

        persist(is_stable, "the source is at rest")

    def check_restored(self, what):
        def is_equal():
            found = differences(self.state, read_state(self.site))
            expect(not found, found)

        persist(is_equal, what)
        self.check_counters()
        self.say(f"{what} equals the source")

    def check_counters(self):
        revision = int(self.site.etcd("kv/range", **ALL_ETCD_KEYS)["header"]["revision"])
        token = self.site.send("locks", "Q.LOCK lock 600000")
        self.site.send("locks", f"Q.UNLOCK lock {token}")
        expect(revision > self.highest[0] and token > self.highest[1], "a counter has not risen")
        self.highest = revision, token

    def replace(self, backup, what):
        words, keyspaces = backup
        self.site.restore(*words, *keyspaces, "--replace")
        self.site.restore("resume")
        self.check_restored(what)

    def undo_mistakes(self, turn):
        backup = self.scheduled_backup()
        for labels, mistakes in MISTAKES.items():
            for place, label in enumerate(labels.split()):
                mistakes[(turn + place) % len(mistakes)](self.site, label.removeprefix("topic:"))
        self.scheduled_backup()
        self.replace(backup, f"the restore after the mistakes of round {turn}")

    def move_to(self, make_site):
        (words, _), source = self.scheduled_backup(), self.site
        source.kill_all()
        self.site = make_site()
        self.site.restore(*words)
        self.site.log_in_as_at(source)
        self.check_restored("a new cluster")


def run_restores(directory, rng, say, nodes, rounds, has_archive):
    with contextlib.ExitStack() as stack:
        remote = stack.enter_context(recipes.Site(f"{directory}/remote"))
        remote.flags += remedies.SMALL  # links need the same limits
        remote.start()
        names = iter(["source", "second", "third"])

        def make_site():
            site = stack.enter_context(SecuredSite(f"{directory}/{next(names)}", nodes, remote))
            site.start()
            return site

        drill = RestoreDrill(make_site(), say, has_archive)
        drill.site.secure()
        administrator = Administrator(drill.site, rng)
        administrator.set_up()
        administrator.add_keyspace("locks")
        drill.check_counters()
        drill.record_state()
        for turn in rng.sample(range(rounds), rounds):
            drill.undo_mistakes(turn)

        administrator.restrict()
        drill.record_state()
        backup = drill.scheduled_backup()
        for _ in range(min(rounds, 2)):
            drill.replace(backup, "a replacement under limits")

        administrator.add_derived()
        drill.record_state()
        for _ in range(2):
            drill.move_to(make_site)
