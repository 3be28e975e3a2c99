// Finds the events of a recording that get a caption ("moments"), and a pace at which people can follow them.

import { whyRefused } from "./explanations.js";

/** @import { Recording } from "./recording.js" */
/** @import { Moment } from "./types" */

// Only this many of the latest entries get captions.
const MAX_ENTRIES = 40;
// The replay slows down only for this many of the latest messages.
const MAX_MESSAGES = 400;
// How long a replay takes at most, and how long it takes from one event to the next.
const LONGEST_MILLIS = 40_000;
const LONGEST_PAUSE_MILLIS = 1800;
// The time before the first event of a replay and after its last one, in microseconds.
const MARGIN = 250_000;

// The maximum number of sentences in a caption.
const MAX_SENTENCES = 3;

const SETUP = "setup";
// The command of the first entry of each term.
export const FIRST = "new term";

// A one-word label for the command of an entry.
export function deed(command) {
  const [name, queue] = command.split(" ");
  const known = {
    DeleteQueue: "remove",
    ChangeMessageVisibilities: "timeout",
    Publish: "publish",
    JoinMember: "join",
    members: "voters",
  }[name];
  // A command without a queue is about the cluster itself.
  return (
    known ?? (queue === undefined ? SETUP : name.replace(/(?<=[a-z])[A-Z].*/, "").toLowerCase())
  );
}

// Whether an entry is about the cluster itself. No client has requested such an entry, so it is shown only if there is
// no other.
export const isSetup = (command) => command !== FIRST && deed(command) === SETUP;

/** @type {(recording: Recording) => (Moment & { isWin?: boolean })[]} */
export function ofRoles(recording) {
  const handOvers = recording.handOvers.map(({ at, words }) => ({ at, words: `${words}.` }));
  const changes = recording.roles.flatMap((roles, node) =>
    roles.slice(1).flatMap((now, place) => {
      const before = roles[place];
      const name = recording.name(node);
      if (now.role === "leader" && before.role !== "leader") {
        const votes = recording.votes(node, "vote", now.at);
        const quorumText =
          votes > 1
            ? `${votes} of ${recording.voters(now.at)} votes, a quorum`
            : "a quorum of the votes";
        return [
          {
            at: now.at,
            words: `${name} has ${quorumText}: it leads in term ${now.term}.`,
            about: { node },
            isWin: true,
          },
        ];
      }
      if (now.role === "follower" && before.role === "leader")
        return [{ at: now.at, words: `${name} hears of term ${now.term}, and is a follower now.` }];
      return [];
    }),
  );
  return [...handOvers, ...changes];
}

/** Captions for requests for votes, and for their answers. A repeated request gets no second caption.
 * @type {(recording: Recording) => Moment[]} */
function voteMoments(recording) {
  const captions = new Map();
  const addCaption = (at, words, about) => {
    if (!captions.has(words) && at > recording.start) captions.set(words, { at, words, about });
  };
  for (const message of recording.ballots) {
    const { kind, from, to, term, isReply, isRefusal, sent } = message;
    const [sender, receiver] = [recording.name(from), recording.name(to)];
    const inTerm = term === 0 ? "" : ` in term ${term}`;
    const say = (words) => addCaption(sent, words, { message });
    // A winner asks the others once more, which changes nothing.
    if (recording.role(isReply ? to : from, sent).role === "leader") continue;
    if (kind === "prevote")
      say(`${sender} times out: in a pre-vote, it asks whether it could win term ${term}.`);
    if (kind === "vote") say(`${sender} asks for votes${inTerm}.`);
    if (kind === "vote answer" && !isRefusal) say(`${sender} votes for ${receiver}${inTerm}.`);
    const why = whyRefused(recording, message, (index) => recording.number(index));
    const verb = kind === "prevote answer" ? "would" : "does";
    if (isRefusal)
      say(`${sender} ${verb} not vote for ${receiver}${inTerm}${why === null ? "" : `: ${why}`}.`);
  }
  for (const { at, node, term, step, candidate } of recording.elections.flat()) {
    const name = recording.name(node);
    const say = (words) => addCaption(at, `${name} ${words}.`, { node });
    if (step === "votes" && name === `n${candidate}`) say(`votes for itself in term ${term}`);
    if (step === "withdraws")
      say(`withdraws from the election of term ${term}, without having cast its own vote`);
    if (step === "abstains")
      say(`does not answer n${candidate}: it has lost data, and must not vote`);
  }
  return [...captions.values()];
}

