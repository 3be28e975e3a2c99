// Draws the cluster at one moment of a recording: the client, the nodes on their sides of a cut, their messages and logs.

import { drawn } from "./elements.js";
import { drawLogs, shortened, termColour } from "./log_grid.js";
import { between, layoutOf, pairsOf, RING, sidesOf } from "./stage_layout.js";

const RADIUS = 25;
// How long a message that does not arrive stays visible, in milliseconds of the replay.
const LOST_MILLIS = 1500;

// Draws a disc behind each node, which stands for its zone.
function drawZones(svg, nodes, places) {
  for (const [node, { x, y }] of places.entries())
    svg.append(
      drawn("circle", { class: "zone", "data-zone": nodes[node].zone, cx: x, cy: y, r: RING + 12 }),
    );
}

/** Whether the nodes of a side can commit: [their number, a label, whether they can].
 * @type {(recording: import("./recording.js").Recording, nodes: number[], time: number) => [string, string, boolean]} */
function commitStatusOf(recording, nodes, time) {
  const roleOf = (node) => recording.role(node, time);
  const running = nodes.filter((node) => roleOf(node).role !== "down");
  const voters = running.filter((node) => recording.isVoter(node, time));
  const areConnected = (a, b) => !recording.isCut(a, b, time) && !recording.isCut(b, a, time);
  const [leader] = running
    .filter((node) => roleOf(node).role === "leader")
    .sort((a, b) => roleOf(b).term - roleOf(a).term);
  const reached = voters.filter((node) => leader === undefined || areConnected(leader, node));
  const isPartial =
    leader !== undefined && nodes.some((a) => nodes.some((b) => !areConnected(a, b)));
  const all = recording.voters(time);
  const count = `${isPartial ? `${recording.name(leader)} reaches ` : ""}${reached.length} of ${all}`;
  const isQuorum = (some) => 2 * some.length > all;
  if (leader === undefined) return [count, isQuorum(voters) ? "no leader" : "cannot commit", false];
  const canCommit = isQuorum(reached.filter((node) => roleOf(node).term <= roleOf(leader).term));
  return [count, canCommit ? "can commit" : "cannot commit", canCommit];
}

// Draws a zigzag between the sides of a partition. In a lesson, each side of a cut says whether it can commit.
function drawSides(svg, recording, { frames, height, width, places }, time) {
  const isCut = ([a, b]) => recording.isCut(a, b, time) || recording.isCut(b, a, time);
  if (!pairsOf(places).some(isCut)) return;
  for (const [at, { nodes, left, right }] of frames.entries()) {
    const names = nodes.map((node) => recording.name(node)).join();
    const box = { x: left + 8, y: 0, width: right - left - 16, height, rx: 12 };
    if (frames.length > 1) svg.append(drawn("rect", { class: "side", "data-side": names, ...box }));
    const teeth = Array.from({ length: 17 }, (_, tooth) => [
      left + (tooth % 2 ? 4 : -4),
      2 + (tooth * (height - 4)) / 16,
    ]);
    if (at > 0) svg.append(drawn("polyline", { class: "wall", points: teeth.join(" ") }));
    if (!recording.isLesson) continue;
    const [count, consequence, isGood] = commitStatusOf(recording, nodes, time);
    const room = right - left;
    const lines = width > 500 && room > 200 ? [`${count}: ${consequence}`] : [count, consequence];
    for (const [line, words] of lines.slice(0, room < 125 || width > 500 ? 1 : 2).entries()) {
      const place = { x: (left + right) / 2, y: 17 + 16 * line, "text-anchor": "middle" };
      svg.append(drawn("text", { class: `prospect ${isGood ? "good" : "bad"}`, ...place }, words));
    }
  }
}

