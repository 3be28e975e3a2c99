// The list of queues: those that need a look come first. The node filters, sorts and pages it.

import { spark } from "./chart.js";
import { own } from "./cluster.js";
import { byId, element, keep, say } from "./elements.js";
import { drawQueue } from "./queue.js";
import { addressOfQueue, isShown, shownQueue } from "./queue_address.js";
import { sqs } from "./sqs.js";
import { duration } from "./times.js";

const LOOK_MILLIS = 1000;
const PAGE = 40;
// A letter may follow another.
const TYPING_MILLIS = 150;

const wanted = { show: "all", search: "", limit: PAGE };
let askedAt = Number.NEGATIVE_INFINITY;
// The question whose answer is waited for: an earlier one may be answered later.
let asked = null;

function drawRow(row, queue) {
  const link = row.firstElementChild;
  link.href = `#queue=${addressOfQueue(queue)}`;
  const [name, curve, number, age, reason] = link.children;
  say(name, queue.name);
  name.title = queue.name;
  const why = [queue.place, queue.reason].filter((part) => part !== "");
  say(reason, why.join(": "), queue.needs_attention ? "warn" : "");
  curve.replaceWith(spark(queue.curve));
  const messages = queue.visible + queue.in_flight + queue.delayed;
  say(number, String(messages));
  say(age, queue.oldest_age_seconds === null ? "" : duration(queue.oldest_age_seconds));
  if (isShown(queue)) link.setAttribute("aria-current", "true");
  else link.removeAttribute("aria-current");
}

const makeRow = () =>
  element(
    "li",
    {},
    element(
      "a",
      {},
      element("b"),
      spark([]),
      element("span", { class: "number" }),
      element("small", { class: "number" }),
      element("small"),
    ),
  );

function draw(page) {
  const counts = {
    all: page.all,
    attention: page.attention,
    busy: page.busy,
    "dead-letters": page.dead_letters,
  };
  for (const button of byId("queue-filters").children) {
    const { show } = button.dataset;
    say(button.lastElementChild, String(counts[show]));
    button.setAttribute("aria-pressed", String(show === wanted.show));
  }
  for (const queue of page.queues) {
    // Names alone do not tell queues of several regions and accounts apart.
    const same = page.queues.filter(({ name }) => name === queue.name);
    const parts = ["region", "account"].filter((part) =>
      same.some((it) => it[part] !== queue[part]),
    );
    queue.place = parts.map((part) => queue[part]).join(", ");
  }
  keep(
    byId("queue-list"),
    page.queues,
    (queue) => `${queue.account}/${queue.region}/${queue.name}`,
    makeRow,
    drawRow,
  );
  const rest = page.matching - page.queues.length;
  // The node limits the length of a page.
  const isLimited = rest > 0 && page.queues.length < wanted.limit;
  byId("more-queues").hidden = rest <= 0;
  byId("more-queues").disabled = isLimited;
  say(
    byId("more-queues"),
    isLimited ? `Search to find the other ${rest}` : `Show more of ${page.matching}`,
  );
  const none = page.all === 0 ? "There is no queue yet." : "No queue matches.";
  say(byId("queues-said"), page.matching === 0 ? none : "", "quiet");
}

async function look() {
  const mine = {};
  asked = mine;
  askedAt = performance.now();
  try {
    const answer = await fetch(`/admin/queues?${new URLSearchParams(wanted)}`);
    if (!answer.ok) throw new Error(await answer.text());
    const page = await answer.json();
    if (asked === mine) draw(page);
  } catch (error) {
    if (asked === mine) say(byId("queues-said"), error.message, "bad");
  }
  if (asked === mine) asked = null;
}

// As long as it is looked at.
export function drawQueues() {
  byId("create").hidden = !(own()?.faults_enabled ?? false);
  // On a phone, the queue takes the place of the list.
  byId("queues").classList.toggle("opened", shownQueue() !== null);
  if (asked === null && performance.now() - askedAt > LOOK_MILLIS) look();
  drawQueue();
}

let typing = 0;
byId("queue-search").addEventListener("input", (event) => {
  wanted.search = event.target.value;
  wanted.limit = PAGE;
  clearTimeout(typing);
  typing = setTimeout(look, TYPING_MILLIS);
});

byId("queue-filters").addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (button === null) return;
  wanted.show = button.dataset.show;
  wanted.limit = PAGE;
  look();
});

byId("more-queues").addEventListener("click", () => {
  wanted.limit += PAGE;
  look();
});

byId("create").addEventListener("submit", async (event) => {
  event.preventDefault();
  const field = event.target.elements.name;
  const name = field.value;
  const Attributes = name.endsWith(".fifo") ? { FifoQueue: "true" } : {};
  try {
    await sqs("CreateQueue", { QueueName: name, Attributes });
    field.value = "";
    location.hash = `queue=${name}`;
    look();
  } catch (error) {
    say(byId("queues-said"), error.message, "bad");
  }
});

// Like in many other tools.
addEventListener("keydown", (event) => {
  const types = /^(INPUT|TEXTAREA|SELECT)$/.test(event.target.tagName);
  if (event.key !== "/" || types || byId("queues").hidden) return;
  event.preventDefault();
  byId("queue-search").focus();
});
