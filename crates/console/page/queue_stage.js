// Draws the queues of a lesson at one moment: their messages, timers and locks, the workers, and the nodes in a line.

import { drawn } from "./elements.js";
import { shortened } from "./log_grid.js";
import { inOrder, ofCalls, ofFaults, ofRoles } from "./moments.js";
import { drawCall } from "./stage.js";
import { isNarrowStage } from "./stage_layout.js";

const ITEM = { width: 136, height: 68, gap: 10 };
const QUEUE_HEIGHT = 118;
const WORKER_HEIGHT = 60;

export function queueMoments(recording) {
  const { queueStory, storyStart, end, calls } = recording;
  const queueEvents = queueStory
    .at(storyStart + end)
    .moments.map(({ at, words }) => ({ at: at - storyStart, words }));
  const sends = ofCalls({ calls: calls.filter(({ isSend }) => isSend) });
  return inOrder(recording, [
    ...ofFaults(recording),
    ...ofRoles(recording),
    ...sends,
    ...queueEvents,
  ]);
}

const centred = (style, x, y, words) =>
  drawn("text", { class: `${style} plain`, x, y, "text-anchor": "middle" }, words);

function drawLock(svg, x, y) {
  svg.append(
    drawn("path", { class: "lock", d: `M${x + 3} ${y}v-4a4 4 0 0 1 8 0v4` }),
    drawn("rect", { class: "lock", x, y, width: 14, height: 9, rx: 2 }),
  );
}

function drawItem(svg, queue, message, now, x, y) {
  const { body, times, hiddenUntil } = message;
  const isHidden = hiddenUntil !== null;
  const isLocked =
    !isHidden && queue.fifo && queue.messages.some((other) => other.hiddenUntil !== null);
  const state = isHidden ? "hidden" : isLocked ? "locked" : "visible";
  const left = (hiddenUntil - now) / 1e6;
  const middle = x + ITEM.width / 2;
  svg.append(
    drawn("rect", { class: `item ${state}`, x, y, width: ITEM.width, height: ITEM.height, rx: 9 }),
    centred(
      "title",
      middle,
      y + 26,
      shortened(body, times > 1 ? 9 : 13) + (times > 1 ? ` (${times}×)` : ""),
    ),
    centred(
      "note",
      middle,
      y + 47,
      isHidden ? `hidden: ${left.toFixed(left < 10 ? 1 : 0)} s` : state,
    ),
  );
  const width = ((ITEM.width - 20) * left) / queue.visibility_seconds;
  if (isHidden)
    svg.append(drawn("rect", { class: "timer", x: x + 10, y: y + 55, width, height: 6, rx: 3 }));
  if (isLocked) drawLock(svg, x + 20, y + 38);
}

// Draws a queue. Returns each drawn message with the point below it, where the line to its worker ends.
function drawQueue(svg, queue, now, top, width) {
  const capacity = Math.floor((width - ITEM.gap) / (ITEM.width + ITEM.gap));
  const overflowCount = queue.messages.length - capacity;
  const kind = queue.fifo ? "FIFO queue, one message group" : "standard queue";
  svg.append(
    drawn("rect", { class: "zone", x: 0, y: top, width, height: QUEUE_HEIGHT - 10, rx: 12 }),
    drawn(
      "text",
      { class: "note", x: 12, y: top + 21 },
      `${queue.name}: ${kind}${overflowCount > 0 ? `, ${overflowCount} more` : ""}`,
    ),
  );
  if (queue.messages.length === 0) svg.append(centred("note", width / 2, top + 68, "empty"));
  return queue.messages.slice(0, capacity).map((message, at) => {
    const x = 12 + at * (ITEM.width + ITEM.gap);
    drawItem(svg, queue, message, now, x, top + 30);
    return [message, [x + ITEM.width / 2, top + 30 + ITEM.height]];
  });
}

function drawWorkers(svg, workers, anchors, top, width) {
  // The picture has at least two workers, and at most the latest three.
  const idle = [1, 2].slice(workers.length).map((number) => ({ number, holds: [], says: "idle" }));
  const shown = [...workers, ...idle].slice(-3);
  const workerWidth = Math.min(220, width / shown.length);
  for (const [at, worker] of shown.entries()) {
    const middle = at * workerWidth + (workerWidth - 8) / 2;
    const isLate = (message) => message.holder !== worker || message.hiddenUntil === null;
    for (const message of worker.holds.filter((held) => anchors.has(held))) {
      const [x2, y2] = anchors.get(message);
      svg.append(
        drawn("line", {
          class: isLate(message) ? "holds late" : "holds",
          x1: middle,
          y1: top,
          x2,
          y2,
        }),
      );
    }
    const says = worker.holds.some(isLate) ? "its time is up" : worker.says;
    svg.append(
      drawn("rect", {
        class: "worker",
        x: at * workerWidth + 1,
        y: top,
        width: workerWidth - 10,
        height: WORKER_HEIGHT,
        rx: 26,
      }),
      centred("title", middle, top + 25, `worker ${worker.number}`),
      centred("note", middle, top + 45, shortened(says, Math.floor(workerWidth / 7.8))),
    );
  }
}

export function drawQueues(svg, recording, _pace, time) {
  const now = recording.storyStart + time;
  const { queues, workers } = recording.queueStory.at(now).state;
  const width = isNarrowStage(svg) ? 460 : 680;
  svg.replaceChildren();
  const send = recording.calls.findLast(({ isSend, from }) => isSend && from <= time);
  if (send !== undefined) drawCall(svg, send, time, [2, 18, "start"], "sender of ");
  const anchors = new Map(
    queues.flatMap((queue, at) => drawQueue(svg, queue, now, 30 + at * QUEUE_HEIGHT, width)),
  );
  const top = 66 + queues.length * QUEUE_HEIGHT;
  drawWorkers(svg, workers, anchors, top, width);
  const isIsolated = (node) =>
    recording.nodes.every((_, other) => other === node || recording.isCut(node, other, time));
  const roles = recording.nodes.map(
    ({ name }, node) => `${name} ${isIsolated(node) ? "cut off" : recording.role(node, time).role}`,
  );
  svg.append(
    drawn(
      "text",
      { class: "note", x: 2, y: top + WORKER_HEIGHT + 28 },
      `Nodes: ${roles.join(" · ")}`,
    ),
  );
  svg.setAttribute("viewBox", `0 0 ${width} ${top + WORKER_HEIGHT + 38}`);
}
