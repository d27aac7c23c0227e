"""The bound on the age of a hit, through races, kills and outages."""
import bisect
import contextlib
import os
import shutil
import threading
import time
from pathlib import Path

from common import await_hit, client_errors, get, stalled_get
from operations import post_form

from lib.interceptor import Interceptor
from lib.patience import administer
from lib.report import expect, wait_until
from lib.s3 import MIB, S3Cluster, data, read, same

STALE = 1.0
OPTION = f"stale={int(STALE * 1000)}ms"
READ_PAUSE = 0.02  # sets the rate of reads


def cancelled_fill(pair):
    """The client reads nothing, so the fill cannot end before the invalidation."""
    edge, origin = pair.edge, pair.source.s3()
    bucket, old = pair.source.bucket("race"), data(48 * MIB)
    origin.put_object(Bucket=bucket, Key="k", Body=old)
    cache = pair.link(bucket, "stale=1h")
    before = edge.total("link_object_cancelled_fills_total")
    with stalled_get(edge, f"/{cache}/k") as reply:
        same(reply.headers["x-quorate-cache"], "miss")
        origin.put_object(Bucket=bucket, Key="k", Body=b"new")
        wait_until(lambda: pair.status(cache)["changes"], "the invalidation", every=0.1)
        expect(reply.read() == old, "the download has lost its version")
    wait_until(lambda: edge.total("link_object_cancelled_fills_total") > before, "the fill ends")
    same(read(edge.s3(), cache, "k"), b"new")


class Counting:
    """One writer counts at the source. Readers at each node of the edge check what they get."""

    def __init__(self, pair, bucket, cache):
        self.pair, self.bucket, self.cache = pair, bucket, cache
        self.times, self.numbers = [], []  # of acknowledged writes
        self.hits, self.faults, self.is_over = 0, [], False
        self.hit, self.latest_hit = threading.Condition(), 0
        writers = [pair.source.s3(node, attempts=1) for node in pair.source.nodes]
        readers = [pair.edge.s3(node, attempts=1) for node in pair.edge.nodes]
        self.threads = [threading.Thread(target=self.write, args=(writers,))]
        self.threads += [threading.Thread(target=self.read, args=(s3,)) for s3 in readers]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        for thread in self.threads:
            thread.join()

    def write(self, clients):
        """Each write appends a byte at its own offset, so a late one cannot set the count back."""
        turn = 0
        while not self.is_over:
            s3, turn = clients[turn % len(clients)], turn + 1
            with contextlib.suppress(*client_errors()):
                size = s3.head_object(Bucket=self.bucket, Key="k")["ContentLength"]
                s3.put_object(Bucket=self.bucket, Key="k", Body=b".", WriteOffsetBytes=size)
                self.numbers.append(size + 1)
                self.times.append(time.monotonic())
            with self.hit:  # a version can only be cached while it is the source's latest
                self.hit.wait_for(lambda: self.numbers[-1:] == [self.latest_hit], 2 * STALE)

    def read(self, s3):
        while not self.is_over:
            due = bisect.bisect(self.times, time.monotonic() - STALE)
            with contextlib.suppress(*client_errors()):
                body, result = get(s3, self.cache, "k")
                if result == "hit":
                    with self.hit:
                        self.hits, self.latest_hit = self.hits + 1, max(self.latest_hit, len(body))
                        self.hit.notify()
                if due and len(body) < self.numbers[due - 1]:
                    self.faults.append(f"a {result} has {len(body)}, not {self.numbers[due - 1]}")
            time.sleep(READ_PAUSE)

    def advance(self, writes=8):
        hits, count = self.hits + 20, len(self.times) + writes
        wait_until(lambda: self.hits >= hits and len(self.times) >= count, "hits and writes go on")


def bounded_age(pair):
    bucket = pair.source.bucket("bounded")
    pair.source.s3().put_object(Bucket=bucket, Key="k", Body=b".")
    with Counting(pair, bucket, pair.link(bucket, OPTION)) as counting:
        counting.advance()
        for side in (pair.source, pair.edge):
            for node in side.nodes:
                node.kill9()
                counting.advance()
                side.make_whole()
        for node in pair.edge.nodes:
            node.pause()
        count = len(counting.times) + 3
        wait_until(lambda: len(counting.times) >= count, "writes go on while the edge is paused")
        pair.edge.make_whole()
        counting.advance()
    same(counting.faults, [], "the list of stale reads")


def kept_writes(pair):
    bucket = pair.source.bucket("kept")
    cache = pair.link(bucket)
    s3, acknowledged = pair.edge.s3(pair.edge.node(1), attempts=1), {}

    def write_some():
        key = f"k{time.monotonic_ns()}"
        with contextlib.suppress(*client_errors()):
            s3.put_object(Bucket=cache, Key=key, Body=data(200000, key))
            acknowledged[key] = data(200000, key)
        return len(acknowledged)

    for node in (*pair.source.nodes, pair.edge.node(2)):
        killer, count = threading.Timer(0.05, node.kill9), len(acknowledged) + 10
        killer.start()
        wait_until(lambda n=count, k=killer: write_some() >= n and not k.is_alive(), "writes go on")
        node.cluster.make_whole()
    origin = pair.source.s3()
    for key, body in acknowledged.items():
        expect(read(origin, bucket, key) == body, f"{key} has other bytes")


