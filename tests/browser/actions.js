// What the buttons of the console do to the cluster: one press has one effect, on the queue that is shown.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { sns, subscribedTopic } = require("./shop");

describe("actions", () => {
  const cluster = clusterOfSuite();

  const named = (scope, name) => scope.getByRole("button", { name, exact: true });
  const dialog = (page) => page.getByRole("dialog");

  // A fast double click finds the first request open, and a slow one finds it answered.
  const DOUBLE_CLICKS = [{}, { delay: 150 }];

  // The requests of a page that change something, from now on.
  function changesOf(page) {
    const changes = [];
    page.on("request", (request) => {
      const name =
        request.headers()["x-amz-target"]?.split(".")[1] ??
        new URLSearchParams(request.postData() ?? "").get("Action") ??
        new URL(request.url()).pathname.split("/").at(-1);
      if (request.method() !== "GET" && !/^(Get|List|recipients|predict)/.test(name))
        changes.push(name);
    });
    return changes;
  }

  test("a double click destroys nothing, and leaves the question open", async () => {
    const QueueUrl = await cluster.create("precious");
    const { MessageId } = await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "m" });
    const topic = await subscribedTopic(cluster, "kept", "precious");
    for (const width of [1280, 390]) {
      const page = await cluster.open("queue=precious", { width });
      const changes = changesOf(page);
      const isAsked = async (name) => {
        for (const options of DOUBLE_CLICKS) {
          await named(page, name).dblclick(options);
          if (name === "Purge") await screenshot(page, `console-purge-${width}`);
          await named(dialog(page), "Cancel").click();
        }
      };
      await page.getByLabel("Select all messages").check();
      await isAsked("Delete selected");
      await named(page, "Settings").click();
      for (const name of ["Purge", "Delete queue"]) await isAsked(name);
      await page.goto(cluster.address(`/console#queue=precious&message=${MessageId}`));
      await isAsked("Delete");
      await page.goto(cluster.address(`/console#topic=${topic}`));
      await isAsked("Unsubscribe");
      assert.deepEqual(changes, []);
      await cluster.close(page);
    }
    assert.equal(await cluster.count(QueueUrl), 1);
  });

  test("a double click on any other button has one effect", async () => {
    for (const [round, options] of DOUBLE_CLICKS.entries()) {
      const name = `once-${round}`;
      const dead = ["a", "b", "c", "d"].map((MessageBody) => ({ MessageBody }));
      const [QueueUrl] = await cluster.withDeadLetters(name, dead);
      const topic = await subscribedTopic(cluster, name, name);
      const page = await cluster.open(`queue=${name}-dlq`);
      const changes = changesOf(page);
      const twice = async (scope, label, result) => {
        await named(scope, label).dblclick(options);
        await page.getByText(result).first().waitFor();
      };
      const submit = async (opener, fields, verb) => {
        await named(page, opener).dblclick(options);
        for (const [label, text] of Object.entries(fields))
          await dialog(page).getByLabel(label).fill(text);
        await named(dialog(page), verb).dblclick(options);
        await dialog(page).waitFor({ state: "detached" });
      };
      const row = (body) => page.locator("#messages").getByRole("link", { name: body });
      await page.locator("#messages tbody input").first().check();
      await twice(page, "Redrive selected", "1 message redriven.");
      await row("b").click();
      await twice(page, "Redrive", "It was redriven");
      await row("c").click();
      await submit("Edit and send", {}, "Send");
      await twice(page, "Redrive all", "Redrive completed");
      await page.goto(cluster.address(`/console#queue=${name}`));
      await page.getByRole("heading", { name, exact: true }).waitFor();
      await submit("Send", { Body: "e" }, "Send");
      await named(page, "Settings").click();
      await page.locator("#settings button:enabled").waitFor();
      await page.getByLabel("Visibility timeout").fill("7");
      await twice(page, "Save", "are saved");
      await submit("New queue", { Name: `${name}-new` }, "Create");
      await page.goto(cluster.address(`/console#topic=${topic}`));
      await page.locator("#publish").getByLabel("Body").fill("f");
      await twice(page, "Publish", "Published as");
      await submit("Subscribe", { "Queue name": `${name}-new` }, "Subscribe");
      await submit("New topic", { Name: `${name}-new` }, "Create");
      assert.equal(
        changes.join(" "),
        "return return SendMessage delete StartMessageMoveTask SendMessage SetQueueAttributes CreateQueue Publish Subscribe CreateTopic",
      );
      assert.equal(await cluster.count(QueueUrl), 6);
      await cluster.close(page);
    }
  });

  test("a send whose response is lost is said to have perhaps happened", async () => {
    const QueueUrl = await cluster.create("unsure");
    const page = await cluster.open("queue=unsure");
    await named(page, "Send").click();
    await dialog(page).getByLabel("Body").fill("m");
    await page.route(cluster.address("/"), async (route) => {
      if (!route.request().postData().includes("MessageBody")) return route.continue();
      await route.fetch();
      return route.abort();
    });
    await named(dialog(page), "Send").click();
    await dialog(page).getByText("This may have happened").waitFor();
    assert.equal(await cluster.count(QueueUrl), 1);
    await page.close();
  });

  test("after a lost response, a FIFO queue drops the repeated message and takes a changed one", async () => {
    const QueueUrl = await cluster.create("unsure.fifo", { FifoQueue: "true" });
    const page = await cluster.open("queue=unsure.fifo");
    await named(page, "Send").click();
    let attempts = 0;
    await page.route(cluster.address("/"), async (route) => {
      if (!route.request().postData().includes("MessageBody")) return route.continue();
      await route.fetch();
      attempts += 1;
      return route.abort();
    });
    for (const body of ["first", "first", "second"]) {
      await dialog(page).getByLabel("Body").fill(body);
      const failed = page.waitForEvent("requestfailed");
      await named(dialog(page), "Send").click();
      await failed;
      await dialog(page).getByText("This may have happened").waitFor();
    }
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl, MaxNumberOfMessages: 10 });
    assert.deepEqual([attempts, Messages.map((it) => it.Body)], [3, ["first", "second"]]);
    await page.close();
  });

  test("a dialog offers no Cancel while its request is open, and the result appears after it is closed", async () => {
    await cluster.create("underway");
    const page = await cluster.open("queue=underway");
    await named(page, "Send").click();
    await dialog(page).getByLabel("Body").fill("m");
    await page.route(cluster.address("/"), async (route) => {
      if (route.request().postData().includes("MessageBody"))
        await dialog(page).waitFor({ state: "detached" });
      return route.continue();
    });
    await named(dialog(page), "Send").click();
    await dialog(page).getByText("Closing does not take the request back").waitFor();
    assert.equal(await named(dialog(page), "Cancel").count(), 0);
    await named(dialog(page), "Close").click();
    await page.getByText("Sent to underway").waitFor();
    await cluster.close(page);
  });

  test("the URL of a queue subscribes that queue", async () => {
    const QueueUrl = await cluster.create("pasted");
    await sns(cluster, "CreateTopic", { Name: "pasted" });
    const page = await cluster.open("topic=arn:aws:sns:us-east-1:000000000000:pasted");
    await named(page, "Subscribe").click();
    await dialog(page).getByLabel("Queue name").fill(QueueUrl);
    await named(dialog(page), "Subscribe").click();
    await dialog(page).waitFor({ state: "detached" });
    cluster.zonemq("publish", "pasted", "m");
    assert.equal(await cluster.count(QueueUrl), 1);
    await cluster.close(page);
  });

  test("an edited message stays in the region of its original", async () => {
    const home = await cluster.create("red");
    const { QueueUrl } = await cluster.sqs("CreateQueue", { QueueName: "red" }, "eu-west-1");
    const original = { QueueUrl, MessageBody: "old" };
    const { MessageId } = await cluster.sqs("SendMessage", original, "eu-west-1");
    const page = await cluster.open("queues");
    await page.getByLabel("Queue or message id").fill(MessageId);
    await named(page, "Edit and send").click();
    await dialog(page).getByText("red (eu-west-1, account 000000000000)").waitFor();
    await dialog(page).getByLabel("Body").fill("new");
    await named(dialog(page), "Send").click();
    await page.getByText("The original is deleted.").waitFor();
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl }, "eu-west-1");
    assert.deepEqual([Messages[0].Body, await cluster.count(home)], ["new", 0]);
    const { channels } = await (await fetch(cluster.address("/admin/events"))).json();
    assert.equal(Object.keys(channels).filter((id) => /\bred\b/.test(id)).length, 2);
    await cluster.close(page);
  });

  test("an edited message is not sent unasked after somebody has redriven its original", async () => {
    const [QueueUrl] = await cluster.withDeadLetters("raced", [{ MessageBody: "m" }]);
    const page = await cluster.open("queue=raced-dlq");
    await page.locator("#messages tbody a").click();
    await named(page, "Edit and send").click();
    await dialog(page).waitFor();
    const SourceArn = "arn:aws:sqs:us-east-1:000000000000:raced-dlq";
    await cluster.sqs("StartMessageMoveTask", { SourceArn });
    await page.getByText("It was redriven").waitFor();
    await named(dialog(page), "Send").click();
    await dialog(page).getByText("Nothing was sent. The original has left raced-dlq").waitFor();
    assert.equal(await cluster.count(QueueUrl), 1);
    await cluster.close(page);
  });

  test("what a request could not carry is refused", async () => {
    const QueueUrl = await cluster.create("strict");
    const page = await cluster.open("queue=strict");
    await named(page, "Settings").click();
    await page.locator("#settings button:enabled").waitFor();
    await page.getByLabel("Maximum receives").fill("5");
    await named(page, "Save").click();
    await page.getByText("maximum receives need a dead-letter queue").waitFor();
    await named(page, "Send").click();
    await dialog(page).getByLabel("Body").fill("m");
    for (const value of ["1", "2"]) {
      await named(page, "Add an attribute").click();
      await page.getByLabel("Attribute name").last().fill("size");
      await page.getByLabel("Attribute value").last().fill(value);
    }
    await named(dialog(page), "Send").click();
    await dialog(page).getByText("Two attributes have the name size.").waitFor();
    assert.equal(await cluster.count(QueueUrl), 0);
    await cluster.close(page);
  });

  test("a typed message stays when a topic is created that sorts earlier", async () => {
    await sns(cluster, "CreateTopic", { Name: "later" });
    const page = await cluster.open("topics");
    const body = page.locator("#publish").getByLabel("Body");
    await body.fill("typed");
    const title = await page.locator("#topic-title").textContent();
    await sns(cluster, "CreateTopic", { Name: "aaa" });
    await page.locator("#topic-list").getByText("aaa").waitFor();
    assert.deepEqual(
      [await page.locator("#topic-title").textContent(), await body.inputValue()],
      [title, "typed"],
    );
    await cluster.close(page);
  });
});
