// The load of the lab as a curve. Faults are shaded, and beside each stands how long no send was acknowledged.

import { drawChart } from "./chart.js";
import { cluster, faults } from "./cluster.js";
import { byId, element, keep, say } from "./elements.js";
import { clock } from "./times.js";

const SHOWN_MILLIS = 60_000;
const INTERVAL_MILLIS = 500;
// What a fault causes may end a little later than the fault.
const AFTER_MILLIS = 3000;
const MOST_FAULTS = 5;

// Faults since this page was opened: { number, words, from, to }, of which `to` is null as long as it is active.
const known = [];

function noteFaults(now) {
  const active = faults();
  for (const { number, words } of active) {
    if (!known.some((fault) => fault.number === number && fault.to === null))
      known.push({ number, words, from: now, to: null });
  }
  for (const fault of known) {
    if (fault.to === null && !active.some(({ number }) => number === fault.number)) fault.to = now;
  }
  if (known.length > MOST_FAULTS) known.shift();
}

// The longest time without an acknowledged send that begins or ends between two moments.
export function longestGap(times, from, to) {
  let longest = 0;
  let last = times.findLast((at) => at <= from) ?? from;
  for (const at of times) {
    if (at <= from) continue;
    longest = Math.max(longest, at - last);
    last = at;
    if (at > to) return longest;
  }
  return Math.max(longest, to - last);
}

// Times are those of acknowledged sends, in order.
export function drawLoadChart(times) {
  const now = Date.now();
  if (cluster.connected) noteFaults(now);
  const count = SHOWN_MILLIS / INTERVAL_MILLIS;
  const to = Math.floor(now / INTERVAL_MILLIS) * INTERVAL_MILLIS;
  const from = to - SHOWN_MILLIS;
  const counts = new Array(count).fill(0);
  for (const at of times) {
    const place = Math.floor((at - from) / INTERVAL_MILLIS);
    if (place >= 0 && place < count) counts[place] += 1;
  }
  const first = times[0] ?? now;
  const values = counts.map((sent, place) => {
    const at = from + (place + 1) * INTERVAL_MILLIS;
    return [at, at < first ? null : (sent * 1000) / INTERVAL_MILLIS];
  });
  const shades = known.map((fault) => ({ from: fault.from, to: fault.to ?? now }));
  drawChart(byId("load-curve"), {
    from,
    to,
    curves: [{ class: "sent", values }],
    shades,
    time: clock,
  });
  keep(
    byId("load-gaps"),
    [...known].reverse(),
    (fault) => fault.from,
    () => element("li"),
    (item, fault) => {
      const end = Math.min(now, (fault.to ?? now) + AFTER_MILLIS);
      const gap = (longestGap(times, fault.from, end) / 1000).toFixed(1);
      say(item, `${fault.words}: at most ${gap} s without an acknowledged send`);
    },
  );
}
