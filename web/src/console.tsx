/** Commands of Redis, each reply with what it took (Q.EXPLAIN, docs/reference/consistency.md). */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { plural, us } from "./format";
import { Level } from "./levels";
import { Select } from "./parts";
import { call, quoted, RedisError, split, Status, text, type Reply } from "./resp";

interface Said {
  id: number;
  keyspace: string;
  level: string;
  line: string;
  reply: string;
  failed: boolean;
  price: string;
}

interface Doc {
  name: string;
  summary: string;
}

/** As redis-cli prints it. */
function print(r: Reply, indent = ""): string {
  if (r === null) return "(nil)";
  if (typeof r === "number") return `(integer) ${r}`;
  if (r instanceof Status) return r.text;
  if (r instanceof RedisError) return `(error) ${r.text}`;
  if (r instanceof Uint8Array) return quoted(r).startsWith('"') ? quoted(r) : `"${quoted(r)}"`;
  if (!r.length) return "(empty array)";
  const width = String(r.length).length;
  return r.map((x, i) => `${i ? indent : ""}${String(i + 1).padStart(width)}) ${print(x, `${indent}${" ".repeat(width + 2)}`)}`).join("\n");
}

/** Of Q.EXPLAIN's names and values: who answered, how far it had to ask, how long it took. */
function price(told: Reply[]): string {
  const of = (name: string): Reply | undefined => told[told.findIndex((x, i) => i % 2 === 0 && text(x) === name) + 1];
  const n = (name: string): number => Number(text(of(name)));
  const on = of("on-disk-at");
  const disks = Array.isArray(on) && on.length ? `on disk at ${on.length === 1 ? "node" : "nodes"} ${on.map(text).join(", ")}` : "";
  const stale = n("stale-us") > 0 ? `${us(n("stale-us"))} old` : "";
  return [`${text(of("delivered"))} by node ${text(of("served-by"))}`, plural(n("round-trips"), "round trip"), disks, stale, us(n("total-us"))].filter(Boolean).join(" · ");
}

async function run(keyspace: string, level: string, line: string): Promise<Pick<Said, "reply" | "failed" | "price">> {
  const words = split(line);
  if (!words) return { reply: "A quote is not closed.", failed: true, price: "" };
  const asked = level ? ["AT", level, ...words] : words;
  const told = await call(keyspace, "Q.EXPLAIN", ...asked);
  if (Array.isArray(told) && text(told[0]) === "reply") return { reply: print(told[1] ?? null), failed: told[1] instanceof RedisError, price: price(told) };
  const plain = told instanceof RedisError && /q\.explain/i.test(told.text) ? await call(keyspace, ...words) : told; /* refused, so nothing was done yet */
  return { reply: print(plain), failed: plain instanceof RedisError, price: "" };
}

async function docs(keyspace: string): Promise<Doc[]> {
  const r = await call(keyspace, "COMMAND", "DOCS");
  if (!Array.isArray(r)) return [];
  const out: Doc[] = [];
  for (let i = 0; i + 1 < r.length; i += 2) {
    const of = r[i + 1];
    const at = Array.isArray(of) ? of.findIndex((x) => text(x) === "summary") : -1;
    out.push({ name: text(r[i]).toUpperCase(), summary: Array.isArray(of) ? text(of[at + 1]) : "" });
  }
  return out.sort((a, b) => a.name.localeCompare(b.name));
}

