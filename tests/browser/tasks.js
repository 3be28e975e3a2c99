// Common tasks in the console, performed like a user who knows only its address.

const assert = require("node:assert/strict");
const { before, describe, test } = require("node:test");
const { clusterOfSuite } = require("./cluster");
const { openShop, TOPIC } = require("./shop");
const { testLooks } = require("./views");

describe("tasks", () => {
  const cluster = clusterOfSuite();
  let deadLetter;
  before(async () => {
    deadLetter = await openShop(cluster);
  });

  // Opens the console, and clicks the links and buttons with these names.
  async function afterClicks(...names) {
    const page = await cluster.open("", { height: 800 });
    for (const name of names) {
      await page.getByRole("link", { name }).or(page.getByRole("button", { name })).first().click();
      // The overview has links of the same names, and a click would wait for one that is about to be hidden.
      await page.locator("#overview").waitFor({ state: "hidden" });
    }
    return page;
  }

  test("the URL and the ARN of a queue are copied with three clicks", async () => {
    const page = await afterClicks("Queues", "billing", "Copy URL");
    await page.context().grantPermissions(["clipboard-read"]);
    const copied = async () => {
      await page.getByRole("button", { name: "Copied" }).last().waitFor();
      await page.bringToFront();
      return page.evaluate(() => navigator.clipboard.readText());
    };
    const { QueueUrl } = await cluster.sqs("GetQueueUrl", { QueueName: "billing" });
    assert.equal(await copied(), QueueUrl);
    await page.getByRole("button", { name: "Copy URL" }).waitFor();
    await page.getByRole("button", { name: "Copy ARN" }).click();
    assert.equal(await copied(), "arn:aws:sqs:us-east-1:000000000000:billing");
    await cluster.close(page);
  });

  test("ten dead letters are visible on a small screen, and nothing else is red", async () => {
    const page = await afterClicks("Queues", "orders-dlq", '"order":1001');
    await page.locator("#message-body").waitFor();
    const { y, height } = await page.locator("#messages tbody tr").nth(9).boundingBox();
    assert.ok(y + height <= 800, `the tenth ends at ${y + height}`);
    assert.deepEqual(await page.locator("#queue-list li:has(.bad) .name").allTextContents(), [
      "orders-dlq",
    ]);
    await cluster.close(page);
  });

  test("a dead letter is corrected and sent again with five clicks", async () => {
    const page = await afterClicks("Queues", "orders-dlq", '"order":1011', "Edit and send");
    await page.getByRole("dialog").getByLabel("Body").fill("corrected");
    await page.getByRole("dialog").getByRole("button", { name: "Send" }).click();
    await page.getByText("The original is deleted.").waitFor();
    const peek = (queue) => JSON.parse(cluster.zonemq("peek", queue, "--json")).messages;
    const { body, message_attributes: attributes } = peek("orders").at(-1);
    assert.deepEqual([body, attributes.tenant.value], ["corrected", "north"]);
    assert.deepEqual(
      peek("orders-dlq").map((it) => JSON.parse(it.body).order),
      Array.from({ length: 11 }, (_, at) => 1000 + at),
    );
    await cluster.close(page);
  });

  test("four clicks show why a queue did not get an event", async () => {
    const page = await afterClicks("Queues", "audit", "order 1017", "Who else got it?");
    const row = (name) => page.locator("#subscriptions tr", { hasText: name });
    await row("billing")
      .getByText(
        "its filter rejected it, because the attribute total does not match the filter policy",
      )
      .waitFor();
    await row("shipping").getByText("Got it").waitFor();
    await cluster.close(page);
  });

  testLooks(cluster, () => ({
    overview: ["overview", "#flows tbody tr"],
    queues: ["queues", "#queue-list li"],
    queue: ["queue=orders-dlq", "#messages tbody tr"],
    message: [`queue=orders-dlq&message=${deadLetter}`, "#life li"],
    edit: [`queue=orders-dlq&message=${deadLetter}`, "dialog", "Edit and send"],
    metrics: ["queue=orders-dlq", "#rate-curve text", "Metrics"],
    settings: ["queue=orders-dlq", "#settings button:enabled", "Settings"],
    topic: [`topic=${TOPIC}`, "#subscriptions .good", "Test the filters"],
    cluster: ["cluster", "#present .entry"],
    log: ["log", "#entries td"],
    lab: ["lab", "#lab-acts span:not(:empty)"],
    learn: ["learn", "#lessons li"],
  }));
});
