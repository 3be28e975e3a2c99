// The lessons of the console, each played to its end on a real cluster by its buttons, and their recordings.

const assert = require("node:assert/strict");
const { join } = require("node:path");
const { setTimeout } = require("node:timers/promises");
const { pathToFileURL } = require("node:url");
const { describe, test } = require("node:test");
const { barriers } = require("./accessibility");
const { closeQuiet, openAt, screenshot, settled } = require("./browser");
const { clusterOfSuite } = require("./cluster");
const { faintTexts } = require("./contrast");

// A result that each lesson must show, in addition to the lesson's own checks.
const LESSONS = {
  quorum: /n\d did not acknowledge “cheese” within (?![01]\.)\d+\.\d\d s\./,
  "leader-loss":
    /n\d was the leader in term \d+; now n\d leads in term \d+; n\d reports that it is a/,
  minority: /n\d did not acknowledge “hat” within (?![01]\.)\d+\.\d\d s\./,
  election: /received “key”\./,
  visibility: /received “job” after [1-9]\d*\.\d\d s; its receive count is 3\./,
  duplicate: /received “order 1” after [1-9]\d*\.\d\d s; its receive count is 2\./,
  "lost-response": /received “pay 10”, “pay 10”\./,
  fifo: /received “second”, “third”\./,
  replacement: /n\d has no vote any more; n1, n\d, n4 vote\./,
};
const ON_QUEUES = ["visibility", "duplicate", "lost-response", "fifo"];
// The violation that each lesson shows when its rule is switched off.
const CONTRASTS = {
  minority: "✗ “hat” was acknowledged, but is lost.",
  election: "✗ “key” was acknowledged, but is lost.",
  power: "✗ “lamp” was acknowledged, but is lost.",
  vote: "✗ n2 and n1 both led in term 2.",
  "split-vote": "✗ A majority of the nodes reach each other, but elect no leader in 10 seconds.",
  "stale-read": "✗ A client found the queue empty, although “pear” was acknowledged before.",
  snapshot: "✗ n3 never catches up, although all faults are healed.",
  "partial-partition": "✗ n1 was deposed in term 1, although it reached a majority.",
  "truncated-log": "✗ “melon” was acknowledged, but is lost.",
};
// The text that the replay of a step must contain, in lessons that only the simulator runs.
const REPLAY_TEXTS = {
  "vote/7": /n2 hears of term 3, and is a follower now\..*Result: n1 leads in term 3\./,
  "split-vote/3":
    /n2 votes for itself in term 2\..*n3 does not vote for n2 in term 2: it has voted for itself/,
  "partial-partition/5": /n2 would not vote for n3 in term 2: the lease of its last leader/,
  "truncated-log/4": /n2 does not answer n3: it has lost data/,
  "log-repair/9": /n5 refuses entries, because it lacks the one before them/,
  "log-repair/11": /replaces “bean” by the entry of the new leader/,
  "old-term/6": /n2 does not vote for n5 in term 2: its own log ends with entry 1 of term 1/,
  "old-term/16": /n3 replaces “apple” by the entry of the new leader/,
  "snapshot/4": /n3 replaces its log up to entry \d+ by the snapshot of n1/,
};
// Long enough for an election on a busy machine.
const STEP_MILLIS = 40_000;

const button = (page) => page.locator(".lesson button.filled");
const said = (page) => page.locator(".lesson [role=status]").textContent();

// In the page: skips the replay if one runs, and returns whether the step has a result.
function skipsToResult() {
  const pressed = document.querySelector(".lesson button.filled");
  if (pressed.textContent === "Skip to the result") pressed.click();
  return /^[✓✗]/.test(document.querySelector(".lesson [role=status]").textContent);
}

// The number of steps of the open lesson, without the contrast at its end.
async function stepsOf(page, lesson) {
  const first = / · 1 of (\d+)$/;
  const place = page.locator(".lesson .step .quiet").filter({ hasText: first });
  return Number(first.exec(await place.textContent())[1]) - Number(lesson in CONTRASTS);
}

// Presses the button of the step, and resolves with the step's result.
async function step(page) {
  await button(page).waitFor();
  await button(page).press("Enter");
  await page.waitForFunction(skipsToResult, null, { timeout: STEP_MILLIS });
  const seen = await said(page);
  assert.match(seen, /^✓ /, await page.locator(".lesson h2").textContent());
  return seen;
}

async function next(page) {
  await button(page).press("Enter");
  await page.waitForFunction(
    () => document.querySelector(".lesson [role=status]").textContent === "",
  );
}

