// A question that is asked before a step shows the answer. Answering is optional.

import { element, say } from "./elements.js";

export class Question {
  constructor({ asks, answers, right }) {
    this.answers = answers;
    this.right = right;
    this.options = answers.map((answer) =>
      element("input", { type: "radio", name: "guess", value: answer }),
    );
    this.said = element("p");
    this.node = element(
      "fieldset",
      {},
      element("legend", {}, asks),
      ...this.options.map((option, at) => element("label", {}, option, answers[at])),
      this.said,
    );
  }

  /** Chooses the next answer, or with -1 the one before.
   * @param {number} direction */
  move(direction) {
    const [chosen, count] = [this.options.findIndex((it) => it.checked), this.options.length];
    const from = chosen < 0 && direction < 0 ? 0 : chosen;
    this.options[(from + direction + count) % count].checked = true;
  }

  // Locks the answers, once the step has begun.
  close() {
    for (const option of this.options) {
      option.disabled = true;
      option.parentElement.hidden = !option.checked;
    }
  }

  // Shows the right answer, and whether it was chosen.
  reveal() {
    const chosen = this.options.findIndex((option) => option.checked);
    const right = this.answers[this.right];
    for (const option of this.options) option.parentElement.hidden = true;
    if (chosen === this.right) say(this.said, `✓ You were right: ${right}.`, "good");
    else if (chosen < 0) say(this.said, `The answer: ${right}.`, "");
    else say(this.said, `✗ You guessed “${this.answers[chosen]}”. The answer: ${right}.`, "bad");
  }
}
