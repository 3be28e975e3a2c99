// The console of six nodes with queue groups: it shows where each group is, and which queues are down.

const assert = require("node:assert/strict");
const { before, describe, test } = require("node:test");
const { clusterOfSuite } = require("./cluster");
const { agreesWithEachFault } = require("./lab");
const { testLooks } = require("./views");

describe("queue groups", () => {
  const cluster = clusterOfSuite(
    "--queue-groups",
    "4",
    "--nodes-per-zone",
    "2",
    "--request-timeout",
    "3s",
  );
  // The name of one queue in each queue group, in the order of the groups.
  const queues = [];
  // A queue group that has no replica on n1, the node that serves the page.
  let elsewhere;

  before(async () => {
    for (let number = 0; [0, 1, 2, 3].some((at) => queues[at] === undefined); number += 1) {
      const QueueUrl = await cluster.create(`jobs-${number}`);
      const { group } = await (await fetch(cluster.address(`/admin/queues/jobs-${number}`))).json();
      if (queues[group - 1] !== undefined) await cluster.sqs("DeleteQueue", { QueueUrl });
      queues[group - 1] ??= `jobs-${number}`;
    }
    elsewhere = cluster.status().queue_groups.find(({ voters }) => !voters.includes(1));
  });

  // Waits until each row of the map is what `zonemq status` says.
  async function untilMapIsTrue(page) {
    const states = {
      available: "Available",
      degraded: "Degraded",
      without_majority: "No majority",
    };
    const until = Date.now() + 30_000;
    for (;;) {
      const { groups, silent } = cluster.status().diagnosis;
      const expected = groups.map(({ state, leader, members }) => {
        const role = (id) => (silent.includes(id) ? "down" : id === leader ? "leader" : "follower");
        return [states[state], ...members.voters[0].map((id) => `n${id}: ${role(id)}`).sort()];
      });
      const rows = await page
        .locator("#map tbody tr")
        .evaluateAll((all) =>
          all.map((row) => [
            row.lastElementChild.textContent,
            ...[...row.querySelectorAll(".dot:not(.none, .learner)")]
              .map((dot) => dot.title)
              .sort(),
          ]),
        );
      if (JSON.stringify(rows) === JSON.stringify(expected)) return;
      if (Date.now() > until) assert.deepEqual(rows, expected);
    }
  }

  test("a row of the map opens the logs and the replay of its own group", async () => {
    const page = await cluster.open("cluster");
    await untilMapIsTrue(page);
    const { group, voters } = elsewhere;
    await page
      .locator("#map tr", { hasText: queues[group - 1] })
      .getByText("Available")
      .click();
    const names = voters.map((id) => `n${id}`);
    await page
      .getByText(
        `An entry of the leader's term is committed when 2 of ${names.join(", ")} have it.`,
      )
      .waitFor();
    cluster.zonemq("send", queues[group - 1], "one");
    await page.locator("#present .command", { hasText: "send" }).nth(2).waitFor();
    assert.deepEqual(await page.locator("#nodes tbody td:first-child").allTextContents(), names);
    const { leader } = cluster.status().diagnosis.groups[group];
    await page.locator("#terms li:last-child", { hasText: `n${leader} · term` }).waitFor();
    await page.getByRole("button", { name: "Replay the last 10 seconds" }).click();
    await page
      .locator("#replay li", { hasText: /appends entry \d+ to its log: send/ })
      .first()
      .waitFor({ state: "attached" });
    assert.deepEqual(
      await page
        .locator("#replay .body")
        .evaluateAll((all) => all.map((body) => body.dataset.node)),
      names,
    );
    await cluster.close(page);
  });

  test("lessons play their recordings, and inject no faults", async () => {
    const page = await cluster.open("learn=minority");
    await page.getByText("because this cluster has queue groups").waitFor();
    await page.locator(".lesson button.filled").click();
    await page.locator(".lesson [role=status]", { hasText: "✓" }).waitFor();
    assert.deepEqual(JSON.parse(cluster.zonemq("fault", "status", "--json")).faults, []);
    await cluster.close(page);
  });

  test("the page, status and a real send agree on the effect of each fault of the lab", async () => {
    const [a, b] = elsewhere.voters;
    const stopped = await agreesWithEachFault(cluster, queues, [
      "zone b",
      `group ${elsewhere.group}`,
      `n${a}`,
      `n${a}-n${b}`,
    ]);
    assert.ok(stopped.includes(queues[elsewhere.group - 1]), stopped.join());
  });

  test("the overview names unavailable queues and the next step, and their own pages show the outage", async () => {
    const [queue, killed] = [
      queues[elsewhere.group - 1],
      elsewhere.voters
        .slice(1)
        .map((id) => `n${id}`)
        .join(","),
    ];
    cluster.zonemq("fault", "kill", killed, "--no-watch");
    const page = await cluster.open("cluster");
    const notice = page.locator("#diagnosis.down", {
      hasText: `zonemq recover --destroyed ${killed}`,
    });
    await notice.filter({ hasText: new RegExp(`Unavailable queues: .*${queue}`) }).waitFor();
    await untilMapIsTrue(page);
    await page.getByRole("link", { name: "Queues" }).click();
    await page.locator("#queue-list a", { hasText: queue }).getByText("unavailable").click();
    await page
      .locator("#queue-outage", { hasText: `Queue group ${elsewhere.group} is without a majority` })
      .waitFor();
    await page.locator("#messages").getByRole("link", { name: "one" }).waitFor();
    assert.ok(await page.getByRole("button", { name: "Send" }).isDisabled());
    await cluster.close(page, 503);
    assert.match(cluster.zonemq("peek", queue), new RegExp(`Unavailable queues: ${queue}`));
    assert.match(cluster.zonemq("top"), new RegExp(`${queue} .*unavailable`));
    for (const command of ["status", "top"]) {
      const tables = cluster
        .zonemq(command)
        .split("\n")
        .filter((line) => line.includes("  "));
      assert.deepEqual(
        tables.filter((line) => line.length > 80),
        [],
        command,
      );
    }
  });

  testLooks(cluster, () => ({
    overview: ["overview", "#flows tbody tr"],
    map: ["cluster", "#map .dot.down"],
    group: [`group=${elsewhere.group}`, "#present .body.down"],
    unavailable: [`queue=${queues[elsewhere.group - 1]}`, "#queue-outage"],
    "lab-map": ["lab", "#lab-acts span:not(:empty)"],
  }));
});
