#!/usr/bin/env python3
"""What Prometheus and Grafana get: the metrics of a running node, the alerts and the dashboard of share/. Ends with
`N passed, N failed, N skipped`."""
import json
import os
import re
import sys
import tempfile
from fnmatch import fnmatch

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, ROOT, Cluster, Node
from lib.protocols import FourProtocols
from lib.report import Suite, expect, run, wait_until
from promtool import promtool
from traces import Collector

HERE = os.path.dirname(os.path.abspath(__file__))
RULES = os.path.join(ROOT, "share/prometheus/quorate.rules.yml")
DASHBOARD = os.path.join(ROOT, "share/grafana/quorate.json")

# Programs read them since the first release; the same in seconds stands beside each.
RELEASED = ("quorate_group_loss_window_ms", "quorate_replication_lag_ms")
SCRAPED = {"job", "instance"}  # labels that Prometheus adds
NAME = re.compile(r"\b((?:quorate|process)_[a-z0-9_]+)(?:\{([^}]*)\})?")
MATCHER = re.compile(r'([a-z]+)(=~|=)"([^"]*)"')

Series = dict[str, list[dict[str, str]]]


def series_of(text: str) -> Series:
    """The labels of each line, by name. A family that has no line yet has its name."""
    found: Series = {name: [] for name in re.findall(r"^# TYPE (\S+)", text, re.M)}
    for name, labels in re.findall(r"^([a-z_]+)(?:\{(.*)\})? \S+$", text, re.M):
        found.setdefault(name, []).append(dict(re.findall(r'([a-z]+)="([^"]*)"', labels)))
    return found


def unknown(expression: str, series: Series) -> list[str]:
    """What an expression asks for and no node has."""
    wrong = []
    for name, matchers in NAME.findall(expression):
        if name not in series:
            wrong.append(name)
            continue
        for label, how, value in MATCHER.findall(matchers):
            wanted = value.split("|") if how == "=~" else [value]
            if label not in SCRAPED:
                wrong += [f'{name}{{{label}="{w}"}}' for w in wanted if not any(s.get(label) == w for s in series[name])]
    for names in re.findall(r"\bby \(([^)]*)\)", expression):
        lines = [s for name, _ in NAME.findall(expression) for s in series.get(name, [])]
        wrong += [f"by ({label})" for label in names.split(", ") if lines and label not in SCRAPED and not any(label in s for s in lines)]
    return wrong


