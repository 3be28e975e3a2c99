// Buttons and fields that several views have.

import { element, keep, say } from "./elements.js";

const COPIED_MILLIS = 1500;

export const button = (name, click, className = null) =>
  element("button", { type: "button", class: className, click }, name);

async function copy(text, anchor) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // A page that comes from another host over HTTP has no `navigator.clipboard`.
    const source = element("textarea", { class: "unseen" }, text);
    anchor.after(source);
    source.select();
    const isCopied = document.execCommand("copy");
    source.remove();
    anchor.focus();
    return isCopied;
  }
}

export function copyButton(name, text) {
  const copyControl = button(
    name,
    async () => {
      say(copyControl, (await copy(text(), copyControl)) ? "Copied" : "Copying is blocked");
      setTimeout(() => say(copyControl, name), COPIED_MILLIS);
    },
    "plain",
  );
  return copyControl;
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
