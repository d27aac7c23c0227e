"""Switches and promotions that wait, fail or must be refused."""
import contextlib
import os
import threading

from common import PASSWORD, equal, eventually, make_keyspaces, make_link, refused
from merges import relays
from mirrors import await_equal

from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster, free_offset
from lib.patience import administer
from lib.proxy import Proxy
from lib.report import expect, wait_until


def switch_words(mirror, name, credentials="mirror"):
    return ("link", "switch", name, f"back={mirror.url(name)}", f"back-credentials={credentials}")


def refused_switches(a, b):
    make_keyspaces(a, b, "held")
    a.make_keyspace("upstream", "partitions=hash:1")
    make_link(a, b, "held", "mirror")
    b.refuses("must be 'mirror'", *switch_words(b, "held", "cache"))
    with a.connect("held") as source:
        source.must("Q.FEED", "SUBSCRIBE", "reader", "")
        b.refuses("cannot feed consumers", *switch_words(b, "held"))
        source.must("Q.FEED", "UNSUBSCRIBE", "reader")
        source.must("Q.CONSUMER", "CREATE", "copier", "TRIGGER", "from=upstream", "keys=$key",
                    "copy=yes")
        b.refuses("'copier' writes the keyspace", *switch_words(b, "held"))
        source.must("SET", "k", "v")
    b.quorate("link", "drop", "held")


def smaller_source(a, b):
    """The reversed link would never apply a value between the two limits."""
    make_keyspaces(a, b, "small-values")
    with b.restarted_with("--value-max", "20MB"):
        make_link(a, b, "small-values", "mirror")
        b.refuses("--value-max of 16777216", *switch_words(b, "small-values"))
        equal(b.link("small-values")["state"], "following", "the link after the refusal")
        with a.connect("small-values") as source, b.connect("small-values") as mirror:
            await_equal(source, mirror)
    b.await_state("small-values", "following")
    b.quorate(*switch_words(b, "small-values"))
    a.await_state("small-values", "following")
    a.quorate("link", "drop", "small-values")


def cancelled_switch(a, b):
    """The switch waits while the mirror is out of memory, and then fails at the source."""
    make_keyspaces(a, b, "undecided")
    make_link(a, b, "undecided", "mirror")
    back = switch_words(b, "undecided")[3:]
    with a.connect("undecided") as source, b.connect("undecided") as mirror, \
            a.connect("undecided", user="mirror") as peer, a.connect("undecided", 1) as worker:
        token = int(source.must("Q.FEED", "SUBSCRIPTIONS")[0][0].removeprefix(b"link:"), 16)
        side = mirror.must("Q.LINK", "HELLO", 1, "mirror", "0" * 32, 16)[1:3]

        def ask_to_yield(cancels, what):
            reverse = ((token + 1 + cancels) % 2**64).to_bytes(8, "little").hex()
            return peer.call("Q.LINK", "YIELD", "undecided", reverse, cancels, *side, what,
                             "mode=mirror", f"from={b.url('undecided')}", "credentials=mirror",
                             "replace=yes")

        administer(b, "ks", "set", "undecided", "maxmemory=1mb")
        wait_until(lambda: source.must("APPEND", "filler", os.urandom(300_000)) and
                   "OOM" in b.link("undecided")["error"], "the mirror is full", every=0.3)
        mirror.must("Q.LINK", "SWITCH", "undecided", *back)
        source.must("COPY", "filler", "filler", "DB", 1)
        administer(b, "ks", "set", "undecided", "maxmemory=0")
        wait_until(lambda: "only database 0" in b.link("undecided")["error"],
                   lambda: f"{b.link('undecided')}", every=0.1)
        b.refuses("a switch is under way", "link", "promote", "undecided")
        b.refuses("other options", "link", "switch", "undecided", "back=rediss://127.0.0.1:1/x")
        b.quorate("link", "switch", "undecided", "cancel=yes")
        b.await_state("undecided", "following")

        source.pipeline([("SELECT", 1), ("FLUSHDB",), ("SELECT", "undecided")])
        refused(ask_to_yield(0, "FREEZE"), "broken off")
        await_equal(source, mirror)
        refused(mirror.call("SET", "k", "v"), "READONLY")

        worker_id = worker.must("CLIENT", "ID")
        worker.send("BLPOP", "queue", 0)
        with a.connect("undecided", 1) as observer:
            wait_until(lambda: b"flags=b" in observer.must("CLIENT", "LIST", "ID", worker_id),
                       "the worker waits")
        b.quorate(*switch_words(b, "undecided"))
        refused(worker.receive(), "READONLY")
        refused(worker.call("BZPOPMIN", "absent", 0), "READONLY")
        refused(ask_to_yield(1, "CANCEL"), "cannot be cancelled")
        await_equal(mirror, source)
        equal(a.await_state("undecided", "following")["scans"], 0, "the scans of the reverse link")
        eventually(mirror, [], "Q.LINK", "STATUS", "undecided")
        equal(source.must("Q.FEED", "SUBSCRIPTIONS"), [], "the former source's subscriptions")
    a.quorate("link", "drop", "undecided")


