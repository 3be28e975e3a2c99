// Which view is shown, and when it is drawn.

import { byId, say } from "./elements.js";
import { cluster, follow, isUnheard, leader, leads, own, whenChanged } from "./cluster.js";
import { noteTerm } from "./terms.js";
import { noteOutcome } from "./outlook.js";
import { drawCluster } from "./cluster_view.js";
import { replaySince } from "./replay.js";

// They come when somebody looks at them.
const drawQueues = async () => (await import("./queues.js")).drawQueues();
const showQueue = async (address) => (await import("./queue.js")).showQueue(address);
const drawMessage = async () => (await import("./message.js")).drawMessage();
const showMessage = async (id) => (await import("./message.js")).showMessage(id);
const drawTopics = async () => (await import("./topics.js")).drawTopics();
const drawLab = async () => (await import("./lab.js")).drawLab();
const drawLearn = async () => (await import("./learn.js")).drawLearn();
const chooseLesson = async (name) => (await import("./learn.js")).chooseLesson(name);

const VIEWS = ["learn", "cluster", "queues", "lab"];
// What is drawn in which view.
const PARTS = {
  learn: ["learn", drawLearn],
  cluster: ["cluster", drawCluster],
  queues: ["queues", drawQueues],
  topics: ["queues", drawTopics],
  message: ["queues", drawMessage],
  lab: ["lab", drawLab],
};
// Addresses of parts that belong to others.
const INSIDE = { map: "cluster", log: "cluster", replay: "cluster", queue: "queues" };
const SILENT_MILLIS = 3000;

let shown = "cluster";
let waits = false;
let heardAt = 0;

function choose() {
  const [address, detail] = location.hash.slice(1).split("=").map(decodeURIComponent);
  const name = INSIDE[address] ?? address;
  if (!(name in PARTS)) {
    location.replace(`#${shown}`);
    return;
  }
  shown = name;
  const [view] = PARTS[name];
  for (const part of Object.keys(PARTS)) byId(part).hidden = part !== shown;
  byId("queue-parts").hidden = view !== "queues";
  for (const link of document.querySelectorAll("nav a")) {
    const isHere = [`#${view}`, `#${name}`].includes(link.getAttribute("href"));
    const isOfView = link.closest("header") !== null || link.getAttribute("href") === `#${name}`;
    if (isHere && isOfView) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  if (name === "queues") showQueue(detail ?? null);
  if (name === "message" && detail) showMessage(detail);
  if (address === "replay") replaySince(Number(detail));
  if (name === "learn") chooseLesson(detail);
  if (address === "log") {
    byId("log").open = true;
    byId("log").scrollIntoView();
  }
  followShown();
  drawSoon();
}

// The stream carries only what is on the screen.
function followShown() {
  const [view] = PARTS[shown];
  if (view === "queues") follow("nodes");
  else follow(view === "cluster" && byId("log").open ? "log" : "stage");
}

function drawState() {
  const state = byId("state");
  const isHeard = cluster.connected && performance.now() - heardAt < SILENT_MILLIS;
  if (!isHeard) return say(state, cluster.picture === null ? "Connecting …" : "The node does not answer: what you see is old.", cluster.picture === null ? "" : "lost");
  const { nodes, from } = cluster.picture;
  const answer = nodes.filter((node) => node.seen !== null).length;
  const led = leader();
  say(state, `${answer} of ${nodes.length} nodes answer; ${leads()}; shown by n${from}`, led === undefined || isUnheard(led) || answer < nodes.length ? "bad" : "");
}

function draw() {
  waits = false;
  say(byId("cluster-id"), own()?.cluster ?? "");
  drawState();
  if (cluster.picture !== null) PARTS[shown][1]();
}

function drawSoon() {
  if (waits) return;
  waits = true;
  requestAnimationFrame(draw);
}

document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault();
  byId("view").focus();
});
addEventListener("hashchange", choose);
addEventListener("keydown", (event) => {
  const types = /^(INPUT|TEXTAREA|SELECT)$/.test(event.target.tagName);
  if (types || event.ctrlKey || event.metaKey || event.altKey) return;
  const view = VIEWS[Number(event.key) - 1];
  if (view !== undefined) location.hash = view;
});
whenChanged(() => {
  if (cluster.connected) {
    heardAt = performance.now();
    noteTerm();
    noteOutcome();
  }
  drawSoon();
});
setInterval(drawSoon, 1000);
// Queues ask for their own data, and do not wait for the stream.
setInterval(() => shown === "queues" && drawSoon(), 50);
byId("log").addEventListener("toggle", followShown);
choose();
