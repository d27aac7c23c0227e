#!/usr/bin/env python3
"""Check the catalogue of docs/reference/patterns.md; `make tidy` does that, too.

* The rows are numbered from 1 to 182, in order.
* Each row links to a page. It names a test or what is missing, unless the page is background.
* Each test is a file that has the quoted cases. A case is a TEST of a C file, or a function
  or a whole string of a Python file. Of an f-string, quote one of the constant parts.
* CI runs the first case of each row (tools/tiers.py). In a Python file, that case is a claim.
* Each entry of the pages in docs/reference/patterns/ has a link in the index.

tools/links.py checks the targets of the links.

usage: tools/patterns.py
"""
import ast
import re
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import links
import lint

INDEX = Path("docs/reference/patterns.md")
ROW_COUNT = 182
ROW = re.compile(r"\| (\d+) \|(.*)\|")
TEST = re.compile(r'`([^`]+)`((?:,? "[^"]+")*)')
C_CASE = re.compile(r"^TEST\(\w+,\s*(\w+)\)", re.MULTILINE)
ENTRY = re.compile(r"^## (.*)$", re.MULTILINE)


@cache
def cases_of(path: Path) -> set[str]:
    text = path.read_text()
    if path.suffix != ".py":
        return set(C_CASE.findall(text))
    found = set()
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.FunctionDef):
            found.add(node.name)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            found.add(node.value.strip())
    return found


def first_test(tests: str) -> tuple[str, str]:
    """The file and the case that a row names first. The case is empty if the file has none."""
    match = TEST.match(tests)
    return (match[1], (match[2] + '""').split('"')[1]) if match else ("", "")


def first_tests(root: Path) -> Iterator[tuple[str, str]]:
    for text in (root / INDEX).read_text().splitlines():
        cells = row[2].split("|") if (row := ROW.fullmatch(text)) else []
        if len(cells) == 3 and (first := first_test(cells[1].strip()))[0]:
            yield first


def test_faults(root: Path, test: str) -> Iterator[str]:
    if not (match := TEST.fullmatch(test)):
        yield f'a test is written as `FILE` "CASE", "CASE", not as {test}'
    elif not (root / match[1]).is_file():
        yield f"{match[1]} does not exist"
    else:
        for case in re.findall(r'"([^"]+)"', match[2]):
            if case not in cases_of(root / match[1]):
                yield f'{match[1]} has no case "{case}"'


def row_faults(root: Path, cells: list[str]) -> Iterator[str]:
    if len(cells) != 3:
        yield "a row has a number, a pattern, its tests, and what is missing"
        return
    pattern, tests, missing = cells
    if not links.LINK.search(pattern):
        yield "the pattern links to no page"
    if tests:
        for test in tests.split("<br>"):
            yield from test_faults(root, test)
        file, case = first_test(tests)
        if file.endswith(".py") and case.isidentifier():
            yield f'CI selects the first case by its claim, and "{case}" is a function'
    elif not missing and "/background/" not in pattern:
        yield "the row names no test, and does not say what is missing"


def unlisted_entries(root: Path, index: str) -> Iterator[str]:
    listed = set(links.LINK.findall(index))
    for page in sorted((root / INDEX.with_suffix("")).glob("*.md")):
        for heading in ENTRY.findall(page.read_text()):
            if (link := f"patterns/{page.name}#{links.anchor_of(heading)}") not in listed:
                yield link


def faults(root: Path, row_count: int) -> Iterator[tuple[int, str]]:
    index = (root / INDEX).read_text()
    previous = 0
    for line, text in enumerate(index.splitlines(), 1):
        if row := ROW.fullmatch(text):
            if int(row[1]) != previous + 1:
                yield line, f"row {row[1]} follows row {previous}"
            previous = int(row[1])
            for fault in row_faults(root, [cell.strip() for cell in row[2].split("|")]):
                yield line, fault
    if previous != row_count:
        yield 1, f"the last row is {previous}, not {row_count}"
    for link in unlisted_entries(root, index):
        yield 1, f"the index has no link to {link}"


def check(root: Path = lint.ROOT, row_count: int = ROW_COUNT) -> list[str]:
    return [f"{INDEX}:{line}: {fault}" for line, fault in faults(root, row_count)]


if __name__ == "__main__":
    problems = check()
    print(*problems, f"patterns: {len(problems)} problems", sep="\n")
    sys.exit(1 if problems else 0)
