// Injects the faults of the lab, and compares the page with `zonemq status` and with real sends.

const assert = require("node:assert/strict");

const SEND_MILLIS = 2500;
const AGREE_MILLIS = 60_000;

// Whether any node acknowledges a send.
function takesSend(cluster, queue) {
  const through = async ({ id }) => {
    const response = await fetch(cluster.address("/", id), {
      method: "POST",
      headers: {
        "Content-Type": "application/x-amz-json-1.0",
        "X-Amz-Target": "AmazonSQS.SendMessage",
      },
      body: JSON.stringify({
        QueueUrl: cluster.address(`/000000000000/${queue}`),
        MessageBody: "probe",
      }),
      signal: AbortSignal.timeout(SEND_MILLIS),
    });
    assert.ok(response.ok);
  };
  return Promise.any(cluster.nodes.map(through)).then(
    () => true,
    () => false,
  );
}

// `queues` has one queue of each group that holds any. Waits until exactly `stopped` are unavailable, according to all three.
async function untilAllAgree(cluster, page, queues, stopped) {
  const until = Date.now() + AGREE_MILLIS;
  for (;;) {
    const sent = await Promise.all(queues.map((queue) => takesSend(cluster, queue)));
    const groups = cluster.status().diagnosis.groups.slice(-queues.length);
    const summary = cluster
      .zonemq("status")
      .split("\n")
      .find((line) => /^(Available|The cluster|\d+ of \d+)/.test(line));
    const observed = await page.locator("#faults .observed").textContent();
    const named = /Unavailable queues: (.*?)\.( |$)/.exec(observed)?.[1].split(", ") ?? [];
    const seen = {
      sends: queues.filter((_, at) => !sent[at]),
      status: queues.filter((_, at) => !["available", "degraded"].includes(groups[at].state)),
      page: queues.filter((queue) => named.includes(queue)),
    };
    if (
      observed.startsWith(summary) &&
      Object.values(seen).every((down) => down.join() === stopped.join())
    )
      return;
    assert.ok(Date.now() < until, JSON.stringify({ stopped, seen, summary, observed }));
  }
}

// Returns the queues that any of the faults has stopped.
async function agreesWithEachFault(cluster, queues, targets) {
  const page = await cluster.open("lab", { height: 800 });
  await page.getByRole("button", { name: "Stop" }).click();
  // A page that becomes shorter scrolls back, so its last position says too little.
  await page.evaluate(() => {
    window.scrolledBy = 0;
    addEventListener("scroll", () => {
      window.scrolledBy = Math.max(window.scrolledBy, window.scrollY);
    });
  });
  const all = new Set();
  for (const target of targets) {
    await page.getByRole("combobox", { name: "Target" }).selectOption(target);
    const acts = page.locator(`#lab-acts li[data-key^="${target} "]`);
    await acts.first().waitFor();
    for (const act of await acts.all()) {
      await act.locator("span", { hasText: /./ }).waitFor();
      await act.getByRole("button").click();
      await page.locator("#faults li", { hasText: `on ${cluster.nodes.length} of` }).waitFor();
      const prediction = page.locator("#faults .predicted", { hasText: /./ });
      const predicted =
        /Unavailable queues: (.*?)\.( |$)/.exec(await prediction.textContent())?.[1].split(", ") ??
        [];
      const stopped = queues.filter((queue) => predicted.includes(queue));
      await untilAllAgree(cluster, page, queues, stopped);
      for (const queue of stopped) all.add(queue);
      const scrolled = await page.evaluate(() => Math.max(window.scrolledBy, window.scrollY));
      assert.equal(scrolled, 0, "the result needs no scrolling");
      await page.getByRole("button", { name: "Heal all" }).click();
      await page.locator("#faults li").waitFor({ state: "detached" });
      await page.locator("#state .available").waitFor();
    }
  }
  await cluster.close(page, 503);
  return [...all];
}

module.exports = { agreesWithEachFault };
