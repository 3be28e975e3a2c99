// One queue: its address, its counts, and the tabs with its messages, metrics and settings.

import { drawChart } from "./chart.js";
import { groups, names, own } from "./cluster.js";
import { button, copyButton, drawFacts } from "./controls.js";
import { drawOutage, isOut, sentence } from "./diagnosis.js";
import { byId, element, keep, say, visible } from "./elements.js";
import { drawFunctions } from "./functions.js";
import { votersOf } from "./map.js";
import { askToSend } from "./message_actions.js";
import { drawMessages, queueActions, showMessages } from "./messages.js";
import { addressOfQueue, fullName, pathOf, queueAt } from "./queue_address.js";
import { drawRedrive, showRedrive } from "./redrive.js";
import { get, Poll } from "./requests.js";
import { saveSettings, showSettings } from "./settings.js";
import { addressOf, sqs } from "./sqs.js";
import { clock, duration } from "./times.js";

// The queue is polled this often, so that an action needs no request of its own to show its effect.
const POLL_MILLIS = 100;
const CURVE_MILLIS = 5000;

let address = null;
// The node's latest report on the queue at `address`.
let queue = null;
// The queue's URL as clients get it: null before the request, and then { text }, which the response fills.
let url = null;
let tab = "messages-tab";
// The address of a queue that was just created, whose Send button gets the focus.
let created = null;

/** @param {string} name */
export function openCreated(name) {
  created = name;
  location.hash = `queue=${name}`;
}

export const shownQueue = () => queue;

// Such as "3 of 6 partitions are unavailable". Null if all or none are.
export function partitionOutage({ partitions = [] }) {
  const down = partitions.filter(({ available }) => !available).length;
  if (down === 0 || down === partitions.length) return null;
  return `${down} of ${partitions.length} partitions ${down === 1 ? "is" : "are"} unavailable`;
}

// A count of the messages of a queue, which is too low if the node has not seen all partitions.
export const countOf = ({ partitions = [] }, count) =>
  (partitions.some(({ uncounted }) => uncounted) ? "≥\u00a0" : "") + count.toLocaleString("en");

/** The subscriptions whose dead letters the queue takes, each with the reason.
 * @param {{ name: string, arn: string, reason: string | null }[]} topics */
function drawSourceTopics(topics) {
  const make = ({ name, arn }) =>
    element(
      "li",
      {},
      "Dead letters of a subscription to ",
      element("a", { href: `#topic=${arn}` }, name),
      element("span", { class: "bad" }),
    );
  keep(
    byId("source-topics"),
    topics.map((topic, at) => ({ ...topic, at })),
    ({ arn, at }) => `${at} ${arn}`,
    make,
    (item, { reason }) => say(item.lastElementChild, reason ? visible(`: ${reason}.`) : ""),
  );
}

function showReport(report) {
  const isFirst = queue === null;
  queue = report;
  say(byId("no-queue"), "");
  byId("queue").hidden = false;
  byId("queue-counts").hidden = false;
  if (isFirst) {
    showMessages(queue);
    chooseTab("messages-tab");
  }
  const sources = queue.dead_letter_sources;
  say(byId("queue-title"), queue.name);
  say(
    byId("queue-kind"),
    sources.length > 0
      ? `dead-letter queue of ${sources.length > 2 ? "several queues" : sources.join(", ")}`
      : "",
  );
  drawSourceTopics(queue.dead_letter_topics ?? []);
  const age = queue.oldest_age_seconds === null ? "–" : duration(queue.oldest_age_seconds);
  const counts = [
    ...[queue.visible, queue.in_flight, queue.delayed].map((count) => countOf(queue, count)),
    age,
  ];
  for (const [at, count] of byId("queue-counts").querySelectorAll("dd").entries())
    say(count, counts[at]);
  const isShownElsewhere =
    queue.reason === "" || ["dead_letters", "unavailable"].includes(queue.condition);
  const outage = partitionOutage(queue);
  if (outage !== null)
    say(
      byId("queue-reason"),
      sentence(queue.reason_code === "partitions_unavailable" ? queue.reason : outage),
      "notice degraded",
    );
  else say(byId("queue-reason"), isShownElsewhere ? "\u00a0" : sentence(queue.reason), "quiet");
}

function showFailure(error) {
  const { name } = queueAt(address);
  if (error.status !== 404) {
    // Old numbers must not pass for current ones.
    byId("queue-counts").hidden = true;
    return say(byId("no-queue"), `${name} cannot be shown: ${error.message}`, "notice down");
  }
  const hadFocus = byId("queue").contains(document.activeElement);
  const gone = queue === null ? sentence(error.message) : `${name} is deleted.`;
  showQueue(null);
  if (hadFocus) byId("view").focus();
  say(byId("no-queue"), gone, "");
  if (!byId("queues").hidden) history.replaceState(null, "", "#queues");
}

const report = new Poll(POLL_MILLIS, () => get(pathOf(queueAt(address))), showReport, showFailure);

