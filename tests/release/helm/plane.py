"""A real control plane with a scheduler, three Kubernetes nodes in three zones, and Helm. The
namespace `default` enforces the Pod Security level `restricted`."""
import contextlib
import http.client
import json
import os
import ssl

from etcd.kubernetes.control_plane import VERSION, ControlPlane
from lib.cluster import binary, run_limited
from lib.etcd import conda
from lib.report import WATCHDOG, expect

HELM_VERSION = "4.2.0"
HELM_SECONDS = 600  # a watchdog
API_SERVICE = "10.0.0.1", 443
CONTROLLERS = ("deployment,replicaset,statefulset,job,serviceaccount,garbagecollector,disruption,"
               "endpointslice,persistentvolume-binder,pvc-protection,root-ca-cert-publisher")
ZONES = {"machine1": "east", "machine2": "north", "machine3": "west"}
MACHINES = {name: f"10.0.1.{n}" for n, name in enumerate(ZONES, 1)}
CORE = "/api/v1/namespaces/default"
APPS = "/apis/apps/v1/namespaces/default"


def programs():
    """Their folders. The first call installs them, so it precedes the network namespace."""
    return (conda(f"helm-{HELM_VERSION}", f"kubernetes-helm={HELM_VERSION}"),
            conda(f"kubernetes-{VERSION}", f"kubernetes-server={VERSION}",
                  f"kubernetes-client={VERSION}"))


def tool_environment(home):
    """Helm and kubectl know no other cluster than that of `home`."""
    folders = [*programs(), os.path.dirname(binary()), os.environ["PATH"]]
    return {"PATH": ":".join(map(str, folders)), "HOME": str(home),
            "KUBECONFIG": f"{home}/kubeconfig"}


class Plane(ControlPlane):
    def __init__(self, directory):
        super().__init__(directory)
        self.ca = self.dir / "certs/apiserver.crt"

    def spawn(self, name, *flags):
        if name == "kube-controller-manager":
            flags = [*(flag for flag in flags if not flag.startswith("--controllers=")),
                     f"--controllers={CONTROLLERS}", f"--root-ca-file={self.ca}",
                     "--pvclaimbinder-sync-period=1s"]
        super().spawn(name, *flags)

    def start(self, endpoints, elects=False):
        super().start(endpoints, elects)
        self.spawn("kube-scheduler", f"--kubeconfig={self.config}", "--secure-port=0",
                   "--leader-elect=false")
        config = json.loads(self.config.read_text())
        self.token = config["users"][0]["user"]["token"]
        self.port = int(config["clusters"][0]["cluster"]["server"].rpartition(":")[2])
        self.tls = ssl.create_default_context(cafile=self.ca)
        self.config.chmod(0o600)
        self.api("PATCH", CORE, {"metadata": {"labels": {
            "pod-security.kubernetes.io/enforce": "restricted"}}})
        for name, zone in ZONES.items():
            self.api("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name,
                                                      "topology.kubernetes.io/zone": zone}},
                "status": {"capacity": {"cpu": "64", "memory": "64Gi", "pods": "100"}}})
            self.taint(name, [])

    def taint(self, machine, taints):
        self.api("PATCH", f"/api/v1/nodes/{machine}", {"spec": {"taints": taints}})

    def request(self, method, path, body=None):
        """The status and the decoded answer."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        with contextlib.closing(http.client.HTTPSConnection(
                "127.0.0.1", self.port, timeout=WATCHDOG, context=self.tls)) as connection:
            connection.request(method, path, body and json.dumps(body), {
                "Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"})
            answer = connection.getresponse()
            return answer.status, json.load(answer)

    def api(self, method, path, body=None):
        status, answer = self.request(method, path, body)
        expect(status < 300, f"{method} {path}: {answer}")
        return answer

    def items(self, path):
        return {item["metadata"]["name"]: item for item in self.api("GET", path)["items"]}

    def shell(self, script, succeeds=True):
        """What the commands print, as an operator runs them in self.dir."""
        done = run_limited(["bash", "-ec", script], HELM_SECONDS, cwd=self.dir,
                           env=tool_environment(self.dir))
        said = done.stdout + done.stderr
        expect((done.returncode == 0) == succeeds, f"{script}: {done.returncode} {said[-3000:]}")
        return said

    def define_kind(self, group, kind):
        """A custom resource without a schema."""
        plural = f"{kind.lower()}s"
        schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        self.api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced",
                     "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True,
                                   "schema": {"openAPIV3Schema": schema}}]}})
        self.must("wait", "--for=condition=Established", f"crd/{plural}.{group}",
                  f"--timeout={WATCHDOG}s")
