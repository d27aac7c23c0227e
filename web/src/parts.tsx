/** Pieces that several views share. */
import type { ComponentChildren, JSX } from "preact";
import { bytes, capitalized } from "./format";
import type { Action, Paged, Polled } from "./poll";
import { hrefWith, setParams, type Params } from "./route";
import { askForLogin } from "./session";
import type { Node, Survey } from "./survey";

export function Denied({ reason }: { reason: string }): JSX.Element {
  return <p class="notice trouble" role="alert"><b>No permission:</b> {reason} <button onClick={askForLogin}>Log in as another user</button></p>;
}

/** The states of a polled document: loading, no permission, failed, and failed with an older answer at hand. */
export function Loaded<T>({ polled, what, children }: { polled: Polled<T>; what: string; children: (value: T) => ComponentChildren }): JSX.Element {
  const { value, problem, denied } = polled;
  if (denied) return <Denied reason={problem ?? ""} />;
  return (
    <>
      {problem && <p class="notice outage" role="status"><b>{value ? "Could not update" : "Could not load"} {what}.</b> {capitalized(problem)}</p>}
      {value ? children(value) : !problem && <p class="quiet" role="status">Loading {what}…</p>}
    </>
  );
}

export function More({ paged, children }: { paged: Paged<unknown>; children: string }): JSX.Element | null {
  return paged.more ? <button class="more" onClick={paged.more}>{children}</button> : null;
}

export function Outcome({ action }: { action: Action }): JSX.Element | null {
  if (action.problem) return <p class="problem" role="alert">{action.problem}</p>;
  return action.said ? <p role="status">{action.said}</p> : null;
}

/** The value is offered even if it is none of the names, because it may come from a URL. */
export function Select({ label, names, value, onChange }: { label: string; names: string[]; value: string; onChange: (name: string) => void }): JSX.Element {
  return (
    <label>
      {label}
      <select value={value} onChange={(e) => onChange(e.currentTarget.value)}>
        {(names.includes(value) ? names : [value, ...names]).map((n) => <option key={n} value={n}>{n}</option>)}
      </select>
    </label>
  );
}

export function Input({ label, value, onInput, hint, size = "grow" }: { label: string; value: string; onInput: (text: string) => void; hint?: string; size?: "grow" | "medium" }): JSX.Element {
  return <label class={size}>{label}<input value={value} placeholder={hint} onInput={(e) => onInput(e.currentTarget.value)} spellcheck={false} autocomplete="off" /></label>;
}

/** Why a relayed request for a document of format level 3 failed. */
export function whyNoAnswer(node: Node): string {
  if (!node.answers) return `Node ${node.id} is down or unreachable`;
  return node.version ? `Node ${node.id} did not answer` : `Node ${node.id} runs an earlier release`;
}

export function Facts({ rows }: { rows: [name: string, value: ComponentChildren][] }): JSX.Element {
  return <dl class="facts">{rows.map(([name, value]) => <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}</dl>;
}

/** Every member of a JSON object, so that the settings of a later release appear too. */
export function Settings({ of }: { of: Record<string, unknown> }): JSX.Element {
  const print = (v: unknown): string => (typeof v === "boolean" ? (v ? "yes" : "no") : typeof v === "object" ? JSON.stringify(v) : String(v) || "–");
  const size = (name: string, v: unknown): string => (/bytes|memory/.test(name) && typeof v === "number" && v >= 1024 ? ` (${bytes(v)})` : "");
  return <Facts rows={Object.entries(of).map(([name, value]) => [name, print(value) + size(name, value)])} />;
}

export function Filter({ label, params }: { label: string; params: URLSearchParams }): JSX.Element {
  return (
    <label class="grow">
      {label}
      <input type="search" value={params.get("filter") ?? ""} onInput={(e) => setParams({ filter: e.currentTarget.value })} spellcheck={false} autocomplete="off" />
    </label>
  );
}

/** Whether the text has every word of the filter, in any letter case. */
export function passes(params: URLSearchParams, text: string): boolean {
  const lower = text.toLowerCase();
  return (params.get("filter") ?? "").toLowerCase().split(/\s+/).every((word) => lower.includes(word));
}

export function NodeChoice({ survey, params }: { survey: Survey; params: URLSearchParams }): JSX.Element {
  const chosen = params.get("node") ?? "";
  const ids = new Set([...survey.nodes.map((n) => String(n.id)), ...(chosen ? [chosen] : [])]);
  return (
    <label>
      Node
      <select value={chosen} onChange={(e) => setParams({ node: e.currentTarget.value })}>
        <option value="">all nodes</option>
        {[...ids].map((id) => <option key={id} value={id}>node {id}</option>)}
      </select>
    </label>
  );
}

/** Links of which one is the present choice. */
export function Switch({ label, chosen, choices }: { label: string; chosen: string; choices: [name: string, changes: Params][] }): JSX.Element {
  return (
    <div class="switch" role="group" aria-label={label}>
      {choices.map(([name, changes]) => <a key={name} href={hrefWith(changes)} aria-current={name === chosen ? "true" : undefined}>{name}</a>)}
    </div>
  );
}
