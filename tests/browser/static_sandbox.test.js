// The sandbox as one file, with the simulator as WebAssembly, compared with the program.

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { readdirSync, readFileSync } = require("node:fs");
const { basename, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { gzipSync } = require("node:zlib");
const { after, before, test } = require("node:test");
const { closeQuiet, openAt, start, stop } = require("./browser");
const { act, checkRule, choose, idle, steps, verdict } = require("./student");

const REPOSITORY = join(__dirname, "../..");
const PAGE = pathToFileURL(process.env.ZONEMQ_SANDBOX_PAGE).href;

before(start);
after(stop);

require("./links");

const linkOf = (text) => `${PAGE}#script=${Buffer.from(text).toString("base64url")}`;
const filesIn = (folder) =>
  readdirSync(join(REPOSITORY, folder)).map((name) => join(REPOSITORY, folder, name));

async function open(address) {
  const page = await openAt(address);
  await idle(page);
  return page;
}

// The worker is loaded from memory.
function close(page) {
  page.requests = page.requests.filter((request) => !request.startsWith("blob:"));
  return closeQuiet(page, PAGE);
}

test("the page has at most 8 MB compressed", () => {
  assert.ok(gzipSync(readFileSync(process.env.ZONEMQ_SANDBOX_PAGE)).length <= 8e6);
});

test("every lesson, contrast and solution has the same run in the browser as in the program", async () => {
  const page = await open(PAGE);
  const inBrowser = (text, exercise, trial) =>
    page.evaluate(
      async ([text, exercise, trial]) => {
        const { module, worker } = JSON.parse(document.getElementById("bundle").textContent);
        if (window.runner === undefined) {
          window.runner = new Worker(URL.createObjectURL(new Blob([worker])));
          window.runner.postMessage({ module });
        }
        window.runner.postMessage({ file: new Blob([text]), exercise, trial });
        const { data } = await new Promise((done) =>
          window.runner.addEventListener("message", done, { once: true }),
        );
        return data.output ?? data.problem;
      },
      [text, exercise, trial],
    );
  const compare = async (file, text, options, exercise, trial = 0) => {
    const { stdout } = spawnSync(
      process.env.ZONEMQ_SIM_BIN,
      ["play", file, "--for-page", `--trial=${trial}`, ...options],
      { maxBuffer: 1 << 28 },
    );
    const [native, browser] = [stdout, await inBrowser(text, exercise, trial)].map((json) => {
      const { story, grade } = JSON.parse(json);
      return JSON.stringify([story, grade]);
    });
    assert.ok(native === browser, `${basename(file)} ${options} ${trial}`);
    return JSON.parse(stdout).trials ?? 0;
  };
  for (const file of filesIn("crates/lessons/course")) {
    const text = readFileSync(file, "utf8");
    await compare(file, text, []);
    const [, steps, rule] = /^(.*)\[contrast\]\nwithout = "([^"]+)"/s.exec(text) ?? [];
    if (rule !== undefined)
      await compare(file, `without = "${rule}"\n${steps}`, [`--without=${rule}`]);
  }
  for (const file of filesIn("sim/tests/solutions")) {
    const exercise = basename(file, ".toml");
    const answer = [file, readFileSync(file, "utf8"), [`--exercise=${exercise}`], exercise];
    const trials = await compare(...answer);
    for (let trial = 1; trial <= trials; trial += 1) await compare(...answer, trial);
  }
  await page.close();
});

// Without a rule, a node can reach a state that its code rules out.
test("a run goes on after a panic of a node, as in the program", async () => {
  const page = await open(linkOf(readFileSync(join(REPOSITORY, "sim/tests/panicking_node.toml"))));
  assert.match(await verdict(page), /^✗/);
  assert.match(await page.locator("#verdict details").textContent(), /panic: .*a gap in the log/s);
  await close(page);
});

