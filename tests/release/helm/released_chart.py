"""A release of the released chart, with five founders, goes on with today's chart. Both charts run
today's program."""
import re

from lib.cluster import ROOT, run_limited
from lib.released import LEVEL_3
from lib.report import Skip, expect, wait_until
from plane import CORE, MACHINES
from release import CHART, INSIDE, OUTSIDE, Release

# Small nodes, and requests that outlast a busy machine.
TUNING = "--set memoryMB=256 --set 'flags={--request-timeout=60s}'"
REDIS = "redis-cli -e --user admin --pass horse"


def secret_of(release):
    return release.plane.api("GET", f"{CORE}/secrets/db-nodes")["data"]


def install(release):
    archive = release.dir / "released.tar"
    done = run_limited(["git", "-C", ROOT, "archive", "-o", archive, f"{LEVEL_3}:share/helm"])
    if done.returncode:
        raise Skip(f"this checkout's history lacks {LEVEL_3}")
    release.plane.shell(f"tar xf {archive}; helm install db ./quorate {TUNING} "
                        "--set nodes=5,kafka.enabled=true,s3.enabled=true")
    release.wait_rolled_out()
    release.in_pod("db-0", "quorate ks create scratch replicas=1 --accept-risk")
    release.client(release.kubelet.pods["db-0"].host, "redis-cli -e SET key before")


def upgrade(release):
    secret, before = secret_of(release), release.node_pods()
    notes = release.upgrade("")
    release.wait_rolled_out()
    expect(not before.items() & release.node_pods().items(), "a pod was not replaced")
    expect(secret_of(release) == secret, "the cluster secret has changed")
    release.refused("--set nodes=3", "fewer nodes need admin.secret")
    release.refused("--set nodes=7,founders=7", "founders cannot rise above 5")
    (first_user,) = re.findall("db-0 -- (.* user set admin .*)", notes)
    release.in_pod("db-0", f"echo older | {first_user}")
    release.client(INSIDE, "redis-cli -e -h db.default.svc --user admin --pass older PING")


def add_administrator(release):
    """The rollout would take an hour if the pods waited for `scratch`."""
    release.plane.shell("echo horse >password\n"
                        "kubectl create secret generic admin --from-file=password")
    release.refused("--set admin.secret=admin,nodes=3", "the members are unknown")
    release.upgrade("--set admin.secret=admin,safeRestart.timeoutSeconds=3600 "
                    "--set 'safeRestart.except={scratch}' "
                    "--set external.enabled=true,external.type=NodePort")
    release.wait_rolled_out()
    release.login = "--user admin --password-file password"
    read_key(release)


def read_key(release):
    said = release.client(INSIDE, f"{REDIS} -h db.default.svc GET key")
    expect(said == "before\n", f"the key is {said}")


def use_node_ports(release):
    ports = release.plane.api("GET", f"{CORE}/services/db-external")["spec"]["ports"]
    (port,) = (row["nodePort"] for row in ports if row["name"] == "kafka")
    release.quorate("topic create orders partitions=5")
    kcat = (f"kcat -b {MACHINES['machine1']}:{port} -X security.protocol=SASL_PLAINTEXT -m 60 "
            "-X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=horse -t orders")
    read = release.client(OUTSIDE, f"for p in 0 1 2 3 4; do echo $p | {kcat} -P -p $p; done\n"
                                   f"{kcat} -C -e -q | sort")
    expect(read.split() == list("01234"), f"the records: {read}")


def may_stop(release, node):
    return release.try_client(INSIDE, f"quorate node ok-to-stop {node} --except scratch "
                                      f"--node db.default.svc:8379 {release.login}").returncode == 0


def wait_before_ready(release):
    """While another node has the only replica of a keyspace, a restarted pod is not ready."""
    release.quorate("ks create single replicas=1 --accept-risk")
    release.quorate("rebalance pause")
    name = wait_until(lambda: next((name for name, node in release.members().items()
                                    if may_stop(release, node["id"])), None), "a node may stop")
    pod = release.kubelet.pods[name]
    pod.container.kill()
    wait_until(lambda: "single would stop" in pod.refusal, lambda: f"{name} waits: {pod.refusal}")
    expect(not pod.is_ready, f"{name} is ready")
    probe = pod.main["startupProbe"]["exec"]["command"]
    expect(pod.container.execute(["env", "TIMEOUT=1", *probe]).returncode == 0, "no timeout")
    release.quorate("rebalance resume")
    release.quorate("ks set single replicas=3")
    wait_until(lambda: pod.is_ready, lambda: f"{name} is ready: {pod.refusal}")


def remove_founders(release):
    said = release.upgrade("--set nodes=3")
    release.wait_rolled_out()
    release.plane.shell("\n".join(re.findall("kubectl delete .*", said)))
    release.upgrade("--set nodes=4")
    release.wait_rolled_out()
    ids = {name: node["id"] for name, node in release.members().items()}
    expect(ids == {"db-0": 1, "db-1": 2, "db-2": 3, "db-3": 6}, f"the members: {ids}")


def roll_back(release):
    release.plane.shell("helm rollback db")
    release.wait_rolled_out()
    expect(len(release.members()) == 3, "the rollback has left a member without a pod")
    read_key(release)


def lose_a_volume(release):
    release.plane.shell("kubectl delete pvc data-db-1 --wait=false; kubectl delete pod db-1")
    wait_until(lambda: release.kubelet.pods["db-1"].is_ready
               and not release.kubelet.pods["db-1"].is_deleted.is_set(), "db-1 is back", 0.5)
    expect(release.members()["db-1"]["id"] == 2, "the founder has another id")
    read_key(release)


def back_up_to_s3(release):
    """The S3 server is a second release, with one node and without users."""
    release.plane.shell(f"helm install store {CHART} {TUNING} --wait "
                        "--set nodes=1,insecure=true,s3.enabled=true")
    endpoint = "http://store.default.svc:9000"
    put = ("curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u any:any -X PUT "
           f"-H x-amz-content-sha256:UNSIGNED-PAYLOAD {endpoint}/backups")
    wait_until(lambda: release.try_client(INSIDE, put).returncode == 0, "a bucket", 0.5)
    release.plane.shell("kubectl create secret generic s3 --from-literal=AWS_ACCESS_KEY_ID=any "
                        "--from-literal=AWS_SECRET_ACCESS_KEY=any "
                        f"--from-literal=AWS_ENDPOINT_URL={endpoint}")
    release.upgrade("--set backup.enabled=true,backup.to=s3://backups/db,backup.envSecret=s3 "
                    "--set backup.rehearse= --set 'backup.exclude={scratch}'")
    wait_until(lambda: re.search("last complete backup .* ago", release.quorate("status")),
               "a backup", 1)


def upgrade_of_released_chart(directory):
    with Release(directory) as release:
        release.start()
        release.follow(install, upgrade, add_administrator, use_node_ports, wait_before_ready,
                       remove_founders, roll_back, lose_a_volume, back_up_to_s3)
