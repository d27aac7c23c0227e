"""Requests of the etcd API take as many steps with many keys, or a long history, as with few.

The first page of a list counts its whole span, and a scan of the history passes every change. So
a whole list is measured for each key, and many resumed watchers against one."""
import contextlib
import json
from collections.abc import Callable

from lib.etcd import EtcdApiCluster, b64
from lib.report import expect, wait_until

HISTORY_PER_KEY = 10  # the history of one key grows by one change for so many keys
PAGE = 500
LIST_STEPS_PER_KEY = 5
WATCHERS = 200


def call(cluster: EtcdApiCluster, path: str, **body) -> dict:
    status, reply = cluster.post(f"/v3/{path}", body)
    expect(status == 200, f"{path}: {reply}")
    return reply


def put_of(key: str) -> dict:
    return {"request_put": {"key": b64(key), "value": b64("v")}}


def grow(cluster: EtcdApiCluster, first: int, end: int) -> None:
    """Writes the keys key/FIRST to before key/END, and lengthens the history of `hot`."""
    with contextlib.closing(cluster.http()) as connection:
        for at in range(first, end, HISTORY_PER_KEY):
            keys = ["hot", *(f"key/{i:06}" for i in range(at, at + HISTORY_PER_KEY))]
            connection.request("POST", "/v3/kv/txn", json.dumps({"success": [*map(put_of, keys)]}))
            reply = connection.getresponse()
            expect(reply.status == 200, reply.read())


def watch(cluster: EtcdApiCluster, **create) -> None:
    with contextlib.closing(cluster.http()) as connection:
        connection.request("POST", "/v3/watch", json.dumps({"create_request": create}))
        stream = connection.getresponse()
        responses = [json.loads(stream.readline())["result"] for _ in range(2)]
        expect("events" in responses[1], f"no events: {responses}")


def paged_list(cluster: EtcdApiCluster, keys: int) -> None:
    """At a new revision, of which the node has counted nothing."""
    revision = call(cluster, "kv/put", key=b64("listed"))["header"]["revision"]
    for first in range(0, keys, PAGE):
        page = call(cluster, "kv/range", key=b64(f"key/{first:06}"), range_end=b64("key0"),
                    limit=PAGE, revision=revision, keys_only=True)
        got = int(page["count"]), len(page["kvs"]), page.get("more", False)
        expect(got == (keys - first, PAGE, first + PAGE < keys), f"the page at {first}: {got}")


def await_revision(cluster: EtcdApiCluster, creates: list[dict], revision: str) -> None:
    with contextlib.closing(cluster.http()) as connection:
        connection.request("POST", "/v3/watch",
                           "\n".join(json.dumps({"create_request": each}) for each in creates))
        stream, served = connection.getresponse(), set()
        while len(served) < len(creates):
            result = json.loads(stream.readline())["result"]
            if any(event["kv"]["mod_revision"] == revision for event in result.get("events", [])):
                served.add(result.get("watch_id"))


def resume(cluster: EtcdApiCluster, spans: int, watchers: int) -> None:
    """The watchers pass the whole history of `hot`, and wait for its deletion."""
    call(cluster, "kv/put", key=b64("hot"))
    last = call(cluster, "kv/deleterange", key=b64("hot"))["header"]["revision"]
    creates = [{"key": b64("hot"), "range_end": b64(f"hot{i % spans}"), "filters": ["NOPUT"],
                "start_revision": 2 + i % 7} for i in range(watchers)]
    await_revision(cluster, creates, last)


def resume_at_long_revision(cluster: EtcdApiCluster, revision: str, watchers: int) -> None:
    """The revision has deleted all keys, and each watcher waits for one of them."""
    await_revision(cluster, [{"key": b64(f"key/{i * 37:06}"), "start_revision": revision}
                             for i in range(watchers)], revision)


