// Draws the cluster at one moment of a recording: nodes in their zones, their logs, and the messages between them.

import { drawn } from "./elements.js";
import { deed, FIRST, isSetup } from "./moments.js";

const RADIUS = 34;
const RING = 42;
const BOX = { width: 66, height: 36, gap: 4 };
// How many entries of each log are shown, and among how many they are chosen.
const ENTRIES = 3;
const LOOKED_AT = 60;
const LOG_WIDTH = ENTRIES * (BOX.width + BOX.gap);
// A message that does not arrive is seen for so long, in milliseconds of the replay.
const LOST_MILLIS = 1500;
const TERM_COLOURS = 4;
// The height of a node on a narrow screen.
const ROW = 156;

const colour = (term) => (term === 0 ? "old" : `term-${term % TERM_COLOURS}`);

// More than three nodes lie on a ring, so that no link runs behind another node. Their logs are outside.
function ring(count) {
  const [across, down] = [165, 60 + 18 * count];
  const middle = down + 145;
  const places = Array.from({ length: count }, (_, at) => {
    const angle = (2 * Math.PI * at) / count - Math.PI / 2;
    const [x, y] = [430 + across * Math.cos(angle), middle + down * Math.sin(angle)];
    const [left, right] = [x - RING - 12, x + RING + 12];
    const call = [right, y + 5, "start"];
    if (Math.abs(Math.cos(angle)) < 0.1) {
      const isTop = y < middle;
      const name = [x, isTop ? y - 128 : y + 66, "middle"];
      return { x, y, name, log: [x - LOG_WIDTH / 2, isTop ? y - 86 : y + 106], call };
    }
    if (x > 430)
      return {
        x,
        y,
        name: [right, y - 20, "start"],
        log: [right, y + 22],
        call: [right, y - 42, "start"],
      };
    const log = [left - LOG_WIDTH + BOX.gap, y + 22];
    return { x, y, name: [left, y - 20, "end"], log, call: [left, y - 42, "end"] };
  });
  return { width: 860, height: middle + down + (count % 2 === 0 ? 150 : 70), places };
}

// The places of nodes and of their logs. Narrow screens have one node below the other.
function layout(count, isNarrow) {
  if (isNarrow) {
    const places = Array.from({ length: count }, (_, at) => ({
      x: 70,
      y: 92 + ROW * at,
      name: [128, 62 + ROW * at, "start"],
      call: [4, 34 + ROW * at, "start"],
      log: [128, 108 + ROW * at],
      box: [0, ROW * at + 4, 380, ROW - 8],
      label: [370, ROW * at + 24, "end"],
      bend: 1,
    }));
    return { width: 380, height: ROW * count, places };
  }
  if (count === 3) {
    const below = (x, call, label) => ({
      box: [x - 120, 276, 240, 212],
      label,
      x,
      y: 330,
      name: [x, 398, "middle"],
      log: [x - LOG_WIDTH / 2, 440],
      call,
    });
    return {
      width: 860,
      height: 490,
      places: [
        {
          x: 430,
          y: 92,
          name: [492, 66, "start"],
          log: [524, 118],
          call: [368, 60, "end"],
          box: [376, 24, 372, 146],
          label: [738, 44, "end"],
        },
        below(170, [4, 268, "start"], [60, 296, "start"]),
        below(690, [856, 268, "end"], [800, 296, "end"]),
      ],
    };
  }
  return ring(count);
}

// A point of the way between two nodes. Where nodes lie below each other, ways pass those between them.
function between(places, a, b, share) {
  const [from, to] = [places[a], places[b]];
  const bend = from.bend && Math.abs(from.y - to.y) > ROW ? -56 : 0;
  return {
    x: from.x + (to.x - from.x) * share + bend * 4 * share * (1 - share) * 0.5,
    y: from.y + (to.y - from.y) * share,
  };
}

// A box around each node where there is room for one, or else one shape behind all nodes of a zone.
function drawZones(svg, nodes, places) {
  for (const zone of new Set(nodes.map((node) => node.zone))) {
    const own = places.filter((_, node) => nodes[node].zone === zone);
    const shape = { class: "zone", "data-zone": zone };
    if (own[0].box === undefined) {
      svg.append(
        drawn("polygon", {
          ...shape,
          points: [...own, own[0]].map(({ x, y }) => `${x},${y}`).join(" "),
        }),
      );
      continue;
    }
    for (const {
      box: [x, y, width, height],
      label: [left, top, anchor],
    } of own) {
      svg.append(
        drawn("rect", { ...shape, x, y, width, height, rx: 12 }),
        drawn("text", { class: "note", x: left, y: top, "text-anchor": anchor }, `zone ${zone}`),
      );
    }
  }
}

