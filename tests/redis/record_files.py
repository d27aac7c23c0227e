#!/usr/bin/env python3
"""Record files/SERVER.rdb and files/SERVER.aof/ from real servers: record_files.py [SERVER...]

Each server gets the same values, in every encoding that it has.
src/model/kv/redis/rdb_samples_test.c reads the files.
"""

import os
import shutil
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
import record  # noqa: E402
from lib import peers  # noqa: E402
from lib.report import wait_until  # noqa: E402
from lib.resp import Client  # noqa: E402

LONG = "x" * 100  # forces the large encodings, and is compressed
YEAR_2100 = 4102444800000

EVERYWHERE = f"""
SET string {LONG} PXAT {YEAR_2100}
SET number -70000
RPUSH list a 1 {LONG}
SADD intset 1 2 70000
SADD small-set a
SADD set {LONG}
HSET small-hash a 1 b 2
HSET hash a {LONG} b 2
ZADD small-zset 1.5 a -inf b
ZADD zset 1.5 {LONG} 2 b
XADD stream 1-1 f v
XADD stream 2-1 f w g 7
XADD stream 3-1 f x
XADD stream 4-1 f y
XGROUP CREATE stream g 0
XREADGROUP GROUP g c COUNT 3 STREAMS stream >
XDEL stream 4-1
"""
FIELD_TIMES = f"""
HSET small-timed a 1 b 2
HPEXPIREAT small-timed {YEAR_2100} FIELDS 1 a
HSET timed a {LONG} b 2 c 3
HPEXPIREAT timed {YEAR_2100} FIELDS 1 a
HPEXPIREAT timed {YEAR_2100 + 5} FIELDS 1 c
"""
REDIS_8 = f"""
COPY stream {{stream}}released
XNACK {{stream}}released g FATAL IDS 1 3-1
XNACK {{stream}}released g SILENT IDS 1 1-1
XADD idempotent {YEAR_2100}-0 f v
XCFGSET idempotent IDMP-DURATION 500 IDMP-MAXSIZE 2
XADD idempotent IDMP p one * f v
XADD idempotent IDMP p 2 * f v
XADD idempotent IDMP p 2 * f v
XADD idempotent IDMP q one * f v
ARSET array 0 x 5 1.5 {LONG}
ARINSERT array y
VADD vectors VALUES 2 1 2 element
"""
EXTRA = {"redis-7.4": FIELD_TIMES, "redis-8.8": FIELD_TIMES + REDIS_8, "valkey-9.1": FIELD_TIMES}


def run(client, lines):
    for line in filter(None, lines.splitlines()):
        client.must(*line.split())


def start(name, directory, *flags):
    """The server is a cluster of one, so that its files have slot information."""
    process, port = record.start_server(peers.server_program(name), directory, *flags)
    client = Client("127.0.0.1", port)
    client.must("CLUSTER", "ADDSLOTS", *range(16384))
    wait_until(lambda: b"cluster_state:ok" in client.call("CLUSTER", "INFO"), "the cluster")
    return process, port, client


def record_files(name, directory):
    out = os.path.join(HERE, "files", name)
    flags = ["--cluster-enabled", "yes", "--rdbcompression", "yes"]
    process, port, client = start(name, directory, *flags)
    try:
        run(client, EVERYWHERE)
        if name == "valkey-9.1":
            # A replica that names no version gets RDB 11, the format of Valkey 8.
            older = os.path.join(HERE, "files", "valkey-rdb-11.rdb")
            subprocess.run(["redis-cli", "-p", str(port), "--rdb", older], check=True)
        run(client, EXTRA.get(name, ""))
        wait_until(lambda: client.call("SAVE") == "OK", "the end of the replica's transfer")
        shutil.copy(os.path.join(directory, "dump.rdb"), out + ".rdb")
        client.must("CONFIG", "SET", "appendonly", "yes")
        idle = [b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0"]
        wait_until(lambda: all(line in client.call("INFO") for line in idle), "the rewrite")
        run(client, "SET later 1\nDEL number")
    finally:
        process.terminate()
        process.wait()
    shutil.rmtree(out + ".aof", ignore_errors=True)
    if name == "redis-6.2":
        os.mkdir(out + ".aof")
        shutil.copy(os.path.join(directory, "appendonly.aof"), out + ".aof")
    else:
        shutil.copytree(os.path.join(directory, "appendonlydir"), out + ".aof")


def main():
    os.makedirs(os.path.join(HERE, "files"), exist_ok=True)
    for name in sys.argv[1:] or peers.SERVERS:
        with tempfile.TemporaryDirectory() as directory:
            record_files(name, directory)


if __name__ == "__main__":
    main()
