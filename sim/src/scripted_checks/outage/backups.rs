//! The operator backs the cluster up during faults, and tries the backup on other machines. Then it tries the folder of
//! a node in the same way, or declares nodes destroyed that later return. The original must never notice any of them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use rand::RngExt;
use serde_json::json;
use tokio::sync::oneshot;
use zonemq_admin::diagnosis::RecoveryRequest;
use zonemq_faults::{LinkRule, Passage};
use zonemq_node::BackupReader;

use super::application::Received;
use super::move_task::MoveTask;
use super::recoveries::Recoveries;
use super::{NOTICED_WITHIN, Outage, ZONES};
use crate::cluster::{Copy, Crash, Host, HostIndex, Source};
use crate::script::Scripted;
use crate::scripted_checks::operator::{Operator, Request, sqs};
use crate::scripted_checks::recovery_session::recover;
use crate::world::SimRandom;

/// The number of attempts at a backup. Only the first `FAULTY_ATTEMPTS` meet faults.
const MAX_ATTEMPTS: usize = 4;
const FAULTY_ATTEMPTS: usize = 2;
/// Long enough for every node of a copy to call, and for the original to elect a leader.
const WATCHED_FOR: Duration = Duration::from_secs(6);
const STEP: Duration = Duration::from_millis(50);

/// Returns the violations.
pub(in crate::scripted_checks) fn check_backups(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "backups");
    let is_large = seed % 4 == 3;
    let queue_groups = random.draw(|rng| [0, 2, 3, 4][rng.random_range(usize::from(is_large)..4)]);
    let outage = Outage::begin(seed, random, 1 + u8::from(is_large), queue_groups)?;
    Ok(outage.judge(|outage| {
        let task = MoveTask::prepare(&mut outage.operator)?;
        outage.work_for(Duration::from_secs(1), true)?;
        if is_large && outage.random.draw(|rng| rng.random_bool(0.3)) {
            outage.operator.add_node(ZONES[0])?;
        }
        outage.send_for(3_000)?;
        let (file, acknowledged) = outage.back_up(task.as_ref())?;
        outage.operator.settle()?;
        let restored = outage.try_file(&file, task.as_ref())?;
        match seed % 4 {
            0 => outage.try_folder()?,
            1 => outage.let_destroyed_nodes_return()?,
            2 => outage.try_file_with_wrong_addresses(file)?,
            _ => {}
        }
        outage.follow_until_whole()?;
        let original = outage.check_messages()?;
        // A recovery may have lost messages of the original.
        let violation = compare(&original, &restored, &acknowledged, seed % 4 != 1);
        outage.violations.extend(violation);
        Ok(())
    }))
}

/// Nothing is deleted, so the original ends with every message. The copy needs those that were acknowledged before the
/// backup, each as often as the original, and none more often.
fn compare(
    original: &[Received],
    restored: &[Received],
    acknowledged: &BTreeSet<String>,
    is_original_complete: bool,
) -> Option<String> {
    let mut counts: BTreeMap<&Received, [usize; 2]> = BTreeMap::new();
    for (side, messages) in [original, restored].into_iter().enumerate() {
        for message in messages {
            counts.entry(message).or_default()[side] += 1;
        }
    }
    counts.into_iter().find_map(|((chain, body), [wanted, found])| {
        let is_wrong = (found > wanted && is_original_complete)
            || (found < wanted && acknowledged.contains(body) && (is_original_complete || found == 0));
        is_wrong.then(|| format!("backup: it has {body} for {chain} {found} times, and the original {wanted} times"))
    })
}

impl Outage {
    fn any_node(&self) -> HostIndex {
        HostIndex(self.random.draw(|rng| rng.random_range(0..self.operator.cluster.hosts.len())))
    }

