// Plays a recording: forwards, backwards and moment by moment.

import { DetailsPanel } from "./details_panel.js";
import { drawn, element, say } from "./elements.js";
import { momentsOf, Pace, replayOf } from "./moments.js";
import { drawQueues, queueMoments } from "./queue_stage.js";
import { drawStage } from "./stage.js";

const SPEEDS = [0.5, 1, 2, 4];
// The legend: the meaning of each symbol in the picture. A lesson chooses among the first five with `shows`.
export const SIGNS = {
  term: "An entry's corner has its term. A ring is the time until a node starts an election.",
  vote: "The column “vote” is whom a node has voted for in its term.",
  commit: "The column “commit” is the last entry that a node knows to be committed.",
  match: "The column “match” is how far the leader knows a log to equal its own.",
  queue: "A node applies committed entries to its own queue.",
  yours: "The column “yours” is the last entry that a leader would call committed under your rule.",
  log: "Each box is an entry. A bar below it means: on disk.",
  copies: "A dashed entry is not committed yet.",
  workers:
    "A dashed message is hidden until its timer runs out, and “2×” counts its deliveries. A line leads to the worker that has received it.",
};
const HIDDEN_SIGN =
  "A dashed message in a queue is received, and not deleted yet. After a restart, a queue is empty until its node learns what is committed.";
const MORE_SIGNS = [
  "An entry such as “term 2” or “elected” is the first one of a new leader, and … stands for entries that are left out.",
  "A zigzag separates nodes that cannot reach each other. A cross cuts one link, and a bar across a link holds messages back.",
  "Click a message, an entry or the name of a log for details.",
];

/** The keys of `SIGNS` that a picture has.
 * @type {(isQueue: boolean, shows: string[] | undefined, nodes: number) => string[]} */
export const signsOf = (isQueue, shows, nodes) =>
  isQueue
    ? ["workers"]
    : ["log", ...(nodes > 1 ? ["copies"] : []), ...(shows ?? ["term", "vote", "commit", "match"])];

export class Player {
  constructor(parent) {
    this.speed = element(
      "select",
      { "aria-label": "Speed of the replay" },
      ...SPEEDS.map((speed) =>
        element("option", { value: speed, selected: speed === 1 }, `${speed}×`),
      ),
    );
    this.svg = drawn("svg", {
      class: "stage",
      role: "img",
      "aria-label": "The replay; the sentence below tells what happens",
    });
    this.words = element("p", { class: "moment", "aria-live": "polite" });
    this.key = element("p", { class: "key" });
    this.clock = element("span", { class: "quiet" });
    this.play = element("button", { type: "button", click: () => this.toggle() }, "Play");
    this.slider = element("input", {
      type: "range",
      min: 0,
      max: 1000,
      step: 1,
      value: 0,
      "aria-label": "Moment of the replay",
      input: () => this.seek((this.slider.valueAsNumber / 1000) * this.pace.length),
    });
    this.details = new DetailsPanel();
    this.detailsButton = element(
      "button",
      { type: "button", click: () => this.explain(this.currentMoment?.about) },
      "Details",
    );
    this.controls = element(
      "div",
      { class: "controls" },
      element(
        "button",
        { type: "button", "aria-label": "Event before", click: () => this.step(-1) },
        "‹",
      ),
      this.play,
      element(
        "button",
        { type: "button", "aria-label": "Next event", click: () => this.step(1) },
        "›",
      ),
      this.slider,
      this.clock,
      this.speed,
      this.detailsButton,
    );
    this.signs = element("div");
    this.legend = element("details", {}, element("summary", {}, "Legend"), this.signs);
    // All captions as a list, also for screen readers.
    this.list = element("ol");
    this.eventsPanel = element("details", {}, element("summary", {}, "Events"), this.list);
    this.more = element("div", { class: "on-demand" }, this.legend, this.eventsPanel);
    const screen = element(
      "div",
      { class: "screen" },
      this.svg,
      this.key,
      this.words,
      this.controls,
    );
    // These listeners capture events before the buttons that the sandbox lays over the picture. Pressing the pointer
    // pauses the replay, so that a moving message is still there for the click.
    screen.addEventListener(
      "pointerdown",
      (event) => this.subjectAt(event) && this.toggle(false),
      true,
    );
    screen.addEventListener("click", (event) => this.click(event), true);
    parent.replaceChildren(screen, this.details.node, this.more);
    // The open promises of `reached`: { millis, done }.
    this.waiting = [];
    this.isPlaying = false;
    new ResizeObserver(() => this.draw()).observe(this.svg);
  }

  // Shows a recording from its first moment on. It plays by itself unless the reader prefers still pictures.
  show(recording) {
    this.load(recording);
    this.arrange(recording.queueStory ? queueMoments(recording) : momentsOf(recording));
    this.showControls(true);
    say(this.key, "");
    this.seek(0);
    if (!matchMedia("(prefers-reduced-motion: reduce)").matches) this.toggle(true);
  }

  /** Pauses the replay at any time of the shown recording, in microseconds, with these words as its caption. The caption
   * becomes one of the replay's events, so the reader can play on, go back, and return to it. Call this right after `show`.
   * @type {(time: number, words: string) => void} */
  stopAt(time, words) {
    const at = Math.max(this.recording.start, Math.min(this.recording.end, time));
    this.toggle(false);
    this.arrange([...this.events, { at, words }].sort((one, other) => one.at - other.at));
    this.seek(this.pace.toReplay(at));
  }

