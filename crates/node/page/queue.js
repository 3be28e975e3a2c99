// One queue: how much waits and why, how that has changed, and what can be done.

import { drawChart } from "./chart.js";
import { own } from "./cluster.js";
import { byId, element, say, sureButton } from "./elements.js";
import { drawMessages, lookAgain, showMessages, updateQueue } from "./messages.js";
import { noteFound, pathOf, setShownQueue, shownQueue } from "./queue_address.js";
import { showRedrive } from "./redrive.js";
import { saveSettings, showSettings } from "./settings.js";
import { addressOf, randomId, sqs } from "./sqs.js";
import { clock, duration } from "./times.js";

// Each change is on the screen soon, without a question for each.
const LOOK_MILLIS = 100;
const CURVE_MILLIS = 5000;

// What was told last of the queue that is shown.
let queue = null;
let askedAt = Number.NEGATIVE_INFINITY;
let drawnAt = Number.NEGATIVE_INFINITY;
let asked = null;
let canRedrive = false;

const sentence = (words) => `${words.charAt(0).toUpperCase()}${words.slice(1)}.`;

// How much waits and why, in a few sentences.
function story(told) {
  const { visible, in_flight: taken, delayed, reason } = told;
  if (visible + taken + delayed === 0) return ["The queue is empty.", ""];
  const oldest =
    told.oldest_age_seconds === null
      ? ""
      : `, the oldest message is ${duration(told.oldest_age_seconds)} old`;
  const head = `${visible} ${visible === 1 ? "waits" : "wait"}${oldest}.`;
  const others = [];
  if (taken > 0 && visible > 0)
    others.push(`${taken} ${taken === 1 ? "is" : "are"} with consumers.`);
  if (delayed > 0 && visible + taken > 0)
    others.push(`${delayed} ${delayed === 1 ? "is" : "are"} delayed.`);
  return [head, [reason === "" ? "" : sentence(reason), ...others].join(" ")];
}

function drawFacts() {
  const [head, rest] = story(queue);
  const [strong, why] = byId("queue-story").children;
  say(strong, head);
  say(why, ` ${rest}`);
  const facts = [
    `${queue.waiting_receivers} waiting receivers`,
    queue.region,
    `account ${queue.account}`,
  ];
  if (queue.group > 0) facts.push(`queue group ${queue.group}`);
  if (queue.dead_letter_queue !== null) facts.push(`dead letters go to ${queue.dead_letter_queue}`);
  if (queue.dead_letter_sources.length > 0)
    facts.push(`gets dead letters of ${queue.dead_letter_sources.join(", ")}`);
  say(byId("queue-facts"), facts.join(" · "));
  byId("queue").dataset.visible = queue.visible;
  const canChange = own()?.faults_enabled ?? false;
  for (const id of ["send-to", "settings-of", "queue-actions"]) byId(id).hidden = !canChange;
  const can = canChange && queue.dead_letter_sources.length > 0;
  if (can !== canRedrive) showRedrive(queue, can);
  canRedrive = can;
}

const rateOf = (counts, interval) => counts.map((count) => (count * 1000) / interval);

async function drawCurves(mine) {
  drawnAt = performance.now();
  const answer = await fetch(pathOf("/history"));
  if (!answer.ok) return;
  const { from_millis: from, interval_millis: interval, ...curves } = await answer.json();
  if (shownQueue() !== mine) return;
  const to = from + interval * curves.visible.length;
  const at = (values) => values.map((value, place) => [from + interval * (place + 1), value]);
  const known = (values) =>
    values.map((value, place) => (curves.visible[place] === null ? null : value));
  const of = { from, to, time: (moment) => clock(moment).replace(/:\d\d(?=\D*$)/, "") };
  drawChart(byId("waiting-curve"), {
    ...of,
    curves: [{ class: "waiting", values: at(curves.visible) }],
  });
  const [sent, deleted] = [curves.sent, curves.deleted].map((counts) =>
    at(known(rateOf(counts, interval))),
  );
  drawChart(byId("rate-curve"), {
    ...of,
    curves: [
      { class: "sent", values: sent },
      { class: "deleted", values: deleted },
    ],
  });
}

