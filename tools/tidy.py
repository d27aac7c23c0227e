#!/usr/bin/env python3
"""House rules that a compiler does not know; `make tidy`.

Fails on: the findings of tools/layers.py, headers that do not compile alone, banned calls,
mutable globals, one global name in two folders, leftover markers, dead links
(tools/links.py), stale rows of the pattern catalogue (tools/patterns.py), features without a
quick test (tools/tiers.py), a manual that is too long (tools/words.py), and the findings of the linters (tools/lint.py).
Prints the ten longest files and functions, how many lines pass 100 columns, and the largest circles of
files that call each other: thermometers, no gates.

usage: tools/tidy.py [--all] [BUILD_DIR]     the objects in BUILD_DIR tell of globals and calls;
                                             --all is that of tools/lint.py
"""
import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile
import textwrap

import layers
import links
import lint
import lint_cache
import patterns
import tiers
from words import check as check_words

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
COLUMNS = 100

# Folders that may name a foreign header: a dependency hides behind one folder.
FOREIGN = {
    "uv.h": {"runtime/env"},
    "liburing.h": {"runtime/env"},
    "rocksdb/c.h": {"storage/store"},
    "yaml.h": {"cli"},
    "llhttp.h": {"wire/http"},
    "lz4frame.h": {"wire/kafka"},
    "snappy-c.h": {"wire/kafka"},
    "zlib.h": {"wire/kafka", "cli/observe"},
    "zstd.h": {"wire/kafka", "cli/backup"},
    "xxhash.h": {"base", "wire/s3"},
    "isa-l.h": {"base"},
    "isa-l/crc.h": {"base", "wire/s3"},
    "pthread.h": {"security/crypt", "runtime/env", "base", "runtime/reactor", "storage/store", "verify/sim", "verify/bench", "cli/chaos",
                  "cli/client/redis_test.c", "cli/backup", "cli/common"},
    "sodium.h": {"security/audit", "security/auth", "security/jwt", "security/privacy", "model/ledger", "algorithms/merkle", "server/peers", "server/self",
                 "wire/s3", "cli/admin", "cli/backup", "cli/spec", "cli/observe", "cli/setup"},
    "crypt.h": {"security/auth"},
    "libstemmer.h": {"model/search"},
    "utf8proc.h": {"model/search"},
    "curl/curl.h": {"cli/backup"},
    "sqlite3.h": {"cli/sql"},
    "postgresql/libpq-fe.h": {"cli/origin"},
    "cmocka.h": {"base"},
    "openssl/bio.h": {"security/tls"},
    "openssl/bn.h": {"security/privacy"},
    "openssl/err.h": {"security/jwt", "security/tls"},
    "openssl/evp.h": {"security/crypt", "security/jwt", "security/tls", "wire/s3"},
    "openssl/pem.h": {"security/jwt", "security/tls"},
    "openssl/rand.h": {"security/crypt", "security/tls"},
    "openssl/ssl.h": {"security/tls"},
    "openssl/x509.h": {"security/tls"},
    "openssl/x509v3.h": {"security/tls"},
    "lua5.1/lua.h": {"model/script"},
    "lua5.1/lauxlib.h": {"model/script"},
    "lua5.1/lualib.h": {"model/script"},
}

# (pattern, folders that may, what to use instead). Tests are held to the first group only.
BANNED_EVERYWHERE = [
    (r"\b(strcpy|strcat|sprintf|vsprintf|gets|strncpy|strncat|alloca)\s*\(", set(), "snprintf or buf"),
    (r"\b(s?rand|random|drand48|rand_r)\s*\(", set(), "a struct prng, or env_random"),

    (r"\bstrtok\s*\(", set(), "str"),
]
BANNED_IN_SOURCES = [
    (r"\b(malloc|calloc|realloc|free|aligned_alloc|posix_memalign|strdup|strndup|asprintf)\s*\(",
     {"base"}, "base/mem.h"),
    (r"\b(time|gettimeofday|clock_gettime|clock|localtime|nanosleep|usleep|sleep)\s*\(",
     {"runtime/env", "verify/bench"}, "env_mono or env_wall_us"),
]
CORES = {"security/auth", "algorithms/raft", "algorithms/quorum", "wire", "storage", "replica", "model/kv", "model/core",
         "model/txn", "server", "frontend", "feature"}
