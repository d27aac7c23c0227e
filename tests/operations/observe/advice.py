"""quorate explain tolerate=..., and CLIENT LEVEL ADVISE."""
import itertools
import json
from pathlib import Path

from fixture import attempt, connect, quorate, secured, started
from lib.cluster import ROOT
from lib.report import expect

BOUND = 500
COLUMNS = ["lease", f"stale:{BOUND}ms", "sequential", "session", "local"]
CHEAPEST_FIRST = [COLUMNS[n] for n in (4, 1, 2, 3, 0)]


def documented():
    """The anomalies that the reference allows at each level."""
    text = Path(ROOT, "docs/reference/consistency.md").read_text(encoding="utf-8")
    section = text.split("### Anomalies by level")[1].split("###")[0]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]]
            for line in section.splitlines() if line.startswith("| ")][1:]
    words = [row[0].removesuffix(" across partitions").replace(" ", "-") for row in rows]
    return words, {level: {word for word, row in zip(words, rows, strict=True)
                           if row[2 + n] == "yes"} for n, level in enumerate(COLUMNS)}


def with_bound(tolerated):
    bounded = f"stale-read:{BOUND}" if "unbounded-staleness" not in tolerated else "stale-read"
    return [bounded if word == "stale-read" else word for word in sorted(tolerated)]


def agrees_with_the_reference(directory):
    words, allowed = documented()
    expect(len(words) == 8, f"the table has {words}")
    with started(secured(directory, "advice")) as cluster, connect(cluster.node(1)) as client:
        node = cluster.node(1)
        for count in range(len(words) + 1):
            for tolerated in map(set, itertools.combinations(words, count)):
                wanted = next(level for level in CHEAPEST_FIRST if allowed[level] <= tolerated)
                got = client.call("CLIENT", "LEVEL", "ADVISE", *with_bound(tolerated))
                expect(got == wanted.encode(), f"{tolerated}: {got} is not {wanted}")
        for level, anomalies in allowed.items():
            row = "tolerate=" + (",".join(with_bound(anomalies)) or "none")
            answer = json.loads(quorate(node, "explain", "default", row, "--json"))
            expect((answer["level"], set(answer["allows"])) == (level, anomalies), f"{answer}")
            expect(f"CLIENT LEVEL {level}\n" in quorate(node, "explain", "default", row), row)
            client.must("CLIENT", "LEVEL", level)

        unbounded = ",".join(allowed[COLUMNS[1]])
        expect("stale:MS also needs stale-read:MS\n"
               in quorate(node, "explain", "default", f"tolerate={unbounded}"), "a made-up bound")
        for row in ("tolerate=x", "tolerate=reordering,", "tolerate=stale-read:0", "level=local",
                    "tolerate=stale-read:5,unbounded-staleness"):
            expect(attempt(node, "explain", "default", row).returncode == 2, f"{row} is accepted")

        cluster.make_keyspace("config", "model=etcd")
        cluster.make_keyspace("carts", "consistency=eventual")
        row = "tolerate=" + ",".join(allowed["sequential"])
        expect("quorate-level: lease" in quorate(node, "explain", "config", row), "etcd's levels")
        expect("for Raft keyspaces" in attempt(node, "explain", "carts", row).stderr, "eventual")
        with connect(node, "carts") as other:
            expect("for Raft keyspaces" in str(other.call("CLIENT", "LEVEL", "ADVISE")), "eventual")


CASES = [("explain: the advice agrees with the reference, also for Redis clients",
          agrees_with_the_reference)]
