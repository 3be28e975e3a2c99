// The lessons in a file of their own.

import { byId, element, say } from "./elements.js";
import { LessonView, presenterKey } from "./lesson.js";
import { RecordedLesson } from "./recorded_lesson.js";

const { course, recorded } = JSON.parse(byId("data").textContent);
const view = new LessonView(byId("lesson"));

// Opens what the address names: "#minority/3" is a step.
function open() {
  const [wanted, step] = location.hash.replace(/^#(learn=)?/, "").split("/");
  const at = course.lessons.findIndex((lesson) => encodeURIComponent(lesson.name) === wanted);
  byId("lessons").hidden = at >= 0;
  if (at < 0) return view.close();
  const lesson = course.lessons[at];
  const given = new RecordedLesson(lesson, recorded[lesson.name]);
  const following = course.lessons[at + 1];
  const next = {
    title: following === undefined ? undefined : `Next: ${following.title}`,
    open: () => {
      location.hash = encodeURIComponent(following?.name ?? "");
    },
  };
  const all = element("a", { href: "#" }, "All lessons");
  const addressOf = (at) => `#${wanted}/${at}`;
  return view.open(course, lesson, given, step, {
    next,
    other: [all, " · Keys: → and ←, or Page Down and Page Up"],
    addressOf,
    recorded: async (name) => recorded[name],
  });
}

byId("lessons").append(
  ...course.lessons.map(({ name, title, goal }) =>
    element(
      "li",
      {},
      element("a", { href: `#${encodeURIComponent(name)}` }, title),
      element("p", {}, goal),
    ),
  ),
);
say(byId("learn-said"), "");
addEventListener("hashchange", open);
// A presenter's key starts the first lesson. This listener comes after that of the lesson, which may just have ended.
addEventListener("keydown", (event) => {
  if (!event.defaultPrevented && !byId("lessons").hidden && presenterKey(event) > 0)
    location.hash = encodeURIComponent(course.lessons[0].name);
});
open();
