// Calls the SQS and SNS APIs of the node, like any other client.

import { postOf, request } from "./requests.js";

/** @param {string} text */
function messageIn(text) {
  try {
    // AWS spells it both ways, depending on the error.
    const { message, Message } = JSON.parse(text);
    return message ?? Message ?? text;
  } catch {
    return text.trim();
  }
}

/** @type {(operation: string, options: Parameters<typeof request>[1]) => Promise<Response>} */
const call = (operation, options) =>
  request("/", { method: "POST", changes: !/^(Get|List)/.test(operation), ...options });

/** @param {string} operation */
const headersOf = (operation) => ({
  "Content-Type": "application/x-amz-json-1.0",
  "X-Amz-Target": `AmazonSQS.${operation}`,
});

export async function sqs(operation, parameters) {
  const options = { headers: headersOf(operation), body: JSON.stringify(parameters) };
  return (await call(operation, { ...options, reasonIn: messageIn })).json();
}

/** @type {(xml: string, name: string) => string | undefined} */
const textIn = (xml, name) =>
  new DOMParser().parseFromString(xml, "text/xml").querySelector(name)?.textContent;

// Parameters that are undefined are left out. Resolves with a function that reads an element of the response.
export async function sns(Action, parameters) {
  const all = Object.entries({ Action, Version: "2010-03-31", ...parameters });
  const body = new URLSearchParams(all.filter(([, value]) => value !== undefined));
  const response = await call(Action, { body, reasonIn: (xml) => textIn(xml, "Message") });
  const xml = await response.text();
  return (name) => textIn(xml, name);
}

// The URL of a queue, in the form that works for any region and account.
export const addressOf = ({ region, account, name }) =>
  `${location.origin}/queue/${region}/${account}/${name}`;

// Calls SQS at another node, with a timeout of `millis`.
export async function sqsAt(node, operation, input, millis) {
  const options = { ...postOf({ operation, input }), changes: true, millis, reasonIn: messageIn };
  const text = await (await request(`/console/nodes/${node}`, options)).text();
  // Some operations answer nothing at all.
  return text === "" ? {} : JSON.parse(text);
}

// Deletes a queue while the page is closing: `keepalive` lets the request outlive the page.
export function deleteAtOnce(QueueUrl) {
  const headers = headersOf("DeleteQueue");
  fetch("/", { method: "POST", keepalive: true, headers, body: JSON.stringify({ QueueUrl }) });
}

// A random id of this many bytes, in hexadecimal. `crypto.randomUUID` is missing where a page comes from another host
// over HTTP.
export const randomId = (bytes) =>
  [...crypto.getRandomValues(new Uint8Array(bytes))]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");
