// ioredis: see run.py for what each program does.
const Redis = require("ioredis");
const { check, count } = require("./steps.js");

const ports = process.env.PORTS.split(",").map(Number);
const cluster = process.env.MODE === "cluster";
const options = { retryStrategy: () => 50, maxRetriesPerRequest: 2 };

function connect() {
  const client = cluster
    ? new Redis.Cluster(ports.map((port) => ({ host: "127.0.0.1", port })),
      { clusterRetryStrategy: () => 50, redisOptions: options, slotsRefreshInterval: 500 })
    : process.env.MODE === "sentinel"
      ? new Redis({ ...options, name: "mymaster", sentinels: ports.map((port) => ({ host: "127.0.0.1", port })) })
      : new Redis(ports[0], options);
  client.on("error", () => {});
  return client;
}

async function main() {
  const client = connect(), listener = connect();
  const sets = client.pipeline();
  for (let i = 0; i < 100; i++) sets.set(`{p}${i}`, String(i));
  check((await sets.exec()).every(([e, r]) => !e && r === "OK"), "a pipeline");
  const sum = await client.multi().incrby("{t}a", 2).incrby("{t}a", 3).get("{t}a").exec();
  check(sum[2][1] === "5", "a transaction");
  await count(client, (hear) => {
    listener.on("message", (channel, message) => hear(message));
    return listener.subscribe("news");
  });
}

main().catch((e) => { console.error(e); process.exit(1); });
