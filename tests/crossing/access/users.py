"""Commands that manage users."""
import contextlib
import pathlib

from canaries import PASSWORD
from lib.cluster import Cluster
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import Closed, RespError

REFUSED_COMMANDS = ("-shutdown", "-save", "+psync", "-module|load", "(+get -migrate ~*)")


def client_kill_user(cluster: Cluster) -> None:
    node = cluster.node(1)
    with node.client() as admin, node.client() as victim, node.client() as anonymous:
        admin.must("ACL", "SETUSER", "leaver", "on", f">{PASSWORD}", "+@all")
        victim.must("AUTH", "leaver", PASSWORD)
        anonymous.must("PING")
        admin.must("ACL", "SETUSER", "leaver", "off")
        expect(admin.call("CLIENT", "KILL", "USER", "leaver") == 1, "not one connection ended")
        try:
            expect(False, f"the user still gets {victim.call('PING')}")
        except Closed:
            anonymous.must("PING")
        expect("No such user" in admin.call("CLIENT", "KILL", "USER", "nobody"), "no error")
        admin.must("ACL", "SETUSER", "leaver", "on")
        with node.client() as named:
            named.must("AUTH", "leaver", PASSWORD)
            admin.must("CLIENT", "KILL", "USER", "default")
            named.must("PING")


def monitor_outlives_a_change_of_users(cluster: Cluster) -> None:
    """The monitor has no subscription, and its user may not do everything."""
    node = cluster.node(1)
    with node.client() as admin, node.client() as monitor:
        admin.must("ACL", "SETUSER", "watcher", "on", f">{PASSWORD}", "+monitor")
        monitor.must("AUTH", "watcher", PASSWORD)
        monitor.must("MONITOR")
        admin.must("ACL", "SETUSER", "bystander", "on")
        expect(admin.call("CLIENT", "KILL", "USER", "watcher") == 1, "the monitor was closed")


def channel_is_lost_during_a_subscribe(cluster: Cluster) -> None:
    """The SUBSCRIBE runs in time slices, and reaches the channel after the user has lost it."""
    node, others = cluster.node(1), [f"c{i}" for i in range(100_000)]
    with node.client() as admin, node.client() as listener:
        admin.must("ACL", "SETUSER", "listener", "on", f">{PASSWORD}", "+@pubsub", "&c*", "&secret")
        listener.must("AUTH", "listener", PASSWORD)
        listener.must("SUBSCRIBE", *others, "secret", *(f"{name}b" for name in others))
        admin.must("ACL", "SETUSER", "listener", "resetchannels", "&c*")

        def is_disconnected() -> bool:
            expect(admin.call("PUBLISH", "secret", "x") == 0, "the user got a message")
            return bool(admin.call("PUBLISH", "c0", "x") == 0)
        wait_until(is_disconnected, "the end of the connection", every=0)


def long_texts_are_refused(cluster: Cluster) -> None:
    with cluster.node(1).client() as admin:
        for words in (("SETUSER", "n" * 256), ("DELUSER", "n" * 256),
                      ("SETUSER", "wordy", *(f"~{i:01000}" for i in range(70)))):
            reply = admin.call("ACL", *words)
            expect(isinstance(reply, RespError) and "bytes" in reply, f"{words[0]}: {reply!r}")


def tracking_ends_without_a_login(cluster: Cluster) -> None:
    """The cluster has no users yet. Both clients ask for the names of all keys that change."""
    node = cluster.node(1)
    with node.client() as anonymous, node.client() as admin:
        anonymous.must("HELLO", 3)
        anonymous.must("CLIENT", "TRACKING", "on", "BCAST")
        # In one step: a connection that is logged in as `default` would keep its rights.
        admin.must("ACL", "SETUSER", "default", "resetpass", f">{PASSWORD}")
        admin.must("HELLO", 3, "AUTH", "default", PASSWORD)
        admin.must("CLIENT", "TRACKING", "on", "BCAST")
        admin.send("SET", "secret-name", 1)
        expect("secret-name" in repr([admin.receive(), admin.receive()]), "no invalidation came")
        with contextlib.suppress(Closed):  # which also makes a client discard its cache
            expect(False, f"the client without a login received {anonymous.call('PING')!r}")


def rules_name_refused_commands(cluster: Cluster) -> None:
    with cluster.node(1).client() as admin:
        admin.must("ACL", "SETUSER", "migrated", "+@all", *REFUSED_COMMANDS)
        expect("-shutdown" in repr(admin.must("ACL", "GETUSER", "migrated")), "the rule is lost")
        for word in ("-shutdwon", "-module|nothing", "-shutdown|now"):
            expect(isinstance(admin.call("ACL", "SETUSER", "migrated", word), RespError),
                   f"{word} is accepted")


def restart_without_quorum(cluster: Cluster) -> None:
    """The node's checkpoint has a user who was dropped since, and a password that was replaced."""
    node = cluster.node(1)
    administer(cluster, "user", "set", "leaver", "on", "+@all", f">{PASSWORD}")
    administer(cluster, "user", "set", "stayer", "on", "+@all", ">old-password")
    cluster.stop_all()
    cluster.start()
    administer(cluster, "user", "set", "stayer", "resetpass", f">{PASSWORD}")
    administer(cluster, "user", "del", "leaver")
    administer(cluster, "user", "set", "latest", "off")
    saved = pathlib.Path(node.dir, "map")
    wait_until(lambda: saved.exists() and b"latest" in saved.read_bytes(), "the map is saved")
    cluster.kill_all()
    node.start()

    def has_current_users() -> bool:
        try:
            with node.client() as client:
                for login in (("leaver", PASSWORD), ("stayer", "old-password")):
                    expect(client.call("AUTH", *login) != "OK", f"{login} logs in")
                return bool(client.call("AUTH", "stayer", PASSWORD) == "OK")
        except Closed:
            return False
    wait_until(has_current_users, "the new password works without the other nodes")


def quota_holds(cluster: Cluster) -> None:
    """A long transaction leaves the user in debt for hours, so each refusal below is certain."""
    node = cluster.node(1)
    administer(cluster, "user", "set", "tenant", "on", f">{PASSWORD}", "+@all", "-@admin", "~*",
               "&*", "quota=requests:1")
    with node.client() as first, node.client() as second:
        for client in (first, second):
            wait_until(lambda c=client: c.call("AUTH", "tenant", PASSWORD) == "OK", "a login")
        first.pipeline([("MULTI",), *[("INCR", "debt")] * 10_000, ("EXEC",)])
        for words in (("INCR", "debt"), ("EVAL", "return redis.call('INCR', 'debt')", 0),
                      ("AT", "local", "GET", "debt"), ("Q.EXPLAIN", "INCR", "debt"),
                      ("BLPOP", "list", 1), ("PUBLISH", "channel", "message")):
            reply = second.call(*words)
            expect("limit=user.requests" in str(reply), f"{words} replies {reply!r}")
        reply = second.call("ACL", "SETUSER", "tenant", "quota=requests:none")
        expect(isinstance(reply, RespError) and reply.name == "NOPERM", f"ACL replies {reply!r}")
    with node.client() as admin:
        expect(admin.call("GET", "debt") == b"10000", "a refused request had an effect")
