// Performs the action of a lesson's step on a real cluster. `room` is the lesson's `Classroom`, which holds its queues,
// faults and requests. A page cannot kill a process, so it cuts the node's links instead.

import { isolated, undo } from "./breaking.js";
import { leader } from "./cluster.js";
import { NoAnswer } from "./requests.js";

// The timeout of all requests except sends. A long poll gets its wait time in addition.
const TIMEOUT_MILLIS = 10_000;
// A slow consumer extends the visibility timeout this often, in these intervals.
const EXTENSIONS = 4;
const EXTENSION_MILLIS = 1000;

// A deduplication id must not contain spaces.
const deduplicationId = (body) => body.replaceAll(" ", "-");

async function disconnect(room, fault, node) {
  const number = await room.break(fault);
  room.away.add(node);
  room.first ??= { number, node };
}

const cutOff = (room, node) =>
  disconnect(room, { words: `isolate n${node}`, effects: isolated(node) }, node);

async function inject({ fault, send: message }, room) {
  room.noteLeader();
  const leaderId = leader()?.id;
  if (leaderId === undefined) throw new Error("there is no leader now");
  if (fault.kind === "lose_answers") {
    const rule = { requests: "open", answers: "swallowed" };
    const effects = [{ on: "clients", node: leaderId, rule }];
    await room.break({ words: `lose-responses n${leaderId}`, effects });
  } else if (fault.kind === "swap_sides") {
    await cutOff(room, leaderId);
    await undo(room.first.number);
    room.away.delete(room.first.node);
  } else {
    const node = fault.who === "leader" ? leaderId : room.followers().at(-1)?.id;
    if (node === undefined) throw new Error("there is no follower now");
    await cutOff(room, node);
  }
  // The send follows at once, while the old leader does not know yet that it is cut off, and still writes the message
  // into its log.
  if (message !== null) await send(message, room);
}

async function send({ queue, body, through }, room) {
  const order = queue.fifo
    ? { MessageGroupId: room.course.message_group, MessageDeduplicationId: deduplicationId(body) }
    : {};
  const sent = {
    queue: room.queueName(queue),
    body,
    through: room.node(through),
    answer: "acknowledged",
  };
  sent.began = performance.now();
  room.sends.push(sent);
  const input = { QueueUrl: room.queues.get(queue.name), MessageBody: body, ...order };
  try {
    await room.call(through, "SendMessage", input, room.course.sender_waits_seconds * 1000);
  } catch (error) {
    sent.answer = error instanceof NoAnswer ? "unknown" : error.message;
  }
  sent.ended = performance.now();
}

async function sendAll({ queue, bodies }, room) {
  for (const body of bodies) await send({ queue, body, through: "former" }, room);
}

// Makes one ReceiveMessage request, and records it.
async function receiveOnce(queue, maxMessages, seconds, room) {
  const input = {
    QueueUrl: room.queues.get(queue.name),
    MaxNumberOfMessages: maxMessages,
    WaitTimeSeconds: seconds,
    AttributeNames: ["All"],
  };
  const timeout = TIMEOUT_MILLIS + seconds * 1000;
  const receiveRecord = {
    queue: room.queueName(queue),
    through: room.node("other"),
    began: performance.now(),
    requests: 1,
  };
  const { Messages } = await room.call("other", "ReceiveMessage", input, timeout);
  receiveRecord.ended = performance.now();
  receiveRecord.bodies = (Messages ?? []).map(({ Body }) => Body);
  room.receives.push(receiveRecord);
  return (Messages ?? []).map(({ Body, ReceiptHandle, Attributes }) => {
    room.handles.set(Body, [...(room.handles.get(Body) ?? []), ReceiptHandle]);
    return { body: Body, times: Number(Attributes.ApproximateReceiveCount) };
  });
}

// Merges the receives from the index `first` on, so that the lesson shows one request that ends with the last message.
function joinReceives(room, first) {
  const joined = room.receives.splice(first);
  const nonEmpty = joined.filter(({ bodies }) => bodies.length > 0);
  const { ended } = nonEmpty.at(-1) ?? joined.at(-1);
  room.receives.push({
    ...joined[0],
    requests: joined.length,
    ended,
    bodies: nonEmpty.flatMap(({ bodies }) => bodies),
  });
}

function noteChange(kind, queue, body, room) {
  room.changes.push({ kind, queue: room.queueName(queue), body, ended: performance.now() });
}

async function remove({ queue, body }, room) {
  const ReceiptHandle = room.handles.get(body)?.pop();
  if (ReceiptHandle === undefined) throw new Error(`“${body}” was not received`);
  const input = { QueueUrl: room.queues.get(queue.name), ReceiptHandle };
  await room.call("other", "DeleteMessage", input, TIMEOUT_MILLIS);
  noteChange("delete", queue, body, room);
}

async function receiveAndDelete(queue, maxMessages, seconds, room) {
  const messages = await receiveOnce(queue, maxMessages, seconds, room);
  for (const { body } of messages) await remove({ queue, body }, room);
  return messages;
}

// Receives a message, extends its visibility timeout again and again, and deletes it.
async function receiveSlowly(queue, room) {
  room.received = await receiveOnce(queue, 1, 1, room);
  for (let time = 0; time < EXTENSIONS; time += 1) {
    await new Promise((done) => setTimeout(done, EXTENSION_MILLIS));
    for (const { body } of room.received) {
      const input = {
        QueueUrl: room.queues.get(queue.name),
        ReceiptHandle: room.handles.get(body).at(-1),
        VisibilityTimeout: queue.visibility_seconds,
      };
      await room.call("other", "ChangeMessageVisibility", input, TIMEOUT_MILLIS);
      noteChange("extend", queue, body, room);
    }
    room.rival.push(...(await receiveOnce(queue, 1, 0, room)));
  }
  for (const { body } of room.received) await remove({ queue, body }, room);
}

async function receive({ how, queue, wait_seconds: seconds }, room) {
  room.received = [];
  room.rival = [];
  if (how === "one") room.received = await receiveOnce(queue, 1, seconds, room);
  else if (how === "extended") await receiveSlowly(queue, room);
  else if (how === "rivals") {
    room.received = await receiveOnce(queue, 1, 1, room);
    room.rival = await receiveOnce(queue, 1, 0, room);
  } else if (how === "after_timeout") {
    // The first consumer does not delete it in time.
    await receiveOnce(queue, 1, seconds, room);
    const began = performance.now();
    room.received = await receiveAndDelete(queue, 1, seconds, room);
    return performance.now() - began;
  } else {
    const first = room.receives.length;
    let messages;
    do {
      messages = await receiveAndDelete(queue, 10, 1, room);
      room.received.push(...messages);
    } while (messages.length > 0);
    joinReceives(room, first);
  }
  return undefined;
}

const ACTS = {
  fault: inject,
  mend: (_, room) => room.mend(),
  // The learner has already run these two actions in a terminal.
  add_node: async () => {},
  replace_node: async () => {},
  send,
  send_all: sendAll,
  receive,
  delete: remove,
};

// Performs an action, and notes its duration. An action can return a duration of its own, such as the wait for a
// redelivery.
export async function perform(act, room) {
  await room.current();
  room.noteCommitted();
  const began = performance.now();
  const took = await ACTS[act.kind](act, room);
  room.tookMillis = took ?? performance.now() - began;
}
