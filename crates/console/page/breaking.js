// Breaks things on purpose and mends them, on all nodes at once.

import { cluster, stops } from "./cluster.js";
import { postOf, request } from "./requests.js";

const ALL = "/console/faults";

export const HELD = { passage: "held" };

export const both = (a, b, rule) => [
  { on: "link", from: a, to: b, rule },
  { on: "link", from: b, to: a, rule },
];

// All links of a node.
export function isolated(node) {
  const others = cluster.picture.nodes.map(({ id }) => id).filter((id) => id !== node);
  return others.flatMap((other) => both(node, other, HELD));
}

// The number of what was broken or mended, and why some nodes did not hear of it. A node that a fault has stopped needs no
// explanation.
async function tellAll(method, path, body) {
  const options = { ...(body !== undefined && postOf(body)), method, changes: true };
  const { number, nodes } = await (await request(path, options)).json();
  const isStopped = (id) => stops().some((fault) => fault.nodes.includes(id));
  const missed = nodes.filter(({ id, done }) => !done && !isStopped(id));
  return { number, missed: missed.map(({ id, why }) => `n${id}: ${why}`) };
}

// { words, effects }, which ends by itself after so many milliseconds, if it is not undone.
export const breakIt = (fault, left) =>
  tellAll("POST", ALL, { number: 0, left_millis: left, ...fault });

export const undo = (number) => tellAll("DELETE", `${ALL}/${number}`);

// It lasts for so long from now, if it is still there.
export const renew = (number, left) => tellAll("POST", `${ALL}/${number}`, { left_millis: left });

export const healAll = () => tellAll("DELETE", ALL);

// For a page that goes: nobody waits for the answer.
export const healAtOnce = () => void fetch(ALL, { method: "DELETE", keepalive: true });
