"""HTTP and TCP routes."""

import collections
import contextlib
import json
import random
import re
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from backends import Backend, balanced, connect, exchange, fetch, register, same
from lib.balancer import Proxy, fast_backends, free_port, is_listening
from lib.cluster import DIE_WITH_PARENT, run_limited
from lib.report import WATCHDOG, expect, wait_until


def owners(port, count):
    """The backend that answers each of `count` different paths."""
    requests = b"".join(b"GET /key%d HTTP/1.1\r\nHost: a\r\n\r\n" % i for i in range(count))
    found = [int(n) for n in re.findall(rb"\r\n\r\n(\d+)", exchange(port, requests))]
    same(len(found), count)
    return found


def shares(cluster):
    """round robin is even, weights 3:1 give 75%, an 11th backend moves at most 10% of the keys"""
    ports = [free_port(cluster) for _ in range(11)]
    even, weighted, hashed = (free_port(cluster) for _ in range(3))
    for port in ports[:10]:
        register(cluster, "ten", port)
    register(cluster, "two", ports[0], "weight=3")
    register(cluster, "two", ports[1])
    with (
        fast_backends(cluster, ports),
        Proxy(
            cluster,
            "--http",
            f"127.0.0.1:{even}=ten,balance=round-robin",
            "--http",
            f"127.0.0.1:{weighted}=two,balance=round-robin",
            "--http",
            f"127.0.0.1:{hashed}=ten,balance=hash:path",
        ) as proxy,
    ):
        same(sorted(collections.Counter(owners(even, 1003)).values()), [100] * 7 + [101] * 3)
        same(owners(weighted, 1000).count(ports[0]), 750)
        keys = 25000  # 10% is five standard deviations above an eleventh
        before = owners(hashed, keys)
        register(cluster, "ten", ports[10])
        proxy.wait_backends(11, route=3)
        moved = [new for old, new in zip(before, owners(hashed, keys), strict=True) if old != new]
        same(set(moved), {ports[10]})
        expect(len(moved) <= keys // 10, f"{len(moved)} of {keys} keys moved")


def kill_under_wrk(cluster):
    """killing a backend under wrk fails no GET"""
    ports, port = [free_port(cluster) for _ in range(3)], free_port(cluster)
    with contextlib.ExitStack() as stack:
        backends = [stack.enter_context(fast_backends(cluster, [p])) for p in ports]
        for p in ports:
            register(cluster, "loaded", p)
        proxy = stack.enter_context(Proxy(cluster, "--http", f"127.0.0.1:{port}=loaded"))
        wrk = subprocess.Popen(
            [
                *DIE_WITH_PARENT,
                "wrk",
                "-t1",
                "-c64",
                "-d600s",
                "--timeout",
                "120s",
                f"http://127.0.0.1:{port}/",
            ],
            stdout=subprocess.PIPE,
            text=True,
        )
        stack.callback(wrk.kill)
        for victim in (*backends[:2], None):
            goal = sum(proxy.values("requests_total")) + 10000
            wait_until(lambda goal=goal: sum(proxy.values("requests_total")) > goal, "wrk goes on")
            if victim:
                victim.kill9()
        wrk.send_signal(signal.SIGINT)
        report = wrk.communicate(timeout=WATCHDOG)[0]
        expect(
            "requests in" in report and "Non-2xx" not in report and "errors" not in report, report
        )
        expect(sum(proxy.values("retries_total")) > 0, "no request met a dead backend")


def repeats(cluster):
    """a request that may have run is repeated only if its method and the route allow that"""
    other = free_port(cluster)
    with balanced(
        cluster, "drops", 4, "", "--http", f"127.0.0.1:{other}=drops,retry=idempotent"
    ) as (proxy, port, backends):

        def runs(at, method, body=None):
            before = sum(len(b.seen) for b in backends)
            same(fetch(at, "/drop", method, body)[0], 502)
            return sum(len(b.seen) for b in backends) - before

        same([runs(port, "POST", b"x"), runs(port, "PUT", b"x"), runs(port, "GET")], [1, 1, 4])
        same([runs(other, "PUT", b"x"), runs(other, "PUT", bytes(100000))], [4, 1])
        same(sum(proxy.values("unknown_total")), 5)


def breaker(cluster):
    """unsent requests go to another backend, and a breaker shuts out a dead one"""
    with balanced(cluster, "half", 1, ",balance=round-robin") as (proxy, port, (backend,)):
        register(cluster, "half", free_port(cluster))
        proxy.wait_backends(2)
        for _ in range(20):
            same(fetch(port, "/echo", "POST", b"once"), (200, b"once"))
        same(len(backend.seen), 20)
        same(sorted(proxy.values("backend_breaker_open")), [0, 1])
        cluster.quorate("service", "remove", "half", f"127.0.0.1:{backend.server_port}")
        proxy.wait_backends(1)
        same(fetch(port, "/", "POST", b"x")[0], 503)


def failing_path(cluster):
    """a path that fails on all backends does not stop the other paths"""
    with balanced(cluster, "partly", 2) as (proxy, port, backends):
        for backend in backends:
            backend.health = 503
        for path in "/health", "/drop", "/garbage":
            while proxy.values("backend_breaker_open") != [1, 1]:
                fetch(port, path)
            same(fetch(port)[0], 200)


def methods(cluster):
    """extension methods pass, and Max-Forwards counts down"""
    with balanced(cluster, "methods", 1) as (_, port, (backend,)):
        same(fetch(port, "/echo", "QUERY", b"text"), (200, b"text"))
        same(fetch(port, "/", "OPTIONS", None, {"Max-Forwards": "0"})[0], 200)
        same(fetch(port, headers={"Host": "a b/c"})[0], 400)
        for line in b"GET / RTSP/1.0", b"get / HTTP/1.1", b"A" * 33 + b" / HTTP/1.1":
            same(exchange(port, line + b"\r\nHost: a\r\n\r\n")[:12], b"HTTP/1.1 400")
        same(backend.seen, [("QUERY", "/echo")])
        _, seen = fetch(port, "/", "OPTIONS", None, {"Max-Forwards": "2"})
        same(json.loads(seen)["headers"]["Max-Forwards"], "1")
        for host in "/run/app.sock", "user@shop", "http://shop/", "shop \t":
            same(fetch(port, headers={"Host": host})[0], 200)


def least(cluster):
    """least connections avoids a busy backend, and the local datacentre comes first"""
    with (
        balanced(cluster, "busy", 2, ",balance=least", "--datacentre", "fra") as (
            proxy,
            port,
            backends,
        ),
        ThreadPoolExecutor() as pool,
    ):
        waiting = pool.submit(fetch, port, "/wait")
        busy = wait_until(lambda: [b for b in backends if b.seen], "a backend is busy")[0]
        for _ in range(5):
            expect(
                json.loads(fetch(port)[1])["port"] != busy.server_port, "the busy one was chosen"
            )
        register(cluster, "busy", busy.server_port, "datacentre=fra")
        wait_until(
            lambda: json.loads(fetch(port)[1])["port"] == busy.server_port, "fra is preferred"
        )
        busy.release.set()
        same(waiting.result()[0], 200)
        same(sum(proxy.values("backend_failures_total")), 0)


def messages(cluster):
    """bodies, trailers, HEAD, HTTP/1.0, 100 Continue and upgrades pass, and hop fields do not"""
    with balanced(cluster, "plain", 1) as (_, port, _), connect(port, "127.0.0.9") as c:
        c.request(
            "GET",
            "/a//../b%2f?x=%20",
            headers={
                "Host": "Shop:81",
                "X-Forwarded-For": "10.0.0.1",
                "Connection": "secret, host",
                "Secret": "1",
            },
        )
        seen = json.loads(c.getresponse().read())
        same(
            (seen["path"], seen["headers"]),
            (
                "/a//../b%2f?x=%20",
                {
                    "Host": "Shop:81",
                    "Accept-Encoding": "identity",
                    "X-Forwarded-For": "127.0.0.9",
                    "X-Forwarded-Proto": "http",
                },
            ),
        )
        body = random.randbytes(8 << 20)
        for sent in (body, iter([body[:5], body[5:]])):
            c.request("PUT", "/echo", sent)
            expect(c.getresponse().read() == body, "the body has changed")
        c.request("HEAD", "/")
        response = c.getresponse()
        expect(int(response.headers["Content-Length"]) > 0 and not response.read(), "HEAD")
        c.request("GET", "/until-close")
        same(c.getresponse().read(), b"all of it")

        def get(path, more=b""):
            return exchange(port, b"GET /%s HTTP/1.1\r\nHost: a\r\n%s" % (path, more or b"\r\n"))

        expect(get(b"chunks").endswith(b"c\r\n0\r\nDigest: 7\r\n\r\n"), "the trailer is missing")
        expect(get(b"truncated").endswith(b"ab\r\n"), "a truncated body looks whole")
        expect(get(b"garbage").startswith(b"HTTP/1.1 502 "), "garbage passed")
        expect(
            exchange(port, b"GET /chunks HTTP/1.0\r\n\r\n").endswith(b"close\r\n\r\nabc"),
            "HTTP/1.0",
        )
        expect(
            get(b"", b"Connection: Upgrade\r\nUpgrade: echo\r\n\r\ntunnel").endswith(
                b"hello TUNNEL"
            ),
            "the upgrade is no tunnel",
        )
        same(get(b"", b"Connection: Upgrade\r\nUpgrade: h2c\r\n\r\n")[:12], b"HTTP/1.1 200")
        for path, status in ((b"echo", b"100"), (b"forbidden", b"403")):
            with socket.create_connection(("127.0.0.1", port), WATCHDOG) as s:
                s.sendall(
                    b"PUT /%s HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n"
                    b"Content-Length: 1\r\n\r\n" % path
                )
                same(s.makefile("rb").readline().split()[1], status)


def ambiguous(cluster):
    """an ambiguous request reaches no backend"""
    with balanced(cluster, "strict", 1) as (_, port, (backend,)):
        for rest in (
            b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
            b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
            b"Host: b\r\n\r\n",
            b"Transfer-Encoding : chunked\r\n\r\n",
            b"Transfer-Encoding: chunked\r\n\r\nz\r\n",
        ):
            same(exchange(port, b"POST / HTTP/1.1\r\nHost: a\r\n" + rest)[:12], b"HTTP/1.1 400")
        same(fetch(port, headers={"Large": "x" * 70000})[0], 431)
        same(backend.seen, [])


def routes(cluster):
    """requests are routed by host and prefix, and a slow backend gives 504"""
    port = free_port(cluster)
    with Backend(cluster) as api, Backend(cluster) as shop:
        register(cluster, "api", api.server_port)
        register(cluster, "shop", shop.server_port)
        with Proxy(
            cluster,
            "--http",
            f"127.0.0.1:{port}=api,prefix=/api",
            "--http",
            f"127.0.0.1:{port}=api,prefix=/slow,timeout=100ms",
            "--http",
            f"127.0.0.1:{port}=shop,host=shop.example",
        ):
            same(json.loads(fetch(port, "/api/x")[1])["port"], api.server_port)
            same(
                json.loads(fetch(port, "/api", headers={"Host": "SHOP.example:80"})[1])["port"],
                shop.server_port,
            )
            same([fetch(port, "/apiary")[0], fetch(port, "/slow/wait")[0]], [404, 504])


def tcp(cluster):
    """TCP passes half-closes, and skips a dead backend"""
    port = free_port(cluster)
    with balanced(
        cluster, "bytes", 1, "", "--tcp", f"127.0.0.1:{port}=bytes,balance=round-robin"
    ) as (proxy, _, _):
        register(cluster, "bytes", free_port(cluster))
        proxy.wait_backends(2)
        for _ in range(2):
            reply = exchange(port, b"GET / HTTP/1.1\r\nUpgrade: echo\r\n\r\n" + b"x" * (4 << 20))
            expect(reply.endswith(b"hello " + b"X" * (4 << 20)), f"{len(reply)} bytes came back")
        wait_until(lambda: proxy.values("clients") == [0], "all connections have closed")


def graceful_stop(cluster):
    """SIGTERM closes the listener and idle connections, and lets a request end"""
    with (
        balanced(cluster, "stops", 1) as (proxy, port, (backend,)),
        connect(port) as idle,
        ThreadPoolExecutor() as pool,
    ):
        waiting = pool.submit(fetch, port, "/wait")
        wait_until(lambda: backend.seen, "the request has arrived")
        idle.request("GET", "/")
        idle.getresponse().read()
        proxy.terminate()
        same(idle.sock.recv(1), b"")
        expect(not is_listening(port), "the proxy still listens")
        backend.release.set()
        same((waiting.result()[0], proxy.wait()), (200, 0))


def command_line(cluster):
    """a wrong command line ends with status 2, and names the argument"""
    for words in (
        ["--http", ":80"],
        ["--http", ":80=Api"],
        ["--tcp", ":80=a,balance=hash:path"],
        ["--http", ":80=a,tls=on"],
        ["--resp", ":80=a,prefix=/"],
        ["--dns", ":53=a"],
        ["--http", ":80=a", "--http", ":80=b"],
        ["--http", ":80=a", "--tcp", ":80=b"],
        ["--tls-ca", "ca", "--resp", ":80=quorate-redis"],
        ["--clients-max", "0"],
        ["--trusted-proxies", "10.0.0.0/33"],
        ["--what", "x"],
    ):
        done = run_limited([cluster.binary, "proxy", *words], cwd=cluster.dir)
        expect(done.returncode == 2 and words[-2] in done.stderr, f"{words}: {done.stderr}")


CASES = [
    shares,
    kill_under_wrk,
    repeats,
    breaker,
    failing_path,
    methods,
    least,
    messages,
    ambiguous,
    routes,
    tcp,
    graceful_stop,
    command_line,
]
