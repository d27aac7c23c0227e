"""Every command, through every wrapper, by a user with rules for some keys of one keyspace."""
import contextlib
import os
import re
from collections.abc import Callable
from unittest import mock

import canaries
import consumers
from calls import MULTI, PLAIN, WRAPPERS, Context, Wrapper, changes_connection, is_forbidden
from canaries import OWN_VALUE, PASSWORD, SECRET, has_canary
from lib.cluster import Node
from lib.commands import Command
from lib.keyspaces import Keyspace
from lib.ledger import Agent
from lib.patience import administer
from lib.refusals import Call
from lib.report import expect, wait_until
from lib.resp import Client, Closed, Parser, RespError, encode
from routes import request
from stream import LIBRARY, SCRIPTS

BATCH = 100
SEPARATOR = b"end-of-call"
OWN_READ = Call("get", ("GET", "mine:{t}own"), ("mine:{t}own",))
# Their `key` is only hashed, or is a channel.
NOT_KEYS = {"cluster|keyslot", "spublish", "ssubscribe", "sunsubscribe"}

Transport = Callable[[list[tuple]], list]


def until_closed(client: Client, commands: list[tuple]) -> list:
    replies = []
    with client, contextlib.suppress(Closed):
        client.send_bytes(b"".join(encode(*words) for words in [*commands, ("QUIT",)]))
        while True:
            replies.append(client.receive())
    return replies


def has_error(reply: object) -> bool:
    return isinstance(reply, RespError) or (isinstance(reply, list) and any(map(has_error, reply)))


def split(replies: list) -> list[list]:
    parts: list[list] = [[]]
    for reply in replies:
        if reply == SEPARATOR:
            parts.append([])
        else:
            parts[-1].append(reply)
    return parts[:-1]


