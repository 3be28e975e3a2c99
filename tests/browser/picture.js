// Draws the pictures of the manual: overview.png, a busy shop in the console; console.png, one of its dead letters;
// sandbox.png, two nodes against three; and replay.svg, the moment of a lesson at which an isolated leader has a message
// that no other node has.
// Needs the variables ZONEMQ_BIN, ZONEMQ_SANDBOX_PAGE and CHROMIUM, and playwright-core in NODE_PATH, as scripts/test sets them.
//
//   node tests/browser/picture.js docs                 all pictures
//   node tests/browser/picture.js docs overview.png    only these

const { execFileSync } = require("node:child_process");
const { mkdtempDisposableSync, writeFileSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { setTimeout } = require("node:timers/promises");
const { pathToFileURL } = require("node:url");
const { online, openAt, start, stop } = require("./browser");
const { Cluster } = require("./cluster");
const { openShop, trade } = require("./shop");
const { act, idle } = require("./student");

// The attributes that make the picture independent of the page.
const LOOKS = [
  "fill",
  "stroke",
  "stroke-width",
  "stroke-dasharray",
  "stroke-linecap",
  "stroke-linejoin",
  "font-size",
  "font-weight",
  "text-anchor",
  "paint-order",
];

// In the page: the stage as a file of its own.
function drawing(looks) {
  const stage = document.querySelector(".lesson > .played .stage");
  const copy = stage.cloneNode(true);
  const originals = stage.querySelectorAll("*");
  copy.querySelectorAll("*").forEach((node, at) => {
    const style = getComputedStyle(originals[at]);
    for (const look of looks) if (style[look] !== "") node.setAttribute(look, style[look]);
    node.removeAttribute("class");
  });
  const margin = 12;
  const [, , ...size] = copy.getAttribute("viewBox").split(" ");
  const [width, height] = size.map((length) => Number(length) + 2 * margin);
  copy.setAttribute("viewBox", `${-margin} ${-margin} ${width} ${height}`);
  const ground = document.createElementNS("http://www.w3.org/2000/svg", "rect");
  for (const [name, value] of Object.entries({
    x: -margin,
    y: -margin,
    width,
    height,
    rx: 12,
    fill: getComputedStyle(document.body).backgroundColor,
  }))
    ground.setAttribute(name, value);
  copy.prepend(ground);
  for (const name of ["class", "role", "aria-label"]) copy.removeAttribute(name);
  copy.setAttribute("font-family", "system-ui, sans-serif");
  return new XMLSerializer().serializeToString(copy);
}

async function inShop(draw) {
  const cluster = new Cluster();
  cluster.start();
  try {
    await online(true);
    await draw(cluster, await openShop(cluster));
  } finally {
    cluster.stop();
  }
}

const drawOverview = (path) =>
  inShop(async (cluster) => {
    // Longer than the time over which the nodes average their rates.
    const traffic = trade(cluster, 45);
    await setTimeout(40_000);
    const page = await cluster.open("overview", { height: 560 });
    await page.locator("#flows tbody tr").first().waitFor();
    await page.screenshot({ path });
    await traffic;
  });

const drawConsole = (path) =>
  inShop(async (cluster, deadLetter) => {
    const page = await cluster.open(`queue=orders-dlq&message=${deadLetter}`, { height: 680 });
    for (const part of ["#life li", "#messages tbody tr", "#queue-list .bad"])
      await page.locator(part).first().waitFor();
    await page.screenshot({ path });
  });

async function drawSandbox(path) {
  const page = await openAt(pathToFileURL(process.env.ZONEMQ_SANDBOX_PAGE).href, { height: 800 });
  await idle(page);
  await act(page, "Two against three");
  await act(page, "n1", "Send");
  await page.getByRole("slider").press("End");
  await page.screenshot({ path });
}

async function drawReplay(path) {
  using folder = mkdtempDisposableSync(join(tmpdir(), "zonemq-picture-"));
  const lecture = join(folder.path, "lecture.html");
  execFileSync(process.env.ZONEMQ_BIN, ["learn", "--lecture", lecture]);
  const page = await openAt(`${pathToFileURL(lecture).href}#minority/1`);
  await page.locator(".lesson button.filled").click();
  const replay = page.locator(".lesson > .played");
  const slider = replay.getByRole("slider");
  await replay.getByRole("button", { name: "Pause" }).click();
  await slider.press("Home");
  while (!(await replay.locator(".moment").textContent()).endsWith("hat."))
    await replay.getByRole("button", { name: "Next event" }).click();
  // Until the messages have come as far as the cut.
  const isNear = () => {
    const [message, wall] = [".message:not(.small)", ".wall"].map((part) =>
      document.querySelector(`.lesson ${part}`)?.getBBox(),
    );
    return message !== undefined && wall.x - message.x < 22;
  };
  while (!(await page.evaluate(isNear))) await slider.press("ArrowRight");
  writeFileSync(path, `${await page.evaluate(drawing, LOOKS)}\n`);
}

const PICTURES = {
  "replay.svg": drawReplay,
  "sandbox.png": drawSandbox,
  "console.png": drawConsole,
  "overview.png": drawOverview,
};

async function main(docs, ...names) {
  await start();
  try {
    for (const name of names.length > 0 ? names : Object.keys(PICTURES))
      await PICTURES[name](join(docs, name));
  } finally {
    await stop();
  }
}

main(...process.argv.slice(2));
