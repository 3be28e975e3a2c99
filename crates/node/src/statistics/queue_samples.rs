//! Combines what the replicas have recorded of a queue (see `queue_history.rs`) into samples for CloudWatch.
//!
//! Every replica knows how many messages a queue holds, so the depth in a period comes from the best-informed one. But only
//! a leader counts the messages that pass, so the traffic is the sum over all runs (a run is one replica's time from start
//! to stop). A leader that fails loses its counts since its last record. To detect this, each record names the Raft terms
//! that its replica has seen and led. A period's traffic is complete only if the leader of each of its terms has recorded
//! that term to its end.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use zonemq_cloudwatch::{Depth, Flow, Sample};
use zonemq_queue::time::Millis;

use super::message_counts::Counts;

/// The time between two records.
pub(crate) const STEP_MILLIS: u64 = 5_000;
/// A record counts as missing once it is this late.
const LATE_MILLIS: u64 = 2_000;
/// How far back missing periods are reported. This is a little more than the history keeps, so that a query for more learns
/// that data is missing.
const EXPECTED_MILLIS: u64 = 62 * 60_000;

/// A replica's view of its Raft group during a record: the terms, whether there was a leader, and the applied index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// The term at the previous record. `None` if that record was delayed by an election, or if this is the first record
    /// since the replica started. The first record of a new group has `Some(0)`.
    pub(crate) first_term: Option<u64>,
    pub(crate) last_term: u64,
    /// The terms in which the replica has led since the previous record.
    pub(crate) led_terms: BTreeSet<u64>,
    pub(crate) has_leader: bool,
    pub(crate) applied: u64,
    /// Whether some group has never reported its partitions of spread queues to this node.
    #[serde(default)]
    pub(crate) lacks_partitions: bool,
    /// Whether this is the last record before a shutdown.
    #[serde(default)]
    pub(crate) is_last: bool,
}

impl Standing {
    /// Extends this standing to cover the time until a later record.
    pub(super) fn extend(&mut self, later: &Standing) {
        *self = Standing {
            first_term: self.first_term,
            led_terms: &self.led_terms | &later.led_terms,
            is_last: self.is_last || later.is_last,
            ..*later
        };
    }
}

/// The records of one queue in one period of time, as one run of a replica has made them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Period {
    pub(crate) standing: Standing,
    /// The time in milliseconds of the period's last record with a leader, or of its last record if none had a leader.
    pub(crate) until: u64,
    /// At the time `until`: the visible, in-flight and delayed messages, and the age of the oldest one in seconds. `None`
    /// if the queue did not exist.
    pub(crate) holds: Option<[u64; 4]>,
    pub(crate) moved: Counts,
    /// How many of the sent messages a FIFO queue has dropped as duplicates.
    #[serde(default)]
    pub(crate) duplicates: u64,
}

/// The periods of one replica, by their start in seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaPeriods {
    pub(crate) group: u32,
    pub(crate) periods: BTreeMap<u64, Period>,
    /// The id of the replica's current run.
    #[serde(default)]
    pub(crate) run: Option<u64>,
    /// When the queue was created; `None` if this replica does not have it.
    #[serde(default)]
    pub(crate) created_at: Option<Millis>,
    /// The periods of the other runs of which this replica has copies, by their ids.
    #[serde(default)]
    pub(crate) copies: BTreeMap<u64, BTreeMap<u64, Period>>,
}

/// The period that begins at `start` in each run of a group's replicas, from its most complete copy. The key is `Ok` with
/// the id of the run, or `Err` with the position in `replicas` for a run without an id.
fn by_run(replicas: &[ReplicaPeriods], group: u32, start: u64) -> BTreeMap<Result<u64, usize>, &Period> {
    let completeness =
        |it: &Period| (it.moved.sent + it.moved.received + it.moved.deleted, it.until, it.standing.last_term);
    let mut runs = BTreeMap::new();
    for (position, replica) in replicas.iter().enumerate().filter(|(_, it)| it.group == group) {
        let copies = replica.copies.iter().map(|(run, it)| (Ok(*run), it));
        for (run, periods) in copies.chain([(replica.run.ok_or(position), &replica.periods)]) {
            if let Some(period) = periods.get(&start) {
                let most_complete = runs.entry(run).or_insert(period);
                *most_complete = std::cmp::max_by_key(*most_complete, period, |it| completeness(it));
            }
        }
    }
    runs
}

fn periods_of_runs(replicas: &[ReplicaPeriods], group: u32, start: u64) -> Vec<&Period> {
    by_run(replicas, group, start).into_values().collect()
}

/// The period after `start..end`, from the runs that have recorded `start..end` to its end. In any other run, the next
/// period may contain counts of this one.
fn following(replicas: &[ReplicaPeriods], group: u32, start: u64, end: u64) -> Vec<&Period> {
    let this = by_run(replicas, group, start);
    let mut next = by_run(replicas, group, end);
    next.retain(|run, _| this.get(run).is_some_and(|it| it.until >= end * 1000));
    next.into_values().collect()
}

