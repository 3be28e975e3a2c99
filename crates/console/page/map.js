// The cluster as a table: its zones with their nodes are the columns, and its Raft groups the rows.

import { cluster, groups, link, own } from "./cluster.js";
import { groupName, queueNames, serves } from "./diagnosis.js";
import { cells, element, keep, say } from "./elements.js";
import { get, Poll } from "./requests.js";

const CONTENTS_MILLIS = 2000;
const STATES = {
  available: ["Available", "good"],
  degraded: ["Degraded", "tag warn"],
  without_majority: ["No majority", "tag bad"],
  lost: ["Lost", "tag bad"],
  unknown: ["Unknown", "tag bad"],
};
const REPLICA_LABELS = {
  leader: "leader",
  follower: "follower",
  learner: "no vote",
  behind: "behind or cut off",
  down: "down",
  none: "no replica",
};

let contents = {};
const poll = new Poll(
  CONTENTS_MILLIS,
  () => get("/console/groups"),
  (all) => {
    contents = all;
  },
  () => {},
);

// The queues and messages of a group, if a node has reported them.
export function contentsOf(group) {
  poll.whenDue();
  return contents[group] ?? groups()[group]?.affected;
}

// The voters of a group. If no responding node has a replica, the nodes that should have one.
export function votersOf({ group, members }) {
  const voters = [...new Set(members.voters.flat())];
  return voters.length > 0 ? voters : (own()?.queue_groups[group - 1]?.wanted ?? []);
}

const isCutOff = (id, others) =>
  others.length > 1 && others.every((other) => other === id || link(id, other).state === "cut");

function replicaStateOf(group, { id, seen }) {
  const voters = votersOf(group);
  const isVoter = voters.includes(id);
  if (!isVoter && !group.members.learners.includes(id)) return "none";
  if (seen === null) return isVoter ? "down" : "none";
  if (id === group.leader) return "leader";
  if (!isVoter) return "learner";
  return (serves(group) ? group.current.includes(id) : !isCutOff(id, voters))
    ? "follower"
    : "behind";
}

function drawHead(head, nodes) {
  const ids = nodes.map(({ id }) => id);
  const nodeClasses = nodes.map(({ id, seen }) =>
    seen === null ? "bad" : isCutOff(id, ids) ? "warn" : "",
  );
  const zones = [...new Set(nodes.map(({ zone }) => zone))];
  keep(
    head,
    ["zones", "nodes"],
    (row) => `${row} ${ids} ${nodeClasses}`,
    (row) => {
      if (row === "zones") {
        const zoneCell = (zone) =>
          element(
            "th",
            {
              class: "zone first",
              colspan: nodes.filter((node) => node.zone === zone).length,
              "data-zone": zone,
            },
            `Zone ${zone}`,
          );
        return element("tr", {}, element("td"), ...zones.map(zoneCell));
      }
      const nodeCell = ({ id }, at) =>
        element(
          "th",
          { class: `${columnOf(nodes, at)} ${nodeClasses[at]}`, "data-node": `n${id}` },
          `n${id}`,
        );
      return element(
        "tr",
        {},
        element("th", {}, "Raft group"),
        ...nodes.map(nodeCell),
        element("th", { class: "names" }, "Queues"),
        element("th", { class: "number" }, "Messages"),
        element("th", {}, "State"),
      );
    },
    () => {},
  );
}

const columnOf = (nodes, at) => (nodes[at - 1]?.zone === nodes[at].zone ? "zone" : "zone first");

// Draws the table, and highlights the group with the number `chosen`.
export function drawMap(table, chosen) {
  const nodes = [...cluster.picture.nodes].sort((a, b) => a.zone.localeCompare(b.zone));
  drawHead(table.createTHead(), nodes);
  const makeRow = ({ group }) =>
    element(
      "tr",
      { "data-group": group },
      element("th", { scope: "row" }, element("a", { href: `#group=${group}` }, groupName(group))),
      ...nodes.map((_, at) =>
        element("td", { class: columnOf(nodes, at) }, element("i", { role: "img" })),
      ),
      element("td"),
      element("td"),
      element("td", {}, element("span")),
    );
  keep(
    table.tBodies[0] ?? table.createTBody(),
    groups(),
    ({ group }) => `${group} ${nodes.map(({ id }) => id)}`,
    makeRow,
    (row, group) => {
      for (const [at, dot] of row.querySelectorAll("i").entries()) {
        const replicaState = replicaStateOf(group, nodes[at]);
        say(dot, "", `dot ${replicaState}`);
        dot.title = `n${nodes[at].id}: ${REPLICA_LABELS[replicaState]}`;
      }
      const groupContents = contentsOf(group.group);
      const isClusterDataOnly = group.group === 0 && !groupContents?.queues;
      cells(row, [
        null,
        ...nodes.map(() => null),
        {
          text: isClusterDataOnly ? "members and access keys" : queueNames([groupContents]),
          class: isClusterDataOnly ? "names quiet" : "names",
        },
        {
          text: isClusterDataOnly ? "" : (groupContents?.messages.toLocaleString("en") ?? "?"),
          class: "number",
        },
        null,
      ]);
      say(row.lastElementChild.firstElementChild, ...STATES[group.state]);
      row.lastElementChild.title = group.reason ?? "";
      row.classList.toggle("chosen", group.group === chosen);
    },
  );
}