function drawCurves({ from_millis: from, interval_millis: interval, visible, sent, deleted }) {
  const at = (values) =>
    values.map((value, place) => [
      from + interval * (place + 1),
      visible[place] === null ? null : value,
    ]);
  const rate = (counts) => at(counts.map((count) => (count * 1000) / interval));
  const axis = {
    from,
    to: from + interval * visible.length,
    time: (moment) => clock(moment).replace(/:\d\d(?=\D*$)/, ""),
  };
  drawChart(byId("waiting-curve"), {
    ...axis,
    curves: [{ class: "waiting", values: at(visible) }],
  });
  drawChart(byId("rate-curve"), {
    ...axis,
    curves: [
      { class: "sent", values: rate(sent) },
      { class: "deleted", values: rate(deleted) },
    ],
  });
}

const curves = new Poll(
  CURVE_MILLIS,
  () => get(pathOf(queue, "/history")),
  drawCurves,
  (error) => say(byId("queue-said"), error.message, "bad"),
);

function placeOf(number) {
  const group = groups()[number];
  return group === undefined
    ? ""
    : `${group.leader === null ? "no leader" : `leader n${group.leader}`}, voters ${names(votersOf(group))}`;
}

function drawPlace() {
  const partitions = queue.partitions?.map(({ group, messages, uncounted }) => [
    `Partition in group ${group}`,
    `${placeOf(group)}, messages: ${uncounted ? "unknown" : messages}`,
  ]);
  drawFacts(byId("queue-facts"), [
    ["ARN", queue.arn],
    ...(partitions ?? [
      [queue.group === 0 ? "Stored on" : `Queue group ${queue.group}`, placeOf(queue.group)],
    ]),
    [
      partitions ? "Nodes with waiting receivers" : "Waiting receivers",
      String(queue.waiting_receivers),
    ],
  ]);
}

// Shows the URL that `GetQueueUrl` returns. Until the response arrives, a URL with the page's own origin is shown.
function drawUrl(isDown) {
  const isDefaultRegion = queue.region === own()?.region;
  if (url === null && isDefaultRegion && !isDown) {
    const requested = { text: null };
    url = requested;
    sqs("GetQueueUrl", { QueueName: queue.name, QueueOwnerAWSAccountId: queue.account }).then(
      ({ QueueUrl }) => {
        requested.text = QueueUrl;
      },
      () => {},
    );
  }
  say(
    byId("queue-url"),
    url?.text ??
      (isDefaultRegion ? `${location.origin}/${queue.account}/${queue.name}` : addressOf(queue)),
  );
}

function chooseTab(wanted) {
  tab = wanted;
  for (const button of byId("queue-tabs").children) {
    const part = button.getAttribute("aria-controls");
    button.ariaPressed = String(part === tab);
    byId(part).hidden = part !== tab;
  }
  curves.reset();
  if (tab === "settings-tab")
    showSettings(queue).catch((error) => say(byId("queue-said"), error.message, "bad"));
}

// Shows the queue with this address, or none.
export function showQueue(wanted) {
  if (wanted === address && wanted !== null) return;
  // The same queue has a short address and a full one.
  const isSame = queue !== null && wanted === addressOfQueue(queue);
  address = wanted;
  if (isSame) return;
  [queue, url] = [null, null];
  report.reset();
  curves.reset();
  showRedrive();
  byId("queue").hidden = true;
  queueActions.clear();
  if (wanted !== null) scrollTo(0, 0);
  say(byId("no-queue"), wanted === null ? "Select a queue." : "", "quiet");
}

export function drawQueue() {
  if (address !== null) report.whenDue();
  if (queue === null) return;
  const places = (queue.partitions ?? [queue]).map(({ group }) => group);
  const working = places.find((group) => !isOut(group));
  byId("send").disabled = drawOutage(byId("queue-outage"), working ?? queue.group);
  if (created === address) {
    created = null;
    byId("send").focus();
  }
  drawUrl(isOut(queue.group));
  drawFunctions(queue);
  // A move task needs all partitions.
  drawRedrive(queue, places.some(isOut));
  if (tab === "messages-tab") drawMessages(queue);
  else if (tab === "metrics-tab") curves.whenDue();
  else drawPlace();
}

byId("queue-address").append(
  copyButton("Copy URL", () => byId("queue-url").textContent),
  copyButton("Copy ARN", () => queue.arn),
);
byId("queue-tabs").addEventListener(
  "click",
  ({ target }) => target.matches("button") && chooseTab(target.getAttribute("aria-controls")),
);
byId("send").addEventListener("click", () => askToSend(queueActions, queue));
byId("settings").addEventListener("submit", (event) => {
  event.preventDefault();
  queueActions.run("save", () => saveSettings(queue));
});

/** A button that destroys the shown queue or its messages.
 * @type {(verb: string, operation: string, result: () => string) => Element} */
const destructiveButton = (verb, operation, result) =>
  button(
    verb,
    () => {
      const QueueUrl = addressOf(queue);
      const count = countOf(queue, queue.visible + queue.in_flight + queue.delayed);
      const details = `This deletes all messages of ${fullName(queue)}, which now has ${count}. It cannot be undone.`;
      queueActions.confirm(`${verb} ${queue.name}?`, details, verb, () =>
        sqs(operation, { QueueUrl }).then(result),
      );
    },
    "danger",
  );

byId("queue-removal").append(
  destructiveButton("Purge", "PurgeQueue", () => `Purged at ${clock(Date.now())}.`),
  destructiveButton("Delete queue", "DeleteQueue", () => ""),
);
