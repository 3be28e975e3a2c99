// Adds the sends and receives of a lesson's clients to a recording, and names each log entry by its message.

// The tolerated difference between times of the page and of the nodes, apart from the delay of the network.
const SLACK_MICROS = 50_000;

const ANSWERS = { acknowledged: "confirmed", unknown: "no answer" };

// The entries that were appended during the recording, each once.
function appendedDuring({ entries, completeFrom }) {
  const all = entries.flatMap((some, node) => some.filter(({ at }) => at > completeFrom[node]));
  const known = new Map();
  for (const entry of all.sort((one, other) => one.at - other.at)) {
    const key = `${entry.term}:${entry.index}`;
    if (!known.has(key)) known.set(key, entry);
  }
  return known;
}

// Names each entry by the body of its message. A send that its node has retried has several entries.
function nameEntries(appended, sends, names, lateMicros, start) {
  // A send that has waited since an earlier step got its entry then.
  const known = [...names.values()];
  const named = new Set(sends.filter(({ body, began }) => began < start && known.includes(body)));
  for (const [key, entry] of appended) {
    if (names.has(key)) continue;
    const matchesEntry = ({ queue, began }) =>
      entry.command === `SendMessages ${queue}` && began - lateMicros - SLACK_MICROS <= entry.at;
    const isNew = (send) =>
      !named.has(send) &&
      matchesEntry(send) &&
      (send.answer === "waiting" || entry.at <= send.ended + SLACK_MICROS);
    const send = sends.find(isNew) ?? sends.findLast(matchesEntry);
    if (send === undefined) continue;
    named.add(send);
    names.set(key, send.body);
    send.entry ??= entry;
  }
}

const NOT_APPENDED = "Unlike the paper’s, this leader appends nothing once it hears no quorum.";

const quoted = (body) => `“${body}”`;

// A send is { queue, body, through, answer, began, ended }, a receive { through, bodies, began, ended }, with times in
// microseconds of the recording. Sends of earlier steps have ended before the recording, but are needed if their
// entries are written again. The times may be up to `lateMicros` too late.
export function addCalls(recording, { sends, receives }, names, lateMicros = 0) {
  nameEntries(appendedDuring(recording), sends, names, lateMicros, recording.start);
  recording.names = names;
  recording.isLesson = true;
  const add = (through, call) => {
    const node = recording.nodes.findIndex(({ name }) => name === `n${through}`);
    if (node >= 0 && call.to >= 0) recording.calls.push({ node, ...call });
  };
  const isCutOff = (id, time) =>
    recording.nodes.some((_, other) => recording.isCut(recording.place(`n${id}`), other, time));
  for (const { body, through, answer, began, ended, entry } of sends) {
    const isGood = answer === "acknowledged";
    const leads = recording.roles[recording.place(`n${through}`)]?.every(
      ({ role }) => role === "leader",
    );
    const hasNoEntry = leads && answer !== "waiting" && ![...names.values()].includes(body);
    add(through, {
      body,
      text: quoted(body),
      from: Math.max(1, Math.min(began, (entry?.at ?? Infinity) - 1)),
      to: answer === "waiting" ? Infinity : ended,
      answer: isGood ? "confirmed" : (ANSWERS[answer] ?? "rejected"),
      isGood,
      asks: `A client sends ${quoted(body)}.${hasNoEntry && isCutOff(through, began) ? ` ${NOT_APPENDED}` : ""}`,
      told: isGood
        ? `${quoted(body)} is confirmed.`
        : `The client of ${quoted(body)} gets ${answer === "unknown" ? "no answer" : "an error"}.`,
      isSend: true,
    });
  }
  for (const { bodies, failed, through, began, ended } of receives) {
    const answer = bodies.length === 0 ? "nothing" : bodies.map(quoted).join(", ");
    add(through, {
      text: "receive",
      from: Math.max(1, began),
      to: ended,
      answer: failed ? "fails" : answer,
      isGood: !failed,
      asks: "A client asks for messages.",
      told: failed ? "Its request fails." : `It receives ${answer}.`,
    });
  }
  recording.calls.sort((one, other) => one.from - other.from);
}

/** With a written rule for commits, the nodes answer by Raft's rule. This function replaces their answers with those that the written rule would give.
 * `waiting` are the sends of earlier steps that the written rule has not committed. Returns the sends that still wait
 * afterwards.
 * @type {(recording: import("./recording.js").Recording, waiting: any[]) => any[]} */
export function answerByWrittenRule(recording, waiting) {
  const own = recording.calls.filter(({ isSend }) => isSend);
  const earlier = waiting.filter(({ body }) => !own.some((it) => it.body === body));
  const marks = recording.writtenCommits.flat().sort((one, other) => one.at - other.at);
  const commits = ({ at, node, index }, body) =>
    recording.entries[node].some(
      (it) =>
        it.index <= index &&
        it.at <= at + SLACK_MICROS &&
        recording.names.get(`${it.term}:${it.index}`) === body,
    );
  const sends = [...earlier.map((send) => ({ ...send, from: 0 })), ...own].map((send) => ({
    ...send,
    to: Math.max(send.from + 1, marks.find((mark) => commits(mark, send.body))?.at ?? Infinity),
    answer: "confirmed",
    isGood: true,
    told: `Your rule commits ${quoted(send.body)}, so it is confirmed.`,
  }));
  const others = recording.calls.filter(({ isSend }) => !isSend);
  recording.calls = [...sends, ...others].sort((one, other) => one.from - other.from);
  if (own.length > 0) recording.result = `by Raft’s rule, ${recording.result}`;
  return sends.filter(({ to }) => to === Infinity);
}
