"""Changes that wait in a consumer's subscription while their subject is erased."""
from common import (
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    hashes,
    keyspace,
    load_function,
    restart,
)

from lib.changes import fetch_changes, read_topic
from lib.report import expect, wait_until

COUNT = """
local change = (record.after and 1 or 0) - (record.before and 1 or 0)
if redis.call('HINCRBY', keys[1], 'count', change) == 0 then redis.call('DEL', keys[1]) end"""
ONCE = {"count": "1"}
COUNTS, COPIES = {"kept": ONCE, "again": ONCE}, {"{b}": {"v": "kept"}, "{a}": {"v": "again"}}
CONSUMERS = {
    "VIEW keys=$v count=yes": COUNTS,
    "VIEW keys=$v function=count": COUNTS,
    "VIEW keys=$key copy=yes": COPIES,
    "TRIGGER keys=$v function=count": COUNTS,
    "TRIGGER keys=$key copy=yes": COPIES,
    "TRIGGER publish=queued": {},
    "PROCESSOR keys=$v count=yes": COUNTS | {"added": ONCE},
}


def pause(cluster, targets):
    """No runner that has missed the pause survives the restarts."""
    for target in targets:
        await_idle(target, "c")
        target.must("Q.CONSUMER", "PAUSE", "c")
    for node in cluster.nodes:
        restart(cluster, node)


def queued_changes(cluster):
    """The changes fill several batches, and the owner has no right to the bookkeeping."""
    cluster.create_topic("queued")
    source, targets = Roaming(keyspace(cluster, "queued", "hash", "subjects=hashtag")), {}
    source.must("ACL", "SETUSER", "owner", "on", ">password", "~*", "+@all", "-q.subject", "-@set")
    for number, definition in enumerate(CONSUMERS):
        space = keyspace(cluster, f"queued-{number}", "single")
        target = targets[definition] = Roaming(space)
        load_function(target, "count", COUNT)
        create(connect(space, user="admin" if "publish" in definition else "owner"), "c",
               *definition.split(), "from=queued")
        await_idle(target, "c")
        target.must("Q.FEED", "SUBSCRIBE", "all", "")
    source.must("HSET", "{a}0", "v", "added")
    pause(cluster, targets.values())
    source.pipeline([("HSET", f"{{a}}{n % 20}", "v", f"secret{n}") for n in range(1500)])
    source.pipeline([("HSET", "{b}", "v", "kept"), ("DEL", "{a}1"), ("Q.SUBJECT", "ERASE", "a")])
    for target in targets.values():
        target.must("Q.CONSUMER", "RESUME", "c")
        await_idle(target, "c")
    source.must("HSET", "{a}", "v", "again")
    for definition, target in targets.items():
        await_idle(target, "c")
        equal(hashes(target), CONSUMERS[definition], definition)
        changes = fetch_changes(target, "all")
        expect("secret" not in repr(changes), f"{definition} wrote an erased value")
        expect(all(change.key for change in changes), f"{definition} was built again")
        equal(target.pipeline([("SELECT", 3), ("DBSIZE",), ("SELECT", 0)])[1], 0, "skipped rows")
    wait_until(lambda: "again" in repr(read_topic(source, "queued")), "the last change")
    expect("secret" not in repr(read_topic(source, "queued")), "the topic has an erased value")


def published_view(cluster):
    cluster.create_topic("relay")
    source = Roaming(keyspace(cluster, "relay", "single", "subjects=hashtag"))
    view = Roaming(keyspace(cluster, "relay-view", "single"))
    view.must("Q.CONSUMER", "CREATE", "v", "VIEW", "from=relay", "keys=copy:$key", "copy=yes")
    await_idle(view, "v")
    view.must("Q.CONSUMER", "CREATE", "c", "TRIGGER", "from=relay-view", "publish=relay")
    pause(cluster, [view])
    source.pipeline([("SET", "{a}", "secret"), ("SET", "{b}", "kept")])
    equal(view.must("DBSIZE"), 2)
    source.must("Q.SUBJECT", "ERASE", "a")
    view.must("Q.CONSUMER", "RESUME", "c")
    wait_until(lambda: len(read_topic(source, "relay")) == 3, "the deletion")
    text = repr(read_topic(source, "relay"))
    expect("kept" in text and "secret" not in text, text)


def survivor_of_pages(cluster):
    source = Roaming(keyspace(cluster, "paged", "single", "subjects=hashtag"))
    view = Roaming(keyspace(cluster, "paged-view", "single"))
    trigger = Roaming(keyspace(cluster, "paged-trigger", "single"))
    load_function(trigger, "count", COUNT)
    trigger.must("Q.CONSUMER", "CREATE", "c", "TRIGGER", "from=paged", "keys=all", "function=count")
    await_idle(trigger, "c")
    keys = [f"{{a}}{n}" for n in range(1500)]
    source.must("MSET", *(word for key in keys for word in (key, 1)))
    view.must("Q.CONSUMER", "CREATE", "c", "VIEW", "from=paged", "keys=all", "count=yes")
    pause(cluster, [view, trigger])
    source.must("SET", keys[0], 2)
    cursor, _ = source.must("Q.SUBJECT", "DELETE", "a", 0)
    source.must("SET", keys[source.must("MGET", *keys).index(None)], 1)
    while cursor:
        cursor, _ = source.must("Q.SUBJECT", "DELETE", "a", cursor)
    for target in view, trigger:
        target.must("Q.CONSUMER", "RESUME", "c")
        await_state(target, "c", "running")
        await_idle(target, "c")
        equal((source.must("DBSIZE"), hashes(target)), (1, {"all": ONCE}))


CASES = [
    ("erasures: no consumer writes a value that was queued before", queued_changes),
    ("erasures: the publisher of a copying view leaves out a queued value", published_view),
    ("erasures: consumers count a key that was written between two pages", survivor_of_pages),
]