function tell(text, isBad = false) {
  say(byId("queue-said"), text, isBad ? "bad" : "");
}

async function look() {
  const mine = {};
  asked = mine;
  askedAt = performance.now();
  try {
    const answer = await fetch(pathOf());
    if (asked !== mine) return;
    if (answer.status === 404) return gone();
    if (!answer.ok) throw new Error(await answer.text());
    const told = await answer.json();
    if (asked !== mine) return;
    const isFirst = queue === null;
    queue = told;
    noteFound(queue);
    if (isFirst) begin();
    drawFacts();
    updateQueue(queue);
  } catch (error) {
    if (asked === mine) tell(error.message, true);
  }
  if (asked === mine) asked = null;
}

function begin() {
  byId("queue").hidden = false;
  doing("", () => showSettings(queue));
  showMessages(queue);
}

function gone() {
  const name = shownQueue().split("/").at(-1);
  const hadFocus = byId("queue").contains(document.activeElement);
  byId("queue").hidden = true;
  if (hadFocus) byId("view").focus();
  say(byId("no-queue"), queue === null ? `There is no queue ${name}.` : `${name} is deleted.`);
  setShownQueue(null);
  [queue, asked] = [null, null];
  history.replaceState(null, "", "#queues");
}

// Shows the queue with this address, or only the list.
export function showQueue(wanted) {
  if (wanted === shownQueue()) return;
  setShownQueue(wanted);
  [queue, asked, canRedrive] = [null, null, false];
  byId("queue").hidden = true;
  say(byId("no-queue"), wanted === null ? "Choose a queue." : "");
  if (wanted === null) return;
  say(byId("queue-title"), wanted.split("/").at(-1));
  tell("");
  [askedAt, drawnAt] = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY];
  showRedrive(null, false);
  look();
}

// With each change of the cluster, as long as it is looked at.
export function drawQueue() {
  if (shownQueue() === null) return;
  const now = performance.now();
  if (asked === null && now - askedAt > LOOK_MILLIS) look();
  if (queue === null) return;
  if (now - drawnAt > CURVE_MILLIS)
    drawCurves(shownQueue()).catch((error) => tell(error.message, true));
  drawMessages();
}

async function doing(what, work) {
  try {
    await work();
    tell(what);
  } catch (error) {
    tell(error.message, true);
  }
}

const messages = () => queue.visible + queue.in_flight + queue.delayed;
byId("queue-actions").append(
  sureButton(
    "Purge",
    () => `Purge ${messages()} messages?`,
    () =>
      doing(`${queue.name} is purged.`, () => sqs("PurgeQueue", { QueueUrl: addressOf(queue) })),
  ),
  sureButton(
    "Delete",
    () => `Delete ${queue.name}?`,
    () => doing("", () => sqs("DeleteQueue", { QueueUrl: addressOf(queue) })),
  ),
);

byId("send").addEventListener("submit", (event) => {
  event.preventDefault();
  const { body, group } = event.target.elements;
  const fifo = queue.fifo
    ? { MessageGroupId: group.value || "console", MessageDeduplicationId: randomId(16) }
    : {};
  doing(`Sent to ${queue.name}.`, async () => {
    await sqs("SendMessage", { QueueUrl: addressOf(queue), MessageBody: body.value, ...fifo });
    body.value = "";
    await lookAgain();
  });
});

byId("settings").addEventListener("submit", (event) => {
  event.preventDefault();
  doing(`The settings of ${queue.name} are saved.`, () => saveSettings(queue));
});

byId("queue-back").append(element("a", { href: "#queues" }, "All queues"));
