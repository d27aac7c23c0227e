"""Views, consumers and mirrors beside a single node that has lost rows."""

import os
from pathlib import Path

from lost_rows import damage_at, empty_the_log
from recovery_site import RecoverySite

from lib.recover import command
from lib.report import expect, wait_until
from lib.topics import equal

COUNT = "#!lua name=l\nredis.register_function('f', function(k) redis.call('INCR', k[1]) end)"


def recover_from_damage(site, text):
    node = site.node(1)
    empty_the_log(site)
    site.kill_all()
    damage_at(node, text)
    Path(node.dir, "accept-loss").touch()
    for _ in range(2):  # the second time without a readable map
        node.start().wait_dead()
        expect("recover plan --empty-lost" in node.log_since_start(), node.log_since_start())
        saved_map = Path(node.dir, "map")
        saved_map.write_bytes(saved_map.read_bytes()[::-1])
    command(node, "apply", "--empty-lost", "--accept-loss")
    expect(not Path(node.dir, "accept-loss").exists(), "the next start would accept another loss")
    node.start()
    site.wait_ready()


def view(directory):
    groups = [os.urandom(100).hex() for _ in range(400)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.add_keyspace("sums", "partitions=hash:1")
        for i, group in enumerate(groups):
            site.must("HSET", f"h{i}", "n", 1, "g", group)
        site.quorate("view", "create", "v", "from=default/h", "into=sums", "keys=$g", "sum=n")
        site.await_reply(400, "DBSIZE", keyspace="sums")
        recover_from_damage(site, groups[7][50:70].encode())
        site.await_reply(len(site.must("KEYS", "h*")), "DBSIZE", keyspace="sums")


def link_source(directory):
    values = [os.urandom(1000) for _ in range(100)]
    with RecoverySite(directory, 1) as site, RecoverySite(f"{directory}/far", 1) as far:
        address = f"127.0.0.1:{site.node(1).redis_port}"
        far.flags += ["--link-to", address]
        for side in site, far:
            side.begin()
            side.add_keyspace("data", "partitions=hash:1")
        for key, value in enumerate(values):
            site.must("SET", key, value, keyspace="data")
        far.quorate("link", "create", "data", "mode=mirror", f"from=redis://{address}/data")
        far.await_reply(100, "DBSIZE", keyspace="data")
        recover_from_damage(site, values[50][100:120])
        wait_until(lambda: "promote" in far.output("link", "status"), "the mirror stops", 0.2)
        equal(far.must("DBSIZE", keyspace="data"), 100)


def cursor(directory):
    with RecoverySite(directory, 1) as site:
        site.begin()
        comments = {}
        for name in "target", "next", "last":  # the cursor shares a block with the next script
            site.add_keyspace(name, "partitions=hash:1")
            comments[name] = bytes(byte | 128 for byte in os.urandom(30000))
            site.must("SCRIPT", "LOAD", b"return 1 --" + comments[name], keyspace=name)
        site.must("FUNCTION", "LOAD", COUNT, keyspace="target")
        site.create_topic("t", 1, 1)
        options = "from=topic:t", "into=target", "keys=n", "function=f"
        site.quorate("processor", "create", "p", *options)
        site.produce("t", 0, list("abcde"))
        site.await_reply(b"5", "GET", "n", keyspace="target")
        recover_from_damage(site, comments["next"][100:120])

        def listed():
            return site.output("consumer", "list", "into=target")

        wait_until(lambda: "the cursor is lost" in listed(), listed, 0.2)
        equal(site.must("GET", "n", keyspace="target"), b"5")
        site.quorate("consumer", "skip", "p", "into=target")
        site.await_reply(b"10", "GET", "n", keyspace="target")


CASES = [
    ("damaged copies: a view needs a recovery, which rebuilds the view", view),
    ("damaged copies: a link's source needs a recovery, which stops the mirror", link_source),
    ("damaged copies: a processor without its cursor repeats no record unasked", cursor),
]
