// Shows one step of a lesson at a time: its text on the left, and the replay of its effects on the right.

import { ContrastView } from "./contrast.js";
import { element, say } from "./elements.js";
import { Player, SIGNS, signsOf } from "./player.js";
import { Question } from "./question.js";

const FAULT_LABELS = {
  take_away: "Let it fail",
  cut_off: "Cut it off",
  swap_sides: "Cut the leader off",
  lose_answers: "Lose its answers",
  power_failure: "Cut the power",
  cut: "Cut the link",
  cut_power: "Cut the power",
  cut_power_after_vote: "Prepare the power failure",
};

const ACTION_LABELS = {
  send: "Send",
  send_all: "Send",
  receive: "Receive",
  delete: "Delete",
  add_node: "Let it join",
  replace_node: "Replace it",
  restart: "Start again",
  reconnect: "Connect it",
  wait: "Wait",
  destroy_disk: "Destroy the disk",
};

const CONTROL_LABELS = {
  time_out: "Time out now",
  stop_timers: "Stop the timers",
  start_timers: "Start the timers",
  hold: "Hold them",
  deliver: "Deliver it",
  drop: "Drop it",
  release: "Let them pass",
  repair: "Repair the link",
  snapshot: "Take the snapshot",
  truncate_log: "Truncate the file",
  remove_node: "Remove it",
  destroy_disk: "Destroy the disk",
};

// The link to the code of a lesson's rule. `address` leads to a file of zonemq, if the page has it.
function codeLinkOf({ code }, address) {
  if (code === undefined) return [];
  const href = code.startsWith("https://") ? code : address;
  if (href === undefined) return ["Code: ", element("code", {}, code.split("#")[0])];
  return [element("a", { href, rel: "noreferrer" }, "Read the code")];
}

/** The link to the report of a real outage.
 * @param {{ source?: string | null }} lesson */
const reportLinkOf = ({ source }) =>
  source?.startsWith("https://")
    ? [
        element(
          "a",
          { href: source, rel: "noreferrer" },
          `Source: ${URL.parse(source)?.host ?? source}`,
        ),
      ]
    : [];

/** @type {(term: string, texts: string[]) => boolean} */
const isUsedIn = (term, texts) =>
  ` ${texts.join(" ")}`.toLowerCase().includes(` ${term.toLowerCase()}`);

/** @type {(step: { title: string, says: string, why: string }) => string[]} */
const textsOf = ({ title, says, why }) => [title, says, why];

/** @type {(lesson: any) => string[]} */
const signsOfLesson = ({ picture, shows, voters }) =>
  signsOf(picture === "queue", shows ?? undefined, voters ?? 3);

// The label of the button that performs a step.
function labelOf({ act }) {
  const sends = act.send === null || act.send === undefined ? "" : ", and send";
  switch (act.kind) {
    case "fault":
      return FAULT_LABELS[act.fault.kind] + sends;
    case "mend":
      return "Connect all";
    case "control":
      return CONTROL_LABELS[act.how];
    default:
      return ACTION_LABELS[act.kind];
  }
}

// The time of the event that decides a step: the response to its last request, or else its last event.
const decidingTime = ({ calls }) =>
  calls.length === 0 ? undefined : Math.max(...calls.map(({ to }) => to));

/** The address of the last step of the lesson before this one, or else the address of the lesson list.
 * @type {(course: any, lesson: any, addressOf: (lesson?: any) => string) => string} */
export function addressBefore({ lessons }, lesson, addressOf) {
  const earlier = lessons[lessons.indexOf(lesson) - 1];
  return earlier === undefined ? addressOf() : `${addressOf(earlier)}/${stepCount(earlier)}`;
}

const stepCount = ({ steps, contrast }) => steps.length + (contrast === null ? 0 : 1);

