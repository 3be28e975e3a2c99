// The lab's own load: ordered messages in and out of a queue of its own, and what
// became of each. `zonemq run` judges every promise; this counts the four that everybody asks for.

import { cluster, faults, leader, seen } from "./cluster.js";
import { byId, say } from "./elements.js";
import { drawLoadChart } from "./load_chart.js";
import { NoAnswer, get } from "./requests.js";
import { removeAbandoned, scratchPrefix } from "./scratch_queues.js";
import { deleteAtOnce, sqs, sqsAt } from "./sqs.js";

// A browser opens six connections to a node. While the senders of all groups and the receiver wait for a broken
// cluster, some must remain for the event stream, and to undo the fault.
const GROUPS = 2;
const CALL_MILLIS = 15_000;
// What is remembered of a load is bounded: then it ends by itself.
const MOST = 50_000;
const RETRY_MILLIS = 200;
// Each group sends so often: gaps can be seen, and a cluster with other work hardly notices.
const PACE_MILLIS = 50;
// Longer than what the curve shows.
const KEPT_MILLIS = 90_000;
// The load ends when nobody looks at the lab any more.
const UNSEEN_MILLIS = 10_000;
// Longer than the visibility time-out: what a lost answer hid comes back until then.
const DRAIN_MILLIS = 15_000;
const VISIBILITY_SECONDS = 5;

let load = null;

const pause = (millis) => new Promise((done) => setTimeout(done, millis));

class Load {
  constructor() {
    this.queue = `${scratchPrefix("lab")}load.fifo`;
    this.url = null;
    // The node that gets the requests. Nodes on other machines cannot be reached from this page.
    this.through = cluster.picture.from;
    this.reachesOthers = true;
    this.sends = true;
    this.receives = true;
    this.acknowledged = 0;
    // Acknowledged and not received yet; received before it was acknowledged.
    this.onTheWay = new Set();
    this.early = new Set();
    // The message in which each body came, and whether its delete was acknowledged.
    this.received = new Map();
    this.highest = new Array(GROUPS).fill(0);
    this.duplicates = 0;
    this.cameBack = 0;
    this.outOfOrder = 0;
    this.unanswered = 0;
    // When sends were acknowledged lately.
    this.times = [];
    this.began = Date.now();
    this.lastAcknowledged = performance.now();
    this.longestGap = 0;
    this.hasEnded = false;
    this.lost = null;
    this.trouble = "";
  }

  async attempt(work) {
    try {
      return await work();
    } catch (error) {
      this.unanswered += 1;
      this.trouble = error.message;
      await pause(RETRY_MILLIS);
      return null;
    }
  }

  // Calls a follower, so that cutting off the leader shows an election. During a fault, it stays with its node.
  async call(operation, input) {
    const { from } = cluster.picture;
    if (this.reachesOthers && faults().length === 0) {
      const followers = seen().map(({ id }) => id).filter((id) => id !== leader()?.id);
      this.through = followers.includes(from) ? from : (followers[0] ?? from);
    }
    if (this.through === from) return sqs(operation, input);
    try {
      return await sqsAt(this.through, operation, input, CALL_MILLIS);
    } catch (error) {
      if (error instanceof NoAnswer) throw error;
      const answer = await sqs(operation, input);
      [this.through, this.reachesOthers] = [from, false];
      return answer;
    }
  }

  async run() {
    while (this.url === null && this.sends) {
      this.url = await this.attempt(async () => {
        await removeAbandoned("lab");
        const Attributes = { FifoQueue: "true", VisibilityTimeout: String(VISIBILITY_SECONDS) };
        return (await sqs("CreateQueue", { QueueName: this.queue, Attributes })).QueueUrl;
      });
    }
    get(`/admin/queues/${this.queue}`).then(({ group }) => (this.group = group), () => {});
    if (this.url !== null) await this.work(this.url);
    this.hasEnded = true;
  }

  async work(url) {
    const senders = Array.from({ length: GROUPS }, (_, group) => this.send(url, group));
    const receiver = this.receive(url);
    await Promise.all(senders);
    this.sends = false;
    const { unanswered } = this;
    const end = performance.now() + DRAIN_MILLIS;
    while (this.onTheWay.size > 0 && performance.now() < end) await pause(100);
    this.receives = false;
    await receiver;
    // During a fault, a missing message may only be out of reach.
    if (this.onTheWay.size === 0 || (faults().length === 0 && this.unanswered === unanswered)) this.lost = this.onTheWay.size;
    await this.attempt(() => sqs("DeleteQueue", { QueueUrl: url }));
  }

