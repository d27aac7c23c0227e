"""The steps of the manual. In a block of shell code, a comment such as `# on node 1` or `# on the
workstation, with TLS` says where the lines below it run. Every command needs such a comment."""
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass

from lib.cluster import ROOT
from lib.report import expect

PAGES = ("install.md", "set-up-by-hand.md", "secure.md", "migrate.md", "containers.md")
SOURCE, WORKSTATION = 8, 9
PLACES = {
    "each node": (1, 2, 3),
    "each node in turn": (1, 2, 3),
    "node 1": (1,),
    "node 4": (4,),
    "the source": (SOURCE,),
    "each Sentinel": (SOURCE,),
    "the workstation": (WORKSTATION,),
    "the Docker host": (WORKSTATION,),
}


@dataclass(frozen=True)
class Step:
    host: int
    command: str
    tls: bool | None  # only with TLS, or only without

    @property
    def status(self) -> int:
        stated = re.search(r"# exit status (\d+)$", self.command)
        return int(stated[1]) if stated else 0

    @property
    def is_endless(self) -> bool:
        return self.command.endswith("# until Ctrl-C")


def steps_of(block: str) -> list[Step]:
    steps = []
    block = block.replace("\\\n", "")
    for place, condition, lines in re.findall(
            r"^# on ([^,\n]+)(?:, (with|without) TLS)?\n((?:[^#\n].*\n)+)", block, re.M):
        expect(place in PLACES, f"the test has no host for `# on {place}`")
        tls = condition == "with" if condition else None
        steps += [Step(host, line, tls) for host in PLACES[place] for line in lines.splitlines()]
    missed = set(re.findall(r"^[^#\n].*", block, re.M)) - {step.command for step in steps}
    expect(not missed, f"the page does not say where to run {missed}")
    return steps


def text_of(page: str) -> str:
    with open(os.path.join(ROOT, "docs/how-to", page), encoding="utf-8") as f:
        return f.read()


def sections(pages: Sequence[str] = PAGES) -> dict[str, list[Step]]:
    """By heading, for the sections that have steps."""
    found = {}
    for page in pages:
        parts = [page, *re.split(r"^##+ (.*)\n", text_of(page), flags=re.M)]
        for heading, text in zip(parts[::2], parts[1::2], strict=True):
            blocks = re.findall(r"```sh\n(.*?)```", text, re.S)
            if steps := [step for block in blocks for step in steps_of(block)]:
                expect(heading not in found, f"two sections with steps are called {heading}")
                found[heading] = steps
    return found
