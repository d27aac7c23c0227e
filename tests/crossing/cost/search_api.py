"""Each dimension of documents, queries and SQL grows tenfold. An index in memory touches no row, so
the cost here also includes the work that the node meters for indexes."""

import itertools
from collections.abc import Callable

from lib.cluster import Cluster
from lib.report import expect, wait_until

DOCUMENTS = 5000
WORK_PER_STEP = 1024
REQUEST_STEPS = 20  # also hides the few seeks of a spilled index
TENFOLD = 13  # with room for a deeper tree
# Only the larger index spills, and then these requests pay for a seek or a row of the store.
DISK_FACTOR, FROM_DISK = 3, ("hits", "alternatives with a hit each", "SQL, a list")
Requests = dict[str, Callable[[], object]]


class SmallCluster(Cluster):
    """The indexes of the larger size exceed the node's budget."""

    def __init__(self, directory, nodes, flags):
        super().__init__(directory, nodes, [*flags, "--memory", "64MB", "--value-max", "1MB"])


class Scale:
    """A keyspace in which every dimension has this factor."""

    def __init__(self, cluster: Cluster, factor: int):
        self.cluster, self.name, self.factor = cluster, f"times{factor}", factor
        self.numbers = itertools.count()
        cluster.make_keyspace(self.name, "replicas=1", "partitions=hash:1", "history=1h")
        self.client = client = cluster.node(1).client()
        wait_until(lambda: client.call("SELECT", self.name) == "OK", "the keyspace exists")
        self.fields = [f"f{i}" for i in range(20 * factor)]
        for definition in (
            "d PREFIX 1 d: SCHEMA n NUMERIC t TAG s TEXT",
            "text PREFIX 1 text: SCHEMA s TEXT t TAG",
            "json ON JSON PREFIX 1 json: SCHEMA $[*] AS n NUMERIC",
            "wide PREFIX 1 wide: SCHEMA " + " ".join(f"{field} TAG" for field in self.fields),
        ):
            client.must("FT.CREATE", *definition.split())
        for first in range(0, DOCUMENTS * factor, 500):
            batch = [
                ("HSET", f"d:{n}", "n", n, "t", f"t{n}", "s", f"all w{n} {n:0200}")
                for n in range(first, first + 500)
            ]
            wait_until(
                lambda b=batch: all(isinstance(r, int) for r in client.pipeline(b)),
                "a batch is written",
            )
        client.must("HSET", "d:invalid", "n", "")

    def query(self, text: str, options: str = "", command: str = "FT.SEARCH", index: str = "d"):
        """TIMEOUT has no effect, but defeats the query cache."""
        return lambda: self.client.must(
            command, index, text, *options.split(), "TIMEOUT", next(self.numbers)
        )

    def sql(self, statement: str):
        return lambda: self.cluster.quorate("sql", "--keyspace", self.name, statement)

    def write(self, command: str, index: str, *words: str):
        def run():
            self.client.must(command, f"{index}:1", *words)
            expect(self.query("*", "NOCONTENT", index=index)()[0] == 1, f"{index} has no document")
            self.client.must("DEL", f"{index}:1")

        return run

    def constant(self) -> Requests:
        return {
            "ten hits": self.query("@n:[10 19]"),
            "a rare and a common word": self.query("all w7"),
            "a page of a cursor": self.query("*", "SCAN 0 1000"),
            "SQL, ten rows": self.sql("SELECT * FROM d WHERE n < 10"),
            "SQL, a sum of ten rows": self.sql("SELECT sum(n) FROM d WHERE n < 10"),
        }

    def linear(self) -> Requests:
        size = 300 * self.factor
        words, tags = ([f"{letter}{n}" for n in range(size)] for letter in "wt")
        listed = ",".join(f"'{tag}'" for tag in tags[: size // 6])
        return {
            "hits": self.query("all", "SORTBY n DESC"),
            "returned rows": self.query(f"@n:[0 {size}]", f"LIMIT 0 {size}"),
            "groups": self.query(f"@n:[0 {size}]", "GROUPBY 1 @t REDUCE COUNT 0", "FT.AGGREGATE"),
            "steps": self.query("@n:[0 999]", "APPLY @n+1 AS n " * 6 * self.factor, "FT.AGGREGATE"),
            "conditions": self.query("@n:[0 9] -(" + "|".join(words) + ")", "DIALECT 2"),
            "alternatives with a hit each": self.query("@t:{" + "|".join(tags) + "}"),
            "SQL, a sum at the nodes": self.sql("SELECT sum(n) FROM d"),
            "SQL, all rows": self.sql("SELECT n % 7, max(t) FROM d WHERE n > 0 GROUP BY 1"),
            "SQL, a count of keys": self.sql("SELECT count(*) FROM keys"),
            "SQL, a list": self.sql(f"SELECT n FROM d WHERE t IN ({listed})"),
            "SQL, a join": self.sql(
                f"SELECT b.n FROM d a CROSS JOIN d b USING (t) WHERE a.n < {5 * self.factor}"
            ),
            "words of a document": self.write("HSET", "text", "s", " ".join(words * 5)),
            "tags of a document": self.write("HSET", "text", "t", ",".join(tags)),
            "bytes of a tag": self.write("HSET", "text", "t", "x" * 100 * size),
            "elements of an array": self.write("JSON.SET", "json", "$", str(list(range(size)))),
            "fields of a document": self.write("HSET", "wide", *sorted(self.fields * 2)),
        }


def check(cluster: Cluster, steps: Callable[[], float], _sizes: object, ratio: float) -> list[str]:
    """Returns a line for each request."""
    node = cluster.node(1)

    def total() -> float:
        return steps() + node.metric("index_work_total") / WORK_PER_STEP

    def cost(request: Callable[[], object]) -> float:
        before = total()
        request()
        return total() - before + REQUEST_STEPS

    small = Scale(cluster, 1)
    resident_bytes = node.metric("index_bytes")
    base = {name: cost(request) for name, request in (small.constant() | small.linear()).items()}
    # The index answers for the smaller table, and the larger table is read in pages.
    for name in "SQL, a sum at the nodes", "SQL, all rows":
        base[name] = base["a page of a cursor"] * DOCUMENTS / 1000
    large, lines, faults = Scale(cluster, 10), [], []
    if isinstance(cluster, SmallCluster):
        base |= {name: base[name] * DISK_FACTOR for name in FROM_DISK}
        wait_until(lambda: node.metric("index_bytes") < 5 * resident_bytes, "the index spills")
    for growth, requests in (ratio, large.constant()), (TENFOLD, large.linear()):
        for name, request in requests.items():
            allowed = base[name] * growth
            found = cost(request)
            lines.append(f"{name}: {base[name]:.0f} steps, then {found:.0f}")
            if found > allowed:
                faults.append(lines[-1])
    expect(not faults, "\n    ".join(faults))
    return lines
