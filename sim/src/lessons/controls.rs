//! Steps that control by hand what timers and the network usually decide: time-outs, single messages, snapshots.

use std::time::Duration;

use zonemq_admin::requests::MemberChange;
use zonemq_bug_injection::{are_election_timers_stopped, set_election_timers_stopped};
use zonemq_lessons::{Control, HeldLink};
use zonemq_raft::RaftMessage;
use zonemq_recording::{Fault as RecordedFault, FaultEffect, Recording, micros};
use zonemq_scenario::{Kind, Links, Target};
use zonemq_world::World;

use super::actions::{FAULT_SHOWN, Performed};
use super::faults::HostFault;
use super::nodes::wait_for;
use super::runner::LessonRunner;
use crate::cluster::HostIndex;
use crate::script::Scripted;
use crate::world::{Gates, Link};

/// The length of a step while messages are held: enough for an answer, and short enough that a round of an election
/// lasts for many steps.
pub(super) const MOMENT: Duration = Duration::from_millis(10);
/// Time for one round of an election.
const ROUND: Duration = Duration::from_millis(200);

/// A leader keeps the entries that it is sending, until the connection to a silent follower has timed out.
const PURGE_WITHIN: Duration = Duration::from_secs(5);

/// A node writes the end mark of its log in the background, and notices the loss only of entries before that mark.
const END_MARKED_WITHIN: Duration = Duration::from_millis(200);
/// A file is cut this many bytes after the end of its data, which may lack the zeros at the end of a write.
const CUT_OFFSET_BYTES: u64 = 16;

/// A new voter must first keep up with the leader for five seconds, and a leader must hand over.
const REMOVED_WITHIN: Duration = Duration::from_secs(15);

/// The times during which the election timers stood still.
#[derive(Debug, Default)]
pub(super) struct Timers(Vec<(Duration, Option<Duration>)>);

impl Timers {
    pub(super) fn set_stopped(&mut self, are_stopped: bool, now: Duration) {
        match self.0.last_mut() {
            _ if are_stopped == are_election_timers_stopped() => {}
            Some((_, end)) if !are_stopped => *end = Some(now),
            _ => self.0.push((now, None)),
        }
        set_election_timers_stopped(are_stopped);
    }

    /// Adds these times as faults to a recording that begins at `start`.
    pub(super) fn add_to(&self, recording: &mut Recording, start: Duration) {
        let at = |time: Duration| micros(time.saturating_sub(start));
        let shown = self.0.iter().filter(|(_, to)| to.is_none_or(|to| to >= start));
        recording.faults.extend(shown.map(|(from, to)| RecordedFault {
            words: "stop timers".to_owned(),
            cut: Vec::new(),
            effect: Some(FaultEffect::StopTimers),
            from: at(*from),
            to: to.map(at),
        }));
    }
}

impl LessonRunner {
    pub(super) fn control(&mut self, control: &Control) -> anyhow::Result<Performed> {
        let now = self.now();
        let sentences = match control {
            Control::TimeOut { who } => return self.time_out(who),
            Control::Snapshot { who } => return self.take_snapshots(who),
            Control::TruncateLog { who } => return self.truncate_logs(who),
            Control::RemoveNode { who } => return self.remove(who),
            Control::StopTimers => {
                self.timers.set_stopped(true, now);
                "no node starts an election by itself any more."
            }
            Control::StartTimers => {
                self.timers.set_stopped(false, now);
                return Ok(Performed::Done);
            }
            Control::Hold { links, only_entries } => {
                for (from, to) in self.directions(links) {
                    self.gates.hold(self.link(from, to), *only_entries);
                }
                if *only_entries {
                    "entries wait from now on."
                } else {
                    "votes, entries and their replies wait from now on."
                }
            }
            Control::Deliver(links) => {
                return Ok(self.next_messages(links, Gates::deliver, "arrives"));
            }
            Control::Drop(links) => {
                return Ok(self.next_messages(links, Gates::drop_next, "is lost"));
            }
            Control::Release(links) => {
                for (from, to) in self.directions(links) {
                    self.gates.release(self.link(from, to));
                }
                return Ok(Performed::Done);
            }
            Control::Repair(links) => {
                let directions = self.directions(links);
                self.faults.end(&mut self.cluster, |effect| {
                    effect.peer.is_some() && directions.iter().any(|(from, to)| effect.cuts(*from, *to))
                });
                return Ok(Performed::Done);
            }
        };
        Ok(Performed::Described(sentences.to_owned()))
    }

