"""Search indexes and their aliases."""
from pathlib import Path

from search_module import SearchModule, module_record, with_records
from sources import LONG_PAUSE, Importer, Redis, address, expect_import, scratch, start_quorate

from lib.report import expect

NUMBER = ["identifier", "n", "attribute", "n", "type", "NUMERIC", "SORTABLE", "UNF"]
VECTOR = ["identifier", "v", "attribute", "v", "type", "VECTOR", "algorithm", "FLAT"]


def catalogue(client):
    """The definition and the aliases of each index."""
    def describe(index):
        info = client.call("FT.INFO", index)
        return info[-1:], client.call("FT.ALIASLIST", index)
    return {index: describe(index) for index in client.must("FT._LIST")}


def from_redis_stack(directory):
    indexes = {"numbers": [NUMBER], "pictures": [NUMBER, VECTOR]}
    with (Redis(scratch(directory)) as redis, redis.client() as there,
          SearchModule(redis.port, indexes, {"alias": "numbers"}) as source,
          start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here):
        there.pipeline([("HSET", f"doc:{n}", "n", n) for n in range(5)])
        source.synonyms["numbers"] = ["one", ["group"]]
        words = [source.url, *address(*cluster.nodes), "--on-conflict", "replace", *LONG_PAUSE]
        losses = ("index pictures: the type VECTOR of field 'v' is not supported",
                  "the synonyms of index numbers")
        expect_import(directory, [*words, "--dry-run"], 1, *losses)
        expect(not catalogue(here), "a dry run has created an index")
        expect_import(directory, [*words, "--switch"], 1, *losses, "no switch")
        said = expect_import(directory, [*words, "--switch", "--skip-unsupported"], 0,
                             *(f"skipped: {loss}" for loss in losses))
        expect("module" not in said, f"the module's records count as lost: {said}")
        hits = here.must("FT.SEARCH", "alias", "@n:[3 3]", "NOCONTENT")
        expect((hits, list(catalogue(here))) == ([1, b"doc:3"], [b"numbers"]), f"{hits}")


def from_quorate(directory):
    with (start_quorate(scratch(directory)) as source, source.node(1).client() as there,
          start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here):
        for line in ("HSET doc:1 n 1", "FT.CREATE numbers PREFIX 1 doc: SCHEMA n NUMERIC",
                     "FT.CREATE texts ON JSON STOPWORDS 0 SCHEMA $.t AS t TEXT NOSTEM",
                     "FT.CREATE dropped SCHEMA t TAG", "FT.ALIASADD moved numbers",
                     "FT.ALIASADD removed numbers"):
            there.must(*line.split())
        words = [f"redis://127.0.0.1:{source.node(1).redis_port}", *address(*cluster.nodes)]
        with Importer(directory, *words) as first:
            first.wait_for(lambda: catalogue(here) == catalogue(there), "the definitions arrive")
        for line in ("FT.ALTER numbers SCHEMA ADD t TAG", "FT.DROPINDEX dropped",
                     "FT.ALIASUPDATE moved texts", "FT.ALIASDEL removed"):
            there.must(*line.split())
        here.must("FT.CREATE", "own", "SCHEMA", "o", "TAG")
        expect_import(directory, [*words, "--verify"], 1, "index numbers: it differs",
                      "index alias moved")
        with Importer(directory, *words, "--switch", state=first.state) as resumed:
            resumed.expect_end(0)
        found = catalogue(here)
        expect(found.pop(b"own", None) and found == catalogue(there), f"{catalogue(here)}")
        expect_import(directory, [*words, "--verify"], 0)


def conflicts(directory):
    with (start_quorate(scratch(directory)) as source, source.node(1).client() as there,
          start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here):
        for client, taken, same in ((there, "TAG", "ON HASH SCHEMA"), (here, "TEXT", "schema")):
            client.must("FT.CREATE", "taken", "SCHEMA", "f", taken)
            client.must("FT.CREATE", "same", *same.split(), "f", "TAG")
        before = catalogue(here)
        words = [f"redis://127.0.0.1:{source.node(1).redis_port}", *address(*cluster.nodes),
                 "--switch", *LONG_PAUSE]
        said = expect_import(directory, words, 1, "index taken: the target has another definition")
        expect("index same" not in said, said)
        expect_import(directory, [*words, "--dry-run", "--on-conflict", "skip"], 0)
        expect(catalogue(here) == before, "an index of the target has changed")
        expect_import(directory, [*words, "--on-conflict", "replace"], 0)
        expect(catalogue(here) == before | {b"taken": catalogue(there)[b"taken"]}, "not replaced")


def from_a_dump(directory):
    empty = b"REDIS0010\xff" + bytes(8)
    file = Path(scratch(directory), "dump.rdb")
    with start_quorate(scratch(directory)) as cluster:
        words = [file, *address(*cluster.nodes)]
        file.write_bytes(with_records(empty, module_record("ft_index0", "numbers")))
        expect_import(directory, words, 1, "not imported: the definitions of search indexes")
        file.write_bytes(with_records(empty, module_record("scdtype00", "words")))
        expect_import(directory, words, 1, "module scdtype00")
        file.write_bytes(with_records(empty, module_record("ft_index0")))
        expect_import(directory, words, 0)


CASES = [
    ("indexes and aliases come from Redis Stack, and unsupported ones are named", from_redis_stack),
    ("indexes follow a Quorate source, also after a resume", from_quorate),
    ("indexes of the target obey --on-conflict", conflicts),
    ("indexes in a dump file are reported", from_a_dump),
]
