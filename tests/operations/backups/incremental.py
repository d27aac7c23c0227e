"""Backups with --base."""

import json
import os
import shutil
from pathlib import Path

from common import command, key_flags, redis, started

from lib.etcd import b64
from lib.report import expect
from lib.s3 import S3Cluster
from lib.topics import delete_records, equal

COUNT = 300
KEYSPACES = {
    "strings": ["partitions=hash:2"],
    "ring": ["consistency=eventual", "partitions=hash:1"],
    "registers": ["leader=none"],
    "people": ["subjects=hashtag"],
}


def write(c, numbers):
    for name in KEYSPACES:
        redis(c, name, *(("SET", f"{{{i}}}", os.urandom(200)) for i in numbers))
    redis(c, "default", *(("HSET", "hash", i, os.urandom(500)) for i in numbers))
    redis(c, "default", *(("LPUSH", "list", os.urandom(500)) for _ in numbers))
    for i in numbers:
        c.etcd("kv/put", key=b64(str(i)), value=b64(os.urandom(200)))
        c.must_s3("PUT", f"/box/{i}", os.urandom(200))
        c.produce("events", 0, [os.urandom(2000)])


def read(c):
    found = [redis(c, name, *(("GET", f"{{{i}}}") for i in range(COUNT))) for name in KEYSPACES]
    found += redis(c, "default", ("HMGET", "hash", *range(COUNT)), ("LRANGE", "list", 0, -1))
    found += [(r.offset, r.value) for r in c.consume("events")]
    found += c.etcd("kv/range", key=b64("0"), range_end=b64("a"))["kvs"]
    return found + [c.must_s3("GET", f"/box/{i}").body for i in range(0, COUNT, 10)]


def every_model(directory):
    keys, (first, second, third) = key_flags(directory), (Path(directory, n) for n in "abc")
    with started(directory) as c:
        for name, settings in (KEYSPACES | {"box": ["model=bucket"]}).items():
            c.make_keyspace(name, "replicas=1", *settings)
        c.create_topic("events")
        write(c, range(COUNT))
        command(c, "backup", first, *keys)
        write(c, range(0, COUNT, 100))
        delete_records(c, "events", 3)
        command(c, "backup", second, "--base", first, *keys)
        shutil.rmtree(first)
        c.kill_all()
        c.start()
        command(c, "backup", third, "--base", second, *keys)
        shutil.rmtree(second)
        bases = list(third.glob("base-*"))
        equal(len(bases), len(KEYSPACES) + 5)
        for base in bases:
            delta = base.with_name(base.name.replace("base", "group"))
            share = delta.stat().st_size / base.stat().st_size
            expect(share < 0.05, f"{delta} has {share:.1%} of its base")
        command(c, "subject", "erase", "people", "7")
        command(c, "backup", "keys", keys[-1], *keys[:2])
        command(c, "backup", "verify", third)
        command(c, "backup", "verify", third, *keys, "--rehearse")
        wanted = read(c)
    with started(f"{directory}/target") as c:
        command(c, "restore", third, *keys, "--accept-risk", says=["1 rows of erased"])
        expect(read(c) == wanted, "the restored data differs")


def damaged_base(directory):
    first, second, third = (Path(directory, name) for name in "abc")
    with started(directory) as c:
        redis(c, "default", ("RPUSH", "list", *(f"{i:050}" for i in range(40_000))))
        command(c, "backup", first)
        redis(c, "default", ("LTRIM", "list", 15_000, -1))
        made = json.loads(command(c, "backup", second, "--base", first, "--json"))
        expect(made["bytes-from-base"] > 0.99 * made["bytes"], str(made))
        command(c, "backup", "verify", second)
        encrypted = [f"{directory}/d", "--base", second, *key_flags(directory), "--json"]
        equal(json.loads(command(c, "backup", *encrypted))["bytes-from-base"], 0)
        with next(second.glob("base-*")).open("r+b") as file:
            file.seek(1000)
            file.write(b"damage")
        command(c, "backup", "verify", second, status=1, says=["base-", "is damaged"])
        command(c, "backup", third, "--base", second)
        command(c, "backup", "verify", third)


def on_s3(directory):
    with started(directory) as c, S3Cluster(f"{directory}/store", 1) as store:
        store.start()
        path, env = f"s3://{store.bucket('backups', 'replicas=1')}", store.client_env()
        c.make_keyspace("many", "replicas=1", "partitions=hash:8")
        redis(c, "many", *(("SET", i, "old" * 100) for i in range(1000)))
        command(c, "backup", f"{path}/1", env=env)
        redis(c, "many", *(("SET", i, "new" * 100) for i in range(10)))
        made = json.loads(
            command(c, "backup", f"{path}/2", "--base", f"{path}/1", "--json", env=env)
        )
        expect(made["bytes-from-base"] > 0.95 * made["bytes"], str(made))
        redis(c, "many", ["FLUSHALL"])
        command(c, "restore", f"{path}/2", "many", env=env)
        equal(redis(c, "many", ("GET", 9), ("GET", 10)), [b"new" * 100, b"old" * 100])


CASES = [
    ("--base stores under 5% of each model after a change of 1%", every_model),
    ("--base passes a long deleted run, and uses no damaged or plain base", damaged_base),
    ("--base uploads only the changes to S3", on_s3),
]
