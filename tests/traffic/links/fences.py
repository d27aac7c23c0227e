"""A former source returns to a state from before its switch."""
import contextlib
import os
import shutil
import tempfile

from common import equal, eventually, make_link, refused
from losses import one_node
from switches import switch_words

from lib.report import expect, wait_until

NAME = "unlogged"


@contextlib.contextmanager
def switched(shared, prepare=lambda _: None):
    """The source's backup and cold copy are older than the link."""
    directory = tempfile.mkdtemp(dir=shared.dir)
    with one_node(os.path.join(directory, "a")) as a, \
            one_node(os.path.join(directory, "b"), dials=a) as b:
        call(a, "SET", "k", "old")
        prepare(a)
        a.quorate("backup", f"{a.dir}/backup", "--include", NAME)
        a.node(1).terminate()
        shutil.copytree(a.node(1).dir, f"{a.dir}/copy")
        a.may_dial(b)
        a.start()
        call(a, "Q.CONSUMER", "DROP", "copier")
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
    side.node(1).kill9()
    side.node(1).wipe()
    shutil.copytree(f"{side.dir}/copy", side.node(1).dir)
    side.start()


def await_error(side, text):
    wait_until(lambda: text in str(side.link(NAME)), lambda: f"{text}: {side.links()}", every=0.2)


def await_fence(a, b):
    for side in a, b:
        await_error(side, "is read-only")
    refused(call(a, "SET", "k", "late"), "READONLY")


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

    with switched(shared) as (a, b):
        a.quorate("link", "drop", NAME)
        with stays_writable():  # the consent survives a flush and a restore
            call(a, "FLUSHALL")
            a.quorate("backup", f"{a.dir}/later", "--include", NAME)
            restore("later")
        with stays_writable():  # another keyspace has only the name
            a.quorate("ks", "drop", NAME, "--yes")
            a.make_keyspace(NAME, "replicas=1")


def with_trigger(shared, _):
    def add_trigger(a):
        expect(call(a, "Q.CONSUMER", "CREATE", "copier", "TRIGGER", "from=default", "keys=$key",
                    "copy=yes") == "OK", "the trigger")

    with switched(shared, add_trigger) as (a, b):
        roll_back(a)
        await_error(b, "'copier'")
        call(a, "Q.CONSUMER", "DROP", "copier")
        await_fence(a, b)


CASES = [
    ("a former source that returns to a cold copy is fenced, and keeps its writes", cold_copy),
    ("a restored former source is fenced, but not after consent", restored),
    ("a former source that cannot be fenced is reported", with_trigger),
]
