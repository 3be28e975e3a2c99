// The sandbox, and a lesson of a teacher, with the real simulator.

const assert = require("node:assert/strict");
const { spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, rmSync, writeFileSync } = require("node:fs");
const { request } = require("node:http");
const { tmpdir } = require("node:os");
const { dirname, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { after, before, describe, test } = require("node:test");
const { barriers } = require("./accessibility");
const { closeQuiet, online, openAt, screenshot } = require("./browser");
const { faintTexts } = require("./contrast");
const {
  act,
  checkRule,
  choose,
  idle,
  illegibleTexts,
  shownTexts,
  steps,
  story,
  verdict,
} = require("./student");

const env = { ...process.env, PATH: dirname(process.env.ZONEMQ_SIM_BIN) };
const zonemq = (...words) => spawnSync(process.env.ZONEMQ_BIN, words, { env, encoding: "utf8" });

describe("the sandbox", () => {
  let server;
  let address;
  let folder;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "zonemq-sandbox-"));
    server = spawn(process.env.ZONEMQ_BIN, ["sandbox"], {
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    [address] = /http:\S+/.exec(await once(server.stdout, "data"));
    await online(true);
  });

  after(async () => {
    server.kill();
    await once(server, "exit");
    rmSync(folder, { recursive: true });
  });

  async function open(options, hash = "#script=") {
    const page = await openAt(`${address}${hash}`, options);
    if (hash !== "#exercises") await idle(page);
    return page;
  }

  // Moves the replay to where the apple is on its way to a follower.
  async function untilAppleTravels(page) {
    const places = [];
    // This also pauses the replay.
    await page.getByRole("button", { name: "Event before" }).click();
    for (let place = 0; place <= 1000; place += 10) {
      await page.getByRole("slider").fill(String(place));
      if ((await page.locator(".stage .says", { hasText: "apple" }).count()) > 0)
        places.push(place);
      else if (places.length > 0) break;
    }
    assert.notDeepEqual(places, [], "the apple is never on its way");
    await page.getByRole("slider").fill(String(places[Math.floor(places.length / 4)]));
  }

  test("the page opens with a message on its way, and on a phone its verdict is in sight", async () => {
    const page = await open({ width: 390, height: 844 }, "");
    await page.getByText("Try to lose this apple").waitFor();
    await untilAppleTravels(page);
    await screenshot(page, "sandbox-first-390");
    await choose(page, "Remove a rule", "Sync before answering");
    await act(page, "Cut all power");
    assert.equal(await verdict(page), "✗ “apple” was acknowledged, but is lost.");
    await page.evaluate(() => scrollTo(0, 0));
    const { y, height } = await page.locator("#verdict").boundingBox();
    assert.ok(y + height <= 844, `the verdict ends at ${y + height} px`);
    await closeQuiet(page, address);
  });

  test("two against three is one action, and clicks explain an entry, a log and a refusal", async () => {
    const page = await open({ height: 800 });
    const details = () => page.getByRole("region", { name: "Details" }).textContent();
    await act(page, "Two against three");
    assert.deepEqual(await steps(page), ["Start", "1. Separate n1, n2 from n3, n4, n5"]);
    assert.match(await story(page), /n3 has 3 of 5 votes/);
    await page.locator("#played").getByText("Events").click();
    await page.getByRole("button", { name: /n4 votes for n3/ }).click();
    assert.match(
      await details(),
      /RequestVote from n3 to n4term2lastLogIndex\d+lastLogTerm1n4 gives/,
    );
    await page.locator("#played").getByText("Events").click();
    await act(page, "n1", "Send");
    await page.getByRole("slider").press("End");
    await page.locator(".entry[data-log='0']").last().click();
    assert.match(await details(), /It is not committed: n3 leads in term 2, and does not have it/);
    await screenshot(page, "sandbox-details");
    await page.locator(".subject[data-log='3']").click();
    assert.match(await details(), /votedForn3.*The log of n4 parts from that of n1.* at entry \d+/);
    await act(page, "n1", "Send");
    assert.match(await story(page), /this leader appends nothing once it hears no quorum/);
    await closeQuiet(page, address);
  });

  test("a message in the picture shows its fields, although a link lies above it", async () => {
    const page = await open({}, "");
    await untilAppleTravels(page);
    const { x, y, width } = await page.locator("circle.subject[r='13']").first().boundingBox();
    await page.mouse.click(x + width / 2, y + width / 2);
    const details = await page.getByRole("region", { name: "Details" }).textContent();
    assert.match(details, /AppendEntries from n1 to n\dterm1prevLogIndex\d+prevLogTerm1.* accepts/);
    await closeQuiet(page, address);
  });

  test("an own exercise is a link, is graded by the teacher's copy, and a damaged link has no verdict", async () => {
    const page = await open({}, "#exercises");
    const [editor, link] = [page.locator("#own-exercise"), page.locator("#own-link")];
    const file = await editor.inputValue();
    await editor.fill(file.replace(', "power-loss"', ""));
    const stricter = await link.getAttribute("href");
    await editor.fill(file.replace("A blackout", "<b>é"));
    const teachers = await link.getAttribute("href");
    await link.click();
    await page.getByRole("heading", { name: "Exercise: <b>é" }).waitFor();
    await act(page, "Send");
    await act(page, "Cut all power");
    await page.getByText("✓ The exercise is solved.").waitFor();
    const grade = (exercise) => zonemq("play", page.url(), "--exercise", exercise).status;
    assert.deepEqual([teachers, stricter, "#task=*"].map(grade), [0, 1, 3]);
    const { status, stderr } = zonemq("play", page.url());
    assert.equal(status, 1);
    assert.match(stderr, /answers an exercise.*--exercise/);
    await page.goto(`${address}#script=%%%`);
    await page.getByText("There is no verdict").waitFor();
    assert.equal(await page.locator("#grade").textContent(), "");
    await closeQuiet(page, address);
  });

  test("a script that loses a message can be saved, and continued from an earlier step", async () => {
    const page = await open({ height: 800 });
    await screenshot(page, "sandbox-start");
    await act(page, "n1", "Send");
    await act(page, "Cut all power");
    assert.equal(await verdict(page), "✓ All guarantees are kept.");
    await choose(page, "Remove a rule", "Sync before answering");
    assert.equal(await verdict(page), "✗ “apple” was acknowledged, but is lost.");
    const drawn = async (key) => {
      await page.getByRole("slider").press(key);
      const count = (hasText) => page.locator(".stage text", { hasText }).count();
      return [await count(/^apple$/), await count("in memory")];
    };
    assert.deepEqual(
      [await drawn("Home"), await drawn("End")],
      [
        [3, 3],
        [0, 0],
      ],
    );
    assert.match(await story(page), /n1 loses “apple”, which was only in its memory/);
    await screenshot(page, "sandbox-lost");
    await act(page, "Heal");
    assert.ok(await page.evaluate(() => document.activeElement.matches("button")));
    assert.doesNotMatch(await story(page), /replaces/);
    assert.equal(zonemq("play", page.url(), "--exercise", "lost-in-memory").status, 0);

    const file = join(folder, "answer.toml");
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Save" }).click(),
    ]);
    await download.saveAs(file);
    assert.deepEqual(
      [zonemq("play", file).status, zonemq("play", file, "--without", "nothing").status],
      [1, 0],
    );

    await page.getByRole("button", { name: "1. Send" }).click();
    await idle(page);
    await page.reload();
    await idle(page);
    assert.equal(await page.locator("#steps .undone").count(), 2, "the link has all steps");
    await act(page, "n1", "Crash");
    await page.reload();
    await idle(page);
    assert.deepEqual(await steps(page), ["Start", "1. Send “apple” via n1", "2. Crash n1"]);
    assert.equal(await verdict(page), "✓ All guarantees are kept.");
    await page.locator("#file").setInputFiles(file);
    await page.getByRole("button", { name: "3. Heal all faults" }).waitFor();
    await closeQuiet(page, address);
  });

  test("a double click adds one step, and Back restores the steps that an action has replaced", async () => {
    const page = await open({ height: 800 });
    const send = page
      .getByRole("group", { name: /^Actions/ })
      .getByRole("button", { name: "Send" });
    await send.dblclick();
    await idle(page);
    for (const _ of [1, 2]) await act(page, "n1", "Send");
    const all = await steps(page);
    assert.equal(all.length, 4, `${all}`);
    await page.getByRole("button", { name: "1. Send" }).click();
    await idle(page);
    await act(page, "n1", "Crash");
    assert.equal((await steps(page)).length, 3);
    await page.goBack();
    await page.getByRole("button", { name: "3. Send" }).waitFor();
    assert.deepEqual(await steps(page), all);
    await screenshot(page, "sandbox-back");
    await closeQuiet(page, address);
  });

  test("a node and a link can be acted on with the keyboard alone", async () => {
    const page = await open();
    const press = async (...keys) => {
      for (const key of keys) await page.keyboard.press(key);
      await idle(page);
    };
    await page.getByRole("button", { name: "n1", exact: true }).focus();
    await press("Tab", "Enter", "Escape", "Enter", "ArrowDown", "ArrowDown", "ArrowDown", "Enter");
    await page.getByRole("slider").press("End");
    await page.getByRole("button", { name: "n3", exact: true }).focus();
    await press("Tab", " ", "ArrowDown", "Enter", "ArrowDown", "ArrowDown", "Enter");
    assert.deepEqual(await steps(page), [
      "Start",
      "1. Isolate n2",
      "2. Hold the messages of n1 → n3",
    ]);
    await closeQuiet(page, address);
  });

  test("an election can be split and decided message by message", async () => {
    const page = await open();
    await choose(page, "Elections", "As in zonemq");
    for (const names of [
      ["Stop election timers"],
      ["n1", "Crash"],
      ["Hold all messages"],
      ["n2", "Time out now"],
      ["n3", "Time out now"],
    ])
      await act(page, ...names);
    const next = async (link, words, button = "Deliver") => {
      const item = page.getByRole("listitem", { name: link });
      assert.match(await item.textContent(), new RegExp(`: ${words}`));
      await item.getByRole("button", { name: button }).click();
      await idle(page);
    };
    for (const words of ["pre-vote request", "granted pre-vote", "vote request", "refused vote"]) {
      await next("n2 → n3", words);
      await next("n3 → n2", words);
      if (words === "vote request")
        assert.match(await story(page), /n2 does not vote for n3 .* a candidate/);
    }
    await act(page, "Release all messages");
    await act(page, "n3", "Time out now");
    assert.match(await story(page), /n3 has 2 of 3 votes, a quorum/);
    await closeQuiet(page, address);
  });

  test("an exercise offers only its steps, and says when it is solved", async () => {
    const page = await open();
    await page.getByRole("link", { name: "Exercises" }).click();
    await page.getByRole("link", { name: "while all nodes keep running" }).click();
    await page.getByText("The exercise is not solved yet.").waitFor();
    assert.ok(await page.getByRole("button", { name: "Cut all power" }).isDisabled());
    await act(page, "n1", "Isolate");
    await act(page, "n1", "Send");
    await page.getByText("✓ The exercise is solved.").waitFor();
    const grade = (name) => zonemq("play", page.url(), "--exercise", name).status;
    assert.deepEqual(["early-answer", "lost-in-memory", "none"].map(grade), [0, 1, 3]);
    await closeQuiet(page, address);
  });

  test("new scripts have the paper's elections, unless the pre-vote is removed, and old links keep zonemq's", async () => {
    const old = Buffer.from('step = [{ do = "heal" }]').toString("base64url");
    const page = await open({}, `#script=${old}`);
    assert.equal(await page.getByLabel("Elections").inputValue(), "zonemq");
    await page.goto(`${address}#script=`);
    await page.getByRole("button", { name: "1. Heal" }).waitFor({ state: "detached" });
    for (const names of [["Stop election timers"], ["n1", "Crash"], ["All time out"]])
      await act(page, ...names);
    await page.reload();
    await idle(page);
    assert.equal(await page.getByLabel("Elections").inputValue(), "paper");
    assert.match(await story(page), /n2 votes for itself in term 2/);
    assert.match(await story(page), /n3 votes for itself in term 2/);
    await choose(page, "Remove a rule", "Use the pre-vote and the lease");
    assert.equal(await page.getByLabel("Elections").inputValue(), "zonemq");
    await closeQuiet(page, address);
  });

  test("each node shows its queue only on request", async () => {
    const page = await open({}, "");
    const apples = async () => {
      await page.getByRole("slider").press("End");
      return page.locator(".stage text", { hasText: /^apple$/ }).count();
    };
    assert.equal(await apples(), 3);
    await page.getByLabel("Show each node’s queue").check();
    await idle(page);
    assert.equal(await apples(), 6);
    await closeQuiet(page, address);
  });

  test("a written rule gets its counterexample, stopped at the decision, and a right one is handed in as a link", async () => {
    const page = await open({ height: 800 }, "#exercise=commit-rule");
    const caption = () => page.locator("#played .moment").textContent();
    const grade = () => zonemq("play", page.url(), "--exercise", "commit-rule").status;
    await page.getByText("Your rule is judged beside them").waitFor();
    assert.match(await checkRule(page, "copies > nodes / 2"), /^✗ Broken\. .*“apple”.* lost/);
    assert.match(await caption(), /copies = 2, nodes = 3, entry_term = 1, current_term = 3/);
    const rowOfN1 = page.locator(".stage g", { has: page.locator(".subject[data-log='0']") });
    assert.deepEqual((await rowOfN1.locator("text").allTextContents()).slice(1, 3), ["0", "1"]);
    assert.deepEqual([await page.evaluate(faintTexts), await barriers(page)], [[], []]);
    await page.getByRole("button", { name: "Show the harm" }).click();
    await idle(page);
    assert.match(await caption(), /n3 leads in term 4 without it/);
    assert.equal(await page.locator(".stage text", { hasText: /^apple$/ }).count(), 0);
    assert.equal(grade(), 1);
    const right = "2 * copies > nodes && entry_term == current_term";
    await page.locator("#rule").fill(right);
    await page.getByRole("button", { name: "Copy link" }).click();
    await page.getByText("Check your rule first.").waitFor();
    await checkRule(page, "copies == nodes");
    await page.getByRole("button", { name: "Show the harm" }).click();
    await idle(page);
    await page.getByRole("slider").press("End");
    await screenshot(page, "sandbox-waiting");
    assert.doesNotMatch(await page.locator("#played .stage").textContent(), /confirmed/);
    assert.match(await caption(), /^Result: by Raft’s rule, n\d acknowledged/);
    assert.match(await checkRule(page, "copies >= 2"), /^✗ Broken/);
    const small = (await page.evaluate(shownTexts)).filter(({ pixels }) => pixels < 11);
    assert.deepEqual(small, []);
    assert.match(await checkRule(page, `${right} || copies == nodes`), /^≠ Differs/);
    assert.match(await checkRule(page, right), /^✓ Agrees/);
    await page.reload();
    await page.getByText("✓ The exercise is solved.").waitFor();
    assert.deepEqual([await page.locator("#rule").inputValue(), grade()], [right, 0]);
    await closeQuiet(page, address);
  });

  test("text that is no rule has a message, and neither keeps nor gets a verdict", async () => {
    const page = await open();
    await choose(page, "Write a rule", "Is a log up to date?");
    await page.getByText("The nodes obey your rule.").waitFor();
    assert.match(await checkRule(page, "false"), /elect no leader/);
    for (const [rule, message] of [
      ["<b>true", "“b” at character 2"],
      ["true || ".repeat(63), "has 504 characters"],
    ]) {
      assert.equal(await checkRule(page, rule), "");
      assert.ok((await page.getByRole("alert").textContent()).includes(message), message);
      assert.ok(await page.locator("#verdict").isHidden());
    }
    await page.close();
  });

  test("an exercise decides the size, the elections and the first steps", async () => {
    const task = `#task=${Buffer.from(`voters = 5
      elections = "paper"
      without = "wait-for-commit"
      breaks = "no loss"
      allowed = ["send"]
      step = [{ do = "send", body = "nut" }, { do = "isolate", target = "n1", cut = "drop" }]`).toString(
      "base64url",
    )}`;
    const page = await open({}, task);
    const given = ["Start", "1. Send “nut”", "2. Isolate n1"];
    assert.deepEqual(await steps(page), given);
    for (const [label, value] of Object.entries({ Nodes: "5", Elections: "paper" })) {
      const setting = page.getByLabel(label, { exact: true });
      assert.deepEqual([await setting.inputValue(), await setting.isDisabled()], [value, true]);
    }
    assert.deepEqual(await page.locator("#steps button:enabled").count(), 1);
    await act(page, "n2", "Send");
    await page.getByRole("button", { name: given[2] }).click();
    await idle(page);
    assert.equal(await page.locator("#steps .undone").count(), 1);
    await closeQuiet(page, address);
  });

  const PARTITIONS = {
    two: [["n1,n2-n3,n4,n5"], ["n1,n2", "n3,n4,n5"], "2 of 5 cannot commit 3 of 5 can commit", []],
    one: [["n1"], ["n1", "n2,n3,n4,n5"], "1 of 5 cannot commit 4 of 5 can commit", []],
    partial: [
      ["n1-n4,n5", "n2->n3"],
      [],
      "n1 reaches 3 of 5 can commit",
      ["n1-n4", "n1-n5", "n2-n3"],
    ],
  };
  for (const [name, [cuts, sides, prospects, links]] of Object.entries(PARTITIONS)) {
    test(`the picture tells who reaches whom and who can commit, without covered text: ${name}`, async () => {
      const faults = cuts.map((target) => `{ do = "isolate", target = "${target}", cut = "drop" }`);
      const script = `voters = 5\nstep = [${faults}, { do = "send", body = "bread", via = "n1" }]`;
      const page = await open({}, `#script=${Buffer.from(script).toString("base64url")}`);
      const all = (selector, key) =>
        page.locator(selector).evaluateAll((found, key) => found.map((it) => it.dataset[key]), key);
      for (const width of [1280, 390]) {
        await page.setViewportSize({ width, height: 844 });
        for (let place = 0; place <= 1000; place += 100) {
          await page.getByRole("slider").fill(String(place));
          assert.deepEqual(await illegibleTexts(page), [], `${width} px, at ${place}`);
        }
        assert.deepEqual(await all(".side", "side"), sides);
        assert.equal(await page.locator(".wall").count(), Math.max(0, sides.length - 1));
        assert.deepEqual(await all(".way.cut", "link"), links);
        const told = await page.locator(".prospect").allTextContents();
        assert.equal(told.join(" ").replaceAll(":", ""), prospects);
        await screenshot(page, `partition-${name}-${width}`);
      }
      const small = (await page.evaluate(shownTexts)).filter(({ pixels }) => pixels < 11);
      assert.deepEqual(small, []);
      await closeQuiet(page, address);
    });
  }

  test("a malformed file is refused with its line, and the script stays", async () => {
    const page = await open();
    await act(page, "n2", "Isolate");
    const buffer = Buffer.from('\ufeff[[step]]\r\ndo = "<b>explode"\r\n');
    await page
      .locator("#file")
      .setInputFiles({ name: "wrong.toml", mimeType: "text/plain", buffer });
    await page
      .getByRole("alert")
      .getByText("line 1: step 1: unknown variant `<b>explode`")
      .waitFor();
    assert.deepEqual(await steps(page), ["Start", "1. Isolate n2"]);
    await page.close();
  });

  test("cross-origin requests and unknown host names are refused", async () => {
    const status = async (headers) => {
      const [answer] = await once(
        request(`${address}play`, { method: "POST", headers }).end(),
        "response",
      );
      answer.resume();
      return answer.statusCode;
    };
    const others = [
      { Origin: "http://site.example" },
      { Origin: "null" },
      { Origin: "http://127.0.0.1:1" },
      { Host: "site.example" },
    ];
    assert.deepEqual(await Promise.all([{}, ...others].map(status)), [200, 403, 403, 403, 403]);
  });

  for (const width of [390, 1280]) {
    test(`five nodes have no overflow, covered text, low contrast or accessibility violation: ${width} px`, async () => {
      const page = await open({ dark: width === 390, width, height: 800 });
      await choose(page, "Nodes", "5");
      for (const names of [
        ["n5", "Cut power"],
        ["Link n2-n3", "Cut n2 → n3"],
        ["Link n1-n4", "Hold n1 → n4"],
        ["n2", "Send"],
      ])
        await act(page, ...names);
      await page.getByRole("slider").press("End");
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
      const faults = [
        await illegibleTexts(page),
        await page.evaluate(faintTexts),
        await barriers(page),
      ];
      assert.deepEqual(faults, [[], [], []]);
      await screenshot(page, `sandbox-five-${width}`, { fullPage: true });
      await closeQuiet(page, address);
    });
  }

  test("a custom lesson becomes a lecture only if its checks pass, and its texts are escaped", async () => {
    const [file, lecture] = ["my lesson.toml", "mine.html"].map((name) => join(folder, name));
    const title = "</script><b>{{script}}";
    const lesson = (expect) =>
      `[[step]]\ntitle = "${title}"\ndo = "send"\nbody = "<i>é"\nexpect = "${expect}"\n`;
    writeFileSync(file, lesson("not-acknowledged"));
    assert.match(
      zonemq("learn", file, "--lecture", lecture).stderr,
      /step 1 does not have the result of its `expect`/,
    );
    writeFileSync(file, lesson("acknowledged"));
    assert.equal(zonemq("learn", file, "--lecture", lecture).status, 0);
    const page = await openAt(pathToFileURL(lecture).href);
    await page.getByRole("link", { name: "my lesson" }).click();
    await page.getByRole("heading", { name: title }).waitFor();
    await page.getByRole("button", { name: "Send" }).click();
    await page.getByRole("slider").press("End");
    await page.getByText("✓ n1 acknowledged “<i>é”").waitFor();
    await closeQuiet(page, pathToFileURL(lecture).href);
  });
});
