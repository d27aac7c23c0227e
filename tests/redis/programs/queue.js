// BullMQ: jobs are given through every node while workers at every node do them. Each start of a job is a line of FILE.
// queue.js COUNT FILE PORT...   Ends when all jobs are completed.
const { appendFileSync } = require('fs');
const { Queue, Worker } = require('bullmq');

const [count, file, ...ports] = process.argv.slice(2);
const jobs = Number(count);
// What BullMQ's manual asks of a program that outlives its server: workers repeat their commands for as long as it takes.
const place = (port) => ({ connection: { port: Number(port), maxRetriesPerRequest: null } });
const quiet = (source) => source.on('error', () => {}); // a connection that breaks is an event, and no end

// What was not done, or perhaps not, while there was no leader or no connection is asked for again.
const BROKEN = /^(NOQUORUM|UNKNOWN|EXECABORT)|connection/i;
async function insist(ask) {
  for (;;) {
    try { return await ask(); } catch (error) { if (!BROKEN.test(error.message)) throw error; }
  }
}

async function give(queue, first) {
  for (let at = first; at < jobs; at += 100 * ports.length) {
    const numbers = [...Array(Math.min(100, jobs - at)).keys()].map((n) => at + n);
    // With ids of its own a bulk can be repeated when its answer is lost. BullMQ calls a job failed whose end could not be noted, as while
    // there is no leader, and begins it again where it has attempts left.
    await insist(() => queue.addBulk(numbers.map((n) => ({ name: 'note', data: { n }, opts: { jobId: `job-${n}`, attempts: 20 } }))));
  }
}

async function main() {
  const queues = ports.map((port) => quiet(new Queue('work', place(port))));
  ports.forEach((port) => quiet(new Worker('work', async (job) => {
    appendFileSync(file, `${job.data.n}\n`);
    return job.data.n;
  }, { ...place(port), concurrency: 20, lockDuration: 4000, stalledInterval: 2000, maxStalledCount: 1000 })));
  await Promise.all(queues.map((queue, i) => give(queue, 100 * i)));
  let counts = {};
  while (counts.completed !== jobs) {
    await new Promise((done) => { setTimeout(done, 100); });
    counts = await insist(() => queues[0].getJobCounts());
    if (counts.failed) throw new Error(`failed: ${(await queues[0].getFailed(0, 0))[0].failedReason}`);
  }
  console.log('ok');
}

main().then(() => process.exit(0), (error) => { console.log(error.message); process.exit(1); });
