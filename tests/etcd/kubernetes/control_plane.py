"""kube-apiserver and kube-controller-manager on three nodes. There is no kubelet, so pods exist
but do not run."""
import contextlib
import json
import secrets
import subprocess
from pathlib import Path
from urllib.parse import quote

from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT, free_offset, run_limited
from lib.etcd import EtcdApiCluster, cluster_under_test, conda
from lib.recover import recover
from lib.report import expect, wait_until

VERSION = "1.34.3"
PODS, PAGE = 100, 7
PODS_PATH = "/api/v1/namespaces/shop/pods"
CONTROLLERS = "deployment,replicaset,namespace,serviceaccount,garbagecollector"
CONVERGENCE = 600  # a watchdog: controllers back off after errors


class ControlPlane(contextlib.ExitStack):
    def __init__(self, directory):
        super().__init__()
        self.dir = Path(directory)
        self.bin = conda(f"kubernetes-{VERSION}", f"kubernetes-server={VERSION}",
                         f"kubernetes-client={VERSION}")
        self.config = self.dir / "kubeconfig"
        self.children = []

    def spawn(self, name, *flags):
        with (self.dir / f"{name}.log").open("w") as log:
            child = subprocess.Popen([*DIE_WITH_PARENT, self.bin / name, *flags],
                                     stdout=log, stderr=log)
        self.enter_context(child)
        self.callback(child.kill)
        self.children.append(child)

    def start(self, endpoints, elects=False):
        port, token = EXTRA_PORT + free_offset(0, 1), secrets.token_hex()
        key, tokens, certs = self.dir / "accounts.key", self.dir / "tokens.csv", self.dir / "certs"
        run_limited(["openssl", "genrsa", "-out", key, "2048"]).check_returncode()
        tokens.write_text(f"{token},admin,admin,system:masters\n")
        server = {"server": f"https://127.0.0.1:{port}",
                  "certificate-authority": f"{certs}/apiserver.crt"}
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.spawn("kube-apiserver", f"--etcd-servers={endpoints}", f"--secure-port={port}",
                   "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
                   f"--cert-dir={certs}", f"--token-auth-file={tokens}",
                   "--authorization-mode=RBAC", "--service-account-issuer=https://127.0.0.1",
                   f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}")
        wait_until(lambda: self.kubectl("get", "--raw", "/readyz").stdout == "ok",
                   "kube-apiserver is ready", 1, CONVERGENCE)
        self.spawn("kube-controller-manager", f"--kubeconfig={self.config}", "--secure-port=0",
                   f"--leader-elect={elects}", f"--controllers={CONTROLLERS}")

    def kubectl(self, *words):
        for child in self.children:
            expect(child.poll() is None, f"{child.args[len(DIE_WITH_PARENT)]} ended")
        return run_limited([self.bin / "kubectl", f"--kubeconfig={self.config}",
                            f"--cache-dir={self.dir}/cache", *words])

    def must(self, *words):
        done = self.kubectl(*words)
        expect(done.returncode == 0, f"kubectl {' '.join(words)}: {done.stderr}")
        return done.stdout

    def pods(self):
        done = self.kubectl("get", "pods", "-n", "shop", "-o", "name")
        return [line.removeprefix("pod/") for line in done.stdout.split()]

    def page(self, token=""):
        path = f"{PODS_PATH}?limit={PAGE}&continue={quote(token)}"
        return json.loads(wait_until(lambda: self.kubectl("get", "--raw", path).stdout, path, 0.5))


def kill_leader(cluster):
    """The node that was killed before comes back first."""
    cluster.start()
    cluster.etcd_leader().kill9()


def paged_names(plane, cluster):
    page = plane.page()
    kill_leader(cluster)
    names = []
    while True:
        names += [pod["metadata"]["name"] for pod in page["items"]]
        if not (token := page["metadata"].get("continue")):
            return names
        left = page["metadata"]["remainingItemCount"]
        expect(left == PODS - len(names), f"{left} pods remain after {len(names)}")
        page = plane.page(token)


def control_plane(directory):
    with cluster_under_test(f"{directory}/plane") as cluster, ControlPlane(cluster.dir) as plane:
        cluster.start()
        plane.start(cluster.endpoints())
        plane.must("create", "namespace", "shop")
        leader = cluster.etcd_leader()
        plane.must("create", "deployment", "web", "-n", "shop", "--image=web", f"--replicas={PODS}")
        begun = wait_until(plane.pods, "the first pods", 0.2, CONVERGENCE)
        leader.kill9()
        print(f"    the leader was killed at {len(begun)} pods", flush=True)

        def is_complete():
            status = "-o=jsonpath={.status.replicas}"
            counted = plane.kubectl("get", "deployment", "web", "-n", "shop", status).stdout
            return counted == str(PODS) and len(pods := plane.pods()) == PODS and pods

        pods = wait_until(is_complete, f"{PODS} pods", 1, CONVERGENCE)
        expect(paged_names(plane, cluster) == sorted(pods), "the pages differ from the list")

        cluster.start()
        leader = cluster.etcd_leader()
        plane.must("delete", "namespace", "shop", "--wait=false")
        leader.kill9()
        wait_until(lambda: "NotFound" in plane.kubectl("get", "namespace", "shop").stderr,
                   "the namespace is deleted", 1, CONVERGENCE)
        left = cluster.etcdctl("get", "--prefix", "/registry/pods/", "--keys-only")
        expect(not left, f"pods remain in the store: {left}")


def forced_recovery(directory):
    """The API server keeps running, and its cache has an object that the survivor lacks."""
    with EtcdApiCluster(f"{directory}/recovery") as cluster, ControlPlane(cluster.dir) as plane:
        def cached():
            path = "/api/v1/namespaces/shop/configmaps?resourceVersion=0"
            return plane.kubectl("get", "--raw", path).stdout

        def create_lost():
            plane.kubectl("create", "configmap", "unreplicated", "-n", "shop")
            return "unreplicated" in cached()

        cluster.start()
        plane.start(cluster.endpoints())
        plane.must("create", "namespace", "shop")
        plane.must("create", "deployment", "web", "-n", "shop", "--image=web", "--replicas=2")
        wait_until(lambda: len(plane.pods()) == 2, "two pods", 1, CONVERGENCE)
        survivor = cluster.etcd_leader()
        survivor.kill9()
        wait_until(create_lost, "a write without the survivor", 1)
        recover([survivor])
        wait_until(lambda: '"items":[]' in cached(), "the cache is rebuilt", 1, CONVERGENCE)
        plane.must("scale", "deployment", "web", "-n", "shop", "--replicas=5")
        wait_until(lambda: len(plane.pods()) == 5, "five pods", 1, CONVERGENCE)
