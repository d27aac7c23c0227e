"""A Kubernetes cluster for the release `db`, with clients inside and outside it."""
import contextlib
import functools
import json
from pathlib import Path

from kubelet import Kubelet
from lib.cluster import ROOT, run_limited
from lib.crashes import SIGNALS
from lib.etcd import EtcdApiCluster
from lib.namespaces import Network
from lib.report import expect, wait_until
from plane import APPS, HELM_SECONDS, Plane, tool_environment
from services import Services

POD_HOSTS = range(1, 11)
INSIDE, OUTSIDE = 11, 12
CHART = "share/helm/quorate"


@functools.cache
def network():
    made = Network([*POD_HOSTS, INSIDE, OUTSIDE])
    for host in POD_HOSTS:
        made.cut(OUTSIDE, host)
    return made


class Release(contextlib.ExitStack):
    def __init__(self, directory):
        super().__init__()
        self.dir = Path(directory)
        self.login = ""  # the flags of quorate commands

    def start(self):
        network()
        store = self.enter_context(EtcdApiCluster(f"{self.dir}/store", nodes=1))
        store.start()
        self.plane = self.enter_context(Plane(self.dir))
        self.plane.start(store.endpoints())
        self.services = Services(self.plane, network())
        self.callback(self.services.close)
        self.kubelet = Kubelet(self.plane, network(), POD_HOSTS, self.services)
        self.kubelet.start()
        self.callback(self.kubelet.close)
        (self.dir / "share").symlink_to(f"{ROOT}/share")
        (self.dir / "nsswitch.conf").write_text("hosts: files\n")

    def follow(self, *steps):
        for step in steps:
            print(f"    {step.__name__}", flush=True)
            step(self)
            crashed = [row for row in self.kubelet.exits if abs(row[1]) % 128 in SIGNALS]
            expect(not crashed, f"containers have crashed: {crashed}")

    def try_client(self, host, script):
        dns = self.services.inside if host == INSIDE else self.services.outside
        return run_limited([*network().prefix(host), "bash", "-ec", f"""
            cp {dns}/hosts hosts-$$; mount --bind hosts-$$ /etc/hosts
            mount --bind nsswitch.conf /etc/nsswitch.conf
            {script}"""], cwd=self.dir, env=tool_environment(self.dir))

    def client(self, host, script):
        done = self.try_client(host, script)
        expect(done.returncode == 0, f"{script}: {done.stdout[-1000:]} {done.stderr[-1000:]}")
        return done.stdout

    def quorate(self, words):
        return self.client(INSIDE, f"quorate {words} --node db.default.svc:8379 {self.login}")

    def in_pod(self, name, script):
        done = self.kubelet.pods[name].container.execute(["bash", "-ec", script])
        expect(done.returncode == 0, f"in {name}: {script}: {done.stdout} {done.stderr}")
        return done.stdout

    def members(self):
        """By the names of their pods."""
        nodes = json.loads(self.quorate("node list --json"))["nodes"]
        return {node["peer"].partition(".")[0]: node for node in nodes}

    def upgrade(self, flags, succeeds=True):
        return self.plane.shell(f"helm upgrade db {CHART} --reuse-values {flags}", succeeds)

    def refused(self, flags, reason):
        """The job's reason is in its log, which Helm prints only with a real kubelet."""
        before = self.stateful_set()["spec"]
        said = self.upgrade(flags, succeeds=False)
        if jobs := [pod for name, pod in self.kubelet.pods.copy().items() if "resize" in name]:
            said += jobs[-1].log.read_text()
        expect(reason in said, f"{flags}: {said[-1500:]}")
        expect(self.stateful_set()["spec"] == before, f"{flags} has changed the StatefulSet")

    def stateful_set(self):
        return self.plane.api("GET", f"{APPS}/statefulsets/db")

    def wait_rolled_out(self):
        def is_done():
            found = self.stateful_set()
            status, count = found["status"], found["spec"]["replicas"]
            return (status.get("observedGeneration") == found["metadata"]["generation"]
                    and status.get("currentRevision") == status.get("updateRevision")
                    and status["replicas"] == status.get("readyReplicas") == count)

        wait_until(is_done, lambda: f"the rollout: {self.stateful_set()['status']} "
                   f"{[pod.refusal for pod in self.node_pods().values()]}", 0.5, HELM_SECONDS)

    def node_pods(self):
        return {name: pod for name, pod in self.kubelet.pods.copy().items()
                if name.removeprefix("db-").isdigit() and not pod.is_deleted.is_set()}
