/** Records by Q.TOPIC, for which the node decompresses batches and hides aborted transactions. Offsets by Kafka's OffsetCommit. */
import { Refused, relay } from "./api";
import { items } from "./key_scan";
import { type Argument, bytesOf, call, RedisError, type Reply } from "./resp";

export interface TopicRecord {
  partition: number;
  offset: number;
  time: number;
  key: Uint8Array | null;
  value: Uint8Array | null;
  headers: [name: Uint8Array, value: Uint8Array | null][];
}

async function topicCommand(...words: Argument[]): Promise<Reply> {
  const r = await call("default", "Q.TOPIC", ...words);
  if (r instanceof RedisError) throw new Refused(r.text.startsWith("NOPERM") ? 403 : 400, "", r.text.replace(/^[A-Z]+ /, ""));
  return r;
}

export async function readRecords(topic: string, partition: number, from: number, count: number): Promise<{ next: number; records: TopicRecord[] }> {
  const [next, found] = await topicCommand("READ", topic, String(partition), String(from), "COUNT", String(count)) as [number, Reply[][]];
  const bytes = (r: Reply | undefined): Uint8Array | null => items([r ?? null])[0] ?? null;
  const records = found.map(([offset, time, key, value, pairs]): TopicRecord => {
    const flat = pairs as Reply[];
    const headers = Array.from({ length: flat.length / 2 }, (_, i): TopicRecord["headers"][number] => [bytes(flat[2 * i])!, bytes(flat[2 * i + 1])]);
    return { partition, offset: Number(offset), time: Number(time), key: bytes(key), value: bytes(value), headers };
  });
  return { next, records };
}

/** Returns the partition. An empty key is no key. Without a partition, the key decides. */
export async function produce(topic: string, partition: string, key: string, value: string, headers: [string, string][]): Promise<number> {
  return Number(await topicCommand("ADD", topic, key, value, ...(partition ? ["PARTITION", partition] : []), ...(key ? [] : ["NOKEY"]), ...headers.flatMap((h) => ["HEADER", ...h])));
}

const OFFSET_COMMIT = 8;
const VERSION = 5;
const ERRORS: Record<number, [status: number, reason: string]> = {
  3: [404, "The topic or partition does not exist."],
  7: [504, "The coordinator did not answer in time. The offsets may have been reset."],
  14: [503, "The group has just changed. Try again."],
  15: [503, "The group's coordinator is not available. Try again."],
  16: [503, "The group's coordinator has moved. Try again."],
  25: [409, "The group has members. Stop its consumers first."],
  27: [409, "The group has members. Stop its consumers first."],
  29: [403, "this user may not read the topic."],
  30: [403, "this user may not use the group."],
};

/** A big-endian integer. */
function int(size: 2 | 4 | 8, n: number): Uint8Array<ArrayBuffer> {
  const all = new DataView(new ArrayBuffer(8));
  all.setBigInt64(0, BigInt(n));
  return new Uint8Array(all.buffer.slice(8 - size));
}

function string(text: string): Blob {
  return new Blob([int(2, bytesOf(text).length), text]);
}

/** As a client that is no member, which the coordinator accepts only while the group is empty. */
export async function commitOffsets(group: string, topic: string, offsets: [partition: number, offset: number][]): Promise<void> {
  const header = [int(2, OFFSET_COMMIT), int(2, VERSION), int(4, 1), string("quorate-page")];
  const noMember = [int(4, -1), string("")];
  const partitions = offsets.flatMap(([partition, offset]) => [int(4, partition), int(8, offset), string("")]);
  const request = new Blob([...header, string(group), ...noMember, int(4, 1), string(topic), int(4, offsets.length), ...partitions]);
  const response = new DataView((await relay("/v1/kafka", [int(4, request.size), request])).buffer);
  // The response ends with a partition's index (4 bytes) and error (2 bytes) for each offset.
  const error = offsets.map((_, i) => response.getInt16(response.byteLength - 2 - 6 * i)).find(Boolean);
  if (!error) return;
  const [status, reason] = ERRORS[error] ?? [400, `The Kafka port answered with error ${error}.`];
  throw new Refused(status, "", reason);
}
