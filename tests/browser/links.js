// Links to the static sandbox give the verdicts of `zonemq play`, in Chromium and in Firefox.

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { pathToFileURL } = require("node:url");
const { openAt } = require("./browser");
const { inFirefox } = require("./firefox");

const PAGE = pathToFileURL(process.env.ZONEMQ_SANDBOX_PAGE).href;

const read = (file) => readFileSync(join(__dirname, "../..", file), "utf8");

// In the page: what it says once the script of its link has run.
async function shownInPage() {
  while (document.body.ariaBusy !== "false") await new Promise(requestAnimationFrame);
  const texts = (selector) => [...document.querySelectorAll(selector)].map((it) => it.textContent);
  return {
    results: texts("#steps .quiet").slice(1),
    verdict: texts("#verdict strong")[0],
    grade: texts("#grade")[0],
    rule: texts("#rule-verdict p")[0] ?? null,
  };
}

async function inChromium(address, inPage) {
  const page = await openAt(address);
  const result = await page.evaluate(inPage);
  await page.close();
  return result;
}

// What `zonemq play` says about the link to a script, and what each browser shows at that link.
async function follow(script, exercise) {
  const encoded = Buffer.from(script).toString("base64url");
  const link = `${PAGE}#${exercise ? `exercise=${exercise}&` : ""}script=${encoded}`;
  const { stdout, stderr, status } = spawnSync(
    process.env.ZONEMQ_BIN,
    ["play", link, ...(exercise ? ["--exercise", exercise] : [])],
    { env: { PATH: dirname(process.env.ZONEMQ_SIM_BIN) }, encoding: "utf8" },
  );
  assert.equal(stderr, "");
  const shown = await inChromium(link, shownInPage);
  assert.deepEqual(await inFirefox(link, shownInPage), shown);
  return { shown, printed: stdout, status };
}

test("the link to a lesson shows the results and the verdict of zonemq play in both browsers", async () => {
  for (const name of ["election", "single-node"]) {
    const { shown, printed } = await follow(read(`crates/lessons/course/${name}.toml`));
    const [, evidence] = /^violation: .*\n {2}[^:]+: (.*)/m.exec(printed) ?? [];
    assert.deepEqual(shown.results, printed.match(/(?<=^ +\d+ {2}).*/gm));
    assert.equal(shown.verdict, evidence ? `✗ ${evidence}` : "✓ All guarantees are kept.");
  }
});

test("the link to an exercise shows the grade of zonemq play in both browsers", async () => {
  for (const [script, isRight] of [
    [read("sim/tests/solutions/stale-log.toml"), true],
    ['step = [{ do = "send", body = "apple" }]', false],
  ]) {
    const { shown, status } = await follow(script, "stale-log");
    assert.equal(status, isRight ? 0 : 1);
    assert.match(
      shown.grade,
      isRight ? /^✓ The exercise is solved/ : /^The exercise is not solved/,
    );
  }
});

test("the link to a written rule shows the verdict of zonemq play in both browsers", async () => {
  for (const [rule, mark] of [
    ['vote_rule = "their_index >= my_index"', "✗ Broken."],
    ['commit_rule = "copies > nodes / 2 && entry_term == current_term"', "✓ Agrees."],
  ]) {
    const { shown, printed } = await follow(rule);
    const [, words] = /^(?:agrees:|broken: .*\n.*\n ) (.*)/m.exec(printed);
    assert.equal(shown.rule, `${mark} ${words}`);
  }
});
