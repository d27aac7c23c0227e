#!/usr/bin/env python3
"""docs/how-to/kubeadm.md. kubeadm writes the certificates and manifests. The test is the kubelet:
it runs the commands of the manifests, for a single etcd member and a single API server."""
import os
import re
import shlex
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "operations/manual"))
from hosts import BIN
from lib.etcd import conda, program
from lib.report import expect, run_cases, wait_until
from operations.manual import run as manual
from pages import sections, text_of

VERSION = "1.34.3"
PKI = "/etc/kubernetes/pki"
ETCDCTL = (f"etcdctl --dial-timeout=60s --command-timeout=60s --cacert {PKI}/etcd/ca.crt "
           f"--cert {PKI}/apiserver-etcd-client.crt --key {PKI}/apiserver-etcd-client.key")


def programs():
    """The first call installs them, so it precedes the network namespace."""
    folder = conda(f"kubernetes-{VERSION}", f"kubernetes-server={VERSION}",
                   f"kubernetes-client={VERSION}")
    return {"etcd": program("etcd"), "kubeadm": folder / "kubeadm",
            "kube-apiserver": folder / "kube-apiserver"}


def run_phase(node, phase, etcd=""):
    Path(node.home, "kubeadm.yaml").write_text(f"""\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: {node.address}}}
nodeRegistration: {{name: n{node.number}, criSocket: "unix://{node.home}/none"}}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v{VERSION}
{etcd or f"etcd: {{local: {{dataDir: {node.home}/etcd}}}}"}
""", encoding="utf-8")
    node.run(f"kubeadm init phase {phase} --config kubeadm.yaml")


def command_of(node, name):
    manifest = node.run(f"cat /etc/kubernetes/manifests/{name}.yaml")
    return shlex.join([name, *re.findall(r"- (--\S+)", manifest)])


def make_control_plane(nodes):
    for name, path in programs().items():
        os.symlink(path, f"{BIN}/{name}")
    os.symlink("/etc/quorate/kubernetes", "/etc/kubernetes")  # each host has its own
    for node in nodes:
        node.run("mkdir -p /etc/quorate/kubernetes/pki/etcd")
        if node is nodes[0]:
            run_phase(node, "certs all")
        else:
            node.run(f"cp {nodes[0].dir}/etc/kubernetes/pki/etcd/ca.* {PKI}/etcd/")
            for name in "etcd-server", "etcd-healthcheck-client", "apiserver-etcd-client":
                run_phase(node, f"certs {name}")
        run_phase(node, "etcd local")
        run_phase(node, "control-plane apiserver")


def follow_guide(site):
    first = site.nodes[0]
    make_control_plane(site.nodes[:3])
    first.start(command_of(first, "etcd"), 2379)
    first.run(f"{ETCDCTL} --endpoints https://127.0.0.1:2379 put /before imported")
    site.follow(manual.SETTINGS, *sections(["kubeadm.md"]), watched=False,
                pages=["set-up-by-hand.md", "kubeadm.md"])
    first.servers[0].kill()
    anonymous = ETCDCTL.partition(" --cert ")[0]
    refusal = first.run(f"{anonymous} --endpoints https://10.0.0.1:2479 get /before", status=1)
    expect("user name is empty" in refusal, refusal)

    edited = command_of(first, "kube-apiserver")
    external = re.search(r"```yaml\n(.*?)```", text_of("kubeadm.md"), re.S)[1]
    run_phase(first, "control-plane apiserver", external)
    expect(command_of(first, "kube-apiserver") == edited, "an upgrade would change the flags")

    site.nodes[2].stop()
    etcdctl = f"{ETCDCTL} --endpoints https://10.0.0.2:2479"
    expect("imported" in first.run(f"{etcdctl} get /before"), "the key was not imported")
    first.run(f"{etcdctl} put /after 1 && {etcdctl} compaction 3")
    first.start(edited, 6443)
    ready = f"curl -s --cacert {PKI}/ca.crt https://10.0.0.1:6443/readyz || true"
    wait_until(lambda: first.run(ready) == "ok", "the API server is ready", every=1)


def guide(directory):
    with manual.new_site(directory, "kubeadm", True) as site:
        follow_guide(site)


if __name__ == "__main__":
    programs()
    manual.obstacle()
    run_cases("etcd-kubeadm", [("the commands of docs/how-to/kubeadm.md work", guide)])
