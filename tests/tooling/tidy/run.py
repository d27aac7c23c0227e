#!/usr/bin/env python3
"""The house rules and the linters on this tree; then the linters on a small tree with planted
findings. Ends with `N passed, N failed, N skipped`."""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.report import expect, run

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))
import layers  # noqa: E402
import links  # noqa: E402
import patterns  # noqa: E402
import tiers  # noqa: E402
import words  # noqa: E402

LINT_TOOLS = ("tools/lint.py", "tools/lint_cache.py", "tests/lib/cache.py")
ATOI = "#include <stdlib.h>\n\nstatic inline int parse(const char *text) { return atoi(text); }\n"
# File, content, and what the finding must contain.
PLANTED = [
    ("src/new/machine.c", ATOI, "cert-err34-c"),
    ("src/new/machine.h", ATOI, "cert-err34-c"),
    ("src/new/null.c", "int get(void)\n{\n    int *p = 0;\n    return *p;\n}\n", "NullDereference"),
    ("src/new/layout.c", "int   count;\n", "is not formatted"),
    ("tests/new/unused.py", "import os\n", "F401"),
    ("tools/untyped.py", "def same(x):\n    return x\n", "no-untyped-def"),
    ("tests/new/split.sh", "#!/bin/sh\nls $1\n", "SC2086"),
    ("tests/new/no-suffix", "#!/bin/sh\nls $1\n", "SC2086"),
]


class Tree:
    """The linter driver and its settings in a directory of their own."""

    def __init__(self, place):
        self.root = Path(place, "tree")
        for name in (*LINT_TOOLS, ".clang-tidy", ".clang-format", "ruff.toml"):
            self.write(name, (ROOT / name).read_text())
        (self.root / "build-venv").symlink_to(ROOT / "build-venv")

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def lint(self, exempt, env=None):
        """The lines of the findings."""
        listed = "".join(f"{line}\n" for line in [*LINT_TOOLS, *exempt])
        self.write("tools/lint-exempt.txt", listed)
        done = subprocess.run([sys.executable, self.root / "tools/lint.py"], env=env,
                              capture_output=True, text=True, check=False)
        *lines, last = done.stdout.splitlines() or [done.stderr]
        found = [line for line in lines if not line.startswith("lint: ")]
        expect(last == f"lint: {len(found)} problems", done.stdout + done.stderr)
        expect(done.returncode == bool(found), f"exit status {done.returncode} with {found}")
        expect((self.root / "tools/lint-exempt.txt").read_text() == listed, "the list is unchanged")
        return found


def expect_finding(found, name, text):
    expect(any(line.startswith(f"{name}:") and text in line for line in found),
           f"no {text} for {name} in {found}")


def check_planted(suite):
    tree = Tree(suite.dir)
    version = subprocess.check_output(["clang-format", "--version"], text=True)
    planted = [row for row in PLANTED if "version 14." in version or "formatted" not in row[2]]
    for name, content, _ in planted:
        tree.write(name, content)
    old = [f"{name} unformatted" for name, _, _ in planted]

    with suite.case("a finding in a new C, Python or shell file fails, whatever its base name"):
        tree.write("src/old/machine.c", ATOI)
        old.append("src/old/machine.c")
        found = tree.lint(["src/old/machine.c"])
        for name, _, text in planted:
            expect_finding(found, name, text)
        expect(not any(line.startswith("src/old/") for line in found), found)
    with suite.case("the same lines pass in old files, also in a header that a new file includes"):
        tree.write("src/new/user.c", '#include "new/machine.h"\n')
        tree.write("tests/new/untyped.py", "def same(x):\n    return x\n")
        found = tree.lint(old)
        expect(not found, found)
    with suite.case("a file that has passed is read again when a header of it changes"):
        tree.write("src/new/machine.h", ATOI + "#error planted\n")
        expect_finding(tree.lint(old), "src/new/machine.h", "planted")
        tree.write("src/new/machine.h", ATOI)
    if planted == PLANTED:
        with suite.case("an old file that was formatted must stay formatted"):
            found = tree.lint([*old, "src/new/layout.c"])
            expect_finding(found, "src/new/layout.c", "is not formatted")
    with suite.case("a line for a file that does not exist fails"):
        found = tree.lint([*old, "src/old/gone.c"])
        expect_finding(found, "tools/lint-exempt.txt", "src/old/gone.c")
    with suite.case("a missing linter fails"):
        (tree.root / "build-venv").unlink()
        found = tree.lint(old, env={"PATH": str(tree.root)})
        expect(len(found) == 5 and all("is not installed" in line for line in found), found)


