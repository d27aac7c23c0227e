/** Charts of the metric history that each node keeps, with the anomalies that the cluster's events report. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { useEvents } from "./events";
import { dateTime, ms } from "./format";
import { HistoryChart } from "./history_chart";
import { Loaded, NodeChoice, Switch, whyNoAnswer } from "./parts";
import { usePolled, type Polled } from "./poll";
import { href, hrefWith, setParams } from "./route";
import { anomaliesOf, type Anomaly, fetchHistory, gridOf, isCoarse, type NodeHistory, valuesOn } from "./samples";
import type { Node, Survey } from "./survey";

const EVERY = 10_000;
const LINES_MAX = 8; // the colours in style.css
const HOUR = 3600;
const DAY = 24 * HOUR;
const RANGES = new Map([["1h", HOUR], ["6h", 6 * HOUR], ["1d", DAY], ["7d", 7 * DAY], ["30d", 30 * DAY], ["60d", 60 * DAY]]);

/** The overview has every series in which nodes look for anomalies. */
const DASHBOARDS = new Map<string, Record<string, string>>([
  ["overview", {
    requests: "Requests", cpu: "Processor", "read-latency": "Mean read time", "write-latency": "Mean write time", "log-write-latency": "Mean log write time",
    "replication-lag": "Replication lag", refusals: "Refused requests", conflicts: "Conflicts",
  }],
  ["requests", { reads: "Reads", writes: "Writes", "read-p99": "Read time, 99th percentile", "write-p99": "Write time, 99th percentile", connections: "Connections", "cluster-load": "CPU load of the cluster" }],
  ["network", { "client-input": "From clients", "client-output": "To clients", "peer-input": "From other nodes", "bulk-output": "Snapshots and fragments sent" }],
  ["storage", {
    disk: "Disk used", data: "Size of replicas", log: "Size of the log", "log-output": "Bytes written to the log", "log-writes": "Log writes",
    "log-write-p99": "Log write time, 99th percentile", "row-reads": "Row reads", "row-misses": "Row reads from disk",
  }],
  ["memory", { memory: "Memory for tables", "index-memory": "Memory for indexes", "resident-memory": "Resident memory", "open-files": "Open files" }],
  ["replication", { replicas: "Replicas", leaders: "Leaders", elections: "Elections won", hints: "Hinted writes" }],
]);

interface Fetched {
  histories: Map<number, NodeHistory>;
  failed: number[];
}

/** A node that fails keeps the samples that the page already has. */
function useHistories(nodes: Node[], series: string[], seconds: number): Polled<Fetched> {
  const [known] = useState(new Map<number, NodeHistory>());
  return usePolled(nodes.map((n) => `${n.id} ${n.answers}`).join(), async () => {
    const failed: number[] = [];
    await Promise.all(nodes.map(({ id }) => fetchHistory(id, series, seconds, known.get(id)).then((h) => known.set(id, h), () => failed.push(id))));
    return { histories: new Map(known), failed };
  }, EVERY);
}

function Anomalies({ anomalies, isUp }: { anomalies: Anomaly[]; isUp: (node: number) => boolean }): JSX.Element {
  return (
    <section aria-label="Anomalies">
      <h2>Anomalies <small>among the cluster's <a href={href(["events"], { filter: "anomaly" })}>recent events</a></small></h2>
      {anomalies.length ? (
        <div class="scroll"><table>
          <thead><tr><th>began</th><th>node</th><th>series</th><th class="n">value</th><th class="n">usually</th><th class="n">lasted</th></tr></thead>
          <tbody>
            {anomalies.toReversed().map((a) => (
              <tr key={`${a.node} ${a.series} ${a.from}`}>
                <td>{dateTime(a.from)}</td><td>node {a.node}</td><td>{a.series}</td><td class="n">{a.value}</td><td class="n">{a.usual}</td>
                {a.to === undefined ? <td class="n state trouble">{isUp(a.node) ? "ongoing" : "unknown"}</td> : <td class="n">{ms(Math.max(0, a.to - a.from))}</td>}
              </tr>
            ))}
          </tbody>
        </table></div>
      ) : <p class="quiet">No anomaly is recorded for this period.</p>}
    </section>
  );
}

interface Props {
  nodes: Node[];
  titles: Record<string, string>;
  seconds: number;
  zoom: [fromMs: number, toMs: number] | null;
  theme: string;
  colourOf: (node: Node) => string;
}

