/** What each keyspace, topic and bucket takes of the nodes: the figures of `quorate status --owners`, added up. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { getOf } from "./api";
import { bytes, list, ms } from "./format";
import { Filter, Loaded, NodeChoice, passes, Switch } from "./parts";
import { usePolled } from "./poll";
import type { Survey } from "./survey";

const PAGE = 100;
const FIGURES = { memory: "memory-bytes", disk: "disk-bytes", processor: "cpu-us", queueing: "queued-us" } as const;
type Figure = (typeof FIGURES)[keyof typeof FIGURES];
type Owner = Record<Figure, number> & { owner: string; weight: number; memory: Record<string, number> };

function add(sum: Owner, more: Owner): void {
  for (const figure of Object.values(FIGURES)) sum[figure] += more[figure];
  for (const [kind, size] of Object.entries(more.memory)) sum.memory[kind] = (sum.memory[kind] ?? 0) + size;
}

async function ownersOf(nodes: number[]): Promise<{ owners: Owner[]; silent: number[] }> {
  const answers = await Promise.allSettled(nodes.map((id) => getOf<{ owners: Owner[] }>(id, "/v1/owners")));
  const byName = new Map<string, Owner>();
  for (const owner of answers.flatMap((a) => (a.status === "fulfilled" ? a.value.owners : []))) {
    const sum = byName.get(owner.owner);
    if (sum) add(sum, owner);
    else byName.set(owner.owner, owner);
  }
  return { owners: [...byName.values()], silent: nodes.filter((_, i) => answers[i]?.status === "rejected") };
}

function largestKind({ memory }: Owner): string {
  return Object.entries(memory).reduce((a, b) => (b[1] > a[1] ? b : a), ["–", 0])[0];
}

function Share({ owners, owner, figure }: { owners: Owner[]; owner: Owner; figure: Figure }): JSX.Element {
  const total = owners.reduce((sum, o) => sum + o[figure], 0);
  return <td class="n">{figure.endsWith("-us") ? ms(owner[figure] / 1000) : bytes(owner[figure])}<span class="bar"><i style={{ width: `${total && 100 * owner[figure] / total}%` }} /></span></td>;
}

function Owners({ nodes, params, figure }: { nodes: number[]; params: URLSearchParams; figure: Figure }): JSX.Element {
  const polled = usePolled("", () => ownersOf(nodes));
  const [limit, setLimit] = useState(PAGE);
  return (
    <section class="stack" aria-label="Owners">
      <Loaded polled={polled} what="the owners">{({ owners, silent }) => {
        const rows = owners.filter((o) => passes(params, o.owner)).sort((a, b) => b[figure] - a[figure]);
        return (
          <>
            {silent.length > 0 && <p class="notice trouble">The figures lack node {list(silent)}, which did not answer.</p>}
            <div class="scroll"><table>
              <thead><tr><th>owner</th><th class="n">memory</th><th>mostly</th><th class="n">disk</th><th class="n">processor time</th><th class="n">queueing time</th><th class="n">weight</th></tr></thead>
              <tbody>
                {rows.slice(0, limit).map((o) => (
                  <tr key={o.owner}>
                    <th scope="row">{o.owner}</th><Share owners={owners} owner={o} figure="memory-bytes" /><td>{largestKind(o)}</td>
                    {(["disk-bytes", "cpu-us", "queued-us"] as const).map((f) => <Share key={f} owners={owners} owner={o} figure={f} />)}<td class="n">{o.weight}</td>
                  </tr>
                ))}
              </tbody>
            </table></div>
            {rows.length > limit && <button class="more" onClick={() => setLimit(limit + PAGE)}>Show more owners</button>}
            <p class="quiet">A bar is the owner's share of the total. Times count from each node's start. The fragments of objects belong to their buckets' pool.</p>
          </>
        );
      }}</Loaded>
    </section>
  );
}

export function Resources({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const node = params.get("node");
  const nodes = node ? [Number(node)] : survey.nodes.map((n) => n.id);
  const [order, figure] = Object.entries(FIGURES).find(([name]) => name === params.get("by")) ?? ["memory", FIGURES.memory];
  return (
    <div class="view">
      <h1>Resources</h1>
      <div class="tools">
        <NodeChoice survey={survey} params={params} />
        <Filter label="Filter by owner" params={params} />
        <Switch label="Sort by" chosen={order} choices={Object.keys(FIGURES).map((name) => [name, { by: name }])} />
      </div>
      <Owners key={nodes.join()} nodes={nodes} params={params} figure={figure} />
    </div>
  );
}
