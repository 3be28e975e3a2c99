// Requests to the node.

import { renewSession } from "./session.js";

// The timeout is longer than a node tries to reach a leader, so that the node's own error arrives first.
const TIMEOUT_MILLIS = 30_000;

// The error of a request that may or may not have taken effect.
export class NoAnswer extends Error {}

/** The response to a request, read to its end. `changes` says whether the request can have an effect, and `reasonIn` reads
 * the body of a refusal. An error has the status of the response, if there is one.
 * @param {string} path
 * @param {RequestInit & { changes?: boolean, millis?: number, reasonIn?: (text: string) => string }} options */
export async function request(path, options = {}) {
  const { changes = false, millis = TIMEOUT_MILLIS, reasonIn = (text) => text.trim() } = options;
  const Uncertain = changes ? NoAnswer : Error;
  let status;
  let body;
  try {
    const response = await fetch(path, { ...options, signal: AbortSignal.timeout(millis) });
    [status, body] = [response.status, new Response(await response.arrayBuffer())];
  } catch {
    throw new Uncertain("the node has not responded.");
  }
  if (status < 300) return body;
  if (status === 403 && (await renewSession())) {
    // Signing in may have taken hours, so a change is not repeated automatically.
    if (changes) throw new Error("Nothing was done, because the session had ended. Try again.");
    return request(path, options);
  }
  const reason = reasonIn(await body.text()) || `status ${status}`;
  throw Object.assign(status >= 500 ? new Uncertain(reason) : new Error(reason), { status });
}

/** @param {unknown} body */
export const postOf = (body) => ({
  method: "POST",
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify(body),
});

export const get = async (path) => (await request(path)).json();

// A POST that changes nothing.
export const query = async (path, body) => (await request(path, postOf(body))).json();

export const post = async (path, body) =>
  (await request(path, { ...postOf(body), changes: true })).json();

// Repeats a request while its view is drawn. Only the response to the latest one is shown.
export class Poll {
  #latest = null;
  #askedAt = Number.NEGATIVE_INFINITY;

  constructor(millis, ask, show, fail) {
    this.millis = millis;
    this.ask = ask;
    this.show = show;
    this.fail = fail;
  }

  whenDue() {
    if (this.#latest === null && performance.now() - this.#askedAt > this.millis) this.now();
  }

  async now() {
    const token = {};
    [this.#latest, this.#askedAt] = [token, performance.now()];
    try {
      const response = await this.ask();
      if (this.#latest === token) this.show(response);
    } catch (error) {
      if (this.#latest === token) this.fail(error);
    }
    if (this.#latest === token) this.#latest = null;
  }

  // Discards the response to the open request, and makes the next request due at once.
  reset() {
    [this.#latest, this.#askedAt] = [null, Number.NEGATIVE_INFINITY];
  }
}
