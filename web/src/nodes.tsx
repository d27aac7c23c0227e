/** The cluster as a picture: a row per node, by rack; a column per group, so that a group's replicas stand under each other. Where
 * there are too many groups, a column is a keyspace; where there are too many keyspaces, all topics share one. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { useOutcomes } from "./cut";
import { bytes, count, list, ms, plural, us } from "./format";
import { href } from "./route";
import type { Group, Live, Node, Survey } from "./survey";

const COLUMNS_MAX = 72;

interface Column {
  name: string; // of the keyspace
  groups: Group[];
}

function columnsOf(s: Survey): Column[] {
  const name = (g: Group): string => s.keyspaces[g[1]]?.name ?? "?";
  const sorted = [...s.groups].sort((a, b) => a[1] - b[1] || a[0] - b[0]);
  if (sorted.length <= COLUMNS_MAX) return sorted.map((g) => ({ name: name(g), groups: [g] }));
  const by = new Map<number, Column>();
  for (const g of sorted) {
    const shares = s.keyspaces.length > COLUMNS_MAX && s.keyspaces[g[1]]?.model === "topic";
    const place = shares ? -1 : g[1];
    const column = by.get(place) ?? { name: shares ? "topics" : name(g), groups: [] };
    column.groups.push(g);
    by.set(place, column);
  }
  return [...by.values()];
}

type Cell = "leads" | "some" | "follows" | "learns" | "observes" | "missing" | "";

function cellOf(c: Column, node: Node): Cell {
  const here = c.groups.filter((g) => g[6].includes(node.id));
  if (!here.length && c.groups.some((g) => g[8].includes(node.id))) return node.answers ? "observes" : "missing";
  if (!here.length) return c.groups.some((g) => g[7].includes(node.id)) ? "learns" : "";
  if (!node.answers) return "missing";
  const led = here.filter((g) => g[2] === node.id).length;
  return led === here.length ? "leads" : led ? "some" : "follows";
}

/** Names of keyspaces over their columns. */
function spans(columns: Column[]): { name: string; from: number; width: number }[] {
  const out: { name: string; from: number; width: number }[] = [];
  columns.forEach((c, i) => {
    const last = out.at(-1);
    if (last?.name === c.name) last.width++;
    else out.push({ name: c.name, from: i + 1, width: 1 });
  });
  return out;
}

function explain(c: Column, s: Survey): JSX.Element | null {
  const g = c.groups[0];
  if (!g) return null;
  if (c.groups.length > 1) {
    const size = c.groups.reduce((n, x) => n + x[4], 0);
    return <><b>{c.name}</b> has {plural(c.groups.length, "group")}, {bytes(size)}</>;
  }
  const [id, keyspace, leader, state, size, behind, voters, , observers] = g;
  const leadership = s.keyspaces[keyspace]?.leaderless ? "leaderless" : leader ? `node ${leader} leads` : "no leader";
  return (
    <>
      <b>{c.name}</b>, group {id}: {leadership}; replicas on {voters.length === 1 ? "node" : "nodes"} {list(voters)}; {bytes(size)}
      {observers.length > 0 && `; observed by ${observers.length === 1 ? "node" : "nodes"} ${list(observers)}`}
      {behind > 0 && `; the slowest is ${plural(behind, "entry", "entries")} behind`}
      {state !== "serves" && `; ${state === "weak" ? "a replica is missing" : state === "full" ? "no disk space for writes" : "unavailable"}`}
    </>
  );
}

export function stateOf(n: Node, s: Survey): { tone: string; words: string } {
  if (s.chaos?.nodes.includes(n.id)) return { tone: n.answers ? "trouble" : "outage", words: `${s.chaos.fault} fault` };
  if (!n.answers) return { tone: "outage", words: n.reached ? "hangs" : n["silent-ms"] ? `silent ${ms(n["silent-ms"])}` : "no answer" };
  return n.state === "up" ? { tone: "well", words: "up" } : { tone: "trouble", words: n.state };
}

