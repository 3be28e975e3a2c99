// Describes the effect of a fault in words: the node's prediction, and the real outcome.

import {
  allFaults,
  cluster,
  copiesIn,
  groups,
  isSharded,
  leader,
  stops,
  termAt,
  votes,
} from "./cluster.js";
import { serves, wholeQueueNames } from "./diagnosis.js";
import { contentsOf } from "./map.js";
import { query } from "./requests.js";

const MAX_DETAILS = 2;
const STATES = { killed: "down", paused: "paused" };

/** The cluster as a prediction needs it.
 * @typedef {{ nodes: Record<string, any>[], leader: number | null, effects: object[] }} Situation */

/** A fault of links, disks or clients has `effects`, and one of processes has `nodes` and `how`.
 * @typedef {{ effects?: any[], nodes?: number[], copies?: string[], how?: string }} Change */

/** @type {(situation: Situation, fault: Change) => Situation} */
export const withFault = (before, { effects = [], nodes = [], how }) => ({
  ...before,
  nodes: before.nodes.map((it) => (nodes.includes(it.id) ? { ...it, state: STATES[how] } : it)),
  effects: [...before.effects, ...effects],
});

/** The cluster as it is now, or as it would be without the fault with this number. A silent node counts as down.
 * @type {(excludedFault?: number) => Situation} */
export function situation(excludedFault) {
  const revivedNodes = stops().find(({ number }) => number === excludedFault)?.nodes ?? [];
  const nodes = cluster.picture.nodes.map(({ id, zone, seen }) => ({
    id,
    zone,
    state: seen === null && !revivedNodes.includes(id) ? "down" : "running",
    votes: votes(id),
  }));
  const others = allFaults().filter(({ number }) => number !== excludedFault);
  return others.reduce(withFault, { nodes, leader: leader()?.id ?? null, effects: [] });
}

/** Describes the predicted effect of each of these faults.
 * @type {(before: Situation, faults: Change[]) => Promise<string[]>} */
export function predict(before, possible) {
  const all = [before, ...possible.map((fault) => withFault(before, fault))];
  return Promise.all(all.map((it) => query("/console/outlook", it))).then(
    ([now, ...after]) =>
      after.map((it, place) => difference(now, it) + copiesText(possible[place])),
    (error) => possible.map(() => `No prediction: ${error.message}`),
  );
}

/** Names the copies of the application that a fault hits.
 * @type {(fault: Change) => string} */
function copiesText({ effects = [], copies = [], how }) {
  if (copies.length > 0) return ` Of the application, this has ${how} ${copies.join(", ")}.`;
  const hit = effects.filter(({ on }) => on === "copies").flatMap(({ zone }) => copiesIn(zone));
  if (hit.length === 0) return "";
  return ` It also hits the requests of ${hit.join(", ")} to the queues, but not their other connections.`;
}

const groupList = (numbers) => `${numbers.length === 1 ? "group" : "groups"} ${numbers.join(", ")}`;

function unavailableText(numbers) {
  const contents = numbers.map(contentsOf);
  const queues = wholeQueueNames(contents);
  const spread = contents.some((it) => it?.partitions > 0)
    ? " Spread queues keep only their other partitions."
    : "";
  return (queues === "" ? "" : ` Unavailable queues: ${queues}.`) + spread;
}

// Describes the difference between the predictions before and after a fault. The first sentence about each group is
// about its majority.
function difference(before, after) {
  const isNew = (line, old) => !old?.says.includes(line);
  if (!isSharded()) {
    const lines = isNew(after.says[0], before)
      ? [after.says[0]]
      : after.says.filter((line) => isNew(line, before));
    return (
      (lines.join(" ") || "Nothing changes for clients.") +
      unavailableText(after.leadership.outlook === "nobody" ? [0] : [])
    );
  }
  const all = Object.entries(after.queue_groups);
  const groupsWith = (outlook) =>
    all.filter(([, it]) => it.leadership.outlook === outlook).map(([group]) => Number(group));
  const isDown = (group) => before.queue_groups[group].leadership.outlook === "nobody";
  const [stopped, electing] = [
    groupsWith("nobody").filter((group) => !isDown(group)),
    groupsWith("changes"),
  ];
  const unchanged =
    groupsWith("nobody").length > 0 ? "No further queue stops." : "All queues stay available.";
  const lines = [
    stopped.length > 0 ? `Stops ${groupList(stopped)}.${unavailableText(stopped)}` : unchanged,
  ];
  if (electing.length > 0) lines.push(`A new leader is elected in ${groupList(electing)}.`);
  if (after.leadership.outlook === "nobody")
    lines.push("Members and access keys cannot be changed.");
  const details = all.flatMap(([group, it]) =>
    it.says.slice(1).filter((line) => isNew(line, before.queue_groups[group])),
  );
  return (
    lines.length > 1 || stopped.length > 0
      ? lines
      : [...lines, ...[...new Set(details)].slice(0, MAX_DETAILS)]
  ).join(" ");
}

// The current leader of each group, with its term.
export const leaders = () =>
  groups().map(({ group, leader: id }) => ({ id, term: termAt(id, group) }));

// The diagnosis, with the queues that are unavailable.
export function availability() {
  const stopped = groups().filter((group) => !serves(group));
  return `${cluster.picture.description.summary}.${unavailableText(stopped.map(({ group }) => group))}`;
}

// The state of the cluster, compared with these earlier leaders, if they are known.
export function outcome(before) {
  const [now, state] = [leaders(), availability()];
  if (before === undefined) return state;
  const changed = now.flatMap(({ id }, group) =>
    id !== null && id !== before[group]?.id ? [group] : [],
  );
  if (isSharded()) {
    const elected = changed.filter((group) => group > 0);
    return elected.length === 0
      ? state
      : `${state} A new leader was elected in ${groupList(elected)}.`;
  }
  const [[{ id, term }], [old]] = [now, before];
  if (id === null) return `${state} No node leads a majority.`;
  const earlier = old.id === null ? "nobody led" : `n${old.id} led in term ${old.term}`;
  return `${state} n${id} leads in term ${term}${id === old.id && term === old.term ? ", as before" : `; before, ${earlier}`}.`;
}
