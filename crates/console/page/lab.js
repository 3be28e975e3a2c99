// Injects faults on all nodes at once, and undoes them. Beside each fault stands what would follow from it.

import { breakIt, healAll, undo } from "./breaking.js";
import { cluster, faults, isSharded, leader, own } from "./cluster.js";
import { byId, element, keep, say } from "./elements.js";
import { targets } from "./lab_faults.js";
import { drawLoad } from "./load.js";
import { contentsOf, drawMap } from "./map.js";
import { difference, leaders, outcome, predict } from "./outlook.js";
import { drawPresent } from "./present.js";

const form = byId("lab-options").elements;

// What the shown predictions depend on.
let predictedFor = "";
// The leaders before the last fault.
let before = null;

// Returns whether any node has accepted the request.
async function tell(request, done) {
  try {
    const { isAccepted, missed } = await request;
    say(
      byId("lab-said"),
      missed.length === 0 ? done : missed.join("; "),
      missed.length === 0 ? "quiet" : "bad",
    );
    return isAccepted;
  } catch (error) {
    say(byId("lab-said"), error.message, "bad");
    return false;
  }
}

async function inject({ words, effects }) {
  const left = form.left.value === "" ? null : Number(form.left.value);
  const predicted = await Promise.all([predict([]), predict(effects)]).then(
    ([now, after]) => difference(now, after),
    (error) => error.message,
  );
  say(byId("predicted"), predicted);
  before = leaders();
  const isApplied = await tell(breakIt({ words, effects }, left), "Fault applied.");
  if (!isApplied) before = null;
  drawFaults();
  // Not the whole card: it repeats the prediction, which can be too long for the window.
  byId(isApplied ? "observed" : "lab-said").scrollIntoView({ block: "nearest" });
}

const makeAct = () =>
  element("li", {}, element("button", { type: "button" }), element("span", { class: "quiet" }));

async function drawActs(target) {
  const possible = target.faults(Number(form.millis.value));
  const queues = leaders().map((_, group) => contentsOf(group)?.queue_names);
  const basis = JSON.stringify([
    possible,
    leaders(),
    queues,
    cluster.picture.diagnosis.silent,
    faults().map(({ number }) => number),
  ]);
  if (basis === predictedFor) return;
  predictedFor = basis;
  keep(
    byId("lab-acts"),
    possible,
    (fault) => `${target.name} ${fault.name}`,
    makeAct,
    (item, fault) => {
      say(item.firstElementChild, fault.name);
      item.firstElementChild.onclick = () => inject(fault);
    },
  );
  const texts = await Promise.all(
    [[], ...possible.map(({ effects }) => effects)].map(predict),
  ).then(
    ([now, ...all]) => all.map((after) => difference(now, after)),
    (error) => [error.message],
  );
  if (predictedFor !== basis) return;
  for (const [place, text] of texts.entries())
    say(byId("lab-acts").children[place].lastElementChild, text);
}

function drawTarget() {
  const all = targets();
  const isFirst = form.target.value === "";
  keep(
    form.target,
    all,
    ({ name }) => name,
    ({ name }) => element("option", {}, name),
    () => {},
  );
  if (isFirst && !isSharded() && leader() !== undefined) form.target.value = `n${leader().id}`;
  const target = all.find(({ name }) => name === form.target.value);
  byId("lab-command").hidden = target.processes === undefined;
  say(byId("lab-command").lastElementChild, `zonemq fault kill ${target.processes} --for 20s`);
  drawActs(target);
}

function drawFaults() {
  const active = faults();
  byId("no-faults").hidden = active.length > 0;
  const make = ({ number }) =>
    element(
      "li",
      { class: "row" },
      element("span"),
      element("span", { class: "quiet" }),
      element(
        "button",
        { type: "button", class: "plain end", click: () => tell(undo(number), "Fault undone.") },
        "Undo",
      ),
    );
  keep(
    byId("faults"),
    active,
    (fault) => fault.number,
    make,
    (item, { words, left_millis: left, on }) => {
      say(item.children[0], words);
      say(
        item.children[1],
        `${left ? `${Math.ceil(left / 1000)} s left` : "until undone"}, on ${on.length} of ${cluster.picture.nodes.length} nodes`,
      );
    },
  );
  byId("outcome").hidden = before === null;
  if (before !== null) say(byId("observed"), outcome(before));
}

function draw() {
  byId("lab-off").hidden = own()?.faults_enabled;
  if (!own()?.faults_enabled) return;
  drawTarget();
  byId("lab-stage").toggleAttribute("hidden", isSharded());
  if (isSharded()) drawMap(byId("lab-map"), Number(/^group (\d+)$/.exec(form.target.value)?.[1]));
  else drawPresent(byId("lab-stage"), cluster.picture.nodes);
  drawFaults();
  drawLoad();
}

byId("heal").addEventListener("click", () => tell(healAll(), "All faults undone."));
byId("lab-options").addEventListener("change", draw);
byId("lab-on").firstElementChild.addEventListener("click", (event) => {
  const { node, link, zone, group } =
    event.target.closest("[data-node], [data-link], [data-zone], [data-group]")?.dataset ?? {};
  const name = node ?? link ?? (zone === undefined ? `group ${group}` : `zone ${zone}`);
  event.preventDefault();
  if (targets().some((target) => target.name === name)) form.target.value = name;
  draw();
});

export const labView = { open() {}, draw };
