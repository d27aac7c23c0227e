// Bull 4, whose scripts publish and whose events come by keyspace-like channels, and socket.io's adapter between two servers
// at different nodes. messages.js PORT PORT
const Queue = require('bull');
const Redis = require('ioredis');
const { createServer } = require('http');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const { createAdapter } = require('@socket.io/redis-adapter');

const [first, second] = process.argv.slice(2).map(Number);

async function bull() {
  const giver = new Queue('mail', { redis: { port: first } });
  const worker = new Queue('mail', { redis: { port: second } });
  worker.process(20, async (job) => job.data.n * 2);
  const jobs = await Promise.all([...Array(200).keys()].map((n) => giver.add({ n })));
  const results = await Promise.all(jobs.map((job) => job.finished())); // told by global:completed
  results.forEach((r, n) => { if (r !== 2 * n) throw new Error(`job ${n} came to ${r}`); });
  await Promise.all([giver.close(), worker.close()]);
}

async function server(port) {
  const http = createServer();
  const pub = new Redis(port);
  const sub = pub.duplicate();
  const sockets = new Server(http, { adapter: createAdapter(pub, sub, { requestsTimeout: 120000 }) });
  await new Promise((done) => { http.listen(0, '127.0.0.1', done); });
  return { sockets, pub, sub, url: `http://127.0.0.1:${http.address().port}` };
}

async function rooms() {
  const a = await server(first);
  const b = await server(second);
  b.sockets.on('connection', (s) => s.join('room'));
  const client = io(b.url, { transports: ['websocket'] });
  await new Promise((done) => { client.on('connect', done); });
  const got = [];
  const all = new Promise((done) => { client.on('news', (n) => { got.push(n); if (got.length === 100) done(); }); });
  while ((await a.sockets.in('room').fetchSockets()).length !== 1); // asked of the other server, by a message
  for (let n = 0; n < 100; n += 1) a.sockets.to('room').emit('news', n);
  await all;
  got.forEach((n, i) => { if (n !== i) throw new Error(`out of order: ${got}`); });
  client.close();
  for (const each of [a, b]) { await each.sockets.close(); each.pub.disconnect(); each.sub.disconnect(); }
}

bull().then(rooms).then(() => { console.log('ok'); process.exit(0); }, (e) => { console.error(e); process.exit(1); });
