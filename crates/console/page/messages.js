// The messages of a queue, one in each line, and those that contain a text. Looking does not receive them.

import { own } from "./cluster.js";
import { attempt, button, sureButton } from "./controls.js";
import { byId, cells, element, keep, say, visible } from "./elements.js";
import { showGroups } from "./groups.js";
import { deleteMessages, redriveMessages } from "./message_actions.js";
import { linkTo, pathOf } from "./queue_address.js";
import { get, Poll } from "./requests.js";
import { duration } from "./times.js";

const LOOK_MILLIS = 1000;
const PAGE = 50;
// A FIFO queue is shown with its message groups, among as many messages as one response has.
const FIFO_PAGE = 100;
const BODY_CHARACTERS = 300;

const table = byId("messages");
let queue = null;
// The text that is searched, and after which message the page begins.
let search = "";
let after = null;
let last = null;
// A search that continues in the dead-letter queue.
let continued = "";

const chosen = () => [...table.tBodies[0].querySelectorAll(":checked")].map((box) => box.value);

// Empty for a message that is available.
export function stateOf({ state, until_millis: until, group_locked_until_millis: locked }, now) {
  if (locked !== undefined) return `locked, ${duration(Math.max(0, locked - now) / 1000)}`;
  return state === "visible"
    ? ""
    : `${state.replace("_", " ")}, ${duration(Math.max(0, until - now) / 1000)}`;
}

const makeRow = ({ id }) =>
  element(
    "tr",
    {},
    element(
      "td",
      {},
      element("input", { type: "checkbox", value: id, "aria-label": `Select ${id}` }),
    ),
    element("td", { class: "mono" }, element("a", { href: linkTo(queue, id) })),
  );

function drawRow(row, message, now) {
  say(
    row.cells[1].firstElementChild,
    message.body === null
      ? message.body_problem
      : visible(message.body.slice(0, BODY_CHARACTERS)).trim() || "(white space)",
  );
  cells(row, [
    null,
    null,
    visible(message.message_group ?? ""),
    { text: stateOf(message, now), class: "quiet" },
    { text: String(message.receive_count), class: "number" },
    { text: duration((now - message.sent_at_millis) / 1000), class: "number" },
  ]);
}

function drawPage(page) {
  const { messages, more, searched, now_millis: now } = page;
  last = page.last;
  const count =
    search !== ""
      ? `${messages.length} of ${searched} messages contain it.`
      : messages.length === 0
        ? `No messages${page.incomplete === undefined ? "" : " in the available partitions"}.`
        : "Looking at messages does not receive them.";
  const channels =
    page.in_channels?.length > 0
      ? " Others wait for another queue group: zonemq peek lists them."
      : "";
  const skipped =
    page.incomplete === undefined
      ? ""
      : ` This list is incomplete: it leaves out ${page.skipped_groups.length === 1 ? "the partition in group" : "the partitions in groups"} ${page.skipped_groups.join(", ")}.`;
  say(byId("messages-said"), count + channels + skipped, "");
  byId("messages-next").hidden = !more;
  say(byId("messages-next"), search === "" ? "Next page" : "Search further");
  byId("messages-first").hidden = after === null;
  showGroups(after === null && search === "" ? messages : [], now);
  table.classList.toggle(
    "no-groups",
    messages.every((it) => it.message_group === null),
  );
  table.classList.toggle(
    "no-states",
    messages.every((it) => stateOf(it, now) === ""),
  );
  table.hidden = messages.length === 0;
  keep(
    table.tBodies[0],
    messages,
    (message) => message.id,
    makeRow,
    (row, message) => drawRow(row, message, now),
  );
}

function askForPage() {
  const parameters = {
    limit: queue.fifo ? FIFO_PAGE : PAGE,
    ...(search !== "" && { search }),
    ...(after !== null && { after }),
  };
  return get(pathOf(queue, "/messages", parameters));
}

const page = new Poll(LOOK_MILLIS, askForPage, drawPage, (error) =>
  say(byId("messages-said"), error.message, "bad"),
);

export const lookAgain = () => page.now();

export function showMessages(of) {
  [queue, search, continued, after, last] = [of, continued, "", null, null];
  byId("message-search").elements.text.value = search;
  table.tBodies[0].replaceChildren();
  table.hidden = true;
  showGroups([], 0);
  say(byId("messages-said"), "Looking …", "");
  lookAgain();
}

const withChosen = (action) =>
  attempt(byId("queue-said"), () => action(queue, chosen())).then(lookAgain);
const redrive = button("Redrive selected", () => withChosen(redriveMessages));
byId("chosen-actions").append(
  redrive,
  sureButton(
    "Delete selected",
    () => `Delete ${chosen().length}?`,
    () => withChosen(deleteMessages),
  ),
);

export function drawMessages(latest) {
  queue = latest;
  // What a search has found stays as it is: it may read many messages.
  if (search === "") page.whenDue();
  const [link, name] = [byId("dead-letters"), queue.dead_letter_queue];
  link.hidden = name === null;
  link.href = linkTo({ ...queue, name });
  say(link, `${search === "" ? "Show" : "Search"} its dead letters in ${name}`);

  const [rows, count] = [table.tBodies[0].rows, chosen().length];
  table.classList.toggle("no-choice", !own()?.faults_enabled);
  byId("chosen-actions").hidden = count === 0;
  byId("choose-all").checked = count > 0 && count === rows.length;
  redrive.hidden = queue.dead_letter_sources.length === 0;
  for (const row of rows) row.classList.toggle("chosen", location.hash.endsWith(row.dataset.key));
}

function turnTo(place) {
  after = place;
  lookAgain();
}

byId("choose-all").addEventListener("click", ({ target }) => {
  for (const box of table.tBodies[0].querySelectorAll("input")) box.checked = target.checked;
});
table.tBodies[0].addEventListener("click", ({ target }) => {
  if (target.matches("td:not(:first-child)")) target.parentElement.querySelector("a").click();
});
byId("dead-letters").addEventListener("click", () => {
  continued = search;
});
byId("messages-next").addEventListener("click", () => turnTo(last));
byId("messages-first").addEventListener("click", () => turnTo(null));
byId("message-search").addEventListener("submit", (event) => {
  event.preventDefault();
  search = event.target.elements.text.value.trim();
  say(byId("messages-said"), "Searching …", "");
  turnTo(null);
});
byId("message-search").addEventListener(
  "input",
  ({ target }) => target.value === "" && target.form.requestSubmit(),
);
