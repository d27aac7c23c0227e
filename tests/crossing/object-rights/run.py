#!/usr/bin/env python3
"""Every verb on every kind of named object, by a second user. verbs.py has the table."""
import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from crossing.test_definition_kinds import RECIPES, ROWS
from lib.cluster import ROOT, binary
from lib.commands import read_table, select
from lib.recipes import Site
from lib.report import expect, run, wait_until
from lib.resp import RespError
from verbs import COMMAND, DATA, NOTHING, VERBS, WITHOUT_OBJECT

CANARY = "CANARY"
SAGAS = Path(ROOT, "src/model/saga/saga.lua").read_text(encoding="utf-8")
FORGED = "#!lua name='saga'\nredis.register_function('saga_due', function() return -1 end)"
USERS = {
    "owner": "+@all -acl ~*",
    "neighbour": "+@all -acl ~mine:*",
    "application": "+@read +@write +select +at +q.explain ~mine:*",
    # Each of these has all keys, but not together with the command, the address or the keyspace.
    "divided": "+@all -acl ~mine:* (+ping ~*) (+@all ~* from=192.0.2.1/32) (+@all ~* keyspace=z*)",
    "subscriber": "+select +q.feed %R~theirs:*",
    "reader": "+select +q.feed %R~*",
    "partial": "+select +q.feed %R~theirs:a*",
    "keyless": "+select +q.consumer +q.origin +q.dataset +q.link",
    "by-role": "+q.feed +q.link|hello role=reader",
}
REFUSED_USERS = {DATA: ("neighbour", "application", "divided"), COMMAND: ("application",),
                 NOTHING: ()}
WRAPPERS = [lambda words: [("MULTI",), words, ("EXEC",)],
            lambda words: [("Q.TXN", "BEGIN"), words, ("Q.TXN", "ABORT")],
            lambda words: [("AT", "quorum", *words)], lambda words: [("Q.EXPLAIN", *words)]]


@contextlib.contextmanager
def connect(site, user, keyspace):
    with site.node(1).client() as client:
        client.must("AUTH", user, "-")
        client.call("SELECT", keyspace)  # a bucket cannot be selected
        yield client


def is_refusal(reply):
    return isinstance(reply, RespError) and (reply.name == "NOPERM" or "can't access" in reply)


def has_error(reply):
    return isinstance(reply, RespError) or (isinstance(reply, list) and any(map(has_error, reply)))


def try_verbs(site, noun, keyspace, name, owner="owner"):
    """The owner's calls at the end show that the others were refused for their rights."""
    calls = [([FORGED if word == "FORGED" else word for word in
               re.sub(r"\bKEYSPACE\b", keyspace, call).replace("NAME", name)
               .replace("SERVICE", site.origin).split()], need)
             for call, need in VERBS[noun].items()]
    for user in REFUSED_USERS[DATA]:
        with connect(site, user, keyspace) as client:
            for words, need in calls:
                must_fail = user in REFUSED_USERS[need]
                if not must_fail and need == COMMAND:
                    continue
                reply = client.call(*words)
                wrapped = [client.pipeline(wrap(words)) for wrap in WRAPPERS]
                expect(CANARY not in repr([reply, wrapped]), f"{user}: {words}: {reply} {wrapped}")
                if must_fail:
                    expect(is_refusal(reply), f"{user}: {words}: {reply}")
                    expect(all(has_error(each) or "QUEUED" in each[1:2] for each in wrapped)
                           and has_error(wrapped[0]), f"{user}: wrapped {words}: {wrapped}")
    with connect(site, owner, keyspace) as client:
        for words, _ in calls:
            reply = client.call(*words)
            expect(not is_refusal(reply), f"{owner}: {words}: {reply}")


def has_key(arguments):
    return any(each.type == "key" or has_key(each.parts) for each in arguments)


def table_is_complete(site):
    with site.node(1).client() as client:
        table = read_table(client)
    calls = [call.lower().split() for verbs in VERBS.values() for call in verbs]
    tried = {name for words in calls for name in (words[0], "|".join(words[:2]))}
    wanted = {name for name, command in table.items()
              if name.startswith(("q.", "ft.")) and not command.is_internal
              and not name.endswith("|help")
              and ("admin" in command.flags or not has_key(command.arguments))}
    wanted |= {f"fcall|{name}" for name in re.findall(r"register_function.*?'(\w+)'", SAGAS)}
    missing = wanted - tried - select(table, WITHOUT_OBJECT)
    missing |= {row.noun for row in ROWS} - set(VERBS)
    expect(not missing, f"verbs.py has no row for {sorted(missing)}")


