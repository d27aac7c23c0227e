"""A new cluster, which starts above level 3, beside a cluster of release 8547c5c2."""

import contextlib
import json
import os
import tempfile

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.commands import read_table
from lib.released import LEVEL_3, released_binary
from lib.report import expect, wait_until


@contextlib.contextmanager
def old_and_new(directory):
    """Each may link to the other."""
    old, new = (
        Cluster(tempfile.mkdtemp(dir=directory), 1, LONG_REQUEST_TIMEOUT, binary_file=program)
        for program in (released_binary(LEVEL_3), None)
    )
    with old, new:
        for cluster, other in (old, new), (new, old):
            cluster.flags += ["--link-to", f"127.0.0.1:{other.node(1).redis_port}"]
            cluster.start()
        level = wait_until(lambda: new.ask("/v1/version"), "the new cluster has a map")["version"]
        expect(level > 3, f"a new cluster is at level {level}")
        yield old, new


def url(cluster):
    return f"redis://127.0.0.1:{cluster.node(1).redis_port}/default"


def expect_refusal(cluster, *words):
    node = f"127.0.0.1:{cluster.node(1).admin_port}"
    done = run_limited([cluster.binary, *words, "--node", node])
    expect(done.returncode and "raise this one first" in done.stderr, f"{words}: {done.stderr}")


def check_backup(directory):
    """The format of a backup follows its content, and not the cluster's level."""
    with old_and_new(directory) as (old, new):
        backup = os.path.join(new.dir, "backup")
        with new.node(1).client() as client:
            client.must("HSET", "key", "field", "value")
        new.quorate("backup", backup)
        with open(os.path.join(backup, "manifest.json"), encoding="utf-8") as file:
            level = json.load(file)["manifest"]["version"]
        expect(level == new.ask("/v1/version")["version"], f"the manifest names level {level}")
        old.quorate("restore", backup, "--accept-risk")
        with old.node(1).client() as client:
            expect(client.call("HGET", "key", "field") == b"value", "the release lacks the key")


# Stores what a script can learn about the command ARGV, with each number of arguments.
PROBE = """local words, seen = {unpack(ARGV)}, {}
for i = 1, 8 do
    local reply = redis.pcall(unpack(words))
    local _, allowed = pcall(redis.acl_check_cmd, unpack(words))
    seen[i] = {type(reply) == 'table' and reply.err, allowed}
    words[#words + 1] = '0'
end
redis.call('HSET', 'mine', table.concat(ARGV, ' '), cjson.encode(seen))"""


def check_replay(directory):
    """The release has logged scripts that name today's commands, and verbs that are refused now."""
    def state():
        with old.node(1).client() as client:
            return {*map(repr, zip(*[iter(client.must("HGETALL", "mine"))] * 2, strict=True)),
                    repr([row[0] for row in client.must("Q.FEED", "SUBSCRIPTIONS")]),
                    repr(client.must("FUNCTION", "DUMP"))}

    with old_and_new(directory) as (old, new):
        with new.node(1).client() as client:
            names = list(read_table(client))
        with old.node(1).client() as client:
            client.must("Q.FEED", "SUBSCRIBE", "s", "theirs")
            client.must("FUNCTION", "LOAD",
                        "#!lua name=saga\nredis.register_function('f', function() end)")
            client.must("ACL", "SETUSER", "ann", "on", "nopass", "~mine", "+eval", "+hset",
                        "+function", "+q.feed|unsubscribe")
            client.must("AUTH", "ann", "-")
            client.must("Q.FEED", "UNSUBSCRIBE", "s")
            client.must("FUNCTION", "FLUSH")
            client.pipeline([("EVAL", PROBE, 0, *name.split("|")) for name in names])
        before = state()
        expect(len(before) > len(names), "the scripts have failed")
        old.kill_all()
        old.binary = binary()
        old.start()
        expect(not (changed := state() - before), f"the replay has changed {changed}")


def check_links(directory):
    with old_and_new(directory) as (old, new):
        expect_refusal(old, "link", "create", "default", "mode=mirror", f"from={url(new)}")
        new.quorate("link", "create", "default", "mode=mirror", f"from={url(old)}")
        with old.node(1).client() as source, new.node(1).client() as mirror:
            source.must("SET", "key", "before")
            wait_until(lambda: mirror.call("GET", "key") == b"before", "the mirror follows")
            expect_refusal(new, "link", "switch", "default", f"back={url(new)}")
            source.must("SET", "key", "after")
            wait_until(lambda: mirror.call("GET", "key") == b"after", "the mirror goes on")
