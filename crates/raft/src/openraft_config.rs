//! The configuration of openraft.

use openraft::{Config, ConfigError, SnapshotPolicy};
use zonemq_bug_injection::{Limit, limit};
use zonemq_world::millis;

use crate::timing::{MAX_ROUND_TRIP, QUORUM_LEASE};

/// Returns the configuration. The reason for each value is given beside it.
pub(crate) fn raft_config() -> Result<Config, ConfigError> {
    let config = Config {
        cluster_name: "zonemq".to_owned(),
        // Heartbeats and elections have their own timers in `elections`.
        enable_tick: false,
        enable_elect: false,
        // The deadline for the answer to a heartbeat.
        heartbeat_interval: millis(MAX_ROUND_TRIP.get()),
        // The deadline for votes that openraft requests itself: after a bootstrap, and for a leadership transfer.
        election_timeout_min: millis(MAX_ROUND_TRIP.get()) + 1,
        // The lease of a leader in openraft, without which it accepts no writes.
        election_timeout_max: millis(QUORUM_LEASE.get()),
        // Otherwise, a restarted leader would run at once, before it knows whether its disk has lost entries or votes.
        enable_leader_restore: Some(false),
        // Snapshots are taken by size, not by number of entries: see `snapshot_schedule.rs`.
        snapshot_policy: SnapshotPolicy::Never,
        // The entries that are kept for followers that are slightly behind. Each may be a megabyte, and keeps its
        // segment.
        max_in_snapshot_log_to_keep: 64,
        // A node with a damaged log has fewer entries than it has acknowledged.
        allow_log_reversion: Some(true),
        install_snapshot_timeout: 60_000,
        max_payload_entries: limit(Limit::EntriesInAnAppend, 256) as u64,
        backoff: Some("100ms".to_owned()),
        ..Config::default()
    };
    config.validate()
}