// The links within each side. Returns the places of their marks.
function drawLinks(svg, recording, places, time) {
  const marks = [];
  for (const [a, b] of pairsOf(places)) {
    if (places[a].side !== places[b].side) continue;
    const [there, back] = [recording.isCut(a, b, time), recording.isCut(b, a, time)];
    const isCut = there || back;
    const points = Array.from({ length: 13 }, (_, at) => between(places, a, b, at / 12));
    const line = points.map(({ x, y }) => `${x.toFixed(1)},${y.toFixed(1)}`).join(" ");
    const isSlow = recording.isSlow?.(a, b) ?? false;
    const state = isCut ? "way cut" : isSlow ? "way slow" : "way";
    const names = `${recording.name(a)}-${recording.name(b)}`;
    svg.append(
      drawn("polyline", { class: state, points: line, "data-link": names }),
      // A wider, invisible line, which is easier to click.
      drawn("polyline", { class: "grip", points: line, "data-link": names }),
    );
    const middle = points[6];
    if (there !== back) drawArrow(svg, middle, there ? points[7] : points[5]);
    if (!isCut) continue;
    svg.append(drawn("text", { class: "cut-mark", x: middle.x, y: middle.y + 8 }, "✕"));
    marks.push(middle);
  }
  return marks;
}

// The direction that is cut: an arrow that ends at the cross.
function drawArrow(svg, { x, y }, towards) {
  const degrees = (Math.atan2(towards.y - y, towards.x - x) * 180) / Math.PI;
  const transform = `translate(${x} ${y}) rotate(${degrees})`;
  svg.append(drawn("path", { class: "cut-way", d: "M-13 0 L-29 -8 V8 Z", transform }));
}

// A bar before the receiver of each link that holds messages, with the number of those that wait.
function drawGates(svg, recording, { places, frames }, time) {
  const held = time < recording.start + 1 ? recording.heldBefore : recording.held;
  // Bars on all links would hide the few at which something waits.
  const areAllLinksHeld = held?.length > 0 && held.length === places.length * (places.length - 1);
  if (areAllLinksHeld && frames.length === 1 && svg.querySelector(".prospect") === null) {
    const place = { x: (frames[0].left + frames[0].right) / 2, y: 17, "text-anchor": "middle" };
    svg.append(drawn("text", { class: "prospect held", ...place }, "messages are held"));
  }
  for (const { from, to, messages } of held ?? []) {
    const [start, end] = [places[from], places[to]];
    if (start.side !== end.side || (areAllLinksHeld && messages.length === 0)) continue;
    const length = Math.hypot(end.x - start.x, end.y - start.y);
    const { x, y } = between(places, from, to, 1 - (RING + 16) / length);
    const degrees = (Math.atan2(end.y - start.y, end.x - start.x) * 180) / Math.PI;
    const transform = `translate(${x} ${y}) rotate(${degrees})`;
    svg.append(drawn("path", { class: "gate", d: "M11 -7 V7", transform }));
    if (messages.length === 0) continue;
    svg.append(
      drawn("circle", { class: "waiting", cx: x, cy: y, r: 10 }),
      drawn("text", { class: "on-leader", x, y: y + 5, "text-anchor": "middle" }, messages.length),
    );
  }
}

// A short label for a message between nodes, or "" for one without content, such as a heartbeat.
function label(recording, message) {
  if (message.isVote) {
    if (!message.isReply) return message.kind === "prevote" ? "pre-vote?" : "vote?";
    return message.isRefusal ? "no" : "yes";
  }
  if (message.kind === "append answer") return message.isRefusal ? "no" : "ok";
  if (message.kind === "snapshot") return "snapshot";
  if (message.entries === null) return "";
  const { from, to } = message.entries;
  const name = recording.names.get(`${message.term}:${to}`);
  // In a lesson, only its own messages matter.
  if (name !== undefined || recording.names.size > 0) return name ?? "";
  if (recording.number(to) === 0) return "";
  const [first, last] = [Math.max(1, recording.number(from)), recording.number(to)];
  return first === last ? `entry ${last}` : `entries ${first}–${last}`;
}

