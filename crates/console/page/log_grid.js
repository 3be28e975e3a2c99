// Draws the logs of all nodes as one grid: a row for each node, and a column for each index. A node's queue stands
// at the end of its row, or below it in a narrow picture.

import { drawn } from "./elements.js";
import { deed, FIRST, isSetup } from "./moments.js";

const CELL = { height: 30, gap: 4 };
// The bar below the entries that are on disk.
const DISK = { height: 4, gap: 2 };
// The label with the term of an entry, which sits on its corner.
const BADGE = 8;
const ROW_HEIGHT = CELL.height + DISK.gap + DISK.height + BADGE + 1;
// The columns with the state of each node. "yours" is the commit index by a student's rule. The term is drawn at the
// node.
const STATE = { heads: ["vote", "commit", "yours", "match"], width: 58 };
// The widths of a node's name, and of the mark for entries that are left out.
const ROW_NAME = 34;
const GAP_WIDTH = 20;
// The room of a node's queue: a column in a wide picture, and a row in a narrow one.
const QUEUE = { width: 212, row: 29, label: 56 };
// A message in a queue, whose width depends on its letters.
const QUEUED = { height: 24, letter: 8, padding: 14, longest: 10 };
// The room for the number of the messages that are left out.
const OVERFLOW_WIDTH = 28;
// The shown entries are chosen among this many.
const CANDIDATE_ENTRIES = 60;
const TERM_COLOURS = 8;

export const termColour = (term) => (term === 0 ? "old" : `term-${term % TERM_COLOURS}`);

export function shortened(words, maxLength) {
  const characters = [...words];
  return characters.length > maxLength ? `${characters.slice(0, maxLength - 1).join("")}…` : words;
}

// The indexes of the entries worth showing, in order: requests of clients, and the first entry of the newest term.
function shownIndexes(recording, last, time, maxEntries) {
  let newest = 0;
  const isShown = (index) => {
    const entries = recording.nodes.map((_, node) => recording.entry(node, index, time));
    const known = entries.filter((entry) => entry !== null);
    if (known.some(({ command }) => command !== FIRST && !isSetup(command))) return true;
    // The first entry of a term says nothing new once there is a later one, unless it replaces another entry.
    const terms = known.filter(({ command }) => command === FIRST).map(({ term }) => term);
    const isNewest = terms.some((term) => term > newest);
    newest = Math.max(newest, ...terms);
    if (isNewest || terms.length === 0) return isNewest;
    const isConflicting = (it) => it.index === index && ![0, terms[0]].includes(it.term);
    const hadConflict = (all) => all.some((it) => it.at <= time && isConflicting(it));
    return known.some(isConflicting) || (recording.entries ?? []).some(hadConflict);
  };
  const length = Math.min(
    last - (recording.hiddenEntries ?? 0),
    recording.knownEntries ?? CANDIDATE_ENTRIES,
  );
  const latest = Array.from({ length: Math.max(0, length) }, (_, at) => last - at);
  const shown = latest.filter(isShown);
  // A new cluster has only entries that set it up, so these are shown instead.
  if (shown.length === 0 && !recording.isLesson) shown.push(...latest.slice(0, maxEntries));
  return shown.sort((a, b) => a - b);
}

/** The first entry that a lesson's step copies to a node that is behind, if the step ends before the newest of the `indexes`.
 * The picture begins there, since the latest entries would not show what happens.
 * @type {(recording: import("./recording.js").Recording, indexes: number[]) => number} */
function firstCaughtUp({ isLesson, entries, start }, indexes) {
  const copied = isLesson ? entries.flat().filter(({ at }) => at > start) : [];
  const shown = indexes.filter((index) => copied.some((it) => it.index === index));
  const isBehind = shown.length > 0 && copied.every(({ index }) => index < indexes.at(-1));
  return isBehind ? shown[0] : Infinity;
}

// The lines of an entry's label. There is one, or during joint consensus one for each set of voters.
function entryLines(recording, { term, index, command }) {
  const name = recording.names.get(`${term}:${index}`);
  if (name !== undefined) return [name];
  if (command === "") return ["?"];
  if (command === FIRST) return [recording.shows.includes("term") ? `term ${term}` : "elected"];
  const sets = command.startsWith("members ") ? command.split(" ").slice(1) : [];
  const voters = sets.map((set) =>
    set.length > 5 ? `${set.split(",").length} voters` : `vote ${set}`,
  );
  return voters.length > 0 ? voters : [deed(command)];
}

// A node's entry at an index. If it is older than the node's recording (term 0) and committed, another node's copy is
// used, since a committed entry is the same on all nodes.
function entryOf(recording, node, index, time) {
  const isCommitted = (at) => recording.positions(at, time).committed >= index;
  const own = recording.entry(node, index, time);
  if (own?.term === 0 && recording.damage?.(node, time) === "destroy-disk") return null;
  if (own?.term !== 0 || !isCommitted(node)) return own;
  const all = recording.nodes.map((_, at) => isCommitted(at) && recording.entry(at, index, time));
  return all.find((entry) => entry?.term > 0) ?? own;
}

