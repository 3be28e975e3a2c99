// Buttons and fields that several views have.

import { element, keep, say } from "./elements.js";

const COPIED_MILLIS = 1500;

export const button = (name, click, look = null) =>
  element("button", { type: "button", class: look, click }, name);

async function copy(text, near) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // A page that comes from another host over HTTP has no `navigator.clipboard`.
    const source = element("textarea", { class: "unseen" }, text);
    near.after(source);
    source.select();
    const isCopied = document.execCommand("copy");
    source.remove();
    near.focus();
    return isCopied;
  }
}

export function copyButton(name, text) {
  const made = button(
    name,
    async () => {
      say(made, (await copy(text(), made)) ? "Copied" : "Copying is blocked");
      setTimeout(() => say(made, name), COPIED_MILLIS);
    },
    "plain",
  );
  return made;
}

/** @param {keyof HTMLElementTagNameMap} tag */
export const field = (label, properties, tag = "input", ...options) =>
  element(
    "label",
    {},
    label,
    element(tag, { autocomplete: "off", spellcheck: "false", ...properties }, ...options),
  );

// Fills a description list with [term, text].
export function drawFacts(list, facts) {
  const parts = facts.flatMap(([term, text]) => [
    ["dt", term],
    ["dd", text],
  ]);
  keep(
    list,
    [...parts.entries()],
    ([at]) => at,
    ([, [tag]]) => element(tag),
    (part, [, [, text]]) => say(part, text),
  );
}
