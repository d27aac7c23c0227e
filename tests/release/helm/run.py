#!/usr/bin/env python3
"""The Helm chart, on a real control plane. The test is the kubelet and the network, and runs the
pods' commands as processes."""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import guide
import values
from lib.namespaces import in_namespaces
from lib.report import Skip, in_own_directory, run_cases
from plane import programs
from released_chart import upgrade_of_released_chart

OBSTACLE: str | None = None


def in_cluster(case):
    def run_case(directory):
        if OBSTACLE:
            raise Skip(OBSTACLE)
        case(directory)

    return in_own_directory(run_case)


CASES = [
    ("the image suits the chart", values.image),
    ("values that cannot work are refused", values.wrong_values),
    ("an empty value overrides a default", values.defaults_turned_off),
    ("without access to Kubernetes, growth changes only the size", values.without_lookup),
    ("the guide's release serves four protocols, inside and outside",
     in_cluster(guide.installation)),
    ("the guide's release takes backups, grows, shrinks and rolls", in_cluster(guide.operation)),
    ("a release of the released chart is upgraded, and loses founders",
     in_cluster(upgrade_of_released_chart)),
]

if __name__ == "__main__":
    try:
        programs()
        OBSTACLE = "only root can be a pod's user" if os.geteuid() else in_namespaces("net")
    except Skip as reason:
        OBSTACLE = str(reason)
    run_cases("helm", CASES)
