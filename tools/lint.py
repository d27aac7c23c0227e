#!/usr/bin/env python3
"""Run the linters on every source file that tools/lint-exempt.txt does not list.

    C        clang-format, clang-tidy (.clang-tidy)
    Python   ruff (ruff.toml); mypy --strict unless the file is a test
    shell    shellcheck

Files are found by walking the tree, so untracked files count and git is not needed.

clang-tidy's static analyser takes four fifths of the time, so it reads only the files that have
changed since the last release. tools/lint_cache.py remembers the files without findings.
With --all, as in `make test-all`, the analyser reads every file.

usage: tools/lint.py [--all] [FILE...]     without FILE, the whole tree, as in `make tidy`
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import lint_cache

ROOT = Path(__file__).resolve().parent.parent
EXEMPT = "tools/lint-exempt.txt"
LINTERS = ("clang-format", "clang-tidy-22", "mypy", "ruff", "shellcheck")
SEARCH_PATH = f"{ROOT}/build-venv/bin{os.pathsep}{os.environ.get('PATH', '')}"
FORMATTER = 14  # Debian 12's clang-format; each version formats a little differently
FORMAT_BATCH = 200
LAST_RELEASE = "8547c5c2"

LANGUAGES = {".c": "c", ".h": "c", ".cc": "c", ".py": "python", ".sh": "shell", ".bash": "shell"}
NOT_SOURCE = re.compile(r"(build|build-[^/]*|data|quorate-data|\.git|(.*/)?node_modules)")
PYTHON_TEST = re.compile(r"^tests/|(^|/)test_[^/]*$|_test\.py$")

C_FLAGS = ["-D_GNU_SOURCE", "-Isrc", "-isystem", "/usr/share/include/llhttp",
           "-Wmissing-field-initializers"]  # clang reports more of these than gcc
# The analyzer's default of 225,000 steps for each function does not fit the time of CI.
ANALYZER_FLAGS = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000"]
DIAGNOSTIC = re.compile(r"^(\S+?):(\d+:\d+): (warning|error): (.*)$", re.MULTILINE)

Job = Callable[[], list[str]]


def language_of(path: Path) -> str | None:
    if path.suffix:
        return LANGUAGES.get(path.suffix)
    with path.open("rb") as f:
        interpreter = re.match(rb"#!.*\b(?:(python)|(?:ba|da)?sh\b)", f.readline(200))
    if not interpreter:
        return None
    return "python" if interpreter[1] else "shell"


def find_sources() -> Iterator[tuple[str, str]]:
    """Each source file, relative to the root, and its language."""
    for where, folders, names in os.walk(ROOT):
        here = Path(where).relative_to(ROOT)
        if "CMakeCache.txt" in names or "pyvenv.cfg" in names:  # generated, under any name
            folders.clear()
            continue
        folders[:] = [name for name in folders if not NOT_SOURCE.fullmatch(str(here / name))]
        for name in names:
            path = Path(where, name)
            if path.is_file() and (language := language_of(path)):
                yield str(here / name), language


def read_exempt() -> dict[str, bool]:
    """Each exempt file, and whether it is exempt from clang-format too."""
    rows = (line.split() for line in (ROOT / EXEMPT).read_text().splitlines())
    return {row[0]: row[1:] == ["unformatted"] for row in rows if row and row[0][0] != "#"}


def run(*words: str) -> tuple[int, str]:
    env = os.environ | {"PATH": SEARCH_PATH, "MYPYPATH": "tests"}
    done = subprocess.run(words, cwd=ROOT, env=env, capture_output=True, text=True,
                          errors="replace", check=False)
    return done.returncode, done.stdout + done.stderr


def findings_of(*words: str) -> list[str]:
    """Run a linter that prints one line for each finding and fails if it has any."""
    status, output = run(*words)
    if status == 0:
        return []
    return [f"{line} ({words[0]})" for line in output.splitlines() or [f"exit status {status}"]]


def clang_format(paths: list[str]) -> list[str]:
    status, output = run("clang-format", "--dry-run", "--ferror-limit=1", *paths)
    if status:
        return [f"clang-format failed: {output}"]
    return [f"{path}: is not formatted: clang-format -i {path}"
            for path, *_ in DIAGNOSTIC.findall(output)]


def generate_headers(directory: str) -> list[str]:
    """The headers of the .proto files, so that linting needs no build. Returns the problems."""
    protos = [str(path.relative_to(ROOT)) for path in sorted(ROOT.glob("src/wire/*/*.proto"))]
    return findings_of("protoc-c", "-Isrc/wire", f"--c_out={directory}", *protos) if protos else []


def released_files() -> set[str]:
    """The files that are as in the last release. Without git's history there are none."""
    if not shutil.which("git"):
        return set()
    missing, released = run("git", "ls-tree", "-r", "--name-only", LAST_RELEASE)
    failed, changed = run("git", "diff", "--no-renames", "--name-only", LAST_RELEASE)
    return set() if missing or failed else set(released.splitlines()) - set(changed.splitlines())


