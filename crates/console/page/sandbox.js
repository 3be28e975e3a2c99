// The sandbox: each action adds a step to the script. The simulator runs the script from its seed, and the new step is
// played.

import { byId, element, keep, say } from "./elements.js";
import { Player } from "./player.js";
import { RecordedLesson } from "./recorded_lesson.js";
import { fileOf, nextBody, stepInWords } from "./script.js";
import { showVerdict } from "./verdict.js";

const { course, script: firstFile } = JSON.parse(byId("data").textContent);
const player = new Player(byId("played"));
const actions = element("div", { class: "actions", role: "group", "aria-label": "Actions" });
player.all.before(actions);
player.speed.value = "2";

// The script, of which the first `done` steps have been run. The others remain until the user continues differently.
let script = { step: [] };
let done = 0;
// Actions are run in the order of their clicks.
let queued = Promise.resolve();

const untilNow = () => ({ ...script, step: script.step.slice(0, done) });

async function simulate(body) {
  const answer = await fetch("/play", { method: "POST", body }).catch(() => {
    throw new Error(
      "The sandbox does not respond. Save your script, and start `zonemq sandbox` again.",
    );
  });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.json();
}

// Runs the first steps of a script, and shows the last of them. If that fails, everything stays as it was.
async function run(next, count, result) {
  // A step that does nothing gives a picture of the start.
  const step = count === 0 ? [{ do: "wait", seconds: 0 }] : next.step.slice(0, count);
  const { lesson, story } = result ?? (await simulate(fileOf({ ...next, step })));
  [script, done] = [next, count];
  const { steps } = new RecordedLesson(lesson, story.steps);
  const { recording } = steps.at(-1);
  if (count === 0) player.preview(recording, "end");
  else player.show(recording);
  showVerdict(byId("verdict"), story.broken);
  drawSteps(steps);
  drawActions(recording);
  sessionStorage.setItem("script", JSON.stringify([firstFile, fileOf(untilNow())]));
}

function enqueue(action) {
  queued = queued.then(async () => {
    document.body.ariaBusy = "true";
    const problem = await action().then(
      () => "",
      (error) => error.message,
    );
    say(byId("problem"), problem);
    byId("problem").hidden = problem === "";
    for (const box of byId("rules").querySelectorAll("input"))
      box.checked = box.value !== script.without;
    document.body.ariaBusy = "false";
  });
}

function append(step) {
  const before = untilNow().step;
  const body = step.do === "send" ? { body: nextBody(before) } : {};
  return run({ ...script, step: [...before, { ...step, ...body }] }, done + 1);
}

async function openFile(file) {
  const result = await simulate(file);
  const opened = { step: [], ...result.keys };
  await run(opened, opened.step.length, opened.step.length === 0 ? undefined : result);
}

function drawSteps(played) {
  const titles = ["Start", ...script.step.map((step, at) => `${at + 1}. ${stepInWords(step)}`)];
  const make = ([count]) =>
    element(
      "li",
      {},
      element("button", {
        type: "button",
        click: () => enqueue(() => run(script, Math.min(count, script.step.length))),
      }),
    );
  keep(
    byId("steps"),
    [...titles.entries()],
    ([count]) => count,
    make,
    ({ firstChild: button }, [count, title]) => {
      const seen = count > 0 && count <= done ? played[count - 1].seen : "";
      button.replaceChildren(title, element("span", { class: "quiet" }, seen));
      button.className = count > done ? "undone" : "";
      button.ariaCurrent = count === done ? "step" : null;
    },
  );
}

// The actions that are possible at the end of a recording: rows of [label, step].
function possibleActions(recording) {
  const active = recording.faults.filter(({ to }) => to === null).map(({ words }) => words);
  const names = recording.nodes.map(({ name }) => name);
  const ofNode = (target, node) => {
    const isDown = recording.role(node, recording.end).role === "down";
    const isCut = names.some((_, other) => recording.isCut(node, other, recording.end));
    const isAlone = active.includes(`isolate ${target}`);
    return [
      ["Send", !isDown && { do: "send", via: target }],
      ["Receive", !isDown && { do: "receive", via: target }],
      ["Isolate", !isAlone && { do: "isolate", target }],
      ["Reconnect", isCut && { do: "reconnect", target }],
      isDown ? ["Restart", { do: "restart", target }] : ["Crash", { do: "crash", target }],
      ["Cut power", !isDown && { do: "cut-power", target }],
      [
        "… after it votes",
        !isDown &&
          !active.includes(`power failure after the vote of ${target}`) && {
            do: "cut-power-after-vote",
            target,
          },
      ],
    ];
  };
  const links = names.flatMap((one, at) => names.slice(at + 1).map((other) => `${one}-${other}`));
  const ofAll = [
    ...links.map((target) => [
      `Cut ${target}`,
      !active.includes(`cut ${target}`) && { do: "cut", target },
    ]),
    ["Cut all power", { do: "cut-power", target: "all" }],
    ["Wait 1 s", { do: "wait" }],
    ["Heal", active.length > 0 && { do: "heal" }],
  ];
  return [...names.map((name, node) => [name, ofNode(name, node)]), ["all", ofAll]];
}

function drawActions(recording) {
  const makeRow = ([name]) =>
    element(
      "div",
      { role: "group", "aria-label": name },
      element("strong", {}, name),
      element("div"),
    );
  keep(
    actions,
    possibleActions(recording),
    ([name]) => name,
    makeRow,
    (row, [, buttons]) =>
      keep(
        row.lastChild,
        [...buttons.entries()],
        ([at]) => at,
        () => element("button", { type: "button" }),
        (button, [, [label, step]]) => {
          say(button, label);
          button.disabled = step === false;
          button.onclick = () => enqueue(() => append(step));
        },
      ),
  );
}

for (const [value, title] of Object.entries(course.rules).reverse()) {
  const change = ({ target: { checked } }) =>
    enqueue(() => run({ ...script, without: checked ? undefined : value }, done));
  byId("rules").append(
    element(
      "label",
      {},
      element("input", { type: "checkbox", value, checked: true, change }),
      title,
    ),
  );
}
byId("save").addEventListener("click", () => {
  const href = URL.createObjectURL(new Blob([fileOf(untilNow())], { type: "application/toml" }));
  element("a", { href, download: "script.toml" }).click();
  URL.revokeObjectURL(href);
});
byId("open").addEventListener("click", () => byId("file").click());
byId("file").addEventListener("change", ({ target }) => {
  const [file] = target.files;
  if (file !== undefined)
    enqueue(() =>
      openFile(file).finally(() => {
        target.value = "";
      }),
    );
});

// A reload keeps the script.
const [storedFor, stored] = JSON.parse(sessionStorage.getItem("script")) ?? [];
const file = storedFor === firstFile ? stored : firstFile;
enqueue(() => (file === "" ? run(script, 0) : openFile(file)));
