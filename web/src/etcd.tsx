/** An etcd keyspace: its keys at any revision, the versions of one key, and its leases. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type KeyCursor, keys, type Lease, leases, type Pair, versions } from "./etcd_api";
import { bytes, ms, plural } from "./format";
import { type Binary, fromBinary, toBinary } from "./key_scan";
import { Facts, Input, Loaded, More, Select, Switch } from "./parts";
import { usePaged, useSettled } from "./poll";
import { bytesOf, quoted, shownKey, split } from "./resp";
import { hrefWith, setParams } from "./route";
import type { Survey } from "./survey";
import { Text } from "./value";

const LEASE_KEYS_SHOWN = 5;

/** As etcdctl prints it. */
function leaseName(id: string): string {
  return id && BigInt(id).toString(16).padStart(16, "0");
}

function KeyList({ keyspace, prefix, revision, chosen }: { keyspace: string; prefix: string; revision: string; chosen?: Binary }): JSX.Element {
  const paged = usePaged<Pair, KeyCursor>((from) => keys(keyspace, toBinary(bytesOf(prefix)), revision, from));
  return (
    <section class="stack" aria-label="Keys">
      <Loaded polled={paged} what="the keys">{(pairs) => (
        <>
          <div class="scroll"><table class="list">
            <thead><tr><th>key</th><th class="n">version</th><th class="n">revision</th><th class="wide">lease</th></tr></thead>
            <tbody>
              {pairs.map((p) => (
                <tr key={p.key} class={p.key === chosen ? "chosen" : ""} onClick={() => setParams({ key: quoted(fromBinary(p.key)) })}>
                  <th scope="row"><button class="mono" aria-pressed={p.key === chosen}>{shownKey(fromBinary(p.key))}</button></th>
                  <td class="n">{p.version}</td><td class="n">{p.modified}</td><td class="mono wide">{leaseName(p.lease)}</td>
                </tr>
              ))}
            </tbody>
          </table></div>
          {!pairs.length && <p class="quiet">{prefix ? "No key has this prefix." : "There are no keys."}</p>}
          <More paged={paged}>Show more keys</More>
        </>
      )}</Loaded>
      {paged.denied && <p class="quiet">A list needs the right to read all keys with the prefix. Try a longer prefix.</p>}
    </section>
  );
}

function Versions({ keyspace, name, revision }: { keyspace: string; name: Binary; revision: string }): JSX.Element {
  const paged = usePaged<Pair, string>((from) => versions(keyspace, name, from ?? revision, !from));
  const [index, choose] = useState(0);
  return (
    <section class="chosen stack" aria-label="Value">
      <h2 class="key">{shownKey(fromBinary(name))}</h2>
      <Loaded polled={paged} what="the key">{(pairs) => {
        const pair = pairs[index];
        if (!pair) return <p class="quiet">This key does not exist{revision && ` at revision ${revision}`}.</p>;
        return (
          <>
            <Facts rows={[["version", pair.version], ["revision", `${pair.modified}, created at ${pair.created}`], ["lease", leaseName(pair.lease) || "none"]]} />
            <Text key={pair.modified} value={fromBinary(pair.value)} />
            <div class="scroll"><table class="list" aria-label="Versions">
              <thead><tr><th>history</th><th class="n">revision</th><th class="n">size</th></tr></thead>
              <tbody>
                {pairs.map((p, i) => (
                  <tr key={p.modified} class={i === index ? "chosen" : ""} onClick={() => choose(i)}>
                    <th scope="row"><button aria-pressed={i === index}>version {p.version}</button></th><td class="n">{p.modified}</td><td class="n">{bytes(p.value.length)}</td>
                  </tr>
                ))}
              </tbody>
            </table></div>
            <More paged={paged}>Show older versions</More>
            {paged.isWhole && pairs.at(-1)?.version !== "1" && <p class="quiet">Older versions have been compacted.</p>}
          </>
        );
      }}</Loaded>
    </section>
  );
}

