"""No canary leaves through a subscription, a consumer, or a report about one."""
from canaries import CANARY, OWN_VALUE, PASSWORD, SECRET, has_canary
from routes import request

from lib.keyspaces import Keyspace, metadata_nodes
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import Client
from lib.single import command

# The error of the function quotes its record.
LIBRARY = """#!lua name=quoting
redis.register_function('quote', function(keys, args)
    return redis.error_reply(cmsgpack.unpack(args[1]).after)
end)"""


def check_subscriptions(restricted: Client, admin: Client) -> None:
    """The matrix would also pass if the subscriptions were empty, or if every FETCH failed."""
    expect(has_canary(admin.must("Q.FEED", "FETCH", "theirs", 0)), "there is no canary to fetch")
    reply = restricted.call("Q.FEED", "FETCH", "theirs", 0)
    expect(str(reply).startswith("NOPERM"), f"forbidden changes are not refused: {reply!r:.200}")
    reply = restricted.call("Q.FEED", "FETCH", "mine", 0)
    expect(OWN_VALUE in repr(reply), f"allowed changes are missing: {reply!r:.200}")


def listed_as(client: Client, name: str, state: bytes) -> list:
    def row() -> list | None:
        found, = client.must("Q.CONSUMER", "LIST", name)
        return found if found[found.index(b"state") + 1] == state else None
    listed: list = wait_until(row, lambda: f"{state!r} in {client.call('Q.CONSUMER', 'LIST')}")
    return listed


def check_reports(keyspace: Keyspace) -> None:
    """An operator may see the cluster's state, but no data."""
    def survey() -> bytes:
        return bytes(request(keyspace.cluster.nodes[0], "GET", "/v1/survey", "operator")[1])
    wait_until(lambda: b"trigger quoting is stopped" in survey(), "a warning")
    for node in keyspace.cluster.nodes:
        for path in ("/v1/local", "/v1/survey", "/metrics"):
            status, body = request(node, "GET", path, "operator")
            expect(status == 200 and not has_canary(body), f"{path}: {status} {body!r:.2000}")


def check_consumers(keyspace: Keyspace) -> None:
    """The manager may define and inspect consumers, and may use only the keys `mine:*`."""
    user = f"{keyspace.name}-manager"
    administer(keyspace.cluster, "user", "set", user, "on", f">{PASSWORD}", "~mine:*", "+@all",
               "-@admin", "+q.consumer", f"home={keyspace.name}")
    members = metadata_nodes(keyspace.cluster)
    with keyspace.connect(members[0]) as admin, keyspace.connect(members[0]) as manager:
        wait_until(lambda: manager.call("AUTH", user, PASSWORD) == "OK", f"{user} logs in")
        admin.must("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        admin.must("Q.CONSUMER", "CREATE", "quoting", "TRIGGER", "keys=mine:quoted",
                   f"from={keyspace.name}/{CANARY[:-1]}", "function=quote")
        copying = ("Q.CONSUMER", "CREATE", "copying", "TRIGGER", "keys=mine:$suffix",
                   f"from={keyspace.name}/theirs:", "copy=yes")
        expect("NOPERM" in manager.call(*copying), "a consumer of forbidden keys is created")
        admin.must("ACL", "SETUSER", user, "~theirs:*")
        manager.must(*copying)
        admin.must("ACL", "SETUSER", user, "resetkeys", "~mine:*")
        manager.must("Q.CONSUMER", "CREATE", "own", "TRIGGER", "keys=mine:quoted",
                     f"from={keyspace.name}/mine:failing", "function=quote")
        admin.must("MSET", "theirs:string", SECRET, f"{CANARY}-namestring", SECRET,
                   "mine:failing", OWN_VALUE)
        expect(has_canary(listed_as(admin, "quoting", b"stopped")), "the error quotes nothing")
        expect("NOPERM" in repr(listed_as(manager, "copying", b"retrying")), "another error")
        expect(OWN_VALUE in repr(listed_as(manager, "own", b"stopped")),
               "an owner does not see an error about its own keys")
        check_reports(keyspace)
        for verb in ("SKIP", "ADOPT", "PAUSE"):
            expect("NOPERM" in manager.call("Q.CONSUMER", verb, "quoting"), f"{verb} is allowed")
        manager.must("Q.CONSUMER", "PAUSE", "copying")
        reply = manager.must("Q.CONSUMER", "LIST")
        expect(not has_canary(reply), f"Q.CONSUMER LIST shows {reply}")
    outside = next(node for node in keyspace.cluster.nodes if node not in members)
    for name in ("quoting", "copying", "own"):
        status, said = command("consumer", "drop", name, f"into={keyspace.name}", node=outside)
        expect(status == 0, f"the command does not follow a redirection: {said}")
