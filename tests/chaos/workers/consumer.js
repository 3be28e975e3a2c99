// A worker on sqs-consumer. With UNSAFE, it checks before it acts, and has no unique key.

const { randomUUID } = require("node:crypto");
const { readdirSync, writeFileSync } = require("node:fs");
const { setTimeout } = require("node:timers/promises");
const { CreateQueueCommand, SQSClient } = require("@aws-sdk/client-sqs");
const { Consumer } = require("sqs-consumer");

const ledger = process.env.ZONEMQ_RUN_DIR;

async function handleMessage(message) {
  const order = message.Body;
  if (readdirSync(ledger).some((row) => row.startsWith(order))) return message;
  await setTimeout(300);
  writeFileSync(`${ledger}/${order}${process.env.UNSAFE ? `-${randomUUID()}` : ""}`, "");
  return message;
}

const sqs = new SQSClient();
sqs.send(new CreateQueueCommand({ QueueName: "orders" })).then(({ QueueUrl }) => {
  const consumer = Consumer.create({ sqs, queueUrl: QueueUrl, handleMessage });
  consumer.on("error", (error) => console.error(error.message));
  consumer.start();
});
