"""Random data, the same data in ordinary tables of SQLite, and random statements."""
import json
import math

from reference import Database

# Values that an index folds, splits, trims or must escape, and values that are not text.
WORDS = [b"paid", b"PAID", b"open", b" open ", b"a,b", b",", b"", b"5", b"05", b"x\"}|\\*", b"it's",
         b"[1]", b'["paid"]', b"true", b"params", b"$p", "É".encode(), "é".encode(), b"a\r\nb",
         b"\x1b[0m", b"\\x41", b"a\0b", b"\xff\xfe"]
NUMBERS = [0, 1, 2, 5, -3, 100, 2.5, -0.25, 5.0, 0.1, 1e300, 2**53, 2**53 + 1, 2**63 - 1, -2**63]
LARGE = 700  # elements; a collection of this size has several pages

HASH_FIELDS = ("SCHEMA", "state", "TAG", "n", "AS", "total", "NUMERIC", "note", "TEXT",
               "code", "TAG", "CASESENSITIVE", "SEPARATOR", "|", "qty", "NUMERIC", "NOINDEX")
JSON_FIELDS = ("SCHEMA", "$.state", "AS", "state", "TAG", "$.n", "AS", "total", "NUMERIC",
               "$.note", "AS", "note", "TEXT", "$.codes[*]", "AS", "code", "TAG",
               "$.qty", "AS", "qty", "NUMERIC")
INDEXES = {
    "orders": ("PREFIX", 1, "order:", *HASH_FIELDS),
    "large_orders": ("PREFIX", 1, "order:", "FILTER", "@qty > 2", *HASH_FIELDS),
    "carts": ("ON", "JSON", "PREFIX", 1, "cart:", *JSON_FIELDS),
    "large_carts": ("ON", "JSON", "PREFIX", 1, "cart:", "FILTER", "@qty > 2", *JSON_FIELDS),
}
TABLES = {
    "keys": "key TEXT, type TEXT, expires_ms INTEGER",
    "strings": "key TEXT, value TEXT",
    "hashes": "key TEXT, field TEXT, value TEXT",
    "lists": "key TEXT, position INTEGER, value TEXT",
    "sets": "key TEXT, member TEXT",
    "zsets": "key TEXT, member TEXT, score REAL",
    "streams": "key TEXT, id TEXT, ms INTEGER, position INTEGER, field TEXT, value TEXT",
    "documents": "key TEXT, value TEXT",
    **dict.fromkeys(INDEXES,
                    "key TEXT, state TEXT, total NUMERIC, note TEXT, code TEXT, qty NUMERIC"),
}
COLUMNS = {table: [column.split()[0] for column in columns.split(", ")]
           for table, columns in TABLES.items()}


def stored(value):
    """Bytes are TEXT if they are UTF-8 without NUL."""
    try:
        return value.decode() if isinstance(value, bytes) and b"\0" not in value else value
    except UnicodeDecodeError:
        return value


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).replace("e+", "e")


