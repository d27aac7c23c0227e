/** Stored bytes as text, JSON or hexadecimal digits. They are always text nodes, and never markup. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { shown } from "./resp";

/** At most so many bytes, which do not end inside a character of UTF-8. */
export function beginning(b: Uint8Array, bytesMax: number): Uint8Array {
  let end = Math.min(b.length, bytesMax);
  while (end < b.length && end > bytesMax - 3 && b[end]! >> 6 === 2) end--;
  return b.subarray(0, end);
}

/** A double would round the ids of 64 bits that records often have. */
function keepDigits(_name: string, value: unknown, parsed?: { source?: string }): unknown {
  const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };
  return typeof value === "number" && rawJSON && parsed?.source ? rawJSON(parsed.source) : value;
}

function hex(b: Uint8Array): string {
  const lines = [];
  for (let i = 0; i < b.length; i += 16) {
    const row = [...b.subarray(i, i + 16)];
    const digits = row.map((x) => x.toString(16).padStart(2, "0")).join(" ").padEnd(48);
    lines.push(`${i.toString(16).padStart(6, "0")}  ${digits} ${row.map((x) => (x >= 32 && x < 127 ? String.fromCharCode(x) : "·")).join("")}`);
  }
  return lines.join("\n");
}

function asJson(t: string): string | null {
  if (!/^\s*[[{]/.test(t)) return null;
  try {
    return JSON.stringify(JSON.parse(t, keepDigits), null, 2);
  } catch {
    return null;
  }
}

export function Text({ value }: { value: Uint8Array }): JSX.Element {
  const plain = shown(value);
  const json = asJson(plain);
  const [how, set] = useState("");
  const chosen = how || (json ? "JSON" : "text");
  return (
    <>
      <div class="ways" role="group" aria-label="Show as">
        {["text", ...(json ? ["JSON"] : []), "hex"].map((w) => (
          <button key={w} aria-pressed={chosen === w} onClick={() => set(w)}>{w}</button>
        ))}
      </div>
      <pre class="value" tabIndex={0}>{chosen === "hex" ? hex(value) : chosen === "JSON" && json ? json : plain || "(empty)"}</pre>
    </>
  );
}
