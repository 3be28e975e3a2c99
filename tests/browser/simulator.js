// Reports of the simulator itself: a run that kept every promise, and one in which a planted bug was caught.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { open, screenshot, settled, shownWindow, simulated } = require("./browser");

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
