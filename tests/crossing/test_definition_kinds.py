"""Each row of definition_kinds.def against each service and each other row, on real nodes."""
import copy
import itertools
import json
import re
import runpy
import threading
from collections import namedtuple
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote

import pytest
from lib.cluster import ROOT, binary
from lib.recipes import DATACENTRE, Recipe, Site
from lib.released import LEVEL_3, released_binary
from lib.report import wait_until

Row = namedtuple("Row", "kind level noun status spec keyspaces ownership excludes proposers flow "
                        "storage subjects eviction restore drop")
NOT_LISTED = "KIND_NOT_LISTED"
RESIDENCY = (f"datacentres={DATACENTRE}", "residency=stored")


def read_rows():
    text = Path(ROOT, "src/model/core/definition_kinds.def").read_text(encoding="utf-8")
    for name, value in re.findall(r"(?m)^#define (\w+) +(.*)", text):
        text = text.replace(f"({name})", f"({value})")
    return [Row(*(column.strip().strip('"') for column in re.findall(r'(?:"[^"]*"|[^,"])+', row)))
            for row in re.findall(r"(?ms)^KIND\((.*?)\)$", text)]


# A schedule is in no keyspace of users; operations/backups tests it. No command creates a copy
# record, and a hold needs subjects; privacy/subjects tests both. Only a switch records a former
# source; traffic/links tests that kind.
ROWS = [row for row in read_rows()
        if row.kind not in ("CORE_SCHEDULE", "CORE_COPY", "CORE_HOLD", "CORE_FORMER_SOURCE")]
RECIPES = {value.kind: value for path in Path(ROOT, "src").rglob("test_recipes.py")
           for value in runpy.run_path(str(path)).values()
           if isinstance(value, type) and issubclass(value, Recipe) and value.kind}
each_row = pytest.mark.parametrize("row", ROWS, ids=lambda row: row.kind)


class EchoKey(BaseHTTPRequestHandler):
    def do_GET(self):
        key = unquote(self.path[1:]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(key)))
        self.end_headers()
        self.wfile.write(key)


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    """The site under test, and one that is not started yet."""
    folder = tmp_path_factory.mktemp("kinds")
    with Site(folder / "home") as home, Site(folder / "remote") as remote, \
            Site(folder / "old") as old, ThreadingHTTPServer(("127.0.0.1", 0), EchoKey) as origin:
        threading.Thread(target=origin.serve_forever, daemon=True).start()
        for each in home, remote, old:
            each.remote, each.origin = remote, f"127.0.0.1:{origin.server_port}"
            each.flags += ["--origin-http", each.origin, "--link-to", ",".join(
                (home.redis_address, old.redis_address, remote.redis_address, remote.s3_address))]
        for each in home, remote:
            each.start()
            each.add_keyspace(*Recipe.settings, name="source")
        remote.add_keyspace("model=bucket", name="objects")
        yield home, old
        origin.shutdown()


@pytest.fixture
def site(sites):
    return sites[0]


def prepare(site, row, *settings):
    recipe = RECIPES[row.kind]
    return recipe(site, site.add_keyspace(*recipe.settings, *settings))


def is_listed(definition):
    return definition.name in str(definition.listing())


def remove(*definitions):
    """Drops the definitions and their keyspace."""
    for each in filter(is_listed, definitions):
        assert each.drop() == "OK"
        wait_until(lambda each=each: not is_listed(each), f"{each.kind} is dropped")
    definitions[0].site.quorate("ks", "drop", definitions[0].keyspace)


def assert_rule(row, rule, refusal):
    if rule == "KIND_ALLOWED":
        assert not refusal
    else:
        assert rule.split('"')[1] in refusal or f"quorate {row.noun} drop" in refusal


def assert_refused(definition, reply):
    assert reply.startswith(("ERR ", "LINK ")), f"{definition.kind}: {reply}"
    assert not is_listed(definition)


