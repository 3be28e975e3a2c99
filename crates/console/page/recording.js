// A recording of the nodes' activity, which can be queried for the cluster's state at any moment. Times are
// microseconds since the start.

/** @import { Entry, FaultEffect, Message, RecordingData, Rpc, StepData } from "./types" */

// Requests between nodes that the replay shows. All others are housekeeping.
const SHOWN_RPC_KINDS = /^(append|heartbeat|vote|prevote|forward|snapshot)( answer)?$/;

// The number of items, ordered by time, that are not later than a moment.
function countUntil(items, time) {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (items[middle].at <= time) low = middle + 1;
    else high = middle;
  }
  return low;
}

const latest = (items, time) => items[countUntil(items, time) - 1] ?? items[0];

/** @type {(rpc: Rpc) => Message} */
function asMessage(rpc) {
  const { Entries: sent, Candidate: asked } = rpc.answers ?? rpc.says ?? {};
  const isReply = rpc.kind.endsWith(" answer");
  return {
    ...rpc,
    isReply,
    isVote: /vote/.test(rpc.kind),
    isRefusal: rpc.says?.Vote?.granted === false,
    entries:
      !isReply && sent?.count > 0 ? { from: sent.from, to: sent.from + sent.count - 1 } : null,
    term: (sent ?? asked)?.term ?? 0,
  };
}

/** The match index that a leader learns from a message, if any. A heartbeat names the last entry that both have.
 * @param {Message} message */
function matchesIn({ kind, from, to, says, answers, isRefusal, sent, received }) {
  const [heartbeat, accepted] = [says?.Entries, answers?.Entries];
  if (kind === "heartbeat" && heartbeat?.previous_term !== undefined)
    return [{ at: sent, leader: from, node: to, term: heartbeat.term, index: heartbeat.from - 1 }];
  if (kind !== "append answer" || accepted === undefined || isRefusal || received === null)
    return [];
  const index = accepted.from + accepted.count - 1;
  return [{ at: received, leader: to, node: from, term: accepted.term, index }];
}

export class Recording {
  /** This and the following fields are set by lessons. */
  isLesson = false;
  /** The entries from before the lesson, which pictures and captions neither show nor count. */
  hiddenEntries = 0;
  /** The last request of the steps before, whose answer the client still has. */
  earlierCall = undefined;
  /** The columns and signs of the picture. */
  shows = ["term", "vote", "commit", "match"];
  queueStory = undefined;
  /** The result of a step of a lesson or script, with entries numbered as in the picture.
   * @type {string | undefined} */
  result = undefined;

