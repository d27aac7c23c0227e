#!/usr/bin/env python3
"""What a measurement leaves behind: bench/results/NAME.json, a table on the terminal, and with --docs its section and plots in
docs/reference/performance.md. By itself (bench/docs.py NAME...) it writes sections anew from the latest results, without measuring."""
import json
import os
import platform
import re
import statistics
import sys
import time

import plot

HERE = os.path.dirname(os.path.abspath(__file__))
RESULTS = os.path.join(HERE, "results")
DOCS = os.path.join(os.path.dirname(HERE), "docs", "reference")
PAGE = os.path.join(DOCS, "performance.md")

REDIS, WITH_WAIT, FLOOR = "Redis, 1 node", "Redis, 2 replicas, WAIT 1", "the floor, 3 nodes"
OURS = "Quorate, 3 nodes"


def processors() -> tuple[int, int]:
    """(all ticks, idle ones) since the machine started."""
    with open("/proc/stat", encoding="utf-8") as f:
        ticks = [int(t) for t in f.readline().split()[1:9]]
    return sum(ticks), ticks[3] + ticks[4]


def machine() -> str:
    """To be called before the measurement: it watches for a second how busy others keep the machine."""
    before = processors()
    time.sleep(1)
    every, idle = (now - then for now, then in zip(processors(), before))
    with open("/proc/cpuinfo", encoding="utf-8") as f:
        model = next((line.split(":")[1].strip() for line in f if line.startswith("model name")), platform.machine())
    taken = 1 - idle / max(every, 1)
    busy = f"; other processes used {taken:.0%} of the CPU, so these results are unreliable" if taken > 0.1 else ""
    return f"{os.cpu_count()} cores ({model}), Linux {platform.release().split('-')[0]}, {time.strftime('%Y-%m-%d')}{busy}"


def table(head: list[str], rows: list[list[str]]) -> str:
    """Markdown whose columns also line up on a terminal."""
    widths = [max(len(r[i]) for r in [head, *rows]) for i in range(len(head))]
    lines = ["| " + " | ".join(c.ljust(w) if i < 2 else c.rjust(w) for i, (c, w) in enumerate(zip(r, widths))) + " |" for r in [head, *rows]]
    lines.insert(1, "|" + "|".join("-" * (w + 2) if i < 2 else "-" * (w + 1) + ":" for i, w in enumerate(widths)) + "|")
    return "\n".join(lines)


def maybe(row: dict, name: str, form: str) -> str:
    return format(row[name], form) if name in row else "-"


def ms(us: float) -> str:
    return f"{us / 1000:.2f}" if us < 100_000 else f"{us / 1000:.0f}"


# ---- beside Redis ----

def ratio(by_target: dict, name: str, peer: str, what: str) -> float:
    return by_target[name][what] / max(by_target[peer][what], 1e-9)


def compare(data: dict) -> tuple[str, dict[str, str]]:
    shapes = data["shapes"]
    closed = {s: v for s, v in shapes.items() if "P=" in s}
    opened = {s: v for s, v in shapes.items() if "P=" not in s}
    rates = [[s if t == data["targets"][0] else "", t, f"{r['rate']:,.0f}", f"{r['rate_min']:,.0f}-{r['rate_max']:,.0f}",
              f"{ratio(by, t, REDIS, 'rate'):.2f}", f"{ratio(by, t, FLOOR, 'rate'):.2f}", ms(r["p50"]), ms(r["p99"]), f"{r['cpu_us']:.1f}",
              f"{r['generator_us']:.1f}", f"{100 * r['generator_share']:.0f} %", maybe(r, "writes", ".3f"), maybe(r, "flushes", ".3f"),
              maybe(r, "disk_bytes", ",.0f")]
             for s, by in closed.items() for t, r in by.items()]
    waits = [[s if t == data["targets"][0] else "", t, *(ms(r[n]) for n in ("p50", "p90", "p99", "p99_9", "p99_99", "max")),
              f"{r['cpu_us']:.1f}", ms(r["late_p99"]), f"{r['unsent']:,.0f}"] for s, by in opened.items() for t, r in by.items()]
    wrote = f"{data['keys']:,} keys, {data['value_bytes']} B values, {data['connections']} connections"
    body = f"""{data['machine']}.

{wrote}. Each figure is the median of {data['rounds']} rounds of {data['seconds']:g} s.
The whole run took {data['took_s']} s.

### Throughput

The load is a closed loop: each connection sends P requests and waits for the replies before it sends more. *CPU* is the
time of all server processes per operation. The *generator* columns give the load generator's CPU time per operation and
its share of one core. Writes and flushes are counted at the device; bytes are those that the servers wrote.

{table(['load', 'server', 'ops/s', 'min-max', 'vs Redis', 'vs floor', 'p50 ms', 'p99 ms', 'CPU us', 'generator us', 'generator core', 'writes/op', 'flushes/op', 'disk B/op'], rates)}

![throughput](performance/rates.svg)

### Latency

The load is an open loop: requests are scheduled at a fixed rate, and latency counts from the scheduled time. Latencies
are in milliseconds. *Late* is the p99 of the generator's own delay. *Unsent* counts scheduled requests that found no
free connection.

{table(['load', 'server', 'p50', 'p90', 'p99', 'p99.9', 'p99.99', 'max', 'CPU us', 'late', 'unsent'], waits)}

![latency](performance/latency.svg)"""
    spread = {s: {t: (r["rate"], r["rate_min"], r["rate_max"]) for t, r in by.items()} for s, by in closed.items()}
    tails = {f"{s}: p50 to p99.9, bar p99": {t: (r["p99"] / 1000, r["p50"] / 1000, r["p99_9"] / 1000) for t, r in by.items()}
             for s, by in opened.items()}
    return body, {"rates": plot.bars("requests per second, closed loop; the line spans the minimum and maximum", spread),
                  "latency": plot.bars("latency in ms from the scheduled time", tails)}


