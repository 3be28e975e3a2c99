// The view "Topics": the subscriptions and the contract of each topic, and which subscribers get a message.

import { Actions } from "./actions.js";
import { own } from "./cluster.js";
import { button, copyButton, field } from "./controls.js";
import { drawOutage, sentence } from "./diagnosis.js";
import { byId, cells, element, keep, say, visible } from "./elements.js";
import { hasDuplicate, traceOf, whole } from "./message_actions.js";
import { MessageFields } from "./message_fields.js";
import { deliveries, publish, test } from "./publish.js";
import { distinction, linkTo, pathOf, queueOfArn, queueOfUrl } from "./queue_address.js";
import { get, Poll } from "./requests.js";
import { sns } from "./sqs.js";
import { clock, rate } from "./times.js";

const POLL_MILLIS = 1000;
// Another queue group may report its copies this long after a publish.
const REPORTED_MILLIS = 5000;

let page = null;
// The ARN in the address, and the id of a message whose recipients it asks for.
let requested = null;
let requestedMessage = null;
let topic = null;
let fields = null;
// The delivery results of the last message, by subscription id.
let results = new Map();
// Whether the results are those of a test, which hold only for the fields as they were.
let isTested = false;
// The published message whose results may still change: { id, since, summary }, where `summary` is in the page.
let followed = null;
// The ARN of a topic that was just created, whose Subscribe button gets the focus.
let created = null;

const list = new Poll(
  POLL_MILLIS,
  () => get("/admin/topics?partial=true"),
  (latest) => {
    page = latest;
    draw();
  },
  (error) => say(byId("topics-said"), error.message, "bad"),
);
const deliveryPoll = new Poll(
  POLL_MILLIS,
  () => traceOf(followed.id),
  showDeliveries,
  (error) => say(followed.summary, `Its recipients are not known: ${error.message}`),
);
const actions = new Actions(byId("topic-said"), {
  outdate() {
    [results, isTested, followed] = [new Map(), false, null];
    deliveryPoll.reset();
  },
  refresh: () => list.now(),
});

// A topic has no counts while its leader is missing.
const countOf = (number) => number?.toLocaleString("en") ?? "–";

function drawList() {
  const search = byId("topic-search").value.trim().toLowerCase();
  const found = page.topics.filter(({ name }) => name.toLowerCase().includes(search));
  const make = ({ arn, name }) =>
    element(
      "li",
      {},
      element(
        "a",
        { href: `#topic=${arn}`, title: arn },
        element("span", { class: "name" }, name),
        element("span", { class: "tag" }),
        element("span", { class: "number", title: "subscriptions" }),
      ),
    );
  keep(
    byId("topic-list"),
    found,
    ({ arn }) => arn,
    make,
    ({ firstElementChild: link }, listed) => {
      say(link.children[1], distinction(listed, found));
      say(link.lastElementChild, String(listed.subscribers.length));
      link.ariaCurrent = listed.arn === topic?.arn ? "true" : null;
    },
  );
  const count =
    page.topics.length === 0
      ? "There is no topic yet."
      : page.more_topics
        ? `These are the first ${page.topics.length} topics.`
        : "";
  if (page.incomplete === undefined) say(byId("topics-said"), count, "quiet");
  else say(byId("topics-said"), `Topics are missing here: ${page.incomplete}`, "bad");
}

function contractOf({ contract, breaches: { observed, refused, last } }) {
  if (contract === null) return ["", ""];
  const broken = observed + refused;
  const latest = broken > 0 ? `, lately: ${visible(last[0].why)}` : "";
  const rule = `Contract, version ${contract.version}: what breaks it is ${contract.mode === "enforce" ? "refused" : "counted"}.`;
  return [
    `${rule} ${broken === 1 ? "1 message" : `${broken} messages`} did since this leader started${latest}.`,
    broken > 0 ? "warn" : "quiet",
  ];
}

function makeRow({ id, endpoint, queue_arn: arn }) {
  const [SubscriptionArn, subscriberName] = [`${topic.arn}:${id}`, visible(arn ?? endpoint)];
  const details = `${subscriberName} will get no more messages of ${topic.arn}.`;
  const unsubscribe = () => sns("Unsubscribe", { SubscriptionArn }).then(() => "");
  const remove = button(
    "Unsubscribe",
    () => actions.confirm("Remove this subscription?", details, "Unsubscribe", unsubscribe),
    "danger",
  );
  const head = (at) => ({ "data-head": byId("subscriptions").rows[0].cells[at].textContent });
  return element(
    "tr",
    {},
    element(
      "td",
      {},
      arn === undefined
        ? visible(endpoint)
        : element("a", { href: linkTo(queueOfArn(arn)) }, endpoint),
      " ",
      element("span"),
      element("div", { class: "quiet" }),
      element("div"),
    ),
    ...[1, 2, 3, 4, 5].map((at) => element("td", head(at))),
    element("td", { class: "number", "data-changes": true }, remove),
  );
}

