// The table of a queue's messages, with its search. Listing messages does not receive them.

import { Actions } from "./actions.js";
import { own } from "./cluster.js";
import { button } from "./controls.js";
import { byId, cells, element, keep, say, visible } from "./elements.js";
import { showGroups } from "./groups.js";
import { askToDelete, redriveMessages } from "./message_actions.js";
import { linkTo, pathOf } from "./queue_address.js";
import { get, Poll } from "./requests.js";
import { duration } from "./times.js";

const POLL_MILLIS = 1000;
const PAGE_SIZE = 50;
// A search may read many messages, so it is repeated only this often.
const SEARCH_MILLIS = 5000;
const BODY_CHARACTERS = 300;

const table = byId("messages");
let queue = null;
// The search text, and the cursors: the page begins `after` one message, and ends with the `last`.
let search = "";
let after = null;
let last = null;
// The search text to keep when the user follows the link to the dead-letter queue.
let keptSearch = "";

// How many messages the shown search has found; null without a search.
let matches = null;

/** A sentence about the search that hides messages of the queue, or null if there is none. */
export const shownSearch = () =>
  search === ""
    ? null
    : `Your search ${matches === null ? "is still running" : `has found ${matches.toLocaleString("en")}`}`;

const selectedIds = () =>
  [...table.tBodies[0].querySelectorAll(":checked")].map((box) => box.value);

// The state of a message in words, or an empty string if the message is available.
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
      ? `No body here (${message.body_problem})`
      : visible(message.body.slice(0, BODY_CHARACTERS)).trim() || "(white space)",
    message.body === null ? "no-body" : "",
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

/** @param {{ matching: number, messages: number, is_complete: boolean }} tally */
function searchResult({ matching, messages, is_complete: isComplete }) {
  const which = after !== null ? "the next " : isComplete ? "" : "the first ";
  const [found, all] = [matching, messages].map((count) => count.toLocaleString("en"));
  return `${found} of ${which}${all} messages contain it.`;
}

function drawPage(page) {
  const { messages, more, tally, now_millis: now } = page;
  [last, matches] = [page.last, search === "" ? null : tally.matching];
  byId("choose-matches").hidden = !matches || !own()?.faults_enabled;
  say(
    byId("choose-matches"),
    matches > messages.length ? `Select these ${messages.length}` : "Select the matches",
  );
  const count =
    search !== ""
      ? searchResult(tally)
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
  const hasNext = search === "" || tally.matching > messages.length;
  byId("messages-next").hidden = !more || (!hasNext && tally.is_complete);
  say(byId("messages-next"), hasNext ? "Next page" : "Search further");
  byId("messages-first").hidden = after === null;
  showGroups(after === null ? tally : undefined, now);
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
    limit: PAGE_SIZE,
    ...(search !== "" && { search }),
    ...(after !== null && { after }),
  };
  return get(pathOf(queue, "/messages", parameters));
}

const page = new Poll(POLL_MILLIS, askForPage, drawPage, (error) =>
  say(byId("messages-said"), error.message, "bad"),
);

export const lookAgain = () => queue !== null && page.now();

// The actions on the shown queue and its messages.
export const queueActions = new Actions(byId("queue-said"), { refresh: lookAgain });

export function showMessages(newQueue) {
  [queue, search, keptSearch, after, last, matches] = [newQueue, keptSearch, "", null, null, null];
  byId("message-search").elements.text.value = search;
  table.tBodies[0].replaceChildren();
  table.hidden = true;
  byId("choose-matches").hidden = true;
  showGroups(undefined, 0);
  say(byId("messages-said"), "Looking …", "");
  lookAgain();
}

const redrive = button("Redrive selected", () =>
  queueActions.run("redrive", () => redriveMessages(queue, selectedIds())),
);
byId("chosen-actions").append(
  redrive,
  button("Delete selected", () => askToDelete(queueActions, queue, selectedIds()), "danger"),
);

export function drawMessages(latest) {
  queue = latest;
  page.millis = search === "" ? POLL_MILLIS : SEARCH_MILLIS;
  page.whenDue();
  const [link, name] = [byId("dead-letters"), queue.dead_letter_queue];
  link.hidden = name === null;
  link.href = linkTo({ ...queue, name });
  say(link, `${search === "" ? "Show" : "Search"} its dead letters in ${name}`);

  const [rows, count] = [table.tBodies[0].rows, selectedIds().length];
  table.classList.toggle("no-choice", !own()?.faults_enabled);
  byId("chosen-actions").hidden = count === 0;
  byId("choose-all").checked = count > 0 && count === rows.length;
  redrive.hidden = queue.dead_letter_sources.length === 0;
  for (const row of rows) row.classList.toggle("chosen", location.hash.endsWith(row.dataset.key));
}

function turnTo(place) {
  [after, matches] = [place, null];
  lookAgain();
}

/** @param {boolean} isChosen */
function chooseAll(isChosen) {
  for (const box of table.tBodies[0].querySelectorAll("input")) box.checked = isChosen;
}

byId("choose-all").addEventListener("click", ({ target }) => chooseAll(target.checked));
byId("choose-matches").addEventListener("click", () => {
  chooseAll(true);
  // The buttons for a selection stand above the list.
  byId("chosen-actions").hidden = false;
  byId("chosen-actions").querySelector("button:not([hidden])").focus();
});
table.tBodies[0].addEventListener("click", ({ target }) => {
  if (target.matches("td:not(:first-child)")) target.parentElement.querySelector("a").click();
});
byId("dead-letters").addEventListener("click", () => {
  keptSearch = search;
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
