"""The release of docs/how-to/containers.md, from its installation to its end."""
import base64
import re
from pathlib import Path

from lib.cluster import ROOT
from lib.report import expect, wait_until
from plane import CORE, ZONES
from release import CHART, INSIDE, OUTSIDE, Release

PAGE = Path(ROOT, "docs/how-to/containers.md").read_text(encoding="utf-8")
(VALUES,) = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)
INSTALL, GROW = re.findall(r"```text\n(.*?)```", PAGE, re.S)
ROWS = re.findall(r"^\| (\w+) \| `(.*)` \| `(.*)` \|$", PAGE, re.M)
ADDRESSES = {INSIDE: {row[0]: row[1] for row in ROWS}, OUTSIDE: {row[0]: row[2] for row in ROWS}}
TAINT = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
MORE_VALUES = """
memoryMB: 256
flags: [--request-timeout=60s, --chunk-dir=/chunks, --audit-file=/audit/log]
tolerations: [{key: dedicated, operator: Exists}]
extraVolumeClaimTemplates:
  - metadata: {name: chunks}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
extraVolumes: [{name: audit, emptyDir: {}}]
extraVolumeMounts: [{name: chunks, mountPath: /chunks}, {name: audit, mountPath: /audit}]
"""
MONITORING = "/apis/monitoring.coreos.com/v1/namespaces/default"
KEYS = "--master-key-file /etc/quorate/master/key --keys /var/lib/quorate-backup/backup.keys"
PARTITIONS = 6


