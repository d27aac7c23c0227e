/** When the resources of nodes will reach their limits. Each node computes its own forecast. */
import type { JSX } from "preact";
import { getOf } from "./api";
import { inUnit, ms } from "./format";
import { Bar } from "./nodes";
import { Loaded, whyNoAnswer } from "./parts";
import { usePolled } from "./poll";
import type { Node } from "./survey";

const DAY = 86_400;

interface Resource {
  resource: string;
  unit: string;
  used: number;
  limit: number;
  state: string;
  "growth-per-hour"?: number;
  "seconds-min"?: number;
  "seconds-max"?: number;
}

interface Recommendation {
  "recommended-nodes": number;
  nodes: number;
  reason: string;
  state: string;
  target: number;
  "lead-seconds": number;
  load?: number;
  "predicted-peak"?: number;
}

interface Answer {
  resources: Resource[];
  cluster?: Recommendation;
}

function span(seconds: number): string {
  if (seconds < 2 * DAY) return ms(seconds * 1000);
  return seconds > 365 * DAY ? "over a year" : `${Math.round(seconds / DAY)} days`;
}

function outlook(r: Resource): { tone: string; words: string } {
  const { "seconds-min": soonest, "seconds-max": latest } = r;
  if (r.used >= r.limit) return { tone: "trouble", words: "reached" };
  if (soonest === undefined || latest === undefined) return { tone: "well", words: r.state };
  return { tone: soonest < 7 * DAY ? "trouble" : "", words: [...new Set([span(soonest), span(latest)])].join(" to ") };
}

function Rows({ node, resources }: { node: Node; resources?: Resource[] }): JSX.Element {
  if (!resources?.length) return <tr><th scope="row">node {node.id}</th><td colSpan={6} class="quiet">{resources ? "No samples yet" : whyNoAnswer(node)}</td></tr>;
  return (
    <>
      {resources.map((r, i) => (
        <tr key={r.resource}>
          {i === 0 && <th scope="row" rowSpan={resources.length}>node {node.id}</th>}
          <td>{r.resource}</td>
          <td class={`state ${outlook(r).tone}`}>{outlook(r).words}</td>
          <td class="n">{r["growth-per-hour"] ? inUnit(r.unit, 24 * r["growth-per-hour"]) : "–"}</td>
          <td class="n">{inUnit(r.unit, r.used)}</td><td class="n">{inUnit(r.unit, r.limit)}</td>
          <td class="wide"><Bar used={r.used} all={r.limit} label={`${Math.round((100 * r.used) / r.limit)}% used`} /></td>
        </tr>
      ))}
    </>
  );
}

function Recommended({ of }: { of?: Recommendation }): JSX.Element | null {
  if (!of) return null;
  const percent = (load?: number): string => (load === undefined ? "unknown" : `${Math.round(load)}%`);
  return (
    <p>
      <strong>Recommended nodes: {of["recommended-nodes"]}</strong> (now {of.nodes}; reason: {of.reason}).
      The cluster's CPU load, in percent of one node, is {percent(of.load)}. The predicted peak of the next {span(of["lead-seconds"])} is {percent(of["predicted-peak"])},
      and the target is {of.target}% for each node.{of.state !== "ok" && ` No node should be removed: ${of.state}.`}
    </p>
  );
}

export function Forecast({ nodes }: { nodes: Node[] }): JSX.Element {
  const polled = usePolled(nodes.map((n) => `${n.id} ${n.answers}`).join(), async () => {
    const found = new Map<number, Answer>();
    for (const n of nodes.filter((n) => n.answers)) {
      await getOf<Answer>(n.id, "/v1/forecast").then((f) => found.set(n.id, f), () => undefined);
    }
    return found;
  }, 10_000);
  return (
    <section aria-label="Capacity forecast">
      <h2>Capacity forecast <small>from the trend of the last week; a node needs six hours of history</small></h2>
      <Loaded polled={polled} what="the forecast">{(found) => (
        <>
          <Recommended of={[...found.values()].find((f) => f.cluster)?.cluster} />
          <div class="scroll"><table>
            <thead><tr><th>node</th><th>resource</th><th>time to limit</th><th class="n">growth per day</th><th class="n">used</th><th class="n">limit</th><th class="wide" /></tr></thead>
            <tbody>{nodes.map((n) => <Rows key={n.id} node={n} resources={found.get(n.id)?.resources} />)}</tbody>
          </table></div>
        </>
      )}</Loaded>
    </section>
  );
}