class Dataset:
    """`commands` writes to a keyspace what `db` has."""

    def __init__(self, rng):
        self.rng, self.commands = rng, []
        self.db = Database()
        for table, columns in TABLES.items():
            self.db.execute(f"CREATE TABLE {table} ({columns})")
        for n, suffix in enumerate([*WORDS, *(b"%d" % n for n in range(10, 40))]):
            self.add_hash(b"order:" + suffix)
            self.add_document(b"cart:" + suffix)
            self.add_collections(suffix, LARGE if n == 0 else rng.randint(1, 3), n < 8)
        self.add_hash(b"ORDER:1")
        self.add_document(b"order:json")
        self.add_string(b"order:string")
        self.add_string(b"")

    def insert(self, table, *row):
        self.db.execute(f"INSERT INTO {table} VALUES ({','.join('?' * len(row))})",
                        [stored(value) for value in row])

    def add_key(self, kind, command):
        expires = self.rng.choice([None, None, 4_102_444_800_000 + self.rng.randrange(3)])
        self.commands += [command, *([("PEXPIREAT", command[1], expires)] if expires else [])]
        self.insert("keys", command[1], kind, expires)

    def some(self, values):
        return {name: value for name, value in values.items() if self.rng.random() < 0.85}

    def add_string(self, key):
        value = self.rng.choice(WORDS)
        self.add_key("string", ("SET", key, value))
        self.insert("strings", key, value)

    def add_hash(self, key):
        pick = self.rng.choice
        total, qty = pick([*NUMBERS, math.inf, "many"]), self.rng.randrange(6)
        fields = self.some({"state": pick(WORDS), "n": str(total), "note": pick(WORDS),
                            "code": pick(WORDS)}) | {"qty": str(qty)}
        self.add_key("hash", ("HSET", key, *(word for pair in fields.items() for word in pair)))
        for field, value in fields.items():
            self.insert("hashes", key, field, value)
        if key.startswith(b"order:"):
            total = None if total == "many" else total
            for table in ["orders", "large_orders"][:1 + (qty > 2)]:
                self.insert(table, key, fields.get("state"), total if "n" in fields else None,
                            fields.get("note"), fields.get("code"), qty)

    def add_document(self, key):
        pick, texts = self.rng.choice, [word.decode() for word in WORDS[:-1]]
        document = self.some({
            "state": pick([*texts, True, None, 5, ["paid"], ["open", "paid"]]),
            "n": pick([*NUMBERS, None, [], [100, 1], [None, 2], "5"]),
            "note": pick(texts),
            "codes": self.rng.sample(texts, self.rng.randrange(3)),
        }) | {"qty": self.rng.randrange(6)}
        self.add_key("ReJSON-RL", ("JSON.SET", key, "$", compact(document)))
        self.insert("documents", key, compact(document))
        state, total, note = (document.get(name) for name in ("state", "n", "note"))
        if not key.startswith(b"cart:"):
            return
        total = None if isinstance(total, str) else total
        state = None if state == 5 else state
        if isinstance(total, list):
            total = next((n for n in total if n is not None), None)
        if state is not None:
            state = (state if isinstance(state, str) else compact(state)).encode()
        codes = compact(document["codes"]) if document.get("codes") else None
        for table in ["carts", "large_carts"][:1 + (document["qty"] > 2)]:
            self.insert(table, key, state, total, note and note.encode(), codes, document["qty"])

    def add_collections(self, suffix, size, has_all_types):
        self.add_string(b"s:" + suffix)
        if not has_all_types:
            return
        members = self.rng.sample([*WORDS, *(b"m%d" % n for n in range(size))], size)
        values = [self.rng.choice(WORDS) for _ in members]
        scores = [float(self.rng.choice([*NUMBERS, math.inf])) for _ in members]
        self.add_key("hash", ("HSET", b"h:" + suffix,
                              *(w for pair in zip(members, values, strict=True) for w in pair)))
        self.add_key("list", ("RPUSH", b"l:" + suffix, *values))
        self.add_key("set", ("SADD", b"e:" + suffix, *members))
        self.add_key("zset", ("ZADD", b"z:" + suffix, *(
            w for pair in zip(map(repr, scores), members, strict=True) for w in pair)))
        for n, (member, value, score) in enumerate(zip(members, values, scores, strict=True)):
            self.insert("hashes", b"h:" + suffix, member, value)
            self.insert("lists", b"l:" + suffix, n, value)
            self.insert("sets", b"e:" + suffix, member)
            self.insert("zsets", b"z:" + suffix, member, score)
        for n, value in enumerate(values[:300]):
            entry = f"{1 + n // 3}-{n % 3}"
            self.commands.append(("XADD", b"x:" + suffix, entry, "f", value, "f", "again"))
            self.insert("streams", b"x:" + suffix, entry, 1 + n // 3, 0, "f", value)
            self.insert("streams", b"x:" + suffix, entry, 1 + n // 3, 1, "f", "again")
        self.insert("keys", b"x:" + suffix, "stream", None)


def literal(value):
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return repr(value).replace("inf", "1e999")


class Statements:
    """Statements name their tables as {TABLE}, so that the caller can prevent pushdown."""

    def __init__(self, rng, db):
        self.rng = rng
        self.values = {(table, column): [v for v, in db.execute(
            f"SELECT DISTINCT {column} FROM {table}")] for table in TABLES
            for column in COLUMNS[table]}

    def operand(self, table, column):
        value, chance = self.rng.choice(self.values[table, column]), self.rng.random()
        if chance < 0.15:
            return self.rng.choice([None, 5e-324, *NUMBERS, *map(stored, WORDS)])
        if chance < 0.25 and isinstance(value, str):
            return self.rng.choice([value.swapcase(), value.encode(), value + " "])
        return value

    def comparison(self, table, prefix):
        pick = self.rng.choice
        column = pick(COLUMNS[table])
        first, second, third = (literal(self.operand(table, column)) for _ in range(3))
        text = str(self.operand(table, column))[:self.rng.randint(1, 8)]
        return prefix + column + pick([
            f" = {first}", f" = {first}", f" {pick(['<', '<=', '>', '>=', '!=', 'IS'])} {first}",
            f" {pick(['<', '<=', '>', '>='])} {first}", f" BETWEEN {first} AND {second}",
            f" IN ({first}, {second}, {third})", f" = {first} COLLATE {pick(['NOCASE', 'RTRIM'])}",
            f" IN (SELECT {first} COLLATE NOCASE)",
            f" LIKE {literal(text + '%')}", f" GLOB {literal(text + '*')}",
        ])

    def condition(self, table, prefix=""):
        a, b, c = (self.comparison(table, prefix) for _ in range(3))
        return self.rng.choice([a, a, f"{a} AND {b}", f"{a} OR {b}", f"({a} OR {b}) AND {c}",
                                f"{a} AND {b} OR {c}", f"NOT ({a})"])

    def new(self):
        pick = self.rng.choice
        table, index = pick([*TABLES, *INDEXES]), pick(list(INDEXES))
        column, other = pick(COLUMNS[table]), pick([*INDEXES, "keys", "hashes"])
        where = f"FROM {{{table}}} WHERE {self.condition(table)}"
        on = pick(["key", *(["state", "total"] if other in INDEXES else [])])
        return pick([
            f"SELECT * {where}",
            f"SELECT * {where}",
            f"SELECT {column} {where}",
            f"SELECT count(*) {where}",
            f"SELECT {column}, count(*), min(key) {where} GROUP BY 1",
            f"SELECT key {where} ORDER BY key DESC LIMIT 5",
            f"SELECT a.key, b.* FROM {{{index}}} a {pick(['', 'LEFT'])} JOIN {{{other}}} b "
            f"ON a.{on} = b.{on} WHERE a.qty = {self.rng.randrange(6)} "
            f"AND ({self.condition(index, 'a.')})",
            f"SELECT * FROM {{{other}}} WHERE {on} IN "
            f"(SELECT {on} FROM {{{index}}} WHERE {self.condition(index)})",
        ])


def with_pushdown(statement):
    for table in TABLES:
        statement = statement.replace(f"{{{table}}}", table)
    return statement


def without_pushdown(statement):
    used = [table for table in TABLES if f"{{{table}}}" in statement]
    for table in used:
        statement = statement.replace(f"{{{table}}}", f"all_{table}")
    copies = ", ".join(f"all_{t} AS MATERIALIZED (SELECT * FROM {t})" for t in used)
    return f"WITH {copies} {statement}"