// Goes through the replay of the last step, event by event, and resolves with the text of all events.
async function replayed(page) {
  const replay = page.locator(".lesson > .played");
  const slider = replay.getByRole("slider");
  await slider.press("Home");
  const all = [];
  // Events can lie so close together that the slider does not move.
  const place = async () =>
    `${await slider.inputValue()} ${await replay.locator(".moment").textContent()}`;
  let last = "";
  while (last !== (await place())) {
    last = await place();
    await replay.getByRole("button", { name: "Next event" }).click();
    all.push(await replay.locator(".moment").textContent());
  }
  return all.join(" ");
}

// Asserts that no receive precedes its request. Unless `isolated` is null, also asserts that exactly these nodes are
// behind a cut at the end of the replay.
async function assertPictureIsTrue(page, isolated) {
  const replay = page.locator(".lesson > .played");
  const story = (await replay.locator("li").allTextContents()).join(" ");
  const [asked, appended] = ["A client asks for messages", "to its log: receive"].map((words) =>
    story.indexOf(words),
  );
  assert.ok(appended < 0 || asked < appended, story);
  if (isolated === null) return;
  await replay.getByRole("slider").press("End");
  const sides = JSON.parse((await replay.locator(".stage").getAttribute("data-sides")) ?? "[]");
  // The picture of a queue has no nodes.
  const bodies = replay.locator(".body");
  const names = await bodies.evaluateAll((all) => all.map((body) => body.dataset.node));
  if (names.length < 2) return;
  const others = names.filter((name) => !isolated.includes(name));
  assert.deepEqual(
    sides
      .map((side) =>
        side
          .map((node) => names[node])
          .sort()
          .join(),
      )
      .sort(),
    [...isolated, others.sort().join()].sort(),
    story,
  );
  assert.equal(await replay.locator(".wall").count(), isolated.length, story);
  assert.equal(await replay.locator(".way.cut").count(), 0, story);
}

const HAT =
  /n(\d) is cut off from the other nodes\..* n\1 appends entry \d+ to its log: hat\..* asks for votes in term .* leads in term .*The client of “hat” gets no answer/;

