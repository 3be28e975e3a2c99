// The diagnosis of `zonemq status`, as a notice.

import { allFaults, cluster, groups, isSharded, names, own, replicaOf } from "./cluster.js";
import { element } from "./elements.js";

const MAX_NAMES = 12;

export const serves = ({ state }) => state === "available" || state === "degraded";

export const groupName = (group) => (group === 0 ? "Cluster data" : `Group ${group}`);

export const sentence = (words) =>
  `${words.charAt(0).toUpperCase()}${words.slice(1)}${/[.?]$/.test(words) ? "" : "."}`;

// "available", "degraded" or "down".
export function severity() {
  if (!groups().every(serves)) return "down";
  if (cluster.picture.diagnosis.pending_changes.count > 0) return "degraded";
  if (cluster.picture.memory_warnings.length > 0) return "degraded";
  return groups().every(({ state }) => state === "available") ? "available" : "degraded";
}

// The first names of the queues in these groups, each of which is { queues, queue_names }.
export function queueNames(contents) {
  const known = contents
    .flatMap((it) => it?.queue_names ?? [])
    .sort()
    .slice(0, MAX_NAMES);
  const more = contents.reduce((sum, it) => sum + (it?.queues ?? 0), 0) - known.length;
  return known.join(", ") + (more > 0 ? ` and ${more} more` : "");
}

// Like `queueNames`, but without spread queues, which have partitions in other groups too. A node lists them last.
export const wholeQueueNames = (contents) =>
  queueNames(
    contents.map((it) => {
      const queues = (it?.queues ?? 0) - (it?.partitions ?? 0);
      return { queues, queue_names: it?.queue_names?.slice(0, queues) };
    }),
  );

// Turns the text between backticks into `code` elements.
const withCommands = (text) =>
  text.split("`").map((part, at) => (at % 2 === 0 ? part : element("code", {}, part)));

// Fills a notice. An unchanged notice is not redrawn, so that a command in it can be selected.
function fillNotice(notice, headline, first, others) {
  const text = JSON.stringify([headline, first, others]);
  if (notice.dataset.text === text) return;
  notice.dataset.text = text;
  notice.replaceChildren(
    element("strong", {}, `${headline}.`),
    ` ${first}`,
    ...others.map((other) => element("p", {}, ...withCommands(other))),
  );
}

// Whether the node that serves this page knows a leader of a group.
function knowsLeaderOf(group) {
  const leader =
    group === 0 ? replicaOf({ seen: own() }, 0)?.leader : own()?.queue_groups[group - 1]?.leader;
  return leader !== null;
}

// Whether the node that serves this page lacks the leader of any group.
export const isCutOff = () => groups().some(({ group }) => !knowsLeaderOf(group));

// Whether requests from this page to a group fail.
export const isOut = (number) =>
  groups()[number] !== undefined && !(serves(groups()[number]) && knowsLeaderOf(number));

const cutOffMessage = () =>
  `This page comes from n${cluster.picture.from}, which is cut off from a leader: requests through it fail.`;

function describeCauses() {
  const { diagnosis, description } = cluster.picture;
  const { silent } = diagnosis;
  const outages = groups().filter((group) => !serves(group));
  if (outages.length === 1) return description.outages[0];
  const first = outages[0] ?? groups().find(({ reason }) => reason !== null);
  if (first === undefined)
    return isSharded()
      ? "Each group has a leader, and all its voters are up to date."
      : "The leader and all voters are up to date.";
  const cause =
    silent.length > 0
      ? `${names(silent)} ${silent.length === 1 ? "does" : "do"} not respond.`
      : `${isSharded() ? `${groupName(first.group)}: ` : ""}${first.reason}.`;
  const queues = wholeQueueNames(outages.map(({ affected }) => affected));
  return queues === "" ? cause : `${cause} Unavailable queues: ${queues}.`;
}

export function drawDiagnosis(notice) {
  const { summary, spread_queues: spread, next_steps: steps } = cluster.picture.description;
  const others = [...spread, ...steps];
  const { memory_warnings: memory } = cluster.picture;
  if (memory.length > 0) others.unshift(memory.join(" "));
  if (groups().some((group) => serves(group) && !knowsLeaderOf(group.group)))
    others.push(cutOffMessage());
  if (allFaults().length > 0)
    others.push(
      `Active faults: ${allFaults()
        .map(({ words }) => words)
        .join("; ")}. \`zonemq fault heal\` ends them.`,
    );
  notice.className = `notice ${severity()}`;
  fillNotice(notice, summary, describeCauses(), others);
}

// Shows the notice if the queues and topics of a group are unavailable, and returns whether they are.
export function drawOutage(notice, number) {
  const group = groups()[number];
  notice.hidden = !isOut(number);
  if (notice.hidden) return false;
  const subject = number === 0 ? "The cluster" : `Queue group ${number}`;
  const stateText =
    { without_majority: "is without a majority", lost: "is lost" }[group.state] ??
    "is in an unknown state";
  if (serves(group)) fillNotice(notice, "Unavailable here", cutOffMessage(), []);
  else
    fillNotice(
      notice,
      "Unavailable",
      `${subject} ${stateText}: ${group.reason}.`,
      cluster.picture.description.next_steps,
    );
  return true;
}
