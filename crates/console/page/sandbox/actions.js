// The actions that the sandbox offers at the end of a recording. An action is [label, step], with `false` for a step
// that is not possible now. A third element has keys of the script that the step needs.

// The labels of the actions that a beginner needs. All others are shown on request.
export const isBasic = (label) =>
  /^(Send|Receive|Two against three|Cut all power|Heal|Isolate|Reconnect|Crash|Restart|Time out now|Cut both ways|Repair.*|Deliver|Drop)$/.test(
    label,
  );

// A lost packet is easier to reason about than one that arrives after the repair.
const cutOf = (target) => ({ do: "isolate", target, cut: "drop" });

/** Cuts the leader and one follower off from the other three. A cluster of three begins again with five nodes.
 * @param {import("../recording.js").Recording} recording */
function twoAgainstThree(recording) {
  const names = recording.nodes.map(({ name }) => name);
  if (names.join() === "n1,n2,n3") names.push("n4", "n5");
  names.unshift(...names.splice(recording.leader(Infinity) ?? 0, 1));
  return names.length === 5 && cutOf(`${names.slice(0, 2)}-${names.slice(2)}`);
}

export function actionsOfCluster(recording) {
  const active = recording.faultsAt(Infinity);
  const isHeld = recording.held.length > 0;
  return [
    ["Send", { do: "send" }],
    ["Receive", { do: "receive" }],
    ["Wait 1 s", { do: "wait" }],
    ["Cut all power", { do: "power-loss", target: "all" }],
    recording.hasFault("stop-timers", undefined, Infinity)
      ? ["Start election timers", { do: "start-timers" }]
      : ["Stop election timers", { do: "stop-timers" }],
    ["All time out", { do: "time-out", target: "all" }],
    isHeld
      ? ["Release all messages", { do: "release", target: "all" }]
      : ["Hold all messages", { do: "hold", target: "all" }],
    [
      "Two against three",
      twoAgainstThree(recording),
      recording.nodes.length === 3 ? { voters: 5 } : {},
    ],
    ["Add a node", { do: "add-node" }],
    ["Heal", (active.length > 0 || isHeld) && { do: "heal" }],
  ];
}

export function actionsOfNode(recording, node) {
  const target = recording.name(node);
  const hasFault = (kind) => recording.hasFault(kind, node, Infinity);
  const { role } = recording.role(node, Infinity);
  const isRunning = role !== "down";
  const isIsolated = hasFault("isolate");
  const hasOwnCut =
    isIsolated ||
    hasFault("cut") ||
    recording.faultsAt(Infinity).some(({ peer }) => peer === target);
  return [
    ["Send", isRunning && { do: "send", via: target }],
    ["Receive", isRunning && { do: "receive", via: target }],
    ["Time out now", ["follower", "candidate"].includes(role) && { do: "time-out", target }],
    ["Isolate", !isIsolated && cutOf(target)],
    ["Reconnect", hasOwnCut && { do: "reconnect", target }],
    isRunning ? ["Crash", { do: "kill", target }] : ["Restart", { do: "restart", target }],
    ["Cut power", !hasFault("power-loss") && { do: "power-loss", target }],
    [
      "Cut power after its next vote",
      isRunning &&
        !hasFault("power-loss-after-vote") && {
          do: "power-loss-after-vote",
          target,
        },
    ],
    ["Truncate its log file", isRunning && { do: "truncate-log", target }],
    ["Destroy its disk", isRunning && { do: "destroy-disk", target }],
    ["Take a snapshot", isRunning && { do: "snapshot", target }],
    ["Remove from the cluster", { do: "remove-node", target }],
  ];
}

// The actions for one direction of a link that holds messages.
export function actionsOfHeld(recording, { from, to, messages }) {
  const target = `${recording.name(from)}->${recording.name(to)}`;
  return [
    ["Deliver", messages.length > 0 && { do: "deliver", target }],
    ["Drop", messages.length > 0 && { do: "drop", target }],
    ["Release", { do: "release", target }],
  ];
}

/** The actions for the cut between two sides.
 * @type {(recording: import("../recording.js").Recording, links: number[][]) => any[]} */
export function actionsOfCut(recording, links) {
  const repairs = links.map(([a, b]) => [
    `Repair ${recording.name(a)}-${recording.name(b)}`,
    actionsOfLink(recording, a, b).find(([label]) => label === "Repair")[1],
  ]);
  return [["Heal", { do: "heal" }], ...repairs.filter(([, step]) => step)];
}

export function actionsOfLink(recording, a, b) {
  const linkName = `${recording.name(a)}-${recording.name(b)}`;
  const ends = [recording.name(a), recording.name(b)];
  const affectsLink = ({ node, peer }) => ends.includes(node) && ends.includes(peer);
  const isCut = (from, to) => recording.isCut(from, to, recording.end);
  const directionActions = ([from, to]) => {
    const [target, words] = ["->", " → "].map(
      (arrow) => recording.name(from) + arrow + recording.name(to),
    );
    const held = recording.held.find((link) => link.from === from && link.to === to);
    const messageActions =
      held === undefined ? [["Hold", { do: "hold", target }]] : actionsOfHeld(recording, held);
    return [["Cut", !isCut(from, to) && cutOf(target)], ...messageActions].map(([label, step]) => [
      `${label} ${words}`,
      step,
    ]);
  };
  return [
    ["Cut both ways", !(isCut(a, b) && isCut(b, a)) && cutOf(linkName)],
    [
      "Repair",
      recording.faultsAt(Infinity).some(affectsLink) && {
        do: "reconnect",
        target: linkName,
      },
    ],
    ...directionActions([a, b]),
    ...directionActions([b, a]),
  ];
}
