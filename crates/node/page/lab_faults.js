// What can be done to a node or to a link, from this page and beside it.

import { both, HELD, isolated } from "./breaking.js";

const oneWay = (from, to) => [{ on: "link", from, to, rule: HELD }];

function ofNode(node, millis) {
  const disk = [{ on: "disk", node, rule: { fsync_millis: millis } }];
  const clients = [{ on: "clients", node, rule: { requests: "held", answers: "held" } }];
  return [
    { name: "Cut it off", words: `isolate n${node}`, effects: isolated(node) },
    { name: "Slow its disk", words: `slow-disk n${node} by ${millis} ms`, effects: disk },
    { name: "Hold its clients", words: `clients-only n${node}`, effects: clients },
  ];
}

function ofLink(a, b, millis) {
  const slow = both(a, b, { latency_millis: millis });
  return [
    { name: "Cut it", words: `cut n${a}-n${b}`, effects: both(a, b, HELD) },
    { name: `Cut n${a} → n${b} only`, words: `cut n${a}-n${b} one way`, effects: oneWay(a, b) },
    { name: "Slow it", words: `slow n${a}-n${b} by ${millis} ms`, effects: slow },
  ];
}

// A target is a node, [1], or a link, [1, 2].
export const nameOf = (target) => target.map((id) => `n${id}`).join("–");

export const faultsFor = (target, millis) =>
  target.length === 1 ? ofNode(target[0], millis) : ofLink(...target, millis);

// A page cannot end a process. Links have none.
export const commandsFor = (target) =>
  target.length === 1
    ? [`zonemq fault kill n${target[0]} --for 20s`, `zonemq fault pause n${target[0]} --for 20s`]
    : [];

// All nodes, and then the links between them.
export function targetsAmong(nodes) {
  const ids = nodes.map(({ id }) => id);
  const links = ids.flatMap((a, at) => ids.slice(at + 1).map((b) => [a, b]));
  return [...ids.map((id) => [id]), ...links];
}
