// Replays the last seconds of a Raft group, in the place of its picture.

import { byId, say } from "./elements.js";

const LAST_MILLIS = 10_000;
const BEFORE_MILLIS = 500;

let player = null;
let group = 0;

function show(isReplay) {
  byId("present").toggleAttribute("hidden", isReplay);
  byId("replay").hidden = !isReplay;
  byId("replay-end").hidden = !isReplay;
}

// Ends the replay, and shows the current state again. The next replay is of the group `next`.
export function endReplay(next) {
  group = next;
  player?.toggle(false);
  show(false);
  say(byId("replay-said"), "");
}

byId("replay-end").addEventListener("click", () => endReplay(group));
byId("replay-last").addEventListener("click", () => replay(LAST_MILLIS));

// Replays from shortly before the Unix time `at`.
export const replaySince = (at) => replay(Date.now() - at + BEFORE_MILLIS);

async function replay(millis) {
  const wanted = group;
  say(byId("replay-said"), "");
  try {
    const [{ Player }, { record }] = await Promise.all([
      import("./player.js"),
      import("./recording.js"),
    ]);
    const recording = await record(millis, wanted);
    if (wanted !== group) return;
    player ??= new Player(byId("replay"));
    show(true);
    player.show(recording);
    const reach = (recording.end - recording.start) / 1_000_000;
    const error =
      recording.clockError === 0
        ? ""
        : ` The clocks of the nodes may be ${(recording.clockError / 1000).toFixed(1)} ms apart.`;
    const silent = recording.completeFrom.flatMap((from, node) =>
      from === null ? [recording.name(node)] : [],
    );
    const missing = silent.length === 0 ? "" : ` ${silent.join(", ")} did not answer.`;
    say(
      byId("replay-said"),
      `The recording goes back ${reach.toFixed(1)} s.${error}${missing}`,
      "quiet",
    );
  } catch (error) {
    say(byId("replay-said"), error.message, "bad");
  }
}
