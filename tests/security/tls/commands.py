"""The commands that speak to nodes and other servers, over TLS."""
import os
import re
import signal
import subprocess

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary, free_offset, run_limited
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed
from lib.tls import Authority


def done(*words):
    """`quorate` with these words; what it printed."""
    ended = run_limited([binary(), *map(str, words)])
    expect(ended.returncode == 0, f"quorate {' '.join(map(str, words))}: {ended.stdout[-600:]}{ended.stderr[-600:]}")
    return ended.stdout


def redis_with_tls(directory, authority, port):
    chain, key = authority.node()
    place = os.path.join(directory, "redis")
    os.makedirs(place, exist_ok=True)
    return subprocess.Popen(DIE_WITH_PARENT + ["redis-server", "--port", "0", "--tls-port", str(port), "--tls-cert-file", chain, "--tls-key-file", key,
                                               "--tls-ca-cert-file", authority.ca, "--tls-auth-clients", "no", "--bind", "127.0.0.1", "--dir", place],
                            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)


def answers(port, tls):
    try:
        with Client("127.0.0.1", port, tls=tls) as c:
            return c.call("PING") == "PONG"
    except (Closed, TimeoutError):
        return False


def moves_data(directory):
    """import from a Redis with TLS, backup, restore, and load; every connection encrypted, as the nodes take no other."""
    authority = Authority(os.path.join(directory, "moves", "certs"))
    trust = ["--tls-ca", authority.ca]
    with Cluster(os.path.join(directory, "moves"), nodes=1, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT, *authority.node_flags()],
                 extra_ports=1) as cluster:
        cluster.tls = authority.context()
        node, source = cluster.nodes[0], 9379 + cluster.offset
        server = redis_with_tls(cluster.dir, authority, source)
        cluster.start()
        wait_until(lambda: answers(source, cluster.tls), "redis-server answers")
        with Client("127.0.0.1", source, tls=cluster.tls) as c:
            for i in range(300):
                c.must("SET", f"k{i}", "v" * (i * 50))
        admin, redis = ["--node", f"127.0.0.1:{node.admin_port}"], f"127.0.0.1:{node.redis_port}"
        done("import", f"rediss://localhost:{source}", "--to", redis, "--switch", *trust)
        server.kill()
        server.wait()
        with node.client() as c:
            expect(c.must("STRLEN", "k299") == 299 * 50 and c.must("DBSIZE") == 300, "keys are missing after the import")
            backup = os.path.join(cluster.dir, "backup")
            done("backup", backup, *admin, *trust)
            c.must("FLUSHALL")
        done("restore", backup, "--accept-risk", *admin, *trust)
        with node.client() as c:
            expect(c.must("DBSIZE") == 300, "keys are missing after the restore")
        told = done("bench", "load", redis, "--warmup", "0s", "--duration", "500ms", "--rate", "max", "--pipeline", 16, "--json", *trust)
        expect(re.search(r'"rate": ?[1-9]', told), f"the load says {told}")
        done("status", *admin, *trust)
        strange = run_limited([binary(), "status", *admin])
        expect(strange.returncode == 1, "status works without TLS")


def shows_a_demo(directory):
    """`quorate demo --tls on` makes its own certificates."""
    offset, place = free_offset(), os.path.join(directory, "demo")
    demo = subprocess.Popen(DIE_WITH_PARENT + [binary(), "demo", "--dir", place, "--port-offset", str(offset), "--tls", "on", "--memory", "128MB",
                                               *LONG_REQUEST_TIMEOUT],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    said = ""
    for line in demo.stdout:
        said += line
        if line.startswith("Try:"):
            break
    words = re.search(r"Try: (redis-cli .*?) SET k v;", said)
    expect(words, f"the demo says {said[-800:]}")
    got = subprocess.run([*words[1].split(), "SET", "k", "v"], capture_output=True, text=True, timeout=WATCHDOG, check=False)
    expect(got.stdout == "OK\n", f"{words[1]}: {got}")
    demo.send_signal(signal.SIGTERM)
    demo.stdout.read()
    demo.wait(WATCHDOG)


COMMANDS = [("import, backup, restore and load speak TLS", moves_data), ("the demo speaks TLS with certificates of its own", shows_a_demo)]
