// The entry point of the console: chooses the view by the address, and schedules its drawing.

import { cluster, follow, followAddress, isSharded, own, whenChanged } from "./cluster.js";
import { clusterView } from "./cluster_view.js";
import { isCutOff, severity } from "./diagnosis.js";
import { byId, say } from "./elements.js";
import { Poll } from "./requests.js";
import { isSignedOut, renewSession } from "./session.js";
import { noteReasons } from "./terms.js";

// The views, in the order of their links. Each has `open(address)` and `draw()`, and is loaded on first use.
const VIEWS = {
  overview: async () => (await import("./overview.js")).overviewView,
  queues: async () => (await import("./queues.js")).queuesView,
  topics: async () => (await import("./topics.js")).topicsView,
  cluster: async () => clusterView,
  lab: async () => (await import("./lab.js")).labView,
  learn: async () => (await import("./learn.js")).learnView,
};
// The view for each address that names a part of one, such as #queue=orders.
const VIEW_OF_PART = {
  queue: "queues",
  message: "queues",
  topic: "topics",
  map: "cluster",
  group: "cluster",
  log: "cluster",
  replay: "cluster",
};
const SILENT_MILLIS = 3000;
const SESSION_MILLIS = 3000;

// Checks the session regularly, because an open stream outlasts it, and some views make no other request.
const session = new Poll(
  SESSION_MILLIS,
  renewSession,
  () => {},
  () => {},
);

let shown = "overview";
let view = null;
let navigationCount = 0;
let isDrawScheduled = false;
let lastEventAt = 0;

// An address is like the query of a URL, as in #queue=orders&message=ID. Its first name decides the view.
async function openAddress() {
  const address = new URLSearchParams(location.hash.slice(1));
  const [first] = address.keys();
  const name = Object.hasOwn(VIEW_OF_PART, first) ? VIEW_OF_PART[first] : first;
  if (!Object.hasOwn(VIEWS, name)) return location.replace(`#${shown}`);
  [shown, view] = [name, null];
  for (const other of Object.keys(VIEWS)) if (other !== shown) byId(other).hidden = true;
  for (const link of document.querySelectorAll("nav a"))
    link.ariaCurrent = link.getAttribute("href") === `#${shown}` ? "page" : null;
  followShown();
  const navigation = ++navigationCount;
  // The session is renewed first, because a browser does not retry the import of a script that was refused.
  if (own()?.must_sign) await renewSession();
  const loaded = await VIEWS[name]();
  if (navigation !== navigationCount) return;
  // The view stays hidden until here, because its controls ignore input until its script has loaded.
  byId(name).hidden = false;
  view = loaded;
  view.open(address);
  drawSoon();
}

// The stream carries only what is on the screen.
function followShown() {
  if (["overview", "queues", "topics"].includes(shown)) follow("nodes");
  else follow(shown === "cluster" && byId("log").open ? "log" : "stage");
}

function drawState() {
  const state = byId("state").firstElementChild;
  if (isSignedOut()) return say(state, "Your session has ended.", "down");
  if (cluster.picture === null) return;
  if (!cluster.connected || performance.now() - lastEventAt > SILENT_MILLIS)
    return say(state, "The node does not respond: what you see is old.", "down");
  const { nodes, description } = cluster.picture;
  const responding = nodes.filter((node) => node.seen !== null).length;
  say(state, `${description.summary} · ${responding} of ${nodes.length} nodes respond`, severity());
}

function draw() {
  isDrawScheduled = false;
  drawState();
  if (cluster.picture === null) return;
  if (own()?.must_sign) session.whenDue();
  if (isCutOff()) followAddress();
  for (const part of document.querySelectorAll("[data-changes]"))
    part.toggleAttribute("hidden", !own()?.faults_enabled);
  for (const part of document.querySelectorAll("[data-groups]"))
    part.toggleAttribute("hidden", !isSharded());
  view?.draw();
}

function drawSoon() {
  if (isDrawScheduled) return;
  isDrawScheduled = true;
  requestAnimationFrame(draw);
}

document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault();
  byId("view").focus();
});
addEventListener("hashchange", openAddress);
addEventListener("keydown", (event) => {
  if (
    /** @type {Element} */ (event.target).closest("input, textarea, select, dialog") ||
    event.ctrlKey ||
    event.metaKey ||
    event.altKey
  )
    return;
  const name = Object.keys(VIEWS)[Number.parseInt(event.key, 10)];
  if (name !== undefined) location.hash = name;
  if (event.key === "/" && shown === "queues") {
    event.preventDefault();
    byId("queue-search").focus();
  }
});
whenChanged(() => {
  if (cluster.connected) {
    lastEventAt = performance.now();
    noteReasons();
  }
  drawSoon();
});
setInterval(drawSoon, 250);
// Queues ask for their own data, and do not wait for the stream.
setInterval(() => shown === "queues" && drawSoon(), 50);
byId("log").addEventListener("toggle", followShown);
openAddress();
