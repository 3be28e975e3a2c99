// One message, at the side of its queue: its content, what can be done with it, and its history.

import { Actions } from "./actions.js";
import { button, copyButton, drawFacts } from "./controls.js";
import { byId, element, keep, say, visible } from "./elements.js";
import { askToDelete, askToEdit, redriveMessages, traceOf } from "./message_actions.js";
import { lookAgain, stateOf } from "./messages.js";
import { addressOfQueue, fullName, linkTo, queueOfArn } from "./queue_address.js";
import { Poll } from "./requests.js";
import { clock } from "./times.js";

const POLL_MILLIS = 1000;
// The maximum age of an event that can be replayed from the nodes' recordings.
const REPLAY_MILLIS = 55_000;
const BAD_EVENTS = ["failed", "attempt_failed", "dropped", "dead_letter"];

let id = null;
// The address of the queue that is shown beside the message, and the node's report on that queue.
let address = null;
let queue = null;
// The message with its content, and the queue that holds it: { name, region, account }.
let message = null;
let holder = null;
// Whether the message is the dead letter of a subscription, which has no source queue.
let isOfSubscription = false;

// Indents JSON without re-encoding it, so that numbers and escapes stay as they were sent. Other text is unchanged.
function indented(text) {
  try {
    if (typeof JSON.parse(text) !== "object") return text;
  } catch {
    return text;
  }
  let depth = 0;
  const line = () => `\n${"  ".repeat(depth)}`;
  const tokens = text.match(/"(?:\\.|[^"\\])*"|[{}[\],:]|[^\s"{}[\],:]+/g) ?? [];
  return tokens
    .map((token, at) => {
      const isEmpty = /^[}\]]$/.test(tokens[at + 1]);
      if (/^[{[]$/.test(token)) {
        depth += 1;
        return isEmpty ? token : token + line();
      }
      if (/^[}\]]$/.test(token)) {
        depth -= 1;
        return /^[{[]$/.test(tokens[at - 1]) ? token : line() + token;
      }
      return token === "," ? token + line() : token === ":" ? ": " : token;
    })
    .join("");
}

function drawContent(now) {
  // The focused button disappears with the deleted message, so the focus moves to the action's result.
  if (message === null && byId("message-content").contains(document.activeElement))
    byId("message-said").focus();
  byId("message-content").hidden = message === null;
  if (message === null) return;
  const { body, body_is_truncated: isTruncated, body_bytes: bytes, topic_arn: topic } = message;
  byId("message-envelope").hidden = message.envelope === undefined;
  const shown = (byId("show-envelope").checked && message.envelope) || body;
  say(byId("message-body"), shown === null ? message.body_problem : visible(indented(shown)));
  const attributes = Object.entries(message.message_attributes).map(([name, it]) => [
    name,
    `${visible(it.value)}${it.data_type === "String" ? "" : ` (${it.data_type})`}`,
  ]);
  const facts = [
    ["Message group", visible(message.message_group ?? "")],
    ["State", stateOf(message, now)],
    ["Source queue", message.dead_letter_source],
    ["Topic", topic?.split(":").at(-1)],
  ];
  drawFacts(byId("message-facts"), [...attributes, ...facts.filter(([, text]) => text)]);
  Object.assign(byId("message-whole"), {
    hidden: bytes === null,
    href: `/admin/messages/${message.id}/body`,
  });
  say(
    byId("message-whole"),
    `Save the body (${bytes} bytes)${isTruncated ? ", of which this is the beginning" : ""}`,
  );
  Object.assign(byId("message-topic"), {
    hidden: topic === undefined,
    href: `#topic=${topic}&message=${message.id}`,
  });
}

const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

function drawHistory(life, now, group) {
  const make = (event) =>
    element(
      "li",
      {},
      element(
        "span",
        { class: BAD_EVENTS.includes(event.event) ? "bad" : "" },
        visible(capitalized(event.says)),
      ),
      element("time", { class: "quiet" }, clock(event.at_millis)),
      element(
        "a",
        { href: `#message=${event.other_id}`, hidden: event.other_id === undefined },
        "Follow",
      ),
    );
  keep(
    byId("life"),
    life,
    (event) => `${event.at_millis} ${event.says}`,
    make,
    () => {},
  );
  // The first event that can be replayed. A replay needs the Raft group, which is known only for the message's current
  // queue.
  const first = life.find(
    ({ at_millis: at, queue: name }) =>
      group !== undefined && (group === 0 || name === holder?.name) && now - at <= REPLAY_MILLIS,
  );
  Object.assign(byId("life-replay"), {
    hidden: first === undefined,
    href: `#replay=${first?.at_millis}&group=${group}`,
  });
}

function describeOnNode({ id: node, zone, why, trace }) {
  const steps = { durable: "on disk", committed: "committed", applied: "applied" };
  const done = Object.keys(steps)
    .filter((step) => trace?.entry?.[step])
    .map((step) => steps[step]);
  const entry = trace?.entry
    ? `entry ${trace.entry.index}: ${done.join(", ") || "not on disk yet"}`
    : "no entry is known";
  return [
    `n${node}, zone ${zone}`,
    trace === null
      ? why
      : `${entry}; ${trace.queue === null ? "in no queue" : `in ${trace.queue}`}`,
  ];
}

