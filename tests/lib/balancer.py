"""`quorate proxy`, `quorate service run` and HAProxy as child processes beside a cluster."""

import itertools
import os
import signal
import socket
import subprocess

from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT, http_get, is_free, port_range
from lib.report import WATCHDOG, Failed, wait_until

_numbers = itertools.count(1)
_ports = itertools.count(port_range()[1] - 1, -1)


def free_port(cluster):
    """Never the same one twice, and none that the cluster may take later."""
    for port in _ports:
        if (port - EXTRA_PORT - cluster.offset) % 1000 >= 20 and is_free(port):
            return port
    raise Failed("no free port")


def is_listening(port):
    try:
        socket.create_connection(("127.0.0.1", port), WATCHDOG).close()
    except OSError:
        return False
    return True


class Child:
    """Its log is named so that a failed case prints it."""

    def __init__(self, cluster, name, words, env=None):
        self.words, self.env = [str(word) for word in words], env
        self.log_path = os.path.join(cluster.dir, f"node-{name}-{next(_numbers)}.log")
        self.start()

    def start(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*DIE_WITH_PARENT, *self.words],
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    @property
    def pid(self):
        return self.process.pid

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def wait_for(self, condition, what):
        def holds():
            if self.process.poll() is not None:
                raise Failed(f"{self.words[:2]} ended with {self.process.returncode}: {self.log()}")
            return condition()

        return wait_until(holds, what)

    def terminate(self):
        self.process.send_signal(signal.SIGTERM)

    def wait(self):
        return self.process.wait(WATCHDOG)

    def kill9(self):
        self.process.kill()
        self.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill9()


def cluster_flags(cluster):
    node = cluster.node(1)
    return ["--node", f"{node.host}:{node.admin_port}", *cluster.command_flags]


class Proxy(Child):
    def __init__(self, cluster, *flags, env=None, prefix=()):
        self.admin_port = free_port(cluster)
        self.dir = os.path.join(cluster.dir, f"proxy-{self.admin_port}")
        super().__init__(
            cluster,
            "proxy",
            [
                *prefix,
                cluster.binary,
                "proxy",
                "--admin",
                f"127.0.0.1:{self.admin_port}",
                "--dir",
                self.dir,
                *cluster_flags(cluster),
                *flags,
            ],
            env,
        )
        self.wait_ready()

    def wait_ready(self):
        self.wait_for(
            lambda: (
                is_listening(self.admin_port)
                and http_get("127.0.0.1", self.admin_port, "/readyz")[0] == 200
            ),
            "the proxy is ready",
        )

    def values(self, name, label=""):
        """The lines of the metric quorate_proxy_NAME that contain `label`."""
        lines = http_get("127.0.0.1", self.admin_port, "/metrics")[1].splitlines()
        return [
            float(line.split()[-1])
            for line in lines
            if line.replace("{", " ").split()[0] == f"quorate_proxy_{name}" and label in line
        ]

    def wait_backends(self, count, route=1):
        self.wait_for(
            lambda: len(self.values("backend_active", f'route="{route}"')) == count,
            f"route {route} has {count} backends",
        )


def service_run(cluster, name, port, *settings, command=()):
    return Child(
        cluster,
        "service",
        [
            cluster.binary,
            "service",
            "run",
            name,
            f"port={port}",
            *settings,
            *cluster_flags(cluster),
            *(["--", *command] if command else []),
        ],
    )


def haproxy(cluster, sections, port, prefix=()):
    """With one thread. Returns once it listens on `port`."""
    path = os.path.join(cluster.dir, f"haproxy-{port}.cfg")
    with open(path, "w", encoding="ascii") as file:
        file.write(
            "global\n nbthread 1\n maxconn 400\ndefaults\n mode http\n timeout connect 60s\n"
            f" timeout client 120s\n timeout server 120s\n{sections}\n"
        )
    child = Child(cluster, "haproxy", [*prefix, "haproxy", "-db", "-f", path])
    child.wait_for(lambda: is_listening(port), "HAProxy listens")
    return child


def fast_backends(cluster, ports):
    """One process that answers each request with the number of its port."""
    return haproxy(
        cluster,
        "".join(
            f"frontend f{port}\n bind 127.0.0.1:{port}\n"
            f" http-request return status 200 content-type text/plain string {port}\n"
            for port in ports
        ),
        ports[-1],
    )