// The share of its way that a message has covered, or null if it is not in transit.
function progressOf(recording, pace, message, time) {
  const { from, to, sent, received } = message;
  const waited = recording.isCut(from, to, sent);
  // Most messages arrived long ago.
  if (time < sent || (received !== null && time > received)) return null;
  if (received === null && sent < recording.start) return null;
  const now = pace.toReplay(time);
  const left = pace.toReplay(sent);
  if (received === null || waited) {
    // The message gets as far as the cut, and waits there until the link is repaired.
    const isHeld = received === null || time < received;
    const isForgotten =
      received === null && !recording.isCut(from, to, time) && now - left > LOST_MILLIS;
    if (!isHeld || isForgotten) return null;
    return { share: Math.min(1, (now - left) / 700), isHeld: true };
  }
  return { share: (now - left) / Math.max(1, pace.toReplay(received) - left), isHeld: false };
}

/** How much of the way between two nodes a message covers before it stops at a cut.
 * @type {(layout: any, from: number, to: number) => number} */
function shareUntilCut({ places, frames }, from, to) {
  const [start, end] = [places[from], places[to]];
  if (start.side === end.side) return 0.38;
  const { left, right } = frames[start.side];
  return ((end.x > start.x ? right - 15 : left + 15) - start.x) / (end.x - start.x);
}

function drawMessages(svg, recording, pace, layout, marks, time) {
  const { places, width } = layout;
  const held = new Set();
  // The boxes that a label must not cover: [x of the centre, y of the centre, half the width, half the height].
  const occupiedBoxes = [
    ...marks.map(({ x, y }) => [x, y, 12, 14]),
    ...places.map(({ x, y }) => [x, y, RADIUS, RADIUS]),
    ...places.map(({ name: [x, y] }) => [x, y + 3, 64, 18]),
  ];
  for (const [place, message] of recording.messages.entries()) {
    if (message.sent > time) break;
    const { from, to } = message;
    const isSmall =
      !message.isVote &&
      message.entries === null &&
      !/^(append answer|snapshot)$/.test(message.kind);
    const way = progressOf(recording, pace, message, time);
    // Requests for votes are not drawn at a cut, because a candidate repeats them endlessly.
    if (way === null || (way.isHeld && message.isVote)) continue;
    const isAcross = places[from].side !== places[to].side;
    if (way.isHeld && isSmall) continue;
    // Of the messages that wait at a cut, only one for each sender is drawn.
    const key = from;
    if (way.isHeld && held.has(key)) continue;
    if (way.isHeld) held.add(key);
    const maxShare = way.isHeld ? shareUntilCut(layout, from, to) : 1;
    const { x, y } = between(places, from, to, way.share * maxShare);
    const colourClass = message.isVote
      ? "vote"
      : termColour(message.term || recording.role(from, time).term);
    svg.append(
      drawn("circle", {
        class: `message ${isSmall ? "small" : colourClass}`,
        cx: x,
        cy: y,
        r: isSmall ? 4 : 9,
      }),
      // A larger, invisible circle, which is easier to click.
      drawn("circle", {
        class: "subject",
        "data-message": place,
        cx: x,
        cy: y,
        r: isSmall ? 7 : 13,
      }),
    );
    const words = isSmall || (way.isHeld && !isAcross) ? "" : label(recording, message);
    const half = 4.8 * words.length;
    const isFree = (middle) =>
      Math.abs(middle - width / 2) + half < width / 2 &&
      occupiedBoxes.every(
        ([left, top, across, down]) =>
          Math.abs(left - middle) > across + half || Math.abs(top - y) > down + 9,
      );
    const middle = (isAcross ? [] : [x + 13 + half]).concat(x - 13 - half).find(isFree);
    if (words === "" || middle === undefined) continue;
    occupiedBoxes.push([middle, y, half, 9]);
    svg.append(
      drawn("text", { class: "says", x: middle, y: y + 5, "text-anchor": "middle" }, words),
    );
  }
}

