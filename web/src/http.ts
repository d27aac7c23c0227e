/** HTTP/1.1 for the etcd and S3 ports, whose requests and responses the admin port relays as bytes. */
import { relay } from "./api";

export interface HttpRequest {
  method: string;
  target: string;
  headers?: Record<string, string>;
  body?: Blob;
}

export interface HttpResponse {
  status: number;
  headers: Map<string, string>; // names in lower case
  body: Blob;
}

/** The responses to these requests, in their order. */
function parse(data: Uint8Array<ArrayBuffer>, requests: HttpRequest[]): HttpResponse[] {
  let at = 0;
  const take = (length: number): Uint8Array<ArrayBuffer> => {
    if (!(length >= 0 && at + length <= data.length)) throw new Error("The response broke off. The request may have been executed.");
    at += length;
    return data.subarray(at - length, at);
  };
  const line = (): string => new TextDecoder().decode(take(data.indexOf(10, at) + 1 - at || -1)).trimEnd();
  return requests.map(({ method }) => {
    const status = Number(line().split(" ")[1]);
    const headers = new Map<string, string>();
    for (let field = line(); field; field = line()) headers.set(field.slice(0, field.indexOf(":")).toLowerCase(), field.slice(field.indexOf(":") + 1).trim());
    const pieces = [];
    if (method !== "HEAD" && headers.has("transfer-encoding")) {
      for (let length = parseInt(line(), 16); length !== 0; length = parseInt(line(), 16)) pieces.push(take(length + 2).subarray(0, -2));
      line(); // neither port sends trailers
    } else if (method !== "HEAD") {
      pieces.push(take(Number(headers.get("content-length") ?? 0)));
    }
    return { status, headers, body: new Blob(pieces) };
  });
}

/** The requests share one connection, which the last of them closes. */
export async function exchange(route: string, requests: HttpRequest[]): Promise<HttpResponse[]> {
  const parts = requests.flatMap(({ method, target, headers, body }, i) => {
    const all = { Host: "127.0.0.1", "Content-Length": body?.size ?? 0, ...headers, ...(i === requests.length - 1 && { Connection: "close" }) };
    return [`${method} ${target} HTTP/1.1\r\n`, ...Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`), "\r\n", body ?? ""];
  });
  return requests.length ? parse(await relay(route, parts), requests) : [];
}