function Charts({ nodes, titles, seconds, zoom, theme, colourOf, histories }: Props & Pick<Fetched, "histories">): JSX.Element {
  const events = useEvents(EVERY);
  const drawn = nodes.filter((n) => histories.get(n.id)?.samples.length);
  const first = histories.get(drawn[0]!.id)!;
  const endOf = (node: number): number => histories.get(node)?.samples.at(-1)?.[0] ?? 0;
  const end = Math.max(...drawn.map((n) => endOf(n.id))); // the browser's clock may be wrong
  const [from, to] = zoom ?? [end - seconds * 1000, end];
  const grid = gridOf(from, to, first["interval-ms"]);
  const charts = useMemo(() => Object.keys(titles).map((name) => ({
    name,
    unit: first.series.find((s) => s.name === name)?.unit ?? "number",
    lines: drawn.map((n) => ({ node: n.id, colour: colourOf(n), values: valuesOn(grid, histories.get(n.id)!, name) })),
  })), [histories, from, to]);
  const anomalies = anomaliesOf(events.value ?? []).filter((a) => nodes.some((n) => n.id === a.node) && (a.to ?? Infinity) >= from && (!zoom || a.from <= to));
  const onZoom = (a: number, b: number): void => {
    location.hash = hrefWith({ from: Math.round(a), to: Math.round(Math.max(b, a + 3 * first["interval-ms"])) });
  };
  return (
    <>
      <div class="plots">
        {charts.map((c) => (
          <HistoryChart key={c.name} {...c} title={titles[c.name]!} grid={grid} theme={theme} onZoom={onZoom}
            bands={anomalies.filter((a) => a.series === c.name).map((a) => [a.from, a.to ?? Math.max(a.from, endOf(a.node))])} />
        ))}
      </div>
      <p class="quiet">A point covers {ms(grid.step)}, and is the mean of its samples, or the maximum for times. Drag across a chart to zoom in. The arrow keys move the cursor.</p>
      <Loaded polled={events} what="the anomalies">{() => <Anomalies anomalies={anomalies} isUp={(id) => nodes.some((n) => n.id === id && n.answers)} />}</Loaded>
    </>
  );
}

function Dashboard(props: Props): JSX.Element {
  const { nodes, titles, seconds } = props;
  const polled = useHistories(nodes, Object.keys(titles), seconds);
  return (
    <Loaded polled={polled} what="the history">{({ histories, failed }) => (
      <>
        {nodes.filter((n) => failed.includes(n.id)).map((n) => (
          <p key={n.id} class="notice trouble" role="status">
            <b>{whyNoAnswer(n)}.</b> {histories.has(n.id) ? "Its lines end with the last samples that the page has." : "The charts have no lines for this node."}
          </p>
        ))}
        {nodes.some((n) => histories.get(n.id)?.samples.length) ? <Charts {...props} histories={histories} /> : histories.size > 0 && (
          <p class="notice">No samples yet. {isCoarse(seconds) ? "A range of more than a day has a sample every 10 minutes." : "A node takes a sample every 10 seconds."}</p>
        )}
      </>
    )}</Loaded>
  );
}

function choice(params: URLSearchParams, name: string, among: Map<string, unknown>): string {
  const given = params.get(name) ?? "";
  return among.has(given) ? given : [...among.keys()][0]!;
}

export function History({ survey, params, theme }: { survey: Survey; params: URLSearchParams; theme: string }): JSX.Element {
  const range = choice(params, "range", RANGES);
  const dashboard = choice(params, "charts", DASHBOARDS);
  const node = params.get("node");
  const nodes = survey.nodes.filter((n) => !node || String(n.id) === node);
  const [from, to] = [Number(params.get("from")), Number(params.get("to"))];
  const isZoomed = from > 0 && to - from >= 100 && to < 1e14;
  return (
    <div class="view">
      <h1>Metric history</h1>
      <div class="tools">
        <label>
          Charts
          <select value={dashboard} onChange={(e) => setParams({ charts: e.currentTarget.value })}>{[...DASHBOARDS.keys()].map((name) => <option key={name}>{name}</option>)}</select>
        </label>
        <NodeChoice survey={survey} params={params} />
        <Switch label="Range" chosen={range} choices={[...RANGES.keys()].map((name) => [name, { range: name, from: null, to: null }])} />
        {isZoomed && <button onClick={() => setParams({ from: null, to: null })}>Reset zoom</button>}
      </div>
      {nodes.length > LINES_MAX && <p class="quiet">The charts have the first {LINES_MAX} of {nodes.length} nodes. Select a node to see another.</p>}
      {nodes.length ? (
        <Dashboard key={`${dashboard} ${range} ${node}`} nodes={nodes.slice(0, LINES_MAX)} titles={DASHBOARDS.get(dashboard)!} seconds={RANGES.get(range)!}
          zoom={isZoomed ? [from, to] : null} theme={theme} colourOf={(n) => `--line-${survey.nodes.indexOf(n) % LINES_MAX}`} />
      ) : <p class="notice">There is no node “{node}”.</p>}
    </div>
  );
}
