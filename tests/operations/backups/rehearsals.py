"""backup verify --rehearse."""

import json
import os
import struct
from pathlib import Path

from common import command, key_flags, redis, started
from damage import manifest

from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.kafka_share import Member, Queue
from lib.kafka_txn import Producer
from lib.kafka_wire import crc32c
from lib.patience import administer
from lib.topics import equal

LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"


def populate(c):
    c.make_keyspace("local", "datacentres=fra", "residency=strict", "partitions=hash:2")
    c.make_keyspace("ring", "consistency=eventual", "partitions=hash:1", "write=3")
    c.make_keyspace("coded", "model=bucket", "code=2+1")
    redis(c, "local", ("SET", "k", "v"), ("SET", "brief", "v", "PX", 5000))
    redis(c, "ring", ("INCR", "n"), ("RPUSH", "l", 1, 2), ("PEXPIRE", "l", 5000))
    index = "FT.CREATE", "index", "SCHEMA", "f", "TAG"
    redis(c, "default", ("FUNCTION", "LOAD", LIBRARY), index, ("JSON.SET", "j", "$", "[1.5]"))
    c.must_s3("PUT", "/coded/large", os.urandom(300_000))
    c.create_topic("events", configs={"min.insync.replicas": 2})
    producer = Producer(c, "writer")
    for offset, end in enumerate((producer.commit, producer.abort, lambda: None)):
        producer.write("events", ["a"])
        producer.write_offset("readers", "events", offset)
        end()
    queue = Queue(c, "jobs")
    queue.produce("a", "b")
    with Member(queue) as member:
        member.take(2)
    lease = c.etcd("lease/grant", TTL=5)["ID"]
    c.etcd("kv/put", key=b64("k"), value=b64("v"), lease=lease)


def every_model(directory):
    path, keys = f"{directory}/backup", key_flags(directory)
    scratch, place = Path(directory, "scratch"), ["--datacentre", "fra"]
    scratch.mkdir()
    with started(directory, 3, [*LONG_REQUEST_TIMEOUT, *place], tls=True) as c:
        populate(c)
        c.add_admin()
        administer(c, "role", "set", "reading", "+get", "~*")
        c.node(3).kill9()
        command(c, "backup", path, *keys, *place)
    words = "backup", "verify", path, "--rehearse"
    command(c, *words, status=1, says=["needs its master key"])
    command(c, *words, *keys, status=1, says=["has a residency in fra"])
    command(c, *words, *keys, *place, says=["are equal"], env=os.environ | {"TMPDIR": str(scratch)})
    equal(list(scratch.iterdir()), [])


def edit_first_block(path, old, new):
    """All checksums stay right."""
    about = manifest(path)
    file = Path(path, about["groups"][0]["file"])
    data = bytearray(file.read_bytes().replace(old, new))
    (size,) = struct.unpack_from("<I", data, 36)
    struct.pack_into("<I", data, 44, crc32c(data[36:44] + data[48 : 48 + size]))
    file.write_bytes(data)
    about["groups"][0]["crc32c"] = crc32c(data)
    text = json.dumps(about).encode()
    Path(path, "manifest.json").write_bytes(
        b'{"manifest":%s,"crc32c":"%08x"}\n' % (text, crc32c(text))
    )


def planted_differences(directory):
    with started(directory) as c:
        redis(c, "default", ("MSET", "key-1", 1, "key-2", 2), ("JSON.SET", "j", "$", "[10,20]"))
        for old, new, said in (
            (b"key-2", b"key-1", "type 1 differ: 2 items in the backup, 1 restored"),
            (b"[10,20]", b"[10, 2]", "type 24 differ: 1 items in the backup, 1 restored"),
            (b"[10,20]", b"[10,20,", "restore has failed on the scratch node"),
        ):
            path = f"{directory}/{new.hex()}"
            command(c, "backup", path)
            edit_first_block(path, old, new)
            command(c, "backup", "verify", path)
            command(c, "backup", "verify", path, "--rehearse", status=1, says=[said])


def subscriptions(directory):
    path, keys = f"{directory}/backup", key_flags(directory)
    with started(directory) as c:
        c.make_keyspace("people", "replicas=1", "partitions=hash:3", "subjects=hashtag")
        redis(c, "people", ("Q.FEED", "SUBSCRIBE", "audit", ""))
        redis(c, "people", *(("MSET", f"a{{{i}}}", i, f"b{{{i + 1}}}", i) for i in range(10)))
        command(c, "subject", "erase", "people", "3")
        command(c, "backup", path, *keys)
    command(c, "backup", "verify", path, *keys, "--rehearse")


def changing_data(directory):
    """Retention, compaction and the end of a lease are due as soon as the restore has ended."""
    path = f"{directory}/backup"
    with started(directory, flags=[*LONG_REQUEST_TIMEOUT, "--debug-commands", "on"]) as c:
        redis(c, "default", ("DEBUG", "SET-ACTIVE-EXPIRE", 0))
        c.create_topic("brief", configs={"retention.ms": 1})
        c.create_topic("latest", configs={"cleanup.policy": "compact", "max.compaction.lag.ms": 1})
        for topic in ["brief", "latest"] * 3:
            c.produce(topic, 0, [("key", "value")])
        c.etcd("kv/put", key=b64("k"), value=b64("v"), lease=c.etcd("lease/grant", TTL=1)["ID"])
        command(c, "backup", path)
    command(c, "backup", "verify", path, "--rehearse")


def large_value(directory):
    flags = [*LONG_REQUEST_TIMEOUT, "--value-max", "20MB"]
    with started(directory, flags=flags) as c:
        c.make_keyspace("large", "replicas=1", f"value-bytes-max={20 << 20}")
        redis(c, "large", ("SET", "k", bytes(17 << 20)))
        command(c, "backup", f"{directory}/backup")
    command(c, "backup", "verify", f"{directory}/backup", "--rehearse")


CASES = [
    ("a rehearsal takes values beyond the default limit", large_value),
    ("a rehearsal restores what three nodes held, with users and encryption", every_model),
    ("a rehearsal finds planted differences that verify passes", planted_differences),
    ("a rehearsal compares the pending changes of subscriptions", subscriptions),
    ("nothing expires or is compacted during a rehearsal", changing_data),
]
