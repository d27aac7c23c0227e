/** Keyspaces: who works, who suffers, what a cut would leave of each; and of the chosen one how fast it is at each level. */
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { get } from "./api";
import { Chart, Spark } from "./chart";
import { inWords, useOutcomes } from "./cut";
import { bytes, count, list, plural, us } from "./format";
import { href } from "./route";
import type { Derived, Etcd, GroupState, Keyspace, Live, Margins, Survey } from "./survey";

const SHOWN = 20;

interface Row {
  place: number;
  name: string;
  level: string;
  leaderless: boolean;
  durability: string;
  groups: number;
  bad: Partial<Record<GroupState, number>>;
  bytes: number;
  behind: number;
  margins?: Margins;
}

/** A leaderless keyspace has no lease: its reads at that level are agreed by a quorum of replicas. */
function levelName(level: string, leaderless: boolean): string {
  return leaderless && level === "lease" ? "linearizable" : level;
}

/** One row for each of the survey's keyspaces, topics included. */
export function rowsOf(s: Survey): Row[] {
  const margins = new Map(s.tolerance.keyspaces.map((k) => [k.name, k]));
  const rows: Row[] = s.keyspaces.map((k, place) => ({ place, margins: margins.get(k.name), name: k.name, level: k.level || "lease", leaderless: k.leaderless, durability: k.durability, groups: 0, bad: {}, bytes: 0, behind: 0 }));
  for (const [, k, , state, size, behind] of s.groups) {
    const r = rows[k];
    if (!r) continue;
    r.groups++;
    r.bytes += size;
    r.behind = Math.max(r.behind, behind);
    if (state !== "serves") r.bad[state] = (r.bad[state] ?? 0) + 1;
  }
  return rows;
}

export function health(r: Row): { tone: string; words: string; rank: number } {
  const { unavailable = 0, full = 0, weak = 0 } = r.bad;
  if (unavailable) return { tone: "outage", words: unavailable === r.groups ? "unavailable" : `${unavailable} of ${r.groups} unavailable`, rank: 0 };
  if (full) return { tone: "outage", words: "no writes: disk full", rank: 1 };
  if (r.margins?.missing && r.margins["stop-nodes"] < 0) return { tone: "outage", words: "some requests fail", rank: 1 };
  if (weak || r.margins?.missing) return { tone: "trouble", words: "replicas missing", rank: 2 };
  return { tone: "well", words: "available", rank: 3 };
}

interface Prices {
  keyspace: string;
  kinds: { kind: string; "per-second": number; "p50-us"?: number; "p99-us"?: number; refused: number }[];
}

function Latencies({ name, own, leaderless }: { name: string; own: string; leaderless: boolean }): JSX.Element {
  const [prices, set] = useState<Prices | null>(null);
  useEffect(() => {
    let ended = false;
    const look = (): void => {
      get<Prices>(`/v1/prices/${encodeURIComponent(name)}`).then((p) => ended || set(p)).catch(() => undefined);
    };
    look();
    const timer = setInterval(look, 5000);
    return () => {
      ended = true;
      clearInterval(timer);
    };
  }, [name]);
  const kinds = prices?.keyspace === name ? prices.kinds : [];
  const used = kinds.filter((k) => k["p50-us"] !== undefined);
  const idle = kinds.filter((k) => k["p50-us"] === undefined && (!leaderless || k.kind === "write" || k.kind === own)).map((k) => levelName(k.kind, leaderless));
  const most = Math.max(1, ...used.map((k) => k["p99-us"] ?? 1));
  const at = (v: number): string => `${(Math.log1p(v) / Math.log1p(most)) * 100}%`;
  return (
    <div class="latencies">
      {used.length > 0 && (
        <div class="scroll"><table>
          <thead>
            <tr><th>last minute</th><th class="n">per s</th><th class="n">median</th><th class="n">p99</th><th class="wide" /></tr>
          </thead>
          <tbody>
            {used.map((k) => (
              <tr key={k.kind}>
                <th scope="row">{k.kind === "write" ? "writes" : `reads at ${levelName(k.kind, leaderless)}`}{k.kind === own && <small> default</small>}</th>
                <td class="n">{count(k["per-second"])}</td>
                <td class="n">{us(k["p50-us"]!)}</td>
                <td class="n">{us(k["p99-us"]!)}</td>
                <td class="wide" aria-hidden="true"><span class="span"><i style={{ left: `min(${at(k["p50-us"]!)}, 100% - 3px)`, right: `calc(100% - ${at(k["p99-us"]!)})` }} /></span></td>
              </tr>
            ))}
          </tbody>
        </table></div>
      )}
      {idle.length > 0 && <p class="quiet">Not used in the last minute: {list(idle)}.</p>}
    </div>
  );
}

function EtcdState({ etcd }: { etcd: Etcd }): JSX.Element {
  const names = ["revision", "compacted", "keys", "leases", "watchers"] as const;
  return (
    <div class="etcd">
      <div class="scroll"><table>
        <thead><tr>{names.map((n) => <th key={n} class="n">{n}</th>)}</tr></thead>
        <tbody><tr>{names.map((n) => <td key={n} class="n">{etcd[n] ?? "unknown"}</td>)}</tr></tbody>
      </table></div>
      <p class="quiet">{etcd.endpoints ? `etcd endpoints: ${etcd.endpoints.split(",").join(", ")}` : "No node serves the etcd API for this keyspace. Start nodes with --etcd."}</p>
    </div>
  );
}

const RULES = ["datacentres", "leaders", "observers", "max-requests", "max-connections"] as const;

