"""A former source returns to a state from before its switch."""
import contextlib
import os
import shutil
import tempfile

from common import equal, eventually, make_link, refused
from losses import own_cluster
from switches import switch_words

from lib.report import wait_until

NAME = "unlogged"


@contextlib.contextmanager
def switched(shared, prepare=lambda _: None, undo=lambda _: None, nodes=1, partitions=2):
    """The source's backup and cold copy are older than the link."""
    directory = tempfile.mkdtemp(dir=shared.dir)
    with own_cluster(os.path.join(directory, "a"), nodes=nodes, partitions=partitions) as a, \
            own_cluster(os.path.join(directory, "b"), dials=a, nodes=nodes) as b:
        call(a, "SET", "k", "old")
        prepare(a)
        a.quorate("backup", f"{a.dir}/backup", "--include", NAME)
        a.stop_all()
        for node in a.nodes:
            shutil.copytree(node.dir, f"{node.dir}.copy")
        a.may_dial(b)
        a.start()
        undo(a)
        make_link(a, b, NAME, "mirror")
        b.quorate(*switch_words(b, NAME))
        a.await_state(NAME, "following")
        equal(call(b, "SET", "k", "new"), "OK", "a write of the new primary")
        equal(b.links(), [], "the links of the new primary")
        yield a, b


def call(side, *words):
    with side.connect(NAME) as client:
        return client.call(*words)


def roll_back(side):
    side.kill_all()
    for node in side.nodes:
        node.wipe()
        shutil.copytree(f"{node.dir}.copy", node.dir)
    side.start()


def await_error(side, text):
    wait_until(lambda: text in str(side.link(NAME)), lambda: f"{text}: {side.links()}", every=0.2)


def await_fence(a, b):
    for side in a, b:
        await_error(side, "is read-only")
    for node in a.nodes:
        if node.alive():
            with a.connect(NAME, node.id - 1) as client:
                for key in "a", "b":  # of both partitions
                    refused(client.call("SET", key, "late"), "READONLY")


def await_no_conflict(b):
    wait_until(lambda: not b.links(), b.links, every=0.2)


def cold_copy(shared, _):
    with switched(shared) as (a, b):
        spec = b.quorate("spec")
        b.node(1).kill9()
        roll_back(a)
        equal(call(a, "SET", "meanwhile", 1), "OK", "a write without contact")
        b.start()
        await_fence(a, b)
        equal(b.quorate("spec"), spec, "the spec of the new primary")
        equal(call(b, "Q.FEED", "SUBSCRIPTIONS"), [], "the subscriptions of the new primary")
        for side in a, b:
            wait_until(lambda s=side: "retrying" in str(s.ask("/v1/local")["links"]), "the status")
        a.node(1).kill9()
        a.start()
        await_fence(a, b)
        for verb in "drop", "promote":
            a.refuses("--force", "link", verb, NAME)
        equal(call(a, "MGET", "k", "meanwhile"), [b"old", b"1"], "the keys behind the fence")

        a.quorate("link", "drop", NAME, "--force")
        make_link(b, a, NAME, "mirror", "replace=yes")
        equal(call(a, "MGET", "k", "meanwhile"), [b"new", None], "the keys of the new mirror")
        await_no_conflict(b)
        roll_back(a)
        await_fence(a, b)
        b.refuses("no such link", "link", "drop", NAME)
        b.quorate("link", "drop", NAME, "--force")
        equal(b.links(), [], "the links without the record")


