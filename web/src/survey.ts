/** What /v1/survey tells (docs/reference/admin-api.md), asked for again and again, and the rates between two answers. */
import { useEffect, useState } from "preact/hooks";
import { get, isDenied, Refused } from "./api";

export interface Node {
  id: number;
  state: string;
  rack: string;
  redis: string;
  admin: string;
  "silent-ms"?: number;
  "version-min": number; // the format levels that its program supports
  "version-max": number;
  version?: string; // of its program; empty: an earlier release
  answers: boolean;
  reached: boolean;
  "uptime-ms"?: number;
  clients?: number;
  commands?: number;
  "memory-used"?: number;
  "memory-bytes"?: number;
  "log-write-us"?: number;
  "disk-free"?: number;
  "disk-bytes"?: number;
  work?: [keyspace: number, writes: number, reads: number][];
}
/** The revisions and counts are absent while no replica answers. */
export interface Etcd {
  endpoints: string;
  watchers: number;
  revision?: number;
  compacted?: number;
  keys?: number;
  leases?: number;
}
/** The last three cover only the partitions that are led. */
export interface Topic {
  name: string;
  partitions: number;
  led: number;
  offsets: number;
  bytes: number;
  "held-by": string;
}
/** A topic is a keyspace too, with the name topic:NAME. */
export interface Keyspace {
  id: number;
  name: string;
  model: string;
  level: string;
  durability: string;
  partitions: string;
  replicas: number;
  engine: string;
  leaderless: boolean;
  datacentres?: string;
  leaders?: string;
  observers?: string;
  "max-requests"?: number;
  "max-connections"?: number;
  etcd?: Etcd;
  topic?: Topic;
}
/** A link, a consumer, an index, a data set, or a round of a secret-shared sum. */
export interface Derived {
  keyspace: string;
  name: string;
  type: string;
  state: string;
}
export type GroupState = "serves" | "weak" | "full" | "unavailable";
export type Group = [id: number, keyspace: number, leader: number, state: GroupState, bytes: number, behind: number, voters: number[], learners: number[], observers: number[]];
export interface Move {
  group: number;
  kind: string;
  step: string;
  from: number;
  to: number;
  behind: number;
  sent?: number;
  all?: number;
}
/** How many more nodes may fail before a stop, and before a loss of data. -1: too many have failed. */
export interface Margins {
  name: string;
  "stop-nodes": number;
  "loss-nodes": number;
  "stop-racks"?: number; // absent without racks
  "loss-racks"?: number;
  missing: number;
  essential: number[];
  groups: number;
  serving: number;
  readable: number;
  reason?: string;
}
export interface Tolerance {
  unknown?: string;
  keyspaces: Margins[];
}

export interface Survey {
  tolerance: Tolerance;
  "tolerance-text": string;
  self: number;
  epoch: number;
  cluster: string;
  version: number;
  "core-leader": number;
  warnings: { kind: "note" | "trouble" | "outage"; text: string }[];
  "schedules-text"?: string;
  "warnings-left-out": number;
  "groups-serving": number;
  "groups-weak": number;
  "groups-full": number;
  "groups-unavailable": number;
  why: { part: "headline" | "groups" | "member" | "works" | "remedy"; text: string }[];
  nodes: Node[];
  keyspaces: Keyspace[];
  derived: string[]; // the names of the members that are lists of Derived
  groups: Group[];
  "groups-left-out": number;
  moves: Move[];
  rebalancing?: string;
  chaos?: { fault: string; nodes: number[]; "ms-left": number };
}

export function servesRedis(k: Keyspace): boolean {
  return ["redis", "etcd", "ledger-copy"].includes(k.model);
}

export interface Rates {
  writes: number;
  reads: number;
}

/** Per second, over the latest ten minutes. */
export interface History {
  times: number[];
  keyspaces: Map<string, { writes: number[]; reads: number[] }>;
}