    /// The senders and receivers of a target.
    fn directions(&self, links: &Links) -> Vec<(HostIndex, HostIndex)> {
        let (one, other) = match links {
            Links::Of(target) => (target, &Target::All),
            Links::OneWay(one, other) | Links::BothWays(one, other) => (one, other),
        };
        let mut pairs = Vec::new();
        for from in self.resolve(one) {
            for to in self.resolve(other).into_iter().filter(|to| *to != from) {
                pairs.push((from, to));
                pairs.extend((!matches!(links, Links::OneWay(..))).then_some((to, from)));
            }
        }
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    fn link(&self, from: HostIndex, to: HostIndex) -> Link {
        (self.cluster.host(from).ip, self.cluster.host(to).ip)
    }

    fn next_messages(&self, links: &Links, take: fn(&Gates, Link) -> Option<RaftMessage>, result: &str) -> Performed {
        let name = |host| &self.cluster.host(host).name;
        let sentences = self.directions(links).into_iter().filter_map(|(from, to)| {
            if self.faults.any(|fault| fault.cuts(from, to)) {
                return Some(format!("the link from {} to {} is cut", name(from), name(to)));
            }
            let message = take(&self.gates, self.link(from, to))?;
            Some(format!("the {} from {} to {} {result}", self.describe(message), name(from), name(to)))
        });
        match sentences.collect::<Vec<_>>() {
            sentences if sentences.is_empty() => Performed::Failed("no message waits there.".to_owned()),
            sentences => Performed::Described(sentences.join("; ") + "."),
        }
    }

    /// A message in words, with the numbers that its entries have in the replay.
    fn describe(&self, mut message: RaftMessage) -> String {
        if let RaftMessage::Entries { first, last } = &mut message {
            // An append can begin with hidden entries.
            *first = self.invariants.number(*first).max(1);
            *last = self.invariants.number(*last);
        }
        message.to_string()
    }

    /// The links that hold messages now.
    pub(super) fn held(&self) -> Vec<HeldLink> {
        let name = |ip| Some(self.cluster.hosts.iter().find(|host| host.ip == ip)?.name.clone());
        let held = self.gates.waiting().into_iter().filter_map(|((from, to), messages)| {
            let messages = messages.iter().map(|it| self.describe(*it)).collect();
            Some(HeldLink { from: name(from)?, to: name(to)?, messages })
        });
        held.collect()
    }

    fn time_out(&mut self, who: &Target) -> anyhow::Result<Performed> {
        let voters = self.cluster.voters();
        let groups = self.resolve(who).into_iter().filter_map(|host| self.cluster.group(host));
        let followers = groups.filter(|group| group.led_term().is_none() && voters.contains(&group.me()));
        let followers: Vec<_> = followers.collect();
        if followers.is_empty() {
            return Ok(Performed::Failed("only a running follower with a vote has an election timer.".to_owned()));
        }
        let statuses = self.cluster.indexes().filter_map(|host| self.cluster.status(host));
        let latest = statuses.map(|status| status.vote_term).max().unwrap_or(0);
        let behind: Vec<_> = followers.iter().filter(|group| group.status().vote_term < latest).collect();
        for group in &followers {
            group.time_out();
        }
        if self.gates.is_holding_votes() {
            return Ok(Performed::Done);
        }
        // In its first round, a node that has missed an election only learns the term.
        if !behind.is_empty() {
            self.pass(ROUND)?;
            for group in behind {
                group.time_out();
            }
        }
        self.pass(ROUND)?;
        Ok(Performed::Done)
    }

    fn take_snapshots(&mut self, who: &Target) -> anyhow::Result<Performed> {
        let mut sentences = Vec::new();
        for host in self.resolve(who) {
            let Some(group) = self.cluster.group(host) else {
                continue;
            };
            let applied = group.applied_index();
            wait_for(self, group.take_snapshot())?;
            self.until(FAULT_SHOWN, |_| group.status().snapshot_index >= applied)?;
            wait_for(self, group.purge_log())?;
            self.until(PURGE_WITHIN, |_| group.purged_index() >= applied)?;
            let name = &self.cluster.host(host).name;
            let snapshot = group.status().snapshot_index;
            let last = self.invariants.number(snapshot);
            sentences.push(if group.purged_index() >= snapshot {
                format!("{name} has replaced its log up to entry {last} by a snapshot")
            } else {
                format!("{name} has a snapshot up to entry {last}, but keeps the entries that it is sending")
            });
        }
        Ok(if sentences.is_empty() {
            Performed::Failed("only a running node takes a snapshot.".to_owned())
        } else {
            Performed::Described(sentences.join("; ") + ".")
        })
    }

    /// Remembers where each log ends before a send. [`Control::TruncateLog`] cuts the log just after that place.
    pub(super) fn note_log_ends(&mut self) {
        let end_of = |host| Some((host, self.cluster.host(host).world.disk().log_end()?));
        self.log_ends = self.cluster.indexes().filter_map(end_of).collect();
    }

    fn truncate_logs(&mut self, who: &Target) -> anyhow::Result<Performed> {
        self.pass(END_MARKED_WITHIN)?;
        let cut_of = |host: HostIndex| {
            self.cluster.group(host)?;
            let (path, end) = self.cluster.host(host).world.disk().log_end()?;
            let (earlier_path, earlier) = self.log_ends.get(&host)?;
            let length = earlier + CUT_OFFSET_BYTES;
            (path == *earlier_path && length < end).then_some((host, path, length))
        };
        let cuts: Vec<_> = self.resolve(who).into_iter().filter_map(cut_of).collect();
        if cuts.is_empty() {
            let why = "this needs a running node whose log file has grown since the last send began.";
            return Ok(Performed::Failed(why.to_owned()));
        }
        if !self.survives_damage_of(cuts.iter().map(|(host, ..)| *host)) {
            let why =
                "no cluster survives the damage of most of its logs, so a script truncates only those of a minority.";
            return Ok(Performed::Failed(why.to_owned()));
        }
        for (host, path, length) in cuts {
            self.faults.begin(HostFault::new(Kind::FileTruncated, host), &mut self.cluster);
            self.cluster.host(host).world.disk().truncate(&path, length);
            self.truncated.insert(host);
        }
        self.pass(MOMENT)?;
        self.faults.end(&mut self.cluster, |it| it.kind == Kind::FileTruncated);
        self.pass(FAULT_SHOWN)?;
        Ok(Performed::Done)
    }

    fn remove(&mut self, who: &Target) -> anyhow::Result<Performed> {
        let Some(id) = self.resolve(who).first().map(|host| self.cluster.host(*host).id) else {
            return Ok(Performed::no_target());
        };
        if let refused @ Performed::Failed(_) = self.change_members(id, MemberChange::Remove { node: id })? {
            return Ok(refused);
        }
        let is_member = |runner: &LessonRunner| {
            let leader = runner.cluster.leader().and_then(|host| runner.cluster.group(host));
            leader.is_none_or(|group| group.members().all().contains(&id))
        };
        if !self.until(REMOVED_WITHIN, |runner| !is_member(runner))? {
            return Ok(Performed::Described(format!("n{id} will be removed when the other nodes can do without it.")));
        }
        self.pass(FAULT_SHOWN)?;
        let voters: Vec<String> = self.cluster.voters().iter().map(|id| format!("n{id}")).collect();
        Ok(Performed::Described(format!("n{id} is removed; {} vote.", voters.join(", "))))
    }
}