    /// Returns the file, and the bodies that were acknowledged before it was begun.
    fn back_up(&mut self, task: Option<&MoveTask>) -> anyhow::Result<(Vec<u8>, BTreeSet<String>)> {
        for attempt in 0..MAX_ATTEMPTS {
            let node = self.any_node();
            let slow_node = self.any_node();
            let victim = self.any_node();
            let sender = task.and_then(|task| task.leader(&self.operator));
            let slow_node = sender.filter(|_| self.random.draw(|rng| rng.random_bool(0.7))).unwrap_or(slow_node);
            // The hardest case: the messages keep moving while the backup waits for the capture of their sender.
            let hardest = task
                .filter(|_| attempt == 0 && self.random.draw(|rng| rng.random_bool(0.5)))
                .and_then(|task| task.bystander(&self.operator).zip(sender));
            let (node, slow_node) = hardest.unwrap_or((node, slow_node));
            task.inspect(|task| task.start(&self.operator));
            let is_faulty = attempt < FAULTY_ATTEMPTS;
            // The leader on the node `slow_node` captures its state later than the others.
            let latency_millis = self.random.draw(|rng| rng.random_range(0..200)) * u64::from(is_faulty);
            self.operator.set_links(&[slow_node], LinkRule { latency_millis, ..LinkRule::default() });
            self.send_for(500)?;
            let acknowledged = self.application.acknowledged();
            let (to, mut file) = oneshot::channel();
            self.note(&format!(
                "a backup begins at {}; {} is {latency_millis} ms away",
                self.name(node),
                self.name(slow_node)
            ));
            let mut pending = self.operator.begin(node, Request::Backup(to));
            let may_stall = is_faulty && node != slow_node;
            if hardest.is_some() || (may_stall && self.random.draw(|rng| rng.random_bool(0.6))) {
                self.stall_link(node, slow_node)?;
            }
            self.send_for(1_500)?;
            if is_faulty {
                self.disturb(victim)?;
            }
            let response = loop {
                match pending.try_recv() {
                    Ok(response) => break response,
                    Err(_) => self.work_for(STEP, true)?,
                }
            };
            self.operator.set_links(&[slow_node], LinkRule::default());
            let checked = response.and_then(|_| {
                let file = file.try_recv()?;
                let mut reader = BackupReader::default();
                reader.check(&file)?;
                Ok(reader.finish().map(|_| file)?)
            });
            match checked {
                Ok(file) => return Ok((file, acknowledged)),
                Err(error) => self.note(&format!("the backup fails: {error:#}")),
            }
            self.work_for(NOTICED_WITHIN, true)?;
        }
        bail!("no backup succeeds, although the faults have ended")
    }

    /// Delays the capture on one node, while its group goes on exchanging messages with the others.
    fn stall_link(&mut self, from: HostIndex, to: HostIndex) -> anyhow::Result<()> {
        self.note(&format!("the link from {} to {} stalls", self.name(from), self.name(to)));
        let [from, to] = [from, to].map(|host| self.operator.cluster.host(host).ip);
        self.operator.cluster.fabric.set(from, to, LinkRule::passing(Passage::Held));
        // A stall of a second would make a new connection time out, and the backup would capture all groups anew.
        self.work_for(Duration::from_millis(800), true)?;
        self.operator.cluster.fabric.set(from, to, LinkRule::default());
        Ok(())
    }

    /// Kills a node or cuts it off for a moment, or does nothing.
    fn disturb(&mut self, host: HostIndex) -> anyhow::Result<()> {
        match self.random.draw(|rng| rng.random_range(0..3)) {
            0 => {
                self.note(&format!("{} is killed", self.name(host)));
                self.operator.cluster.crash(host, Crash::Process);
                self.send_for(2_000)?;
                self.operator.cluster.restart(host);
            }
            1 => {
                self.note(&format!("{} is cut off", self.name(host)));
                self.operator.set_links(&[host], LinkRule::passing(Passage::Held));
                self.send_for(4_000)?;
                self.operator.set_links(&[host], LinkRule::default());
            }
            _ => {}
        }
        Ok(())
    }

    /// Lets the operator work with the nodes of a copy, while those of the original run on.
    fn at_copy<T>(
        &mut self,
        hosts: &mut Vec<Host>,
        work: impl FnOnce(&mut Outage) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        // Each group of a copy continues from one replica.
        let copy_recoveries =
            Recoveries { continued: self.operator.groups().into_iter().collect(), ..Recoveries::default() };
        let original_recoveries = std::mem::replace(&mut self.recoveries, copy_recoveries);
        let operator = &mut self.operator;
        let kept = (std::mem::take(&mut operator.invariants), std::mem::take(&mut operator.gone));
        let contact = std::mem::replace(&mut operator.contact, HostIndex(0));
        std::mem::swap(&mut operator.cluster.hosts, hosts);
        let result = work(self);
        self.take_invariants();
        self.recoveries = original_recoveries;
        let operator = &mut self.operator;
        std::mem::swap(&mut operator.cluster.hosts, hosts);
        (operator.invariants, operator.gone) = kept;
        operator.contact = contact;
        result.context("in the copy")
    }

