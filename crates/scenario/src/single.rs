//! Generates the scenarios `kind:NAME`, each with a single kind of fault.

use crate::kind::Kind;

/// Prefix of scenarios with a single kind of fault: `kind:kill`.
pub const PREFIX: &str = "kind:";

const RESTARTS_OF_N1: &str = r#"
[[fault]]
kind = "kill"
target = "n1"
at = 2.1
every = 3.0
lasts = 0.2
"#;

/// Settings for short log files, so that a full disk is noticed: disk space is allocated only for new log files.
const SHORT_LOG_FILES: &str = "
[store]
segment_bytes = 16384
";

/// A fault that adds a node first, because only nodes that joined can be removed.
const A_NODE_ADDED: &str = r#"
[[fault]]
kind = "node-added"
target = "leader"
at = 1.0
lasts = 0.1
amount = 2000000.0
"#;

/// A scenario in which one kind of fault happens repeatedly, usually to the leader.
pub fn of_kind(kind: Kind) -> String {
    // Only one node may lose durable data, and it reads its disk only at a start.
    let (target, extra_tables) = match kind {
        Kind::ReadError => ("n1", RESTARTS_OF_N1),
        Kind::DiskFull | Kind::SmallDisk => ("leader", SHORT_LOG_FILES),
        Kind::FailService => ("dynamodb", ""),
        Kind::NodeRemoved => ("leader", A_NODE_ADDED),
        _ if kind.hits_workers() => ("all", "\n[workers]\nwork_millis = 50\n"),
        _ if kind.destroys_durable_data() => ("n1", ""),
        _ => ("leader", ""),
    };
    // A torn write needs a power failure in the millisecond in which the write becomes durable, and a write that
    // spans two sectors.
    let (every, lasts, send_pause_millis) = match kind {
        Kind::TornPowerLoss => (0.7, 0.3, 5),
        _ => (3.0, 1.2, 20),
    };
    let (subject, load) = if kind.hits_workers() {
        ("workers meet", String::new())
    } else if kind == Kind::FailService {
        ("command meets", String::new())
    } else {
        let lanes = r#"lanes = ["standard", "fifo"]"#;
        let load = format!("{lanes}\nsenders = 3\nreceivers = 2\nsend_pause_millis = {send_pause_millis}");
        ("leader meets", format!("\n[workload]\n{load}\n"))
    };
    format!(
        r#"
teaches = "What a cluster does when its {subject} one kind of fault, {kind}, again and again."
{load}
[run]
seconds = 12

[[fault]]
kind = "{kind}"
target = "{target}"
at = 2.0
every = {every:.1}
lasts = {lasts}
{extra_tables}"#
    )
}
