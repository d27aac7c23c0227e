/** Topics: their size and state from the survey; of the chosen one, its consumer groups, queues, open transactions and partitions from /v1/topics/NAME. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { get } from "./api";
import { inWords, useOutcomes } from "./cut";
import { bytes, count, list, plural } from "./format";
import { health, rowsOf } from "./keyspaces";
import { usePolled } from "./poll";
import { href } from "./route";
import type { Live, Survey } from "./survey";

const SHOWN = 20;

/** Offsets, sizes and lags are absent while a partition's leader does not answer. */
export interface Partition {
  partition: number;
  "leader-node": number;
  start?: number;
  end?: number;
  bytes?: number;
  "held-by"?: string;
}
export interface Consumer {
  group: string;
  state: string;
  members: number;
  lag?: number;
  offsets: { partition: number; offset?: number; lag?: number }[];
}
interface Transaction {
  id: string;
  state: string;
  "age-ms": number;
  "timeout-ms": number;
  partitions: number[];
}
interface Queue {
  group: string;
  depth: number;
  locked: number;
  delayed: number;
  dead: number;
}
export interface Report {
  queues: Queue[];
  transactions: Transaction[];
  partitions: Partition[];
  consumers: Consumer[];
  "consumers-complete": boolean;
}

export function exact(n: number | undefined): string {
  return n?.toLocaleString("en") ?? "unknown";
}

function mostBehind(c: Consumer): string {
  const worst = c.offsets.reduce((a, b) => ((b.lag ?? 0) > (a.lag ?? 0) ? b : a), { partition: 0, lag: 0 });
  return worst.lag ? `partition ${worst.partition}, by ${exact(worst.lag)}` : "–";
}

export function Consumers({ report }: { report: Report }): JSX.Element {
  const groups = [...report.consumers].sort((a, b) => (b.lag ?? Number.MAX_VALUE) - (a.lag ?? Number.MAX_VALUE));
  return (
    <div>
      {groups.length > 0 && (
        <div class="scroll"><table aria-label="Consumer groups">
          <thead><tr><th>consumer group</th><th>state</th><th class="n">members</th><th class="n">lag</th><th class="wide">most behind</th></tr></thead>
          <tbody>
            {groups.slice(0, SHOWN).map((c) => (
              <tr key={c.group}>
                <td class="last">{c.group}</td><td>{c.state}</td><td class="n">{c.members}</td><td class="n">{exact(c.lag)}</td><td class="wide">{mostBehind(c)}</td>
              </tr>
            ))}
          </tbody>
        </table></div>
      )}
      {groups.length > SHOWN && <p class="quiet">and {groups.length - SHOWN} more with less lag: quorate topic describe lists them</p>}
      {!report["consumers-complete"] && <p class="state trouble">Consumer groups may be missing: a partition of the coordinator does not answer.</p>}
      {report["consumers-complete"] && !groups.length && <p class="quiet">No consumer group has committed an offset.</p>}
    </div>
  );
}

function Queues({ queues }: { queues: Queue[] }): JSX.Element | null {
  if (!queues.length) return null;
  const sorted = [...queues].sort((a, b) => b.depth - a.depth);
  return (
    <div>
      <div class="scroll"><table aria-label="Share groups">
        <thead><tr><th>share group</th><th class="n">depth</th><th class="n">locked</th><th class="n wide">delayed</th><th class="n">dead</th></tr></thead>
        <tbody>
          {sorted.slice(0, SHOWN).map((q) => (
            <tr key={q.group}>
              <td class="last">{q.group}</td><td class="n">{exact(q.depth)}</td><td class="n">{exact(q.locked)}</td>
              <td class="n wide">{exact(q.delayed)}</td><td class="n">{exact(q.dead)}</td>
            </tr>
          ))}
        </tbody>
      </table></div>
      {sorted.length > SHOWN && <p class="quiet">and {exact(sorted.length - SHOWN)} with shorter queues: quorate topic describe lists them</p>}
    </div>
  );
}

function Transactions({ transactions }: { transactions: Transaction[] }): JSX.Element | null {
  if (!transactions.length) return null;
  const sorted = [...transactions].sort((a, b) => b["age-ms"] - a["age-ms"]);
  const seconds = (ms: number): string => `${exact(Math.floor(ms / 1000))} s`;
  return (
    <div>
      <div class="scroll"><table aria-label="Open transactions">
        <thead><tr><th>open transaction</th><th>state</th><th class="n">age</th><th class="n">timeout</th><th class="n wide">partitions</th></tr></thead>
        <tbody>
          {sorted.slice(0, SHOWN).map((t) => (
            <tr key={t.id}>
              <td class="last">{t.id}</td><td>{t.state}</td><td class="n">{seconds(t["age-ms"])}</td><td class="n">{seconds(t["timeout-ms"])}</td>
              <td class="n wide">{t.partitions.length}</td>
            </tr>
          ))}
        </tbody>
      </table></div>
      {sorted.length > SHOWN && <p class="quiet">and {exact(sorted.length - SHOWN)} younger ones: quorate topic describe lists them</p>}
    </div>
  );
}

