// Rate limits of rate-limiter-flexible and locks of redlock, by ioredis. Argument: the port of a node.
const assert = require('node:assert');
const Redis = require('ioredis');
const { RateLimiterRedis } = require('rate-limiter-flexible');

async function main() {
  const client = new Redis(Number(process.argv[2]), '127.0.0.1');
  const limiter = new RateLimiterRedis({ storeClient: client, points: 5, duration: 600, blockDuration: 900 });

  const tries = await Promise.allSettled(Array.from({ length: 20 }, () => limiter.consume('user')));
  assert.equal(tries.filter((t) => t.status === 'fulfilled').length, 5);
  const over = tries.filter((t) => t.status === 'rejected');
  assert(over.every((t) => t.reason.msBeforeNext > 0), String(over[0] && over[0].reason));
  assert.equal((await limiter.get('user')).remainingPoints, 0);
  assert.equal(await limiter.delete('user'), true);
  assert.equal((await limiter.penalty('other', 2)).consumedPoints, 2);
  assert.equal((await limiter.reward('other', 1)).consumedPoints, 1);
  client.disconnect();
  console.log('ok');
}

main().catch((e) => { console.error(e); process.exit(1); });
