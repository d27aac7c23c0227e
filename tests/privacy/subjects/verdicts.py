"""States in which a verdict could be green although a copy remains, and the limits of a hold."""
import json
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

from forensics import recoverable
from marker import MARKER, Home, holders, write
from people import equal, says

from lib.patience import administer
from lib.protocols import FourProtocols
from lib.recipes import Site
from lib.released import released_binary
from lib.report import expect, wait_until
from lib.resp import Closed

ARCHIVE = """#!lua name=archive
redis.register_function('archive', function(keys, args) redis.call('APPEND', 'all', args[1]) end)"""
COPY = "keys=$key copy=yes"


@contextmanager
def started(directory, *flags, nodes=1):
    with Home(directory, nodes=nodes) as home:
        home.flags += ["--datacentre", "fra", *flags]
        home.begin("datacentres=fra")
        yield home


def run_all(home, *lines):
    for line in lines:
        home.quorate(*line.split())


def remaining(home, *flags):
    is_green, report = home.verdict("subject", "purge", "people", *flags)
    names = {row["name"] for row in report["copies"] if row["verdict"] == "remains"}
    equal(is_green, not names)
    return names


def lost_tags(directory):
    with started(directory) as home:
        for name in "counts", "archive", "same":
            home.make_keyspace(name, "replicas=1", "subjects=hashtag")
        home.connect("archive").must("FUNCTION", "LOAD", ARCHIVE)
        run_all(home, "ks create notes replicas=1",
                "processor create n from=people/user: into=notes keys=$note count=yes",
                "processor create p from=notes into=counts keys=$key count=yes",
                "trigger create t from=people into=archive keys=$key function=archive",
                f"trigger create t from=people into=same {COPY}")
        write(home, "42")
        wait_until(lambda: {"counts", "archive", "same"} <= holders(home),
                   lambda: f"the copies: {holders(home)}", every=0.2)
        for name in "people", "counts", "archive", "same":
            home.quorate("subject", "erase", name, "42")
        equal(remaining(home), holders(home))


def excepted(directory):
    with started(directory) as home:
        write(home, "42")
        write(home, "43")
        home.with_keys("backup", home.path("monday"))
        home.with_keys("restore", home.path("monday"), "people", "--as", "copy")
        run_all(home, "ks create totals replicas=1",
                "view create v from=people/log: into=totals keys=$note count=yes")
        home.connect("totals").must("DBSIZE")
        run_all(home, "subject erase people 42", "subject erase people 43")
        equal(remaining(home, "--except", "copy,totals"), set())
        says(home.connect("copy").must("HGETALL", "user:{42}"), MARKER)
        equal(remaining(home), {"copy", "totals"})
        run_all(home, "subject erase copy 42", "view rebuild v into=totals")
        write(home, "43")  # a subject that has returned may have keys in a copy
        equal(remaining(home), set())
        equal(holders(home, marker=f"{MARKER}-42"), set())


def erased_after_exception(directory):
    with started(directory) as home:
        write(home, "42")
        home.with_keys("backup", home.path("monday"))
        home.with_keys("restore", home.path("monday"), "people", "--as", "copy")
        run_all(home, "subject erase people 42", "subject purge people --except copy",
                "subject erase copy 42")
        equal(remaining(home), set())
        home.kill_all()
        equal(recoverable(home.node(1).dir, home.master, MARKER.encode()), [])


def copies(cluster, label):
    return {row["name"] for row in cluster.ask(f"/v1/keyspaces/{label}/copies")["copies"]}


def deleted_source(directory):
    """The backup is older than the copies, and the flows end after the source is deleted."""
    with started(directory) as home:
        for name in "source", "old", "live", "next":
            home.make_keyspace(name, "replicas=1", "datacentres=fra")
        home.quorate("backup", home.path("monday"), "--include", "source")
        run_all(home, f"view create v from=source into=old {COPY}", "consumer drop v into=old",
                f"view create v from=source into=live {COPY}",
                f"view create v from=old into=next {COPY}", "consumer drop v into=next",
                "ks drop source --erase --yes", "consumer drop v into=live",
                "ks drop old --erase --yes")
        home.kill_all()
        home.start()
        home.quorate("restore", home.path("monday"), "source", "--as", "renamed")
        equal(copies(home, "renamed"), {"live", "next"})
        run_all(home, "ks drop renamed --erase --yes", f"restore {home.path('monday')} source",
                "ks set source residency=stored")
        says(home.refusal("residency", "check", "source"), "copy next")
        run_all(home, "ks drop live --erase --yes", "ks drop next --erase --yes",
                "ks create next replicas=1", "residency check source")


