"""The archive's repository is absent, damaged, shared or full of old files."""

import contextlib
import itertools
import json
import os
import shutil
import signal
import time
from pathlib import Path

from rig import started

from lib.backup_agent import at_ms
from lib.namespaces import mount_tmpfs, must, require_namespaces
from lib.report import expect, wait_until
from lib.s3 import S3Cluster
from lib.topics import equal

SMALL_LOG = ("--value-max", "64KB", "--wal-segment", "2MB")
VALUE = os.urandom(8000)


def fill_log(c, megabytes):
    for _ in range(megabytes):
        c.redis("default", *(("SET", f"filler{i}", VALUE) for i in range(128)), "INCR rounds")


@contextlib.contextmanager
def small_repository(directory, size):
    """A site with 4 MB of data, whose repository is a file system of that size."""
    require_namespaces()
    with started(directory) as c, contextlib.ExitStack() as stack:
        os.mkdir(c.repository)
        mount_tmpfs(c.repository, size)
        stack.callback(must, "umount", "--lazy", c.repository)
        c.redis("default", *(("SET", f"k{i}", os.urandom(8000)) for i in range(500)))
        yield c


def outage(directory):
    with started(directory, 3, SMALL_LOG) as c, c.archiving():
        os.rename(c.repository, f"{directory}/away")
        fill_log(c, 20)
        dead = c.leader()
        dead.kill9()
        c.first_write([n for n in c.nodes if n is not dead], "elected")
        fill_log(c, 20)
        dead.start()
        wait_until(dead.is_ready, "the restart")
        warning = "the archive of schedule main is behind: cannot write"
        wait_until(lambda: warning in c.run("status", status=None), "the warning", 0.2)
        os.rename(f"{directory}/away", c.repository)
        at = c.await_point()
        equal(len(c.files("*/image-2-*")), 1)
        c.restore(at, "default", "--as", "copy")
        equal(c.redis("copy", "GET rounds"), b"40")


def queued_points(directory):
    def await_more_points():
        lag_ms = c.archive()["lag-ms"] + 4000
        wait_until(lambda: c.archive()["lag-ms"] > lag_ms, "a longer lag", 0.2)

    with started(directory) as c:
        c.redis("default", "SET k early")
        with c.archiving():
            os.rename(c.repository, f"{directory}/away")
            await_more_points()
            between = at_ms(int(time.time() * 1000) - 100)
            c.redis("default", "SET k late")
            await_more_points()
            os.rename(f"{directory}/away", c.repository)
            c.await_point()
        c.restore(between, "default", "--replace")
        equal(c.redis("default", "GET k"), b"early")


def older_copy(directory):
    def check_latest(name):
        c.redis("default", f"SET k {name}")
        c.restore(c.await_point(), "default", "--as", name)
        equal(c.redis(name, "GET k"), name.encode())

    def await_log(text):
        wait_until(lambda: text in Path(c.dir, "agents.log").read_text(), text, 0.1)

    with started(directory) as c:
        with c.archiving("lease=3s"):
            first = c.await_point()
        shutil.copytree(c.repository, f"{directory}/older")
        os.rename(c.repository, f"{directory}/away")
        with c.agent():
            await_log("archive: cannot write")
            os.rename(f"{directory}/away", c.repository)
            c.await_point()
            c.restore(first, "default", "--as", "first")
            os.rename(c.repository, f"{directory}/away")
            await_log("bring it back, or restart the agent")
            os.rename(f"{directory}/older", c.repository)
            check_latest("rewound")
        shutil.rmtree(c.repository)
        os.mkdir(c.repository)
        with c.agent():
            check_latest("emptied")