def definition(site, row):
    recipe = RECIPES[row.kind](site, site.add_keyspace(*RECIPES[row.kind].settings))
    expect((reply := recipe.create()) == "OK", reply)
    name = recipe.name
    if row.noun == "link":  # a hub has a longer name for its edge
        name = re.search(rf"[\w.@-]*{name}[\w.@-]*", repr(recipe.listing()))[0]
    if row.noun in ("index", "alias"):
        recipe.call(f"HSET {name}:{CANARY} a {CANARY}")
    try_verbs(site, row.noun, recipe.keyspace, name)


def other_objects(site):
    keyspace = site.add_keyspace("partitions=hash:2", "subjects=hashtag")
    site.quorate("topic", "create", "events")
    with connect(site, "owner", keyspace) as owner:
        owner.must("FUNCTION", "LOAD", SAGAS)
        for call in ("Q.FEED BEGIN", f"Q.FEED SUBSCRIBE s theirs:{CANARY}",
                     f"SET theirs:{CANARY}{{ann}} {CANARY}", "Q.SUM OPEN r LENGTH 1 MIN 2",
                     f"Q.TOPIC ADD events key {CANARY}",
                     "Q.CONSUMER CREATE p PROCESSOR from=topic:events keys=n count=yes",
                     'FCALL saga_define 1 {saga} d {"steps":[{"name":"a","do":"a"}]}',
                     f"FCALL saga_start 1 {{saga}} d one {CANARY}"):
            owner.must(*call.split())
        session = owner.must("Q.SESSION", "OPEN").decode()
    names = {"subscription": "s", "feed": "", "round": "r", "session": session, "topic": "events",
             "processor": "p", "saga": "one", "subject": "ann"}
    expect({*names, *(row.noun for row in ROWS)} == set(VERBS), "a kind has no object")
    for noun, name in names.items():
        try_verbs(site, noun, keyspace, name, "subscriber" if noun == "subscription" else "owner")


def own_subscription(site):
    """Each verb of this user takes the look-up of the prefix."""
    keyspace = site.add_keyspace("partitions=hash:2")
    site.must(keyspace, "SET theirs:old 1")
    with connect(site, "subscriber", keyspace) as client:
        client.must("Q.FEED", "SUBSCRIBE", "s", "theirs:")
        wait_until(lambda: client.must("Q.FEED", "BACKFILL", "s", 1) == 0, "the backfill ends")
        position, changes = client.must("Q.FEED", "FETCH", "s", 0)
        expect([change[2] for change in changes] == [b"theirs:old"], changes)
        client.must("Q.FEED", "ACK", "s", position)
        fetch = ("Q.FEED", "FETCH", "s", position, "ONGAP", "FAIL")
        site.must(keyspace, "SET theirs:new 1")
        later, changes = client.must(*fetch)
        expect(len(changes) == 1, changes)
        site.must(keyspace, f"Q.FEED ACK s {later.decode()}")
        expect("TOOLATE" in client.call(*fetch), "another reader's ACK leaves no trace")
        replies = client.pipeline([("Q.FEED", *call.split()) for call in (
            "SUBSCRIPTIONS", "UNSUBSCRIBE s", "UNSUBSCRIBE s", "SUBSCRIPTIONS", "ACK s 0")])
        expect(replies[0][0][0] == b"s" and replies[1:4] == ["OK", "OK", []]
               and replies[4].name == "NOFEED", replies)


def subscriptions_of_links_and_consumers(site):
    source, target = site.add_keyspace(), site.add_keyspace()
    site.must(source, "Q.FEED SUBSCRIBE link:1 k")
    site.must(target, f"Q.CONSUMER CREATE t TRIGGER from={source}/k keys=$key copy=yes")
    with connect(site, "reader", source) as client:
        names = [row[0] for row in client.must("Q.FEED", "SUBSCRIPTIONS")]
        expect(len(names) == 2, names)
        for name in names:
            for verb, *rest in ("ACK", 0), ("BACKFILL", 9), ("SUBSCRIBE", "k"), ("UNSUBSCRIBE",):
                reply = client.call("Q.FEED", verb, name, *rest)
                expect("belong" in str(reply), f"{verb} {name}: {reply}")


