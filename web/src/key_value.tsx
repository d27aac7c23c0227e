/** The value of one key, read in pieces. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { reasonOf } from "./api";
import { bytes, ms, plural } from "./format";
import { at, describe, items, JSON_TYPE, PAGE, type Key, type Source } from "./key_scan";
import { call, calls, quoted, RedisError, shown, shownKey, text, type Argument, type Reply } from "./resp";
import { Text } from "./value";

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
    }).catch((e) => setProblem(reasonOf(e)));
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
      <h2 class="key">{shownKey(item.name)}</h2>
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

/** The name may come from a URL, so the key may not exist. */
export function KeyValue({ source, name }: { source: Source; name: Uint8Array }): JSX.Element {
  const [item, setItem] = useState<Key>();
  const [problem, setProblem] = useState("");
  useEffect(() => {
    describe(source, [name]).then(([key]) => setItem(key), (e) => setProblem(reasonOf(e)));
  }, []);
  if (item && item.type !== "none") return <Value keyspace={source.keyspace} level={source.level} item={item} />;
  return (
    <section class="chosen" aria-label="Value">
      <h2 class="key">{shownKey(name)}</h2>
      {problem ? <p class="problem" role="alert">{problem}</p> : <p class="quiet">{item ? "This key does not exist." : "Loading…"}</p>}
    </section>
  );
}
