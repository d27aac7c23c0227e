/** The hottest keys of the whole cluster. The node names a key only to a user who may read it. */
import type { JSX } from "preact";
import { get } from "./api";
import { count } from "./format";
import { usePolled } from "./poll";

const SHOWN = 10;

interface HotKey {
  keyspace: string;
  database: number;
  "per-second": number;
  key?: string;
}

export function HotKeys(): JSX.Element | null {
  const keys = usePolled("", () => get<{ "hot-keys": HotKey[] }>("/v1/hot-keys?all=1")).value?.["hot-keys"];
  if (!keys?.length) return null;
  return (
    <section aria-label="Hot keys">
      <h2>Hot keys</h2>
      <div class="scroll"><table>
        <thead><tr><th>key</th><th>keyspace</th><th class="n wide">database</th><th class="n">requests/s</th></tr></thead>
        <tbody>
          {keys.slice(0, SHOWN).map((k, i) => (
            <tr key={i}>
              <td class={k.key ? "last mono" : "last quiet"}>{k.key ?? "no right to read"}</td>
              <td>{k.keyspace}</td><td class="n wide">{k.database}</td><td class="n">{count(k["per-second"])}</td>
            </tr>
          ))}
        </tbody>
      </table></div>
    </section>
  );
}
