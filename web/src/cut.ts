/** What remains on either side of a cut: a group is written where a majority of its voters is, and read at the weak levels where any replica is. */
import type { Group, Survey } from "./survey";

export interface Side {
  writes: number; // groups
  reads: number;
}
export interface Outcome {
  groups: number;
  rest: Side;
  cut: Side;
}

export function outcomes(s: Survey, cut: ReadonlySet<number>): Map<number, Outcome> {
  const alive = new Set(s.nodes.filter((n) => n.answers).map((n) => n.id));
  const out = new Map<number, Outcome>(s.keyspaces.map((_, i) => [i, { groups: 0, rest: { writes: 0, reads: 0 }, cut: { writes: 0, reads: 0 } }]));
  const add = (side: Side, [, , , , , , voters, , observers]: Group, here: (node: number) => boolean): void => {
    const there = voters.filter((v) => alive.has(v) && here(v)).length;
    side.writes += there > voters.length / 2 ? 1 : 0;
    side.reads += there > 0 || observers.some((o) => alive.has(o) && here(o)) ? 1 : 0;
  };
  for (const g of s.groups) {
    const o = out.get(g[1]);
    if (!o) continue;
    o.groups++;
    add(o.rest, g, (n) => !cut.has(n));
    add(o.cut, g, (n) => cut.has(n));
  }
  return out;
}

export function inWords(side: Side, groups: number): { tone: string; words: string } {
  if (side.writes === groups) return { tone: "well", words: "reads and writes" };
  if (side.writes) return { tone: "trouble", words: `${side.writes} of ${groups} groups` };
  if (side.reads) return { tone: "trouble", words: "weak reads only" };
  return { tone: "outage", words: "nothing" };
}
