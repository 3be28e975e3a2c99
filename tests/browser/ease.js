// What makes daily work in the console easy: searches, forms, the keyboard, small screens, and stale figures.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot, settled } = require("./browser");
const { clusterOfSuite } = require("./cluster");

describe("daily work", () => {
  const cluster = clusterOfSuite();

  async function search(page, text) {
    await page.getByLabel("Search messages").fill(text);
    await page.keyboard.press("Enter");
  }

  test("a search finds JSON as the panel shows it, and Redrive all then asks before it moves the others", async () => {
    const orders = [1001, 1001, 1002].map((order) => ({ MessageBody: JSON.stringify({ order }) }));
    const [source, graves] = await cluster.withDeadLetters("orders", orders);
    const page = await cluster.open("queue=orders-dlq");
    await search(page, '"order": 1001');
    await page.getByText("2 of 3 messages contain it.").waitFor();
    await page.getByRole("button", { name: "Redrive all" }).click();
    const dialog = page.getByRole("dialog", { name: "Redrive all 3 messages?" });
    await dialog.getByText("has found 2, but this moves the others too").waitFor();
    await screenshot(page, "redrive-question");
    await dialog.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("button", { name: "Select the matches" }).click();
    await page.keyboard.press("Enter");
    await page.getByText("2 messages redriven.").waitFor();
    assert.deepEqual([await cluster.count(source), await cluster.count(graves)], [2, 1]);
    await cluster.close(page);
  });

  test("the focus goes to Send in a new queue, and to the result of Edit and send", async () => {
    const page = await cluster.open("queues");
    const type = async (text, ...keys) => {
      await page.locator("dialog :is(input, textarea):focus").fill(text);
      for (const key of keys) await page.keyboard.press(key);
    };
    const submit = () =>
      page.getByRole("dialog").getByRole("button", { name: "Send" }).press("Enter");
    await page.getByRole("button", { name: "New queue" }).press("Enter");
    await type("typed", "Enter");
    await page.locator("#send:focus").press("Enter");
    await type("wrong");
    await submit();
    await page.locator("#messages").getByRole("link", { name: "wrong" }).press("Enter");
    await page.getByRole("button", { name: "Edit and send" }).press("Enter");
    await type("right");
    await submit();
    await page.locator("#message-content").waitFor({ state: "hidden" });
    await page.locator("#message-said:focus", { hasText: "The original is deleted." }).waitFor();
    await screenshot(page, "focus-after-edit");
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await page.locator("#message-body", { hasText: "right" }).waitFor();
    await cluster.close(page);
  });

  test("a Binary value that is not base64 gets a sentence at its field, and is not sent", async () => {
    const QueueUrl = await cluster.create("binary");
    const page = await cluster.open("queue=binary");
    await page.locator("#send").click();
    await page.getByLabel("Body").fill("x");
    await page.getByRole("button", { name: "Add an attribute" }).click();
    await page.getByLabel("Attribute name").fill("picture");
    await page.getByLabel("Attribute type").selectOption("Binary");
    await page.getByLabel("Attribute value").fill("not base64!");
    const send = page.getByRole("dialog").getByRole("button", { name: "Send" });
    await send.click();
    const problem = page.locator(".attribute").getByText("Write a Binary value in base64");
    await problem.waitFor();
    await screenshot(page, "not-base64");
    await page.getByLabel("Attribute value").fill("aGVsbG8=");
    await problem.waitFor({ state: "hidden" });
    // The node refuses this name, and spells the key of its reason with a capital letter.
    await page.getByLabel("Attribute name").fill("AWS.picture");
    await send.click();
    await page
      .getByRole("alert")
      .filter({ hasText: /^[^{]+$/ })
      .waitFor();
    await page.getByLabel("Attribute name").fill("picture");
    await send.click();
    await page.getByText("Sent to binary as").waitFor();
    assert.equal(await cluster.count(QueueUrl), 1);
    await cluster.close(page, 400);
  });

  test("a phone shows the whole of long names that differ at their end", async () => {
    const stem = "ShopStack-OrderProcessingPipelineIncomingOrdersQueue";
    for (const end of ["A1B2C3D4-x7Kq", "E5F6A7B8-m2Zp"]) await cluster.create(stem + end);
    const page = await cluster.open("queues", { width: 390 });
    const names = page.locator("#queue-list .name", { hasText: stem });
    await names.nth(1).waitFor();
    const isWhole = (all) =>
      all.map((it) => it.scrollWidth <= it.clientWidth && it.getBoundingClientRect().right < 390);
    assert.deepEqual(await names.evaluateAll(isWhole), [true, true]);
    await screenshot(page, "long-names");
    await cluster.close(page);
  });

  test("figures that the overview has kept are marked as old until new ones arrive", async () => {
    const page = await cluster.open("overview");
    await page.locator("#flows tbody tr").first().waitFor();
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    const isSeen = Promise.withResolvers();
    await page.route("**/admin/queues?*", (route) => isSeen.promise.then(() => route.continue()));
    await page.evaluate(() => {
      const { now } = Date;
      Date.now = () => now() + 300_000;
    });
    await page.getByRole("link", { name: "Overview" }).click();
    await page.locator("#flows").waitFor();
    await settled(page);
    assert.match(await page.locator("#overview-size").textContent(), /^Old figures, from /);
    await screenshot(page, "old-figures");
    isSeen.resolve();
    await page.locator("#overview-size", { hasText: /^\d+ queues/ }).waitFor();
    await cluster.close(page);
  });

  test("a queue is saved as its own dead-letter queue, as in the API, with a warning", async () => {
    await cluster.create("circular");
    const page = await cluster.open("queue=circular");
    await page.getByRole("button", { name: "Settings" }).click();
    await page.locator("#settings button:enabled").waitFor();
    await page.getByLabel("Dead-letter queue", { exact: true }).fill("circular");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByText(/are saved\. .* no message will be moved\./).waitFor();
    await screenshot(page, "own-dead-letter-queue");
    await cluster.close(page);
  });

  test("a list whose items share a key does not grow", async () => {
    const page = await cluster.open("overview");
    const length = await page.evaluate(async (path) => {
      const { element, keep } = await import(path);
      const list = element("ol");
      for (const _ of [1, 2, 3]) keep(list, ["a", "a"], String, () => element("li"), String);
      return list.children.length;
    }, "/console/elements.js");
    assert.equal(length, 2);
    await cluster.close(page);
  });
});

describe("one name in two regions", () => {
  const cluster = clusterOfSuite();

  test("a prediction names the region of a queue outside of the usual one", async () => {
    for (const region of ["us-east-1", "eu-west-1"])
      await cluster.sqs("CreateQueue", { QueueName: "orders" }, region);
    cluster.zonemq("fault", "kill", "n3", "--no-watch");
    const page = await cluster.open("lab");
    await page.locator("#lab-options [name=target]").selectOption("n2");
    await page
      .getByText(/Unavailable queues: orders, orders \(eu-west-1\)\./)
      .first()
      .waitFor();
    await screenshot(page, "two-regions");
    await cluster.close(page);
  });
});
