#!/usr/bin/env python3
"""--redis-version beside the real servers, and scripts that depend on their client's node."""

import contextlib
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import recorded_requests
import script_context

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.peers import server_program
from lib.report import expect, run, wait_until
from lib.resp import Client, Closed, Push

REQUESTS = """SUBSCRIBE c; PUBLISH c m; EVAL redis.call('publish','c','m') 0; UNSUBSCRIBE
    XADD s 1 a b; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >; XINFO CONSUMERS s g
    XINFO STREAM s; MULTI; XINFO STREAM s FULL; EXEC; XREAD STREAMS s s 0
    XREADGROUP GROUP g c STREAMS s s 0; EVAL return#redis.call('xinfo','consumers','s','g')[1]==8 0
    CONFIG SET set-max-listpack-entries 9; CONFIG GET set-max-listpack-entries
    CONFIG GET max-new-conn*; ACL SETUSER u on >a-long-password ~a &a +@all -set
    ACL DRYRUN u set a b; ACL DRYRUN u get b; AUTH u a-long-password; SET a b; ACL LOG 1; GET b
    PUBLISH b b; EVAL redis.call('set','a',1) 0; EVAL_RO redis.call('get','b') 0; ACL LOG 2"""
SINCE_7_2 = "SUBSCRIBE c; MULTI; PUBLISH c m; PING; EXEC; UNSUBSCRIBE; "
FIELDS = rb"(?:total_blocking|total_watched|watching_|pubsub_cl|acl_access_denied_[ack])\S+"


def woken(connect, client):
    """The replies to clients whose key or rights change while they wait."""
    replies = []
    client.must("ACL", "SETUSER", "w", "on", ">a-long-password", "~*", "+@all")
    read = "XREADGROUP GROUP g c BLOCK 0 STREAMS w >"
    for request, changes in [(read, "DEL w"), (read, "SET w 1"),
                             ("BLPOP l 0", "ACL SETUSER w resetkeys; LPUSH l 1")]:
        client.call("XGROUP", "CREATE", "w", "g", 0, "MKSTREAM")
        with connect() as waiter:
            waiter.must("AUTH", "w", "a-long-password")
            waiter.send(*request.split())
            wait_until(lambda: b"blocked_clients:1" in client.must("INFO"), "the client blocks")
            for change in changes.split(";"):
                client.must(*change.split())
            replies.append(waiter.receive())
    return [*replies, client.must("LLEN", "l") > 0]


def transcript(connect, requests):
    """Without numbers, which include times, and with only the command of a client's line."""
    lines = []
    with connect() as client, connect() as blocked:
        wait_until(lambda: client.call("EVAL", "return redis.call('pubsub', 'numpat')", 0) == 0,
                   "the node knows the format level")
        if requests.startswith(SINCE_7_2):
            lines += woken(connect, client)
        blocked.must("WATCH", "x", "y")
        blocked.send("BLPOP", "x", "y", "x", 0)
        wait_until(lambda: b"blocked_clients:1" in client.must("INFO"), "the client blocks")
        client.must("HELLO", 3)
        for request in re.split("[;\n]", requests):
            lines.append(client.call(*request.split()))
            while isinstance(lines[-1], Push) and lines[-1][0] == b"message":
                lines.append(client.receive())
        lines = [re.sub(r"id=.*?(cmd=\S+)[^']*|\d[\d.e-]*", r"\1", repr(line)) for line in lines]
        return [*lines, sorted(re.findall(FIELDS, client.must("INFO"))),
                b" watch=" in client.must("CLIENT", "INFO")]


def compare(directory, version):
    program = server_program(f"redis-{version}")
    requests = SINCE_7_2 * (version != "7.0") + REQUESTS
    flags = ["--redis-version", f"{version}.0", *LONG_REQUEST_TIMEOUT]
    with Cluster(directory, nodes=1, flags=flags) as cluster:
        node = cluster.start()
        ours = transcript(node.client, requests)
        cluster.kill_all()

        def connect():
            with contextlib.suppress(Closed):
                return Client("127.0.0.1", node.redis_port)

        with subprocess.Popen([program, "--bind", "127.0.0.1", "--port", str(node.redis_port)],
                              cwd=directory, stdout=subprocess.DEVNULL) as server:
            try:
                wait_until(connect, "Redis listens").close()
                theirs = transcript(connect, requests)
            finally:
                server.kill()
    differences = [f"{a}\nRedis: {b}" for a, b in zip(ours, theirs, strict=True) if a != b]
    expect(not differences, "\n".join(differences))


def body(suite):
    for version in "7.0", "7.4", "8.8":
        if suite.wants(claim := f"fields, errors and pushes are those of Redis {version}"):
            with suite.case(claim):
                compare(os.path.join(suite.dir, version), version)
    recorded_requests.run_cases(suite)
    script_context.run_cases(suite)


if __name__ == "__main__":
    run("versions", body)
