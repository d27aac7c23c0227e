#!/usr/bin/env python3
"""Write the generated parts of docs/reference/{cli,settings,metrics,errors,admin-api}.md.

Help texts, metrics and limits come from the built program (QUORATE_BIN, or BUILD/quorate), which
runs as a one-node cluster. The program does not print ranges, rights or error prefixes, so those
come from its tables in src/. Text that no table has is in tools/reference.toml.

usage: tools/reference.py      `make docs` runs this; tests/tooling/reference finds stale pages
"""
# mypy: allow-untyped-calls
import json
import math
import os
import re
import socket
import sys
import tempfile
import tomllib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests"))

from lib.cluster import EXTRA_PORT, Cluster, Node, binary, run_limited  # noqa: E402
from lib.report import Failed, expect, wait_until  # noqa: E402

NOTES = "tools/reference.toml"
PART = re.compile(r"(<!-- begin (\S+): make docs writes this -->\n).*?(<!-- end -->\n)", re.S)

Notes = dict[str, Any]


def read_notes() -> Notes:
    return tomllib.loads((ROOT / NOTES).read_text(encoding="utf-8"))


def expect_notes(section: str, noted: Iterable[str], present: Iterable[str]) -> None:
    noted, present = set(noted), set(present)
    missing, extra = sorted(present - noted), sorted(noted - present)
    expect(not missing, f"{NOTES}: [{section}] lacks {', '.join(missing)}")
    expect(not extra, f"{NOTES}: [{section}] has {', '.join(extra)}, which the program does not")


# ---- Markdown ----

def cell(text: str) -> str:
    pieces = " ".join(text.split()).split("`")
    pieces[::2] = [re.sub(r"([*<])", r"\\\1", piece) for piece in pieces[::2]]
    return "`".join(pieces).replace("|", r"\|")


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(map(cell, row)) + " |\n" for row in (header, *rows)]
    return lines[0] + "|---" * len(header) + "|\n" + "".join(lines[1:])


def quoted(words: Iterable[str], separator: str = ", ") -> str:
    return separator.join(f"`{word}`" for word in words)