export interface Live {
  survey: Survey | null;
  at: number; // when it was answered
  problem: string; // why there is no newer one; empty: it is the newest
  denied: boolean; // the user lacks the right, and the polling has ended
  nodeRates: Map<number, number>; // commands
  rates: Map<string, Rates>; // by keyspace
  history: History;
}

const EVERY = 2000;
const POINTS = 300;

/** Of one node's counters, by its own clock; one that has started anew counts from the next time on. */
function gap(now: Node, was: Node | undefined): number {
  const passed = (now["uptime-ms"] ?? 0) - (was?.["uptime-ms"] ?? Infinity);
  return passed > 0 ? passed / 1000 : 0;
}

function ratesOf(now: Survey, was: Survey): Map<string, Rates> {
  const out = new Map<string, Rates>(now.keyspaces.map((k) => [k.name, { writes: 0, reads: 0 }]));
  for (const node of now.nodes) {
    const before = was.nodes.find((n) => n.id === node.id);
    const seconds = gap(node, before);
    if (!seconds) continue;
    const old = new Map(before?.work?.map(([k, w, r]) => [was.keyspaces[k]?.name, [w, r] as const]));
    for (const [k, writes, reads] of node.work ?? []) {
      const name = now.keyspaces[k]?.name ?? "";
      const [w, r] = old.get(name) ?? [0, 0];
      const sum = out.get(name);
      if (!sum) continue;
      sum.writes += Math.max(0, writes - w) / seconds;
      sum.reads += Math.max(0, reads - r) / seconds;
    }
  }
  return out;
}

function remember(h: History, time: number, rates: Map<string, Rates>): History {
  const keyspaces: History["keyspaces"] = new Map();
  const times = [...h.times, time].slice(-POINTS);
  for (const [name, rate] of rates) {
    const old = h.keyspaces.get(name) ?? { writes: h.times.map(() => 0), reads: h.times.map(() => 0) };
    keyspaces.set(name, { writes: [...old.writes, rate.writes].slice(-POINTS), reads: [...old.reads, rate.reads].slice(-POINTS) });
  }
  return { times, keyspaces };
}

function next(live: Live, survey: Survey): Live {
  const was = live.survey;
  const now = Date.now();
  const fresh: Live = { ...live, survey, at: now, problem: "" };
  if (!was) return fresh;
  const moved = survey.nodes.some((n) => gap(n, was.nodes.find((o) => o.id === n.id)) > 0);
  if (!moved) return fresh; // the same answer twice
  const rates = ratesOf(survey, was);
  const nodeRates = new Map<number, number>();
  for (const n of survey.nodes) {
    const before = was.nodes.find((o) => o.id === n.id);
    const seconds = gap(n, before);
    if (seconds) nodeRates.set(n.id, Math.max(0, (n.commands ?? 0) - (before?.commands ?? 0)) / seconds);
  }
  return { ...fresh, rates, nodeRates, history: remember(live.history, now / 1000, rates) };
}

export function useSurvey(): Live {
  const [live, set] = useState<Live>({
    survey: null, at: 0, problem: "", denied: false, nodeRates: new Map(), rates: new Map(), history: { times: [], keyspaces: new Map() },
  });
  useEffect(() => {
    let timer = 0;
    let ended = false;
    const look = async (): Promise<void> => {
      const began = Date.now();
      try {
        const survey = await get<Survey>("/v1/survey");
        if (!ended) set((old) => next(old, survey));
      } catch (e) {
        const why = e instanceof Refused ? e.message : "this node does not answer";
        if (isDenied(e)) {
          if (!ended) set((old) => ({ ...old, survey: null, problem: why, denied: true }));
          return;
        }
        if (!ended) set((old) => ({ ...old, problem: why }));
      }
      const wait = document.hidden ? 5 * EVERY : EVERY;
      if (!ended) timer = window.setTimeout(look, Math.max(200, wait - (Date.now() - began)));
    };
    void look();
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, []);
  return live;
}
