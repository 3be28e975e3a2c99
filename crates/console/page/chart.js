// Draws curves over time. Periods such as faults can be shaded.

import { drawn } from "./elements.js";

const HEIGHT = 130;
const MARGIN = { left: 42, right: 6, top: 8, bottom: 20 };
const STEPS = [2, 4, 6, 10];

// The top of an axis: the next round number from `value` on whose half is a whole number too.
export function ceiling(value) {
  const size = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return size * STEPS.find((step) => step * size >= value);
}

// Splits a curve at its unknown values.
function segments(values) {
  const found = [[]];
  for (const point of values) {
    if (point[1] === null) found.push([]);
    else found.at(-1).push(point);
  }
  return found.filter((part) => part.length > 0);
}

const pointsAttribute = (points) =>
  points.map(([x, y]) => `${x.toFixed(1)},${y.toFixed(1)}`).join(" ");

// Times are milliseconds. A curve is { class, values: [[time, value or null]] }; a shade is { from, to }.
export function drawChart(svg, { from, to, curves, shades = [], time }) {
  const width = Math.max(200, svg.clientWidth || 420);
  const right = width - MARGIN.right;
  const bottom = HEIGHT - MARGIN.bottom;
  const highest = ceiling(Math.max(0, ...curves.flatMap(({ values }) => values.map(([, y]) => y))));
  const x = (at) => MARGIN.left + ((at - from) / Math.max(1, to - from)) * (right - MARGIN.left);
  const y = (value) => bottom - (value / highest) * (bottom - MARGIN.top);
  svg.setAttribute("viewBox", `0 0 ${width} ${HEIGHT}`);
  const shadeRects = shades.map((shade) => {
    const [left, end] = [Math.max(from, shade.from), Math.min(to, shade.to)];
    const size = { width: Math.max(1, x(end) - x(left)), height: bottom - MARGIN.top };
    return drawn("rect", { class: "shade", x: x(left), y: MARGIN.top, ...size });
  });
  const levels = [0, 0.5, 1].flatMap((share) => {
    const value = highest * share;
    const at = y(value);
    return [
      drawn("line", { x1: MARGIN.left, x2: right, y1: at, y2: at }),
      drawn("text", { x: MARGIN.left - 6, y: at + 4, "text-anchor": "end" }, String(value)),
    ];
  });
  const times = [
    [from, "start"],
    [(from + to) / 2, "middle"],
    [to, "end"],
  ].map(([at, anchor]) =>
    drawn("text", { x: x(at), y: HEIGHT - 5, "text-anchor": anchor }, time(at)),
  );
  const drawnCurves = curves.flatMap(({ class: name, values }) => {
    const points = values.map(([at, value]) => [x(at), value === null ? null : y(value)]);
    return segments(points).map((part) =>
      drawn("polyline", { class: name, points: pointsAttribute(part) }),
    );
  });
  svg.replaceChildren(...shadeRects, ...levels, ...times, ...drawnCurves);
}
