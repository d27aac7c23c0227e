#!/usr/bin/env python3
"""Bundle the page: web/build.py makes src/frontend/admin/page.html.gz and page_policy.h, which are committed, so that who builds the
program needs no node. --check says whether they are as old as the sources, and needs no node either; --same makes them anew
and compares; --lint checks types and style."""
import base64
import gzip
import hashlib
import pathlib
import re
import subprocess
import sys

WEB = pathlib.Path(__file__).resolve().parent
ADMIN = WEB.parent / "src/frontend/admin"
PAGE, POLICY = ADMIN / "page.html.gz", ADMIN / "page_policy.h"
LIBRARIES = ("preact", "uplot")


def sources_hash() -> str:
    """Of everything that the bundle is made of; the lock file has the libraries' own hashes."""
    files = [WEB / "package-lock.json", WEB / "build.py", *sorted((WEB / "src").rglob("*.*"))]
    total = hashlib.sha256()
    for file in files:
        total.update(f"{file.relative_to(WEB)} {hashlib.sha256(file.read_bytes()).hexdigest()}\n".encode())
    return total.hexdigest()


def run(*words: str) -> str:
    return subprocess.run(words, cwd=WEB, check=True, stdout=subprocess.PIPE, text=True).stdout


def bundle(entry: str, *flags: str) -> str:
    return run("node_modules/.bin/esbuild", entry, "--bundle", "--minify", "--charset=utf8", "--legal-comments=none", *flags).strip()


def policy_hash(text: str) -> str:
    return "'sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode() + "'"


def licences() -> str:
    """Credit where it is due, in the page itself."""
    parts = []
    for name in LIBRARIES:
        text = (WEB / "node_modules" / name / "LICENSE").read_text()
        parts.append(f"{name}\n\n{text.strip()}")
    return "\n\n".join(parts)


def lint() -> None:
    """What is wrong is on the standard output."""
    if not (WEB / "node_modules/.bin/biome").exists():
        run("npm", "ci")
    for words in (("biome", "lint", "--error-on-warnings"), ("tsc", "-p", ".")):
        done = subprocess.run([f"node_modules/.bin/{words[0]}", *words[1:]], cwd=WEB, check=False, capture_output=True, text=True)
        if done.returncode:
            sys.exit(done.stdout + done.stderr)


def made() -> tuple[bytes, str]:
    """The page, and the header with its policy."""
    script = bundle("src/main.tsx", "--format=iife", "--target=es2022", "--jsx=automatic", "--jsx-import-source=preact")
    style = bundle("src/style.css", "--target=chrome120,firefox121,safari17")
    page = (WEB / "src/page.html").read_text()
    for name, text in (("style", style), ("script", script), ("licences", licences())):
        assert "</script" not in text
        page = page.replace("{{" + name + "}}", text)
    assert "{{" not in re.sub(r"<script>.*</script>", "", page, flags=re.S)
    policy = "; ".join((f"default-src 'none'; script-src {policy_hash(script)}; style-src {policy_hash(style)}", "connect-src 'self'",
                        "img-src data:", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"))
    header = (f"/* Made by web/build.py from sources of this hash: {sources_hash()} */\n#pragma once\n\n"
              f"/* clang-format off */\n#define PAGE_POLICY \"{policy}\"\n")
    return page.encode(), header


def build() -> None:
    lint()
    page, policy = made()
    PAGE.write_bytes(gzip.compress(page, 9, mtime=0))
    POLICY.write_text(policy)
    print(f"page: {len(page)} bytes, {PAGE.stat().st_size} packed")


def is_same() -> bool:
    """Unpacked, as zlib may pack otherwise elsewhere."""
    page, policy = made()
    return gzip.decompress(PAGE.read_bytes()) == page and POLICY.read_text() == policy


def check() -> bool:
    """The packed page is the one that the policy is of, and both are of these sources."""
    policy = POLICY.read_text()
    page = gzip.decompress(PAGE.read_bytes()).decode()
    script = re.search(r"<script>(.*)</script>", page, re.S)
    return sources_hash() in policy and script is not None and policy_hash(script[1]) in policy


if __name__ == "__main__":
    if "--lint" in sys.argv:
        lint()
    elif "--same" in sys.argv:
        lint()
        if not is_same():
            sys.exit("the page in the program is not what its sources give: web/build.py makes it anew")
    elif "--check" not in sys.argv:
        build()
    elif not check():
        sys.exit("the page is older than its sources: web/build.py makes it anew")
