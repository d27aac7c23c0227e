"""What the kubelet and a volume driver do, as far as the chart depends on it. Each pod is a thread,
and gets another address than its predecessor. Probes run more often than the pod asks, and never
end a container."""
import base64
import contextlib
import http.client
import itertools
import os
import re
import signal
import ssl
import threading

from containers import Container, make_image
from lib.report import WATCHDOG, expect
from plane import API_SERVICE, CORE, MACHINES

POLL_SECONDS = 0.5
RESTART_SECONDS = 3


def expand(text, variables):
    return re.sub(r"\$\$|\$\((\w+)\)", lambda m: variables.get(m[1], m[0]) if m[1] else "$", text)


class Pod(threading.Thread):
    def __init__(self, kubelet, manifest):
        super().__init__(daemon=True)
        self.kubelet, self.plane, self.spec = kubelet, kubelet.plane, manifest["spec"]
        self.name, self.uid = manifest["metadata"]["name"], manifest["metadata"]["uid"]
        self.path = f"{CORE}/pods/{self.name}"
        self.log = kubelet.dir / f"node-{self.name}.log"
        self.host = kubelet.free_hosts.pop(0)
        self.address = kubelet.network.address(self.host)
        (self.main,) = self.spec["containers"]
        self.is_deleted = threading.Event()
        self.container = self.phase = None
        self.is_ready = self.is_in_pre_stop = False
        self.running_at_stop = set()  # the names of pods
        self.refusal = ""  # of the startup probe

    def secret(self, name):
        data = self.plane.api("GET", f"{CORE}/secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def projected_files(self, source):
        if token := source.get("serviceAccountToken"):
            path = f"{CORE}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            return {token["path"]: self.plane.api("POST", path, {"spec": {}})["status"]["token"]}
        if secret := source.get("secret"):
            data, items = self.secret(secret["name"]), secret["items"]
        elif config := source.get("configMap"):
            data = self.plane.api("GET", f"{CORE}/configmaps/{config['name']}")["data"]
            items = config["items"]
        else:
            return {}
        return {item["path"]: data[item["key"]] for item in items}

    def make_volume(self, volume):
        group = self.spec["securityContext"]["fsGroup"]
        folder = self.kubelet.dir / "pods" / self.uid / volume["name"]
        if claim := volume.get("persistentVolumeClaim"):
            folder = self.kubelet.volume_of(claim["claimName"])
        else:
            expect({"emptyDir", "projected"} & set(volume), f"an unknown volume: {volume}")
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, group)
        folder.chmod(0o2775)
        for source in volume.get("projected", {}).get("sources", []):
            for name, text in self.projected_files(source).items():
                (folder / name).parent.mkdir(exist_ok=True)
                (folder / name).write_text(text)
                (folder / name).chmod(volume["projected"]["defaultMode"])
        return folder

    def launch(self, spec):
        machine = self.spec["nodeName"]
        fields = {"metadata.name": self.name, "spec.nodeName": machine,
                  "status.hostIP": MACHINES[machine]}
        variables = {"HOSTNAME": self.name, "KUBERNETES_SERVICE_HOST": API_SERVICE[0],
                     "KUBERNETES_SERVICE_PORT": str(API_SERVICE[1])}
        for source in spec.get("envFrom", []):
            variables |= self.secret(source["secretRef"]["name"])
        for row in spec.get("env", []):
            variables[row["name"]] = (fields[row["valueFrom"]["fieldRef"]["fieldPath"]]
                                      if "valueFrom" in row
                                      else expand(row.get("value", ""), variables))
        mounts = {row["mountPath"]: (self.volumes[row["name"]], row.get("readOnly"))
                  for row in spec["volumeMounts"] if not row["name"].startswith("kube-api-access")}
        mounts["/etc/dns"] = self.kubelet.dns, True
        command = [expand(word, variables) for word in spec["command"] + spec.get("args", [])]
        self.container = Container(self.kubelet.image, self.kubelet.network.prefix(self.host),
                                   mounts, self.spec["securityContext"], variables, command,
                                   self.log)

    def report(self, phase, is_ready=False):
        if (phase, is_ready) != (self.phase, self.is_ready):
            self.plane.request("PATCH", f"{self.path}/status", {
                "metadata": {"uid": self.uid},
                "status": {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
                           "conditions": [{"type": "Ready", "status": str(is_ready)}]}})
        self.phase, self.is_ready = phase, is_ready

    def passes(self, kind):
        if not (probe := self.main.get(kind)):
            return True
        if "exec" in probe:
            done = self.container.execute(probe["exec"]["command"])
            self.refusal = done.stdout + done.stderr
            return done.returncode == 0
        ports = {port["name"]: port["containerPort"] for port in self.main["ports"]}
        place = self.address, ports[probe["httpGet"]["port"]]
        if probe["httpGet"]["scheme"] == "HTTPS":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection(*place, timeout=WATCHDOG, context=context)
        else:
            connection = http.client.HTTPConnection(*place, timeout=WATCHDOG)
        with contextlib.suppress(OSError, http.client.HTTPException), \
                contextlib.closing(connection):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def supervise(self):
        """Until the container ends or the pod is deleted."""
        has_started = False
        while not self.container.has_ended() and not self.is_deleted.wait(POLL_SECONDS):
            has_started = has_started or self.passes("startupProbe")
            self.report("Running", has_started and self.passes("livenessProbe")
                        and self.passes("readinessProbe"))

    def terminate(self):
        grace = self.spec["terminationGracePeriodSeconds"]
        if (hook := self.main.get("lifecycle")) and not self.container.has_ended():
            self.is_in_pre_stop = True
            self.container.execute(hook["preStop"]["exec"]["command"], grace)
            self.is_in_pre_stop = False
        self.running_at_stop = {name for name, pod in self.kubelet.pods.copy().items()
                                if pod.container and not pod.container.has_ended()}
        self.container.send(signal.SIGKILL if grace == 1 else signal.SIGTERM)
        self.container.process.wait(WATCHDOG)

    def run_containers(self):
        self.volumes = {row["name"]: self.make_volume(row) for row in self.spec["volumes"]}
        for spec in self.spec.get("initContainers", []):
            self.launch(spec)
            expect(self.container.process.wait(WATCHDOG) == 0, self.log.read_text()[-1000:])
        while not self.is_deleted.is_set():
            if self.name not in self.kubelet.held:
                self.launch(self.main)
                self.supervise()
                if self.is_deleted.is_set():
                    self.terminate()
                status = self.container.process.returncode
                self.kubelet.exits.append((self.name, status))
                if self.spec["restartPolicy"] == "Never":
                    self.report("Failed" if status else "Succeeded")
                    return
                self.report("Running")
            self.is_deleted.wait(RESTART_SECONDS)
        self.report("Succeeded")

    def run(self):
        self.report("Pending")
        self.run_containers()
        self.kubelet.free_hosts.append(self.host)
        self.is_deleted.wait()
        self.plane.request("DELETE", self.path,
                           {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})


