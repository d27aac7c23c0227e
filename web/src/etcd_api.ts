/** The reads of etcd's JSON API that the page makes. Revisions and lease ids stay text, because they have 64 bits. */
import { Refused } from "./api";
import { exchange } from "./http";
import { after, type Binary } from "./key_scan";
import type { Page } from "./poll";

const KEY_COUNT = 100;
const VERSION_COUNT = 10;
const LEASE_COUNT = 50;
const OUT_OF_RANGE = "11"; // gRPC's code, here for a compacted revision

export interface Pair {
  key: Binary;
  value: Binary;
  created: string;
  modified: string;
  version: string;
  lease: string; // empty: none
}

export interface Lease {
  id: string;
  granted: number; // seconds
  left: number;
  keys: Binary[] | null; // null: the user may not read all of them
}

/** The API leaves out members that are zero or empty. */
interface Range {
  header: { revision: string };
  kvs?: { key: string; value?: string; create_revision: string; mod_revision: string; version: string; lease?: string }[];
  more?: boolean;
}

async function calls<T>(keyspace: string, method: string, messages: object[]): Promise<(T | Refused)[]> {
  const requests = messages.map((m) => ({ method: "POST", target: `/v3/${method}`, body: new Blob([JSON.stringify(m)]) }));
  const responses = await exchange(`/v1/etcd?keyspace=${encodeURIComponent(keyspace)}`, requests);
  return Promise.all(responses.map(async ({ status, body }) => {
    const text = await body.text();
    if (status === 200) return JSON.parse(text) as T;
    const told = text.startsWith("{") ? JSON.parse(text) as { code: number; message: string } : { code: 0, message: text };
    return new Refused(status, String(told.code), told.message);
  }));
}

async function call<T>(keyspace: string, method: string, message: object): Promise<T> {
  const [reply] = await calls<T>(keyspace, method, [message]);
  if (reply instanceof Refused) throw reply;
  return reply!;
}

function pairsOf(range: Range): Pair[] {
  return (range.kvs ?? []).map((kv) => ({ key: atob(kv.key), value: atob(kv.value ?? ""), created: kv.create_revision, modified: kv.mod_revision, version: kv.version, lease: kv.lease ?? "" }));
}

export interface KeyCursor {
  key: Binary;
  revision: string;
}

/** Without values. All pages are of the first page's revision. */
export async function keys(keyspace: string, prefix: Binary, revision: string, from: KeyCursor = { key: prefix || "\0", revision }): Promise<Page<Pair, KeyCursor>> {
  const range = await call<Range>(keyspace, "kv/range", { key: btoa(from.key), range_end: btoa(after(prefix) || "\0"), revision: from.revision || "0", limit: KEY_COUNT, keys_only: true });
  const rows = pairsOf(range);
  return { rows, next: range.more && rows.length ? { key: `${rows.at(-1)!.key}\0`, revision: from.revision || range.header.revision } : undefined };
}

/** The versions of a key from `revision` backwards, until its creation or the compacted revision. */
export async function versions(keyspace: string, key: Binary, revision: string, isFirst: boolean): Promise<Page<Pair, string>> {
  const rows: Pair[] = [];
  let next = revision || "0";
  while (rows.length < VERSION_COUNT) {
    try {
      const [pair] = pairsOf(await call<Range>(keyspace, "kv/range", { key: btoa(key), revision: next }));
      if (pair) rows.push(pair);
      if (!pair || pair.version === "1") return { rows };
      next = String(BigInt(pair.modified) - 1n);
    } catch (e) {
      if (e instanceof Refused && e.name === OUT_OF_RANGE && (rows.length || !isFirst)) return { rows };
      throw e;
    }
  }
  return { rows, next };
}

/** The cursor is the ids that remain. */
export async function leases(keyspace: string, remaining?: string[]): Promise<Page<Lease, string[]>> {
  const ids = remaining ?? (await call<{ leases?: { ID: string }[] }>(keyspace, "lease/leases", {})).leases?.map((l) => l.ID) ?? [];
  const asked = ids.slice(0, LEASE_COUNT);
  const replies = await calls<{ TTL?: string; grantedTTL?: string; keys?: string[] }>(keyspace, "lease/timetolive", asked.flatMap((ID) => [{ ID }, { ID, keys: true }]));
  const rows = asked.map((id, i) => {
    const [times, withKeys] = [replies[2 * i]!, replies[2 * i + 1]!];
    if (times instanceof Refused) throw times;
    return { id, granted: Number(times.grantedTTL ?? 0), left: Number(times.TTL ?? 0), keys: withKeys instanceof Refused ? null : (withKeys.keys ?? []).map((k) => atob(k)) };
  });
  return { rows: rows.filter((l) => l.left >= 0), next: ids.length > LEASE_COUNT ? ids.slice(LEASE_COUNT) : undefined };
}
