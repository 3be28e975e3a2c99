// The moments of a recording that are worth a sentence, and a pace at which people can follow them.

// Of more entries than this, only the latest are told.
const MOST_ENTRIES = 40;
// Of more messages than this, only the latest are slow enough to be seen.
const MOST_MESSAGES = 400;
// How long a replay takes at most, and how long it takes from one event to the next.
const LONGEST_MILLIS = 40_000;
const LONGEST_PAUSE_MILLIS = 1800;

// A follower gives no vote for this share of the election timeout after it has heard its leader.
const LEASE_SHARE = 200 / 320;
// Longer than a successful round of an election takes, and shorter than the pause before the next one mostly is.
const ROUND_MICROS = 30_000;
const VOTED_FOR_ITSELF = "it has voted for itself";

const SETUP = "setup";
// The first entry of each term.
export const FIRST = "new term";

// What an entry does, in a word.
export function deed(command) {
  const [name, queue] = command.split(" ");
  const known = {
    DeleteQueue: "remove",
    ChangeMessageVisibilities: "timeout",
    Publish: "publish",
    JoinMember: "join",
    members: "voters",
  }[name];
  // All others are about the cluster itself.
  return (
    known ?? (queue === undefined ? SETUP : name.replace(/(?<=[a-z])[A-Z].*/, "").toLowerCase())
  );
}

// Whether an entry is about the cluster itself. Nobody has asked for it, so it is only shown where there is nothing else.
export const isSetup = (command) => command !== FIRST && deed(command) === SETUP;

export function ofRoles(recording) {
  const handOvers = recording.handOvers.map(({ at, words }) => ({ at, words: `${words}.` }));
  const changes = recording.roles.flatMap((roles, node) =>
    roles.slice(1).flatMap((now, place) => {
      const before = roles[place];
      const name = recording.name(node);
      if (now.role === "leader" && before.role !== "leader") {
        const votes = recording.votes(node, "vote", now.at);
        const has =
          votes > 1
            ? `${votes} of ${recording.voters(now.at)} votes, a quorum`
            : "a quorum of the votes";
        return [{ at: now.at, words: `${name} has ${has}: it leads in term ${now.term}.` }];
      }
      if (now.role === "follower" && before.role === "leader")
        return [{ at: now.at, words: `${name} hears of term ${now.term}, and is a follower now.` }];
      return [];
    }),
  );
  return [...handOvers, ...changes];
}

// Why a node refuses its vote, as far as the recording shows that; otherwise null.
function whyRefused(recording, { kind, from, to, sent }) {
  const [own, other] = [from, to].map((node) =>
    recording.entry(node, recording.positions(node, sent).last, sent),
  );
  if (own?.term > 0 && other?.term > 0 && (own.term - other.term || own.index - other.index) > 0)
    return `its own log ends with entry ${own.index} of term ${own.term}, and that of ${recording.name(to)} with entry ${other.index} of term ${other.term}`;
  const { role, term } = recording.role(from, sent);
  const heard = recording.heard[from].findLast(({ at }) => at <= sent);
  if (sent - heard?.at < LEASE_SHARE * recording.electionTimeout)
    return "it still hears its leader";
  const before = recording.ballots.filter((rpc) => rpc.sent <= sent);
  const asked = before.findLast((rpc) => rpc.from === to && `${rpc.kind} answer` === kind);
  if (role === "leader") return "it is the leader itself";
  const isGiven = (rpc) =>
    rpc.from === from && rpc.kind === "vote answer" && rpc.words === "granted";
  const given = before.findLast(isGiven);
  const won = before.findLast((rpc) => rpc.from === given?.to && rpc.kind === "vote");
  if (won !== undefined && won.term === asked?.term && won.from !== to)
    return `it has voted for ${recording.name(won.from)}`;
  if (term >= asked?.term) return `it has reached term ${term} already`;
  const isRival = before.some(
    (rpc) => rpc.from === from && rpc.kind === "vote" && rpc.term === asked?.term,
  );
  return isRival ? VOTED_FOR_ITSELF : null;
}