def large_fetches(a, b):
    """The writer stays three large writes ahead of the mirror."""
    make_keyspaces(a, b, "busy")
    stop = threading.Event()

    def write(source, mirror):
        written = 0
        while not stop.wait(0.01):
            if written - int(mirror.must("GET", "{k}:count") or 0) < 3:
                written += 1
                source.call("MSET", "{k}:count", written, "{k}:value", os.urandom(140_000))

    with relays(a) as proxies, a.connect("busy") as source, b.connect("busy") as mirror:
        b.quorate("link", "create", "busy", f"from=rediss://{a.relay_addresses()}/busy",
                  "mode=mirror", "credentials=mirror")
        b.await_state("busy", "following")
        writer = threading.Thread(target=write, args=(source, mirror), daemon=True)
        writer.start()
        for proxy in proxies:
            proxy.delay = 0.1
        try:
            wait_until(lambda: b.link("busy")["changes"] > 5, "the writes arrive", every=0.1)
            b.quorate(*switch_words(b, "busy"))
        finally:
            stop.set()
            writer.join()
    a.await_state("busy", "following")
    a.quorate("link", "drop", "busy")


def acknowledgement_before_the_freeze(shared, _):
    """These clusters have no TLS, so the relay sees the request that makes the source read-only."""
    def acknowledge_a_write(data):
        if b"FREEZE" in data:
            with a.node(1).client() as source:
                if source.call("SET", "last", 1) == "OK":
                    name = source.must("Q.FEED", "SUBSCRIPTIONS")[0][0]
                    source.must("Q.FEED", "ACK", name, source.must("Q.FEED", "BARRIER", name))
        return data

    offset = free_offset(2, 1)
    a, b = (Cluster(os.path.join(shared.dir, f"plain{i}"), 1, LONG_REQUEST_TIMEOUT, offset + i)
            for i in range(2))
    relay = Proxy(EXTRA_PORT + offset, ("127.0.0.1", a.node(1).redis_port), acknowledge_a_write)
    forth, back = f"127.0.0.1:{EXTRA_PORT + offset}", f"127.0.0.1:{b.node(1).redis_port}"
    with a, b, contextlib.closing(relay):
        for side in a, b:
            side.flags += ["--link-to", f"{forth},{back}"]
            side.start()
        b.quorate("link", "create", "default", "mode=mirror", f"from=redis://{forth}/default")
        with b.node(1).client() as mirror:
            eventually(mirror, "OK", "Q.LINK", "SWITCH", "default", f"back=redis://{back}/default")
            eventually(mirror, "OK", "SET", "first", 1)
            equal(mirror.must("GET", "last"), b"1", "the last write of the former source")


def refused_promotions(a, b):
    make_keyspaces(a, b, "alive")
    make_link(a, b, "alive", "mirror")
    path = os.path.join(b.credentials, "mirror")

    def set_password(password):
        with open(path, "w", encoding="ascii") as file:
            file.write(f"mirror\n{password}\n")

    try:
        set_password("outdated")
        b.refuses("WRONGPASS", "link", "promote", "alive")
        os.remove(path)
        b.refuses("cannot read the credentials", "link", "promote", "alive")
    finally:
        set_password(PASSWORD)
    with b.restarted_with("--link-ca", b.authority.ca):
        b.refuses("TLS handshake fails", "link", "promote", "alive")
    with b.connect("alive") as mirror:
        refused(mirror.call("SET", "k", "v"), "READONLY")
    administer(a, "ks", "drop", "alive", "--yes")
    a.make_keyspace("alive")
    expect("is promoted" in b.quorate("link", "promote", "alive"), "the source was not lost")


CASES = [
    ("a switch is refused with foreign credentials, readers or writers", refused_switches),
    ("a switch is refused while the source has the smaller --value-max", smaller_source),
    ("a pending switch is cancelled, and the next one moves blocked workers", cancelled_switch),
    ("a switch begins although every fetch is large", large_fetches),
    ("a switch keeps a write that another client has acknowledged",
     acknowledgement_before_the_freeze),
    ("a source that refuses the link does not count as lost", refused_promotions),
]