// Captions for followers that refuse entries, and for snapshots.
function repairMoments(recording) {
  return recording.nodes.flatMap(({ name }, node) => {
    const refusals = new Map();
    for (const message of recording.messages) {
      const { kind, from, to, sent, says } = message;
      const reason = says?.Vote?.why?.reason;
      const needsCaption =
        reason === "later-term" || (reason !== undefined && kind === "append answer");
      if (
        message.isVote ||
        from !== node ||
        sent <= recording.start ||
        !needsCaption ||
        refusals.has(reason)
      )
        continue;
      const words =
        reason === "later-term"
          ? `${name} refuses ${recording.name(to)} as its leader: ${whyRefused(recording, message)}.`
          : `${name} refuses entries, because it lacks the one before them. The leader tries earlier ones.`;
      refusals.set(reason, { at: sent, words, about: { message } });
    }
    const snapshots = recording.snapshots[node].map(({ at, index }) => {
      const part = recording.messages.find(
        (rpc) => rpc.kind === "snapshot" && rpc.to === node && rpc.sent <= at,
      );
      const which =
        part === undefined ? "a snapshot" : `the snapshot of ${recording.name(part.from)}`;
      return {
        at,
        words: `${name} replaces its log up to entry ${recording.number(index)} by ${which}.`,
      };
    });
    return [...refusals.values(), ...snapshots];
  });
}

const HELD_BACK = "Packets that the cut has held back arrive now.";

// The captions for the beginning and the end of each kind of fault. WHO is replaced by the targets, and
// [singular|plural] by the form that fits their number.
const FAULTS = {
  isolate: ["WHO [is|are] cut off from the other nodes.", "WHO [is|are] connected again."],
  cut: ["The [link|links] WHO [is|are] cut.", "The [link|links] WHO [works|work] again."],
  "stop-timers": ["The election timers stand still.", "The election timers run again."],
  kill: ["WHO [crashes|crash].", "WHO [starts|start] again."],
  "truncate-log": [
    "WHO [stops|stop], and the end of the log file is cut off.",
    "WHO [starts|start] again.",
  ],
  "destroy-disk": [
    "The disk of WHO is destroyed.",
    "WHO [starts|start] again, with an empty disk.",
  ],
  "power-loss-after-vote": ["The power will fail at WHO after the next vote.", null],
  "power-loss": ["The power fails at WHO.", "The power returns at WHO."],
  "lose-responses": ["Answers of WHO to clients get lost.", "Clients get answers of WHO again."],
  other: ["A fault begins: WHO.", "The fault has ended: WHO."],
};

/** @type {(recording: Recording) => Moment[]} */
export function ofFaults(recording) {
  // Equal faults at the same moment share one sentence.
  const captions = new Map();
  const addCaption = (at, text, who) => {
    const key = `${at} ${text}`;
    if (at !== null && text !== null)
      captions.set(key, { at, text, all: [...(captions.get(key)?.all ?? []), who] });
  };
  for (const { words, effect, from, to } of recording.faults) {
    const [begins, ends] = FAULTS[effect?.kind ?? "other"];
    const link = effect?.peer && `${effect.node}${effect.is_one_way ? "->" : "-"}${effect.peer}`;
    const who = link ?? effect?.node ?? words;
    addCaption(from, begins, who);
    addCaption(to, ends, who);
    if (effect?.holds) addCaption(to, HELD_BACK, who);
  }
  return [...captions.values()].map(({ at, text, all }) => ({
    at,
    words: text
      .replace(/\[(\w+)\|(\w+)\]/g, all.length > 1 ? "$2" : "$1")
      .replace("WHO", () => all.sort().join(", ")),
  }));
}

// The entries that a node had in its log before it was down, and no longer has: [{ at, entry }].
function lostEntries(recording, node) {
  const all = recording.progress[node];
  return all.slice(1).flatMap((now, place) => {
    const before = all[place];
    const wasDown =
      recording.role(node, now.at).role === "down" ||
      recording.roles[node].some(
        ({ role, at }) => role === "down" && at >= before.at && at <= now.at,
      );
    const count = wasDown ? Math.max(0, before.last - now.last) : 0;
    const entry = (at) => recording.entry(node, now.last + 1 + at, before.at);
    return Array.from({ length: count }, (_, at) => ({ at: now.at, entry: entry(at) }));
  });
}

