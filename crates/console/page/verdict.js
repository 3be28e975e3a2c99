// The verdict of the judge and of Raft's invariants, for students.

import { element } from "./elements.js";

// The ones that matter most come first. Others are often their consequences.
const GUARANTEES = {
  "no loss": "An acknowledged message is lost.",
  "election safety": "Two nodes led in the same term.",
  "no phantom": "A message was delivered that nobody had sent.",
  "no resurrection": "A deleted message came back.",
  "visibility exclusivity": "A hidden message was delivered again.",
  "leader completeness": "A leader lacks a committed entry.",
  "durable votes": "A node forgot its vote.",
  "durable before acknowledged": "A node lost an entry that it had confirmed.",
  "log matching": "Different entries were applied at the same index.",
  "state machine safety": "The queues differ after the same entry.",
  liveness: "The cluster does not work again after all faults are healed.",
};

const rank = ({ guarantee }) => [...Object.keys(GUARANTEES), guarantee].indexOf(guarantee);

export const byImportance = (broken) => broken.toSorted((a, b) => rank(a) - rank(b));

// Fills an element with the broken guarantees: [{ guarantee, evidence, step }].
export function showVerdict(parent, broken) {
  const [first, ...more] = byImportance(broken).map(({ guarantee, evidence, step }) =>
    element(
      "p",
      {},
      element("strong", { class: "bad" }, `✗ ${GUARANTEES[guarantee] ?? `Broken: ${guarantee}.`}`),
      " ",
      element(
        "span",
        { class: "quiet" },
        `${step === null ? "" : `Step ${step}, `}${guarantee}: ${evidence}`,
      ),
    ),
  );
  const kept = element("p", {}, element("strong", { class: "good" }, "✓ All guarantees are kept."));
  parent.className = broken.length === 0 ? "verdict" : "verdict is-broken";
  const others = element("details", {}, element("summary", {}, `${more.length} more`), ...more);
  parent.replaceChildren(first ?? kept, ...(more.length > 0 ? [others] : []));
}
