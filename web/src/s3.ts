/** The S3 operations of the page. A transfer is a series of requests that fit the limits of a relay. */
import { post, Refused } from "./api";
import { exchange, type HttpRequest, type HttpResponse } from "./http";
import type { Page } from "./poll";

const LIST_COUNT = 200;
const RANGE_BYTES = 3 << 20;
const PART_BYTES = 5 << 20; // the least that S3 allows
const PARTS_MAX = 10_000;

/** A folder has only a name, which ends with a slash. */
export interface Entry {
  name: string;
  size?: number;
  modified?: number;
}

export interface Stored {
  bucket: string;
  name: string;
  size: number;
  headers: Map<string, string>;
}

function targetOf(bucket: string, name: string, query: Record<string, string> = {}): string {
  const pairs = Object.entries(query).map(([n, value]) => `${n}=${encodeURIComponent(value)}`);
  return `/${encodeURIComponent(bucket)}/${name.split("/").map(encodeURIComponent).join("/")}${pairs.length ? "?" : ""}${pairs.join("&")}`;
}

/** Only the S3 port's own documents are parsed, and never an object. */
async function documentOf(r: HttpResponse): Promise<Element> {
  return new DOMParser().parseFromString(await r.body.text(), "application/xml").documentElement;
}

function field(parent: Element, name: string): string {
  return parent.querySelector(`:scope > ${name}`)?.textContent ?? "";
}

const WITHOUT_BODY: Record<number, string> = { 403: "Access denied.", 404: "The object does not exist." };

function refusal(status: number, error?: Element): Refused {
  return new Refused(status, error ? field(error, "Code") : "", (error && field(error, "Message")) || WITHOUT_BODY[status] || `The S3 port answered with status ${status}.`);
}

async function ask(request: HttpRequest): Promise<HttpResponse> {
  const r = (await exchange("/v1/s3", [request]))[0]!;
  if (r.status >= 300) throw refusal(r.status, r.body.size ? await documentOf(r) : undefined);
  return r;
}

/** A long operation reports its error after status 200. */
async function askForDocument(request: HttpRequest): Promise<Element> {
  const root = await documentOf(await ask(request));
  if (root.tagName === "Error") throw refusal(500, root);
  return root;
}

export async function list(bucket: string, prefix: string, token?: string): Promise<Page<Entry, string>> {
  const query = { "list-type": "2", delimiter: "/", "encoding-type": "url", "max-keys": String(LIST_COUNT), prefix, ...(token && { "continuation-token": token }) };
  const root = await askForDocument({ method: "GET", target: targetOf(bucket, "", query) });
  const decoded = (text: string): string => decodeURIComponent(text.replaceAll("+", " "));
  const folders = [...root.querySelectorAll("CommonPrefixes")].map((p) => ({ name: decoded(field(p, "Prefix")) }));
  const objects = [...root.querySelectorAll("Contents")].map((c) => ({ name: decoded(field(c, "Key")), size: Number(field(c, "Size")), modified: Date.parse(field(c, "LastModified")) }));
  return { rows: [...folders, ...objects], next: field(root, "NextContinuationToken") || undefined };
}

export async function describe(bucket: string, name: string): Promise<Stored> {
  const { headers } = await ask({ method: "HEAD", target: targetOf(bucket, name) });
  return { bucket, name, size: Number(headers.get("content-length")), headers };
}

/** The first `size` bytes. The blob's type makes a browser save it, whatever type the object has. */
export async function read(object: Stored, size: number, onProgress?: (bytes: number) => void): Promise<Blob> {
  const pieces: Blob[] = [];
  for (let at = 0; at < size; at += RANGE_BYTES) {
    onProgress?.(at);
    const headers = { Range: `bytes=${at}-${Math.min(at + RANGE_BYTES, size) - 1}`, "If-Match": object.headers.get("etag") ?? "*" };
    try {
      pieces.push((await ask({ method: "GET", target: targetOf(object.bucket, object.name), headers })).body);
    } catch (e) {
      throw e instanceof Refused && e.status === 412 ? new Error("The object has been replaced. Select it again.") : e;
    }
  }
  return new Blob(pieces, { type: "application/octet-stream" });
}

export async function write(bucket: string, name: string, file: Blob, mayReplace: boolean, onProgress: (bytes: number) => void): Promise<void> {
  const type = { "Content-Type": file.type || "application/octet-stream" };
  const condition = mayReplace ? undefined : { "If-None-Match": "*" };
  if (file.size > PARTS_MAX * PART_BYTES) throw new Error("The page uploads at most 48 GB in one object. Use an S3 client.");
  if (file.size <= PART_BYTES) {
    await ask({ method: "PUT", target: targetOf(bucket, name), headers: { ...type, ...condition }, body: file });
    return;
  }
  const uploadId = field(await askForDocument({ method: "POST", target: targetOf(bucket, name, { uploads: "" }), headers: type }), "UploadId");
  try {
    let parts = "";
    for (let at = 0, number = 1; at < file.size; at += PART_BYTES, number++) {
      onProgress(at);
      const stored = await ask({ method: "PUT", target: targetOf(bucket, name, { partNumber: String(number), uploadId }), body: file.slice(at, at + PART_BYTES) });
      parts += `<Part><PartNumber>${number}</PartNumber><ETag>${stored.headers.get("etag")}</ETag></Part>`;
    }
    const body = new Blob([`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`]);
    await askForDocument({ method: "POST", target: targetOf(bucket, name, { uploadId }), headers: condition, body });
  } catch (e) {
    await ask({ method: "DELETE", target: targetOf(bucket, name, { uploadId }) }).catch(() => undefined);
    throw e;
  }
}

export async function share(object: Stored, endpoint: URL, seconds: number): Promise<{ url: string; expires: number }> {
  const signed = await post<{ target: string; "expires-ms": number }>(`/v1/buckets/${encodeURIComponent(object.bucket)}/share`, { object: object.name, host: endpoint.host, seconds: String(seconds) });
  return { url: endpoint.origin + signed.target, expires: signed["expires-ms"] };
}