def alerts() -> dict[str, str]:
    """Each one's text."""
    with open(RULES, encoding="utf-8") as file:
        parts = re.split(r"^ +- alert: (\w+)\n", file.read(), flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def queries() -> list[str]:
    with open(DASHBOARD, encoding="utf-8") as file:
        board = json.load(file)
    found = [target["expr"] for panel in board["panels"] for target in panel.get("targets", [])]
    return found + [v["query"]["query"] for v in board["templating"]["list"] if v["type"] == "query"]


def metrics_are_by_convention(node: Node) -> None:
    status, said = promtool("check", "metrics", given=node.metrics())
    wrong = [line for line in said.splitlines() if not line.startswith(RELEASED)]
    expect(not wrong, "\n".join(wrong))
    expect(status in (0, 3), f"promtool ended with {status}: {said}")  # 3: it had something to say
    series = series_of(node.metrics())
    for name in RELEASED:
        expect(name.removesuffix("_ms") + "_seconds" in series, f"nothing stands beside {name}")


def the_process_is_told_as_of_any_program(node: Node) -> None:
    told = [dict(re.findall(r"^(process_[a-z_]+) (\S+)$", node.metrics(), re.M)) for _ in range(2)]
    for name in ("cpu_seconds_total", "resident_memory_bytes", "open_fds", "max_fds", "start_time_seconds"):
        expect(float(told[0].get(f"process_{name}", 0)) > 0, f"process_{name} is missing or 0: {told[0]}")
    starts = [t["process_start_time_seconds"] for t in told]
    expect(starts[0] == starts[1], f"it seems to have started again: {starts}")
    with open(f"/proc/{node.pid}/stat", encoding="utf-8") as file:
        ticks = int(file.read().rsplit(")", 1)[1].split()[19])
    with open("/proc/stat", encoding="utf-8") as file:
        boot = int(re.findall(r"^btime (\d+)", file.read(), re.M)[0])
    real = boot + ticks / os.sysconf("SC_CLK_TCK")
    # A minute: the wall clock may have been set meanwhile, and a wrong number would be off by hours.
    expect(abs(real - float(starts[0])) < 60, f"it began at {real}, and tells {starts[0]}")


def rules_fire_when_they_should() -> None:
    status, said = promtool("check", "rules", RULES)
    expect(status == 0, said)
    status, said = promtool("test", "rules", os.path.join(HERE, "rules_test.yml"))
    expect(status == 0, said)


def each_alert_is_tested_and_says_what_to_do() -> None:
    with open(os.path.join(HERE, "rules_test.yml"), encoding="utf-8") as file:
        tested = set(re.findall(r'alertname="(\w+)",alertstate="firing",severity', file.read()))
    expect(tested == set(alerts()), f"only one of the two has {tested ^ set(alerts())}")
    for name, text in alerts().items():
        expect(all(word in text for word in ("severity: ", "summary: ", "description: ")), f"{name} lacks something: {text}")


def nobody_asks_for_what_no_node_has(node: Node) -> None:
    series = series_of(node.metrics())
    expect(unknown('sum by (colour) (quorate_requests_total{kind="none"}) + quorate_nothing', series) ==
           ['quorate_requests_total{kind="none"}', "quorate_nothing", "by (colour)"], "this test finds nothing")
    asked = queries() + [text.split("labels:")[0] for text in alerts().values()]
    expect(len(asked) > 30, f"only {len(asked)} expressions were found")
    wrong = {f"{w} in {expression}" for expression in asked for w in unknown(expression, series)}
    expect(not wrong, "\n".join(sorted(wrong)))


def patterns_have_their_panels() -> None:
    with open(DASHBOARD, encoding="utf-8") as file:
        panels = {p["title"]: json.dumps(p.get("targets")) for p in json.load(file)["panels"]}
    with open(os.path.join(ROOT, "docs/reference/patterns.md"), encoding="utf-8") as file:
        table = file.read().split("\n## Patterns on the dashboard\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| [^|]+ \| (`[^|]+) \| ([^|]+) \|$", table, re.M)
    expect(len(rows) > 15, f"only {len(rows)} rows were found")
    for names, titles in rows:
        shown = "".join(panels[title] for title in titles.split("; "))
        missing = [name for name in re.findall(r"`(\w+)`", names) if name not in shown]
        expect(not missing, f"{titles} does not show {missing}")


def documented(series: Series) -> list[str]:
    """What the manual names and no node has."""
    pages = [os.path.join(where, name) for where, _, names in os.walk(os.path.join(ROOT, "docs")) for name in names if name.endswith(".md")]
    names = set()
    pages.remove(os.path.join(ROOT, "docs", "reference", "metrics.md"))  # tests/tooling/reference checks it, also for optional features
    for page in pages:
        with open(page, encoding="utf-8") as file:
            found = re.findall(r"(\^?)\b(quorate_[a-z0-9_]+\*?)", file.read())
        names |= {name + "*" if in_grep else name for in_grep, name in found}
    names -= {"quorate_baselines", "quorate_changes", "quorate_notify", "quorate_record",
              "quorate_relay", "quorate_relayed_at", "quorate_versions"}  # the PostgreSQL adapter's
    # tests/traffic/proxy reads the proxy's own metrics
    names = {name for name in names if not name.startswith("quorate_proxy_")}
    expect(len(names) > 20, f"only {names} were found")
    return [name for name in sorted(names) if not any(fnmatch(have, name) for have in series)]


def queries_are_well_formed() -> None:
    """Prometheus reads them as rules, with Grafana's variables filled in."""
    asked = [q for q in queries() if not q.startswith("label_values")]
    rows = [{"record": f"panel:{i}", "expr": q.replace("$__rate_interval", "1m")} for i, q in enumerate(asked)]
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump({"groups": [{"name": "dashboard", "rules": rows}]}, file)
        file.flush()
        status, said = promtool("check", "rules", file.name)
    expect(status == 0 and f"{len(asked)} rules found" in said, said)


def requests_are_traced(suite: Suite) -> None:
    """By who asks a follower: the span tells who served it, and what it took."""
    trace, parent = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
    collector = Collector()
    with Cluster(os.path.join(suite.dir, "traced"), 3, flags=["--trace-to", collector.url, *LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]) as cluster:
        cluster.start()
        leader = cluster.leader()
        with cluster.followers()[0].client() as client:
            client.must("SET", "untraced", "1")
            client.must("CLIENT", "TRACE", f"00-{trace}-{parent}-01")
            client.must("SET", "a", "1")
            client.call("INCRBY", "a", "x")
            client.must("CLIENT", "TRACE", f"00-{trace}-{parent}-00")  # whoever began it wants to see nothing
            client.must("GET", "a")
        wait_until(lambda: sum(span["kind"] == 2 for span in collector.spans) >= 2, "the spans arrive")
        counted = [node.metric('traces_total{result="told"}') for node in cluster.nodes]
        expect(sum(counted) == 2, f"the metric counts requests, not their spans: {counted}")
    collector.close()
    write, refused, *others = (span for span in collector.spans if span["kind"] == 2)
    expect(not others, f"only what was asked for is traced: {collector.spans}")
    expect((write["traceId"], write["parentSpanId"], write["name"]) == (trace, parent, "set"), f"{write}")
    expect(int(write["endTimeUnixNano"]) > int(write["startTimeUnixNano"]) > 0, f"{write}")
    told = write["attributes"]
    expect(told["db.namespace"] == "default" and told["quorate.served_by"] == str(leader.id) and int(told["quorate.flushes"]) > 0, f"{told}")
    expect(refused["status"]["code"] == 2 and refused["attributes"]["error.type"] == "ERR", f"{refused}")


def appends_are_in_flight(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "pipeline"), 3, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()

        def inflight(leader: Node, follower: Node) -> int:
            line = rf'^quorate_raft_inflight_appends{{node="{follower.id}"}} (\d+)$'
            found = re.search(line, leader.metrics(), re.M)
            return int(found[1]) if found else -1

        def pipeline_fills() -> bool:
            """False if the leader has changed, or has given up on the paused follower."""
            leader = cluster.leader()
            follower = next(node for node in cluster.nodes if node is not leader)
            cluster.wait_caught_up(follower)
            follower.pause()
            with leader.client() as client:
                for value in range(5):
                    client.call("SET", "a", value)
            appends = inflight(leader, follower)
            follower.resume()
            wait_until(lambda: inflight(leader, follower) <= 0, "the follower acknowledges")
            return appends >= 5

        wait_until(pipeline_fills, "five appends to a paused follower are in flight")


def body(suite: Suite) -> None:
    with suite.case("appends to a paused follower are shown in flight"):
        appends_are_in_flight(suite)
    with suite.case("a traced request is told to a collector with its price"):
        requests_are_traced(suite)
    optional = ["--trace-to", Collector().url, "--log-topic", "__logs",  # the manual names their metrics
                "--audit-file", os.path.join(suite.dir, "audit.log")]
    with FourProtocols(os.path.join(suite.dir, "one"), 1, flags=["--reactors", "2", *optional, *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        node = cluster.node(1)
        with node.client() as client:
            client.must("SET", "a", "1")
            client.must("GET", "a")
        cluster.make_keyspace("photos", "model=bucket", "replicas=1")
        with suite.case("promtool finds the metrics well named, but for two released ones"):
            metrics_are_by_convention(node)
        with suite.case("the process is told under the names that all programs use"):
            the_process_is_told_as_of_any_program(node)
        with suite.case("alerts and dashboard ask for nothing that a node does not have"):
            nobody_asks_for_what_no_node_has(node)
        with suite.case("the manual names no metric that a node does not have"):
            missing = documented(series_of(node.metrics()))
            expect(not missing, f"{missing}")
    with suite.case("each panel of the pattern guide shows its metrics"):
        patterns_have_their_panels()
    with suite.case("each alert is tested, and says what to do"):
        each_alert_is_tested_and_says_what_to_do()
    with suite.case("alerts fire when they should, and only then"):
        rules_fire_when_they_should()
    with suite.case("Prometheus understands the dashboard's queries"):
        queries_are_well_formed()


if __name__ == "__main__":
    run("metrics", body)
