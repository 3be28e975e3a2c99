// Durations, rates and moments as people say them.

export function duration(seconds) {
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.floor(seconds / 3600)} h`
    : `${Math.floor(seconds / 86_400)} days`;
}

/** @param {number} perSecond */
export const rate = (perSecond) =>
  perSecond.toLocaleString("en", { maximumFractionDigits: perSecond < 10 ? 1 : 0 });

const isToday = (moment) => moment.toDateString() === new Date().toDateString();

// The time of day, with the date if it is another one.
export function clock(millis) {
  const moment = new Date(millis);
  return isToday(moment) ? moment.toLocaleTimeString() : moment.toLocaleString();
}