function drawEntry(row, recording, [node, index], time, box) {
  const entry = entryOf(recording, node, index, time);
  const isPurged = index <= (recording.purged?.(node, time) ?? 0);
  const isCommitted = entry !== null && recording.isCommitted(entry, time);
  const state = isPurged
    ? "old purged"
    : entry === null
      ? "missing"
      : `${termColour(entry.term)} ${isCommitted ? "committed" : ""}`;
  const subject = { "data-log": node, "data-index": index };
  row.append(
    drawn("rect", { class: `entry ${state}`, ...subject, ...box, height: CELL.height, rx: 7 }),
  );
  if (entry === null) return;
  const lines = isPurged ? ["snapshot"] : entryLines(recording, entry);
  const { durable } = recording.positions(node, time);
  const isInMemory = index > durable;
  if (index <= durable) {
    const y = box.y + CELL.height + DISK.gap;
    row.append(drawn("rect", { class: "disk", ...box, y, height: DISK.height, rx: 2 }));
  }
  if (isInMemory) lines.splice(1, 1, "in memory");
  for (const [at, line] of lines.entries()) {
    const y = box.y + (lines.length === 1 ? 20 : 13 + 13 * at);
    const place = { x: box.x + box.width / 2, y, "text-anchor": "middle" };
    row.append(
      drawn(
        "text",
        {
          class: isInMemory ? ["command", "memory"][at] : lines.length === 1 ? "command" : "sets",
          ...place,
        },
        shortened(line, 10),
      ),
    );
  }
  if (isPurged || entry.term === 0 || !recording.shows.includes("term")) return;
  const digits = String(entry.term);
  const width = BADGE + 10 * digits.length;
  const corner = { x: box.x - 3, y: box.y - BADGE, width, height: 2 * BADGE - 1, rx: BADGE - 1 };
  row.append(
    drawn("rect", { class: `badge ${termColour(entry.term)}`, ...corner }),
    drawn("text", { class: "on-leader of-term", x: corner.x + width / 2, y: box.y + 4.5 }, digits),
  );
}

/** The values below the heads of `STATE`. `match` is what the leader knows about the log of this node.
 * @type {(recording: import("./recording.js").Recording, node: number, time: number) => Record<string, string | number>} */
function stateOf(recording, node, time) {
  const matched = recording.matched(recording.leader(time), node, time);
  const leads = recording.role(node, time).role === "leader";
  const written = leads && recording.writtenCommits?.[node].findLast(({ at }) => at <= time);
  return {
    yours: written ? recording.number(written.index) : "",
    vote: recording.vote(node, time) ?? (recording.elections[node].length > 0 ? "–" : ""),
    commit: recording.number(recording.positions(node, time).committed),
    match: matched === undefined ? "" : recording.number(matched),
  };
}

/** Draws as many messages of a node's queue as fit between `left` and `right`, and counts the others.
 * @type {(row: Element, messages: { name: string, isHidden: boolean }[], box: { left: number, right: number, y: number }) => void} */
function drawNodeQueue(row, messages, { left, right, y }) {
  const note = (x, words) => drawn("text", { class: "note", x, y: y + 17 }, words);
  if (messages.length === 0) row.append(note(left, "empty"));
  let x = left;
  for (const [at, { name, isHidden }] of messages.entries()) {
    const words = shortened(name, QUEUED.longest);
    const width = QUEUED.padding + QUEUED.letter * [...words].length;
    if (x + width > right - (at + 1 < messages.length ? OVERFLOW_WIDTH : 0)) {
      row.append(note(x, `+${messages.length - at}`));
      return;
    }
    const box = { x, y, width, height: QUEUED.height, rx: QUEUED.height / 2 };
    const middle = { x: x + width / 2, y: y + 17, "text-anchor": "middle" };
    row.append(
      drawn("rect", { class: isHidden ? "item hidden" : "item", ...box }),
      drawn("text", { class: "command queued", ...middle }, words),
    );
    x += width + CELL.gap;
  }
}

/** Draws the queue of each running node into its row, with a label for the column or for each row.
 * @type {(rows: Element[], recording: import("./recording.js").Recording, time: number, grid: { width: number, rowTop: (node: number) => number }) => void} */
function drawNodeQueues(rows, recording, time, { width, rowTop }) {
  const isBeside = width > 500;
  const label = (x, y) => drawn("text", { class: "note", x, y }, "queue");
  const left = isBeside ? width - QUEUE.width + 2 * CELL.gap : ROW_NAME + QUEUE.label;
  if (isBeside) rows[0].before(label(left, rowTop(0) - 12));
  for (const [node, row] of rows.entries()) {
    if (recording.role(node, time).role === "down") continue;
    const y = rowTop(node) + (isBeside ? 3 : ROW_HEIGHT - BADGE + 1);
    if (!isBeside) row.append(label(ROW_NAME, y + 17));
    drawNodeQueue(row, recording.queue(node, time), { left, right: width - 2, y });
  }
}