class Kubelet(threading.Thread):
    def __init__(self, plane, network, hosts, services):
        super().__init__(daemon=True)
        self.plane, self.network, self.services, self.dir = plane, network, services, plane.dir
        self.free_hosts = list(hosts)
        self.image, self.dns = self.dir / "image", services.inside
        make_image(self.image)
        self.by_uid = {}
        self.pods = {}  # the newest of each name
        self.held = set()  # the names of pods whose containers do not start
        self.exits = []  # (name, status)
        self.volume_numbers = itertools.count()
        self.provided = set()
        self.is_closing = threading.Event()

    def volume_of(self, claim):
        name = self.plane.api("GET", f"{CORE}/persistentvolumeclaims/{claim}")["spec"]["volumeName"]
        return self.dir / "volumes" / name

    def provide_volumes(self):
        for name, claim in self.plane.items(f"{CORE}/persistentvolumeclaims").items():
            if (uid := claim["metadata"]["uid"]) not in self.provided:
                self.provided.add(uid)
                volume = f"{name}-{next(self.volume_numbers)}"
                self.plane.api("POST", "/api/v1/persistentvolumes", {
                    "metadata": {"name": volume},
                    "spec": {"capacity": claim["spec"]["resources"]["requests"],
                             "accessModes": claim["spec"]["accessModes"],
                             "hostPath": {"path": str(self.dir / "volumes" / volume)},
                             "claimRef": {"namespace": "default", "name": name, "uid": uid}}})

    def follow_pods(self):
        wanted = set()
        for manifest in self.plane.items(f"{CORE}/pods").values():
            uid = manifest["metadata"]["uid"]
            if uid not in self.by_uid and manifest["spec"].get("nodeName"):
                pod = self.by_uid[uid] = Pod(self, manifest)
                self.pods[pod.name] = pod
                pod.start()
            if "deletionTimestamp" not in manifest["metadata"]:
                wanted.add(uid)
        for uid in self.by_uid.keys() - wanted:
            self.by_uid[uid].is_deleted.set()

    def run(self):
        while not self.is_closing.wait(POLL_SECONDS):
            self.provide_volumes()
            self.services.follow()
            self.follow_pods()

    def close(self):
        self.is_closing.set()
        self.join(WATCHDOG)
        for pod in self.by_uid.values():
            pod.is_deleted.set()
            if pod.container:
                pod.container.kill()
        for pod in self.by_uid.values():
            pod.join(WATCHDOG)
