// Breaks things on purpose, on all nodes at once, and mends them. What is clicked in the picture tells what can be done to
// it, and what would follow.

import { breakIt, healAll, undo } from "./breaking.js";
import { cluster, faults, leader, own } from "./cluster.js";
import { byId, element, keep, say } from "./elements.js";
import { commandsFor, faultsFor, nameOf, targetsAmong } from "./lab_faults.js";
import { drawLoad } from "./load.js";
import { led, predict, showPrediction, watchOutcome } from "./outlook.js";
import { drawPresent } from "./present.js";

const form = byId("lab-options").elements;

// The node or link that is chosen, and what was foretold of it.
let target = null;
let foretold = "";

function said(text, isBad = false) {
  say(byId("lab-said"), text, isBad ? "bad" : "");
}

async function tell(telling) {
  try {
    const { number, missed } = await telling;
    said(missed.length === 0 ? "Told to all nodes." : missed.join("; "), missed.length > 0);
    return number;
  } catch (error) {
    said(error.message, true);
    return undefined;
  }
}

async function breakNow(fault) {
  const left = form.left.value === "" ? null : Number(form.left.value);
  try {
    await showPrediction(fault.effects);
  } catch (error) {
    return said(error.message, true);
  }
  const before = led();
  const number = await tell(breakIt({ words: fault.words, effects: fault.effects }, left));
  if (number !== undefined) watchOutcome(number, before);
}

// What a fault changes in a prediction. Its first sentence is about the majority, which matters most.
function difference(before, after) {
  if (after[0] !== before[0]) return after[0];
  return after.filter((line) => !before.includes(line)).join(" ") || "Nothing changes for clients.";
}

const makeAct = () =>
  element("li", {}, element("button", { type: "button" }), element("span", { class: "quiet" }));

// What can be done to the target, each with the main thing that would follow. That changes with the cluster.
async function drawMenu() {
  byId("lab-menu").hidden = target === null;
  if (target === null) return;
  const possible = faultsFor(target, Number(form.millis.value));
  const known = JSON.stringify([possible, leader()?.id, faults().map(({ number }) => number)]);
  if (known === foretold) return;
  foretold = known;
  say(
    byId("lab-chosen"),
    target.length === 1 ? `Node ${nameOf(target)}` : `Link ${nameOf(target)}`,
  );
  keep(
    byId("lab-acts"),
    possible,
    (fault) => fault.name,
    makeAct,
    (item, fault) => {
      const [button] = item.children;
      say(button, fault.name);
      button.onclick = () => breakNow(fault);
    },
  );
  const commands = commandsFor(target);
  byId("lab-commands").hidden = commands.length === 0;
  keep(
    byId("lab-commands-list"),
    commands,
    (line) => line,
    (line) => element("li", {}, element("code", { class: "id" }, line)),
    () => {},
  );
  const before = await predict([]).catch(() => []);
  for (const [place, fault] of possible.entries()) {
    const words = await predict(fault.effects).then(
      (after) => difference(before, after),
      (error) => error.message,
    );
    if (foretold !== known) return;
    say(byId("lab-acts").children[place].children[1], words);
  }
}

function choose(wanted) {
  target = wanted;
  foretold = "";
  drawLab();
}

function drawTargets() {
  const targets = targetsAmong(cluster.picture.nodes);
  const make = (one) =>
    element("button", { type: "button", click: () => choose(one) }, nameOf(one));
  keep(byId("lab-targets"), targets, nameOf, make, (button, one) => {
    button.setAttribute("aria-pressed", String(target !== null && nameOf(one) === nameOf(target)));
  });
}

export function drawLab() {
  drawPresent(byId("lab-stage"));
  const isOn = own()?.faults_enabled ?? false;
  byId("lab-off").hidden = isOn;
  byId("lab-on").hidden = !isOn;
  if (!isOn) return;
  drawLoad();
  drawTargets();
  drawMenu();
  const active = faults();
  byId("no-faults").hidden = active.length > 0;
  keep(
    byId("faults"),
    active,
    (fault) => fault.number,
    (fault) =>
      element(
        "li",
        {},
        element("strong"),
        element("span"),
        element("button", { type: "button", click: () => tell(undo(fault.number)) }, "Undo"),
      ),
    (item, fault) => {
      const [words, facts] = item.children;
      const left =
        fault.left_millis === null || fault.left_millis === undefined
          ? "until it is undone"
          : `${Math.ceil(fault.left_millis / 1000)} s left`;
      say(words, `#${fault.number} ${fault.words}`);
      say(facts, `${left} · on ${fault.on.map((id) => `n${id}`).join(", ")}`);
    },
  );
}

byId("heal").addEventListener("click", () => tell(healAll()));
byId("lab-options").addEventListener("change", drawMenu);
byId("lab-stage").addEventListener("click", (event) => {
  const { node, link } = event.target.dataset;
  const names = node ?? link;
  if (names !== undefined) choose(names.split("-").map((name) => Number(name.slice(1))));
});
