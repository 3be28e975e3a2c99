// The view of one Raft group: a diagram, the state of each node, the leaders of the latest terms, and the logs.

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

// A follower is reported as catching up if it lacks more entries than this. Under load, it always lacks a few.
const FAR_BEHIND = 1000;
const LOGS_MILLIS = 200;

// The number of the group that is shown.
let shown = 0;
// The nodes of the shown queue group, in the same form as `cluster.picture.nodes`.
let replicas = null;

// Converts a node of the response to that form. A late response about another group counts as no status.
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

const PROBLEM_OF_COPY = {
  empty: "it has no data, and waits for a leader whom a majority follows",
  rolled_back: "it has lost data, and waits for a leader whom a majority follows",
  filling: "it receives what it lacks from the leader",
  opening: "it reads its data",
};

// Describes what is wrong with a node's replica, or returns null. `leader` is the status of the group's leader.
function problemOf({ id, why, seen: status }, leader) {
  const node = cluster.picture.nodes.find((it) => it.id === id);
  if (status === null) return node?.seen ? "it has no replica" : why;
  if (isUnheard(status)) return `leads, but ${ALONE}`;
  const disk = node?.seen?.disk;
  if (disk?.is_full)
    return `its disk is full: ${Math.floor(disk.free_bytes / 2 ** 20)} MiB are left`;
  const replica = replicaOf(node, shown);
  if (replica?.copy in PROBLEM_OF_COPY) return PROBLEM_OF_COPY[replica.copy];
  if (leader === undefined || replica?.leader === null) return "hears no leader";
  if (status.leader !== leader.id) return "does not follow the leader";
  const behind = leader.committed_index - status.applied_index;
  return behind > FAR_BEHIND ? `catching up: ${behind} behind` : null;
}

// Describes a node's vote. The group has two sets of voters during joint consensus, and otherwise one.
function standingOf(id, [before = [], after = before]) {
  if (before.includes(id)) return after.includes(id) ? "ok" : "loses its vote";
  return after.includes(id) ? "gets a vote" : "has a copy, and no vote";
}

function drawNodes(nodes, voters) {
  const leader = leaderAmong(nodes);
  keep(
    byId("nodes").tBodies[0],
    nodes,
    (node) => node.id,
    () => element("tr"),
    (row, node) => {
      const { id, zone, seen: status } = node;
      const numbers = [
        "term",
        "last_log_index",
        "durable_index",
        "committed_index",
        "applied_index",
      ];
      const problem = problemOf(node, leader);
      const behind = problem === null ? leader.committed_index - status.applied_index : 0;
      cells(row, [
        `n${id}`,
        zone,
        status === null ? "no answer" : roleOf(status),
        ...numbers.map((name) => ({ text: String(status?.[name] ?? "–"), class: "number" })),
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

// Draws the shown group. Returns false if its nodes are not known yet.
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