def offline(pair):
    edge, s3 = pair.edge, pair.edge.s3()
    bucket = pair.source.bucket("offline")
    pair.source.s3().put_object(Bucket=bucket, Key="k", Body=b"old")
    refusing = pair.link(bucket, OPTION)
    serving = pair.link(bucket, OPTION, "offline=serve", cache="serving")
    for cache in (refusing, serving):
        await_hit(s3, cache, "k", b"old")
    for node in pair.source.nodes:
        node.kill9()
    time.sleep(STALE)  # the outage lasts as long as the bound
    same(edge.raw("GET", f"/{refusing}/k").status, 503)
    for node in edge.nodes:
        node.kill9()
    edge.make_whole()
    await_hit(s3, serving, "k", b"old")
    for method, target in (("GET", f"/{refusing}/k"), ("GET", f"/{serving}/other"),
                           ("GET", f"/{serving}"), ("PUT", f"/{serving}/k")):
        same(edge.raw(method, target).status, 503, f"the status of {method} {target}")
    pair.await_state(serving, "retrying")
    pair.source.make_whole()
    same(pair.await_state(serving, "following")["scans"], 1, "the resets, after restarts")
    pair.source.s3().put_object(Bucket=bucket, Key="k", Body=b"new")
    for cache in (refusing, serving):
        await_hit(s3, cache, "k", b"new")


def undelivered_change(pair):
    """If the source lost such a change, no invalidation would ever remove the entry."""
    origin, bucket = pair.source.s3(), pair.source.bucket("undelivered")
    origin.put_object(Bucket=bucket, Key="deleted")
    cache = pair.link(bucket, "stale=1m")

    def invalidations():
        return sum(node.metric("link_object_invalidations_total") for node in pair.edge.nodes)

    for key, change in ("created", origin.put_object), ("deleted", origin.delete_object):
        before = invalidations()
        change(Bucket=bucket, Key=key)
        wait_until(lambda k=key: pair.result(cache, k) == "hit", f"{key} is a hit")
        expect(invalidations() > before, f"{key} was stored before its change was delivered")


def lost_changes(pair):
    edge, origin, s3 = pair.edge, pair.source.s3(), pair.edge.s3()
    bucket = pair.source.bucket("lost")
    for key in ("a", "b", "y"):
        origin.put_object(Bucket=bucket, Key=key, Body=b"old")
    cache = pair.link(bucket, OPTION)
    for key in ("a", "b", "y"):
        await_hit(s3, cache, key, b"old")
    pair.source.split(bucket, "m")
    origin.put_object(Bucket=bucket, Key="y", Body=b"new")
    await_hit(s3, cache, "y", b"new")
    same(pair.status(cache)["scans"], 1, "the resets, after a split")

    for node in edge.nodes:
        node.kill9()
    origin.put_object(Bucket=bucket, Key="a", Body=b"new")
    for _ in range(140):
        origin.put_object(Bucket=bucket, Key="c" * 1000)
    edge.make_whole()
    same(read(s3, cache, "a"), b"new")
    wait_until(lambda: pair.status(cache)["scans"] > 1, "the link counts a reset", every=0.1)
    before = pair.fetches()
    await_hit(s3, cache, "b", b"old")
    expect(pair.fetches() > before, "an entry has outlived the reset")


def lost_log(shared):
    """The edge returns to its checkpoint, which has the old copies. A bucket has no other kind of
    loss, because it cannot have durability=memory."""
    origin, bucket = shared.source.s3(), shared.source.bucket("unlogged")
    with shared.with_one_node("unlogged") as pair:
        edge, node, s3 = pair.edge, pair.edge.node(1), pair.edge.s3()
        for key in ("a", "unchanged", "y"):
            origin.put_object(Bucket=bucket, Key=key, Body=b"old")
        cache = pair.link(bucket, "stale=1h")
        pair.refuses("durability", "ks", "set", cache, "durability=memory")
        edge.split(cache, "m")
        for key in ("a", "unchanged", "y"):
            await_hit(s3, cache, key, b"old")
        node.terminate()
        edge.start()
        for key in ("a", "y"):
            s3.put_object(Bucket=cache, Key=key, Body=b"new")
        node.kill9()
        shutil.rmtree(Path(node.dir, "wal"))
        Path(node.dir, "accept-loss").touch()
        edge.start()
        wait_until(lambda: pair.result(cache, "follows") == "hit", "the edge follows the source")
        same(get(s3, cache, "unchanged"), (b"old", "miss"))
        for key in ("a", "y"):
            same(read(s3, cache, key), b"new")
            await_hit(s3, cache, key, b"new")
        edge.quorate("link", "drop", cache)