  /** Sets the captions, the pace and the list of events.
   * @param {import("./types").Moment[]} events */
  arrange(events) {
    this.events = events;
    const { moments, pace } = replayOf(this.recording, events);
    this.moments = moments;
    this.pace = pace;
    const item = ({ at, words, about }) => {
      const click = () => {
        this.seek(this.pace.toReplay(at));
        this.explain(about);
      };
      return element(
        "li",
        {},
        about ? element("button", { type: "button", class: "event", click }, words) : words,
      );
    };
    this.list.replaceChildren(...moments.map(item));
  }

  // Shows the cluster at the start or the end of a recording, without captions or controls. `key` stands in place
  // of a caption.
  preview(recording, at, key = "") {
    this.toggle(false);
    this.load(recording);
    this.moments = [];
    this.pace = new Pace(recording, [], recording.start, recording.end);
    this.showControls(false);
    say(this.key, key);
    this.seek(at === "start" ? 0 : this.pace.length);
  }

  load(recording) {
    this.recording = recording;
    this.details.close();
    this.detailsButton.hidden = Boolean(recording.queueStory);
    const { queueStory, shows, nodes } = recording;
    const signs = signsOf(Boolean(queueStory), shows, nodes.length).map((sign) => SIGNS[sign]);
    if (!queueStory && shows.includes("queue")) signs.push(HIDDEN_SIGN);
    this.signs.replaceChildren(
      ...[...signs, ...(queueStory ? [] : MORE_SIGNS)].map((words) => element("p", {}, words)),
    );
    for (const { done } of this.waiting.splice(0)) done(false);
  }

  /** The message, entry or log at the place of a pointer.
   * @type {(event: MouseEvent) => import("./types").Subject | undefined} */
  subjectAt({ clientX, clientY, target, detail, type }) {
    const isKeyboardClick = type === "click" && detail === 0;
    if (isKeyboardClick || (target instanceof Element && target.closest("button")))
      return undefined;
    const below = document
      .elementsFromPoint(clientX, clientY)
      .filter((it) => this.svg.contains(it));
    const hit = below.find((it) => it.matches("[data-message], [data-log], .body"));
    const [message, node, index] = ["message", "log", "index"].map((name) => {
      const value = hit?.getAttribute(`data-${name}`) ?? null;
      return value === null ? undefined : Number(value);
    });
    if (message !== undefined) return { message: this.recording.messages[message] };
    return node === undefined ? undefined : { node, index };
  }

  /** @param {MouseEvent} event */
  click(event) {
    const subject = this.subjectAt(event);
    if (subject === undefined) return;
    event.stopPropagation();
    this.explain(subject);
  }

  /** Shows the details of a subject, or else those of the leader.
   * @param {import("./types").Subject} [subject] */
  explain(subject) {
    if (this.recording.queueStory) return;
    this.toggle(false);
    this.details.open(
      this.recording,
      subject ?? { node: this.recording.leader(this.time) ?? 0 },
      this.time,
    );
  }

  // Resolves when the replay has reached a time of the recording, or else its last event: with true, or with false if
  // another recording is shown before.
  reached(time = this.moments.at(-1)?.at ?? 0) {
    const millis = this.pace.toReplay(time);
    return new Promise((done) =>
      millis <= this.at ? done(true) : this.waiting.push({ millis, done }),
    );
  }

  finish() {
    this.toggle(false);
    this.seek(this.pace.length);
  }

  // Shows or hides the caption, the controls and the list of events.
  showControls(isShown) {
    this.words.hidden = !isShown;
    this.controls.hidden = !isShown;
    this.eventsPanel.hidden = !isShown;
  }

  seek(millis) {
    this.at = Math.max(0, Math.min(this.pace.length, millis));
    this.draw();
    for (const { millis: due, done } of this.waiting) if (due <= this.at) done(true);
    this.waiting = this.waiting.filter((waiter) => waiter.millis > this.at);
  }

  // Jumps to the next event, or with -1 to the previous one.
  step(direction) {
    this.toggle(false);
    const places = this.moments.map((moment) => this.pace.toReplay(moment.at));
    const next =
      direction > 0
        ? places.find((at) => at > this.at + 1)
        : places.findLast((at) => at < this.at - 1);
    this.seek(next ?? (direction > 0 ? this.pace.length : 0));
  }

  toggle(isPlaying = !this.isPlaying) {
    if (isPlaying && this.at >= this.pace.length) this.at = 0;
    const starts = isPlaying && !this.isPlaying;
    this.isPlaying = isPlaying;
    say(this.play, isPlaying ? "Pause" : "Play");
    if (starts) {
      this.drawnAt = performance.now();
      requestAnimationFrame((now) => this.frame(now));
    }
  }

  frame(now) {
    if (!this.isPlaying || !this.svg.isConnected) return;
    const passed = Math.min(50, Math.max(0, now - this.drawnAt));
    this.drawnAt = now;
    this.seek(this.at + passed * Number(this.speed.value));
    if (this.at >= this.pace.length) this.toggle(false);
    else requestAnimationFrame((next) => this.frame(next));
  }

  draw() {
    if (this.recording === undefined) return;
    // Half a microsecond is added, so that an event is already visible at its own time.
    const time = this.pace.toRecording(this.at) + 0.5;
    const drawPicture = this.recording.queueStory ? drawQueues : drawStage;
    drawPicture(this.svg, this.recording, this.pace, time);
    this.time = time;
    this.details.follow(time);
    this.currentMoment = this.moments.findLast((moment) => moment.at <= time);
    const quiet = this.moments.length === 0 ? "There is nothing to tell." : "";
    say(this.words, this.currentMoment?.words ?? quiet);
    this.slider.value = String(Math.round((this.at / this.pace.length) * 1000));
    say(this.clock, `${((time - this.pace.times[0]) / 1_000_000).toFixed(3)} s`);
  }
}