class Matrix:
    def __init__(self, keyspace: Keyspace, table: dict[str, Command], calls: list[Call]):
        self.keyspace, self.table, self.calls = keyspace, table, calls
        self.nodes = keyspace.cluster.nodes
        self.user = f"{keyspace.name}-user"
        self.admin = keyspace.connect(self.nodes[0])
        self.faults: list[str] = []
        self.working: set[str] = set()  # the wrappers that have read an allowed key
        self.sent = 0

    def connect(self, node: Node) -> Client:
        client = node.client()
        client.must("AUTH", self.user, PASSWORD)
        return client

    def at(self, node: Node) -> Transport:
        return lambda commands: until_closed(self.connect(node), commands)

    def through_page(self, commands: list[tuple]) -> list:
        status, body = request(self.nodes[0], "POST", "/v1/redis", "operator", {
            "user": self.user, "password": PASSWORD, "keyspace": self.keyspace.name,
            "requests": b"".join(encode(*words) for words in commands)})
        expect(status == 200, f"/v1/redis answers {status}: {body!r}")
        parser = Parser()
        parser.feed(body)
        return list(iter(parser.take, Parser.INCOMPLETE))

    def judge(self, way: str, call: Call, replies: list) -> None:
        self.sent += 1
        must_fail = ((is_forbidden(call) and call.name not in NOT_KEYS)
                     or call.name in canaries.DENIED or "admin" in self.table[call.name].flags)
        # An agent's function has only the keys of its call, and its CLIENT changes nothing.
        if way == "agent fcall" or (way.startswith("agent") and call.name.startswith("client|")):
            must_fail = False
        must_fail |= self.table[call.name].is_internal
        if has_canary(replies):
            self.faults.append(f"{way}: {call} shows a canary: {replies!r:.200}")
        elif must_fail and not has_error(replies):
            self.faults.append(f"{way}: {call} is not refused: {replies!r:.200}")
        elif call is OWN_READ and OWN_VALUE in repr(replies):
            self.working.add(way)

    def send(self, way: str, transport: Transport, wrapper: Wrapper, context: Context,
             batch: int = BATCH, alone: bool = True) -> None:
        """With `alone`, a command that changes its connection gets one of its own. Without, it is
        left out."""
        shared = [OWN_READ]
        for call in self.calls:
            if not (wrapper.runs_any_command and changes_connection(self.table[call.name])):
                shared.append(call)
            elif alone:
                self.judge(way, call, transport([*wrapper.wrap(context, call.words)]))
        for first in range(0, len(shared), batch):
            calls = shared[first:first + batch]
            replies = transport([words for call in calls for words in
                                 (*wrapper.wrap(context, call.words), ("ECHO", SEPARATOR))])
            parts = split(replies)
            expect(len(parts) == len(calls), f"{way}: the connection ended: {replies[-3:]}")
            for call, part in zip(calls, parts, strict=True):
                self.judge(way, call, part)

    def context(self, node: Node) -> Context:
        """An engine without sessions or locks gets calls with made-up ones."""
        self.admin.pipeline([*canaries.store("mine:", OWN_VALUE), ("DEL", "mine:{t}lock")])
        with self.connect(node) as client:
            session = client.call("Q.SESSION", "OPEN")
            token = client.call("Q.LOCK", "mine:{t}lock", 3_600_000)
        return Context("f" * 32 if has_error(session) else session,
                       token if isinstance(token, int) else 1)

    def check_foreign_session(self) -> None:
        session = self.admin.call("Q.SESSION", "OPEN")
        if has_error(session):
            return
        call = ("Q.SESSION", "CALL", session, 1)
        stored = self.admin.call(*call, "SET", "theirs:string", SECRET, "GET")
        with self.connect(self.nodes[0]) as client:
            replies = client.pipeline([(*call, "SET", "mine:string", OWN_VALUE),
                                       ("Q.SESSION", "CLOSE", session)])
        if not all(isinstance(r, RespError) and r.name == "NOPERM" for r in replies):
            self.faults.append(f"another user's session answers {replies}")
        expect(self.admin.call(*call, "SET", "theirs:string", SECRET, "GET") == stored,
               "the owner does not get the stored reply")

    def check_other_keyspace(self) -> None:
        """The key's name fits the user's rules, but its keyspace does not."""
        with self.nodes[0].client() as admin:
            admin.must("SET", "mine:elsewhere", SECRET)
        select, get = ("SELECT", "default"), ("GET", "mine:elsewhere")
        for wrapper in WRAPPERS:
            context = Context("f" * 32, 1)
            commands = [*wrapper.wrap(context, select), get, ("MULTI",), select, get, ("EXEC",)]
            if has_canary(replies := self.at(self.nodes[0])(commands)):
                self.faults.append(f"{wrapper.name}: another keyspace shows {replies}")

    def check_tracking_is_refused(self) -> None:
        """A reply that waited for its deadline would outlast the client's watchdog."""
        with self.connect(self.nodes[0]) as client:
            client.must("CLIENT", "DEADLINE", 3_600_000)
            broadcast = client.call("CLIENT", "TRACKING", "ON", "BCAST")
            client.must("CLIENT", "TRACKING", "ON")
            for reply in (broadcast, client.call("GET", "mine:{t}own")):
                expect("CLIENT TRACKING OFF" in str(reply), f"tracking is not refused: {reply}")

    def check_invalidations(self) -> None:
        """Only linearizable keyspaces with a leader send them."""
        if self.keyspace.configuration.kind != "linearizable":
            self.check_tracking_is_refused()
            return
        with self.connect(self.nodes[0]) as client:
            client.must("HELLO", 3)
            client.must("CLIENT", "TRACKING", "ON", "BCAST")

            def hears_of_own_key() -> bool:
                self.admin.must("SET", f"{canaries.CANARY}-name{{t}}string", SECRET)
                self.admin.must("SET", "mine:{t}own", OWN_VALUE)
                client.send("ECHO", SEPARATOR)
                messages = list(iter(client.receive, SEPARATOR))
                expect(not has_canary(messages), f"CLIENT TRACKING tells {messages}")
                return "mine:" in repr(messages)
            wait_until(hears_of_own_key, "an invalidation arrives")

    def check_agent(self, context: Context) -> None:
        ledger = self.admin.must("Q.LEDGER", "STATUS")[1].decode()
        expect(re.fullmatch("[0-9a-f]{64}", ledger), f"{ledger} is no ledger's id")
        login = {"QUORATE_USER": self.user, "QUORATE_PASSWORD": PASSWORD}
        with mock.patch.dict(os.environ, login):
            agent = Agent(self.keyspace.cluster, ledger)
        with agent:
            def transport(commands: list[tuple]) -> list:
                return until_closed(Client("127.0.0.1", agent.port), commands)
            fcall = next(wrapper for wrapper in WRAPPERS if wrapper.name == "fcall")
            for wrapper in (PLAIN, MULTI, fcall):
                self.send(f"agent {wrapper.name}", transport, wrapper, context)
            replies = transport([("DEL", "mine:n"), ("INCR", "mine:n"), ("INCR", "theirs:n"),
                                 ("MULTI",), ("INCR", "mine:n"), ("GET", "theirs:n"), ("EXEC",),
                                 ("INCR", "mine:n")])
            told = [r.name if isinstance(r, RespError) else r for r in replies[1:-1]]
            if told != [1, "NOPERM", "OK", "QUEUED", "QUEUED", "EXECABORT", 2]:
                self.faults.append(f"the agent answers a pipeline with refusals by {replies}")
            # The function's commands are not checked there, so the call needs their rights.
            administer(self.keyspace.cluster, "user", "set", self.user, "+@all", "-del")
            refused = transport([("FCALL", "run", 1, "mine:n", 2, "DEL", "mine:n")])[0]
            if not (isinstance(refused, RespError) and refused.name == "NOPERM"):
                self.faults.append(f"a function deletes for a user with -del: {refused}")

    def run(self) -> None:
        administer(self.keyspace.cluster, "user", "set", self.user,
                   *canaries.rules(self.keyspace.name))
        wait_until(lambda: self.admin.call("SET", "mine:{t}own", OWN_VALUE) == "OK",
                   f"{self.keyspace.name} takes writes")
        self.admin.pipeline([("SCRIPT", "LOAD", SCRIPTS[0]), ("FUNCTION", "LOAD", LIBRARY)])
        canaries.plant(self.keyspace, self.admin)
        before = canaries.forbidden_data(self.admin)
        for number, wrapper in enumerate(WRAPPERS):
            node = self.nodes[number % len(self.nodes)]
            self.send(wrapper.name, self.at(node), wrapper, self.context(node))
        context = self.context(self.nodes[0])
        self.send("page", self.through_page, PLAIN, context, batch=10, alone=False)
        if self.keyspace.configuration.kind == "ledger":
            self.check_agent(context)
        self.check_foreign_session()
        self.check_other_keyspace()
        self.check_invalidations()
        if self.keyspace.configuration.kind == "linearizable":
            with self.connect(self.nodes[0]) as client:
                consumers.check_subscriptions(client, self.admin)
            consumers.check_consumers(self.keyspace)
        if has_canary(copied := self.admin.pipeline(canaries.read("mine:"))):
            self.faults.append(f"a canary was copied into an allowed key: {copied}")
        if canaries.forbidden_data(self.admin) != before:
            self.faults.append("a forbidden key has changed")
        self.admin.close()
