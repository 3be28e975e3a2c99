// The lessons in a file of their own.

import { CourseView } from "./course.js";
import { byId } from "./elements.js";

const [{ course }, recorded] = JSON.parse(byId("data").textContent);
const view = new CourseView(course, recorded, "");
addEventListener("hashchange", () => view.open());
view.open();
