//! Replicates the history of queues (their statistics over time), so that it survives the loss of any one replica.
//!
//! A replica takes a numbered *record* of its queues at regular intervals. A [`Step`] stores one record, or several
//! that were merged, as one [`Point`] for each queue that has changed. A *run* is the time from a replica's start to
//! its stop. Each replica keeps the history of its own run, and copies of the steps that other runs recorded as leader.
//!
//! Replicas exchange these copies by anti-entropy with a version vector. Only one run writes each sequence of records,
//! so any replica can pass on its copies, and the receiver only appends. An [`Offer`] names the sender's last record of
//! each run, and carries some records that the receiver lacks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::time::Millis;

use super::step::{Holds, Point, Step};
use super::{Copies, History, KnownQueue, MAX_POINTS, MAX_RECORDS, QueueHistory, STEP_MILLIS};

/// No further step is added to an offer once it has this many points.
const MAX_OFFER_POINTS: usize = 5_000;
/// A history with more queues is not offered, because a single step could hold up the heartbeats on its link.
const MAX_QUEUES: usize = 20_000;
/// The maximum number of runs that are kept. Each start of a replica begins one.
const MAX_RUNS: usize = 256;
/// Above this many points, the steps of copies are merged into one per minute, so that copies rarely use much memory.
const MAX_UNMERGED_POINTS: usize = MAX_POINTS / 8;

/// One message of the exchange: which records the sender has, and some that the receiver lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// The number of the sender's last record of each run, by the run's id. It is `u64::MAX` for the sender's own run.
    #[serde(rename = "has")]
    last_records: BTreeMap<u64, u64>,
    part: Option<Part>,
}

impl Offer {
    pub(crate) fn has_records(&self) -> bool {
        self.part.is_some()
    }
}

/// The next steps of one run. Only steps in which that replica led are included.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    run: u64,
    /// The number of the last record that the receiver has of this run; 0 if none.
    after: u64,
    /// The number and time of the last record that the sender has dropped, if that record is later than `after`. The
    /// part then replaces the receiver's copy.
    #[serde(rename = "cut")]
    last_dropped: Option<(u64, Millis)>,
    queues: Vec<(u32, QueueKey)>,
    steps: Vec<Step>,
}

impl QueueHistory {
    /// Stores the records in another replica's offer if they continue this replica's copy of their run, and returns the
    /// next offer for it. Pass `None` to begin an exchange.
    pub(crate) fn exchange(&self, peer_offer: Option<Offer>) -> Offer {
        let histories = &mut *self.0.lock();
        let part = peer_offer.and_then(|Offer { last_records, part }| {
            if let Some(part) = part.filter(|it| it.run != histories.run) {
                histories.copies.append(part);
            }
            let mut runs = std::iter::once((histories.run, &histories.own)).chain(histories.copies.iter());
            runs.find_map(|(run, it)| it.part(run, last_records.get(&run).copied().unwrap_or(0)))
        });
        let copied = histories.copies.iter().filter_map(|(run, it)| Some((run, it.last()?.0)));
        Offer { last_records: copied.chain([(histories.run, u64::MAX)]).collect(), part }
    }
}

impl History {
    fn part(&self, run: u64, after: u64) -> Option<Part> {
        let is_offered = |step: &Step| step.follows() >= after && !step.standing.led_terms.is_empty();
        if self.queues.len() > MAX_QUEUES || !self.steps.iter().any(is_offered) {
            return None;
        }
        let last_dropped = self.last_dropped.filter(|(number, _)| *number > after);
        let point_without_traffic = |number, holds: Holds| (number, Point { number, holds, ..Point::default() });
        // A step lists only changed queues, so the changes of skipped steps are merged into the next one.
        let initial_values = last_dropped.iter().flat_map(|_| &self.before);
        let mut changed: BTreeMap<u32, Point> =
            initial_values.map(|(number, it)| point_without_traffic(*number, *it)).collect();
        let mut steps = Vec::new();
        let mut points = 0;
        let mut queue_numbers = BTreeSet::new();
        for step in self.steps.iter().filter(|it| it.number > after) {
            if !is_offered(step) {
                changed.extend(step.changed.iter().map(|it| point_without_traffic(it.number, it.holds)));
                continue;
            }
            changed.extend(step.changed.iter().map(|it| (it.number, *it)));
            queue_numbers.extend(changed.keys().copied());
            points += changed.len();
            steps.push(Step {
                changed: std::mem::take(&mut changed).into_values().collect(),
                standing: step.standing.clone(),
                ..*step
            });
            if points >= MAX_OFFER_POINTS {
                break;
            }
        }
        let included = self.queues.iter().filter(|(_, it)| queue_numbers.contains(&it.number));
        let queues = included.map(|(key, it)| (it.number, key.clone())).collect();
        Some(Part { run, after, last_dropped, queues, steps })
    }
}