/// The period of the replica that knew most at its end. `None` if none had a leader, since all of them may be outdated.
fn best<'p>(periods: &[&'p Period]) -> Option<&'p Period> {
    let led = periods.iter().copied().filter(|it| it.standing.has_leader);
    led.max_by_key(|it| (it.holds.is_some(), it.until, !it.standing.lacks_partitions, it.standing.applied))
}

/// Whether the traffic of a period is complete: the leader of each of its terms has recorded that term to its end, or to
/// the time `until`. Replicas make their records at slightly different moments, so the periods `before` and `after` show
/// whether a term at a boundary was counted there.
fn is_complete([before, periods, after]: [&[&Period]; 3], until: u64) -> bool {
    let standings = || periods.iter().map(|it| &it.standing);
    let end = periods.iter().map(|it| it.until).fold(until, u64::max);
    let mut at_end = periods.iter().filter(|it| it.until == end);
    let leads = |it: &Standing| !it.is_last && it.led_terms.contains(&it.last_term);
    let has_led_at_end = at_end.any(|it| leads(&it.standing));
    // If a leader has recorded the end of the period, only leaders tell the last term. A follower that has just started
    // makes its record late, and may know a term that began after the period.
    let witnesses = standings().filter(|it| !has_led_at_end || !it.led_terms.is_empty());
    let last = witnesses.map(|it| it.last_term).max().unwrap_or(0);
    let is_counted = |term| {
        let mut leaders = periods.iter().filter(|it| it.standing.led_terms.contains(&term));
        leaders.any(|it| {
            it.standing.last_term > term || it.standing.is_last || it.until >= if term == last { until } else { end }
        })
    };
    let first = standings().filter_map(|it| it.first_term).min();
    let has_ended_before = |term| {
        let mut earlier = before.iter().map(|it| &it.standing);
        term < last && earlier.any(|it| it.led_terms.contains(&term) && (it.last_term > term || it.is_last))
    };
    let begins_after = |term| {
        let mut later = after.iter().map(|it| &it.standing);
        Some(term) > first && later.any(|it| it.led_terms.contains(&term) && it.first_term.is_some_and(|it| it < term))
    };
    first
        .is_some_and(|first| (first.max(1)..=last).all(|it| is_counted(it) || has_ended_before(it) || begins_after(it)))
}

/// The starts, in seconds, of all periods of length `millis` that have a record, or should have got one in the
/// [`EXPECTED_MILLIS`] before the time `due`.
fn starts(replicas: &[ReplicaPeriods], millis: u64, due: u64) -> BTreeSet<u64> {
    let runs = replicas.iter().flat_map(|it| it.copies.values().chain([&it.periods]));
    let recorded = runs.flatten().filter(|(_, it)| it.holds.is_some());
    let mut starts: BTreeSet<u64> = recorded.map(|(start, _)| *start).collect();
    let created = replicas.iter().filter_map(|it| Some(it.created_at?.0 + LATE_MILLIS));
    // After a test has advanced the clock, the time of creation can be in the future.
    if let Some(since) = created.chain(starts.first().map(|it| it * 1000)).min().filter(|it| *it < due) {
        let first = since.max(due.saturating_sub(EXPECTED_MILLIS)) / millis;
        starts.extend((first..due.div_ceil(millis)).map(|it| it * millis / 1000));
    }
    starts
}

