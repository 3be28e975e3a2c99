// Publishes a message to a topic, or only tests its filter policies, and finds out who gets the message and why.

import { sentence } from "./diagnosis.js";
import { hasDuplicate, traceOf } from "./message_actions.js";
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

const isMissing = (arn) =>
  get(pathOf(queueOfArn(arn))).then(
    () => false,
    ({ status }) => status === 404,
  );

// The delivery for the id of each subscription. `ofMatch` gives it for one whose filter policy matches.
async function results({ account, region, name, subscribers }, { body, attributes }, ofMatch) {
  const { recipients, omissions } = await query("/admin/topics/recipients", {
    topic: { account, region, name },
    message: body,
    attributes: Object.fromEntries(attributes.map(([key, ...typed]) => [key, typed])),
  });
  const resultOf = async (subscriber) => {
    const { id, queue_arn: arn } = subscriber;
    if (id in omissions || !recipients.includes(id))
      return [id, misses(`No: ${omissions[id] ?? "the message does not match the filter policy"}`)];
    if (arn !== undefined && (await isMissing(arn)))
      return [id, misses("No: the queue does not exist")];
    return [id, ofMatch(subscriber)];
  };
  const all = [];
  while (all.length < subscribers.length) {
    const next = subscribers.slice(all.length, all.length + CHECKED_AT_ONCE);
    all.push(...(await Promise.all(next.map(resultOf))));
  }
  return new Map(all);
}

export const test = (topic, message) => results(topic, message, () => gets("Would get it"));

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

// The deliveries of a message that was published with this id, or null if the topic has dropped it as a duplicate. A queue
// has got it only if a node knows of its copy.
export async function deliveries(topic, message, id) {
  const { life, nodes } = await traceOf(id);
  if (hasDuplicate(life)) return null;
  const isAwaitedBy = (name) => nodes.some(({ trace }) => trace?.on_its_way_to?.includes(name));
  return results(topic, message, ({ protocol, endpoint, queue_arn: arn }) => {
    if (protocol !== "sqs") return gets("Queued for the endpoint");
    const own = life.find((it) => it.queue_arn === arn && !it.is_dead_letter);
    if (own?.event === "copied") return gets("Got it");
    if (own?.event === "duplicate") return misses("Dropped as a duplicate");
    if (own?.event === "not_copied") return misses(sentence(own.says));
    if (isAwaitedBy(endpoint)) return { words: "On its way", outcome: "waits" };
    return misses("Matches, but no node that responds knows of its copy");
  });
}
