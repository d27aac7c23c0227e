/** The keys of a keyspace, and what is in them. Reads alone: what changes something is typed into the console. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { bytes, ms, plural } from "./format";
import { Choice, Level } from "./levels";
import { call, calls, quoted, RedisError, shown, text, type Argument, type Reply } from "./resp";

interface Key {
  name: Uint8Array;
  id: string; // the same bytes, to compare
  type: string; // a Redis type, or "etcd"
  ttl: number | null; // ms; -1: it stays; null: the node refused to tell
}

const JSON_TYPE = "ReJSON-RL";
const TYPES = ["", "string", "hash", "list", "set", "zset", "stream", JSON_TYPE];
const PAGE = 100;

function at(level: string, words: Argument[]): Argument[] {
  return level ? ["AT", level, ...words] : words;
}

function refusal(r: Reply | undefined): string {
  return r instanceof RedisError ? r.text : "";
}

function ttlOf(r: Reply | undefined): number | null {
  return typeof r === "number" ? r : null;
}

function items(r: Reply | undefined): Uint8Array[] {
  return Array.isArray(r) ? r.filter((x): x is Uint8Array => x instanceof Uint8Array) : [];
}

/* ---- the value of one ---- */

interface Piece {
  rows: Uint8Array[][];
  next: string; // where to go on; empty: that was all
}

const HEADS: Record<string, string[]> = { hash: ["field", "value"], list: ["index", "element"], set: ["member"], zset: ["score", "member"], stream: ["id", "fields"] };
const SIZES: Record<string, [command: string, one: string, many: string]> = {
  hash: ["HLEN", "field", "fields"], list: ["LLEN", "element", "elements"], set: ["SCARD", "member", "members"], zset: ["ZCARD", "member", "members"], stream: ["XLEN", "entry", "entries"],
};

function pairs(flat: Uint8Array[]): Uint8Array[][] {
  return Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]);
}

async function piece(keyspace: string, level: string, key: Key, from: string): Promise<Piece> {
  const ask = async (...words: Argument[]): Promise<Reply> => {
    const r = await call(keyspace, ...at(level, words));
    if (r instanceof RedisError) throw new Error(r.text);
    return r;
  };
  const bytesOf = (s: string): Uint8Array => new TextEncoder().encode(s);
  const start = Number(from || 0);
  switch (key.type) {
    case "hash":
    case "set": {
      const r = await ask(key.type === "hash" ? "HSCAN" : "SSCAN", key.name, from || "0", "COUNT", String(PAGE));
      const [cursor, found] = Array.isArray(r) ? r : [];
      const next = text(cursor);
      return { rows: key.type === "hash" ? pairs(items(found)) : items(found).map((m) => [m]), next: next === "0" ? "" : next };
    }
    case "list": {
      const found = items(await ask("LRANGE", key.name, String(start), String(start + PAGE - 1)));
      return { rows: found.map((e, i) => [bytesOf(String(start + i)), e]), next: found.length === PAGE ? String(start + PAGE) : "" };
    }
    case "zset": {
      const found = pairs(items(await ask("ZRANGE", key.name, String(start), String(start + PAGE - 1), "WITHSCORES")));
      return { rows: found.map(([m, score]) => [score!, m!]), next: found.length === PAGE ? String(start + PAGE) : "" };
    }
    case "stream": {
      const r = await ask("XRANGE", key.name, from ? `(${from}` : "-", "+", "COUNT", String(PAGE));
      const found = (Array.isArray(r) ? r : []).map((e) => (Array.isArray(e) ? [items([e[0] ?? null])[0]!, bytesOf(pairs(items(e[1])).map(([f, v]) => `${quoted(f!)}=${quoted(v!)}`).join(" "))] : []));
      return { rows: found, next: found.length === PAGE ? shown(found.at(-1)![0]!) : "" };
    }
    case "etcd":
    case JSON_TYPE:
      return { rows: items([await ask(key.type === JSON_TYPE ? "JSON.GET" : "GET", key.name)]).map((value) => [value]), next: "" };
    default: {
      const value = await ask("GETRANGE", key.name, String(start), String(start + 65535));
      return { rows: value instanceof Uint8Array ? [[value]] : [], next: value instanceof Uint8Array && value.length === 65536 ? String(start + 65536) : "" };
    }
  }
}

