"""The metric history and its file."""
import os
import shutil
import struct
import time

from fixture import FAST, attempt, connect, quorate, restart, samples, secured, started
from lib.cluster import Cluster
from lib.released import released_binary
from lib.report import expect, wait_until

RECORD_BYTES, RING, FINE, COARSE = 192, 8640, 0, 1


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def write_samples(node, ring, every, count, values_at):
    """Replaces the files that docs/formats/metrics.md describes. values_at maps the seconds before
    now to values by index."""
    now = time.time()
    for name, first in (("metrics", 0), ("metrics.2", 42)):
        with open(os.path.join(node.dir, name), "wb") as file:
            for number in range(1, count + 1):
                ago = (count - number + 0.5) * every
                known = values_at(ago)
                values = [known.get(first + index, float("nan")) for index in range(42)]
                body = struct.pack("<IQQ42f", 1, number, int((now - ago) * 1000), *values)
                file.seek((2 * ((number - 1) % RING) + ring) * RECORD_BYTES)
                file.write(struct.pack("<I", crc32c(body)) + body)


def write_history(node, hours, values_at):
    """values_at takes hours."""
    write_samples(node, COARSE, 600, hours * 6, lambda ago: values_at(ago / 3600))


def write_until_sampled(node):
    with connect(node) as client:
        def is_sampled():
            client.pipeline([("INCR", "n")] * 20)
            return [s for s in samples(node) if s["writes"] and s["write-latency"]]
        return wait_until(is_sampled, "a sample has writes")[0]


def saved_samples(node):
    return (os.path.getsize(os.path.join(node.dir, "metrics")) // RECORD_BYTES + 1) // 2


def survives_kill_and_damage(directory):
    with started(secured(directory, "history", FAST)) as cluster:
        node, path = cluster.node(2), os.path.join(cluster.node(2).dir, "metrics")
        busy = write_until_sampled(node)
        expect(busy["disk"] < busy["disk-limit"] and busy["resident-memory"], f"{busy}")
        space = shutil.disk_usage(node.dir)  # the reserved blocks are in neither figure
        expect(abs(busy["disk-limit"] / (space.used + space.free) - 1) < 0.01, f"{busy}, {space}")
        expect("write-latency" in quorate(node, "metrics"), "the summary has every series")
        expect(" ms" in quorate(node, "metrics", "write-latency"), "samples have units")
        before = samples(node)
        wait_until(lambda: saved_samples(node) >= len(before) + 3, "the samples are in the file")
        node.kill9()
        restart(node)
        expect(samples(node)[:len(before)] == before, "kill -9 changed the history")

        node.kill9()
        with open(path, "r+b") as file:
            file.seek(2 * RECORD_BYTES + 40)
            file.write(b"damage")
        restart(node)
        expect(samples(node)[:len(before) - 1] == before[:1] + before[2:], "one sample is lost")

        for ruin in (lambda: os.truncate(path, 100), lambda: os.truncate(path, 1 << 36),
                     lambda: os.remove(path), lambda: os.remove(path) or os.mkdir(path)):
            node.kill9()
            ruin()
            restart(node)
            write_until_sampled(node)
            wait_until(lambda: os.path.exists(path), "the file exists")
        wait_until(lambda: node.metric("history_write_failures_total"), "the failure is counted")
        unsaved = len(samples(node))
        shutil.rmtree(path)
        wait_until(lambda: os.path.exists(path) and saved_samples(node) >= unsaved,
                   "the samples in memory are written later")


def long_history_and_bad_requests(directory):
    with started(secured(directory, "pages", nodes=1)) as cluster:
        node = cluster.node(1)
        node.kill9()
        write_history(node, 100, lambda ago: {0: round(ago * 12)})
        restart(node)
        expect("next" in node.ask("/v1/history?resolution=coarse"), "the answer has pages")
        expect([s["requests"] for s in samples(node, "--since", "60d")] == [*range(1199, 0, -2)],
               "every sample comes once")
        expect(len(samples(node, "--since", "2d")) == 2 * 24 * 6, "--since selects samples")
        for words, named in ((["nonsense"], "no series nonsense"), (["--since", "5"], "--since 5")):
            done = attempt(node, "metrics", *words)
            expect(done.returncode == 2 and named in done.stderr, f"{words}: {done}")
        for query in ("series=disk,x", "resolution=x", "after=-1", "seconds=1e3"):
            expect(node.ask(f"/v1/history?{query}") is None, f"{query} is accepted")


def releases_tolerate_the_file(directory):
    for name in ("QUORATE_USER", "QUORATE_PASSWORD"):
        os.environ.pop(name, None)
    for release in ("899dde3", "8a6c1c4"):
        with Cluster(os.path.join(directory, release), 1, ["--memory", "128MB"]) as cluster:
            node, new, old = cluster.node(1), cluster.binary, released_binary(release)
            for turn, cluster.binary in enumerate((old, new, old, new), 1):
                cluster.start()
                with node.client() as client:
                    expect(client.call("INCR", "n") == turn, f"{cluster.binary} has the data")
                if cluster.binary == new:
                    wait_until(lambda n=node, t=turn: os.path.exists(f"{n.dir}/metrics")
                               and saved_samples(n) >= t // 2, "each start adds a sample")
                else:
                    expect("too old" in attempt(node, "metrics").stderr, "the cause is named")
                node.terminate()


CASES = [
    ("history: samples survive kill -9, and no damage stops a node", survives_kill_and_damage),
    ("history: a long one is read in pages, and bad requests are refused",
     long_history_and_bad_requests),
    ("history: earlier releases run on a directory that has the file", releases_tolerate_the_file),
]