function drawLinks(svg, recording, places, time) {
  const pairs = places.flatMap((_, a) => places.slice(a + 1).map((__, at) => [a, a + 1 + at]));
  for (const [a, b] of pairs) {
    const isCut = recording.isCut(a, b, time) || recording.isCut(b, a, time);
    const points = Array.from({ length: 13 }, (_, at) => between(places, a, b, at / 12));
    const line = points.map(({ x, y }) => `${x.toFixed(1)},${y.toFixed(1)}`).join(" ");
    const isSlow = recording.isSlow?.(a, b) ?? false;
    const state = isCut ? "way cut" : isSlow ? "way slow" : "way";
    const names = `${recording.name(a)}-${recording.name(b)}`;
    svg.append(
      drawn("polyline", { class: state, points: line, "data-link": names }),
      // Easier to hit than the line itself.
      drawn("polyline", { class: "grip", points: line, "data-link": names }),
    );
    const middle = points[6];
    if (isCut) svg.append(drawn("text", { class: "cut-mark", x: middle.x, y: middle.y + 9 }, "✕"));
  }
}

// What a message says, as short as possible; "" for one that only says that somebody is there.
function label(recording, message) {
  if (message.isVote) {
    if (!message.isReply) return "vote for me?";
    return message.words === "granted" ? "yes" : "no";
  }
  if (message.kind === "append answer") return "on disk";
  if (message.entries === null) return "";
  const { from, to } = message.entries;
  const name = recording.names.get(`${message.term}:${to}`);
  // In a lesson, only its own messages matter.
  if (name !== undefined || recording.names.size > 0) return name ?? "";
  return from === to ? `entry ${to}` : `entries ${from}–${to}`;
}

// How far a message is on its way; null if it is not.
function progressOf(recording, pace, message, time) {
  const { from, to, sent, received } = message;
  const waited = recording.isCut(from, to, sent);
  // Most messages arrived long ago.
  if (time < sent || (received !== null && time > received)) return null;
  const now = pace.toReplay(time);
  const left = pace.toReplay(sent);
  if (received === null || waited) {
    // It comes as far as the cut, and waits there until it is mended.
    const isHeld = received === null || time < received;
    const isForgotten =
      received === null && !recording.isCut(from, to, time) && now - left > LOST_MILLIS;
    if (!isHeld || isForgotten) return null;
    return { share: Math.min(0.42, ((now - left) / 700) * 0.42), isHeld: true };
  }
  return { share: (now - left) / Math.max(1, pace.toReplay(received) - left), isHeld: false };
}

function drawMessages(svg, recording, pace, places, time) {
  const held = new Set();
  const said = [];
  for (const message of recording.messages) {
    if (message.sent > time) break;
    const { from, to } = message;
    const isSmall = !message.isVote && message.entries === null && message.kind !== "append answer";
    const way = progressOf(recording, pace, message, time);
    // Whoever asks in vain for votes does so again and again.
    if (way === null || (way.isHeld && message.isVote)) continue;
    // Of all that waits at a cut, one is enough.
    const key = `${from}-${to}-${isSmall}`;
    if (way.isHeld && held.has(key)) continue;
    if (way.isHeld) held.add(key);
    const { x, y } = between(places, from, to, way.share);
    const what = message.isVote ? "vote" : colour(message.term || recording.role(from, time).term);
    svg.append(
      drawn("circle", {
        class: `message ${isSmall ? "small" : what}`,
        cx: x,
        cy: y,
        r: isSmall ? 4 : 9,
      }),
    );
    const words = isSmall ? "" : label(recording, message);
    // Of two that would cover each other, one is legible.
    const isFree = !said.some((other) => Math.abs(other.x - x) < 100 && Math.abs(other.y - y) < 18);
    if (words === "" || !isFree) continue;
    said.push({ x, y });
    svg.append(drawn("text", { class: "says", x: x + 13, y: y + 5 }, words));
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
  candidate: "asks for votes",
  learner: "has no vote",
  down: "no answer",
};

function drawNode(svg, recording, place, node, time) {
  const { role, term, isAlone } = recording.role(node, time);
  const left = recording.patience(node, time);
  const [x, y] = [place.x, place.y];
  svg.append(
    drawn("circle", {
      class: `body ${role} ${colour(term)}`,
      "data-node": recording.name(node),
      cx: x,
      cy: y,
      r: RADIUS,
    }),
  );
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
        class: `title ${role === "leader" ? "on-leader" : ""}`,
        x,
        y: y + 6,
        "text-anchor": "middle",
      },
      recording.name(node),
    ),
  );
  const [nameX, nameY, anchor] = place.name;
  const votes =
    role === "candidate" ? `: ${recording.votes(node, time)} of ${recording.nodes.length}` : "";
  const isOld = role === "leader" && isOldLeader(recording, node, time);
  const isNew = term === 0 && role === "follower";
  const shown = isAlone
    ? "leader without majority"
    : isOld
      ? "old leader"
      : isNew
        ? "is starting"
        : ROLES[role];
  svg.append(
    drawn(
      "text",
      { class: "title", x: nameX, y: nameY, "text-anchor": anchor },
      `${shown}${votes}`,
    ),
    drawn(
      "text",
      { class: "note", x: nameX, y: nameY + 18, "text-anchor": anchor },
      [
        recording.isUnknown?.(node) ? [] : `term ${term}`,
        place.box ? [] : `zone ${recording.nodes[node].zone}`,
      ]
        .flat()
        .join(" · "),
    ),
  );
}

