"""Differences that are still open. The stream leaves out the calls that an entry covers, and the
suite fails when the example of an entry no longer differs: remove the entry then."""
from collections.abc import Callable
from dataclasses import dataclass

from lib.keyspaces import Configuration
from lib.refusals import Call, scripts_whole_database
from stream import KEYS_OF, LIBRARY, SCRIPTS, SHAS, plain, script, transaction


@dataclass(frozen=True)
class Known:
    what: str
    applies: Callable[[Configuration], bool]
    covers: Callable[[Call], bool]
    example: tuple[Call, ...]


def is_crdt(configuration: Configuration) -> bool:
    return configuration.kind in ("eventual", "causal")


def mixes_sketch_and_string(call: Call) -> bool:
    rewrites = ("append", "bitfield", "decr", "decrby", "incr", "incrby", "incrbyfloat", "setbit",
                "setrange")
    return any(each.name in (("pfadd",) if key not in KEYS_OF["hll"] else rewrites)
               for each in call.walk() for key in each.keys)


KNOWN = [
    Known("in a read-only script, a command about a whole database fails by itself",
          lambda c: c.is_partitioned or is_crdt(c),
          lambda call: any(each.name.endswith("_ro") and scripts_whole_database(each)
                           for each in call.walk()),
          (script("eval_ro", SCRIPTS[1], (), Call("keys", ("KEYS", "*"))),)),
    Known("in a MULTI, SCRIPT SHOW asks only one partition",
          lambda c: c.is_partitioned and c.kind == "linearizable",
          lambda call: any(inner.name == "script|show" for inner in call.inner),
          tuple(call for key in KEYS_OF["string"] for call in (
              Call("script|flush", ("SCRIPT", "FLUSH")), script("eval", SCRIPTS[0], (key,)),
              transaction(Call("script|show", ("SCRIPT", "SHOW", SHAS[0])))))),
    Known("a HyperLogLog is a type of its own: commands that change a string answer -WRONGTYPE",
          is_crdt, mixes_sketch_and_string, (plain("PFADD", "a:hll"), plain("INCR", "a:hll"))),
    Known("a function sees only the keys that its call declares (docs/design/ledger.md)",
          lambda c: c.kind == "ledger",
          lambda call: scripts_whole_database(call) or any(each.name.startswith("fcall") and (
              each.all_keys() > set(each.keys) or any("sort" in i.name for i in each.inner))
              for each in call.walk()),
          (plain("SET", "a:string", 1), Call("function|load", ("FUNCTION", "LOAD", LIBRARY)),
           script("fcall", "run", (), plain("GET", "a:string")))),
]