def backlog(directory):
    def log_megabytes():
        return 2 * len(list(Path(c.node(1).dir, "wal/r0").iterdir()))

    with started(directory, 1, SMALL_LOG) as c:
        with c.archiving("archive-backlog=2MB", "lease=3s"):
            fill_log(c, 1)
            before = c.await_point()
        fill_log(c, 80)
        wait_until(lambda: log_megabytes() < 45, lambda: f"{log_megabytes()} MB of log")
        with c.agent():
            after = c.await_point()
        equal(len(c.files("*/image-2-*")), 2)
        for name, at, rounds in ("before", before, b"1"), ("after", after, b"81"):
            c.restore(at, "default", "--as", name)
            equal(c.redis(name, "GET rounds"), rounds)


def damage(directory):
    def flip(path):
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 1
        path.write_bytes(data)

    with started(directory) as c:
        c.must_s3("PUT", "/photos")
        with c.archiving():
            early = c.await_point()
            c.redis("default", ("SET", "k", VALUE))
            c.must_s3("PUT", "/photos/a", 40 * VALUE)
            c.await_point()
            late = c.await_point()
        c.redis("default", "SET k live")
        log = max(c.files("*/log-*"), key=lambda path: path.stat().st_size)
        for path in log, *c.files("*/image-2-*"), *c.files("*/blob-*"):
            intact = path.read_bytes()
            flip(path)
            c.restore(late, "default", "photos", "--replace", status=1, says=[f"{path} is damaged"])
            path.write_bytes(intact)
        shutil.move(log, f"{directory}/moved")
        c.restore(late, "default", "--replace", status=1, says=[str(log)])
        equal(c.redis("default", "GET k"), b"live")
        c.restore(early, "default", "--as", "early")
        shutil.move(f"{directory}/moved", log)
        flip(c.files("index")[0])
        c.restore(late, "default", "--replace", says=["using its copy"])
        equal(c.redis("default", "GET k"), VALUE)


def expiry(directory):
    with started(directory) as c:
        c.must_s3("PUT", "/photos")
        c.must_s3("PUT", "/photos/a", 40 * VALUE)
        with c.archiving(keep="4s"):
            oldest = c.await_point()
            first = c.files("0*")[0]
            while first.exists():
                count = c.redis("default", "INCR n")
                at = c.await_point()
            start = c.listed()["ranges"][0]["from-ms"]
            c.restore(at, "default", "photos", "--replace")
        equal(c.redis("default", "GET n"), b"%d" % count)
        equal(c.must_s3("GET", "/photos/a").body, 40 * VALUE)
        expect(float(oldest[1:]) * 1000 < start, "the list still has an expired point")
        c.restore(oldest, status=1, says=["no recovery point at"])


def stale_index(directory):
    with started(directory) as c:
        with c.archiving():
            indexes = {path: path.read_bytes() for path in c.files("index*")}
            for _ in range(65):  # a log of 256 MB begins a generation, and nothing expires
                c.redis("default", ("SET", "filler", os.urandom(4 << 20)))
            wait_until(lambda: len(c.files("0*")) > 1, "a second generation", 0.1)
            c.redis("default", "SET k late")
            at = c.await_point()
        for path, old in indexes.items():  # as the delayed write of a deposed agent would
            path.write_bytes(old)
        expect(
            c.listed()["ranges"][-1]["to-ms"] >= float(at[1:]) * 1000 - 1, "a generation is lost"
        )
        c.restore(at, "default", "--as", "copy")
        equal(c.redis("copy", "GET k"), b"late")


