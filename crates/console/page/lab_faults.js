// The faults that the lab offers for a zone, a node, a link or a queue group.

import { both, HELD, isolated } from "./breaking.js";
import { cluster, copiesIn, groups, names } from "./cluster.js";
import { votersOf } from "./map.js";

// Cuts the links between these nodes and all others.
function cutOff(ids) {
  const others = cluster.picture.nodes.map(({ id }) => id).filter((id) => !ids.includes(id));
  return ids.flatMap((id) => others.flatMap((other) => both(id, other, HELD)));
}

// `copies` are the effects on the application, if it is cut off together with the nodes.
function nodeFaults(name, ids, millis, copies) {
  const disks = ids.map((node) => ({ on: "disk", node, rule: { fsync_millis: millis } }));
  const clients = ids.map((node) => ({
    on: "clients",
    node,
    rule: { requests: "held", answers: "held" },
  }));
  return [
    { name: "Cut it off", words: `isolate ${name}`, effects: [...cutOff(ids), ...copies] },
    {
      name: ids.length === 1 ? "Slow its disk" : "Slow its disks",
      words: `slow-disk ${name} by ${millis} ms`,
      effects: disks,
    },
    { name: "Disconnect its clients", words: `clients-only ${name}`, effects: clients },
  ];
}

const linkFaults = (a, b, millis) => [
  { name: "Cut it", words: `cut n${a}-n${b}`, effects: both(a, b, HELD) },
  {
    name: `Cut n${a} → n${b} only`,
    words: `cut n${a}-n${b} one way`,
    effects: both(a, b, HELD).slice(0, 1),
  },
  {
    name: "Slow it",
    words: `slow n${a}-n${b} by ${millis} ms`,
    effects: both(a, b, { latency_millis: millis }),
  },
];

function groupFaults(group) {
  // The node that serves this page is spared if possible.
  const voters = votersOf(group).sort(
    (a, b) => Number(a === cluster.picture.from) - Number(b === cluster.picture.from),
  );
  const isolate = (name, ids) => ({
    name,
    words: `isolate ${names(ids)}`,
    effects: ids.flatMap(isolated),
  });
  return [
    ...(group.leader === null ? [] : [isolate("Cut off its leader", [group.leader])]),
    isolate("Cut off its majority", voters.slice(0, Math.ceil(voters.length / 2))),
  ];
}

// All targets. Each has a `name`, and `faults(millis)`, where `millis` is the delay of slow disks and links. Zones and
// nodes also have `processes`, their target in `zonemq fault kill`, and the `copies` that die with them.
export function targets() {
  const { nodes } = cluster.picture;
  const ids = nodes.map(({ id }) => id);
  const inZone = (zone) => nodes.filter((node) => node.zone === zone).map(({ id }) => id);
  const nodeTarget = (id) => ({
    name: `n${id}`,
    faults: (millis) => nodeFaults(`n${id}`, [id], millis, []),
    processes: `n${id}`,
  });
  const zoneTarget = (zone) => {
    const copies = copiesIn(zone);
    // With a majority of the nodes, the zone's copies would still reach the queues.
    const isCutOff = copies.length > 0 && 2 * inZone(zone).length <= ids.length;
    const effects = isCutOff ? [{ on: "copies", zone, rule: HELD }] : [];
    return {
      name: `zone ${zone}`,
      faults: (millis) => nodeFaults(`zone ${zone}`, inZone(zone), millis, effects),
      processes: `zone:${zone}`,
      copies,
    };
  };
  return [
    ...[...new Set(nodes.map(({ zone }) => zone))].map(zoneTarget),
    ...groups()
      .slice(1)
      .map((group) => ({ name: `group ${group.group}`, faults: () => groupFaults(group) })),
    ...ids.map(nodeTarget),
    ...ids.flatMap((a, at) =>
      ids
        .slice(at + 1)
        .map((b) => ({ name: `n${a}-n${b}`, faults: (millis) => linkFaults(a, b, millis) })),
    ),
  ];
}
