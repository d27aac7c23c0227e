/** Each keyspace's engine, settings and partitions. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { getExact } from "./api";
import { bytes, plural } from "./format";
import { health, rowsOf } from "./keyspaces";
import { Filter, Loaded, passes, Settings } from "./parts";
import { usePolled } from "./poll";
import { href } from "./route";
import { type GroupState, type Keyspace, servesRedis, type Survey } from "./survey";

const PAGE = 100;

const ENGINES: Record<string, string> = {
  raft: "Each partition has a leader, which replicates its log to a majority.",
  ring: "Any replica accepts writes, and concurrent writes merge.",
  registers: "Each key has its own Paxos instance, and there is no leader.",
  ledger: "The members agree on signed transactions, and tolerate Byzantine faults.",
};

const GROUP_STATES: Record<GroupState, [tone: string, words: string]> = {
  serves: ["well", "available"], weak: ["trouble", "replica missing"], full: ["outage", "disk full"], unavailable: ["outage", "unavailable"],
};

export function KeyspaceList({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const [limit, setLimit] = useState(PAGE);
  const rows = rowsOf(survey).map((row) => ({ row, k: survey.keyspaces[row.place]! }))
    .filter(({ k }) => k.model !== "topic" && k.model !== "coordinator" && passes(params, `${k.name} ${k.engine} ${k.model}`));
  return (
    <div class="view">
      <h1>Keyspaces</h1>
      <div class="tools"><Filter label="Filter by name, engine or model" params={params} /></div>
      {rows.length ? (
        <section aria-label="Keyspaces">
          <div class="scroll"><table>
            <thead><tr><th>name</th><th>state</th><th>engine</th><th class="wide">model</th><th class="wide">durability</th><th class="wide">partitioning</th><th class="n wide">partitions</th><th class="n wide">replicas</th><th class="n">size</th></tr></thead>
            <tbody>
              {rows.slice(0, limit).map(({ row, k }) => (
                <tr key={k.id}>
                  <th scope="row"><a href={href(["keyspaces", k.name])}>{k.name}</a></th>
                  <td class={`state ${health(row).tone}`}>{health(row).words}</td>
                  <td>{k.engine}</td><td class="wide">{k.model || "metadata"}</td><td class="wide">{k.durability}</td><td class="wide">{k.partitions.split(":")[0]}</td>
                  <td class="n wide">{row.groups}</td><td class="n wide">{k.replicas}</td><td class="n">{bytes(row.bytes)}</td>
                </tr>
              ))}
            </tbody>
          </table></div>
          {rows.length > limit && <button class="more" onClick={() => setLimit(limit + PAGE)}>Show more keyspaces</button>}
        </section>
      ) : <p class="notice">No keyspace matches.</p>}
    </div>
  );
}

function NodeLinks({ ids }: { ids: number[] }): JSX.Element {
  return <>{ids.map((id, i) => <>{i > 0 && ", "}<a href={href(["nodes", id])} aria-label={`node ${id}`}>{id}</a></>)}</>;
}

/** The partitions of a keyspace or of a node. */
export function Partitions({ survey, groups }: { survey: Survey; groups: Survey["groups"] }): JSX.Element {
  const [limit, setLimit] = useState(20);
  return (
    <section aria-label="Partitions">
      <h2>{plural(groups.length, "partition")}</h2>
      {groups.length > 0 && (
        <div class="scroll"><table>
          <thead><tr><th>group</th><th>keyspace</th><th>state</th><th>leader</th><th>replicas on nodes</th><th class="n">most entries behind</th><th class="n">size</th></tr></thead>
          <tbody>
            {groups.slice(0, limit).map(([id, place, leader, state, size, behind, voters, learners, observers]) => (
              <tr key={id}>
                <th scope="row">{id}</th>
                <td>{survey.keyspaces[place]?.name}</td>
                <td class={`state ${GROUP_STATES[state][0]}`}>{GROUP_STATES[state][1]}</td>
                <td>{survey.keyspaces[place]?.leaderless ? "leaderless" : leader ? `node ${leader}` : "none"}</td>
                <td>
                  <NodeLinks ids={voters} />
                  {learners.length > 0 && <>; catching up: <NodeLinks ids={learners} /></>}
                  {observers.length > 0 && <>; observers: <NodeLinks ids={observers} /></>}
                </td>
                <td class="n">{state === "unavailable" ? "unknown" : behind}</td><td class="n">{state === "unavailable" && !size ? "unknown" : bytes(size)}</td>
              </tr>
            ))}
          </tbody>
        </table></div>
      )}
      {groups.length > limit && <button class="more" onClick={() => setLimit(limit + PAGE)}>Show more partitions</button>}
      {survey["groups-left-out"] > 0 && <p class="quiet">The page lacks {plural(survey["groups-left-out"], "partition")} of the cluster. <code>quorate group list</code> has them all.</p>}
    </section>
  );
}

function KeyspaceSettings({ name }: { name: string }): JSX.Element {
  const polled = usePolled("", () => getExact<{ keyspace: Record<string, unknown> }>(`/v1/keyspaces/${encodeURIComponent(name)}`));
  return (
    <section aria-label="Settings">
      <h2>Settings</h2>
      <Loaded polled={polled} what="the settings">{({ keyspace }) => {
        const { name: _name, groups: _groups, led: _led, changed: _changed, "backup-key": key, ...settings } = keyspace;
        return <Settings of={key ? { ...settings, "backup-key": "stored" } : settings} />;
      }}</Loaded>
    </section>
  );
}

/** A link to the view of the keyspace's own protocol, unless that is Redis's. */
export function OwnView({ keyspace: k }: { keyspace: Keyspace }): JSX.Element | null {
  if (k.topic) return <a href={href(["topics"], { topic: k.topic.name })}>Browse its records</a>;
  if (k.model === "bucket") return <a href={href(["buckets"], { bucket: k.name })}>Browse its objects</a>;
  return k.model === "etcd" ? <a href={href(["etcd"], { keyspace: k.name })}>Browse its revisions and leases</a> : null;
}

export function KeyspaceDetails({ survey, name }: { survey: Survey; name: string }): JSX.Element {
  const row = rowsOf(survey).find((r) => r.name === name);
  const k = row && survey.keyspaces[row.place];
  if (!row || !k) return <p class="notice">There is no keyspace “{name}”. <a href={href(["keyspaces"])}>Show all keyspaces</a></p>;
  return (
    <div class="view">
      <h1>Keyspace {name} <span class={`state ${health(row).tone}`}>{health(row).words}</span></h1>
      <p>Engine: <b>{k.engine}</b>. {ENGINES[k.engine]}</p>
      <p class="links">
        {servesRedis(k) && <><a href={href(["keys"], { keyspace: name })}>Browse its keys</a><a href={href(["console"], { keyspace: name })}>Run commands</a></>}
        <OwnView keyspace={k} />
      </p>
      <KeyspaceSettings name={name} />
      <Partitions survey={survey} groups={survey.groups.filter((g) => g[1] === row.place)} />
    </div>
  );
}
