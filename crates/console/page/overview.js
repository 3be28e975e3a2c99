// The view "Overview": the rates and backlogs of all queues and topics, and how they are connected. Rows that need
// attention come first.

import { own } from "./cluster.js";
import { drawDiagnosis, isOut, sentence, severity } from "./diagnosis.js";
import { byId, cells, element, keep, say, visible } from "./elements.js";
import { askForFunctions, troubleOf } from "./functions.js";
import { linkTo, queueOfArn } from "./queue_address.js";
import { get, Poll } from "./requests.js";
import { clock, duration, rate } from "./times.js";

const POLL_MILLIS = 1000;
// Figures count as old if no response has renewed them for this long.
const OLD_MILLIS = 3000;
const TYPING_MILLIS = 150;
const PAGE_SIZE = 50;
const MAX_NAMES = 3;
// Texts that replace the node's `reason`, by `reason_code`. The original would repeat a figure of its row, or be
// unclear in a table.
const STATES = {
  in_flight: "",
  new: "",
  shrinking: "",
  dead_letters: "dead letters",
  locked: "message groups are locked by consumers",
};
// The CSS classes of a state, in the order of the rows. Queues without a consumer are normal during development.
const STATE_CLASSES = ["bad", "warn", "quiet"];
const CLASS_OF_CONDITION = { unavailable: "bad", dead_letters: "bad", no_consumer: "quiet" };

/**
 * @typedef {object} Flow A row of the table.
 * @property {Record<string, any>} report The report of the queue, topic or function.
 * @property {string} kind Empty for a queue.
 * @property {string} link
 * @property {string[]} figures Empty where one does not apply.
 * @property {string[]} links The sources and the destinations of its messages.
 * @property {string} state
 * @property {string} stateClass The CSS class of the state.
 */

let limit = PAGE_SIZE;
// When the shown figures have arrived.
let shownAt = null;

/** @param {number} number */
const count = (number) => number.toLocaleString("en");
/** @type {(number: number, noun: string) => string} */
const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
/** @param {string} figure */
const isNothing = (figure) => figure === "" || figure === "0";

/** @type {(words: string, names: string[]) => string[]} One phrase, or none without names. */
function phrase(words, names) {
  const more = names.length > MAX_NAMES ? ` and ${count(names.length - MAX_NAMES)} more` : "";
  return names.length === 0 ? [] : [`${words} ${names.slice(0, MAX_NAMES).join(", ")}${more}`];
}

/** @type {(queue: Record<string, any>, feeders: Map<string, string[]>, functions: Record<string, any>[]) => string[]} */
function linksOfQueue(queue, feeders, functions) {
  const triggered = functions.filter((it) => it.queue_arn === queue.arn).map((it) => it.name);
  return [
    ...phrase("from topic", feeders.get(queue.arn) ?? []),
    ...phrase("dead letters of", queue.dead_letter_sources),
    ...phrase("dead letters of topic", [
      ...new Set((queue.dead_letter_topics ?? []).map((it) => it.name)),
    ]),
    ...phrase("to function", triggered),
    ...phrase("dead letters to", queue.dead_letter_queue ? [queue.dead_letter_queue] : []),
  ];
}

/** @type {(topics: Record<string, any>[]) => Map<string, string[]>} Names of topics by the ARN of a subscribed queue. */
function feedersOf(topics) {
  const feeders = new Map();
  for (const { name, subscribers } of topics)
    for (const { queue_arn: arn } of subscribers)
      if (arn !== undefined) feeders.set(arn, [...(feeders.get(arn) ?? []), name]);
  return feeders;
}

