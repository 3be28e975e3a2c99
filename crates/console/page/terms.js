// The leaders of the latest terms, as the nodes report them. The page adds the fault that it saw when a term began.

import { cluster, faults, groups, link, stops, termAt } from "./cluster.js";

const MAX_TERMS = 8;

/** @typedef {{ term: number, leader: number, since_millis: number }} LedTerm */

/** @type {Map<number, string>[]} For each group: why its latest terms began, if the page was open then. */
const reasons = [];
/** @type {{ term: number, leader: number }[]} The latest leader of each group. */
const latest = [];

// Describes the fault that has hit the former leader with the id `oldLeader`, if there is one.
function reason(oldLeader) {
  const { nodes } = cluster.picture;
  const node = nodes.find(({ id }) => id === oldLeader);
  const name = `n${oldLeader}`;
  const stop = stops().find((it) => it.nodes.includes(oldLeader));
  if (stop !== undefined) return `${name} was ${stop.how}`;
  if (node === undefined || node.seen === null) return `${name} does not answer`;
  const others = nodes.map(({ id }) => id).filter((id) => id !== oldLeader);
  const broken = (state) => others.filter((id) => link(oldLeader, id).state === state);
  const cutOffFrom = broken("cut");
  if (cutOffFrom.length > 0)
    return `${name} was cut off from ${cutOffFrom.map((id) => `n${id}`).join(", ")}`;
  if (broken("slow").length > 0) return `the links of ${name} were slow`;
  const slow = faults().some(({ effects }) =>
    effects.some((effect) => effect.on === "disk" && effect.node === oldLeader),
  );
  return slow ? `the disk of ${name} was slow` : undefined;
}

// Notes what has happened to the old leader of each group that has a new one.
export function noteReasons() {
  for (const { group, leader } of groups()) {
    const [before, term] = [latest[group], termAt(leader, group)];
    if (term === undefined || term <= before?.term) continue;
    latest[group] = { term, leader };
    if (before === undefined || before.leader === leader) continue;
    const earlier = [...(reasons[group] ?? [])].slice(1 - MAX_TERMS);
    reasons[group] = new Map([...earlier, [term, reason(before.leader)]]);
  }
}

/** The latest terms of a group that these nodes know, in order. A term began when the first of them heard of its leader.
 * @type {(group: number, nodes: Record<string, any>[]) => (LedTerm & { reason?: string })[]} */
export function termsOf(group, nodes) {
  /** @type {LedTerm[]} */
  const reported = nodes.flatMap(({ seen }) => seen?.log?.terms ?? []);
  return reported
    .sort((a, b) => a.term - b.term || a.since_millis - b.since_millis)
    .filter(({ term }, at) => term !== reported[at - 1]?.term)
    .slice(-MAX_TERMS)
    .map((it) => ({ ...it, reason: reasons[group]?.get(it.term) }));
}
