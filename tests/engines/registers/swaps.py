"""Clients that compare and set, many in one thread. Each text is written once, so what was acknowledged has to be a chain from the first text of a key
to its last."""
import collections
import heapq
import random
import selectors
import socket
import threading
import time

from lib.report import WATCHDOG, expect
from lib.resp import Parser, RespError, encode


class Client:
    def __init__(self, number, node, keyspace):
        self.number, self.node, self.keyspace = number, node, keyspace
        self.socket, self.parser, self.asked, self.at, self.count = None, None, None, 0.0, 0
        self.wake = 0.0  # earlier ones are of before its connection was lost


class Swaps:
    def __init__(self, nodes, keyspace, clients=50, keys=400, think=0.015, seed=1):
        self.clients = [Client(i, nodes[i % len(nodes)], keyspace) for i in range(clients)]
        self.keys = [f"swap{i}" for i in range(keys)]
        self.think, self.random = think, random.Random(seed)
        self.known = {}          # key -> its latest text, as far as anybody here knows
        self.done = collections.defaultdict(dict)   # key -> text before -> text after, acknowledged
        self.maybe = collections.defaultdict(list)  # the same pairs, of which nobody knows
        self.took = []           # (when it was answered, seconds, node, whether by an error)
        self.doubled, self.crash, self.ends = [], None, False
        self.selector, self.wakes = selectors.DefaultSelector(), []
        self.thread = threading.Thread(target=self._run, daemon=True)

    def start(self):
        self.thread.start()
        return self

    def stop(self):
        self.ends = True
        self.thread.join(WATCHDOG)
        expect(not self.thread.is_alive(), "a request has no answer")
        if self.crash:
            raise self.crash

    def _run(self):
        try:
            for c in self.clients:
                self._rest(c, self.random.random() * 0.1)
            while not self.ends or any(c.asked for c in self.clients):
                for key, _ in self.selector.select(0.005):
                    self._receive(key.data)
                while self.wakes and self.wakes[0][0] <= time.monotonic():
                    at, number = heapq.heappop(self.wakes)
                    if self.clients[number].wake == at:
                        self._ask(self.clients[number])
        except Exception as error:  # pylint: disable=broad-except
            self.crash = error

    def _rest(self, c, seconds):
        c.wake = time.monotonic() + seconds
        heapq.heappush(self.wakes, (c.wake, c.number))

    def _drop(self, c):
        if c.asked and c.asked[0] == "swap":
            self.maybe[c.asked[1]].append(c.asked[2:])
        if c.socket:
            self.selector.unregister(c.socket)
            c.socket.close()
        c.socket = c.asked = None
        self._rest(c, 0.1)

    def _ask(self, c):
        if self.ends:
            return
        try:
            if not c.socket:
                c.socket = socket.create_connection((c.node.host, c.node.redis_port), timeout=WATCHDOG)
                c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                c.parser = Parser()
                self.selector.register(c.socket, selectors.EVENT_READ, c)
                c.asked, words = ("select",), ("SELECT", c.keyspace)
            else:
                key = self.random.choice(self.keys)
                c.count += 1
                text = f"{c.number}.{c.count}"
                before = self.known.get(key)
                if before is None:
                    c.asked, words = ("make", key, None, text), ("SETNX", key, "first")
                else:
                    c.asked, words = ("swap", key, before, text), ("Q.CAS", key, before, text)
            c.at = time.monotonic()
            c.socket.sendall(encode(*words))
        except OSError:
            self._drop(c)

    def _receive(self, c):
        try:
            data = c.socket.recv(1 << 16)
        except OSError:
            data = b""
        if not data:
            self._drop(c)
            return
        c.parser.feed(data)
        reply = c.parser.take()
        if reply is Parser.INCOMPLETE:
            return
        now, (kind, *rest) = time.monotonic(), c.asked
        if kind == "select" and reply != "OK":  # its node has no map yet
            self._drop(c)
            return
        if isinstance(reply, RespError):
            if reply.name == "UNKNOWN" and kind == "swap":
                self.maybe[rest[0]].append(tuple(rest[1:]))
            c.asked = None
        elif kind == "swap" and reply == 0:
            c.asked = ("get", rest[0])
            try:
                c.socket.sendall(encode("GET", rest[0]))
            except OSError:
                self._drop(c)
            return
        else:
            if kind == "make":
                self.known.setdefault(rest[0], "first")
            elif kind == "get":
                self.known[rest[0]] = reply.decode()
            elif kind == "swap":
                key, before, after = rest
                if before in self.done[key]:
                    self.doubled.append((key, before, after, self.done[key][before]))
                self.done[key][before] = self.known[key] = after
            c.asked = None
        if kind != "select":
            self.took.append((now, now - c.at, c.node.id, isinstance(reply, RespError)))
        self._rest(c, 0 if kind == "select" else self.think * (0.5 + self.random.random()))

    # --- afterwards ---

    def count(self):
        return sum(len(pairs) for pairs in self.done.values())

    def answered(self, begin, node):
        return sum(at > begin and where == node and not failed for at, _, where, failed in list(self.took))

    def worst(self, begin, end, without=None):
        return max((s for at, s, node, _ in list(self.took) if begin <= at < end and node != without), default=0.0)

    def lost(self, last, asked=None):
        """Acknowledged ones that are in no chain to the last texts, {key: text}. asked: of these alone, as `done` was once."""
        found = [f"two were told that they replaced {d}" for d in self.doubled]
        for key, done in self.done.items():
            back = {after: before for before, after in [*self.maybe[key], *done.items()]}
            at, seen = last[key], set()
            while at in back:
                seen.add(at)
                at = back[at]
            found += [f"{key}: {after} replaced {before}, and is not among what led to {last[key]}"
                      for before, after in (done if asked is None else asked.get(key, {})).items() if after not in seen]
        return found
