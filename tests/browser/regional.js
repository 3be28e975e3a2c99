// The console at the regional address. The limit of the times applies only under `scripts/checks limits`.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { openAt } = require("./browser");
const { clusterOfSuite } = require("./cluster");

const LIMIT_MILLIS = 5000;
// Each fault, with the number of nodes that respond during it.
const FAULTS = { kill: 2, pause: 2, isolate: 3 };

describe("the console at the regional address", () => {
  const cluster = clusterOfSuite();

  // The zone of the node whose events the page shows.
  const zoneBehind = (page) =>
    page.evaluate(async () => {
      const { from, nodes } = (await import("/console/cluster.js")).cluster.picture;
      return nodes.find(({ id }) => id === from).zone;
    });

  async function send(page, body) {
    await page.locator("#send").click();
    await page.getByRole("dialog").getByLabel("Body").fill(body);
    await page.getByRole("dialog").getByRole("button", { name: "Send" }).click();
    await page.getByText("Sent to followed as").waitFor();
  }

  test("an open page agrees with zonemq status and can send while each zone is killed, paused or cut off", async (t) => {
    const QueueUrl = await cluster.create("followed");
    const { origin } = new URL(cluster.zonemq("console"));
    const page = await openAt(`${origin}/console#queue=followed`);
    const times = [];
    for (const [fault, responding] of Object.entries(FAULTS)) {
      const zones = new Set(cluster.nodes.map(({ zone }) => zone));
      while (zones.size > 0) {
        await page.locator("#state .available").waitFor();
        // The page's own zone is the hardest case, so it comes first, as long as it has not had its turn.
        const own = await zoneBehind(page);
        const [zone] = zones.has(own) ? [own] : zones;
        zones.delete(zone);
        const began = Date.now();
        cluster.zonemq("fault", fault, `zone:${zone}`, "--no-watch");
        const state = `Available, but degraded · ${responding} of 3 nodes respond`;
        await page.locator("#state", { hasText: state }).waitFor();
        await send(page, `${fault} ${zone}`);
        times.push(Date.now() - began);
        t.diagnostic(`${fault} ${zone}, with the page in ${own}: sent after ${times.at(-1)} ms`);
        assert.equal(cluster.status().diagnosis.groups[0].state, "degraded");
        cluster.zonemq("fault", "heal");
      }
    }
    await page.locator("#state .available").waitFor();
    assert.equal(await cluster.count(QueueUrl), 9);
    if (process.env.ZONEMQ_TIME_LIMITS) assert.ok(Math.max(...times) <= LIMIT_MILLIS, `${times}`);
    assert.deepEqual(
      page.complaints.filter((text) => !text.includes("Failed to load resource")),
      [],
    );
    await page.close();
  });
});
