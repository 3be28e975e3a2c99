// Asks the node as any client of SQS and SNS does.

export async function sqs(operation, parameters) {
  const answer = await fetch("/", {
    method: "POST",
    headers: { "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": `AmazonSQS.${operation}` },
    body: JSON.stringify(parameters),
  });
  const told = await answer.json();
  if (!answer.ok) throw new Error(refusal(told.message) ?? `${operation}: ${answer.status}`);
  return told;
}

// Parameters that are undefined are left out. Resolves with a function that reads an element of the response.
export async function sns(Action, parameters) {
  const given = Object.entries({ Action, Version: "2010-03-31", ...parameters }).filter(([, value]) => value !== undefined);
  const answer = await fetch("/", { method: "POST", body: new URLSearchParams(given) });
  const told = new DOMParser().parseFromString(await answer.text(), "text/xml");
  const read = (name) => told.querySelector(name)?.textContent;
  if (!answer.ok) throw new Error(refusal(read("Message")) ?? `${Action}: ${answer.status}`);
  return read;
}

// Where clients must sign, a browser may call after it has followed a link.
const UNSIGNED = "Access to the resource ";
export const refusal = (message) =>
  message?.startsWith(UNSIGNED)
    ? "This cluster asks who calls: `zonemq console` prints a link that lets this page in."
    : message;

// Of any region and account.
export const addressOf = ({ region, account, name }) => `${location.origin}/queue/${region}/${account}/${name}`;

// Nobody knows what came of a call.
export class NoAnswer extends Error {}

function wordsOf(text) {
  try {
    return JSON.parse(text).message ?? text;
  } catch {
    return text.trim();
  }
}

// Asks another node, as a client would who waits for so many milliseconds.
export async function sqsAt(node, operation, input, millis) {
  let answer;
  let text;
  try {
    answer = await fetch(`/console/nodes/${node}`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ operation, input }),
      signal: AbortSignal.timeout(millis),
    });
    text = await answer.text();
  } catch (error) {
    throw new NoAnswer(error.message);
  }
  if (answer.status >= 500) throw new NoAnswer(wordsOf(text));
  if (!answer.ok) throw new Error(wordsOf(text));
  // Some operations answer nothing at all.
  return text === "" ? {} : JSON.parse(text);
}

// Deletes a queue while the page is closing: `keepalive` lets the request outlive the page.
export function deleteAtOnce(QueueUrl) {
  const headers = { "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "AmazonSQS.DeleteQueue" };
  fetch("/", { method: "POST", keepalive: true, headers, body: JSON.stringify({ QueueUrl }) });
}

// So many random bytes in hexadecimal. `crypto.randomUUID` is missing where a page comes from another host over HTTP.
export const randomId = (bytes) =>
  [...crypto.getRandomValues(new Uint8Array(bytes))].map((byte) => byte.toString(16).padStart(2, "0")).join("");