  /**
   * @param {RecordingData} data
   * @param {StepData} step The simulator also knows the snapshots, the queues, and the links that hold messages at the end.
   * @param {Recording} [previous] The recording of the step before.
   */
  constructor(data, step = {}, previous = undefined) {
    const { held = [], snapshots = [], queues = [], written_commits: writtenCommits = [] } = step;
    this.nodes = data.nodes;
    this.end = data.end;
    this.clockError = data.clock_error;
    this.electionTimeout = data.election_timeout;
    this.completeFrom = data.complete_from;
    this.faults = data.faults;
    this.handOvers = data.hand_overs ?? [];
    /** @type {<Item extends { node?: number }>(items: Item[]) => Item[][]} */
    const groupByNode = (items) =>
      data.nodes.map((_, node) => items.filter((item) => item.node === node));
    this.roles = groupByNode(data.roles);
    this.progress = groupByNode(data.progress);
    this.entries = groupByNode(data.entries);
    this.snapshots = groupByNode(snapshots);
    this.queues = groupByNode(queues);
    this.writtenCommits = groupByNode(writtenCommits);
    /** The commit indexes that nodes have forgotten in a restart. A node still had its index at the time `until` of a
     * recording, which can be that of an earlier step. That is the time `at` of this one, or before its start.
     * @type {{ recording: Recording, node: number, until: number, at: number }[]} */
    this.forgottenCommits = [
      ...(previous?.forgottenCommits ?? []).map((it) => ({ ...it, at: 0 })),
      ...this.progress.flatMap((all, node) =>
        all
          .filter((now, place) => all[place + 1]?.committed < now.committed)
          .map(({ at }) => ({ recording: this, node, until: at, at })),
      ),
    ];
    this.elections = groupByNode(data.elections ?? []);
    const place = (name) => this.place(name);
    const links = (all) => all.filter(({ from, to }) => from >= 0 && to >= 0);
    const moved = (node) => place(previous.name(node));
    this.held = links(
      held.map((link) => ({ ...link, from: place(link.from), to: place(link.to) })),
    );
    this.heldBefore = links(
      (previous?.held ?? []).map((link) => ({
        ...link,
        from: moved(link.from),
        to: moved(link.to),
      })),
    );
    this.messages = data.rpcs.filter((rpc) => SHOWN_RPC_KINDS.test(rpc.kind)).map(asMessage);
    const known = (previous?.matches ?? []).flatMap((all) => all.slice(-1));
    const earlier = known.map((it) => ({
      ...it,
      at: 0,
      leader: moved(it.leader),
      node: moved(it.node),
    }));
    /** For each follower, what leaders have learned about its log. */
    this.matches = groupByNode(
      [...earlier, ...this.messages.flatMap(matchesIn)].sort((a, b) => a.at - b.at),
    );
    this.ballots = this.messages.filter((rpc) => rpc.isVote);
    // When each follower heard from a leader.
    this.heard = data.nodes.map((_, node) =>
      this.messages
        .filter(
          (rpc) =>
            rpc.to === node && /^(append|heartbeat)$/.test(rpc.kind) && rpc.received !== null,
        )
        .map((rpc) => ({ at: rpc.received }))
        .sort((a, b) => a.at - b.at),
    );
    /** @type {{ name: string, kind: string, from: number, to: number | null, lost: number }[]} */
    this.damages = [
      ...(previous?.damages ?? [])
        .filter(({ name }) => previous.damage(previous.place(name), previous.end))
        .map((damage) => ({ ...damage, from: 0, to: 0 })),
      ...data.faults.flatMap(({ effect, from, to }) => {
        const node = place(effect?.node);
        if (node < 0 || !["truncate-log", "destroy-disk"].includes(effect.kind)) return [];
        const lost = this.positions(node, from - 1).last;
        return from > 0 ? [{ name: effect.node, kind: effect.kind, from, to, lost }] : [];
      }),
    ];
    // Requests of all clients, as the nodes have answered them.
    this.answered = data.calls;
    // Requests that the page itself has sent: { node, text, from, to, answer }.
    this.calls = [];
    // Names of entries, by their term and index.
    this.names = new Map();
  }

  // The time from which the recordings of all nodes are complete.
  get start() {
    return Math.max(0, ...this.completeFrom.filter((from) => from !== null));
  }

  name(node) {
    return this.nodes[node].name;
  }

  /** @param {string} wanted */
  place(wanted) {
    return this.nodes.findIndex(({ name }) => name === wanted);
  }

  /** The number of an entry in pictures and captions; 0 for one from before the lesson.
   * @param {number} index */
  number(index) {
    return Math.max(0, index - this.hiddenEntries);
  }

  /** The kind of fault by which a node has lost data, until the node has got that data back.
   * @type {(node: number, time: number) => string | undefined} */
  damage(node, time) {
    const isRepaired = ({ to, lost }) =>
      this.nodes.length > 1 &&
      to !== null &&
      this.progress[node]?.some(({ at, committed }) => at > to && at <= time && committed >= lost);
    return this.damages.findLast(
      (it) => it.name === this.nodes[node]?.name && it.from <= time && !isRepaired(it),
    )?.kind;
  }

  role(node, time) {
    return latest(this.roles[node], time) ?? { role: "down", term: 0 };
  }

  positions(node, time) {
    return latest(this.progress[node], time) ?? { last: 0, durable: 0, committed: 0, applied: 0 };
  }

  // The last entry that a node has only in its snapshot.
  purged(node, time) {
    return this.snapshots[node].findLast(({ at }) => at <= time)?.index ?? 0;
  }

