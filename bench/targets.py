"""Servers to measure, on this machine, and the load that measures them: `quorate bench load`, the same for all."""
import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "tests"))
from lib.cluster import DIE_WITH_PARENT, Cluster, Node, binary, is_free, run_limited
from lib.report import WATCHDOG, Failed, wait_until
from lib.resp import Client, Closed, RespError
from lib.tls import Authority

TICKS = os.sysconf("SC_CLK_TCK")


def cpu_seconds(pid: int) -> float:
    with open(f"/proc/{pid}/stat", encoding="ascii") as f:
        fields = f.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def resident_kb(pid: int, field: str = "VmRSS") -> int:
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith(f"{field}:"))


class Target:
    """An address, the processes that do its work, and what the load must know of it."""

    def __init__(self, name: str, port: int, pids: list[int], *flags: str, only: str = "") -> None:
        self.name, self.port, self.pids, self.flags = name, port, pids, list(flags)
        self.only = only  # shapes of load with this in their names

    def cpu_seconds(self) -> float:
        return sum(self.cpu_seconds_each())

    def cpu_seconds_each(self) -> list[float]:
        return [cpu_seconds(pid) for pid in self.pids]

    def written_bytes(self) -> int:
        """What these processes gave to the disk, whatever others do there."""
        total = 0
        for pid in self.pids:
            with open(f"/proc/{pid}/io", encoding="ascii") as f:
                total += next(int(line.split()[1]) for line in f if line.startswith("write_bytes:"))
        return total

    def load_words(self, *words: object) -> list[str]:
        return [binary(), "bench", "load", f"127.0.0.1:{self.port}", "--json", *self.flags, *map(str, words)]

    def load(self, *words: object, seconds: float = 60) -> dict:
        """What `quorate bench load` says with these flags. Errors of the server are the caller's to judge."""
        done = run_limited(self.load_words(*words), seconds)
        if not done.stdout and done.returncode:
            raise Failed(f"{self.name}: {done.stderr.strip()}")
        return json.loads(done.stdout) if done.stdout else {}


class Servers:
    """Starts servers on ports from `port` on, with their data under `directory`; ends them all."""

    def __init__(self, directory: str, port: int) -> None:
        self.directory, self.port = directory, port
        self.processes: list[subprocess.Popen] = []
        self.clusters: list[Cluster] = []

    def __enter__(self) -> "Servers":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
        for cluster in self.clusters:
            cluster.kill_all()
        for process in self.processes:
            process.wait()

    def next_port(self) -> int:
        while not is_free(self.port):
            self.port += 1
        self.port += 1
        return self.port - 1

    def place(self, name: str) -> str:
        path = os.path.join(self.directory, name)
        os.makedirs(path, exist_ok=True)
        return path

    def spawn(self, words: list[str], env: dict[str, str] | None = None) -> int:
        self.processes.append(subprocess.Popen(DIE_WITH_PARENT + words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                               env={**os.environ, **(env or {})}))
        return self.processes[-1].pid

    def authority(self) -> Authority:
        return Authority(os.path.join(self.directory, "certs"))

    def redis_with_tls(self, name: str, only: str) -> Target:
        chain, key = self.authority().node()
        trusted = self.authority().ca
        port = self.next_port()
        target = self.redis(name, "--tls-port", str(port), "--tls-cert-file", chain, "--tls-key-file", key, "--tls-ca-cert-file", trusted,
                            "--tls-auth-clients", "no")
        return Target(name, port, target.pids, "--tls-ca", trusted, only=only)

    def redis(self, name: str, *flags: str, env: dict[str, str] | None = None, seconds: float = WATCHDOG) -> Target:
        """One Redis with appendfsync always; it has so many seconds to read what it has."""
        port = self.next_port()
        pid = self.spawn([os.path.join(HERE, "peers", "redis.sh"), str(port), self.place(f"redis{port}"), *flags], env)

        def answers() -> bool:
            try:
                with Client("127.0.0.1", port, 1) as c:
                    return c.call("PING") == "PONG"
            except (Closed, TimeoutError):
                return False
        wait_until(answers, "Redis answers", watchdog=seconds)
        return Target(name, port, [pid])

    def redis_with_replicas(self, name: str, count: int, env: dict[str, str] | None = None) -> Target:
        """... and so many replicas; a write counts when one of them has it."""
        first = self.redis(name, env=env)
        others = [self.redis(name, "--replicaof", "127.0.0.1", str(first.port), env=env) for _ in range(count)]
        with Client("127.0.0.1", first.port, 5) as c:
            def attached() -> bool:
                c.call("SET", "here", "1")
                return c.call("WAIT", count, 1000) == count
            wait_until(attached, "replicas are attached")
        return Target(name, first.port, first.pids + [p for o in others for p in o.pids], "--wait", "1")

    def floor(self, name: str) -> Target:
        """bench/floor.c: a leader and two followers."""
        program = os.path.join(os.path.dirname(binary()), "floor")
        ports = [self.next_port() for _ in range(3)]
        logs = [os.path.join(self.place("floor"), str(p)) for p in ports]

        def listens(port: int) -> bool:
            with open("/proc/net/tcp", encoding="ascii") as f:
                return any(f":{port:04X} 00000000:0000 0A" in line for line in f)
        pids = []
        for port, log in list(zip(ports, logs))[1:] + [(ports[0], logs[0])]:
            pids.append(self.spawn([program, str(port), log] + ([str(p) for p in ports[1:]] if port == ports[0] else [])))
            wait_until(lambda at=port: listens(at), "the floor listens")
        return Target(name, ports[0], pids)

    def quorate(self, nodes: int, *flags: str, env: dict[str, str] | None = None, tls: Authority | None = None) -> Cluster:
        """A cluster that serves; clients go to its leader."""
        cluster = Cluster(self.place(f"quorate{self.port}"), nodes=nodes, flags=flags, offset=0)
        for node in cluster.nodes:
            node.redis_port, node.peer_port, node.admin_port = self.next_port(), self.next_port(), self.next_port()
            node.env = env or {}
        self.clusters.append(cluster)
        if tls:
            cluster.tls, cluster.command_flags = tls.context(), ["--tls-ca", tls.ca]
        cluster.start()
        return cluster


    def quorate_with_tls(self, nodes: int) -> Cluster:
        """On every port."""
        return self.quorate(nodes, *self.authority().node_flags(), tls=self.authority())


def target_of(cluster: Cluster, name: str, *flags: str, only: str = "") -> Target:
    return Target(name, cluster.leader().redis_port, [n.pid for n in cluster.nodes], *cluster.command_flags, *flags, only=only)
