"""Values and changes of a Redis keyspace in one form, whichever way they were read.

A value is (type, data). The data is bytes for a string, exact Python values for a document, None
for a list, and otherwise a dict: by field, by member with a score or None, or by entry ID."""
import base64
import json
from decimal import Decimal
from typing import NamedTuple

ONE_ROW = ("string", "hash", "json")
READS = {"string": ("GET",), "hash": ("HGETALL",), "json": ("JSON.GET",), "list": ("LLEN",),
         "set": ("SMEMBERS",), "zset": ("ZRANGE", 0, -1, "WITHSCORES"),
         "stream": ("XRANGE", "-", "+")}


class Change(NamedTuple):
    event: str
    key: bytes | None
    before: tuple | None
    after: tuple | None


def exact_json(text):
    return json.loads(text, parse_float=Decimal)


def paired(flat) -> dict:
    return dict(zip(flat[::2], flat[1::2], strict=True))


def value_of(kind: str, reply) -> tuple:
    convert = {"string": bytes, "json": exact_json, "list": lambda _: None, "set": dict.fromkeys,
               "stream": lambda flat: {id_: paired(entry) for id_, entry in paired(flat).items()}}
    return kind, convert.get(kind, paired)(reply)


def read_values(client) -> dict:
    keys = client.must("KEYS", "*")
    types = client.pipeline([("TYPE", key) for key in keys])
    kinds = {key: kind.replace("ReJSON-RL", "json")
             for key, kind in zip(keys, types, strict=True) if kind != "none"}
    replies = client.pipeline([(READS[kind][0], key, *READS[kind][1:])
                               for key, kind in kinds.items()])
    return {
        key: value_of(kind, [x for entry in reply for x in entry] if kind == "stream" else reply)
        for (key, kind), reply in zip(kinds.items(), replies, strict=True)
    }


def fetch_changes(client, subscription: str) -> list[Change]:
    """Of all completed writes, from the acknowledged position on."""
    def order(position):
        return [int(part) for part in position.split(b"-")]
    changes, place, end = [], b"0", client.must("Q.FEED", "BARRIER", subscription)
    while order(place) < order(end):
        place, more = client.must("Q.FEED", "FETCH", subscription, place)
        changes += [
            Change(event.decode(), key, *(i and value_of(i[0].decode(), i[2]) for i in images))
            for _, event, key, *images, _ in more
        ]
    return changes


def member_of(parent: dict, name: str):
    """A member, and the function that gives the bytes of its strings, as the manual says."""
    if f"{name}-base64" in parent:
        return parent[f"{name}-base64"], base64.b64decode
    return parent.get(name), str.encode


def bytes_of(parent: dict, name: str) -> bytes | None:
    text, decode = member_of(parent, name)
    return None if text is None else decode(text)


def parse_image(image: dict) -> tuple:
    kind = image["type"]
    data, decode = member_of(image, "value" if kind in ONE_ROW else "elements")

    def fields(texts):
        return {decode(name): decode(value) for name, value in texts.items()}
    convert = {
        "string": decode,
        "hash": fields,
        "set": lambda all_: dict.fromkeys(map(decode, all_)),
        "zset": lambda all_: {decode(member): score.encode() for member, score in all_.items()},
        "stream": lambda all_: {entry["id"].encode(): fields(entry["fields"]) for entry in all_},
    }
    return kind, convert[kind](data) if kind in convert else data


def parse_change(text) -> Change:
    record = exact_json(text)
    return Change(record["event"], bytes_of(record, "key"),
                  *(record[name] and parse_image(record[name]) for name in ("before", "after")))


def read_topic(client, topic: str, partition: int = 0) -> list[tuple]:
    """The key and the value of each record."""
    records, offset = [], 0
    while True:
        end, more = client.must("Q.TOPIC", "READ", topic, partition, offset)
        if end == offset:
            return records
        records += [(key, value) for _, _, key, value, _ in more]
        offset = end


def replay(changes) -> dict:
    """The values after the changes. A stream keeps its trimmed entries."""
    values: dict = {}
    for event, key, before, after in changes:
        if key is None:
            values.clear()
        elif not after:
            values.pop(key, None)
        elif after[0] in (*ONE_ROW, "list") or values.get(key, "-")[0] != after[0]:
            values[key] = after
        elif before:
            kept = {name: x for name, x in values[key][1].items() if name not in before[1]}
            values[key] = after[0], kept | after[1]
        else:
            kept = values[key][1] if event.startswith("backfill") else {}
            values[key] = after[0], kept | after[1]
    return values