// The keys of a presenter's remote control: 1 for forwards, -1 for backwards, or 0. Controls keep their own keys,
// except that ← and → do not change the answer to a question. ↑ and ↓ do that.
export function presenterKey({ key, target, ctrlKey, metaKey, altKey }) {
  if (ctrlKey || metaKey || altKey) return 0;
  if (key.startsWith("Arrow") && target.closest("input:not([name=guess]), select")) return 0;
  if (key === " " && target.closest("input:not([name=guess]:checked), select, button, summary"))
    return 0;
  return { ArrowRight: 1, PageDown: 1, " ": 1, ArrowLeft: -1, PageUp: -1 }[key] ?? 0;
}

/** The items of the list of lessons. A heading stands before the first lesson of each part.
 * @type {(course: any, addressOf: (lesson: any) => string) => Element[]} */
export const lessonItems = ({ lessons, parts }, addressOf) =>
  lessons.flatMap((lesson, at) => [
    ...parts
      .filter(({ first }) => first === lesson.name)
      .map(({ title }) => element("li", { class: "part" }, element("h2", {}, title))),
    element(
      "li",
      { value: at + 1 },
      element("a", { href: addressOf(lesson) }, lesson.title),
      element("p", {}, lesson.goal),
    ),
  ]);

export class LessonView {
  constructor(parent) {
    this.place = element("p", { class: "quiet" });
    this.title = element("h2", { tabindex: -1 });
    this.says = element("p");
    this.asks = element("div");
    this.why = element("p");
    this.instructions = element("p", { class: "quiet" });
    this.back = element("button", { type: "button", click: () => this.goBack() }, "Back");
    this.button = element("button", { type: "button", class: "filled", click: () => this.press() });
    this.said = element("p", { role: "status" });
    this.terms = element("div", { class: "terms" });
    this.other = element("p", { class: "quiet" });
    this.code = element("p", { class: "quiet" });
    this.report = element("p", { class: "quiet" });
    this.glossary = element("div");
    this.stage = element("div", { class: "played" });
    this.contrast = new ContrastView();
    const { place, title, says, asks, why, instructions, said, terms, other } = this;
    const moves = element("div", { class: "moves" }, this.button, this.back, this.contrast.steps);
    const step = element(
      "div",
      { class: "step" },
      place,
      title,
      says,
      asks,
      why,
      instructions,
      said,
      moves,
      terms,
      this.report,
      other,
      this.code,
    );
    this.node = element(
      "section",
      { class: "lesson", "aria-label": "Lesson", hidden: true },
      step,
      this.stage,
      this.contrast.node,
    );
    this.player = new Player(this.stage);
    this.player.legend.append(this.glossary);
    parent.append(this.node);
    this.runner = null;
    addEventListener("keydown", (event) => this.node.offsetParent !== null && this.onKey(event));
    // A clicked button gives up the focus. Otherwise, the space bar would press it again instead of advancing the
    // lesson.
    this.node.addEventListener("click", ({ detail, target }) => {
      const control = /** @type {Element} */ (target).closest("button, summary");
      if (detail > 0 && control === document.activeElement) title.focus({ preventScroll: true });
    });
  }

  onKey(event) {
    const choice = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const canChoose =
      this.question && this.phase === "asked" && !event.target.closest("input, select");
    const direction = presenterKey(event);
    if (choice !== undefined && canChoose) this.question.move(choice);
    else if (direction === 0) return;
    else if (direction < 0) this.goBack();
    // The result is shown before the replay ends, so a key first finishes the replay.
    else if (this.phase === "told" && this.player.isPlaying) this.player.finish();
    else this.press();
    event.preventDefault();
  }

