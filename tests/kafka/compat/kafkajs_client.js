// A client for clients.py.
const fs = require("fs");
const { CompressionTypes, Kafka, logLevel } = require("kafkajs");

const [action, brokers, topic, option] = process.argv.slice(2);
const kafka = new Kafka({ brokers: brokers.split(","), logLevel: logLevel.NOTHING, retry: { retries: 10 } });

async function produce() {
  const messages = fs.readFileSync(0, "utf8").trim().split("\n")
    .map((line) => line.split(":")).map(([key, value]) => ({ key, value }));
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic, messages, compression: option === "gzip" ? CompressionTypes.GZIP : CompressionTypes.None });
  await producer.disconnect();
}

async function consume() {
  const consumer = kafka.consumer({ groupId: topic, heartbeatInterval: 300, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message }) => console.log(`${partition} ${message.offset} ${message.value}`),
  });
  await new Promise((resolve) => process.stdin.once("data", resolve));
  await consumer.disconnect();
}

({ produce, consume })[action]().then(() => process.exit(0));