// Draws the grid below `top`, and returns where it ends.
export function drawLogs(svg, recording, time, { top, width }) {
  const heads = STATE.heads
    .filter((head) => recording.shows.includes(head))
    .slice(0, width > 500 ? 3 : 2);
  const [maxEntries, cellWidth] = width > 500 ? [7, 94] : [4, 82];
  const hasQueues = recording.shows.includes("queue");
  const right = hasQueues && width > 500 ? width - QUEUE.width : width;
  const rowHeight = hasQueues && width <= 500 ? ROW_HEIGHT + QUEUE.row : ROW_HEIGHT;
  // The index after which the picture begins.
  const before = recording.hiddenEntries ?? 0;
  const last = Math.max(...recording.nodes.map((_, node) => recording.positions(node, time).last));
  const indexes = shownIndexes(recording, last, time, maxEntries);
  // An empty log shows an empty cell for its first entry.
  if (indexes.length === 0 && (last <= before || recording.nodes.length === 1) && before < Infinity)
    indexes.push(before + 1);
  const note = (x, y, text, style = "note of-log") =>
    drawn("text", { class: style, x, y, "text-anchor": "middle" }, text);
  const rowTop = (node) => top + 28 + node * rowHeight;
  const rows = recording.nodes.map((_, node) =>
    drawn(
      "g",
      { class: recording.role(node, time).role === "down" ? "is-down" : null },
      drawn(
        "text",
        {
          class: recording.damage?.(node, time) ? "title bad" : "title",
          x: 0,
          y: rowTop(node) + 21,
        },
        recording.name(node),
      ),
    ),
  );
  svg.append(...rows);
  let x = ROW_NAME + heads.length * STATE.width;
  const gaps = () =>
    [...indexes, last + 1].filter((index, at) => index > (indexes[at - 1] ?? before) + 1).length;
  const first = firstCaughtUp(recording, indexes);
  const isTooWide = () =>
    x + indexes.length * (cellWidth + CELL.gap) + gaps() * GAP_WIDTH > right + CELL.gap;
  while (indexes.length > maxEntries || (indexes.length > 0 && isTooWide()))
    indexes.splice(indexes[0] < first ? 0 : -1, 1);
  // Labels a gap with the numbers of its entries, so that a commit index can be found among the columns. Only in
  // lessons are the numbers short enough.
  const drawGapLabel = (from, to) => {
    if (!recording.isLesson) return;
    const words = [...new Set([from, to].map((index) => recording.number(index)))].join("–");
    const middle = Math.min(x + (GAP_WIDTH - CELL.gap) / 2, right - 4 * words.length);
    svg.append(note(middle, top + 16, words));
  };
  const column = (at) => ROW_NAME + (at + 0.5) * STATE.width - CELL.gap;
  svg.append(...heads.map((head, at) => note(column(at), top + 16, head, "note")));
  if (heads.length === 0) svg.append(note(12, top + 16, "log", "note"));
  for (const [node, row] of rows.entries()) {
    const known = recording.isUnknown(node) ? [] : heads;
    const state = known.length > 0 ? stateOf(recording, node, time) : {};
    const values = known.map((head) => state[head]);
    const y = rowTop(node);
    row.append(
      ...values.map((value, at) =>
        drawn("text", { x: column(at), y: y + 21, "text-anchor": "middle" }, value),
      ),
      drawn("rect", { class: "subject", "data-log": node, x: 0, y, width: x, height: CELL.height }),
    );
  }
  for (const [at, index] of indexes.entries()) {
    if (index > (indexes[at - 1] ?? before) + 1) {
      for (const [node, row] of rows.entries())
        row.append(note(x + (GAP_WIDTH - CELL.gap) / 2, rowTop(node) + 19, "…"));
      if (at > 0) drawGapLabel(indexes[at - 1] + 1, index - 1);
      x += GAP_WIDTH;
    }
    svg.append(note(x + cellWidth / 2, top + 16, String(recording.number(index))));
    for (const [node, row] of rows.entries()) {
      if (!recording.isUnknown?.(node))
        drawEntry(row, recording, [node, index], time, {
          x,
          y: rowTop(node),
          width: cellWidth,
        });
    }
    x += cellWidth + CELL.gap;
  }
  for (const [node, row] of rows.entries()) {
    if (recording.positions(node, time).last > indexes.at(-1))
      row.append(note(x + (GAP_WIDTH - CELL.gap) / 2, rowTop(node) + 19, "…"));
  }
  if (last > indexes.at(-1)) drawGapLabel(indexes.at(-1) + 1, last);
  if (hasQueues) drawNodeQueues(rows, recording, time, { width, rowTop });
  return rowTop(rows.length);
}
