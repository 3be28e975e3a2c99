// The view "Learn". A lesson runs on this cluster if faults can be injected. Otherwise its recording is played.

import { cluster, isSharded, own } from "./cluster.js";
import { byId, element, say } from "./elements.js";
import { addressBefore, LessonView, lessonItems } from "./lesson.js";
import { LiveLesson } from "./live_lesson.js";
import { RecordedLesson } from "./recorded_lesson.js";
import { get } from "./requests.js";

const RETRY_MILLIS = 2000;

const view = new LessonView(byId("lesson"));
// Recordings by the names of their lessons.
const recorded = new Map();
let course = null;
let isLoading = false;
// The lesson in the address: "minority", or "minority/3" for a step of its recording.
let wantedLesson = "";
// The value of `wantedLesson` for which the view was last opened.
let shownLesson = null;
// The `LiveLesson` or `RecordedLesson` that performs the steps of the open lesson.
let runner = null;

async function load() {
  isLoading = true;
  try {
    course = await get("/console/lessons");
    say(byId("learn-said"), "");
    byId("lessons").append(...lessonItems(course, ({ name }) => `#learn=${name}`));
    drawLearn();
  } catch (error) {
    say(byId("learn-said"), error.message, "bad");
    setTimeout(() => {
      isLoading = false;
    }, RETRY_MILLIS);
  }
}

// A lesson assumes that one log holds all its queues, so it cannot run in a cluster with queue groups.
const canRunLive = () => own()?.faults_enabled && !isSharded();

async function recordingOf(name) {
  if (!recorded.has(name)) recorded.set(name, await get(`/console/${name}.json`));
  return recorded.get(name);
}

// Ends the open lesson, if there is one: deletes its queues, and undoes its faults.
async function leave() {
  const leaving = runner;
  runner = null;
  view.close();
  try {
    await leaving?.leave();
  } catch (error) {
    say(byId("learn-said"), error.message, "bad");
  }
}

async function open() {
  const [name, step] = wantedLesson.split("/");
  const lesson = course.lessons.find((known) => known.name === name);
  byId("lessons").hidden = lesson !== undefined;
  byId("learn-title").hidden = lesson !== undefined;
  byId("learn-file").hidden = lesson !== undefined;
  say(byId("learn-said"), "");
  const opened = wantedLesson;
  const isLive = canRunLive() && !lesson?.is_simulated && step === undefined;
  await leave();
  if (opened !== wantedLesson || lesson === undefined) return;
  const following = course.lessons[course.lessons.indexOf(lesson) + 1];
  const next = {
    title: following === undefined ? undefined : `Next: ${following.title}`,
    open: () => {
      location.hash = following === undefined ? "learn" : `learn=${following.name}`;
    },
  };
  /** @type {(Node | string)[]} */
  const other = [element("a", { href: "#learn" }, "All lessons")];
  if (isLive)
    other.push(
      " · This happens on your cluster. ",
      lesson.elections === "paper" ? `${course.real_elections} ` : "",
      element("a", { href: `#learn=${name}/1` }, "Watch a recording"),
    );
  else if (canRunLive() && !lesson.is_simulated)
    other.push(" · Recorded. ", element("a", { href: `#learn=${name}` }, "Do it on your cluster"));
  else
    other.push(
      ` · Recorded by the simulator${isSharded() ? ", because this cluster has queue groups" : ""}`,
    );
  try {
    const newRunner = isLive
      ? new LiveLesson(course, lesson)
      : new RecordedLesson(lesson, await recordingOf(name));
    if (opened !== wantedLesson) return;
    runner = newRunner;
    // A live lesson begins with its first step.
    const addressOf = (at) => (isLive ? null : `#learn=${name}/${at}`);
    const previous = addressBefore(course, lesson, (it) => `#learn=${it?.name ?? ""}`);
    await view.open(course, lesson, newRunner, step, {
      next,
      previous,
      other,
      addressOf,
      recorded: recordingOf,
    });
  } catch (error) {
    say(byId("learn-said"), error.message, "bad");
  }
}

function drawLearn() {
  if (course === null && !isLoading) load();
  // Whether faults can be injected is unknown until the first status of the cluster has arrived.
  if (course === null || cluster.picture === null || shownLesson === wantedLesson) return;
  shownLesson = wantedLesson;
  open();
}

addEventListener("pagehide", () => {
  runner?.leaveAtOnce?.();
  runner = null;
});

export const learnView = {
  open(address) {
    wantedLesson = address.get("learn");
    // A recording writes its step into the address without calling `open`, so `shownLesson` may be outdated.
    if (runner instanceof RecordedLesson) shownLesson = null;
  },
  draw: drawLearn,
};