@contextlib.contextmanager
def intercepted(pair, name, intercept, *options):
    """Two new clusters, with a proxy in front of the source. Its bucket `box` has the key k."""
    directory = os.path.join(pair.edge.dir, "..", name)
    with S3Cluster(f"{directory}/source", 1) as source, \
            Interceptor(source.s3_port(source.node(1)), intercept) as proxy, \
            S3Cluster(f"{directory}/edge", 1, ["--link-to", proxy.address]) as edge:
        source.start()
        edge.start()
        source.s3().put_object(Bucket=source.bucket("box", "replicas=1"), Key="k", Body=b"old")
        cache = edge.bucket("cache", "replicas=1")
        edge.quorate("link", "create", cache, f"from=http://{proxy.address}/box", "mode=cache",
                     *options)
        wait_until(lambda: edge.raw("GET", f"/{cache}/k").body == b"old", "the cache reads")
        yield source, edge, cache


def delayed_response(pair):
    """The source's last list of changes is delayed for as long as the bound."""
    stale, step = 3, "pass"

    def intercept(request):
        nonlocal step
        if step == "pass" or "quorate-link=changes" not in request.path:
            return None
        if step != "delay":
            step = "over"
            return 503, b""
        response = request.forward(request.body)
        source.s3().put_object(Bucket="box", Key="k", Body=b"new")
        time.sleep(stale)
        step = "refuse"
        return response

    with intercepted(pair, "delayed", intercept, f"stale={stale}s", "timeout=1m") as (
            source, edge, cache):
        await_hit(edge.s3(), cache, "k", b"old")
        step = "delay"
        wait_until(lambda: edge.raw("GET", f"/{cache}/other") and step == "over", "the next round")
        expect(edge.raw("GET", f"/{cache}/k").body != b"old", "a hit is older than its bound")


def interrupted_invalidation(pair):
    """The partition with the entry is down, while that with the link's cursor works."""
    edge, origin, bucket = pair.edge, pair.source.s3(), pair.source.bucket("halved")
    origin.put_object(Bucket=bucket, Key="y", Body=b"old")
    cache = pair.link(bucket, OPTION, replicas=1)
    edge.split(cache, "m")

    def halves():
        groups = edge.ask(f"/v1/groups?keyspace={cache}")["groups"]
        return sorted(groups, key=lambda group: group.get("from") or "")

    def are_apart():
        lower, upper = halves()
        if any(not half["leader-node"] or half.get("operation") for half in (lower, upper)):
            return None
        if (holder := upper["leader-node"]) != lower["leader-node"]:
            return edge.node(lower["leader-node"]), edge.node(holder)
        administer(edge, "group", "move", str(upper["id"]), f"from={holder}",
                   f"to={holder % 3 + 1}")
        return None

    administer(edge, "rebalance", "pause")
    survivor, victim = wait_until(are_apart, "the halves are on two nodes", 0.5)
    await_hit(edge.s3(survivor), cache, "y", b"old")
    victim.kill9()
    origin.put_object(Bucket=bucket, Key="y", Body=b"new")
    wait_until(lambda: pair.result(cache, "follows", survivor) != "hit", "the round is stuck")
    for node in edge.nodes:
        node.kill9()
    edge.make_whole()
    administer(edge, "rebalance", "resume")
    wait_until(lambda: pair.result(cache, "follows", survivor) == "hit", "a round has ended")
    same(read(edge.s3(survivor), cache, "y"), b"new")


def unconfirmed_writes(pair):
    """The proxy answers writes itself."""
    answer = None

    def intercept(request):
        return answer if request.command in ("PUT", "DELETE") else None

    with intercepted(pair, "unconfirmed", intercept) as (_, edge, cache):
        s3 = edge.s3(attempts=1)
        fields = s3.generate_presigned_post(cache, "k")["fields"]
        answer = 307, b""
        deleted = s3.delete_objects(Bucket=cache, Delete={"Objects": [{"Key": "k"}]})
        same(deleted.get("Deleted"), None, "what a redirected delete reports")
        for answer in (307, b""), (200, b""):
            same(post_form(edge, fields, cache, b"new").status, 500, f"the reply after {answer}")


CASES = [
    ("a change that the cursor lacks is not stored", undelivered_change),
    ("a write that the source has not confirmed is no success", unconfirmed_writes),
    ("an invalidation cancels a fill under way", cancelled_fill),
    ("no hit is older than its bound, through kill -9 on both sides", bounded_age),
    ("a delayed list of changes does not extend the bound", delayed_response),
    ("an interrupted invalidation is repeated", interrupted_invalidation),
    ("acknowledged writes are at the source, through kill -9", kept_writes),
    ("offline= decides when the source is down", offline),
    ("a split keeps the cache, and lost changes empty it", lost_changes),
    ("no copy outlives a start with accept-loss", lost_log),
]
