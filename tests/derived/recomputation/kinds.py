"""Each kind of consumer, with the recomputation of its result. A view is recomputed from the
source's values, and any other consumer from the source's changes."""
import json
import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from decimal import ROUND_HALF_UP, Decimal, getcontext

from lib.changes import ONE_ROW, parse_change, read_topic, read_values, replay

getcontext().prec = 60
FAILING = (b"x", b"v")
# It fails to add some rows, but would undo any row.
FUNCTION = """
local function text(row) return type(row) == 'table' and (row.member or row.a or '') or row end
local function add(row, amount)
  local field = (amount < 0 and record.before_type or record.type) == 'json' and '' or text(row)
  if amount > 0 and (field == 'x' or field == 'v') then error('a failing row') end
  local count = redis.call('HINCRBY', keys[1], field, amount)
  if count == 0 then redis.call('HDEL', keys[1], field) end
end
if IS_VIEW and record.before then add(record.before, -1) end
if record.after then add(record.after, 1) end
if IS_VIEW and not record.before and not record.after then redis.call('DEL', keys[1]) end"""


@dataclass
class Source:
    values: dict
    changes: list

    def additions(self, of_processor=True):
        return [(c.key, rows_of(c.after)) for c in self.changes if c.after
                and not (of_processor and re.search("expire|persist|getex", c.event))]

    def rows(self):
        return [(key, [row]) for key, value in self.values.items() for row in rows_of(value)]


def rows_of(value):
    """The fields of each row."""
    kind, data = value
    if kind in ONE_ROW:
        return [{"string": {b"value": data}, "hash": data, "json": {}}[kind]]
    return [x if kind == "stream" else {b"member": name, b"score": x or b"0"}
            for name, x in (data or {}).items()]


def number(text):
    """None: the row fails."""
    if not re.fullmatch(rb"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?", text):
        return None
    exact = Decimal(text.decode())
    return exact.quantize(Decimal("1e-9"), ROUND_HALF_UP) if abs(exact) < 10**27 else None


# Each of these takes (key, rows) for the rows that fail together.
def totals(units):
    sums = Counter()
    for key, rows in units:
        amounts = [(field, number(row.get(field, b"0")))
                   for row in rows for field in (b"value", b"member", b"score")]
        if all(amount is not None for _, amount in amounts):
            for field, amount in [*amounts, (b"count", len(rows))]:
                sums[key, field] += amount
    return {name: amount for name, amount in sums.items() if amount}


def function_counts(units):
    counts = Counter()
    for key, rows in units:
        texts = [row.get(b"member", row.get(b"value", row.get(b"a", b""))) for row in rows]
        if not set(texts) & set(FAILING):
            counts.update((key, text) for text in texts)
    return counts


def results(target):
    return {key[2:]: value for key, value in read_values(target).items() if key.startswith(b"r:")}


def numbers(target):
    return {(key, field): amount for key, (_, fields) in results(target).items()
            for field, text in fields.items() if (amount := Decimal(text.decode()))}


def copies(values):
    return {key: (kind, data) for key, (kind, data) in values.items() if data or kind in ONE_ROW}


# Each of these returns the result and its recomputation.
def of_view_totals(source, target):
    """No entry of a stream is retracted."""
    streams = {c.key for c in source.changes if c.after and c.after[0] == "stream"}
    return [{name: x for name, x in side.items() if name[0] not in streams}
            for side in (numbers(target), totals(source.rows()))]


def of_top(source, target):
    scores = results(target).get(b"top", ("zset", {}))[1]
    return ({key: float(score) for key, score in scores.items()},
            {key: float(data) for key, (kind, data) in source.values.items()
             if kind == "string" and number(data) is not None})


def of_windows(source, target):
    windows = results(target)
    emitted = windows.pop(b"emitted", ("stream", {}))[1].values()
    count = sum(json.loads(entry[b"result"])["count"] for entry in emitted)
    count += sum(int(fields.get(b"count", 0)) for _, fields in windows.values())
    return {"count": count}, {"count": sum(len(rows) for _, rows in source.additions())}


def of_publisher(source, target):
    published = [parse_change(value) for key, value in read_topic(target, "changes") if key]
    return dict(enumerate(published)), dict(enumerate(c for c in source.changes if c.key))


def of_snapshot(source, target):
    records = read_topic(target, "changes-snapshot")
    return (
        replay(parse_change(value) for _, value in records if value)
        | {"compacted": {key for key, value in dict(records).items() if key and value}},
        source.values | {"compacted": set(source.values)},
    )


@dataclass(frozen=True)
class Kind:
    type: str
    options: str
    compare: Callable


KEYS, SUMS = "from=source keys=r:$key", "sum=value,member,score"
KINDS = [
    Kind("view", f"{KEYS} {SUMS}", of_view_totals),
    Kind("view", "from=source keys=r:top top=value", of_top),
    Kind("view", f"{KEYS} copy=yes", lambda s, t: (results(t), copies(s.values))),
    Kind("view", f"{KEYS} function=f", lambda s, t: (numbers(t), function_counts(s.rows()))),
    Kind("trigger", f"{KEYS} copy=yes",
         lambda s, t: (results(t), copies(replay(c for c in s.changes if c.key)))),
    Kind("trigger", f"{KEYS} function=f",
         lambda s, t: (numbers(t), function_counts(s.additions(of_processor=False)))),
    Kind("trigger", "from=source publish=changes", of_publisher),
    Kind("trigger", "from=source publish=changes-snapshot snapshot=yes tombstones=yes",
         of_snapshot),
    Kind("processor", f"{KEYS} {SUMS}", lambda s, t: (numbers(t), totals(s.additions()))),
    Kind("processor", f"{KEYS} function=f join=default/$key",
         lambda s, t: (numbers(t), function_counts(s.additions()))),
    Kind("processor", "from=source keys=r:w count=yes window=1s emit=stream:r:emitted",
         of_windows),
    Kind("processor", "from=topic:changes keys=r:$key count=yes",
         lambda s, t: (numbers(t), Counter((c.key, b"count") for c in s.changes if c.key))),
]
