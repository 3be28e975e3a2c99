// Moves all messages of a dead-letter queue back to their source queues, and shows the progress.

import { Actions } from "./actions.js";
import { own } from "./cluster.js";
import { byId, say } from "./elements.js";
import { lookAgain, shownSearch } from "./messages.js";
import { Poll } from "./requests.js";
import { sqs } from "./sqs.js";

const POLL_MILLIS = 500;

let source = null;
let available = 0;
// The latest task of the queue: undefined until it is known, null if there is none.
let task;
// Whether this page has seen the task running. The result of an older task is not shown.
let wasSeenRunning = false;

function showTask({ Results }) {
  task = Results?.[0] ?? null;
  wasSeenRunning ||= task?.Status === "RUNNING";
  if (!wasSeenRunning || task === null) return;
  lookAgain();
  const moved = `${task.ApproximateNumberOfMessagesMoved} of ${task.ApproximateNumberOfMessagesToMove} messages moved`;
  say(
    byId("redrive-said"),
    `Redrive ${task.Status.toLowerCase()}: ${[moved, task.FailureReason ?? []].flat().join("; ")}.`,
    "",
  );
}

const poll = new Poll(
  POLL_MILLIS,
  () => sqs("ListMessageMoveTasks", { SourceArn: source, MaxResults: 1 }),
  showTask,
  (error) => {
    task = null;
    say(byId("redrive-said"), error.message, "bad");
  },
);

const actions = new Actions(byId("redrive-said"));

// Forgets the task of the previous queue when another queue is shown.
export function showRedrive() {
  [task, wasSeenRunning] = [undefined, false];
  poll.reset();
  actions.clear();
}

export function drawRedrive(queue, isDown) {
  [source, available] = [queue.arn, queue.visible];
  const [hasSources, isRunning] = [
    queue.dead_letter_sources.length > 0,
    task?.Status === "RUNNING",
  ];
  byId("redrive-start").hidden = !hasSources || isRunning;
  byId("redrive-start").disabled = isDown || queue.visible === 0;
  byId("redrive-cancel").hidden = !isRunning;
  if (hasSources && !isDown && own()?.faults_enabled && (task === undefined || isRunning))
    poll.whenDue();
}

/** @type {(operation: string, parameters: object) => Promise<undefined>} */
async function change(operation, parameters) {
  const sourceAtStart = source;
  await sqs(operation, parameters);
  if (sourceAtStart === source) [task, wasSeenRunning] = [undefined, true];
  poll.reset();
  return undefined;
}

byId("redrive-start").addEventListener("click", () => {
  const [SourceArn, search] = [source, shownSearch()];
  const start = () => change("StartMessageMoveTask", { SourceArn });
  if (search === null) actions.run("start", start);
  else
    actions.confirm(
      `Redrive all ${available.toLocaleString("en")} messages?`,
      `${search}, but this moves the others too. To move only the matches, select them, and press Redrive selected.`,
      "Redrive all",
      start,
    );
});
byId("redrive-cancel").addEventListener("click", () =>
  actions.run("cancel", () => change("CancelMessageMoveTask", { TaskHandle: task.TaskHandle })),
);
