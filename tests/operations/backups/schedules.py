"""Schedules, their agents, and expiry."""

import contextlib
import os
import shutil
from pathlib import Path

from common import command, key_flags, redis, started

from lib.backup_agent import running_agent
from lib.patience import administer
from lib.report import expect, wait_until
from lib.s3 import KIB, S3Cluster, fill
from lib.topics import equal

# A backup is overdue after two periods and a lease. The long lease lets a run take its time.
OFTEN = ("every=1s", "keep=1s", "lease=10m")
LONG_AGO = "2001-01-01T000000.000Z"


def state(c):
    return c.ask("/v1/cluster").get("schedules", [{}])[0]


def await_problem(c, problem):
    """None waits for a healthy schedule."""

    def is_reached():
        now = state(c)
        return "agent" in now and now.get("problem") == problem

    wait_until(is_reached, lambda: f"{problem} in {state(c)}")


def await_metric(c, healthy):
    node = next(n for n in c.nodes if n.serving())
    line = f'quorate_backup_healthy{{schedule="main"}} {healthy}'
    wait_until(lambda: line in node.metrics(), line)


def runs(repository):
    return sorted(p for p in repository.glob("main-*Z") if (p / "manifest.json").exists())


def await_runs(repository, count):
    before, seen = set(runs(repository)), set()
    wait_until(lambda: seen.update(runs(repository)) or len(seen - before) >= count, "more runs")


def schedule(c, repository, *options, **expected):
    command(c, "schedule", "set", "main", f"to={repository}", *options, **expected)


def takeover(directory):
    repository, keys = Path(directory, "repository"), key_flags(directory)
    with started(directory, 3, tls=True, users=True) as c, contextlib.ExitStack() as stack:
        redis(c, "default", *(("SET", i, "old" * 100) for i in range(100)))
        command(c, "settings", "drop=keep")
        schedule(c, repository, *OFTEN)
        await_metric(c, 0)
        command(c, "status", says=["no complete backup", "main has no agent"])
        first = stack.enter_context(running_agent(c, "main", *keys))
        await_problem(c, "the last backup failed")
        repository.mkdir()
        await_metric(c, 1)
        schedule(c, repository, "every=1s", "keep=1s", "lease=6s")
        wait_until(lambda: f":{first.pid}:" in state(c).get("agent", ""), "a short lease")
        second = stack.enter_context(running_agent(c, "main", *keys, node=c.node(2)))
        redis(c, "default", ("SET", 0, "new"))
        oldest = runs(repository)[0]
        first.kill()
        c.node(1).kill9()
        wait_until(lambda: f":{second.pid}:" in state(c).get("agent", ""), "the takeover")
        await_runs(repository, 1)
        wait_until(lambda: not oldest.exists(), "the expiry")
        schedule(c, repository, "every=1s", "keep=1h", "rehearse=1h")
        wait_until(lambda: "rehearsal-age-ms" in state(c), "the rehearsal")
        command(c, "status", says=["last complete backup", "last rehearsal"])
        wait_until(lambda: "last rehearsal" in str(c.ask("/v1/survey")), "the page has the ages")
        second.terminate()
        equal(second.wait(), 0)
        await_metric(c, 0)
    kept = runs(repository)
    expect(list(kept[-1].glob("base-*")), "the backup is not incremental")
    with started(f"{directory}/target", users=True) as c:
        listing = "".join(f"  {run}\n" for run in kept)
        command(c, "restore", repository, *keys, status=1, says=[listing, "one of them"])
        command(c, "restore", kept[-1], *keys, "--accept-risk")
        equal(redis(c, "default", ("GET", 0)), [b"new"])
        command(c, "schedule", "list", says=["no schedules"])
        command(c, "settings", "drop=keep")
        schedule(c, repository, *OFTEN)
        with running_agent(c, "main"):
            await_runs(repository, 3)
    expect(set(kept) <= set(runs(repository)), "the restored cluster has expired its source's runs")