// Whether a node leads in an old term, because it has not heard of the new one.
const isOldLeader = (recording, node, time) =>
  recording.nodes.some(
    (_, other) =>
      recording.role(other, time).role === "leader" &&
      recording.role(other, time).term > recording.role(node, time).term,
  );

const ROLES = {
  leader: "leader",
  follower: "follower",
  candidate: "candidate",
  learner: "has no vote",
  down: "no answer",
};

const DAMAGES = { "truncate-log": "log damaged", "destroy-disk": "data lost" };

function drawNode(svg, recording, place, node, time) {
  const { role, term, isAlone } = recording.role(node, time);
  const hasTerms = recording.shows.includes("term");
  const left = hasTerms ? recording.electionTimeLeft(node, time) : null;
  const damage = DAMAGES[recording.damage?.(node, time)];
  const [x, y] = [place.x, place.y];
  svg.append(
    drawn("circle", {
      class: `body ${role} ${termColour(term)}${damage ? " damaged" : ""}`,
      "data-node": recording.name(node),
      cx: x,
      cy: y,
      r: RADIUS,
    }),
  );
  if (damage) {
    const d = "M9 -27 L22 -21 L27 -8 L17 -12 L6 -9 L12 -17 Z M-22 14 l9 -1 l2 7 l8 -6";
    svg.append(drawn("path", { class: "crack", d, transform: `translate(${x} ${y})` }));
  }
  if (left !== null) {
    const around = 2 * Math.PI * RING;
    svg.append(
      drawn("circle", {
        class: left < 0.35 ? "ring low" : "ring",
        cx: x,
        cy: y,
        r: RING,
        "stroke-dasharray": `${(around * left).toFixed(1)} ${around.toFixed(1)}`,
        transform: `rotate(-90 ${x} ${y})`,
      }),
    );
  }
  svg.append(
    drawn(
      "text",
      {
        class: `title ${role === "leader" && !damage ? "on-leader" : ""}`,
        x,
        y: y + 6,
        "text-anchor": "middle",
      },
      recording.name(node),
    ),
  );
  const [nameX, nameY, anchor] = place.name;
  const campaign = recording.campaign(node, time);
  const inTerm = campaign?.term > term ? `wants term ${campaign.term}` : `term ${term}`;
  const isOld = role === "leader" && isOldLeader(recording, node, time);
  const isNew = term === 0 && role === "follower";
  const shown = isAlone
    ? "leader without majority"
    : isOld
      ? "old leader"
      : isNew
        ? "is starting"
        : (role === "down" && recording.whyDown?.(node, time)) || ROLES[role];
  const title =
    campaign === null
      ? shown
      : `${campaign.isTrial ? "pre-vote" : "votes"} ${campaign.votes}/${recording.voters(time)}`;
  const isKnown = hasTerms && !recording.isUnknown?.(node) && (role !== "down" || term > 0);
  const notes = [
    isKnown ? inTerm : [],
    recording.isLesson || campaign !== null ? [] : `zone ${recording.nodes[node].zone}`,
  ].flat();
  const lines = [
    // A single node is not called a leader, since it has no followers.
    ["title", recording.nodes.length === 1 && role !== "down" ? "one node" : title],
    damage ? ["title bad", damage] : ["note", notes.join(" · ")],
  ].filter(([, words]) => words !== "");
  const first = nameY + (place.isUpper ? 17 * (2 - lines.length) : 0);
  for (const [at, [style, words]] of lines.entries())
    svg.append(
      drawn("text", { class: style, x: nameX, y: first + 17 * at, "text-anchor": anchor }, words),
    );
}

/** The label of a client's request, pending or answered: [words, class].
 * @type {(call: any, time: number) => string[]} */
