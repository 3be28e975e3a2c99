// What a student can do at the end of a recording. An action is [label, step], with `false` for a step that is not
// possible now.

// A lost packet is easier to reason about than one that arrives after the repair.
const cutOf = (target) => ({ do: "isolate", target, cut: "drop" });

export function actionsOfCluster(recording) {
  const active = recording.faultsAt(Infinity);
  const isHeld = recording.held.length > 0;
  return [
    ["Send", { do: "send" }],
    ["Receive", { do: "receive" }],
    ["Wait 1 s", { do: "wait" }],
    ["Cut all power", { do: "power-loss", target: "all" }],
    active.includes("stop timers")
      ? ["Start election timers", { do: "start-timers" }]
      : ["Stop election timers", { do: "stop-timers" }],
    ["All time out", { do: "time-out", target: "all" }],
    isHeld
      ? ["Release all messages", { do: "release", target: "all" }]
      : ["Hold all messages", { do: "hold", target: "all" }],
    ["Add a node", { do: "add-node" }],
    ["Heal", (active.length > 0 || isHeld) && { do: "heal" }],
  ];
}

export function actionsOfNode(recording, node) {
  const target = recording.name(node);
  const has = (words) =>
    recording.faultsAt(Infinity).some((active) => active.split(",")[0] === words);
  const { role } = recording.role(node, Infinity);
  const runs = role !== "down";
  const isAlone = has(`isolate ${target}`);
  const hasOwnCut =
    isAlone ||
    recording.faultsAt(Infinity).some((words) => /^cut /.test(words) && words.includes(target));
  return [
    ["Send", runs && { do: "send", via: target }],
    ["Receive", runs && { do: "receive", via: target }],
    ["Time out now", ["follower", "candidate"].includes(role) && { do: "time-out", target }],
    ["Isolate", !isAlone && cutOf(target)],
    ["Reconnect", hasOwnCut && { do: "reconnect", target }],
    runs ? ["Crash", { do: "kill", target }] : ["Restart", { do: "restart", target }],
    ["Cut power", !has(`power failure on ${target}`) && { do: "power-loss", target }],
    [
      "Cut power after its next vote",
      runs &&
        !has(`power failure after the vote of ${target}`) && {
          do: "power-loss-after-vote",
          target,
        },
    ],
    ["Take a snapshot", runs && { do: "snapshot", target }],
    ["Remove from the cluster", { do: "remove-node", target }],
  ];
}

// One direction of a link that holds messages.
export function actionsOfHeld(recording, { from, to, messages }) {
  const target = `${recording.name(from)}->${recording.name(to)}`;
  return [
    ["Deliver", messages.length > 0 && { do: "deliver", target }],
    ["Drop", messages.length > 0 && { do: "drop", target }],
    ["Release", { do: "release", target }],
  ];
}

export function actionsOfLink(recording, a, b) {
  const both = `${recording.name(a)}-${recording.name(b)}`;
  const names = new RegExp(
    `^cut (${both}|${recording.name(a)}->${recording.name(b)}|${recording.name(b)}->?${recording.name(a)})\\b`,
  );
  const isCut = (from, to) => recording.isCut(from, to, recording.end);
  const ofDirection = ([from, to]) => {
    const [target, words] = ["->", " → "].map(
      (arrow) => recording.name(from) + arrow + recording.name(to),
    );
    const held = recording.held.find((link) => link.from === from && link.to === to);
    const ofMessages =
      held === undefined ? [["Hold", { do: "hold", target }]] : actionsOfHeld(recording, held);
    return [["Cut", !isCut(from, to) && cutOf(target)], ...ofMessages].map(([label, step]) => [
      `${label} ${words}`,
      step,
    ]);
  };
  return [
    ["Cut both ways", !(isCut(a, b) && isCut(b, a)) && cutOf(both)],
    [
      "Repair",
      recording.faultsAt(Infinity).some((words) => names.test(words)) && {
        do: "reconnect",
        target: both,
      },
    ],
    ...ofDirection([a, b]),
    ...ofDirection([b, a]),
  ];
}