BANNED_IN_CORES = [
    (r"\b(printf|puts|putchar|perror|getenv|socket|fopen|fork)\s*\(", set(), "results, env_log or env"),
]
# The few that exist on purpose: the active mutant; who a command is, its terminal, and the filters of stdout and stderr;
# a CRC table that is filled before main.
MUTABLE_ALLOWED = {"mutant_active", "who_here", "terminal", "stdio_filters", "nvme_tables", "nvme_fold_factors"}
# A backup command's S3 server and credentials, and each thread's connection and latest error. The simulator uses only
# `simulated_store`, for one run at a time.
MUTABLE_ALLOWED |= {"configured_route", "credential_cache", "curl_once", "curl_handle_key", "latest_route", "s3_problem", "latest_target_problem",
                    "simulated_store"}
# A command's profile, and the one trial start of `config check`: the operations of an env have no context.
MUTABLE_ALLOWED |= {"own_profile", "trial_state"}
# What features_register writes once, before the first node and the first thread. It is the same for all nodes.
MUTABLE_ALLOWED |= {"feature_services", "feature_table", "door_commands", "extensions", "policy_list", "policy_count", "origin_linked_source"}

# Nothing in the repository may depend on the machine it was written on.
PLACES = re.compile("/wo" + r"rk/|/home/\w|\.\./sha" + "red")
MARKERS = re.compile(r"\b(" + "|".join(["TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"]) + r")\b")


class Report:
    def __init__(self):
        self.problems = []

    def add(self, path, line, text):
        where = os.path.relpath(path, ROOT)
        self.problems.append(f"{where}:{line}: {text}" if line else f"{where}: {text}")


def read(path):
    with open(path, encoding="utf-8", errors="replace") as f:
        return f.read()


def blank(match):
    return re.sub(r"[^\n]", " ", match.group(0))


def code_only(text):
    """The text with comments and literals blanked, lines kept."""
    pattern = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)
    return pattern.sub(blank, text)


def sources():
    for where, _, names in os.walk(os.path.join(ROOT, "src")):
        for name in sorted(names):
            if name.endswith((".c", ".h")):
                yield os.path.join(where, name)


def check_includes(report, files):
    for path in files:
        inside = os.path.relpath(path, os.path.join(ROOT, "src"))
        for number, line in enumerate(read(path).splitlines(), 1):
            match = re.match(r'\s*#\s*include\s+(["<])([^">]+)[">]', line)
            if not match:
                continue
            quote, name = match.groups()
            if quote == "<":
                if name in FOREIGN and not layers.is_under(inside, FOREIGN[name]):
                    report.add(path, number, f"<{name}> belongs behind {sorted(FOREIGN[name])}")
            elif not os.path.exists(os.path.join(ROOT, "src", name)):
                report.add(path, number, f'"{name}" is not spelled from src/')


def check_calls(report, files):
    for path in files:
        inside = os.path.relpath(path, os.path.join(ROOT, "src"))
        rules = list(BANNED_EVERYWHERE)
        if not layers.is_test(inside):
            rules += BANNED_IN_SOURCES
            if layers.is_under(inside, CORES):
                rules += BANNED_IN_CORES
        code = code_only(read(path))
        rules = [rule for rule in rules if re.search(rule[0], code)]  # few files need a look at each line
        for number, line in enumerate(code.splitlines(), 1):
            for pattern, may, instead in rules:
                match = re.search(r"(?<![.>])" + pattern, line)
                if not match or layers.is_under(inside, may):
                    continue
                if re.match(r"\s*(static\s+)?[\w\s]*\(\*", line):
                    continue  # a member of an operations table
                report.add(path, number, f"{match.group(0).strip()}...) is banned here: use {instead}")


