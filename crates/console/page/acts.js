// Does what a step of a lesson says. Where the terminal kills a process, its links are cut here.

import { isolated, undo } from "./breaking.js";
import { leader } from "./cluster.js";
import { NoAnswer } from "./requests.js";

// How long anything but a send may take, beside what it waits for.
const WITHIN_MILLIS = 10_000;
// A slow consumer extends the visibility timeout this often, in these intervals.
const EXTENSIONS = 4;
const EXTENSION_MILLIS = 1000;

// Such ids have no spaces.
const deduplicationId = (body) => body.replaceAll(" ", "-");

async function breaks(room, fault, node) {
  const number = await room.break(fault);
  room.away.add(node);
  room.first ??= { number, node };
}

const cutOff = (room, node) =>
  breaks(room, { words: `isolate n${node}`, effects: isolated(node) }, node);

async function inject({ fault, send: letter }, room) {
  room.noteLeader();
  const led = leader()?.id;
  if (led === undefined) throw new Error("there is no leader now");
  if (fault.kind === "lose_answers") {
    const rule = { requests: "open", answers: "swallowed" };
    const effects = [{ on: "clients", node: led, rule }];
    await room.break({ words: `lose-responses n${led}`, effects });
  } else if (fault.kind === "swap_sides") {
    await cutOff(room, led);
    await undo(room.first.number);
    room.away.delete(room.first.node);
  } else {
    const node = fault.who === "leader" ? led : room.followers().at(-1)?.id;
    if (node === undefined) throw new Error("there is no follower now");
    await cutOff(room, node);
  }
  // At once: an old leader does not know yet that it is alone, and writes the message into its log.
  if (letter !== null) await send(letter, room);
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

// One ReceiveMessage.
async function ask(queue, most, seconds, room) {
  const input = {
    QueueUrl: room.queues.get(queue.name),
    MaxNumberOfMessages: most,
    WaitTimeSeconds: seconds,
    AttributeNames: ["All"],
  };
  const within = WITHIN_MILLIS + seconds * 1000;
  const asked = {
    queue: room.queueName(queue),
    through: room.node("other"),
    began: performance.now(),
    requests: 1,
  };
  const { Messages } = await room.call("other", "ReceiveMessage", input, within);
  asked.ended = performance.now();
  asked.bodies = (Messages ?? []).map(({ Body }) => Body);
  room.receives.push(asked);
  return (Messages ?? []).map(({ Body, ReceiptHandle, Attributes }) => {
    room.handles.set(Body, [...(room.handles.get(Body) ?? []), ReceiptHandle]);
    return { body: Body, times: Number(Attributes.ApproximateReceiveCount) };
  });
}

// For a person who wants all messages, these are one request, which ends with the last message.
function joinReceives(room, first) {
  const joined = room.receives.splice(first);
  const some = joined.filter(({ bodies }) => bodies.length > 0);
  const { ended } = some.at(-1) ?? joined.at(-1);
  room.receives.push({
    ...joined[0],
    requests: joined.length,
    ended,
    bodies: some.flatMap(({ bodies }) => bodies),
  });
}

function noteChange(kind, queue, body, room) {
  room.changes.push({ kind, queue: room.queueName(queue), body, ended: performance.now() });
}

async function remove({ queue, body }, room) {
  const ReceiptHandle = room.handles.get(body)?.pop();
  if (ReceiptHandle === undefined) throw new Error(`“${body}” was not received`);
  const input = { QueueUrl: room.queues.get(queue.name), ReceiptHandle };
  await room.call("other", "DeleteMessage", input, WITHIN_MILLIS);
  noteChange("delete", queue, body, room);
}

async function take(queue, most, seconds, room) {
  const came = await ask(queue, most, seconds, room);
  for (const { body } of came) await remove({ queue, body }, room);
  return came;
}

// Receives a message, extends its visibility timeout again and again, and deletes it.
async function receiveSlowly(queue, room) {
  room.received = await ask(queue, 1, 1, room);
  for (let time = 0; time < EXTENSIONS; time += 1) {
    await new Promise((done) => setTimeout(done, EXTENSION_MILLIS));
    for (const { body } of room.received) {
      const input = {
        QueueUrl: room.queues.get(queue.name),
        ReceiptHandle: room.handles.get(body).at(-1),
        VisibilityTimeout: queue.visibility_seconds,
      };
      await room.call("other", "ChangeMessageVisibility", input, WITHIN_MILLIS);
      noteChange("extend", queue, body, room);
    }
    room.rival.push(...(await ask(queue, 1, 0, room)));
  }
  for (const { body } of room.received) await remove({ queue, body }, room);
}

async function receive({ how, queue, wait_seconds: seconds }, room) {
  room.received = [];
  room.rival = [];
  if (how === "one") room.received = await ask(queue, 1, seconds, room);
  else if (how === "extended") await receiveSlowly(queue, room);
  else if (how === "rivals") {
    room.received = await ask(queue, 1, 1, room);
    room.rival = await ask(queue, 1, 0, room);
  } else if (how === "after_timeout") {
    // The first consumer does not delete it in time.
    await ask(queue, 1, seconds, room);
    const began = performance.now();
    room.received = await take(queue, 1, seconds, room);
    return performance.now() - began;
  } else {
    const first = room.receives.length;
    let came;
    do {
      came = await take(queue, 10, 1, room);
      room.received.push(...came);
    } while (came.length > 0);
    joinReceives(room, first);
  }
  return undefined;
}

const ACTS = {
  fault: inject,
  mend: (_, room) => room.mend(),
  // What a page cannot do, the learner has done.
  add_node: async () => {},
  replace_node: async () => {},
  send,
  send_all: sendAll,
  receive,
  delete: remove,
};

// Does it. An act that has a part whose time matters returns that.
export async function perform(act, room) {
  await room.current();
  room.noteCommitted();
  const began = performance.now();
  const took = await ACTS[act.kind](act, room);
  room.tookMillis = took ?? performance.now() - began;
}