test("the address holds the script, without a server or a network", async () => {
  const page = await open(PAGE);
  await choose(page, "Remove a rule", "Sync before answering");
  await act(page, "Cut all power");
  const other = await open(page.url());
  for (const shown of [page, other]) {
    assert.deepEqual(await steps(shown), ["Start", "1. Send “apple”", "2. Cut the power of all"]);
    assert.equal(await verdict(shown), "✗ “apple” was acknowledged, but is lost.");
    await close(shown);
  }
});

test("an exercise in a link is graded in the browser", async () => {
  const task =
    'without = "sync-before-answering"\nbreaks = "no loss"\nallowed = ["send", "power-loss"]';
  const page = await open(`${PAGE}#task=${Buffer.from(task).toString("base64url")}`);
  assert.equal(await page.locator("#grade").textContent(), "The exercise is not solved yet.");
  await act(page, "Send");
  await act(page, "Cut all power");
  await page.getByText("✓ The exercise is solved.").waitFor();
  await close(page);
});

test("a written rule is judged in the browser, with its progress shown", async () => {
  const page = await open(`${PAGE}#exercise=vote-rule`);
  const progress = page.getByRole("progressbar").waitFor();
  const verdict = await checkRule(page, "their_index >= my_index");
  await progress;
  assert.match(verdict, /^✗ Broken\. “cheese” was acknowledged, but is lost/);
  // The entries of sends that wait one after the other have their own names.
  const entries = await page.locator(".stage .command").allTextContents();
  assert.deepEqual(entries.slice(0, 2), ["apple", "bread"]);
  await close(page);
});

test("a bad link is refused with its reason, and leaves a sandbox that works", async () => {
  const wait = '[[step]]\ndo = "wait"\nseconds = 10\n';
  for (const [address, reason] of [
    [`${PAGE}#script=%%%`, "The link is damaged or incomplete"],
    [`${PAGE}#exercise=__proto__`, "an exercise that this page does not have"],
    [
      linkOf('[[step]]\ndo = "<img src=x onerror=alert(1)>"'),
      "unknown variant `<img src=x onerror=alert(1)>`",
    ],
    [linkOf(`a = ${"[".repeat(50_000)}`), "line 1: "],
    [linkOf("#".repeat(300_000)), "longer than 256 KiB"],
    [linkOf(wait.repeat(101)), "it has 101 steps"],
    [linkOf(wait.repeat(100)), "at most 5 simulated minutes"],
  ]) {
    const page = await open(address);
    assert.ok((await page.getByRole("alert").textContent()).includes(reason), reason);
    await act(page, "Send");
    assert.deepEqual(await steps(page), ["Start", "1. Send “apple”"]);
    await close(page);
  }
});

test("a long run can be cancelled, and the texts of a link stay text", async () => {
  const body = "</script><img src=x onerror=alert(1)>";
  const page = await open(linkOf(`[[step]]\ndo = "send"\nbody = "${body}"`));
  await page.goto(linkOf(`voters = 5\n${'[[step]]\ndo = "wait"\nseconds = 10\n'.repeat(29)}`));
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("alert").getByText("The run was cancelled.").waitFor();
  await act(page, "Receive");
  assert.deepEqual(await steps(page), ["Start", `1. Send “${body}”`, "2. Receive"]);
  await close(page);
});

test("each lesson with a rule of zonemq links to its code, and opens in the sandbox", async () => {
  const page = await open(PAGE);
  const [{ course }] = JSON.parse(await page.locator("#data").textContent());
  const own = course.lessons.filter(({ code }) => code?.startsWith("crates/"));
  assert.equal(own.length, Object.keys(course.rules).length);
  for (const { name, steps } of own) {
    await page.goto(`${PAGE}#learn=${name}/${steps.length + 1}`);
    await page.getByRole("link", { name: "Read the code" }).click();
    await page.locator("mark", { hasText: "is_injected" }).first().waitFor();
  }
  await page.goto(`${PAGE}#learn=old-term`);
  await page.getByRole("link", { name: "Open in the sandbox" }).click();
  await page.getByRole("button", { name: "16. Heal all faults" }).waitFor();
  await close(page);
});
