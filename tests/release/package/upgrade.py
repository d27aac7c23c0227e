"""Three machines go from the first released package to today's, one after another, while a client writes. Each has a file system of its
own over the one that is given, and an address in this network; run by run.py in namespaces of their own:

    upgrade.py ROOT RELEASED.deb PLACE        ROOT has today's package and what it needs in /debs
"""
import os
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import http_get
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed, RespError

HOSTS = [f"10.0.0.{i}" for i in (1, 2, 3)]
PEERS = ",".join(f"{i + 1}={host}:7379" for i, host in enumerate(HOSTS))


def must(*words: str) -> str:
    done = subprocess.run(words, capture_output=True, text=True, timeout=3 * WATCHDOG, check=False)
    expect(done.returncode == 0, f"{' '.join(words)[:200]}: {(done.stdout + done.stderr)[-1500:]}")
    return done.stdout


class Machine:
    def __init__(self, root: str, place: str, number: int) -> None:
        self.number, self.host, self.root = number, HOSTS[number - 1], f"{place}/machine{number}"
        for name in ("", "-changes", "-work"):
            os.makedirs(self.root + name)
        must("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={root},upperdir={self.root}-changes,workdir={self.root}-work", self.root)
        must("mount", "-t", "proc", "proc", f"{self.root}/proc")

    def run(self, command: str) -> str:
        return must("chroot", self.root, "/bin/sh", "-c", command)

    def start(self) -> None:
        with open(f"{self.root}/node.log", "ab") as log:
            self.process = subprocess.Popen(["chroot", self.root, "quorate", "start", "--node", str(self.number), "--peers", PEERS, "--dir",
                                             "/var/lib/quorate", "--memory", "256MB", "--request-timeout", "60s"],
                                            stdout=log, stderr=subprocess.STDOUT)

    def is_ready(self) -> bool:
        expect(self.process.poll() is None, f"node {self.number} has ended: {self.log()}")
        try:
            return http_get(self.host, 8379, "/readyz")[0] == 200
        except OSError:
            return False

    def log(self) -> str:
        with open(f"{self.root}/node.log", encoding="utf-8") as f:
            return f.read()[-1500:]

    def upgrade(self) -> None:
        """As the package's scripts do it where there is systemd."""
        self.run("DEBIAN_FRONTEND=noninteractive dpkg --install /debs/*.deb")
        self.process.terminate()
        expect(self.process.wait(WATCHDOG) == 0, f"node {self.number} stops cleanly: {self.log()}")
        self.start()
        wait_until(self.is_ready, lambda: f"node {self.number} serves again: {self.log()}")


class Writer(threading.Thread):
    """One new key after another, at any machine; what was acknowledged is remembered."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.acknowledged: list[int] = []
        self.longest, self.stopping = 0.0, False

    def run(self) -> None:
        number, last = 0, time.monotonic()
        while not self.stopping:
            number += 1
            try:
                with Client(HOSTS[number % 3], 6379) as c:
                    for _ in range(100):
                        number += 1
                        reply = c.call("SET", f"k{number}", number)
                        if isinstance(reply, RespError):
                            break
                        self.acknowledged.append(number)
                        self.longest, last = max(self.longest, time.monotonic() - last), time.monotonic()
            except (Closed, OSError):
                time.sleep(0.02)

    def wait_for_more(self, count: int = 300) -> None:
        goal = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= goal, f"{count} more writes")


def main(root: str, released: str, place: str) -> None:
    machines = [Machine(root, place, i) for i in (1, 2, 3)]
    for m in machines:
        subprocess.run(["cp", released, f"{m.root}/released.deb"], check=True)
        m.run("dpkg --install /released.deb")
        m.start()
    for m in machines:
        wait_until(m.is_ready, lambda m=m: f"node {m.number} serves: {m.log()}")
    writer = Writer()
    writer.start()
    writer.wait_for_more()
    for m in machines:
        m.upgrade()
        writer.wait_for_more()
    level = machines[0].run("quorate version raise --node 10.0.0.1:8379; quorate version show --node 10.0.0.2:8379")
    writer.wait_for_more()
    writer.stopping = True
    writer.join()
    with Client(HOSTS[2], 6379) as c:
        lost = [n for n in writer.acknowledged if c.call("GET", f"k{n}") != b"%d" % n]
    expect(not lost, f"{len(lost)} of {len(writer.acknowledged)} acknowledged writes are lost, like {lost[:3]}")
    print(f"{len(writer.acknowledged)} writes, none lost; the longest wait was {writer.longest:.1f} s; {level.strip()}")
    print("ok")


if __name__ == "__main__":
    main(*sys.argv[1:])
