// The console of a real cluster: what happens is on the screen soon, and what messages say is text.

const assert = require("node:assert/strict");
const { describe, test } = require("node:test");
const { screenshot } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { agreesWithEachFault } = require("./lab");

const VIEWS = ["queues", "topics", "cluster", "lab", "learn"];
const HOSTILE = "</pre><script>window.ran = 1</script><img src=x onerror=\"window.ran = 1\">\u202egnp.exe\u0085";

describe("console", () => {
  const cluster = clusterOfSuite();

  const open = (view, options) => cluster.open(view, options);
  const close = (page) => cluster.close(page);
  const create = (name) => cluster.create(name);

  test("an idle cluster is drawn with its logs, and each node inside its zone", async () => {
    const page = await open("queues");
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await page.locator("#present .entry.committed").nth(2).waitFor();
    for (const { id, zone } of cluster.nodes) {
      const [node, area] = await Promise.all([`[data-node=n${id}]`, `[data-zone=${zone}]`].map((part) => page.locator(`#present ${part}`).boundingBox()));
      assert.ok(area.x < node.x && node.x + node.width < area.x + area.width && area.y < node.y && node.y + node.height < area.y + area.height, `n${id}`);
    }
    await close(page);
  });

  test("the picture of the cluster shows each node with its role, zone and log, and that it is well", async () => {
    const load = cluster.load(4);
    const page = await open("map");
    const present = page.locator("#present");
    await present.locator(".body").nth(2).waitFor({ state: "attached" });
    assert.equal(await present.locator(".body.leader").count(), 1);
    assert.equal(await present.locator(".body.follower").count(), 2);
    assert.equal(await present.locator(".way:not(.cut, .slow)").count(), 3);
    // The end of each log: as many entries as there is room for, which the load soon fills.
    await page.waitForFunction(() => document.querySelectorAll("#present .entry").length === 18);
    for (const zone of ["a", "b", "c"]) await present.getByText(`zone ${zone}`).waitFor({ state: "attached" });
    for (const health of await page.locator("#nodes tbody td:last-child").allTextContents()) assert.match(health, /^ok(, \d+ behind)?$/);
    assert.match(await page.locator("#terms li").last().textContent(), /^n\d · term \d+ · from [^·]+$/);
    await load;
    await close(page);
  });

  test("the cluster replays its last seconds, with the messages between the nodes", async () => {
    const QueueUrl = await create("replayed");
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: HOSTILE });
    const page = await open("map");
    await page.getByRole("button", { name: "Replay the last 10 seconds" }).click();
    await page.getByText(/^The recording goes back \d+\.\d s\.$/).waitFor();
    // The message is among the last events, whatever the tests before have done.
    await page.locator("#replay").getByRole("slider").press("End");
    const said = new Set();
    for (let event = 0; event < 8; event += 1) {
      said.add(await page.locator("#replay .moment").textContent());
      await page.locator("#replay").getByRole("button", { name: "Event before" }).click();
    }
    assert.ok([...said].some((words) => /^n\d appends entry \d+ to its log: send\.$/.test(words)), [...said].join("\n"));
    assert.ok([...said].some((words) => /^Entry \d+ is committed: a quorum has confirmed it\.$/.test(words)));
    assert.equal(await page.locator("#replay .stage .body.leader").count(), 1);
    await page.getByRole("button", { name: "Back to now" }).click();
    await page.locator("#present").waitFor({ state: "visible" });
    await close(page);
  });

  test("the log shows the same entry of all nodes in one row, and how far each has come", async () => {
    const load = cluster.load(4);
    const page = await open("log");
    await page.waitForFunction(() => document.querySelectorAll("#entries tbody tr").length === 24);
    const rows = await page.locator("#entries tbody tr").evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent)));
    const indexes = rows.map((row) => Number(row[0]));
    assert.deepEqual(indexes, [...indexes].sort((a, b) => b - a));
    for (const [, ...cells] of rows) {
      const told = new Set(cells.filter((cell) => cell !== "–").map((cell) => cell.slice(2)));
      assert.equal(told.size, 1, `an entry is the same everywhere: ${[...told]}`);
    }
    // Each sign that a cell has is explained above.
    const legend = await page.locator("#log p").textContent();
    assert.ok(rows.some((row) => /^[●◐□·] t\d+ \w+ \d+×.*, \d+ B$/.test(row[1])), rows[0][1]);
    for (const sign of ["●", "◐", "□", "·", "t2 is term 2", "3× is three commands", "B are its bytes", "blank"]) assert.ok(legend.includes(sign), sign);
    await load;
    // At rest, everything is applied everywhere.
    await page.waitForFunction(() => document.querySelectorAll("#entries tbody td.applied-line").length === 3);
    assert.match(await page.locator("#entries th").nth(1).textContent(), /^n1 (leader|follower) · applied \d+, committed \d+ · \d+ behind$/);
    await close(page);
  });

  test("how far a node is behind is told in entries, bytes and milliseconds", async () => {
    const QueueUrl = await create("behind");
    const page = await open("log");
    const led = cluster.leader();
    const away = [2, 3].find((id) => id !== led);
    cluster.zonemq("fault", "isolate", `n${away}`, "--no-watch");
    for (const number of [1, 2, 3]) await cluster.sqs("SendMessage", { QueueUrl, MessageBody: `${number}`.repeat(1000) });
    const column = page.locator("#entries th").nth(away);
    await column.filter({ hasText: /· [3-9] behind: [3-9]\d\d\d B, \d+ ms$/ }).waitFor();
    cluster.zonemq("fault", "heal");
    await column.filter({ hasText: /· 0 behind$/ }).waitFor();
    await cluster.sqs("DeleteQueue", { QueueUrl });
    await close(page);
  });

  test("a hostile body, one of 1 MiB and one that is no base64 are shown as text", async () => {
    const QueueUrl = await create("hostile");
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: HOSTILE });
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "<b>x</b>".repeat(1 << 17) });
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "aGVsbG8=%=" });
    const page = await open("queue=hostile");
    const rows = page.locator("#messages tbody tr");
    await rows.nth(2).waitFor();
    const shown = HOSTILE.replace("\u202e", "⟨U+202E⟩").replace("\u0085", "⟨U+0085⟩");
    const [first, , third] = await rows.locator("a").allTextContents();
    assert.ok(shown.startsWith(first.replace(/…$/, "")), first);
    assert.equal(third, "aGVsbG8=%=");
    const body = page.locator("#message-body");
    await rows.locator("a").first().click();
    await body.filter({ hasText: "U+202E" }).waitFor();
    assert.equal(await body.textContent(), shown);
    await rows.locator("a").nth(1).click();
    await page.getByText("Save the body (1048576 bytes), of which this is the beginning").waitFor();
    assert.equal((await body.textContent()).length, 256 << 10);
    assert.equal(await page.locator("img, #view script, pre *").count(), 0);
    assert.equal(await page.evaluate(() => window.ran), undefined);
    await screenshot(page, "console-hostile", { fullPage: true });
    await close(page);
  });

  test("a message is followed from the queue to its place on every node, and until it is gone", async () => {
    const QueueUrl = await create("traced");
    await cluster.sqs("SendMessage", { QueueUrl, MessageBody: "one" });
    const page = await open("queue=traced");
    await page.locator("#messages").getByRole("link", { name: "one" }).click();
    await page.getByText("On each node").click();
    await page.locator("#holders dd", { hasText: /^entry \d+: on disk, committed, applied; in traced$/ }).nth(2).waitFor();
    await screenshot(page, "console-message");
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl });
    await page.getByText("received, delivery 1, and hidden for 30 s").waitFor();
    // What has happened does not change with the settings.
    await cluster.sqs("SetQueueAttributes", { QueueUrl, Attributes: { VisibilityTimeout: "600" } });
    await cluster.sqs("DeleteMessage", { QueueUrl, ReceiptHandle: Messages[0].ReceiptHandle });
    await page.getByText("No queue holds it any more.").waitFor();
    await page.locator("#life li").nth(2).waitFor();
    await page.reload();
    await page.locator("#life li").nth(2).waitFor();
    const life = await page.locator("#life li span").allTextContents();
    assert.deepEqual(life, ["Sent to traced, and committed", "Received, delivery 1, and hidden for 30 s", "Deleted"]);
    // Its send is played on the stage.
    await page.getByText("On each node").click();
    await page.getByRole("link", { name: "Replay what the nodes did" }).click();
    await page.locator("#replay svg").waitFor();
    await close(page);
  });

  test("a link that is cut from the lab is marked on the map, and mended by undo", async () => {
    const page = await open("lab");
    await page.locator("#lab-stage .grip[data-link='n1-n2']").dispatchEvent("click");
    await page.getByRole("button", { name: "Cut it", exact: true }).click();
    const fault = page.locator("#faults li");
    await fault.getByText("on 3 of 3 nodes").waitFor();
    assert.match(await fault.locator(".row").textContent(), /^cut n1-n2\d+ s left, on 3 of 3 nodesUndo$/);
    await screenshot(page, "console-lab");
    await page.keyboard.press("Escape");
    await page.goto(cluster.address("/console#map"));
    await page.locator("#present .way.cut[data-link='n1-n2']").waitFor({ state: "attached" });
    assert.equal(await page.locator("#present .cut-mark").textContent(), "✕");
    assert.deepEqual(await page.locator("#links li").allTextContents(), ["n1 → n2 cut (held)", "n2 → n1 cut (held)"]);
    // Though n1 shows the page and cannot reach n2, nobody is out of sight.
    assert.equal(await page.locator("#nodes tbody tr").count(), 3);
    assert.ok(!(await page.locator("#nodes tbody").textContent()).includes("no answer"));
    await screenshot(page, "console-cut");
    await page.goto(cluster.address("/console#lab"));
    await fault.getByRole("button", { name: "Undo" }).click();
    await fault.waitFor({ state: "detached" });
    await page.goto(cluster.address("/console#map"));
    await page.locator("#present .way.cut").waitFor({ state: "detached" });
    await close(page);
  });

  test("a fault is foretold, what follows is told beside it, and the load of the lab counts what became of each message", async () => {
    const page = await open("lab");
    const count = (name) => page.locator(`#count-${name}`).textContent();
    const acknowledged = async (more) => {
      const from = Number(await count("acknowledged"));
      await page.waitForFunction((most) => Number(document.getElementById("count-acknowledged").textContent) > most, from + more);
    };
    await acknowledged(20);
    const broken = cluster.leader();
    await page.locator(`#lab-stage [data-node=n${broken}]`).click();
    await page.getByText(`zonemq fault kill n${broken}`).waitFor();
    // Before it is done, it is told what would follow.
    const act = page.locator("#lab-acts li", { hasText: "Cut it off" });
    await act.filter({ hasText: "stay connected" }).waitFor();
    const foretold = await act.locator("span").textContent();
    await act.getByRole("button").click();
    const expected = /^2 of 3 voters \(nodes whose votes count\) stay connected: writes go on after an election/;
    assert.match(foretold, expected);
    const seen = /^Available, but degraded\. n\d leads in term \d+.*; before, n\d led in term \d+\.$/;
    await page.locator("#faults .observed", { hasText: seen }).waitFor();
    await acknowledged(20);
    await page.locator("#load-gaps li", { hasText: `isolate n${broken}: at most` }).waitFor();
    assert.equal(await page.locator("#load-curve .shade").count(), 1);
    await screenshot(page, "console-load", { fullPage: true });
    await page.getByRole("button", { name: "Heal all" }).click();
    await page.locator("#faults li").waitFor({ state: "detached" });
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("The load has ended, and the queue was drained.").waitFor();
    for (const name of ["lost", "duplicates", "back", "disorder"]) assert.equal(await count(name), "0", name);
    assert.equal(await count("received"), await count("acknowledged"));
    await page.goto(cluster.address("/console#map"));
    // Drawn with the next picture.
    await page.locator("#terms", { hasText: `n${broken} was cut off from` }).waitFor();
    await close(page);
  });

  test("a fault that is refused shows the reason, and no outcome", async () => {
    const page = await open("lab");
    await page.getByRole("button", { name: "Stop" }).click();
    const nodes = cluster.nodes.map(({ id }) => ({ id, done: false, why: "too many faults" }));
    for (const [reason, response] of [
      ["not an operator", { status: 403, body: "not an operator" }],
      ["too many faults", { json: { number: 1, nodes } }],
    ]) {
      await page.route("**/console/faults", (route) => route.fulfill(response), { times: 1 });
      await page.getByRole("button", { name: "Cut it off" }).click();
      await page.locator("#lab-said", { hasText: reason }).waitFor();
      assert.equal(await page.locator("#outlook li").count(), 0, reason);
    }
    await cluster.close(page, 403);
  });

  test("two labs do not take each other's messages, and leave no queue behind", async () => {
    const queues = async () => (await cluster.sqs("ListQueues", { QueueNamePrefix: "lab" })).QueueUrls ?? [];
    const before = await queues();
    const pages = [await open("lab"), await open("lab", { node: 2 })];
    for (const page of pages) await page.locator("#count-received", { hasText: /\d\d/ }).waitFor();
    for (const page of pages) {
      await page.getByRole("button", { name: "Stop" }).click();
      await page.getByText("The load has ended").waitFor();
      assert.equal(await page.locator("#count-lost").textContent(), "0");
      await page.close();
    }
    assert.deepEqual((await queues()).filter((url) => !before.includes(url)), []);
  });

  test("a leader that hears no majority is told by shape and in words, whether another leads or nobody", async () => {
    const page = await open("map");
    const before = cluster.leader();
    const health = (node) => page.locator(`#nodes tr[data-key="${node}"] td`).last().textContent();
    const alone = "leads, but hears no majority: it acknowledges nothing";
    const isAlone = page.locator("#present", { hasText: "leader without majority" });
    const isWhole = page.locator("#present:not(:has-text('leader without majority'))");
    assert.equal(await isAlone.count(), 0);
    cluster.zonemq("fault", "isolate", "leader", "--no-watch");
    await isAlone.waitFor();
    await page.locator("#state .degraded").waitFor();
    assert.equal(await health(before), alone);
    assert.ok(await page.locator("#nodes").evaluate((table) => table.offsetWidth <= table.parentElement.clientWidth), "nothing of it is out of sight");
    assert.equal(await page.locator("#nodes tr", { hasText: "leader without majority" }).count(), 1);
    await screenshot(page, "console-alone");
    cluster.zonemq("fault", "heal");
    await isWhole.waitFor();
    for (const node of [1, 2, 3]) cluster.zonemq("fault", "isolate", `n${node}`, "--no-watch");
    await page.locator("#state .down", { hasText: "The cluster is unavailable" }).waitFor();
    await page.locator("#diagnosis", { hasText: /No message can be sent or received\. Unavailable queues: .*traced/ }).waitFor();
    await screenshot(page, "console-nobody");
    cluster.zonemq("fault", "heal");
    await isWhole.waitFor();
    await close(page);
  });

  test("all of it is reached by keyboard, and what has the focus keeps it while the picture changes", async () => {
    await create("kept");
    const page = await open("map");
    for (const [place, view] of VIEWS.entries()) {
      await page.keyboard.press(String(place + 1));
      await page.locator(`#${view}`).waitFor({ state: "visible" });
      assert.equal(await page.locator("nav a[aria-current=page]").getAttribute("href"), `#${view}`);
    }
    await page.keyboard.press("1");
    const row = page.locator("#queue-list a", { hasText: "kept" });
    await row.waitFor();
    await row.focus();
    await cluster.sqs("SendMessage", { QueueUrl: await create("kept"), MessageBody: "one" });
    await row.locator(".number", { hasText: /^1$/ }).waitFor();
    assert.ok(await row.evaluate((link) => link === document.activeElement));
    await page.keyboard.press("Enter");
    const message = page.locator("#messages").getByRole("link", { name: "one" });
    await message.press("Enter");
    await page.locator("#message-title:focus").waitFor();
    await page.keyboard.press("Escape");
    await message.and(page.locator(":focus")).waitFor();
    // A digit in a field is a digit.
    await page.keyboard.press("/");
    await page.keyboard.press("3");
    assert.equal(await page.getByLabel("Queue or message id").inputValue(), "3");
    assert.ok(await page.locator("#queues").isVisible());
    await close(page);
  });

  test("with each fault of the lab, the page, status and a real send agree", async () => {
    await create("agreed");
    await agreesWithEachFault(cluster, ["agreed"], [`n${cluster.leader()}`, "n1-n2"]);
  });
});
