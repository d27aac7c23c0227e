// BullMQ without a hash tag: adds COUNT jobs one at a time, while a worker completes as many.
// backlog.js QUEUE COUNT PORT KEYSPACE
const { Queue, Worker } = require('bullmq');

const [name, count, port, keyspace] = process.argv.slice(2);
const connection = { port: Number(port), username: keyspace, password: '-', maxRetriesPerRequest: null };

async function main() {
  const queue = new Queue(name, { connection });
  const worker = new Worker(name, null, { connection });
  for (let n = 0; n < Number(count); n += 1) {
    await queue.add('note', { n }, { jobId: `new-${process.pid}-${n}` });
    const job = await worker.getNextJob('token');
    await job.moveToCompleted(job.data.n, 'token', false);
  }
}

main().then(() => process.exit(0), (error) => { console.log(error.message); process.exit(1); });
