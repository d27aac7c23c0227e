#!/usr/bin/env python3
"""Run the examples of the pattern guide, in the notation of tests/operations/guides/run.py.

usage: tests/operations/patterns/run.py [WORD...]     only the pages whose path contains a WORD

Each page gets a fresh demo, and the shell functions that the guide's index defines.
"""
import re
import shutil
import sys
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from kafka.tutorial.run import PAGES as KAFKA_PAGES
from lib import crashes
from lib.report import WATCHDOG, Failed, Skip, expect, in_own_directory, run_cases
from operations.guides.run import ROOT, AllProtocolsShell, examples_of, parse, run_page

INDEX = Path("docs/reference/patterns.md")
PAGES = sorted(path.relative_to(ROOT) for path in (ROOT / INDEX.with_suffix("")).rglob("*.md"))
PROGRAMS = ("dig", "jq", "openssl", "redis-benchmark")
# What the demo says of its nodes, and what the nodes that a page has started say themselves.
CRASH = re.compile(rf"died: (killed by ({'|'.join(each.name for each in crashes.SIGNALS)})"
                   r"|exit code 70)|^(assertion failed|panic): .*", re.MULTILINE)
ETCDCTL = """#!/bin/sh
unset ETCDCTL_COMMAND_TIMEOUT
exec {program} --endpoints {endpoint} --command-timeout {timeout}s "$@"
"""


class GuideShell(AllProtocolsShell):
    def start_demo(self):
        if missing := [name for name in PROGRAMS if not shutil.which(name)]:
            raise Skip(f"these programs are needed: {', '.join(missing)}")
        super().start_demo()
        # etcdctl takes its command timeout only from the flag.
        script = self.directory / "build" / "etcdctl"
        script.write_text(ETCDCTL.format(program=shutil.which("etcdctl"), timeout=WATCHDOG,
                                         endpoint=self.localize("127.0.0.1:2379")))
        script.chmod(0o755)
        for definition in examples_of(INDEX):
            expect(not self.run(definition.command), f"{INDEX}:{definition.line} fails")

    def localize(self, text):
        return super().localize(re.sub(r"(?<=parties\.sh data/parties )\d+",
                                       lambda offset: str(int(offset[0]) + self.offset), text))

    def __exit__(self, failure, *rest):
        """The other nodes hide a crash from most examples."""
        super().__exit__(failure, *rest)
        if failure:
            return
        for log in self.directory / "demo.log", *self.directory.glob("data/*.log"):
            crash = CRASH.search(log.read_text(errors="replace"))
            expect(not crash, f"a node crashed; {log}: {crash and crash[0]}")


def check_entries(text, page):
    """Each entry has an example, and the example has output that is more than `...`."""
    parse(text, page)
    for entry in re.split(r"^## ", text, flags=re.MULTILINE)[1:]:
        output = "".join(line for example in parse(entry, page) for line in example.output)
        expect(output.replace("...", "").strip(),
               f"{page}: no example shows the effect of {entry.splitlines()[0]!r}")


def every_entry_shows_an_effect(_):
    for page in PAGES:
        check_entries((ROOT / page).read_text(encoding="utf-8"), page)


def entries_that_show_nothing_are_refused(_):
    for body in ("Text.", "```sh\nquorate status\n```", "```sh\n$ true\n```",
                 "```sh\n$ quorate status\n...\n```"):
        try:
            check_entries(f"## Pattern\n\n{body}\n", "page.md")
        except Failed:
            continue
        raise Failed(f"this entry is accepted: {body!r}")


def planted_failures_fail_a_page(directory):
    abort = "kill -ABRT $(pid 3); await 'node 3 died' cat demo.log\n..."
    for name, example, words in (("wrong", "redis-cli PING\nPANG", "wanted"),
                                 ("crash", abort, "a node crashed")):
        page = Path(directory, f"{name}.md")
        page.write_text(f"```sh\n$ {example}\n```\n", encoding="utf-8")
        try:
            run_page(page, directory, GuideShell)
        except Failed as failure:
            expect(words in str(failure), f"the page fails for another reason: {failure}")
        else:
            raise Failed(f"this example passes: {example}")


def case_of(page):
    return str(page), in_own_directory(partial(run_page, page, make_shell=GuideShell))


if __name__ == "__main__":
    run_cases("patterns", [
        ("an entry that shows nothing is refused", entries_that_show_nothing_are_refused),
        ("a wrong output and a crashed node fail a page",
         in_own_directory(planted_failures_fail_a_page)),
        ("every entry has an example with output", every_entry_shows_an_effect),
        *(case_of(page) for page in PAGES if str(page) not in KAFKA_PAGES)])
