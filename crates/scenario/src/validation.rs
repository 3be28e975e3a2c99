//! Rejects scenarios with faults that cannot happen: a run without them would prove nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::jobs::{Jobs, MAX_JOBS};
use crate::kind::Kind;
use crate::links::Links;
use crate::scenario::Scenario;
use crate::size::Size;
use crate::target::Target;
use crate::workload::Load;

/// Limit for the length of a run and for each time of a fault, far below an overflow of any clock.
const MAX_TIME: Duration = Duration::from_hours(24 * 365 * 100);
/// The plan of a run holds all of its faults. This allows one in each second of a day.
const MAX_FAULTS: u32 = 100_000;

/// Why a fault cannot happen.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum Impossible {
    /// The cluster has no such node or zone.
    #[error("{kind} cannot happen to {target}: the cluster has {places}")]
    NoTarget {
        kind: Kind,
        target: Links,
        /// The nodes and zones that there are.
        places: String,
    },
    /// Only a command calls other services.
    #[error(
        "fail-service hits only the calls of a command, and only as a [[fault]]: use `zonemq with --other-services ministack \
         --scenario FILE`. Simulated workers have fail-workers"
    )]
    NoCommand,
    /// A latency is given for something that is not a link between zones.
    #[error("{pair} is not a pair of zones such as a-b: the cluster has {places}")]
    NoZones { pair: String, places: String },
    /// The fault begins when the run is over.
    #[error(
        "{kind} of {target} begins after {} s, but the run ends after {} s: use a longer run",
        at.as_secs_f64(), end.as_secs_f64()
    )]
    TooLate { kind: Kind, target: Links, at: Duration, end: Duration },
    /// A time is beyond the limit.
    #[error("a run or a fault takes at most 100 years: times are in seconds")]
    TooLong,
    /// The plan would be too large.
    #[error(
        "a run has at most {MAX_FAULTS} faults, and this one has about {0:.0}: use a shorter run, or longer pauses"
    )]
    TooMany(f64),
    /// The history would be too large.
    #[error("a run has at most {MAX_JOBS} jobs, and this one has about {0:.0}: use a shorter run, or a lower rate")]
    TooManyJobs(f64),
    /// A burst or a poison message comes when the run is over.
    #[error("{0} is after the end of the run: use a longer run")]
    ArrivesTooLate(&'static str),
    /// There are no workers for a fault of workers.
    #[error("{0} needs workers: add the table [workers]")]
    NoWorkers(Kind),
    /// A fault of workers has a target that is neither `all` nor zones.
    #[error("{0} cannot happen to {1}: use all, or zones such as zone:a")]
    NoPlaceOfWorkers(Kind, Links),
    /// A fault of workers could hit nothing.
    #[error("{0} needs {1}")]
    NoWork(Kind, &'static str),
}

/// The names of a cluster's nodes and zones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterNames {
    /// `n1` and so on.
    pub nodes: BTreeSet<String>,
    /// `a` and so on.
    pub zones: BTreeSet<String>,
}

impl Size {
    /// The names of the cluster's nodes and zones.
    pub fn places(self) -> ClusterNames {
        let count = u32::from(self.zones) * u32::from(self.nodes_per_zone);
        ClusterNames {
            nodes: (1..=count).map(|node| format!("n{node}")).collect(),
            zones: ('a'..).take(self.zones.into()).map(String::from).collect(),
        }
    }
}

impl ClusterNames {
    fn contains_links(&self, links: &Links) -> bool {
        match links {
            Links::OneWay(from, to) | Links::BothWays(from, to) => {
                from != to && self.contains_nodes(from) && self.contains_nodes(to)
            }
            Links::Of(target) => self.contains_nodes(target),
        }
    }

    fn contains_nodes(&self, target: &Target) -> bool {
        match target {
            Target::Node(id) => self.nodes.contains(&format!("n{id}")),
            Target::Zone(zone) => self.zones.contains(zone),
            Target::List(targets) => targets.iter().all(|target| self.contains_nodes(target)),
            Target::Leader
            | Target::Follower
            | Target::Any
            | Target::Minority
            | Target::LeaderMinority
            | Target::Majority
            | Target::All
            | Target::AnyZone
            | Target::LeaderZone => true,
            Target::Service(_) | Target::Process(_) => false,
        }
    }

