#!/usr/bin/env python3
"""The order example while nodes and workers are killed: no order is lost, none is charged twice, every saga ends done, undone or
parked, and money, stock and parcels are those of the orders that are done. Then steps that are HTTP calls, to a server here."""
import argparse
import http.server
import json
import os
import random
import signal
import subprocess
import sys
import threading

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, ROOT, Cluster, free_offset
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until

EXAMPLE = os.path.join(ROOT, "examples", "order")
KINDS = [{"item": "lamp"}, {"item": "lamp"}, {"item": "lamp", "card": "declined"}, {"item": "lamp", "to": "nowhere"}, {"item": "gone"}]
ENDS = ["done", "done", "undone", "undone", "undone"]
PASSES = ("NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY", "BUSY")


def again(cluster, what):
    """At some node, until it is done: to be used for what may be done twice."""
    while True:
        node = random.choice(cluster.nodes)
        try:
            with redis_client(port=node.redis_port, decode_responses=True) as r:
                return what(r)
        except (redis.ConnectionError, redis.TimeoutError):
            pass
        except redis.ResponseError as e:
            if not str(e).startswith(PASSES):
                raise


def call(cluster, function, *words):
    return again(cluster, lambda r: r.execute_command("FCALL", function, 1, "{saga}", *words))


def ended(cluster):
    return {state: {row[0] for row in call(cluster, "saga_list", state, 100000)} for state in ("done", "undone", "parked")}


class Workers:
    def __init__(self, cluster, count, log):
        self.places = ",".join(f"127.0.0.1:{n.redis_port}" for n in cluster.nodes)
        self.log = log
        self.all = [self.start() for _ in range(count)]

    def start(self):
        return subprocess.Popen(DIE_WITH_PARENT + [sys.executable, os.path.join(EXAMPLE, "worker.py"), self.places],
                                stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)

    def kill_one(self):
        at = random.randrange(len(self.all))
        self.all[at].send_signal(signal.SIGKILL)
        self.all[at].wait(WATCHDOG)
        self.all[at] = self.start()

    def stop(self):
        for worker in self.all:
            worker.kill()
            worker.wait(WATCHDOG)


