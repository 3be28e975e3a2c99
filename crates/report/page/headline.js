// The top of the page: how the run ended, what it was, and the line that runs it again.

// A guarantee can be violated several times.
const brokenGuarantees = new Set(violations.map(({ promise }) => promise)).size;

const VERDICTS = {
  pass: { words: () => "All guarantees were kept", mark: "M5 13 l5 5 L19 7" },
  violation: {
    words: () => (brokenGuarantees === 1 ? "A guarantee was broken" : `${brokenGuarantees} guarantees were broken`),
    mark: "M6 6 L18 18 M18 6 L6 18",
  },
  unknown: { words: () => "The verdict is unknown", mark: "M8 9 a4 4 0 1 1 5 4 q-1 .5 -1 2 M12 18 v1" },
};

// The judge does not see the requests of an application. Its report opens with the outcome of the command.
const isJudged = run.verdict.kind !== "not_judged";

function headline() {
  const bug = run.planted_bug;
  const changes = [run.settings, bug && `the planted bug ${bug.name}`].filter(Boolean);
  const title = changes.length === 0 ? run.scenario : `${run.scenario} with ${changes.join(" and ")}`;
  document.title = `${title}${isJudged ? `: ${VERDICTS[run.verdict.kind].words()}` : ""} · zonemq`;
  document.getElementById("headline").append(
    element("p", { class: "eyebrow" }, "zonemq · cluster run"),
    element("h1", {}, title),
    document.getElementById("command").content.cloneNode(true),
    ...(run.question === "" ? [] : [element("p", { id: "question", class: "lead" }, run.question)]),
    ...(isJudged ? [verdictLine()] : []),
    ...expectations(),
    document.getElementById("opening").content.cloneNode(true),
    element("p", { class: "summary" }, run.verdict.kind === "unknown" ? `${run.verdict.reason} ` : "", run.summary),
    ...[...(bug ? [`The planted bug: ${bug.explanation}`] : []), ...run.conditions].map((it) => element("p", { class: "summary condition" }, it)),
    ...run.warnings.map((warning) => element("p", { class: "notice degraded" }, warning)),
    facts(),
    ...(run.replay === null ? [] : [replay()]),
  );
  // The text between backticks is a command.
  const parts = run.teaches.split("`").map((part, at) => (at % 2 === 0 ? part : element("code", {}, part)));
  document.querySelector("#teaches p").append(...parts);
  if (bug) document.getElementById("teaches-title").append(" without the bug");
  document.getElementById("teaches").hidden = run.teaches === "";
  for (const id of ["queues", "to-queues"]) document.getElementById(id).hidden = !run.measurements.queue;
}

function verdictLine() {
  const { words, mark } = VERDICTS[run.verdict.kind];
  return element("p", { class: `verdict ${run.verdict.kind}` }, drawn(mark), element("strong", {}, words()));
}

function expectations() {
  const all = run.expectations;
  if (all.length === 0) return [];
  const missed = all.filter((it) => !it.met).length;
  const kind = missed === 0 ? "pass" : "violation";
  const words = missed === 0 ? "All expectations were met" : `Expectations missed: ${missed} of ${all.length}`;
  const line = (it) => element("li", {}, element("b", {}, it.met ? "Met: " : "Missed: "), it.words);
  return [
    element("p", { class: `verdict expected ${kind}` }, drawn(VERDICTS[kind].mark), element("strong", {}, words)),
    element("ul", { id: "expectations" }, ...all.map(line)),
  ];
}

function drawn(path) {
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("aria-hidden", "true");
  const line = document.createElementNS("http://www.w3.org/2000/svg", "path");
  line.setAttribute("d", path);
  svg.append(line);
  return svg;
}

function facts() {
  const lastEnd = run.faults.reduce((last, { to }) => Math.max(last, to), 0);
  const isEndless = run.healed === null || run.faults.some(({ number, to }) => number === null && to >= run.end);
  const told = [
    ["Seed", run.seed === null ? "none: this run cannot be repeated" : run.replay === null ? `${run.seed}, which does not repeat the timing` : run.seed],
    ["Length", seconds(run.end, 1)],
    ...(run.faults.length === 0 ? [] : [["Last fault ended", isEndless ? "never" : `at ${seconds(lastEnd, 1)}`]]),
    ["Cluster", clusterSize],
    ["Faults", run.faults.length.toLocaleString("en")],
    ["Requests", run.calls.length.toLocaleString("en")],
    ["RPCs", run.rpcs.length.toLocaleString("en")],
    ...(isJudged ? [] : [["Guarantees", "not judged"]]),
  ];
  return element(
    "dl",
    { class: "facts" },
    ...told.map(([name, value]) => element("div", {}, element("dt", {}, name), element("dd", {}, value))),
  );
}

function replay() {
  const line = element("code", { id: "replay", tabindex: "0" }, run.replay);
  const copy = button("Copy", async () => {
    copy.textContent = (await copied(line)) ? "Copied" : "Selected: press Ctrl+C";
    setTimeout(() => (copy.textContent = "Copy"), 2500);
  });
  return element("div", { class: "replay" }, element("span", {}, "Repeat the run"), line, copy);
}

// A page opened as a file may not write to the clipboard: then the line is selected at least.
async function copied(line) {
  try {
    await navigator.clipboard.writeText(line.textContent);
    return true;
  } catch {
    getSelection().selectAllChildren(line);
    return false;
  }
}
