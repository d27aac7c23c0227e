/** The keys of a keyspace, as a list or a prefix tree. Reads alone: what changes something is typed into the console. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { reasonOf } from "./api";
import { ms } from "./format";
import { describe, globOf, JSON_TYPE, type Key, PAGE, scan, type Source, toBinary } from "./key_scan";
import { type BrowserProps, KeyTree } from "./key_tree";
import { KeyValue } from "./key_value";
import { Level } from "./levels";
import { Select, Switch } from "./parts";
import { useSettled } from "./poll";
import { bytesOf, quoted, shownKey, split } from "./resp";
import { setParams } from "./route";
import type { Keyspace } from "./survey";

const TYPES = ["", "string", "hash", "list", "set", "zset", "stream", JSON_TYPE];

function KeyList({ source, glob, type, chosen, onChoose, onProblem }: BrowserProps): JSX.Element {
  const [keys, setKeys] = useState<(Key & { id: string })[]>([]);
  const [cursor, setCursor] = useState<string>(); // absent until a scan has succeeded
  const [busy, setBusy] = useState(true);
  const isMounted = useRef(true);
  const more = async (): Promise<void> => {
    setBusy(true);
    onProblem("");
    try {
      const found = await scan(source, glob, type, cursor ?? "0", PAGE);
      const known = new Set(keys.map((k) => k.id));
      const fresh = (await describe(source, found.names)).map((k) => ({ ...k, id: toBinary(k.name) }))
        .filter((k) => k.type !== "none" && !known.has(k.id) && known.add(k.id))
        .sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true }));
      setKeys([...keys, ...fresh]);
      setCursor(found.cursor);
    } catch (e) {
      if (isMounted.current) onProblem(reasonOf(e));
    }
    setBusy(false);
  };
  useEffect(() => {
    void more();
    return () => {
      isMounted.current = false;
    };
  }, []);
  return (
    <section aria-label="Keys" aria-busy={busy}>
      <div class="scroll">
        <table class="list">
          <thead><tr><th>key</th><th>type</th><th class="n">expires in</th></tr></thead>
          <tbody>
            {keys.map((k) => (
              <tr key={k.id} class={chosen === k.id ? "chosen" : ""} onClick={() => onChoose(k.name)}>
                <th scope="row"><button class="mono" aria-pressed={chosen === k.id}>{shownKey(k.name)}</button></th>
                <td>{k.type}</td>
                <td class="n">{k.ttl === null ? "unknown" : k.ttl < 0 ? "" : ms(k.ttl)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {!cursor && busy && <p class="quiet" role="status">Loading keys…</p>}
      {!keys.length && cursor && <p class="quiet">{cursor !== "0" ? "No match so far." : glob || type ? "No key matches." : "This keyspace is empty."}</p>}
      {cursor && cursor !== "0" && <button class="more" aria-disabled={busy} onClick={() => busy || void more()}>{busy ? "Searching…" : "Show more keys"}</button>}
    </section>
  );
}

export function Keys({ names, name, keyspace, params }: { names: string[]; name: string; keyspace?: Keyspace; params: URLSearchParams }): JSX.Element {
  const [pattern = "", type = "", level = ""] = ["pattern", "type", "level"].map((p) => params.get(p) ?? "");
  const source: Source = { keyspace: name, level, isEtcd: Boolean(keyspace?.etcd), isOrdered: keyspace?.partitions === "range" };
  const usualDelimiter = source.isEtcd ? "/" : ":";
  const delimiter = params.get("delimiter") || usualDelimiter;
  const isTree = params.get("as") === "tree";
  const chosen = split(params.get("key") ?? "")?.[0];
  const glob = globOf(useSettled(pattern));
  const [problem, setProblem] = useState("");
  const listing = JSON.stringify([source, glob, type, delimiter]); // a change starts the listing anew
  const props: BrowserProps = { source, glob, type, chosen: chosen ? toBinary(chosen) : null, onChoose: (key) => setParams({ key: quoted(key) }), onProblem: setProblem };
  return (
    <div class="keys">
      <form class="tools" onSubmit={(e) => e.preventDefault()}>
        <Select label="Keyspace" names={names} value={name} onChange={(to) => setParams({ keyspace: to, key: null })} />
        <label class="grow">Key pattern<input type="search" value={pattern} placeholder="all, or user:*" onInput={(e) => setParams({ pattern: e.currentTarget.value })} spellcheck={false} autocomplete="off" /></label>
        <label>Type<select value={type} onChange={(e) => setParams({ type: e.currentTarget.value })}>{TYPES.map((t) => <option key={t} value={t}>{t || "any"}</option>)}</select></label>
        <Level value={level} onChange={(to) => setParams({ level: to })} />
        {isTree && <label class="short">Delimiter<input value={params.get("delimiter") ?? ""} placeholder={usualDelimiter} onInput={(e) => setParams({ delimiter: e.currentTarget.value })} spellcheck={false} autocomplete="off" /></label>}
        <Switch label="Layout" chosen={isTree ? "Tree" : "List"} choices={[["List", { as: null }], ["Tree", { as: "tree" }]]} />
      </form>
      {problem && (
        <p class="problem" role="alert">
          {problem.startsWith("NOPERM") && <b>No permission: </b>}
          {problem} {/NOQUORUM|UNKNOWN|no answer/.test(problem) && level !== "local" && <button onClick={() => setParams({ level: "local" })}>Read at local instead</button>}
        </p>
      )}
      <div class="two">
        {isTree ? <KeyTree key={listing} {...props} delimiter={toBinary(bytesOf(delimiter))} /> : <KeyList key={listing} {...props} />}
        {chosen ? <KeyValue key={JSON.stringify([source, props.chosen])} source={source} name={chosen} /> : <section class="chosen empty"><p class="quiet">Select a key to see its value.</p></section>}
      </div>
    </div>
  );
}
