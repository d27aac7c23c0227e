"""Hosts with the package installed. Each has a network namespace, its own directories of
the services and home directory, and a terminal at which a person answers the prompts. All
mounts are in the script's own namespace. Scripts replace systemctl, scp, editor and docker."""
import contextlib
import os
import pty
import re
import select
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from lib.cluster import ROOT, binary
from lib.namespaces import Network, mount_tmpfs, must
from lib.report import WATCHDOG, expect, wait_until

PASSWORD = "correct-horse"
PROMPT = re.compile(r"(password|once more)[^\n]*: $", re.I)
UID = 64379
USERS = {"quorate": UID, "quorate-backup": UID + 1}
MOUNTS = {"etc": "/etc/quorate", "data": "/var/lib/quorate", "default": "/etc/default",
          "agent-etc": "/etc/quorate-backup", "agent": "/var/lib/quorate-backup",
          "backups": "/var/backups"}
BIN = "/run/bin"
# Small nodes, and requests that outlast a busy machine.
TUNING = "QUORATE_MEMORY=256MB QUORATE_REQUEST_TIMEOUT=60s"

STAND_INS = {
    # The unit's command, with its user, its directory and its variables.
    "systemctl": f"""
unit=${{!#}}; pid_file=$HOSTS/$HOST/$unit.pid; instance=${{unit#*@}}
get() {{ sed -n "s/%i/$instance/; s/^$1=-\\?//p" {ROOT}/share/systemd/${{unit/@*/@}}.service; }}
is_running() {{ grep -qs '^State:.[^Z]' /proc/"$(cat "$pid_file" 2>&-)"/task/*/status; }}
case $1 in
disable) for unit in "${{@:3}}"; do "$0" stop "$unit"; done; exit ;;
restart | stop) kill "$(cat "$pid_file")"; while is_running; do sleep 0.05; done ;;
*) [ "$1 $2" = "enable --now" ] ;;
esac
if [ "$1" = stop ] || is_running; then exit; fi
chown "$(get User):$(get Group)" "/var/lib/$(get StateDirectory)"
cd "$(get WorkingDirectory)"
banners() {{ grep -acs '^quorate [0-9]' "$HOSTS/node$HOST.log" || true; }}
before=$(banners)
setsid env -i PATH="$PATH" {TUNING} bash -ac "if [ -e $(get EnvironmentFile) ]; then
    . $(get EnvironmentFile); fi; exec setpriv --reuid $(get User) --regid $(get Group) \\
    --clear-groups $(get ExecStart)" </dev/null >>"$HOSTS/node$HOST.log" 2>&1 &
echo $! >"$pid_file"
until grep -qs ^quorate /proc/$!/comm; do kill -0 $!; sleep 0.05; done
has_started() {{ [ "$(banners)" -gt "${{before:-0}}" ] && ss -Hltn | grep -q :8379; }}
until [ "$unit" != quorate ] || has_started; do kill -0 $!; sleep 0.05; done
""",
    "scp": """
target=${!#}; address=${target%%:*}; path=${target#*:}
case $path in /etc/quorate*) path=etc${path#/etc/quorate} ;; *) path=home/$path ;; esac
cp "${@:1:$#-1}" "$HOSTS/${address##*.}/$path"
""",
    "editor": 'sed -i "s/^node: .*/node: $HOST/" "$1"\n',
    # The container nN is host N, with the variables, user and entry point of the Containerfile.
    "docker": f"""
image() {{ sed -n "s/^$1 //p" {ROOT}/share/container/Containerfile | tr -d '[]"'; }}
verb=$1; shift
case $verb in
network) exit ;;
exec) exec ip netns exec "node${{1#n}}" env -i PATH="$PATH" $(image ENV) "${{@:2}}" ;;
esac
[ "$verb $1" = "run -d" ]; shift
while [ "$1" != quorate ]; do
    case $1 in --name) n=${{2#n}} ;; -v) volume=${{2#*:}} ;; --network | -p) ;; *) exit 1 ;; esac
    shift 2
done
mount --bind "$HOSTS/$n/data" "$volume"
chown "$(image USER)" "$volume"
setsid ip netns exec "node$n" env -i PATH="$PATH" {TUNING} $(image ENV) \\
    setpriv --reuid "$(image USER)" --regid "$(image USER)" --clear-groups \\
    $(image ENTRYPOINT) "${{@:2}}" </dev/null >>"$HOSTS/node$n.log" 2>&1 &
echo $! >"$HOSTS/$n/quorate.pid"
until ip netns exec "node$n" ss -Hltn | grep -q :8379; do kill -0 $!; sleep 0.05; done
""",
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
    must("umount", "--lazy", layers)
    for path in (*MOUNTS.values(), "/run/systemd/system"):
        os.makedirs(path, exist_ok=True)
    shutil.copytree(f"{ROOT}/share/examples", "/usr/share/doc/quorate/examples", dirs_exist_ok=True)
    for path, line in (("/etc/passwd", "{0}:x:{1}:{1}::/:/bin/false\n"),
                       ("/etc/group", "{0}:x:{1}:\n")):
        with open(path, encoding="utf-8") as f:
            others = [row for row in f if row.partition(":")[0] not in USERS]
        with open(path, "w", encoding="utf-8") as f:
            f.writelines([*others, *(line.format(*user) for user in USERS.items())])
    with open("/etc/hosts", "w", encoding="utf-8") as f:
        f.writelines(["127.0.0.1 localhost\n", *(f"10.0.0.{n} n{n}\n" for n in (1, 2, 3))])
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
        self.servers: list[subprocess.Popen[bytes]] = []
        for part in (*MOUNTS, "home"):
            os.makedirs(os.path.join(self.dir, part))
        os.chown(os.path.join(self.dir, "data"), UID, UID)

    def shell(self, command: str) -> list[str]:
        """Variables that a command exports stay for the next."""
        mounts = "; ".join(f"mount --bind {self.dir}/{part} {at}" for part, at in MOUNTS.items())
        return [*self.network.prefix(self.number), "env", "-i", "TERM=dumb",
                "AWS_EC2_METADATA_DISABLED=true",
                f"PATH={BIN}:{os.environ['PATH']}", f"HOSTS={self.hosts}", f"HOST={self.number}",
                f"ADDRESS={self.address}", "bash", "-ec", f"""
            {mounts}
            if [ -e {self.dir}/exported ]; then . {self.dir}/exported; fi
            cd {self.home}
            {command}
            status=$?; export -p >{self.dir}/exported; exit $status"""]

    def run(self, command: str, status: int = 0, until: Callable[[], bool] | None = None) -> str:
        """At a terminal. The command must end with `status`, or else run until `until` holds and
        Ctrl-C is pressed."""
        words = self.shell(command)
        pid, terminal = pty.fork()
        if pid == 0:
            os.execvp(words[0], words)
        said = ""

        def read(seconds: float) -> bool:
            nonlocal said
            if not select.select([terminal], [], [], seconds)[0]:
                return False
            said += os.read(terminal, 65536).decode(errors="replace")
            if PROMPT.search(said):
                os.write(terminal, f"{PASSWORD}\n".encode())
                said += "\n"
            return True

        interrupted = False
        with contextlib.suppress(OSError):  # the command has ended
            if until:
                wait_until(lambda: not read(0.2) and until(), lambda: f"{command}: {said}")
                os.write(terminal, b"\x03")
                interrupted = True
            while read(WATCHDOG):
                pass
            os.kill(pid, signal.SIGKILL)
        ended = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.close(terminal)
        as_expected = interrupted and ended != -signal.SIGKILL if until else ended == status
        expect(as_expected and not re.search(r"\(error\)|AUTH failed", said),
               f"on {self.address}: {command}: {ended} {said[-1500:]}")
        return said

    def run_unattended(self, command: str) -> None:
        """Without a terminal, so also from a thread."""
        must(*self.shell(command))

    def start(self, command: str, port: int) -> None:
        """A server that runs until the host is stopped."""
        with open(os.path.join(self.hosts, f"node{self.number}.log"), "ab") as log:
            self.servers.append(subprocess.Popen(self.shell(f"exec {command}"),
                                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        wait_until(lambda: port in self.ports(), f"{command} listens")

    def ports(self) -> set[int]:
        """The TCP ports at which other hosts can reach it."""
        rows = self.network.inside(self.number, "ss", "-Hltn").splitlines()
        return {int(row.split()[3].rpartition(":")[2]) for row in rows
                if not row.split()[3].startswith("127.")}

    def stop(self) -> None:
        for server in self.servers:
            server.kill()
            server.wait()
        for path in Path(self.dir).glob("*.pid"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(path.read_text()), signal.SIGKILL)
