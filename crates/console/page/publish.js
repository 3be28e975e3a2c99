// Publishes a message to a topic, or only tests its filter policies, and finds out who gets the message and why.

import { valueName } from "./message_fields.js";
import { pathOf } from "./queue_address.js";
import { get, post } from "./requests.js";
import { sns } from "./sqs.js";

// So many queues are asked whether they exist.
const MOST_CHECKED = 20;

export const ON_ITS_WAY = "On its way";

export function queueOfArn(arn) {
  const [region, account, name] = arn.split(":").slice(3);
  return { region, account, name };
}

const isMissing = (arn) =>
  get(pathOf(queueOfArn(arn))).then(
    () => false,
    ({ status }) => status === 404,
  );

// For the id of each subscription: [its result in words, whether that is good]. `ofMatch` gives the result for one whose
// filter policy matches.
async function results({ account, region, name, subscribers }, { body, attributes }, ofMatch) {
  const { recipients, omissions } = await post("/admin/topics/recipients", {
    topic: { account, region, name },
    message: body,
    attributes: Object.fromEntries(attributes.map(([key, ...typed]) => [key, typed])),
  });
  let checked = 0;
  const all = subscribers.map(async (subscriber) => {
    const { id, queue_arn: arn } = subscriber;
    if (id in omissions || !recipients.includes(id))
      return [
        id,
        [`No: ${omissions[id] ?? "the message does not match the filter policy"}`, false],
      ];
    checked += 1;
    if (arn !== undefined && checked <= MOST_CHECKED && (await isMissing(arn)))
      return [id, ["No: the queue does not exist", false]];
    return [id, ofMatch(subscriber)];
  });
  return new Map(await Promise.all(all));
}

export const test = (topic, message) => results(topic, message, () => ["Would get it", true]);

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

// The results of a message that was published with this id. A queue has got it only if a node knows of its copy.
export async function deliveries(topic, message, id) {
  const traces = (await get(`/console/messages/${id}`)).nodes.map(({ trace }) => trace ?? {});
  const has = (field, name) => traces.some((trace) => trace[field]?.includes(name));
  const life = traces.flatMap((trace) => trace.life ?? []);
  const eventsIn = (name) => life.filter((it) => it.queue === name).map((it) => it.event);
  const wasCopied = (name) => eventsIn(name).some((event) => event !== "not_copied");
  return results(topic, message, ({ protocol, endpoint }) => {
    if (protocol !== "sqs") return ["Queued for the endpoint", true];
    if (eventsIn(endpoint).includes("duplicate")) return ["Dropped as a duplicate", false];
    if (has("copies", endpoint) || wasCopied(endpoint)) return ["Got it", true];
    if (has("on_its_way_to", endpoint)) return [ON_ITS_WAY, true];
    return [
      "Matches, but has no copy now: a consumer has deleted it, or the queue has refused it",
      false,
    ];
  });
}
