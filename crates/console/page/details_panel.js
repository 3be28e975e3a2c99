// The details below the picture of a cluster. They are hidden until the user opens them.

import { element, say } from "./elements.js";
import { explain } from "./explanations.js";

/** @import { Recording } from "./recording.js" */
/** @import { Subject } from "./types" */

export class DetailsPanel {
  constructor() {
    this.title = element("strong");
    this.text = element("div", { "aria-live": "polite" });
    this.nodes = element("span", { class: "row" });
    const close = element("button", { type: "button", click: () => this.close() }, "Close");
    this.node = element(
      "section",
      { class: "details-panel", "aria-label": "Details", hidden: true },
      this.title,
      this.text,
      element("div", { class: "row" }, this.nodes, close),
    );
  }

  /** @type {(recording: Recording, subject: Subject, time: number) => void} */
  open(recording, subject, time) {
    this.recording = recording;
    const button = ({ name }, node) =>
      element(
        "button",
        {
          type: "button",
          "aria-label": `State of ${name}`,
          click: () => this.show({ node }, this.time),
        },
        name,
      );
    this.nodes.replaceChildren(...recording.nodes.map(button));
    this.node.hidden = false;
    this.show(subject, time);
    this.node.scrollIntoView({ block: "nearest" });
  }

  close() {
    this.node.hidden = true;
  }

  /** Updates the details while the replay goes on.
   * @param {number} time */
  follow(time) {
    if (!this.node.hidden) this.show(this.subject, time);
  }

  /** @type {(subject: Subject, time: number) => void} */
  show(subject, time) {
    this.subject = subject;
    this.time = time;
    const { title, fields, sentences } = explain(this.recording, subject, time);
    const hidden = this.recording.hiddenEntries;
    if (hidden > 0 && hidden < Infinity)
      sentences.push(`These are the real indexes: entry 1 of the picture has index ${hidden + 1}.`);
    say(this.title, title);
    const shown = JSON.stringify([fields, sentences]);
    if (shown === this.shown) return;
    this.shown = shown;
    const field = ([name, value]) =>
      element("div", {}, element("dt", {}, name), element("dd", {}, value));
    this.text.replaceChildren(
      element("dl", {}, ...fields.map(field)),
      ...sentences.map((sentence) => element("p", {}, sentence)),
    );
  }
}
