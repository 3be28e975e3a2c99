// Injects faults on all nodes at once, and undoes them. Each possible fault is listed with its predicted effect.

import { Actions } from "./actions.js";
import { breakIt, healAll, undo } from "./breaking.js";
import { allFaults, cluster, isSharded, leader, own, stops } from "./cluster.js";
import { button } from "./controls.js";
import { byId, element, keep, say } from "./elements.js";
import { earlyPredictions, knownFaults } from "./fault_history.js";
import { targets } from "./lab_faults.js";
import { drawLoad } from "./load.js";
import { contentsOf, drawMap } from "./map.js";
import { availability, leaders, predict, situation } from "./outlook.js";
import { drawPresent } from "./present.js";
import { clock, duration } from "./times.js";

const form = byId("lab-options").elements;
const actions = new Actions(byId("lab-said"), {
  refresh: () => byId("lab-said").scrollIntoView({ block: "nearest" }),
});

// The inputs of the shown predictions, as JSON. The predictions are renewed when these change.
let predictedFor = "";

/** Fails unless all running nodes have accepted a change.
 * @type {(change: Promise<{ missed: string[] }>, done: string) => Promise<string>} */
async function onAllNodes(change, done) {
  const { missed } = await change;
  if (missed.length > 0) throw new Error(missed.join("; "));
  return done;
}

const inject = ({ words, effects }) =>
  actions.run(words, async () => {
    const left = form.left.value === "" ? null : Number(form.left.value);
    earlyPredictions.set(words, (await predict(situation(), [{ effects }]))[0]);
    return onAllNodes(breakIt({ words, effects }, left), "Fault applied.");
  });

const heal = () =>
  actions.run("heal", () => {
    const left = stops().map(({ words }) => words);
    const rest = `, except for ${left.join("; ")}. A page cannot start a process: that takes zonemq fault heal`;
    // The result names its time, because it stays on the page while other faults begin.
    return onAllNodes(healAll(), `Healed at ${clock(Date.now())}${left.length > 0 ? rest : ""}.`);
  });

const makeFaultOption = () =>
  element("li", {}, element("button", { type: "button" }), element("span", { class: "quiet" }));

async function drawFaultOptions(target) {
  const possible = target.faults(Number(form.millis.value));
  const queues = leaders().map((_, group) => contentsOf(group)?.queue_names);
  const predictionInputs = JSON.stringify([
    possible,
    leaders(),
    queues,
    cluster.picture.diagnosis.silent,
    allFaults().map(({ number }) => number),
  ]);
  if (predictionInputs === predictedFor) return;
  predictedFor = predictionInputs;
  keep(
    byId("lab-acts"),
    possible,
    (fault) => `${target.name} ${fault.name}`,
    makeFaultOption,
    (item, fault) => {
      say(item.firstElementChild, fault.name);
      item.firstElementChild.onclick = () => inject(fault);
    },
  );
  const texts = await predict(situation(), possible);
  if (predictedFor !== predictionInputs) return;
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
  const [command, copies] = byId("lab-command").children;
  say(command, `zonemq fault kill ${target.processes} --for 20s`);
  say(copies, target.copies?.length > 0 ? `That also kills ${target.copies.join(", ")}.` : "");
  drawFaultOptions(target);
}

/** @param {import("./fault_history.js").KnownFault} known */
function makeFault({ fault: { number, words, nodes } }) {
  const undoFault = () => actions.run(number, () => onAllNodes(undo(number), "Fault undone."));
  const end =
    nodes === undefined
      ? button("Undo", undoFault, "plain end")
      : element("code", { class: "quiet end" }, `zonemq fault undo ${number}`);
  return element(
    "li",
    {},
    element(
      "div",
      { class: "row" },
      element("b", {}, words),
      element("span", { class: "quiet" }),
      end,
    ),
    element("p", { class: "observed", role: "status" }),
    element("p", { class: "outage" }),
    element("p", { class: "predicted quiet" }),
  );
}

/** @param {import("./fault_history.js").KnownFault} known */
function describeDuration({ fault, from, to, leaders: before }) {
  if (to !== null) return before ? `ended after ${duration((to - from) / 1000)}` : "ended";
  const left = fault.until_unix_millis ? fault.until_unix_millis - Date.now() : fault.left_millis;
  const time = left ? `${Math.max(0, Math.ceil(left / 1000))} s left` : "until undone";
  return fault.on
    ? `${time}, on ${fault.on.length} of ${cluster.picture.nodes.length} nodes`
    : time;
}

/** @type {(item: Element, known: import("./fault_history.js").KnownFault) => void} */
function drawFault(item, known) {
  const [head, observed, outage, predicted] = item.children;
  const [{ millis, words }, hasEnded] = [known.outage, known.to !== null];
  say(head.children[1], describeDuration(known));
  head.lastElementChild.toggleAttribute("hidden", hasEnded);
  say(observed, hasEnded ? `Afterwards: ${known.observed}` : known.observed);
  const isOver = millis > 0 && (hasEnded || words !== availability());
  say(outage, isOver ? `Meanwhile, for ${(millis / 1000).toFixed(1)} s: ${words}` : "");
  say(predicted, known.predicted && `Predicted: ${known.predicted}`);
}

function drawFaults() {
  const { active = [], ended = [] } = Object.groupBy(knownFaults.toReversed(), ({ to }) =>
    to === null ? "active" : "ended",
  );
  const keyOf = ({ key, from }) => `${from} ${key}`;
  keep(byId("faults"), active, keyOf, makeFault, drawFault);
  keep(byId("ended-faults"), ended, keyOf, makeFault, drawFault);
  byId("no-faults").hidden = active.length > 0;
  byId("ended").hidden = ended.length === 0;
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

byId("heal").addEventListener("click", heal);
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
