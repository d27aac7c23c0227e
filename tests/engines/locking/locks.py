"""Q.TXN BEGIN LOCKING."""

import select
import time

import redis
from bank import NAME, bank, beside, connect, equal, library_client, refused, takes_writes

from lib.patience import administer
from lib.report import aim, expect, wait_until
from lib.resp import encode

BEGIN = ("Q.TXN", "BEGIN", "LOCKING", "MS", 60_000)
COMMIT = ("Q.TXN", "COMMIT")


def locking(node, *keys, name="client", begin=BEGIN):
    client = connect(node)
    client.must("CLIENT", "SETNAME", name)
    client.must(*begin)
    for key in keys:
        client.must("EXISTS", key)
    return client


def answered(clients):
    sockets = select.select([client.socket for client in clients], [], [], 0)[0]
    return [client for client in clients if client.socket in sockets]


def commits_beside_writers(folder):
    with bank(folder, 3) as cluster:
        one, two, three = (connect(node) for node in cluster.nodes)
        added = []

        def add_alone():
            added.append(two.must("INCR", "a"))

        def add_across():
            three.pipeline([("MULTI",), ("INCR", "a"), ("INCR", "b")])
            added.append(three.must("EXEC"))

        with beside(add_alone, add_across):
            for i in range(30):
                count = len(added)
                wait_until(lambda n=count: len(added) > n, "the writers have a turn", every=0.001)
                one.must(*BEGIN)
                value = int(one.must("GET", "a"))
                time.sleep(0.2)  # the client thinks
                equal(one.call("SET", "a", value + 1_000_000), "QUEUED")
                equal(one.call("INCR", "cd"[i % 2]), "QUEUED")
                equal(one.call(*COMMIT), ["OK", i // 2 + 1])
        equal(int(one.must("GET", "a")), 30_000_000 + len(added))


def reads_its_writes(folder):
    with bank(folder) as cluster:
        node = cluster.nodes[0]
        plain = connect(node)
        plain.must("MSET", "a", 1, "b", 2)
        c = locking(node)
        for write in ("INCR", "a"), ("RPUSH", "c", "x", "y"), ("RENAME", "a", "d"):
            equal(c.call(*write), "QUEUED")
        equal(c.call("MGET", "a", "b", "d"), [None, b"2", b"2"])
        equal(c.call("LMOVE", "c", "e", "LEFT", "LEFT"), "QUEUED")
        equal(c.pipeline([("LRANGE", "e", 0, -1), ("LLEN", "c")]), [[b"x"], 1])
        refused(c.call("GET", "e"), "WRONGTYPE")
        equal(c.call("EVAL", "return redis.call('incrby', KEYS[1], 40)", 1, "b"), "QUEUED")
        equal(c.call("MGET", "b", "d"), [b"42", b"2"])
        equal(c.call("EVAL_RO", "return redis.call('get', 'd')", 1, "b"), b"2")
        equal(plain.call("MGET", "a", "b", "d"), [b"1", b"2", None])
        equal(c.call("DEL", "c"), "QUEUED")
        equal(c.call(*COMMIT), [2, 2, "OK", b"x", 42, 1])
        equal(plain.call("MGET", "a", "b", "d"), [None, b"42", b"2"])

        plain.must("SADD", "set", *range(100_000))
        c.pipeline([BEGIN, ("SPOP", "set", 50)])
        equal(c.call("SCARD", "set"), 99_950)
        equal(len(c.call(*COMMIT)[0]), 50)
        c.pipeline([BEGIN, ("SPOP", "set", 50_000), ("SMISMEMBER", "set", *range(500))])
        refused(c.call(*COMMIT), "ABORTED")  # the commit would pop other members than were seen
        equal(c.pipeline([BEGIN, ("DEL", "b"), ("GET", "b"), ("Q.TXN", "ABORT"), ("GET", "b")])[1:],
              ["QUEUED", None, "OK", b"42"])


def deadlock_has_one_victim(folder):
    with bank(folder, 3) as cluster:
        for keys in "ab", ["{a}1", "{a}2"], "abcd":
            clients = [locking(cluster.nodes[i % 3], key, name=f"t{i}",
                               begin=(*BEGIN, "AGE", i + 1))
                       for i, key in enumerate(keys)]
            began = time.monotonic()
            for i, client in enumerate(clients):
                client.send("INCR", keys[(i + 1) % len(keys)])
            *others, youngest = clients
            refused(youngest.receive(), "ABORTED by=t0@", "deadlock")
            aim(time.monotonic() - began, 1, f"a deadlock of {len(keys)} has a victim")
            refused(youngest.call(*COMMIT), "ABORTED by=t0@")
            for client in reversed(others):
                equal(client.receive(), "QUEUED")
                equal(len(client.must(*COMMIT)), 1)
            equal(youngest.call("DEL", *keys), len(keys) - 1)


def locks_end(folder):
    with bank(folder, 3) as cluster:
        one, two, _ = cluster.nodes
        plain = connect(two)
        locking(one, "a", "b").close()
        equal(plain.call("MSET", "a", 1, "b", 1, timeout=30), "OK")  # long before the time limit

        silent = locking(one, "a", begin=("Q.TXN", "BEGIN", "LOCKING", "MS", 2000))
        equal(plain.call("INCR", "a"), 2)
        refused(silent.call(*COMMIT), "ABORTED by=its-time")

        holder = locking(one, "a")
        waiter = locking(two, begin=("Q.TXN", "BEGIN", "LOCKING", "MS", 300))
        refused(waiter.call("GET", "a"), "ABORTED by=its-time")
        equal(holder.call(*COMMIT), [])
        equal(plain.call("INCR", "a"), 3)

        keys = [f"key:{i}" for i in range(40)]
        dead = locking(one, begin=("Q.TXN", "BEGIN", "LOCKING", "MS", 5000))
        dead.must("MGET", *keys)
        one.kill9()
        wait_until(lambda: plain.call("DEL", *keys) == 0, "a dead node's locks end")


def lost_locks_abort(folder):
    with bank(folder, 3) as cluster:
        node = cluster.nodes[0]
        plain = connect(node)

        def place(key):
            told = plain.must("Q.EXPLAIN", "GET", key)
            return (told[told.index(name) + 1] for name in (b"group", b"served-by"))

        for changed in "ab":
            holder = locking(node)
            holder.must("MGET", "a", "b")
            group, leader = place(changed)
            administer(cluster, "group", "transfer", str(group), f"to={leader % 3 + 1}")
            equal(plain.call("SET", changed, 1), "OK")
            equal(holder.call("SET", "c", 1), "QUEUED")
            refused(holder.call(*COMMIT), "ABORTED")
        equal(plain.call("GET", "c"), None)


def waiters_stall_nobody(folder):
    with bank(folder) as cluster:
        node = cluster.nodes[0]
        holder, bystander = locking(node, "{a}hot"), connect(node)
        waiters = [connect(node) for _ in range(200)]
        for waiter in waiters:
            waiter.send("INCR", "{a}hot")
        for _ in range(40):  # more writes than a gateway's ring has
            equal(bystander.pipeline([("SET", "{a}cold", 1)] * 1000, timeout=20), ["OK"] * 1000)
        equal(bystander.pipeline([("GET", "{a}hot"), ("DBSIZE",)]), [None, 41])
        cluster.quorate("backup", f"{cluster.dir}/backup")
        equal(answered(waiters), [])
        equal(holder.pipeline([("SET", "{a}hot", 1000), COMMIT]), ["QUEUED", ["OK"]])
        equal(sorted(waiter.receive() for waiter in waiters), list(range(1001, 1201)))

        holder.pipeline([BEGIN, ("GET", "{a}hot")])
        pipeline = [("INCR", "{a}hot"), ("GET", "{a}hot"), ("SET", "{a}cold", 2)]
        for command in pipeline:
            waiters[0].send(*command)
        equal(bystander.call("GET", "{a}cold"), b"1")
        holder.must(*COMMIT)
        equal([waiters[0].receive() for _ in pipeline], [1201, b"1201", "OK"])


def waiters_leave_the_window(folder):
    """Beside another tenant, a keyspace may have only a few unanswered writes."""
    with bank(folder) as cluster:
        node, large = cluster.nodes[0], "x" * 500_000
        neighbour, bystander, holder = node.client(), connect(node), locking(node, "a")
        script = "redis.call('set', KEYS[2], 1) return redis.call('set', KEYS[1], ARGV[1])"
        pipelines = [[("SET", "a", large)], [("MSET", "a", large, "b", 1)],
                     [("EVAL", script, 2, "a", "c", large)], [BEGIN, ("SET", "a", large), COMMIT],
                     *[[("SET", "a", 1)] * 1000] * 20]
        waiters = [connect(node) for _ in pipelines]
        with beside(lambda: neighbour.must("INCR", "n")):
            for waiter, pipeline in zip(waiters, pipelines, strict=True):
                waiter.send_bytes(b"".join(encode(*command) for command in pipeline))
                for _ in range(20):
                    bystander.must("INCR", "d", timeout=20)
            equal(holder.pipeline([("SET", "a", 0), COMMIT], timeout=20), ["QUEUED", ["OK"]])
        for waiter, pipeline in zip(waiters, pipelines, strict=True):
            expect([waiter.receive() for _ in pipeline][-1] in ("OK", ["OK"]), "a waiter's write")


def wait_has_a_limit(folder):
    with bank(folder, flags=("--request-timeout", "2s")) as cluster:
        node = cluster.nodes[0]
        holder, plain = locking(node, "a"), connect(node)
        first, *rest = plain.pipeline([("INCR", "a"), *[("SET", "c", 1)] * 1500])
        refused(first, "OVERLOADED", "limit=partition.key-locks")
        equal(set(rest), {"OK"})
        refused(plain.call("MSET", "a", 1, "b", 1), "nothing was done")
        equal(holder.pipeline([("INCR", "a"), COMMIT]), ["QUEUED", [1]])
        equal(plain.call("GET", "b"), None)


def needs_the_right_to_write(folder):
    with bank(folder, secured=True) as cluster:
        node = cluster.nodes[0]
        connect(node).must("ACL", "SETUSER", "clerk", "on", ">secret", "+@all", "~a", "%R~b",
                           f"keyspace={NAME}")
        clerk = connect(node, ("clerk", "secret"))
        for command in (("GET", "b"), ("MGET", "a", "b"), ("COPY", "b", "a"), ("SORT", "b"),
                        ("BITFIELD", "b", "GET", "u8", 0), ("GEORADIUS", "b", 0, 0, 1, "km")):
            clerk.must(*BEGIN)
            refused(clerk.call(*command), "NOPERM a locking transaction")
            refused(clerk.call(*COMMIT), "EXECABORT")
        equal(clerk.pipeline([BEGIN, ("GET", "a"), ("INCR", "a"), COMMIT])[-1], [1])

        for name, rule in ("reader", "+@read"), ("scripter", "+@scripting"), ("counter", "+incr"):
            connect(node).must("ACL", "SETUSER", name, "on", ">secret", "~*", f"keyspace={NAME}",
                               "+@connection", "+q.txn", "+get", rule)
        for name in "reader", "scripter":
            refused(connect(node, (name, "secret")).pipeline([BEGIN, ("GET", "a")])[1], "NOPERM")
        equal(connect(node, ("counter", "secret")).pipeline([BEGIN, ("GET", "a")])[1], b"1")


def transfers_survive_kills(folder):
    with bank(folder, 3, secured=True) as cluster:
        connect(cluster.nodes[0]).must("MSET", "a", 0, "b", 0)
        done, unknown = [], []

        def transfer(node, first, second):
            client = library_client(node)
            try:
                with client.client() as c:
                    c.execute_command(*BEGIN[:3], "MS", 2000)
                    values = {key: int(c.get(key)) for key in (first, second)}
                    c.execute_command("MSET", "a", values["a"] + 1, "b", values["b"] - 1)
                    unknown.append(1)
                    c.execute_command(*COMMIT)
                    done.append(unknown.pop())
            except redis.RedisError:
                time.sleep(0.02)  # a client's backoff
            finally:
                client.close()

        def goes_on():
            count = len(done)
            wait_until(lambda: len(done) > count + 10, "transfers commit")

        orders = "ab", "ab", "ba"
        pairs = zip(cluster.nodes, orders, strict=True)
        with beside(*(lambda n=node, o=order: transfer(n, *o) for node, order in pairs)):
            for node in cluster.nodes:
                goes_on()
                node.kill9()
                goes_on()
                node.start()
                wait_until(lambda n=node: takes_writes(n), "the node is back")
        a, b = map(int, connect(cluster.nodes[0]).must("MGET", "a", "b"))
        expect(a == -b and len(done) <= a <= len(done) + len(unknown),
               f"{a} and {b} after {len(done)} commits and {len(unknown)} failures")


CASES = [
    ("30 of 30 locking transactions commit beside plain writers", commits_beside_writers),
    ("a locking transaction reads its own writes", reads_its_writes),
    ("a deadlock aborts only its youngest transaction", deadlock_has_one_victim),
    ("locks end with their connection or their time limit", locks_end),
    ("a write at a new leader aborts the transaction that had locked its key", lost_locks_abort),
    ("writes that wait for a lock stall no other client", waiters_stall_nobody),
    ("waiting writes stall no client of their keyspace beside a tenant", waiters_leave_the_window),
    ("a write waits for a lock until its timeout", wait_has_a_limit),
    ("a lock needs the right to write its key", needs_the_right_to_write),
    ("locking transfers of redis-py survive kills, with TLS and users", transfers_survive_kills),
]
