// Injects and undoes faults, on all nodes at once.

import { cluster, stops } from "./cluster.js";
import { postOf, request } from "./requests.js";

const FAULTS_PATH = "/console/faults";

export const HELD = { passage: "held" };

export const both = (a, b, rule) => [
  { on: "link", from: a, to: b, rule },
  { on: "link", from: b, to: a, rule },
];

// The effects that cut all links of a node.
export function isolated(node) {
  const others = cluster.picture.nodes.map(({ id }) => id).filter((id) => id !== node);
  return others.flatMap((other) => both(node, other, HELD));
}

// Sends a change of faults to all nodes. Resolves with the fault's number, and with the reason for each node that has
// missed the change. Nodes that a fault has stopped are not listed.
async function broadcast(method, path, body) {
  const options = { ...(body !== undefined && postOf(body)), method, changes: true };
  const { number, nodes } = await (await request(path, options)).json();
  const isStopped = (id) => stops().some((fault) => fault.nodes.includes(id));
  const missed = nodes.filter(({ id, done }) => !done && !isStopped(id));
  return { number, missed: missed.map(({ id, why }) => `n${id}: ${why}`) };
}

// Injects a fault, { words, effects }, which ends by itself after `durationMillis` milliseconds.
export const breakIt = (fault, durationMillis) =>
  broadcast("POST", FAULTS_PATH, { number: 0, left_millis: durationMillis, ...fault });

export const undo = (number) => broadcast("DELETE", `${FAULTS_PATH}/${number}`);

// Lets an active fault last for `durationMillis` milliseconds from now.
export const renew = (number, durationMillis) =>
  broadcast("POST", `${FAULTS_PATH}/${number}`, { left_millis: durationMillis });

export const healAll = () => broadcast("DELETE", FAULTS_PATH);

// Undoes all faults while the page is closing, without waiting for the response.
export const healAtOnce = () => void fetch(FAULTS_PATH, { method: "DELETE", keepalive: true });
