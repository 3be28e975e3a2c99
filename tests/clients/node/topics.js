// @aws-sdk/client-sns: topics that feed queues, and what the cluster tells of them.

const assert = require("node:assert/strict");
const { after, before, describe, test } = require("node:test");
const { Parser } = require("@asyncapi/parser");
const sns = require("@aws-sdk/client-sns");
const sqs = require("@aws-sdk/client-sqs");
const cluster = require("./cluster");

describe("@aws-sdk/client-sns", () => {
  let topics, queues;

  before(() => {
    queues = cluster.clientWithEndpoint();
    topics = new sns.SNSClient({ endpoint: cluster.endpoint(), maxAttempts: 1 });
  });

  after(() => {
    queues.destroy();
    topics.destroy();
  });

  const publish = (operation, input) => topics.send(new sns[`${operation}Command`](input));

  async function subscribe(TopicArn, QueueName, Attributes) {
    const { QueueUrl } = await queues.send(new sqs.CreateQueueCommand({ QueueName }));
    const Endpoint = `arn:aws:sqs:us-east-1:000000000000:${QueueName}`;
    await publish("Subscribe", { TopicArn, Protocol: "sqs", Endpoint, Attributes });
    return QueueUrl;
  }

  test("a published batch reaches the matching subscriptions", async () => {
    const { TopicArn } = await publish("CreateTopic", { Name: "orders" });
    const raw = { RawMessageDelivery: "true" };
    const wanted = { FilterPolicy: JSON.stringify({ colour: ["red"] }) };
    const urls = [
      await subscribe(TopicArn, "orders-all", raw),
      await subscribe(TopicArn, "orders-red", { ...raw, ...wanted }),
    ];
    const entry = (colour) => ({
      Id: colour,
      Message: colour,
      MessageAttributes: { colour: { DataType: "String", StringValue: colour } },
    });
    const PublishBatchRequestEntries = ["red", "blue"].map(entry);
    const sent = await publish("PublishBatch", { TopicArn, PublishBatchRequestEntries });
    assert.deepEqual([sent.Successful.length, sent.Failed], [2, []]);
    const bodies = urls.map(async (QueueUrl) => {
      const receive = new sqs.ReceiveMessageCommand({ QueueUrl, MaxNumberOfMessages: 10 });
      return (await queues.send(receive)).Messages.map(({ Body }) => Body);
    });
    assert.deepEqual(await Promise.all(bodies), [["red", "blue"], ["red"]]);
  });

  test("a missing topic is reported as not found", async () => {
    const TopicArn = "arn:aws:sns:us-east-1:000000000000:gone";
    await assert.rejects(publish("Publish", { TopicArn, Message: "x" }), sns.NotFoundException);
  });

  test("the cluster describes itself as a valid AsyncAPI document", async () => {
    const schema = { type: "object", required: ["id"], properties: { id: { type: "string" } } };
    const { TopicArn } = await publish("CreateTopic", { Name: "described" });
    await subscribe(TopicArn, "described", { FilterPolicy: JSON.stringify({ a: [1, null] }) });
    const AttributeValue = JSON.stringify({ mode: "enforce", schema });
    await publish("SetTopicAttributes", { TopicArn, AttributeName: "Contract", AttributeValue });
    const { document, diagnostics } = await new Parser().parse(cluster.zonemq("events"));
    const [error] = diagnostics.filter(({ severity }) => severity === 0);
    assert.equal(error, undefined);
    const message = document.channels().get("topic.described").messages().get("event");
    assert.deepEqual(message.payload().required(), ["id"]);
  });
});