def check_text(report, files):
    extra = []
    for top in ("docs", "tests", "tools", "share", "bench"):
        for where, _, names in os.walk(os.path.join(ROOT, top)):
            extra += [os.path.join(where, n) for n in names if n.endswith((".md", ".sh", ".py", ".txt", ".1"))]
    extra += [os.path.join(ROOT, n) for n in os.listdir(ROOT) if n.endswith(".md") or n == "Makefile"]
    for path in list(files) + extra:
        for number, line in enumerate(read(path).splitlines(), 1):
            if MARKERS.search(line):
                report.add(path, number, "a leftover marker: finish it or make it an issue")
            if PLACES.search(line):
                report.add(path, number, "names a place outside the repository")


def check_modes(report):
    """The runner cannot start a suite that is not executable."""
    for top in ("tests", "tools", "bench"):
        for where, _, names in os.walk(os.path.join(ROOT, top)):
            for path in (os.path.join(where, n) for n in names if n.endswith((".sh", ".py"))):
                if read(path).startswith("#!") and not os.access(path, os.X_OK):
                    report.add(path, 0, "is a program and not executable")


def check_documents(report):
    report.problems += links.check() + patterns.check() + tiers.check() + check_words()


def check_headers(report, files):
    headers = [os.path.relpath(p, ROOT) for p in files if p.endswith(".h")]
    flags = ["-std=gnu23", "-fsyntax-only", "-Wall", "-Wextra", "-Werror", "-Wno-unused-function",
             "-D_GNU_SOURCE", "-Isrc", "-isystem", "/usr/share/include/llhttp"]

    def compile_alone(path):
        status, output = lint.run("cc", *flags, "-isystem", generated, "-include", path, "-x", "c", "/dev/null")
        first = next((l for l in output.splitlines() if "error" in l), "")
        return [f"{path}: does not compile alone: {first}"] if status else []

    def check(path):
        return lint_cache.unless_clean(path, ["cc", *flags], lambda: compile_alone(path))

    with (tempfile.TemporaryDirectory() as generated,
          concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool):
        report.problems += lint.generate_headers(generated)
        for problems in pool.map(check, headers):
            report.problems += problems


def check_globals(report, build):
    """Mutable data of the libraries: nothing may be global in what the simulator runs many times."""
    if not build or not os.path.isdir(build):
        return
    for name in sorted(os.listdir(build)):
        if not re.match(r"libq_.*\.a$", name):
            continue
        done = subprocess.run(["objdump", "-t", os.path.join(build, name)], capture_output=True, text=True)
        for line in done.stdout.splitlines():
            match = re.match(r"^[0-9a-f]+ .{7} (\.data|\.bss|\.tdata|\.tbss|\*COM\*)(?:\.(?!rel\.ro)\S*)?\s+([0-9a-f]+)\s+(\S+)$", line)
            if not match or int(match.group(2), 16) == 0:
                continue
            symbol = match.group(3)
            if symbol.startswith("__odr_asan."):
                continue
            if symbol.split(".")[0] not in MUTABLE_ALLOWED:
                report.problems.append(f"{name}: {symbol} is mutable global data; give it an owner")


def check_names(report, build):
    """A global name belongs to one folder: all of them are linked into one binary."""
    if not build or not os.path.isdir(build):
        return
    owner = {}
    for name in sorted(os.listdir(build)):
        if not re.match(r"libq_.*\.a$", name):
            continue
        done = subprocess.run(["nm", "--defined-only", "-g", os.path.join(build, name)], capture_output=True, text=True)
        for line in done.stdout.splitlines():
            words = line.split()
            if len(words) != 3 or words[1] not in "TDBR":
                continue
            first = owner.setdefault(words[2], name)
            if first != name:
                report.problems.append(f"{name}: {words[2]} is also defined in {first}")


