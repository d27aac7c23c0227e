"""What the import prints, and which files and keyspaces it refuses."""
import json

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


CASES = [
    ("a dry run prints only JSON and no false size", a_dry_run_prints_only_json_and_no_false_size),
]
