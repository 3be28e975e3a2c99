// Where a lesson takes place: the cluster that the page shows, with queues of the lesson's own.

import { breakIt, healAll, healAtOnce, renew } from "./breaking.js";
import { cluster, committed, faults, leader, seen, votes } from "./cluster.js";
import { removeAbandoned, scratchPrefix } from "./scratch_queues.js";
import { deleteAtOnce, sqs, sqsAt } from "./sqs.js";

// Whatever is so by now is in the picture by then.
const PICTURE_MILLIS = 400;
const REMOVE_TRIES = 3;
const QUEUE_MILLIS = 10_000;
// What is broken stays so while the page is there, and ends by itself when it is not. Browsers let a page that is
// out of sight do something once a minute.
const FAULT_MILLIS = 150_000;
const RENEW_MILLIS = 20_000;

// Why a lesson cannot begin now; empty if it can.
export function hindrance(course, lesson) {
  const { nodes } = cluster.picture;
  if (nodes.length < course.least_nodes) return `A lesson needs ${course.least_nodes} nodes, and this cluster has ${nodes.length}.`;
  const voters = nodes.filter((node) => votes(node.id)).length;
  if (lesson.nodes && (nodes.length !== lesson.nodes || voters !== lesson.nodes)) {
    return `This lesson is about a cluster of ${lesson.nodes} nodes that all vote, and here are ${voters} of ${nodes.length}.`;
  }
  const silent = nodes.filter((node) => node.seen === null).map((node) => `n${node.id}`);
  const why = silent.length > 0 ? `${silent.join(", ")} does not answer`
    : leader() === undefined ? "there is no leader"
    : faults().length > 0 ? "a fault is active (end it in the Lab)" : "";
  return why === "" ? "" : `A lesson needs a healthy cluster, but ${why}.`;
}

export class Classroom {
  constructor(course) {
    this.course = course;
    this.prefix = scratchPrefix("learn");
    // Addresses by the names that the lesson uses.
    this.queues = new Map();
    // Nodes that reach no other.
    this.away = new Set();
    // What was noted before the last act, and what came of it.
    this.former = null;
    this.formerTerm = 0;
    this.committed = 0;
    // The first fault: { number, node }.
    this.first = null;
    // Who is to be replaced.
    this.old = null;
    // Numbers of faults that were set here, and what keeps them up.
    this.broken = new Set();
    this.renewing = null;
    // All messages of the lesson with their times, and the names of their entries, for the replay.
    this.sends = [];
    this.receives = [];
this.changes = [];
    this.names = new Map();
    this.received = [];
    this.rival = [];
    this.handles = new Map();
    this.tookMillis = 0;
  }

  // Resolves when the picture has all that is so now.
  current() {
    return new Promise((done) => setTimeout(done, PICTURE_MILLIS));
  }

  noteLeader() {
    const led = leader();
    if (led === undefined) return;
    this.former = led.id;
    this.formerTerm = led.term;
  }

  noteCommitted() {
    this.committed = committed();
  }

  // "former" led before the last fault; "other" did not, and is not away.
  node(through) {
    if (through === "former") return this.former;
    const others = seen().filter((node) => node.id !== this.former && !this.away.has(node.id));
    if (others.length === 0) throw new Error("there is no node to speak to");
    return others[0].id;
  }

  // Those that are not away. The last ones are spared least: this page comes from the first.
  followers() {
    const { from } = cluster.picture;
    const others = seen().filter(({ id }) => id !== leader()?.id && !this.away.has(id) && votes(id));
    return others.sort((a, b) => (b.id === from) - (a.id === from) || a.id - b.id);
  }

  leaving() {
    this.old ??= this.followers().at(-1)?.id;
    return this.old;
  }

  queueName(queue) {
    return `${this.prefix}${queue.name}`;
  }

  async createQueues(queues) {
    await removeAbandoned("learn");
    for (const queue of queues) {
      const kind = queue.fifo ? { FifoQueue: "true" } : {};
      const Attributes = { VisibilityTimeout: String(queue.visibility_seconds), ...kind };
      const input = { QueueName: this.queueName(queue), Attributes };
      const { QueueUrl } = await this.call("former", "CreateQueue", input, QUEUE_MILLIS);
      this.queues.set(queue.name, QueueUrl);
    }
  }

  call(through, operation, input, millis) {
    return sqsAt(this.node(through), operation, input, millis);
  }

  // Mends what is broken, and removes the queues of the lesson. Throws what stays.
  async leave() {
    await this.mend();
    for (const [name, QueueUrl] of this.queues) {
      for (let tries = 1; this.queues.has(name); tries += 1) {
        try {
          await sqs("DeleteQueue", { QueueUrl });
          this.queues.delete(name);
        } catch (error) {
          if (tries === REMOVE_TRIES) throw new Error(`the queue ${this.prefix}${name} stays: ${error.message}`);
        }
      }
    }
  }

  // The number that the fault has.
  async break(fault) {
    const { number } = await breakIt(fault, FAULT_MILLIS);
    this.broken.add(number);
    this.renewing ??= setInterval(() => {
      for (const own of this.broken) renew(own, FAULT_MILLIS).catch(() => {});
    }, RENEW_MILLIS);
    return number;
  }

  async mend() {
    clearInterval(this.renewing);
    this.renewing = null;
    this.broken.clear();
    const { missed } = await healAll();
    if (missed.length > 0) throw new Error(missed.join("; "));
    this.away.clear();
  }

  leaveAtOnce() {
    healAtOnce();
    for (const url of this.queues.values()) deleteAtOnce(url);
  }
}
