// The queues and topics of a small shop, for tests of how the console looks and for the picture of the manual.

const TOPIC = "arn:aws:sns:us-east-1:000000000000:order-events";

async function sns(cluster, Action, parameters) {
  const body = new URLSearchParams({ Action, Version: "2010-03-31", ...parameters });
  const response = await fetch(cluster.address("/"), { method: "POST", body });
  return { ok: response.ok, text: await response.text() };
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

module.exports = { openShop, sns, TOPIC };