# A tree that keeps the rules: its folders, with the headers that each one's a.h includes.
LAYERED = {
    "base": [], "wire/resp": ["base"], "model/kv/redis": ["wire/resp"], "model/ring": ["base"],
    "model/core": ["base"], "server/map": ["base"], "server/gateway": ["server/map", "model/core"],
    "server/engine/ring": ["model/ring"], "server/engine/ledger": ["base"],
    "server/node": ["server/gateway", "server/engine/ring", "server/engine/ledger"],
    "frontend/redis": ["server/node", "model/kv/redis"], "frontend/admin": ["server/node"],
    "feature/origins": ["frontend/redis"], "feature/links": ["feature/origins"],
}
# A folder, the folder that it includes against a rule, and what the finding must contain.
FORBIDDEN = [
    ("model/ring", "server/map", "only earlier layers"),
    ("frontend/admin", "frontend/redis", "no frontend includes another"),
    ("frontend/redis", "feature/links", "only earlier layers"),
    ("feature/origins", "feature/links", "must have an earlier line"),
    ("frontend/redis", "server/engine/ring", "only server/node"),
    ("server/engine/ledger", "server/engine/ring", "share only replica_set"),
    ("server/node", "model/ring", "only through that engine"),
    ("server/gateway", "model/kv/redis", "a client protocol"),
    ("server/map", "wire/resp", "server/gateway: reaches wire/resp"),
    ("server/map", "server/gateway", "an earlier line"),
]


def layer_findings(place, extra_edges=(), declared=None, files=None):
    """What tools/layers.py says of LAYERED with more edges, other lines of DEPS, or more files."""
    source = Path(tempfile.mkdtemp(dir=place))
    edges = {folder: [*uses, *(to for at, to in extra_edges if at == folder)]
             for folder, uses in LAYERED.items()}
    texts = {"DEPS": "".join(f"{folder}: {' '.join(uses)}\n"
                             for folder, uses in (edges | (declared or {})).items())}
    for folder, uses in edges.items():
        texts[f"{folder}/a.h"] = "".join(f'#include "{use}/a.h"\n' for use in uses)
        texts[f"{folder}/a.c"] = f'#include "{folder}/a.h"\n'
    for name, text in (texts | (files or {})).items():
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        (source / name).write_text(text)
    return layers.check(source)


def check_layers(suite):
    def expect_only(text, **change):
        found = layer_findings(suite.dir, **change)
        expect(found and all(text in line for line in found), f"not only {text!r} in {found}")

    with suite.case("an include that breaks a rule of the layers fails, even if DEPS lists it"):
        expect(not layer_findings(suite.dir), "the tree without faults passes")
        for folder, target, text in FORBIDDEN:
            expect_only(text, extra_edges=[(folder, target)])
    with suite.case("DEPS must list exactly the edges in use"):
        expect_only("does not use wire/resp", declared={"model/ring": ["base", "wire/resp"]})
        expect_only("does not list", declared={"model/ring": []})
    with suite.case("each folder of a frontend or a feature has exactly one line in DEPS"):
        lines = "".join(f"{folder}: {' '.join(uses)}\n" for folder, uses in LAYERED.items())
        expect_only("more than one line", files={"DEPS": lines + "model/ring: base\n"})
        expect_only("frontend/new has no line",
                    files={"DEPS": lines + "frontend:\n", "frontend/new/a.c": ""})
        expect_only("feature/new has no line",
                    files={"DEPS": lines + "feature:\n", "feature/new/a.c": ""})
    with suite.case("a header lies in testing/ exactly if only tests include it"):
        expect_only("only tests may", files={"base/testing/b.h": "",
                                             "base/b.c": '#include "base/testing/b.h"\n'})
        expect_only("belongs in testing/", files={"base/b.h": "",
                                                  "base/b_test.c": '#include "base/b.h"\n'})


# DOCS stands for the manual's folder, so that this file itself cites no missing page.
LINKED_PAGE = "# Use `a=b`, twice\n\n## Same\n\n## Same\n\n```sh\n# comment\n```\n"
LIVE_LINKS = [
    ("src/a/README.md", "[a](../../DOCS/page.md#use-ab-twice) [b](../../DOCS/page.md#same-1)"),
    ("README.md", "[a](https://example.com/b.md) `c[0](d)` `DOCS/*.md` [e](DOCS)"),
    ("DOCS/code.md", "```c\ntable[0](gone);\n```"),
    ("tests/old.sh", "git show 8a6c1c4:DOCS/gone.md"),
]
DEAD_LINKS = [
    ("src/a/README.md", "[a](gone.md)"),
    ("DOCS/other.md", "[a](page.md#same-2)"),
    ("DOCS/other.md", "[a](page.md#comment)"),
    ("DOCS/other.md", "[`a`](#gone)"),
    ("DOCS/other.md", "`src/gone.c`"),
    ("src/a/a.c", 'puts("See\\nDOCS/gone.md.");'),
    ("share/rules.yml", "# DOCS/page.md#gone"),
]


def link_findings(place, files):
    root = Path(tempfile.mkdtemp(dir=place))
    for name, text in [("DOCS/page.md", LINKED_PAGE), *files]:
        path = root / name.replace("DOCS", "docs")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n" + text.replace("DOCS", "docs") + "\n")
    return links.check(root)


