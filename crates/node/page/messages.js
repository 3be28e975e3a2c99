// The messages of a queue as a table, and those that contain a text. Looking does not receive them.

import { byId, cells, element, keep, say, visible } from "./elements.js";
import { showGroups } from "./groups.js";
import { pathOf } from "./queue_address.js";
import { choose } from "./redrive.js";
import { duration } from "./times.js";

const LOOK_MILLIS = 1000;
const PAGE = 50;
// A FIFO queue is shown with its message groups, among as many messages as one answer has.
const FIFO_PAGE = 100;
const BODY_CHARACTERS = 160;

let queue = null;
let askedAt = 0;
// The question whose answer is waited for: that of an earlier one may come later, of another queue.
let asked = null;
// The text that is searched, and after which message the page begins.
let search = "";
let after = null;
let last = null;
// A search that continues in the dead-letter queue.
let continued = "";

const STATES = { visible: "waits", in_flight: "with a consumer", delayed: "delayed" };

function stateOf(message, now) {
  const until = message.until_millis;
  const left = until === undefined ? "" : ` for ${duration(Math.max(0, until - now) / 1000)} more`;
  return `${STATES[message.state]}${left}`;
}

const sizeOf = (bytes) => (bytes < 10_000 ? `${bytes} B` : `${(bytes / 1000).toFixed(0)} kB`);

// Why a dead letter is here.
const origin = ({ dead_letter_source: source, receive_count: count }) =>
  source === null ? "sent here" : `${source} delivered it ${count}×, and nobody deleted it`;

function drawMessage(row, message, now) {
  const [chosen, link] = [row.cells[0].firstElementChild, row.cells[1].firstElementChild];
  const isDead = queue.dead_letter_sources.length > 0;
  chosen.hidden = !isDead;
  const body = message.body === null ? message.body_problem : visible(message.body);
  say(
    link,
    body.length > BODY_CHARACTERS ? `${body.slice(0, BODY_CHARACTERS)}…` : body || "(empty)",
  );
  const attributes = Object.entries(message.message_attributes);
  const named = attributes.map(([name, it]) => `${name}: ${visible(it.value)}`).join(", ");
  cells(row, [
    null,
    null,
    named,
    visible(message.message_group ?? ""),
    stateOf(message, now),
    isDead ? origin(message) : `${message.receive_count}×`,
    duration((now - message.sent_at_millis) / 1000),
    { text: message.body_bytes === null ? "" : sizeOf(message.body_bytes), class: "number" },
  ]);
}

const makeRow = (message) =>
  element(
    "tr",
    {},
    element(
      "td",
      {},
      element("input", {
        type: "checkbox",
        name: "chosen",
        value: message.id,
        "aria-label": `Choose ${message.id}`,
      }),
    ),
    element("td", { "data-head": "body" }, element("a", { href: `#message=${message.id}` })),
  );

function draw(told) {
  const { messages, more, searched, now_millis: now } = told;
  last = told.last;
  const count =
    search === ""
      ? `${messages.length} messages`
      : `${messages.length} of ${searched} messages contain it`;
  const way =
    told.in_channels?.length > 0
      ? " Others wait for another queue group: zonemq peek lists them."
      : "";
  say(
    byId("messages-said"),
    `${count}${more ? ", and there are more" : ""}. Looking at them does not receive them.${way}`,
    "quiet",
  );
  byId("messages-next").hidden = !more;
  say(byId("messages-next"), search === "" ? "Next" : "Search further");
  byId("messages-first").hidden = after === null;
  showGroups(after === null && search === "" ? messages : [], now);
  const table = byId("messages");
  const has = (what) => messages.some(what);
  table.classList.toggle(
    "no-attributes",
    !has((it) => Object.keys(it.message_attributes).length > 0),
  );
  table.classList.toggle("no-groups", !has((it) => it.message_group !== null));
  table.classList.toggle("no-choice", queue.dead_letter_sources.length === 0);
  table.hidden = messages.length === 0;
  keep(
    table.tBodies[0],
    messages,
    (message) => message.id,
    makeRow,
    (row, message) => drawMessage(row, message, now),
  );
  noteChosen();
}

export async function lookAgain() {
  const mine = {};
  asked = mine;
  askedAt = performance.now();
  const parameters = { limit: queue.fifo ? FIFO_PAGE : PAGE };
  if (search !== "") parameters.search = search;
  if (after !== null) parameters.after = after;
  try {
    const answer = await fetch(pathOf("/messages", parameters));
    if (!answer.ok) throw new Error(await answer.text());
    const told = await answer.json();
    if (asked === mine) draw(told);
  } catch (error) {
    if (asked === mine) say(byId("messages-said"), error.message, "bad");
  }
  if (asked === mine) asked = null;
}

export function showMessages(of) {
  queue = of;
  [search, continued, after, last] = [continued, "", null, null];
  byId("message-search").elements.text.value = search;
  byId("send").querySelector(".fifo-only").hidden = !queue.fifo;
  byId("messages").tBodies[0].replaceChildren();
  byId("messages").hidden = true;
  showGroups([], 0);
  say(byId("messages-said"), "Looking …", "quiet");
  return lookAgain();
}

// Follows the settings of the queue that is shown.
export function updateQueue(latest) {
  queue = latest;
  const { account, region, dead_letter_queue: name } = queue;
  const link = byId("dead-letters");
  link.hidden = name === null;
  link.href = `#queue=${account}/${region}/${name}`;
  say(link, `${search === "" ? "Show" : "Search"} its dead letters in ${name}`);
}

// What is found by a search stays as it is until it is searched again: it may read many messages.
export function drawMessages() {
  const isDue = performance.now() - askedAt > LOOK_MILLIS;
  if (asked === null && isDue && search === "" && queue !== null) lookAgain();
}

function noteChosen() {
  const chosen = byId("messages").querySelectorAll("input:checked");
  choose(
    [...chosen].map((box) => box.value),
    lookAgain,
  );
}

byId("dead-letters").addEventListener("click", () => {
  continued = search;
});
byId("messages").addEventListener("change", noteChosen);
byId("messages-next").addEventListener("click", () => {
  after = last;
  lookAgain();
});
byId("messages-first").addEventListener("click", () => {
  after = null;
  lookAgain();
});
byId("message-search").addEventListener("submit", (event) => {
  event.preventDefault();
  search = event.target.elements.text.value.trim();
  after = null;
  say(byId("messages-said"), "Searching …", "quiet");
  lookAgain();
});
