"""The signals that an operator may trust. Each says whether these nodes may lose their disks."""
import re

from lib.report import Failed


def command(site, nodes):
    answer = site.output("node", "ok-to-wipe", *(str(node.id) for node in nodes))
    return answer.startswith("ok to wipe")


def readiness(site, nodes):
    return len(nodes) == 1 and all(node.is_ready() for node in site.members)


def status(site, nodes):
    return len(nodes) == 1 and site.output("status").endswith("\nno warnings\n")


def metrics(site, nodes):
    try:
        text = site.running()[0].metrics()
    except (OSError, Failed):
        return False
    figures = re.findall(r"^quorate_tolerated_nodes\S+ (\S+)$", text, re.MULTILINE)
    return "\nquorate_tolerance_known 1" in text and min(map(int, figures)) >= len(nodes)


SIGNALS = [readiness, command, status, metrics]