    fn names(&self) -> String {
        let names = |names: &BTreeSet<String>| {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            names.join(", ")
        };
        format!("{} in the zones {}", names(&self.nodes), names(&self.zones))
    }
}

impl Scenario {
    /// A sentence for each setting that is valid, but has no effect beside the others.
    pub fn ignored_settings(&self) -> BTreeSet<String> {
        let load = &self.workload;
        let lacks_fifo = !load.drawn && load.workloads.iter().all(|it| it.groups().is_none());
        let has_pause = load.send_pause_millis != Load::default().send_pause_millis;
        let has_jobs = load.jobs.is_some();
        let has_tenants = load.jobs.iter().flat_map(|it| &it.sources).any(|it| it.tenant.is_some());
        let settings = [
            (
                load.jobs.as_ref().is_some_and(|it| !it.is_fair && (it.is_fifo || !has_tenants)),
                "queue.fair is ignored without tenants, and in a FIFO queue",
            ),
            (
                has_tenants && !lacks_fifo && load.message_groups.is_some(),
                "each tenant is one message group, so message_groups is ignored",
            ),
            (
                has_jobs && (has_pause || load.sends_per_second.is_some()),
                "arrivals.per_second replaces send_pause_millis and sends_per_second",
            ),
            (has_jobs && load.receivers != Load::default().receivers, "workers.count replaces receivers"),
            (lacks_fifo && load.high_throughput, "high_throughput is ignored without a FIFO lane"),
            (lacks_fifo && load.message_groups.is_some(), "message_groups is ignored without a FIFO lane"),
            (has_pause && load.sends_per_second.is_some(), "sends_per_second replaces send_pause_millis"),
            (
                self.cluster.spreads_busy_queues && self.cluster.queue_groups.is_none(),
                "spread_busy_queues needs queue groups",
            ),
        ];
        let faults = self.fault.iter().filter(|it| it.amount.is_some() && it.kind.amount().is_none());
        let amounts = faults.map(|it| format!("the amount of {} is ignored: `lasts` sets its duration", it.kind));
        let settings = settings.into_iter().filter(|(is_ignored, _)| *is_ignored);
        amounts.chain(settings.map(|(_, it)| it.to_owned())).collect()
    }

    /// Checks that the targets of all faults exist in a cluster with these nodes and zones.
    pub fn check_targets(&self, places: &ClusterNames) -> Result<(), Impossible> {
        let is_pair = |pair: &&String| {
            let zones = pair.split_once('-');
            zones.is_some_and(|(one, other)| one != other && places.zones.contains(one) && places.zones.contains(other))
        };
        if let Some(pair) = self.network.pairs().into_iter().find(|pair| !is_pair(pair)) {
            return Err(Impossible::NoZones { pair: pair.clone(), places: places.names() });
        }
        if self.kinds().contains(&Kind::FailService) {
            return Err(Impossible::NoCommand);
        }
        let mut worker_faults = self.kinds().into_iter().filter(|kind| kind.hits_workers());
        if let Some(kind) = worker_faults.next().filter(|_| self.workload.jobs.is_none()) {
            return Err(Impossible::NoWorkers(kind));
        }
        let mut worker_faults = self.fault.iter().filter(|it| it.kind.hits_workers());
        if let Some(it) = worker_faults.find(|it| it.target.nodes().has_workers_of("").is_none()) {
            return Err(Impossible::NoPlaceOfWorkers(it.kind, it.target.clone()));
        }
        if let Some(Jobs { queues, .. }) = &self.workload.jobs {
            let targets_zones = |target: &Links| target.nodes().has_workers_of("") == Some(false);
            if let Some(it) = self
                .fault
                .iter()
                .find(|it| it.kind.hits_workers() && targets_zones(&it.target))
                .filter(|_| queues.iter().any(|it| it.workers.count < self.cluster.zones.into()))
            {
                return Err(Impossible::NoWork(it.kind, "a worker in each zone for this target: raise workers.count"));
            } else if queues.iter().all(|it| it.workers.work_millis == 0) && self.kinds().contains(&Kind::SlowWorkers) {
                return Err(Impossible::NoWork(Kind::SlowWorkers, "work that takes time: set workers.work_millis"));
            }
        }
        let places = self.with_added_nodes(places);
        let unknown_target = self.fault.iter().find(|fault| !places.contains_links(&fault.target));
        unknown_target.map_or(Ok(()), |fault| {
            Err(Impossible::NoTarget { kind: fault.kind, target: fault.target.clone(), places: places.names() })
        })
    }

