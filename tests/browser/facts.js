// The console reports correctly and legibly what the cluster has done with messages.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { subscribedTopic } = require("./shop");

const ARN = "arn:aws:sqs:us-east-1:000000000000:";

describe("facts", () => {
  const cluster = clusterOfSuite();

  const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
  const numbered = (count, make) => Array.from({ length: count }, (_, at) => make(at));

  test("a redriven message leads to its new id", async () => {
    const [QueueUrl] = await cluster.withDeadLetters("again", [{ MessageBody: "m" }]);
    const page = await cluster.open("queue=again-dlq");
    await page.locator("#messages tbody a").click();
    await press(page, "Redrive");
    const link = page.locator("#found", { hasText: "It was redriven" }).getByRole("link");
    const address = await link.getAttribute("href");
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl });
    assert.equal(address, `#message=${Messages[0].MessageId}`);
    await cluster.close(page);
  });

  test("message groups are counted beyond the first page", async () => {
    const QueueUrl = await cluster.create("uneven.fifo", { FifoQueue: "true" });
    const message = (at) => ({
      MessageBody: "m",
      MessageGroupId: at < 120 ? "large" : "small",
      MessageDeduplicationId: String(at),
    });
    await cluster.sendAll(QueueUrl, numbered(130, message));
    const page = await cluster.open("queue=uneven.fifo");
    await page.locator("#groups tbody tr").first().waitFor();
    const cells = page.locator("#groups tbody td:is(:first-child, :last-child)");
    assert.deepEqual(await cells.allTextContents(), ["large", "120", "small", "10"]);
    await cluster.close(page);
  });

  test("a search counts all matches, and follows a redrive", async () => {
    const [QueueUrl, dead] = await cluster.withDeadLetters("sought", []);
    const message = (at) => ({ MessageBody: at % 3 === 2 ? "needle" : "straw" });
    await cluster.sendAll(QueueUrl, numbered(299, message));
    const receive = { QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout: 0 };
    while ((await cluster.count(dead)) < 299) await cluster.sqs("ReceiveMessage", receive);
    const page = await cluster.open("queue=sought-dlq");
    await page.getByLabel("Search messages").fill("needle");
    await page.keyboard.press("Enter");
    await page.getByText("99 of 299 messages contain it.").waitFor();
    await press(page, "Redrive all");
    await press(page.getByRole("dialog"), "Redrive all");
    await page.getByText("0 of 0 messages contain it.").waitFor();
    assert.equal(await page.locator("#messages tbody tr").count(), 0);
    assert.equal(await cluster.count(QueueUrl), 299);
    await cluster.close(page);
  });

  test("a search follows the messages also if their number stays the same", async () => {
    const QueueUrl = await cluster.create("exchanged");
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "needle" });
    const page = await cluster.open("queue=exchanged");
    await page.getByLabel("Search messages").fill("needle");
    await page.keyboard.press("Enter");
    await page.getByText("1 of 1 messages contain it.").waitFor();
    const [{ ReceiptHandle }] = (await cluster.sqs("ReceiveMessage", { QueueUrl })).Messages;
    await cluster.sqs("DeleteMessage", { QueueUrl, ReceiptHandle });
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "straw" });
    await page.getByText("0 of 1 messages contain it.").waitFor();
    await cluster.close(page);
  });

  test("a send or publish with a used deduplication id is called a duplicate", async () => {
    const QueueUrl = await cluster.create("single.fifo", { FifoQueue: "true" });
    const topic = await subscribedTopic(cluster, "single.fifo", "single.fifo");
    const page = await cluster.open("queue=single.fifo");
    const fill = async (form, id) => {
      await form.getByLabel("Body").fill("m");
      await form.getByLabel("Deduplication id").fill(id);
    };
    for (const result of [
      "Sent to single.fifo",
      "Not sent: single.fifo dropped it as a duplicate",
    ]) {
      await press(page, "Send");
      await fill(page.getByRole("dialog"), "sent");
      await press(page.getByRole("dialog"), "Send");
      await page.getByText(result).waitFor();
    }
    await page.goto(cluster.address(`/console#topic=${topic}`));
    for (const [id, result] of [
      ["published", "Got it"],
      ["published", "Not published: single.fifo dropped it as a duplicate"],
      ["sent", "the queue dropped it as a duplicate"],
    ]) {
      await fill(page.locator("#publish"), id);
      await press(page, "Publish");
      await page.locator("#topic").getByText(result).waitFor();
      const gets = page.locator("#subscriptions .good", { hasText: "Got it" });
      await gets.waitFor({ state: result === "Got it" ? "visible" : "hidden" });
    }
    assert.equal(await cluster.count(QueueUrl), 2);
    await cluster.close(page);
  });

  test("a refusal stands alone, and the test of the filters refuses what a publish refuses", async () => {
    await cluster.create("sums");
    const page = await cluster.open(`topic=${await subscribedTopic(cluster, "sums", "sums")}`);
    await page.locator("#publish").getByLabel("Body").fill("m");
    await press(page, "Add an attribute");
    await page.getByLabel("Attribute name").fill("sum");
    await page.getByLabel("Attribute type").selectOption("Number");
    for (const name of ["Publish", "Test the filters"]) {
      await page.getByLabel("Attribute value").fill("1");
      await press(page, name);
      await page.locator("#subscriptions .good").waitFor();
      await page.getByLabel("Attribute value").fill("abc");
      await press(page, name);
      await page.locator("#topic-said.bad", { hasText: /number/i }).waitFor();
      await page.locator("#subscriptions .good").waitFor({ state: "hidden" });
    }
    await press(page, "Subscribe");
    await page.getByRole("dialog").getByLabel("Queue name").fill("nope");
    await press(page.getByRole("dialog"), "Subscribe");
    await page
      .getByRole("alert")
      .filter({ hasText: /no queue nope$/ })
      .waitFor();
    await cluster.close(page, 400, 404);
  });

  test("the result of a test of the filters goes when the message is changed", async () => {
    await cluster.create("tried");
    const page = await cluster.open(`topic=${await subscribedTopic(cluster, "tried", "tried")}`);
    const body = page.locator("#publish").getByLabel("Body");
    await body.fill("m");
    await press(page, "Test the filters");
    const result = page.locator("#subscriptions").getByText("Would get it");
    await result.waitFor();
    await body.fill("another");
    await result.waitFor({ state: "hidden" });
    assert.equal(await page.locator("#topic-said").textContent(), "");
    await cluster.close(page);
  });

  test("the test of the filters notices each missing queue among many subscribers", async () => {
    let topic;
    for (const name of numbered(45, (at) => `reader-${at}`)) {
      const QueueUrl = await cluster.create(name);
      topic = await subscribedTopic(cluster, "wide", name);
      if (name !== "reader-7") await cluster.sqs("DeleteQueue", { QueueUrl });
    }
    const page = await cluster.open(`topic=${topic}`);
    await page.locator("#publish").getByLabel("Body").fill("m");
    await press(page, "Test the filters");
    await page.getByText("1 of 45 subscribers would get it").waitFor();
    await cluster.close(page, 404);
  });

  test("the dead-letter queue of a subscription is red, and names its topic and the reason", async () => {
    const [gone, QueueUrl] = [await cluster.create("gone"), await cluster.create("undelivered")];
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: `${ARN}undelivered` });
    await subscribedTopic(cluster, "news", "gone", { RedrivePolicy });
    await cluster.sqs("DeleteQueue", { QueueUrl: gone });
    cluster.zonemq("publish", "news", "m");
    const page = await cluster.open("");
    const row = page.locator("#flows tr", { hasText: /^undelivered/ });
    await row.locator(".bad", { hasText: /Dead letters: .*gone does not exist/ }).waitFor();
    await row.getByText("dead letters of topic news").waitFor();
    await row.getByRole("link").click();
    await page.locator("#source-topics", { hasText: /news: .*gone does not exist/ }).waitFor();
    await page.locator("#messages tbody a").click();
    await page.locator("#life", { hasText: "a dead letter of a subscription" }).waitFor();
    await screenshot(page, "console-undelivered");
    assert.equal(await cluster.count(QueueUrl), 1);
    await cluster.close(page);
  });

  test("a function that fails for some messages is shown between its failures, also beside its queue", async () => {
    await cluster.create("called");
    const state = { name: "flaky", queue_arn: `${ARN}called`, failing: null };
    const posted = await fetch(cluster.address("/admin/functions"), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({
        functions: [{ ...state, failed_calls: 4, recent_error: "KeyError" }],
      }),
    });
    assert.ok(posted.ok);
    const page = await cluster.open("");
    const trouble = "4 calls have failed, lately: KeyError";
    await page.locator("#flows tr", { hasText: trouble }).getByRole("link").click();
    await page.getByText(`The function flaky: ${trouble}`).waitFor();
    await cluster.close(page);
  });

  test("among 500 queues, one with a long name and large bodies opens in sight, and nothing scrolls sideways", async () => {
    const names = numbered(500, (at) => `many-${at}`);
    for (let from = 0; from < names.length; from += 50)
      await Promise.all(names.slice(from, from + 50).map((name) => cluster.create(name)));
    const long = "z".repeat(76);
    const large = numbered(14, () => ({ MessageBody: "x".repeat(200_000) }));
    await cluster.withDeadLetters(long, large);
    for (const width of [1280, 390]) {
      const page = await cluster.open("queues", { width, height: 720 });
      for (const [link, name] of [
        [page.locator("#queue-list a").nth(39), "many"],
        [page.locator("#queue-list a", { hasText: `${long}-dlq` }), long],
      ]) {
        await page.goto(cluster.address("/console#queues"));
        await link.click();
        const title = page.locator("#queue-title", { hasText: name });
        await title.waitFor();
        const { y } = await title.boundingBox();
        assert.ok(y >= 0 && y < 300, `the title is at ${y} px`);
      }
      await page.locator("#messages tbody tr").nth(13).waitFor();
      const isCut = (all) => all.filter((it) => it.scrollWidth > it.clientWidth).length;
      assert.equal(await page.locator("html, #messages th").evaluateAll(isCut), 0, `${width} px`);
      const plain = await page.locator("#messages tbody a:not(.no-body)").allTextContents();
      assert.match(plain.join(""), /^x+$/);
      await screenshot(page, `console-large-${width}`, { fullPage: true });
      await cluster.close(page);
    }
  });
});