function drawRow(row, subscriber) {
  const {
    id,
    filter,
    filter_scope: scope,
    raw,
    dead_letter_queue: dead,
    pending,
    waiting,
  } = subscriber;
  const [tag, settings, reason] = [...row.cells[0].children].slice(-3);
  const letters =
    subscriber.dead_lettered > 0 ? ` (${countOf(subscriber.dead_lettered)} so far)` : "";
  const duplicates =
    subscriber.duplicate > 0 && `duplicates for this queue: ${countOf(subscriber.duplicate)}`;
  say(
    settings,
    [raw && "raw delivery", dead && `dead letters go to ${dead}${letters}`, duplicates]
      .filter(Boolean)
      .join(", "),
  );
  say(
    reason,
    subscriber.reason ? visible(sentence(subscriber.reason)) : "",
    subscriber.needs_attention ? "why warn" : "quiet",
  );
  const { words, outcome } = results.get(id) ?? { words: "No record", outcome: undefined };
  say(
    tag,
    pending ? "pending confirmation" : waiting > 0 ? `${waiting} to deliver` : "",
    "tag warn",
  );
  const policy =
    filter === null
      ? { text: "none", class: "" }
      : {
          text: `${visible(filter)}${scope === "MessageBody" ? " in the body" : ""}`,
          class: "mono",
        };
  cells(row, [
    null,
    policy,
    { text: countOf(subscriber.delivered), class: "number" },
    { text: countOf(subscriber.filtered), class: "number" },
    { text: countOf(subscriber.dropped), class: subscriber.dropped > 0 ? "number bad" : "number" },
    { text: visible(words), class: { gets: "good", misses: "warn" }[outcome] ?? "quiet" },
    null,
  ]);
  row.cells[5].hidden = results.size === 0;
}

/** Shows the deliveries, unless a later action has begun, and sums them up.
 * @type {(found: Map<string, import("./publish.js").Delivery>, isCurrent: () => boolean, isComplete?: boolean) =>
 * string} */
function showResults(found, isCurrent, isComplete = true) {
  if (isCurrent()) results = found;
  const count = (requested) => [...found.values()].filter((it) => it.outcome === requested).length;
  // If events are missing, as after a change of leader, not all subscribers are known.
  const reached = isComplete
    ? `${count("gets")} of ${found.size} subscribers`
    : `at least ${count("gets")} of its subscribers`;
  return count("waits") === 0 ? reached : `${reached}, and is on its way to ${count("waits")} more`;
}

function showDeliveries(found) {
  const { since, summary } = followed;
  const reached = showResults(deliveries(topic, found), () => true, !found.missing);
  say(summary, `It has reached ${reached}. ${found.missing ?? ""}`.trim());
  const isOpen = [...results.values()].some(({ outcome }) => outcome === "waits");
  if (!isOpen && found.missing === null && performance.now() - since > REPORTED_MILLIS)
    followed = null;
}

// Keeps polling the deliveries of a published message. `found` is a first trace, if there is one. Returns the element
// with the summary.
function follow(id, found) {
  const summary = element("span");
  followed = { id, since: performance.now(), summary };
  if (found !== undefined) showDeliveries(found);
  return summary;
}

const linkToMessage = (id) => element("a", { class: "mono", href: `#message=${id}` }, id);

/** @param {() => boolean} isCurrent */
async function testFields(isCurrent) {
  isTested = true;
  return showResults(await test(topic, fields.read()), isCurrent);
}

const testFilters = () =>
  actions.run("test", async (isCurrent) => {
    return `${await testFields(isCurrent)} would get it. Nothing was sent.`;
  });

function showForm(message) {
  fields = new MessageFields({ isFifo: topic.fifo, isTopic: true, message });
  const buttons = [
    element("button", { id: "publish-now", class: "filled", "data-changes": true }, "Publish"),
    button("Test the filters", testFilters),
  ];
  byId("publish").replaceChildren(...fields.parts, element("div", { class: "row" }, ...buttons));
}

// Shows which subscribers got the published message of which `id` is a copy. If its events are gone, tests the
// subscriptions as they are now.
function showRecipients(id) {
  actions.run(id, async (isCurrent) => {
    const { message, life } = await traceOf(id);
    const original = life.find((it) => it.event === "sent")?.other_id;
    const [content, found] = await Promise.all([
      message && whole(message),
      original && traceOf(original),
    ]);
    if (!isCurrent()) return "";
    if (content !== null) showForm(content);
    if (found?.life[0]?.event === "published")
      return ["It was published as ", linkToMessage(original), ". ", follow(original, found)];
    if (content === null) return "No queue holds this message any more.";
    return `The nodes no longer know who got it. ${await testFields(isCurrent)} would get it now.`;
  });
}

