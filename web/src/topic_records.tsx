/** Reads and follows the committed records of a topic. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { isDenied, reasonOf } from "./api";
import { bytes, dateTime } from "./format";
import { Facts, Loaded } from "./parts";
import type { Polled } from "./poll";
import { shown, shownKey } from "./resp";
import { readRecords, type TopicRecord } from "./topic_api";
import { exact, type Partition } from "./topics";
import { beginning, Text } from "./value";

const STEP_RECORDS = 100;
const RECORDS_MAX = 1000;
const BYTES_MAX = 32 << 20;
const EXCERPT_BYTES = 200;

interface Props {
  topic: string;
  partitions: Partition[];
  asOf: object; // changes whenever the ends of the partitions were polled
  start: "latest" | "oldest" | number; // an offset
  follows: boolean;
}

function sizeOf(r: TopicRecord): number {
  return [r.key, r.value, ...r.headers.flat()].reduce((sum, b) => sum + (b?.length ?? 0), 0);
}

/** The last records that fit the limits. */
function trimmed(records: TopicRecord[]): TopicRecord[] {
  let size = 0;
  const lastDropped = records.findLastIndex((r, i) => {
    size += sizeOf(r);
    return size > BYTES_MAX || records.length - i > RECORDS_MAX;
  });
  return records.slice(lastDropped + 1);
}

/** Only a partition whose end is ahead of the reader is read, so following a quiet topic adds nothing to the audit log. */
function useRecords({ topic, partitions, asOf, start, follows }: Props): Polled<TopicRecord[]> & { behind: number; more?: () => void } {
  const [state, set] = useState<Polled<TopicRecord[]>>({});
  const reader = useRef({ positions: new Map<number, number>(), hasBegun: false, isBusy: false, isMounted: true }).current;
  const count = Math.ceil(STEP_RECORDS / partitions.length);
  const positionIn = ({ partition, start: first = 0, end = 0 }: Partition): number =>
    Math.max(first, reader.positions.get(partition) ?? Math.min(end, start === "latest" ? end - count : start === "oldest" ? 0 : start));
  const step = async (): Promise<void> => {
    if (reader.isBusy) return;
    reader.isBusy = true;
    reader.hasBegun = true;
    const fresh: TopicRecord[] = [];
    let failure: Polled<TopicRecord[]> = {};
    for (const p of partitions) {
      if (p.end === undefined || !reader.isMounted || failure.denied) continue;
      const from = positionIn(p);
      try {
        const { next, records } = from < p.end ? await readRecords(topic, p.partition, from, count) : { next: from, records: [] };
        reader.positions.set(p.partition, next);
        fresh.push(...records);
      } catch (e) {
        failure = { problem: reasonOf(e), denied: isDenied(e) };
      }
    }
    if (partitions.length > 1) fresh.sort((a, b) => a.time - b.time);
    reader.isBusy = false;
    set((old) => ({ value: trimmed([...old.value ?? [], ...fresh]), ...failure }));
  };
  const behind = partitions.reduce((sum, p) => sum + Math.max(0, (p.end ?? 0) - positionIn(p)), 0);
  useEffect(() => {
    if (!reader.hasBegun || (follows && behind && !state.denied)) void step();
  }, [asOf]);
  useEffect(() => () => {
    reader.isMounted = false;
  }, []);
  return { ...state, behind, more: behind && !follows ? () => void step() : undefined };
}

function excerpt(b: Uint8Array | null): JSX.Element | string {
  return b ? shown(beginning(b, EXCERPT_BYTES)) : <span class="quiet">null</span>;
}

function Details({ record: r }: { record: TopicRecord }): JSX.Element {
  const headers = r.headers.map(([name, value]): [string, string] => [`header ${shownKey(name)}`, value ? shown(value) : "null"]);
  return (
    <section class="chosen stack" aria-label="Record">
      <h2>Partition {r.partition}, offset {r.offset}</h2>
      <Facts rows={[["time", dateTime(r.time)], ["key", r.key ? shown(r.key) : "null"], ["size", bytes(r.value?.length ?? 0)], ...headers]} />
      {r.value ? <Text key={`${r.partition} ${r.offset}`} value={r.value} /> : <p class="quiet">The value is null (a tombstone).</p>}
    </section>
  );
}

export function Records(props: Props): JSX.Element {
  const { partitions, start, follows } = props;
  const polled = useRecords(props);
  const [chosen, choose] = useState<TopicRecord>();
  const more = polled.more && <button class="more" onClick={polled.more}>Read newer records</button>;
  const silent = partitions.filter((p) => p.end === undefined).map((p) => p.partition);
  return (
    <div class="two wide-list">
      <section class="stack" aria-label="Records">
        {silent.length > 0 && <p class="notice outage">No leader answers for partition {silent.join(", ")}.</p>}
        <Loaded polled={polled} what="the records">{(records) => (
          <>
            {start === "latest" && more}
            {follows && polled.behind > STEP_RECORDS && <p class="quiet">The page is {exact(polled.behind)} offsets behind the end.</p>}
            <div class="scroll"><table class="list records">
              <thead><tr><th>offset</th><th class="n">partition</th><th class="wide">time</th><th>key</th><th>value</th></tr></thead>
              <tbody>
                {(start === "latest" ? records.toReversed() : records).map((r) => (
                  <tr key={`${r.partition} ${r.offset}`} class={r === chosen ? "chosen" : ""} onClick={() => choose(r)}>
                    <th scope="row"><button aria-pressed={r === chosen}>{r.offset}</button></th>
                    <td class="n">{r.partition}</td><td class="wide">{dateTime(r.time)}</td>
                    <td class="mono excerpt short">{excerpt(r.key)}</td><td class="mono excerpt">{excerpt(r.value)}</td>
                  </tr>
                ))}
              </tbody>
            </table></div>
            {!records.length && !polled.problem && <p class="quiet">There are no records here{follows && " yet"}.</p>}
            {start !== "latest" && more}
          </>
        )}</Loaded>
      </section>
      {chosen ? <Details record={chosen} /> : <section class="chosen empty"><p class="quiet">Select a record to see all of it.</p></section>}
    </div>
  );
}
