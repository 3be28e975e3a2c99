// The sandbox: each action adds a step to the script. The simulator runs the script from its seed, and the new step is
// played.

import { byId, element, keep, say } from "../elements.js";
import { Player } from "../player.js";
import { RecordedLesson } from "../recorded_lesson.js";
import { showVerdict } from "../verdict.js";
import { actionsOfCluster, actionsOfHeld, isBasic } from "./actions.js";
import { fileInLink, fileOf, linkOf, nextBody, stepInWords } from "./script.js";
import { cancel, simulate } from "./simulator.js";
import { Targets } from "./targets.js";
import {
  DECISIONS,
  decisionOf,
  drawRuleEditor,
  NO_WRITTEN_RULE,
  showRuleProgress,
  showRuleVerdict,
  showsHarm,
  tryRule,
} from "./written_rule.js";

export const [page, recordings] = JSON.parse(byId("data").textContent);
const player = new Player(byId("played"));
const targets = new Targets(player.svg, drawButtons);
const clusterButtons = element("div", {
  class: "row actions",
  role: "group",
  "aria-label": "Actions",
});
const waiting = element("ul", { id: "waiting", "aria-label": "Waiting messages" });
player.more.before(clusterButtons, waiting);
player.speed.value = "2";
player.showControls(false);

// The script, of which the first `done` steps have been run. The others remain until the user continues differently.
// `decision` is the kind of rule that the user writes, "vote" or "commit". `judged` is the run with the verdict on that
// rule.
let state = {
  script: { step: [] },
  done: 0,
  exercise: undefined,
  decision: undefined,
  judged: undefined,
};
// The address of that state; null until there is a picture.
let address = null;
let isVerdictCleared = false;
// Actions are run in the order of their clicks.
let queued = Promise.resolve();
let pending = 0;

// The steps that the page begins with, unless it was given a script.
const FIRST_STEPS = [{ do: "send", body: "apple" }];
// The keys of a new script. Without `elections`, a script has zonemq's elections, on which solutions of exercises rely.
const NEW_SCRIPT = { elections: "paper" };

const executedScript = () => ({ ...state.script, step: state.script.step.slice(0, state.done) });

const isAtEnd = () => state.done === state.script.step.length;

/** The keys of a script that an exercise decides.
 * @param {{ without: string | null, write?: string, elections: string, voters: number | null }} [exercise] */
function keysOf(exercise) {
  if (exercise === undefined) return {};
  const { without, write, elections, voters } = exercise;
  const others = Object.entries(DECISIONS).filter(([decision]) => decision !== write);
  return {
    without: without ?? undefined,
    elections: elections === "paper" || write !== undefined ? "paper" : undefined,
    ...(voters && { voters }),
    ...Object.fromEntries(others.map(([, { key }]) => [key, undefined])),
  };
}

// A step that does nothing gives a picture of the start.
const fileToRun = ({ script, done }) =>
  fileOf({
    ...script,
    step: done === 0 ? [{ do: "wait", seconds: 0 }] : script.step.slice(0, done),
  });

// Runs the first steps of a script, and shows the last of them, perhaps stopped at a moment. If that fails, everything
// stays as it was.
async function run(changes, known, moment) {
  const next = { ...state, ...changes };
  next.script = { ...next.script, ...keysOf(next.exercise) };
  const { done, exercise } = next;
  const result = known ?? (await simulate(fileToRun(next), exercise));
  const { lesson, story, grade } = result;
  state = next;
  if (showsHarm(result) && !showsHarm(state.judged)) state.judged = result;
  // A phone has room for three columns, and votes do not matter to a rule for commits.
  const shows = [
    "term",
    decisionOf(state.script) === "commit" ? "yours" : "vote",
    "commit",
    "match",
  ];
  if (byId("show-queues").checked) shows.push("queue");
  const { steps } = new RecordedLesson({ ...lesson, picture: "cluster", shows }, story.steps);
  const { recording } = steps[Math.max(0, done - 1)];
  if (done === 0) player.preview(recording, "end");
  else player.show(recording);
  if (moment !== undefined) player.stopAt(moment.at, moment.words);
  targets.show(recording);
  showVerdict(byId("verdict"), story.broken);
  isVerdictCleared = false;
  drawExercise(grade);
  byId("first-try").hidden =
    (exercise ?? state.decision) !== undefined ||
    fileOf({ step: executedScript().step }) !== fileOf({ step: FIRST_STEPS });
  drawSteps(steps);
  drawButtons(clusterButtons, actionsOfCluster(recording));
  drawWaiting(recording);
  address = `${linkOf(fileOf(state.script), exercise)}${isAtEnd() ? "" : `&step=${done}`}`;
  byId("to-sandbox").href = address;
  if (!byId("sandbox").hidden) history.replaceState(null, "", address);
}