function draw() {
  list.whenDue();
  if (page === null) return;
  const before = topic?.arn;
  // Without a choice, the first topic is shown, and stays although others are created before it.
  const chosen = page.topics.find(({ arn }) => arn === (requested ?? before));
  topic = chosen ?? (requested === null ? page.topics[0] : null) ?? null;
  drawList();
  byId("topic").hidden = topic === null;
  say(
    byId("no-topic"),
    topic === null && requested !== null ? "This topic is not in the list." : "",
  );
  if (topic === null) return;
  if (topic.arn !== before) {
    actions.clear();
    showForm();
    scrollTo(0, 0);
  }
  if (requestedMessage !== null) showRecipients(requestedMessage);
  requestedMessage = null;
  say(byId("topic-title"), topic.name);
  say(byId("topic-arn"), topic.arn);
  const [perSecond, published] = byId("topic-counts").querySelectorAll("dd");
  say(perSecond, topic.published === undefined ? "–" : rate(topic.published_per_second));
  say(published, countOf(topic.published));
  const since = topic.counted_since_millis;
  say(
    byId("topic-counted"),
    since
      ? `Totals count what the current leader has seen while it led, since ${clock(since)}.`
      : "",
  );
  if (followed !== null) deliveryPoll.whenDue();
  say(byId("contract"), ...contractOf(topic));
  const isDown = drawOutage(byId("topic-outage"), topic.group);
  for (const id of ["subscribe", "publish-now"])
    byId(id).disabled = isDown || !own()?.faults_enabled;
  if (created === topic.arn) {
    created = null;
    byId("subscribe").focus();
  }
  byId("delivery-head").hidden = results.size === 0;
  keep(
    byId("subscriptions").tBodies[0],
    topic.subscribers.toSorted((a, b) => a.endpoint.localeCompare(b.endpoint)),
    ({ id }) => id,
    makeRow,
    drawRow,
  );
}

async function subscribe({ arn: TopicArn, region, account }, { endpoint, filter, scope, raw }) {
  const target = endpoint.value.trim();
  const queue = queueOfUrl(target, region);
  const protocol = (queue === null && /^(https?):/.exec(target)?.[1]) || "sqs";
  const Endpoint =
    protocol !== "sqs" || target.startsWith("arn:")
      ? target
      : (await get(pathOf(queue ?? { region, account, name: target }))).arn;
  const attributes = [["RawMessageDelivery", raw.value]];
  if (filter.value.trim() !== "")
    attributes.push(["FilterPolicyScope", scope.value], ["FilterPolicy", filter.value]);
  const entries = attributes.flatMap(([key, value], at) => [
    [`Attributes.entry.${at + 1}.key`, key],
    [`Attributes.entry.${at + 1}.value`, value],
  ]);
  await sns("Subscribe", {
    TopicArn,
    Protocol: protocol,
    Endpoint,
    ...Object.fromEntries(entries),
  });
  return "";
}

const choice = (label, name, options) =>
  field(
    label,
    { name },
    "select",
    ...Object.entries(options).map(([value, text]) => element("option", { value }, text)),
  );

byId("subscribe").addEventListener("click", () => {
  const shownTopic = topic;
  actions.ask(
    `Subscribe to ${shownTopic.name}`,
    [
      field("Queue name, or URL of an endpoint", { name: "endpoint", required: true }),
      field(
        "Filter policy",
        { name: "filter", rows: 4, placeholder: '{"colour": ["red"]}' },
        "textarea",
      ),
      choice("The policy is about", "scope", {
        MessageAttributes: "attributes",
        MessageBody: "the body",
      }),
      choice("Raw delivery", "raw", { false: "off", true: "on" }),
    ],
    "Subscribe",
    (form) => subscribe(shownTopic, form),
  );
});
byId("new-topic").addEventListener("click", () =>
  actions.ask(
    "New topic",
    [
      field("Name, with .fifo at the end for a FIFO topic", {
        name: "topic",
        maxlength: 256,
        required: true,
      }),
    ],
    "Create",
    async ({ topic: { value: Name } }) => {
      const fifo = { "Attributes.entry.1.key": "FifoTopic", "Attributes.entry.1.value": "true" };
      const read = await sns("CreateTopic", { Name, ...(Name.endsWith(".fifo") && fifo) });
      await list.now();
      created = read("TopicArn");
      location.hash = `topic=${created}`;
      return "";
    },
  ),
);
byId("publish").addEventListener("submit", (event) => {
  event.preventDefault();
  actions.run("publish", async (isCurrent) => {
    const [to, form] = [topic, fields];
    const [message, ownId] = [form.read(), form.newId];
    const id = await publish(to, message);
    form.renew();
    const link = linkToMessage(id);
    // After a failure, the next poll of the deliveries tries again.
    const found = await traceOf(id).catch(() => undefined);
    if (!hasDuplicate(found?.life ?? []))
      return isCurrent() ? ["Published as ", link, ". ", follow(id, found)] : "";
    return message.deduplicationId === ownId
      ? ["The earlier attempt was published, as ", link, "."]
      : [`Not published: ${to.name} dropped it as a duplicate of `, link, "."];
  });
});
byId("publish").addEventListener("input", () => isTested && actions.clear());
byId("topic-search").addEventListener("input", draw);
byId("topic-address").append(copyButton("Copy ARN", () => topic.arn));

function open(address) {
  [requested, requestedMessage] = [address.get("topic"), address.get("message")];
  byId("topics").classList.toggle("opened", requested !== null);
}

export const topicsView = { open, draw };
