/** What the page changes in a topic: it produces a record, and resets the offsets of a consumer group. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { plural } from "./format";
import { Input, Outcome, Select } from "./parts";
import { useAction } from "./poll";
import { commitOffsets, produce } from "./topic_api";
import { Consumers, exact, type Partition, type Report } from "./topics";

const BY_KEY = "by key";
export const ALL = "all";

export function numbersOf(report: Report): string[] {
  return report.partitions.map((p) => String(p.partition));
}

function headersOf(text: string): [string, string][] {
  return text.split("\n").filter((line) => line.trim()).map((line) => {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(`The header “${line}” is not like NAME=VALUE.`);
    return [line.slice(0, at), line.slice(at + 1)];
  });
}

export function Produce({ topic, report }: { topic: string; report: Report }): JSX.Element {
  const [form, set] = useState({ key: "", value: "", headers: "", partition: BY_KEY });
  const action = useAction();
  const send = (): void => action.run(async () =>
    `The record is in partition ${await produce(topic, form.partition === BY_KEY ? "" : form.partition, form.key, form.value, headersOf(form.headers))}.`);
  return (
    <section class="stack narrow" aria-label="Produce">
      <form class="tools" onSubmit={(e) => { e.preventDefault(); send(); }}>
        <Input label="Key" value={form.key} hint="none" onInput={(key) => set({ ...form, key })} />
        <Select label="Partition" names={[BY_KEY, ...numbersOf(report)]} value={form.partition} onChange={(partition) => set({ ...form, partition })} />
        <label class="whole-row">Value<textarea rows={8} value={form.value} onInput={(e) => set({ ...form, value: e.currentTarget.value })} spellcheck={false} /></label>
        <label class="whole-row">Headers<textarea rows={2} value={form.headers} placeholder="NAME=VALUE, one on each line" onInput={(e) => set({ ...form, headers: e.currentTarget.value })} spellcheck={false} /></label>
        <button type="submit" disabled={action.isBusy}>Produce record</button>
      </form>
      <Outcome action={action} />
    </section>
  );
}

const TARGETS = ["the start", "the end", "an offset"];

/** Undefined: the partition does not answer, or no offset has been typed. */
function targetIn({ start, end }: Partition, to: string, typed: string): number | undefined {
  if (start === undefined || end === undefined) return undefined;
  if (to !== "an offset") return to === "the start" ? start : end;
  return typed ? Math.min(end, Math.max(start, Number(typed))) : undefined;
}

function Reset({ topic, report }: { topic: string; report: Report }): JSX.Element {
  const [form, set] = useState({ group: report.consumers[0]?.group ?? "", partition: ALL, to: "the start", offset: "" });
  const action = useAction();
  const group = report.consumers.find((c) => c.group === form.group);
  const rows = report.partitions.filter((p) => form.partition === ALL || form.partition === String(p.partition))
    .map((p) => ({ partition: p.partition, now: group?.offsets.find((o) => o.partition === p.partition)?.offset, next: targetIn(p, form.to, form.offset) }));
  const reset = (): void => action.run(async () => {
    await commitOffsets(form.group, topic, rows.map((r) => [r.partition, r.next!]));
    return `Reset the offsets of ${plural(rows.length, "partition")}.`;
  });
  return (
    <section class="stack" aria-label="Reset offsets">
      <h2>Reset offsets</h2>
      <div class="tools">
        <Select label="Group" names={report.consumers.map((c) => c.group)} value={form.group} onChange={(to) => set({ ...form, group: to })} />
        <Select label="Partition" names={[ALL, ...numbersOf(report)]} value={form.partition} onChange={(partition) => set({ ...form, partition })} />
        <Select label="Move to" names={TARGETS} value={form.to} onChange={(to) => set({ ...form, to })} />
        {form.to === "an offset" && <Input label="Offset" size="medium" value={form.offset} onInput={(text) => set({ ...form, offset: text.replace(/\D/g, "") })} />}
      </div>
      <div class="scroll"><table>
        <thead><tr><th>partition</th><th class="n">committed</th><th class="n">after the reset</th></tr></thead>
        <tbody>{rows.map((r) => <tr key={r.partition}><th scope="row">{r.partition}</th><td class="n">{r.now === undefined ? "none" : exact(r.now)}</td><td class="n">{exact(r.next)}</td></tr>)}</tbody>
      </table></div>
      <p class="quiet">The group must have no members. Its consumers will repeat or skip the records in between.</p>
      <div class="tools"><button disabled={action.isBusy || rows.some((r) => r.next === undefined)} onClick={reset}>Reset offsets</button></div>
      <Outcome action={action} />
    </section>
  );
}

export function Groups({ topic, report }: { topic: string; report: Report }): JSX.Element {
  return <div class="halves"><Consumers report={report} />{report.consumers.length > 0 && <Reset topic={topic} report={report} />}</div>;
}
