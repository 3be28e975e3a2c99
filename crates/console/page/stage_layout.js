// The places of nodes, of their texts and of links in the picture of a cluster.

// The radius of a node with its timer.
export const RING = 31;
// The height of each node's row when the nodes are in one column.
const ROW = 84;
// The height of the two lines of text above or below a node.
const NAME_HEIGHT = 38;
// The room of a client: beside the nodes in a wide picture, and below them in a narrow one.
const CLIENT = { width: 200, height: 40 };
// The distance of neighbours in a row, if there is room for it.
const PITCH = 190;

/** The nodes that reach each other, if only one way or through others. A cluster without a full cut has one side.
 * @type {(recording: any, time: number) => number[][]} */
export function sidesOf(recording, time) {
  const { nodes } = recording;
  const left = new Set(
    [...nodes.keys()].sort((a, b) => nodes[a].zone.localeCompare(nodes[b].zone)),
  );
  const order = [...left];
  const sides = [];
  for (const first of left) {
    const side = new Set([first]);
    for (const node of side) {
      left.delete(node);
      for (const other of left)
        if (!recording.isCut(node, other, time) || !recording.isCut(other, node, time))
          side.add(other);
    }
    sides.push(order.filter((node) => side.has(node)));
  }
  return sides;
}

// The number of nodes of a side in its upper row.
const upperRowCount = (count) => (count === 3 ? 1 : Math.ceil(count / 2));

/** Two rows that bend towards each other, so that no link runs behind a node. Texts stand outside of them.
 * @type {(count: number, frame: { left: number, right: number }, rows: number[]) => any[]} */
function inRows(count, { left, right }, [top, bottom]) {
  const upper = upperRowCount(count);
  return Array.from({ length: count }, (_, at) => {
    const isUpper = at < upper;
    const [place, length] = isUpper ? [at, upper] : [at - upper, count - upper];
    const fromMiddle = place - (length - 1) / 2;
    const x = (left + right) / 2 + fromMiddle * Math.min(PITCH, (right - left) / length);
    const bend = length > 2 ? 42 * (fromMiddle / ((length - 1) / 2)) ** 2 : 0;
    const y = isUpper ? top + bend : bottom - bend;
    return { x, y, name: [x, isUpper ? y - RING - 23 : y + RING + 16, "middle"], isUpper };
  });
}

// Puts all nodes in one column, for a screen that is too narrow for two long rows.
function inColumn(sides, width) {
  const order = sides.flat();
  const places = order.map((_, node) => {
    const y = ROW * (order.indexOf(node) + 0.5);
    return { x: 80, y, name: [130, y - 4, "start"], bend: 1, side: 0 };
  });
  const height = ROW * order.length;
  return { width, height, places, frames: [], lane: null };
}

function inSides(sides, width, start, isNarrow) {
  const count = sides.flat().length;
  const head = count === 1 ? 0 : isNarrow ? 43 : 29;
  const top = head + NAME_HEIGHT + RING;
  const depth = count === 1 ? 0 : count <= 4 ? 96 : count === 5 ? 132 : 176;
  const needs = sides.map(({ length }) => Math.max(upperRowCount(length), length === 3 ? 2 : 1));
  const unit = (width - start) / needs.reduce((sum, need) => sum + need);
  const places = [];
  let right = start;
  const frames = sides.map((nodes, side) => {
    const frame = { nodes, left: right, right: right + unit * needs[side] };
    right = frame.right;
    // In narrow sides, single nodes alternate between the upper and the lower row, so that their texts do not overlap.
    const isLow = nodes.length === 1 && unit < 125 && side % 2 === 1;
    const own = inRows(isLow ? 2 : nodes.length, frame, [top, top + depth]).slice(isLow ? 1 : 0);
    for (const [at, node] of nodes.entries()) places[node] = { ...own[at], side };
    return frame;
  });
  const height = top + depth + RING + (count === 1 ? 14 : NAME_HEIGHT);
  // The line between the rows, on which requests of clients run.
  const lane = top + (count === 5 ? 87 : depth / 2);
  return { width, height, places, frames, lane };
}

// The point at this `share` of the way from node `a` to `b`. In a column, the way bends around the nodes in between.
export function between(places, a, b, share) {
  const [from, to] = [places[a], places[b]];
  const bend = from.bend && Math.abs(from.y - to.y) > ROW ? -112 : 0;
  return {
    x: from.x + (to.x - from.x) * share + bend * 4 * share * (1 - share) * 0.5,
    y: from.y + (to.y - from.y) * share,
  };
}

/** All pairs of nodes.
 * @type {(places: unknown[]) => number[][]} */
export const pairsOf = (places) =>
  places.flatMap((_, a) => places.slice(a + 1).map((__, at) => [a, a + 1 + at]));

// Whether a picture is narrow. A hidden one has no width yet, so the window's width is used.
export const isNarrowStage = (svg) => (svg.clientWidth || innerWidth) < 520;

/** A place for each node, a frame for each side, and the middle of the client, if there is one. The nodes end at
 * `height`, and the client at `bottom`.
 * @type {(svg: Element, sides: number[][], hasClient: boolean) => any} */
export function layoutOf(svg, sides, hasClient) {
  const isNarrow = isNarrowStage(svg);
  const count = sides.flat().length;
  // Beside another picture, a smaller width keeps the letters large.
  const isHalf = svg.closest(".contrast") !== null;
  const width = isNarrow ? 440 : count === 1 ? 560 : isHalf ? 720 : 860;
  const isBeside = hasClient && (!isNarrow || count === 1);
  const layout =
    isNarrow && count > 6
      ? inColumn(sides, width)
      : inSides(sides, width, isBeside ? CLIENT.width : 0, isNarrow);
  if (!hasClient) return { ...layout, bottom: layout.height };
  const client = isBeside
    ? { x: 40, y: layout.lane, isBeside }
    : { x: 40, y: layout.height + CLIENT.height / 2, isBeside };
  return { ...layout, client, bottom: Math.max(layout.height, client.y + (isBeside ? 74 : 20)) };
}