def removed_node(directory):
    repository = Path(directory, "repository")
    repository.mkdir()
    with started(directory, 3, tls=True, users=True) as c:
        leaving = c.add_node()
        leaving.start()
        wait_until(leaving.serving, "the fourth node")
        administer(c, "settings", "drop=keep")
        schedule(c, repository, "every=1s", "keep=1h", "lease=10m")
        with running_agent(c, "main", node=leaving) as agent:
            await_runs(repository, 1)
            c.drain(4)
            wait_until(lambda: " drained " in command(c, "node", "list"), "the drain", 0.2)
            administer(c, "node", "remove", "4")
            leaving.wait_dead()
            await_runs(repository, 2)
            expect(f":{agent.pid}:" in state(c).get("agent", ""), f"no lease in {state(c)}")


def expiry(directory):
    repository = Path(directory, "repository")
    repository.mkdir()
    with S3Cluster(directory, 1) as c:
        c.start()
        fill(c.s3(), c.bucket("box", "replicas=1"), [100 * KIB])
        command(c, "settings", "drop=erase")
        schedule(c, repository, "every=1h", "keep=1s")
        with running_agent(c, "main"):
            await_problem(c, None)
        (complete,) = runs(repository)
        stem = str(complete)[: -len(LONG_AGO)]
        interrupted, link, annotated, damaged = (
            Path(stem + LONG_AGO.replace("2001", f"200{i}")) for i in range(4)
        )
        copy = Path(f"{annotated}.copy")
        for path in copy, annotated:
            shutil.copytree(complete, path)
        link.symlink_to(copy)
        (annotated / "blob-facts.txt").touch()
        (interrupted / "replica-9-0").mkdir(parents=True)
        (interrupted / "replica-9-0/group-9.rows").touch()

        # The base has the first object's data, so only a new object can be missing.
        fill(c.s3(), "box", [100 * KIB], "lost")
        for fragment in c.fragments():
            fragment.unlink()
        schedule(c, repository, *OFTEN)
        with running_agent(c, "main"):
            await_problem(c, "the last backup is partial")
            await_metric(c, 0)
            partial = runs(repository)[-1]
            wait_until(lambda: not partial.exists(), "a partial backup expires")
            await_runs(repository, 1)
            for path in complete, copy, link:
                command(c, "backup", "verify", path)
            expect(not interrupted.exists(), "an interrupted run is left")
            equal([path.name for path in annotated.iterdir()], ["blob-facts.txt"])

            damaged.with_name("new").mkdir()
            (damaged.with_name("new") / "manifest.json").touch()
            damaged.with_name("new").rename(damaged)
            command(c, "ks", "drop", "box", "--yes")
            wait_until(lambda: not complete.exists(), "nothing needs the complete backup")
            await_problem(c, "the expiry of old backups failed")
            shutil.rmtree(damaged)
            await_problem(c, None)


def on_s3(directory):
    with started(directory) as c, S3Cluster(f"{directory}/store", 1) as store:
        store.start()
        s3, bucket, env = store.s3(), store.bucket("backups", "replicas=1"), store.client_env()

        def listed(end=""):
            objects = s3.list_objects_v2(Bucket=bucket)["Contents"]
            return [o["Key"] for o in objects if o["Key"].endswith(end)]

        s3.put_object(Bucket=bucket, Key="q/monday/group-2.rows", Body=b"")
        redis(c, "default", *(("SET", i, "old" * 100) for i in range(100)))
        command(c, "settings", "drop=keep")
        schedule(c, f"s3://{bucket}/q/", *OFTEN, "rehearse=1h")
        with running_agent(c, "main", env=env):
            await_problem(c, None)
            wait_until(lambda: len(listed("manifest.json")) > 1, "a run after the rehearsed run")
            first = listed("manifest.json")[-1].removesuffix("manifest.json")
            wait_until(lambda: not any(key.startswith(first) for key in listed()), "the expiry")
        expect("q/monday/group-2.rows" in listed(), "a foreign object is deleted")
        last = listed("manifest.json")[-1].removesuffix("manifest.json")
        command(c, "backup", "verify", f"s3://{bucket}/{last}", env=env, says=["100 keys"])


