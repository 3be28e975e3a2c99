// The queues and topics of a small shop, for tests of how the console looks and for the picture of the manual.

const { setTimeout } = require("node:timers/promises");

const TOPIC = "arn:aws:sns:us-east-1:000000000000:order-events";

async function sns(cluster, Action, parameters) {
  const body = new URLSearchParams({ Action, Version: "2010-03-31", ...parameters });
  const response = await fetch(cluster.address("/"), { method: "POST", body });
  return { ok: response.ok, text: await response.text() };
}

// Creates a topic to which a queue subscribes, with these attributes of the subscription. Returns its ARN.
async function subscribedTopic(cluster, Name, queue, attributes = {}) {
  const entries = (all) =>
    Object.fromEntries(
      Object.entries(all).flatMap(([key, value], at) => [
        [`Attributes.entry.${at + 1}.key`, key],
        [`Attributes.entry.${at + 1}.value`, value],
      ]),
    );
  const fifo = Name.endsWith(".fifo") ? { FifoTopic: "true" } : {};
  await sns(cluster, "CreateTopic", { Name, ...entries(fifo) });
  const TopicArn = `arn:aws:sns:us-east-1:000000000000:${Name}`;
  const Endpoint = `arn:aws:sqs:us-east-1:000000000000:${queue}`;
  await sns(cluster, "Subscribe", { TopicArn, Protocol: "sqs", Endpoint, ...entries(attributes) });
  return TopicArn;
}

// Returns the id of one of its dead letters.
async function openShop(cluster) {
  const order = (number) => ({
    MessageBody: JSON.stringify({
      order: 1000 + number,
      customer: `c-${16 + number}`,
      total: "49.90",
      items: ["hat"],
    }),
    MessageAttributes: { tenant: { DataType: "String", StringValue: "north" } },
  });
  const [QueueUrl] = await cluster.withDeadLetters(
    "orders",
    Array.from({ length: 12 }, (_, number) => order(number)),
  );
  for (let number = 12; number < 17; number += 1)
    await cluster.sqs("SendMessage", { QueueUrl, ...order(number) });
  await cluster.create("payments.fifo", { FifoQueue: "true" });
  await sns(cluster, "CreateTopic", { Name: "order-events" });
  for (const [name, filter] of [
    ["audit"],
    ["billing", '{"total": [{"numeric": [">", 100]}]}'],
    ["shipping", '{"kind": ["placed"]}'],
  ]) {
    await cluster.create(name);
    const attributes = filter && {
      "Attributes.entry.1.key": "FilterPolicy",
      "Attributes.entry.1.value": filter,
    };
    await sns(cluster, "Subscribe", {
      TopicArn: TOPIC,
      Protocol: "sqs",
      Endpoint: `arn:aws:sqs:us-east-1:000000000000:${name}`,
      ...attributes,
    });
  }
  cluster.zonemq(
    "publish",
    "order-events",
    "order 1017",
    "--attribute",
    "kind=placed",
    "--attribute",
    "total:Number=49.90",
  );
  return JSON.parse(cluster.zonemq("peek", "orders-dlq", "--json")).messages[1].id;
}

// Customers order for so many seconds, and workers handle all queues. The worker for shipping is too slow.
async function trade(cluster, seconds) {
  const end = Date.now() + 1000 * seconds;
  const urlOf = (name) => cluster.address(`/000000000000/${name}`);
  const every = async (millis, step) => {
    for (let number = 0; Date.now() < end; number += 1)
      await Promise.all([step(number), setTimeout(millis)]);
  };
  const order = (number) =>
    cluster.sqs("SendMessage", { QueueUrl: urlOf("orders"), MessageBody: `order ${number}` });
  const pay = (number) =>
    cluster.sqs("SendMessage", {
      QueueUrl: urlOf("payments.fifo"),
      MessageBody: `payment ${number}`,
      MessageGroupId: `c-${number % 20}`,
      MessageDeduplicationId: `${number}`,
    });
  const announce = (number) =>
    sns(cluster, "Publish", {
      TopicArn: TOPIC,
      Message: `order ${number}`,
      "MessageAttributes.entry.1.Name": "kind",
      "MessageAttributes.entry.1.Value.DataType": "String",
      "MessageAttributes.entry.1.Value.StringValue": "placed",
      "MessageAttributes.entry.2.Name": "total",
      "MessageAttributes.entry.2.Value.DataType": "Number",
      "MessageAttributes.entry.2.Value.StringValue": `${(number * 37) % 150}`,
    });
  const work = (name, millis) =>
    every(0, async () => {
      const QueueUrl = urlOf(name);
      const request = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 };
      const { Messages = [] } = await cluster.sqs("ReceiveMessage", request);
      await setTimeout(millis);
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }));
      if (Entries.length > 0) await cluster.sqs("DeleteMessageBatch", { QueueUrl, Entries });
    });
  await Promise.all([
    every(25, order),
    every(40, pay),
    every(40, announce),
    ...["orders", "payments.fifo", "audit", "billing"].map((name) => work(name, 100)),
    work("shipping", 600),
  ]);
}

module.exports = { openShop, sns, subscribedTopic, TOPIC, trade };