    /// Adds the names of the nodes that faults will add. Each new node gets the next number.
    fn with_added_nodes(&self, places: &ClusterNames) -> ClusterNames {
        let mut places = places.clone();
        let faults = self.fault.iter();
        for _ in faults.filter(|fault| matches!(fault.kind, Kind::NodeAdded | Kind::NodeReplaced)) {
            let next = places.nodes.len() + 1;
            places.nodes.insert(format!("n{next}"));
        }
        places
    }

    /// The expected number of faults. Each second of a restart storm counts as one.
    fn fault_count(&self) -> f64 {
        let end = self.run.seconds;
        let named = self.fault.iter().map(|fault| {
            let left = end.saturating_sub(fault.at);
            let repeats = fault.every.map(|every| left.div_duration_f64(every).ceil());
            let storm = (fault.kind == Kind::RestartStorm).then_some(fault.lasts.as_secs_f64());
            repeats.unwrap_or(1.0) * storm.unwrap_or(1.0).max(1.0)
        });
        let drawn = self.random.iter().map(|random| {
            let has_storms = |&(kind, weight): &(Kind, u32)| kind == Kind::RestartStorm && weight > 0;
            let storm = random.weights().iter().any(has_storms);
            let faults_per_draw = if storm { typical_seconds(random.lasts_millis) } else { 1.0 };
            end.as_secs_f64() / typical_seconds(random.pause_millis) * faults_per_draw.max(1.0)
        });
        named.chain(drawn).sum()
    }

    /// Checks that the faults begin before the end, and that their times and their number are within the limits.
    pub fn check_times(&self) -> Result<(), Impossible> {
        let end = self.run.seconds;
        let fault_times = self.fault.iter().flat_map(|it| it.every.into_iter().chain([it.lasts]));
        if fault_times.chain([end]).any(|time| time > MAX_TIME) {
            return Err(Impossible::TooLong);
        }
        let count = self.fault_count();
        if count > f64::from(MAX_FAULTS) {
            return Err(Impossible::TooMany(count));
        }
        if let Some(all @ Jobs { arrivals, sources, .. }) = &self.workload.jobs {
            let jobs = all.expected(end);
            if jobs > f64::from(MAX_JOBS) {
                return Err(Impossible::TooManyJobs(jobs));
            } else if sources.iter().flat_map(|it| &it.burst).any(|it| it.at >= end) {
                return Err(Impossible::ArrivesTooLate("a burst"));
            } else if arrivals.poison_at.iter().any(|it| it.0 >= end) {
                return Err(Impossible::ArrivesTooLate("poison_at"));
            }
        }
        let late = self.fault.iter().find(|fault| fault.at >= end);
        late.map_or(Ok(()), |fault| {
            Err(Impossible::TooLate { kind: fault.kind, target: fault.target.clone(), at: fault.at, end })
        })
    }
}