// Makes a counterexample the script, and stops its picture at a moment.
async function showCounterexample(judged, moment, changes) {
  const script = { ...judged.keys, title: undefined, elections: "paper" };
  await run({ ...changes, script, done: moment.step, judged }, judged, moment);
  player.words.scrollIntoView({ block: "nearest" });
}

// Runs a script with a rule that the user has written, and then the prepared scripts. Shows the counterexample, if
// there is one.
async function judgeRule(changes, known) {
  const next = { ...state, ...changes };
  const file = fileToRun(next);
  state.judged = undefined;
  showRuleProgress("Trying your rule …", 0);
  const scriptResult = known ?? (await simulate(file, next.exercise));
  const judged = await tryRule(file, next.exercise, scriptResult);
  if (!showsHarm(judged)) return run({ ...changes, judged }, scriptResult);
  // The browser's Back button then returns to the steps that the counterexample replaces.
  if (address === location.hash && decisionOf(state.script) === undefined)
    history.pushState(null, "", address);
  return showCounterexample(judged, judged.story.rule.decision, changes);
}

function enqueue(action) {
  pending += 1;
  document.body.setAttribute("aria-busy", "true");
  queued = queued.then(async () => {
    const problem = await action().then(
      () => "",
      (error) => error.message,
    );
    say(byId("problem"), problem);
    byId("problem").hidden = problem === "";
    if (problem !== "") byId("problem").scrollIntoView({ block: "nearest" });
    say(byId("copied"), "");
    drawSettings();
    drawRule();
    pending -= 1;
    document.body.setAttribute("aria-busy", String(pending > 0));
  });
}

function append(step, keys) {
  const before = executedScript().step;
  // The browser's Back button then returns to the later steps, which this one replaces.
  if (!isAtEnd() && address === location.hash) history.pushState(null, "", address);
  const body = step.do === "send" ? { body: nextBody(before) } : {};
  return run({
    script: { ...state.script, ...keys, step: [...before, { ...step, ...body }] },
    done: state.done + 1,
  });
}

const change = (keys) => enqueue(() => run({ script: { ...state.script, ...keys } }));

// Runs a script file, and shows the step with the number `shown`, by default the last one.
async function openFile(file, exercise, shown = Infinity) {
  const result = file === "" ? undefined : await simulate(file, exercise);
  const script = { step: [], ...(result?.keys ?? NEW_SCRIPT), ...keysOf(exercise) };
  const isAsRun =
    script.step.length > 0 && (exercise?.voters ?? result.lesson.voters) === result.lesson.voters;
  if (script.step.length === 0) script.step = exercise?.step ?? [];
  const written = decisionOf(script);
  if (written === undefined && decisionOf(result?.keys ?? {}) !== undefined)
    throw new Error("The file has a written rule, which this exercise does not ask for.");
  const decision = exercise?.write ?? written;
  const done = Math.min(script.step.length, Math.max(shown, exercise?.step?.length ?? 0));
  const changes = { script, done, exercise, decision, judged: undefined };
  byId("rule").value = written === undefined ? "" : script[DECISIONS[written].key];
  return (written === undefined ? run : judgeRule)(
    changes,
    isAsRun && done === script.step.length ? result : undefined,
  );
}

/** The exercise in the parameters of a link. The simulator reads the file of one that is not bundled.
 * @param {URLSearchParams} parameters */
async function exerciseIn(parameters) {
  if (parameters.has("task")) {
    const file = fileInLink(parameters.get("task"));
    return { ...(await simulate("", { file })).exercise, file };
  }
  const exercise = page.exercises.find(({ name }) => name === parameters.get("exercise"));
  if (parameters.has("exercise") && exercise === undefined)
    throw new Error("The link names an exercise that this page does not have.");
  return exercise;
}

async function openLink(link) {
  const parameters = new URLSearchParams(link.slice(1));
  const exercise = await exerciseIn(parameters);
  const first =
    exercise === undefined ? page.script || fileOf({ ...NEW_SCRIPT, step: FIRST_STEPS }) : "";
  const file = parameters.has("script") ? fileInLink(parameters.get("script")) : first;
  await openFile(
    file,
    exercise,
    /^\d+$/.test(parameters.get("step")) ? Number(parameters.get("step")) : undefined,
  );
}

// Removes the verdict when a link or file could not be run. The verdict of the previous script would mislead.
function clearVerdict() {
  say(byId("verdict"), "There is no verdict: the script could not be run.", "verdict");
  say(byId("grade"), "");
  state.judged = undefined;
  isVerdictCleared = true;
}

