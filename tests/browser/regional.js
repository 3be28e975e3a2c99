// The console at the regional address.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { openAt } = require("./browser");
const { clusterOfSuite } = require("./cluster");

describe("the console at the regional address", () => {
  const cluster = clusterOfSuite();

  test("an open page keeps working when the node that serves it is killed or paused", async () => {
    const page = await openAt(`${new URL(cluster.zonemq("console")).origin}/console#cluster`);
    const shows = (hasText) => page.locator("#state", { hasText }).waitFor();
    for (const fault of ["kill", "pause"]) {
      await shows("3 of 3 nodes respond");
      cluster.zonemq("fault", fault, "leader", "--no-watch");
      await shows("2 of 3 nodes respond");
      cluster.zonemq("fault", "heal");
    }
    assert.deepEqual(
      page.complaints.filter((text) => !text.includes("Failed to load resource")),
      [],
    );
    await page.close();
  });
});
