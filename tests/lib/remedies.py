"""The table of remedies, and a cluster whose operator reads and follows them.

    @follows("REBALANCE_PAUSED")
    def paused_rebalancing(site):
        site.quorate("rebalance", "pause")
        site.obey(site.warning("REBALANCE_PAUSED"))

A case fails unless the product has printed each of its rows. After the case, the rows must
disappear, and every running node must serve the data from before the fault."""
import re
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lib.cluster import ROOT, binary, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import expect, wait_until
from lib.resp import Closed, RespError

TABLE = Path(ROOT, "src/wire/remedy/remedies.def")
LITERAL = r'"(?:[^"\\]|\\.)*"'
CONVERSION = re.compile(r"(%%|%(?:\.\*)?[lz]*[sud])")
COMMAND = re.compile(r"quorate (.+?)(?=[,;`)]|\. |$| (?:to|with|on|ends|counts|names|shows|lets) )")
POLL = 0.25
SMALL = ["--memory", "128MB", "--wal-segment", "8MB", "--value-max", "2MB"]


def read_table():
    """The format of each row, by name."""
    source = TABLE.read_text().replace("\\\n", "")
    for name, text in re.findall(r"^#define (\w+)(.*)", source, re.MULTILINE):
        source = source.replace(name, text)
    rows = re.findall(rf"^REMEDY\((\w+),((?:\s*{LITERAL})+)\s*\)", source, re.MULTILINE)
    expect(len(rows) == source.count("\nREMEDY("), "a row of the table cannot be parsed")
    return {name: "".join(part[1:-1] for part in re.findall(LITERAL, text)) for name, text in rows}


def pattern_of(text):
    def translate(part):
        if not CONVERSION.fullmatch(part):
            return re.escape(part)
        return {"%": "%", "s": "(.*)"}.get(part[-1], r"(\d+)")
    parts = CONVERSION.split(text.replace("\\n", "\n").strip())
    # The lookahead spares other lines the backtracking of a pattern that begins with a value.
    start = "" if parts[0] else f"^(?=.*{re.escape(max(parts, key=len))}) *"
    return re.compile(start + "".join(map(translate, parts)), re.MULTILINE)


PATTERNS = {name: pattern_of(text) for name, text in read_table().items()}


