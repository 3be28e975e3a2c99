// What a student does in the sandbox, with the mouse.

const idle = (page) => page.locator("body[aria-busy=false]").waitFor({ timeout: 60_000 });

// Presses a button below the picture, or one in the menu of a node ("n1") or of a link ("Link n1-n2").
async function act(page, ...names) {
  const [name, target] = names.toReversed();
  if (target !== undefined) await page.getByRole("button", { name: target, exact: true }).click();
  const buttons = page.getByRole(target === undefined ? "group" : "dialog", { name: /^Actions/ });
  await buttons.getByRole("button", { name, exact: true }).click();
  await idle(page);
}

async function choose(page, label) {
  await page.getByLabel(label).click();
  await idle(page);
}

const verdict = (page) => page.locator("#verdict strong").textContent();

const steps = (page) =>
  page
    .locator("#steps button")
    .evaluateAll((all) => all.map((step) => step.firstChild.textContent));

// All sentences of the last step's replay.
const story = async (page) =>
  (await page.locator("#played details li").allTextContents()).join(" ");

// The texts of the picture that reach beyond it, or cover each other.
const illegibleTexts = (page) =>
  page.locator("#played .stage").evaluate((stage) => {
    const frame = stage.viewBox.baseVal;
    const boxes = [...stage.querySelectorAll("text")].map((text) => [
      text.textContent,
      text.getBBox(),
    ]);
    const isOutside = ({ x, y, width, height }) =>
      x < -1 || y < -1 || x + width > frame.width + 1 || y + height > frame.height + 1;
    const overlap = (a, b, start, size) =>
      Math.min(a[start] + a[size], b[start] + b[size]) - Math.max(a[start], b[start]);
    const covers = (a, b) =>
      a !== b && overlap(a, b, "x", "width") > 1 && overlap(a, b, "y", "height") > 4;
    return boxes
      .filter(([, box]) => isOutside(box) || boxes.some(([, other]) => covers(box, other)))
      .map(([text]) => text);
  });

module.exports = { act, choose, idle, illegibleTexts, steps, story, verdict };
