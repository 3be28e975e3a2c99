// The lab shows each fault, also those that were started elsewhere, and keeps a fault's prediction with its result.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { showsTheLoggedLeaders } = require("./leaders");

describe("faults in the lab", () => {
  const cluster = clusterOfSuite();

  const active = () => JSON.parse(cluster.zonemq("fault", "status", "--json")).faults;
  const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

  test("a kill by the command line is listed with its prediction, its result and its gap", async () => {
    const QueueUrl = await cluster.create("w".repeat(80));
    const killed = cluster.leader();
    const page = await cluster.open("lab", { node: (killed % 3) + 1 });
    await page.locator("#count-received", { hasText: /\d\d/ }).waitFor();
    cluster.zonemq("fault", "kill", "leader", "--no-watch");
    const fault = page.locator("#faults li");
    await fault.getByText(active()[0].fault, { exact: true }).waitFor();
    await fault.getByText(/^Predicted: .*writes go on after an election/).waitFor();
    await fault.getByText(`before, n${killed} led`).waitFor();
    await page.locator("#load-gaps li", { hasText: /^kill .*at most/ }).waitFor();
    await press(page, "Heal all");
    await page.getByText(/^Healed at .*, except for kill .* zonemq fault heal\.$/).waitFor();
    await page.locator("#lab-options [name=target]").selectOption(`n${(killed % 3) + 1}`);
    await page.locator("#lab-acts", { hasText: "w".repeat(80) }).waitFor();
    assert.equal(await page.locator("html").evaluate((it) => it.scrollWidth - it.clientWidth), 0);
    await screenshot(page, "console-killed", { fullPage: true });
    cluster.zonemq("fault", "heal");
    await page.locator("#ended-faults li", { hasText: /^kill .*ended after/ }).waitFor();
    await page.locator("#state .available").waitFor();
    await cluster.close(page, 502, 503);
    await cluster.sqs("DeleteQueue", { QueueUrl });
  });

  test("the list of leaders has those of the nodes' logs, after a cut, a pause and a kill", async () => {
    await showsTheLoggedLeaders(cluster, 3);
  });

  test("the story of a message says that events may be missing while a node is down, and after its restart", async () => {
    const QueueUrl = await cluster.create("forgotten");
    const { MessageId } = await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "m" });
    const killed = cluster.leader();
    const node = (killed % 3) + 1;
    const page = await cluster.open(`message=${MessageId}`, { node });
    cluster.zonemq("fault", "kill", "leader", "--no-watch");
    await page.getByText(`Events may be missing: no response from n${killed}.`).waitFor();
    const killedAt = Date.now();
    cluster.zonemq("fault", "heal");
    await page.getByText(`Events may be missing: n${killed} restarted`).waitFor();
    const story = await (await fetch(cluster.address(`/console/messages/${MessageId}`))).json();
    assert.ok(story.life_since_millis >= killedAt);
    await page.locator("#state .available").waitFor();
    await cluster.close(page, 502, 503);
    await cluster.sqs("DeleteQueue", { QueueUrl });
  });

  test("a double click begins one fault, which has no gap while the load is stopped", async () => {
    const page = await cluster.open("lab");
    await press(page, "Stop");
    await page.getByText("The load has ended").waitFor();
    for (const options of [{}, { delay: 150 }]) {
      await page.getByRole("button", { name: /disk/ }).first().dblclick(options);
      await page.locator("#faults li", { hasText: "on 3 of 3" }).waitFor();
      assert.equal(active().length, 1);
      await page.getByRole("button", { name: "Undo" }).dblclick(options);
      await page.locator("#faults li").waitFor({ state: "detached" });
    }
    assert.equal(await page.locator("#load-gaps li").count(), 0);
    await cluster.close(page);
  });

  test("an outage is still told after it has ended", async () => {
    await cluster.create("waited");
    const page = await cluster.open("lab");
    await press(page, "Stop");
    await page.getByText("The load has ended").waitFor();
    // A prediction names the queues of the page's latest poll, which must be one after the load.
    const map = await page.evaluateHandle(() => import("/console/map.js"));
    await page.waitForFunction((it) => it.contentsOf(0)?.queue_names?.join() === "waited", map);
    for (const node of ["n2", "n3"]) cluster.zonemq("fault", "isolate", node, "--no-watch");
    await page.locator("#faults .observed", { hasText: "unavailable" }).first().waitFor();
    await press(page, "Heal all");
    const ended = page.locator("#ended-faults li", { hasText: /^isolate n3/ });
    await ended.getByText(/^Afterwards: Available/).waitFor();
    await ended.getByText(/^Meanwhile, for [\d.]+ s: The cluster is unavailable/).waitFor();
    await ended.getByText(/^Predicted: .*Unavailable queues: waited/).waitFor();
    await screenshot(page, "console-outage", { fullPage: true });
    await cluster.close(page, 503);
  });
});
