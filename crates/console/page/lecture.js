// The entry point of the lecture file, which plays recorded lessons without a node.

import { CourseView } from "./course.js";
import { byId } from "./elements.js";

const [{ course }, recorded] = JSON.parse(byId("data").textContent);
const view = new CourseView(course, recorded, "");
addEventListener("hashchange", () => view.open());
view.open();
