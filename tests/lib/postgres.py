"""A real PostgreSQL server, and the adapter for its table `products`."""
import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager

from lib.cluster import DIE_WITH_PARENT, run_limited
from lib.report import WATCHDOG, expect, wait_until


class Postgres:
    """A server with only a Unix socket. PostgreSQL refuses to run as root, and the user nobody may
    be unable to enter the suite's directory."""

    def __init__(self, *flags):
        self.flags = flags
        found = sorted(glob.glob("/usr/lib/postgresql/*/bin"))
        expect(found, "PostgreSQL is installed (tools/packages-test.txt)")
        self.bin, self.process = found[-1], None
        self.dir = tempfile.mkdtemp(prefix="quorate-postgres-", dir="/tmp")
        self.prefix = list(DIE_WITH_PARENT)
        if os.getuid() == 0:
            shutil.chown(self.dir, "nobody")
            self.prefix[1:1] = ["--reuid=nobody", "--regid=nogroup", "--clear-groups"]
        self.env = {"PGHOST": self.dir, "PGUSER": "test", "PGDATABASE": "postgres",
                    "PGPORT": "5432"}

    def __enter__(self):
        done = run_limited([*self.prefix, f"{self.bin}/initdb", "--no-sync", "--no-locale",
                            "-E", "UTF8", "-U", "test", f"{self.dir}/data"], cwd=self.dir)
        expect(not done.returncode, done.stderr)
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.dir)

    def start(self):
        self.process = subprocess.Popen(
            [*self.prefix, f"{self.bin}/postgres", "-D", f"{self.dir}/data", "-k", self.dir,
             "-h", "", "-p", "5432", "-F", *self.flags], cwd=self.dir, stderr=subprocess.DEVNULL)
        wait_until(lambda: not self.psql("SELECT 1").returncode, "PostgreSQL starts", every=0.1)

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(WATCHDOG)

    def psql(self, statement):
        return run_limited([f"{self.bin}/psql", "-XAtc", statement], env={**os.environ, **self.env})

    def sql(self, statement):
        done = self.psql(statement)
        expect(not done.returncode, done.stderr)
        return done.stdout

    def rows(self):
        rows = json.loads(self.sql("SELECT coalesce(json_agg(p), '[]') FROM products p"))
        return {f"product:{row['id']}": {name: str(value) for name, value in row.items()
                                         if value is not None}
                for row in rows}


def adapter_command(s, space, *options, key="id", port=None, binary=None):
    node = s.cluster.nodes[0]
    return [*DIE_WITH_PARENT, binary or s.cluster.binary, "origin", "postgres", space.name,
            "table=products", f"key={key}", "prefix=product:",
            f"listen=127.0.0.1:{port or s.ports[5]}", *options,
            "--node", f"{node.host}:{node.admin_port}", *s.cluster.command_flags]


@contextmanager
def adapter(s, database, space, *options, key="id", port=None, binary=None, **env):
    """Yields the path of its log."""
    path = os.path.join(s.cluster.dir, f"adapter-{space.name}.log")
    with open(path, "w", encoding="utf-8") as log:
        process = subprocess.Popen(
            adapter_command(s, space, *options, key=key, port=port, binary=binary),
            env={**os.environ, **database.env, **env}, stdout=log, stderr=log)
    try:
        wait_until(lambda: "url=" in read(path) or process.poll() is not None, "the adapter starts")
        expect(process.poll() is None, read(path))
        yield path
    finally:
        process.terminate()
        status = process.wait(WATCHDOG)
    expect(not status, f"the adapter's status is {status} after {read(path)!r}")


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()
