//! A written rule for commits, which is judged beside the run.
//!
//! The nodes keep Raft's rule, which is inside openraft. That changes nothing for the verdict, because in figure 2 of
//! the paper the commit index affects neither votes nor the copying of entries. Whenever a leader learns of another copy
//! of an entry, the written rule is asked, and `true` marks that entry and all earlier ones as committed. The rule is
//! unsafe if a leader of a later term lacks a marked entry. It is stuck if the script ends with an unmarked entry that
//! the paper calls committed.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_lessons::CommitMark;
use zonemq_raft::{Group, Role};
use zonemq_recording::{Recording, micros};

use super::expression::{BadRule, Expression};
use super::inputs::Inputs;
use super::{Deviation, Harm};
use crate::cluster::Cluster;

/// An entry of any log. Entries with the same index and term are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryId {
    pub(super) index: u64,
    pub(super) term: u64,
}

/// One answer of the rule to a leader.
#[derive(Clone, Copy, Debug)]
struct Answer {
    at: Duration,
    leader: Leader,
    entry_id: EntryId,
    inputs: Inputs,
}

#[derive(Clone, Copy, Debug)]
struct Leader {
    id: u64,
    term: u64,
}

/// The answers of the rule during a run.
pub(in crate::lessons) struct Commits {
    rule: Expression,
    /// The entries up to this index have set up the cluster, and no replay shows them.
    hidden: u64,
    /// By the term of a leader and an index: the highest number of copies for which the rule was asked.
    asked: BTreeMap<(u64, u64), u64>,
    /// The entries that the rule calls committed.
    marked: BTreeMap<EntryId, Answer>,
    /// The entries that only the paper calls committed.
    unmarked: BTreeMap<EntryId, Answer>,
    /// The marked entries that a later leader has lacked.
    lost: BTreeMap<EntryId, Leader>,
    /// By the name of a leader: each new value that its commit index would have had under the rule.
    indexes: BTreeMap<String, Vec<(Duration, u64)>>,
}

impl Commits {
    pub(super) fn new(rule: Expression, hidden: u64) -> Commits {
        Commits {
            rule,
            hidden,
            asked: BTreeMap::new(),
            marked: BTreeMap::new(),
            unmarked: BTreeMap::new(),
            lost: BTreeMap::new(),
            indexes: BTreeMap::new(),
        }
    }

    /// Asks the rule about new copies of entries, and notes lost entries. Call this after each step of the simulation.
    /// Once the script has ended, the rule is not asked any more, since the healing of all faults would give a stuck
    /// rule the copies that it waits for.
    pub(super) fn observe(&mut self, cluster: &Cluster, has_ended: bool) -> Result<(), BadRule> {
        for group in cluster.indexes().filter_map(|host| cluster.group(host)) {
            let status = group.status();
            if status.role != Role::Leader {
                continue;
            }
            let leader = Leader { id: group.me(), term: status.term };
            if !has_ended {
                self.ask(cluster, &group, leader)?;
            }
            let purged = group.purged_index();
            for (entry, answer) in &self.marked {
                let has_entry = entry.index <= purged || group.term_at(entry.index) == Some(entry.term);
                if answer.leader.term < leader.term && !has_entry {
                    self.lost.entry(*entry).or_insert(leader);
                }
            }
        }
        Ok(())
    }

    fn ask(&mut self, cluster: &Cluster, group: &Group, leader: Leader) -> Result<(), BadRule> {
        let voters = group.members().all_voters();
        let mut matched = group.durable_indexes();
        matched.retain(|(node, _)| *node != leader.id && voters.contains(node));
        let first = self.hidden.max(group.purged_index()) + 1;
        let log = (first..).map_while(|index| {
            let term = group.term_at(index)?;
            Some(EntryId { index, term })
        });
        let log: Vec<EntryId> = log.collect();
        for (place, &entry_id) in log.iter().enumerate() {
            let followers = matched.iter().filter(|(_, last)| *last >= entry_id.index);
            let copy_count = 1 + followers.count() as u64;
            let asked = self.asked.entry((leader.term, entry_id.index)).or_default();
            // Replies that arrive in the same millisecond count one by one.
            for copies in std::mem::replace(asked, copy_count.max(*asked)) + 1..=copy_count {
                if self.marked.contains_key(&entry_id) {
                    break;
                }
                let inputs = Inputs::Commit {
                    copies,
                    nodes: voters.len() as u64,
                    entry_term: entry_id.term,
                    current_term: leader.term,
                };
                let answer = Answer { at: cluster.now(), leader, entry_id, inputs };
                if self.rule.evaluate(inputs)? {
                    for entry in &log[..=place] {
                        self.marked.entry(*entry).or_insert(answer);
                        self.unmarked.remove(entry);
                    }
                } else if inputs.paper_answer() {
                    self.unmarked.entry(entry_id).or_insert(answer);
                }
            }
        }
        let last = log.iter().rfind(|entry| self.marked.contains_key(entry));
        let index = last.map_or(first - 1, |entry| entry.index);
        let indexes = self.indexes.entry(format!("n{}", leader.id)).or_default();
        if indexes.last().is_none_or(|(_, known)| *known != index) {
            indexes.push((cluster.now(), index));
        }
        Ok(())
    }

    /// The commit indexes of leaders under the rule, until the end of a recording that begins at `start`.
    pub(super) fn marks(&self, recording: &Recording, start: Duration) -> Vec<CommitMark> {
        let mut marks = Vec::new();
        for (node, named) in recording.nodes.iter().enumerate() {
            let changes = self.indexes.get(&named.name).map_or(&[][..], Vec::as_slice);
            let begun = changes.partition_point(|(at, _)| *at <= start);
            let shown = changes[begun.saturating_sub(1)..].iter();
            marks.extend(shown.map(|&(at, index)| CommitMark { at: micros(at.saturating_sub(start)), node, index }));
        }
        marks.sort_by_key(|mark| mark.at);
        marks
    }

    /// The harm, if the rule is unsafe or stuck. `bodies` has the messages of entries, which a counterexample prefers to
    /// the empty entries of new leaders.
    pub(super) fn harm(&self, bodies: &BTreeMap<EntryId, String>) -> Option<Harm> {
        let name = |entry: &EntryId| match bodies.get(entry) {
            Some(body) => format!("“{body}”"),
            None => format!("entry {}", entry.index - self.hidden),
        };
        let harm = |guarantee: &str, answer: &Answer, words| Harm {
            guarantee: guarantee.to_owned(),
            cause: Deviation {
                at: answer.at,
                inputs: answer.inputs,
                question: format!("n{} counts the copies of {}.", answer.leader.id, name(&answer.entry_id)),
            },
            words,
        };
        let lost = self.lost.iter().filter_map(|(entry, leader)| {
            let answer = self.marked.get(entry).filter(|it| !it.inputs.paper_answer())?;
            Some((entry, leader, answer))
        });
        if let Some((entry, leader, answer)) = lost.min_by_key(|it| !bodies.contains_key(it.0)) {
            let words = format!(
                "Your rule has called {} committed, but n{} leads in term {} without it, so it is lost.",
                name(entry),
                leader.id,
                leader.term
            );
            return Some(harm("no loss", answer, words));
        }
        let unmarked = self.unmarked.iter();
        let (entry, answer) = unmarked.min_by_key(|it| !bodies.contains_key(it.0))?;
        let words = format!(
            "A quorum has {}, so Raft's rule commits it. Yours does not, so the clients would wait for their answers.",
            name(entry)
        );
        Some(harm("liveness", answer, words))
    }
}
