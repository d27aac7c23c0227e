// The same as shopper.py, with ioredis.
const Redis = require("ioredis");

const KEYS = 16, LEFTOVERS = 64;
const [host, port, db, name] = process.argv.slice(2);
const redis = new Redis({ host, port: Number(port), db: Number(db), commandTimeout: 120000, maxRetriesPerRequest: 0, retryStrategy: () => 50 });
const told = { orders: 0, unsure: 0, there: {}, gone: {}, latest: {}, refused: [] };

// The answer, and whether it was surely not done.
async function ask(...words) {
  try {
    return [await redis.call(...words), false];
  } catch (said) {
    const isRefused = said.name === "ReplyError" && !said.message.startsWith("UNKNOWN");
    if (isRefused && words[0] !== "SREM") told.refused.push(`${words[0]}: ${said.message}`); // who stands in for a replica takes nothing away
    return [null, isRefused];
  }
}

function note(what, key, value) { (told[what][key] ??= []).push(value); }

async function buy(i) {
  const cart = `cart:${i % KEYS}`, customer = `customer:${i % KEYS}`, item = `${name}:${i}`, left = `left:${i % LEFTOVERS}`;
  const [answer, isRefused] = await ask("INCR", "orders");
  told.orders += answer !== null;
  told.unsure += answer === null && !isRefused;
  const hasItem = (await ask("SADD", cart, item))[0] === 1;
  if (hasItem && i % 3) note("there", cart, item);
  else if (hasItem && (await ask("SREM", cart, item))[0] === 1) note("gone", cart, item);
  if ((await ask("SREM", cart, left))[0] === 1) note("gone", cart, left); // it was there before the network was cut
  if ((await ask("HSET", customer, name, i))[0] !== null) told.latest[customer] = i;
}

async function main() {
  let ends = false;
  redis.on("error", () => {});
  process.stdin.on("end", () => { ends = true; }).resume();
  for (let i = 1; !ends; i++) {
    await buy(i);
    if (i === 100) console.log("goes on");
  }
  process.stdout.write(JSON.stringify(told) + "\n", () => process.exit(0)); // a pipe takes it in pieces
}

main();