const isBesideItsQueue = () =>
  holder !== null && queue !== null && addressOfQueue(holder) === addressOfQueue(queue);

// Where the message is, as parts of a sentence. With queue groups, each node knows only some of the queues.
function whereabouts(traces, { life, nodes, deliveries }) {
  const named = (field) => [...new Set(traces.flatMap((trace) => trace[field] ?? []))];
  const [copies, awaited] = [named("copies"), named("on_its_way_to")];
  const subscribersWith = (wanted) =>
    deliveries.filter(({ outcome }) => outcome === wanted).map((it) => visible(it.subscriber.name));
  const pendingText = Object.entries({
    "It is on its way to": awaited,
    "It waits for": subscribersWith("waiting"),
    "Its outcome is not known for": subscribersWith("unknown"),
  })
    .map(([words, names]) => (names.length > 0 ? ` ${words} ${names.join(", ")}.` : ""))
    .join("");
  if (message !== null)
    return holder === null || queue === null || isBesideItsQueue()
      ? []
      : ["It is in ", element("a", { href: linkTo(holder, id) }, fullName(holder)), " now."];
  if (copies.length > 0)
    return [
      `It was published to a topic. Queues that still hold a copy: ${copies.join(", ")}.${pendingText}`,
    ];
  const moved = life.findLast((it) => it.event === "moved");
  if (moved?.other_id !== undefined && moved === life.at(-1) && life.length > 1)
    return [
      "It was redriven, and has ",
      element("a", { href: `#message=${moved.other_id}` }, "a new id"),
      ".",
    ];
  if (traces.length < nodes.length)
    return [`It is in no queue on the nodes that respond.${pendingText}`];
  return [
    life.length > 0 || pendingText !== ""
      ? `No queue holds it${life[0]?.event === "published" ? "" : " any more"}.${pendingText}`
      : "No queue holds it, and nothing is known of it.",
  ];
}

/** For a message without events, a sentence that says how far back the nodes' records reach.
 * @param {{ life: object[], life_since_millis: number | null }} found */
const historyLimitText = ({ life, life_since_millis: since }) =>
  life.length > 0 || since === null ? "" : `Events before ${clock(since)} may be missing.`;

function show(found) {
  const traces = found.nodes.map((node) => node.trace).filter((trace) => trace !== null);
  const now = Math.max(...traces.map((trace) => trace.now_millis));
  message = found.message;
  holder = message?.queue_arn === undefined ? null : queueOfArn(message.queue_arn);
  if (address === null && holder !== null) location.replace(linkTo(holder, id));
  const where = element("p", {}, ...whereabouts(traces, found));
  if (byId("found").textContent !== where.textContent)
    byId("found").replaceChildren(...where.childNodes);
  byId("found").className = "";
  drawContent(now);
  drawHistory(found.life, now, (message ?? traces.find((trace) => trace.entry !== null))?.group);
  say(byId("life-reach"), found.missing ?? historyLimitText(found));
  isOfSubscription = found.life.some((it) => it.is_dead_letter);
  drawFacts(byId("holders"), found.nodes.map(describeOnNode));
}

function clear() {
  [message, holder] = [null, null];
  for (const part of ["found", "life", "life-reach", "holders"]) byId(part).replaceChildren();
  byId("life-replay").hidden = true;
  drawContent();
}

const trace = new Poll(
  POLL_MILLIS,
  () => traceOf(id),
  show,
  (error) => {
    clear();
    say(byId("found"), error.message, "bad");
  },
);

// Shows the message with this id, or none, beside the queue with this address.
export function showMessage(wanted, queueAddress) {
  const [before, hadFocus] = [id, byId("message").contains(document.activeElement)];
  [id, address] = [wanted, queueAddress];
  trace.reset();
  byId("message").hidden = id === null;
  byId("message-close").href = address === null ? "#queues" : `#queue=${address}`;
  if (id === before) return;
  clear();
  actions.clear();
  say(byId("message-id"), `${id?.slice(0, 8)}…`);
  if (id !== null) byId("message-title").focus({ preventScroll: true });
  else if (hadFocus)
    byId("messages")
      .querySelector(`[data-key="${CSS.escape(before)}"] a`)
      ?.focus();
}

const actions = new Actions(byId("message-said"), {
  refresh() {
    if (id !== null) trace.now();
    lookAgain();
  },
});
const redrive = button("Redrive", () => actions.run("redrive", () => redriveMessages(queue, [id])));
const edit = button("Edit and send", () =>
  actions.run("edit", () => askToEdit(actions, queue, message, isOfSubscription)),
);
const remove = button("Delete", () => askToDelete(actions, queue, [id]), "danger");
byId("show-envelope").addEventListener("change", () => trace.now());
byId("message-actions").append(redrive, edit, remove);
byId("message-id").after(copyButton("Copy id", () => id));
byId("message").addEventListener(
  "keydown",
  ({ key }) => key === "Escape" && byId("message-close").click(),
);

export function drawMessage(shownQueue) {
  queue = shownQueue;
  if (id === null) return;
  trace.whenDue();
  const canChange = isBesideItsQueue() && byId("queue-outage").hidden;
  redrive.hidden = !canChange || message.dead_letter_source === null;
  edit.hidden = !canChange || message.body === null;
  remove.hidden = !canChange;
}