/** @type {(queue: Record<string, any>, links: string[]) => Flow} */
function queueRow(queue, links) {
  const { condition, in_flight: inFlight, oldest_age_seconds: age } = queue;
  const isHeld = queue.reason_code === "in_flight" && queue.deleted_per_second === 0;
  const why = condition === "dead_letters" && queue.dead_letter_topics?.find((it) => it.reason);
  const state = STATES[queue.reason_code] ?? queue.reason;
  const atLeast = queue.partitions?.some((it) => it.uncounted) ? "≥\u00a0" : "";
  return {
    report: queue,
    kind: "",
    link: linkTo({ name: queue.name, account: queue.account, region: queue.region }),
    figures: [
      rate(queue.sent_per_second),
      rate(queue.deleted_per_second),
      atLeast + count(queue.visible + queue.delayed),
      atLeast + count(inFlight),
      age === null ? "" : duration(age),
    ],
    links,
    state: isHeld ? "received, but not deleted yet" : why ? `${state}: ${why.reason}` : state,
    stateClass: condition === null ? "quiet" : (CLASS_OF_CONDITION[condition] ?? "warn"),
  };
}

/** @type {(topic: Record<string, any>) => [string, string]} The state in words, and its CSS class. */
function stateOfTopic({ group, subscribers, published }) {
  if (isOut(group)) return ["unavailable: no leader", "bad"];
  if (subscribers.length === 0)
    return ["no subscriptions, so nobody gets its messages", published > 0 ? "warn" : "quiet"];
  const troubled = subscribers
    .filter((it) => it.needs_attention)
    .sort((a, b) => b.dropped - a.dropped);
  const first = troubled[0] ?? subscribers.find((it) => it.reason && it.delivered === 0);
  if (first === undefined) return ["", "quiet"];
  const effect =
    first.dropped > 0
      ? `${counted(first.dropped, "message")} dropped`
      : `not delivered to ${first.endpoint}`;
  const others =
    troubled.length > 1 ? ` (and ${counted(troubled.length - 1, "other subscription")})` : "";
  return [
    `${effect}: ${first.reason}${others}`,
    !first.needs_attention ? "quiet" : first.dropped > 0 ? "bad" : "warn",
  ];
}

/** @type {(topic: Record<string, any>) => Flow} */
function topicRow(topic) {
  const [state, stateClass] = stateOfTopic(topic);
  const waiting = topic.subscribers.reduce((sum, it) => sum + it.waiting, 0);
  // A topic has no rates while its leader is missing.
  const rates = [topic.published_per_second, topic.delivered_per_second].map((it) =>
    it === undefined ? "" : rate(it),
  );
  return {
    report: topic,
    kind: "topic",
    link: `#topic=${topic.arn}`,
    figures: [...rates, waiting > 0 ? count(waiting) : "", "", ""],
    links: phrase("to", topic.subscribers.map((it) => it.endpoint).sort()),
    state,
    stateClass,
  };
}

/** @type {(state: Record<string, any>) => Flow} A function has a row only while it needs attention. */
function functionRow(state) {
  const { name, queue_arn: arn } = state;
  const queue = queueOfArn(arn);
  return {
    report: { ...queue, name, arn: `${arn} ${name}` },
    kind: "function",
    link: linkTo(queue),
    figures: ["", "", "", "", ""],
    links: [`from ${queue.name}`],
    state: troubleOf(state),
    stateClass: "bad",
  };
}

/** @param {Flow} flow */
const makeRow = ({ link, report }) =>
  element(
    "tr",
    {},
    element(
      "td",
      {},
      element("a", { href: link }, report.name),
      " ",
      element("span", { class: "tag" }),
      element("div", { class: "links quiet" }),
    ),
  );

/** @type {(row: HTMLTableRowElement, flow: Flow, hasAccounts: boolean) => void} */
function drawRow(row, { report, kind, figures, links, state, stateClass }, hasAccounts) {
  const tags = [
    kind,
    report.region !== own()?.region && report.region,
    hasAccounts && report.account,
  ];
  const [, tag, feeds] = row.cells[0].children;
  say(tag, tags.filter(Boolean).join(", "));
  say(feeds, visible(links.join(" · ")));
  cells(row, [
    null,
    ...figures.map((text) => ({ text, class: isNothing(text) ? "number nothing" : "number" })),
    { text: state && visible(sentence(state)), class: `why ${stateClass}` },
  ]);
}

