// The history of a lesson's queues and workers, derived from its requests. The history spans all steps, because a
// timer or a lock outlasts them. Times are microseconds on one clock.

const inQuotes = (bodies) => bodies.map((body) => `“${body}”`).join(", ");

// The queues and workers after some events. Each method applies an event, and returns a sentence about it.
class QueueState {
  constructor(queues) {
    // A message is { body, times, holder, hiddenUntil }.
    this.queues = queues.map((queue) => ({ ...queue, messages: [], ids: new Set() }));
    // A worker is { number, holds, request, says }. Its request is null unless it waits for a response.
    this.workers = [];
  }

  queue(name) {
    return this.queues.find((queue) => name.endsWith(queue.name));
  }

  stored({ queue: name, body }) {
    const queue = this.queue(name);
    if (queue.fifo && queue.ids.has(body))
      return `The queue knows the id of “${body}”, and drops the duplicate.`;
    queue.ids.add(body);
    queue.messages.push({ body, times: 0, holder: null, hiddenUntil: null });
    return `“${body}” is in the queue.`;
  }

  // A request comes from the first worker that neither works nor waits.
  asks({ request }) {
    let worker = this.workers.find((known) => known.holds.length === 0 && known.request === null);
    if (worker === undefined) {
      worker = { number: this.workers.length + 1, holds: [] };
      this.workers.push(worker);
    }
    Object.assign(worker, { request, says: "waits for a message" });
    return `Worker ${worker.number} asks for messages.`;
  }

  gets({ at, request, queue: name, bodies, failed }) {
    const queue = this.queue(name);
    const worker = this.workers.find((known) => known.request === request);
    worker.request = null;
    for (const body of bodies) {
      let message = queue.messages.find((known) => known.body === body && known.holder !== worker);
      // An unknown message is one whose send had no answer, and was committed in a later step.
      if (message === undefined) {
        message = { body, times: 0 };
        queue.messages.push(message);
      }
      Object.assign(message, {
        times: message.times + 1,
        holder: worker,
        hiddenUntil: at + queue.visibility_seconds * 1e6,
      });
      worker.holds.push(message);
    }
    worker.says =
      bodies.length > 0
        ? `works on ${inQuotes(bodies)}`
        : failed
          ? "got no answer"
          : "received nothing";
    if (bodies.length > 0)
      return `Worker ${worker.number} receives ${inQuotes(bodies)}. The queue hides ${bodies.length > 1 ? "them" : "it"}${queue.fifo ? ", and locks the group" : ""}.`;
    const isHidden = queue.messages.some(({ hiddenUntil }) => hiddenUntil !== null);
    const why =
      isHidden && !failed ? (queue.fifo ? ": the group is locked" : ": no message is visible") : "";
    return `Worker ${worker.number} ${worker.says}${why}.`;
  }

  held({ queue, body }) {
    return this.queue(queue).messages.find(
      (message) => message.body === body && message.holder !== null,
    );
  }

  extend(event) {
    const message = this.held(event);
    if (message === undefined) return null;
    message.hiddenUntil = event.at + this.queue(event.queue).visibility_seconds * 1e6;
    return `Worker ${message.holder.number} asks for more time: the timer starts again.`;
  }

  delete(event) {
    const [queue, message] = [this.queue(event.queue), this.held(event)];
    if (message === undefined) return null;
    const { holder } = message;
    queue.messages = queue.messages.filter((other) => other !== message);
    holder.holds = holder.holds.filter((other) => other !== message);
    holder.says = `deleted “${message.body}”`;
    return `Worker ${holder.number} is done, and deletes “${message.body}”.`;
  }

  // Makes the messages visible whose timers have run out by this time.
  expire(time) {
    const all = this.queues.flatMap(({ messages }) => messages);
    return all
      .filter(({ hiddenUntil }) => hiddenUntil !== null && hiddenUntil <= time)
      .map((message) => {
        const at = message.hiddenUntil;
        message.hiddenUntil = null;
        return { at, words: `The timer has run out: “${message.body}” is visible again.` };
      });
  }
}

export class QueueStory {
  constructor(queues) {
    this.queues = queues;
    this.events = new Map();
  }

  // Adds the requests of a recording that begins at `start`, and lets it refer to this story. Requests that have the
  // same `step` and position as earlier ones are known already.
  add(recording, start, { sends, receives, changes }, step = 0) {
    Object.assign(recording, { queueStory: this, storyStart: start });
    const add = (kind, position, at, event) => {
      const request = `${step} ${position}`;
      if (at >= 0 && !this.events.has(`${kind} ${request}`))
        this.events.set(`${kind} ${request}`, { ...event, kind, request, at: start + at });
    };
    for (const [position, send] of sends.entries()) {
      const committed = send.entry === undefined ? undefined : recording.committedAt(send.entry);
      if (committed !== undefined || send.answer === "acknowledged")
        add("stored", position, Math.min(committed ?? Infinity, send.ended - 1), send);
    }
    // The next request can begin in the microsecond in which one ends.
    for (const [position, receive] of receives.entries()) {
      if (receive.ended < 0) continue;
      const asked = Math.max(2, receive.began + 2);
      add("asks", position, asked, receive);
      add("gets", position, Math.max(receive.ended, asked + 1), receive);
    }
    for (const [position, change] of changes.entries()) {
      // Receives that are shown as one request can end after their first deletes, which are therefore moved behind it.
      const around = receives.find(
        ({ began, ended }) => began < change.ended && change.ended <= ended,
      );
      add(change.kind, position, around === undefined ? change.ended : around.ended + 1, change);
    }
  }

  // The state at a time, and the moments until then.
  at(time) {
    const state = new QueueState(this.queues);
    const events = [...this.events.values()].filter(({ at }) => at <= time);
    const moments = events
      .sort((a, b) => a.at - b.at)
      .flatMap((event) => {
        // A message that is received again has become visible, even if the client's times say that its timer still
        // runs.
        for (const message of event.kind === "gets" ? state.queue(event.queue).messages : []) {
          if (event.bodies.includes(message.body) && message.hiddenUntil >= event.at)
            message.hiddenUntil = event.at - 1;
        }
        const expired = state.expire(event.at);
        const words = state[event.kind](event);
        return words === null ? expired : [...expired, { at: event.at, words }];
      });
    return { state, moments: [...moments, ...state.expire(time)] };
  }
}