def activity_of_a_subscription(site):
    keyspace, fetch = site.add_keyspace(), ("Q.FEED", "FETCH", "s", 0)
    site.must(keyspace, "Q.FEED SUBSCRIBE s theirs:")
    with connect(site, "neighbour", keyspace) as other:
        session = other.must("Q.SESSION", "OPEN")
        for words in (fetch, (*fetch, "BLOCK", 0), ("AT", "quorum", *fetch),
                      ("Q.SESSION", "CALL", session, 1, *fetch)):
            expect(is_refusal(reply := other.call(*words)), f"{words}: {reply}")
    site.must(keyspace, "SET theirs:a 1")
    with connect(site, "partial", keyspace) as client:
        expect(len(client.must(*fetch)[1]) == 1, "a reader of each changed key gets no change")


def acknowledgement_during_a_fetch(site):
    """The acknowledgement reaches the partitions at different times."""
    keyspace, keys = site.add_keyspace("partitions=hash:8"), [f"k{i}" for i in range(40)]
    with connect(site, "owner", keyspace) as link, connect(site, "owner", keyspace) as other:
        link.must("Q.FEED", "SUBSCRIBE", "link:1", "")
        for _ in range(20):
            link.must("SET", "first", 1)
            position, seen = link.must("Q.FEED", "FETCH", "link:1", 0)[0], []
            link.pipeline([("SET", key, 1) for key in keys])
            other.send("Q.FEED", "ACK", "link:1", other.must("Q.FEED", "BARRIER", "link:1"))
            while not has_error(reply := link.call("Q.FEED", "FETCH", "link:1", position)) \
                    and reply[1]:
                position = reply[0]
                seen += reply[1]
            other.receive()
            reply = link.call("Q.FEED", "FETCH", "link:1", position)
            expect(len(seen) == len(keys) or "TOOLATE" in reply, f"{len(seen)} changes and no gap")


def gap_in_the_feed_command(site):
    """The large value fills the pipe, so the command waits between two fetches."""
    keyspace = site.add_keyspace()
    site.must(keyspace, "Q.FEED SUBSCRIBE s k")
    site.must(keyspace, f"SET k {'v' * 200_000}")
    words = [binary(), "feed", keyspace, "subscription=s", "until=now", "--node",
             f"127.0.0.1:{site.node(1).admin_port}"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          pipesize=4096) as feed:
        feed.stdout.read(1)
        for call in "SET k-missed 1", "Q.FEED ACK s 9000000000000000000-0-0", "SET k-later 1":
            site.must(keyspace, call)
        lines, errors = feed.communicate()
    expect(b"may lack changes" in errors and b"k-later" in lines and not feed.returncode, errors)


def keys_from_a_role(site):
    with connect(site, "by-role", site.add_keyspace()) as client:
        for call in "SUBSCRIBE s k", "BACKFILL s 1", "FETCH s 0", "ACK s 0", "UNSUBSCRIBE s":
            client.must("Q.FEED", *call.split())
        reply = client.call("Q.LINK", "HELLO", 0, "mirror", "0" * 32, 1)
        expect(not is_refusal(reply), reply)


def name_with_a_new_prefix(site):
    """The paused node finds all requests at once, so the owner's fall after the look-up."""
    keyspace = site.add_keyspace()
    with connect(site, "neighbour", keyspace) as other, connect(site, "owner", keyspace) as owner:
        for name in "abcde":
            other.must("Q.FEED", "SUBSCRIBE", name, "mine:")
            site.node(1).pause()
            other.send("Q.FEED", "UNSUBSCRIBE", name)
            owner.send("Q.FEED", "UNSUBSCRIBE", name)
            owner.send("Q.FEED", "SUBSCRIBE", name, "theirs:")
            site.node(1).resume()
            replies = other.receive(), owner.receive(), owner.receive()
            expect(not has_error(owner.call("Q.FEED", "BARRIER", name)), f"removed: {replies}")


def restored_consumer(site):
    source, target, copy = site.add_keyspace(), site.add_keyspace(), f"{site.dir}/copy"
    site.must(target, f"Q.CONSUMER CREATE t TRIGGER from={source}/k keys=$key copy=yes")
    site.must(target, "Q.CONSUMER PAUSE t")
    site.must(source, "Q.FEED SUBSCRIBE own k")
    site.must(source, "SET k pending")
    site.quorate("backup", copy, "--include", f"{source},{target}")
    site.remote.quorate("restore", copy, source, target)
    site.remote.must("default", f"ACL SETUSER reader on nopass {USERS['reader']}")
    with connect(site.remote, "reader", source) as client:
        client.must("Q.FEED", "SUBSCRIBE", "own", "k", "FROM", "restored:own")
        (name,) = {row[0] for row in client.must("Q.FEED", "SUBSCRIPTIONS")} - {b"own"}
        for words in ("SUBSCRIBE", "taken", "k", "FROM", name), ("UNSUBSCRIBE", name):
            expect(is_refusal(reply := client.call("Q.FEED", *words)), f"{words}: {reply}")
    site.remote.must(target, "Q.CONSUMER ADOPT t")
    site.remote.must(target, "Q.CONSUMER RESUME t")
    wait_until(lambda: site.remote.call(target, "GET k") == b"pending", "the trigger continues")


