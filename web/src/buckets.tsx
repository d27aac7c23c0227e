/** The objects of a bucket, by folder, and uploads. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { Refused } from "./api";
import { BucketObject } from "./bucket_object";
import { bytes, dateTime, plural } from "./format";
import { Input, Loaded, More, Outcome, Select } from "./parts";
import { useAction, usePaged, useSettled } from "./poll";
import { bytesOf, shownKey } from "./resp";
import { hrefWith, setParams } from "./route";
import { type Entry, list, write } from "./s3";
import type { Survey } from "./survey";

function folderOf(prefix: string): string {
  return prefix.slice(0, prefix.lastIndexOf("/") + 1);
}

function Crumbs({ bucket, folder }: { bucket: string; folder: string }): JSX.Element {
  const names = folder.split("/").slice(0, -1);
  return (
    <p class="crumbs">
      <a href={hrefWith({ prefix: null, object: null })}>{bucket}</a>/
      {names.map((name, i) => <><a href={hrefWith({ prefix: `${names.slice(0, i + 1).join("/")}/`, object: null })}>{shownKey(bytesOf(name))}</a>/</>)}
    </p>
  );
}

function Objects({ bucket, prefix, chosen }: { bucket: string; prefix: string; chosen: string }): JSX.Element {
  const paged = usePaged<Entry, string>((token) => list(bucket, prefix, token));
  const folder = folderOf(prefix);
  const label = (name: string): string => shownKey(bytesOf(name.slice(folder.length)));
  return (
    <section class="stack" aria-label="Objects">
      <Crumbs bucket={bucket} folder={folder} />
      <Loaded polled={paged} what="the objects">{(entries) => (
        <>
          <div class="scroll"><table class="list">
            <thead><tr><th>name</th><th class="n">size</th><th class="wide">modified</th></tr></thead>
            <tbody>
              {entries.map(({ name, size, modified }) => (size === undefined ? (
                <tr key={`folder ${name}`} onClick={() => { location.hash = hrefWith({ prefix: name, object: null }); }}>
                  <th scope="row"><button>{label(name)}</button></th><td class="n quiet">folder</td><td class="wide" />
                </tr>
              ) : (
                <tr key={name} class={name === chosen ? "chosen" : ""} onClick={() => setParams({ object: name })}>
                  <th scope="row"><button class="mono" aria-pressed={name === chosen}>{label(name)}</button></th>
                  <td class="n">{bytes(size)}</td><td class="wide">{dateTime(modified ?? 0)}</td>
                </tr>
              )))}
            </tbody>
          </table></div>
          {!entries.length && paged.isWhole && <p class="quiet">{prefix ? "No object has this prefix." : "This bucket has no object that you may list."}</p>}
          <More paged={paged}>Show more objects</More>
        </>
      )}</Loaded>
    </section>
  );
}

export function Buckets({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const names = survey.keyspaces.filter((k) => k.model === "bucket").map((k) => k.name);
  const bucket = params.get("bucket") ?? names[0];
  const [prefix = "", object = ""] = ["prefix", "object"].map((p) => params.get(p) ?? "");
  const settled = useSettled(prefix);
  const [uploads, setUploads] = useState(0); // each one reads the list anew
  const [mayReplace, setMayReplace] = useState(false);
  const picker = useRef<HTMLInputElement>(null);
  const action = useAction();
  if (!bucket) return <p class="notice">The cluster has no bucket. <code>quorate ks create NAME model=bucket</code> creates one.</p>;
  const upload = (files: File[]): void => action.run(async (progress) => {
    try {
      for (const file of files) {
        const say = (done: number): void => progress(`Uploading ${file.name}: ${bytes(done)} of ${bytes(file.size)}…`);
        say(0);
        await write(bucket, folderOf(prefix) + file.name, file, mayReplace, say).catch((e) => {
          throw e instanceof Refused && e.name === "PreconditionFailed" ? new Error(`${file.name} exists. Select “Replace existing objects” to overwrite it.`) : e;
        });
      }
    } finally {
      setUploads((n) => n + 1);
    }
    return `Uploaded ${plural(files.length, "file")}.`;
  });
  return (
    <div class="view">
      <h1>Buckets</h1>
      <div class="tools">
        <Select label="Bucket" names={names} value={bucket} onChange={(to) => setParams({ bucket: to, prefix: null, object: null })} />
        <Input label="Prefix" value={prefix} hint="all, or logs/2027-" onInput={(to) => setParams({ prefix: to })} />
        <button disabled={action.isBusy} onClick={() => picker.current?.click()}>Upload files…</button>
        <input ref={picker} type="file" multiple hidden onChange={(e) => { upload([...e.currentTarget.files ?? []]); e.currentTarget.value = ""; }} />
        <label class="check"><input type="checkbox" checked={mayReplace} onChange={(e) => setMayReplace(e.currentTarget.checked)} />Replace existing objects</label>
      </div>
      <Outcome action={action} />
      <div class="two">
        <Objects key={JSON.stringify([bucket, settled, uploads])} bucket={bucket} prefix={settled} chosen={object} />
        {object ? <BucketObject key={JSON.stringify([bucket, object, uploads])} bucket={bucket} name={object} /> : <section class="chosen empty"><p class="quiet">Select an object to see, download or share it.</p></section>}
      </div>
    </div>
  );
}
