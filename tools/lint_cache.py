"""Remember which C files passed a check, so that `make tidy` reads only what has changed.

A result depends on the command, the tool's version, the file, and all headers that the file
includes. Our includes are spelled from src/, so a regular expression finds them. The system's
headers are not compared: after upgrading a library, remove ~/.cache/quorate/lint.
"""
import hashlib
import re
import subprocess
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests"))

from lib.cache import CACHE  # noqa: E402

RESULTS = CACHE / "lint"
# Tables of X macros are also included through a macro that names the file.
INCLUDE = re.compile(rb'^\s*#\s*(?:include|define\s+\w+)\s+"([^"]+\.(?:h|c|def))"', re.MULTILINE)


@cache
def scan(name: str) -> tuple[bytes, list[str]]:
    """A file's hash, and the files that it includes. A missing file has no hash."""
    if not (ROOT / name).is_file():
        return b"", []
    text = (ROOT / name).read_bytes()
    return hashlib.sha256(text).digest(), [f"src/{h.decode()}" for h in INCLUDE.findall(text)]


@cache
def files_read(name: str) -> list[str]:
    seen, new = set[str](), {name}
    while new:
        seen |= new
        new = {header for file in new for header in scan(file)[1]} - seen
    return sorted(seen)


@cache
def context_of(tool: str) -> bytes:
    """What all results of a tool depend on: its version, its settings, and generated headers."""
    settings = [".clang-tidy", *(str(p.relative_to(ROOT)) for p in ROOT.glob("src/wire/*/*.proto"))]
    version = subprocess.check_output([tool, "--version"])
    return version + b"".join(scan(name)[0] for name in sorted(settings))


def unless_clean(name: str, command: list[str], check: Callable[[], list[str]]) -> list[str]:
    """The findings of check(). It is not called if the same input once had none."""
    digest = hashlib.sha256(context_of(command[0]) + "\0".join(command).encode())
    for file in files_read(name):
        digest.update(f"\0{file}\0".encode() + scan(file)[0])
    mark = RESULTS / digest.hexdigest()
    if mark.exists():
        return []
    findings = check()
    if not findings:
        RESULTS.mkdir(parents=True, exist_ok=True)
        mark.touch()
    return findings
