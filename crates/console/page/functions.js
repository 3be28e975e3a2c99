// Shows the functions that a queue's messages trigger, and their errors.

import { sentence } from "./diagnosis.js";
import { byId, element, keep, say, visible } from "./elements.js";
import { get, Poll } from "./requests.js";

const POLL_MILLIS = 1000;

/** @typedef {Record<string, any>} FunctionState */

/** A function's problem in words, or null if it has none.
 * @type {(state: FunctionState) => string | null} */
export function troubleOf({ paused, failing, failed_calls: count, recent_error: recent }) {
  if (paused !== null) return `paused, because ${paused}`;
  // A recent error counts too. Otherwise, a function that fails only for some messages would flicker in the list.
  if (recent)
    return `${count === 1 ? "1 call has" : `${count} calls have`} failed, lately: ${recent}`;
  return failing === null ? null : `its last call failed: ${failing}`;
}

/** Resolves with the states of the functions, or with none after an error, so that the queues are still shown.
 * @type {() => Promise<FunctionState[]>} */
export const askForFunctions = () =>
  get("/admin/functions").then(
    ({ functions }) => functions,
    () => [],
  );

/** @type {FunctionState[]} */
let functions = [];
const poll = new Poll(POLL_MILLIS, askForFunctions, (latest) => {
  functions = latest;
});

/** @param {{ arn: string }} queue */
export function drawFunctions({ arn }) {
  poll.whenDue();
  keep(
    byId("queue-functions"),
    functions.filter((it) => it.queue_arn === arn),
    ({ name }) => name,
    () => element("li"),
    (item, state) => {
      const trouble = troubleOf(state);
      const words = trouble === null ? " gets its messages" : `: ${trouble}`;
      say(item, visible(sentence(`the function ${state.name}${words}`)), trouble ? "bad" : "");
    },
  );
}
