// The details of a message, an entry or a node at one moment, with the field names of figure 2 of the Raft paper.

/** @import { Recording } from "./recording.js" */
/** @import { Entry, Explanation, Message, Subject } from "./types" */

/** @type {(index: number, term: number | undefined) => string} */
const entryOfTerm = (index, term) => `entry ${index}${term > 0 ? ` of term ${term}` : ""}`;

/**
 * The reason that a node has recorded for a refusal, in words; null if it has recorded none.
 * @param {Recording} recording
 * @param {Message} reply
 * @param {(index: number) => number} number A caption numbers the entries as the picture does.
 */
export function whyRefused(recording, { says, answers, from, to }, number = (index) => index) {
  const why = says?.Vote?.why;
  const { Candidate: asked, Entries: sent } = answers ?? {};
  switch (why?.reason) {
    case "later-term":
      return why.term === asked?.term
        ? `it has no vote left in term ${why.term}`
        : `it has reached term ${why.term} already`;
    case "has-voted":
      return `it has voted for ${recording.nameFor(from, why.candidate)}`;
    case "newer-log": {
      const other =
        asked &&
        (number(asked.last) > 0
          ? `with ${entryOfTerm(number(asked.last), asked.last_term)}`
          : "is empty");
      const compared = other ? `, and that of ${recording.name(to)} ${other}` : "";
      return `its own log ends with ${entryOfTerm(number(why.last), why.last_term)}${compared}`;
    }
    case "by-rule":
      return `your rule says that the log of ${recording.name(to)} is not up to date`;
    case "hears-leader":
      return "the lease of its last leader still holds";
    case "leads":
      return "it is the leader itself";
    case "is-candidate":
      return "it is a candidate for this term itself";
    case "lacks-previous":
      return `it lacks the one before them${sent ? `, ${entryOfTerm(sent.from - 1, sent.previous_term)}` : ""}`;
    default:
      return null;
  }
}

/** @type {(recording: Recording, reply: Message) => string} */
function describeReply(recording, reply) {
  const name = recording.name(reply.from);
  if (reply.isRefusal) {
    const why = whyRefused(recording, reply);
    return `${name} refuses${why === null ? "" : `: ${why}`}.`;
  }
  const { Entries: sent } = reply.answers ?? {};
  if (reply.isVote) {
    const action =
      reply.kind === "vote answer" ? "gives its vote" : "would vote, which binds it to nothing";
    return `${name} ${action}. None of the rules that are switched on speaks against this candidate.`;
  }
  if (!(sent?.from > 0)) return `${name} accepts.`;
  return `${name} accepts: it knows no later term, and has ${entryOfTerm(sent.from - 1, sent.previous_term)}.`;
}

/** @type {(recording: Recording, message: Message) => string[]} */
function describeOutcome(recording, message) {
  const { kind, to, term, received } = message;
  if (kind.startsWith("forward")) return ["Only the leader can serve it."];
  if (kind.startsWith("snapshot"))
    return ["The leader has discarded entries that the other node needs, so it sends its state."];
  const reply = message.isReply ? message : recording.replyTo(message);
  if (reply !== undefined) return [describeReply(recording, reply)];
  if (received === null) return ["It does not arrive in this replay."];
  const abstains = (it) => it.step === "abstains" && it.term === term && it.at >= received;
  if (message.isVote && recording.elections[to].some(abstains))
    return [`${recording.name(to)} does not answer: it has lost data, and must not vote.`];
  return ["It gets no reply in this replay."];
}

const TITLES = {
  append: "AppendEntries",
  heartbeat: "Heartbeat",
  vote: "RequestVote",
  prevote: "Pre-vote",
  snapshot: "InstallSnapshot",
  forward: "A client's request",
};

/** @type {(recording: Recording, message: Message) => Explanation} */
function explainMessage(recording, message) {
  const { from, to, kind, isReply, says, answers } = message;
  const { Entries: sent, Candidate: asked } = (isReply ? answers : says) ?? {};
  const last = sent && sent.from + sent.count - 1;
  const fields = Object.entries({
    term: (sent ?? asked)?.term,
    prevLogIndex: sent && (sent.from === 0 ? "none" : sent.from - 1),
    prevLogTerm: sent?.previous_term,
    entries: sent && (["none", `${last}`][sent.count] ?? `${sent.from} to ${last}`),
    leaderCommit: sent?.committed,
    lastLogIndex: asked?.last,
    lastLogTerm: asked?.last_term,
  });
  const [requester, addressee] = (isReply ? [to, from] : [from, to]).map((node) =>
    recording.name(node),
  );
  return {
    title: `${TITLES[kind.split(" ")[0]]} from ${requester} to ${addressee}`,
    fields: fields.flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]])),
    sentences: describeOutcome(recording, message),
  };
}