  // Shows a step of a lesson, counted from 1. The `runner` performs it: on the cluster, or from a recording.
  // `recorded(name)` resolves with a recording, and `addressOf(step)` is null if steps have no addresses. `previous` is
  // the address before the first step.
  async open(
    course,
    lesson,
    runner,
    step,
    { next, previous, other, addressOf, recorded, codeAddress = undefined },
  ) {
    this.course = course;
    this.lesson = lesson;
    this.runner = runner;
    this.next = next;
    this.previous = previous;
    this.addressOf = addressOf;
    this.recorded = recorded;
    this.node.hidden = false;
    this.other.replaceChildren(...other);
    this.code.replaceChildren(...codeLinkOf(lesson, codeAddress));
    this.report.replaceChildren(...reportLinkOf(lesson));
    const all = lesson.steps.flatMap(textsOf);
    this.glossary.replaceChildren(...this.definitions((term) => isUsedIn(term, all)));
    const number = Math.min(this.count, Math.max(1, Math.trunc(Number(step)) || 1));
    // The address names the step, so that a copied link leads to it.
    if (addressOf(number) !== null) history.replaceState(null, "", addressOf(number));
    await this.ask(number - 1);
  }

  close() {
    this.node.hidden = true;
    this.runner = null;
    this.turn = null;
    this.player.toggle(false);
    this.contrast.close();
  }

  get count() {
    return stepCount(this.lesson);
  }

  get isContrast() {
    return this.number === this.lesson.steps.length;
  }

  get step() {
    const { steps, contrast } = this.lesson;
    return this.isContrast
      ? {
          ...contrast,
          title: `What if the rule “${this.course.rules[contrast.without]}” is removed?`,
        }
      : steps[this.number];
  }

  /** @param {(term: string) => boolean} isWanted */
  definitions(isWanted) {
    return this.course.glossary
      .filter(({ term }) => isWanted(term))
      .map(({ term, means }) => element("p", {}, element("dfn", {}, term), `: ${means}`));
  }

  // Explains the terms that no earlier step of the course has used. The legend has all of them.
  showNewTerms() {
    const { course, lesson, number } = this;
    const earlier = course.lessons.slice(0, course.lessons.indexOf(lesson));
    const earlierSteps = [
      ...earlier.flatMap(({ steps }) => steps),
      ...lesson.steps.slice(0, number),
    ];
    const shown = [this.title, this.says, this.why].map(({ textContent }) => textContent);
    const isNew = (term) => isUsedIn(term, shown) && !isUsedIn(term, earlierSteps.flatMap(textsOf));
    this.terms.replaceChildren(...(this.isContrast ? [] : this.definitions(isNew)));
  }

  // Explains the symbols that no earlier lesson has used. The text stands below the picture of the first step.
  newSigns({ shows }) {
    const { course, lesson, number } = this;
    const known = course.lessons.slice(0, course.lessons.indexOf(lesson)).flatMap(signsOfLesson);
    const signs = number === 0 ? signsOfLesson({ ...lesson, shows }) : [];
    return signs
      .filter((sign) => !known.includes(sign))
      .map((sign) => SIGNS[sign])
      .join(" ");
  }

  // Shows a step before it is performed, with its question. `number` counts from 0.
  async ask(number) {
    // This token identifies the shown step, so that late results of an earlier one are dropped.
    const turn = {};
    this.number = number;
    this.turn = turn;
    this.phase = "loading";
    const { title, questions, name } = this.lesson;
    say(this.place, `${title} · ${number + 1} of ${this.count}`);
    say(this.title, this.step.title || `Step ${number + 1}`);
    say(this.says, this.step.says);
    say(this.why, "");
    this.code.hidden = number + 1 < this.count;
    this.showNewTerms();
    const asked = questions.find((question) => question.step === number + 1);
    this.question = asked === undefined ? null : new Question(asked);
    this.asks.replaceChildren(...(this.question === null ? [] : [this.question.node]));
    const command = this.isContrast ? null : (this.runner.commandFor?.(this.step) ?? null);
    const where = "Run this in a terminal, in the folder in which you started the cluster:";
    this.instructions.replaceChildren(
      ...(command === null ? [this.note] : [where, element("pre", {}, command)]),
    );
    say(this.said, "", "");
    say(
      this.button,
      this.isContrast ? "Play both" : (this.runner.labelOf?.(this.step) ?? labelOf(this.step)),
    );
    this.back.hidden = number === 0 || this.addressOf(number) === null;
    this.stage.hidden = this.isContrast;
    this.player.toggle(false);
    this.contrast.close();
    try {
      if (this.isContrast) {
        const runs = await Promise.all([name, `${name}-without`].map(this.recorded));
        if (turn !== this.turn) return;
        this.contrast.open(this.lesson, ...runs);
        this.contrast.decided.then(
          () =>
            turn === this.turn &&
            this.showResult("The simulator has run both sides from the same seed."),
        );
        this.phase = "asked";
      } else {
        this.phase = "asked";
        const { recording, at } = await this.runner.before(number);
        if (turn === this.turn && this.phase === "asked")
          this.player.preview(recording, at, this.newSigns(recording));
      }
    } catch (error) {
      if (turn === this.turn) say(this.said, error.message, "bad");
    }
  }

