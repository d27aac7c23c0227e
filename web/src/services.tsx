/** Registered services (docs/formats/services.md). The page reads them as a Redis client, so the user's key rules apply. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Refused } from "./api";
import { plural } from "./format";
import { usePolled } from "./poll";
import { bytesOf, call, calls, RedisError, type Reply, shown, text } from "./resp";

export const REGISTRY = "services";
const SHOWN = 20;
const SCANS_MAX = 16; // of 1,000 keys each; a proxy takes 4,096 services
const NAME = /^(?!quorate-)[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$/;
const ADDRESS = /^[\w.:[\]-]+:\d{1,5}$/;

interface Instance {
  address: string;
  weight: number;
  datacentre: string;
  draining: boolean;
}
interface Service {
  name: string;
  instances: Instance[];
}
interface Listing {
  all: number;
  matching: number;
  services: Service[]; // the first of the matching ones
}

function items(reply: Reply | undefined): Reply[] {
  if (reply instanceof RedisError) throw new Refused(/^NO(PERM|AUTH)/.test(reply.text) ? 403 : 503, "REFUSED", reply.text);
  return Array.isArray(reply) ? reply : [];
}

/** Null: a proxy would ignore this registration. */
function instanceOf(address: string, value: Reply | undefined): Instance | null {
  try {
    const fields = JSON.parse(new TextDecoder().decode(value as Uint8Array));
    const weight = Number(fields.weight ?? 1);
    const datacentre = bytesOf(String(fields.datacentre ?? ""));
    const isValid = fields.constructor === Object && ADDRESS.test(address) && Number.isInteger(weight) && weight >= 1 && weight <= 255 && datacentre.length < 64;
    return isValid ? { address, weight, datacentre: shown(datacentre), draining: fields.draining === true } : null;
  } catch {
    return null;
  }
}

async function readNames(): Promise<string[]> {
  const names = new Set<string>();
  let cursor = "0";
  for (let scans = 0; scans === 0 || (cursor !== "0" && scans < SCANS_MAX); scans++) {
    const [next, keys] = items(await call(REGISTRY, "SCAN", cursor, "COUNT", "1000", "TYPE", "hash"));
    cursor = text(next);
    for (const key of items(keys)) names.add(text(key));
  }
  return [...names].filter((name) => NAME.test(name)).sort();
}

/** SCAN also shows the keys that the user may only write. Those are kept in `denied`, and not asked for again. */
async function readListing(filter: string, denied: Set<string>): Promise<Listing> {
  const names = (await readNames()).filter((name) => !denied.has(name));
  const matching = names.filter((name) => name.includes(filter));
  const replies = await calls(REGISTRY, matching.slice(0, SHOWN).map((name) => ["HGETALL", name]));
  const services: Service[] = [];
  for (const [i, reply] of replies.entries()) {
    const name = matching[i] ?? "";
    if (reply instanceof RedisError && /^NOPERM .* to access/.test(reply.text)) {
      denied.add(name);
      continue;
    }
    const fields = items(reply);
    const instances = fields.flatMap((field, at) => (at % 2 ? null : instanceOf(text(field), fields[at + 1])) ?? []);
    services.push({ name, instances: instances.sort((a, b) => a.address.localeCompare(b.address)) });
  }
  const unread = replies.length - services.length;
  return { all: names.length - unread, matching: matching.length - unread, services };
}

function datacentres(s: Service): string {
  const counts = new Map<string, number>();
  for (const i of s.instances) if (i.datacentre) counts.set(i.datacentre, (counts.get(i.datacentre) ?? 0) + 1);
  return [...counts].map(([name, n]) => `${name}:${n}`).sort().join(", ") || "–";
}

function Instances({ service }: { service: Service }): JSX.Element {
  const sorted = [...service.instances].sort((a, b) => Number(b.draining) - Number(a.draining));
  return (
    <section class="chosen topic" aria-label={`Service ${service.name}`}>
      <h2>{service.name}</h2>
      <div class="scroll"><table>
        <thead><tr><th>instance</th><th>state</th><th class="n">weight</th><th>datacentre</th></tr></thead>
        <tbody>
          {sorted.slice(0, SHOWN).map((i) => (
            <tr key={i.address}><th scope="row">{i.address}</th><td>{i.draining ? "draining" : "up"}</td><td class="n">{i.weight}</td><td class="last">{i.datacentre || "–"}</td></tr>
          ))}
        </tbody>
      </table></div>
      {sorted.length > SHOWN && <p class="quiet">and {sorted.length - SHOWN} more: quorate service list shows them</p>}
    </section>
  );
}

export function Services(): JSX.Element | null {
  const [filter, setFilter] = useState("");
  const [chosen, choose] = useState("");
  const [denied] = useState(new Set<string>());
  const { value: listing, problem } = usePolled(filter, () => readListing(filter, denied));
  if (problem) return <section aria-label="Services"><h2>Services</h2><p class="quiet">Services are not shown: {problem}</p></section>;
  if (!listing?.all) return null;
  const selected = listing.services.find((s) => s.name === chosen) ?? listing.services[0];
  return (
    <div class="keyspaces">
      <section aria-label="Services">
        <h2>
          {plural(listing.all, "service")}
          {(listing.all > 12 || filter) && <input type="search" placeholder="Filter" aria-label="Filter services" value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />}
        </h2>
        <div class="scroll">
          <table class="list">
            <thead><tr><th>name</th><th class="n">instances</th><th class="n">draining</th><th>datacentres</th></tr></thead>
            <tbody>
              {listing.services.map((s) => (
                <tr key={s.name} class={s === selected ? "chosen" : ""} onClick={() => choose(s.name)}>
                  <th scope="row"><button aria-pressed={s === selected}>{s.name}</button></th>
                  <td class="n">{s.instances.length}</td><td class="n">{s.instances.filter((i) => i.draining).length}</td><td>{datacentres(s)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
        {listing.matching > SHOWN && <p class="quiet">and {listing.matching - SHOWN} more: filter by name to see them</p>}
        {!listing.matching && <p class="quiet">No service has “{filter}” in its name.</p>}
      </section>
      {selected && <Instances service={selected} />}
    </div>
  );
}
