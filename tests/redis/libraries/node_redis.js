// node-redis: see run.py for what each program does.
const { createClient, createCluster } = require("redis");
const { check, count } = require("./steps.js");

const ports = process.env.PORTS.split(",").map(Number);
const cluster = process.env.MODE === "cluster";
const node = (port) => ({ socket: { host: "127.0.0.1", port, reconnectStrategy: 50 } });

async function connect() {
  const client = cluster
    ? createCluster({ rootNodes: ports.map(node), defaults: { socket: { reconnectStrategy: 50 } } })
    : createClient(node(ports[0]));
  client.on("error", () => {});
  await client.connect();
  return client;
}

async function main() {
  const client = await connect(), listener = await connect();
  const sets = client.multi();
  for (let i = 0; i < 100; i++) sets.set(`{p}${i}`, String(i));
  check((await sets.execAsPipeline()).every((r) => r === "OK"), "a pipeline");
  const sum = await client.multi().incrBy("{t}a", 2).incrBy("{t}a", 3).get("{t}a").exec();
  check(String(sum[2]) === "5", "a transaction");
  await count(client, (hear) => listener.subscribe("news", hear));
}

main().catch((e) => { console.error(e); process.exit(1); });