def full_repository(directory):
    def await_problem(text):
        wait_until(lambda: text in c.archive().get("problem", ""), c.archive, 0.1)

    with small_repository(directory, "8m") as c:
        with c.archiving("lease=3s"):
            first = c.files("0*")[0]
        for log in c.files("*/log-*"):  # the next agent must begin a second generation
            log.unlink()
        c.redis("default", "FLUSHALL", "SET k early")
        with c.agent():
            kept = c.await_point()
            with contextlib.suppress(OSError), Path(c.repository, "other").open("wb", 0) as other:
                other.writelines(itertools.repeat(VALUE))
            await_problem("No space left on device")
        Path(c.dir, "agents.log").unlink()
        with c.agent():
            wait_until(lambda: "No space" in Path(c.dir, "agents.log").read_text(), "the error")
            c.redis("default", "SET k late")
            c.restore(kept, "default", "--as", "kept")
            ranges = c.archive()["ranges"]
            expect(ranges and first.exists(), f"a full repository has lost its points: {ranges}")
            options = f"to={c.repository}", "every=1h", "keep=3s"
            c.run("schedule", "set", "main", *options, status=1, says=["has an archive"])
            c.run("schedule", "set", "main", *options, "archive=off", "--dry-run")
            c.schedule("lease=3s", keep="3s")
            at = c.await_point()
        expect(not first.exists(), "the oldest generation has not expired")
        c.restore(at, "default", "--as", "late")
        equal([c.redis(name, "GET k") for name in ("kept", "late")], [b"early", b"late"])


def failing_images(directory):
    with small_repository(directory, "11m") as c:  # for a backup and one image
        c.schedule(keep="2s")
        with c.agent():
            wait_until(lambda: "no image of default" in c.archive().get("problem", ""), c.archive)
            wait_until(lambda: len(c.files("0*")) > 6, "more generations", 0.2)
            c.run("status", status=None, says=["the archive of schedule main is behind"])
            expect('failing_images{schedule="main"} 1' in c.node(1).metrics(), "no metric")
            at = c.await_point()
        c.restore(at, "default", "--as", "copy")
        equal(c.redis("copy", "DBSIZE"), 500)


def second_agent_in_s3(directory):
    def holder():
        return c.ask("/v1/cluster")["schedules"][0].get("agent", "")

    with S3Cluster(f"{directory}/store", 1) as store, started(f"{directory}/site") as c:
        store.start()
        store.s3().create_bucket(Bucket="vault")
        c.variables |= store.client_env() | {"AWS_ENDPOINT_URL": store.url()}
        c.repository, c.key_flags[-1] = "s3://vault/site", "s3://vault/site.keys"
        c.must_s3("PUT", "/photos")
        with c.archiving("lease=3s") as first, c.agent() as second:
            first.send_signal(signal.SIGSTOP)  # its archiver goes on
            wait_until(lambda: f":{second.pid}:" in holder(), "the takeover")
            log = Path(c.dir, "agents.log")
            wait_until(lambda: "another agent has written" in log.read_text(), "the fence")
            first.send_signal(signal.SIGCONT)
            c.redis("default", "SET k secret-value")
            c.must_s3("PUT", "/photos/a", 40 * VALUE)
            at = c.await_point()
        c.must_s3("DELETE", "/photos/a")
        said = c.restore(at, "default", "photos", "--replace", "--json")
        equal(json.loads(said.splitlines()[0])["erased"], 0)
        equal(c.must_s3("GET", "/photos/a").body, 40 * VALUE)
        for item in store.s3().list_objects_v2(Bucket="vault")["Contents"]:
            body = store.s3().get_object(Bucket="vault", Key=item["Key"])["Body"].read()
            expect(b"secret-value" not in body and VALUE not in body, f"{item['Key']} is plain")


CASES = [
    ("an absent repository stops no write, and loses no entry through a kill", outage),
    ("a restore stops at its point among the queued points of one file", queued_points),
    ("the archive goes on in a repository that is late, older or emptied", older_copy),
    ("a full backlog frees the disk, and the archive goes on with a new image", backlog),
    ("a damaged or missing file is named, and nothing is restored", damage),
    ("expiry deletes whole generations, and keeps what the retained points need", expiry),
    ("the next generation is found without its index", stale_index),
    ("a full repository keeps its points, and a shorter retention frees it", full_repository),
    ("images that fail are reported, and cost `default` no point", failing_images),
    ("an archive in S3 is encrypted, and keeps two agents apart", second_agent_in_s3),
]
