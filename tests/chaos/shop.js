// A small application that passes its own test. Usage: shop.js [MISTAKE]
// MISTAKE is the name of a behaviour. The code then makes the assumption that this behaviour breaks.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { json } = require("node:stream/consumers");
const { SNS } = require("@aws-sdk/client-sns");
const { SQS } = require("@aws-sdk/client-sqs");

const [, , MISTAKE] = process.argv;
const config = MISTAKE === "server-error" ? { maxAttempts: 1 } : {};
const [sqs, sns] = [new SQS(config), new SNS(config)];
const ORDERS = [1, 2, 3].map((version) => ({
  Id: String(version),
  text: JSON.stringify({ version }),
}));

async function inBatches(call, entries, ignoresFailures) {
  const { Failed = [] } = await call(entries);
  const left = entries.filter(({ Id }) => Failed.some((failed) => failed.Id === Id));
  if (left.length > 0 && !ignoresFailures) await inBatches(call, left, false);
}

async function throughAQueue() {
  const { QueueUrl } = await sqs.createQueue({ QueueName: "orders" });
  const orders = ORDERS.map(({ Id, text }) => ({ Id, MessageBody: text }));
  await inBatches(
    (Entries) => sqs.sendMessageBatch({ QueueUrl, Entries }),
    orders,
    MISTAKE === "failed-entry",
  );
  const handled = [];
  let latest = 0;
  for (;;) {
    const WaitTimeSeconds = MISTAKE === "empty-poll" ? 0 : 1;
    const { Messages = [] } = await sqs.receiveMessage({
      QueueUrl,
      MaxNumberOfMessages: 10,
      WaitTimeSeconds,
    });
    if (Messages.length === 0) break;
    for (const version of new Set(Messages.map(({ Body }) => JSON.parse(Body).version))) {
      if (MISTAKE !== "redelivery" && handled.includes(version)) continue;
      handled.push(version);
      latest = MISTAKE === "reorder" ? version : Math.max(latest, version);
    }
    const Entries = Messages.map(({ MessageId, ReceiptHandle }, number) => ({
      Id: MISTAKE === "duplicate" ? MessageId : String(number),
      ReceiptHandle,
    }));
    await sqs.deleteMessageBatch({ QueueUrl, Entries }).catch((error) => {
      // After an outage, the messages return, and are known by then.
      if (error.$metadata.httpStatusCode !== 503 || MISTAKE) throw error;
    });
  }
  assert.deepEqual([handled.sort(), latest], [[1, 2, 3], 3]);
}

async function throughAWebhook() {
  const handled = [];
  const server = createServer(async (request, response) => {
    const { Type, SubscribeURL, MessageId } = await json(request);
    if (Type === "SubscriptionConfirmation") await fetch(SubscribeURL);
    else if (MISTAKE === "duplicate-webhook" || !handled.includes(MessageId))
      handled.push(MessageId);
    response.end();
    server.emit("called");
  });
  const called = (millis) =>
    once(server, "called", { signal: AbortSignal.timeout(millis) }).catch(() => false);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { TopicArn } = await sns.createTopic({ Name: "news" });
  const confirmed = called(30_000);
  await sns.subscribe({
    TopicArn,
    Protocol: "http",
    Endpoint: `http://127.0.0.1:${server.address().port}/`,
  });
  assert.ok(await confirmed);
  const orders = ORDERS.map(({ Id, text }) => ({ Id, Message: text }));
  await inBatches(
    (entries) => sns.publishBatch({ TopicArn, PublishBatchRequestEntries: entries }),
    orders,
    MISTAKE === "failed-publish",
  );
  // Until the messages that it expects are there, and then no more calls come.
  while (await called(handled.length >= ORDERS.length ? 1000 : 5000));
  server.close().closeAllConnections();
  assert.equal(handled.length, ORDERS.length);
}

throughAQueue().then(throughAWebhook);