  /** The messages in the queue of a node, oldest first.
   * @type {(node: number, time: number) => { name: string, isHidden: boolean }[]} */
  queue(node, time) {
    const nameOf = (index) => {
      const own = this.names.get(`${this.entry(node, index, time)?.term}:${index}`);
      // An entry from before the recording, or in a snapshot, has no term. It then gets the latest name for its index.
      const last = () => [...this.names].findLast(([key]) => key.endsWith(`:${index}`))?.[1];
      return own ?? last() ?? `entry ${this.number(index)}`;
    };
    const { messages = [] } = latest(this.queues[node], time) ?? {};
    return messages.map(({ index, is_hidden: isHidden }) => ({ name: nameOf(index), isHidden }));
  }

  /** The effects of the active faults.
   * @type {(time: number) => FaultEffect[]} */
  faultsAt(time) {
    const active = this.faults.filter(({ from, to }) => from <= time && (to === null || time < to));
    return active.flatMap(({ effect }) => effect ?? []);
  }

  /** @type {(kind: FaultEffect["kind"], node: number | undefined, time: number) => boolean} */
  hasFault(kind, node, time) {
    return this.faultsAt(time).some((it) => it.kind === kind && it.node === this.nodes[node]?.name);
  }

  whyDown(node, time) {
    if (this.hasFault("kill", node, time)) return "crashed";
    if (this.hasFault("truncate-log", node, time)) return "restarts";
    if (this.hasFault("destroy-disk", node, time)) return "disk destroyed";
    return this.hasFault("power-loss", node, time) ? "no power" : null;
  }

  /** The name of node `id` in a sentence about `node`: "itself" if they are the same.
   * @type {(node: number, id: number) => string} */
  nameFor(node, id) {
    return this.name(node) === `n${id}` ? "itself" : `n${id}`;
  }

  /** The name of the candidate for which a node has voted in its current term.
   * @type {(node: number, time: number) => string | undefined} */
  vote(node, time) {
    const last = this.elections[node].findLast(({ at, step }) => at <= time && step === "votes");
    return last?.term === this.role(node, time).term ? `n${last.candidate}` : undefined;
  }

