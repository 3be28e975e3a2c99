// The settings of a queue that people change most, dead letters among them.

import { byId, element } from "./elements.js";
import { pathOf } from "./queue_address.js";
import { get } from "./requests.js";
import { addressOf, sqs } from "./sqs.js";

const form = byId("settings").elements;
const NUMBERS = [
  "VisibilityTimeout",
  "DelaySeconds",
  "ReceiveMessageWaitTimeSeconds",
  "MessageRetentionPeriod",
  "MaximumMessageSize",
];

const save = byId("settings").querySelector("button");

// The ARN of the queue whose settings are shown, and what they are.
let of = null;
let shown = {};

const attributes = async (queue) =>
  (await sqs("GetQueueAttributes", { QueueUrl: addressOf(queue), AttributeNames: ["All"] }))
    .Attributes;

async function fill(queue) {
  const told = await attributes(queue);
  // Another queue may be looked at by now.
  if (of !== queue.arn) return;
  shown = {};
  for (const name of NUMBERS) shown[name] = told[name];
  const policy = JSON.parse(told.RedrivePolicy ?? "null");
  shown.target = policy?.deadLetterTargetArn.split(":").at(-1) ?? "";
  shown.most = String(policy?.maxReceiveCount ?? "");
  for (const [name, value] of Object.entries(shown)) form[name].value = value;
  save.disabled = false;
}

export async function showSettings(queue) {
  of = queue.arn;
  // Not before it is known what they are.
  save.disabled = true;
  await fill(queue);
}

// Sets what was changed, and says so.
export async function saveSettings(queue) {
  const Attributes = {};
  for (const name of NUMBERS)
    if (form[name].value !== shown[name]) Attributes[name] = form[name].value;
  const [target, most] = [form.target.value.trim(), form.most.value];
  if (target === "" && most !== "" && most !== shown.most)
    throw new Error("Nothing was saved: maximum receives need a dead-letter queue.");
  if (target !== shown.target || (target !== "" && most !== shown.most)) {
    Attributes.RedrivePolicy = "";
    if (target !== "") {
      const deadLetterTargetArn = (await get(pathOf({ ...queue, name: target }))).arn;
      Attributes.RedrivePolicy = JSON.stringify({
        deadLetterTargetArn,
        maxReceiveCount: Number(most || form.most.placeholder),
      });
    }
  }
  if (Object.keys(Attributes).length > 0)
    await sqs("SetQueueAttributes", { QueueUrl: addressOf(queue), Attributes });
  await fill(queue);
  const saved = `The settings of ${queue.name} are saved.`;
  // The API accepts such a policy, and ignores it.
  if (target !== queue.name) return saved;
  const warning = " A queue cannot be its own dead-letter queue, so no message will be moved.";
  return [saved, element("span", { class: "warn" }, warning)];
}
