// What the replay of each bundled lesson says, and where it ends. These modules of the page need no browser.

const assert = require("node:assert/strict");
const { readdirSync, readFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { pathToFileURL } = require("node:url");

const CRATES = join(__dirname, "../../crates");

// A module of the page, with those that it imports. Node.js takes a file of this name for CommonJS, and an address not.
function addressOf(name) {
  const text = readFileSync(new URL(name, pathToFileURL(join(CRATES, "console/page/"))), "utf8");
  const linked = text.replace(
    /^(import .* from )"(.+)";$/gm,
    (_, head, path) => `${head}"${addressOf(path)}";`,
  );
  return `data:text/javascript;base64,${Buffer.from(linked).toString("base64")}`;
}

const recorded = (name) =>
  JSON.parse(readFileSync(join(CRATES, `lessons/recorded/${name}.json`), "utf8"));

// The recorded steps of a lesson. Those of `NAME-without` are its contrast.
const stepsOf = (name) => recorded(name).steps ?? recorded(name);

async function recordingsOf(name) {
  const { RecordedLesson } = await import(addressOf("recorded_lesson.js"));
  const { steps } = new RecordedLesson({ picture: "cluster" }, stepsOf(name));
  return steps.map(({ recording }) => recording);
}

// Each vote that the captions tell, as [voter, term, candidate]. A refusal tells one if that is its reason.
function votesIn(text) {
  const votes =
    /(n\d) (?:votes for (\w+) in term (\d+)|\w+ not vote for n\d in term (\d+): it has voted for (\w+))/g;
  return [...text.matchAll(votes)].map(([, voter, ...rest]) => {
    const candidate = rest[0] ?? rest[3];
    return [voter, rest[1] ?? rest[2], candidate === "itself" ? voter : candidate];
  });
}

function commitsIn(text) {
  const commits = /Entry (\d+) is committed[^.]*\.(?: That commits entr(?:y|ies) (\d+))?/g;
  return [...text.matchAll(commits)].flatMap(([, last, first = last]) =>
    Array.from({ length: last - first + 1 }, (_, at) => last - at),
  );
}

for (const file of readdirSync(join(CRATES, "lessons/course"))) {
  const name = file.replace(".toml", "");
  test(`${name} shows one vote in a term, one commit of an entry, and short captions`, async () => {
    const { momentsOf } = await import(addressOf("moments.js"));
    const recordings = await recordingsOf(name);
    const captions = recordings.flatMap(momentsOf).map(({ words }) => words);
    for (const words of captions) assert.ok(words.split(/\. /).length <= 3, words);
    const text = captions.join(" ");
    // A leader has votes as well, whether or not a caption tells them.
    const given = recordings.flatMap((recording) =>
      recording.ballots
        .filter(({ kind, words }) => kind === "vote answer" && words === "granted")
        .map(({ from, to, sent }) =>
          [from, recording.role(from, sent).term, to].map((it, at) =>
            at === 1 ? `${it}` : recording.name(it),
          ),
        ),
    );
    const votes = new Map();
    for (const [voter, term, candidate] of [...votesIn(text), ...given]) {
      const who = `${voter} in term ${term}`;
      assert.equal(votes.get(who) ?? candidate, candidate, `${who} votes twice`);
      votes.set(who, candidate);
    }
    const commits = commitsIn(text);
    assert.deepEqual(commits, [...new Set(commits)], "an entry is committed twice");
  });
}

// The step at which each contrast stops, from 1.
const DECISIVE = {
  minority: 3,
  election: 4,
  power: 5,
  vote: 7,
  "split-vote": 5,
  "stale-read": 3,
  snapshot: 5,
  "partial-partition": 6,
  "truncated-log": 6,
};

const LOSING = ["minority", "election", "power", "truncated-log"];
const LOST = /^“(\w+)” was acknowledged, but is lost/;

// The nodes, messages and terms that a text names.
const factsIn = (text) => text.match(/\bn\d\b|(?<=["“])\w[^"”]*(?=["”])|term \d+|no leader/g);

for (const file of readdirSync(join(CRATES, "lessons/recorded"))) {
  const name = file.replace(".json", "");
  test(`each step of ${name} ends with its result, in the caption and in the picture`, async () => {
    const { momentsOf, replayOf } = await import(addressOf("moments.js"));
    const steps = stepsOf(name);
    for (const [at, recording] of (await recordingsOf(name)).entries()) {
      const { moments, pace } = replayOf(recording, momentsOf(recording));
      const end = pace.toRecording(pace.length);
      const { words } = moments.findLast((moment) => moment.at <= end);
      assert.match(words, /^Result: /, `step ${at + 1}`);
      assert.deepEqual(factsIn(words), factsIn(steps[at].seen), words);
      const { roles, progress, entries, queues } = recording;
      const later = [roles, progress, entries, queues].flat(2).filter((change) => change.at > end);
      assert.deepEqual(later, [], `step ${at + 1} ends before its picture does`);
    }
  });
  if (!name.endsWith("-without")) continue;
  const lesson = name.replace("-without", "");
  test(`the contrast of ${lesson} stops where its sides differ, or where its lost message is gone`, async () => {
    const { decisiveStep } = await import(addressOf("contrast.js"));
    const runs = await Promise.all([lesson, name].map(recordingsOf));
    const at = decisiveStep(...runs.map((run) => run.map((recording) => ({ recording }))));
    assert.equal(at + 1, DECISIVE[lesson]);
    const { broken } = recorded(name);
    const lost = broken.flatMap(({ evidence }) => LOST.exec(evidence)?.slice(1) ?? []);
    const shown = runs[1][at];
    assert.equal(lost.length > 0, LOSING.includes(lesson));
    if (lost.length === 0) assert.notEqual(runs[0][at].result, shown.result);
    const isConnected = (node) =>
      shown.nodes.some((_, other) => other !== node && !shown.isCut(node, other, shown.end));
    for (const body of lost) {
      const holders = shown.nodes.filter(
        (_, node) => isConnected(node) && shown.holds(node, body, shown.end),
      );
      assert.deepEqual(holders, [], body);
    }
  });
}

test("a node's queue gets a message when the node applies its entry, and never one that is not committed", async () => {
  const queuesAt = (recording, time) =>
    recording.nodes.map((_, node) => recording.queue(node, time).map(({ name }) => name));
  const [isolated, sent, healed] = await recordingsOf("minority");
  assert.deepEqual(queuesAt(isolated, isolated.end), [[], [], []]);
  const appended = sent.entries[1].at(-1).at;
  assert.deepEqual(queuesAt(sent, appended), [[], [], []]);
  assert.deepEqual(queuesAt(sent, sent.end), [[], ["coat"], ["coat"]]);
  assert.deepEqual(queuesAt(healed, healed.end), [["coat"], ["coat"], ["coat"]]);
  const restored = (await recordingsOf("snapshot"))[3];
  assert.deepEqual(queuesAt(restored, restored.end)[2], ["plum", "quince"]);
});

test("the details say why a vote was refused, why an entry is not committed, and where logs part", async () => {
  const { explain } = await import(addressOf("explanations.js"));
  const steps = await recordingsOf("old-term");
  const said = (step, subject) =>
    explain(steps[step - 1], subject, steps[step - 1].end).sentences.join(" ");
  // The first entry of the lesson follows those of the cluster's start.
  const index = steps[0].hiddenEntries + 1;
  const message = steps[5].ballots.find(({ from, to }) => from === 4 && to === 1);
  assert.match(
    said(6, { message }),
    new RegExp(
      `^n2 refuses: its own log ends with entry ${index} of term 1, and that of n5 with entry ${index - 1}`,
    ),
  );
  assert.match(
    said(4, { node: 0, index }),
    /not committed: it is on the disks of only 2 of 5 voters/,
  );
  assert.match(
    said(12, { node: 0, index }),
    /a quorum has it, but it is of term 1, and n1 leads in term 3/,
  );
  assert.match(
    said(12, { node: 4 }),
    new RegExp(
      `from that of n1, n2, n3 at entry ${index}: it has one of term 2, against one of term 1`,
    ),
  );
  const { fields } = explain(steps[3], { node: 0 }, steps[3].end);
  const behind = ["n3", "n4", "n5"].map((name) => `${name}: ${index - 1}`);
  assert.deepEqual(fields.at(-1), ["matchIndex", `n2: ${index}, ${behind.join(", ")}`]);
});

test("captions number entries from 1", async () => {
  const { momentsOf } = await import(addressOf("moments.js"));
  const [recording] = await recordingsOf("quorum");
  const captions = momentsOf(recording).map(({ words }) => words);
  assert.ok(captions.includes("n1 appends entry 1 to its log: apple."), captions.join(" "));
});
