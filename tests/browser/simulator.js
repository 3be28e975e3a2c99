// Reports of the simulator itself: a run that kept every promise, and one in which a planted bug was caught.

const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const { dirname } = require("node:path");
const { test } = require("node:test");
const { addressOf, open, reportOf, screenshot, settled, shownWindow, simulated } = require("./browser");

test("a run in which leaders are killed shows each kill, who led, and how long nobody could send", async () => {
  const page = await open(simulated("leader-kill"));
  assert.equal(await page.locator(".verdict").textContent(), "All guarantees were kept");
  assert.match(await page.locator("#replay").textContent(), /replay leader-kill --seed 1$/);
  for (const gap of await page.locator("#availability .gap").allTextContents()) {
    assert.match(gap, /^[\d.]+ m?s$/);
  }
  await page.locator("#lanes").focus();
  await page.keyboard.press("n");
  await settled(page);
  assert.match(await page.locator("#details h3").textContent(), /^Fault #0: kill$/);
  assert.deepEqual(page.complaints, []);
  await screenshot(page, "leader-kill");
  await page.close();
});

test("a planted bug that was caught is told with the calls that show it", async () => {
  const page = await open(simulated("everything", "--plant", "group-lock-lost"));
  const story = page.locator(".violations > li").first();
  assert.match(await story.textContent(), /Broken: group order.*group g\d of ordered\.fifo/);
  const calls = await story.locator(".calls li").allTextContents();
  assert.ok(calls.some((call) => /SendMessage/.test(call)) && calls.some((call) => /ReceiveMessage/.test(call)), `${calls}`);
  const certain = parseFloat((await story.textContent()).match(/Certain since ([\d.]+) s/)[1]);
  await story.getByRole("button", { name: "Show in the diagram" }).click();
  const { from, to } = await shownWindow(page);
  assert.ok(from <= certain && certain <= to && to - from < 2, `${certain} is not in ${from} to ${to}`);
  assert.deepEqual(page.complaints, []);
  await screenshot(page, "caught", { fullPage: true });
  await page.close();
});

test("the opening of a report has the figures of its tables, and the end of its fault", async () => {
  const page = await open(simulated("zone-loss"));
  const text = await page.evaluate(() => document.body.innerText);
  const figure = (name) => new RegExp(`\\n${name}\\n(\\d.*)`).exec(text)[1];
  for (const words of [`${figure("Availability")} of the sends`, `again within ${figure("Failover")}.`, "to 7.0 s,", "ended\nat 7.0 s"]) {
    assert.ok(text.includes(words), words);
  }
  assert.doesNotMatch(await page.locator("#teaches").textContent(), /`/);
  await page.close();
});

test("a guarantee that is violated several times counts once", async () => {
  const page = await open(simulated("power-loss-of-all", "--plant", "sync-skipped"));
  const broken = await page.locator(".violations > li h3").allTextContents();
  const names = new Set(broken.map((title) => /Broken: (.*)/.exec(title)[1]));
  assert.ok(names.size < broken.length, `${broken}`);
  assert.equal(await page.locator(".verdict").textContent(), `${names.size} guarantees were broken`);
  await page.close();
});

test("the strip of a report names the leader of each term, until the next one is elected", async () => {
  const page = await open(simulated("leader-in-the-minority"));
  const { leaders, logs, roles } = await page.evaluate(() => JSON.parse(document.getElementById("run").textContent));
  const logged = logs.flatMap(({ text }) => /leads node=(\d+) term=(\d+)$/.exec(text)?.slice(1).join(" ") ?? []);
  assert.deepEqual(leaders.map(({ node, term }) => `${node + 1} ${term}`), [...new Set(logged)]);
  // The old leader keeps its role for as long as it is cut off.
  const [old, next] = leaders;
  assert.ok(roles.every(({ node, at }) => node !== old.node || at <= old.from || at > next.from));
  assert.equal(old.to, next.from);
  assert.match(await page.locator("#overview").getAttribute("aria-label"), new RegExp(`n${next.node + 1} in term ${next.term} from`));
  await screenshot(page, "minority-report", { fullPage: true });
  await page.close();
});

test("a node that is down at the end of a report has a named fault, also in the terminal", async () => {
  // The seed decides whether there is such a surprise.
  for (let seed = 1; ; seed += 1) {
    assert.ok(seed <= 30, "no seed leaves a node down");
    const { stdout } = spawnSync(process.env.ZONEMQ_SIM_BIN, ["run", "smoke", "--seconds", "2", "--seed", `${seed}`, "--report", reportOf("surprised")], { encoding: "utf8" });
    const page = await open("surprised");
    const { roles, nodes } = await page.evaluate(() => JSON.parse(document.getElementById("run").textContent));
    const down = nodes.find((_, node) => roles.findLast((it) => it.node === node).role === "down");
    if (down !== undefined) {
      assert.ok(stdout.includes(`[surprise] ${down.name} is killed, and stays down for good`), stdout);
      await page.locator(".opening", { hasText: `permanent kill of ${down.name} at` }).waitFor();
      assert.match(await page.locator("#headline .facts").innerText(), /Last fault ended\nnever/);
      await screenshot(page, "surprise", { fullPage: true });
      return page.close();
    }
    await page.close();
  }
});

test("the heading names a planted bug, the description claims no result, and a fault without an amount shows none", async () => {
  const page = await open(simulated("power-loss-of-all", "--plant", "sync-skipped"));
  assert.equal(await page.locator("h1").textContent(), "power-loss-of-all with the planted bug sync-skipped");
  assert.match(await page.locator("#question").textContent(), /\?$/);
  assert.match(await page.locator("#teaches").innerText(), /^What should happen without the bug.*must be present/s);
  await page.locator("#lanes").press("n");
  await settled(page);
  assert.match(await page.locator("#details").innerText(), /power-loss of all \(.*\) for [\d.]+ s\n/);
  await screenshot(page, "planted");
  await page.close();
});

test("a sweep shows its scenario's question, and a comparison of its runs their values", async () => {
  const env = { ...process.env, PATH: dirname(process.env.ZONEMQ_SIM_BIN) };
  const zonemq = (...words) => execFileSync(process.env.ZONEMQ_BIN, words, { env });
  const sweep = reportOf("sweep");
  zonemq("sweep", "zone-loss", "--engine", "sim", "--set", "workload.senders=3,6", "--repeat", "1", "--report", sweep);
  const page = await open("sweep");
  await page.getByText("What do clients notice when a zone is lost?").waitFor();
  await screenshot(page, "sweep");
  const runs = [1, 2].map((number) => sweep.replace(".html", `.runs/variant-${number}-seed-1.html`));
  zonemq("compare", ...runs, "--report", reportOf("compared"));
  await page.goto(addressOf("compared"));
  assert.deepEqual(await page.locator(".plots h2").allTextContents(), ["workload.senders=3, seed 1", "workload.senders=6, seed 1"]);
  await screenshot(page, "compared");
  await page.close();
});

test("the report of real processes names its seed once", async () => {
  execFileSync(process.env.ZONEMQ_BIN, ["run", "smoke", "--seconds", "1", "--seed", "7", "--report", reportOf("real")]);
  const page = await open("real");
  assert.equal(await page.locator("h1").textContent(), "smoke on real processes");
  assert.match(await page.locator("#headline .facts").innerText(), /^Seed\n7, which does not repeat the timing\n/);
  await screenshot(page, "real");
  await page.close();
});