// Who asks for votes, and who refuses. Candidates ask first whether they would get the vote, and then for it.
function ofVotes(recording) {
  const told = new Map();
  const tell = (key, at, words) => {
    if (!told.has(key) && at > recording.start) told.set(key, { at, words });
  };
  for (const message of recording.ballots) {
    const { kind, from, to, term, words, sent, received } = message;
    const [sender, receiver] = [recording.name(from), recording.name(to)];
    const asked = recording.ballots.findLast(
      (rpc) => rpc.from === to && !rpc.isReply && rpc.sent <= sent,
    );
    if (kind === "prevote") {
      const known = [...told.keys()].some((key) => key.startsWith(`${from} times out`));
      const again = known ? " again" : "";
      tell(
        `${from} times out ${term}`,
        sent,
        `${sender} times out${again}: in a pre-vote, it asks whether it could win term ${term}.`,
      );
    }
    if (kind === "vote") tell(`${from} ${term}`, sent, `${sender} asks for votes in term ${term}.`);
    if (kind === "vote answer" && words === "granted")
      tell(`${from} votes ${to} ${asked?.term}`, sent, `${sender} votes for ${receiver}.`);
    // A winner asks the others once more, which changes nothing.
    if (["candidate", "leader"].includes(recording.role(to, sent).role)) continue;
    const why = words === "refused" ? whyRefused(recording, message) : null;
    if (why === null) continue;
    const inTerm = asked === undefined ? "" : ` in term ${asked.term}`;
    tell(
      `${from} refuses ${to}${inTerm}: ${why}`,
      sent,
      `${sender} does not vote for ${receiver}${inTerm}: ${why}.`,
    );
    if (why === VOTED_FOR_ITSELF && received !== null && isUndecided(recording, received)) {
      const at = Math.min(recording.end, received + ROUND_MICROS / 10);
      const words = "The vote is split: no candidate has a quorum.";
      if (
        ![...told.values()].some((known) => known.words === words && at - known.at < ROUND_MICROS)
      )
        tell(`split ${at}`, at, words);
    }
  }
  return [...told.values()];
}

// Whether the round of an election that runs at this time ends without a leader.
function isUndecided(recording, time) {
  const isWaiting = recording.held.some(({ messages }) =>
    messages.some((words) => /(?<!pre-)vote/.test(words)),
  );
  const wins = ({ role, at }) => role === "leader" && Math.abs(at - time) < ROUND_MICROS;
  return !isWaiting && !recording.roles.flat().some(wins);
}

// Followers that refuse entries, and snapshots.
function ofRepairs(recording) {
  return recording.nodes.flatMap(({ name }, node) => {
    const refusal = recording.messages.find(
      ({ kind, words, from, sent }) =>
        kind === "append answer" && words === "refused" && from === node && sent > recording.start,
    );
    const refused = {
      at: refusal?.sent,
      words: `${name} refuses entries, because it lacks the one before them. The leader tries earlier ones.`,
    };
    const snapshots = recording.snapshots[node].map(({ at, index }) => {
      const part = recording.messages.find(
        (rpc) => rpc.kind === "snapshot" && rpc.to === node && rpc.sent <= at,
      );
      const which =
        part === undefined ? "a snapshot" : `the snapshot of ${recording.name(part.from)}`;
      return { at, words: `${name} replaces its log up to entry ${index} by ${which}.` };
    });
    return refusal === undefined ? snapshots : [refused, ...snapshots];
  });
}

const HELD_BACK = ". Packets that the cut has held back arrive now";

// What the words of a fault mean, at its beginning and at its end.
const FAULTS = [
  [/^isolate (n\d+), dropping$/, "WHO is cut off from the other nodes", "WHO is connected again"],
  [/^isolate (n\d+)$/, "WHO is cut off from the other nodes", `WHO is connected again${HELD_BACK}`],
  [/^cut (n\d+->?n\d+), dropping$/, "The link WHO is cut", "The link WHO works again"],
  [/^cut (n\d+->?n\d+)$/, "The link WHO is cut", `The link WHO works again${HELD_BACK}`],
  [/^stop (timers)$/, "The election WHO stand still", "The election WHO run again"],
  [/^kill (n\d+)$/, "WHO crashes", "WHO starts again"],
  [
    /^power failure after the vote of (n\d+)$/,
    "The power will fail at WHO after its next vote",
    null,
  ],
  [/^power failure on (.+)$/, "The power fails at WHO", "The power returns at WHO"],
  [
    /^lose-responses (n\d+)$/,
    "Answers of WHO to clients get lost",
    "Clients get answers of WHO again",
  ],
];

export function ofFaults(recording) {
  const unknown = [/^(.+)$/, "A fault begins: WHO", "The fault has ended: WHO"];
  // The same at several nodes at once is one sentence.
  const told = new Map();
  for (const { words, from, to } of recording.faults) {
    const [pattern, begins, ends] = [...FAULTS, unknown].find(([known]) => known.test(words));
    for (const [at, text] of [
      [from, begins],
      [to, ends],
    ]) {
      if (at === null || text === null) continue;
      const key = text.startsWith("WHO") ? `${at} ${words}` : `${at} ${text}`;
      told.set(key, { at, text, who: [...(told.get(key)?.who ?? []), pattern.exec(words)[1]] });
    }
  }
  return [...told.values()].map(({ at, text, who }) => ({
    at,
    words: `${text.replace("WHO", who.sort().join(", "))}.`,
  }));
}

