// What the nodes have recorded, and how things stood at any moment of it. Times are microseconds since the start.

// Requests between nodes that the replay shows. All others only look after the cluster.
const SHOWN = /^(append|heartbeat|vote|prevote|forward|snapshot)( answer)?$/;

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

// Numbers in the description of an append: the term, and the entries that it has.
function entriesOf(words) {
  const [, from, to] = /entries (\d+) to (\d+)/.exec(words) ?? [];
  return from === undefined ? null : { from: Number(from), to: Number(to) };
}

export class Recording {
  // The simulator also knows the snapshots, and the links that hold messages at the start and at the end.
  constructor(data, { held = [], snapshots = [] } = {}, heldBefore = []) {
    this.nodes = data.nodes;
    this.end = data.end;
    this.clockError = data.clock_error;
    this.electionTimeout = data.election_timeout;
    this.completeFrom = data.complete_from;
    this.faults = data.faults;
    this.handOvers = data.hand_overs ?? [];
    const of = (items) => data.nodes.map((_, node) => items.filter((item) => item.node === node));
    this.roles = of(data.roles);
    this.progress = of(data.progress);
    this.entries = of(data.entries);
    this.snapshots = of(snapshots);
    const place = (wanted) => data.nodes.findIndex(({ name }) => name === wanted);
    [this.heldBefore, this.held] = [heldBefore, held].map((links) =>
      links
        .map(({ from, to, messages }) => ({ from: place(from), to: place(to), messages }))
        .filter(({ from, to }) => from >= 0 && to >= 0),
    );
    this.messages = data.rpcs
      .filter((rpc) => SHOWN.test(rpc.kind))
      .map((rpc) => ({
        ...rpc,
        isReply: rpc.kind.endsWith(" answer"),
        isVote: /vote/.test(rpc.kind),
        entries: entriesOf(rpc.words),
        term: Number(/term (\d+)/.exec(rpc.words)?.[1] ?? 0),
      }));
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
    // Requests of all clients, as the nodes have answered them.
    this.answered = data.calls;
    // Requests that the page itself has sent: { node, text, from, to, answer }.
    this.calls = [];
    // Names of entries, by their term and index.
    this.names = new Map();
  }

  // From here on, all nodes have recorded everything.
  get start() {
    return Math.max(0, ...this.completeFrom.filter((from) => from !== null));
  }

  name(node) {
    return this.nodes[node].name;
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

  // The descriptions of the active faults.
  faultsAt(time) {
    const active = this.faults.filter(({ from, to }) => from <= time && (to === null || time < to));
    return active.map(({ words }) => words);
  }

  whyDown(node, time) {
    const has = (fault) => this.faultsAt(time).includes(`${fault} ${this.name(node)}`);
    return has("power failure on") ? "no power" : has("kill") ? "crashed" : null;
  }

  // The entry with this index in the log of a node: { term, command }, with neither if it is older than the recording.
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

  // Whether any node knows that this entry is committed. Another leader's entry with the same index is another one.
  isCommitted({ index, term }, time) {
    return this.nodes.some(
      (_, node) =>
        this.positions(node, time).committed >= index &&
        this.entry(node, index, time)?.term === term,
    );
  }

  // Which share of the time is left until a follower starts an election; null if nobody waits.
  patience(node, time) {
    const { role } = this.role(node, time);
    if (role !== "follower" || this.electionTimeout === 0) return null;
    if (this.faultsAt(time).includes("stop timers")) return null;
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
      rpc.words === "granted" &&
      rpc.received !== null &&
      rpc.received <= time &&
      rpc.received >= asked.sent;
    return 1 + new Set(own.filter(isGranted).map((rpc) => rpc.from)).size;
  }

  // The election that a node holds: { isTrial, votes }, or null. It ends when the node leads, or hears a leader.
  campaign(node, time) {
    const asked = this.ballots.findLast(
      (rpc) => rpc.from === node && !rpc.isReply && rpc.sent <= time,
    );
    const { role, at } = this.role(node, time);
    const heard = this.heard[node][countUntil(this.heard[node], time) - 1]?.at ?? 0;
    if (asked === undefined || heard > asked.sent || role === "leader" || role === "down")
      return null;
    if (role !== "candidate" && at > asked.sent) return null;
    return { isTrial: asked.kind === "prevote", votes: this.votes(node, asked.kind, time) };
  }

  voters(time) {
    return this.nodes.filter((_, node) => this.role(node, time).role !== "learner").length;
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

// What the nodes of a Raft group have recorded in the last time.
export async function record(millis, group = 0) {
  const answer = await fetch(`/console/recording?millis=${Math.ceil(millis)}&group=${group}`);
  if (!answer.ok) throw new Error(await answer.text());
  return new Recording(await answer.json());
}
