"""docs/install.md: three nodes with TLS, by its own words. Its machines are addresses in a network of their own."""
import os
import re
import shutil

from lib.cluster import ROOT, binary, run_limited
from lib.report import WATCHDOG, Skip, expect

NETWORK = """
ip link set lo up
for node in 1 2 3; do ip address add 10.0.0.$node/32 dev lo; done
"""
# Where quorate is, where the steps are, where the example files are.
SCRIPT = r"""
set -eu
export PATH="$1:$PATH" QUORATE_REQUEST_TIMEOUT=60s
cd "$2"
. ./0.sh
quorate secret new >secret
for node in 1 2 3; do
    mkdir "etc$node"
    cp secret "etc$node"
    here() { sed "s|/etc/quorate|$PWD/etc$node|g; s|node-1|node-$node|g; s|-o quorate||" "$1"; }
    here 1.sh >"install$node.sh"
    (cd certs && . "../install$node.sh")
    { sed "s/^node: .*/node: $node/; s|^dir: .*|dir: $PWD/data$node|; s/^memory: .*/memory: 128MB/; s|/etc/quorate|$PWD/etc$node|" "$3/member.yaml"; here yaml; } >"$node.yaml"
    quorate start --config "$node.yaml" >"node$node.log" 2>&1 &
done
for ((i = 0; i < 1200; i++)); do
    redis-cli -h 10.0.0.3 --tls --cacert certs/ca.crt GET greeting >/dev/null 2>&1 && quorate status --node 10.0.0.1:8379 --tls-ca certs/ca.crt >/dev/null 2>&1 && break
    sleep 0.1
done
. ./2.sh
"""


def write_steps(place):
    """The section's examples, as files that SCRIPT runs."""
    os.makedirs(place)
    with open(os.path.join(ROOT, "docs", "install.md"), encoding="utf-8") as f:
        section = f.read().partition("## Three nodes with TLS\n")[2].partition("\n## ")[0]
    files = [("yaml", text) for text in re.findall(r"```yaml\n(.*?)```", section, re.S)]
    files += [(f"{i}.sh", text) for i, text in enumerate(re.findall(r"```sh\n(.*?)```", section, re.S))]
    expect([name for name, _ in files] == ["yaml", "0.sh", "1.sh", "2.sh"], "the section has other steps now")
    for name, text in files:
        with open(os.path.join(place, name), "w", encoding="utf-8") as f:
            f.write(text)


def follows_the_manual(directory):
    if os.geteuid() != 0 or not shutil.which("ip"):
        raise Skip("only root can make a network")
    place = os.path.join(directory, "manual")
    write_steps(place)
    done = run_limited(["unshare", "--net", "--pid", "--fork", "--kill-child=KILL", "--mount-proc", "bash", "-c", NETWORK + SCRIPT, "-", os.path.dirname(binary()), place, f"{ROOT}/share/examples"], 3 * WATCHDOG)
    expect(done.returncode == 0 and done.stdout.endswith("OK\n"), f"{done.stdout[-1500:]}{done.stderr[-1500:]}")
    expect("orders" in done.stdout or "3 nodes" in done.stdout, f"status says {done.stdout[-1500:]}")


MANUAL = [("docs/install.md starts three nodes with TLS, word by word", follows_the_manual)]