def find_circles(build):
    """Sets of files whose objects need each other, largest first."""
    objects = {}
    for where, _, names in os.walk(os.path.join(build, "CMakeFiles")):
        for name in names:
            path = os.path.join(where, name)
            match = re.search(r"/q_\w+\.dir/src/(.*)\.o$", path)
            if match and os.path.exists(os.path.join(ROOT, "src", match.group(1))):
                objects[path] = match.group(1)
    if not objects:
        return []
    done = subprocess.run(["nm", "-A", "-g", *objects], capture_output=True, text=True)
    owner, needs = {}, {name: set() for name in objects.values()}
    for line in done.stdout.splitlines():
        path, row = line.split(":", 1)
        kind, symbol = row.split()[-2:]
        if kind == "U":
            needs[objects[path]].add(symbol)
        elif kind in "TDBR":
            owner[symbol] = objects[path]
    calls = {name: {owner[s] for s in symbols if s in owner} for name, symbols in needs.items()}

    def reach(start):
        seen, todo = set(), [start]
        while todo:
            new = calls[todo.pop()] - seen
            seen |= new
            todo += new
        return seen

    reached = {name: reach(name) for name in calls}
    circles = {frozenset(other for other in reached[name] if name in reached[other]) for name in calls}
    return sorted((sorted(c) for c in circles if len(c) > 1), key=lambda c: (-len(c), c))


def print_circles(build):
    if not build or not os.path.isdir(build):
        return
    print("largest circles of files that call each other:")
    for circle in find_circles(build)[:5]:
        folders = {}
        for name in circle:
            folders.setdefault(os.path.dirname(name), []).append(os.path.basename(name)[:-2])
        text = "; ".join(f"{folder}/ {' '.join(names)}" for folder, names in folders.items())
        print(textwrap.fill(text, COLUMNS, initial_indent=f"  {len(circle):5}  ", subsequent_indent=" " * 9))


def functions(path):
    """(name, first line, lines) of each function, by the braces in column 0."""
    start = name = None
    lines = code_only(read(path)).splitlines()
    for number, line in enumerate(lines, 1):
        if line == "{" and start is None:
            at = number - 1
            while at > 0 and lines[at - 1] and lines[at - 1][0] not in "}#/ ":
                if "(" in lines[at - 1]:
                    break
                at -= 1
            while at > 0 and "(" not in lines[at - 1]:
                at -= 1
            match = re.search(r"(\w+)\s*\(", lines[at - 1]) if at else None
            start, name = at, match.group(1) if match else "?"
        elif line.startswith("}") and start is not None:
            yield name, start, number - start + 1
            start = None


def print_longest(files):
    lengths = sorted(((len(read(p).splitlines()), os.path.relpath(p, ROOT)) for p in files), reverse=True)
    print("ten longest files:")
    for count, path in lengths[:10]:
        print(f"  {count:5}  {path}")
    found = []
    for path in files:
        if path.endswith(".c"):
            found += [(count, f"{name} ({os.path.relpath(path, ROOT)}:{line})") for name, line, count in functions(path)]
    wide = sum(len(line) > COLUMNS for p in files for line in read(p).splitlines())
    print(f"lines over {COLUMNS} columns: {wide}")
    print("ten longest functions:")
    for count, text in sorted(found, reverse=True)[:10]:
        print(f"  {count:5}  {text}")


def main():
    report = Report()
    files = list(sources())
    report.problems += layers.check()
    check_includes(report, files)
    check_calls(report, files)
    check_text(report, files)
    check_documents(report)
    check_modes(report)
    check_headers(report, files)
    build = next((word for word in sys.argv[1:] if word != "--all"), None)
    check_names(report, build)
    check_globals(report, build)
    report.problems += lint.check(thorough="--all" in sys.argv)
    print_longest(files)
    print_circles(build)
    for problem in report.problems:
        print(problem)
    print(f"tidy: {len(files)} files, {len(report.problems)} problems")
    return 1 if report.problems else 0


if __name__ == "__main__":
    sys.exit(main())
