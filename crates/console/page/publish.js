// Publishes a message to a topic, or only tests its filter policies, and finds out who gets the message and why.

import { sentence } from "./diagnosis.js";
import { valueName } from "./message_fields.js";
import { pathOf, queueOfArn } from "./queue_address.js";
import { get, query } from "./requests.js";
import { sns } from "./sqs.js";

// The page asks about this many queues at a time. With thousands of open requests, the last ones would time out.
const CHECKED_AT_ONCE = 20;

/** The result of one subscription. "waits" is on its way.
 * @typedef {{ words: string, outcome: "gets" | "waits" | "misses" }} Delivery */

/** @type {(words: string) => Delivery} */
const gets = (words) => ({ words, outcome: "gets" });
/** @type {(words: string) => Delivery} */
const misses = (words) => ({ words, outcome: "misses" });

/** @type {(words: string) => Delivery} */
const waits = (words) => ({ words, outcome: "waits" });

const isMissing = (arn) =>
  get(pathOf(queueOfArn(arn))).then(
    () => false,
    ({ status }) => status === 404,
  );

// Predicts whether each subscription would get a message now. The keys of the result are subscription ids.
export async function test({ account, region, name, subscribers }, { body, attributes }) {
  const { recipients, omissions } = await query("/admin/topics/recipients", {
    topic: { account, region, name },
    message: body,
    attributes: Object.fromEntries(attributes.map(([key, ...typed]) => [key, typed])),
  });
  const resultOf = async ({ id, queue_arn: arn }) => {
    if (id in omissions || !recipients.includes(id))
      return [id, misses(`No: ${omissions[id] ?? "the message does not match the filter policy"}`)];
    if (arn !== undefined && (await isMissing(arn)))
      return [id, misses("No: the queue does not exist")];
    return [id, gets("Would get it now")];
  };
  const all = [];
  while (all.length < subscribers.length) {
    const next = subscribers.slice(all.length, all.length + CHECKED_AT_ONCE);
    all.push(...(await Promise.all(next.map(resultOf))));
  }
  return new Map(all);
}

// Resolves with the id of the message.
export async function publish(topic, { body, attributes, subject, group, deduplicationId }) {
  const named = attributes.flatMap(([name, type, value], at) => {
    const entry = `MessageAttributes.entry.${at + 1}`;
    return [
      [`${entry}.Name`, name],
      [`${entry}.Value.DataType`, type],
      [`${entry}.Value.${valueName(type)}`, value],
    ];
  });
  const read = await sns("Publish", {
    TopicArn: topic.arn,
    Message: body,
    Subject: subject,
    MessageGroupId: group,
    MessageDeduplicationId: deduplicationId,
    ...Object.fromEntries(named),
  });
  return read("MessageId");
}

/** @type {(reported: { outcome: string, says: string }) => Delivery} */
function inWords({ outcome, says }) {
  if (outcome === "delivered") return gets("Got it");
  if (["waiting", "accepted"].includes(outcome)) return waits(`On its way: ${says}.`);
  return misses(sentence(says));
}

// The reported deliveries of a published message, by the id of the subscription. A subscriber that has unsubscribed
// since has its position in the list as its key.
export function deliveries({ subscribers }, { deliveries: reported, nodes }) {
  const ids = new Map(subscribers.map(({ id, queue_arn: arn }) => [arn ?? id, id]));
  const found = new Map(reported.map((it, at) => [ids.get(it.subscriber.id) ?? at, inWords(it)]));
  const awaited = nodes.flatMap(({ trace }) => trace?.on_its_way_to ?? []);
  for (const { id, endpoint } of subscribers)
    if (!found.has(id) && awaited.includes(endpoint)) found.set(id, waits("On its way"));
  return found;
}
