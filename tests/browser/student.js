// What a student does in the sandbox, with the mouse.

const idle = (page) => page.locator("body[aria-busy=false]").waitFor({ timeout: 60_000 });

// Presses a button below the picture, or one in the menu of a node ("n1") or of a link ("Link n1-n2").
async function act(page, ...names) {
  const [name, target] = names.toReversed();
  if (target !== undefined) await page.getByRole("button", { name: target, exact: true }).click();
  const buttons = page.getByRole(target === undefined ? "group" : "dialog", { name: /^Actions/ });
  const button = buttons.getByRole("button", { name, exact: true });
  if (!(await button.isVisible())) await buttons.getByRole("button", { name: "More" }).click();
  await button.click();
  await idle(page);
}

async function choose(page, setting, label) {
  await page.getByLabel(setting, { exact: true }).selectOption({ label });
  await idle(page);
}

// Checks a rule in the editor, and returns the verdict on it.
async function checkRule(page, rule) {
  await page.locator("#rule").fill(rule);
  await page.getByRole("button", { name: "Check" }).click();
  await idle(page);
  return page.locator("#rule-verdict").textContent();
}

const verdict = (page) => page.locator("#verdict strong").textContent();

const steps = (page) =>
  page
    .locator("#steps button")
    .evaluateAll((all) => all.map((step) => step.firstChild.textContent));

// All sentences of the last step's replay.
const story = async (page) => (await page.locator("#played ol li").allTextContents()).join(" ");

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

// In the page: the texts that are shown, with the height of their letters in pixels and the side of a contrast, if any.
function shownTexts() {
  const sides = [...document.querySelectorAll(".contrast .sides > *")];
  return [...document.querySelectorAll("body *:not(option)")].flatMap((it) => {
    const own = [...it.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE);
    const text = it.selectedOptions?.[0].text ?? own.map(({ data }) => data).join(" ");
    const isShown = it.checkVisibility({ visibilityProperty: true }) && !it.closest(".unseen");
    if (text.trim() === "" || !isShown) return [];
    return {
      text,
      pixels: Number.parseFloat(getComputedStyle(it).fontSize) * (it.getScreenCTM?.().a ?? 1),
      side: sides.findIndex((side) => side.contains(it)),
      isOfLog: it.matches(".command, .sets, .memory, .of-term, .of-log"),
    };
  });
}

module.exports = {
  act,
  checkRule,
  choose,
  idle,
  illegibleTexts,
  shownTexts,
  steps,
  story,
  verdict,
};
