/** How many failures each keyspace, topic and bucket survives, and how old its backups are. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { get, getText } from "./api";
import { capitalized, list, ms, plural } from "./format";
import { Filter, Loaded, passes } from "./parts";
import { usePolled } from "./poll";
import type { Margins, Survey } from "./survey";

const PAGE = 100;
const METRICS_EVERY = 15_000;

/** An age is absent while there has been no such backup. */
interface Archive {
  problem?: string;
  "lag-ms"?: number;
  ranges: { "from-ms": number; "to-ms": number }[];
  marks: { "before-ms": number; event: string; keyspace: string }[];
}

interface Schedule {
  archive?: Archive;
  name: string;
  to: string;
  include?: string;
  exclude?: string;
  "every-ms": number;
  "keep-ms": number;
  "rehearse-ms": number;
  agent?: string;
  "backup-age-ms"?: number;
  "rehearsal-age-ms"?: number;
  problem?: string;
}

function age(ageMs: number | undefined): string {
  return ageMs === undefined ? "never" : `${ageMs < 1000 ? "< 1 s" : ms(ageMs)} ago`;
}

/** Of each keyspace's last scheduled backup, in milliseconds. Undefined: it has none. */
async function backupAges(): Promise<Map<string, number | undefined>> {
  const lines = (await getText("/metrics")).matchAll(/^quorate_keyspace_backup_age_seconds\{keyspace="(.*)"\} (\S+)$/gm);
  return new Map([...lines].map(([, name, seconds]) => [name!, seconds === "+Inf" ? undefined : 1000 * Number(seconds)]));
}

/** As `quorate restore --at` takes it. */
function moment(unixMs: number): string {
  return new Date(unixMs).toISOString().replace("T", " ").replace("Z", " UTC");
}

function RestorableTimes({ name, to, archive }: { name: string; to: string; archive: Archive }): JSX.Element {
  const rows = [
    ...archive.ranges.map((r) => ({ at: r["from-ms"], until: moment(r["to-ms"]), what: "restorable", isMark: false })),
    ...archive.marks.map((m) => ({ at: m["before-ms"], until: "", what: `the last moment before the ${m.event} of ${m.keyspace}`, isMark: true })),
  ].sort((a, b) => b.at - a.at);
  return (
    <section aria-label={`Archive of ${name}`}>
      <h2>Archive of {name}</h2>
      {archive.problem && <p class="notice trouble">The archive is behind: {archive.problem}.</p>}
      <p class="quiet">Latest recovery point: {age(archive["lag-ms"])}. Restore a time with <code>quorate restore {to} --at TIME</code>.</p>
      <div class="scroll"><table>
        <thead><tr><th>time</th><th>until</th><th>what</th></tr></thead>
        <tbody>
          {rows.map((row) => (
            <tr key={`${row.at} ${row.what}`}>
              <th scope="row">{moment(row.at)}</th><td>{row.until}</td>
              <td class={`last text state ${row.isMark ? "trouble" : "well"}`}>{row.what}</td>
            </tr>
          ))}
        </tbody>
      </table></div>
    </section>
  );
}

function Backups(): JSX.Element {
  const polled = usePolled("", () => get<{ schedules?: Schedule[] }>("/v1/cluster"));
  return (
    <section aria-label="Backups">
      <h2>Backup schedules</h2>
      <Loaded polled={polled} what="the schedules">{({ schedules }) => (schedules ? (<>
        <div class="scroll"><table>
          <thead><tr><th>name</th><th>state</th><th class="n">last backup</th><th class="n">last rehearsal</th><th class="n">every</th><th class="n">kept for</th><th>agent</th><th>destination</th></tr></thead>
          <tbody>
            {schedules.map((s) => (
              <tr key={s.name}>
                <th scope="row">{s.name}</th>
                <td class={`text state ${s.problem || !s.agent ? "trouble" : "well"}`}>{s.problem ?? (s.agent ? "healthy" : "no agent runs it")}</td>
                <td class="n">{age(s["backup-age-ms"])}</td><td class="n">{s["rehearse-ms"] ? age(s["rehearsal-age-ms"]) : "off"}</td>
                <td class="n">{ms(s["every-ms"])}</td><td class="n">{ms(s["keep-ms"])}</td><td>{s.agent ?? "none"}</td>
                <td class="last">{s.to}{s.include && <small> only {s.include}</small>}{s.exclude && <small> without {s.exclude}</small>}</td>
              </tr>
            ))}
          </tbody>
        </table></div>
        {schedules.map((s) => s.archive && <RestorableTimes key={s.name} name={s.name} to={s.to} archive={s.archive} />)}
      </>) : <p class="notice trouble">No backup is scheduled. <code>quorate schedule set</code> creates a schedule.</p>)}</Loaded>
    </section>
  );
}

function Margin({ nodes, racks, exceeded }: { nodes: number; racks?: number; exceeded: string }): JSX.Element {
  if (nodes < 0) return <td class="state outage">{exceeded}</td>;
  return <td class={nodes ? "" : "state trouble"}>{plural(nodes, "node")}{racks !== undefined && `, ${plural(Math.max(racks, 0), "rack")}`}</td>;
}

function weakestFirst(a: Margins, b: Margins): number {
  return Math.min(a["stop-nodes"], a["loss-nodes"]) - Math.min(b["stop-nodes"], b["loss-nodes"]);
}

export function Safety({ survey, params, isOutdated }: { survey: Survey; params: URLSearchParams; isOutdated: boolean }): JSX.Element {
  const ages = usePolled("", backupAges, METRICS_EVERY).value;
  const [limit, setLimit] = useState(PAGE);
  const rows = survey.tolerance.keyspaces.filter((k) => passes(params, k.name)).sort(weakestFirst);
  return (
    <div class="view">
      <h1>Safety</h1>
      <p class={isOutdated || survey.tolerance.unknown || survey.tolerance.keyspaces.some((k) => k.missing) ? "notice trouble" : "notice"} role="status">{isOutdated && "Last known: "}{capitalized(survey["tolerance-text"])}.</p>
      <Backups />
      <section class="stack" aria-label="Fault tolerance">
        <h2>Fault tolerance</h2>
        <div class="tools"><Filter label="Filter by name" params={params} /></div>
        <div class="scroll"><table>
          <thead><tr><th>name</th><th>keeps serving without</th><th>keeps its data without</th><th class="n">missing copies</th><th>needs</th><th class="n">scheduled backup</th><th>reason</th></tr></thead>
          <tbody>
            {rows.slice(0, limit).map((k) => (
              <tr key={k.name}>
                <th scope="row">{k.name}</th>
                <Margin nodes={k["stop-nodes"]} racks={k["stop-racks"]} exceeded="has stopped" /><Margin nodes={k["loss-nodes"]} racks={k["loss-racks"]} exceeded="data may be lost" />
                <td class="n">{k.missing}</td><td>{k.essential.length ? `${k.essential.length > 1 ? "nodes" : "node"} ${list(k.essential)}` : "–"}</td>
                <td class="n">{ages?.has(k.name) ? age(ages.get(k.name)) : "–"}</td><td class="last">{k.reason}</td>
              </tr>
            ))}
          </tbody>
        </table></div>
        {rows.length > limit && <button class="more" onClick={() => setLimit(limit + PAGE)}>Show more</button>}
      </section>
    </div>
  );
}
