//! Coordinates the reaction to full disks and memory, through the leader of the cluster's own Raft group.
//!
//! The leader polls the status of the nodes that respond, and decides from their free space whether to refuse sends, to
//! stop replicating to a full follower, or to transfer its leadership (`space/decision.rs`). Followers poll the leader, and
//! copy its decision and the memory reports of all nodes. Nothing of this goes through the log, so it works when disks are
//! full.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use tokio::time::timeout;
use zonemq_admin::responses::DiskSpace;
use zonemq_raft::{Group, GroupId, Peers};

use super::enforcement::Enforcement;
use crate::cluster_query::inspection::Inspection;
use crate::leader::service::LeaderService;
use crate::space::decision::FreeSpace;
use crate::space::disk::{CHECK_PAUSES, DiskMonitor, LeaderDecision, check_pause};
use crate::space::memory::MemoryReports;

/// How long a round waits for the status of a node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The fields of a node's status that are needed here.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct Report {
    disk: DiskSpace,
    refuses_sends: bool,
    full_disks: Vec<u64>,
    hears_majority: Option<bool>,
    memory_reports: MemoryReports,
}

/// Exchanges reports for the cluster's own group, until the node stops.
pub(crate) fn exchange_reports(service: Arc<LeaderService>, peers: Peers) -> impl Future<Output = ()> + Send {
    let coordinator = Coordinator {
        me: service.group.me(),
        group: service.group.clone(),
        peers,
        disk_monitor: service.space.disk_monitor.clone(),
        service,
    };
    coordinator.run()
}

struct Coordinator {
    me: u64,
    group: Arc<Group>,
    peers: Peers,
    disk_monitor: DiskMonitor,
    service: Arc<LeaderService>,
}

impl Coordinator {
    async fn run(self) {
        let mut leadership = self.group.leadership();
        let mut disk = self.disk_monitor.disk.subscribe();
        let mut levels = self.service.space.memory.levels.subscribe();
        let mut record = LeaderRecord::default();
        loop {
            let leader = leadership.borrow_and_update().leader;
            let is_full = disk.borrow_and_update().is_full;
            let seen_levels = levels.borrow_and_update().clone();
            let pause = match leader {
                Some(leader) if leader == self.me => self.lead(&mut record).await,
                Some(leader) => {
                    record = LeaderRecord::default();
                    self.follow(leader).await
                }
                None => {
                    self.forget_refusals();
                    CHECK_PAUSES[0]
                }
            };
            tokio::select! {
                () = self.peers.ticks().sleep(pause) => {}
                () = self.disk_monitor.refresh.notified() => {}
                Ok(()) = leadership.changed() => {}
                Ok(_) = disk.wait_for(|disk| disk.is_full != is_full) => {}
                Ok(_) = levels.wait_for(|current| current.is_any_high() && *current != seen_levels) => {}
            }
        }
    }

    /// One round on the leader: queries the other nodes, decides, and enforces the decision. Returns the pause until the
    /// next round.
    async fn lead(&self, record: &mut LeaderRecord) -> Duration {
        let members = self.group.members();
        // Unresponsive nodes would only delay the decision. A new leader does not know yet which nodes respond.
        let is_new = record.disks.is_empty();
        let responds = |node: &u64| *node == self.me || self.group.answers(*node);
        let others = members.all().into_iter().filter(|node| *node != self.me);
        let others = others.filter(|node| is_new || responds(node));
        let responses = others.map(async |node| Some((node, self.ask(node).await?)));
        let mut reports: BTreeMap<u64, Report> = join_all(responses).await.into_iter().flatten().collect();
        self.collect_memory(&mut reports);
        let answering = members.all().into_iter();
        let answering = answering.filter(|node| reports.contains_key(node) || responds(node));
        let answering: Vec<u64> = answering.collect();
        record.disks.extend(reports.into_iter().map(|(node, it)| (node, it.disk)));
        record.disks.insert(self.me, self.disk_monitor.disk());
        record.disks.retain(|node, _| members.all().contains(node));

        let free_space = answering.into_iter().map(|node| {
            let disk = record.disks.get(&node);
            (node, disk.map_or(FreeSpace::Ample, |disk| FreeSpace::from(*disk)))
        });
        let free_space = free_space.collect();
        let plan = record.enforcement.run(&self.service, &self.peers, free_space, |_| true).await;
        if self.group.led_term().is_none() {
            return CHECK_PAUSES[1];
        }
        let refuses_sends = plan.refuses_sends;
        let has_paused_followers = !plan.paused.is_empty();
        let full = record.disks.iter().filter(|(_, disk)| disk.is_full);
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
        let pauses = record.disks.values().map(|disk| check_pause(*disk));
        pauses.min().unwrap_or(CHECK_PAUSES[0])
    }

    /// Stores the memory report of each node about itself. The last report of a silent node is kept for its return.
    fn collect_memory(&self, responses: &mut BTreeMap<u64, Report>) {
        let members = self.group.members().all();
        self.forget_refusals();
        let mut known = self.service.space.memory.reports.lock();
        known.retain(|node, _| members.contains(node) && !responses.contains_key(node));
        known.extend(responses.iter_mut().filter_map(|(node, it)| it.memory_reports.remove_entry(node)));
    }

    /// Forgets which queues other nodes refuse or slow down. Those lists count only while the nodes keep reporting them.
    fn forget_refusals(&self) {
        let mut known = self.service.space.memory.reports.lock();
        let others = known.iter_mut().filter(|(node, _)| **node != self.me);
        for (_, report) in others {
            report.refused.clear();
            report.slowed.clear();
        }
    }

    /// One round on a follower: queries the leader, and adopts its decision. Returns the pause until the next round.
    async fn follow(&self, leader: u64) -> Duration {
        let response = self.ask(leader).await;
        if let Some(report) = &response {
            self.copy_memory(report.memory_reports.clone());
            self.prepare_to_lead(&report.full_disks).await;
        } else {
            self.forget_refusals();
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

    fn copy_memory(&self, mut leader_reports: MemoryReports) {
        let mut known = self.service.space.memory.reports.lock();
        leader_reports.extend(known.remove_entry(&self.me));
        *known = leader_reports;
    }

    /// Pauses replication to the nodes with full disks, in case this node is the next leader. A new leader sends entries as
    /// soon as it is elected, while its first round of queries may take a second.
    async fn prepare_to_lead(&self, full_disks: &[u64]) {
        let members = self.group.members();
        let mut free_space: BTreeMap<u64, FreeSpace> = BTreeMap::new();
        for node in members.all() {
            let is_full = full_disks.contains(&node);
            let space = if is_full { FreeSpace::Full } else { FreeSpace::Ample };
            free_space.insert(node, space);
        }
        Enforcement::default().run(&self.service, &self.peers, free_space, |_| true).await;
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
    /// The disk space that each node has last reported.
    disks: BTreeMap<u64, DiskSpace>,
    enforcement: Enforcement,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_fields_are_read_from_a_status() {
        let status = r#"{"disk":{"free_bytes":7,"reserve_bytes":9,"is_full":true},"refuses_sends":true,
            "full_disks":[2],"memory_reports":{}}"#;
        let report: Report = serde_json::from_str(status).unwrap();
        assert!(report.disk.is_full && report.refuses_sends);
        assert_eq!(report.full_disks, [2]);
    }
}