# ---- against the fastest peer ----

def versus(data: dict) -> tuple[str, dict[str, str]]:
    own = {"one": "one partition", "three": "a Raft keyspace"}
    def spread(ratios: list[float]) -> str:
        return f"{statistics.median(ratios):.2f} ({ratios[0]:.2f}-{ratios[-1]:.2f})"

    rows = []
    for r in data["rows"]:
        found = statistics.median(r["ratios"])
        rows.append([r["name"], own.get(r["peer"], r["peer"]), f"{r['ours']['rate']:,.0f}", f"{r['theirs']['rate']:,.0f}", spread(r["ratios"]),
                     spread(r["slow"]["ratios"]) if r["slow"] else "-", f"{r['ours']['cpu_us']:.1f}", f"{r['theirs']['cpu_us']:.1f}",
                     f"{r['aim']:.2f}", "met" if found >= r["aim"] else "missed"])
    return f"""{data['machine']}.

Each ratio is the median of {data['rounds']} rounds of {data['seconds']:g} s, with their range. An append with `fdatasync` took {data['flush_ms']:.2f} ms.
For *slow disk*, each durable write of each server takes {data['delay_ms']:g} ms longer. All other columns are from the real disk.

{table(['load', 'compared with', 'ops/s', 'its ops/s', 'ratio', 'ratio, slow disk', 'CPU us', 'its CPU us', 'target', 'result'], rows)}""", {}


def large(data: dict) -> tuple[str, dict[str, str]]:
    rows = [[name, aim, f"{value:,.0f}" if value >= 100 else f"{value:.2f}"] for name, value, aim in data["rows"]]
    return f"{data['machine']}.\n\n{table(['measure', 'target', 'measured'], rows)}", {}


# ---- a slow disk ----

def slow_disk(data: dict) -> tuple[str, dict[str, str]]:
    rows = [[name, f"{r['alone']:,.0f}", f"{r['beside']:,.0f}", f"{r['beside'] / max(r['alone'], 1):.2f}", f"{r['sets']:,.0f}", ms(r["p50"]), ms(r["p99"]),
             ms(r["max"]), "met" if r["beside"] >= 0.8 * r["alone"] and r["p99"] < 1000 else "missed"]
            for name, r in data["targets"].items()]
    return f"""{data['machine']}.

`bench/slow_disk.c` delays every durable write of every server by {data['delay_us'] / 1000:g} ms. GET throughput is measured on 50 connections,
first alone and then while {data['writers']} other connections write continuously. Latency is measured at {data['rate']:,} GETs/s under the
same writes. The target is 0.8 of the throughput without writes, and a p99 below 1 ms.

{table(['server', 'GET/s alone', 'GET/s with SETs', 'ratio', 'SET/s', 'GET p50 ms', 'p99 ms', 'max ms', 'target'], rows)}""", {}


# ---- where the time goes ----

def where(data: dict) -> tuple[str, dict[str, str]]:
    columns = [(load, who) for load, by in data["loads"].items() for who in by if who == "leader" or load.startswith("SET")]
    names = {name for load, who in columns for name in data["loads"][load][who]}
    rows = [[name, *(f"{data['loads'][load][who].get(name, 0):.2f}" for load, who in columns)]
            for name in sorted(names, key=lambda n: -data["loads"]["SET P=1"]["leader"].get(n, 0))]
    rows.append(["total", *(f"{sum(data['loads'][load][who].values()):.2f}" for load, who in columns)])
    return f"{data['machine']}.\n\n{table(['microseconds', *(f'{load}, {who}' for load, who in columns)], rows)}", {}


