"""A secured cluster whose nodes allow chaos, and the ways in which the cases talk to it."""
import contextlib
import json
import os
import subprocess
import tempfile
import urllib.parse
from collections.abc import Iterator
from http.client import HTTPSConnection
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT, Node
from lib.report import WATCHDOG, expect, wait_until
from lib.secured import SecuredCluster, environment

KINDS = ("crash", "pause", "partition", "delay", "clock", "slow-disk")
FLAG = "--allow-chaos"
RUN = "00000000000000aa"  # of the faults that the test announces itself

# The rights that docs/how-to/chaos.md names.
COMMANDS = ["+admin.chaos", "+admin.read", "+admin.write", "+select"]
DATA = "(keyspace=chaos-* ~* +get +mget +set +incr +watch +multi +exec +at)"
USERS = {
    "monkey": [*COMMANDS, DATA, "(keyspace=shop ~* +@read +@connection +time +at)"],
    "bystander": ["~*", "+@all", "-admin.chaos"],
    "keyless": COMMANDS,
}


class Rig:
    def __init__(self, cluster: SecuredCluster) -> None:
        self.cluster, self.nodes = cluster, cluster.nodes
        for node in self.nodes:
            node.flags += [FLAG, "--audit-file", f"{node.dir}.audit"]
        self.nodes[0].flags += ["--reactors", "1"]
        self.nodes[1].flags += ["--reactors", "2", "--restless", "50"]
        cluster.start()
        for name, rules in USERS.items():
            cluster.add_user(name, *rules)

    def new_directory(self) -> str:
        return os.path.join(tempfile.mkdtemp(dir=self.cluster.dir), "out")

    def chaos(self, *words: str, user: str = "monkey") -> tuple[int, str]:
        """The command itself waits up to two minutes for each recovery."""
        done = self.cluster.run(self.cluster.by_password(user), "chaos", *words,
                                watchdog=5 * WATCHDOG)
        return done.returncode, done.stdout + done.stderr

    def when_healthy(self, *words: str, user: str = "monkey") -> tuple[int, str]:
        """A busy machine causes passing warnings, such as the one about clock-bound. The command
        then refuses to begin, and creates no files."""
        def attempt() -> tuple[int, str] | None:
            status, said = self.chaos(*words, user=user)
            has_begun = os.path.exists(words[words.index("--out") + 1])
            return None if "not healthy" in said and not has_begun else (status, said)
        outcome: tuple[int, str] = wait_until(attempt, lambda: f"health: {self.status()}",
                                              every=0.2)
        return outcome

    def expect_refusal(self, says: str, *words: str, user: str = "monkey") -> None:
        out = self.new_directory()
        start = self.chaos if "not healthy" in says else self.when_healthy
        status, said = start("--out", out, *words, user=user)
        expect(status == 2 and says in said and "injected" not in said, f"{status}: {said}")
        expect(not os.path.exists(out), "a refused run has written files")

    def report(self, verdict: str, *words: str) -> dict:
        """Runs one round of short faults."""
        status, said = self.when_healthy("--json", "--seconds", "1", "--fault-seconds", "2",
                                         "--out", self.new_directory(), *words)
        report: dict = json.loads(said)
        expect(report.get("verdict") == verdict, f"{said:.3000}")
        expect(status == ["PASS", "FAIL", "INCONCLUSIVE"].index(verdict), f"status {status}")
        return report

    @contextlib.contextmanager
    def running(self, *words: str) -> Iterator[subprocess.Popen]:
        """The command, from the moment when its first fault is injected."""
        out = self.new_directory()
        line = [*DIE_WITH_PARENT, self.cluster.binary, "chaos", "--out", out,
                "--node", self.cluster.admin_address(), *words]
        with contextlib.ExitStack() as stack:
            def begin() -> subprocess.Popen | None:
                p = stack.enter_context(subprocess.Popen(
                    line, env=environment(self.cluster.by_certificate("monkey")),
                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True))
                stack.callback(p.kill)
                if any(said.startswith("injected") for said in p.stdout or ()):
                    return p
                # The command has refused to begin: see when_healthy.
                expect(p.wait() == 2 and not os.path.exists(out), "no fault")
                return None
            yield wait_until(begin, lambda: f"a run begins: {self.status()}", every=0.5)

    def post(self, node: Node, path: str, form: dict) -> tuple[int, dict]:
        connection = HTTPSConnection(node.host, node.admin_port, timeout=WATCHDOG,
                                     context=self.cluster.tls)
        with contextlib.closing(connection):
            connection.request("POST", f"/v1/chaos{path}", urllib.parse.urlencode(form))
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())

    def announce(self, node: Node, kind: str, more: dict) -> tuple[int, dict]:
        """A fault of that node, which outlasts the case unless `more` says otherwise."""
        expect(self.post(node, "", {"run": RUN, "begin": 1})[0] == 200, "no lease")
        return self.post(node, "/fault",
                         {"run": RUN, "kind": kind, "nodes": node.id, "for-ms": 30000} | more)

    def stop(self) -> str:
        status, said = self.chaos("stop")
        expect(status == 0, said)
        return said

    def status(self) -> str:
        return str(self.cluster.run(self.cluster.by_certificate("admin"), "status").stdout)

    def wait_healthy(self) -> None:
        """Notes, such as the one about a slow disk, may stay for a while."""
        def is_healthy() -> bool:
            survey = self.nodes[0].ask("/v1/survey") or {}
            return (all(node.is_ready() for node in self.nodes) and "warnings" in survey
                    and all(w["kind"] == "note" for w in survey["warnings"]))
        wait_until(is_healthy, lambda: f"health: {self.status()}", every=0.2)

    def scratch_keyspaces(self) -> list[str]:
        names = (k["name"] for k in self.cluster.ask("/v1/keyspaces")["keyspaces"])
        return [name for name in names if name.startswith("chaos-")]

    def audit(self, node: Node) -> list[dict]:
        lines = Path(f"{node.dir}.audit").read_text(encoding="utf-8").split("\n")[:-1]
        return [json.loads(line) for line in lines]

    def set_flag(self, node: Node, is_on: bool) -> None:
        if (FLAG in node.flags) == is_on:
            return
        node.terminate()
        node.flags = [flag for flag in node.flags if flag != FLAG] + [FLAG] * is_on
        node.start()
        self.wait_healthy()

    def reset(self) -> None:
        """Undoes whatever a case has left."""
        self.cluster.make_whole()
        for node in self.nodes:
            self.set_flag(node, True)
        self.stop()
        self.wait_healthy()
