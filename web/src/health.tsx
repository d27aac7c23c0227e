/** Is the cluster well, and if not, what to do: every sentence is the node's own, as `quorate status` and `why-unavailable` print it. */
import type { JSX } from "preact";
import { bytes, capitalized, list, ms, plural } from "./format";
import type { Move, Survey } from "./survey";

export type Tone = "well" | "note" | "trouble" | "outage";

/** `isOutdated`: the node no longer answers, so the survey says nothing about the present. */
export function verdict(s: Survey, isOutdated: boolean): { tone: Tone; words: string } {
  if (isOutdated) return { tone: "trouble", words: "The cluster's state is unknown" };
  const all = s["groups-serving"] + s["groups-full"] + s["groups-unavailable"];
  const down = s["groups-unavailable"];
  if (down && down === all) return { tone: "outage", words: "No key can be read or written" };
  if (down) return { tone: "outage", words: "Some keys cannot be read or written" };
  if (s["groups-full"]) return { tone: "outage", words: "Some keys cannot be written: disks are full" };
  if (s.tolerance.keyspaces.some((k) => k.missing && k["stop-nodes"] < 0)) return { tone: "outage", words: "Some requests fail" };
  if (s["groups-weak"] || s.tolerance.keyspaces.some((k) => k.missing)) return { tone: "trouble", words: "All keys are available, with reduced redundancy" };
  if (s.warnings.some((w) => w.kind !== "note")) return { tone: "trouble", words: "All keys are available, with warnings" };
  if (s.tolerance.unknown) return { tone: "note", words: "All keys are available, and the redundancy is unknown" };
  return { tone: "well", words: "The cluster is healthy" };
}

/** Flags of commands stay whole at the end of a line. */
function Sentence({ text }: { text: string }): JSX.Element {
  return <>{text.split(/(--[a-z-]+)/).map((part, i) => (i % 2 ? <span class="whole">{part}</span> : part))}</>;
}

/** Who is missing, once; then what that means for which groups. */
function Missing({ survey }: { survey: Survey }): JSX.Element {
  const members = new Set(survey.why.filter((w) => w.part === "member").map((w) => w.text));
  const groups: { text: string; works: string }[] = [];
  for (const { part, text } of survey.why) {
    if (part === "groups") groups.push({ text, works: "" });
    if (part === "works" && groups.length) groups.at(-1)!.works = text;
  }
  const works = [...new Set(groups.map((g) => g.works))].filter((w) => w !== "everything");
  return (
    <>
      {[...members].sort((a, b) => a.localeCompare(b, "en", { numeric: true })).map((m) => <p class="member" key={m}>{m}</p>)}
      {groups.map((g) => (
        <div class="wrong" key={g.text}>
          <p>{g.text}</p>
          {works.length > 1 && g.works !== "everything" && <p class="quiet">Still works: {g.works}</p>}
        </div>
      ))}
      {works.length === 1 && <p class="quiet wrong">Still works{groups.some((g) => g.works === "everything") ? " where there is no quorum" : ""}: {works[0]}</p>}
    </>
  );
}

export function Health({ survey, isOutdated }: { survey: Survey; isOutdated: boolean }): JSX.Element {
  const { tone, words } = verdict(survey, isOutdated);
  const headline = survey.why.find((w) => w.part === "headline")?.text ?? "";
  const remedies = survey.why.filter((w) => w.part === "remedy");
  const order = { outage: 0, trouble: 1, note: 2 };
  const warnings = [...survey.warnings].sort((a, b) => order[a.kind] - order[b.kind]);
  const left = survey["warnings-left-out"];
  return (
    <section class={`health ${tone}`} aria-label="Health">
      <div class="verdict" role="status">
        <span class="lamp" aria-hidden="true" />
        <div>
          <h1>{words}</h1>
          <p class="quiet">{isOutdated ? `Last known: ${headline}` : capitalized(headline)}.</p>
          {!isOutdated && <p class="quiet">{capitalized(survey["tolerance-text"])}.</p>}
          {!isOutdated && survey["schedules-text"]?.split("\n").map((line) => <p class="quiet" key={line}>{capitalized(line)}.</p>)}
        </div>
      </div>
      {remedies.length > 0 && (
        <div class="columns">
          <div>
            <h2>What to do</h2>
            <ol class="remedies">
              {remedies.map((r) => (
                <li key={r.text}><Sentence text={r.text} /></li>
              ))}
            </ol>
          </div>
          <div>
            <h2>What is missing</h2>
            <Missing survey={survey} />
          </div>
        </div>
      )}
      {warnings.length > 0 && (
        <div class="warnings">
          <h2>{plural(survey.warnings.length + left, "warning")}</h2>
          <ul>
            {warnings.map((w) => (
              <li key={w.text.replace(/\d+(\.\d+)? (ms|s|min|h)\b/, "")} class={w.kind}>
                <span class="mark" role="img" aria-label={w.kind} />
                <span><Sentence text={w.text} /></span>
              </li>
            ))}
            {left > 0 && <li class="note">and {left} more: quorate status lists them</li>}
          </ul>
        </div>
      )}
    </section>
  );
}

function describe(m: Move): string {
  const way = m.from && m.to ? `node ${m.from} → ${m.to}` : m.to ? `to node ${m.to}` : m.from ? `from node ${m.from}` : "";
  return `group ${m.group}: ${m.kind} ${way}`;
}

export function Moves({ survey }: { survey: Survey }): JSX.Element | null {
  if (!survey.moves.length && !survey.rebalancing) return null;
  return (
    <section class="moves" aria-label="Moves">
      <h2>Rebalancing</h2>
      {survey.rebalancing && <p>{survey.rebalancing}</p>}
      <ul>
        {survey.moves.slice(0, 12).map((m) => {
          const part = m.all ? Math.min(1, (m.sent ?? 0) / m.all) : 0;
          return (
            <li key={m.group}>
              <span>{describe(m)}</span>
              <span class="quiet">{m.sent === undefined ? `${m.step}${m.behind ? `, ${plural(m.behind, "entry", "entries")} behind` : ""}` : `${bytes(m.sent)} of about ${bytes(m.all ?? 0)}`}</span>
              {m.all !== undefined && <progress value={part} max={1} aria-label={describe(m)} />}
            </li>
          );
        })}
      </ul>
      {survey.moves.length > 12 && <p class="quiet">and {survey.moves.length - 12} more</p>}
    </section>
  );
}

/** Shown above every view, because the fault explains what the views show. */
export function Fault({ survey }: { survey: Survey }): JSX.Element | null {
  if (!survey.chaos) return null;
  const { fault, nodes } = survey.chaos;
  return (
    <section class="banner" aria-label="Chaos fault">
      <b>Chaos test:</b> a {fault} fault is active on {nodes.length === 1 ? "node" : "nodes"} {list(nodes)} for another {ms(survey.chaos["ms-left"])}. <code>quorate chaos stop</code> ends the run.
    </section>
  );
}