def amount(value: int, unit: str) -> str:
    """A number in the largest unit that fits; only sizes are rounded."""
    scales = {"bytes": [(1 << 10 * n, f"{letter}iB") for n, letter in enumerate("KMGTP", 1)],
              "ns": [(10**6, "ms"), (10**9, "s"), (3600 * 10**9, "h")],
              "seconds": [(86400, "days")]}.get(unit, [])
    if value == 2**63 - 1:
        return "2^63 - 1"
    for scale, name in reversed(scales):
        if value >= scale and value % scale == 0 and (value // scale < 1024 or unit != "bytes"):
            return f"{value // scale:,} {name}"
        if value >= scale and unit == "bytes":
            return f"{value / scale:.1f} {name}"
    return f"{value:,} {unit}".strip() if value else "0"


# ---- Tables in C ----

STRING = r'"(?:\\.|[^"\\\n])*"'
TOKEN = re.compile(rf'/\*.*?\*/|//[^\n]*|{STRING}|[{{}}(),]|[^{{}}(),"/]+|/', re.S)


@cache
def sources() -> dict[str, str]:
    """The program's source by path under src/, without tests and the simulator."""
    paths = (path.relative_to(ROOT / "src").as_posix() for path in (ROOT / "src").rglob("*.[ch]"))
    return {path: (ROOT / "src" / path).read_text(encoding="utf-8") for path in sorted(paths)
            if not re.search(r"_test\.c|_fuzz\.c|testing/|^verify/", path)}


def c_rows(path: str, name: str) -> list[list[str]]:
    """The fields of each row of the array of structs `name`."""
    start = re.search(rf"\b{name}\[\w*\] = \{{", sources()[path])
    if not start:
        raise Failed(f"src/{path} has no table {name}")
    rows: list[list[str]] = []
    depth = 0
    for token in TOKEN.findall(sources()[path], start.end()):
        if token.startswith(("/*", "//")):
            continue
        depth += (token in "{(") - (token in "})")
        if depth < 0:
            break
        if token == "{" and depth == 1:
            rows.append([""])
        elif token == "," and depth == 1:
            rows[-1].append("")
        elif depth:
            rows[-1][-1] += token
    return [[field.strip() for field in row] for row in rows]


def c_text(field: str) -> str:
    """Adjacent string literals as one text; empty for NULL."""
    return "".join(json.loads(literal) for literal in re.findall(STRING, field))


def c_strings(path: str, name: str) -> list[str]:
    """The string literals that initialise the array `name`."""
    found = re.search(rf"\b{name}\[[^]]*\] =((?:{STRING}|[^;])*);", sources()[path])
    return [c_text(literal) for literal in re.findall(STRING, found[1])] if found else []


CONSTANTS = {"KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30, "NANOS_MS": 10**6, "NANOS_SEC": 10**9,
             "UINT32_MAX": 2**32 - 1, "INT64_MAX": 2**63 - 1}


def c_number(field: str) -> int:
    """Evaluate a product or shift of numbers and of constants that a header defines."""
    left, shift, right = field.partition("<<")
    if shift:
        return c_number(left) << c_number(right)
    if "*" in field:
        return math.prod(map(c_number, field.split("*")))
    word = field.strip()
    if number := re.fullmatch(r"(\d+)[ULul]*", word):
        return int(number[1])
    if word in CONSTANTS:
        return CONSTANTS[word]
    pattern = re.compile(rf"(?:#define +| ){re.escape(word)} +(?:= )?(\d+)\b")
    for path, text in sources().items():
        if path.endswith(".h") and word in text and (found := pattern.search(text)):
            return int(found[1])
    raise Failed(f"cannot evaluate {field}: give the row its `values` in {NOTES}")


# ---- cli.md ----

FLAG = re.compile(r"^ {2,6}--\w.*\n(?: {10,}\S.*\n)*", re.M)


def output_of(*words: str) -> str:
    done = run_limited([binary(), *words])
    expect(done.returncode == 0, f"quorate {' '.join(words)}: {done.stdout}{done.stderr}")
    return str(done.stdout)


def block(text: str) -> str:
    return "```text\n" + re.sub(r"\n{3,}", "\n\n", text).strip("\n") + "\n```\n"


def command_section(words: list[str], common: list[str]) -> str:
    text, remark = output_of(*words, "--help"), ""
    if words[0] in ("start", "demo"):
        text = "\n\n".join(part for part in text.split("\n\n") if not FLAG.search(part + "\n"))
        remark = "\nThe flags are the [node settings](settings.md#node-settings).\n"
    elif all(flag in text for flag in common):
        text = FLAG.sub(lambda flag: "" if flag[0] in common else flag[0], text)
        remark = "\nAlso takes the [common flags](#common-flags).\n"
    return f"### quorate {' '.join(words)}\n\n{block(text)}{remark}"


def cli_parts() -> dict[str, str]:
    common = FLAG.findall(output_of("events", "--help"))  # it has no flags of its own
    summaries = {c_text(row[0]): c_text(row[1])
                 for row in c_rows("cli/main.c", "commands_table") if row[1:]}
    index = [(f"[`{name}`](#quorate-{name})", summary) for name, summary in summaries.items()]
    commands = [[name] for name in summaries]
    commands.insert(commands.index(["bench"]) + 1, ["bench", "load"])
    return {"index": table(("command", "purpose"), index),
            "common-flags": block("".join(common)),
            "commands": "\n".join(command_section(words, common) for words in commands)}


# ---- settings.md ----

KINDS = {"KIND_TEXT": "text", "KIND_NUMBER": "integer", "KIND_BYTES": "size", "KIND_LIST": "list",
         "KIND_DURATION": "duration", "KIND_SWITCH": "switch", "KIND_CHOICE": "choice",
         "KIND_ID": "text", "KIND_PEERS": "list"}


def node_settings() -> str:
    path = "cli/common/settings_table.c"
    groups: dict[str, list[Sequence[str]]] = {}
    helped = output_of("start", "--help") + output_of("demo", "--help")
    shown = dict.fromkeys(flag.split()[0].removeprefix("--") for flag in FLAG.findall(helped))
    rows = {c_text(row[0]): row for row in c_rows(path, "settings_table") if "HIDDEN" not in row[2]}
    expect({*shown} == {*rows}, f"--help and src/{path} differ in {sorted({*shown} ^ {*rows})}")
    for name in shown:
        _, kind, uses, form, default, least, most, group, meaning = rows[name]
        unit = {"KIND_BYTES": "bytes", "KIND_DURATION": "ns"}.get(kind, "")
        values = (quoted(c_text(form).split("|")) if most == "0" else
                  " to ".join(amount(c_number(bound), unit) for bound in (least, most)))
        meaning, default = c_text(meaning), c_text(default) and f"`{c_text(default)}`"
        if not default and (said := re.search(r" \(default: ([^()]*)\)", meaning)):
            meaning, default = meaning.replace(said[0], ""), said[1]
        only = "" if "BOTH" in uses else "start" if "FOR_START" in uses else "demo"
        title = re.sub(r" \(.*", "", "".join(c_strings(path, group)))
        groups.setdefault(title, []).append(
            (f"`{name}`", KINDS[kind], values, default, only, meaning))
    header = ("setting", "kind", "values", "default", "only for", "meaning")
    return "\n".join(f"### {title}\n\n{table(header, lines)}" for title, lines in groups.items())


def stored_settings(scope: str, notes: Notes) -> str:
    """The settings that the cluster map stores; `scope` is cluster or keyspace."""
    path, noted = "model/core/settings.c", notes[scope]
    found = c_rows(path, f"{scope}_settings")
    if scope == "keyspace":
        found += [[name, "", "", "", "NULL", "false", "", "", level, ""]
                  for name, level, _ in c_rows(path, "text_settings")]
    expect_notes(scope, noted, (c_text(row[0]) for row in found))
    rows = []
    for name, least, most, normal, words, fixed, _, _, level, _ in found:
        note = noted[c_text(name)]
        unit, choices = note.get("unit", ""), c_strings(path, words)
        kind = "choice" if choices else "size" if unit == "bytes" else "integer"
        values = note.get("values") or quoted(choices) or " to ".join(
            amount(c_number(bound), unit) for bound in (least, most))
        default = note.get("default") or (
            f"`{choices[0]}`" if choices else amount(c_number(normal), unit))
        meaning = note["meaning"] + (" Fixed at creation." if fixed == "true" else "")
        rows.append((f"`{c_text(name)}`", note.get("kind", kind), values, default,
                     str(max(1, int(level))), meaning))
    return table(("setting", "kind", "values", "default", "format level", "meaning"), rows)


def limits(node: Node, notes: Notes) -> str:
    found = node.ask("/v1/limits")["limits"]
    varying = notes["varying-limits"]
    expect_notes("varying-limits", varying, {row["name"] for row in found} & {*varying})
    return table(("limit", "default", "changed by", "meaning"), [
        (f"`{row['name']}`", varying.get(row["name"]) or amount(row["value"], row["unit"]),
         row["change"] if row["change"] == "fixed" else quoted(row["change"].split(", ")),
         row["what"]) for row in found])


# ---- metrics.md ----

METRIC_IN_SOURCE = re.compile(
    r'(?:\b(?:GAUGE|COUNTER)\(|\b(?:metric_[a-z]+|gauge)\(\s*out,\s*)"(\w+)"|# HELP quorate_(\w+) ')


def metrics(text: str, notes: Notes) -> str:
    kinds = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    meanings = dict(re.findall(r"^# HELP (\S+) (.*)$", text, re.M))
    unseen = {f"quorate_{a or b}" for source in sources().values()
              for a, b in METRIC_IN_SOURCE.findall(source)} - {*kinds}
    unseen = {name for name in unseen if not name.startswith("quorate_proxy_")}  # in proxy.md
    expect(not unseen, f"the node of tools/reference.py does not export {sorted(unseen)}")
    noted = notes["labels"]
    expect_notes("labels", noted, {*noted} & {*kinds})
    sections: dict[str, list[Sequence[str]]] = {title: [] for title in notes["metric-sections"]}
    for name in sorted(kinds):
        sample = re.search(rf"^{name}(?:_count)?(\{{.*\}})? ", text, re.M)
        expect(sample or name in noted, f"{NOTES}: [labels] lacks {name}, which has no sample")
        labels = noted.get(name) or re.findall(r'(\w+)="', sample[0] if sample else "")
        title = next((title for title, prefixes in notes["metric-sections"].items()
                      if name.removeprefix("quorate_").startswith(tuple(prefixes))), None)
        if not title:
            raise Failed(f"{NOTES}: [metric-sections] has no prefix of {name}")
        sections[title].append((f"`{name}`", kinds[name], quoted(labels), meanings[name]))
    header = ("metric", "type", "labels", "meaning")
    return "\n".join(f"## {title}\n\n{table(header, rows)}" for title, rows in sections.items())


# ---- errors.md ----

REDIS_ERROR = re.compile(r'(?:"-|\bresp_errorf?\([^,;]+,\s*")([A-Z]{3,}) [^"]')
ERROR_ROW = re.compile(r"^X\((\w+), (\w+),", re.MULTILINE)
OUTCOME_ERROR = re.compile(r'(?:=|\(\s*out,)\s*"([A-Z]{3,}) ')
ADMIN_ERROR = re.compile(r'\badmin_refuse\([^,;]+,\s*(\d+),\s*"([A-Z]+)"')


def error_parts(notes: Notes) -> dict[str, str]:
    """The source is searched for the prefixes that a node sends."""
    server = "\n".join(text for path, text in sources().items()
                       if not path.startswith("cli/") or path.startswith("cli/ledger/"))
    server = re.sub(rf"({STRING})|/\*.*?\*/", lambda token: token[1] or "", server, flags=re.S)
    literals = set(re.findall(r'"-?([A-Z]{3,})[ "]', server))
    sent = {*REDIS_ERROR.findall(server),
            *OUTCOME_ERROR.findall(sources()["replica/machine/outcome.c"])}
    noted = {*notes["errors"], *notes["redis-errors"]}
    expect_notes("errors", noted, sent | (noted & literals))
    applied = dict(ERROR_ROW.findall((ROOT / "src/wire/resp/errors.def").read_text()))
    for name, note in (notes["errors"] | notes["redis-errors"]).items():
        if applied.get(name) != ("NO" if note["applied"] in ("no", "no (a read)") else "MAYBE"):
            raise Failed(f"src/wire/resp/errors.def and the notes disagree on {name}")

    statuses: dict[str, set[str]] = {}
    for status, name in ADMIN_ERROR.findall(server):
        statuses.setdefault(name, set()).add(status)
    for name in {*c_strings("model/core/command.c", "names")} - {"OK"}:
        statuses.setdefault(name, set()).add("409")
    for name, note in notes["admin-errors"].items():
        if name in literals and "status" in note:
            statuses.setdefault(name, set()).add(str(note["status"]))
    expect_notes("admin-errors", notes["admin-errors"], statuses)

    def rows(section: str) -> list[Sequence[str]]:
        return [(f"`{note.get('form', name)}`", note["cause"], note["applied"], note["action"])
                for name, note in sorted(notes[section].items())]

    header = ("prefix", "cause", "applied?", "what to do")
    admin = [(row[0], ", ".join(sorted(statuses[row[0].strip("`")])), *row[1:])
             for row in rows("admin-errors")]
    return {"errors": table(header, rows("errors")),
            "redis-errors": table(header, rows("redis-errors")),
            "admin-errors": table(("error", "HTTP status", *header[1:]), admin)}


# ---- admin-api.md ----

@dataclass(frozen=True)
class Route:
    method: str
    path: str
    rights: tuple[str, ...]  # any one suffices; or "none", or "login"
    is_of_keyspace: bool
    has_dry_run: bool


def routes() -> list[Route]:
    """Rights follow is_allowed() in dispatch.c; tests/tooling/reference checks them on a node."""
    found = []
    for row in c_rows("frontend/admin/routes.c", "routes"):
        field = {name.strip(". \n"): value.strip()
                 for name, _, value in (each.partition("=") for each in row)}
        own = field.get("right", "").removeprefix("ADMIN_RIGHT_").lower()
        also = re.findall(r"for_(\w+)", field.get("also", "").lower())
        also += ["read"] if own == "metrics" else []
        for method, default, handlers in ("GET", "read", {"get"}), ("POST", "write",
                                                                    {"make", "post"}):
            if not handlers & {*field}:
                continue
            is_command = method == "POST" and "make" in field
            rights = dict.fromkeys([own or default, *([] if is_command else also)])
            found.append(Route(method, c_text(field["path"]), tuple(rights),
                               "is_of_keyspace" in field,
                               is_command or method == "POST" and "has_dry_run" in field))
    return sorted(found, key=lambda route: (route.path, route.method))


def route_table(notes: Notes) -> str:
    found = {f"{route.method} {route.path}": route for route in routes()}
    expect_notes("routes", notes["routes"], found)
    words = {"none": "none", "login": "any user"}
    return table(("route", "right", "dry run", "meaning"), [
        (f"`{name}`",
         " or ".join(words.get(right, f"`admin.{right}`") for right in route.rights)
         + (", for that keyspace" if route.is_of_keyspace else ""),
         "yes" if route.has_dry_run else "",
         notes["routes"][name])
        for name, route in found.items()])


# ---- The pages ----

@contextmanager
def running_node(directory: str) -> Iterator[Node]:
    """A node with default limits, and with every feature on that exports metrics of its own."""
    program = binary()
    for name in [name for name in os.environ if name.startswith("QUORATE_")] + ["NODE_FLAGS"]:
        if name != "QUORATE_BIN":
            os.environ.pop(name, None)
    with socket.create_server(("127.0.0.1", 0)) as sink:
        address = f"127.0.0.1:{sink.getsockname()[1]}"
        flags = ["--reactors", "2", "--audit-file", f"{directory}/audit.log",
                 "--saga-http", address, "--trace-to", f"http://{address}", "--log-topic", "__logs"]
        with Cluster(directory, 1, flags, binary_file=program, extra_ports=2) as cluster:
            cluster.node(1).flags += ["--kafka", f"127.0.0.1:{EXTRA_PORT + cluster.offset}",
                                      "--s3", f"127.0.0.1:{EXTRA_PORT + cluster.offset + 1}"]
            cluster.start()
            cluster.make_keyspace("bucket", "model=bucket", "replicas=1")
            yield cluster.node(1)


def scrape(node: Node) -> str:
    """The metrics after a write: those of requests have no samples before the first request."""
    def after_write() -> str:
        with node.client() as client:
            client.call("SET", "key", "value")
        text = str(node.metrics())
        return text if "\nquorate_request_seconds{" in text else ""
    return str(wait_until(after_write, "the node has timed a request"))


def stored_data(node: Node) -> str:
    kinds = node.ask("/v1/stored")["kinds"]
    sections = {"Contents and copies": ["what", "copies"], "Space": ["bytes", "freed-by"],
                "Backup and repair": ["backup", "restore", "scrub"],
                "Erasure and flows": ["erase", "flows"]}
    return "\n".join(
        f"## {title}\n\n" + table(["data", *columns], (
            [f"`{kind['name']}`", *(kind[column] for column in columns)] for kind in kinds))
        for title, columns in sections.items())


def generate(node: Node, notes: Notes) -> dict[Path, str]:
    """Each page as it should be: its own text, with the generated parts replaced."""
    parts = {
        "cli": cli_parts(),
        "settings": {"node": node_settings(), "cluster": stored_settings("cluster", notes),
                     "keyspace": stored_settings("keyspace", notes), "limits": limits(node, notes)},
        "metrics": {"metrics": metrics(scrape(node), notes)},
        "errors": error_parts(notes),
        "stored-data": {"kinds": stored_data(node)},
        "admin-api": {"routes": route_table(notes)},
    }
    return dict(filled(ROOT / f"docs/reference/{name}.md", parts[name]) for name in parts)


def filled(page: Path, parts: dict[str, str]) -> tuple[Path, str]:
    text = page.read_text(encoding="utf-8")
    marked = sorted(name for _, name, _ in PART.findall(text))
    expect(marked == sorted(parts), f"{page.name} must mark the parts {sorted(parts)}")
    return page, PART.sub(lambda part: f"{part[1]}\n{parts[part[2]]}\n{part[3]}", text)


def main() -> int:
    try:
        with tempfile.TemporaryDirectory() as directory, running_node(directory) as node:
            pages = generate(node, read_notes())
    except Failed as error:
        print(f"tools/reference.py: {error}", file=sys.stderr)
        return 1
    for page, text in pages.items():
        page.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
