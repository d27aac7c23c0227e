#!/usr/bin/env python3
"""What programs may rely on, asked of a running one: commands and flags of the command line, commands of the Redis door, routes, and
the shape of every answer, metrics and settings. A later program has all of it, and may have more.

`contract.py RELEASE` records the contract of a release, with that release's program."""
import json
import os
import re
import subprocess
import sys
import tempfile
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, ROOT, Cluster, http_get, run_limited
from lib.protocols import FourProtocols
from lib.released import LEVEL_2, LEVEL_3, RELEASED, released_binary
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import RespError

DATA = Path(__file__).resolve().parent / "data"
FILES = {RELEASED: DATA / "contract.json", LEVEL_2: DATA / LEVEL_2 / "contract.json", LEVEL_3: DATA / LEVEL_3 / "contract.json"}
FLAG = re.compile(r"^ {2,4}(--[a-z0-9-]+)(?: ([^\s-]\S*))?", re.M)
USAGE = re.compile(r"^(?:Usage:)? +quorate ([a-z-]+)(.*)$", re.M)
METRIC = re.compile(r"^([a-z][a-z0-9_]+)(?:\{([^}]*)\})? ")
ERROR = re.compile(r"^\| `([A-Z]+)", re.M)
# POST, DELETE and what asks for a backup under way change something: their paths are in the list of routes.
ASKED = ["/cluster", "/v1/backup", "/v1/cluster", "/v1/groups", "/v1/groups?id=2", "/v1/keyspaces", "/v1/keyspaces/default", "/v1/limits",
         "/v1/local", "/v1/nodes", "/v1/plan", "/v1/price/default", "/v1/sample", "/v1/settings", "/v1/version"]
ASKED_IF_ROUTED = ["/v1/config", "/v1/encryption", "/v1/secret", "/v1/users", "/v1/topics", "/v1/kafka/settings"]
SPOKEN = ["ks list", "ks show default", "node list", "group list", "group show 2", "rebalance status", "settings", "limits", "status",
          "price default", "explain default", "why-unavailable default", "version show"]


def shape(value):
    """Types instead of values; an array is what its elements have together."""
    if isinstance(value, dict):
        return {key: shape(held) for key, held in value.items()}
    if isinstance(value, list):
        together = None
        for held in value:
            together = joined(together, shape(held))
        return [together]
    return {bool: "flag", int: "number", float: "number", str: "text", type(None): "none"}[type(value)]


def joined(a, b):
    if isinstance(a, dict) and isinstance(b, dict):
        return {key: joined(a.get(key), b.get(key)) for key in {**a, **b}}
    if isinstance(a, list) and isinstance(b, list):
        return [joined(a[0], b[0])]
    return b if a in (None, "none") else a


def missing(today, released, where=""):
    """What was there and is not, or is something else."""
    if released in (None, "none"):
        return []
    if isinstance(released, dict) and isinstance(today, dict):
        return [m for key in released for m in
                (missing(today[key], released[key], f"{where}/{key}") if key in today else [f"{where}/{key} is gone"])]
    if isinstance(released, list) and isinstance(today, list):
        if released and isinstance(released[0], str):  # a set of words
            return [f"{where}: {word} is gone" for word in released if word not in today]
        return missing(today[0], released[0], f"{where}[]") if released and released[0] is not None else []
    is_arity = where.endswith("/arity") or (where.startswith("/redis/commands/") and "/subcommands/" in where)
    if is_arity and -abs(int(released)) <= int(today) < 0:  # -N is "N or more": every released call still fits
        return []
    return [] if today == released else [f"{where} is {today!r:.80}, was {released!r:.80}"]


def _helped(program, *words):
    return run_limited([program, *words, "--help"]).stdout


def command_line(program):
    found = {}
    for name in re.findall(r"^  ([a-z-]+) +[a-z]", _helped(program).split("Examples:")[0], re.M):
        said = _helped(program, name).split("Examples:")[0]
        flags = {flag: sorted(value.split("|")) if "|" in value else "value" if value else "alone" for flag, value in FLAG.findall(said)}
        verbs = sorted({words.split()[0] for _, words in USAGE.findall(said) if re.match(r" [a-z][a-z-]*( |$)", words)})
        options = {option: "option" for _, words in USAGE.findall(said) for option in re.findall(r"[ \[]([a-z-]+)=", words)}
        found[name] = {"flags": flags, "verbs": {v: "verb" for v in verbs}, "options": options}
    return found


