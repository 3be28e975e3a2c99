// The end of a lesson: its steps with and without a rule, side by side.

import { element } from "./elements.js";
import { Player } from "./player.js";
import { RecordedLesson } from "./recorded_lesson.js";
import { showVerdict } from "./verdict.js";

function side(title) {
  const [stage, verdict] = [element("div", { class: "played" }), element("div")];
  const player = new Player(stage);
  player.legend.hidden = true;
  player.speed.value = "2";
  return {
    player,
    verdict,
    node: element(
      "div",
      {},
      element("div", { class: "head" }, element("h3", {}, title), verdict),
      stage,
    ),
  };
}

/** @typedef {import("./recording.js").Recording} Recording */

/** The answers that the clients got in a step, each once.
 * @param {Recording} recording */
const answersIn = ({ calls }) => [
  ...new Set(calls.map(({ text, answer }) => `${text}: ${answer}`)),
];

/** The roles at the end of a step, each with the number of nodes in later terms. Ids and absolute terms are left out,
 * so that it does not matter which node has won an election, or in which term.
 * @param {Recording} recording */
function rolesAfter(recording) {
  const roles = recording.nodes.map((_, node) => recording.role(node, recording.end));
  return roles.map(({ role, term }) => `${role} ${roles.filter((it) => it.term > term).length}`);
}

/** The first step after which a confirmed message is in no log, or -1.
 * @param {{ recording: Recording }[]} steps */
function stepOfLoss(steps) {
  const confirmed = [];
  return steps.findIndex(({ recording }) => {
    confirmed.push(...recording.calls.filter(({ isSend, isGood }) => isSend && isGood));
    const isKept = (body) => (_, node) =>
      recording.holds(node, body, recording.end) || recording.purged(node, recording.end) > 0;
    return confirmed.some(({ body }) => !recording.nodes.some(isKept(body)));
  });
}

/** The index of the step at which playback stops: where the sides differ, but not before a message is lost.
 * @type {(steps: { recording: Recording }[], without: { recording: Recording }[]) => number} */
export const decisiveStep = (steps, stepsWithoutRule) =>
  Math.max(stepOfDifference(steps, stepsWithoutRule), stepOfLoss(stepsWithoutRule));

/** The last step in which the two sides differ. Differences in the clients' answers count first, then those in roles,
 * and then those in results.
 * @type {(steps: { recording: Recording }[], without: { recording: Recording }[]) => number} */
function stepOfDifference(steps, stepsWithoutRule) {
  for (const measure of [answersIn, rolesAfter, ({ result }) => [result]]) {
    const signature = ({ recording }) => measure(recording).sort().join("\n");
    const last = steps.findLastIndex(
      (step, at) => signature(step) !== signature(stepsWithoutRule[at]),
    );
    if (last >= 0) return last;
  }
  return steps.length - 1;
}

/** Lets the client of each side keep the last answer that differs between them, instead of its latest one. Otherwise both
 * sides could look the same in the step that shows the harm.
 * @param {{ recording: Recording }[][]} runs */
function keepDifferingAnswers(runs) {
  let differing = [];
  for (const at of runs[0].keys()) {
    const sides = runs.map((steps) => steps[at].recording);
    for (const [side, call] of differing.entries()) sides[side].earlierCall = call;
    const last = sides.map(({ calls }) => calls.at(-1));
    if (!last.includes(undefined) && last[0].answer !== last[1].answer) differing = last;
  }
}

export class ContrastView {
  constructor() {
    this.sides = [side("With the rule"), side("Without it")];
    this.steps = element("div", {
      class: "moves",
      role: "group",
      "aria-label": "Steps",
      hidden: true,
    });
    const sides = element("div", { class: "sides" }, ...this.sides.map(({ node }) => node));
    this.node = element("div", { class: "contrast", hidden: true }, sides);
  }

  // `steps` is the recording with all rules, and `story` the recording with one rule switched off.
  open(lesson, steps, story) {
    [this.node.hidden, this.steps.hidden] = [false, false];
    this.broken = story.broken;
    this.runs = [steps, story.steps].map((recorded) => new RecordedLesson(lesson, recorded).steps);
    keepDifferingAnswers(this.runs);
    this.decisive = decisiveStep(this.runs[0], this.runs[1]);
    const buttons = lesson.steps.map(({ title }, number) =>
      element(
        "button",
        {
          type: "button",
          title,
          "aria-label": `Step ${number + 1}`,
          click: () => this.playFrom(number),
        },
        `${number + 1}`,
      ),
    );
    this.steps.replaceChildren(...buttons);
    for (const [at, { player, verdict }] of this.sides.entries()) {
      player.preview(this.runs[at][0].recording, "start");
      verdict.hidden = true;
    }
    /** @type {PromiseWithResolvers<void>} Resolves when the verdicts are shown. */
    const verdicts = Promise.withResolvers();
    this.decided = verdicts.promise;
    this.decide = verdicts.resolve;
  }

  close() {
    [this.node.hidden, this.steps.hidden] = [true, true];
    for (const { player } of this.sides) player.toggle(false);
  }

  // Plays a step on both sides. Resolves with whether both have reached its end.
  async play(number) {
    for (const [at, button] of [...this.steps.children].entries())
      button.ariaCurrent = at === number ? "step" : null;
    const ends = this.sides.map(({ player }, at) => {
      player.show(this.runs[at][number].recording);
      return player.reached(Infinity);
    });
    return (await Promise.all(ends)).every(Boolean);
  }

  // Plays up to the decisive step. A later step plays alone.
  async playFrom(first) {
    for (let number = first; number <= Math.max(first, this.decisive); number += 1)
      if (!(await this.play(number))) return;
    this.showVerdicts();
  }

  // Shows the end of the decisive step.
  finish() {
    this.play(this.decisive);
    for (const { player } of this.sides) player.finish();
    this.showVerdicts();
  }

  showVerdicts() {
    for (const [at, { verdict }] of this.sides.entries()) {
      showVerdict(verdict, at === 0 ? [] : this.broken);
      verdict.hidden = false;
    }
    this.decide();
  }
}
