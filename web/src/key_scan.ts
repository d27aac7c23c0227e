/** Lists keys in steps of bounded cost, whatever the size of the keyspace. */
import { bytesOf, call, calls, RedisError, text, type Argument, type Reply } from "./resp";

export const JSON_TYPE = "ReJSON-RL";
export const PAGE = 100;

const REQUESTS_MAX = 20; // of one step
const SPARSE_COUNT = 5000;
const RANGE_COUNT = 50; // Q.SCAN also returns the values

export interface Source {
  keyspace: string;
  level: string;
  isEtcd: boolean;
  isOrdered: boolean; // partitions=range
}

export interface Key {
  name: Uint8Array;
  type: string; // a Redis type, "etcd", "none" if the key is gone, or "?" if the node refused to tell
  ttl: number | null; // ms; -1: it stays; null: the node refused to tell
}

/** A string with one character for each byte. Such strings compare and split as the bytes do. */
export type Binary = string;

export function toBinary(b: Uint8Array): Binary {
  let out = "";
  for (const byte of b) out += String.fromCharCode(byte);
  return out;
}

export function fromBinary(s: Binary): Uint8Array {
  return Uint8Array.from(s, (c) => c.charCodeAt(0));
}

/** The glob pattern that matches only this text. */
export function literal(s: Binary): Binary {
  return s.replace(/[\\*?[\]]/g, "\\$&");
}

/** A typed pattern, in which \xNN is a byte. Text without a wildcard may occur anywhere in the key. */
export function globOf(typed: string): Binary {
  let hasWildcard = false;
  const glob = toBinary(bytesOf(typed)).replace(/\\x([0-9a-fA-F]{2})|\\([\\*?[\]])?|[*?[]/g, (all, hex?: string, escaped?: string) => {
    if (all[0] === "\\") return literal(hex ? String.fromCharCode(parseInt(hex, 16)) : escaped ?? all);
    hasWildcard = true;
    return all;
  });
  return hasWildcard || !glob ? glob : `*${glob}*`;
}

export function at(level: string, words: Argument[]): Argument[] {
  return level ? ["AT", level, ...words] : words;
}

export function items(r: Reply | undefined): Uint8Array[] {
  return Array.isArray(r) ? r.filter((x): x is Uint8Array => x instanceof Uint8Array) : [];
}

async function ask(source: Source, ...words: Argument[]): Promise<Reply[]> {
  const r = await call(source.keyspace, ...at(source.level, words));
  if (r instanceof RedisError) throw new Error(r.text);
  return Array.isArray(r) ? r : [];
}

export async function describe(source: Source, names: Uint8Array[]): Promise<Key[]> {
  if (source.isEtcd) return names.map((name) => ({ name, type: "etcd", ttl: null }));
  const replies = await calls(source.keyspace, names.flatMap((k) => [at(source.level, ["TYPE", k]), at(source.level, ["PTTL", k])]));
  return names.map((name, i) => {
    const [type, ttl] = [replies[2 * i], replies[2 * i + 1]];
    return { name, type: type instanceof RedisError ? "?" : text(type), ttl: typeof ttl === "number" ? ttl : null };
  });
}

/** Follows a SCAN cursor until `wanted` keys are found, the cursor is "0", or the requests of a step are used up. */
export async function scan(source: Source, glob: Binary, type: string, from: string, wanted: number): Promise<{ names: Uint8Array[]; cursor: string }> {
  const options = [...(glob ? ["MATCH", fromBinary(glob)] : []), ...(type ? ["TYPE", type] : [])];
  const names: Uint8Array[] = [];
  let cursor = from;
  let count = Math.min(wanted, 1000);
  for (let requests = 0; requests < REQUESTS_MAX && names.length < wanted; requests++) {
    const [next, found] = await ask(source, "SCAN", cursor, "COUNT", String(count), ...options);
    names.push(...items(found));
    cursor = text(next);
    if (cursor === "0") break;
    if (options.length && items(found).length < count / 10) count = Math.min(5 * count, SPARSE_COUNT);
  }
  return { names, cursor };
}

/** The first name after all names with this prefix. Empty: there is none. */
export function after(prefix: Binary): Binary {
  const stem = prefix.replace(/\xff+$/, "");
  return stem && stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}

/** The prefix of the subfolder of `prefix` that holds the name. Empty: the name is directly in the folder. */
export function subfolderOf(name: Binary, prefix: Binary, delimiter: Binary): Binary {
  const found = delimiter ? name.indexOf(delimiter, prefix.length) : -1;
  return found < 0 ? "" : name.slice(0, found + delimiter.length);
}

/** Lists a folder of an ordered keyspace, and jumps over the rest of each subfolder (a skip scan). `next` is null at the end. */
export async function skipScan(source: Source, prefix: Binary, delimiter: Binary, from: Binary): Promise<{ names: Uint8Array[]; next: Binary | null; skipped: Set<Binary> }> {
  const end = after(prefix);
  const names: Uint8Array[] = [];
  let next: Binary | null = from;
  const skipped = new Set<Binary>();
  for (let requests = 0; requests < REQUESTS_MAX && next !== null; requests++) {
    const [rest, pairs] = await ask(source, "Q.SCAN", fromBinary(next), fromBinary(end), "COUNT", String(RANGE_COUNT));
    const found = items(Array.isArray(pairs) ? pairs.filter((_, i) => i % 2 === 0) : []);
    const subfolder = found.length ? subfolderOf(toBinary(found.at(-1)!), prefix, delimiter) : "";
    names.push(...found);
    next = rest instanceof Uint8Array ? toBinary(rest) : null;
    if (!subfolder || !next?.startsWith(subfolder)) continue;
    skipped.add(subfolder);
    next = after(subfolder) === end ? null : after(subfolder);
  }
  return { names, next, skipped };
}
