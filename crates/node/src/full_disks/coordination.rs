//! Exchanges reports on free space: the leader queries all nodes and decides, and followers query the leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use tokio::time::{Instant, sleep, timeout};
use zonemq_admin::responses::DiskSpace;
use zonemq_raft::{Group, GroupId, Peers};

use crate::cluster_query::inspection::Inspection;
use crate::disk_space::decision::{Decision, FreeSpace, decide, pausable_followers};
use crate::disk_space::monitor::{CHECK_PAUSES, DiskMonitor, LeaderDecision, check_pause};

/// A node that does not respond in time is queried again in the next round.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed transfer of leadership: each attempt interrupts clients.
pub(super) const HAND_OVER_PAUSE: Duration = Duration::from_secs(10);

/// The fields of a node's status that are needed here. Releases that do not report disks omit them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
struct Report {
    disk: Option<DiskSpace>,
    #[serde(default)]
    refuses_sends: bool,
    #[serde(default)]
    full_disks: Vec<u64>,
    hears_majority: Option<bool>,
}

/// Exchanges reports on behalf of node `me`, until the node stops.
pub(crate) fn exchange_reports(
    me: u64,
    group: &Arc<Group>,
    peers: &Peers,
    disk_monitor: &DiskMonitor,
) -> impl Future<Output = ()> + Send + use<> {
    let coordinator = Coordinator {
        me,
        group: group.clone(),
        peers: peers.clone(),
        disk_monitor: disk_monitor.clone(),
    };
    coordinator.run()
}

struct Coordinator {
    me: u64,
    group: Arc<Group>,
    peers: Peers,
    disk_monitor: DiskMonitor,
}

impl Coordinator {
    async fn run(self) {
        let mut leadership = self.group.leadership();
        let mut disk = self.disk_monitor.disk.subscribe();
        let mut lead = LeaderRecord::default();
        loop {
            let leader = leadership.borrow_and_update().leader;
            let is_full = disk.borrow_and_update().is_full;
            let pause = match leader {
                Some(leader) if leader == self.me => self.lead(&mut lead).await,
                Some(leader) => {
                    lead = LeaderRecord::default();
                    self.follow(leader).await
                }
                None => CHECK_PAUSES[0],
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.disk_monitor.refresh.notified() => {}
                Ok(()) = leadership.changed() => {}
                Ok(_) = disk.wait_for(|disk| disk.is_full != is_full) => {}
            }
        }
    }

    /// Queries all other nodes, and decides. Returns how long the decision is valid.
    async fn lead(&self, lead: &mut LeaderRecord) -> Duration {
        let members = self.group.members();
        // Unresponsive nodes would only delay the decision. A new leader does not know yet which nodes respond.
        let is_new = lead.disks.is_empty();
        let answers = |node: &u64| *node == self.me || self.group.answers(*node);
        let others = members.all().into_iter().filter(|node| *node != self.me);
        let others = others.filter(|node| is_new || answers(node));
        let responses = others.map(async |node| Some((node, self.ask(node).await?.disk?)));
        let reports: BTreeMap<u64, DiskSpace> =
            join_all(responses).await.into_iter().flatten().collect();
        let answering = members.all().into_iter();
        let answering = answering.filter(|node| reports.contains_key(node) || answers(node));
        let answering: Vec<u64> = answering.collect();
        lead.disks.extend(reports);
        lead.disks.insert(self.me, self.disk_monitor.disk());
        lead.disks.retain(|node, _| members.all().contains(node));

        let free_space = answering.into_iter().map(|node| {
            let disk = lead.disks.get(&node);
            (
                node,
                disk.map_or(FreeSpace::Ample, |disk| FreeSpace::from(*disk)),
            )
        });
        let free_space = free_space.collect();
        let durable = self.group.durable_indexes().into_iter().collect();
        let paused = pausable_followers(self.me, &members, &free_space, &durable);
        let has_paused_followers = !paused.is_empty();
        self.peers.pause_entries_to(&paused, GroupId::CLUSTER);
        let refuses_sends = match decide(self.me, &members, &free_space) {
            Decision::AcceptSends => false,
            Decision::RefuseSends => true,
            Decision::HandOver(able) => {
                if lead.may_hand_over() {
                    tracing::info!(
                        "the disk of this node is full: handing over leadership to a node with free space"
                    );
                    if self.group.hand_over_to(|node| able.contains(&node)).await {
                        return Duration::ZERO;
                    }
                    lead.handed_over = Some(Instant::now());
                }
                true
            }
        };
        let full = lead.disks.iter().filter(|(_, disk)| disk.is_full);
        let decision = LeaderDecision {
            refuses_sends,
            full_disks: full.map(|(node, _)| *node).collect(),
            leader_hears_majority: None,
            has_paused_followers,
        };
        let before = self.disk_monitor.decision.send_replace(decision);
        if before.refuses_sends != refuses_sends {
            if refuses_sends {
                tracing::warn!("{}", self.disk_monitor.rejection_message());
            } else {
                tracing::info!("sends are accepted again");
            }
        }
        let looks = lead.disks.values().map(|disk| check_pause(*disk));
        looks.min().unwrap_or(CHECK_PAUSES[0])
    }

