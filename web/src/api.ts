/** Asking the node that gave this page, and nobody else. */

export class Refused extends Error {
  constructor(readonly status: number, readonly name: string, reason: string) {
    super(reason);
  }
}

/** The node keeps no session. The credentials are only here, and are sent with each request. */
let authorization = "";
let asUser = ""; // the same, for the Redis port
let inFlight = new AbortController();

/** Forgets the credentials, and cancels all requests until the next login. Preact ends an unmounted page's polls only after a paint. */
export function logOut(): void {
  authorization = "";
  asUser = "";
  inFlight.abort();
}

export function logIn(user: string, password: string): void {
  const text = new TextEncoder().encode(`${user}:${password}`);
  logOut();
  inFlight = new AbortController();
  asUser = `&user=${encodeURIComponent(user)}&password=${encodeURIComponent(password)}`;
  authorization = `Basic ${btoa(String.fromCharCode(...text))}`;
}

export function isDenied(e: unknown): boolean {
  return e instanceof Refused && e.status === 403;
}

export function reasonOf(e: unknown): string {
  return e instanceof DOMException || e instanceof TypeError ? "This node does not answer." : (e as Error).message;
}

async function ask(path: string, init: RequestInit, patience: number): Promise<Response> {
  const headers: Record<string, string> = { "X-Quorate": "page" };
  if (authorization) headers["Authorization"] = authorization;
  const signal = AbortSignal.any([inFlight.signal, AbortSignal.timeout(patience)]);
  const r = await fetch(path, { ...init, headers, credentials: "omit", cache: "no-store", signal });
  if (r.ok) return r;
  const text = await r.text();
  if (r.status === 401) window.dispatchEvent(new CustomEvent("unauthorized", { detail: headers["Authorization"] !== undefined }));
  if (r.status === 403 && !text.startsWith("{"))
    throw new Refused(403, "FORBIDDEN", `The node refuses commands from a page at ${location.host}. Open the page by the node's IP address or its advertised name.`);
  try {
    const told = JSON.parse(text) as { error: string; reason: string };
    throw new Refused(r.status, told.error, told.reason);
  } catch (e) {
    throw e instanceof Refused ? e : new Refused(r.status, "FAILED", text.trim() || r.statusText);
  }
}

export async function get<T>(path: string): Promise<T> {
  return (await (await ask(path, {}, 5000)).json()) as T;
}

/** Like `get`, but an integer that a double would round is kept as text. */
export async function getExact<T>(path: string): Promise<T> {
  const keep = (_name: string, value: unknown, parsed?: { source?: string }): unknown =>
    (typeof value === "number" && value > Number.MAX_SAFE_INTEGER ? parsed?.source ?? value : value);
  return JSON.parse(await (await ask(path, {}, 5000)).text(), keep) as T;
}

/** A status document of any node, which this node fetches over the peer connection. */
export function getOf<T>(node: number, path: string): Promise<T> {
  return get<T>(`/v1/nodes/${node}/relay?path=${encodeURIComponent(path)}`);
}

/** Bytes as form data has them. */
function encoded(data: Uint8Array): string {
  let out = "";
  for (const b of data) {
    const plain = (b >= 48 && b <= 57) || (b >= 65 && b <= 90) || (b >= 97 && b <= 122) || b === 42 || b === 36 || b === 45 || b === 46 || b === 95 || b === 58;
    out += plain ? String.fromCharCode(b) : `%${b.toString(16).padStart(2, "0")}`;
  }
  return out;
}

export const REQUEST_BYTES_MAX = 7600; // of what the node takes, less keyspace and user

export async function redis(keyspace: string, requests: Uint8Array): Promise<Uint8Array> {
  const text = encoded(requests);
  if (text.length > REQUEST_BYTES_MAX) throw new Refused(413, "TOOBIG", "This page sends at most 8 KB at once. Use redis-cli for more.");
  const body = `keyspace=${encodeURIComponent(keyspace)}${asUser}&requests=${text}`;
  const r = await ask("/v1/redis", { method: "POST", body }, 12_000);
  return new Uint8Array(await r.arrayBuffer());
}