/// The median of times that are drawn from this range on a logarithmic scale.
fn typical_seconds(millis: [u64; 2]) -> f64 {
    let [min, max] = millis.map(|it| Duration::from_millis(it.max(1)).as_secs_f64());
    (min * max).sqrt()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::bundled::BUNDLED;
    use crate::read::parse;

    fn with_fault(target: &str, at: u32) -> Scenario {
        let text = format!(
            "teaches = \"\"\n[run]\nseconds = 8\n\
             [[fault]]\nkind = \"isolate\"\ntarget = \"{target}\"\nat = {at}.0"
        );
        parse("mine.toml", &text).expect("a scenario")
    }

    #[test]
    fn fault_target_must_exist_in_the_cluster() {
        let three = Size::default().places();
        for target in ["n3", "n1-n3", "zone:c", "zone:?", "leader"] {
            let known = with_fault(target, 1).check_targets(&three);
            assert_eq!(known, Ok(()), "{target}");
        }
        for target in ["n4", "n0", "n1->n9", "n1-n1", "zone:d", "n1,n4"] {
            let message = with_fault(target, 1).check_targets(&three).unwrap_err();
            let message = message.to_string();
            assert!(message.contains("n1, n2, n3 in the zones a, b, c"), "{message}");
        }
        let mut joined = with_fault("n4", 1);
        joined.fault.extend(with_fault("leader", 0).fault);
        joined.fault[1].kind = Kind::NodeAdded;
        assert_eq!(joined.check_targets(&three), Ok(()));
    }

    #[test]
    fn a_service_fails_only_for_a_command_and_is_no_target_of_other_faults() {
        let three = Size::default().places();
        let mut scenario = with_fault("dynamodb", 1);
        let refusal = scenario.check_targets(&three);
        assert_matches!(refusal, Err(Impossible::NoTarget { .. }));
        scenario.fault[0].kind = Kind::FailService;
        assert_eq!(scenario.check_targets(&three), Err(Impossible::NoCommand));
    }

    #[test]
    fn fault_must_start_before_the_end_of_the_run() {
        assert_eq!(with_fault("n1", 7).check_times(), Ok(()));
        let message = with_fault("n1", 8).check_times().unwrap_err().to_string();
        assert!(message.contains("begins after 8 s, but the run ends after 8 s"), "{message}");
    }

    #[test]
    fn the_number_and_the_times_of_faults_are_limited() {
        let checked = |rest: &str| {
            let scenario = parse("mine.toml", &format!("run.seconds = 86400\n{rest}"));
            scenario.expect(rest).check_times()
        };
        let fault = |kind: &str, rest: &str| format!("fault = [{{ kind = '{kind}', target = 'n1', at = 0, {rest} }}]");
        let random = |pause: &str| format!("random = {{ pause_millis = {pause}, lasts_millis = [1, 2] }}");
        assert_eq!(checked(&fault("kill", "every = 1")), Ok(()));
        assert_eq!(checked(&random("[500, 3000]")), Ok(()));
        for many in [fault("kill", "every = 0.001"), fault("restart-storm", "lasts = 1e9"), random("[0, 0]")] {
            let message = checked(&many).unwrap_err().to_string();
            assert!(message.contains("at most 100000 faults"), "{message}");
        }
        let endless = checked(&fault("kill", "lasts = 1e19"));
        assert_eq!(endless, Err(Impossible::TooLong));
    }

    #[test]
    fn jobs_that_cannot_happen_are_rejected_with_advice() {
        let stop = |target| format!("fault = [{{ kind = 'stop-workers', target = '{target}', at = 1 }}]");
        for (text, advice) in [
            (stop("all"), "add the table [workers]"),
            (stop("leader") + "\n[workers]", "use all, or zones"),
            (stop("zone:x") + "\n[workers]", "in the zones a, b, c"),
            (stop("zone:a") + "\nworkers.count = 2", "raise workers.count"),
            (stop("all").replace("stop", "slow") + "\n[workers]", "set workers.work_millis"),
            (stop("all").replace("stop", "fail"), "add the table [workers]"),
            (
                stop("all").replace("stop", "fail").replace("at =", "amount = 50, at ="),
                "is 0 to 1, as a share, and not 50",
            ),
            ("arrivals.per_second = 20000".into(), "has about 400000"),
            ("arrivals.poison_at = [20]".into(), "use a longer run"),
            ("arrivals.per_second = nan".into(), "expected 0.001 to"),
            ("workers.count = 0".into(), "expected 1 to 1000"),
            ("workload.lanes = ['fifo']\n[queue]".into(), "remove workload.lanes"),
            ("expect.backlog_peak = 5".into(), "as in `backlog_peak.max = 100`"),
        ] {
            let checked = parse("mine.toml", &text).map_err(|it| it.to_string());
            let checked = checked.and_then(|it| {
                let targets = it.check_targets(&it.cluster.places());
                targets.and(it.check_times()).map_err(|it| it.to_string())
            });
            let message = checked.expect_err(&text);
            assert!(message.contains(advice), "{text}: {message}");
        }
    }

    #[test]
    fn all_faults_of_the_bundled_scenarios_can_happen() {
        for (name, text) in BUNDLED {
            let scenario = parse(name, text).expect("a scenario");
            assert_eq!(scenario.check_targets(&scenario.cluster.places()), Ok(()));
            assert_eq!(scenario.check_times(), Ok(()));
        }
    }
}
