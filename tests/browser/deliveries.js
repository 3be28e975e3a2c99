// What becomes of a published message at HTTP endpoints: in its history, in `zonemq trace`, and on the page of its topic.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { createTopic, Endpoint, publish, SECRET } = require("./endpoint");
const { sns, subscribedTopic } = require("./shop");

describe("deliveries to endpoints", () => {
  const cluster = clusterOfSuite();

  async function subscribed(t, topic, respond, deadLetterQueue = undefined) {
    const endpoint = await Endpoint.start(respond);
    t.after(() => endpoint.stop());
    await endpoint.subscribe(cluster, topic, deadLetterQueue);
    return endpoint;
  }

  const history = (page) => page.locator("#life li > span").allTextContents();
  const result = (page, name) =>
    page.locator("#subscriptions tbody tr", { hasText: name }).locator("td").nth(5);

  test("a topic's page shows a message on its way to an endpoint, and then that it was dropped", async (t) => {
    await cluster.create("audit");
    const topic = await subscribedTopic(cluster, "events", "audit");
    const isSeen = Promise.withResolvers();
    const endpoint = await subscribed(t, topic, (_, attempt) =>
      attempt === 1 ? 500 : isSeen.promise.then(() => 400),
    );
    const page = await cluster.open(`topic=${topic}`);
    await page.locator("#publish").getByLabel("Body").fill("order 1");
    await page.getByRole("button", { name: "Publish" }).click();
    const cell = result(page, "/hook");
    await cell.getByText(/^On its way: attempt 1 .* 500 Internal Server Error/).waitFor();
    await page
      .getByText("It has reached 1 of 2 subscribers, and is on its way to 1 more.")
      .waitFor();
    await screenshot(page, "on-its-way");

    const [id] = endpoint.record.keys();
    const panel = await cluster.open(`message=${id}`);
    await panel.locator("#found", { hasText: `It waits for ${endpoint.name}.` }).waitFor();
    assert.doesNotMatch(await panel.locator("#message").innerText(), /events-[0-9a-f]{8}/);
    await screenshot(panel, "waits-for-its-endpoint");
    await cluster.close(panel);

    isSeen.resolve();
    await cell.getByText(`Dropped, because ${endpoint.name} refused it with 400`).waitFor();
    await page.getByText("It has reached 1 of 2 subscribers.").waitFor();
    await screenshot(page, "dropped");
    await cluster.close(page);
  });

  test("the history has each attempt and the outcome, and a dead letter says why it died", async (t) => {
    const topic = await createTopic(cluster, "retried");
    await cluster.create("hook-dlq");
    const endpoint = await subscribed(
      t,
      topic,
      (body, attempt) => (body === "later" && attempt > 1 ? 204 : 500),
      "hook-dlq",
    );
    const silent = `${endpoint.origin}/silent`;
    await sns(cluster, "Subscribe", { TopicArn: topic, Protocol: "http", Endpoint: silent });
    const [later, never] = [
      await publish(cluster, topic, "later"),
      await publish(cluster, topic, "never"),
    ];
    const failed = (attempt) =>
      `Attempt ${attempt} at ${endpoint.name} failed: it answered 500 Internal Server Error.`;
    const page = await cluster.open(`message=${later}`);
    await page
      .locator("#life")
      .getByText(/^Delivered to/)
      .waitFor();
    assert.deepEqual(await history(page), [
      "Published to the topic retried",
      `Queued for ${endpoint.name}`,
      `Not delivered to ${silent}: the endpoint has not confirmed the subscription`,
      `${failed(1)} The next one is due 1 s later`,
      `Delivered to ${endpoint.name} in attempt 2: it answered 204 No Content`,
    ]);

    await page.goto(cluster.address(`/console#message=${never}`));
    const why = `because all 3 attempts at ${endpoint.name} failed, the last one with 500`;
    const moved = page.locator("#life li", {
      hasText: `Moved to hook-dlq as a dead letter, ${why}`,
    });
    await moved.waitFor();
    await screenshot(page, "attempts");
    const trace = cluster.zonemq("trace", never);
    for (const words of await history(page)) assert.ok(trace.includes(words.slice(1)), trace);
    assert.ok(!(trace + cluster.zonemq("trace", never, "--json")).includes(SECRET));
    await moved.getByRole("link", { name: "Follow" }).click();
    await page.locator("#life").getByText(`dead letter of a published message, ${why}`).waitFor();
    await page.getByRole("button", { name: "Edit and send" }).click();
    await page.getByText("To reach the subscriber, publish to its topic.").waitFor();
    await screenshot(page, "dead-letter-of-an-endpoint");
    await cluster.close(page);
  });

  test("“Who else got it?” counts the subscribers at the time of the publish", async () => {
    for (const name of ["early", "late"]) await cluster.create(name);
    const topic = await subscribedTopic(cluster, "grown", "early");
    await publish(cluster, topic, "first");
    await subscribedTopic(cluster, "grown", "late");
    const [{ id }] = JSON.parse(cluster.zonemq("peek", "early", "--json")).messages;
    const page = await cluster.open(`queue=early&message=${id}`);
    await page.getByRole("link", { name: "Who else got it?" }).click();
    await page.getByText("It has reached 1 of 1 subscribers.").waitFor();
    await result(page, "early").getByText("Got it").waitFor();
    await result(page, "late").getByText("No record").waitFor();
    await screenshot(page, "who-else");
    await cluster.close(page);
  });

  test("a history that a new leader continues says so, and so do the totals of the topic", async (t) => {
    const topic = await createTopic(cluster, "interrupted");
    const hangs = Promise.withResolvers();
    const endpoint = await subscribed(t, topic, (_, attempt) => {
      hangs.resolve();
      return attempt === 1 ? null : 200;
    });
    const id = await publish(cluster, topic, "cut");
    await hangs.promise;
    const [old, before] = [cluster.leader(), Date.now()];
    cluster.zonemq("fault", "kill", `n${old}`, "--no-watch");
    const node = (old % 3) + 1;
    const page = await cluster.open(`message=${id}`, { node });
    await page.locator("#found", { hasText: `It waits for ${endpoint.name}.` }).waitFor();
    await page.getByText(`Events may be missing: no response from n${old}.`).waitFor();
    cluster.zonemq("fault", "heal");
    // The new leader repeats the attempt only after its visibility timeout.
    await fetch(cluster.address("/admin/clock/advance", node), {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ millis: 61_000 }),
    });
    await page.getByText("The first events are missing").waitFor();
    await page.locator("#life").getByText("Delivered to").waitFor();
    assert.deepEqual(await history(page), [
      `Attempt 1 at ${endpoint.name} has no known result, as happens when the leader changes`,
      `Delivered to ${endpoint.name} in attempt 2: it answered 200 OK`,
    ]);
    await screenshot(page, "cut-history");
    assert.match(cluster.zonemq("trace", id), /has no known result.*first events are missing/s);

    await page.goto(cluster.address(`/console#topic=${topic}`, node));
    const { topics } = await (await fetch(cluster.address("/admin/topics"))).json();
    const since = topics[0].counted_since_millis;
    assert.ok(since >= before);
    const time = await page.evaluate((millis) => new Date(millis).toLocaleTimeString(), since);
    await page.locator("#topic-counted", { hasText: `since ${time}.` }).waitFor();
    await cluster.close(page);
  });
});
