"""Containers as processes in namespaces: with the pod's user, no capabilities, a root directory
that they cannot write, and only the programs that the image has. All mounts are their own."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

from lib.cluster import binary
from lib.namespaces import must
from lib.report import WATCHDOG, wait_until

# Debian's essential packages, and openssl, which our package needs through ca-certificates.
PACKAGES = ("bash", "coreutils", "dash", "grep", "libc-bin", "openssl", "sed")
MEMLOCK_BYTES = 8 << 20  # the default of systemd, which container runtimes pass on


def make_image(root):
    for folder in "usr", "dev", "proc", "sys", "tmp", "etc/dns", "image/bin", "image/lib":
        (root / folder).mkdir(parents=True)
    for name in "bin", "lib", "lib64", "sbin":
        (root / name).symlink_to(f"usr/{name}")
    for path in re.findall(r"^(?:/usr)?/bin/.+", must("dpkg", "-L", *PACKAGES), re.M):
        (root / "image/bin" / Path(path).name).symlink_to(path)
    (root / "image/bin/quorate").touch()
    for library in re.findall(r"=> (/(?!usr/|lib)\S+)", must("ldd", binary())):
        shutil.copy(library, root / "image/lib")
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")
    (root / "etc/hosts").symlink_to("dns/hosts")


class Container:
    """`mounts` maps paths in the container to directories and whether they are read-only."""

    def __init__(self, root, prefix, mounts, user, variables, command, log):
        variables = {"PATH": "/image/bin", "LD_LIBRARY_PATH": "/image/lib", **variables}
        self.as_user = [
            "prlimit", f"--memlock={MEMLOCK_BYTES}", "setpriv", f"--reuid={user['runAsUser']}",
            "--regid=0", f"--groups={user['fsGroup']}", "--bounding-set=-all", "--no-new-privs",
            "env", "-i", *(f"{name}={value}" for name, value in variables.items())]
        steps = [["hostname", variables["HOSTNAME"]],
                 ["mount", "-t", "proc", "proc", f"{root}/proc"],
                 ["mount", "--rbind", "/dev", f"{root}/dev"],
                 ["mount", "--bind", binary(), f"{root}/image/bin/quorate"]]
        for path, (source, is_read_only) in sorted({"/usr": ("/usr", True), **mounts}.items()):
            steps += [["mkdir", "-p", f"{root}{path}"],
                      ["mount", "-o", "bind,ro" if is_read_only else "bind", str(source),
                       f"{root}{path}"]]
        steps.append(["exec", "chroot", str(root), *self.as_user, *command])
        self.log = log
        with open(log, "ab") as output:
            self.process = subprocess.Popen(
                [*prefix, "unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child",
                 "sh", "-ec", "\n".join(map(shlex.join, steps))],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.pid = None
        wait_until(lambda: self.has_ended() or self.find_pid(user["runAsUser"]), "a container")

    def find_pid(self, uid):
        own = self.process.pid
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            for pid in Path(f"/proc/{own}/task/{own}/children").read_text().split():
                if f"Uid:\t{uid}\t" in Path(f"/proc/{pid}/status").read_text():
                    self.pid = int(pid)
        return self.pid

    def has_ended(self):
        return self.process.poll() is not None

    def execute(self, command, seconds=WATCHDOG):
        return subprocess.run(
            ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--net", "--pid", "--root",
             "--wd", *self.as_user, *command],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds, check=False)

    def send(self, number):
        if self.pid and not self.has_ended():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self):
        self.send(signal.SIGKILL)
        self.process.wait(WATCHDOG)