    fn shut_down(&mut self, mut copy: Vec<Host>) -> anyhow::Result<()> {
        self.at_copy(&mut copy, |outage| {
            let cluster = &mut outage.operator.cluster;
            cluster.indexes().for_each(|host| cluster.crash(host, Crash::ForGood));
            Ok(())
        })
    }

    /// Restores the file on one node or on three, and returns the messages there.
    fn try_file(&mut self, file: &[u8], task: Option<&MoveTask>) -> anyhow::Result<Vec<Received>> {
        let nodes: Vec<u64> = (1..=self.random.draw(|rng| [1, 1, 3][rng.random_range(0..3)])).collect();
        self.note(&format!("the file is restored on the nodes {nodes:?}"));
        let copy = Copy { source: Source::File(file.to_vec()), nodes, names_original: false };
        let mut copy = self.operator.cluster.start_beside("file", copy);
        let received = self.at_copy(&mut copy, |outage| {
            let size = outage.operator.cluster.hosts.len();
            outage.operator.wait_for("all nodes vote", |it| it.cluster.voters().len() == size && it.is_settled())?;
            if let Some(task) = task {
                let violation = task.check(&mut outage.operator)?;
                outage.violations.extend(violation);
            }
            outage.application.drain(&mut outage.operator)
        })?;
        self.shut_down(copy)?;
        Ok(received)
    }

    /// Restores the file with the original's addresses in its member list, so that the copy calls the original's nodes.
    /// Meanwhile the original node with the copy's id is stopped, and another one loses its disk.
    fn try_file_with_wrong_addresses(&mut self, file: Vec<u8>) -> anyhow::Result<()> {
        self.stop_for_a_copy(HostIndex(0))?;
        self.note("the file is restored, with the addresses of the original in the member list");
        let copy = Copy { source: Source::File(file), nodes: vec![1], names_original: true };
        let copy = self.operator.cluster.start_beside("mistake", copy);
        self.watch_original(HostIndex(0))?;
        self.note("the disk of n3 is replaced");
        let id_at = |it: &Outage, host| it.operator.cluster.group(host)?.read(|it| it.access_keys().cluster_id());
        self.wipe(HostIndex(2));
        self.operator.cluster.restart(HostIndex(2));
        self.operator.pass(WATCHED_FOR)?;
        if id_at(self, HostIndex(2)).is_some_and(|id| Some(id) != id_at(self, HostIndex(1))) {
            self.violations.push("isolation: n3 has joined the copy".to_owned());
            bail!("two histories have met");
        }
        self.shut_down(copy)?;
        self.operator.cluster.restart(HostIndex(0));
        self.operator.settle()
    }

    /// Restores the folder of a node on other addresses, alone or with empty nodes, and recovers that copy.
    fn try_folder(&mut self) -> anyhow::Result<()> {
        self.operator.settle()?;
        let host = self.any_node();
        self.operator.cluster.crash(host, Crash::Process);
        let id = self.operator.cluster.host(host).id;
        let folder = self.operator.disk(host).durable();
        self.operator.cluster.restart(host);
        self.send_for(2_000)?;
        self.stop_for_a_copy(host)?;
        let mut nodes = vec![id];
        let count = self.random.draw(|rng| rng.random_range(0..3));
        nodes.extend((1..=3).filter(|other| *other != id).take(count));
        self.note(&format!("the folder of n{id} is restored beside the original, with the nodes {nodes:?}"));
        let destroyed = (1..=3).filter(|id| !nodes.contains(id)).collect();
        let copy = Copy { source: Source::Folder(id, folder), nodes, names_original: false };
        let mut copy = self.operator.cluster.start_beside("folder", copy);
        self.watch_original(host)?;
        let request = RecoveryRequest { destroyed, ..RecoveryRequest::default() };
        self.at_copy(&mut copy, |outage| {
            let end = outage.operator.now() + Duration::from_secs(30);
            loop {
                let recovered = recover(&mut outage.operator, HostIndex(0), &request, |it, _| {
                    ensure!(it.now() < end, "the recovery does not end");
                    Ok(())
                });
                let recovered = recovered.map_err(|error| anyhow::anyhow!("{error}"))?;
                if !recovered.was_needless || recovered.diagnosis.outages().next().is_none() {
                    break;
                }
                // The nodes are still starting.
                ensure!(outage.operator.now() < end, "the copy does not serve");
                outage.operator.pass(Duration::from_millis(300))?;
            }
            // A recovery breaks Raft's invariants once.
            drop(std::mem::take(&mut outage.operator.invariants));
            outage.send_and_restart_one()
        })?;
        self.watch_original(host)?;
        self.shut_down(copy)?;
        self.operator.cluster.restart(host);
        self.operator.settle()
    }

