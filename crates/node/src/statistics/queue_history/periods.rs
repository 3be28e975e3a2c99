//! Reads the history of one queue in the periods of CloudWatch.

use std::collections::BTreeMap;

use zonemq_queue::ids::QueueKey;
use zonemq_queue::time::Millis;

use super::step::{Step, period_of};
use super::{History, QueueHistory, STEP, STEP_MILLIS};
use crate::statistics::message_counts::Counts;
use crate::statistics::queue_samples::{Period, ReplicaPeriods, Standing};

impl QueueHistory {
    /// The history of a queue in periods of `seconds`, or of five seconds if that is longer. `created_at` is `None` if
    /// this replica lacks the queue.
    pub(crate) fn periods(
        &self,
        group: u32,
        queue: &QueueKey,
        created_at: Option<Millis>,
        seconds: u64,
    ) -> ReplicaPeriods {
        let histories = self.0.lock();
        let seconds = seconds.max(STEP.as_secs());
        let is_created = |step: &Step| created_at.is_some_and(|at| at <= step.queue_time);
        let copies = histories.copies.iter().map(|(run, it)| (run, it.periods(queue, seconds, is_created)));
        let since = histories.own.queues.get(queue).map(|it| it.since);
        let is_read = |step: &Step| is_created(step) && since.is_some_and(|at| at <= step.at);
        ReplicaPeriods {
            group,
            periods: histories.own.periods(queue, seconds, is_read),
            run: Some(histories.run),
            created_at,
            copies: copies.collect(),
        }
    }
}

impl History {
    /// Sums up a queue's steps in periods of `seconds`, by their start in seconds. `exists` says whether the queue existed
    /// at a step. Periods that were only partly kept are left out.
    pub(super) fn periods(
        &self,
        queue: &QueueKey,
        seconds: u64,
        exists: impl Fn(&Step) -> bool,
    ) -> BTreeMap<u64, Period> {
        let number = self.queues.get(queue).map(|it| it.number);
        let mut holds = number.and_then(|it| self.before.get(&it)).copied().unwrap_or_default();
        let mut periods = BTreeMap::new();
        for step in &self.steps {
            let period: &mut Period = periods.entry(period_of(step.at, seconds)).or_insert_with(|| Period {
                standing: Standing { first_term: step.standing.first_term, ..Standing::default() },
                ..Period::default()
            });
            let had_leader = period.standing.has_leader;
            period.standing.extend(&step.standing);
            period.standing.has_leader |= had_leader;
            let point = number.and_then(|it| step.point(it));
            holds = point.map_or(holds, |it| it.holds);
            if let Some(point) = point.filter(|_| exists(step)) {
                period.moved.add(Counts {
                    sent: point.sent.into(),
                    received: point.received.into(),
                    deleted: point.deleted.into(),
                });
                period.duplicates += u64::from(point.duplicates);
            }
            // Prefer the depth from a step with a leader, since a replica without one may be behind.
            if step.standing.has_leader || !had_leader {
                let since = Some(u64::from(holds.waiting_since)).filter(|at| *at > 0);
                let age = since.map_or(0, |at| (step.queue_time.0 / 1000).saturating_sub(at));
                let values = [holds.visible.into(), holds.in_flight.into(), holds.delayed.into(), age];
                period.until = step.at.0;
                period.holds = exists(step).then_some(values);
            }
        }
        if let Some((_, at)) = self.last_dropped {
            periods.remove(&period_of(Millis(at.0 + STEP_MILLIS), seconds));
        }
        for step in &self.steps {
            let (first, last) = (period_of(step.first_at, seconds), period_of(step.at, seconds));
            // A merged step that spans several periods cannot be divided among them, so they are left out.
            if first != last {
                periods.remove(&first);
                periods.remove(&last);
            }
        }
        periods
    }
}
