// Who led when, and why that changed, as far as it can be told from what the page has seen.

import { cluster, faults, groups, link, termOf } from "./cluster.js";

const TERMS = 60;

// For each group: { term, leader, since, reason } one after the other.
const ofGroups = [];

export const termsOf = (group) => ofGroups[group] ?? [];

// Why a node leads no more.
function reason(old) {
  const { nodes } = cluster.picture;
  const node = nodes.find(({ id }) => id === old);
  const name = `n${old}`;
  if (node === undefined || node.seen === null) return `${name} does not answer`;
  const others = nodes.map(({ id }) => id).filter((id) => id !== old);
  const broken = (state) => others.filter((id) => link(old, id).state === state);
  const cut = broken("cut");
  if (cut.length > 0) return `${name} was cut off from ${cut.map((id) => `n${id}`).join(", ")}`;
  if (broken("slow").length > 0) return `the links of ${name} were slow`;
  const slow = faults().some(({ effects }) =>
    effects.some((effect) => effect.on === "disk" && effect.node === old),
  );
  if (slow) return `the disk of ${name} was slow`;
  return `${name} handed over, began anew, or was not heard in time`;
}

export function noteTerms() {
  for (const { group, leader } of groups()) {
    ofGroups[group] ??= [];
    note(ofGroups[group], leader, termOf(group));
  }
}

function note(terms, id, term) {
  const last = terms.at(-1);
  if (last !== undefined && last.term === term && last.leader === id) return;
  const before = terms.findLast((past) => past.leader !== null);
  const why =
    last === undefined
      ? "when this page was opened"
      : before === undefined || before.leader === id
        ? "elected"
        : reason(before.leader);
  terms.push({ term, leader: id, since: Date.now(), reason: why });
  if (terms.length > TERMS) terms.shift();
}