describe("lessons", () => {
  const cluster = clusterOfSuite();

  const open = async (hash, options) => {
    const page = await cluster.open(hash, options);
    await page.locator("#state .available").waitFor();
    return page;
  };

  const close = (page) => closeQuiet(page, cluster.address("/"));

  const faults = () => JSON.parse(cluster.zonemq("fault", "status", "--json")).faults;
  const queues = async () =>
    (await cluster.sqs("ListQueues", { QueueNamePrefix: "learn-" })).QueueUrls ?? [];

  const isolatedNodes = () =>
    faults().flatMap(({ fault }) => /^isolate (n\d)$/.exec(fault)?.slice(1) ?? []);
  const isLeft = async () => {
    const until = Date.now() + 20_000;
    while (faults().length > 0 || (await queues()).length > 0)
      assert.ok(Date.now() < until, "it is mended and removed");
  };

  for (const [lesson, expected] of Object.entries(LESSONS)) {
    test(`${lesson} runs to its end, shows the expected results, and cleans up`, async (t) => {
      const page = await open("learn");
      // Closing the page heals its faults, so that one failure does not fail the other lessons.
      t.after(() => page.close());
      // A slow connection, which shifts the times of the page against those of the nodes.
      if (lesson === "minority")
        await page.route("**/console/recording?*", (route) =>
          setTimeout(200).then(() => route.continue()),
        );
      await page.locator(`#lessons a[href='#learn=${lesson}']`).click();
      const steps = await stepsOf(page, lesson);
      const seen = [];
      for (let number = 1; number <= steps; number += 1) {
        // If the page cannot perform a step itself, it shows the command to run.
        const command = page.locator(".lesson pre");
        if ((await command.count()) > 0)
          cluster.zonemq(...(await command.textContent()).split(" ").slice(1));
        seen.push(await step(page));
        if (number === 1) {
          const notes = await page.getByText("a real node holds a trial election").count();
          assert.equal(notes, Number(!ON_QUEUES.includes(lesson)));
          const drawn = await page.locator(".lesson .stage text").allTextContents();
          assert.ok(!drawn.includes("queue"), "only the simulator knows each node's queue");
        }
        await assertPictureIsTrue(page, number < steps ? isolatedNodes() : null);
        if (lesson === "minority" && number === 1) assert.match(await replayed(page), HAT);
        if (number < steps) await next(page);
      }
      console.log(`${lesson}:\n  ${seen.join("\n  ")}`);
      assert.ok(
        seen.some((words) => expected.test(words)),
        `${expected}`,
      );
      await isLeft();
      await close(page);
    });
  }

  test("queues left by a killed browser are removed by a lesson on a later day", async () => {
    const [old, own] = ["learn-0123abcd-letters", "learn-to-cook"];
    for (const QueueName of [old, own]) await cluster.sqs("CreateQueue", { QueueName });
    const page = await open("learn=quorum");
    const begin = async () => {
      await step(page);
      const names = (await queues()).map((url) => url.split("/").at(-1));
      await page.getByRole("link", { name: "All lessons" }).click();
      return names;
    };
    assert.ok((await begin()).includes(old), "on the same day, somebody may still use it");
    await page.evaluate(() => {
      const today = Date.now;
      Date.now = () => today() + 2 * 86_400_000;
    });
    await page.locator("#lessons a[href='#learn=quorum']").click();
    const left = await begin();
    assert.ok(!left.includes(old) && left.includes(own), left.join());
    await cluster.sqs("DeleteQueue", { QueueUrl: cluster.address(`/000000000000/${own}`) });
    await isLeft();
    await close(page);
  });

  test("a failed step shows the observed result, and can be retried", async () => {
    const page = await open("learn=visibility");
    await step(page);
    await next(page);
    // Another client receives the job first, so the lesson's client cannot.
    const [QueueUrl] = await queues();
    const { Messages } = await cluster.sqs("ReceiveMessage", { QueueUrl, VisibilityTimeout: 60 });
    await button(page).click();
    await page.getByText("✗ Not yet: one worker received nothing").waitFor();
    const [{ ReceiptHandle }] = Messages;
    await cluster.sqs("ChangeMessageVisibility", { QueueUrl, ReceiptHandle, VisibilityTimeout: 0 });
    await button(page).click();
    await page.getByRole("button", { name: "Skip to the result" }).click();
    await page.getByText("✓ one worker received “job”").waitFor();
    await page.getByRole("link", { name: "All lessons" }).click();
    await isLeft();
    await close(page);
  });

  test("a lesson needs a healthy cluster, and its faults are healed when another lesson is opened", async () => {
    cluster.zonemq("fault", "slow", "leader->follower", "--latency", "1ms", "--no-watch");
    const page = await open("learn=minority");
    await page.waitForFunction(
      () => document.querySelector(".lesson button.filled")?.textContent === "Cut it off, and send",
    );
    await button(page).click();
    await page.getByText("A lesson needs a healthy cluster, but a fault is active").waitFor();
    cluster.zonemq("fault", "heal");
    await page.waitForFunction(() => {
      const pressed = document.querySelector(".lesson button.filled");
      if (/^(Try again|Skip)/.test(pressed.textContent) && !pressed.hasAttribute("aria-disabled"))
        pressed.click();
      return pressed.textContent === "Next";
    });
    assert.equal(faults().length, 1);
    // The other views show what the lesson did, and the lesson waits.
    await page.keyboard.press("3");
    await page.locator("#present .wall").first().waitFor({ state: "attached" });
    await page.goBack();
    assert.match(
      await page.locator(".lesson .step .quiet").first().textContent(),
      /^A leader in the minority · 1 of/,
    );
    assert.equal(await button(page).textContent(), "Next");
    await page.evaluate(() => {
      location.hash = "learn=fifo";
    });
    await page.getByText("FIFO order across a failover · 1 of").waitFor();
    await isLeft();
    await close(page);
  });

  test("closing the page during a lesson heals its faults", async () => {
    const page = await open("learn=minority");
    await step(page);
    await page.goto("about:blank");
    await isLeft();
    await page.close();
  });

  test("a link opens a step of the recording, and the lesson on power failures runs nothing live", async () => {
    const page = await open("learn=minority/3");
    await page.getByText("A leader in the minority · 3 of 5").waitFor();
    assert.match(await step(page), /n\d is the leader in term 2; all 3 nodes have caught up/);
    assert.deepEqual(faults(), []);
    await page.evaluate(() => {
      location.hash = "learn=power";
    });
    await page.getByText("Power failures · 1 of").waitFor();
    await page.getByText("Recorded by the simulator").waitFor();
    assert.deepEqual(await queues(), []);
    await close(page);
  });

  for (const dark of [false, true]) {
    for (const width of [390, 768, 1280, 1920]) {
      const look = `${dark ? "dark" : "light"}-${width}`;
      test(`a step has no overflow, low contrast or accessibility violation: ${look}`, async () => {
        const page = await open("learn=minority/1", { dark, width });
        for (const state of ["asked", "told"]) {
          await page.getByText("A leader in the minority · 1 of 5").waitFor();
          if (state === "told") await step(page);
          await settled(page);
          const over = await page.evaluate(
            () => document.documentElement.scrollWidth - window.innerWidth,
          );
          assert.ok(over <= 0, `${over} pixels too wide`);
          assert.deepEqual(await page.evaluate(faintTexts), []);
          assert.deepEqual(await barriers(page), []);
          await screenshot(page, `lesson-${state}-${look}`, { fullPage: true });
        }
        await close(page);
      });
    }
  }

  test("the lecture in a file plays every step of every lesson without a network", async () => {
    const file = join(cluster.folder, "lecture.html");
    cluster.lecture(file);
    const address = pathToFileURL(file).href;
    const page = await openAt(address, { height: 800 });
    const lessons = await page
      .locator("#lessons a")
      .evaluateAll((all) => all.map((link) => link.getAttribute("href")));
    assert.equal(lessons.length, Object.keys(LESSONS).length + 11);
    const [, recorded] = JSON.parse(await page.locator("#data").textContent());
    for (const lesson of lessons) {
      await page.goto(`${address}${lesson}`);
      const steps = await stepsOf(page, lesson.slice(1));
      for (let number = 1; number <= steps; number += 1) {
        await step(page);
        const { faults, entries } = recorded[lesson.slice(1)][number - 1].recording;
        const active = faults.filter(({ to }) => to === null).map(({ effect }) => effect);
        const isolated = active.filter(({ kind }) => kind === "isolate").map(({ node }) => node);
        await assertPictureIsTrue(
          page,
          active.some(({ kind }) => kind === "cut") ? null : isolated,
        );
        const story = await replayed(page);
        const last = await page.locator(".lesson > .played .moment").textContent();
        assert.match(last, /^Result: ./, `${lesson}, step ${number}`);
        const expected = REPLAY_TEXTS[`${lesson.slice(1)}/${number}`];
        if (expected !== undefined) assert.match(story, expected);
        if (lesson === "#minority" && number === 1) assert.match(story, HAT);
        if (lesson === "#old-term" && number === steps) {
          const apple = entries.find(({ command }) => command.startsWith("SendMessages"));
          const column = page.locator(`.lesson > .played .entry[data-index='${apple.index}']`);
          assert.equal(await column.count(), 5);
        }
        if (number < steps) await next(page);
      }
      if (lesson.slice(1) in CONTRASTS) {
        await next(page);
        await page.locator(".contrast").waitFor();
        assert.equal(await page.locator(".verdict:visible").count(), 0);
        await step(page);
        const verdicts = await page.locator(".verdict > p strong").allTextContents();
        assert.deepEqual(verdicts, ["✓ All guarantees are kept.", CONTRASTS[lesson.slice(1)]]);
        if (lesson === "#partial-partition")
          assert.match(await page.locator(".contrast .call.bad").textContent(), /“pear”/);
        const { y, height } = await page.locator(".contrast .stage").last().boundingBox();
        assert.ok(y + height <= 800, `the logs end at ${y + height} px`);
        await screenshot(page, `contrast-${lesson.slice(1)}`, { fullPage: true });
      }
    }
    await closeQuiet(page, address);
  });

  const openLecture = (hash, options) => {
    const file = join(cluster.folder, "lecture.html");
    cluster.lecture(file);
    return openAt(`${pathToFileURL(file).href}#${hash}`, options);
  };

  test("the answer appears at the deciding event, and names a wrong guess", async () => {
    const page = await openLecture("minority/1");
    await page.getByLabel("Yes, it is the leader").check();
    await button(page).click();
    const replay = page.locator(".lesson > .played");
    await replay.getByRole("slider").press("Home");
    const answer = page.getByText("✗ You guessed “Yes, it is the leader”. The answer: No.");
    while (!(await replay.locator(".moment").textContent()).includes("gets no answer")) {
      assert.equal(await answer.count(), 0);
      await replay.getByRole("button", { name: "Next event" }).click();
    }
    await answer.waitFor();
    await page.getByText("Clients still reach it.").waitFor();
    // An earlier lesson has defined this term.
    const quorum = page.locator("dfn", { hasText: "quorum" });
    assert.ok(await quorum.isHidden());
    await replay.getByText("Legend").click();
    await quorum.waitFor();
    await page.close();
  });

  test("after a click on an answer, the arrow key plays the step, and keeps the answer", async () => {
    const page = await openLecture("minority/1");
    await page.getByLabel("Yes, it is the leader").click();
    await page.keyboard.press("ArrowRight");
    await page.getByRole("button", { name: "Skip to the result" }).waitFor();
    await page.keyboard.press("ArrowRight");
    await page.getByText("✗ You guessed “Yes, it is the leader”.").waitFor();
    await page.close();
  });

  test("a contrast that plays by itself stops where the lost message is replaced", async () => {
    const page = await openLecture("minority/5");
    await page.getByRole("button", { name: "Play both" }).click();
    await page.locator(".verdict.is-broken").waitFor();
    const drawn = await page.locator(".contrast .stage text").allTextContents();
    assert.deepEqual([drawn.includes("coat"), drawn.includes("hat")], [true, false]);
    await page.close();
  });

  test("the console and the lecture list the lessons in two parts", async () => {
    for (const page of [await open("learn"), await openLecture("")]) {
      const items = page.locator("#lessons :is(h2, a)");
      await items.first().waitFor();
      const texts = await items.allTextContents();
      assert.deepEqual(texts.slice(0, 2), ["Part 1: Raft", "One node is not enough"]);
      assert.deepEqual(texts.slice(-5, -3), ["Part 2: Queues", "The visibility timeout"]);
      assert.deepEqual(await barriers(page), []);
      await page.close();
    }
  });

  test("presenter keys and the Back button move by steps, and the font size grows with the screen", async () => {
    const page = await openLecture("quorum/1", { width: 1920, height: 1080 });
    const place = (number) => page.getByText(`Quorum and commit · ${number} of 5`).waitFor();
    for (const [key, label] of [
      ["PageDown", "Skip to the result"],
      [" ", "Next"],
      ["ArrowRight", "Let it fail, and send"],
    ]) {
      await page.keyboard.press(key);
      await page.getByRole("button", { name: label, exact: true }).waitFor();
    }
    await screenshot(page, "lecture-projector");
    assert.ok((await page.locator(".lesson > .played .stage").boundingBox()).width > 1100);
    assert.ok(
      await button(page).evaluate((it) => Number.parseFloat(getComputedStyle(it).fontSize) > 24),
    );
    await page.keyboard.press("PageUp");
    await place(1);
    await page.goBack();
    await place(2);
    await page.close();
  });

  test("on a phone, the picture, its caption and its controls stay visible during the replay", async () => {
    const page = await openLecture("minority/1", { width: 390, height: 844 });
    await step(page);
    await button(page).scrollIntoViewIfNeeded();
    const { y, height } = await page.locator(".lesson > .played .screen").boundingBox();
    assert.ok(y >= 0 && y + height < (await button(page).boundingBox()).y, `${y} + ${height}`);
    await screenshot(page, "lecture-phone");
    await page.close();
  });

  test("overlapping receives are shown as two workers", async () => {
    const page = await open("learn");
    const story = await page.evaluate(async () => {
      const { QueueStory } = await import("/console/queue_story.js");
      const story = new QueueStory([{ name: "jobs", fifo: false, visibility_seconds: 2 }]);
      const receives = [
        { queue: "jobs", bodies: ["job"], began: 10, ended: 30 },
        { queue: "jobs", bodies: [], began: 20, ended: 40 },
      ];
      story.add({}, 0, { sends: [], receives, changes: [] });
      return story.at(50).moments.map(({ words }) => words);
    });
    assert.deepEqual(story, [
      "Worker 1 asks for messages.",
      "Worker 2 asks for messages.",
      "Worker 1 receives “job”. The queue hides it.",
      "Worker 2 received nothing: no message is visible.",
    ]);
    await close(page);
  });

  test("lessons about queues draw the timer, the lock and the workers, and joint consensus has two sets", async () => {
    const page = await openLecture("");
    const drawnAtTheEnd = {
      "visibility/2":
        /job\|hidden: [12]\.\d s\|.*worker 1\|works on “job”\|worker 2\|received nothing/,
      "duplicate/2": /empty\|worker 1\|its time is up\|worker 2\|deleted “order 1”/,
      "fifo/4": /first\|hidden: \d+ s\|second\|locked\|third\|locked\|.*n1 down · n2 leader/,
      "lost-response/5":
        /letters: standard queue\|empty\|orders.fifo[^|]*\|pay 20\|visible\|worker/,
      "replacement/3": /vote 1,2,3\|vote 1,2,4\|vote 1,2,4/,
    };
    for (const [hash, expected] of Object.entries(drawnAtTheEnd)) {
      await page.goto(page.url().replace(/#.*/, `#${hash}`));
      await page.getByText(` · ${hash.at(-1)} of `).waitFor();
      await step(page);
      assert.match(
        (await page.locator(".lesson > .played .stage text").allTextContents()).join("|"),
        expected,
      );
      await screenshot(page, `lesson-${hash.replace("/", "-")}`);
    }
    await page.close();
  });
});
