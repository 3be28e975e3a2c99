// Looks whether the cluster did what a lesson says, and tells what it saw: [whether it is so, in a
// sentence].

import { ALONE, cluster, committed, faults, isUnheard, leader, seen, until, votes } from "./cluster.js";

// An election takes half a second, and much longer on a busy machine.
const WITHIN_MILLIS = 20_000;

const seconds = (millis) => (millis < 100 ? `${Math.max(1, Math.round(millis))} ms` : `${(millis / 1000).toFixed(2)} s`);
const quoted = (body) => `“${body}”`;
const listed = (came) => (came.length === 0 ? "nothing" : came.map(({ body }) => quoted(body)).join(", "));
const named = (ids) => ids.map((id) => `n${id}`).join(", ");
const inTerm = (term, { shows }) => (shows.includes("term") ? ` in term ${term}` : "");
const got = (came, { picture }) => `${picture === "queue" ? "a worker" : "the client"} received ${listed(came)}`;

function leads(lesson) {
  const led = leader();
  if (led === undefined) return "nobody leads";
  return `n${led.id} leads${inTerm(led.term, lesson)}${isUnheard(led) ? `, but ${ALONE}` : ""}`;
}

// Whether one leads, and all follow it and have what it committed.
function isWhole() {
  const led = leader();
  const nodes = seen();
  return led !== undefined && faults().length === 0 && nodes.length === cluster.picture.nodes.length
    && nodes.every((node) => node.term === led.term && node.applied_index >= led.committed_index);
}

async function whole(room, lesson) {
  await room.current();
  if (await until(isWhole, WITHIN_MILLIS)) {
    return [true, `${leads(lesson)}; all ${seen().length} nodes have caught up.`];
  }
  return [false, `${leads(lesson)}, but not all nodes follow.`];
}

async function joined() {
  const learner = () => seen().find(({ id, applied_index: applied }) => !votes(id) && applied >= committed());
  if (!(await until(() => learner() !== undefined, WITHIN_MILLIS))) return [false, "there is no new node with a copy of all data."];
  return [true, `n${learner().id} has a copy of all data, but does not vote.`];
}

async function replaced(room) {
  const ids = () => cluster.picture.nodes.map(({ id }) => id);
  const isSo = () => isWhole() && !ids().includes(room.leaving()) && ids().every(votes);
  if (!(await until(isSo, WITHIN_MILLIS))) return [false, `n${room.leaving()} still belongs to the cluster.`];
  return [true, `n${room.leaving()} has no vote any more; ${named(ids())} vote.`];
}

async function acknowledged(room) {
  const { body, through, answer } = room.sends.at(-1);
  if (answer === "unknown") return [false, notAcknowledged(room)[1]];
  if (answer !== "acknowledged") return [false, `${quoted(body)} was rejected: ${answer}`];
  // Followers hear of it with the next word of their leader.
  if (!(await until(() => committed() > room.committed, WITHIN_MILLIS))) return [false, "it was acknowledged, but the log has not grown."];
  return [true, `n${through} acknowledged ${quoted(body)} in ${seconds(room.tookMillis)}.`];
}

function notAcknowledged(room) {
  const { body, through, answer } = room.sends.at(-1);
  if (answer === "acknowledged") return [false, `n${through} acknowledged ${quoted(body)}.`];
  // Who is refused knows what became of the message: that is another lesson.
  if (answer !== "unknown") return [false, `${quoted(body)} was rejected: ${answer}`];
  return [true, `n${through} did not acknowledge ${quoted(body)} within ${seconds(room.tookMillis)}.`];
}

// What the node that led before believes.
function saysOfItself(former, lesson) {
  const node = seen().find(({ id }) => id === former);
  return node === undefined ? `n${former} does not respond` : `n${former} reports that it is a ${node.role}${inTerm(node.term, lesson)}`;
}

async function anotherLeads(room, lesson) {
  const { former, formerTerm } = room;
  const isSo = () => leader() !== undefined && leader().id !== former && leader().term > formerTerm;
  const before = `n${former} was the leader${inTerm(formerTerm, lesson)}`;
  if (!(await until(isSo, WITHIN_MILLIS))) return [false, `${before}, and there is no other one: ${leads(lesson)}.`];
  return [true, `${before}; now ${leads(lesson)}; ${saysOfItself(former, lesson)}.`];
}

// Whoever missed a message must not lead.
async function completeLeads(room, lesson) {
  const [isSo, words] = await anotherLeads(room, lesson);
  return [isSo && leader().id !== room.first.node, words];
}

const bodiesOf = (came) => came.map(({ body }) => body);

const CHECKS = {
  whole,
  done: (room) => [true, `done in ${seconds(room.tookMillis)}.`],
  joined,
  replaced,
  acknowledged,
  not_acknowledged: notAcknowledged,
  another_leads: anotherLeads,
  complete_leads: completeLeads,
  came: ({ received }, lesson, { bodies }) => [JSON.stringify(bodiesOf(received)) === JSON.stringify(bodies), `${got(received, lesson)}.`],
  came_at_least: ({ received }, lesson, { bodies }) => {
    const missing = bodies.filter((body) => !bodiesOf(received).includes(body));
    return missing.length === 0 ? [true, `${got(received, lesson)}.`] : [false, `${got(received, lesson)}, but not ${missing.map(quoted).join(", ")}.`];
  },
  nothing_came: ({ received, tookMillis }, lesson) => (received.length === 0 ? [true, `no message was received in ${seconds(tookMillis)}.`] : [false, `${got(received, lesson)}.`]),
  one_got: ({ received, rival }, _, { body }) => [
    received.length === 1 && received[0].body === body && rival.length === 0,
    `one worker received ${listed(received)}, and the other one ${listed(rival)}.`,
  ],
  came_again: ({ received, tookMillis }, lesson, { body, times }) => {
    const [one, ...more] = received;
    if (more.length > 0 || one?.body !== body) return [false, `${got(received, lesson)}.`];
    return [one.times === times, `${got(received, lesson)} after ${seconds(tookMillis)}; its receive count is ${one.times}.`];
  },
};

export const look = async (step, room, lesson) => CHECKS[step.check.kind](room, lesson, step.check);
