//! Combines what the replicas have recorded of a queue into samples for CloudWatch.
//!
//! Every replica knows what a queue holds, but only a leader counts the messages that pass. So a period has such counts
//! only if the leaders of all its terms have answered, and have not been restarted since.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use zonemq_cloudwatch::{Depth, Flow, Sample};

use super::message_counts::Counts;

/// What a replica knew of its group when it made a record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// The term at the record before. `None` if the replica has started since, unless its group was new then.
    pub(crate) first_term: Option<u64>,
    pub(crate) last_term: u64,
    /// The terms in which it has led since then.
    pub(crate) led_terms: BTreeSet<u64>,
    pub(crate) has_leader: bool,
    pub(crate) applied: u64,
}

impl Standing {
    /// Includes the time until a later record.
    pub(super) fn extend(&mut self, later: &Standing) {
        *self = Standing {
            first_term: self.first_term,
            led_terms: &self.led_terms | &later.led_terms,
            ..*later
        };
    }
}

/// One period on one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Period {
    pub(crate) standing: Standing,
    /// Its last record, in milliseconds.
    pub(crate) until: u64,
    /// At that time: visible, in flight, delayed, and the age of the oldest message in seconds. `None` if the queue did
    /// not exist.
    pub(crate) holds: Option<[u64; 4]>,
    pub(crate) moved: Counts,
}

/// The periods of one replica, by their start in seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaPeriods {
    pub(crate) group: u32,
    pub(crate) periods: BTreeMap<u64, Period>,
}

/// The replica that knew most at the end of a period. `None` if none had a leader then, since others may have had one.
fn best<'p>(periods: &[&'p Period]) -> Option<&'p Period> {
    let led = periods.iter().filter(|it| it.standing.has_leader);
    let best = led.max_by_key(|it| (it.until, it.standing.applied))?;
    periods
        .iter()
        .all(|it| it.until <= best.until)
        .then_some(*best)
}

/// The counts of one group, if none is missing.
fn flow(periods: &[&Period]) -> Option<Counts> {
    best(periods)?;
    let first = periods
        .iter()
        .filter_map(|it| it.standing.first_term)
        .max()?;
    let last = periods.iter().map(|it| it.standing.last_term).max()?;
    let is_counted = |term| {
        periods
            .iter()
            .any(|it| it.standing.led_terms.contains(&term))
    };
    let mut all = Counts::default();
    for period in periods {
        all.add(period.moved);
    }
    (first.max(1)..=last).all(is_counted).then_some(all)
}

/// The samples of a queue with this home and these partitions, ordered by time.
pub(crate) fn combine(replicas: &[ReplicaPeriods], home: u32, partitions: &[u32]) -> Vec<Sample> {
    let starts: BTreeSet<u64> = replicas
        .iter()
        .flat_map(|it| it.periods.keys())
        .copied()
        .collect();
    let sample = |start: u64| {
        let of = |group: u32| -> Vec<&Period> {
            let own = replicas.iter().filter(|it| it.group == group);
            own.filter_map(|it| it.periods.get(&start)).collect()
        };
        let [visible, in_flight, delayed, oldest_age_seconds] = best(&of(home))?.holds?;
        // The home goes on counting a partition without a leader as it has last seen it.
        let is_current = partitions.iter().all(|group| best(&of(*group)).is_some());
        let moved = partitions
            .iter()
            .try_fold(Counts::default(), |mut all, group| {
                all.add(flow(&of(*group))?);
                Some(all)
            });
        Some(Sample {
            start,
            depth: is_current.then_some(Depth {
                visible,
                in_flight,
                delayed,
                oldest_age_seconds,
            }),
            flow: moved.map(
                |Counts {
                     sent,
                     received,
                     deleted,
                 }| Flow {
                    sent,
                    received,
                    deleted,
                },
            ),
        })
    };
    starts.into_iter().filter_map(sample).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replica(first_term: Option<u64>, last_term: u64, led: &[u64], sent: u64) -> ReplicaPeriods {
        let standing = Standing {
            first_term,
            last_term,
            led_terms: led.iter().copied().collect(),
            has_leader: true,
            applied: last_term,
        };
        let period = Period {
            standing,
            until: 60_000,
            holds: Some([last_term, 0, 0, 0]),
            moved: Counts {
                sent,
                ..Counts::default()
            },
        };
        ReplicaPeriods {
            group: 0,
            periods: [(0, period)].into(),
        }
    }

    #[test]
    fn period_has_counts_only_if_the_leaders_of_all_its_terms_remember_them() {
        let sample = |replicas: &[ReplicaPeriods]| {
            let sample = combine(replicas, 0, &[0])[0];
            (
                sample.depth.map(|it| it.visible),
                sample.flow.map(|it| it.sent),
            )
        };
        let (old, new) = (replica(Some(1), 1, &[1], 3), replica(Some(1), 2, &[2], 4));
        assert_eq!(sample(&[old, new.clone()]), (Some(2), Some(7)));
        assert_eq!(sample(std::slice::from_ref(&new)), (Some(2), None));
        let restarted = replica(None, 2, &[], 0);
        assert_eq!(sample(&[restarted, new]), (Some(2), None));
        assert_eq!(sample(&[replica(None, 3, &[3], 5)]), (Some(3), None));
    }
}