def install(release):
    plane = release.plane
    for machine in ZONES:
        plane.taint(machine, [TAINT])
    for kind in "PodMonitor", "PrometheusRule":
        plane.define_kind("monitoring.coreos.com", kind)
    plane.api("POST", f"{CORE}/persistentvolumeclaims", {
        "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    (release.dir / "values.yaml").write_text(VALUES + MORE_VALUES)
    plane.shell(INSTALL)
    release.login = "--user admin --password-file password --tls-ca certs/ca.crt"
    release.wait_rolled_out()

    pods = release.node_pods()
    racks = {name: node["rack"] for name, node in release.members().items()}
    expect(racks == {name: ZONES[pod.spec["nodeName"]] for name, pod in pods.items()}
           and len(set(racks.values())) == 3, f"the racks: {racks}")
    said = release.in_pod("db-0", "quorate status --tls-ca /etc/quorate/tls/ca.crt 2>&1 || true")
    expect("authentication required" in said, f"a client in a pod needs no login: {said}")


class Clients:
    """Command lines for the four protocols, at one of the page's two columns of addresses."""

    def __init__(self, release, host):
        at, password = ADDRESSES[host], (release.dir / "password").read_text().strip()
        redis = f"redis-cli -e --tls --cacert certs/ca.crt -h {at['Redis'].replace(':', ' -p ')}"
        etcd = f"etcdctl --cacert certs/ca.crt --endpoints https://{at['etcd']}"
        kcat = f"kcat -b {at['Kafka']} -X ssl.ca.location=certs/ca.crt"
        curl = "curl -fsS --cacert certs/ca.crt"
        self.bucket = f"https://{at['S3']}/files"
        self.redis = f"{redis} --user admin --pass {password}"
        self.etcd = f"{etcd} --user admin:{password} --dial-timeout 60s --command-timeout 60s"
        self.kcat = (f"{kcat} -X security.protocol=SASL_SSL -X sasl.mechanism=SCRAM-SHA-512 "
                     f"-X sasl.username=admin -X sasl.password={password} -m 60")
        self.curl = (f". ./s3.key; {curl} --aws-sigv4 aws:amz:us-east-1:s3 "
                     "-u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY "
                     "-H x-amz-content-sha256:UNSIGNED-PAYLOAD")
        self.strangers = [f"{redis} GET key", f"{etcd} get key", f"{curl} {self.bucket}/object",
                          f"{kcat} -X security.protocol=SSL -L -m 2"]


def write_data(release):
    release.quorate(f"topic create orders partitions={PARTITIONS}")
    (release.dir / "s3.key").write_text(release.quorate("user key create admin"))
    to = Clients(release, OUTSIDE)
    release.client(OUTSIDE, f"""
        {to.redis} SET key by-redis
        {to.etcd} put key by-etcd
        for p in $(seq 0 {PARTITIONS - 1}); do echo $p | {to.kcat} -P -t orders -p $p; done
        head -c 3000000 /dev/urandom >object
        {to.curl} -X PUT {to.bucket}
        {to.curl} -T object {to.bucket}/object""")
    expect(any(release.kubelet.volume_of("chunks-db-0").rglob("*/*")), "the extra disk is unused")


def read_data(release, host=OUTSIDE):
    by = Clients(release, host)
    read = release.client(host, f"""
        {by.redis} GET key
        {by.etcd} get key --print-value-only
        {by.kcat} -C -t orders -e -q | sort
        {by.curl} {by.bucket}/object | cmp - object""").split()
    expect(read == ["by-redis", "by-etcd", *map(str, range(PARTITIONS))], f"the data: {read}")


def use_protocols(release):
    write_data(release)
    for host in INSIDE, OUTSIDE:
        read_data(release, host)
        for command in Clients(release, host).strangers:
            expect(release.try_client(host, command).returncode, f"no login is needed: {command}")
    files = [path for path in (release.dir / "volumes").rglob("*") if path.is_file()]
    plain = [path for path in files if path.exists() and b"by-redis" in path.read_bytes()]
    expect(not plain, f"not encrypted: {plain}")


def follow_names_of_pods(release):
    """With the DNS records that the page asks for."""
    names = {f"db-{n}.db-nodes.default.svc": f"db-{n}-external" for n in range(3)}
    release.services.more_outside_names = names
    wait_until(lambda: "db-2.db-nodes" in (release.services.outside / "hosts").read_text(), "DNS")
    by = Clients(release, OUTSIDE)
    said = release.client(OUTSIDE, f"{by.etcd} member list")
    urls = re.findall(r"https://\S+:2379", said)
    expect(len(urls) == 3, f"etcd's members: {said}")
    release.client(OUTSIDE, "\n".join(
        re.sub(r"https://\S+", url, by.etcd) + " get key | grep by-etcd" for url in urls))
    said = release.client(OUTSIDE, "".join(
        f"printf 'CLUSTER SLOTS\\nGET key\\n' | {by.redis} -c -h db-{n}.example.com\n"
        for n in range(3)))
    expect(said.count("by-redis") == 3 and "Redirected" in said, f"Redis Cluster: {said}")


def scrape(release):
    """As the PodMonitor says."""
    plane = release.plane
    monitor = plane.api("GET", f"{MONITORING}/podmonitors/db")["spec"]
    (endpoint,) = monitor["podMetricsEndpoints"]

    def value(key):
        data = plane.api("GET", f"{CORE}/secrets/{key['name']}")["data"]
        return base64.b64decode(data[key["key"]]).decode()

    login = ":".join(value(endpoint["basicAuth"][part]) for part in ("username", "password"))
    (release.dir / "scrape.crt").write_text(value(endpoint["tlsConfig"]["ca"]["secret"]))
    selector = ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
    pods = plane.items(f"{CORE}/pods?labelSelector={selector}")
    expect(len(pods) == 3, f"Prometheus would scrape {list(pods)}")
    for pod in pods.values():
        expect(pod["metadata"]["labels"][monitor["jobLabel"]] == "quorate", "the job's name")
        ports = {row["name"]: row["containerPort"] for row in pod["spec"]["containers"][0]["ports"]}
        server = f"{endpoint['tlsConfig']['serverName']}:{ports[endpoint['port']]}"
        said = release.client(INSIDE, (
            f"curl -fsS --cacert scrape.crt -u {login} --resolve {server}:{pod['status']['podIP']} "
            f"{endpoint['scheme']}://{server}{endpoint['path']}"))
        expect("quorate_serving 1" in said, said[:500])
    groups = plane.api("GET", f"{MONITORING}/prometheusrules/db")["spec"]["groups"]
    shipped = Path(ROOT, "share/prometheus/quorate.rules.yml").read_text(encoding="utf-8")
    expect([rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule]
           == re.findall(r"- alert: (\w+)", shipped), "the alerts differ from the shipped ones")


def take_backup(release):
    (agent,) = (name for name in release.kubelet.pods.copy() if name.startswith("db-backup"))
    wait_until(lambda: re.search("last rehearsal .* ago", release.quorate("status")),
               "a rehearsed backup", 1)
    repository = release.kubelet.volume_of("backups")
    older = set(repository.iterdir())
    release.upgrade("--set backup.every=5s,backup.rehearse=")
    log = release.kubelet.pods[agent].log
    newer = wait_until(lambda: [path.name for path in set(repository.iterdir()) - older
                                if f"{path.name} holds" in log.read_text()], "another backup", 1)
    release.upgrade("--set backup.every=1h")

    password = (release.dir / "password").read_text().strip()
    release.client(OUTSIDE, f"{Clients(release, OUTSIDE).redis} DEL key")
    release.in_pod(agent, f"QUORATE_USER=admin QUORATE_PASSWORD={password} quorate restore "
                          f'/backups/{max(newer)} default {KEYS} --node "$SERVICE:8379" '
                          '--tls-ca "$TLS_CA"')
    read_data(release)


def run_hook_without_lookup(release, flags):
    """As Argo CD would before a sync. Returns the job's phase and its log."""
    older = set(release.kubelet.by_uid)
    release.plane.shell("kubectl delete job db-resize --ignore-not-found\n"
                        f"helm template db {CHART} -f values.yaml -s templates/jobs.yaml {flags} "
                        "--set backup.enabled=false,monitoring.podMonitor=false >job.yaml\n"
                        "kubectl create -f job.yaml")
    (pod,) = wait_until(lambda: [pod for uid, pod in release.kubelet.by_uid.copy().items()
                                 if uid not in older and "resize" in pod.name], "the job's pod")
    wait_until(lambda: pod.phase in {"Succeeded", "Failed"}, "the job ends")
    return pod.phase, pod.log.read_text()


def grow(release):
    phase, said = run_hook_without_lookup(release, "--set nodes=5")
    expect(phase == "Failed" and "set founders=3" in said, f"two more founders: {phase} {said}")
    before = release.node_pods()
    release.plane.shell(GROW)
    release.wait_rolled_out()
    expect(before.items() <= release.node_pods().items(), "growth has restarted a pod")
    wait_until(lambda: all(release.members()[name]["replicas"] for name in ("db-3", "db-4")),
               "the new nodes get replicas", 1)
    brokers = release.client(OUTSIDE, f"{Clients(release, OUTSIDE).kcat} -L")
    expect("db-4.example.com:9094" in brokers, brokers)
    read_data(release)


def shrink(release):
    release.quorate("ks create wide replicas=4 --accept-risk")
    release.refused("--set nodes=3", "the cluster cannot do with 3 nodes")
    states = {name: node["state"] for name, node in release.members().items()}
    expect(list(states.values()) == ["up"] * 5, f"after the refusal: {states}")
    release.quorate("ks set wide replicas=3")

    said = release.upgrade("--set nodes=3")
    expect(set(release.members()) == {"db-0", "db-1", "db-2"}, "the members after the upgrade")
    release.wait_rolled_out()
    release.refused("--set nodes=4", "delete the claim data-db-3")
    release.plane.shell("\n".join(re.findall("kubectl delete .*", said)))
    left = [name for name in release.plane.items(f"{CORE}/persistentvolumeclaims")
            if name.endswith(("-3", "-4"))]
    expect(not left, f"Helm has not named the claims {left}")
    release.quorate("node ok-to-wipe 1 --wait")
    read_data(release)


def evict(release, name):
    return release.plane.request("POST", f"{CORE}/pods/{name}/eviction?dryRun=All", {
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})[0]


def roll_while_a_node_is_down(release):
    """The controller deletes the last pod although the first is down."""
    kubelet, before = release.kubelet, release.node_pods()
    wait_until(lambda: evict(release, "db-1") == 201, "one eviction is allowed", 0.5)
    kubelet.held.add("db-0")
    before["db-0"].container.kill()
    wait_until(lambda: evict(release, "db-1") == 429, "a second eviction is refused", 0.5)
    release.upgrade("--set podAnnotations.restart=once")
    wait_until(lambda: before["db-2"].is_in_pre_stop, "db-2 is asked to stop")
    wait_until(lambda: "waiting" in before["db-2"].container.execute(
        ["cat", "/run/quorate/stop.log"]).stdout, "db-2 waits", 0.5)
    by = Clients(release, OUTSIDE)
    release.client(OUTSIDE, f"{by.redis} SET written without-db-0")

    kubelet.held.clear()
    release.wait_rolled_out()
    expect(not before.items() & release.node_pods().items(), "a pod was not replaced")
    for name, pod in before.items():
        expect(before.keys() <= pod.running_at_stop, f"{name} stopped in {pod.running_at_stop}")
    expect("without-db-0" in release.client(OUTSIDE, f"{by.redis} GET written"), "a write is lost")
    read_data(release)


def uninstall(release):
    release.plane.shell("helm uninstall db")
    wait_until(lambda: not release.plane.items(f"{CORE}/pods"), "the pods end", 0.5)
    claims = set(release.plane.items(f"{CORE}/persistentvolumeclaims"))
    expect({"data-db-0", "db-backup-keys"} <= claims, f"only these claims are left: {claims}")
    phase, said = run_hook_without_lookup(release, "")
    expect(phase == "Succeeded", f"the job prevents a first sync: {said}")


def follow_guide(directory, steps):
    with Release(directory) as release:
        release.start()
        release.follow(install, use_protocols, *steps)


def installation(directory):
    follow_guide(directory, [follow_names_of_pods, scrape])


def operation(directory):
    follow_guide(directory, [take_backup, grow, shrink, roll_while_a_node_is_down, uninstall])