def records_in_backups(directory):
    with Site(f"{directory}/old") as old, Site(f"{directory}/new") as new:
        old.flags += ["--audit-file", f"{directory}/audit", "--audit-data", "photos,etcd"]
        old.start()
        new.start()
        old.etcd("kv/put", key="YQ==")
        old.add_keyspace("model=bucket", name="photos")
        run_all(old, "topic create jobs replicas=1", "ks create totals replicas=1",
                "processor create p from=topic:jobs into=totals keys=$value count=yes",
                "consumer drop p into=totals")
        wait_until(lambda: str(old.ask("/v1/keyspaces?kafka=1")).count("external:audit/") == 2,
                   "the records")
        old.quorate("backup", f"{directory}/monday")
        new.quorate("restore", f"{directory}/monday", "--accept-risk")
        equal([copies(new, label) for label in ("topic:jobs", "photos", "etcd")],
              [{"totals"}, {"external:audit/photos"}, {"external:audit/etcd"}])


def unrecorded_link(directory):
    with Home(directory, nodes=1) as home:
        new, home.binary = home.binary, released_binary("8547c5c2")
        home.begin().must("Q.FEED", "SUBSCRIBE", "link:old", "")
        home.binary = new
        home.kill_all()
        home.start()

        def is_raised():  # a raise has no effect until the node has reported its new release
            administer(home, "version", "raise")
            return home.ask("/v1/keyspaces/people/restore")["level"] >= 4

        wait_until(is_raised, "level 4", every=0.2)
        home.connect().must("Q.LINK", "HELLO", 1, "mirror", "ab" * 16, 16)
        says(copies(home, "people"), "external:links/people")
        await_record(home, "external:links/people")
        home.connect().must("Q.FEED", "UNSUBSCRIBE", "link:old")
        says(copies(home, "people"), "external:links/people")


def orphaned_pages(directory):
    """The last release accepts the loss of head rows, and keeps their pages."""
    with Home(directory, nodes=1) as home:
        new, home.binary = home.binary, released_binary("8547c5c2")
        client, noise, node = home.begin(), random.Random(1), home.node(1)
        client.pipeline([("SET", f"{n}{{42}}", noise.randbytes(1000)) for n in range(2000)])
        for n in range(20):
            client.must("RPUSH", f"list{n}{{42}}", *[MARKER] * 3000)
        run_all(home, "subject erase people 44", "subject purge people")  # cuts the log
        home.stop_all()
        table = max(Path(node.dir, "store").glob("*.sst"), key=lambda path: path.stat().st_size)
        with table.open("r+b") as file:
            file.seek(500_000)
            file.write(bytes(800_000))
        home.start()
        with suppress(Closed):
            home.connect().call("KEYS", "*")  # meets the damage
        wait_until(lambda: "accept-loss" in node.log_since_start(), "the advice")
        home.kill_all()
        Path(node.dir, "accept-loss").touch()
        home.start()
        expect(len(home.connect().must("KEYS", "list*")) < 20, "a head row is lost")
        home.make_keyspace("ranges", "replicas=1", "partitions=range")
        intact = [(name, key) for name in ("people", "ranges", "default")
                  for key in ("", "42", "a{43}", "b{43}", "c{43}")]
        for name, key in intact:
            home.connect(name).pipeline([("RPUSH", "{43}", *range(9000)), ("RENAME", "{43}", key)])
        home.stop_all()
        home.binary = new
        home.start()
        run_all(home, "subject erase people 42", "subject purge people")
        for name, key in intact:
            equal(home.connect(name).must("LRANGE", key, 0, -1), [b"%d" % n for n in range(9000)])
        home.kill_all()
        equal(recoverable(node.dir, home.master, MARKER.encode()), [])


def await_record(home, label):
    wait_until(lambda: label in str(home.ask("/v1/keyspaces?kafka=1")), f"a record of {label}")


