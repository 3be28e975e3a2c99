//! The scenarios that are built into the program and selected by name.

macro_rules! files {
    ($($name:literal)+) => {
        &[$(($name, include_str!(concat!("../scenarios/", $name, ".toml")))),+]
    };
}

/// The name and the text of each bundled scenario.
pub const BUNDLED: &[(&str, &str)] = files! {
    "smoke" "everything" "applications" "retention" "leader-kill" "topics" "fifo-topics" "between-queues"
    "one-busy-queue" "leader-restart" "leader-in-the-minority" "halves" "one-way" "firewall" "one-link" "bridge"
    "partial-partition" "all-apart" "zone-power-loss" "power-loss-of-all" "power-cuts" "slow-votes" "slow-election"
    "far-apart" "lost-response" "failing-disks" "sync-calls" "bit-rot" "disk-replaced" "disks-fill"
    "disk-rolled-back" "node-replaced" "two-changes" "joined-and-restarted" "learner-behind" "three-to-five"
    "addresses-changed" "old-addresses" "slow-leader" "stalled" "lossy" "leader-clock-ahead" "clocks"
    "slow-zone" "rolling-restart" "upgrade" "disk-damaged" "disk-damaged-unmarked" "memory-fills" "small-node"
    "overload" "overload-in-groups" "given-up" "applications-upgraded" "swarm" "zone-loss" "stopped-workers"
    "retry-storm" "short-visibility" "poison-in-a-group" "slow-subscriber" "noisy-tenant" "flaky-work"
    "database-outage"
};

/// The scenarios with which to begin an experiment. Most of the others keep a bug of zonemq from coming back.
pub const FOR_USERS: [&str; 16] = [
    "zone-loss",
    "stopped-workers",
    "retry-storm",
    "short-visibility",
    "poison-in-a-group",
    "slow-subscriber",
    "noisy-tenant",
    "flaky-work",
    "database-outage",
    "smoke",
    "leader-kill",
    "leader-in-the-minority",
    "slow-zone",
    "rolling-restart",
    "zone-power-loss",
    "power-loss-of-all",
];