function hex(b: Uint8Array): string {
  const lines = [];
  for (let i = 0; i < b.length; i += 16) {
    const row = [...b.subarray(i, i + 16)];
    const digits = row.map((x) => x.toString(16).padStart(2, "0")).join(" ").padEnd(48);
    lines.push(`${i.toString(16).padStart(6, "0")}  ${digits} ${row.map((x) => (x >= 32 && x < 127 ? String.fromCharCode(x) : "·")).join("")}`);
  }
  return lines.join("\n");
}

function asJson(t: string): string | null {
  if (!/^\s*[[{]/.test(t)) return null;
  try {
    return JSON.stringify(JSON.parse(t), null, 2);
  } catch {
    return null;
  }
}

function Text({ value }: { value: Uint8Array }): JSX.Element {
  const plain = shown(value);
  const json = asJson(plain);
  const [how, set] = useState("");
  const chosen = how || (json ? "JSON" : "text");
  return (
    <>
      <div class="ways" role="group" aria-label="Show as">
        {["text", ...(json ? ["JSON"] : []), "hex"].map((w) => (
          <button key={w} aria-pressed={chosen === w} onClick={() => set(w)}>{w}</button>
        ))}
      </div>
      <pre class="value" tabIndex={0}>{chosen === "hex" ? hex(value) : chosen === "JSON" && json ? json : plain || "(empty)"}</pre>
    </>
  );
}

function Value({ keyspace, level, item }: { keyspace: string; level: string; item: Key }): JSX.Element {
  const [rows, setRows] = useState<Uint8Array[][]>([]);
  const [next, setNext] = useState("");
  const [facts, setFacts] = useState<string[]>([]);
  const place = useRef<HTMLElement>(null);
  const [problem, setProblem] = useState("");
  const more = (from: string, before: Uint8Array[][]): void => {
    piece(keyspace, level, item, from).then((p) => {
      const joined = item.type === "string" && before[0] && p.rows[0] ? [[new Uint8Array([...before[0][0]!, ...p.rows[0][0]!])]] : [...before, ...p.rows];
      setRows(joined);
      setNext(p.next);
    }).catch((e: Error) => setProblem(e.message));
  };
  useEffect(() => {
    const size = SIZES[item.type];
    place.current?.scrollIntoView({ block: "nearest" });
    more("", []);
    if (item.type === "etcd") return;
    calls(keyspace, [["MEMORY", "USAGE", item.name], ["OBJECT", "ENCODING", item.name], [size?.[0] ?? "STRLEN", item.name]].map((w) => at(level, w))).then(([memory, encoding, length]) => {
      const n = Number(length instanceof RedisError ? 0 : length);
      setFacts([...(item.type === JSON_TYPE ? [] : [size ? plural(n, size[1], size[2]) : bytes(n)]), ...(typeof memory === "number" ? [`${bytes(memory)} of memory`] : []), ...(encoding instanceof Uint8Array ? [text(encoding)] : [])]);
    }).catch(() => undefined);
  }, []);
  const heads = HEADS[item.type];
  return (
    <section class="chosen" aria-label="Value" ref={place}>
      <h2 class="key">{shown(item.name)}</h2>
      <p class="quiet">{[item.type, ...facts, item.ttl === null ? "expiry unknown" : item.ttl < 0 ? "does not expire" : `expires in ${ms(item.ttl)}`].join(" · ")}</p>
      {problem && <p class="problem" role="alert">{problem}</p>}
      {!heads && rows[0]?.[0] && <Text value={rows[0][0]} />}
      {heads && (
        <div class="scroll">
          <table class="list">
            <thead><tr>{heads.map((h) => <th key={h}>{h}</th>)}</tr></thead>
            <tbody>{rows.map((r, i) => <tr key={i}>{r.map((c, k) => <td key={k} class={k === r.length - 1 ? "mono last" : "mono"}>{shown(c)}</td>)}</tr>)}</tbody>
          </table>
        </div>
      )}
      {next && <button class="more" onClick={() => more(next, rows)}>Show more</button>}
    </section>
  );
}

/* ---- the list ---- */

export function Keys({ names, keyspace, isEtcd, onKeyspace }: { names: string[]; keyspace: string; isEtcd: boolean; onKeyspace: (name: string) => void }): JSX.Element {
  const [level, setLevel] = useState("");
  const [pattern, setPattern] = useState("");
  const [type, setType] = useState("");
  const [keys, setKeys] = useState<Key[]>([]);
  const [cursor, setCursor] = useState("0");
  const [chosen, choose] = useState<Key | null>(null);
  const [problem, setProblem] = useState("");
  const [busy, setBusy] = useState(false);
  const round = useRef(0); // answers to an older question are dropped

  const scan = async (from: string, before: Key[]): Promise<void> => {
    const mine = ++round.current;
    const fits = pattern && !/[*?[]/.test(pattern) ? `*${pattern}*` : pattern;
    const found: Uint8Array[] = [];
    let at_ = from;
    setBusy(true);
    setProblem("");
    try {
      /* A pattern may fit few of many: go on for a while, then let people decide. */
      for (let looks = 0; looks < 20 && found.length < PAGE; looks++) {
        const words = ["SCAN", at_, "COUNT", fits ? "1000" : String(PAGE), ...(fits ? ["MATCH", fits] : []), ...(type ? ["TYPE", type] : [])];
        const r = await call(keyspace, ...at(level, words));
        if (r instanceof RedisError) throw new Error(r.text);
        const [next, some] = Array.isArray(r) ? r : [];
        found.push(...items(some));
        at_ = text(next);
        if (at_ === "0") break;
      }
      const told = isEtcd ? [] : await calls(keyspace, found.flatMap((k) => [at(level, ["TYPE", k]), at(level, ["PTTL", k])]));
      if (mine !== round.current) return;
      const known = new Set(before.map((k) => k.id));
      const fresh = found.map((name, i) => ({ name, id: quoted(name), type: isEtcd ? "etcd" : refusal(told[2 * i]) ? "?" : text(told[2 * i]), ttl: ttlOf(told[2 * i + 1]) }))
        .filter((k) => k.type !== "none" && !known.has(k.id) && known.add(k.id))
        .sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true }));
      setKeys([...before, ...fresh]);
      setCursor(at_);
    } catch (e) {
      if (mine !== round.current) return;
      setProblem((e as Error).message);
      setKeys(before);
      setCursor(from);
    } finally {
      if (mine === round.current) setBusy(false);
    }
  };
  useEffect(() => {
    round.current++;
    setKeys([]);
    setCursor("0");
  }, [keyspace]);
  useEffect(() => {
    const timer = setTimeout(() => {
      choose(null);
      void scan("0", []);
    }, pattern ? 250 : 0);
    return () => clearTimeout(timer);
  }, [keyspace, isEtcd, level, pattern, type]);

  return (
    <div class="keys">
      <form class="tools" onSubmit={(e) => e.preventDefault()}>
        <Choice names={names} value={keyspace} onChange={onKeyspace} />
        <label class="grow">Key pattern<input type="search" value={pattern} placeholder="all, or user:*" onInput={(e) => setPattern(e.currentTarget.value)} spellcheck={false} autocomplete="off" /></label>
        <label>Type<select value={type} onChange={(e) => setType(e.currentTarget.value)}>{TYPES.map((t) => <option key={t} value={t}>{t || "any"}</option>)}</select></label>
        <Level value={level} onChange={setLevel} />
      </form>
      {problem && (
        <p class="problem" role="alert">
          {problem} {/NOQUORUM|UNKNOWN|no answer/.test(problem) && level !== "local" && <button onClick={() => setLevel("local")}>Read at local instead</button>}
        </p>
      )}
      <div class="two">
        <section aria-label="Keys" aria-busy={busy}>
          <div class="scroll">
            <table class="list">
              <thead><tr><th>key</th><th>type</th><th class="n">expires in</th></tr></thead>
              <tbody>
                {keys.map((k) => (
                  <tr key={k.id} class={chosen?.id === k.id ? "chosen" : ""} onClick={() => choose(k)}>
                    <th scope="row"><button class="mono" aria-pressed={chosen?.id === k.id}>{shown(k.name)}</button></th>
                    <td>{k.type}</td>
                    <td class="n">{k.ttl === null ? "unknown" : k.ttl < 0 ? "" : ms(k.ttl)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
          {!keys.length && !busy && !problem && <p class="quiet">{pattern || type ? "No key matches." : "This keyspace is empty."}</p>}
          {cursor !== "0" && <button class="more" disabled={busy} onClick={() => void scan(cursor, keys)}>{busy ? "Searching…" : "Show more keys"}</button>}
        </section>
        {chosen ? <Value key={`${keyspace} ${level} ${chosen.id}`} keyspace={keyspace} level={level} item={chosen} /> : <section class="chosen empty"><p class="quiet">Select a key to see its value.</p></section>}
      </div>
    </div>
  );
}