  // One after the other, each again under its name until it is acknowledged.
  async send(QueueUrl, group) {
    for (let number = 1; this.sends && this.acknowledged < MOST; number += 1) {
      const body = `${group}-${number}`;
      const message = { QueueUrl, MessageBody: body, MessageGroupId: `g${group}`, MessageDeduplicationId: body };
      let told = null;
      while (told === null && this.sends) told = await this.attempt(() => this.call("SendMessage", message));
      if (told === null) return;
      const now = performance.now();
      this.longestGap = Math.max(this.longestGap, now - this.lastAcknowledged);
      this.lastAcknowledged = now;
      this.acknowledged += 1;
      this.times.push(Date.now());
      while (this.times[0] < Date.now() - KEPT_MILLIS) this.times.shift();
      if (!this.early.delete(body)) this.onTheWay.add(body);
      await pause(PACE_MILLIS);
    }
  }

  async receive(QueueUrl) {
    while (this.receives) {
      const told = await this.attempt(() => this.call("ReceiveMessage", { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 }));
      const messages = told?.Messages ?? [];
      for (const message of messages) this.note(message);
      if (messages.length === 0) continue;
      const Entries = messages.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }));
      const deleted = await this.attempt(() => this.call("DeleteMessageBatch", { QueueUrl, Entries }));
      for (const { Id } of deleted?.Successful ?? []) {
        const known = this.received.get(messages[Number(Id)].Body);
        if (known !== undefined) known.deleted = true;
      }
    }
  }

  note({ Body, MessageId }) {
    const [group, number] = Body.split("-");
    const known = this.received.get(Body);
    if (known !== undefined) {
      if (known.id !== MessageId) this.duplicates += 1;
      else if (known.deleted) this.cameBack += 1;
      return;
    }
    this.received.set(Body, { id: MessageId, deleted: false });
    if (Number(number) < this.highest[group]) this.outOfOrder += 1;
    else this.highest[group] = Number(number);
    if (!this.onTheWay.delete(Body)) this.early.add(Body);
  }
}

const state = () => {
  if (load.hasEnded) return load.lost === null ? "The load has ended before the queue could be drained." : "The load has ended, and the queue was drained.";
  return load.sends ? `A client of n${load.through} uses the queue ${load.queue}${load.group > 0 ? `, which is in group ${load.group}` : ""}. If n${load.through} is cut off, it waits.` : "Drains what is left.";
};

function start() {
  load = new Load();
  load.run();
}

let seenAt = Number.NEGATIVE_INFINITY;
setInterval(() => {
  if (load?.sends && performance.now() - seenAt > UNSEEN_MILLIS) load.sends = false;
}, UNSEEN_MILLIS / 2);

export function drawLoad() {
  const isBack = performance.now() - seenAt > UNSEEN_MILLIS;
  seenAt = performance.now();
  // It runs from the start, unless somebody has stopped it.
  if (isBack && (load === null || load.hasEnded)) start();
  drawLoadChart(load);
  const runs = !load.hasEnded;
  say(byId("load-said"), state());
  byId("load-start").disabled = runs;
  byId("load-stop").disabled = !runs || !load.sends;
  const waits = load.sends ? performance.now() - load.lastAcknowledged : 0;
  const numbers = {
    acknowledged: load.acknowledged,
    received: load.received.size,
    waiting: load.lost === null ? load.onTheWay.size : 0,
    lost: load.lost ?? "–",
    duplicates: load.duplicates,
    back: load.cameBack,
    disorder: load.outOfOrder,
    failed: load.unanswered,
    gap: `${(Math.max(load.longestGap, waits) / 1000).toFixed(2)} s`,
  };
  const broken = { lost: load.lost > 0, duplicates: load.duplicates > 0, back: load.cameBack > 0, disorder: load.outOfOrder > 0 };
  for (const [name, number] of Object.entries(numbers)) say(byId(`count-${name}`), String(number), broken[name] ? "bad" : "");
  say(byId("load-trouble"), load.trouble === "" ? "" : `Last error: ${load.trouble}`);
}

byId("load-start").addEventListener("click", () => {
  start();
  drawLoad();
});
byId("load-stop").addEventListener("click", () => {
  load.sends = false;
  drawLoad();
});
addEventListener("pagehide", () => {
  if (!load?.url || load.hasEnded) return;
  load.sends = false;
  deleteAtOnce(load.url);
});