// The entries that a node had in its log before it was down, and no longer has: [{ at, entry }].
function erased(recording, node) {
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

function ofErased(recording) {
  return recording.nodes.flatMap(({ name }, node) =>
    erased(recording, node).flatMap(({ at, entry }) => {
      const body = recording.names.get(`${entry?.term}:${entry?.index}`);
      return body === undefined
        ? []
        : { at, words: `${name} loses “${body}”, which was only in its memory.` };
    }),
  );
}

// Entries of a former leader that gave way to those of the new one.
function ofReplaced(recording) {
  return recording.entries.flatMap((entries, node) => {
    const log = new Map();
    const told = [];
    const lost = erased(recording, node).map(({ entry }) => `${entry?.term}:${entry?.index}`);
    for (const entry of entries) {
      const old = log.get(entry.index);
      log.set(entry.index, entry);
      if (old === undefined || old.term === entry.term || old.term === 0) continue;
      if (lost.includes(`${old.term}:${old.index}`)) continue;
      const name = recording.names.get(`${old.term}:${old.index}`);
      const what = name === undefined ? `its entry ${old.index}` : `“${name}”`;
      const words = `${recording.name(node)} replaces ${what} by the entry of the new leader.`;
      told.push({ at: entry.at, words });
    }
    return told;
  });
}

// The latest entries that were appended during the recording, by node.
function appended(recording) {
  const all = recording.entries.map((entries, node) => {
    // A node that was restarted has its entries again.
    const known = new Set();
    return entries.filter(({ at, term, index }) => {
      const key = `${term}:${index}`;
      const isNew = at > recording.completeFrom[node] && !known.has(key);
      known.add(key);
      return isNew;
    });
  });
  const indexes = [...new Set(all.flat().map((entry) => entry.index))].sort((a, b) => a - b);
  const first = indexes.at(-MOST_ENTRIES) ?? 0;
  return all.map((entries) => entries.filter((entry) => entry.index >= first));
}

function ofEntries(recording) {
  const all = appended(recording);
  const told = [];
  const seen = new Set();
  all.forEach((entries, node) => {
    for (const entry of entries) {
      const key = `${entry.term}:${entry.index}`;
      const isFirst = !all.some((others) =>
        others.some(
          (other) =>
            other.index === entry.index && other.term === entry.term && other.at < entry.at,
        ),
      );
      if (entry.command === FIRST || isSetup(entry.command) || seen.has(key) || !isFirst) continue;
      seen.add(key);
      const what = recording.names.get(key) ?? deed(entry.command);
      told.push({
        at: entry.at,
        words: `${recording.name(node)} appends entry ${entry.index} to its log: ${what}.`,
      });
      const committedAt = recording.committedAt(entry);
      if (committedAt !== undefined && !recording.isCommitted(entry, recording.start))
        told.push({
          at: committedAt,
          words: `Entry ${entry.index} is committed: a quorum has confirmed it.`,
        });
    }
  });
  return told;
}

export function ofCalls(recording) {
  return recording.calls.flatMap(({ from, to, asks, told }) => [
    { at: from, words: asks },
    { at: to, words: told },
  ]);
}

// [{ at, words }], ordered by time.
export function momentsOf(recording) {
  const told = [
    ...ofFaults(recording),
    ...ofVotes(recording),
    ...ofRoles(recording),
    ...ofReplaced(recording),
    ...ofErased(recording),
    ...ofRepairs(recording),
    ...ofEntries(recording),
    ...ofCalls(recording),
  ];
  return inOrder(recording, told);
}

// The moments within a recording, ordered by time.
export function inOrder(recording, told) {
  const ordered = told
    .filter((moment) => moment.at > recording.start && moment.at <= recording.end)
    .sort((a, b) => a.at - b.at);
  // What happens at the same moment is one event.
  const moments = [];
  for (const { at, words } of ordered) {
    const last = moments.at(-1);
    if (last?.at === at) last.words += ` ${words}`;
    else moments.push({ at, words });
  }
  return moments;
}

// Converts between the time of the recording and that of the replay, in milliseconds: a message takes a fraction of a
// millisecond, and nothing happens for seconds.
export class Pace {
  constructor(recording, moments, from, to) {
    // The picture of a queue has no messages between nodes.
    const messages = (recording.queueStory ? [] : recording.messages)
      .filter((rpc) => rpc.entries !== null || rpc.isVote || rpc.kind === "snapshot")
      .slice(-MOST_MESSAGES);
    const busy = messages.flatMap((rpc) => [rpc.sent, rpc.received ?? rpc.sent]);
    const times = [from, ...busy, ...moments.map((moment) => moment.at), to];
    this.times = [...new Set(times)].filter((at) => at >= from && at <= to).sort((a, b) => a - b);
    this.shown = [0];
    for (let at = 1; at < this.times.length; at += 1) {
      const millis = (this.times[at] - this.times[at - 1]) / 1000;
      this.shown.push(
        this.shown[at - 1] + Math.min(LONGEST_PAUSE_MILLIS, 40 + 330 * Math.log2(1 + 2.2 * millis)),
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
    // The first time that is not earlier.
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