// Short enough for a box.
const fit = (words) => (words.length > 7 ? `${words.slice(0, 6)}…` : words);

// The latest entries that somebody has asked for.
function shownIndexes(recording, last, time) {
  let newest = 0;
  const isShown = (index) => {
    const entries = recording.nodes.map((_, node) => recording.entry(node, index, time));
    const known = entries.filter((entry) => entry !== null);
    if (known.some(({ command }) => command !== FIRST && !isSetup(command))) return true;
    // The first entry of a term says nothing new once there is a later one, unless it replaces another entry.
    const terms = known.filter(({ command }) => command === FIRST).map(({ term }) => term);
    const isNewest = terms.some((term) => term > newest);
    newest = Math.max(newest, ...terms);
    return isNewest || (terms.length > 0 && known.some(({ term }) => term !== terms[0]));
  };
  const length = Math.min(last, recording.knownEntries ?? LOOKED_AT);
  const latest = Array.from({ length }, (_, at) => last - at);
  const shown = [];
  for (const index of latest) {
    if (shown.length < ENTRIES && isShown(index)) shown.push(index);
  }
  // A new cluster has nothing else.
  if (shown.length === 0) shown.push(...latest.slice(0, ENTRIES));
  return shown.sort((a, b) => a - b);
}

function drawLogs(svg, recording, places, time) {
  const positions = places.map((_, node) => recording.positions(node, time));
  const indexes = shownIndexes(recording, Math.max(...positions.map(({ last }) => last)), time);
  places.forEach(({ log: [start, top], name: [, , anchor] }, node) => {
    if (recording.isUnknown?.(node)) return;
    const free = (ENTRIES - indexes.length) * (BOX.width + BOX.gap);
    const left = start + free * { start: 0, middle: 0.5, end: 1 }[anchor];
    for (const [at, index] of indexes.entries()) {
      const x = left + at * (BOX.width + BOX.gap);
      const entry = recording.entry(node, index, time);
      const isCommitted = entry !== null && recording.isCommitted(entry, time);
      const state =
        entry === null ? "missing" : `${colour(entry.term)} ${isCommitted ? "committed" : ""}`;
      svg.append(
        drawn(
          "text",
          { class: "note", x: x + BOX.width / 2, y: top - 5, "text-anchor": "middle" },
          String(index),
        ),
        drawn("rect", {
          class: `entry ${state}`,
          x,
          y: top,
          width: BOX.width,
          height: BOX.height,
          rx: 7,
        }),
      );
      if (entry === null) continue;
      const isFirst = entry.command === FIRST;
      const name =
        recording.names.get(`${entry.term}:${index}`) ??
        (isFirst ? `term ${entry.term}` : deed(entry.command));
      svg.append(
        drawn(
          "text",
          { class: "command", x: x + BOX.width / 2, y: top + 23, "text-anchor": "middle" },
          fit(name),
        ),
      );
    }
  });
}

// What clients wait for, at the node that they ask: the last two.
function drawCalls(svg, recording, places, time) {
  for (const [node, { call: place }] of places.entries()) {
    const [x, y, anchor] = place;
    const begun = recording.calls.filter((call) => call.node === node && call.from <= time);
    for (const [line, { text, to, answer, isGood }] of begun.slice(-2).reverse().entries()) {
      const isOver = time >= to;
      const state = isOver ? (isGood ? "good" : "bad") : "";
      const words = `${text}: ${isOver ? answer : "waits …"}`;
      const at = { x, y: y - 19 * line, "text-anchor": anchor };
      svg.append(drawn("text", { class: `call ${state}`, ...at }, words));
    }
  }
}

// Draws a moment of a recording, or the present, which is a recording without messages.
export function drawStage(svg, recording, pace, time) {
  const {
    width,
    height,
    places: free,
  } = layout(
    recording.nodes.length,
    // It has no width yet when it is drawn before it is shown.
    (svg.clientWidth || innerWidth) < 560,
  );
  // Nodes of a zone lie beside each other.
  const { nodes } = recording;
  const byZone = [...nodes].sort((a, b) => a.zone.localeCompare(b.zone));
  const places = nodes.map((node) => free[byZone.indexOf(node)]);
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.replaceChildren();
  drawZones(svg, nodes, places);
  drawLinks(svg, recording, places, time);
  drawMessages(svg, recording, pace, places, time);
  for (const [node, place] of places.entries()) drawNode(svg, recording, place, node, time);
  drawLogs(svg, recording, places, time);
  drawCalls(svg, recording, places, time);
}
