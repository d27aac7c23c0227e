"""Hosts with the package installed. Each has a network namespace, its own /etc/quorate,
/var/lib/quorate and home directory, and a terminal at which a person answers the prompts. All
mounts are in the script's own namespace. Three programs are stand-ins: systemctl, scp, editor."""
import contextlib
import os
import pty
import re
import select
import shutil
import signal
import subprocess

from lib.cluster import ROOT, binary
from lib.namespaces import Network, mount_tmpfs, must
from lib.report import WATCHDOG, expect

PASSWORD = "correct-horse"
PROMPT = re.compile(r"(assword[^\n]*|Once more): $")
UID = 64379
BIN = "/run/bin"
# Small nodes, and requests that outlast a busy machine.
TUNING = "QUORATE_MEMORY=256MB QUORATE_REQUEST_TIMEOUT=60s"

STAND_INS = {
    # The unit's command, as its user and without the caller's variables.
    "systemctl": f"""
[ "$*" = "enable --now quorate" ]
unit() {{ sed -n "s/^$1=//p" {ROOT}/share/systemd/quorate.service; }}
cd "$(unit WorkingDirectory)"
setsid env -i PATH="$PATH" {TUNING} setpriv --reuid "$(unit User)" --regid "$(unit Group)" \\
    --clear-groups $(unit ExecStart) </dev/null >>"$HOSTS/node$HOST.log" 2>&1 &
echo $! >"$HOSTS/$HOST/pid"
until ss -Hltn | grep -q :8379; do kill -0 $!; sleep 0.05; done
""",
    "scp": """
target=${!#}; address=${target%%:*}; path=${target#*:}
case $path in /etc/quorate*) path=etc${path#/etc/quorate} ;; *) path=home/$path ;; esac
cp "${@:1:$#-1}" "$HOSTS/${address##*.}/$path"
""",
    "editor": 'sed -i "s/^node: .*/node: $HOST/" "$1"\n',
}


class ManualNetwork(Network):
    subnet = "10.0.0"


def install_package(directory: str) -> None:
    """After the network, which mounts a new /run."""
    layers = os.path.join(directory, "layers")
    os.mkdir(layers)
    mount_tmpfs(layers, "16m")
    for i, path in enumerate(("/etc", "/var/lib", "/usr/share/doc")):
        for part in ("upper", "work"):
            os.mkdir(f"{layers}/{part}{i}")
        must("mount", "-t", "overlay", "overlay", path, "-o",
             f"lowerdir={path},upperdir={layers}/upper{i},workdir={layers}/work{i}")
        os.makedirs(f"{path}/quorate", exist_ok=True)
    must("umount", "--lazy", layers)
    shutil.copytree(f"{ROOT}/share/examples", "/usr/share/doc/quorate/examples", dirs_exist_ok=True)
    for path, line in (("/etc/passwd", f"quorate:x:{UID}:{UID}::/:/bin/false\n"),
                       ("/etc/group", f"quorate:x:{UID}:\n")):
        with open(path, encoding="utf-8") as f:
            others = [row for row in f if not row.startswith("quorate:")]
        with open(path, "w", encoding="utf-8") as f:
            f.writelines([*others, line])
    os.mkdir(BIN)
    for name, text in {**STAND_INS, "quorate": ""}.items():
        with open(os.open(f"{BIN}/{name}", os.O_WRONLY | os.O_CREAT, 0o755), "w") as f:
            f.write(f"#!/bin/bash\nset -eu\n{text}")
    must("mount", "--bind", binary(), f"{BIN}/quorate")


class Host:
    def __init__(self, network: Network, directory: str, number: int) -> None:
        self.network, self.hosts, self.number = network, directory, number
        self.address = network.address(number)
        self.dir = os.path.join(directory, str(number))
        self.home = os.path.join(self.dir, "home")
        self.foreground: subprocess.Popen[bytes] | None = None
        for part in ("etc", "data", "home"):
            os.makedirs(os.path.join(self.dir, part))
        os.chown(os.path.join(self.dir, "data"), UID, UID)

    def shell(self, command: str) -> list[str]:
        """Variables that a command exports stay for the next."""
        return [*self.network.prefix(self.number), "env", "-i", "TERM=dumb",
                f"PATH={BIN}:{os.environ['PATH']}", f"HOSTS={self.hosts}", f"HOST={self.number}",
                "bash", "-ec", f"""
            mount --bind {self.dir}/etc /etc/quorate; mount --bind {self.dir}/data /var/lib/quorate
            if [ -e {self.dir}/exported ]; then . {self.dir}/exported; fi
            cd {self.home}
            {command}
            status=$?; export -p >{self.dir}/exported; exit $status"""]

    def run(self, command: str) -> str:
        """At a terminal. It must succeed."""
        words = self.shell(command)
        pid, terminal = pty.fork()
        if pid == 0:
            os.execvp(words[0], words)
        said = ""
        with contextlib.suppress(OSError):  # the command has ended
            while select.select([terminal], [], [], WATCHDOG)[0]:
                said += os.read(terminal, 65536).decode(errors="replace")
                if PROMPT.search(said):
                    os.write(terminal, f"{PASSWORD}\n".encode())
                    said += "\n"
            os.kill(pid, signal.SIGKILL)
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.close(terminal)
        expect(status == 0 and not re.search(r"\(error\)|AUTH failed", said),
               f"on {self.address}: {command}: {status} {said[-1500:]}")
        return said

    def start(self, command: str) -> None:
        """A node that runs until it is stopped."""
        with open(os.path.join(self.hosts, f"node{self.number}.log"), "ab") as log:
            self.foreground = subprocess.Popen(self.shell(f"exec env {TUNING} {command}"),
                                               stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def ports(self) -> set[int]:
        """The TCP ports at which it listens."""
        rows = self.network.inside(self.number, "ss", "-Hltn").splitlines()
        return {int(row.split()[3].rpartition(":")[2]) for row in rows}

    def stop(self) -> None:
        if self.foreground:
            self.foreground.kill()
            self.foreground.wait()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            with open(os.path.join(self.dir, "pid"), encoding="ascii") as f:
                os.kill(int(f.read()), signal.SIGKILL)