// Shows the script in the address. A link that cannot be run leaves a sandbox that works.
export function openSandbox() {
  const link = location.hash;
  if (link === address && !isVerdictCleared) return;
  cancel("Another link was opened.");
  enqueue(() =>
    openLink(link).catch(async (error) => {
      if (address === null && pending === 1) await openFile("");
      clearVerdict();
      throw error;
    }),
  );
}

const MORE = "More …";

// Shows all actions, or only the basic ones again: below the picture and in all menus.
function toggleRareActions() {
  const isAll = document.body.classList.toggle("all-actions");
  for (const button of document.querySelectorAll("button.more"))
    say(button, isAll ? "Fewer" : MORE);
}

// Fills an element with a button for each action.
function drawButtons(parent, actions) {
  const { exercise } = state;
  const isAllowed = (step, keys) =>
    step !== false &&
    (exercise?.allowed?.includes(step.do) ?? true) &&
    !(keys?.voters && exercise?.voters);
  const basic = actions.filter(([label]) => isBasic(label));
  const rare = actions.filter(([label]) => !isBasic(label));
  const more = document.body.classList.contains("all-actions") ? "Fewer" : MORE;
  const focused = parent.querySelector("button:focus");
  keep(
    parent,
    [...[...basic, ...(rare.length > 0 ? [[more], ...rare] : [])].entries()],
    ([at]) => at,
    () => element("button", { type: "button" }),
    (button, [at, [label, step, keys]]) => {
      const isMore = at === basic.length;
      say(button, label, isMore ? "more" : at > basic.length ? "rare" : "");
      button.disabled = !isMore && !isAllowed(step, keys);
      // The second click of a double click is no further step.
      const act = ({ detail }) => (detail > 1 ? undefined : enqueue(() => append(step, keys)));
      button.onclick = isMore ? toggleRareActions : act;
    },
  );
  if (focused?.disabled) parent.querySelector("button:enabled")?.focus({ preventScroll: true });
}

// Lists the next message of each link on which messages are held back.
function drawWaiting(recording) {
  const nameOf = ({ from, to }) => `${recording.name(from)} → ${recording.name(to)}`;
  const hadFocus = waiting.contains(document.activeElement);
  keep(
    waiting,
    recording.held.filter(({ messages }) => messages.length > 0),
    nameOf,
    (link) =>
      element(
        "li",
        { class: "row", "aria-label": nameOf(link) },
        element("span", { class: "row" }),
        element("span"),
      ),
    ({ firstChild: buttons, lastChild: words }, link) => {
      const [next, ...more] = link.messages;
      say(words, `${nameOf(link)}: ${next}${more.length > 0 ? `, and ${more.length} more` : ""}`);
      drawButtons(buttons, actionsOfHeld(recording, link).slice(0, 2));
    },
  );
  if (hadFocus && !waiting.contains(document.activeElement))
    (waiting.querySelector("button") ?? clusterButtons.querySelector("button")).focus({
      preventScroll: true,
    });
}

function drawExercise(grade) {
  const { exercise } = state;
  byId("exercise").hidden = exercise === undefined;
  if (exercise === undefined) return say(byId("grade"), "");
  say(byId("exercise-title"), `Exercise: ${exercise.title || "without a title"}`);
  say(byId("task"), exercise.task);
  say(byId("hint"), exercise.hint);
  byId("hint").parentElement.hidden = exercise.hint === "";
  byId("own-terms").hidden = exercise.file === undefined;
  const terms =
    exercise.write === undefined
      ? `break “${exercise.breaks}” without “${page.course.rules[exercise.without]}”`
      : `write the ${exercise.write} rule`;
  say(
    byId("own-terms"),
    `This exercise comes from the link: ${terms}. To grade an answer, use your own copy of the exercise.`,
  );
  if (exercise.write !== undefined) return;
  // At the start, the grade is that of a placeholder.
  if (isAtEnd()) drawGrade(grade.is_right, state.done === 0 ? "" : ` ${grade.reason}`);
  else say(byId("grade"), "The link has all steps: select the last one to see its grade.", "");
}

function drawGrade(isRight, why = "") {
  if (isRight) say(byId("grade"), "✓ The exercise is solved. Hand in the link.", "good");
  else say(byId("grade"), `The exercise is not solved yet.${why}`, "");
}

// Whether the editor has another text than the script. An editor has no carriage returns.
function isRuleUnchecked() {
  const text = state.script[DECISIONS[state.decision]?.key] ?? "";
  return text.replace(/\r\n?/g, "\n") !== byId("rule").value;
}

// Asks the student to check the edited rule, and returns true, if a link or file would still contain an earlier rule.
function refusesUncheckedRule() {
  if (isRuleUnchecked()) say(byId("copied"), "Check your rule first.");
  return isRuleUnchecked();
}

