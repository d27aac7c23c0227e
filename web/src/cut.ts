/** What remains on either side of a cut, by the node's verdict on fault tolerance. */
import { get } from "./api";
import { usePolled } from "./poll";
import type { Survey, Tolerance } from "./survey";

export interface Side {
  writes: number; // groups
  reads: number;
}
export interface Outcome {
  groups: number;
  rest: Side;
  cut: Side;
}

async function without(nodes: number[]): Promise<Map<string, Side & { groups: number }>> {
  const verdict = await get<Tolerance>(`/v1/tolerance${nodes.length ? `?stop=${nodes.join()}` : ""}`);
  return new Map(verdict.keyspaces.map((k) => [k.name, { groups: k.groups, writes: k.serving, reads: k.readable }]));
}

/** By the place of each keyspace; null without a cut, and until the node has answered. An unknown outcome has no groups. */
export function useOutcomes(s: Survey, cut: ReadonlySet<number>): Map<number, Outcome> | null {
  const others = s.nodes.filter((n) => n.state !== "removed" && !cut.has(n.id)).map((n) => n.id);
  const { value, problem } = usePolled(`${[...cut].join()}/${others.join()}`, () => Promise.all((cut.size ? [[...cut], others] : []).map(without)));
  if (!cut.size || !(value?.length || problem)) return null;
  const side = (which: number, name: string): Side & { groups: number } => (problem ? undefined : value?.[which]?.get(name)) ?? { groups: 0, writes: 0, reads: 0 };
  return new Map(s.keyspaces.map(({ name }, place) => [place, { groups: side(0, name).groups, rest: side(0, name), cut: side(1, name) }]));
}

export function inWords(side: Side, groups: number): { tone: string; words: string } {
  if (!groups) return { tone: "", words: "unknown" };
  if (side.writes === groups) return { tone: "well", words: "reads and writes" };
  if (side.writes) return { tone: "trouble", words: `${side.writes} of ${groups} groups` };
  if (side.reads) return { tone: "trouble", words: "weak reads only" };
  return { tone: "outage", words: "nothing" };
}
