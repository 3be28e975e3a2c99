// The console of six nodes with spread queues, while half of the queue groups are down.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { clusterOfSuite } = require("./cluster");

const OUTAGE = "3 of 6 partitions are unavailable";

describe("spread queues", () => {
  const cluster = clusterOfSuite("--queue-groups", "6", "--nodes-per-zone", "2");

  test("a queue with unavailable partitions says so once, and stays usable without its home", async () => {
    // The home of the first is on n4 to n6, and that of the second on n1 to n3.
    const queues = ["clicks", "orders"];
    for (const name of queues) {
      const QueueUrl = await cluster.create(name);
      cluster.zonemq("spread", name);
      for (let sent = 0; sent < 12; sent += 1)
        await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "work" });
    }
    for (const node of ["n4", "n5", "n6"]) cluster.zonemq("fault", "kill", node, "--no-watch");

    const page = await cluster.open("queues");
    const banner = page.getByText(`Spread queues clicks, orders: ${OUTAGE}.`);
    for (const name of queues) {
      const row = page.locator("#queue-list a", { hasText: name });
      await row.getByText(OUTAGE).click();
      await page.locator("#queue-title", { hasText: name }).waitFor();
      await page.locator("#queue-reason", { hasText: OUTAGE }).waitFor();
      await page.locator("#messages-said", { hasText: "This list is incomplete" }).waitFor();
      assert.ok(await page.locator("#send").isEnabled());
    }
    await page.evaluate(() => {
      location.hash = "cluster";
    });
    await banner.waitFor();
    assert.doesNotMatch(await banner.locator("..").textContent(), /a partition\)/);
    await cluster.close(page, 503);
  });
});
