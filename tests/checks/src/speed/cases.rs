//! The cases of the benchmark. Each is one load on one server.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use zonemq_bench::{QueueKind, Workload};

/// The number of rounds, the durations and the sizes of a benchmark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scale {
    /// How often each case is measured. The result is the median.
    pub rounds: u32,
    /// The duration of each measurement.
    pub run: Duration,
    /// Number of long polls on an empty queue.
    pub idle_clients: usize,
    /// The duration of the idle cases.
    pub idle_run: Duration,
    /// Messages in the short and in the long backlog.
    pub backlogs: (u64, u64),
}

impl Scale {
    /// The scale for which the targets are defined.
    pub fn full() -> Scale {
        Scale {
            rounds: 3,
            run: Duration::from_secs(3),
            idle_clients: 10_000,
            // As long as one long poll, so each receiver sends exactly one request in this time.
            idle_run: Duration::from_secs(20),
            backlogs: (1_000, 1_000_000),
        }
    }

    /// A few seconds, which only show that the benchmark runs.
    pub fn quick() -> Scale {
        Scale {
            rounds: 1,
            // Long enough for a busy machine to complete some requests in each case.
            run: Duration::from_secs(1),
            idle_clients: 100,
            idle_run: Duration::from_millis(500),
            backlogs: (100, 1_000),
        }
    }
}

/// The server to which the clients connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    Reference,
    Leader,
    /// All clients use the same follower.
    Follower,
    /// Clients are spread over all nodes.
    AllNodes,
}

/// One load on one server.
#[derive(Clone, Debug)]
pub struct Case {
    /// The key of the case in records. Changing it prevents comparisons with earlier records.
    pub name: &'static str,
    pub subject: Subject,
    pub workload: Workload,
    pub clients: usize,
    /// Messages per send.
    pub batch: usize,
    /// Maximum number of messages per receive.
    pub receive_up_to: usize,
    pub kind: QueueKind,
    pub duration: Duration,
}

// Records call the reference server "yardstick".
pub(super) const REFERENCE_SEND_1: &str = "yardstick: 1 sends";
pub(super) const SEND_1: &str = "1 sends";
pub(super) const REFERENCE_SEND_64: &str = "yardstick: 64 send";
pub(super) const SEND_64: &str = "64 send";
pub(super) const SEND_64_FOLLOWER: &str = "64 send to a follower";
pub(super) const SEND_64_FIFO: &str = "64 send to 64 FIFO groups";
pub(super) const REFERENCE_SEND_256: &str = "yardstick: 256 send";
pub(super) const SEND_256: &str = "256 send";
pub(super) const REFERENCE_BATCH_64: &str = "yardstick: 64 send tens";
pub(super) const BATCH_64: &str = "64 send tens";
pub(super) const MIXED_64: &str = "32 send, 32 receive + delete";
/// Shown for comparison with the previous case. It has no target.
const MIXED_64_TENS: &str = "32 send, 32 take up to ten";
pub(super) const SHORT_BACKLOG: &str = "the same, short backlog";
pub(super) const LONG_BACKLOG: &str = "the same, long backlog";
pub(super) const IDLE_ONE: &str = "one waits";
pub(super) const IDLE_MANY: &str = "many wait";

/// Message groups of the FIFO case.
const FIFO_GROUPS: u32 = 64;
/// SQS's longest batch.
const BATCH: usize = 10;

impl Case {
    fn sends(name: &'static str, subject: Subject, clients: usize, scale: &Scale) -> Case {
        Case {
            name,
            subject,
            workload: Workload::Send,
            clients,
            batch: 1,
            receive_up_to: 1,
            kind: QueueKind::Standard,
            duration: scale.run,
        }
    }

    fn mixed(name: &'static str, standing: Option<u64>, scale: &Scale) -> Case {
        Case { workload: Workload::Mixed { standing }, ..Case::sends(name, Subject::Leader, 64, scale) }
    }

    fn waits(name: &'static str, clients: usize, duration: Duration) -> Case {
        Case {
            name,
            subject: Subject::AllNodes,
            workload: Workload::Wait,
            clients,
            batch: 1,
            receive_up_to: 1,
            kind: QueueKind::Standard,
            duration,
        }
    }
}

/// Idle long polls: one as the baseline, and then many.
pub fn idle(scale: &Scale) -> Vec<Case> {
    vec![Case::waits(IDLE_ONE, 1, scale.run), Case::waits(IDLE_MANY, scale.idle_clients, scale.idle_run)]
}

/// Each case follows the case that it is compared with, which usually runs on the reference server.
pub fn compared_with_reference(scale: &Scale) -> Vec<Case> {
    let sends = |name, subject, clients| Case::sends(name, subject, clients, scale);
    let tens = |name, subject| Case { batch: BATCH, ..sends(name, subject, 64) };
    vec![
        sends(REFERENCE_SEND_1, Subject::Reference, 1),
        sends(SEND_1, Subject::Leader, 1),
        sends(REFERENCE_SEND_64, Subject::Reference, 64),
        sends(SEND_64, Subject::Leader, 64),
        sends(SEND_64_FOLLOWER, Subject::Follower, 64),
        Case { kind: QueueKind::Fifo { groups: FIFO_GROUPS }, ..sends(SEND_64_FIFO, Subject::Leader, 64) },
        Case::mixed(MIXED_64, None, scale),
        Case { receive_up_to: BATCH, ..Case::mixed(MIXED_64_TENS, None, scale) },
        sends(REFERENCE_SEND_256, Subject::Reference, 256),
        sends(SEND_256, Subject::Leader, 256),
        tens(REFERENCE_BATCH_64, Subject::Reference),
        tens(BATCH_64, Subject::Leader),
    ]
}

/// The same load with a short and a long backlog, whose length stays constant.
pub fn backlogs(scale: &Scale) -> Vec<Case> {
    let (short, long) = scale.backlogs;
    vec![Case::mixed(SHORT_BACKLOG, Some(short), scale), Case::mixed(LONG_BACKLOG, Some(long), scale)]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn benchmark_cases_have_unique_names() {
        let scale = Scale::full();
        let all = [idle(&scale), compared_with_reference(&scale), backlogs(&scale)].concat();
        let names: BTreeSet<&str> = all.iter().map(|case| case.name).collect();
        assert_eq!(names.len(), all.len());
    }

    #[test]
    fn each_reference_server_case_is_followed_by_the_same_load_on_zonemq() {
        let cases = compared_with_reference(&Scale::full());
        for pair in cases.windows(2) {
            if let [reference, cluster] = pair
                && reference.subject == Subject::Reference
            {
                assert_eq!(reference.name, format!("yardstick: {}", cluster.name));
                assert_eq!(reference.clients, cluster.clients);
                assert_eq!(reference.batch, cluster.batch);
                assert_eq!(reference.workload, cluster.workload);
            }
        }
    }
}
