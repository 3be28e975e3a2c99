// A lesson as the simulator has recorded it: each step plays its own recording.

import { addCalls, answerByWrittenRule } from "./lesson_calls.js";
import { QueueStory } from "./queue_story.js";
import { Recording } from "./recording.js";

// In each millisecond, the simulator runs the nodes one after the other, and then the client. Its clock stands still
// meanwhile, so the replay gives each of these turns this much time. All turns together take less than half a
// millisecond, so that rounded durations stay the same.
const TURN_MICROS = 49;
const CLIENT_TURN = 10;

/** Gives each event the time of its turn, so that a message to a later node can be seen on its way.
 * @param {any} step */
function inTurns(step) {
  const copy = structuredClone(step);
  const { roles, progress, entries, elections = [], rpcs, complete_from: start } = copy.recording;
  const shiftToTurn = (at, turn) =>
    at === null || at <= start[0] + 1 ? at : at + turn * TURN_MICROS;
  // A node goes down by a fault, which comes before all turns.
  const nodeEvents = [
    roles.filter(({ role }) => role !== "down"),
    progress,
    entries,
    elections,
    copy.snapshots ?? [],
    copy.queues ?? [],
  ];
  for (const event of nodeEvents.flat()) event.at = shiftToTurn(event.at, event.node);
  for (const rpc of rpcs)
    [rpc.sent, rpc.received] = [shiftToTurn(rpc.sent, rpc.from), shiftToTurn(rpc.received, rpc.to)];
  rpcs.sort((one, other) => one.sent - other.sent);
  for (const call of [...copy.sends, ...copy.receives, ...copy.changes])
    call.ended = shiftToTurn(call.ended, CLIENT_TURN);
  copy.recording.end += CLIENT_TURN * TURN_MICROS;
  return copy;
}

export class RecordedLesson {
  // The recorded steps: { seen, start, sends, receives, changes, held, snapshots, queues, recording }.
  constructor(lesson, steps) {
    const names = new Map();
    const story = lesson.picture === "queue" ? new QueueStory(lesson.queues) : null;
    let [recording, waiting] = [undefined, []];
    this.steps = steps.map(inTurns).map((step, number) => {
      const previous = recording;
      recording = new Recording(step.recording, step, previous);
      recording.hiddenEntries = previous?.hiddenEntries ?? recording.positions(0, 0).last;
      recording.shows = lesson.shows ?? recording.shows;
      recording.earlierCall = previous?.calls.at(-1) ?? previous?.earlierCall;
      recording.result = step.seen;
      addCalls(recording, step, names);
      if (step.written_commits?.length > 0) waiting = answerByWrittenRule(recording, waiting);
      story?.add(recording, step.start, step, number);
      return { seen: step.seen, recording };
    });
  }

  // The state before a step.
  async before(number) {
    return { recording: this.steps[number].recording, at: "start" };
  }

  async perform(number) {
    return { isSo: true, ...this.steps[number] };
  }

  async leave() {}
}
