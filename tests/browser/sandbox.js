// The sandbox, and a lesson of a teacher, with the real simulator.

const assert = require("node:assert/strict");
const { spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, rmSync, writeFileSync } = require("node:fs");
const { request } = require("node:http");
const { tmpdir } = require("node:os");
const { dirname, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { after, before, describe, test } = require("node:test");
const { barriers } = require("./accessibility");
const { closeQuiet, online, openAt, screenshot } = require("./browser");
const { faintTexts } = require("./contrast");

const env = { ...process.env, PATH: dirname(process.env.ZONEMQ_SIM_BIN) };
const zonemq = (...words) => spawnSync(process.env.ZONEMQ_BIN, words, { env, encoding: "utf8" });

const idle = (page) => page.locator("body[aria-busy=false]").waitFor();

async function act(page, row, name) {
  await page
    .getByRole("group", { name: row, exact: true })
    .getByRole("button", { name, exact: true })
    .click();
  await idle(page);
}

const verdict = (page) => page.locator("#verdict strong").first().textContent();
const steps = (page) =>
  page
    .locator("#steps button")
    .evaluateAll((all) => all.map((step) => step.firstChild.textContent));

describe("the sandbox", () => {
  let server;
  let address;
  let folder;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "zonemq-sandbox-"));
    server = spawn(process.env.ZONEMQ_BIN, ["sandbox"], {
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    [address] = /http:\S+/.exec(await once(server.stdout, "data"));
    await online(true);
  });

  after(async () => {
    server.kill();
    await once(server, "exit");
    rmSync(folder, { recursive: true });
  });

  async function open(options) {
    const page = await openAt(address, options);
    await idle(page);
    return page;
  }

  test("a script that loses a message can be saved, and continued from an earlier step", async () => {
    const page = await open({ height: 800 });
    await screenshot(page, "sandbox-start");
    await act(page, "n1", "Send");
    await act(page, "all", "Cut all power");
    assert.equal(await verdict(page), "✓ All guarantees are kept.");
    await page.getByLabel("Sync before answering").click();
    await idle(page);
    assert.equal(await verdict(page), "✗ An acknowledged message is lost.");
    assert.equal(await page.locator(".stage .command", { hasText: "apple" }).count(), 3);
    await act(page, "all", "Heal");
    await page.getByRole("slider").press("End");
    assert.match(
      (await page.locator("#played li").allTextContents()).join(" "),
      /The disk of n1 does not have “apple”/,
    );
    assert.equal(await page.locator(".stage .command", { hasText: "apple" }).count(), 0);
    await screenshot(page, "sandbox-lost");

    const file = join(folder, "answer.toml");
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Save" }).click(),
    ]);
    await download.saveAs(file);
    assert.deepEqual(
      [zonemq("play", file).status, zonemq("play", file, "--without", "nothing").status],
      [1, 0],
    );

    await page.getByRole("button", { name: "1. Send" }).click();
    await idle(page);
    await act(page, "n1", "Crash");
    await page.reload();
    await idle(page);
    assert.deepEqual(await steps(page), ["Start", "1. Send “apple” via n1", "2. Crash n1"]);
    assert.equal(await verdict(page), "✓ All guarantees are kept.");
    await page.locator("#file").setInputFiles(file);
    await page.getByRole("button", { name: "3. Heal all faults" }).waitFor();
    await closeQuiet(page, address);
  });

  test("a malformed file is refused with its line, and the script stays", async () => {
    const page = await open();
    await act(page, "n2", "Isolate");
    const buffer = Buffer.from('\ufeff[[step]]\r\ndo = "<b>explode"\r\n');
    await page
      .locator("#file")
      .setInputFiles({ name: "wrong.toml", mimeType: "text/plain", buffer });
    await page
      .getByRole("alert")
      .getByText("line 1: step 1: unknown variant `<b>explode`")
      .waitFor();
    assert.deepEqual(await steps(page), ["Start", "1. Isolate n2"]);
    await page.close();
  });

  test("cross-origin requests and unknown host names are refused", async () => {
    const status = async (headers) => {
      const [answer] = await once(
        request(`${address}play`, { method: "POST", headers }).end(),
        "response",
      );
      answer.resume();
      return answer.statusCode;
    };
    const others = [
      { Origin: "http://site.example" },
      { Origin: "null" },
      { Origin: "http://127.0.0.1:1" },
      { Host: "site.example" },
    ];
    assert.deepEqual(await Promise.all([{}, ...others].map(status)), [200, 403, 403, 403, 403]);
  });

  test("on a phone, the page has no overflow, low contrast or accessibility violation", async () => {
    const page = await open({ dark: true, width: 390, height: 844 });
    await act(page, "n1", "Isolate");
    await page.getByRole("slider").press("End");
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    assert.deepEqual([await page.evaluate(faintTexts), await barriers(page)], [[], []]);
    await screenshot(page, "sandbox-phone", { fullPage: true });
    await closeQuiet(page, address);
  });

  test("a custom lesson becomes a lecture only if its checks pass, and its texts are escaped", async () => {
    const [file, lecture] = ["my lesson.toml", "mine.html"].map((name) => join(folder, name));
    const title = "</script><b>{{script}}";
    const lesson = (expect) =>
      `[[step]]\ntitle = "${title}"\ndo = "send"\nbody = "<i>é"\nexpect = "${expect}"\n`;
    writeFileSync(file, lesson("not-acknowledged"));
    assert.match(
      zonemq("learn", file, "--lecture", lecture).stderr,
      /step 1 does not have the result of its `expect`/,
    );
    writeFileSync(file, lesson("acknowledged"));
    assert.equal(zonemq("learn", file, "--lecture", lecture).status, 0);
    const page = await openAt(pathToFileURL(lecture).href);
    await page.getByRole("link", { name: "my lesson" }).click();
    await page.getByRole("heading", { name: title }).waitFor();
    await page.getByRole("button", { name: "Send" }).click();
    await page.getByRole("slider").press("End");
    await page.getByText('✓ n1 acknowledged "<i>é"').waitFor();
    await closeQuiet(page, pathToFileURL(lecture).href);
  });
});