export function Bar({ used, all, label }: { used: number; all: number; label: string }): JSX.Element {
  const part = all ? Math.min(1, used / all) : 0;
  return (
    <span class={part > 0.9 ? "bar high" : "bar"} aria-label={label} role="img">
      <i style={{ width: `${(part * 100).toFixed(1)}%` }} />
    </span>
  );
}

/** What an operator wants to know before a restart. */
function Alone({ survey, node }: { survey: Survey; node: Node }): JSX.Element {
  const all = survey.tolerance.keyspaces;
  const hit = all.filter((k) => k.essential.includes(node.id)).map((k) => k.name);
  if (!node.answers) return <>–</>;
  if (survey.tolerance.unknown) return <span class="quiet" title={survey.tolerance.unknown}>unknown</span>;
  if (!hit.length) return <span class="quiet">no impact</span>;
  const words = hit.length === all.length ? "no writes" : hit.length === 1 ? `${hit[0]} stops` : `${hit.length} keyspaces stop`;
  return <span class="state trouble" title={`Some writes would stop in ${list(hit)}`}>{words}</span>;
}

function Without({ survey, cut, onClear }: { survey: Survey; cut: ReadonlySet<number>; onClear: () => void }): JSX.Element {
  const all = [...(useOutcomes(survey, cut)?.values() ?? [])].filter((o) => o.groups);
  if (!all.length) return <>The effect of this cut is not known yet. <button onClick={onClear}>Clear</button></>;
  const writable = all.filter((o) => o.rest.writes === o.groups).length;
  const there = all.filter((o) => o.cut.writes === o.groups).length;
  return (
    <>
      <b>If {cut.size === 1 ? "node" : "nodes"} {list([...cut].sort((a, b) => a - b))} were cut off</b>, {writable} of {plural(all.length, "keyspace")} would stay fully available on the remaining nodes
      {there > 0 && `, and ${there} on the isolated side`}. The table below shows each keyspace. <button onClick={onClear}>Clear</button>
    </>
  );
}

interface Props {
  live: Live;
  survey: Survey;
  cut: ReadonlySet<number>;
  onCut: (cut: ReadonlySet<number>) => void;
}

