// Sends, edits, redrives and deletes messages. Each action resolves with a sentence about its result.

import { element } from "./elements.js";
import { MessageFields, valueName } from "./message_fields.js";
import { fullName, linkTo, pathOf } from "./queue_address.js";
import { get, post, request } from "./requests.js";
import { addressOf, sqs } from "./sqs.js";

// Such as "3 messages", or "2 of 3 messages".
const messageCount = (done, { length }) =>
  `${done === length ? "" : `${done} of `}${length} ${length === 1 ? "message" : "messages"}`;

/** Fetches the trace of a message: its state on each node, and its events.
 * @param {string} id */
export const traceOf = (id) => get(`/console/messages/${encodeURIComponent(id)}`);

/** The events of a message that was just sent or published. The list is empty if the request fails.
 * @type {(id: string) => Promise<Record<string, any>[]>} */
const historyOf = (id) =>
  traceOf(id).then(
    ({ life }) => life,
    () => [],
  );

/** Whether a duplicate of a message was dropped. A FIFO queue or topic answers a duplicate with the id of the original,
 * so the event is in the original's history.
 * @param {Record<string, any>[]} life */
export const hasDuplicate = (life) => life.some((event) => event.is_duplicate);

export function askToDelete(actions, queue, messages) {
  const question = `Delete ${messageCount(messages.length, messages)}?`;
  const details = `${messages.length === 1 ? "It is" : "They are"} in ${fullName(queue)}. This cannot be undone.`;
  actions.confirm(question, details, "Delete", async () => {
    const { deleted } = await post(pathOf(queue, "/delete"), { messages });
    const remark = deleted < messages.length ? ": the others had left the queue" : "";
    return `${messageCount(deleted, messages)} deleted${remark}.`;
  });
}

export async function redriveMessages(queue, messages) {
  const { returned } = await post(pathOf(queue, "/return"), { messages });
  const rest =
    returned < messages.length ? ": the others are in flight or gone, or have no source queue" : "";
  return `${messageCount(returned, messages)} redriven${rest}.`;
}

// The edited message in the envelope of the original, which also holds the attributes.
function inEnvelope(envelope, message) {
  const named = message.attributes.map(([name, Type, Value]) => [name, { Type, Value }]);
  const MessageAttributes = named.length > 0 ? Object.fromEntries(named) : undefined;
  const body = JSON.stringify({
    ...JSON.parse(envelope),
    Message: message.body,
    MessageAttributes,
  });
  return { ...message, body, attributes: [] };
}

// Resolves with a sentence, and with whether the queue has a message with this content now.
async function send(queue, fields, envelope) {
  const { body, attributes, delay, group, deduplicationId } =
    envelope === undefined ? fields.read() : inEnvelope(envelope, fields.read());
  const { MessageId } = await sqs("SendMessage", {
    QueueUrl: addressOf(queue),
    MessageBody: body,
    DelaySeconds: delay,
    MessageGroupId: group,
    MessageDeduplicationId: deduplicationId,
    MessageAttributes: Object.fromEntries(
      attributes.map(([name, type, value]) => [name, { DataType: type, [valueName(type)]: value }]),
    ),
    MessageSystemAttributes: fields.traceHeader && {
      AWSTraceHeader: { DataType: "String", StringValue: fields.traceHeader },
    },
  });
  const link = element("a", { class: "mono", href: linkTo(queue, MessageId) }, MessageId);
  // If the page has generated the deduplication id, a duplicate is only a retry of this message, and counts as sent.
  const isDropped =
    deduplicationId !== fields.newId && queue.fifo && hasDuplicate(await historyOf(MessageId));
  const words = isDropped
    ? `Not sent: ${queue.name} dropped it as a duplicate of `
    : `Sent to ${queue.name} as `;
  return { words: [words, link, "."], isSent: !isDropped };
}

export function askToSend(actions, queue) {
  const fields = new MessageFields({ isFifo: queue.fifo });
  const work = async () => (await send(queue, fields)).words;
  actions.ask(`Send to ${fullName(queue)}`, fields.parts, "Send", work);
}

// Resolves with the message and its complete body, which is fetched if it was truncated.
export async function whole(message) {
  if (!message.body_is_truncated) return message;
  const bytes = await (await request(`/admin/messages/${message.id}/body`)).arrayBuffer();
  return { ...message, body: new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes) };
}

/** @param {{ name: string }} queue */
const originalGoneText = ({ name }) =>
  `The original has left ${name} meanwhile. If it was redriven, consumers get both it and the copy.`;

// Opens the dialog that sends an edited copy. The copy of a dead letter goes to its source queue, and any other to the
// same queue.
export async function askToEdit(actions, queue, message, isOfSubscription) {
  const target = { ...queue, name: message.dead_letter_source ?? queue.name };
  const fields = new MessageFields({ isFifo: queue.fifo, message: await whole(message) });
  const deletes = element("input", { type: "checkbox", checked: true });
  const choice = `Delete the original from ${queue.name} after the send is acknowledged`;
  const notes = [];
  if (message.state === "in_flight")
    notes.push("A consumer has it now, and may process it as well.");
  if (message.envelope !== undefined)
    notes.push("The copy has the envelope of the original, but no signature.");
  if (isOfSubscription && message.dead_letter_source === null)
    notes.push(
      `This is the dead letter of a subscription, so the copy stays in ${queue.name}. To reach the subscriber, publish to its topic.`,
    );
  let isWarned = false;
  async function work() {
    if (!isWarned && (await traceOf(message.id)).message?.queue_arn !== queue.arn) {
      isWarned = true;
      throw new Error(
        `Nothing was sent. ${originalGoneText(queue)} Press Send again to send the copy anyway.`,
      );
    }
    const { words, isSent } = await send(target, fields, message.envelope);
    if (!deletes.checked || !isSent) return [...words, " The original is kept."];
    const warning = (text) => element("span", { class: "bad" }, ` ${text}`);
    // The dialog must close now, or the copy could be sent twice.
    const original = await post(pathOf(queue, "/delete"), { messages: [message.id] }).then(
      ({ deleted }) =>
        deleted === 1 ? " The original is deleted." : warning(originalGoneText(queue)),
      (error) => warning(`The original may still be there: ${error.message}`),
    );
    return [...words, original];
  }
  const parts = [
    ...fields.parts,
    element("label", { class: "row" }, deletes, choice),
    element("p", { class: "quiet" }, notes.join(" ")),
  ];
  actions.ask(`Edit and send to ${fullName(target)}`, parts, "Send", work);
  return undefined;
}
