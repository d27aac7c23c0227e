"""What the import prints, and which files and keyspaces it refuses."""
import json
from pathlib import Path

from lib.report import expect
from of_losses import library
from sources import Redis, address, expect_import, run_import, scratch, start_quorate


def a_dry_run_prints_only_json_and_no_false_size(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        there.pipeline([("SET", "k", 1), ("FUNCTION", "LOAD", library("f", 1)), ("SAVE",)])
        here.must("SET", "k", "mine")
        flags = [*address(*cluster.nodes), "--dry-run", "--on-conflict", "skip"]
        for origin in (source.url, f"{source.dir}/dump.rdb"):
            code, out, complaint = run_import(origin, *flags, "--json")
            expect(code == 0 and all(line.startswith("{") for line in out.splitlines()), out)
            expect(json.loads(out.splitlines()[-2])["all-keys"] == 1, out)
            expect("1 libraries" in complaint and "would be kept" in complaint, complaint)
        there.must("ACL", "SETUSER", "default", "-psync")
        expect_import(directory, [source.url, *flags], 0, "1 keys, of unknown size, would come")


def an_empty_dump_is_refused_and_an_empty_log_is_not(directory):
    folder = Path(scratch(directory))
    (folder / "a.aof.manifest").write_text("file a.aof.1.base.rdb seq 1 type b\n", encoding="ascii")
    (folder / "a.aof.1.base.rdb").touch()
    with start_quorate(scratch(directory)) as cluster:
        for name, status, text in (("dump.rdb", 1, "dump.rdb has 0 bytes"),
                                   ("appendonly.aof", 0, "0 keys")):
            (folder / name).touch()
            expect_import(directory, [folder / name, *address(*cluster.nodes)], status, text)
        expect_import(directory, [folder, *address(*cluster.nodes)], 1, "base.rdb has 0 bytes")


def a_keyspace_without_a_leader_is_refused_at_the_start(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster:
        cluster.make_keyspace("flags", "leader=none", "replicas=1", "--accept-risk")
        there.pipeline([("SET", "k", 1), ("SAVE",)])
        for origin in (source.url, f"{source.dir}/dump.rdb"):
            for flags in ([], ["--verify"]):
                expect_import(directory, [origin, *address(*cluster.nodes), "--keyspace", "flags",
                                          *flags], 1, "leader=none or a ledger takes no import")


CASES = [
    ("a dry run prints only JSON and no false size", a_dry_run_prints_only_json_and_no_false_size),
    ("an empty dump is refused and an empty log is not",
     an_empty_dump_is_refused_and_an_empty_log_is_not),
    ("a keyspace without a leader is refused at the start",
     a_keyspace_without_a_leader_is_refused_at_the_start),
]