function Partitions({ partitions }: { partitions: Partition[] }): JSX.Element {
  const sorted = [...partitions].sort((a, b) => Number(b.end === undefined) - Number(a.end === undefined));
  return (
    <div>
      <div class="scroll"><table aria-label="Partitions">
        <thead><tr><th>partition</th><th>leader</th><th class="n">start</th><th class="n">end</th><th class="n">size</th><th class="wide">start held by</th></tr></thead>
        <tbody>
          {sorted.slice(0, SHOWN).map((p) => (
            <tr key={p.partition}>
              <th scope="row">{p.partition}</th><td>{p["leader-node"] ? `node ${p["leader-node"]}` : "none"}</td>
              <td class="n">{exact(p.start)}</td><td class="n">{exact(p.end)}</td>
              <td class="n">{p.bytes === undefined ? "unknown" : bytes(p.bytes)}</td><td class="wide">{p["held-by"] ?? "unknown"}</td>
            </tr>
          ))}
        </tbody>
      </table></div>
      {sorted.length > SHOWN && <p class="quiet">and {exact(sorted.length - SHOWN)} more: quorate topic describe lists them</p>}
    </div>
  );
}

function Chosen({ name }: { name: string }): JSX.Element {
  const { value: report, problem } = usePolled(name, () => get<Report>(`/v1/topics/${encodeURIComponent(name)}`));
  return (
    <section class="chosen topic" aria-label={`Topic ${name}`}>
      <h2>{name}<a class="aside" href={href(["topics"], { topic: name })}>Browse its records</a></h2>
      {problem && <p class="problem">{problem}</p>}
      {report && <><Consumers report={report} /><Queues queues={report.queues} /><Transactions transactions={report.transactions} /><Partitions partitions={report.partitions} /></>}
    </section>
  );
}

export function Topics({ live, survey, cut }: { live: Live; survey: Survey; cut: ReadonlySet<number> }): JSX.Element | null {
  const [filter, setFilter] = useState("");
  const [all, setAll] = useState(false);
  const [chosen, choose] = useState("");
  const rows = useMemo(() => rowsOf(survey).flatMap((row) => {
    const topic = survey.keyspaces[row.place]?.topic;
    if (!topic) return [];
    // The survey lists only so many groups, but counts the leaders of all.
    const unavailable = Math.max(row.bad.unavailable ?? 0, topic.partitions - topic.led);
    const state = health({ ...row, groups: topic.partitions, bad: { ...row.bad, unavailable } });
    return [{ ...topic, state, place: row.place, label: row.name }];
  }), [survey]);
  const after = useOutcomes(survey, cut);
  const selected = rows.find((r) => r.name === chosen) ?? rows[0];
  if (!selected) return null;
  const fitting = rows.filter((r) => r.name.includes(filter)).sort((a, b) => a.state.rank - b.state.rank || a.place - b.place);
  return (
    <div class="keyspaces">
      <section aria-label="Topics">
        <h2>
          {plural(rows.length, "topic")}
          {rows.length > 12 && <input type="search" placeholder="Filter" aria-label="Filter topics" value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />}
        </h2>
        <div class="scroll">
          <table class="list">
            <thead>
              <tr>
                <th>name</th><th>state</th>
                {after ? <><th>without node {list([...cut].sort((a, b) => a - b))}</th><th>on the isolated side</th></> : (
                  <><th class="n">writes/s</th><th class="n wide">offsets</th><th class="n">size</th><th class="wide">start held by</th></>
                )}
                <th class="n wide">partitions</th>
              </tr>
            </thead>
            <tbody>
              {(all ? fitting : fitting.slice(0, SHOWN)).map((r) => {
                const o = after?.get(r.place);
                const atLeast = r.led < r.partitions ? "≥ " : "";
                return (
                  <tr key={r.name} class={r === selected ? "chosen" : ""} onClick={() => choose(r.name)}>
                    <th scope="row"><button aria-pressed={r === selected}>{r.name}</button></th>
                    <td class={`state ${r.state.tone}`}>{r.state.words}</td>
                    {o ? [o.rest, o.cut].map((side, i) => {
                      const w = inWords({ ...side, reads: 0 }, o.groups); // a topic has no weak reads
                      return <td key={i} class={`state ${w.tone}`}>{w.words}</td>;
                    }) : (
                      <>
                        <td class="n">{count(live.rates.get(r.label)?.writes ?? 0)}</td><td class="n wide">{atLeast}{count(r.offsets)}</td>
                        <td class="n">{atLeast}{bytes(r.bytes)}</td><td class="wide">{r["held-by"] || "unknown"}</td>
                      </>
                    )}
                    <td class="n wide">{r.partitions}</td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        </div>
        {fitting.length > SHOWN && <button class="more" onClick={() => setAll(!all)}>{all ? "Show fewer" : `Show all ${fitting.length}`}</button>}
        {filter && !fitting.length && <p class="quiet">No topic has “{filter}” in its name.</p>}
      </section>
      <Chosen key={selected.name} name={selected.name} />
    </div>
  );
}