const stateOfCall = ({ text, to, answer, isGood }, time) =>
  time < to
    ? [`${text}: waits …`, "call"]
    : [`${text}: ${answer}`, `call ${answer === "nothing" ? "" : isGood ? "good" : "bad"}`];

export function drawCall(svg, call, time, [x, y, anchor], prefix = "") {
  const [words, style] = stateOfCall(call, time);
  const place = { x, y, "text-anchor": anchor };
  svg.append(drawn("text", { class: style, ...place }, shortened(prefix + words, 44)));
}

// An arrow from the client to the node that it asks, which runs between the rows.
function drawRequest(svg, { client, lane }, { x, y }) {
  if (lane === null) return;
  const start = client.isBeside
    ? `M${client.x} ${lane}`
    : `M4 ${client.y} V${lane + 12} q0 -12 12 -12`;
  const turn = Math.max(34, x - 70);
  const angle = Math.atan2(y - lane, x - turn);
  const [endX, endY] = [x - (RING + 10) * Math.cos(angle), y - (RING + 10) * Math.sin(angle)];
  const transform = `translate(${endX} ${endY}) rotate(${(angle * 180) / Math.PI})`;
  const d = `${start} H${Math.max(16, turn - 30)} Q${turn} ${lane} ${endX} ${endY}`;
  svg.append(
    drawn("path", { class: "request", d }),
    drawn("path", { class: "request-head", d: "M9 0 L-3 -6 V6 Z", transform }),
  );
}

// The client with its latest requests: as many as there is room for.
function drawClient(svg, recording, layout, time) {
  const { x, y, isBeside } = layout.client;
  const begun = recording.calls.filter((call) => call.from <= time).reverse();
  if (begun.length > 0) drawRequest(svg, layout, layout.places[begun[0].node]);
  else if (recording.earlierCall?.to < Infinity) begun.push({ ...recording.earlierCall, to: 0 });
  svg.append(
    drawn("rect", { class: "client", x: x - 38, y: y - 16, width: 76, height: 32, rx: 4 }),
    drawn("text", { class: "title plain", x, y: y + 5, "text-anchor": "middle" }, "client"),
  );
  const [maxLines, maxLetters] = isBeside ? [3, 23] : [1, 39];
  const lines = begun.slice(0, maxLines).flatMap((call) => {
    const [words, style] = stateOfCall(call, time);
    const parts = isBeside ? words.match(/\S.{0,21}(?= |$)|\S+/g) : [words];
    const kept = [...parts.slice(0, maxLines - 1), parts.slice(maxLines - 1).join(" ")];
    return kept.filter((part) => part !== "").map((part) => [shortened(part, maxLetters), style]);
  });
  for (const [at, [words, style]] of lines.slice(0, maxLines).entries()) {
    const place = isBeside ? { x: 2, y: y + 35 + 17 * at } : { x: x + 46, y: y + 5 };
    svg.append(drawn("text", { class: style, ...place }, words));
  }
}

// Draws a moment of a recording, or the present, which is a recording without messages. `data-sides` tells where the
// nodes stand.
export function drawStage(svg, recording, pace, time) {
  const sides = sidesOf(recording, time);
  const layout = layoutOf(svg, sides, recording.isLesson);
  const { width, places } = layout;
  svg.replaceChildren();
  drawSides(svg, recording, layout, time);
  if (!recording.isLesson) drawZones(svg, recording.nodes, places);
  const marks = drawLinks(svg, recording, places, time);
  if (recording.isLesson) drawClient(svg, recording, layout, time);
  drawMessages(svg, recording, pace, layout, marks, time);
  drawGates(svg, recording, layout, time);
  for (const [node, place] of places.entries()) drawNode(svg, recording, place, node, time);
  const bottom = drawLogs(svg, recording, time, { top: layout.bottom, width });
  svg.setAttribute("viewBox", `0 0 ${width} ${bottom}`);
  if (svg.dataset.sides !== JSON.stringify(sides)) svg.dataset.sides = JSON.stringify(sides);
}
