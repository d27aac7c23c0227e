"""A bare Debian in a directory, and commands in it that see neither this machine's network nor its processes."""
import glob
import os
import shlex
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import run_limited
from lib.report import WATCHDOG, Skip, expect

MINUTES = 60.0
# What people do first, with bash as the client: a bare system has no other one.
MAIN_JOB = r"""
set -eu
trap 'cat /tmp/said' ERR
cd /tmp
quorate version
: >/tmp/said
quorate demo --request-timeout 60s --dir /tmp/demo >/tmp/said 2>&1 &
for ((i = 0; i < 1200; i++)); do grep -q ^ready /tmp/said && break; sleep 0.1; done
grep ^ready /tmp/said
ask() { exec 3<>"/dev/tcp/127.0.0.1/$1"; printf '%s\r\nQUIT\r\n' "$2" >&3; head -n "$3" <&3 | tr -d '\r'; exec 3>&-; }
ask 6379 'SET greeting hello' 1
ask 6381 'GET greeting' 2
kill %1
wait %1
tail -n 1 /tmp/said
rm -r /tmp/demo
"""

# docs/how-to/install.md: three machines with member.yaml, one more with join.yaml. Here they are addresses of one.
MACHINES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]
BY_THE_EXAMPLES = r"""
set -eu
examples=/usr/share/doc/quorate/examples
cd /tmp
begin() { quorate start --config "$1" --dir "/tmp/$1.data" --memory 256MB >"$1.log" 2>&1 & }
nodes() { quorate node list --json --node 10.0.0.1:8379 2>/dev/null | grep -o '"redis" *: *"[^"]*"' | sort -u; }
quorate secret new >/etc/quorate/secret
for node in 1 2 3; do
    sed "s/^node: .*/node: $node/" $examples/member.yaml >$node.yaml
    begin $node.yaml
done
cp $examples/join.yaml 4.yaml
begin 4.yaml
for ((i = 0; i < 1200; i++)); do [ "$(nodes | wc -l)" = 4 ] && break; sleep 0.1; done
nodes
tail -n 2 ./*.log >&2
"""
# A directory to work in, and that of the example files. tests/operations/manual follows the install page itself.
WITH_TLS_AND_USERS = r"""
set -eu
mkdir "$1" && cd "$1"
export QUORATE_REQUEST_TIMEOUT=60s
quorate secret new >secret
for node in 1 2 3; do quorate cert create node $node 10.0.0.$node; done
for node in 1 2 3; do
    sed "s/^node: .*/node: $node/" "$2/member.yaml" >$node.yaml
    quorate start --config $node.yaml --dir data$node --memory 128MB --cluster-secret-file secret \
        --tls-cert certs/node-$node.crt --tls-key certs/node-$node.key --tls-ca certs/ca.crt >node$node.log 2>&1 &
done
ask() { quorate "$@" --node 10.0.0.1:8379 --tls-ca certs/ca.crt; }
for ((i = 0; i < 1200; i++)); do ask why-unavailable default >/dev/null 2>&1 && break; sleep 0.1; done
ask why-unavailable default >&2
ask user set app on '>secret' role=admin
ask user set default off
redis-cli -h 10.0.0.1 --tls --cacert certs/ca.crt --user app --pass secret SET greeting hello
"""
AS_THE_SERVICE = r"""
set -eu
install -d -o quorate -g quorate /var/lib/quorate
cd /var/lib/quorate
setpriv --reuid quorate --regid quorate --clear-groups quorate start --config /etc/quorate/quorate.yaml &
until (exec 3<>/dev/tcp/127.0.0.1/6379) 2>/dev/null; do kill -0 %1; sleep 0.1; done
kill %1
wait %1
"""


def must(words: list[str], seconds: float) -> str:
    done = run_limited(words, seconds)
    expect(done.returncode == 0, f"{shlex.join(words)[:200]} ended with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    return str(done.stdout)


class BareSystem:
    """Made by debootstrap; QUORATE_BARE_ROOT may name one to copy instead."""

    def __init__(self, place: str) -> None:
        self.root = f"{place}/root"
        if os.geteuid() != 0:
            raise Skip("only root can make a system in a directory")
        ready = os.environ.get("QUORATE_BARE_ROOT")
        if ready:
            must(["cp", "-a", ready, self.root], 5 * MINUTES)
            return
        if not shutil.which("debootstrap"):
            raise Skip("there is no debootstrap")
        with open("/etc/os-release", encoding="utf-8") as f:
            release = dict(line.strip().split("=", 1) for line in f if "=" in line)
        done = run_limited(["debootstrap", "--variant=minbase", release["VERSION_CODENAME"].strip('"'), self.root], 15 * MINUTES)
        if done.returncode:
            raise Skip(f"debootstrap failed: {done.stdout.strip()[-300:]}")

    def run(self, script: str, seconds: float = 10 * MINUTES, beside: list[str] | None = None) -> str:
        """`beside` is a command of this machine in the same network: it runs when the script has made the file /tmp/ready, and ends all."""
        there = f"mount -t proc proc {self.root}/proc; chroot {self.root} /bin/bash -c {shlex.quote(script)}"
        if beside:
            there += f" & until test -e {self.root}/tmp/ready; do kill -0 $! || exit 1; sleep 0.1; done; {shlex.join(beside)}"
        return in_a_network_of_its_own(there, seconds)

    def fetch(self, *packages: str) -> None:
        """Into /debs there, with what is missing there: apt works that out here, as the system has no network."""
        debs = f"{self.root}/debs"
        shutil.rmtree(debs, ignore_errors=True)
        os.makedirs(f"{debs}/partial")
        must(["apt-get", "install", "-y", "-q", "--no-install-recommends", "--download-only",
              "-o", f"Dir::State::status={self.root}/var/lib/dpkg/status", "-o", f"Dir::Cache::archives={debs}",
              "-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=", *packages], 5 * MINUTES)
        for package in packages:
            if os.path.isabs(package):
                shutil.copy(package, debs)

    def install(self, *packages: str) -> str:
        """As `apt install` does there."""
        self.fetch(*packages)
        return self.run("dpkg --install /debs/*.deb")


def in_a_network_of_its_own(command: str, seconds: float) -> str:
    """In namespaces that end with the command, and so does all it started."""
    addresses = "; ".join(f"ip address add {address}/32 dev lo" for address in MACHINES)
    return must(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child=KILL", "--mount-proc", "env", "-i",
                 "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "sh", "-c", f"ip link set lo up; {addresses}; {command}"], seconds)


def package_of(program: str, place: str) -> str:
    """What somebody has who packed the first released program: that came without a package."""
    stage = f"{place}/released"
    os.makedirs(f"{stage}/DEBIAN")
    os.makedirs(f"{stage}/usr/bin")
    shutil.copy(program, f"{stage}/usr/bin/quorate")
    with open(f"{stage}/DEBIAN/control", "w", encoding="utf-8") as f:
        f.write("Package: quorate\nVersion: 0.1.0\nArchitecture: amd64\nMaintainer: somebody <nobody@quorate.invalid>\nDescription: as released\n")
    must(["dpkg-deb", "--root-owner-group", "-Znone", "--build", stage, f"{stage}.deb"], WATCHDOG)
    return f"{stage}.deb"
