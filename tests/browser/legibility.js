// How much a student has to read in the lecture file, how small it is, and which keys a presenter has.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { after, before, describe, test } = require("node:test");
const { closeQuiet, openAt } = require("./browser");
const { shownTexts } = require("./student");

// In the page: looks at the open step before it is done, at each event of its replay, and after it. Returns the screen
// with the most words, and the smallest text. Numbers count as words, and so does what needs scrolling.
async function measureStep() {
  const seen = { words: [], smallest: { pixels: Infinity } };
  const look = async () => {
    // Lets the page finish its pending promises.
    await new Promise((done) => setTimeout(done));
    const texts = window.shownTexts();
    for (const own of [0, 1]) {
      const words = texts
        .filter(({ side, isOfLog }) => !isOfLog && [-1, own].includes(side))
        .flatMap(({ text }) => text.split(/\s+/).filter((word) => /[\p{L}\d]/u.test(word)));
      if (words.length > seen.words.length) seen.words = words;
    }
    for (const text of texts) if (text.pixels < seen.smallest.pixels) seen.smallest = text;
  };
  const shown = (selector) =>
    [...document.querySelectorAll(selector)].filter((it) => it.checkVisibility());
  const throughEvents = async () => {
    const lists = [...document.querySelectorAll(".played ol")];
    const events = Math.max(...lists.map((list) => list.children.length));
    for (let event = 0; event <= events; event += 1) {
      for (const next of shown("[aria-label='Next event']")) next.click();
      await look();
    }
  };
  const button = document.querySelector(".lesson button.filled");
  await look();
  button.click();
  await look();
  await throughEvents();
  for (const step of shown("[aria-label=Steps] button").slice(1)) {
    step.click();
    await throughEvents();
  }
  if (button.textContent === "Skip to the result") button.click();
  await look();
  const controls = shown(".lesson :is(.moves, .played) :is(button, input, select)");
  seen.bottom = scrollY + Math.max(...controls.map((it) => it.getBoundingClientRect().bottom));
  return seen;
}