/// The samples of a queue in periods of `seconds`, ordered by time. `home` is the number of the queue's Raft group, and
/// `partitions` are all groups that hold a part of it.
pub(crate) fn combine(
    replicas: &[ReplicaPeriods],
    home: u32,
    partitions: &[u32],
    seconds: u64,
    now: Millis,
) -> Vec<Sample> {
    let millis = (seconds * 1000).max(STEP_MILLIS);
    let due = now.0.saturating_sub(LATE_MILLIS) / STEP_MILLIS * STEP_MILLIS;
    let sample = |start: u64| {
        let at_home = best(&periods_of_runs(replicas, home, start))?;
        let [visible, in_flight, delayed, _] = at_home.holds?;
        let groups: Vec<_> = partitions.iter().map(|it| periods_of_runs(replicas, *it, start)).collect();
        // The depth comes from the home group, which keeps counting an unavailable partition as it has last seen it.
        let known: Vec<&Period> = groups.iter().filter_map(|it| best(it)).collect();
        let ages = known.iter().filter_map(|it| it.holds).map(|[.., age]| age);
        let sum = |field: fn(&Period) -> u64| groups.iter().flatten().map(|it| field(it)).sum::<u64>();
        let is_counted = groups.iter().flatten().any(|it| !it.standing.led_terms.is_empty());
        Some(Sample {
            start,
            depth: Some(Depth {
                visible,
                in_flight,
                delayed,
                oldest_age_seconds: ages.max().unwrap_or(0),
                is_complete: known.len() == groups.len() && (groups.len() == 1 || !at_home.standing.lacks_partitions),
            }),
            flow: is_counted.then(|| Flow {
                sent: sum(|it| it.moved.sent.saturating_sub(it.duplicates)),
                received: sum(|it| it.moved.received),
                deleted: sum(|it| it.moved.deleted),
                duplicates: sum(|it| it.duplicates),
                is_complete: partitions.iter().zip(&groups).all(|(group, periods)| {
                    let before = periods_of_runs(replicas, *group, start.wrapping_sub(millis / 1000));
                    let after = following(replicas, *group, start, start + millis / 1000);
                    is_complete([&before, periods, &after], due.min(start * 1000 + millis))
                }),
            }),
        })
    };
    let missing = |start| (start * 1000 < due).then_some(Sample { start, depth: None, flow: None });
    let starts = starts(replicas, millis, due).into_iter();
    starts.filter_map(|start| sample(start).or_else(|| missing(start))).collect()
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
            ..Standing::default()
        };
        let period = Period {
            standing,
            until: 60_000,
            duplicates: 0,
            holds: Some([last_term, 0, 0, 0]),
            moved: Counts { sent, ..Counts::default() },
        };
        ReplicaPeriods {
            group: 0,
            run: None,
            created_at: Some(Millis(0)),
            copies: BTreeMap::new(),
            periods: [(0, period)].into(),
        }
    }

    #[test]
    fn counts_are_complete_only_if_each_leader_has_recorded_its_term_to_the_end() {
        let sent = |replicas: &[ReplicaPeriods]| {
            combine(replicas, 0, &[0], 60, Millis(62_000))[0].flow.map(|it| (it.sent, it.is_complete))
        };
        let new = || replica(Some(1), 2, &[2], 4);
        assert_eq!(sent(&[replica(Some(1), 2, &[1], 3), new()]), Some((7, true)));
        let mut crashed = replica(Some(1), 1, &[1], 3);
        crashed.periods.get_mut(&0).unwrap().until = 55_000;
        assert_eq!(sent(&[crashed, new()]), Some((7, false)));
        for late in [new(), replica(None, 2, &[], 4)] {
            assert_eq!(sent(&[replica(Some(1), 1, &[1], 3), late]), Some((7, true)));
        }
        assert_eq!(sent(&[new()]), Some((4, false)));
        assert_eq!(sent(&[replica(None, 3, &[3], 5)]), Some((5, false)));
        assert_eq!(sent(&[replica(Some(1), 1, &[], 0)]), None);
        for is_last in [false, true] {
            let mut ended = replica(Some(1), 1, &[1], 3);
            let period = ended.periods.get_mut(&0).unwrap();
            period.until = 55_000;
            period.standing.is_last = is_last;
            assert_eq!(sent(&[ended]), Some((3, is_last)));
        }
    }

    #[test]
    fn transfer_at_the_boundary_of_two_periods_leaves_both_complete() {
        let both = |mut first: ReplicaPeriods, second: ReplicaPeriods| {
            let period = Period { until: 120_000, ..second.periods[&0].clone() };
            first.periods.insert(60, period);
            first
        };
        let are_complete = |replicas: &[ReplicaPeriods]| -> Vec<bool> {
            let samples = combine(replicas, 0, &[0], 60, Millis(122_000));
            samples.iter().map(|it| it.flow.is_some_and(|it| it.is_complete)).collect()
        };
        // The old leader makes its first record after the transfer, and its successor before.
        let old = || both(replica(Some(1), 2, &[1], 3), replica(None, 2, &[], 0));
        let new = || both(replica(Some(1), 1, &[], 0), replica(Some(1), 2, &[2], 4));
        assert_eq!(are_complete(&[old(), new()]), [true, true]);
        assert_eq!(are_complete(&[old()]), [false, false]);
        let crashed = replica(Some(1), 1, &[1], 3);
        assert_eq!(are_complete(&[crashed, new()]), [true, false]);
        let mut paused = new();
        paused.periods.get_mut(&0).unwrap().until = 55_000;
        assert!(!are_complete(&[old(), paused])[0]);
    }

    #[test]
    fn forgotten_minutes_and_partitions_without_a_leader_are_marked() {
        let mut home = replica(Some(1), 1, &[1], 3);
        home.periods = home.periods.into_values().map(|it| (60, it)).collect();
        let samples = combine(&[home], 0, &[0, 1], 60, Millis(130_000));
        let depths: Vec<_> = samples.iter().map(|it| it.depth.map(|it| (it.visible, it.is_complete))).collect();
        assert_eq!(depths, [None, Some((1, false)), None]);
    }
}
