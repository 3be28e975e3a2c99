// The first screen of the console: it shows how to begin, and then why messages do not arrive.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { clusterOfSuite } = require("./cluster");
const { openShop } = require("./shop");

describe("overview", () => {
  const cluster = clusterOfSuite();

  test("an empty cluster shows how to send a first message, which then appears", async () => {
    const page = await cluster.open("");
    await page.getByText("zonemq send hello").waitFor();
    cluster.zonemq("send", "hello", "m", "--create");
    await page.locator("#flows").getByRole("link", { name: "hello" }).waitFor();
    assert.ok(await page.locator("#first-message").isHidden());
    await cluster.close(page);
  });

  test("what needs attention comes first, with its reason", async () => {
    await openShop(cluster);
    const [work, jobs] = [
      await cluster.create("work"),
      await cluster.create("jobs.fifo", { FifoQueue: "true" }),
    ];
    for (const queue of ["work", "jobs.fifo", "jobs.fifo"]) cluster.zonemq("send", queue, "m");
    for (const [QueueUrl, VisibilityTimeout] of [
      [work, 0],
      [work, 0],
      [work, 600],
      [jobs, 600],
    ])
      await cluster.sqs("ReceiveMessage", { QueueUrl, VisibilityTimeout });
    await cluster.sqs("DeleteQueue", { QueueUrl: await cluster.create("audit") });
    const page = await cluster.open("");
    const row = (name) =>
      page.locator("#flows tr", { has: page.getByRole("link", { name, exact: true }) });
    await row("work").getByText("received 3 times, but not deleted").waitFor();
    await row("jobs.fifo").getByText("groups are locked").waitFor();
    cluster.zonemq("publish", "order-events", "m");
    await row("order-events")
      .getByText(/1 message dropped: .*:audit does not exist/)
      .waitFor();
    assert.deepEqual((await page.locator("#flows a").allTextContents()).slice(0, 2), [
      "order-events",
      "orders-dlq",
    ]);

    await row("order-events").getByRole("link").click();
    const shipping = page.locator("#subscriptions tr", {
      hasText: "The attribute kind is missing.",
    });
    await shipping.waitFor();
    assert.deepEqual((await shipping.locator("td").allTextContents()).slice(2, 5), ["1", "1", "0"]);
    await cluster.close(page);
  });

  test("a queue shows what feeds it and what it feeds, and a failing function comes first", async () => {
    await cluster.withDeadLetters("mail", []);
    const page = await cluster.open("");
    const failing = "KeyError: <img src=x>";
    const functions = [
      { name: "greet", queue_arn: "arn:aws:sqs:us-east-1:000000000000:mail", failing },
    ];
    const posted = await fetch(cluster.address("/admin/functions", 1), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ functions }),
    });
    assert.equal(posted.status, 204);
    await page
      .locator("#flows tbody tr")
      .first()
      .getByText(`Its last call failed: ${failing}`)
      .waitFor();
    for (const links of ["to function greet · dead letters to mail-dlq", "dead letters of mail"])
      await page.getByText(links, { exact: true }).waitFor();
    await page
      .locator("#flows tr", { hasText: /^shipping/ })
      .getByText("from topic order-events")
      .waitFor();
    await cluster.close(page);
  });
});