function lostEntryMoments(recording) {
  return recording.nodes.flatMap(({ name }, node) =>
    lostEntries(recording, node).flatMap(({ at, entry }) => {
      const body = recording.names.get(`${entry?.term}:${entry?.index}`);
      const where =
        { "truncate-log": "in the lost part of its file", "destroy-disk": "on that disk" }[
          recording.damages.find((it) => it.name === name && it.from > 0)?.kind
        ] ?? "only in its memory";
      return body === undefined
        ? []
        : { at, words: `${name} loses “${body}”, which was ${where}.` };
    }),
  );
}

// Captions for entries of a former leader that the new leader has overwritten.
function replacedEntryMoments(recording) {
  return recording.entries.flatMap((entries, node) => {
    const log = new Map();
    const captions = [];
    const lost = lostEntries(recording, node).map(({ entry }) => `${entry?.term}:${entry?.index}`);
    for (const entry of entries) {
      const old = log.get(entry.index);
      log.set(entry.index, entry);
      if (old === undefined || old.term === entry.term || old.term === 0) continue;
      if (lost.includes(`${old.term}:${old.index}`)) continue;
      const name = recording.names.get(`${old.term}:${old.index}`);
      const what = name === undefined ? `its entry ${recording.number(old.index)}` : `“${name}”`;
      const words = `${recording.name(node)} replaces ${what} by the entry of the new leader.`;
      captions.push({ at: entry.at, words, about: { node, index: entry.index } });
    }
    return captions;
  });
}

/** @type {(entry: { command: string }) => boolean} */
const isClientEntry = ({ command }) => command !== FIRST && !isSetup(command);

/** Captions for the entries that leaders append and commit. A follower's copy gets one only if its messages were held
 * back.
 * @type {(recording: Recording) => Moment[]} */
function entryMoments(recording) {
  const last = Math.max(...recording.progress.map((all) => all.at(-1)?.last ?? 0));
  const first = Math.max(last - MAX_ENTRIES, recording.hiddenEntries) + 1;
  const appends = recording.entries.flatMap((entries, node) =>
    entries.flatMap((entry) => {
      const { at, index, term, command } = entry;
      if (index < first || !isClientEntry(entry)) return [];
      const nodeRole = recording.role(node, at);
      const isHeld = recording.heldBefore.some(({ to }) => to === node);
      if (!isHeld && (nodeRole.role !== "leader" || nodeRole.term !== term)) return [];
      const what = recording.names.get(`${term}:${index}`) ?? deed(command);
      const words = `${recording.name(node)} appends entry ${recording.number(index)} to its log: ${what}.`;
      return [{ at, words, about: { node, index } }];
    }),
  );
  const commits = recording.progress.flatMap((all, node) =>
    all.slice(1).flatMap(({ at, committed: index }, place) => {
      const from = Math.max(first, all[place].committed + 1);
      if (from > index || recording.role(node, at).role !== "leader") return [];
      const passed = Array.from({ length: index - from + 1 }, (_, count) =>
        recording.entry(node, from + count, at),
      );
      // A new leader may learn only now what its predecessor has committed.
      const newlyCommitted = passed.filter(
        (entry) => entry !== null && !recording.isCommitted(entry, at - 1),
      );
      if (!newlyCommitted.some(isClientEntry)) return [];
      const [oldest, number] = [newlyCommitted[0].index, index].map((it) => recording.number(it));
      const earlier =
        newlyCommitted.length > 2 ? `entries ${oldest} to ${number - 1}` : `entry ${number - 1}`;
      const commitText =
        recording.nodes.length === 1 ? "is on the disk" : "is committed: a quorum has confirmed it";
      const earlierText = newlyCommitted.length > 1 ? ` That commits ${earlier} as well.` : "";
      return [
        {
          at,
          words: `Entry ${number} ${commitText}.${earlierText}`,
          about: { node, index },
        },
      ];
    }),
  );
  return [...appends, ...commits];
}

export function ofCalls(recording) {
  return recording.calls.flatMap(({ from, to, asks, told }) => [
    { at: from, words: asks },
    { at: to, words: told },
  ]);
}

/** @type {(recording: Recording) => Moment[]} */
export function momentsOf(recording) {
  // Within one moment, a leader steps down before it runs again, and a candidate wins after its votes.
  const isSingleNode = recording.nodes.length === 1;
  const roles = isSingleNode ? [] : ofRoles(recording);
  const captions = [
    ...ofFaults(recording),
    ...roles.filter(({ isWin }) => !isWin),
    ...(isSingleNode ? [] : voteMoments(recording)),
    ...roles.filter(({ isWin }) => isWin),
    ...replacedEntryMoments(recording),
    ...lostEntryMoments(recording),
    ...repairMoments(recording),
    ...entryMoments(recording),
    ...ofCalls(recording),
  ];
  return inOrder(recording, captions);
}

