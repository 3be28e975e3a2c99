//! Lets followers overwrite committed entries, as figure 2 of the paper prescribes when a leader lacks them.
//!
//! Only a vote that ignores the logs elects such a leader. A node of zonemq assumes that all entries up to its commit
//! index match the leader's, and would keep them. But it forgets that index in a restart. So the lesson restarts the
//! node before the leader's entries reach it, and says so.

use std::collections::BTreeSet;
use std::time::Duration;

use zonemq_scenario::Kind;

use super::controls::MOMENT;
use super::faults::{Faults, HostFault};
use crate::cluster::{Cluster, HostIndex};

/// The restarts of a lesson that no step has asked for.
#[derive(Debug, Default)]
pub(super) struct Overwriting {
    /// Each node with the term of the leader for which it was restarted. Restarting it again is useless, because a
    /// commit index in a snapshot survives restarts.
    done: BTreeSet<(HostIndex, u64)>,
    /// The nodes that are down, each with the time of its start.
    down: Vec<(HostIndex, Duration)>,
    /// The names of the nodes whose restarts no step has reported yet.
    unreported: Vec<String>,
}

impl Overwriting {
    /// Restarts the followers that would keep an entry which the leader lacks. Call this before each step of the
    /// simulation.
    pub(super) fn observe(&mut self, cluster: &mut Cluster, faults: &mut Faults) {
        let now = cluster.now();
        for (host, _) in self.down.extract_if(.., |(_, until)| *until <= now) {
            faults.end(cluster, |it| it == HostFault::new(Kind::Kill, host));
        }
        let leaders = cluster.indexes().filter_map(|host| {
            let group = cluster.group(host)?;
            Some((group.led_term()?, host, group))
        });
        let Some((term, leader, log)) = leaders.max_by_key(|(term, ..)| *term) else {
            return;
        };
        let would_keep = |host: &HostIndex| {
            cluster.group(*host).is_some_and(|follower| {
                let status = follower.status();
                let index = status.committed_index.min(status.last_log_index);
                index > follower.purged_index().max(log.purged_index())
                    && status.vote_term <= term
                    && follower.term_at(index) != log.term_at(index)
                    && !faults.any(|fault| fault.cuts(leader, *host))
            })
        };
        let hosts: Vec<HostIndex> = cluster.indexes().filter(would_keep).collect();
        for host in hosts {
            if self.done.insert((host, term)) {
                faults.begin(HostFault::new(Kind::Kill, host), cluster);
                self.down.push((host, now + MOMENT));
                self.unreported.push(cluster.host(host).name.clone());
            }
        }
    }

    /// A sentence about the restarts since the last call, if there were any.
    pub(super) fn take_restart_report(&mut self) -> Option<String> {
        let names = std::mem::take(&mut self.unreported).join(" and ");
        (!names.is_empty()).then(|| {
            format!("The simulator restarted {names}, because a running zonemq never overwrites a committed entry.")
        })
    }
}
