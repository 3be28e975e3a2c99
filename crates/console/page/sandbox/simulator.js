// Runs a script: in a worker if the page contains the simulator, and otherwise at `zonemq sandbox`.

import { byId } from "../elements.js";
import { parameterOf } from "./script.js";

// The data that `scripts/sandbox-page` has added to the page: { module, worker, sources, licenses }.
export const bundle = JSON.parse(byId("bundle")?.textContent ?? "null");

// The timeout of a run. Even a slow laptop runs the longest script in less time.
const LONGEST_RUN_MILLIS = 120_000;
const LARGEST_FILE_BYTES = 256 << 10;

let worker = null;
let running = new AbortController();

function runInWorker(file, exercise, trial, signal) {
  if (worker === null) {
    worker = new Worker(
      URL.createObjectURL(new Blob([bundle.worker], { type: "text/javascript" })),
    );
    worker.postMessage({ module: bundle.module });
  }
  return new Promise((resolve, reject) => {
    const abandon = (error) => {
      worker.terminate();
      worker = null;
      reject(error);
    };
    signal.onabort = () => abandon(signal.reason);
    worker.onerror = ({ message }) =>
      abandon(new Error(`This browser cannot run the simulator: ${message}`));
    worker.onmessage = ({ data: { output, problem } }) => {
      signal.onabort = null;
      if (problem === undefined) resolve(output);
      else reject(new Error(problem));
    };
    worker.postMessage({ file, exercise: exercise?.name, task: exercise?.file, trial });
  });
}

async function runOnServer(body, exercise, trial, signal) {
  const address = `/play?trial=${trial}${exercise === undefined ? "" : `&${parameterOf(exercise)}`}`;
  const answer = await fetch(address, { method: "POST", body, signal }).catch(() => {
    signal.throwIfAborted();
    throw new Error(
      "The sandbox does not respond. Save your script, and start `zonemq sandbox` again.",
    );
  });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.text();
}

// Resolves with { keys, lesson, story, exercise, grade, trials } for the text or the bytes of a file. A `trial` from 1 to
// `trials` runs the file's written rule in a prepared script.
export async function simulate(content, exercise, trial = 0) {
  const file = new Blob([content]);
  if (file.size > LARGEST_FILE_BYTES)
    throw new Error("The script cannot be run: it is longer than 256 KiB");
  running = new AbortController();
  const timer = setTimeout(
    () => cancel("The script takes too long: remove some steps."),
    LONGEST_RUN_MILLIS,
  );
  try {
    return JSON.parse(
      await (bundle === null ? runOnServer : runInWorker)(file, exercise, trial, running.signal),
    );
  } finally {
    clearTimeout(timer);
  }
}

// Lets the current run fail with this message.
export const cancel = (why) => running.abort(new Error(why));