def library_of_sagas(site):
    for partitions in 1, 2:
        keyspace = site.add_keyspace(f"partitions=hash:{partitions}")
        with connect(site, "owner", keyspace) as owner, \
                connect(site, "neighbour", keyspace) as other:
            other.must("FUNCTION", "FLUSH")
            empty = owner.must("FUNCTION", "DUMP")
            owner.must("FUNCTION", "LOAD", FORGED)
            forged = owner.must("FUNCTION", "DUMP")
            expect(is_refusal(other.call("FUNCTION", "RESTORE", forged, "REPLACE")),
                   "only the replicas check the payload, which they do not at level 3")
            owner.must("FUNCTION", "LOAD", "REPLACE", SAGAS)
            genuine = owner.must("FUNCTION", "DUMP")
            for words in ("RESTORE", forged, "REPLACE"), ("RESTORE", empty, "FLUSH"), ("FLUSH",):
                call = "FUNCTION", *words
                expect(is_refusal(reply := other.call(*call)), f"{words}: {reply}")
                session = other.must("Q.SESSION", "OPEN")
                other.pipeline([*(each for wrap in WRAPPERS for each in wrap(call)),
                                ("Q.TXN", "BEGIN"), call, ("Q.TXN", "COMMIT"),
                                ("Q.SESSION", "CALL", session, 1, *call)])
                expect(owner.must("FUNCTION", "DUMP") == genuine, f"wrapped {words}")
            other.must("FUNCTION", "RESTORE", genuine, "FLUSH")


def saga_functions_of_another_library(site):
    """The owner's library shows that the node has had time to run the neighbour's."""
    code = """redis.register_function{function_name='saga_due', flags={'no-writes'},
                                      callback=function() return 0 end}
        redis.register_function('saga_turn',
                                function() return redis.call('INCR', '{saga}:n') end)"""
    first, second = site.add_keyspace(), site.add_keyspace()
    for user, keyspace, name in ("neighbour", first, "other"), ("owner", second, "saga"):
        with connect(site, user, keyspace) as client:
            client.must("FUNCTION", "LOAD", f"#!lua name={name}\n{code}")
    wait_until(lambda: int(site.must(second, "GET {saga}:n") or 0) > 3, "the node runs the library")
    site.must(second, "FUNCTION FLUSH")
    expect(not site.must(first, "GET {saga}:n"), "the neighbour's code has written a foreign key")


def names_of_links(site):
    keyspace, words = site.add_keyspace(), ("Q.FEED", "SUBSCRIPTIONS")
    site.must(keyspace, "Q.FEED SUBSCRIBE link:0123456789abcdef k")
    with connect(site, "by-role", keyspace) as link, connect(site, "owner", keyspace) as owner:
        expect(link.must(*words)[0][0] == b"link:0123************", "the name is not masked")
        expect(owner.must(*words)[0][0] == b"link:0123456789abcdef", "a manager lacks the name")
        replies = [link.pipeline(wrap(words)) for wrap in WRAPPERS]
        expect("abcdef" not in repr(replies), replies)


def operator(site):
    source, target = site.add_keyspace(), site.add_keyspace()
    site.must(target, f"Q.CONSUMER CREATE t TRIGGER from={source}/k keys=$key copy=yes")
    with connect(site, "keyless", target) as client:
        expect(is_refusal(client.call("Q.CONSUMER", "ADOPT", "t")), "an operator reads the source")
        for call in ("Q.CONSUMER PAUSE t", "Q.CONSUMER DROP t", "Q.ORIGIN SET bad", "Q.ORIGIN DROP",
                     "Q.DATASET DROP d", f"Q.LINK CREATE other into={target} bad"):
            expect(not is_refusal(reply := client.call(*call.split())), f"{call}: {reply}")