  // A note on how the page departs from the step's text. The note stays beside the replay, which shows the difference.
  get note() {
    return this.isContrast ? "" : (this.runner.noteOn?.(this.step) ?? "");
  }

  press() {
    if (this.phase === "told") this.goForward();
    else if (this.phase === "playing") (this.isContrast ? this.contrast : this.player).finish();
    else if (this.phase === "asked" && this.isContrast) {
      this.play();
      this.contrast.playFrom(0);
    } else if (this.phase === "asked") this.perform();
  }

  async perform() {
    const { turn } = this;
    this.phase = "busy";
    this.button.setAttribute("aria-disabled", "true");
    say(this.said, "…", "quiet");
    const failed = (error) => ({ isSo: false, seen: error.message, recording: null });
    const { isSo, seen, recording } = await this.runner.perform(this.number).catch(failed);
    this.button.removeAttribute("aria-disabled");
    if (turn !== this.turn) return;
    if (recording !== null) this.player.show(recording);
    if (!isSo) return this.showFailure(seen);
    // After the last step, the cluster is cleaned up at once, however long the learner watches the replay.
    if (this.number + 1 === this.lesson.steps.length)
      this.runner.leave().catch((error) => say(this.said, error.message, "bad"));
    this.play();
    if ((await this.player.reached(decidingTime(recording))) && turn === this.turn)
      this.showResult(seen);
  }

  // Shows the step while its replay runs, and its result is still hidden.
  play() {
    this.phase = "playing";
    this.question?.close();
    this.instructions.replaceChildren(this.note);
    say(this.said, "", "");
    say(this.button, "Skip to the result");
    // On a phone, the button lies below the picture.
    if (!this.isContrast) this.player.svg.scrollIntoView({ block: "nearest" });
  }

  showFailure(why) {
    this.phase = "asked";
    say(this.said, `✗ Not yet: ${why}`, "bad");
    say(this.button, "Try again");
  }

  // Shows the result of the step, and its explanation.
  showResult(seen) {
    this.phase = "told";
    this.question?.reveal();
    say(this.why, this.step.why);
    // A contrast needs no introduction now, because the headings of its two sides repeat it.
    if (this.isContrast) say(this.says, "");
    this.showNewTerms();
    // A recorded result is shown only to screen readers if the step has an explanation, since the picture shows it too.
    say(this.said, `✓ ${seen}`, this.runner.isLive || !this.step.why ? "quiet" : "unseen");
    say(this.button, this.number + 1 === this.count ? (this.next.title ?? "All lessons") : "Next");
  }

  goForward() {
    if (this.number + 1 === this.count) this.next.open();
    else this.goTo(this.number + 1);
  }

  goBack() {
    if (!this.back.hidden) this.goTo(this.number - 1);
    else if (this.addressOf(1) !== null) location.hash = this.previous;
  }

  // Each step with an address is an entry in the history of the browser.
  goTo(number) {
    const address = this.addressOf(number + 1);
    if (address !== null) history.pushState(null, "", address);
    this.ask(number);
    this.title.focus();
  }
}