describe("the lecture", () => {
  let folder;
  let address;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), "zonemq-lecture-"));
    const file = join(folder, "lecture.html");
    execFileSync(process.env.ZONEMQ_BIN, ["learn", "--lecture", file]);
    address = pathToFileURL(file).href;
  });

  after(() => rmSync(folder, { recursive: true }));

  // What `measureStep` returns, for each step of each lesson.
  async function measureAll(width, height) {
    const page = await openAt(address, { width, height });
    await page.emulateMedia({ reducedMotion: "reduce" });
    await page.evaluate(`window.shownTexts = ${shownTexts}; 0`);
    const [{ course }] = JSON.parse(await page.locator("#data").textContent());
    const all = [];
    for (const [lesson, { name, title, steps, contrast }] of course.lessons.entries()) {
      for (let number = 1; number <= steps.length + Number(contrast !== null); number += 1) {
        await page.goto(`${address}#${name}/${number}`);
        await page.getByText(`${title} · ${number} of`).waitFor();
        all.push({ lesson, step: `${name}/${number}`, ...(await page.evaluate(measureStep)) });
      }
    }
    await closeQuiet(page, address);
    return all;
  }

  test("a projector shows all controls, no text below 11 px, and at most 90 words in the first lesson and 150 in the others", async (t) => {
    const all = await measureAll(1280, 720);
    const illegible = all.filter(({ smallest, bottom }) => smallest.pixels < 11 || bottom > 720);
    assert.deepEqual(
      illegible.map(({ step, smallest, bottom }) => [step, smallest, bottom]),
      [],
    );
    const most = (some) => Math.max(...some.map(({ words }) => words.length));
    t.diagnostic(
      `first lesson: ${most(all.filter(({ lesson }) => lesson === 0))}; all: ${most(all)}`,
    );
    const long = all.filter(({ lesson, words }) => words.length > (lesson === 0 ? 90 : 150));
    assert.deepEqual(
      long.map(({ step, words }) => `${step} has ${words.length}: ${words.join(" ")}`),
      [],
    );
  });

  test("no text is smaller than 11 px on a phone", async (t) => {
    const all = await measureAll(390, 844);
    t.diagnostic(`${Math.min(...all.map(({ smallest }) => smallest.pixels)).toFixed(1)} px`);
    const small = all.filter(({ smallest }) => smallest.pixels < 11);
    assert.deepEqual(
      small.map(({ step, smallest }) => [step, smallest]),
      [],
    );
  });

  test("the keys choose an answer, go on after a click, finish a replay, and lead to the previous lesson", async () => {
    const page = await openAt(`${address}#minority/1`);
    const button = page.locator(".lesson button.filled");
    await page.keyboard.press("ArrowDown");
    assert.ok(await page.getByRole("radio").first().isChecked());
    await button.click();
    await page.getByRole("button", { name: "Next event" }).click();
    await page.keyboard.press(" ");
    await button.filter({ hasText: "Next" }).waitFor();
    await page.keyboard.press("PageUp");
    await page.getByText(/^(?!A leader in the minority).* · (\d+) of \1$/).waitFor();
    await page.goto(`${address}#quorum/5`);
    await page.getByText("Quorum and commit · 5 of 5").waitFor();
    for (const _ of [1, 2]) await page.keyboard.press("ArrowRight");
    await page.locator(".lesson > .played .moment", { hasText: /^Result/ }).waitFor();
    assert.match(page.url(), /#quorum\/5$/);
    await closeQuiet(page, address);
  });

  test("on a phone, the button of a step brings the nodes into sight", async () => {
    const page = await openAt(`${address}#minority/1`, { width: 390, height: 664 });
    await page.locator(".lesson button.filled").click();
    const { y } = await page.locator(".lesson > .played .stage").boundingBox();
    assert.ok(y >= -1, `the picture begins at ${y} px`);
    await closeQuiet(page, address);
  });

  // Opens the end of a step. Resolves with the page, and with the numbers above the columns of its logs.
  async function endOf(step, options = {}) {
    const page = await openAt(`${address}#${step}`, options);
    await page.emulateMedia({ reducedMotion: "reduce" });
    await page.locator(".lesson button.filled").click();
    await page.getByRole("slider").press("End");
    await page.locator(".lesson > .played .moment", { hasText: /^Result/ }).waitFor();
    const notes = await page.locator(".lesson > .played .stage > .of-log").allTextContents();
    return [page, notes];
  }

  test("a log that catches up is shown from the first entry that it gets, also on a phone", async () => {
    for (const width of [1280, 390]) {
      const [page, columns] = await endOf("log-repair/10", { width });
      assert.deepEqual(columns.slice(0, 3), ["1", "2", "3"]);
      const row = page.locator(".lesson > .played .stage g", {
        has: page.locator("[data-log='4']"),
      });
      await row.getByText("apple").waitFor();
      await closeQuiet(page, address);
    }
  });

  test("the columns of a log count up to its commit index, with the entries that are left out", async () => {
    for (const step of ["own-term/14", "old-term/16"]) {
      const [page, columns] = await endOf(step);
      const numbers = columns.flatMap((column) => {
        const [first, last = first] = column.split("–").map(Number);
        return Array.from({ length: last - first + 1 }, (_, at) => first + at);
      });
      const row = page.locator(".lesson > .played .stage g", {
        has: page.locator("[data-log='0']"),
      });
      const commit = Number(await row.locator("text:not([class])").last().textContent());
      assert.ok(commit > 2, `${commit}`);
      assert.deepEqual(
        numbers.slice(0, commit),
        Array.from({ length: commit }, (_, at) => at + 1),
      );
      await closeQuiet(page, address);
    }
  });

  test("a contrast ends with the answer that differs between its sides", async () => {
    const page = await openAt(`${address}#minority/5`);
    await page.getByRole("button", { name: "Play both" }).click();
    await page.getByRole("button", { name: "Skip to the result" }).click();
    for (const [at, fate] of ["“hat”: no answer", "“hat”: confirmed"].entries())
      await page.locator(".sides .stage").nth(at).getByText(fate).waitFor();
    await closeQuiet(page, address);
  });

  test("the space bar opens the lesson that has the focus", async () => {
    const page = await openAt(address);
    const last = page.locator("#lessons a").last();
    const title = await last.textContent();
    await last.press(" ");
    await page.getByText(`${title} · 1 of`).waitFor();
    await closeQuiet(page, address);
  });

  test("the only node looks damaged when its disk is destroyed, as does one with a truncated log", async () => {
    const page = await openAt(address);
    await page.emulateMedia({ reducedMotion: "reduce" });
    const [{ course }] = JSON.parse(await page.locator("#data").textContent());
    const damagedAfter = async (name, number) => {
      await page.goto(`${address}#${name}/${number}`);
      await page.getByText(` · ${number} of `).waitFor();
      await page.locator(".lesson button.filled").click();
      await page.getByRole("slider").press("End");
      return page
        .locator(".damaged:visible")
        .evaluateAll((all) => all.map((it) => it.dataset.node));
    };
    assert.deepEqual(await damagedAfter("single-node", 1), []);
    assert.deepEqual(await damagedAfter("single-node", 2), ["n1"]);
    assert.deepEqual(await damagedAfter("truncated-log", 4), ["n2"]);
    const { steps, source } = course.lessons.find(({ name }) => name === "truncated-log");
    assert.deepEqual(await damagedAfter("truncated-log", steps.length), []);
    assert.equal(await page.getByRole("link", { name: "Source" }).getAttribute("href"), source);
    await closeQuiet(page, address);
  });
});
