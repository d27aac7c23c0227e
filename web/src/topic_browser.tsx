/** The view of one topic's content: its records, a form for a new one, and its consumer groups. */
import type { JSX } from "preact";
import { get } from "./api";
import { Input, Loaded, Select, Switch } from "./parts";
import { usePolled, useSettled } from "./poll";
import { setParams } from "./route";
import type { Survey } from "./survey";
import { ALL, Groups, numbersOf, Produce } from "./topic_forms";
import { Records } from "./topic_records";
import type { Report } from "./topics";

const EVERY = 1500;
const PARTITIONS_MAX = 32; // that are read together, each with a request of its own

function Reader({ topic, report, params }: { topic: string; report: Report; params: URLSearchParams }): JSX.Element {
  const partition = params.get("partition") ?? ALL;
  const from = params.get("from") ?? "latest";
  const offset = useSettled(params.get("offset") ?? "");
  const start = from === "offset" ? Number(offset) || 0 : from === "oldest" ? from : "latest";
  const follows = params.get("follow") === "1";
  const partitions = report.partitions.filter((p) => partition === ALL || partition === String(p.partition));
  return (
    <>
      <div class="tools">
        <Select label="Partition" names={[ALL, ...numbersOf(report)]} value={partition} onChange={(to) => setParams({ partition: to })} />
        <Select label="Start at" names={["latest", "oldest", "offset"]} value={from} onChange={(to) => setParams({ from: to })} />
        {from === "offset" && <Input label="First offset" size="medium" hint="0" value={params.get("offset") ?? ""} onInput={(to) => setParams({ offset: to.replace(/\D/g, "") })} />}
        <label class="check"><input type="checkbox" checked={follows} onChange={(e) => setParams({ follow: e.currentTarget.checked ? 1 : null })} />Follow</label>
      </div>
      {partitions.length > PARTITIONS_MAX && <p class="notice">These are the records of the first {PARTITIONS_MAX} partitions. Select any other partition to read it.</p>}
      <Records key={`${partition} ${start}`} topic={topic} partitions={partitions.slice(0, PARTITIONS_MAX)} asOf={report} start={start} follows={follows} />
    </>
  );
}

function Content({ topic, params }: { topic: string; params: URLSearchParams }): JSX.Element {
  const polled = usePolled("", () => get<Report>(`/v1/topics/${encodeURIComponent(topic)}`), EVERY);
  return (
    <Loaded polled={polled} what="the topic">{(report) => {
      switch (params.get("show")) {
        case "produce": return <Produce topic={topic} report={report} />;
        case "groups": return <Groups topic={topic} report={report} />;
        default: return <Reader topic={topic} report={report} params={params} />;
      }
    }}</Loaded>
  );
}

export function TopicBrowser({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const names = survey.keyspaces.flatMap((k) => k.topic?.name ?? []);
  const topic = params.get("topic") ?? names[0];
  if (!topic) return <p class="notice">The cluster has no topic. <code>quorate topic create NAME</code> creates one.</p>;
  const chosen = { produce: "Produce", groups: "Consumer groups" }[params.get("show") ?? ""] ?? "Records";
  return (
    <div class="view">
      <h1>Topics</h1>
      <div class="tools">
        <Select label="Topic" names={names} value={topic} onChange={(to) => setParams({ topic: to, partition: null, offset: null })} />
        <Switch label="Content" chosen={chosen} choices={[["Records", { show: null }], ["Produce", { show: "produce" }], ["Consumer groups", { show: "groups" }]]} />
      </div>
      <Content key={topic} topic={topic} params={params} />
    </div>
  );
}
