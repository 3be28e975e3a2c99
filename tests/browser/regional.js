// The console at the regional address.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { openAt } = require("./browser");
const { clusterOfSuite } = require("./cluster");

describe("the console at the regional address", () => {
  const cluster = clusterOfSuite();

  test("an open page follows the address when the node behind it is killed, paused or cut off", async (t) => {
    const QueueUrl = await cluster.create("followed");
    const { origin } = new URL(cluster.zonemq("console"));
    const page = await openAt(`${origin}/console#queue=followed`);
    const faults = { kill: 2, pause: 2, isolate: 3 };
    for (const [fault, responding] of Object.entries(faults)) {
      await page.locator("#state .available").waitFor();
      const { from } = await page.evaluate(
        async () => (await import("/console/cluster.js")).cluster.picture,
      );
      cluster.zonemq("fault", fault, `n${from}`, "--no-watch");
      const began = Date.now();
      await page.locator("#state", { hasText: `${responding} of 3 nodes respond` }).waitFor();
      await page.locator("#state .degraded").waitFor();
      await page.locator("#send").click();
      await page.getByRole("dialog").getByLabel("Body").fill(fault);
      await page.getByRole("dialog").getByRole("button", { name: "Send" }).click();
      await page.getByText("Sent to followed as").waitFor();
      t.diagnostic(`${fault} n${from}: sent after ${Date.now() - began} ms`);
      assert.equal(cluster.status().diagnosis.groups[0].state, "degraded");
      cluster.zonemq("fault", "heal");
    }
    await page.locator("#state .available").waitFor();
    assert.equal(await cluster.count(QueueUrl), 3);
    assert.deepEqual(
      page.complaints.filter((text) => !text.includes("Failed to load resource")),
      [],
    );
    await page.close();
  });
});