  /** The running leader with the latest term.
   * @type {(time: number) => number | undefined} */
  leader(time) {
    const roles = this.nodes.map((_, node) => ({ ...this.role(node, time), node }));
    return roles.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term)[0]?.node;
  }

  /** Up to which entry a leader knows that the log of a follower equals its own.
   * @type {(leader: number | undefined, node: number, time: number) => number | undefined} */
  matched(leader, node, time) {
    const { role, term } = leader === undefined ? {} : this.role(leader, time);
    if (role !== "leader") return undefined;
    const known = this.matches[node].filter(
      (it) => it.at <= time && it.leader === leader && it.term === term,
    );
    return known.reduce((highest, { index }) => Math.max(highest ?? 0, index), undefined);
  }

  /** @type {(request: Message) => Message | undefined} */
  replyTo({ kind, from, to, says, received }) {
    const asked = JSON.stringify(says);
    return this.messages.find(
      (it) =>
        it.kind === `${kind} answer` &&
        it.from === to &&
        it.to === from &&
        it.sent >= (received ?? Infinity) &&
        JSON.stringify(it.answers) === asked,
    );
  }

  /** @type {(node: number, index: number, time: number) => Entry | null} */
  entry(node, index, time) {
    if (index > this.positions(node, time).last || index < 1) return null;
    const until = countUntil(this.entries[node], time);
    return (
      this.entries[node].slice(0, until).findLast((entry) => entry.index === index) ?? {
        index,
        term: 0,
        command: "",
      }
    );
  }

  /** Whether the log of a node has the message with this body.
   * @type {(node: number, body: string, time: number) => boolean} */
  holds(node, body, time) {
    const hasBody = ({ index }) =>
      this.names.get(`${this.entry(node, index, time)?.term}:${index}`) === body;
    return this.entries[node].some(hasBody);
  }

  // Whether any node knows that this entry is committed, or knew it before a restart. An entry of another term at the
  // same index does not count.
  isCommitted({ index, term }, time) {
    const knows = (recording, node, at) =>
      recording.positions(node, at).committed >= index &&
      (term === 0 || [0, term].includes(recording.entry(node, index, at)?.term));
    return (
      this.nodes.some((_, node) => knows(this, node, time)) ||
      this.forgottenCommits.some((it) => it.at <= time && knows(it.recording, it.node, it.until))
    );
  }

  // The share of a follower's election timeout that is left, or null if the node's timer is not running.
  electionTimeLeft(node, time) {
    const { role } = this.role(node, time);
    if (role !== "follower" || this.electionTimeout === 0) return null;
    if (this.hasFault("stop-timers", undefined, time)) return null;
    const heard = this.heard[node];
    const count = countUntil(heard, time);
    const since = count === 0 ? 0 : time - heard[count - 1].at;
    return Math.max(0, 1 - since / this.electionTimeout);
  }

  // The votes that a node has in its last round of this kind, with its own.
  votes(node, kind, time) {
    const own = this.ballots.filter((rpc) => rpc.sent <= time);
    const requests = own.filter((rpc) => rpc.from === node && rpc.kind === kind);
    // A candidate repeats its request in the same term, and keeps its votes. Each pre-vote starts anew.
    const asked =
      kind === "vote"
        ? requests.find(({ term }) => term === requests.at(-1).term)
        : requests.at(-1);
    if (asked === undefined) return null;
    const isGranted = (rpc) =>
      rpc.to === node &&
      rpc.kind === `${kind} answer` &&
      !rpc.isRefusal &&
      rpc.received !== null &&
      rpc.received <= time &&
      rpc.received >= asked.sent;
    return 1 + new Set(own.filter(isGranted).map((rpc) => rpc.from)).size;
  }

  // The election that a node holds: { isTrial, term, votes }, or null. It ends when the node leads, withdraws or hears
  // a leader.
  campaign(node, time) {
    const asked = this.ballots.findLast(
      (rpc) => rpc.from === node && !rpc.isReply && rpc.sent <= time,
    );
    const { role, at } = this.role(node, time);
    const heard = this.heard[node][countUntil(this.heard[node], time) - 1]?.at ?? 0;
    if (asked === undefined || heard > asked.sent || role === "leader" || role === "down")
      return null;
    if (role !== "candidate" && at > asked.sent) return null;
    if (
      this.elections[node].some(
        (it) => it.step === "withdraws" && it.at >= asked.sent && it.at <= time,
      )
    )
      return null;
    return {
      isTrial: asked.kind === "prevote",
      term: asked.term,
      votes: this.votes(node, asked.kind, time),
    };
  }

  /** Whether a node is a voter. A node that is down keeps its earlier membership.
   * @type {(node: number, time: number) => boolean} */
  isVoter(node, time) {
    const before = this.roles[node].findLast(({ at, role }) => at <= time && role !== "down");
    return (before ?? this.role(node, time)).role !== "learner";
  }

  voters(time) {
    return this.nodes.filter((_, node) => this.isVoter(node, time)).length;
  }

  /** Whether a node has not answered the request for its recording.
   * @param {number} node */
  isUnknown(node) {
    return this.completeFrom[node] === null;
  }

  // When an entry was committed; undefined if that did not happen during the recording.
  committedAt({ index, term, at }) {
    const knows = (now) =>
      now.committed >= index && now.at >= at && this.entry(now.node, index, now.at)?.term === term;
    const times = this.progress
      .flat()
      .filter(knows)
      .map((now) => now.at);
    return times.sort((a, b) => a - b)[0];
  }

  isCut(from, to, time) {
    return this.faults.some(
      (fault) =>
        fault.from <= time &&
        (fault.to === null || time < fault.to) &&
        fault.cut.some(([a, b]) => a === from && b === to),
    );
  }
}

// Fetches the recording of a Raft group for the last `millis`.
export async function record(millis, group = 0) {
  const answer = await fetch(`/console/recording?millis=${Math.ceil(millis)}&group=${group}`);
  if (!answer.ok) throw new Error(await answer.text());
  return new Recording(await answer.json());
}