    /// Applies the leader's decision.
    async fn follow(&self, leader: u64) -> Duration {
        let response = self.ask(leader).await;
        if let Some(report) = &response {
            self.prepare_to_lead(&report.full_disks);
        }
        self.disk_monitor.decision.send_modify(|decision| {
            if let Some(report) = response {
                decision.refuses_sends = report.refuses_sends;
                decision.full_disks = report.full_disks;
                decision.leader_hears_majority = report.hears_majority;
            } else {
                decision.leader_hears_majority = None;
            }
            decision.has_paused_followers = false;
        });
        CHECK_PAUSES[0]
    }

    /// Pauses entries to followers with full disks, in case this node is the next leader. It sends entries as soon as it
    /// is elected, and its own queries may take a second.
    fn prepare_to_lead(&self, full_disks: &[u64]) {
        let members = self.group.members();
        let mut free_space: BTreeMap<u64, FreeSpace> = BTreeMap::new();
        for node in members.all() {
            let is_full = full_disks.contains(&node);
            let space = if is_full {
                FreeSpace::Full
            } else {
                FreeSpace::Ample
            };
            free_space.insert(node, space);
        }
        let paused = pausable_followers(self.me, &members, &free_space, &BTreeMap::new());
        self.peers.pause_entries_to(&paused, GroupId::CLUSTER);
    }

    async fn ask(&self, node: u64) -> Option<Report> {
        let question = serde_json::to_vec(&Inspection::Status).ok()?;
        let answer = self.peers.inspect(node, GroupId::CLUSTER, question.into());
        let answer = timeout(RESPONSE_TIMEOUT, answer).await.ok()?.ok()?;
        serde_json::from_slice(&answer).ok()
    }
}

/// State of a leader between rounds.
#[derive(Debug, Default)]
struct LeaderRecord {
    /// The last report of each node.
    disks: BTreeMap<u64, DiskSpace>,
    /// The last failed transfer of leadership.
    handed_over: Option<Instant>,
}

impl LeaderRecord {
    fn may_hand_over(&self) -> bool {
        self.handed_over
            .is_none_or(|at| at.elapsed() >= HAND_OVER_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_of_an_older_release_is_parsed_without_disk_fields() {
        let old = r#"{"cluster":"c","id":2,"role":"leader","hears_majority":true,"rules":7}"#;
        let report: Report = serde_json::from_str(old).unwrap();
        let expected = Report {
            hears_majority: Some(true),
            ..Report::default()
        };
        assert_eq!(report, expected);
        let new = r#"{"disk":{"free_bytes":7,"reserve_bytes":9,"is_full":true},"refuses_sends":true,"full_disks":[2]}"#;
        let report: Report = serde_json::from_str(new).unwrap();
        assert!(report.disk.is_some_and(|disk| disk.is_full) && report.refuses_sends);
        assert_eq!(report.full_disks, [2]);
    }
}