def orders(suite, cluster, count, kills):
    cluster.quorate("saga", "define", "order", os.path.join(EXAMPLE, "order.json"))
    again(cluster, lambda r: r.set("stock:lamp", count))
    with open(os.path.join(suite.dir, "workers.log"), "wb") as log:
        workers = Workers(cluster, 4, log)
        try:
            begun = threading.Event()

            def begin():
                for i in range(count):
                    call(cluster, "saga_start", "order", f"order-{i}", json.dumps(KINDS[i % len(KINDS)]))
                begun.set()

            thread = threading.Thread(target=begin, daemon=True)
            thread.start()
            for i in range(kills):
                before = sum(map(len, ended(cluster).values()))
                wait_until(lambda: sum(map(len, ended(cluster).values())) >= min(count, before + count // (2 * kills)), "orders end")
                workers.kill_one()
                node = cluster.leader() if i % 2 == 0 else cluster.followers()[0]
                node.kill9()
                workers.kill_one()
                node.start()
                cluster.wait_ready()
            thread.join()
            expect(begun.is_set(), "orders cannot be begun")
            wait_until(lambda: sum(map(len, ended(cluster).values())) == count, lambda: f"all end: {ended(cluster)}"[:400], watchdog=270)
        finally:
            workers.stop()
    check(suite, cluster, count)


def check(suite, cluster, count):
    ends = ended(cluster)
    wrong = [f"order-{i}" for i in range(count) if f"order-{i}" not in ends[ENDS[i % len(ENDS)]] | ends["parked"] |
             (ends["undone"] if ENDS[i % len(ENDS)] == "done" else set())]
    expect(not wrong, f"ended otherwise than they could: {wrong[:5]}")
    done = len(ends["done"])
    money, stock, parcels = again(cluster, lambda r: [int(x or 0) for x in r.mget("money", "stock:lamp", "parcels")])
    expect(not ends["parked"], f"parked: {sorted(ends['parked'])[:5]}")
    expect(money == 10 * done, f"{done} orders are done, and {money} was charged")
    expect(stock == count - done, f"{done} orders are done, and {count - stock} lamps are gone")
    expect(parcels == done, f"{done} orders are done, and {parcels} parcels left")
    expect(done > 0, "no order was done")
    suite.say(f"{count} orders: {done} done, {len(ends['undone'])} undone")


class Bank(http.server.BaseHTTPRequestHandler):
    """Charges once by key, and now and then says nothing of it, or breaks."""
    protocol_version = "HTTP/1.1"
    seen, calls, broken, lock = {}, 0, False, threading.Lock()

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with Bank.lock:
            Bank.calls += 1
            if Bank.broken:
                self.send_error(503)
                return
            key = self.headers["Idempotency-Key"]
            expect(key == body["key"], "the key stands in the header and in the body")
            Bank.seen[key] = Bank.seen.get(key, 0) + 1
            silent = Bank.seen[key] == 1 and len(Bank.seen) % 3 == 0
        if silent:
            self.close_connection = True
            return
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.wfile.write(b"2\r\nok\r\n0\r\n\r\n")

    def log_message(self, *_):
        pass


class Stranger(http.server.BaseHTTPRequestHandler):
    """No node may call it."""
    calls = 0

    def do_POST(self):
        Stranger.calls += 1
        self.send_error(500)

    def log_message(self, *_):
        pass


def http_steps(suite, cluster, server, stranger):
    url = f"http://127.0.0.1:{server.server_port}/pay"
    file = os.path.join(suite.dir, "web.json")
    with open(file, "w", encoding="utf-8") as f:
        json.dump({"steps": [{"name": "pay", "do": url, "undo": url, "retries": 100, "undo_retries": 100, "wait_ms": 50,
                              "wait_most_ms": 3000, "limit_ms": 5000},
                             {"name": "elsewhere", "do": f"http://127.0.0.1:{stranger.server_port}/", "retries": 0}]}, f)
    cluster.quorate("saga", "define", "web", file)
    for i in range(12):
        call(cluster, "saga_start", "web", f"web-{i}", "{}")
    leader = cluster.leader()
    leader.kill9()
    names = {f"web-{i}" for i in range(12)}
    wait_until(lambda: names <= ended(cluster)["undone"], lambda: f"all are undone: {ended(cluster)}"[:400])
    leader.start()
    cluster.wait_ready()
    expect(Stranger.calls == 0, "an address is called that no node may call")
    paid_step = json.loads(call(cluster, "saga_show", "web-0")[0])["steps"][0]
    expect(paid_step["result"] == "ok", f"an answer in chunks is read: {paid_step}")
    paid = {key for key in Bank.seen if key.endswith("/do")}
    expect(len(paid) == 12 and len(Bank.seen) == 24, f"the bank has seen {len(Bank.seen)} keys")
    Bank.broken = True
    before = Bank.calls
    for i in range(40):
        call(cluster, "saga_start", "web", f"broken-{i}", "{}")
    wait_until(lambda: any(b > 0 for b in breakers(cluster)), "the breaker opens")
    wait_until(lambda: sum(refusals(cluster)) > 40, "calls fail without being made")
    suite.say(f"{Bank.calls - before} calls reached the broken bank, {int(sum(refusals(cluster)))} were not made")
    Bank.broken = False
    wait_until(lambda: {f"broken-{i}" for i in range(40)} <= ended(cluster)["undone"], lambda: f"all end: {ended(cluster)}"[:400], watchdog=270)


def numbers(cluster, name):
    return [float(line.split()[1]) for n in cluster.nodes for line in n.metrics().splitlines() if line.startswith(name)]


def breakers(cluster):
    return numbers(cluster, "quorate_saga_breakers_open")


def refusals(cluster):
    return [float(line.split()[1]) for n in cluster.nodes for line in n.metrics().splitlines()
            if line.startswith("quorate_saga_calls_total") and 'result="breaker"' in line]


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Bank)
    stranger = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Stranger)
    for one in (server, stranger):
        threading.Thread(target=one.serve_forever, daemon=True).start()

    def body(suite):
        flags = ["--saga-http", f"127.0.0.1:{server.server_port}", *LONG_REQUEST_TIMEOUT]
        with Cluster(os.path.join(suite.dir, "orders"), flags=flags) as cluster:
            cluster.start()
            with suite.case("orders end done or undone, and nothing is charged twice, while nodes and workers are killed"):
                orders(suite, cluster, 200 if args.short else 2000, 4 if args.short else 20)
            with suite.case("HTTP calls have one key for all attempts, go on at another node, and stop where nobody answers"):
                http_steps(suite, cluster, server, stranger)

    run("orders", body)


if __name__ == "__main__":
    main()
