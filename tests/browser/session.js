// The console of a cluster that requires signatures, when its session ends.

const assert = require("node:assert/strict");
const { createHmac, hkdfSync } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { describe, test } = require("node:test");
const { openAt, screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");

// For each view, the selector of an element that appears only if the view works.
const VIEWS = {
  overview: "#flows tbody tr",
  "queue=orders": "#messages tbody tr",
  topics: "#topics-said:has-text('no topic yet')",
  cluster: "#terms li",
  lab: "#lab-stage .body",
  learn: "#lessons li",
};

describe("a session that expires", () => {
  const cluster = clusterOfSuite("--auth", "on");

  const link = () => cluster.zonemq("console").trim();
  const dialogOf = (page) => page.getByRole("dialog", { name: "Sign in again" });

  // Replaces the session cookie with a valid one that lasts a second instead of twelve hours.
  async function shorten(page) {
    const file = readFileSync(join(cluster.folder, "data/cluster.key"), "utf8");
    const key = Buffer.from(/key-1:(\w+)/.exec(file)[1], "hex");
    const secret = hkdfSync("sha256", key, "zonemq cluster key 1", "sessions of the console", 32);
    const until = Buffer.alloc(8);
    until.writeBigUInt64BE(BigInt(Math.ceil(Date.now() / 1000) + 1));
    const mac = createHmac("sha256", Buffer.from(secret)).update(until).digest("hex");
    const [cookie] = await page.context().cookies(page.url());
    await page.context().addCookies([{ ...cookie, value: `${until.readBigUInt64BE()}-${mac}` }]);
  }

  async function signIn(page, pasted = link()) {
    await dialogOf(page).getByLabel("Link").fill(pasted);
    await dialogOf(page).getByRole("button", { name: "Sign in" }).click();
  }

  async function open(view) {
    const page = await openAt(link());
    await page.goto(new URL(`/console#${view}`, page.url()).href);
    await page.locator(VIEWS[view]).first().waitFor();
    return page;
  }

  test("each view asks to sign in again, and then goes on", async () => {
    cluster.zonemq("send", "orders", "first", "--create");
    for (const [view, sign] of Object.entries(VIEWS)) {
      const page = await open(view);
      await shorten(page);
      await page.locator("#state", { hasText: "Your session has ended." }).waitFor();
      await screenshot(page, `session-${view.split("=")[0]}`);
      await signIn(page);
      await dialogOf(page).waitFor({ state: "detached" });
      await page.locator("#state", { hasText: "3 of 3 nodes respond" }).waitFor();
      await page.locator(sign).first().waitFor();
      // A view that the page has not loaded yet gets new data.
      await page.goto(new URL("/console#queue=orders", page.url()).href);
      cluster.zonemq("send", "orders", `after ${view}`);
      await page.locator("#messages").getByText(`after ${view}`).waitFor();
      await cluster.close(page, 403);
    }
  });

  test("a wrong link is refused, a link in another tab counts, and a typed message is kept", async () => {
    const page = await open("queue=orders");
    await page.locator("#send").click();
    await page.getByLabel("Body").fill("typed before");
    await shorten(page);
    await signIn(page, `${link()}0`);
    await dialogOf(page).getByText("The node refuses this link.").waitFor();
    await page.keyboard.press("Escape");
    assert.ok(await dialogOf(page).isVisible());
    await (await openAt(link())).close();
    await dialogOf(page).waitFor({ state: "detached" });
    await page.getByRole("dialog").getByRole("button", { name: "Send" }).click();
    await page.locator("#messages").getByText("typed before").waitFor();
    await cluster.close(page, 403);
  });

  test("an access key without the operator's rights is told what it lacks", async () => {
    const [, id] = /AWS_ACCESS_KEY_ID=(\S+)/.exec(cluster.zonemq("keys", "create", "shop"));
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    const Authorization = `AWS4-HMAC-SHA256 Credential=${id}/${time.slice(0, 8)}/us-east-1/sqs/aws4_request, SignedHeaders=host;x-amz-date, Signature=${"0".repeat(64)}`;
    const response = await fetch(cluster.address("/console"), {
      headers: { Authorization, "X-Amz-Date": time },
    });
    assert.equal(response.status, 403);
    assert.match(await response.text(), /its access key lacks the operator's rights/);
  });
});
