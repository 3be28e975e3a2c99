// Changes the leader in turn by each kind of fault, and compares the console's list of leaders with the logs of the nodes.

const assert = require("node:assert/strict");
const { globSync, readFileSync } = require("node:fs");
const { join } = require("node:path");
const { openAt, screenshot } = require("./browser");

const FAULTS = ["isolate", "pause", "kill"];
const MOST_ROWS = 9;

// Each pair of a leader and its term that a node has logged.
function logged(cluster) {
  const logs = globSync(join(cluster.folder, "data/**/*.log")).map((it) =>
    readFileSync(it, "utf8"),
  );
  const lines = [...logs.join("\n").matchAll(/leads node=(\d+) term=(\d+)/g)];
  return new Set(lines.map(([, node, term]) => `n${node} · term ${term}`));
}

// In the page: notes each pair that the list ever shows, and its greatest length.
function watchList() {
  const list = document.getElementById("terms");
  const watched = { pairs: new Set(), longest: 0 };
  const note = () => {
    for (const [pair] of list.textContent.matchAll(/n\d+ · term \d+/g)) watched.pairs.add(pair);
    watched.longest = Math.max(watched.longest, list.children.length);
  };
  new MutationObserver(note).observe(list, { subtree: true, childList: true });
  note();
  Object.assign(window, { watched });
}

// Resolves with the number of terms that had a leader.
async function showsTheLoggedLeaders(cluster, changes) {
  const page = await openAtRegionalAddress(cluster);
  await page.evaluate(watchList);
  const latest = page.locator("#terms li:not(.nobody)").last();
  for (let change = 0; change < changes; change += 1) {
    await page.locator("#state .available").waitFor();
    const old = `n${cluster.leader()}`;
    await latest.filter({ hasText: `${old} ·` }).waitFor();
    cluster.zonemq("fault", FAULTS[change % FAULTS.length], old, "--no-watch");
    await latest.filter({ hasNotText: `${old} ·` }).waitFor();
    cluster.zonemq("fault", "heal");
  }
  await page.locator("#state .available").waitFor();
  await latest.filter({ hasText: `n${cluster.leader()} ·` }).waitFor();
  await screenshot(page, "leaders");
  const { pairs, longest } = await page.evaluate(
    "({ pairs: [...watched.pairs], longest: watched.longest })",
  );
  assert.deepEqual(new Set(pairs), logged(cluster));
  assert.equal(new Set(pairs.map((pair) => pair.split(" · ")[1])).size, pairs.length, `${pairs}`);
  assert.ok(pairs.length > changes && longest <= MOST_ROWS, `${longest} rows of ${pairs}`);
  await page.close();
  return pairs.length;
}

// At the regional address, the page keeps working when any one node fails.
async function openAtRegionalAddress(cluster) {
  const page = await openAt(`${new URL(cluster.zonemq("console")).origin}/console#cluster`);
  await page.locator("#terms li").first().waitFor();
  return page;
}

module.exports = { showsTheLoggedLeaders };