def stored_kinds(definition):
    report = json.loads(definition.site.quorate("status", "--stored", "--json"))
    return {row["kind"] for row in report["stored"]
            if row.get("owner") == definition.keyspace and "intact" not in row}


def is_reported(definition, path, member):
    return any(row["keyspace"] == definition.keyspace for row in definition.site.ask(path)[member])


def test_each_row_has_a_recipe():
    assert {row.kind for row in ROWS} == set(RECIPES)


@each_row
def test_reports(site, row, tmp_path):
    definition = prepare(site, row)
    assert definition.create() == "OK"
    assert is_listed(definition)
    definition.check()
    if row.status != NOT_LISTED:
        wait_until(lambda: is_reported(definition, "/v1/local", row.status), "the status")
        wait_until(lambda: is_reported(definition, "/v1/survey", row.status), "the page", every=0.2)
        assert row.status in site.ask("/v1/survey")["derived"]

    spec = site.quorate("spec")
    sections = [name for name, body in re.findall(r"(?m)^    (\w+):\n((?:      .*\n)+)", spec)
                if definition.name in body]
    assert len(sections) == (row.spec != NOT_LISTED)
    assert set(sections) <= set(row.spec.split())
    (tmp_path / "spec").write_text(spec)
    apply = ("apply", "-f", str(tmp_path / "spec"), "--prune")
    assert site.quorate(*apply) == "no changes\n"

    stored = stored_kinds(definition)
    assert definition.drop() == "OK"
    wait_until(lambda: not is_listed(definition), "the drop")
    assert bool(stored - stored_kinds(definition)) == (row.storage == "KIND_STORES_DATA")
    if sections:
        site.quorate("ks", "drop", definition.keyspace)
        site.quorate(*apply)
        definition.check()
    remove(definition)


@each_row
def test_backup_restore_and_drop_of_the_keyspace(site, row, tmp_path):
    definition = prepare(site, row)
    keyspace, plain, defined = definition.keyspace, str(tmp_path / "a"), str(tmp_path / "b")
    if "model=bucket" in definition.settings:
        site.must_s3("PUT", f"/{keyspace}/key", b"value")
    else:
        site.must(keyspace, "SET key value")
    site.quorate("backup", plain)
    site.quorate("ks", "drop", keyspace)
    site.add_keyspace(*definition.settings, name=keyspace)
    site.remote.must("source", "FLUSHALL")  # a restore needs an empty keyspace
    assert definition.create() == "OK"
    assert_rule(row, row.restore, site.refusal("restore", plain, keyspace))
    definition.check()

    site.quorate("backup", defined)
    site.remote.quorate("restore", defined, keyspace, "--accept-risk")
    restored = copy.copy(definition)
    restored.site = site.remote
    assert is_listed(restored) == definition.is_restored

    refusal = site.refusal("ks", "drop", keyspace)
    assert_rule(row, row.drop, refusal)
    if refusal:
        definition.check()
        remove(definition)


@each_row
def test_subjects(site, row):
    definition = RECIPES[row.kind](site, site.add_keyspace(*Recipe.settings, "subjects=hashtag"))
    reply = definition.create()
    if row.subjects == "KIND_ALLOWS_SUBJECTS":
        assert reply == "OK"
    else:
        assert_refused(definition, reply)
        assert "subjects" in reply or definition.settings != Recipe.settings
    remove(definition)