# Replies that are not Redis's alone (those are compared by tests/redis), or that clients find their way by.
SAID = ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER MYID", "CLUSTER KEYSLOT k1", "CLUSTER COUNTKEYSINSLOT 1",
        "CLIENT INFO", "CLIENT LIST", "CLIENT ID", "CLIENT LEVEL", "CLIENT LEVEL follower", "CLIENT DEADLINE", "CLIENT DEADLINE 1000", "HELLO",
        "COMMAND COUNT", "COMMAND INFO get", "Q.TOKEN", "Q.SESSION OPEN", "Q.EXPLAIN GET k1", "Q.EXPLAIN AT stale:1000 GET k1", "AT local GET k1",
        "SCAN 0", "WAIT 0 0", "OBJECT ENCODING k1", "TIME", "ROLE", "CONFIG GET maxmemory", "DEBUG SLEEP 0", "NOSUCH", "GET",
        "CLIENT LEVEL nonsense", "Q.SESSION CALL nonsense 1 GET k1", "SET k1 v NONSENSE"]


def reply_shape(reply):
    """What a client could take it apart by: kinds, the names in lists of pairs, the fields of lines, the name of an error."""
    if isinstance(reply, RespError):
        return f"error {reply.name}"
    if isinstance(reply, list):
        is_pairs = len(reply) > 2 and len(reply) % 2 == 0 and all(isinstance(name, bytes) and name.isascii() for name in reply[::2])
        if is_pairs and len(set(reply[::2])) == len(reply) // 2:
            return {name.decode(): reply_shape(held) for name, held in zip(reply[::2], reply[1::2])}
        return {"list of": reply_shape(reply[0])} if reply else "list"
    if isinstance(reply, bytes) and b"\n" in reply:
        line = reply.decode().splitlines()[0]
        names = re.findall(r"([a-z_-]+)[=:]", reply.decode())
        return {name: "field" for name in names} if len(names) > 2 else f"lines of {len(line.split())} words"
    return {bytes: "bytes", str: "word", int: "number", type(None): "nothing"}[type(reply)]


def replies(node):
    found = {}
    for words in SAID:
        with node.client() as c:
            found[words] = reply_shape(c.call(*words.split()))
    return found


def redis_door(node):
    """Each command as COMMAND tells it: clients find its keys by that."""
    with node.client() as c:
        found = {}
        for row in c.must("COMMAND"):
            name, arity, flags, first, last, step = row[:6]
            found[name.decode()] = {"arity": str(arity), "keys": f"{first} {last} {step}", "flags": sorted(str(f) for f in flags),
                                    "subcommands": {r[0].decode(): str(r[1]) for r in (row[9] if len(row) > 9 else [])}}
        settings = c.must("CONFIG", "GET", "*")
        info = c.must("INFO").decode()
    return {"replies": replies(node), "commands": found, "config": {s.decode(): "setting" for s in settings[::2]},
            "info": {line.split(":")[0]: "field" for line in info.splitlines() if ":" in line}}


def metrics(node):
    found = {}
    for line in node.metrics().splitlines():
        match = METRIC.match(line)
        if match:
            found[match[1]] = {label.split("=")[0]: "label" for label in (match[2] or "").split(",") if label}
    return found


def takes_post(node, path):
    """The list of routes names only GET for a route that takes both methods."""
    with closing(HTTPConnection(node.host, node.admin_port, timeout=WATCHDOG)) as connection:
        connection.request("POST", path.replace("*", "no-such-name"), "no-such-parameter=1")
        return connection.getresponse().status != 405