def restored(shared, _):
    """The end of a conflict shows that the new primary has seen the keyspace."""
    def restore(backup):
        a.quorate("restore", f"{a.dir}/{backup}", NAME, "--replace", "--accept-risk")

    @contextlib.contextmanager
    def stays_writable():
        restore("backup")
        await_fence(a, b)
        b.node(1).kill9()
        a.quorate("link", "promote", NAME, "--force")
        yield
        b.start()
        await_no_conflict(b)
        with a.connect(NAME) as client:
            eventually(client, "OK", "SET", "k", "free")

    with switched(shared, partitions=32) as (a, b):  # only one of them has the consent
        a.quorate("link", "drop", NAME)
        with stays_writable():  # the consent survives a flush and a restore
            call(a, "FLUSHALL")
            a.quorate("backup", f"{a.dir}/later", "--include", NAME)
            restore("later")
        with stays_writable():  # another keyspace has only the name
            a.quorate("ks", "drop", NAME, "--yes")
            a.make_keyspace(NAME, "replicas=1")


def three_nodes(shared, _):
    with switched(shared, nodes=3) as (a, b):
        b.core_leader().kill9()
        roll_back(a)
        a.core_leader().kill9()
        await_fence(a, b)
        for side in a, b:
            side.make_whole()
        await_fence(a, b)
        equal(call(a, "GET", "k"), b"old", "the key behind the fence")
        a.quorate("link", "drop", NAME, "--force")
        make_link(b, a, NAME, "mirror", "replace=yes")
        await_no_conflict(b)
        equal(call(a, "GET", "k"), b"new", "the key of the new mirror")


def with_triggers(shared, _):
    actions = {"copier": ("keys=$key", "copy=yes"), "counter": ("keys=n", "function=count")}

    def add_triggers(a):
        with a.connect(NAME) as client:
            client.must("FUNCTION", "LOAD", "#!lua name=count\nredis.register_function('count', "
                        "function(keys) return redis.call('INCR', keys[1]) end)")
            for name, options in actions.items():
                client.must("Q.CONSUMER", "CREATE", name, "TRIGGER", "from=default",
                            "on-error=skip", *options)

    def drop_triggers(a):
        for name in actions:
            equal(call(a, "Q.CONSUMER", "DROP", name), "OK", "the drop")

    with switched(shared, add_triggers, drop_triggers) as (a, b):
        roll_back(a)
        await_fence(a, b)
        with a.connect("default") as upstream, a.connect(NAME) as fenced:
            upstream.must("SET", "k", "copied")
            wait_until(lambda: all("READONLY" in str(row)
                                   for row in fenced.must("Q.CONSUMER", "LIST")),
                       lambda: f"the triggers wait: {fenced.must('Q.CONSUMER', 'LIST')}")
            equal(fenced.must("MGET", "k", "n"), [b"old", None], "the keys behind the fence")
            a.quorate("link", "drop", NAME, "--force")
            eventually(fenced, [b"copied", b"1"], "MGET", "k", "n")


def revoke(a):
    a.quorate("user", "set", "mirror", "-q.link|yield")


def grant(a):
    a.quorate("user", "set", "mirror", "+q.link|yield")


def without_right(shared, _):
    with switched(shared, revoke, grant) as (a, b):
        roll_back(a)
        await_error(b, "may take writes")
        grant(a)
        await_fence(a, b)


def taken_name(shared, _):
    with switched(shared, revoke, grant) as (a, b):
        roll_back(a)
        a.quorate("link", "create", NAME, "into=default", "mode=mirror", f"from={b.url('default')}",
                  "credentials=mirror")
        grant(a)
        await_error(b, "is read-only")
        refused(call(a, "SET", "k", "late"), "READONLY")
        fence, = {link["name"] for link in a.links()} - {NAME}
        a.quorate("link", "drop", fence, "--force")
        await_no_conflict(b)
        equal(call(a, "SET", "k", "free"), "OK", "a write after the drop")


CASES = [
    ("a former source that returns to a cold copy is fenced, and keeps its writes", cold_copy),
    ("a restored former source is fenced, but not after consent", restored),
    ("a former source of three nodes is fenced through kills on both sides", three_nodes),
    ("a former source's triggers wait behind its fence, and skip nothing", with_triggers),
    ("a former source that cannot be fenced is reported", without_right),
    ("a former source is fenced although another link has the name", taken_name),
]
