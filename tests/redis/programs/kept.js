// node-redis's client-side cache at one node, while another node is written to: when the write is answered the copy is void. Arguments:
// the ports of the two.
const { createClient, BasicClientSideCache } = require('redis');

const at = (port, options) => createClient({ socket: { host: '127.0.0.1', port: Number(port) }, RESP: 3, ...options }).connect();

async function main() {
  const cache = new BasicClientSideCache({ ttl: 0, maxEntries: 0, evictPolicy: 'LRU' });
  const reader = await at(process.argv[2], { clientSideCache: cache });
  const writer = await at(process.argv[3]);
  // A node that does not hear its leader for a moment, as on a busy machine, calls all copies void: go on until enough were hits.
  for (let i = 0; i < 300 || cache.stats().hitCount < 400; i++) {
    const key = `kept${i % 7}`;
    await writer.set(key, String(i));
    await reader.ping(); // the news are in its socket, perhaps unread: an answer comes behind them
    for (let again = 0; again < 3; again++) {
      const found = await reader.get(key);
      if (found !== String(i)) throw new Error(`${key} is ${found} in the cache, ${i} was written`);
    }
  }
  reader.destroy();
  writer.destroy();
  console.log('ok');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