export function Console({ names, keyspace, onKeyspace }: { names: string[]; keyspace: string; onKeyspace: (name: string) => void }): JSX.Element {
  const [level, setLevel] = useState("");
  const [said, setSaid] = useState<Said[]>([]);
  const [line, setLine] = useState("");
  const [back, setBack] = useState(0); // lines back in the history
  const [busy, setBusy] = useState(false);
  const [known, setKnown] = useState<Doc[]>([]);
  const [picked, pick] = useState(0);
  const end = useRef<HTMLDivElement>(null);
  const input = useRef<HTMLInputElement>(null);
  const draft = useRef("");

  useEffect(() => {
    docs(keyspace).then(setKnown).catch(() => undefined);
    input.current?.focus({ preventScroll: true });
  }, []);
  useEffect(() => end.current?.scrollIntoView({ block: "nearest" }), [said]);

  const word = /^\s*(\S+)$/.exec(line)?.[1]?.toUpperCase() ?? "";
  const offered = word && !back ? known.filter((d) => d.name.startsWith(word) && d.name !== word).slice(0, 8) : [];
  const first = /^\s*(\S+)/.exec(line)?.[1]?.toUpperCase();
  const about = known.find((d) => d.name === first);

  const enter = async (): Promise<void> => {
    const asked = line.trim();
    if (!asked || busy) return;
    if (/^clear$/i.test(asked)) {
      setSaid([]);
      setLine("");
      return;
    }
    setBusy(true);
    setLine("");
    setBack(0);
    const result = await run(keyspace, level, asked).catch((e: Error) => ({ reply: e.message, failed: true, price: "" }));
    setSaid((old) => [...old.slice(-199), { id: (old.at(-1)?.id ?? 0) + 1, keyspace, level, line: asked, ...result }]);
    setBusy(false);
    input.current?.focus({ preventScroll: true });
  };
  const recall = (to: number): void => {
    if (to < 0 || to > said.length) return;
    if (back === 0) draft.current = line;
    setBack(to);
    setLine(to ? said[said.length - to]!.line : draft.current);
  };
  const onKey = (e: KeyboardEvent): void => {
    const choice = offered[Math.min(picked, offered.length - 1)];
    if (e.key === "Tab" && !e.shiftKey && choice) {
      e.preventDefault();
      setLine(`${choice.name} `);
      pick(0);
    } else if (e.key === "ArrowUp" || e.key === "ArrowDown") {
      e.preventDefault();
      const step = e.key === "ArrowUp" ? 1 : -1;
      if (offered.length) pick((picked - step + offered.length) % offered.length);
      else recall(back + step);
    } else if (e.key === "Escape") {
      setLine("");
    }
  };

  return (
    <div class="console">
      <form class="tools" onSubmit={(e) => e.preventDefault()}>
        <Select label="Keyspace" names={names} value={keyspace} onChange={onKeyspace} />
        <Level value={level} onChange={setLevel} />
      </form>
      <div class="said" role="log" aria-label="Replies" tabIndex={0}>
        {!said.length && <p class="quiet">Commands run on this node's Redis port, like those of any client. Tab completes a command, ↑ recalls earlier lines, and “clear” empties this list.</p>}
        {said.map((s) => (
          <div key={s.id}>
            <p class="line"><span class="quiet">{s.keyspace}&gt;{s.level && ` AT ${s.level}`}</span> {s.line}</p>
            <pre class={s.failed ? "failed" : ""}>{s.reply}</pre>
            {s.price && <p class="price">{s.price}</p>}
          </div>
        ))}
        <div ref={end} />
      </div>
      <form class="prompt" onSubmit={(e) => { e.preventDefault(); void enter(); }}>
        <span aria-hidden="true">{keyspace}&gt;</span>
        <input ref={input} value={line} aria-label="Command" placeholder="GET greeting" spellcheck={false} autocomplete="off" autocapitalize="off"
          role="combobox" aria-expanded={offered.length > 0} aria-controls="offered" onKeyDown={onKey}
          onInput={(e) => { setLine(e.currentTarget.value); setBack(0); pick(0); }} />
        <button type="submit" disabled={busy || !line.trim()}>{busy ? "Running…" : "Run"}</button>
      </form>
      <ul id="offered" class="offered" role="listbox" aria-label="Commands">
        {offered.map((d, i) => (
          <li key={d.name} role="option" aria-selected={i === picked} onPointerDown={(e) => { e.preventDefault(); setLine(`${d.name} `); }}>
            <b>{d.name}</b> {d.summary}
          </li>
        ))}
        {!offered.length && about && <li class="about"><b>{about.name}</b> {about.summary}</li>}
      </ul>
    </div>
  );
}