def refusals(directory):
    with started(directory) as c:
        schedule(c, directory, *OFTEN, status=1, says=["drop=keep", "drop=erase"])
        command(c, "settings", "drop=keep")
        for to, *options, says in (
            ("relative", *OFTEN, "absolute path"),
            ("s3://bucket", *OFTEN, "s3://BUCKET/PREFIX"),
            (directory, "every=1h", "keep="),
            (directory, "every=0s", "keep=1d", "1s to"),
            (directory, *OFTEN, "include=a,,b", "empty name"),
        ):
            schedule(c, to, *options, status=1, says=[says])
        command(c, "schedule", "set", "../x", f"to={directory}", *OFTEN, status=1, says=["letters"])
        schedule(c, directory, *OFTEN, "--dry-run")
        command(c, "schedule", "drop", "main", status=1, says=["no schedule main"])
        command(c, "backup", "agent", "main", "--include", "a", status=2)


def two_schedules(directory):
    repository = Path(directory, "repository")
    repository.mkdir()
    with started(directory) as c:
        c.make_keyspace("orders", "replicas=1")
        command(c, "settings", "drop=keep")
        schedule(c, repository, *OFTEN, "exclude=ord*")
        command(c, "schedule", "set", "main-2", f"to={repository}", *OFTEN, "include=orders")
        with running_agent(c, "main"), running_agent(c, "main-2"):
            wait_until(lambda: "no complete" not in command(c, "schedule", "list"), "both have run")
            await_runs(repository, 6)
        held = {
            (run.name.startswith("main-2-"), '"orders"' in (run / "manifest.json").read_text())
            for run in runs(repository)
        }
        equal(held, {(True, True), (False, False)})
        c.kill_all()
        c.start()
        command(c, "schedule", "list", says=["exclude=ord*", "last complete backup"])


def failing_machines(directory):
    repository, keys = Path(directory, "repository"), key_flags(directory)
    repository.mkdir()
    with started(directory) as c:
        redis(c, "default", *(("SET", i, "old" * 100) for i in range(100)))
        command(c, "settings", "drop=keep")
        schedule(c, repository, "every=1h", "keep=1s", "rehearse=1s", "lease=6s")
        with running_agent(c, "main", *keys[:-1], f"{directory}/absent/keys"):
            await_problem(c, "the last backup failed")
            with running_agent(c, "main", *keys):
                await_problem(c, None)
        (rehearsed,) = runs(repository)
        schedule(c, repository, *OFTEN, "rehearse=1s")
        with running_agent(c, "main", *keys, env=os.environ | {"TMPDIR": f"{directory}/absent"}):
            await_problem(c, "the last rehearsal failed")
            await_runs(repository, 3)
        equal(runs(repository)[0], rehearsed)
        equal(list(runs(repository)[-1].glob("base-*")), [])


def ages_by_keyspace(directory):
    with started(directory) as c:
        command(c, "settings", "drop=keep")
        for name in "dropped", "excluded", "kept":
            c.make_keyspace(name, "replicas=1")
        command(c, "ks", "drop", "dropped", "--yes")
        schedule(c, directory, "every=1h", "keep=1h", "exclude=ex*")
        with running_agent(c, "main"):
            await_metric(c, 1)
        command(c, "ks", "undrop", "dropped")
        c.make_keyspace("later", "replicas=1")
        ages = {line.split('"')[1]: line.split()[1] for line in c.node(1).metrics().splitlines()
                if line.startswith("quorate_keyspace_backup_age_seconds")}
        absent = {name for name, age in ages.items() if age == "+Inf"}
        expect(absent == {"dropped", "excluded", "later"} and "kept" in ages, f"the ages: {ages}")


def dropped_selection(directory):
    with started(directory) as c:
        command(c, "settings", "drop=keep")
        schedule(c, directory, "every=1h", "keep=1h", "include=gone,default")
        with running_agent(c, "main"):
            await_problem(c, "the last backup is partial")


CASES = [
    ("a schedule goes on without an included keyspace that is gone", dropped_selection),
    ("only a keyspace that a backup has gets an age", ages_by_keyspace),
    ("a schedule survives its agent and a node, and no restored cluster inherits it", takeover),
    ("an agent keeps its lease and goes on when its node is removed", removed_node),
    ("a schedule's expiry spares foreign files and each last complete backup", expiry),
    ("a schedule backs up, rehearses and expires in S3", on_s3),
    ("a schedule needs a choice of drop, and valid options", refusals),
    ("schedules share a repository, each with its selection", two_schedules),
    ("a schedule leaves a failing agent, and keeps its last rehearsed backup", failing_machines),
]
