"""Cases that need only Helm."""
import re
from pathlib import Path

from lib.cluster import ROOT, run_limited
from lib.report import expect
from plane import tool_environment
from release import CHART

WRONG = {
    "nodes=0": "nodes must be from 1 to 64",
    "nodes=3,founders=1": "one founder cannot grow",
    "backup.enabled=true,backup.to=s3://a/b": "backup.enabled needs admin.secret",
    "monitoring.podMonitor=true": "monitoring.podMonitor needs admin.secret",
    "admin.secret=a,backup.enabled=true": "backup.to must be",
    "admin.secret=a,backup.enabled=true,backup.to=/tmp": "backup.to must be",
    "external.enabled=true,insecure=true": "full access",
    "external.enabled=true,external.type=ClusterIP": "LoadBalancer or NodePort",
    "external.enabled=true,kafka.enabled=true": "need external.domain",
}


def helm(directory, *words):
    return run_limited(["helm", *words], cwd=ROOT, env=tool_environment(directory))


def wrong_values(directory):
    done = helm(directory, "lint", "--strict", CHART)
    expect(done.returncode == 0, done.stdout)
    for values, reason in WRONG.items():
        done = helm(directory, "template", "db", CHART, "--set", values)
        expect(done.returncode and reason in done.stderr, f"{values}: {done.stderr}")


def without_lookup(directory):
    """As Argo CD renders the chart: at each sync, and without access to Kubernetes."""
    def render(nodes):
        done = helm(directory, "template", "db", CHART, "--set", f"nodes={nodes},founders=3",
                    "--set", "admin.secret=a,clusterSecret=b,usersSecret=c",
                    "--set", "monitoring.podMonitor=true", "--no-hooks")
        expect(done.returncode == 0, done.stderr)
        return done.stdout

    expect(render(3).replace("replicas: 3", "replicas: 5") == render(5), "more has changed")


def defaults_turned_off(directory):
    done = helm(directory, "template", "db", CHART, "--set", "admin.secret=a",
                "--set", "safeRestart.timeoutSeconds=0,podSecurityContext.runAsUser=")
    expect("fsGroup: 1000" in done.stdout, done.stderr)
    expect(not re.search("preStop|runAsUser", done.stdout), "a default has come back")


def image(directory):
    text = Path(ROOT, "share/container/Containerfile").read_text(encoding="utf-8")
    expect(re.search(r"^USER [1-9]\d*$", text, re.M), "runAsNonRoot needs a numeric user")
    exposed = set(re.search("^EXPOSE (.*)", text, re.M)[1].split())
    done = helm(directory, "template", "db", CHART, "--set", "etcd.enabled=true,s3.enabled=true",
                "--set", "kafka.enabled=true,external.enabled=true,external.type=NodePort")
    used = set(re.findall(r"containerPort: (\d+)", done.stdout))
    expect(len(used) == 7 and used <= exposed, f"the chart uses {used}, the image has {exposed}")