def admin_door(program, node):
    routes = {f"{method} {path}": "route" for method, path in re.findall(r"^ +(GET|POST) +(\S+)", http_get(node.host, node.admin_port, "/nothing")[1], re.M)}
    answers, spoken = {}, {}
    for path in ASKED + [path for path in ASKED_IF_ROUTED if f"GET {path}" in routes]:
        status, body = http_get(node.host, node.admin_port, path)
        expect(status == 200, f"GET {path}: {status} {body:.200}")
        answers[path] = shape(json.loads(body))
    for words in SPOKEN:
        said = run_limited([program, *words.split(), "--json", "--node", f"127.0.0.1:{node.admin_port}"])
        expect(said.stdout.startswith("{"), f"quorate {words} --json: {said.returncode} {said.stdout}{said.stderr}")
        spoken[words] = shape(json.loads(said.stdout)) | {"exit status": str(said.returncode)}
    limits = json.loads(http_get(node.host, node.admin_port, "/v1/limits")[1])["limits"]
    routes |= {f"POST {path}": "route" for method, path in map(str.split, routes) if method == "GET" and takes_post(node, path)}
    return {"routes": routes, "answers": answers, "quorate --json": spoken, "limits": {row["name"]: row["unit"] for row in limits}}


def settings(program, node):
    """The names of the cluster's and a keyspace's settings, as the refusal of an unknown name lists them. A node's are the flags of `start`."""
    found = {}
    for scope, words in ("cluster", ["settings"]), ("keyspace", ["ks", "set", "default"]):
        said = run_limited([program, *words, "no-such-setting=1", "--node", f"127.0.0.1:{node.admin_port}"]).stderr
        names = re.search(r"there are: (.*)", said)
        expect(names, f"quorate {' '.join(words)} lists no settings: {said}")
        found[scope] = names[1].split(", ")
    return found


def kafka_versions(cluster):
    """By the key of each API."""
    return {str(api.api_key): [f"v{version}" for version in range(api.min_version, api.max_version + 1)]
            for api in cluster.call("ApiVersions", 3, client_software_name="test", client_software_version="1").api_keys}


def page(release, path):
    """A page of the manual. Without a release, today's."""
    if not release:
        return Path(ROOT, path).read_text(encoding="utf-8")
    return subprocess.run(["git", "-C", ROOT, "show", f"{release}:{path}"], capture_output=True, text=True, check=True).stdout


def reference(release):
    """What one idle node does not show: all metrics with their types and labels, and the choices of settings. `make docs` writes these tables."""
    def rows(path, kinds):
        return re.findall(rf"^\| `([\w-]+)` \| ({kinds}) \| ([^|]*)\|", page(release, path), re.M)

    def words(cell):
        return re.findall(r"`([^`]+)`", cell)
    return {"metrics": {name: {"type": kind, "labels": words(labels)} for name, kind, labels in rows("docs/reference/metrics.md", r"\w+")},
            "choices": {name: words(values) for name, _, values in rows("docs/reference/settings.md", "choice")}}


def collect(directory, release=None):
    """Of a new node of that release, or of today's program."""
    is_early = release in (RELEASED, LEVEL_2)  # these have one protocol, and no generated reference
    kind = Cluster if is_early else FourProtocols
    with kind(directory, 1, LONG_REQUEST_TIMEOUT, binary_file=release and released_binary(release)) as cluster:
        cluster.start()
        program, node = cluster.binary, cluster.node(1)
        wait_until(lambda: node.ask("/v1/groups"), "it has a map")
        with node.client() as c:
            for i in range(20):
                c.must("SET", f"k{i}", "v")
                c.must("GET", f"k{i}")
        errors = ERROR.findall(page(release, f"docs/{'formats' if is_early else 'reference'}/errors.md"))
        found = {"command line": command_line(program), "redis": redis_door(node), "admin": admin_door(program, node), "metrics": metrics(node),
                 "settings": settings(program, node), "errors": {name: "error" for name in errors}}
        return found if is_early else found | {"kafka": kafka_versions(cluster), "reference": reference(release)}


def recorded(release):
    return json.loads(FILES[release].read_text(encoding="ascii"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        FILES[sys.argv[1]].write_text(json.dumps(collect(work, sys.argv[1]), indent=1, sort_keys=True) + "\n", encoding="ascii")
