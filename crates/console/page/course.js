// Recorded lessons with their list, in the lecture file and in the sandbox.

import { byId, element } from "./elements.js";
import { addressBefore, LessonView, lessonItems, presenterKey } from "./lesson.js";
import { RecordedLesson } from "./recorded_lesson.js";

export class CourseView {
  // Addresses are `#`, the prefix, and the name of a lesson. `linksOf(lesson)` returns { more, codeAddress }.
  constructor(
    course,
    recorded,
    prefix,
    linksOf = (_lesson) => ({ more: [], codeAddress: undefined }),
  ) {
    this.course = course;
    this.recorded = recorded;
    this.prefix = prefix;
    this.linksOf = linksOf;
    this.view = new LessonView(byId("lesson"));
    byId("lessons").append(...lessonItems(course, (lesson) => this.addressOf(lesson)));
    // A presenter's key starts the lesson that has the focus, or else the first one. The lesson's own listener runs
    // first, so a key that has just ended a lesson is ignored here.
    addEventListener("keydown", (event) => {
      if (event.defaultPrevented || byId("lessons").offsetParent === null) return;
      if (presenterKey(event) <= 0) return;
      event.preventDefault();
      const link = byId("lessons").querySelector("a:focus") ?? byId("lessons").querySelector("a");
      location.hash = link.getAttribute("href");
    });
  }

  // The address of a lesson, or of the list if no lesson is given.
  addressOf(lesson) {
    return `#${this.prefix}${encodeURIComponent(lesson?.name ?? "")}`;
  }

  // Opens what the address names: "#learn=minority/3" is a step. Any other address shows the list.
  open() {
    const [wanted, step] = location.hash.replace(/^#(learn=)?/, "").split("/");
    const { lessons } = this.course;
    const at = lessons.findIndex((lesson) => encodeURIComponent(lesson.name) === wanted);
    byId("lessons").hidden = at >= 0;
    if (at < 0) return this.view.close();
    const [lesson, following] = lessons.slice(at);
    const next = {
      title: following === undefined ? undefined : `Next: ${following.title}`,
      open: () => {
        location.hash = this.addressOf(following);
      },
    };
    const all = element("a", { href: this.addressOf() }, "All lessons");
    const { more, codeAddress } = this.linksOf(lesson);
    const runner = new RecordedLesson(lesson, this.recorded[lesson.name]);
    return this.view.open(this.course, lesson, runner, step, {
      next,
      previous: addressBefore(this.course, lesson, (it) => this.addressOf(it)),
      other: [all, ...more],
      addressOf: (number) => `${this.addressOf(lesson)}/${number}`,
      recorded: async (name) => this.recorded[name],
      codeAddress,
    });
  }
}
