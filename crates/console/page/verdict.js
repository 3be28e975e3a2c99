// The verdict of the judge and of Raft's invariants, for students.

import { element } from "./elements.js";

// Fills an element with the broken guarantees, the most important one first: [{ guarantee, evidence, step }].
export function showVerdict(parent, broken) {
  const [first, ...more] = broken;
  const sentence =
    first === undefined
      ? element("strong", { class: "good" }, "✓ All guarantees are kept.")
      : element("strong", { class: "bad" }, `✗ ${first.evidence}`);
  const others = element(
    "details",
    {},
    element("summary", {}, `${more.length} more`),
    ...more.map(({ guarantee, evidence }) => element("p", {}, `${guarantee}: ${evidence}`)),
  );
  parent.className = broken.length === 0 ? "verdict" : "verdict is-broken";
  parent.replaceChildren(element("p", {}, sentence), ...(more.length > 0 ? [others] : []));
}
