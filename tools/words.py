#!/usr/bin/env python3
"""Count the words of the users' manual; `make tidy` fails above LIMIT.

The manual is the tutorials, the guides and the reference. Examples count. Generated tables do not,
and neither does the contributors' part: design, formats, background and the pattern guide.

usage: tools/words.py     print the count of each page
"""
import re
from pathlib import Path

import lint

LIMIT = 70_000
PAGES = ("docs/*.md", "docs/how-to/*.md", "docs/reference/*.md")
PATTERN_GUIDE = "docs/reference/patterns.md"
GENERATED = re.compile(r"<!-- [^\n]*(?:make docs writes this|written by bench/docs\.py) -->"
                       r".*?<!-- end[^\n]*-->", re.S)


def count(text: str) -> int:
    return sum(any(map(str.isalnum, word)) for word in GENERATED.sub("", text).split())


def count_pages(root: Path) -> dict[str, int]:
    names = sorted(str(page.relative_to(root)) for pages in PAGES for page in root.glob(pages))
    return {name: count((root / name).read_text(encoding="utf-8"))
            for name in names if name != PATTERN_GUIDE}


def check(root: Path = lint.ROOT) -> list[str]:
    total = sum(count_pages(root).values())
    return [f"docs: the manual has {total} words, and the limit is {LIMIT}"] * (total > LIMIT)


if __name__ == "__main__":
    counts = count_pages(lint.ROOT)
    for page, words in (*counts.items(), ("total", sum(counts.values()))):
        print(f"{words:6} {page}")
