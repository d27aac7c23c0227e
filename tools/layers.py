#!/usr/bin/env python3
"""Check the layers of src/ and the include edges that src/DEPS declares; part of `make tidy`.

usage: tools/layers.py [--write]     --write first sets the edges of src/DEPS to those in use
"""
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

SOURCE = Path(__file__).resolve().parent.parent / "src"

# A folder includes only folders of its own layer or of an earlier one.
LAYERS = ("base", "algorithms", "wire", "security", "runtime", "storage", "replica", "model",
          "server", "frontend", "feature", "verify", "cli")
# Each of these layers is one library. In the other layers each folder is a library.
SINGLE_LIBRARY = ("server", "frontend", "feature", "cli")
ENGINE_MODELS = ("model/ring", "model/registers", "model/ledger")
PROTOCOL_NEUTRAL = {"server/gateway", "server/cluster", "server/txn", "server/admission",
                    "server/access", "server/tasks", "server/http"}
NEUTRAL_MODELS = {"model/core", "model/txn"}
MUTANT_NAMES = "verify/sim/mutants.def"  # a table without code, which base/mutant.h reads

ROW = re.compile(r"^([a-z0-9_/]+):(.*)$", re.MULTILINE)
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.MULTILINE)

Edges = dict[str, set[str]]


def is_under(folder: str, parents: Iterable[str]) -> bool:
    return any(f"{folder}/".startswith(f"{parent}/") for parent in parents)


def layer_of(folder: str) -> str:
    return folder.partition("/")[0]


def library_of(folder: str) -> str:
    """The name that CMakeLists.txt gives to the library of a folder, and to its tests."""
    layer, _, rest = folder.partition("/")
    if layer in SINGLE_LIBRARY or not rest:
        return layer
    return (folder if layer == "wire" else rest).replace("/", "_")


def folder_of(path: str, folders: Iterable[str]) -> str:
    """The innermost of the folders that holds a path below src/, or "" if none does."""
    return max((folder for folder in folders if path.startswith(f"{folder}/")), key=len, default="")


def read_declared(source: Path = SOURCE) -> Edges:
    return {row[1]: set(row[2].split()) for row in ROW.finditer((source / "DEPS").read_text())}


def read_includes(source: Path) -> Edges:
    """The headers that each file includes; all paths are relative to src/."""
    return {str(path.relative_to(source)): set(INCLUDE.findall(path.read_text(errors="replace")))
            for path in sorted(source.rglob("*")) if path.suffix in (".c", ".cc", ".h")}


def is_test(path: str) -> bool:
    return path.endswith(("_test.c", "_fuzz.c")) or "/testing/" in path


def edges_in_use(includes: Edges, folders: Iterable[str]) -> Edges:
    used: Edges = {folder: set() for folder in folders}
    for path, headers in includes.items():
        if folder := folder_of(path, used):
            used[folder] |= {folder_of(h, used) for h in headers - {MUTANT_NAMES}} - {folder, ""}
    return used


def broken_rule(folder: str, target: str) -> str | None:
    """The rule that forbids the edge, if there is one."""
    if LAYERS.index(layer_of(target)) > LAYERS.index(layer_of(folder)):
        return "a layer includes only earlier layers"
    if folder.startswith("frontend/") and target.startswith("frontend/"):
        return "no frontend includes another"
    if is_under(target, ["server/engine"]) and folder != "server/node" and not (
            is_under(folder, ["server/engine"]) and target == "server/engine/replica_set"):
        return "only server/node includes an engine, and engines share only replica_set"
    if target in ENGINE_MODELS and is_under(folder, ["server", "frontend/admin"]) and not is_under(
            folder, ["server/engine"]):
        return "the server reaches the state machine of an engine only through that engine"
    return None


def check_edges(declared: Edges, used: Edges) -> Iterator[str]:
    earlier: set[str] = set()
    for folder, targets in declared.items():
        if layer_of(folder) not in LAYERS:
            yield f"src/DEPS: {folder} is in no layer"
            continue
        for target in sorted(targets | used[folder]):
            if target not in used[folder]:
                yield f"src/DEPS: {folder} does not use {target}"
            elif layer_of(target) in LAYERS and (rule := broken_rule(folder, target)):
                yield f"src/{folder}: includes {target}, but {rule}"
            elif target not in targets:
                yield f"src/{folder}: includes {target}, which its line in src/DEPS does not list"
            elif target not in earlier:
                yield f"src/DEPS: {folder} uses {target}, which must have an earlier line"
        earlier.add(folder)


def check_independence(used: Edges) -> Iterator[str]:
    """The rule also holds for what these folders reach through other folders."""
    for folder in sorted(used.keys() & PROTOCOL_NEUTRAL):
        reached, new = set[str](), used[folder]
        while new:
            reached |= new
            new = set().union(*(used[name] for name in new)) - reached
        for target in sorted(reached - NEUTRAL_MODELS):
            if layer_of(target) == "model" or target == "wire/resp":
                yield f"src/{folder}: reaches {target}, but must not depend on a client protocol"


def check_lines(source: Path, declared: Edges) -> Iterator[str]:
    """The rules see only folders with a line. A parent's line would hide a frontend's edges."""
    names = [row[1] for row in ROW.finditer((source / "DEPS").read_text())]
    for name in sorted({name for name in names if names.count(name) > 1}):
        yield f"src/DEPS: {name} has more than one line"
    for layer in SINGLE_LIBRARY:
        for folder in sorted({path.parent for path in source.glob(f"{layer}/*/*.[ch]")}):
            if folder.name != "testing" and f"{layer}/{folder.name}" not in declared:
                yield f"src/DEPS: {layer}/{folder.name} has no line"


def check_files(includes: Edges, declared: Edges) -> Iterator[str]:
    included = set().union(*includes.values())
    by_product = set().union(*(headers for path, headers in includes.items() if not is_test(path)))
    for path in includes:
        if not folder_of(path, declared):
            yield f"src/{path}: its folder is not in src/DEPS"
        elif not path.endswith(".h"):
            continue
        elif path not in included:
            yield f"src/{path}: no file includes it"
        elif is_test(path) and path in by_product:
            yield f"src/{path}: only tests may include a header of testing/"
        elif not is_test(path) and path not in by_product:
            yield f"src/{path}: only tests include it, so it belongs in testing/"


def check(source: Path = SOURCE) -> list[str]:
    declared, includes = read_declared(source), read_includes(source)
    product = {path: headers for path, headers in includes.items() if not is_test(path)}
    return [*check_lines(source, declared), *check_files(includes, declared),
            *check_edges(declared, edges_in_use(includes, declared)),
            *check_independence(edges_in_use(product, declared))]


def write() -> None:
    declared = read_declared()
    used = edges_in_use(read_includes(SOURCE), declared)

    def row(match: re.Match[str]) -> str:
        return " ".join([f"{match[1]}:", *(name for name in declared if name in used[match[1]])])

    path = SOURCE / "DEPS"
    path.write_text(ROW.sub(row, path.read_text()))


def main(arguments: list[str]) -> int:
    if arguments not in ([], ["--write"]):
        print(__doc__, file=sys.stderr)
        return 2
    if arguments:
        write()
    problems = check()
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