def restored_source(directory):
    with started(directory) as home:
        write(home, "42")
        home.with_keys("backup", home.path("monday"))
        run_all(home, "settings drop=keep drop-grace=1s", "ks create old replicas=1",
                f"view create v from=people into=old {COPY}", "consumer drop v into=old",
                "ks drop people --yes")
        wait_until(lambda: "subject-records" in home.quorate("ks", "dropped"), "expiry", every=0.2)
        home.with_keys("restore", home.path("monday"), "people")
        run_all(home, "subject erase people 42", "ks drop people@16 --erase --yes")
        wait_until(lambda: "people@" not in home.quorate("ks", "dropped"), "deletion", every=0.2)
        equal(remaining(home), {"old"})


def external(directory):
    with Home(directory, nodes=1) as home:
        service = f"127.0.0.1:{home.node(1).admin_port}"  # the outcome of the call is irrelevant
        home.flags += ["--datacentre", "fra", "--audit-data", "people/user:",
                       "--saga-http", service]
        home.begin("datacentres=fra", "residency=stored")
        write(home, "42")
        home.quorate("residency", "check", "people")
        steps = {"steps": [{"name": "mail", "do": f"http://{service}/mail", "retries": 0}]}
        Path(home.path("saga")).write_text(json.dumps(steps), encoding="ascii")
        home.quorate("saga", "define", "mail", home.path("saga"), "keyspace=people")
        home.quorate("saga", "start", "mail", "{}", "keyspace=people")
        home.quorate("subject", "erase", "people", "42")
        says(Path(home.node(1).dir + ".audit").read_text(encoding="utf-8"), "user:{42}")
        says(remaining(home), "external:audit/people")
        wait_until(lambda: "sagas" in str(home.ask("/v1/keyspaces/people/copies")), "the record")
        await_record(home, "external:audit/people")
        home.kill_all()
        home.flags[home.flags.index("people/user:")] = "default"
        home.start()
        says(remaining(home), "external:audit/people")
        equal(remaining(home, "--except", "external:audit/people"), {"external:sagas/people"})
        says(home.refusal("residency", "check", "people"), "external:sagas/people")


def audit_outside(directory):
    with Home(directory, nodes=2) as home:
        for node, datacentre in zip(home.nodes, ("fra", "iad"), strict=True):
            node.flags += ["--datacentre", datacentre, "--audit-data", "people"]
        home.start()
        home.make_keyspace("people", "replicas=1", "datacentres=fra", "residency=stored")
        far = home.node(2).client()
        wait_until(lambda: far.call("SELECT", "people") == "OK", "node 2 has the keyspace")
        far.must("GET", MARKER)
        says(Path(home.node(2).dir + ".audit").read_text(encoding="utf-8"), MARKER)
        says(home.refusal("residency", "check", "people"), "external:audit/people")
        await_record(home, "external:audit/people/iad")
        home.kill_all()
        for node in home.nodes:
            del node.flags[-2:]  # the rule
        home.start()
        says(home.refusal("residency", "check", "people"), "external:audit/people")


def many_links(directory):
    with started(directory) as home:
        client = home.connect()
        for number in range(1, 260):
            client.must("Q.LINK", "HELLO", 1, "mirror", "ab" * 16, number)
        run_all(home, "ks create old replicas=1", f"view create v from=people into=old {COPY}",
                "consumer drop v into=old")
        names = [row["name"] for row in home.ask("/v1/keyspaces/people/copies")["copies"]]
        equal((len(names), names[-2:]), (258, ["external:unlisted", "old"]))


def three_nodes(directory):
    with started(directory, nodes=3) as home:
        run_all(home, "ks create view history=1h", f"view create v from=people into=view {COPY}",
                "ks create inside datacentres=fra residency=stored",
                "ks create lone replicas=1 datacentres=fra")
        home.connect("lone").must("Q.FEED", "SUBSCRIBE", "link:old", "")
        home.quorate("ks", "set", "lone", "residency=stored")
        says(home.refusal("residency", "check", "lone"), "external:links/lone")
        write(home, "42")
        home.connect("view").must("DBSIZE")
        home.quorate("subject", "erase", "people", "42")
        next(n for n in home.nodes if n.ask("/v1/keyspaces/lone/copies")["copies"]).kill9()
        says(home.refusal("subject", "purge", "people"), "incomplete")
        home.quorate("residency", "check", "inside")
        says(home.refusal("residency", "check", "lone"), "external:links/lone")
        equal({n["remark"] for n in home.status("42")["nodes"] if n["purged"]},
              {"in a purge that another node missed"})
        home.start()
        equal(remaining(home), set())
        home.kill_all()
        for node in home.nodes:
            equal(recoverable(node.dir, home.master, MARKER.encode()), [])


