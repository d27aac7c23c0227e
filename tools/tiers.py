#!/usr/bin/env python3
"""The suites and cases of `make test` (tier `quick`) and of CI (tier `ci`).

tests/tiers.toml lists them. CI also runs the first test of each row of the pattern guide.
`make tidy` checks that each feature of the README has a quick case, and that each suite exists.
The runner checks that each listed case exists and passes.

usage: tools/tiers.py TIER     print the tier
"""
import re
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import lint
import patterns

TABLE = "tests/tiers.toml"
FEATURES = re.compile(r"^## Features\n(.*?)^## ", re.MULTILINE | re.DOTALL)
FEATURE_ROW = re.compile(r"^\| ([A-Za-z][^|]*?) \|", re.MULTILINE)


@dataclass
class Selection:
    """What a tier takes of one suite. Each case is a part of a claim."""

    is_whole: bool = False
    cases: list[str] = field(default_factory=list)


def find_suites(root: Path) -> dict[str, Path]:
    """The script of each suite. A suite is a folder with a run.py or run.sh, or a chaos script."""
    tests = root / "tests"
    scripts = {path: path.parent for path in tests.rglob("run.[sp][hy]")}
    scripts |= {path: path.with_suffix("") for path in tests.glob("chaos/*.py")}
    return {str(name.relative_to(tests)): path for path, name in sorted(scripts.items())}


def suite_of(file: str, suites: dict[str, Path]) -> str | None:
    """The suite that runs a file of the repository."""
    if file.startswith("src/"):
        return "unit" if file.endswith("_test.c") else "sim"
    path = Path(file).relative_to("tests")
    return next((str(name) for name in (path.with_suffix(""), *path.parents)
                 if str(name) in suites), None)


def read_table(root: Path) -> dict[str, dict[str, dict[str, list[str]]]]:
    """By tier, subject and suite: the cases, or none for the whole suite."""
    return tomllib.loads((root / TABLE).read_text())


def cited(root: Path) -> Iterator[tuple[str, list[str]]]:
    suites = find_suites(root)
    for file, case in patterns.first_tests(root):
        suite = suite_of(file, suites) or file
        if file.startswith("src/") and suite == "sim":
            continue  # the quick tier runs each mode of the simulator
        yield suite, [case] if case and file.endswith(".py") else []


def listed(root: Path, tier: str) -> Iterator[tuple[str, list[str]]]:
    for subject in read_table(root)[tier].values():
        yield from subject.items()


def select(root: Path, tier: str) -> dict[str, Selection]:
    rows = [*listed(root, "quick"), *([*listed(root, "ci"), *cited(root)] if tier == "ci" else [])]
    selections: dict[str, Selection] = {}
    for suite, cases in rows:
        selection = selections.setdefault(suite, Selection())
        selection.is_whole |= not cases
        selection.cases += [case for case in cases if case not in selection.cases]
    return selections


def check(root: Path = lint.ROOT) -> list[str]:
    section = FEATURES.search((root / "README.md").read_text())
    features = FEATURE_ROW.findall(section[1])[1:] if section else []
    if not features:
        return ["README.md: has no table of features"]
    quick, suites = read_table(root)["quick"], find_suites(root)
    return [*(f"{TABLE}: the README's feature {feature} has no quick case"
              for feature in features if not quick.get(feature)),
            *(f"{TABLE}: CI would run {suite}, which is no suite"
              for suite in select(root, "ci") if suite not in suites)]


if __name__ == "__main__":
    if sys.argv[1:] not in (["quick"], ["ci"]):
        sys.exit(__doc__)
    for name, chosen in sorted(select(lint.ROOT, sys.argv[1]).items()):
        print(name, *([] if chosen.is_whole else chosen.cases), sep="\n    ")
