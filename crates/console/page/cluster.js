// Follows the cluster through the stream /console/events. Each event is a "picture": the state of all nodes. A node's
// field `seen` is its status, or null if it does not respond, and `why` then gives the reason.

import { get, Poll } from "./requests.js";
import { renewSession } from "./session.js";

const FOLLOW_MILLIS = 500;

export const cluster = {
  // The latest event: { from, nodes: [{ id, zone, api, why, seen }], stopped, copies, diagnosis, description,
  // memory_warnings }.
  picture: null,
  connected: false,
};

const listeners = new Set();

export function whenChanged(listener) {
  listeners.add(listener);
}

// Resolves with true as soon as `condition()` holds for a picture, or with false after `millis`.
export function until(condition, millis) {
  return new Promise((done) => {
    const end = (answer) => {
      clearTimeout(timer);
      listeners.delete(check);
      done(answer);
    };
    const check = () => {
      if (condition()) end(true);
    };
    const timer = setTimeout(() => end(false), millis);
    listeners.add(check);
    check();
  });
}

// The statuses of the nodes that respond.
export const seen = () =>
  (cluster.picture?.nodes ?? []).filter((node) => node.seen !== null).map((node) => node.seen);

// The status of the node that claims to lead in the latest term.
export const leaderAmong = (nodes) =>
  nodes
    .map((node) => node.seen)
    .filter((node) => node?.role === "leader")
    .sort((a, b) => b.term - a.term)[0];

// The status of the leader of the cluster's own group.
export const leader = () => leaderAmong(cluster.picture?.nodes ?? []);

// The diagnosis of each Raft group, by its number.
export const groups = () => cluster.picture.diagnosis.groups;

export const isSharded = () => groups().length > 1;

// The status that a node reports for its replica of a group.
export const replicaOf = (node, group) =>
  node?.seen?.replicas?.find((replica) => replica.group === group);

// The term that a node reports for its replica of a group.
export const termAt = (id, group) =>
  replicaOf(
    cluster.picture.nodes.find((node) => node.id === id),
    group,
  )?.term;

export const names = (ids) => ids.map((id) => `n${id}`).join(", ");

// The status of the node that serves this page.
export const own = () =>
  cluster.picture?.nodes.find((node) => node.id === cluster.picture.from)?.seen ?? null;

// The highest commit index that any node reports.
export const committed = () => Math.max(0, ...seen().map((node) => node.committed_index));

// A node's membership according to the leader: "voter", "incoming", "outgoing" or "learner".
export const standing = (id) =>
  (leader()?.members ?? []).find((member) => member.id === id)?.standing ?? "voter";

export const votes = (id) => standing(id) !== "learner";

// Whether a node has lost contact with the majority. Such a leader still reports itself as the leader.
export const isUnheard = (node) => node.hears_majority === false;

export const ALONE = "hears no majority: it acknowledges nothing";

export const roleOf = (node) => (isUnheard(node) ? "leader without majority" : node.role);

// Each fault once, with the nodes on which it is in force.
export function faults() {
  const known = new Map();
  for (const node of seen()) {
    for (const fault of node.faults) {
      const same = known.get(fault.number);
      if (same === undefined) known.set(fault.number, { ...fault, on: [node.id] });
      else same.on.push(node.id);
    }
  }
  return [...known.values()].sort((a, b) => a.number - b.number);
}

// The faults that have killed or paused nodes: { number, words, how, nodes, until_unix_millis }.
export const stops = () => cluster.picture?.stopped ?? [];

// The names of the application's copies in a zone, such as worker.1.
export const copiesIn = (zone) =>
  (cluster.picture?.copies ?? []).filter((it) => it.zone === zone).map(({ name }) => name);

// All faults. Those of links, disks and clients have `effects`, and those of processes have `nodes`.
export const allFaults = () => [...faults(), ...stops()].sort((a, b) => a.number - b.number);

const isSlow = (rule) =>
  (rule.latency_millis ?? 0) + (rule.jitter_millis ?? 0) + (rule.loss ?? 0) > 0 ||
  rule.bytes_per_second !== undefined;

// The state of the link between two nodes under the active faults: "open", "slow" or "cut", and in which directions.
export function link(a, b) {
  const broken = { state: "open", words: [] };
  for (const fault of faults()) {
    for (const { on, from, to, rule } of fault.effects) {
      const affectsLink = on === "link" && ((from === a && to === b) || (from === b && to === a));
      if (!affectsLink) continue;
      const isCut = (rule.passage ?? "open") !== "open";
      if (isCut) broken.state = "cut";
      else if (isSlow(rule) && broken.state === "open") broken.state = "slow";
      if (isCut || isSlow(rule))
        broken.words.push(`n${from} → n${to} ${isCut ? `cut (${rule.passage})` : "slow"}`);
    }
  }
  return broken;
}

function notifyListeners() {
  for (const listener of listeners) listener();
}

// The parameter `detail` of the stream: "nodes", "stage" or "log".
let detail = null;
let events = null;
// Whether the picture comes from the latest stream.
let isCurrent = false;

const servingNode = new Poll(
  FOLLOW_MILLIS,
  () => get("/admin/status"),
  ({ id }) => isCurrent && id !== cluster.picture.from && connect(),
  () => {},
);

// Reconnects if the regional address now leads to another node. An open stream would stay with a node that is cut off.
export const followAddress = () => servingNode.whenDue();

// Follows the cluster from now on, with as much detail as is shown.
export function follow(wanted) {
  if (wanted === detail) return;
  detail = wanted;
  connect();
}

function connect() {
  events?.close();
  const stream = new EventSource(`/console/events?detail=${detail}`);
  [events, isCurrent] = [stream, false];
  stream.addEventListener("message", (event) => {
    cluster.picture = JSON.parse(event.data);
    [cluster.connected, isCurrent] = [true, true];
    notifyListeners();
  });
  // The page reconnects by itself: the browser would wait for seconds, although another node can answer at once.
  stream.addEventListener("error", () => {
    if (events !== stream) return;
    // The browser gives up a stream by itself only if the node has answered with something else.
    if (stream.readyState === EventSource.CLOSED) renewSession();
    stream.close();
    setTimeout(() => events === stream && connect(), cluster.connected ? 250 : 2000);
    cluster.connected = false;
    notifyListeners();
  });
}
