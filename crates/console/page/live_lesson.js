// Runs a lesson on the real cluster: performs each step, and replays what the nodes have recorded meanwhile.

import { perform } from "./acts.js";
import { look } from "./checks.js";
import { Classroom, hindrance } from "./classroom.js";
import { committed } from "./cluster.js";
import { addCalls } from "./lesson_calls.js";
import { QueueStory } from "./queue_story.js";
import { record } from "./recording.js";

// A recording begins this long before its step, so that it has all effects of the step.
const BEFORE_MILLIS = 50;
// The length of the recording whose last moment is shown before a step.
const PREVIEW_MILLIS = 500;
// How far back the recording reaches if the learner has run the step in a terminal.
const TERMINAL_STEP_MILLIS = 15_000;

// Moves the start of each receive to the time that the nodes have recorded for it. Under load, the page's own times are
// so late that a receive would seem to begin after its log entry.
function onNodesClock(receives, { answered }, room) {
  const unmatched = answered.filter(
    ({ operation, queue }) => operation === "ReceiveMessage" && queue?.startsWith(room?.prefix),
  );
  const moved = receives.toReversed().map((receive) => {
    const matched = receive.ended < 0 ? [] : unmatched.splice(-receive.requests);
    return matched.length === 0
      ? receive
      : { ...receive, began: Math.min(receive.began, matched[0].from) };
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
    // The number of the step whose fault is already injected. "Try again" then only checks its result.
    this.injectedStep = null;
  }

  // The results of a live lesson vary, so the view prints them.
  isLive = true;

  // The command that the learner must run for a step that a page cannot perform, or null.
  commandFor({ act }) {
    if (act.kind === "add_node") return "zonemq member add --zone d";
    if (act.kind === "replace_node") return `zonemq member replace n${this.room?.leaving()}`;
    return null;
  }

  // A note if the page performs a step differently from its text.
  noteOn({ act }) {
    return act.fault?.kind === "take_away"
      ? "A page cannot stop a process, so it cuts the node off."
      : "";
  }

  labelOf({ act }) {
    return act.kind === "add_node" || act.kind === "replace_node" ? "I have done it" : undefined;
  }

  async before() {
    return { recording: await this.recorded(performance.now() - PREVIEW_MILLIS), at: "end" };
  }

  async perform(number) {
    const step = this.lesson.steps[number];
    if (this.room === null) await this.begin();
    const room = this.room;
    const before = this.commandFor(step) === null ? 0 : TERMINAL_STEP_MILLIS;
    const began = performance.now() - before;
    if (this.injectedStep !== number) await perform(step.act, room);
    this.injectedStep = step.act.kind === "fault" ? number : null;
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
      // The entries that have created the queues are hidden, so their commit must be known first.
      await room.current();
      this.hiddenEntries = committed();
    } catch (error) {
      this.room = null;
      await room.leave();
      throw error;
    }
  }

  // Fetches a recording of the nodes' activity since a moment of `performance.now()`.
  async recorded(since) {
    const asked = performance.now();
    const recording = await record(asked - since + BEFORE_MILLIS);
    // The node ends the recording when it has read the request, so these times are late by a part of its round trip.
    const roundTripMicros = (performance.now() - asked) * 1000;
    const at = (moment) => recording.end - (asked - moment) * 1000;
    const onRecordingClock = (calls) =>
      calls
        .filter(({ ended }) => ended !== undefined)
        .map((call) => ({
          ...call,
          began: at(call.began),
          ended: call.ended < since ? -1 : at(call.ended),
        }));
    const { sends = [], receives = [], changes = [], names = new Map() } = this.room ?? {};
    const calls = {
      sends: onRecordingClock(sends),
      receives: onNodesClock(onRecordingClock(receives), recording, this.room),
      changes: onRecordingClock(changes),
    };
    addCalls(recording, calls, names, roundTripMicros);
    this.story?.add(recording, asked * 1000 - recording.end, calls);
    recording.hiddenEntries = this.room === null ? Infinity : this.hiddenEntries;
    // Only the simulator records the queue of each node.
    recording.shows = this.lesson.shows.filter((shown) => shown !== "queue");
    return recording;
  }

  // Undoes the lesson's faults, and deletes its queues.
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
