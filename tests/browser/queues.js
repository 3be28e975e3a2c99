// The queues of a real cluster in the console: which need attention, why messages wait, and what can be done with them.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");

describe("queues", () => {
  const cluster = clusterOfSuite();

  const open = (address = "queues", options = {}) => cluster.open(address, options);
  const close = (page) => cluster.close(page, 404);
  const create = (name, attributes) => cluster.create(name, attributes);
  const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
  const inDialog = (page, label) => page.getByRole("dialog").getByLabel(label);
  const confirm = (page, name) => page.getByRole("dialog").getByRole("button", { name }).click();
  const peek = (queue) => JSON.parse(cluster.zonemq("peek", queue, "--json")).messages;
  const send = (QueueUrl, MessageBody, more = {}) =>
    cluster.sqs("SendMessage", { QueueUrl, MessageBody, ...more });

  const listed = (page, name) => page.locator(`#queue-list li[data-key$="/${name}"] a`);

  const bodies = (page) => page.locator("#messages tbody tr a");

  test("a queue can be created, sent to, inspected, purged and deleted", async () => {
    const page = await open();
    await press(page, "New queue");
    await inDialog(page, "Name").fill("orders");
    await confirm(page, "Create");
    await page.getByText("No messages.").waitFor();
    await press(page, "Send");
    await inDialog(page, "Body").fill("one pair of shoes");
    await inDialog(page, "Delay").fill("600");
    await confirm(page, "Add an attribute");
    await inDialog(page, "Attribute name").fill("size");
    await inDialog(page, "Attribute value").fill("<b>42</b>");
    await confirm(page, "Send");
    await page.locator("#messages tr", { hasText: /one pair of shoesdelayed, \d+ min/ }).waitFor();
    await page.locator("#queue-said a").click();
    await page.locator("#message-facts", { hasText: "size<b>42</b>" }).waitFor();
    await listed(page, "orders").locator(".number", { hasText: /^1$/ }).waitFor();
    await press(page, "Settings");
    await press(page, "Purge");
    await page.getByText("orders (us-east-1, account 000000000000), which now has 1.").waitFor();
    await confirm(page, "Purge");
    await page.getByText("No queue holds it any more.").waitFor();
    await press(page, "Delete queue");
    await confirm(page, "Delete queue");
    await page.getByText("orders is deleted.").waitFor();
    await listed(page, "orders").waitFor({ state: "detached" });
    await close(page);
  });

  test("an open queue shows the sends and receives of other clients, and its deletion", async () => {
    const QueueUrl = await create("watched");
    const page = await open("queue=watched");
    await page.getByText("No messages.").waitFor();
    await send(QueueUrl, "from elsewhere");
    const link = bodies(page).filter({ hasText: "from elsewhere" });
    await link.waitFor();

    await link.focus();
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl });
    await page.locator("#messages td", { hasText: /^in flight, \d+ s$/ }).waitFor();
    assert.ok(
      await link.evaluate((node) => node === document.activeElement),
      "what has the focus keeps it",
    );
    await cluster.sqs("DeleteMessage", { QueueUrl, ReceiptHandle: Messages[0].ReceiptHandle });
    await link.waitFor({ state: "detached" });
    await cluster.sqs("DeleteQueue", { QueueUrl });
    await page.getByText("watched is deleted.").waitFor();
    await close(page);
  });

  test("of two queues that are opened, the later one is shown, whichever answer comes first", async () => {
    const [early, late] = [await create("early"), await create("late")];
    await send(early, "of early");
    await send(late, "of late");
    const page = await open();
    let answer;
    const held = new Promise((done) => {
      answer = done;
    });
    const answers = [];
    const ofEarly = (request) =>
      request.url().includes("/early") || (request.postData() ?? "").includes("/early");
    await page.route(
      () => true,
      (route) => {
        if (!ofEarly(route.request())) return route.continue();
        answers.push(held.then(() => route.continue()));
      },
    );
    const asked = page.waitForRequest((request) => ofEarly(request));
    await listed(page, "early").click();
    await asked;
    await listed(page, "late").click();
    await bodies(page).filter({ hasText: "of late" }).waitFor();
    const answered = page.waitForResponse((response) => ofEarly(response.request()));
    answer();
    await Promise.all(answers);
    await answered;
    await page.unrouteAll();
    // What it tells next is of the later one as well.
    await send(late, "again");
    await bodies(page).filter({ hasText: "again" }).waitFor();
    assert.equal(await page.locator("#queue-title").textContent(), "late");
    assert.equal(await bodies(page).filter({ hasText: "of early" }).count(), 0);
    assert.match(await page.locator("#queue-url").textContent(), /\/late$/);
    await close(page);
  });

  test("a queue among many is found by a part of its name, and those that need attention come first", async () => {
    const names = Array.from({ length: 90 }, (_, number) => `many-${number}`);
    await Promise.all(names.map((name) => create(name)));
    await cluster.withDeadLetters("zz-work", [{ MessageBody: "dead" }]);
    const page = await open();
    await page.locator("#queue-list li").first().filter({ hasText: "zz-work-dlq" }).waitFor();
    await page.getByRole("button", { name: /^Show more of \d+$/ }).click();
    await page.locator("#queue-list li").nth(60).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("NY-8");
    await page.waitForFunction(() => document.querySelectorAll("#queue-list li").length === 11);
    assert.deepEqual(
      await page.locator("#queue-list .name").allTextContents(),
      [8, 80, 81, 82, 83, 84, 85, 86, 87, 88, 89].map((number) => `many-${number}`),
    );
    await page.getByLabel("Queue or message id").fill("");
    await page.getByLabel("Which queues").selectOption("Dead-letter queues (1)");
    await page.waitForFunction(() => document.querySelectorAll("#queue-list li").length === 1);
    await close(page);
  });

  test("a queue of another region is shown and changed like any other", async () => {
    await create("twice");
    await cluster.sqs("CreateQueue", { QueueName: "twice" }, "eu-west-1");
    const page = await open();
    await page.getByLabel("Queue or message id").fill("twice");
    await page.locator("#queue-list a", { hasText: "eu-west-1" }).click();
    await page.locator("#queue-url", { hasText: "eu-west-1" }).waitFor();
    await press(page, "Send");
    await inDialog(page, "Body").fill("over there");
    await confirm(page, "Send");
    await bodies(page).filter({ hasText: "over there" }).waitFor();
    await page.locator("#queue-list a", { hasText: "us-east-1" }).click();
    await page.locator("#queue-url", { hasNotText: "eu-west-1" }).waitFor();
    await page.getByText("No messages.").waitFor();
    await close(page);
  });

  test("a view offers its controls only once they work", async () => {
    await create("early-bird");
    const page = await open("cluster");
    const held = new Promise((hold) => page.route("**/queues.js", hold));
    await page.locator('nav a[href="#queues"]').click();
    const script = await held;
    const search = page.getByLabel("Queue or message id");
    assert.equal(await search.isVisible(), false);
    await script.continue();
    await search.fill("early-b");
    await page.waitForFunction(() => document.querySelectorAll("#queue-list li").length === 1);
    await close(page);
  });

  test("a late response about a queue leaves the address of another view alone", async () => {
    const page = await open("cluster");
    const held = new Promise((hold) => page.route(/nosuch/, hold));
    await page.evaluate(() => location.assign("#queue=nosuch"));
    const request = await held;
    await page.locator('nav a[href="#topics"]').click();
    await page.locator("#topics").waitFor();
    await request.continue();
    await page.getByText("There is no queue nosuch.").waitFor({ state: "attached" });
    assert.equal(new URL(page.url()).hash, "#topics");
    await close(page);
  });

  test("a long queue name does not hide the counts", async () => {
    const name = "payments-of-customers-abroad-that-are-handled-at-night-by-a-batch";
    const QueueUrl = await create(name);
    for (const width of [1280, 390]) {
      const page = await open("queues", { width });
      await page.getByLabel("Queue or message id").fill("payments-of");
      const number = listed(page, name).locator("span.number");
      await number.waitFor();
      const { x, width: wide } = await number.boundingBox();
      assert.ok(x + wide <= width, `the number ends at ${x + wide} of ${width} pixels`);
      await close(page);
    }
    await cluster.sqs("DeleteQueue", { QueueUrl });
  });

  test("the rates of sends and deletes are plotted, also after a failover", async () => {
    const load = cluster.load(300);
    const page = await open();
    await page
      .locator('#queue-list a[title$="deleted per second"], #queue-list a[title$="are deleted"]')
      .first()
      .click();
    await press(page, "Metrics");
    // The height of the scale is more than nothing.
    const flows = () => Number(document.querySelectorAll("#rate-curve text")[2]?.textContent) > 1;
    await page.waitForFunction(flows);
    await screenshot(page, "console-rates");
    const before = await page.locator("#rate-curve polyline.sent").getAttribute("points");
    cluster.zonemq("fault", "isolate", "leader", "--for", "2s");
    await page.waitForFunction(
      (old) => document.querySelector("#rate-curve polyline.sent").getAttribute("points") !== old,
      before,
    );
    assert.ok(await page.evaluate(flows), "the new leader has not led before");
    cluster.loads.at(-1).kill("SIGKILL");
    await load;
    await close(page);
  });

  test("a FIFO queue says which message group is locked", async () => {
    const QueueUrl = await create("groups.fifo", { FifoQueue: "true", VisibilityTimeout: "3600" });
    for (const [group, body] of [
      ["red", "1"],
      ["red", "2"],
      ["blue", "3"],
    ]) {
      await send(QueueUrl, body, { MessageGroupId: group, MessageDeduplicationId: body });
    }
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl, MaxNumberOfMessages: 1 });
    const page = await open("queue=groups.fifo");
    await page.locator("#groups tbody tr").nth(1).waitFor();
    const rows = await page
      .locator("#groups tbody tr")
      .evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent)));
    const head = Messages[0].MessageId.slice(0, 8);
    assert.deepEqual(
      rows.map(([name, , , count]) => [name, count]),
      [
        ["red", "2"],
        ["blue", "1"],
      ],
    );
    assert.match(rows[0][2], new RegExp(`^locked for \\d+ min more by the receiver of ${head}$`));
    assert.equal(rows[1][2], "free");
    // The last one that is free is received too.
    await cluster.sqs("ReceiveMessage", { QueueUrl, MaxNumberOfMessages: 1 });
    await page
      .locator("#queue-reason", {
        hasText: /2 message groups are locked|red is locked for 60 min more/,
      })
      .waitFor();
    await close(page);
  });

  test("settings are changed, and dead letters are moved back, chosen ones or all", async () => {
    const QueueUrl = await create("work");
    await create("dead");
    const page = await open("queue=work");
    await press(page, "Settings");
    await page.waitForFunction(
      () => document.querySelector("#settings input[name=VisibilityTimeout]").value === "30",
    );
    await page.getByLabel("Visibility timeout").fill("0");
    await page.getByLabel("Dead-letter queue").fill("dead");
    await page.getByLabel("Maximum receives").fill("1");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByText("The settings of work are saved.").waitFor();
    const { Attributes } = await cluster.sqs("GetQueueAttributes", {
      QueueUrl,
      AttributeNames: ["All"],
    });
    assert.equal(Attributes.VisibilityTimeout, "0");
    assert.match(Attributes.RedrivePolicy, /:dead".*"maxReceiveCount":1/);
    for (const body of ["first", "second", "third"]) await send(QueueUrl, body);
    // Received once, and then once more in vain, each goes to the dead letters.
    for (const _ of [1, 2])
      await cluster.sqs("ReceiveMessage", { QueueUrl, MaxNumberOfMessages: 10 });
    const search = async (text) => {
      await page.getByLabel("Search messages").fill(text);
      await page.keyboard.press("Enter");
    };
    await press(page, "Messages");
    await search("second");
    await page.getByRole("link", { name: "Search its dead letters in dead" }).click();
    await page.getByText("1 of 3 messages contain it").waitFor();
    await search("");
    await bodies(page).nth(2).waitFor();
    await page.locator("#messages tr", { hasText: "second" }).getByRole("checkbox").check();
    await press(page, "Redrive selected");
    await page.getByText("1 message redriven.").waitFor();
    await bodies(page).filter({ hasText: "second" }).waitFor({ state: "detached" });
    await press(page, "Redrive all");
    await page.getByText("completed: 2 of 2 messages moved").waitFor();
    await page.goto(cluster.address("/console#queue=work"));
    await page.locator("#count-available", { hasText: /^3$/ }).waitFor();
    await close(page);
  });

  test("the selected messages are deleted, and no others", async () => {
    const QueueUrl = await create("weeds");
    for (const body of ["a", "b", "c"]) await send(QueueUrl, body);
    const page = await open("queue=weeds");
    await bodies(page).nth(2).waitFor();
    await page.getByLabel("Select all messages").check();
    await page.locator("#messages tbody input").nth(1).uncheck();
    await press(page, "Delete selected");
    await page.getByRole("heading", { name: "Delete 2 messages?" }).waitFor();
    await confirm(page, "Delete");
    await page.getByText("2 messages deleted.").waitFor();
    const left = peek("weeds");
    assert.deepEqual(
      left.map(({ body }) => body),
      ["b"],
    );
    await page.getByLabel("Queue or message id").fill(left[0].id);
    await press(page, "Delete");
    await confirm(page, "Delete");
    await page.locator("#life", { hasText: "Deleted by an operator" }).waitFor();
    await close(page);
  });

  test("an edited message is not deduplicated, keeps its other fields, and its original stays until it is sent", async () => {
    const MessageBody = `first\r\nsecond ${"é".repeat(150_000)}`;
    const MessageAttributes = { bytes: { DataType: "Binary.png", BinaryValue: "AAEC/w==" } };
    const [QueueUrl] = await cluster.withDeadLetters("edits.fifo", [
      { MessageBody, MessageAttributes, MessageGroupId: "g", MessageDeduplicationId: "same" },
    ]);
    const page = await open("queue=edits-dlq.fifo");
    await bodies(page).click();
    await press(page, "Edit and send");
    await inDialog(page, "Message group id").fill("no spaces allowed");
    await confirm(page, "Send");
    await page.getByRole("alert").filter({ hasText: "MessageGroupId" }).waitFor();
    assert.equal(peek("edits-dlq.fifo").length, 1);
    await inDialog(page, "Message group id").fill("g");
    await confirm(page, "Send");
    await page.getByText("The original is deleted.").waitFor();
    const { Messages } = await cluster.sqs("ReceiveMessage", {
      QueueUrl,
      MessageAttributeNames: ["All"],
    });
    assert.ok(Messages[0].Body === MessageBody, "the body is whole, with its line ends");
    assert.deepEqual(Messages[0].MessageAttributes, MessageAttributes);
    assert.deepEqual(peek("edits-dlq.fifo"), []);
    await cluster.close(page, 400);
  });

  test("an edited body keeps its CRLF and its trace header, and the original can be kept", async () => {
    const QueueUrl = await create("traced");
    const StringValue = "Root=1-5759e988-bd862e3fe1be46a994272793";
    const MessageSystemAttributes = { AWSTraceHeader: { DataType: "String", StringValue } };
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "a\r\nb", MessageSystemAttributes });
    const page = await open("queue=traced");
    await bodies(page).click();
    await press(page, "Edit and send");
    await inDialog(page, "Body").fill("a\nb\nc");
    await page.getByLabel("Delete the original").uncheck();
    await confirm(page, "Send");
    await page.getByText("The original is kept.").waitFor();
    assert.deepEqual(
      peek("traced").map(({ body, trace_header }) => [body, trace_header]),
      ["a\r\nb", "a\r\nb\r\nc"].map((body) => [body, StringValue]),
    );
    await close(page);
  });

  test("a message is found by its text, its attributes or its id", async () => {
    const QueueUrl = await create("haystack");
    const ids = [];
    for (let batch = 0; batch < 13; batch += 1) {
      const Entries = Array.from({ length: 10 }, (_, at) => ({
        Id: String(at),
        MessageBody: `straw ${batch * 10 + at}`,
      }));
      const { Successful } = await cluster.sqs("SendMessageBatch", { QueueUrl, Entries });
      ids.push(...Successful.map(({ MessageId }) => MessageId));
    }
    const kind = { DataType: "String", StringValue: "Needle" };
    await send(QueueUrl, "sharp", { MessageAttributes: { kind } });
    const page = await open("queue=haystack");
    const search = async (text) => {
      await page.getByLabel("Search messages").fill(text);
      await page.keyboard.press("Enter");
      await page.getByText("1 of 131 messages contain it").waitFor();
      return bodies(page).textContent();
    };
    assert.equal(await search("needle"), "sharp");
    assert.equal(await search("STRAW 127"), "straw 127");
    assert.equal(await search(ids[125]), "straw 125");
    await close(page);
  });
});
