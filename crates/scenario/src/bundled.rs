//! The scenarios that are built into the program and selected by name.

/// Their names with their texts.
pub const BUNDLED: &[(&str, &str)] = &[
    ("smoke", include_str!("../scenarios/smoke.toml")),
    ("everything", include_str!("../scenarios/everything.toml")),
    (
        "applications",
        include_str!("../scenarios/applications.toml"),
    ),
    ("retention", include_str!("../scenarios/retention.toml")),
    ("leader-kill", include_str!("../scenarios/leader-kill.toml")),
    ("topics", include_str!("../scenarios/topics.toml")),
    ("fifo-topics", include_str!("../scenarios/fifo-topics.toml")),
    (
        "between-queues",
        include_str!("../scenarios/between-queues.toml"),
    ),
    (
        "one-busy-queue",
        include_str!("../scenarios/one-busy-queue.toml"),
    ),
    (
        "leader-restart",
        include_str!("../scenarios/leader-restart.toml"),
    ),
    (
        "leader-in-the-minority",
        include_str!("../scenarios/leader-in-the-minority.toml"),
    ),
    ("halves", include_str!("../scenarios/halves.toml")),
    ("one-way", include_str!("../scenarios/one-way.toml")),
    ("one-link", include_str!("../scenarios/one-link.toml")),
    ("bridge", include_str!("../scenarios/bridge.toml")),
    (
        "partial-partition",
        include_str!("../scenarios/partial-partition.toml"),
    ),
    ("all-apart", include_str!("../scenarios/all-apart.toml")),
    (
        "zone-power-loss",
        include_str!("../scenarios/zone-power-loss.toml"),
    ),
    (
        "power-loss-of-all",
        include_str!("../scenarios/power-loss-of-all.toml"),
    ),
    ("power-cuts", include_str!("../scenarios/power-cuts.toml")),
    ("slow-votes", include_str!("../scenarios/slow-votes.toml")),
    (
        "slow-election",
        include_str!("../scenarios/slow-election.toml"),
    ),
    ("far-apart", include_str!("../scenarios/far-apart.toml")),
    (
        "lost-response",
        include_str!("../scenarios/lost-response.toml"),
    ),
    (
        "failing-disks",
        include_str!("../scenarios/failing-disks.toml"),
    ),
    ("sync-calls", include_str!("../scenarios/sync-calls.toml")),
    ("bit-rot", include_str!("../scenarios/bit-rot.toml")),
    (
        "disk-replaced",
        include_str!("../scenarios/disk-replaced.toml"),
    ),
    ("disks-fill", include_str!("../scenarios/disks-fill.toml")),
    (
        "disk-rolled-back",
        include_str!("../scenarios/disk-rolled-back.toml"),
    ),
    (
        "node-replaced",
        include_str!("../scenarios/node-replaced.toml"),
    ),
    ("two-changes", include_str!("../scenarios/two-changes.toml")),
    (
        "joined-and-restarted",
        include_str!("../scenarios/joined-and-restarted.toml"),
    ),
    (
        "learner-behind",
        include_str!("../scenarios/learner-behind.toml"),
    ),
    (
        "three-to-five",
        include_str!("../scenarios/three-to-five.toml"),
    ),
    (
        "addresses-changed",
        include_str!("../scenarios/addresses-changed.toml"),
    ),
    (
        "old-addresses",
        include_str!("../scenarios/old-addresses.toml"),
    ),
    ("slow-leader", include_str!("../scenarios/slow-leader.toml")),
    ("stalled", include_str!("../scenarios/stalled.toml")),
    ("lossy", include_str!("../scenarios/lossy.toml")),
    (
        "leader-clock-ahead",
        include_str!("../scenarios/leader-clock-ahead.toml"),
    ),
    ("clocks", include_str!("../scenarios/clocks.toml")),
    (
        "rolling-restart",
        include_str!("../scenarios/rolling-restart.toml"),
    ),
    ("upgrade", include_str!("../scenarios/upgrade.toml")),
    ("swarm", include_str!("../scenarios/swarm.toml")),
];
