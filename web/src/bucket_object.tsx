/** One object: its metadata and first bytes, a download, and a presigned URL. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { get } from "./api";
import { bytes, dateTime } from "./format";
import { Facts, Input, Loaded, Outcome, Select } from "./parts";
import { ONCE, useAction, usePolled } from "./poll";
import { bytesOf, shownKey } from "./resp";
import { describe, read, share, type Stored } from "./s3";
import { beginning, Text } from "./value";

const PREVIEW_BYTES = 16 << 10;
const DOWNLOAD_BYTES_MAX = 2 ** 30; // the browser holds the whole object before it saves it
const LIFETIMES: Record<string, number> = { "1 hour": 3600, "1 day": 86_400, "7 days": 604_800 };

interface Addresses {
  self: number;
  nodes: { id: number; listeners: { protocol: string; address: string }[] }[];
}

async function ownEndpoint(): Promise<string> {
  const { self, nodes } = await get<Addresses>("/v1/addresses");
  const address = nodes.find((n) => n.id === self)?.listeners.find((l) => l.protocol === "s3")?.address;
  return address ? `${location.protocol}//${address}` : "";
}

function Share({ object }: { object: Stored }): JSX.Element {
  const usual = usePolled("", ownEndpoint, ONCE).value;
  const [typed, setTyped] = useState<string>();
  const [lifetime, setLifetime] = useState("1 hour");
  const [url, setUrl] = useState("");
  const action = useAction();
  const endpoint = typed ?? usual ?? "";
  const create = (): void => action.run(async () => {
    setUrl("");
    if (!/^https?:\/\/[^/]+\/?$/.test(endpoint) || !URL.canParse(endpoint)) throw new Error("The S3 endpoint must be like https://HOST:PORT.");
    const link = await share(object, new URL(endpoint), LIFETIMES[lifetime]!);
    setUrl(link.url);
    return `Anyone can use this link, with your rights, until ${dateTime(link.expires)}.`;
  });
  return (
    <>
      <form class="tools" onSubmit={(e) => { e.preventDefault(); create(); }}>
        <Input label="S3 endpoint" value={endpoint} onInput={setTyped} />
        <Select label="Valid for" names={Object.keys(LIFETIMES)} value={lifetime} onChange={setLifetime} />
        <button disabled={!endpoint}>Create link</button>
      </form>
      <Outcome action={action} />
      {url && <input class="mono" aria-label="Link" readOnly value={url} onFocus={(e) => e.currentTarget.select()} />}
    </>
  );
}

function Download({ object }: { object: Stored }): JSX.Element {
  const action = useAction();
  const save = (): void => action.run(async (progress) => {
    if (object.size > DOWNLOAD_BYTES_MAX) throw new Error("The page downloads at most 1 GB. Create a link, and open that.");
    const link = document.createElement("a");
    link.href = URL.createObjectURL(await read(object, object.size, (done) => progress(`Downloading: ${bytes(done)} of ${bytes(object.size)}…`)));
    link.download = object.name.split("/").at(-1) || "object";
    link.click();
    URL.revokeObjectURL(link.href);
    return "";
  });
  return <><div class="tools"><button disabled={action.isBusy} onClick={save}>Download</button></div><Outcome action={action} /></>;
}

function Preview({ object }: { object: Stored }): JSX.Element {
  const polled = usePolled("", async () => new Uint8Array(await (await read(object, Math.min(object.size, PREVIEW_BYTES + 1))).arrayBuffer()), ONCE);
  return (
    <Loaded polled={polled} what="the content">{(value) => (
      <><Text value={beginning(value, PREVIEW_BYTES)} />{object.size > PREVIEW_BYTES && <p class="quiet">These are the first {bytes(PREVIEW_BYTES)}.</p>}</>
    )}</Loaded>
  );
}

function factsOf({ size, headers }: Stored): [string, string][] {
  const further = [...headers].filter(([name]) => /^(content-(type|encoding)|etag|x-amz-(meta-.*|expiration))$/.test(name));
  return [["size", `${bytes(size)}${size < 1024 ? "" : ` (${size.toLocaleString("en")} bytes)`}`], ["modified", dateTime(Date.parse(headers.get("last-modified") ?? ""))], ...further];
}

export function BucketObject({ bucket, name }: { bucket: string; name: string }): JSX.Element {
  const polled = usePolled("", () => describe(bucket, name), ONCE);
  return (
    <section class="chosen stack" aria-label="Object">
      <h2 class="key">{shownKey(bytesOf(name))}</h2>
      <Loaded polled={polled} what="the object">{(object) => (
        <><Facts rows={factsOf(object)} /><Download object={object} /><Share object={object} /><Preview object={object} /></>
      )}</Loaded>
    </section>
  );
}