function Rules({ keyspace }: { keyspace?: Keyspace }): JSX.Element | null {
  const set = RULES.filter((name) => keyspace?.[name]).map((name) => `${name}=${keyspace?.[name]}`);
  return set.length ? <p class="quiet rules">Placement and quotas: {set.join(" ")}</p> : null;
}

const NEEDS_ATTENTION = new Set(["stopped", "retrying", "restored", "over-limit", "incomplete", "partial", "locked"]);

function DerivedData({ rows }: { rows: Derived[] }): JSX.Element {
  return (
    <div class="scroll"><table aria-label="Consumers and indexes">
      <thead><tr><th>name</th><th>type</th><th>state</th></tr></thead>
      <tbody>
        {rows.map((r) => (
          <tr key={`${r.type} ${r.name}`}>
            <th scope="row">{r.name || r.keyspace}</th>
            <td>{r.type}</td>
            <td class={`state ${NEEDS_ATTENTION.has(r.state) ? "trouble" : "well"}`}>{r.state === "over-limit" ? "over the memory limit" : r.state}</td>
          </tr>
        ))}
      </tbody>
    </table></div>
  );
}

export function Keyspaces({ live, survey, cut, theme }: { live: Live; survey: Survey; cut: ReadonlySet<number>; theme: string }): JSX.Element {
  const [filter, setFilter] = useState("");
  const [all, setAll] = useState(false);
  const [chosen, choose] = useState("");
  const rows = useMemo(() => rowsOf(survey).filter((r) => survey.keyspaces[r.place]?.model !== "topic"), [survey]);
  const after = useOutcomes(survey, cut);
  const fitting = rows.filter((r) => r.name.includes(filter)).sort((a, b) => health(a).rank - health(b).rank || Number(a.name === "core") - Number(b.name === "core") || a.place - b.place);
  const shown = all ? fitting : fitting.slice(0, SHOWN);
  const selected = rows.find((r) => r.name === chosen) ?? rows.find((r) => r.name === "default") ?? rows[0];
  const history = selected && live.history.keyspaces.get(selected.name);
  const etcd = selected && survey.keyspaces[selected.place]?.etcd;
  const derived = [...survey.derived].sort().flatMap((member) => Reflect.get(survey, member) as Derived[]).filter((d) => d.keyspace === selected?.name);
  const rate = selected && live.rates.get(selected.name);
  return (
    <div class="keyspaces">
      <section aria-label="Keyspaces">
        <h2>
          {plural(rows.length, "keyspace")}
          {rows.length > 12 && <input type="search" placeholder="Filter" aria-label="Filter keyspaces" value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />}
        </h2>
        <div class="scroll">
          <table class="list">
            <thead>
              <tr>
                <th>name</th><th>state</th>
                {after ? <><th>without node {list([...cut].sort((a, b) => a - b))}</th><th>on the isolated side</th></> : (
                  <><th class="n">reads/s</th><th class="n">writes/s</th><th class="wide">last 2 min</th><th class="n wide">size</th><th class="wide">read level</th><th class="wide">durability</th></>
                )}
                <th class="n wide">groups</th>
              </tr>
            </thead>
            <tbody>
              {shown.map((r) => {
                const h = health(r);
                const now = live.rates.get(r.name) ?? { reads: 0, writes: 0 };
                const past = live.history.keyspaces.get(r.name);
                const o = after?.get(r.place);
                return (
                  <tr key={r.name} class={r === selected ? "chosen" : ""} onClick={() => choose(r.name)}>
                    <th scope="row"><button aria-pressed={r === selected}>{r.name}</button></th>
                    <td class={`state ${h.tone}`} title={r.margins?.reason}>{h.words}</td>
                    {o ? [o.rest, o.cut].map((side, i) => {
                      const w = inWords(side, o.groups);
                      return <td key={i} class={`state ${w.tone}`}>{w.words}</td>;
                    }) : (
                      <>
                        <td class="n">{count(now.reads)}</td><td class="n">{count(now.writes)}</td>
                        <td class="wide"><Spark values={past ? past.reads.map((v, i) => v + past.writes[i]!) : []} label="" /></td>
                        <td class="n wide">{bytes(r.bytes)}</td><td class="wide">{levelName(r.level, r.leaderless)}</td><td class="wide">{r.durability}</td>
                      </>
                    )}
                    <td class="n wide">{r.groups}</td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        </div>
        {fitting.length > SHOWN && <button class="more" onClick={() => setAll(!all)}>{all ? "Show fewer" : `Show all ${fitting.length}`}</button>}
        {filter && !fitting.length && <p class="quiet">No keyspace has “{filter}” in its name.</p>}
      </section>
      {selected && (
        <section class="chosen" aria-label={`Load of ${selected.name}`}>
          <h2>
            {selected.name}
            <span class="legend"><i class="key reads" /> reads {count(rate?.reads ?? 0)}/s <i class="key writes" /> writes {count(rate?.writes ?? 0)}/s</span>
            <a class="aside" href={href(["keyspaces", selected.name])}>Engine and settings</a>
          </h2>
          <Chart times={history ? live.history.times : []} reads={history?.reads ?? []} writes={history?.writes ?? []} label={`Reads and writes per second of ${selected.name}`} theme={theme} />
          <Rules keyspace={survey.keyspaces[selected.place]} />
          {etcd && <EtcdState etcd={etcd} />}
          {derived.length > 0 && <DerivedData rows={derived} />}
          <Latencies name={selected.name} own={selected.level} leaderless={selected.leaderless} />
        </section>
      )}
    </div>
  );
}