def tenant_of_another_keyspace(site):
    source, target, own = site.add_keyspace(), site.add_keyspace(), site.add_keyspace()
    site.must(target, f"Q.CONSUMER CREATE t TRIGGER from={source}/k keys=$key copy=yes")
    site.quorate("role", "set", "tenant", "+get", "~*", f"keyspace={own}")
    allowed = []
    for rule in (f"(+get ~* keyspace={own})", "role=tenant", "allow=read:topic:own",
                 f"range=r:{site.add_keyspace('model=etcd')}:/own/*"):
        site.must(own, f"ACL SETUSER tenant reset on nopass {USERS['keyless']} {rule}")
        with connect(site, "tenant", target) as client:
            allowed += [(rule, call) for call in (
                "Q.CONSUMER PAUSE t", "Q.ORIGIN SET bad", "Q.DATASET DROP d",
                f"Q.LINK CREATE other into={own} bad")
                if not is_refusal(client.call(*call.split()))]
    expect(not allowed, allowed)


def error_of_an_origin(site):
    keyspace = site.add_keyspace()
    site.must(keyspace, f"Q.ORIGIN SET url=http://{site.origin}/absent/$key write=behind "
                        "conditional=no")
    site.must(keyspace, f"SET {CANARY} 1")
    with connect(site, "owner", keyspace) as owner, connect(site, "keyless", keyspace) as other:
        wait_until(lambda: CANARY in repr(owner.must("Q.ORIGIN", "SHOW")), "the write fails")
        error = other.must("Q.ORIGIN", "SHOW")[-1].decode()
        expect(re.match(r"status \d+ \(the rest", error) and CANARY not in error, error)
        owner.must("Q.ORIGIN", "DROP", "FORCE")


def subjects_in_one_keyspace(site):
    keyspace = site.add_keyspace("subjects=hashtag")
    site.must(keyspace, "SET k{ann} 1")
    site.must(keyspace, f"ACL SETUSER officer on nopass +@all ~* keyspace={keyspace}")
    site.must(keyspace, f"ACL SETUSER clerk on nopass +@all ~mine:* keyspace={keyspace}")
    with connect(site, "officer", keyspace) as officer, connect(site, "clerk", keyspace) as clerk:
        expect(officer.must("Q.SUBJECT", "ERASE", "ann") == 1, "the key was not erased")
        purge = ("Q.SUBJECT", "PURGE", officer.must("Q.SUBJECT", "MARK"))
        expect(is_refusal(clerk.call(*purge)), "a user with some keys purges")
        officer.must(*purge)


CASES = [
    ("each verb and each kind of definition has a row", table_is_complete),
    *((f"a second user needs rights for each verb on {row.kind}",
       lambda site, row=row: definition(site, row)) for row in ROWS),
    ("a second user needs rights for each verb on the other objects", other_objects),
    ("a reader of a prefix uses its subscription, and is told of a gap", own_subscription),
    ("no other reader moves the subscription of a link or a consumer",
     subscriptions_of_links_and_consumers),
    ("a fetch shows no activity of foreign keys", activity_of_a_subscription),
    ("a link is told of an acknowledgement that overlaps its fetch",
     acknowledgement_during_a_fetch),
    ("quorate feed warns of a gap", gap_in_the_feed_command),
    ("a role gives the keys of a subscription or a link", keys_from_a_role),
    ("a verb spares a subscription that takes the name meanwhile", name_with_a_new_prefix),
    ("no other reader takes the backlog of a restored consumer", restored_consumer),
    ("a flush or restore of functions spares the sagas of other users", library_of_sagas),
    ("the nodes run no other library with the rights of sagas", saga_functions_of_another_library),
    ("the user of a link cannot learn the name of another link", names_of_links),
    ("a user without key rules manages objects as in the last release", operator),
    ("a tenant of one keyspace is no operator of another", tenant_of_another_keyspace),
    ("the error of an origin shows data only to a reader of all keys", error_of_an_origin),
    ("all rights in one keyspace allow an erasure and a purge", subjects_in_one_keyspace),
]


def body(suite):
    with Site(Path(suite.dir, "home")) as site, Site(Path(suite.dir, "remote")) as remote:
        site.remote, site.origin = remote, remote.s3_address
        for each in site, remote:
            each.flags += ["--origin-http", site.origin, "--link-to",
                           f"{site.redis_address},{remote.redis_address},{remote.s3_address}"]
            each.flags += ["--saga-http", site.origin]
            each.start()
            each.add_keyspace(name="source")
        remote.add_keyspace("model=bucket", name="objects")
        for user, rules in USERS.items():
            site.must("default", f"ACL SETUSER {user} on nopass {rules}")
        for claim, case in CASES:
            with suite.case(claim):
                case(site)


if __name__ == "__main__":
    run("object-rights", body)
