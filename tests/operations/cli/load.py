"""`quorate bench load` as people meet it: what it counts, and what it says of a server that refuses, stops or is none."""
import json
import os
import subprocess

from lib.cluster import LONG_REQUEST_TIMEOUT, ROOT, Cluster, binary
from lib.report import WATCHDOG, expect, wait_until


def load(*words):
    done = subprocess.run([binary(), "bench", "load", *words], capture_output=True, text=True, timeout=WATCHDOG,
                          stdin=subprocess.DEVNULL, check=False)
    return done.returncode, done.stdout, done.stderr


def measured(*words):
    code, out, said = load(*words, "--warmup", "0s", "--json")
    expect(out, f"nothing was measured: {code} {said}")
    return code, json.loads(out)


def every_request_is_counted(directory):
    with Cluster(os.path.join(directory, "load"), nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        at = f"127.0.0.1:{node.redis_port}"

        code, got = measured(at, "--rate", "500", "--duration", "1s", "--reads", "100", "--keys", "300")
        expect(code == 0 and got["get_us"]["count"] == got["misses"] + got["unsent"] == 500, f"reads of nothing: {got}")
        expect(any("--fill" in w for w in got["warnings"]), f"the remedy is missing: {got['warnings']}")

        code, got = measured(at, "--rate", "500", "--duration", "1s", "--pipeline", "5", "--keys", "300", "--fill",
                             "--distribution", "zipfian")
        expect(code == 0 and got["get_us"]["count"] + got["set_us"]["count"] == 500, f"not all that were due: {got}")
        expect(got["misses"] == 0 and got["errors"] == {}, f"after --fill: {got}")
        with node.client() as c:
            expect(c.call("DBSIZE") == 300, "--fill does not write every key")

        code, got = measured(at, "--rate", "max", "--duration", "1s", "--reads", "0", "--wait", "1", "--connections", "2")
        expect(code == 1 and got["answered"] == 0 and list(got["errors"]) == ["too few replicas"],
               f"a write on one node is not on a replica: {code} {got}")

        node.pause()  # its kernel still takes connections
        code, got = measured(at, "--rate", "100", "--duration", "1s", "--connections", "2")
        sent = 100 - got["unsent"]  # one on each connection, if the generator ran when they were due
        expect(code == 1 and sent in (1, 2) and got["errors"] == {"no answer": sent}, f"a stopped server: {code} {got}")
        node.resume()


def refusals_have_names(directory):
    """A node whose peers never came: it takes connections and cannot serve."""
    with Cluster(os.path.join(directory, "alone"), flags=["--request-timeout", "100ms"]) as cluster:
        node = cluster.nodes[0]
        node.start()
        wait_until(lambda: node.ask("/cluster"), "the node listens")
        code, got = measured(f"127.0.0.1:{node.redis_port}", "--rate", "100", "--duration", "1s")
        expect(code == 1 and sum(got["errors"].values()) + got["unsent"] == 100, f"{code} {got}")
        expect(all(name.isupper() for name in got["errors"]), f"names of errors: {got['errors']}")

        code, out, said = load(f"127.0.0.1:{node.admin_port}", "--duration", "1s")
        expect(code == 1 and not out and "does not speak the Redis protocol" in said, f"a port of HTTP: {code} {out} {said}")
        node.kill9()
        code, out, said = load(f"127.0.0.1:{node.redis_port}", "--duration", "1s")
        expect(code == 1 and not out and "cannot connect to" in said, f"a port of nobody: {code} {out} {said}")


def wrong_flags_have_remedies(_):
    for words, what in ((["127.0.0.1"], "HOST:PORT"), ([], "HOST:PORT"), (["a:1", "--rate", "0"], "requests per second"),
                        (["a:1", "--distribution", "zipfian:0"], "zipfian:SKEW"), (["a:1", "--speed", "1"], "--speed"),
                        (["a:1", "--user", "me"], "--pass"), (["a:1", "--rate"], "--rate"),
                        (["a:1", "--size", "8MB", "--connections", "1000"], "1 GB")):
        code, _, said = load(*words)
        expect(code == 2 and what in said, f"{words}: {code} {said}")


def measuring_scripts_start(_):
    """They run for minutes and by hand: what they import may have gone unseen."""
    folder = os.path.join(ROOT, "bench")
    for name in sorted(os.listdir(folder)):
        path = os.path.join(folder, name)
        if os.access(path, os.X_OK) and name.endswith(".py"):
            done = subprocess.run([path, "--help"], capture_output=True, text=True, timeout=WATCHDOG, check=False)
            expect(done.returncode == 0 and done.stdout, f"{name}: {done.stderr[-300:]}")


CASES = [
    ("the load counts every request that was due", every_request_is_counted),
    ("the load names what servers refuse", refusals_have_names),
    ("the load refuses wrong flags with the remedy", wrong_flags_have_remedies),
    ("scripts that measure start", measuring_scripts_start),
]