class Site(FourProtocols):
    """An advice is the match of a row: advice[0] is the text, and the groups are its values."""

    def __init__(self, directory, nodes=1, flags=(), **options):
        super().__init__(directory, nodes, [*SMALL, *flags], **options)
        self.seen = {}  # the command that has printed each row; None for a node's log

    def output(self, *words):
        """What a command prints, whatever its exit status."""
        at = next(node for node in self.nodes if node.serving())
        done = run_limited([binary(), *words, "--node", f"{at.host}:{at.admin_port}",
                            *self.command_flags])
        return done.stdout + done.stderr

    def printed(self, row, words, stimulus):
        def find():
            stimulus()
            return PATTERNS[row].search(self.output(*words))
        self.seen[row] = words
        return wait_until(find, lambda: f"{row} in: {self.output(*words)}", POLL)

    def warning(self, row, stimulus=lambda: None):
        return self.printed(row, ["status"], stimulus)

    def diagnosis(self, row, keyspace="default", stimulus=lambda: None):
        return self.printed(row, ["why-unavailable", keyspace], stimulus)

    def refusal(self, row, node):
        """Starts the node, unless it runs, and waits for its exit."""
        if not node.alive():
            node.start()
        expect(node.wait_dead(), f"node {node.id} has ended with status 0")
        return self.logged(row, node)

    def logged(self, row, node):
        advice = PATTERNS[row].search(node.log_since_start())
        expect(advice, f"{row} is not in: {node.log_since_start()[-1000:]}")
        self.seen[row] = None
        return advice

    def cured(self, row):
        words = self.seen[row]

        def is_gone():
            text = self.output(*words)
            return not text.startswith("quorate ") and not PATTERNS[row].search(text)
        wait_until(is_gone, lambda: f"the end of {row}: {self.output(*words)}", POLL)

    @staticmethod
    def command_in(advice, index=0, **placeholders):
        text = COMMAND.findall(" ".join(advice[0].split()))[index]
        for name, value in placeholders.items():
            text = text.replace(name, str(value))
        return text.split()

    def obey(self, advice, index=0, **placeholders):
        administer(self, *self.command_in(advice, index, **placeholders))

    def consult(self, advice, wanted, index=0):
        """Runs a command that the advice names for details."""
        words = self.command_in(advice, index)
        wait_until(lambda: wanted in self.output(*words),
                   lambda: f"{wanted!r} in: {self.output(*words)}", POLL)

    def redis(self, *words, keyspace="default", at=None):
        """Errors and lost connections are values."""
        try:
            with (at or next(node for node in self.nodes if node.serving())).client() as client:
                selected = client.call("SELECT", keyspace)
                return client.call(*words) if selected == "OK" else selected
        except (Closed, OSError) as lost:
            return lost

    def must(self, *words, **where):
        reply = self.redis(*words, **where)
        expect(not isinstance(reply, RespError | Exception), f"{words[:3]}: {reply}")
        return reply

    def await_reply(self, wanted, *words, **where):
        wait_until(lambda: self.redis(*words, **where) == wanted,
                   lambda: f"{words[:2]}: {self.redis(*words, **where)}", 0.1)

    def add_keyspace(self, name, *settings):
        alone = ["replicas=1", "--accept-risk"] if len(self.nodes) == 1 else []
        self.make_keyspace(name, *settings, *alone)

    def begin(self):
        self.start()
        self.await_reply("OK", "SET", "canary", "alive")

    def await_service(self):
        running = [node for node in self.nodes if not node.down]
        expect(running, "no node runs")
        for node in running:
            self.await_reply(b"alive", "GET", "canary", at=node)
            self.await_reply("OK", "SET", "probe", time.time_ns(), at=node)

    def await_replicas(self, count):
        """Each group has this many voters, all on running nodes."""
        def is_placed(group):
            voters = [m["node"] for m in group["members"] if m["role"] == "voter"]
            return len(voters) == count == len(group["members"]) and running().issuperset(voters)

        def running():
            return {(node.ask("/v1/local") or {}).get("node") for node in self.nodes}
        wait_until(lambda: (answer := self.ask("/v1/groups"))
                   and all(map(is_placed, answer["groups"])),
                   lambda: self.output("status"), POLL)

    def join(self, *flags):
        node = self.add_node()
        node.flags += flags
        node.start()
        self.wait_ready()
        return node

    def restart(self, node, *flags):
        node.terminate()
        node.flags += flags
        node.start()
        self.wait_ready()

    def upgrade(self):
        self.binary = binary()
        for node in self.nodes:
            self.restart(node)
        wait_until(lambda: len(PATTERNS["LEVEL_NOT_RAISED"].findall(self.output("status")))
                   == len(self.nodes),
                   "the map has the new versions", POLL)


def start_with(node, *flags):
    """Replaces the flags that name the node and its cluster, also for later starts."""
    def command():
        words = type(node).command(node)
        for flag in {"--node", "--peers", "--cluster-id", "--join"} & set(words):
            del words[words.index(flag):words.index(flag) + 2]
        return [*words, *flags]
    node.command = command
    return node.start()


@dataclass
class Case:
    rows: tuple[str, ...]
    function: Any
    is_started: bool
    options: dict[str, Any]

    def claim(self):
        return f"{self.function.__name__.replace('_', ' ')}: {' '.join(self.rows)}"

    def run(self, directory):
        with Site(str(Path(directory, self.function.__name__)), **self.options) as site:
            if self.is_started:
                site.begin()
            self.function(site)
            expect(set(self.rows) <= set(site.seen), f"only {list(site.seen)} were printed")
            site.await_service()
            for row in self.rows:
                if site.seen[row]:
                    site.cured(row)


CASES: list[Case] = []


def follows(*rows, is_started=True, **options):
    """`options` are those of Site. A case that is not started calls site.begin()."""
    def register(function):
        CASES.append(Case(rows, function, is_started, options))
        return function
    return register
