// What should follow from a fault, as the node predicts it, and what has followed.

import { cluster, faults, groups, isSharded, leader, termOf, votes } from "./cluster.js";
import { serves, wholeQueueNames } from "./diagnosis.js";
import { contentsOf } from "./map.js";
import { post } from "./requests.js";

const MOST_DETAILS = 2;

// The prediction for the cluster as it is, with more effects of faults. A node that does not respond counts as down.
export function predict(effects) {
  return post("/console/outlook", {
    nodes: cluster.picture.nodes.map(({ id, zone, seen }) => ({
      id,
      zone,
      state: seen === null ? "down" : "running",
      votes: votes(id),
    })),
    leader: leader()?.id ?? null,
    effects: [...faults().flatMap((fault) => fault.effects), ...effects],
  });
}

const listed = (numbers) => `${numbers.length === 1 ? "group" : "groups"} ${numbers.join(", ")}`;

function unavailable(numbers) {
  const contents = numbers.map(contentsOf);
  const queues = wholeQueueNames(contents);
  const spread = contents.some((it) => it?.partitions > 0)
    ? " Spread queues keep only their other partitions."
    : "";
  return (queues === "" ? "" : ` Unavailable queues: ${queues}.`) + spread;
}

// What a fault changes in a prediction. The first sentence about each group is about its majority.
export function difference(before, after) {
  const isNew = (line, old) => !old?.says.includes(line);
  if (!isSharded()) {
    const lines = isNew(after.says[0], before)
      ? [after.says[0]]
      : after.says.filter((line) => isNew(line, before));
    return (
      (lines.join(" ") || "Nothing changes for clients.") +
      unavailable(after.leadership.outlook === "nobody" ? [0] : [])
    );
  }
  const all = Object.entries(after.queue_groups);
  const those = (outlook) =>
    all.filter(([, it]) => it.leadership.outlook === outlook).map(([group]) => Number(group));
  const isDown = (group) => before.queue_groups[group].leadership.outlook === "nobody";
  const [stopped, electing] = [those("nobody").filter((group) => !isDown(group)), those("changes")];
  const unchanged =
    those("nobody").length > 0 ? "No further queue stops." : "All queues stay available.";
  const lines = [
    stopped.length > 0 ? `Stops ${listed(stopped)}.${unavailable(stopped)}` : unchanged,
  ];
  if (electing.length > 0) lines.push(`A new leader is elected in ${listed(electing)}.`);
  if (after.leadership.outlook === "nobody")
    lines.push("Members and access keys cannot be changed.");
  const details = all.flatMap(([group, it]) =>
    it.says.slice(1).filter((line) => isNew(line, before.queue_groups[group])),
  );
  return (
    lines.length > 1 || stopped.length > 0
      ? lines
      : [...lines, ...[...new Set(details)].slice(0, MOST_DETAILS)]
  ).join(" ");
}

// Who leads each group now.
export const leaders = () => groups().map(({ group, leader: id }) => ({ id, term: termOf(group) }));

// The state of the cluster, compared with these earlier leaders.
export function outcome(before) {
  const now = leaders();
  const stopped = groups()
    .filter((group) => !serves(group))
    .map(({ group }) => group);
  const state = `${cluster.picture.description.summary}.${unavailable(stopped)}`;
  const changed = now.flatMap(({ id }, group) =>
    id !== null && id !== before[group]?.id ? [group] : [],
  );
  if (isSharded()) {
    const elected = changed.filter((group) => group > 0);
    return elected.length === 0
      ? state
      : `${state} A new leader was elected in ${listed(elected)}.`;
  }
  const [[{ id, term }], [old]] = [now, before];
  if (id === null) return `${state} No node leads a majority.`;
  const earlier = old.id === null ? "nobody led" : `n${old.id} led in term ${old.term}`;
  return `${state} n${id} leads in term ${term}${id === old.id && term === old.term ? ", as before" : `; before, ${earlier}`}.`;
}
