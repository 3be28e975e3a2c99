// The whole cluster: its diagnosis, where its groups are, and one of them in detail.

import { cluster, isSharded, own } from "./cluster.js";
import { drawDiagnosis } from "./diagnosis.js";
import { byId, say } from "./elements.js";
import { chooseGroup, drawGroup } from "./group_view.js";
import { drawMap } from "./map.js";
import { endReplay, replaySince } from "./replay.js";

// The group that the address names, and the part of the page that it asks to see.
let named = null;
let target = null;

const counted = (count, thing) => `${count} ${thing}${count === 1 ? "" : "s"}`;

function open(address) {
  const namesPart = ["group", "log", "replay"].some((part) => address.has(part));
  named = namesPart ? Number(address.get("group")) || 0 : null;
  target = address.has("log") ? "log" : namesPart ? "group" : null;
  chooseGroup(named ?? 0);
  endReplay(named ?? 0);
  if (address.has("log")) byId("log").open = true;
  if (address.has("replay")) replaySince(Number(address.get("replay")));
}

function draw() {
  const { nodes } = cluster.picture;
  say(
    byId("cluster-size"),
    `${counted(nodes.length, "node")} in ${counted(new Set(nodes.map(({ zone }) => zone)).size, "zone")}`,
  );
  say(byId("cluster-id"), own()?.cluster ?? "");
  drawDiagnosis(byId("diagnosis"));
  if (isSharded()) drawMap(byId("map"), named);
  byId("group").hidden = isSharded() && named === null;
  if (byId("group").hidden || !drawGroup()) return;
  if (target === "log" || (target !== null && isSharded()))
    byId(target).scrollIntoView({ block: "nearest" });
  target = null;
}

byId("map").addEventListener("click", (event) =>
  event.target.closest("tr").querySelector("a")?.click(),
);

export const clusterView = { open, draw };
