/** Asking the node that gave this page, and nobody else. */

export class Refused extends Error {
  constructor(readonly status: number, readonly name: string, reason: string) {
    super(reason);
  }
}

/** A reverse proxy may serve the page under a path, which is then ahead of each route. */
export const BASE = location.pathname.replace(/\/$/, "");

/** The password is only here, and is sent with each request. For a reload, the tab stores the key of a session instead. */
let authorization = "";
let inFlight = new AbortController();

const SESSION = `session ${BASE}`;
interface Session {
  user: string;
  key: string;
}

function storedSession(): Session | null {
  return JSON.parse(sessionStorage.getItem(SESSION) ?? "null") as Session | null;
}

/** The user who was logged in before the reload. Empty: nobody was. */
export function resume(): string {
  const session = storedSession();
  if (session) authorization = `Session ${session.key}`;
  return session?.user ?? "";
}

/** Forgets the credentials, and cancels all requests until the next login. Preact ends an unmounted page's polls only after a paint. */
export function forget(): void {
  authorization = "";
  sessionStorage.removeItem(SESSION);
  inFlight.abort();
}

/** Also ends the session at the node, so that a copy of its key is worthless. */
export function logOut(): void {
  const session = storedSession();
  if (session) void send("/v1/session/end", { method: "POST", body: `key=${session.key}`, keepalive: true }).catch(() => undefined);
  forget();
}

/** False: the node has refused the password. */
export async function logIn(user: string, password: string): Promise<boolean> {
  const text = new TextEncoder().encode(`${user}:${password}`);
  logOut();
  inFlight = new AbortController();
  authorization = `Basic ${btoa(String.fromCharCode(...text))}`;
  try {
    sessionStorage.setItem(SESSION, await (await ask("/v1/session", { method: "POST" }, 5000)).text());
  } catch {
    // Unless the password was wrong, only a reload will need a new login.
  }
  return authorization !== "";
}

export function isDenied(e: unknown): boolean {
  return e instanceof Refused && e.status === 403;
}

export function reasonOf(e: unknown): string {
  return e instanceof DOMException || e instanceof TypeError ? "This node does not answer." : (e as Error).message;
}

/** A proxy may need its cookies. With X-Quorate, the node sends no challenge that would open the browser's login dialog. */
function send(path: string, init: RequestInit): Promise<Response> {
  const headers = { "X-Quorate": "page", ...(authorization && { Authorization: authorization }) };
  return fetch(BASE + path, { ...init, headers, credentials: "same-origin", cache: "no-store" });
}

async function ask(path: string, init: RequestInit, patience: number): Promise<Response> {
  const scheme = authorization.split(" ")[0];
  const r = await send(path, { ...init, signal: AbortSignal.any([inFlight.signal, AbortSignal.timeout(patience)]) });
  if (r.ok) return r;
  const text = await r.text();
  if (r.status === 401) window.dispatchEvent(new CustomEvent("unauthorized", { detail: scheme }));
  if (r.status === 403 && !text.startsWith("{"))
    throw new Refused(403, "FORBIDDEN", `The node refuses commands from a page at ${location.host}. Log in, or open the page by the node's IP address or its advertised name. A proxy must pass on Host or set X-Forwarded-Host.`);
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

export async function getText(path: string): Promise<string> {
  return (await ask(path, {}, 5000)).text();
}

export async function post<T>(path: string, form: Record<string, string>): Promise<T> {
  return (await (await ask(path, { method: "POST", body: new URLSearchParams(form) }, 12_000)).json()) as T;
}

/** Sends bytes to the node's etcd, Kafka or S3 port as the present user, and returns what comes back. */
export async function relay(path: string, requests: BlobPart[]): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await (await ask(path, { method: "POST", body: new Blob(requests) }, 100_000)).arrayBuffer());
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

export const REQUEST_BYTES_MAX = 48_000; // of what the node takes, less the keyspace

export async function redis(keyspace: string, requests: Uint8Array): Promise<Uint8Array> {
  const text = encoded(requests);
  if (text.length > REQUEST_BYTES_MAX) throw new Refused(413, "TOOBIG", "This page sends at most 48 KB at once. Use redis-cli for more.");
  const body = `keyspace=${encodeURIComponent(keyspace)}&same-user=1&requests=${text}`;
  const r = await ask("/v1/redis", { method: "POST", body }, 12_000);
  return new Uint8Array(await r.arrayBuffer());
}
