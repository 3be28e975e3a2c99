// Topics in the console: they are created, subscribed to and published to, and the page says who got the message.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { clusterOfSuite } = require("./cluster");
const { sns } = require("./shop");

const HOSTILE = '<img src=x onerror="window.ran = 1"></td>';

describe("topics", () => {
  const cluster = clusterOfSuite();

  async function submit(page, opener, fields, action) {
    await page.getByRole("button", { name: opener, exact: true }).click();
    const dialog = page.getByRole("dialog");
    for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
    await dialog.getByRole("button", { name: action }).click();
  }

  test("a publish to a new topic shows which subscriptions matched, and why the others did not", async () => {
    const page = await cluster.open("topics");
    await submit(page, "New topic", { Name: "events" }, "Create");
    const filters = {
      audit: "",
      billing: '{"price": [{"numeric": [">", 100]}]}',
      mail: JSON.stringify({ [HOSTILE]: [HOSTILE] }),
      gone: "",
    };
    const row = (name) =>
      page.locator("#subscriptions tbody tr", { has: page.getByRole("link", { name }) });
    for (const [name, filter] of Object.entries(filters)) {
      const QueueUrl = await cluster.create(name);
      await submit(page, "Subscribe", { "Queue name": name, "Filter policy": filter }, "Subscribe");
      await row(name).waitFor();
      if (name === "gone") await cluster.sqs("DeleteQueue", { QueueUrl });
    }
    await page.locator("#publish").getByLabel("Body").fill(HOSTILE);
    await page.getByRole("button", { name: "Add an attribute" }).click();
    await page.getByLabel("Attribute name").fill("price");
    await page.getByLabel("Attribute type").selectOption("Number");
    await page.getByLabel("Attribute value").fill("20");
    await page.getByRole("button", { name: "Publish" }).click();
    await page.getByText("It has reached 1 of 4 subscribers.").waitFor();
    const results = {
      audit: "Got it",
      billing:
        "its filter rejected it, because the attribute price does not match the filter policy",
      mail: `its filter rejected it, because the attribute ${HOSTILE} is missing`,
      gone: "Not delivered to gone: the queue does not exist",
    };
    for (const [name, result] of Object.entries(results))
      await row(name).getByText(result).waitFor();

    await page.getByLabel("Attribute value").fill("500");
    await page.getByRole("button", { name: "Test the filters" }).click();
    await row("billing").getByText("Would get it").waitFor();
    const held = (queue) =>
      JSON.parse(cluster.zonemq("peek", queue, "--json")).messages.map(({ body }) => body);
    assert.deepEqual([held("audit"), held("billing")], [[HOSTILE], []]);
    await row("gone").getByRole("button").click();
    await page.getByRole("dialog").getByRole("button", { name: "Unsubscribe" }).click();
    await row("gone").waitFor({ state: "detached" });
    assert.equal(await page.locator("img").count(), 0);
    await cluster.close(page, 404);
  });

  test("an edited dead letter of a topic reaches its consumer in the envelope of the original", async () => {
    const [QueueUrl] = await cluster.withDeadLetters("letters", []);
    await sns(cluster, "CreateTopic", { Name: "post" });
    await sns(cluster, "Subscribe", {
      TopicArn: "arn:aws:sns:us-east-1:000000000000:post",
      Protocol: "sqs",
      Endpoint: "arn:aws:sqs:us-east-1:000000000000:letters",
    });
    cluster.zonemq("publish", "post", "wrong", "--subject", "s", "--attribute", "n:Number=1");
    const receive = async () =>
      (await cluster.sqs("ReceiveMessage", { QueueUrl, VisibilityTimeout: 0 })).Messages?.[0];
    const unsigned = (body) => ({
      ...JSON.parse(body),
      Signature: "",
      SigningCertURL: "",
      UnsubscribeURL: "",
    });
    const original = await receive();
    await receive();
    const [peeked] = JSON.parse(
      cluster.zonemq("peek", "letters-dlq", "--envelope", "--json"),
    ).messages;
    assert.deepEqual(unsigned(peeked.envelope), unsigned(original.Body));

    const page = await cluster.open(`queue=letters-dlq&message=${original.MessageId}`);
    await page.getByLabel("Show the envelope").check();
    await page.locator("#message-body", { hasText: '"Message": "wrong"' }).waitFor();
    await submit(page, "Edit and send", { Body: 'a "right" one' }, "Send");
    await page.getByText("The original is deleted.").waitFor();
    assert.deepEqual(unsigned((await receive()).Body), {
      ...unsigned(original.Body),
      Message: 'a "right" one',
    });
    await cluster.close(page);
  });

  test("a filter policy that is refused stays in its dialog, with the reason", async () => {
    const page = await cluster.open("topics");
    await submit(
      page,
      "Subscribe",
      { "Queue name": "audit", "Filter policy": '{"a": 1}' },
      "Subscribe",
    );
    await page.getByRole("alert").filter({ hasText: "FilterPolicy" }).waitFor();
    assert.equal(
      await page.getByRole("dialog").getByLabel("Filter policy").inputValue(),
      '{"a": 1}',
    );
    await cluster.close(page, 400);
  });

  test("a topic is shown with its contract and its violations", async () => {
    const TopicArn = "arn:aws:sns:us-east-1:000000000000:orders";
    await sns(cluster, "CreateTopic", { Name: "orders" });
    const AttributeValue = JSON.stringify({
      mode: "enforce",
      schema: { type: "object", required: ["id"] },
    });
    await sns(cluster, "SetTopicAttributes", {
      TopicArn,
      AttributeName: "Contract",
      AttributeValue,
    });
    const page = await cluster.open(`topic=${TopicArn}`);
    await page.locator("#publish").getByLabel("Body").fill("{}");
    await page.getByRole("button", { name: "Publish" }).click();
    await page.locator("#topic-said", { hasText: "contract of orders, version 1" }).waitFor();
    await page.getByText("1 message did since this leader started").waitFor();
    await cluster.close(page, 400);
  });
});
