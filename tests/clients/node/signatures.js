// sns-validator, of AWS: it takes what topics send for SNS's own, and nothing that was changed.

const assert = require("node:assert/strict");
const { after, before, describe, test } = require("node:test");
const http = require("node:http");
const https = require("node:https");
const sns = require("@aws-sdk/client-sns");
const sqs = require("@aws-sdk/client-sqs");
const MessageValidator = require("sns-validator");
const cluster = require("./cluster");

describe("sns-validator", () => {
  let topics, queues;

  before(() => {
    queues = cluster.clientWithEndpoint();
    topics = new sns.SNSClient({ endpoint: cluster.endpoint(), maxAttempts: 1 });
  });

  after(() => {
    queues.destroy();
    topics.destroy();
  });

  const validated = (message) =>
    new Promise((resolve, reject) => {
      const done = (error, valid) => (error ? reject(error) : resolve(valid));
      new MessageValidator().validate(message, done);
    });

  for (const SignatureVersion of ["1", "2"]) {
    test(`accepts signatures of version ${SignatureVersion}`, { timeout: 60_000 }, async (t) => {
      // It asks AWS's host for the certificate, and a node has it at the same path.
      t.mock.method(https, "get", (url, answer) => {
        const { hostname, pathname } = new URL(url);
        assert.equal(hostname, "sns.us-east-1.amazonaws.com");
        return http.get(new URL(pathname, cluster.endpoint()), answer);
      });
      const name = `signed-${SignatureVersion}`;
      const call = (operation, input) => topics.send(new sns[`${operation}Command`](input));
      const { TopicArn } = await call("CreateTopic", {
        Name: name,
        Attributes: { SignatureVersion },
      });
      const { QueueUrl } = await queues.send(new sqs.CreateQueueCommand({ QueueName: name }));
      const Endpoint = `arn:aws:sqs:us-east-1:000000000000:${name}`;
      await call("Subscribe", { TopicArn, Protocol: "sqs", Endpoint });
      await call("Publish", { TopicArn, Subject: "an order", Message: "naïve ✓\n" });
      const receive = new sqs.ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 });
      const [{ Body }] = (await queues.send(receive)).Messages;
      assert.equal((await validated(Body)).Message, "naïve ✓\n");
      for (const changed of [{ Message: "naive ✓\n" }, { Subject: "an Order" }]) {
        const message = { ...JSON.parse(Body), ...changed };
        await assert.rejects(validated(message), /signature is invalid/);
      }
    });
  }
});