// The moments within a recording, ordered by time.
export function inOrder(recording, captions) {
  const ordered = captions
    .filter((moment) => moment.at > recording.start && moment.at <= recording.end)
    .sort((a, b) => a.at - b.at);
  // Events at the same time share a caption. Sentences that do not fit into it follow a microsecond later.
  /** @type {Moment[]} */
  const moments = [];
  const sentences = (words) => words.split(/\.(?: |$)/).length - 1;
  for (const { at, words, about } of ordered) {
    const last = moments.at(-1);
    if (last === undefined || last.at < at) moments.push({ at, words, about });
    else if (sentences(`${last.words} ${words}`) > MAX_SENTENCES)
      moments.push({ at: last.at + 1, words, about });
    else Object.assign(last, { words: `${last.words} ${words}`, about: last.about ?? about });
  }
  return moments;
}

/** The captions and the pace of a replay. The step of a lesson or script runs to the end of its recording, where the last
 * caption is its result. Any other replay ends shortly after its last event.
 * @type {(recording: Recording, events: Moment[]) => { moments: Moment[], pace: Pace }} */
export function replayOf(recording, events) {
  const { start, end, result } = recording;
  const from = Math.max(start, (events[0]?.at ?? start) - MARGIN);
  const last = events.at(-1)?.at;
  if (result === undefined) {
    const to = Math.min(end, (last ?? end) + MARGIN);
    return { moments: events, pace: new Pace(recording, events, from, to) };
  }
  const at = Math.max(end, (last ?? start) + 1);
  const moments = [...events, { at, words: `Result: ${result}` }];
  const changes = [...recording.roles, ...recording.progress].map((all) => all.at(-1)?.at ?? start);
  const quietFrom = Math.max(last ?? start, ...changes) + MARGIN;
  return { moments, pace: new Pace(recording, moments, from, at, quietFrom) };
}

// Converts between the time of the recording and that of the replay, in milliseconds. In a recording, a message takes a
// fraction of a millisecond, and then nothing happens for seconds, so the replay shows each interval on a logarithmic
// scale. Messages after `quietFrom` change nothing, and do not slow the replay down.
export class Pace {
  constructor(recording, moments, from, to, quietFrom = Infinity) {
    // The picture of a queue has no messages between nodes.
    const messages = (recording.queueStory ? [] : recording.messages)
      .filter((rpc) => rpc.entries !== null || rpc.isVote || rpc.kind === "snapshot")
      .filter((rpc) => rpc.sent <= quietFrom)
      .slice(-MAX_MESSAGES);
    const busy = messages.flatMap((rpc) => [rpc.sent, rpc.received ?? rpc.sent]);
    const times = [from, ...busy, ...moments.map((moment) => moment.at), to];
    this.times = [...new Set(times)].filter((at) => at >= from && at <= to).sort((a, b) => a - b);
    // Even the quickest message takes long enough to be seen.
    const arrivals = new Set(messages.map((rpc) => rpc.received));
    this.shown = [0];
    for (let at = 1; at < this.times.length; at += 1) {
      const millis = (this.times[at] - this.times[at - 1]) / 1000;
      const minMillis = arrivals.has(this.times[at]) ? 400 : 40;
      this.shown.push(
        this.shown[at - 1] +
          Math.min(LONGEST_PAUSE_MILLIS, minMillis + 330 * Math.log2(1 + 2.2 * millis)),
      );
    }
    const factor = Math.min(1, LONGEST_MILLIS / this.length);
    this.shown = this.shown.map((at) => at * factor);
  }

  get length() {
    return this.shown.at(-1);
  }

  static convert(value, from, to) {
    if (value <= from[0]) return to[0];
    if (value > from.at(-1)) return to.at(-1);
    // A binary search for the first time that is not earlier than `value`.
    let [low, next] = [0, from.length - 1];
    while (low + 1 < next) {
      const middle = (low + next) >> 1;
      if (from[middle] < value) low = middle;
      else next = middle;
    }
    const share = (value - from[next - 1]) / (from[next] - from[next - 1] || 1);
    return to[next - 1] + share * (to[next] - to[next - 1]);
  }

  toReplay(time) {
    return Pace.convert(time, this.times, this.shown);
  }

  toRecording(millis) {
    return Pace.convert(millis, this.shown, this.times);
  }
}
