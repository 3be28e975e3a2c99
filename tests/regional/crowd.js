// What crowd.py does, with one client of the SDK for Node.js and its default retries.

const { setTimeout: sleep } = require("node:timers/promises");
const { SQS } = require("@aws-sdk/client-sqs");

const [SENDERS, RECEIVERS] = [100, 100];
const [endpoint, QueueName] = process.argv.slice(2);
const sqs = new SQS({
  endpoint,
  credentials: { accessKeyId: "test", secretAccessKey: "test" },
  region: "us-east-1",
  requestHandler: { httpAgent: { maxSockets: SENDERS + RECEIVERS } },
});
const [sent, ids, failures] = [[], new Map(), []];
let [isOver, hasSentAll, number] = [false, false, 0];

const attempt = (call) => call.catch((error) => void failures.push(String(error)));

async function send(QueueUrl) {
  while (!isOver) {
    const MessageBody = String(number++);
    if (await attempt(sqs.sendMessage({ QueueUrl, MessageBody }))) {
      sent.push(MessageBody);
      console.log("sent");
    }
    await sleep(500);
  }
}

async function receive(QueueUrl) {
  for (let isDone = false; !isDone;) {
    const wasLast = hasSentAll;
    const answer = await attempt(sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 2 }));
    for (const { Body, MessageId, ReceiptHandle } of answer?.Messages ?? []) {
      ids.set(Body, (ids.get(Body) ?? new Set()).add(MessageId));
      await attempt(sqs.deleteMessage({ QueueUrl, ReceiptHandle }));
    }
    isDone = wasLast && !answer?.Messages;
  }
}

async function main() {
  const Attributes = { VisibilityTimeout: "10" };
  const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes });
  process.stdin.resume().on("end", () => {
    isOver = true;
  });
  const receivers = Array.from({ length: RECEIVERS }, () => receive(QueueUrl));
  await Promise.all(Array.from({ length: SENDERS }, () => send(QueueUrl)));
  hasSentAll = true;
  await Promise.all(receivers);
  const lost = sent.filter((body) => !ids.has(body));
  const doubled = [...ids.keys()].filter((body) => ids.get(body).size > 1);
  console.log(JSON.stringify({ failures, lost, doubled }));
}

main();