def check_links(suite):
    with suite.case("a dead link, anchor or cited page fails, in any file"):
        found = link_findings(suite.dir, LIVE_LINKS)
        expect(not found, found)
        for name, text in DEAD_LINKS:
            found = link_findings(suite.dir, [(name, text)])
            expect_finding(found, name.replace("DOCS", "docs") + ":2", "dead link")


CATALOGUE = """\
| 1 | [A](patterns/page.md#one) | `a.py` "it works", "check"<br>`a_test.c` "holds" | |
| 2 | [B](../background/b.md) | | |
| 3 | [C](patterns/page.md#two) | | Not provided. |
"""
# A text of CATALOGUE, its replacement, and what the finding must contain.
STALE_ROWS = [
    ("| 2 |", "| 1 |", "row 1 follows row 1"),
    ("| 2 |", "2", "row 3 follows row 1"),
    ("| 3 |", "3", "the last row is 2"),
    ("a.py", "b.py", "b.py does not exist"),
    ("it works", "works", 'no case "works"'),
    ('"it works", "check"', '"check"', '"check" is a function'),
    ("holds", "helper", 'no case "helper"'),
    ('"holds"', "holds", "a test is written as"),
    ("[B](../background/b.md)", "B", "links to no page"),
    ("Not provided.", "", "names no test"),
    ("Not provided.", "a | b", "a row has"),
    ("#two", "#one", "no link to patterns/page.md#two"),
]


def catalogue_findings(place, index):
    root = Path(tempfile.mkdtemp(dir=place))
    pages = root / patterns.INDEX.with_suffix("")
    pages.mkdir(parents=True)
    (pages / "page.md").write_text("## One\n\n## Two\n")
    (root / patterns.INDEX).write_text(index)
    (root / "a.py").write_text('def check(suite):\n    suite.case("it works")\n')
    (root / "a_test.c").write_text("static void helper(void);\nTEST(a, holds) {}\n")
    return patterns.check(root, row_count=3)


def check_catalogue(suite):
    with suite.case("a missing or repeated row, test, case or entry of the catalogue fails"):
        found = catalogue_findings(suite.dir, CATALOGUE)
        expect(not found, found)
        for old, new, text in STALE_ROWS:
            found = catalogue_findings(suite.dir, CATALOGUE.replace(old, new))
            expect_finding(found, patterns.INDEX, text)


def check_words(suite):
    root = Path(tempfile.mkdtemp(dir=suite.dir))
    docs = root / "docs"
    (docs / "design").mkdir(parents=True)
    with suite.case("a manual that is too long fails, but generated tables and designs are free"):
        (docs / "design/a.md").write_text("word")
        full = "word | " * words.LIMIT + "<!-- begin a: make docs writes this -->\na\n<!-- end -->"
        (docs / "a.md").write_text(full)
        expect(not words.check(root), words.check(root))
        (docs / "b.md").write_text("word")
        expect_finding(words.check(root), "docs", "70001 words")


def check_tiers(suite):
    root = Path(tempfile.mkdtemp(dir=suite.dir))
    files = {"README.md": "## Features\n\n| area | feature |\n|---|---|\n| Keys | . |\n\n## End\n",
             "tests/a/run.py": "", "tests/b/run.py": "", "tests/unit/run.sh": "",
             tiers.TABLE: '[quick.Keys]\na = ["one"]\n[ci.other]\na = ["two"]\n',
             patterns.INDEX: '| 1 | A | `tests/b/c.py` "it works", "more"<br>`tests/a/run.py` | |\n'
                             '| 2 | B | `src/a_test.c` "holds" | |\n'}

    def write(changes):
        for name, text in (files | changes).items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)

    with suite.case("CI takes the quick cases, and the first case of each row of the catalogue"):
        write({})
        expect(not tiers.check(root), tiers.check(root))
        chosen = {name: each.is_whole or each.cases
                  for name, each in tiers.select(root, "ci").items()}
        expect(chosen == {"a": ["one", "two"], "b": ["it works"], "unit": True}, chosen)
    with suite.case("a feature without a quick case fails, and so does a row without a suite"):
        write({"README.md": files["README.md"].replace("Keys", "Queues")})
        expect_finding(tiers.check(root), tiers.TABLE, "Queues has no quick case")
        write({patterns.INDEX: "| 1 | A | `tests/lib/c.py` | |\n"})
        expect_finding(tiers.check(root), tiers.TABLE, "tests/lib/c.py, which is no suite")


def body(suite):
    if suite.wants(claim := "the tree keeps the house rules, and the analyser passes each file"):
        with suite.case(claim):
            tidy = [ROOT / "tools/tidy.py", "--all", os.environ.get("BUILD", "build")]
            done = subprocess.run(tidy, cwd=ROOT, capture_output=True, text=True, check=False)
            problems = [line for line in done.stdout.splitlines() if not line.startswith(" ")]
            expect(done.returncode == 0, "\n".join(problems) + done.stderr)
    check_tiers(suite)
    check_words(suite)
    check_layers(suite)
    check_links(suite)
    check_catalogue(suite)
    check_planted(suite)


if __name__ == "__main__":
    run("tidy", body)