@each_row
def test_residency_in_both_orders(site, row):
    leaves = row.flow in ("KIND_FLOWS_TO_ORIGIN", "KIND_FLOWS_TO_CLUSTER")
    late, early = prepare(site, row, *RESIDENCY), prepare(site, row, RESIDENCY[0])
    assert ("residency" if leaves else "OK") in late.create()
    assert early.create() == "OK"
    refusal = site.refusal("ks", "set", early.keyspace, RESIDENCY[1], "--accept-risk")
    assert "both a residency" in refusal if leaves else not refusal, refusal
    if row.flow == "KIND_FLOWS_BY_OPTIONS":
        assert "would take data" in site.refusal("ks", "set", "source", RESIDENCY[0],
                                                 "residency=strict", "--accept-risk")
    if leaves:  # both sides remember the copy
        early.check()
        assert early.drop() == "OK"
        wait_until(lambda: not is_listed(early), "the drop")
        site.quorate("ks", "set", early.keyspace, RESIDENCY[1])
        assert "copy external:" in site.refusal("residency", "check", early.keyspace)
    if row.flow == "KIND_FLOWS_TO_CLUSTER":
        assert "external:" in str(site.remote.ask(f"/v1/keyspaces/{early.source}/copies"))
    remove(late)
    remove(early)


def is_excluded(a, b):
    return f"BIT({a.kind})" in b.excludes or f"BIT({b.kind})" in a.excludes


def check_pair(site, a, b):
    first = prepare(site, a)
    second = RECIPES[b.kind](site, first.keyspace)
    assert first.create() == "OK"
    reply = second.create()
    if (is_excluded(a, b) or a.ownership == b.ownership == "KIND_OWNS_KEYSPACE"
            or a.kind in second.conflicts or b.kind in first.conflicts):
        assert_refused(second, reply)
    else:
        assert reply == "OK"
        second.check()
    first.check()
    remove(second, first)


def share_keyspaces(a, b):
    settings = [RECIPES.get(row.kind, Recipe).settings for row in (a, b)]
    return settings[0] == settings[1]


@pytest.mark.parametrize("a, b",
                         [p for p in itertools.permutations(ROWS, 2) if share_keyspaces(*p)],
                         ids=lambda row: row.kind)
def test_pair(site, a, b):
    check_pair(site, a, b)


@each_row
def test_pairs_with_kinds_of_other_keyspaces(site, row):
    first = prepare(site, row)
    assert first.create() == "OK"
    for other in ROWS:
        if not share_keyspaces(row, other):
            second = RECIPES[other.kind](site, first.keyspace)
            assert_refused(second, second.create())
    first.check()
    remove(first)


def test_level_3_refuses_an_excluded_pair_before_proposing(sites, tmp_path):
    old = sites[1]
    old.remote = old  # no link reaches a cluster of a higher level
    old.binary = released_binary(LEVEL_3)
    old.start()
    old.add_keyspace(*Recipe.settings, name="source")
    keyspace = old.add_keyspace(*Recipe.settings)
    dataset, origin = (RECIPES[kind](old, keyspace) for kind in ("CORE_DATASET", "CORE_ORIGIN"))
    assert dataset.create() == origin.create() == "OK"
    old.stop_all()
    old.binary = binary()
    old.start()
    assert old.ask("/v1/cluster")["version"] == 3
    assert "a view or a cache" in dataset.call(f"Q.DP COUNT {dataset.name} * EPSILON 1")

    spec = tmp_path / "spec"
    spec.write_text(old.quorate("spec"))
    assert old.quorate("apply", "-f", str(spec)) == "no changes\n"
    assert origin.drop() == "OK"
    assert re.match("2: .*cannot share its keyspace", old.refusal("apply", "-f", str(spec)))
    for a, b in itertools.permutations([row for row in ROWS if row.level == "3"], 2):
        if is_excluded(a, b):
            check_pair(old, a, b)

    mirror = RECIPES["CORE_MIRROR"](old, old.add_keyspace(*Recipe.settings))
    mirror.source = old.add_keyspace("subjects=hashtag")
    assert mirror.create() == "OK"
    mirror.check()
    assert "external:links/" in str(old.ask(f"/v1/keyspaces/{mirror.source}/copies"))
    old.must(mirror.source, "SET {42} Ann")
    assert "Ann" in old.quorate("subject", "export", mirror.source, "42")
    assert "deleted 1 key" in old.quorate("subject", "erase", mirror.source, "42")