def requests(cluster: EtcdApiCluster) -> dict[str, Callable[[], object]]:
    hot, one = {"key": b64("hot")}, {"key": b64("key/000500")}
    page = {"key": b64("key/000500"), "range_end": b64("key/000550"), "limit": 5}
    everything = {"key": b64("\0"), "range_end": b64("\0")}
    recent = int(call(cluster, "kv/range", **hot)["header"]["revision"]) - 3
    quiet = f"quiet{recent}"
    call(cluster, "kv/put", key=b64(f"{quiet}/a"))

    def lease() -> None:
        granted = call(cluster, "lease/grant", TTL=600)["ID"]
        call(cluster, "kv/put", key=b64("leased"), lease=granted)
        call(cluster, "lease/revoke", ID=granted)

    return {
        "a watch of one key": lambda: watch(cluster, **hot, start_revision=recent, prev_kv=True),
        "a watch of all keys": lambda: watch(cluster, **everything, start_revision=recent),
        "a watch of a quiet key, from the first revision":
            lambda: watch(cluster, key=b64(f"{quiet}/a"), start_revision=1),
        "a watch of a quiet range, from the first revision":
            lambda: watch(cluster, key=b64(f"{quiet}/"), range_end=b64(f"{quiet}0"),
                          start_revision=1),
        "a Range of one key": lambda: call(cluster, "kv/range", **hot),
        "a Range at a recent revision": lambda: call(cluster, "kv/range", **hot, revision=recent),
        "a Range at an early revision": lambda: call(cluster, "kv/range", **hot, revision=2),
        "a Range with a limit": lambda: call(cluster, "kv/range", **page),
        "a Put": lambda: call(cluster, "kv/put", **hot, prev_kv=True),
        "a Txn": lambda: call(cluster, "kv/txn", compare=[one], failure=[put_of("hot")]),
        "a DeleteRange": lambda: [call(cluster, f"kv/{verb}", **one)
                                  for verb in ("deleterange", "put")],
        "a lease with a key": lease,
    }


def check(cluster: EtcdApiCluster, steps: Callable[[], float], sizes: tuple[int, int],
          ratio: int) -> list[str]:
    """A line for each request. Background work only adds steps, so the least count is taken."""
    def measure(request: Callable[[], object]) -> float:
        before = steps()
        request()
        return steps() - before

    grow(cluster, 0, sizes[0])
    small = {name: min(measure(each) for _ in range(2)) for name, each in requests(cluster).items()}
    grow(cluster, *sizes)
    lines = []
    for name, request in requests(cluster).items():
        found: list[float] = []

        def is_decided(name=name, request=request, found=found) -> bool:
            found.append(measure(request))
            return found[-1] <= ratio * small[name] or (len(found) > 5 and steps() == steps())
        wait_until(is_decided, f"{name} is measured on an idle node")
        lines.append(f"{name}: {small[name]:.0f} steps at {sizes[0]}, "
                     f"{min(found):.0f} at {sizes[1]}")
        expect(0 < min(found) <= ratio * small[name], lines[-1])
    per_key = measure(lambda: paged_list(cluster, sizes[1])) / sizes[1]
    lines.append(f"a paged list: {per_key:.1f} steps for each of {sizes[1]} keys")
    expect(per_key <= LIST_STEPS_PER_KEY, lines[-1])
    alone = measure(lambda: resume(cluster, 1, 1))
    for spans in 1, WATCHERS:
        scans = measure(lambda spans=spans: resume(cluster, spans, WATCHERS)) / alone
        lines.append(f"{WATCHERS} resumed watchers of {spans} spans: the steps of {scans:.1f}")
        expect(scans <= WATCHERS / 5, lines[-1])
    deleted = call(cluster, "kv/deleterange", key=b64("key/"), range_end=b64("key0"))
    alone, together = (
        measure(lambda n=n: resume_at_long_revision(cluster, deleted["header"]["revision"], n))
        for n in (1, WATCHERS))
    lines.append(f"{WATCHERS} watchers of one long revision: the steps of {together / alone:.1f}")
    expect(together / alone <= WATCHERS / 2, lines[-1])
    return lines
