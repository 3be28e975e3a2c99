// The list of queues: those that need attention come first. The node filters, sorts and pages it.

import { Actions } from "./actions.js";
import { field } from "./controls.js";
import { byId, element, keep, say } from "./elements.js";
import { drawMessage, showMessage } from "./message.js";
import {
  countOf,
  drawQueue,
  openCreated,
  partitionOutage,
  shownQueue,
  showQueue,
} from "./queue.js";
import { addressOfQueue, distinction, linkTo } from "./queue_address.js";
import { get, Poll } from "./requests.js";
import { sqs } from "./sqs.js";

const POLL_MILLIS = 1000;
const PAGE_SIZE = 40;
// A search waits this long for further keystrokes.
const TYPING_MILLIS = 150;
const MESSAGE_ID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
// A red tag means that the queue needs action. Queues without a consumer are normal during development, and get no tag.
const TAGS = {
  unavailable: ["unavailable", "tag bad"],
  growing: ["growing", "tag warn"],
  not_deleted: ["not deleted", "tag warn"],
  locked: ["locked", "tag warn"],
};
const FILTERS = {
  all: "All queues",
  attention: "Needs attention",
  busy: "Busy",
  "dead-letters": "Dead-letter queues",
};

const listQuery = { show: "all", search: "", limit: PAGE_SIZE, partial: true };

const makeRow = () =>
  element(
    "li",
    {},
    element("a", {}, element("span", { class: "name" }), element("span"), element("span")),
  );

function drawRow(row, queue, all) {
  const link = row.firstElementChild;
  const [name, tag, number] = link.children;
  link.href = linkTo(queue);
  link.title = queue.reason === "" ? queue.name : `${queue.name}: ${queue.reason}`;
  say(name, queue.name);
  const outage = partitionOutage(queue);
  if (outage !== null) say(tag, outage, "tag warn long");
  else say(tag, ...(TAGS[queue.condition] ?? [distinction(queue, all), "tag"]));
  say(
    number,
    countOf(queue, queue.visible + queue.in_flight + queue.delayed),
    queue.condition === "dead_letters" ? "number bad" : "number",
  );
}

function drawList(page) {
  for (const option of byId("queue-filter").options)
    say(option, `${FILTERS[option.value]} (${page[option.value.replace("-", "_")]})`);
  keep(byId("queue-list"), page.queues, addressOfQueue, makeRow, (row, queue) =>
    drawRow(row, queue, page.queues),
  );
  const rest = page.matching - page.queues.length;
  // The node limits the length of a page.
  const isLimited = page.queues.length < listQuery.limit;
  byId("more-queues").hidden = rest <= 0;
  byId("more-queues").disabled = isLimited;
  say(
    byId("more-queues"),
    isLimited ? `Search to find the other ${rest}` : `Show more of ${page.matching}`,
  );
  const none = page.all === 0 ? "There is no queue yet." : "No queue matches.";
  if (page.incomplete === undefined)
    say(byId("queues-said"), page.matching === 0 ? none : "", "quiet");
  else say(byId("queues-said"), `Queues are missing here: ${page.incomplete}`, "bad");
}

const list = new Poll(
  POLL_MILLIS,
  () =>
    get(
      `/admin/queues?${new URLSearchParams(Object.entries(listQuery).map((pair) => pair.map(String)))}`,
    ),
  drawList,
  (error) => say(byId("queues-said"), error.message, "bad"),
);

function open(address) {
  const [queue, message] = [address.get("queue") || null, address.get("message") || null];
  byId("queues").classList.toggle("opened", queue !== null || message !== null);
  showQueue(queue);
  showMessage(message, queue);
  if (address.get("message") === "") byId("queue-search").focus();
}

function draw() {
  list.whenDue();
  const shown = shownQueue() && addressOfQueue(shownQueue());
  for (const row of byId("queue-list").children)
    row.firstElementChild.ariaCurrent = row.dataset.key === shown ? "true" : null;
  drawQueue();
  drawMessage(shownQueue());
}

function changeFilter(change) {
  Object.assign(listQuery, { limit: PAGE_SIZE }, change);
  list.now();
}

let typing = 0;
byId("queue-search").addEventListener("input", ({ target }) => {
  const text = target.value.trim();
  clearTimeout(typing);
  if (MESSAGE_ID.test(text)) [location.hash, target.value] = [`message=${text.toLowerCase()}`, ""];
  typing = setTimeout(() => changeFilter({ search: target.value.trim() }), TYPING_MILLIS);
});
byId("queue-filter").addEventListener("change", ({ target }) =>
  changeFilter({ show: target.value }),
);
byId("more-queues").addEventListener("click", () =>
  changeFilter({ limit: listQuery.limit + PAGE_SIZE }),
);
const actions = new Actions(byId("queues-said"), { refresh: () => list.now() });
byId("new-queue").addEventListener("click", () =>
  actions.ask(
    "New queue",
    [
      field("Name, with .fifo at the end for a FIFO queue", {
        name: "queue",
        maxlength: 80,
        required: true,
      }),
    ],
    "Create",
    async ({ queue: { value: name } }) => {
      await sqs("CreateQueue", {
        QueueName: name,
        Attributes: name.endsWith(".fifo") ? { FifoQueue: "true" } : {},
      });
      openCreated(name);
      return undefined;
    },
  ),
);

export const queuesView = { open, draw };
