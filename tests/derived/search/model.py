"""Random documents and queries, and what a brute-force search of the documents gives."""
import json
import math
import random
from collections.abc import Callable
from dataclasses import dataclass

STATES = ("new", "paid", "sent", "lost", "on hold", "a-b@c.d")
# Each word with its English stem.
STEMS = {"running": "run", "runs": "run", "run": "run", "shoes": "shoe", "shoe": "shoe",
         "red": "red", "road": "road", "roads": "road", "map": "map", "über": "über"}
WORDS = tuple(STEMS)
FIELDS = {"state": "TAG", "labels": "TAG", "total": "NUMERIC INDEXMISSING", "note": "TEXT",
          "place": "GEO"}
EARTH_RADIUS = 6372797.560856

Document = dict[str, object]


def definition(on_json: bool) -> list[str]:
    words = ["ON", "JSON" if on_json else "HASH", "PREFIX", "1", "order:", "SCHEMA"]
    for name, kind in FIELDS.items():
        words += [f"$.{name}", "AS", name] if on_json else [name]
        words += kind.split()
    return words


def new_document(rng: random.Random) -> Document:
    whole = {"state": rng.choice(STATES), "labels": rng.sample("abcdefgh", rng.randint(1, 3)),
             "total": rng.randint(-200, 800) / 4,
             "note": " ".join(rng.choices((*WORDS, "the", "Red,"), k=rng.randint(1, 5))),
             "place": f"{rng.randint(-17, 17) * 10},{rng.randint(-8, 8) * 10}"}
    return {"id": 1} | {name: value for name, value in whole.items() if rng.random() < 0.9}


def writes(key: str, document: Document | None, on_json: bool) -> list[tuple]:
    """Commands that may be repeated."""
    if document is None:
        return [("DEL", key)]
    if on_json:
        return [("JSON.SET", key, "$", json.dumps(document))]
    flat = {name: ",".join(v) if isinstance(v, list) else str(v) for name, v in document.items()}
    return [("DEL", key), ("HSET", key, *(word for pair in flat.items() for word in pair))]


def words_of(document: Document) -> list[str]:
    return [w for w in str(document.get("note", "")).lower().replace(",", "").split() if w != "the"]


def distance(a: tuple[float, float], b: tuple[float, float]) -> float:
    (lon1, lat1), (lon2, lat2) = (map(math.radians, point) for point in (a, b))
    h = (math.sin((lat2 - lat1) / 2) ** 2
         + math.cos(lat1) * math.cos(lat2) * math.sin((lon2 - lon1) / 2) ** 2)
    return 2 * EARTH_RADIUS * math.asin(math.sqrt(h))


@dataclass(frozen=True)
class Query:
    text: str
    holds: Callable[[Document], bool]


def circle(rng: random.Random) -> Query:
    """No place of the grid is within 100 m of its edge."""
    grid = [(x * 10, y * 10) for x in range(-17, 18) for y in range(-8, 9)]
    while True:
        centre = (round(rng.uniform(-180, 180), 3), round(rng.uniform(-85, 85), 3))
        radius = rng.choice((300, 499, 1500, 9000, 19000)) * 1000
        distances = {f"{x},{y}": distance(centre, (x, y)) for x, y in grid}
        if all(abs(d - radius) > 100 for d in distances.values()):
            break
    return Query(f"@place:[{centre[0]} {centre[1]} {radius} m]",
                 lambda d: distances.get(d.get("place"), math.inf) < radius)


def condition(rng: random.Random) -> Query:
    states, label = rng.sample(STATES, rng.randint(1, 2)), rng.choice("abcdefgh")
    low, word, second = rng.randint(-200, 800) / 4, rng.choice(WORDS), rng.choice(WORDS)
    high = low + rng.choice((0, 5, 100))
    tags = "|".join("".join(c if c.isalnum() else f"\\{c}" for c in s.upper()) for s in states)
    if rng.random() < 0.03:
        return circle(rng)
    return rng.choice([
        Query(f"@state:{{{tags}}}", lambda d: d.get("state") in states),
        Query(f"@labels:{{{label}}}", lambda d: label in d.get("labels", ())),
        Query(f"@total:[{low} {high}]", lambda d: low <= d.get("total", math.nan) <= high),
        Query(f"@total:[-inf ({low}]", lambda d: d.get("total", math.nan) < low),
        Query("ismissing(@total)", lambda d: "total" not in d),
        Query(word, lambda d: STEMS[word] in [STEMS[w] for w in words_of(d)]),
        Query(f"@note:{word[:2]}*", lambda d: any(w.startswith(word[:2]) for w in words_of(d))),
        Query(f"*{word[-2:]}", lambda d: any(w.endswith(word[-2:]) for w in words_of(d))),
        Query(f'"{word} {second}"', lambda d: f" {word} {second} " in f" {' '.join(words_of(d))} "),
    ])


def new_query(rng: random.Random, depth: int = 2) -> Query:
    if not depth or rng.random() < 0.25:
        return condition(rng)
    a, b = new_query(rng, depth - 1), new_query(rng, depth - 1)
    return rng.choice([
        Query(f"({a.text}) ({b.text})", lambda d: a.holds(d) and b.holds(d)),
        Query(f"({a.text}) | ({b.text})", lambda d: a.holds(d) or b.holds(d)),
        Query(f"(-({a.text})) ({b.text})", lambda d: not a.holds(d) and b.holds(d)),
    ])


def number_text(number: float) -> bytes:
    return f"{number:.12g}".encode()


def new_request(rng: random.Random, documents: dict[str, Document]) -> tuple[tuple, list]:
    """The words of a command, and its reply."""
    query, dialect = new_query(rng), ("DIALECT", rng.randint(1, 2))
    found = sorted(key for key, document in documents.items() if query.holds(document))
    if rng.random() < 0.25:
        totals: dict[str, list[float]] = {}
        for document in (documents[key] for key in found if "state" in documents[key]):
            totals.setdefault(document["state"], []).append(document.get("total", 0))
        rows = [[b"state", state.encode(), b"n", b"%d" % len(values), b"sum",
                 number_text(sum(values))] for state, values in sorted(totals.items())]
        return (("FT.AGGREGATE", "orders", query.text, "FILTER", "exists(@state)", "GROUPBY", 1,
                 "@state", "REDUCE", "COUNT", 0, "AS", "n", "REDUCE", "SUM", 1, "@total", "AS",
                 "sum", "SORTBY", 1, "@state", *dialect), [len(rows), *rows])
    offset, count, sign = rng.choice((0, 0, 3, 40)), rng.choice((1, 10, 1000)), rng.randint(-1, 1)
    if sign:
        found.sort(key=lambda key: sign * documents[key].get("total", sign * math.inf))
    order = ("SORTBY", "total", "ASC" if sign > 0 else "DESC") if sign else ()
    page = [part for key in found[offset:offset + count] for part in
            (key.encode(), [b"state", documents[key]["state"].encode()]
             if "state" in documents[key] else [])]
    return (("FT.SEARCH", "orders", query.text, "RETURN", 1, "state", *order, "LIMIT", offset,
             count, *dialect), [len(found), *page])