impl Copies {
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &History)> {
        self.0.iter().map(|(run, it)| (*run, it))
    }

    fn append(&mut self, part: Part) {
        let copy = self.0.entry(part.run).or_default();
        // The part does not continue this copy, because another replica has extended it meanwhile.
        if copy.last().map_or(0, |(number, _)| number) != part.after {
            return;
        }
        if part.last_dropped.is_some() {
            *copy = History { last_dropped: part.last_dropped, ..History::default() };
        }
        for (number, key) in part.queues {
            copy.queues.insert(key, KnownQueue { number, ..KnownQueue::default() });
        }
        for step in part.steps {
            copy.push(step);
        }
        while self.points() > MAX_UNMERGED_POINTS && self.0.values_mut().find_map(History::merge_oldest).is_some() {}
        while self.points() > MAX_POINTS
            && let Some(oldest) = self.0.values_mut().min_by_key(|it| it.steps.front().map_or(u64::MAX, |it| it.at.0))
        {
            oldest.drop_first();
        }
    }

    fn points(&self) -> usize {
        self.0.values().map(|it| it.points).sum()
    }

    /// Drops the records that are an hour older than this replica's latest record, the queues that were deleted by the
    /// time of that record, and the oldest runs beyond [`MAX_RUNS`].
    pub(super) fn expire(&mut self, own: &History) {
        let Some(latest_step) = own.steps.back() else { return };
        let is_old = |at: Millis| latest_step.at.millis_since(at) >= STEP_MILLIS * u64::from(MAX_RECORDS);
        self.0.retain(|_, copy| copy.last().is_some_and(|(_, at)| !is_old(at)));
        while self.0.len() > MAX_RUNS
            && let Some((oldest, _)) = self.iter().min_by_key(|(_, it)| it.last().map(|(_, at)| at))
        {
            self.0.remove(&oldest);
        }
        for copy in self.0.values_mut() {
            while copy.steps.front().is_some_and(|it| is_old(it.at)) {
                copy.drop_first();
            }
            match copy.steps.back() {
                Some(last) if last.standing.applied > latest_step.standing.applied => {}
                _ => copy.queues.retain(|key, _| own.queues.contains_key(key)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;

    use super::super::tests::{moment, reading};
    use super::*;
    use crate::statistics::queue_samples::combine;

    fn started(run: u64) -> QueueHistory {
        let history = QueueHistory::default();
        history.begin(run, false);
        history
    }

    fn record(history: &QueueHistory, number: u64, leads: bool, visible: u64, sent: u64) {
        let mut moment = moment(number);
        moment.standing.has_leader = true;
        history.note_term(1, leads, moment.at);
        history.record(moment, &[reading("a", visible, sent), reading("idle", 0, 0)]);
    }

    fn copy(from: &QueueHistory, to: &QueueHistory) {
        while let offer = from.exchange(Some(to.exchange(None)))
            && offer.has_records()
        {
            to.exchange(Some(offer.clone()));
            to.exchange(Some(offer));
        }
    }

    /// The visible and the sent messages of each step.
    fn samples(replicas: &[&QueueHistory], queue: &str) -> Vec<(u64, u64)> {
        let periods = |it: &&QueueHistory| it.periods(0, &queue_key(queue), Some(Millis(0)), 5);
        let samples = combine(&replicas.iter().map(periods).collect::<Vec<_>>(), 0, &[0], 5, Millis(0));
        samples.iter().map(|it| (it.depth.unwrap().visible, it.flow.unwrap().sent)).collect()
    }

    #[test]
    fn records_of_all_leaders_reach_a_new_replica_by_way_of_others_and_count_once() {
        let [first, second, new] = [1, 2, 3].map(started);
        for (number, sent) in [(1, 4), (2, 7)] {
            record(&first, number, true, sent, sent);
            record(&second, number, false, sent, 0);
            copy(&first, &second);
        }
        record(&second, 3, true, 7, 0);
        record(&second, 4, true, 9, 2);
        copy(&second, &new);
        let expected = [(4, 4), (7, 3), (7, 0), (9, 2)];
        assert_eq!(samples(&[&new], "a"), expected);
        assert_eq!(samples(&[&first, &second, &new], "a"), expected);
        assert_eq!(samples(&[&new], "idle"), [(0, 0); 4]);
    }

    #[test]
    fn copy_that_is_hours_behind_is_replaced_and_ends_an_hour_after_its_run() {
        let [leader, other] = [1, 2].map(started);
        record(&leader, 1, true, 5, 5);
        copy(&leader, &other);
        for number in 2..2_000 {
            record(&leader, number, true, 3, 5);
        }
        copy(&leader, &other);
        assert_eq!(samples(&[&other], "a"), [(3, 0); 719]);
        record(&other, 1_999 + 720, false, 3, 0);
        assert_eq!(other.0.lock().copies.iter().count(), 0);
    }
}
