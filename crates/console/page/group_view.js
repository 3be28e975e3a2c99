// One Raft group: its picture, how its nodes are, who led when, and their logs.

import {
  ALONE,
  cluster,
  groups,
  isUnheard,
  leaderAmong,
  link,
  names,
  replicaOf,
  roleOf,
} from "./cluster.js";
import { groupName } from "./diagnosis.js";
import { byId, cells, element, keep, say } from "./elements.js";
import { drawLog } from "./log.js";
import { drawPresent } from "./present.js";
import { get, Poll } from "./requests.js";
import { termsOf } from "./terms.js";
import { clock } from "./times.js";

// Under load a follower is always a little behind.
const FAR_BEHIND = 1000;
const LOGS_MILLIS = 200;

let shown = 0;
// The nodes of a queue group, in the form that those of the cluster's own group have in the picture.
let replicas = null;

// A response can arrive after another group was chosen.
const asInPicture = ({ seen: log, ...node }) => ({
  ...node,
  seen: log?.group === shown ? { ...log, id: node.id, log } : null,
});

const poll = new Poll(
  LOGS_MILLIS,
  () => get(`/console/groups/${shown}${byId("log").open ? "?log=24" : ""}`),
  ({ nodes }) => {
    replicas = nodes.map(asInPicture);
  },
  (error) => say(byId("replay-said"), error.message, "bad"),
);

export function chooseGroup(group) {
  [shown, replicas] = [group, null];
  poll.reset();
}

const COPIES = {
  empty: "it has no data, and waits for a leader whom a majority follows",
  rolled_back: "it has lost data, and waits for a leader whom a majority follows",
  filling: "it receives what it lacks from the leader",
  opening: "it reads its data",
};

// What is wrong with a node, if anything is.
function problemOf({ id, why, seen }, led) {
  const whole = cluster.picture.nodes.find((node) => node.id === id);
  if (seen === null) return whole?.seen ? "it has no replica" : why;
  if (isUnheard(seen)) return `leads, but ${ALONE}`;
  const disk = whole?.seen?.disk;
  if (disk?.is_full)
    return `its disk is full: ${Math.floor(disk.free_bytes / 2 ** 20)} MiB are left`;
  const replica = replicaOf(whole, shown);
  if (replica?.copy in COPIES) return COPIES[replica.copy];
  if (led === undefined || replica?.leader === null) return "hears no leader";
  if (seen.leader !== led.id) return "does not follow the leader";
  const behind = led.committed_index - seen.applied_index;
  return behind > FAR_BEHIND ? `catching up: ${behind} behind` : null;
}

// While one set of voters takes the place of another, there are two.
function standingOf(id, [before = [], after = before]) {
  if (before.includes(id)) return after.includes(id) ? "ok" : "loses its vote";
  return after.includes(id) ? "gets a vote" : "has a copy, and no vote";
}

function drawNodes(nodes, voters) {
  const led = leaderAmong(nodes);
  keep(
    byId("nodes").tBodies[0],
    nodes,
    (node) => node.id,
    () => element("tr"),
    (row, node) => {
      const { id, zone, seen } = node;
      const numbers = [
        "term",
        "last_log_index",
        "durable_index",
        "committed_index",
        "applied_index",
      ];
      const problem = problemOf(node, led);
      const behind = problem === null ? led.committed_index - seen.applied_index : 0;
      cells(row, [
        `n${id}`,
        zone,
        seen === null ? "no answer" : roleOf(seen),
        ...numbers.map((name) => ({ text: String(seen?.[name] ?? "–"), class: "number" })),
        {
          text: problem ?? `${standingOf(id, voters)}${behind > 0 ? `, ${behind} behind` : ""}`,
          class: problem === null ? "" : "bad",
        },
      ]);
    },
  );
}

function commitRule(voters) {
  const majorities = voters
    .map((ids) => `${Math.floor(ids.length / 2) + 1} of ${names(ids)}`)
    .join(" and ");
  if (voters.length < 2)
    return majorities && `An entry of the leader's term is committed when ${majorities} have it.`;
  return `The voters change. Until that is done, an entry of the leader's term is committed when ${majorities} have it.`;
}

function drawLinks(nodes) {
  const broken = nodes.flatMap((a, at) =>
    nodes.slice(at + 1).flatMap((b) => link(a.id, b.id).words),
  );
  keep(
    byId("links"),
    [...new Set(broken)],
    (words) => words,
    (words) => element("li", {}, words),
    () => {},
  );
}

function drawTerms(nodes, leader) {
  const rows = termsOf(shown, nodes).map(({ term, leader: id, since_millis: since, reason }) => ({
    key: term,
    parts: [`n${id}`, `term ${term}`, `from ${clock(since)}`, ...(reason ? [reason] : [])],
  }));
  const nobody = { key: "nobody", parts: ["Now no node leads a majority."] };
  keep(
    byId("terms"),
    leader === null ? [...rows, nobody] : rows,
    ({ key }) => key,
    () => element("li"),
    (item, row) => say(item, row.parts.join(" · "), row === nobody ? "nobody" : ""),
  );
}

// Returns whether the nodes of the group are known yet.
export function drawGroup() {
  if (shown > 0) poll.whenDue();
  const [group, nodes] = [groups()[shown], shown === 0 ? cluster.picture.nodes : replicas];
  say(byId("group-title"), groupName(shown));
  byId("present").style.visibility = nodes === null ? "hidden" : "";
  if (nodes === null || group === undefined) return false;
  drawPresent(byId("present"), nodes);
  drawNodes(nodes, group.members.voters);
  say(byId("voters"), commitRule(group.members.voters));
  drawLinks(nodes);
  drawTerms(nodes, group.leader);
  if (byId("log").open) drawLog(nodes);
  return true;
}