def clang_tidy_job(path: str, exempt: dict[str, bool], generated: str, analyse: bool) -> Job:
    dialect = ["-xc++", "-std=gnu++23"] if path.endswith(".cc") else ["-xc", "-std=gnu23"]
    checks = [] if analyse else ["--checks=-clang-analyzer-*"]
    command = ["clang-tidy-22", "--quiet", "--header-filter=.*", *checks, path, "--",
               *dialect, *C_FLAGS, *ANALYZER_FLAGS]
    exemptions = [name for name in lint_cache.files_read(path) if name in exempt]
    return partial(lint_cache.unless_clean, path, [*command, *exemptions],
                   partial(clang_tidy, path, [*command, "-isystem", generated], exempt))


def clang_tidy(path: str, command: list[str], exempt: dict[str, bool]) -> list[str]:
    """A warning located in an exempt header is dropped. A compiler error never is."""
    status, output = run(*command)
    found = []
    for file, position, severity, text in DIAGNOSTIC.findall(output):
        name = os.path.relpath(ROOT / file, ROOT)
        if severity == "error" or name not in exempt:
            found.append(f"{name}:{position}: {text} (clang-tidy)")
    if status and not found:
        return [f"{path}: clang-tidy failed: {output}"]
    return found


def format_jobs(paths: list[str]) -> Iterator[Job]:
    if f"version {FORMATTER}." not in run("clang-format", "--version")[1]:
        print(f"lint: formatting is not checked: this clang-format is not version {FORMATTER}")
        return
    for at in range(0, len(paths), FORMAT_BATCH):
        yield partial(clang_format, paths[at:at + FORMAT_BATCH])


def mypy_jobs(paths: list[str]) -> Iterator[Job]:
    """One run for each folder: scripts in different folders may have the same module name."""
    for folder in sorted({os.path.dirname(path) for path in paths}):
        yield partial(findings_of, "mypy", "--strict", "--follow-imports=silent",
                      "--no-error-summary", "--cache-dir=build-mypy",
                      *(path for path in paths if os.path.dirname(path) == folder))


def plan_jobs(sources: dict[str, str], exempt: dict[str, bool], generated: str,
              not_analysed: set[str]) -> Iterator[Job]:
    def new(language: str) -> list[str]:
        return [path for path in sources if sources[path] == language and path not in exempt]

    yield from mypy_jobs([path for path in new("python") if not PYTHON_TEST.search(path)])
    yield from format_jobs([p for p in sources if sources[p] == "c" and not exempt.get(p)])
    for path in new("c"):
        yield clang_tidy_job(path, exempt, generated, analyse=path not in not_analysed)
    if python := new("python"):
        yield partial(findings_of, "ruff", "check", "--quiet", "--no-cache",
                      "--output-format=concise", *python)
    if shell := new("shell"):
        yield partial(findings_of, "shellcheck", "--external-sources", "--format=gcc", *shell)


def check(only: list[str] | None = None, thorough: bool = False) -> list[str]:
    """The findings in the whole tree, or in these files, one line each."""
    missing = [name for name in LINTERS if not shutil.which(name, path=SEARCH_PATH)]
    if missing:
        return [f"{name} is not installed: run `make setup-tests`" for name in missing]
    sources, exempt = dict(sorted(find_sources())), read_exempt()
    problems = [f"{EXEMPT}: {path} does not exist: change or remove its line"
                for path in exempt if path not in sources]
    if only:
        problems += [f"{path}: is no source file" for path in only if path not in sources]
        sources = {path: sources[path] for path in only if path in sources}
    with tempfile.TemporaryDirectory() as generated, ThreadPoolExecutor(os.cpu_count()) as pool:
        problems += generate_headers(generated)
        jobs = plan_jobs(sources, exempt, generated, set() if thorough else released_files())
        for future in [pool.submit(job) for job in jobs]:
            problems += future.result()
    return list(dict.fromkeys(problems))  # each file that includes a header repeats its findings


def main() -> int:
    names = [name for name in sys.argv[1:] if name != "--all"]
    problems = check([os.path.relpath(Path(name).resolve(), ROOT) for name in names],
                     thorough="--all" in sys.argv)
    for problem in problems:
        print(problem)
    print(f"lint: {len(problems)} problems")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