// The verdict and the grade of a written rule are shown only while the editor has that rule.
function drawRule() {
  const { exercise, decision } = state;
  drawRuleEditor(decision);
  const judged = isRuleUnchecked() ? undefined : state.judged;
  showRuleVerdict(judged?.story.rule, (moment) =>
    enqueue(() => showCounterexample(judged, moment)),
  );
  // Otherwise, the verdict on the script could be taken for one on the rule.
  byId("verdict").hidden =
    decision !== undefined && (judged === undefined || showsHarm(judged)) && !isVerdictCleared;
  if (exercise?.write !== undefined) drawGrade(judged?.grade.is_right);
}

function drawSettings() {
  const { script, exercise, decision } = state;
  const set = (id, value, isDecided) => {
    byId(id).value = value;
    byId(id).disabled = isDecided;
  };
  set("without", script.without ?? "", (exercise ?? decision) !== undefined);
  set("decision", decision ?? "", exercise !== undefined);
  set("voters", script.voters ?? 3, Boolean(exercise?.voters));
  set("elections", script.elections ?? "zonemq", (exercise ?? decision) !== undefined);
  byId("one-entry").checked = script.entries_per_message === 1;
}

function drawSteps(played) {
  const { script, done } = state;
  const titles = ["Start", ...script.step.map((step, at) => `${at + 1}. ${stepInWords(step)}`)];
  const given = state.exercise?.step ?? [];
  const goTo = (count) =>
    enqueue(() => {
      // The first steps come from the exercise, even if a link or file had other ones.
      const step = [...(state.exercise?.step ?? [])];
      step.push(...state.script.step.slice(step.length));
      return run({
        script: { ...state.script, step },
        done: Math.min(Math.max(count, given.length), step.length),
      });
    });
  keep(
    byId("steps"),
    [...titles.entries()],
    ([count]) => count,
    ([count]) => element("li", {}, element("button", { type: "button", click: () => goTo(count) })),
    ({ firstChild: button }, [count, title]) => {
      const seen = count > 0 && count <= done ? played[count - 1].seen : "";
      button.replaceChildren(title, element("span", { class: "quiet" }, seen));
      button.disabled = count < Math.min(given.length, script.step.length);
      button.className = count > done ? "undone" : "";
      button.ariaCurrent = count === done ? "step" : null;
      if (count === done) byId("steps").scrollTop = button.offsetTop;
    },
  );
}

byId("without").append(
  ...page.rules.map((value) => element("option", { value }, page.course.rules[value])),
);
byId("without").addEventListener("change", ({ target: { value } }) =>
  // The paper has no pre-vote that could be removed.
  change({ without: value || undefined, ...(value === "pre-vote" && { elections: "zonemq" }) }),
);
byId("decision").addEventListener("change", ({ target: { value } }) =>
  enqueue(() => {
    const keys = value === "" ? {} : { without: undefined, contrast: undefined, ...NEW_SCRIPT };
    const script = { ...state.script, ...NO_WRITTEN_RULE, ...keys };
    byId("rule").value = "";
    return run({ script, decision: value || undefined, judged: undefined });
  }),
);
byId("check").addEventListener("click", () => {
  const text = byId("rule").value;
  enqueue(() =>
    judgeRule({
      script: { ...state.script, contrast: undefined, [DECISIONS[state.decision].key]: text },
    }),
  );
});
byId("rule").addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  byId("check").click();
});
byId("rule").addEventListener("input", () => pending === 0 && drawRule());
byId("show-queues").addEventListener("change", () => change({}));
byId("voters").addEventListener("change", ({ target: { value } }) =>
  change({ voters: Number(value) }),
);
byId("elections").addEventListener("change", ({ target: { value } }) =>
  change({ elections: value }),
);
byId("one-entry").addEventListener("change", ({ target: { checked } }) =>
  change({ entries_per_message: checked ? 1 : undefined }),
);
byId("cancel").addEventListener("click", () => cancel("The run was cancelled."));
byId("copy").addEventListener("click", async () => {
  if (refusesUncheckedRule()) return;
  try {
    await navigator.clipboard.writeText(new URL(address, location.href).href);
    say(byId("copied"), "Copied.");
  } catch {
    say(byId("copied"), "Copy the address of this page from the browser.");
  }
});
byId("save").addEventListener("click", () => {
  if (refusesUncheckedRule()) return;
  const href = URL.createObjectURL(new Blob([fileOf(state.script)], { type: "application/toml" }));
  element("a", { href, download: "script.toml" }).click();
  URL.revokeObjectURL(href);
});
byId("open").addEventListener("click", () => byId("file").click());
byId("file").addEventListener("change", ({ target }) => {
  const [file] = target.files;
  if (file !== undefined)
    enqueue(() =>
      openFile(file, state.exercise)
        .catch((error) => {
          clearVerdict();
          throw error;
        })
        .finally(() => {
          target.value = "";
        }),
    );
});
