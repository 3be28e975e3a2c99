// One message: its content, and its life from the send to the delete.

import { byId, cells, element, keep, say, visible } from "./elements.js";
import { clock, duration } from "./times.js";

const LOOK_MILLIS = 1000;
// How far back the nodes have recorded what they did.
const REPLAY_MILLIS = 55_000;

let id = "";
let asks = false;
let askedAt = 0;

export function showMessage(wanted) {
  id = wanted;
  askedAt = 0;
  byId("find").elements.id.value = wanted;
}

// JSON with a line for each member, and otherwise sign for sign as it was sent.
export function indented(text) {
  try {
    if (typeof JSON.parse(text) !== "object") return text;
  } catch {
    return text;
  }
  let depth = 0;
  const line = () => `\n${"  ".repeat(depth)}`;
  const tokens = text.match(/"(?:\\.|[^"\\])*"|[{}[\],:]|[^\s"{}[\],:]+/g) ?? [];
  return tokens
    .map((token, at) => {
      const isEmpty = /^[}\]]$/.test(tokens[at + 1]);
      if (/^[{[]$/.test(token)) {
        depth += 1;
        return isEmpty ? token : token + line();
      }
      if (/^[}\]]$/.test(token)) {
        depth -= 1;
        return /^[{[]$/.test(tokens[at - 1]) ? token : line() + token;
      }
      return token === "," ? token + line() : token === ":" ? ": " : token;
    })
    .join("");
}

function drawContent(message) {
  byId("message-content").hidden = message === null;
  if (message === null) return;
  const { body, body_is_truncated: isCut, body_bytes: bytes } = message;
  say(byId("message-body"), body === null ? message.body_problem : visible(indented(body)));
  const attributes = Object.entries(message.message_attributes);
  const told = attributes.map(([name, it]) => `${name}: ${visible(it.value)} (${it.data_type})`);
  say(byId("message-attributes"), told.join("\n"));
  const link = byId("message-whole");
  link.hidden = bytes === null;
  link.href = `/admin/messages/${id}/body`;
  say(link, `Save the body (${bytes} bytes)${isCut ? ", of which this is the beginning" : ""}`);
}

function drawEvent(item, event, now) {
  const [time, words, ...links] = item.children;
  say(time, clock(event.at_millis));
  say(words, event.says);
  const [replay, other] = links;
  replay.hidden = now - event.at_millis > REPLAY_MILLIS;
  replay.href = `#replay=${event.at_millis}`;
  other.hidden = event.other_id === undefined;
  other.href = `#message=${event.other_id}`;
  say(other, event.other_id ?? "");
}

const makeEvent = () =>
  element(
    "li",
    {},
    element("time"),
    element("span"),
    element("a", {}, "Watch the nodes"),
    element("a", { class: "id" }),
  );

// Where nodes differ, it is said.
function nodeRow(row, { id: node, zone, why, trace }) {
  const place = trace?.entry ?? null;
  const steps = [
    ["durable", "on disk"],
    ["committed", "committed"],
    ["applied", "applied"],
  ];
  const entry =
    place === null
      ? "unknown"
      : `${place.index}: ${
          steps
            .filter(([step]) => place[step])
            .map(([, words]) => words)
            .join(", ") || "not on disk yet"
        }`;
  const holds = trace?.message === null ? "no" : `in ${trace?.queue}`;
  cells(row, [`n${node}`, zone, trace === null ? why : entry, trace === null ? "" : holds]);
}

async function ask() {
  asks = true;
  askedAt = performance.now();
  const mine = id;
  try {
    const answer = await fetch(`/console/messages/${encodeURIComponent(mine)}`);
    if (!answer.ok) throw new Error(await answer.text());
    const { nodes, life, life_since_millis: since, message } = await answer.json();
    if (id !== mine) return;
    const traces = nodes.map((node) => node.trace).filter((trace) => trace !== null);
    const now = Math.max(...traces.map((trace) => trace.now_millis));
    const holder = traces.find((trace) => trace.message !== null);
    const reach =
      since === null
        ? ""
        : ` The nodes know what has happened since ${clock(since)}, ${duration((now - since) / 1000)} ago.`;
    // With queue groups, each node knows only some of the queues.
    const named = (field) => [...new Set(traces.flatMap((trace) => trace[field] ?? []))];
    const copies = named("copies");
    const awaited = named("on_its_way_to");
    const way = awaited.length > 0 ? ` It is on its way to ${awaited.join(", ")}.` : "";
    const queue = byId("message-queue");
    queue.hidden = holder === undefined;
    queue.href = `#queue=${holder?.queue}`;
    say(queue, `Show the queue ${holder?.queue}`);
    const state =
      holder !== undefined
        ? `It is in the queue ${holder.queue}.`
        : copies.length > 0
          ? `It was published to a topic: ${copies.join(", ")} have copies.`
          : life.length > 0 || awaited.length > 0
            ? "No queue holds it any more."
            : "No queue holds it, and nothing is known of it.";
    say(byId("found"), `${state}${way}${reach}`, "");
    keep(
      byId("life"),
      life,
      (event) => `${event.at_millis} ${event.says}`,
      makeEvent,
      (item, event) => drawEvent(item, event, now),
    );
    drawContent(message);
    byId("holders").hidden = false;
    keep(
      byId("holders").tBodies[0],
      nodes,
      (node) => node.id,
      () => element("tr"),
      nodeRow,
    );
  } catch (error) {
    byId("life").replaceChildren();
    byId("holders").hidden = true;
    drawContent(null);
    say(byId("found"), error.message, "bad");
  } finally {
    asks = false;
  }
}

// Each second as long as it is looked at.
export function drawMessage() {
  if (id !== "" && !asks && performance.now() - askedAt > LOOK_MILLIS) ask();
}

byId("find").addEventListener("submit", (event) => {
  event.preventDefault();
  const wanted = event.target.elements.id.value.trim();
  if (location.hash === `#message=${wanted}`) askedAt = 0;
  else location.hash = `message=${wanted}`;
});
