// A lesson on the cluster that the page shows: each step is done, and what the nodes have recorded meanwhile is played.

import { perform } from "./acts.js";
import { look } from "./checks.js";
import { Classroom, hindrance } from "./classroom.js";
import { committed } from "./cluster.js";
import { addCalls } from "./lesson_calls.js";
import { QueueStory } from "./queue_story.js";
import { record } from "./recording.js";

// Before the step: everything that it causes is in the recording.
const BEFORE_MILLIS = 50;
const STILL_MILLIS = 500;
const TYPED_MILLIS = 15_000;

// Under load, the times of the page are so late that a receive would begin after its log entry. The nodes have recorded
// the same requests, in the same order, on the clock of the entries.
function onNodesClock(receives, { answered }, room) {
  const left = answered.filter(
    ({ operation, queue }) => operation === "ReceiveMessage" && queue?.startsWith(room?.prefix),
  );
  const moved = receives.toReversed().map((receive) => {
    const own = receive.ended < 0 ? [] : left.splice(-receive.requests);
    return own.length === 0 ? receive : { ...receive, began: Math.min(receive.began, own[0].from) };
  });
  return moved.reverse();
}

export class LiveLesson {
  constructor(course, lesson) {
    this.course = course;
    this.lesson = lesson;
    this.room = null;
    this.story = lesson.picture === "queue" ? new QueueStory(lesson.queues) : null;

    // The number of log entries from before the lesson, which are not shown.
    this.hiddenEntries = 0;
    // The step that has broken something already: only its result is looked at again.
    this.broken = null;
  }

  // What a step has observed is not known in advance, so it is worth reading.
  isLive = true;

  // The command for what a page cannot do.
  commandFor({ act }) {
    if (act.kind === "add_node") return "zonemq member add --zone d";
    if (act.kind === "replace_node") return `zonemq member replace n${this.room?.leaving()}`;
    return null;
  }

  // Where the page does something else than the step says.
  noteOn({ act }) {
    return act.fault?.kind === "take_away"
      ? "A page cannot stop a process, so it cuts the node off."
      : "";
  }

  labelOf({ act }) {
    return act.kind === "add_node" || act.kind === "replace_node" ? "I have done it" : undefined;
  }

  async before() {
    return { recording: await this.recorded(performance.now() - STILL_MILLIS), at: "end" };
  }

  async perform(number) {
    const step = this.lesson.steps[number];
    if (this.room === null) await this.begin();
    const room = this.room;
    // The learner has typed a command before.
    const before = this.commandFor(step) === null ? 0 : TYPED_MILLIS;
    const began = performance.now() - before;
    if (this.broken !== number) await perform(step.act, room);
    this.broken = step.act.kind === "fault" ? number : null;
    const [isSo, seen] = await look(step, room, this.lesson);
    const recording = await this.recorded(began);
    recording.result = seen;
    return { isSo, seen, recording };
  }

  async begin() {
    const why = hindrance(this.course, this.lesson);
    if (why !== "") throw new Error(why);
    const room = new Classroom(this.course);
    this.room = room;
    room.noteLeader();
    try {
      await room.createQueues(this.lesson.queues);
      // The recording of the first step begins after them.
      await room.current();
      this.hiddenEntries = committed();
    } catch (error) {
      this.room = null;
      await room.leave();
      throw error;
    }
  }

  // What the nodes have done since a moment of `performance.now()`.
  async recorded(since) {
    const asked = performance.now();
    const recording = await record(asked - since + BEFORE_MILLIS);
    // The node ends the recording when it has read the request, so these times are late by a part of its round trip.
    const roundTripMicros = (performance.now() - asked) * 1000;
    const at = (moment) => recording.end - (asked - moment) * 1000;
    const told = (calls) =>
      calls
        .filter(({ ended }) => ended !== undefined)
        .map((call) => ({
          ...call,
          began: at(call.began),
          ended: call.ended < since ? -1 : at(call.ended),
        }));
    const { sends = [], receives = [], changes = [], names = new Map() } = this.room ?? {};
    const calls = {
      sends: told(sends),
      receives: onNodesClock(told(receives), recording, this.room),
      changes: told(changes),
    };
    addCalls(recording, calls, names, roundTripMicros);
    this.story?.add(recording, asked * 1000 - recording.end, calls);
    recording.hiddenEntries = this.room === null ? Infinity : this.hiddenEntries;
    // Only the simulator records the queue of each node.
    recording.shows = this.lesson.shows.filter((shown) => shown !== "queue");
    return recording;
  }

  // Mends what is broken, and removes the queues.
  async leave() {
    const room = this.room;
    this.room = null;
    await room?.leave();
  }

  leaveAtOnce() {
    this.room?.leaveAtOnce();
    this.room = null;
  }
}
