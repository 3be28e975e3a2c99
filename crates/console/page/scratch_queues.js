// Queues that lessons and the lab create for themselves. Their names are random, so that two pages never share one.

import { randomId, sqs } from "./sqs.js";

// A queue counts as abandoned at this age, which no lesson or load reaches.
const ABANDONED_SECONDS = 86_400;
const SCRATCH = /\/(learn|lab)-[0-9a-f]{8}-(letters|orders\.fifo|load\.fifo)$/;

// The beginning of the names for one "learn" or "lab" session.
export const scratchPrefix = (view) => `${view}-${randomId(4)}-`;

// Deletes the queues of pages whose browser was killed.
export async function removeAbandoned(view) {
  const { QueueUrls } = await sqs("ListQueues", { QueueNamePrefix: `${view}-` });
  for (const QueueUrl of QueueUrls ?? []) {
    if (!SCRATCH.test(QueueUrl)) continue;
    const asked = { QueueUrl, AttributeNames: ["CreatedTimestamp"] };
    const { Attributes } = await sqs("GetQueueAttributes", asked);
    const age = Date.now() / 1000 - Number(Attributes.CreatedTimestamp);
    if (age > ABANDONED_SECONDS) await sqs("DeleteQueue", { QueueUrl });
  }
}