# ---- ledgers ----

def ledger(data: dict) -> tuple[str, dict[str, str]]:
    least, most = (f(r["rate"] for r in data["rounds"]) for f in (min, max))
    all_us = max(sum(data["parts"].values()), 1e-9)
    rows = [[name, f"{us:.1f}", f"{us / all_us:.0%}"] for name, us in sorted(data["parts"].items(), key=lambda p: -p[1])]
    return f"""{data['machine']}.

{data['connections']} connections are spread over four nodes. Each pipelines {data['at_once']} SETs of {data['value_bytes']} B, over {data['keys']:,} keys.

* Throughput: {data['rate']:,.0f} writes/s (the rounds ranged from {least:,.0f} to {most:,.0f}).
* Latency: p50 {ms(data['p50'])} ms, p99 {ms(data['p99'])} ms.
* CPU time of all four nodes: {data['cpu_us']:.0f} us per write.
* View changes requested: {sum(r['views'] for r in data['rounds'])}.

The breakdown comes from a separate round under `perf`, so its total differs from the CPU time above.

{table(['CPU time per write, four nodes', 'microseconds', 'share'], rows)}""", {}


# ---- growth ----

def growth(data: dict) -> tuple[str, dict[str, str]]:
    parts, plots = [data["machine"] + "."], {}
    for name, curve in data["curves"].items():
        parts += [f"### {curve['title']}", curve["setting"], end_points(curve)]
        images = []
        for i, p in enumerate(curve["plots"]):
            file = f"growth-{name}-{i + 1}"
            plots[file] = plot.curves(p["title"], curve["x_name"], p["y_name"], p["lines"])
            images.append(f"![{p['title']}](performance/{file}.svg)")
        parts.append("\n".join(images))
    return "\n\n".join(parts), plots


def with_earlier(name: str, data: dict) -> dict:
    """The curves of an earlier run that were not measured again."""
    path = os.path.join(RESULTS, name + ".json")
    if not os.path.exists(path):
        return data
    with open(path, encoding="ascii") as f:
        earlier = json.load(f)
    return {**data, "curves": {**earlier["curves"], **data["curves"]}}


def end_points(curve: dict) -> str:
    """A table of the first and the last point of each line. All lines of a curve have the same x values."""
    rows = []
    for p in curve["plots"]:
        unit = p["y_name"] if p["y_name"].startswith("/") else " " + p["y_name"]
        rows += [[p["title"], name, *(plot.number(points[i][1]) + unit for i in (0, -1))] for name, points in p["lines"].items()]
    points = next(iter(curve["plots"][0]["lines"].values()))
    return table(["measure", "series", *(f"{plot.number(points[i][0])} {curve['x_name']}" for i in (0, -1))], rows)


SECTIONS = {"versus": versus, "large": large, "compare": compare, "slow_disk": slow_disk, "where": where, "ledger": ledger, "growth": growth}


def write_section(name: str, body: str, plots: dict[str, str]) -> None:
    """Between the page's two marks of that name; everything else there is written by hand."""
    with open(PAGE, encoding="utf-8") as f:
        page = f.read()
    begin, end = f"<!-- {name}: written by bench/docs.py -->", f"<!-- end of {name} -->"
    pattern = re.compile(re.escape(begin) + ".*?" + re.escape(end), re.S)
    if not pattern.search(page):
        raise SystemExit(f"{PAGE} has no place for {name}")
    os.makedirs(os.path.join(DOCS, "performance"), exist_ok=True)
    for file, svg in plots.items():
        with open(os.path.join(DOCS, "performance", file + ".svg"), "w", encoding="utf-8") as f:
            f.write(svg)
    with open(PAGE, "w", encoding="utf-8") as f:
        f.write(pattern.sub(lambda _: f"{begin}\n{body}\n{end}", page))


def save(name: str, data: dict) -> str:
    os.makedirs(RESULTS, exist_ok=True)
    path = os.path.join(RESULTS, name + ".json")
    with open(path, "w", encoding="ascii") as f:
        json.dump(data, f, indent=1)
    return path


def finish(name: str, data: dict, to_docs: bool) -> None:
    path = save(name, data)
    body, plots = SECTIONS[name](data)
    print(f"\n{body}\n\nwritten to {os.path.relpath(path)}")
    if to_docs:
        write_section(name, body, plots)
        print(f"and to {os.path.relpath(PAGE)}")


if __name__ == "__main__":
    if "--help" in sys.argv:
        raise SystemExit(print(__doc__))
    for wanted in sys.argv[1:] or SECTIONS:
        with open(os.path.join(RESULTS, wanted + ".json"), encoding="ascii") as results:
            write_section(wanted, *SECTIONS[wanted](json.load(results)))
