// Compares the console with independent sources in longer runs: the records of endpoints, and the logs of the nodes.

const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { createHash } = require("node:crypto");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { after, before, describe, test } = require("node:test");
const { promisify } = require("node:util");
const browser = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { certificateIn, createTopic, Endpoint, publish } = require("./endpoint");
const { showsTheLoggedLeaders } = require("./leaders");

before(browser.start);
after(browser.stop);

const MESSAGES = 200;
// An attempt that hangs takes 15 seconds, and others wait for its connection.
const OUTCOME_MILLIS = 240_000;

// Chooses a status, or null for no response. The choice is random, but the same in each run.
const atRandom = (seed) => (body, attempt) => {
  const [byte] = createHash("sha256").update(`${seed} ${body} ${attempt}`).digest();
  return byte < 8 ? null : byte < 48 ? 400 : byte < 128 ? 500 : byte < 144 ? 503 : 200;
};

describe("endpoints that accept, refuse, fail and hang", () => {
  const folder = mkdtempSync(join(tmpdir(), "zonemq-endpoint-"));
  const { file, tls } = certificateIn(folder);
  const cluster = clusterOfSuite("--webhooks-ca", file);
  after(() => rmSync(folder, { recursive: true }));

  // The endpoints run in this process, which must not block.
  async function traced(id) {
    const words = ["trace", id, "--json", "--data", join(cluster.folder, "data")];
    const { stdout } = await promisify(execFile)(process.env.ZONEMQ_BIN, words);
    return JSON.parse(stdout).flatMap(({ trace }) => trace.life);
  }

  test("trace and the console agree with each endpoint's own record of each message", async (t) => {
    const topic = await createTopic(cluster, "events");
    const graves = await cluster.create("graves");
    const endpoints = [await Endpoint.start(atRandom(1)), await Endpoint.start(atRandom(2), tls)];
    for (const endpoint of endpoints) t.after(() => endpoint.stop());
    await endpoints[0].subscribe(cluster, topic);
    await endpoints[1].subscribe(cluster, topic, "graves");
    const ids = [];
    while (ids.length < MESSAGES) ids.push(await publish(cluster, topic, `m${ids.length}`));

    const page = await cluster.open("queues");
    const ends = [];
    for (const id of ids) {
      await page.goto(cluster.address(`/console#message=${id}`));
      await page.locator("#message-id", { hasText: id.slice(0, 8) }).waitFor();
      const last = page.locator("#life li", { hasText: /^(Delivered|Dropped|Moved)/ });
      await last.nth(1).waitFor({ timeout: OUTCOME_MILLIS });
      const [shown, life] = [await page.locator("#life span").allTextContents(), await traced(id)];
      for (const [at, { name, record }] of endpoints.entries()) {
        const statuses = record.get(id);
        const end = statuses.at(-1) === 200 ? "delivered" : ["dropped", "dead_letter"][at];
        const events = life.filter((it) => it.subscriber?.name === name);
        const attempts = events.flatMap(({ attempt }) => attempt ?? []);
        assert.deepEqual(
          [attempts.map(({ number, status }) => [number, status]), events.at(-1).outcome],
          [statuses.map((status, place) => [place + 1, status]), end],
        );
        const own = shown.filter((words) => words.includes(name));
        const answers = own.flatMap((it) => /it (?:answered|does not) (\w+)/.exec(it)?.[1] ?? []);
        assert.deepEqual(
          [answers, own.at(-1).split(/\W/)[0]],
          [
            statuses.map((status) => String(status ?? "answer")),
            { delivered: "Delivered", dropped: "Dropped", dead_letter: "Moved" }[end],
          ],
        );
        ends.push(end);
      }
    }
    const counts = (all) =>
      new Map([...Map.groupBy(all, (it) => it)].map(([key, same]) => [key, same.length]));
    const statuses = counts(endpoints.flatMap(({ record }) => [...record.values()].flat()));
    t.diagnostic(JSON.stringify([...statuses, ...counts(ends)]));
    assert.deepEqual([statuses.size, counts(ends).size], [5, 3]);
    assert.equal(await cluster.count(graves), counts(ends).get("dead_letter"));
    await cluster.close(page);
  });
});

describe("a cluster whose leader keeps changing", () => {
  const cluster = clusterOfSuite();

  test("the console shows the leaders and terms of the nodes' logs over 30 changes", async (t) => {
    t.diagnostic(`${await showsTheLoggedLeaders(cluster, 30)} terms`);
  });
});