def half_upgraded(directory):
    with Home(directory) as home:
        new, home.binary = home.binary, released_binary("8547c5c2")
        home.begin()
        run_all(home, "ks create copy subjects=hashtag",
                f"trigger create t from=people into=copy {COPY}")
        home.binary = new
        home.node(1).kill9()
        home.start()
        run_all(home, "subject erase people 42", "subject erase copy 42")
        equal(remaining(home), {"copy"})
        home.quorate("subject", "purge", "copy")
        says(home.quorate("subject", "purge", "people"), "unchecked")
        home.with_keys("backup", home.path("monday"))
        says(home.refusal("restore", home.path("monday"), "default", "--as", "other", "--keys",
                          home.keys, "--master-key-file", home.master), "must record the copy")


def many_dead_letter_topics(directory):
    setting = {"name": "errors.deadletterqueue.group.enable", "value": "true"}
    with FourProtocols(directory, 1) as cluster:
        cluster.start()
        cluster.call("CreateTopics", 7, timeout_ms=60000, topics=[
            {"name": f"t{n}", "num_partitions": 1, "replication_factor": 1, "configs": [setting]}
            for n in range(299)])
        cluster.create_topic("jobs", replicas=1)
        before = cluster.node(1).memory_kb("VmHWM")
        equal(len(cluster.ask("/v1/keyspaces/topic:jobs/copies")["copies"]), 299)
        grown = cluster.node(1).memory_kb("VmHWM") - before
        expect(grown < 30_000, f"the walk takes {grown} KiB")


def scoped_user(directory):
    with started(directory) as home:
        run_all(home, "ks set people residency=stored",
                "user set auditor on >password +admin.read ~* keyspace=people")
        home.quorate("residency", "check", "people", "--user", "auditor")


def held_keyspace(directory):
    with started(directory) as home:
        write(home, "42")
        home.with_keys("backup", home.path("monday"))
        home.quorate("subject", "hold", "people", "42", "case")
        home.connect().must("FLUSHALL")
        for line in ("subject erase people 42", "ks drop people --erase --yes",
                     f"restore {home.path('monday')} people --replace --keys {home.keys} "
                     f"--master-key-file {home.master}", "ks erase people --yes"):
            says(home.refusal(*line.split()), "legal hold")


def concurrent_releases(directory):
    with started(directory) as home, ThreadPoolExecutor(4) as pool:
        clients = {f"case-{n}": home.connect() for n in range(4)}
        for verb in "HOLD", "RELEASE":
            list(pool.map(lambda n, v=verb: clients[n].must("Q.SUBJECT", v, 42, n), clients))
        home.quorate("subject", "erase", "people", "42")


CASES = [
    ("verdict: a copy remains if a function or an earlier step may lose the hash tag", lost_tags),
    ("verdict: an excepted copy is not clear in the next purge", excepted),
    ("verdict: a copy that is erased after its exception is purged", erased_after_exception),
    ("verdict: a deleted source keeps its copy records for any restore", deleted_source),
    ("verdict: backups have the copy records of every model", records_in_backups),
    ("verdict: a link of level 3 is named beside a recorded link", unrecorded_link),
    ("verdict: no page that an earlier release has orphaned survives a purge", orphaned_pages),
    ("verdict: a source that is dropped and restored keeps its copy records", restored_source),
    ("verdict: audit logs and the services of sagas are named", external),
    ("verdict: key names in the audit log of a node outside are a breach", audit_outside),
    ("verdict: records of links leave room for a dropped view", many_links),
    ("verdict: a node that is down hides no copy", three_nodes),
    ("verdict: at level 3, a trigger's target passes after its own purge", half_upgraded),
    ("verdict: the walk has no flow for each pair of dead-letter topics", many_dead_letter_topics),
    ("verdict: a residency check needs rights on its keyspace only", scoped_user),
    ("verdict: a hold protects the keyspace and its backup key", held_keyspace),
    ("verdict: concurrent releases leave no hold", concurrent_releases),
]
