// The load of the lab as a curve. Faults are shaded, and each is listed with its longest time without an acknowledged
// send.

import { drawChart } from "./chart.js";
import { byId, element, keep, say } from "./elements.js";
import { knownFaults } from "./fault_history.js";
import { clock } from "./times.js";

const SHOWN_MILLIS = 60_000;
const INTERVAL_MILLIS = 500;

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

/** `times` are those of the acknowledged sends, in order.
 * @param {{ times: number[], began: number, sends: boolean }} load */
export function drawLoadChart({ times, began, sends }) {
  const now = Date.now();
  // Gaps are measured only while the load is sending.
  for (const known of sends ? knownFaults : []) {
    const start = Math.max(known.from, began);
    if (!known.isSettled) known.gap = Math.max(known.gap ?? 0, longestGap(times, start, now));
  }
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
  const shades = knownFaults.map((fault) => ({ from: fault.from, to: fault.to ?? now }));
  drawChart(byId("load-curve"), {
    from,
    to,
    curves: [{ class: "sent", values }],
    shades,
    time: clock,
  });
  keep(
    byId("load-gaps"),
    knownFaults.filter(({ gap }) => gap !== undefined).reverse(),
    ({ key, from: since }) => `${since} ${key}`,
    () => element("li"),
    (item, { fault, gap }) =>
      say(
        item,
        `${fault.words}: at most ${(gap / 1000).toFixed(1)} s without an acknowledged send`,
      ),
  );
}