/** @param {Record<string, any>} latest */
function show({ queues, topics, functions, search }) {
  /** @param {Record<string, any>} it */
  const isFound = ({ name }) => name.toLowerCase().includes(search);
  const found = topics.topics.filter(isFound);
  const troubled = functions.filter(isFound).filter((it) => troubleOf(it) !== null);
  const matching = queues.matching + found.length + troubled.length;
  const feeders = feedersOf(topics.topics);
  const listed = queues.queues.map((it) => queueRow(it, linksOfQueue(it, feeders, functions)));
  // Idle rows go last only if not all rows fit. Otherwise, changes in traffic would move rows around.
  /** @param {Flow} flow */
  const rank = ({ stateClass, figures }) =>
    STATE_CLASSES.indexOf(stateClass) + (matching > limit && figures.every(isNothing) ? 0.5 : 0);
  const flows = [...listed, ...found.map(topicRow), ...troubled.map(functionRow)]
    .sort((a, b) => rank(a) - rank(b) || a.report.name.localeCompare(b.report.name))
    .slice(0, limit);
  const hasAccounts = flows.some(({ report }) => report.account !== flows[0].report.account);
  keep(
    byId("flows").tBodies[0],
    flows,
    ({ report }) => report.arn,
    makeRow,
    (row, flow) => drawRow(row, flow, hasAccounts),
  );

  const incomplete = queues.incomplete ?? topics.incomplete;
  const isEmpty = queues.all + topics.topics.length === 0;
  const size = `${counted(queues.all, "queue")}, ${topics.more_topics ? "the first " : ""}${counted(topics.topics.length, "topic")}`;
  say(byId("overview-size"), isEmpty ? "" : size, "quiet");
  shownAt = Date.now();
  byId("flows").classList.remove("old");
  byId("overview-search").hidden = isEmpty;
  // A node without a leader may not know its queues yet.
  byId("first-message").hidden = !isEmpty || incomplete !== undefined || severity() === "down";
  for (const id of ["flows", "flows-key"]) byId(id).hidden = flows.length === 0;
  if (incomplete === undefined)
    say(byId("overview-said"), matching === 0 && !isEmpty ? "No name matches." : "", "quiet");
  else say(byId("overview-said"), `Queues and topics are missing here: ${incomplete}`, "bad");

  // The node limits the length of a page.
  const isLimited = flows.length < limit;
  Object.assign(byId("more-flows"), { hidden: flows.length >= matching, disabled: isLimited });
  say(
    byId("more-flows"),
    isLimited
      ? `Search to find the other ${count(matching - flows.length)}`
      : `Show more of ${count(matching)}`,
  );
}

async function fetchOverview() {
  const search = byId("overview-search").value.trim().toLowerCase();
  const [queues, topics, functions] = await Promise.all([
    get(`/admin/queues?${new URLSearchParams({ search, limit: String(limit), partial: "true" })}`),
    get("/admin/topics?partial=true"),
    askForFunctions(),
  ]);
  return { queues, topics, functions, search };
}

const table = new Poll(POLL_MILLIS, fetchOverview, show, (error) =>
  say(byId("overview-said"), `These numbers are old: ${error.message}`, "bad"),
);

function draw() {
  table.whenDue();
  if (shownAt !== null && Date.now() - shownAt > OLD_MILLIS) {
    say(byId("overview-size"), `Old figures, from ${clock(shownAt)}`, "warn");
    byId("flows").classList.add("old");
  }
  // An outage that clients do not notice is shown only in the header.
  byId("overview-outage").hidden = severity() !== "down";
  if (severity() === "down") drawDiagnosis(byId("overview-outage"));
  say(byId("first-region"), own()?.region ?? "");
}

let typing = 0;
byId("overview-search").addEventListener("input", () => {
  limit = PAGE_SIZE;
  clearTimeout(typing);
  typing = setTimeout(() => table.now(), TYPING_MILLIS);
});
byId("more-flows").addEventListener("click", () => {
  limit += PAGE_SIZE;
  table.now();
});
say(
  byId("first-command"),
  `zonemq send hello 'my first message' --create --endpoint ${location.origin}`,
);
say(
  byId("first-variables"),
  ["SQS", "SNS"].map((it) => `export AWS_ENDPOINT_URL_${it}=${location.origin}`).join("\n"),
);

export const overviewView = { open: () => table.reset(), draw };
