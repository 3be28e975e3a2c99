// The form for the most common settings of a queue, including its dead-letter queue.

import { byId, element } from "./elements.js";
import { pathOf } from "./queue_address.js";
import { get } from "./requests.js";
import { addressOf, sqs } from "./sqs.js";

const form = byId("settings").elements;
const NUMERIC_ATTRIBUTES = [
  "VisibilityTimeout",
  "DelaySeconds",
  "ReceiveMessageWaitTimeSeconds",
  "MessageRetentionPeriod",
  "MaximumMessageSize",
];

const save = byId("settings").querySelector("button");

// The ARN of the queue whose settings are shown, and their values when the form was filled.
let shownArn = null;
let shown = {};

const attributes = async (queue) =>
  (await sqs("GetQueueAttributes", { QueueUrl: addressOf(queue), AttributeNames: ["All"] }))
    .Attributes;

async function fill(queue) {
  const current = await attributes(queue);
  // The user may have opened another queue meanwhile.
  if (shownArn !== queue.arn) return;
  shown = {};
  for (const name of NUMERIC_ATTRIBUTES) shown[name] = current[name];
  const policy = JSON.parse(current.RedrivePolicy ?? "null");
  shown.target = policy?.deadLetterTargetArn.split(":").at(-1) ?? "";
  shown.most = String(policy?.maxReceiveCount ?? "");
  for (const [name, value] of Object.entries(shown)) form[name].value = value;
  save.disabled = false;
}

export async function showSettings(queue) {
  shownArn = queue.arn;
  // Saving compares the form with the current settings, so it must wait for them.
  save.disabled = true;
  await fill(queue);
}

// Saves the changed settings, and resolves with a sentence about the result.
export async function saveSettings(queue) {
  const Attributes = {};
  for (const name of NUMERIC_ATTRIBUTES)
    if (form[name].value !== shown[name]) Attributes[name] = form[name].value;
  const [target, maxReceives] = [form.target.value.trim(), form.most.value];
  if (target === "" && maxReceives !== "" && maxReceives !== shown.most)
    throw new Error("Nothing was saved: maximum receives need a dead-letter queue.");
  if (target !== shown.target || (target !== "" && maxReceives !== shown.most)) {
    Attributes.RedrivePolicy = "";
    if (target !== "") {
      const deadLetterTargetArn = (await get(pathOf({ ...queue, name: target }))).arn;
      Attributes.RedrivePolicy = JSON.stringify({
        deadLetterTargetArn,
        maxReceiveCount: Number(maxReceives || form.most.placeholder),
      });
    }
  }
  if (Object.keys(Attributes).length > 0)
    await sqs("SetQueueAttributes", { QueueUrl: addressOf(queue), Attributes });
  await fill(queue);
  const saved = `The settings of ${queue.name} are saved.`;
  // The API accepts a redrive policy whose target is the queue itself, but ignores it.
  if (target !== queue.name) return saved;
  const warning = " A queue cannot be its own dead-letter queue, so no message will be moved.";
  return [saved, element("span", { class: "warn" }, warning)];
}
