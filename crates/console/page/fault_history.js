// The faults since the lab was first opened, including those of the command line, each with its own prediction and
// result.

import { allFaults, cluster, whenChanged } from "./cluster.js";
import { severity } from "./diagnosis.js";
import { availability, leaders, outcome, predict, situation, withFault } from "./outlook.js";

// A fault is observed for this long after its end, because its effects may outlast it.
const OBSERVE_AFTER_END_MILLIS = 3000;
const MAX_ENDED_FAULTS = 4;
// How many earlier states of the cluster are kept, to find the one before a fault. A killed node is silent for a moment
// before its fault is listed, so the latest state is not enough.
const MAX_EARLIER_STATES = 50;

/**
 * @typedef {object} KnownFault
 * @property {string} key
 * @property {Record<string, any>} fault The fault as the nodes last listed it.
 * @property {number} from When this page first saw the fault.
 * @property {number | null} to
 * @property {object[] | undefined} leaders The leaders before the fault, unless it is older than the page.
 * @property {string} predicted
 * @property {string} observed
 * @property {{ millis: number, words: string }} outage The time in which any queue was unavailable meanwhile.
 * @property {boolean} isSettled Whether its result is final.
 * @property {number} [gap] The longest time without an acknowledged send, if the load was running.
 */

/** @type {KnownFault[]} Oldest first. */
export const knownFaults = [];
const earlierStates = [];
/** Predictions that were made before their faults began, by the words of the fault.
 * @type {Map<string, string>} */
export const earlyPredictions = new Map();
let updatedAt = 0;

/** The key of a fault. Its number alone is not unique, because numbers are reused.
 * @param {Record<string, any>} fault */
const keyOf = ({ number, words }) => `${number} ${words}`;

/** @type {(fault: Record<string, any>, now: number) => void} */
function addFault(fault, now) {
  const key = keyOf(fault);
  const wasRunning = ({ id, state }) => state === "running" || !fault.nodes?.includes(id);
  const before = earlierStates.findLast(
    (it) => !it.keys.includes(key) && it.situation.nodes.every(wasRunning),
  );
  /** @type {KnownFault} */
  const known = {
    key,
    fault,
    from: now,
    to: null,
    leaders: before?.leaders,
    predicted: earlyPredictions.get(fault.words) ?? "",
    observed: "",
    outage: { millis: 0, words: "" },
    isSettled: false,
  };
  // From now on, effects belong to the new fault, so the results of ended ones are final.
  for (const earlier of knownFaults) earlier.isSettled = earlier.to !== null;
  knownFaults.push(known);
  if (earlyPredictions.delete(fault.words)) return;
  // Several faults can begin between two updates of the cluster's state.
  const unseen = allFaults().filter(
    (it) => it.number < fault.number && !before?.keys.includes(keyOf(it)),
  );
  const situationBefore = before
    ? unseen.reduce(withFault, before.situation)
    : situation(fault.number);
  predict(situationBefore, [fault]).then(([words]) => {
    known.predicted = words;
  });
}

function updateHistory() {
  if (!cluster.connected) return;
  const [now, active, isDown] = [Date.now(), allFaults(), severity() === "down"];
  const isOpen = (key) => knownFaults.some((it) => it.key === key && it.to === null);
  for (const fault of active) if (!isOpen(keyOf(fault))) addFault(fault, now);
  for (const known of knownFaults.filter(({ isSettled }) => !isSettled)) {
    const listed = known.to === null && active.find((fault) => keyOf(fault) === known.key);
    if (listed) known.fault = listed;
    else known.to ??= now;
    if (earlierStates.at(-1)?.isDown) known.outage.millis += now - Math.max(updatedAt, known.from);
    if (isDown) known.outage.words = availability();
    known.observed = outcome(known.leaders);
    const isRecovering = isDown && active.length === 0;
    known.isSettled =
      known.to !== null && now > known.to + OBSERVE_AFTER_END_MILLIS && !isRecovering;
  }
  const ended = knownFaults.filter(({ to }) => to !== null);
  if (ended.length > MAX_ENDED_FAULTS) knownFaults.splice(knownFaults.indexOf(ended[0]), 1);
  earlierStates.push({
    situation: situation(),
    leaders: leaders(),
    keys: active.map(keyOf),
    isDown,
  });
  if (earlierStates.length > MAX_EARLIER_STATES) earlierStates.shift();
  updatedAt = now;
}

whenChanged(updateHistory);
updateHistory();