export function Nodes({ live, survey, cut, onCut }: Props): JSX.Element {
  const columns = useMemo(() => columnsOf(survey), [survey]);
  const [looked, look] = useState(-1);
  const racks = useMemo(() => {
    const by = new Map<string, Node[]>();
    for (const n of survey.nodes) by.set(n.rack, [...(by.get(n.rack) ?? []), n]);
    return [...by].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
  }, [survey]);
  const choose = (ids: number[], on: boolean): void => {
    const next = new Set(cut);
    for (const id of ids) on ? next.add(id) : next.delete(id);
    onCut(next);
  };
  const onKey = (e: KeyboardEvent): void => {
    const step = e.key === "ArrowRight" ? 1 : e.key === "ArrowLeft" ? -1 : 0;
    if (!step || (e.target as HTMLElement).tagName === "INPUT") return;
    e.preventDefault();
    look(Math.max(0, Math.min(columns.length - 1, looked + step)));
  };
  const onPoint = (e: PointerEvent): void => {
    const at = (e.target as HTMLElement).dataset["c"];
    if (at !== undefined) look(Number(at));
  };
  const column = columns[looked];
  const cell = columns.length <= 6 ? 72 : columns.length <= 14 ? 44 : 26;
  const tracks = { "--columns": columns.length, "--cell": `${cell}px` };
  return (
    <section class="nodes" aria-label="Nodes">
      <h2>
        {plural(survey.nodes.length, "node")}, {plural(survey.groups.length + survey["groups-left-out"], "group")}
        <span class="legend" aria-hidden="true">
          <i class="c leads" /> leader <i class="c follows" /> replica {survey.groups.some((g) => g[8].length) && <><i class="c observes" /> observer </>}<i class="c learns" /> catching up <i class="c missing" /> missing
        </span>
      </h2>
      <div class="grid" role="table" aria-label="Nodes and their groups" onPointerOver={onPoint} onPointerLeave={() => look(-1)}>
        <div class="row head" role="row">
          <span role="columnheader" class="cutoff" title="Preview a network partition that isolates this node">cut</span>
          <span role="columnheader">node</span>
          <span role="columnheader" class="cells names" style={tracks}>
            {spans(columns).map((s) => <span key={s.name} style={{ gridColumn: `${s.from} / span ${s.width}` }} title={s.name}>{s.name.length * 7 < s.width * Math.min(cell, 560 / columns.length) ? s.name : ""}</span>)}
          </span>
          <span role="columnheader" class="n" title="Writes that would stop if this node failed">if it fails</span>
          <span role="columnheader" class="n">commands/s</span>
          <span role="columnheader" class="n">clients</span>
          <span role="columnheader" class="n">memory</span>
          <span role="columnheader" class="n">disk free</span>
          <span role="columnheader" class="n">log write</span>
        </div>
        {racks.map(([rack, nodes]) => (
          <div role="rowgroup" class="rack" key={rack}>
            {racks.length > 1 && (
              <div class="row name" role="row">
                <span role="cell" class="cutoff">
                  <input type="checkbox" aria-label={`Cut off rack ${rack || "without a name"}`} checked={nodes.every((n) => cut.has(n.id))}
                    onChange={(e) => choose(nodes.map((n) => n.id), e.currentTarget.checked)} />
                </span>
                <span role="rowheader">{rack ? `rack ${rack}` : "no rack"}</span>
              </div>
            )}
            {nodes.map((n) => {
              const state = stateOf(n, survey);
              const leads = survey.groups.filter((g) => g[2] === n.id).length;
              const holds = survey.groups.filter((g) => g[6].includes(n.id) || g[8].includes(n.id)).length;
              return (
                <div class={`row ${cut.has(n.id) ? "gone" : ""}`} role="row" key={n.id}>
                  <span role="cell" class="cutoff">
                    <input type="checkbox" aria-label={`Cut off node ${n.id}`} checked={cut.has(n.id)} onChange={(e) => choose([n.id], e.currentTarget.checked)} />
                  </span>
                  <span role="rowheader" class="who">
                    <a href={href(["nodes", n.id])}>node {n.id}</a> <span class={`state ${state.tone}`}>{state.words}</span>
                    <small>{n.redis}</small>
                  </span>
                  <span role="cell" class="cells" style={tracks} tabIndex={0} aria-label={`node ${n.id} leads ${leads} of its ${plural(holds, "group")}`} onKeyDown={onKey}>
                    {columns.map((c, i) => (
                      <i key={c.groups[0]![0]} data-c={i} class={`c ${cellOf(c, n)}${i === looked ? " looked" : ""}`} />
                    ))}
                  </span>
                  <span role="cell" class="n" data-l="if it fails"><Alone survey={survey} node={n} /></span>
                  <span role="cell" class="n" data-l="commands/s">{n.answers ? count(live.nodeRates.get(n.id) ?? 0) : "–"}</span>
                  <span role="cell" class="n" data-l="clients">{n.clients ?? "–"}</span>
                  <span role="cell" class="n" data-l="memory">
                    {n.answers ? <>{bytes(n["memory-used"] ?? 0)}<Bar used={n["memory-used"] ?? 0} all={n["memory-bytes"] ?? 0} label={`of ${bytes(n["memory-bytes"] ?? 0)}`} /></> : "–"}
                  </span>
                  <span role="cell" class="n" data-l="disk free">
                    {n.answers ? <>{bytes(n["disk-free"] ?? 0)}<Bar used={(n["disk-bytes"] ?? 0) - (n["disk-free"] ?? 0)} all={n["disk-bytes"] ?? 0} label={`of ${bytes(n["disk-bytes"] ?? 0)}`} /></> : "–"}
                  </span>
                  <span role="cell" class="n" data-l="log write">{n.answers ? us(n["log-write-us"] ?? 0) : "–"}</span>
                </div>
              );
            })}
          </div>
        ))}
      </div>
      <p class="quiet looked" aria-live="polite">
        {column ? explain(column, survey) : cut.size ? <Without survey={survey} cut={cut} onClear={() => onCut(new Set())} /> : "Each column is a group (partition), and each row is a node. Select nodes or racks to preview a network partition."}
      </p>
    </section>
  );
}
