"""A new cluster, which starts above level 3, beside a cluster of release 8547c5c2."""

import contextlib
import json
import os
import tempfile

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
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