    /// Restarts a node of the copy, which then reads the old addresses again. The copy must still serve requests.
    fn send_and_restart_one(&mut self) -> anyhow::Result<()> {
        let host = self.any_node();
        let pause = self.random.draw(|rng| rng.random_range(0..2_000));
        self.operator.pass(Duration::from_millis(pause))?;
        self.operator.restart(&[host], Duration::ZERO)?;
        self.operator.wait_for("the node runs again", |it| it.cluster.group(host).is_some())?;
        self.operator.until_served(|| sqs("CreateQueue", "only-in-the-copy", json!({}))).map(drop)
    }

    /// Stops a node of the original. While it is stopped, the others could mistake a copy with its id for it.
    fn stop_for_a_copy(&mut self, host: HostIndex) -> anyhow::Result<()> {
        self.operator.settle()?;
        self.operator.cluster.crash(host, Crash::Process);
        self.note(&format!("{} is stopped", self.name(host)));
        self.operator.pass(Duration::from_secs(1))
    }

    /// Fails if a node of the original hears from the one that is stopped.
    fn watch_original(&mut self, stopped: HostIndex) -> anyhow::Result<()> {
        let id = self.operator.cluster.host(stopped).id;
        let end = self.operator.now() + WATCHED_FOR;
        while self.operator.now() < end {
            self.work_for(STEP, true)?;
            let replicas = self.operator.cluster.replicas();
            if let Some((host, _)) = replicas.iter().find(|(_, it)| it.answers(id)) {
                self.violations.push(format!("isolation: {} has taken a copy for n{id}", self.name(*host)));
                bail!("two histories have met");
            }
        }
        Ok(())
    }

    /// Two of three nodes are declared destroyed, and learn of their removal. Later they start again while the survivor
    /// is stopped, and must still not serve.
    fn let_destroyed_nodes_return(&mut self) -> anyhow::Result<()> {
        self.operator.settle()?;
        let survivor = self.any_node();
        let destroyed = self.operator.cluster.others(survivor);
        for host in &destroyed {
            self.operator.cluster.crash(*host, Crash::Process);
            self.operator.gone.insert(*host);
            self.note(&format!("{} fails, and keeps its data", self.name(*host)));
        }
        self.record_survivors()?;
        self.follow_one_step()?;
        self.operator.pass(NOTICED_WITHIN)?;
        self.take_invariants();
        self.operator.restart(&destroyed, Duration::ZERO)?;
        let have_ended = |it: &Operator| destroyed.iter().all(|host| !it.cluster.host(*host).is_up);
        self.operator.wait_for("the removed nodes stop", have_ended)?;
        self.operator.cluster.crash(survivor, Crash::Process);
        self.note("the removed nodes start again while the survivor is stopped");
        self.operator.restart(&destroyed, Duration::ZERO)?;
        self.operator.pass(NOTICED_WITHIN)?;
        let request = Request::Sqs("CreateQueue", json!({"QueueName": "lost"}));
        if self.operator.ask(destroyed[0], request)?.is_ok() {
            self.violations.push("durability: removed nodes have acknowledged a request".to_owned());
        }
        // Their logs belong to the time before the recovery.
        drop(std::mem::take(&mut self.operator.invariants));
        self.operator.cluster.restart(survivor);
        self.operator.pass(NOTICED_WITHIN)
    }
}
