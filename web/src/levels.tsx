/** How fresh a read must be: docs/reference/consistency.md. */
import type { JSX } from "preact";

export const LEVELS: [value: string, words: string][] = [
  ["", "the keyspace's default level"],
  ["lease", "lease: linearizable, by the leader's lease"],
  ["quorum", "quorum: linearizable, without relying on clocks"],
  ["follower", "follower: linearizable, at any replica"],
  ["stale:1000", "stale: at most a second old"],
  ["session", "session: read your own writes"],
  ["sequential", "sequential: monotonic reads"],
  ["local", "local: any replica, even without a quorum"],
];

export function Level({ value, onChange }: { value: string; onChange: (level: string) => void }): JSX.Element {
  return (
    <label>
      Read at
      <select value={value} onChange={(e) => onChange(e.currentTarget.value)}>
        {LEVELS.map(([v, words]) => <option key={v} value={v}>{words}</option>)}
      </select>
    </label>
  );
}
