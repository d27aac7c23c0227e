"""Users as their administrator and their programs meet them: rules change under them, nodes die, a cluster without users gets some."""
import json
import os
import subprocess
import threading
import time

from redis.exceptions import AuthenticationError, NoPermissionError, RedisError
from verbs import asked, done, has_map, make_keyspace, quorate, start
from lib.cluster import DIE_WITH_PARENT, binary
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, wait_until

NOPERM, WRONGPASS = "no permissions", "invalid username-password pair"  # redis-py strips the codes
ADMIN = {"QUORATE_USER": "admin", "QUORATE_PASSWORD": "long secret"}  # for commands, and questions of this program


def client(node, name=None, password=None, **options):
    return redis_client(port=node.redis_port, username=name, password=password, decode_responses=True, **options)


def refused(fn, *said):
    """It fails with one of these words."""
    try:
        answer = fn()
    except RedisError as e:
        expect(any(word in str(e) for word in said), f"another error than {said}: {type(e).__name__} {e}")
        return
    expect(False, f"this was allowed: {answer!r}")


def new_password(node, name, password):
    words = DIE_WITH_PARENT + [binary(), "user", "password", name, "--node", f"127.0.0.1:{node.admin_port}"]
    ended = subprocess.run(words, input=password + "\n", capture_output=True, text=True, timeout=WATCHDOG, check=False)
    expect(ended.returncode == 0, f"quorate user password: {ended.stdout} {ended.stderr}")


class Worker(threading.Thread):
    """One program that works all the time by its name and password, at whichever node answers."""

    def __init__(self, cluster, name, password):
        super().__init__(daemon=True)
        self.nodes, self.name_, self.password = cluster.nodes, name, password
        self.written, self.wrong, self.over = 0, [], False

    def run(self):
        turn = 0
        while not self.over:
            turn += 1
            try:
                with client(self.nodes[turn % 3], self.name_, self.password) as r:
                    for _ in range(20):
                        r.set(f"cart:{self.written}", self.written)
                        self.written += 1
            except (NoPermissionError, AuthenticationError) as e:
                self.wrong.append(str(e))
                return
            except RedisError:
                time.sleep(0.05)  # its node died, or nobody leads just now


def rights_hold_on_all_nodes_and_through_the_death_of_a_leader(directory):
    try:
        rights_hold(directory)
    finally:
        for name in ADMIN:
            os.environ.pop(name, None)


def rights_hold(directory):
    with start(os.path.join(directory, "users")) as cluster:
        one = cluster.node(1)
        expect("there are no users" in done("user", "list", node=one), "a new cluster has users")
        done("user", "set", "admin", "on", "role=admin", node=one)
        new_password(one, "admin", "long secret")
        done("user", "set", "shop", "on", ">pass", "~cart:*", "+@read", "+@write", "+@connection", node=one)
        done("user", "set", "default", "off", node=one)
        os.environ.update(ADMIN)
        for n in cluster.nodes:
            refused(client(n).ping, "Authentication required")
            refused(client(n, "shop", "guess").ping, WRONGPASS)
            expect(client(n, "admin", "long secret").acl_whoami() == "admin", f"node {n.id} does not know its administrator")
            shop = client(n, "shop", "pass")
            expect(shop.set("cart:1", "x") is True, "shop may not do its work")
            refused(lambda: shop.get("other"), NOPERM)
            refused(lambda: shop.config_get("*"), NOPERM)
        feed_finds_its_place_again(one, directory)
        worker = Worker(cluster, "shop", "pass")
        worker.start()
        for _ in range(3):
            before = worker.written
            leader = cluster.leader()
            leader.kill9()
            wait_until(lambda: worker.written > before + 100, "work goes on without the leader")
            leader.start()
            wait_until(lambda leader=leader: leader.is_ready() and has_map(leader), "the killed node serves again, and knows the users")
        worker.over = True
        worker.join()
        expect(not worker.wrong, f"a user lost its rights with a leader: {worker.wrong}")
        # Rights change for who is connected, at every node.
        connected = [client(n, "shop", "pass") for n in cluster.nodes]
        for c in connected:
            c.set("cart:2", "y")
        done("user", "set", "shop", "-set", node=one)
        for c in connected:
            refused(lambda c=c: c.set("cart:2", "z"), NOPERM)
            expect(c.get("cart:2") == "y", "what is left of its rights is gone, too")
        said = quorate("user", "explain", "shop", "set", "cart:2", "z", node=one)
        expect(said[0] == 1 and "the rule -set of user shop" in said[1], f"explained: {said}")
        listeners = [client(n, "admin", "long secret").pubsub() for n in cluster.nodes]
        done("user", "del", "shop", "--yes", node=cluster.node(2))
        for c in connected:
            refused(lambda c=c: c.get("cart:2"), WRONGPASS, "dropped", "losed")
        for p in listeners:
            p.subscribe("news")  # others are left alone
        code, _, complaint = quorate("user", "del", "admin", "--yes", node=one)
        expect(code == 1 and "no user would be left" in complaint, f"the last administrator: {complaint}")


def feed_finds_its_place_again(one, directory):
    """Also behind changes that its user may not see: so many may come that an older place is gone."""
    admin, path = client(one, "admin", "long secret"), os.path.join(directory, "place")
    done("feed", "default", "until=now", node=one)  # it begins
    admin.set("other", "1")
    old = json.loads(done("feed", "default", "after=0", "until=now", node=one).splitlines()[0])["place"]
    admin.set("other", "2")
    done("user", "set", "indexer", "on", ">pass", "~cart:*", "+@read", "+@connection", "+q.feed", "+admin.read", node=one)
    os.environ.update(QUORATE_USER="indexer", QUORATE_PASSWORD="pass")
    said = done("feed", "default", f"after={old}", f"file={path}", "until=now", node=one)
    os.environ.update(ADMIN)
    with open(path, encoding="utf-8") as f:
        noted = f.read()
    expect(not said and int(noted.split("-")[0]) > int(old.split("-")[0]), f"told {said!r}, and noted {noted!r} behind {old}")


def cluster_without_users_goes_on_as_it_was_and_gets_some(directory):
    with start(os.path.join(directory, "later")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "orders", "partitions=hash:2")
        old = client(cluster.node(2), "orders", "anything")
        old.set("a", "1")
        plain = client(cluster.node(3))
        expect(plain.get("a") is None, "the default keyspace has what another was given")
        done("user", "set", "admin", "on", ">pass", "role=admin", node=one)
        expect(old.get("a") == "1" and plain.set("b", "2"), "who was there before the first user is cut off")
        expect(client(cluster.node(3), "orders", "anything").get("a") == "1", "the keyspace's name is no user any more")
        done("user", "set", "orders", ">now", node=one)
        refused(client(one, "orders", "anything").ping, WRONGPASS)
        expect(client(one, "orders", "now").get("a") == "1", "its new password lets nobody in")
        refused(client(one, "orders", "now").acl_list, NOPERM)
        names = {u["name"] for u in asked("user", "list", node=one)["users"]}
        expect(names == {"admin", "default", "orders"}, f"users: {names}")


CASES = [
    ("rights hold on all nodes, and through the death of a leader", rights_hold_on_all_nodes_and_through_the_death_of_a_leader),
    ("a cluster without users goes on as it was, and gets some", cluster_without_users_goes_on_as_it_was_and_gets_some),
]
