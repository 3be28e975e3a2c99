// The current state of a Raft group, with the methods of a `Recording`, so that `drawStage` can draw it.

import { isUnheard, leaderAmong, link } from "./cluster.js";
import { drawStage } from "./stage.js";

class Present {
  constructor(nodes) {
    this.leader = leaderAmong(nodes);
    this.all = nodes;
    this.nodes = nodes.map(({ id, zone }) => ({ name: `n${id}`, zone }));
    this.messages = [];
    this.isLesson = false;
    this.shows = ["term"];
    this.names = new Map();
    this.logs = nodes.map(
      ({ seen }) => new Map((seen?.log?.entries ?? []).map((entry) => [entry.index, entry])),
    );
    this.knownEntries = Math.max(...this.logs.map((log) => log.size));
  }

  name(node) {
    return this.nodes[node].name;
  }

  /** @param {number} index */
  number(index) {
    return index;
  }

  role(node) {
    const { seen } = this.all[node];
    if (seen === null) return { role: "down", term: 0 };
    return { role: seen.role, term: seen.term, isAlone: isUnheard(seen) };
  }

  positions(node) {
    const { seen } = this.all[node];
    return { last: seen?.last_log_index ?? 0, committed: seen?.committed_index ?? 0 };
  }

  entry(node, index) {
    if (index > this.positions(node).last || index < 1) return null;
    const entry = this.logs[node].get(index);
    if (entry === undefined) return { index, term: 0, command: "" };
    const first = entry.commands?.[0];
    const commands = {
      blank: "new term",
      membership: "members",
      batch: `${first?.name} ${first?.queue ?? ""}`.trim(),
    };
    return { index, term: entry.term, command: commands[entry.kind] ?? "" };
  }

  isUnknown(node) {
    return this.all[node].seen === null;
  }

  isCommitted({ index, term }) {
    return this.nodes.some(
      (_, node) =>
        this.positions(node).committed >= index && this.entry(node, index)?.term === term,
    );
  }

  // A follower that hears its leader has a full election timer. For other nodes, the timer is unknown.
  electionTimeLeft(node) {
    const { seen } = this.all[node];
    return seen?.role === "follower" &&
      seen.leader === this.leader?.id &&
      !this.isCut(
        this.all.findIndex(({ id }) => id === seen.leader),
        node,
      )
      ? 1
      : null;
  }

  campaign() {
    return null;
  }

  state(a, b) {
    return link(this.all[a].id, this.all[b].id).state;
  }

  isCut(a, b) {
    return this.state(a, b) === "cut";
  }

  isSlow(a, b) {
    return this.state(a, b) === "slow";
  }
}

const drawnStates = new WeakMap();

// Draws the nodes of a group, unless nothing visible has changed.
export function drawPresent(svg, nodes) {
  const visibleState = nodes.map(({ id, zone, seen }) => [
    id,
    zone,
    seen?.role,
    seen?.term,
    seen?.hears_majority,
    seen?.last_log_index,
    seen?.committed_index,
    nodes.map((other) => (other.id === id ? "" : link(id, other.id).state)),
    seen?.leader,
    seen?.log?.group,
    seen?.log?.entries.length,
  ]);
  const state = JSON.stringify([visibleState, svg.clientWidth]);
  if (drawnStates.get(svg) === state) return;
  drawnStates.set(svg, state);
  drawStage(svg, new Present(nodes), null, 0);
}
