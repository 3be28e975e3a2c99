// The editor for a rule that a student writes, and the verdict on it.

import { byId, element, say } from "../elements.js";
import { simulate } from "./simulator.js";

/** @typedef {"vote" | "commit"} Decision */
/** @typedef {{ step: number, at: number, words: string }} RuleMoment */

// For each decision: the key of its rule in a script, the question, the inputs, and what becomes of the answers.
export const DECISIONS = {
  vote: {
    key: "vote_rule",
    asks: "The candidate’s log is up to date if",
    inputs: [
      ["their_term, their_index", "the last entry of the candidate"],
      ["my_term, my_index", "the last entry of the voter. An empty log has 0 and 0"],
    ],
    effect: "The nodes obey your rule. They still give only one vote in each term.",
  },
  commit: {
    key: "commit_rule",
    asks: "An entry is committed if",
    inputs: [
      ["copies, nodes", "how many nodes have it, including the leader, and how many there are"],
      ["entry_term, current_term", "the term of the entry, and of the leader"],
    ],
    effect: "The nodes keep Raft’s rule. Your rule is judged beside them, in the column “yours”.",
  },
};

// The keys of a script that has no written rule.
export const NO_WRITTEN_RULE = { vote_rule: undefined, commit_rule: undefined };

/** The decision for which a script has a rule.
 * @type {(script: object) => Decision | undefined} */
export const decisionOf = (script) =>
  /** @type {Decision[]} */ (["vote", "commit"]).find(
    (decision) => script[DECISIONS[decision].key] !== undefined,
  );

/** Shows the editor for a decision, or hides it.
 * @param {Decision | undefined} decision */
export function drawRuleEditor(decision) {
  byId("rule-editor").hidden = decision === undefined;
  if (decision === undefined) return;
  const { asks, inputs, effect } = DECISIONS[decision];
  say(byId("rule-asks"), asks);
  say(byId("rule-effect"), effect);
  byId("rule-inputs").replaceChildren(
    ...inputs.map(([names, means]) => element("p", {}, element("code", {}, names), `: ${means}.`)),
  );
}

/** Tries the rule of a file in the prepared scripts, and resolves with the run that has the verdict. `own` is the run of
 * the file's steps. It counts last, because those steps may end before the harm can be seen.
 * @type {(file: string | Blob, exercise: object | undefined, own: any) => Promise<any>} */
export async function tryRule(file, exercise, own) {
  for (let trial = 1; ; trial += 1) {
    const words = `Trying your rule in script ${trial} of ${own.trials} …`;
    showRuleProgress(words, trial / (own.trials + 1));
    const result = await simulate(file, exercise, trial);
    if (result.story.rule !== undefined) return [result, own].find(showsHarm) ?? result;
  }
}

/** Whether a run is a counterexample to its written rule.
 * @type {(result?: any) => boolean} */
export const showsHarm = (result) => result?.story.rule?.verdict === "broken";

/** @type {(words: string, value: number) => void} */
export function showRuleProgress(words, value) {
  fillRuleVerdict("", element("p", {}, words), element("progress", { value, "aria-label": words }));
}

/** @type {(kind: string, ...parts: Node[]) => void} */
function fillRuleVerdict(kind, ...parts) {
  const box = byId("rule-verdict");
  box.className = `verdict ${kind}`;
  box.hidden = parts.length === 0;
  box.replaceChildren(...parts);
}

/** Shows the verdict on a rule, or none. The buttons of a counterexample call `show`.
 * @type {(rule?: any, show?: (moment: RuleMoment) => void) => void} */
export function showRuleVerdict(rule, show) {
  const line = (mark, classes, words) =>
    element("p", {}, element("strong", { class: classes }, mark), ` ${words}`);
  const button = (label, moment) =>
    element("button", { type: "button", click: () => show(moment) }, label);
  if (rule === undefined) fillRuleVerdict("");
  else if (rule.verdict === "agrees") fillRuleVerdict("", line("✓ Agrees.", "good", rule.words));
  else if (rule.verdict === "differs") fillRuleVerdict("", line("≠ Differs.", "", rule.words));
  else
    fillRuleVerdict(
      "is-broken",
      line("✗ Broken.", "bad", rule.harm.words),
      element(
        "div",
        { class: "row" },
        button("Show the decision", rule.decision),
        button("Show the harm", rule.harm),
      ),
    );
}
