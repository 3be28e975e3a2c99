// What can be done with messages. Each action results in a sentence, as a text or in parts.

import { ask } from "./controls.js";
import { element } from "./elements.js";
import { MessageFields, valueName } from "./message_fields.js";
import { linkTo, pathOf } from "./queue_address.js";
import { post, request } from "./requests.js";
import { addressOf, sqs } from "./sqs.js";

const share = (done, { length }) =>
  `${done === length ? "" : `${done} of `}${length} ${length === 1 ? "message" : "messages"}`;

export async function deleteMessages(queue, messages) {
  const { deleted } = await post(pathOf(queue, "/delete"), { messages });
  return `${share(deleted, messages)} deleted${deleted < messages.length ? ": the others had left the queue" : ""}.`;
}

export async function redriveMessages(queue, messages) {
  const { returned } = await post(pathOf(queue, "/return"), { messages });
  const rest =
    returned < messages.length ? ": the others are in flight or gone, or have no source queue" : "";
  return `${share(returned, messages)} redriven${rest}.`;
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
  return [
    `Sent to ${queue.name} as `,
    element("a", { class: "mono", href: linkTo(queue, MessageId) }, MessageId),
    ".",
  ];
}

// `done` gets the result, unless the dialog is cancelled.
export function askToSend(queue, done) {
  const fields = new MessageFields({ isFifo: queue.fifo });
  ask(`Send to ${queue.name}`, fields.parts, "Send", async () => done(await send(queue, fields)));
}

// The message with all of its body.
export async function whole(message) {
  if (!message.body_is_truncated) return message;
  const bytes = await (await request(`/admin/messages/${message.id}/body`)).arrayBuffer();
  return { ...message, body: new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes) };
}

// Sends a changed copy, which is a new message: a dead letter to its source queue, and any other to its own queue.
export async function askToEdit(queue, message, done) {
  const target = { ...queue, name: message.dead_letter_source ?? queue.name };
  const fields = new MessageFields({ isFifo: queue.fifo, message: await whole(message) });
  const deletes = element("input", { type: "checkbox", checked: true });
  const choice = `Delete the original from ${queue.name} after the send is acknowledged`;
  const notes = [];
  if (message.state === "in_flight")
    notes.push("A consumer has it now, and may process it as well.");
  if (message.envelope !== undefined)
    notes.push("The copy has the envelope of the original, but no signature.");
  ask(
    `Edit and send to ${target.name}`,
    [
      ...fields.parts,
      element("label", { class: "row" }, deletes, choice),
      element("p", { class: "quiet" }, notes.join(" ")),
    ],
    "Send",
    async () => {
      const sent = await send(target, fields, message.envelope);
      if (!deletes.checked) return done([...sent, " The original is kept."]);
      // The dialog must close now, or the copy could be sent twice.
      const original = await post(pathOf(queue, "/delete"), { messages: [message.id] }).then(
        ({ deleted }) =>
          deleted === 1 ? " The original is deleted." : " The original had left the queue already.",
        (error) =>
          element("span", { class: "bad" }, ` The original may still be there: ${error.message}`),
      );
      done([...sent, original]);
    },
  );
}
