"""A cluster with a schedule that has an archive, and the schedule's agent."""

import contextlib
import json
import os
from pathlib import Path

from lib.backup_agent import archive_status, await_point, running_agent
from lib.cluster import LONG_REQUEST_TIMEOUT, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import RespError
from lib.topics import master_key


class Site(FourProtocols):
    def __init__(self, directory, nodes=1, flags=(), **options):
        os.makedirs(directory, exist_ok=True)
        flags = ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *flags]
        super().__init__(directory, nodes, flags, **options)
        self.repository = str(Path(directory, "our-archive"))  # named like its subdirectory
        self.key_flags = [*master_key(directory), "--keys", f"{directory}/backup.keys"]
        self.scratch = Path(directory, "scratch")
        self.variables = {"TMPDIR": str(self.scratch), "TZ": "UTC"}

    def start(self):
        self.scratch.mkdir()
        super().start()
        administer(self, "settings", "chunk-groups=4", "drop=keep")

    def make_keyspace(self, name, *settings):
        self.run("ks", "create", name, f"replicas={len(self.nodes)}", *settings, "--accept-risk")

    def serving_node(self):
        return next(n for n in self.nodes if n.serving())

    def run(self, *words, status=0, says=()):
        """Both outputs of a command that must exit with `status`."""
        at = ["--node", f"127.0.0.1:{self.serving_node().admin_port}", *self.command_flags]
        line = [self.binary, *map(str, words), *at]
        done = run_limited(line, 5 * WATCHDOG, env=os.environ | self.variables)
        said = done.stdout + done.stderr
        is_right = status in (None, done.returncode) and all(text in said for text in says)
        expect(is_right, f"{words} exits with {done.returncode}, wanted {status}, {says}: {said}")
        return said

    @contextlib.contextmanager
    def selected(self, keyspace):
        with self.serving_node().client() as client:
            wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
            yield client

    def redis(self, keyspace, *commands):
        """The reply to the last command, each of which is a text or a tuple of words."""
        with self.selected(keyspace) as client:
            replies = client.pipeline([c.split() if isinstance(c, str) else c for c in commands])
        expect(not any(isinstance(r, RespError) for r in replies), f"{keyspace}: {replies[-3:]}")
        return replies[-1]

    def schedule(self, *options, keep="1h"):
        if self.repository.startswith("/"):
            os.makedirs(self.repository, exist_ok=True)
        words = f"to={self.repository}", "every=1h", f"keep={keep}", "archive=on", *options
        wait_until(lambda: "is set" in self.run("schedule", "set", "main", *words), "the schedule")

    def agent(self, *flags, node=None):
        env = os.environ | self.variables
        return running_agent(self, "main", *self.key_flags, *flags, node=node, env=env)

    @contextlib.contextmanager
    def archiving(self, *options, keep="1h", flags=()):
        self.schedule(*options, keep=keep)
        with self.agent(*flags) as agent:
            self.await_point()
            yield agent

    def archive(self):
        return archive_status(self)

    def await_point(self):
        return await_point(self)

    def listed(self, *keyspaces):
        return json.loads(self.run("restore", self.repository, *keyspaces, "--list", "--json"))

    def restore(self, at, *words, source=None, **expected):
        source = source or self
        flags = ["--at", at, "--accept-risk", *source.key_flags]
        said = self.run("restore", source.repository, *words, *flags, **expected)
        expect(not list(self.scratch.iterdir()), "the restore has left files in TMPDIR")
        return said

    def files(self, pattern):
        return sorted(Path(self.repository).glob(f"main-*-archive/{pattern}"))


@contextlib.contextmanager
def started(directory, nodes=1, flags=(), **options):
    with Site(directory, nodes, flags, **options) as site:
        site.start()
        yield site