function LeaseKeys({ keys: names }: Lease): JSX.Element {
  if (!names) return <span class="quiet">no permission</span>;
  return (
    <span class="links mono">
      {names.slice(0, LEASE_KEYS_SHOWN).map((k) => <a key={k} href={hrefWith({ show: null, revision: null, key: quoted(fromBinary(k)) })}>{shownKey(fromBinary(k))}</a>)}
      {names.length > LEASE_KEYS_SHOWN && <span>and {names.length - LEASE_KEYS_SHOWN} more</span>}
    </span>
  );
}

function Leases({ keyspace }: { keyspace: string }): JSX.Element {
  const paged = usePaged<Lease, string[]>((remaining) => leases(keyspace, remaining));
  return (
    <section class="stack" aria-label="Leases">
      <Loaded polled={paged} what="the leases">{(rows) => (
        <>
          <div class="scroll"><table>
            <thead><tr><th>lease</th><th class="n">granted for</th><th class="n">expires in</th><th>keys</th></tr></thead>
            <tbody>
              {rows.map((l) => (
                <tr key={l.id}><td class="mono">{leaseName(l.id)}</td><td class="n">{ms(1000 * l.granted)}</td><td class="n">{ms(1000 * l.left)}</td><td class="last"><LeaseKeys {...l} /></td></tr>
              ))}
            </tbody>
          </table></div>
          {!rows.length && <p class="quiet">There are no leases.</p>}
          <More paged={paged}>Show more leases</More>
        </>
      )}</Loaded>
    </section>
  );
}

export function Etcd({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const all = survey.keyspaces.filter((k) => k.etcd);
  const keyspace = params.get("keyspace") ?? all[0]?.name;
  const [prefix = "", revision = ""] = ["prefix", "revision"].map((p) => params.get(p) ?? "");
  const [settledPrefix, settledRevision] = [useSettled(prefix), useSettled(revision)];
  const [reads, setReads] = useState(0);
  if (!keyspace) return <p class="notice">The cluster has no etcd keyspace. A node that runs with <code>--etcd</code> creates one at the first request.</p>;
  const figures = all.find((k) => k.name === keyspace)?.etcd;
  const showsLeases = params.get("show") === "leases";
  const typedKey = split(params.get("key") ?? "")?.[0];
  const chosen = typedKey && toBinary(typedKey);
  return (
    <div class="view">
      <h1>etcd</h1>
      <div class="tools">
        <Select label="Keyspace" names={all.map((k) => k.name)} value={keyspace} onChange={(to) => setParams({ keyspace: to, key: null, revision: null })} />
        <Switch label="Content" chosen={showsLeases ? "Leases" : "Keys"} choices={[["Keys", { show: null }], ["Leases", { show: "leases" }]]} />
        {!showsLeases && <Input label="Prefix" value={prefix} hint="all, or /registry/" onInput={(to) => setParams({ prefix: to })} />}
        {!showsLeases && <Input label="At revision" size="medium" value={revision} hint="latest" onInput={(to) => setParams({ revision: to.replace(/\D/g, "") })} />}
        <button onClick={() => setReads(reads + 1)}>Refresh</button>
      </div>
      {figures?.revision !== undefined && (
        <p class="quiet">
          Revision {figures.revision}{figures.compacted ? `, compacted up to ${figures.compacted}` : ""} · {plural(figures.keys ?? 0, "key")} · {plural(figures.leases ?? 0, "lease")} · {plural(figures.watchers, "watcher")}
        </p>
      )}
      {showsLeases ? <Leases key={JSON.stringify([keyspace, reads])} keyspace={keyspace} /> : (
        <div class="two" key={JSON.stringify([keyspace, settledRevision, reads])}>
          <KeyList key={`list ${settledPrefix}`} keyspace={keyspace} prefix={settledPrefix} revision={settledRevision} chosen={chosen} />
          {chosen ? <Versions key={`key ${chosen}`} keyspace={keyspace} name={chosen} revision={settledRevision} /> : <section class="chosen empty"><p class="quiet">Select a key to see its value and history.</p></section>}
        </div>
      )}
    </div>
  );
}
