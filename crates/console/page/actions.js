// Everything that a button does to the cluster goes through `Actions`. One press has at most one effect: the second
// click of a double click is dropped, and so is a press while the same action is still open. A result is shown only if
// no later action has begun and the results were not cleared meanwhile.

import { button } from "./controls.js";
import { element, say } from "./elements.js";
import { NoAnswer } from "./requests.js";

// A button that confirms is disabled for this long, because some touch screens report a double tap as two single
// clicks.
const DOUBLE_TAP_MILLIS = 500;

/** @typedef {undefined | string | (string | Node)[]} Result A sentence, as a text or in parts. */

// Whether the last single click or key has begun an action, or opened a dialog.
let hasActed = false;

/** @type {(event: Event, isRepeated: boolean) => void} */
function dropRepetition(event, isRepeated) {
  if (!isRepeated) hasActed = false;
  if (!hasActed) return;
  event.preventDefault();
  event.stopPropagation();
}

// The second click may land on anything that has appeared under the pointer meanwhile.
for (const type of /** @type {const} */ (["mousedown", "click"]))
  addEventListener(
    type,
    (event) => event.detail > 0 && dropRepetition(event, event.detail > 1),
    true,
  );
addEventListener(
  "keydown",
  (event) => dropRepetition(event, event.repeat && event.key === "Enter"),
  true,
);

/** @param {Error} error */
const errorText = (error) =>
  error instanceof NoAnswer
    ? `This may have happened, so check before you repeat it: ${error.message}`
    : error.message;

/** The actions of one part of the page, which share the place for their results. */
export class Actions {
  #open = new Set();
  // Replaced by `clear`, so that an open action can tell that its result is outdated.
  #generation = {};

  /**
   * @param {Element} place
   * @param {{ outdate?: () => void, refresh?: () => void }} hooks `outdate` removes earlier results that stand elsewhere, and
   * `refresh` asks again for what an action may have changed.
   */
  constructor(place, { outdate = () => {}, refresh = () => {} } = {}) {
    this.place = place;
    this.outdate = outdate;
    this.refresh = refresh;
  }

  /** Removes the results, also those that are still to come. */
  clear() {
    this.#generation = {};
    say(this.place, "", "");
    this.outdate();
  }

  /** Runs `work`, unless an action of this name is still open. Resolves with whether it has succeeded.
   * @param {unknown} name
   * @param {(isCurrent: () => boolean) => Promise<Result>} work
   * @param {Element} [problem] The place for an error, as long as it is in the page. */
  async run(name, work, problem = undefined) {
    hasActed = true;
    if (this.#open.has(name)) return false;
    this.#open.add(name);
    this.clear();
    if (problem !== undefined) say(problem, "");
    const generation = this.#generation;
    const isCurrent = () => generation === this.#generation;
    try {
      const result = await work(isCurrent);
      if (isCurrent()) this.place.append(...[result ?? []].flat());
      return true;
    } catch (error) {
      if (problem?.isConnected) say(problem, errorText(error));
      else if (isCurrent()) say(this.place, errorText(error), "bad");
      return false;
    } finally {
      this.#open.delete(name);
      this.refresh();
    }
  }

  /** A dialog with these fields. It stays open, with all that was typed, until `work` has succeeded.
   * @type {(title: string, fields: Node[], verb: string, work: (form: any) => Promise<Result>) => void} */
  ask(title, fields, verb, work) {
    this.#dialog(title, fields, element("button", { class: "filled" }, verb), work);
  }

  /** Asks for confirmation before `work`, which cannot be undone.
   * @type {(question: string, details: string, verb: string, work: () => Promise<Result>) => void} */
  confirm(question, details, verb, work) {
    const confirmButton = element("button", { class: "sure", disabled: true }, verb);
    setTimeout(() => confirmButton.removeAttribute("disabled"), DOUBLE_TAP_MILLIS);
    this.#dialog(question, [element("p", {}, details)], confirmButton, work);
  }

  /** @type {(title: string, fields: Node[], submit: Element, work: (form: any) => Promise<Result>) => void} */
  #dialog(title, fields, submit, work) {
    hasActed = true;
    if (document.querySelector("dialog[open]") !== null) return;
    const problem = element("p", { class: "bad", role: "alert" });
    const cancel = button("Cancel", () => dialog.close(), "end");
    const buttons = element("div", { class: "row" }, cancel, submit);
    const waiting = element("p", { class: "quiet", role: "status" });
    const parts = [element("h2", {}, title), ...fields, problem, buttons, waiting];
    const form = element("form", { class: "fields" }, ...parts);
    const dialog = element("dialog", { "aria-label": title, close: () => dialog.remove() }, form);
    async function attempt() {
      say(cancel, "Close");
      say(waiting, "Waiting for the response. Closing does not take the request back.");
      try {
        return await work(form.elements);
      } finally {
        say(cancel, "Cancel");
        say(waiting, "");
      }
    }
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      if (!(await this.run(dialog, attempt, problem))) return;
      dialog.close();
      // The button that has opened the dialog may be gone.
      if (!document.activeElement.checkVisibility() || document.activeElement === document.body)
        /** @type {HTMLElement} */ (this.place).focus();
    });
    document.body.append(dialog);
    dialog.showModal();
  }
}