/** @type {(recording: Recording, entry: Entry, time: number) => string} */
function whyNotCommitted(recording, { index, term }, time) {
  const hasEntry = (node) => recording.entry(node, index, time)?.term === term;
  const leader = recording.leader(time);
  if (leader === undefined) return "only a leader commits, and no node leads";
  const [name, leaderTerm] = [recording.name(leader), recording.role(leader, time).term];
  if (!hasEntry(leader)) return `${name} leads in term ${leaderTerm}, and does not have it`;
  const stored = recording.nodes.filter(
    (_, node) =>
      hasEntry(node) &&
      recording.isVoter(node, time) &&
      (recording.positions(node, time).durable ?? index) >= index,
  );
  const [count, voters] = [stored.length, recording.voters(time)];
  if (2 * count <= voters) return `it is on the disks of only ${count} of ${voters} voters`;
  if (term < leaderTerm)
    return `a quorum has it, but it is of term ${term}, and ${name} leads in term ${leaderTerm}. A leader counts copies only for entries of its own term, and commits earlier ones together with those`;
  return `a quorum has it, but ${name} does not know that yet`;
}

/** @type {(recording: Recording, node: number, index: number, time: number) => Explanation} */
function explainEntry(recording, node, index, time) {
  const title = `Entry ${index} in the log of ${recording.name(node)}`;
  const entry = recording.entry(node, index, time);
  const differences = differencesOf(recording, node, time);
  if (entry === null)
    return { title, fields: [], sentences: ["There is no such entry now.", ...differences] };
  const name = recording.names.get(`${entry.term}:${index}`);
  const state = recording.isCommitted(entry, time)
    ? "It is committed."
    : `It is not committed: ${whyNotCommitted(recording, entry, time)}.`;
  /** @type {[string, string][]} */
  const fields = [
    ["term", `${entry.term}`],
    ["command", name === undefined ? entry.command : `send “${name}”`],
  ];
  return { title, fields: entry.term > 0 ? fields : [], sentences: [state, ...differences] };
}

/** A sentence for each way in which other logs differ from that of a node.
 * @type {(recording: Recording, node: number, time: number) => string[]} */
function differencesOf(recording, node, time) {
  const others = new Map();
  for (const [other, { name }] of recording.nodes.entries()) {
    if (recording.isUnknown(other)) continue;
    const [ownLast, otherLast] = [node, other].map((one) => recording.positions(one, time).last);
    // Logs that agree at one entry agree at all earlier ones. Entries before the recording have no term.
    const termsAt = (index) => [node, other].map((one) => recording.entry(one, index, time).term);
    const differs = (terms) => terms[0] !== terms[1] && !terms.includes(0);
    let common = Math.min(ownLast, otherLast);
    while (common > 0 && differs(termsAt(common))) common -= 1;
    if (common === Math.max(ownLast, otherLast)) continue;
    const [ownEntry, otherEntry] = [node, other].map((one) => {
      const entry = recording.entry(one, common + 1, time);
      return entry === null ? "none" : entry.term > 0 ? `one of term ${entry.term}` : "one";
    });
    const words = `at entry ${common + 1}: it has ${ownEntry}, against ${otherEntry}`;
    others.set(words, [...(others.get(words) ?? []), name]);
  }
  const name = recording.name(node);
  return [...others].map(
    ([words, names]) => `The log of ${name} parts from that of ${names.join(", ")} ${words}.`,
  );
}

/** @type {(recording: Recording, node: number, time: number) => Explanation} */
function explainNode(recording, node, time) {
  const { role, term } = recording.role(node, time);
  const { last, committed } = recording.positions(node, time);
  const matches = recording.nodes.flatMap(({ name }, other) => {
    const index = recording.matched(node, other, time);
    return index === undefined || other === node ? [] : [`${name}: ${index}`];
  });
  /** @type {[string, string][]} */
  const fields = [
    ["currentTerm", `${term}`],
    [
      "votedFor",
      recording.vote(node, time) ??
        (recording.elections[node].length > 0 ? "none" : "not recorded"),
    ],
    ["commitIndex", `${committed}`],
    ["log", `up to ${entryOfTerm(last, recording.entry(node, last, time)?.term)}`],
  ];
  if (matches.length > 0) fields.push(["matchIndex", matches.join(", ")]);
  const differences = differencesOf(recording, node, time);
  const next = recording.entry(node, committed + 1, time);
  const campaign = recording.campaign(node, time);
  const campaignSentences =
    campaign?.term > term
      ? [
          `It asks for ${campaign.isTrial ? "pre-votes" : "votes"} in term ${campaign.term}, and counts itself. Unlike in the paper, it moves to that term and casts its own vote only once it has a quorum.`,
        ]
      : [];
  const isNextUncommitted = next !== null && !recording.isCommitted(next, time);
  return {
    title: `${recording.name(node)}: ${campaignSentences.length > 0 ? "candidate" : role}`,
    fields,
    sentences: [
      ...campaignSentences,
      ...(differences.length > 0 ? differences : ["No log is known to differ from this one."]),
      ...(isNextUncommitted
        ? [`Entry ${next.index} is not committed: ${whyNotCommitted(recording, next, time)}.`]
        : []),
    ],
  };
}

/** @type {(recording: Recording, subject: Subject, time: number) => Explanation} */
export function explain(recording, { message, node, index }, time) {
  if (message !== undefined) return explainMessage(recording, message);
  if (recording.isUnknown(node))
    return {
      title: recording.name(node),
      fields: [],
      sentences: ["It did not answer, so its state is unknown."],
    };
  return index === undefined
    ? explainNode(recording, node, time)
    : explainEntry(recording, node, index, time);
}
