// What application.py does, with the SDK for Node.js and its default retries.

const { setTimeout: sleep } = require("node:timers/promises");
const { SQS } = require("@aws-sdk/client-sqs");

const [endpoint, QueueName] = process.argv.slice(2);
const credentials = { accessKeyId: "test", secretAccessKey: "test" };
const sqs = new SQS({ endpoint, credentials, region: "us-east-1" });
const [sent, received, failures] = [[], new Set(), []];
let [isOver, hasSentAll, pause] = [false, false, 0];

const attempt = (call) => call.catch((error) => void failures.push(String(error)));
const lost = () => sent.filter((body) => !received.has(body));

async function send(QueueUrl) {
  for (let number = 0; !isOver; number++) {
    const [MessageBody, began] = [String(number), performance.now()];
    const answer = await attempt(sqs.sendMessage({ QueueUrl, MessageBody }));
    if (answer) {
      pause = Math.max(pause, performance.now() - began - answer.$metadata.totalRetryDelay);
      sent.push(MessageBody);
      console.log("sent");
    }
    await sleep(20);
  }
  hasSentAll = true;
}

async function receive(QueueUrl) {
  for (let empty = 0; empty < 10 && !(hasSentAll && lost().length === 0);) {
    const answer = await attempt(
      sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1, MaxNumberOfMessages: 10 }),
    );
    empty = hasSentAll && !answer?.Messages ? empty + 1 : 0;
    for (const { Body, ReceiptHandle } of answer?.Messages ?? []) {
      received.add(Body);
      await attempt(sqs.deleteMessage({ QueueUrl, ReceiptHandle }));
    }
  }
}

async function main() {
  const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes: { VisibilityTimeout: "3" } });
  process.stdin.resume().on("end", () => {
    isOver = true;
  });
  await Promise.all([send(QueueUrl), receive(QueueUrl)]);
  console.log(JSON.stringify({ failures, lost: lost(), pause: pause / 1000 }));
}

main();
