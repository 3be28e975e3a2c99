//! How fast the workers of a zone work at each time of a run, and how much of their work fails. No I/O.

use std::time::Duration;

use zonemq_scenario::{Kind, Planned};

/// The periods of a run, ordered by time. The first begins at zero, and the last has no fault.
pub(super) struct Paces(Vec<Period>);

/// A time in which the same faults are active. It lasts until the next period begins.
struct Period {
    from: Duration,
    /// The factor by which work takes longer, or `None` while the workers are stopped.
    pace: Option<f64>,
    /// The share of the work that fails.
    failure_share: f64,
}

impl Paces {
    /// The periods for the workers of a zone. `faults` are the faults of workers, ordered by time. If two faults of the
    /// same kind overlap, the stronger one counts.
    pub(super) fn of(faults: &[Planned], zone: &str) -> Paces {
        let affects_zone = |it: &&Planned| it.fault.target.nodes().has_workers_of(zone) == Some(true);
        let mut waiting = faults.iter().filter(affects_zone).peekable();
        let changes = waiting.clone().flat_map(|it| [it.at, it.at + it.lasts]);
        let mut times: Vec<Duration> = changes.chain([Duration::ZERO]).collect();
        times.sort_unstable();
        times.dedup();
        let mut active: Vec<&Planned> = Vec::new();
        let paces = times.into_iter().map(|time| {
            active.extend(std::iter::from_fn(|| waiting.next_if(|it| it.at <= time)));
            active.retain(|it| it.at + it.lasts > time);
            let strongest = |kind| {
                let of_kind = active.iter().filter(|it| it.fault.kind == kind);
                of_kind.map(|it| it.fault.amount).reduce(f64::max)
            };
            let is_stopped = active.iter().any(|it| it.fault.kind == Kind::StopWorkers);
            Period {
                from: time,
                pace: (!is_stopped).then(|| strongest(Kind::SlowWorkers).unwrap_or(1.0)),
                failure_share: strongest(Kind::FailWorkers).unwrap_or(0.0),
            }
        });
        Paces(paces.collect())
    }

    /// The position of the period that contains this time.
    fn position(&self, time: Duration) -> usize {
        self.0.partition_point(|it| it.from <= time) - 1
    }

    /// The probability that work which ends at this time fails because of a fault.
    pub(super) fn failure_share(&self, end: Duration) -> f64 {
        self.0[self.position(end)].failure_share
    }

    /// The pace at `now` and all later paces, each with the time at which it begins.
    fn since(&self, now: Duration) -> impl Iterator<Item = (Duration, Option<f64>)> {
        let periods = self.0[self.position(now)..].iter();
        periods.map(move |it| (now.max(it.from), it.pace))
    }

    /// The first time from now on at which the workers run.
    pub(super) fn next_start(&self, now: Duration) -> Duration {
        let running = self.since(now).find(|(_, pace)| pace.is_some());
        running.map_or(now, |(from, _)| from)
    }

    /// The time at which work that begins now is done. If the workers are stopped before that, returns the time of the
    /// stop as the error.
    pub(super) fn end_of(&self, now: Duration, mut work: Duration) -> Result<Duration, Duration> {
        let mut paces = self.since(now).peekable();
        while let Some((from, pace)) = paces.next() {
            let pace = pace.ok_or(from)?;
            let end = from + work.mul_f64(pace);
            match paces.peek() {
                Some((change, _)) if *change < end => {
                    work = end.saturating_sub(*change).div_f64(pace);
                }
                _ => return Ok(end),
            }
        }
        Ok(now)
    }
}

#[cfg(test)]
mod tests {
    use zonemq_scenario::{parse, plan};

    use super::*;
    use crate::seeded::Seeded;

    #[test]
    fn work_is_stretched_while_its_zone_is_slow_and_lost_when_it_stops() {
        let text = "fault = [{ kind = 'slow-workers', target = 'all', at = 10, lasts = 10, amount = 5 },
                             { kind = 'stop-workers', target = 'zone:a', at = 30, lasts = 10 }]";
        let faults = plan(&parse("", text).unwrap(), &mut Seeded::for_plan(1));
        let (a, b) = (Paces::of(&faults, "a"), Paces::of(&faults, "b"));
        let at = Duration::from_secs;
        assert_eq!(a.end_of(at(9), at(2)), Ok(at(15)));
        assert_eq!(a.end_of(at(9), at(4)), Ok(at(21)));
        assert_eq!(a.end_of(at(29), at(2)), Err(at(30)));
        assert_eq!(a.end_of(at(31), at(0)), Err(at(31)));
        assert_eq!(b.end_of(at(29), at(2)), Ok(at(31)));
        assert_eq!([a, b].map(|it| it.next_start(at(31))), [at(40), at(31)]);
    }

    #[test]
    fn work_fails_with_the_share_of_the_strongest_fault_of_its_zone_and_keeps_its_pace() {
        let text = "fault = [{ kind = 'fail-workers', target = 'all', at = 10, lasts = 20, amount = 0.25 },
                             { kind = 'fail-workers', target = 'zone:a', at = 15, lasts = 5 },
                             { kind = 'slow-workers', target = 'all', at = 25, lasts = 10, amount = 5 }]";
        let faults = plan(&parse("", text).unwrap(), &mut Seeded::for_plan(1));
        let at = Duration::from_secs;
        let shares = |zone| {
            let paces = Paces::of(&faults, zone);
            [9, 10, 15, 20, 29, 30].map(|it| paces.failure_share(at(it))).to_vec()
        };
        assert_eq!(shares("a"), [0.0, 0.25, 1.0, 0.25, 0.25, 0.0]);
        assert_eq!(shares("b"), [0.0, 0.25, 0.25, 0.25, 0.25, 0.0]);
        assert_eq!(Paces::of(&faults, "a").end_of(at(9), at(8)), Ok(at(17)));
    }
}
