"""What the import prints, and which files and keyspaces it refuses."""
import json
from pathlib import Path

from contents import contents, expect_same
from lib.report import expect
from lib.resp import encode
from of_losses import library
from sources import Redis, address, expect_import, fill, run_import, scratch, start_quorate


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
        expect_import(directory, [source.url, *flags], 0,
                      "1 keys, of unknown size, would be imported")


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
                                          *flags], 1,
                              "cannot import into a ledger or a keyspace with leader=none")


def all_databases_of_a_file_come_into_a_named_keyspace(directory):
    with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as first, \
            cluster.node(1).client() as second:
        for name, *settings in (("first",), ("second", "partitions=hash:3"),
                                ("eventual", "consistency=eventual", "read=1", "write=1")):
            cluster.make_keyspace(name, "replicas=1", "--accept-risk", *settings)
        first.must("SELECT", "first")
        second.must("SELECT", "second")
        fill(first, 18, (3, 15), short_deadlines=False)
        first.pipeline([("SELECT", 0), ("SET", "k0", "zero")])
        dump, log = Path(scratch(directory), "first.rdb"), Path(scratch(directory), "more.aof")
        cluster.quorate("export", str(dump), "first")
        into = [*address(*cluster.nodes), "--keyspace"]
        expect_import(directory, [dump, *into, "second"], 0, "37 keys")
        expect_import(directory, [dump, *into, "second", "--verify"], 0, "37 keys are the same")
        expect_import(directory, [dump, *into, "second"], 1, "37 keys are here already")
        writes = [("SELECT", 7), ("SET", "a", 1), ("SET", "b", 2), ("MOVE", "b", 8),
                  ("PEXPIREAT", "a", 4 * 10**12)]
        log.write_bytes(b"".join(encode(*request) for request in writes))
        first.pipeline(writes)
        expect_import(directory, [log, *into, "second"], 0)
        expect_same(contents(first), contents(second))
        expect_import(directory, [dump, *into, "eventual"], 1, "36 keys of other databases",
                      "need a linearizable keyspace")
        second.must("SELECT", "eventual")
        expect(second.must("KEYS", "*") == [b"k0"], "other databases were merged into database 0")


def an_eventual_home_takes_one_database(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        cluster.make_keyspace("home", "replicas=1", "--accept-risk", "consistency=eventual",
                              "read=1", "write=1")
        here.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "home=home")
        there.must("MSET", "a", 1, "b", 2)
        expect_import(directory, [source.url, *address(*cluster.nodes), "--switch"], 0, "same keys",
                      QUORATE_USER="mover", QUORATE_PASSWORD="secret")
        here.must("SELECT", "home")
        expect(here.must("MGET", "a", "b") == [b"1", b"2"], "the keys are not there")


def a_missing_right_to_list_functions_is_named(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        here.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-function|list")
        login = {"QUORATE_USER": "mover", "QUORATE_PASSWORD": "secret"}
        flags = [*address(*cluster.nodes), "--switch"]
        expect_import(directory, [source.url, *flags], 0, **login)  # no library needs it
        there.pipeline([("CLIENT", "UNPAUSE"), ("FUNCTION", "LOAD", library("f", 1)), ("SAVE",)])
        for origin in (source.url, f"{source.dir}/dump.rdb"):
            expect_import(directory, [origin, *flags], 1, "library f: it cannot be compared",
                          "+function|list", **login)


def a_verification_names_a_few_keys_and_counts_all(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster:
        there.pipeline([("SET", f"k{i}", i) for i in range(100)])
        output = expect_import(directory, [source.url, *address(*cluster.nodes), "--verify"], 1,
                               "and 80 more", "100 keys are different")
        expect(output.count("different: database") == 20, output)


CASES = [
    ("a dry run prints only JSON and no false size", a_dry_run_prints_only_json_and_no_false_size),
    ("an empty dump is refused and an empty log is not",
     an_empty_dump_is_refused_and_an_empty_log_is_not),
    ("a keyspace without a leader is refused at the start",
     a_keyspace_without_a_leader_is_refused_at_the_start),
    ("all databases of a file come into a named keyspace",
     all_databases_of_a_file_come_into_a_named_keyspace),
    ("an eventual home takes one database", an_eventual_home_takes_one_database),
    ("a missing right to list functions is named", a_missing_right_to_list_functions_is_named),
    ("a verification names a few keys and counts all",
     a_verification_names_a_few_keys_and_counts_all),
]
