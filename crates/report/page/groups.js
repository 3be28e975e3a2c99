// The table of the leaders of each queue group, with the time in which it had none.

function leaderSpan({ at, leader }, end) {
  const words = leader === null ? "no leader" : nodeName(leader[1]);
  const span = element(
    "span",
    {
      class: leader === null ? "nobody" : null,
      title: `${words}, ${seconds(at)} to ${seconds(end)}`,
    },
    words,
  );
  span.style.left = `${(100 * at) / runEnd}%`;
  span.style.width = `${(100 * (end - at)) / runEnd}%`;
  return span;
}

function groupRow(group, changes) {
  const endAt = (place) => changes[place + 1]?.at ?? runEnd;
  const leaderlessTime = changes.reduce(
    (sum, { at, leader }, place) => sum + (leader === null ? endAt(place) - at : 0),
    0,
  );
  const terms = new Set(changes.flatMap(({ leader }) => (leader === null ? [] : [leader[0]])));
  return element(
    "tr",
    {},
    element("td", {}, String(group)),
    element(
      "td",
      { class: "leaders" },
      ...changes.map((change, place) => leaderSpan(change, endAt(place))),
    ),
    element("td", { class: "number" }, String(terms.size - 1)),
    element("td", { class: "number" }, seconds(leaderlessTime, 2)),
  );
}

const changesByGroup = [
  ...Map.groupBy(/** @type {Record<string, any>} */ (run).group_leaders, ({ group }) => group),
].sort(([a], [b]) => a - b);
for (const id of ["groups", "to-groups"])
  document.getElementById(id).hidden = changesByGroup.length === 0;
document
  .querySelector("#groups tbody")
  .append(...changesByGroup.map(([group, changes]) => groupRow(group, changes)));
