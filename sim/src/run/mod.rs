//! One run: clients work while faults happen, then the cluster recovers, and the judge decides.

pub(crate) mod application;
pub(crate) mod features;
pub(crate) mod finished;
pub(crate) mod spread;
pub(crate) mod time_jumps;
pub(crate) mod workload;

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context;
use parking_lot::Mutex;
use turmoil::Sim;
use zonemq_history::event::{Event, EventKind};
use zonemq_history::{Verdict as Judged, judge};
use zonemq_node::{Cooldown, RulesVersion};
use zonemq_raft::GroupId;
use zonemq_report::{Node, Verdict, Violation};
use zonemq_requests::Lease;
use zonemq_scenario::{Application, ClientAddress, DiskSettings, Load, Network, Scenario};
use zonemq_sim_determinism as determinism;
use zonemq_workload::{ClientPool, NOT_SET_UP, SET_UP_TIMEOUT, verdict};
use zonemq_world::World;

use self::finished::Finished;
use self::time_jumps::TimeJumps;
use self::workload::Task;
use crate::case::Case;
use crate::cluster::builds::Builds;
use crate::cluster::software::Layout;
use crate::cluster::{Cluster, Host, limits, signatures};
use crate::faults::{self, Injector};
use crate::invariants::progress::Progress;
use crate::invariants::{Invariants, pressure};
use crate::report::observer::Observer;
use crate::report::progress_line::ProgressLine;
use crate::search::syncs;
use crate::world::{EPOCH, recorder};

/// Maximum time in which a cluster without faults must elect a leader and catch up.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum duration of a run.
const MAX_RUN: Duration = Duration::from_hours(24);
const STEPS_BETWEEN_STATE_CHECKS: u64 = 250;
pub(crate) const STEP: Duration = Duration::from_millis(1);

static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Installs a hook that records all panics. tokio catches the panics of tasks, but they must fail the run.
pub(crate) fn watch_panics() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let mut panics = PANICS.lock();
        panics.push(panic.to_string());
        report(panic);
    }));
}

/// All panics until now.
pub(crate) fn panics() -> Vec<String> {
    let panics = PANICS.lock();
    panics.clone()
}

/// Creates a simulation without hosts. From now on, time is simulated, and all random numbers follow from the seed.
pub(crate) fn simulation(seed: u64) -> Sim<'static> {
    simulation_with_jitter(seed, Duration::from_millis(1))
}

/// Like [`simulation`], with a random latency of at most `jitter`. turmoil draws different latencies on 32-bit and
/// 64-bit targets.
pub(crate) fn simulation_with_jitter(seed: u64, jitter: Duration) -> Sim<'static> {
    determinism::begin(seed, EPOCH);
    turmoil::Builder::new()
        .rng_seed(seed)
        .epoch(UNIX_EPOCH + EPOCH)
        .simulation_duration(MAX_RUN)
        .tick_duration(STEP)
        .tcp_capacity(1 << 16)
        .min_message_latency(Duration::ZERO)
        .max_message_latency(jitter)
        .build()
}

/// Runs one simulation. This is only possible once per process. The observer records all of it.
pub(crate) fn run(scenario: &Scenario, case: &Case, observer: Option<&Observer>) -> anyhow::Result<Finished> {
    let seed = case.random_seed();
    watch_panics();
    let wall_start = determinism::wall_elapsed();
    let sim = simulation(seed);
    let load = &Load { high_throughput: scenario.workload.high_throughput || case.spread, ..scenario.workload.clone() };
    let size = scenario.cluster;
    let mut store = scenario.store;
    let queue_groups = case.queue_groups.or(size.queue_groups).unwrap_or(0);
    let small_limits = limits::set(scenario, case.seed, &mut store, queue_groups > 0);
    let builds = Builds::of(scenario.run, case.seed);
    let is_signed = signatures::draw(seed).is_some();
    let application = || application::draw(case.seed, queue_groups > 0, is_signed);
    let application = load.drawn.then(application);
    let with_cooldowns = application.as_ref().filter(|it| it.has_cooldowns);
    let layout = Layout {
        queue_groups,
        cooldown: with_cooldowns.map_or(Cooldown::Off, |_| Cooldown::Minute),
        leaves_slow_zones: size.leaves_slow_zones,
        sync_end_mark: size.sync_end_mark,
        takes_detours: size.takes_detours,
        ..store.into()
    };
    let mut cluster = Cluster::start(sim, seed, size, layout, size.zones.into(), builds, recorder);
    if let Some(failing) = &case.failing_sync {
        failing.arm(&cluster)?;
    }
    let plan = faults::plan(scenario, case);
    let wants_faults = faults::requires_a_fault(scenario, case, &plan);
    let busy = length_of_work(scenario, case)?;

    let pool = ClientPool::waiting(load, workload::recorder()).with_jobs(case.seed, busy, &plan);
    let quiet = quiet_time(load, &pool);
    start_routers(&mut cluster, load, &scenario.network);
    let clients = (load, application.as_ref());
    let client_zones = start_clients(&mut cluster, &pool, clients, case, busy);
    if queue_groups > 0 {
        pool.recorder.note(EventKind::QueueGroups);
    }
    if scenario.run.requests_expire {
        pool.recorder.note_expiry(Lease::LIMIT);
    }
    let mut injector = Injector::new(plan, seed, scenario.network.clone());
    // At a small limit, a receive is empty although messages are available.
    let judges_progress = scenario.run.progress && small_limits.is_empty();
    for limit in &small_limits {
        injector.note(Duration::ZERO, format!("a limit is small: {limit}"));
    }
    let mut run = Run {
        cluster,
        pool,
        injector,
        invariants: Invariants::default(),
        observer: observer.cloned(),
        time_jumps: (0..=queue_groups).map(GroupId).map(TimeJumps::of).collect(),
        rules: RulesVersion::FIRST,
        disk: scenario.disk,
        configured_disks: 0,
        progress: judges_progress.then(|| Progress::new(queue_groups)),
        quiet,
        backpressure_until: scenario.run.backpressure.then_some(busy),
        out_of_memory: None,
        steps: 0,
        progress_line: ProgressLine::on_terminal(busy),
    };
    let is_set_up = run.set_up()?;
    let origin = run.cluster.now();
    let (verdict, summary, lost) = run.drive(origin + busy, scenario.run.surprises)?;
    let verdict = match (verdict, run.injector.hits.why_untested()) {
        (Verdict::Pass, Some(reason)) if wants_faults => Verdict::untested(reason),
        (verdict, _) => verdict,
    };
    let mut warnings = run.injector.hits.warnings();
    warnings.extend((!is_set_up).then(|| NOT_SET_UP.to_owned()));
    warnings.extend(run.pool.warnings());
    let events = run.pool.recorder.events();
    run.count_coverage(&events);
    let history = run.pool.recorder.history()?;
    Ok(Finished {
        features: application.map_or_else(Vec::new, |it| features::lines(&it, &history)),
        verdict,
        happened: run.injector.log,
        summary,
        lost,
        warnings,
        events,
        coverage: run.cluster.coverage.counts(),
        nodes: run.cluster.hosts.iter().map(node).collect(),
        faults: run.injector.faults,
        surprises: run.injector.surprises,
        conditions: finished::conditions(&Builds::of(scenario.run, case.seed), &small_limits),
        client_zones,
        origin,
        simulated: run.cluster.now().saturating_sub(origin),
        wall: determinism::wall_elapsed().saturating_sub(wall_start),
        pool: run.pool,
        busy,
    })
}

fn quiet_time(load: &Load, pool: &ClientPool) -> Duration {
    if load.drawn { application::QUIET } else { pool.quiet_time() }
}

fn length_of_work(scenario: &Scenario, case: &Case) -> anyhow::Result<Duration> {
    let chosen = case.seconds.map(Duration::try_from_secs_f64).transpose();
    Ok(chosen.context("the length of the work")?.unwrap_or(scenario.run.seconds))
}

/// Starts the routers. If there is latency between zones, each zone gets its own router. A drawn application measures
/// no latency, so it gets a single router, which runs faster.
fn start_routers(cluster: &mut Cluster, load: &Load, network: &Network) {
    let zones = match load.address {
        ClientAddress::Zone => Vec::new(),
        _ if load.drawn || !network.has_distances() => vec![None],
        _ => Vec::from_iter(cluster.clients().iter().map(|it| Some(it.zone.clone()))),
    };
    for zone in zones {
        let nodes = cluster.hosts.iter().map(|it| it.api).collect();
        cluster.start_router(nodes, load.address, zone);
    }
}

/// Starts the clients and the operators, and returns the zone of each client.
fn start_clients(
    cluster: &mut Cluster,
    pool: &ClientPool,
    (load, application): (&Load, Option<&Application>),
    case: &Case,
    busy: Duration,
) -> BTreeMap<String, String> {
    let seed = case.random_seed();
    let calls = case.calls.as_ref();
    let (clients, operators) = if let Some(application) = application {
        application::tasks(cluster, pool, application, (seed, calls), busy)
    } else {
        let spreading = || spread::all_queues(cluster, &pool.recorder, load, seed, busy);
        let operators = case.spread.then(spreading).unwrap_or_default();
        (workload::workers(cluster, pool, load, (seed, calls)), operators)
    };
    let zones = workload::homes(cluster, clients.len());
    // Nodes listen from their first step on. A refused connection would show in the history.
    let clients = clients.into_iter().map(|work| -> Task {
        Box::pin(async move {
            tokio::time::sleep(2 * STEP).await;
            work.await;
        })
    });
    let operators = operators.into_iter().map(|work| -> Task {
        let start = pool.start.clone();
        Box::pin(async move {
            start.until_begun().await;
            work.await;
        })
    });
    workload::start(cluster, clients.collect(), operators.collect());
    zones
}

fn node(host: &Host) -> Node {
    Node { name: host.name.clone(), zone: host.zone.clone() }
}

/// A violation as text: the guarantee's name, a colon, and the evidence.
fn violation(text: &str) -> Violation {
    let (promise, story) = text.split_once(": ").unwrap_or((text, ""));
    Violation { promise: promise.to_owned(), story: story.to_owned(), ..Violation::default() }
}

struct Run {
    cluster: Cluster,
    pool: ClientPool,
    injector: Injector,
    invariants: Invariants,
    observer: Option<Observer>,
    time_jumps: Vec<TimeJumps>,
    /// The newest rules version in force.
    rules: RulesVersion,
    disk: DiskSettings,
    /// The number of hosts whose disks have these settings. New hosts can join.
    configured_disks: usize,
    /// The checks of progress, if the scenario asks for them.
    progress: Option<Progress>,
    /// A queue counts as empty if nothing arrives for this long.
    quiet: Duration,
    /// If backpressure is checked: when the senders stop.
    backpressure_until: Option<Duration>,
    out_of_memory: Option<String>,
    steps: u64,
    progress_line: Option<ProgressLine>,
}

impl Run {
    /// Advances the simulation by one step. Returns whether all clients have finished.
    fn step(&mut self) -> anyhow::Result<bool> {
        self.configure_and_write_back_disks();
        let (is_finished, ended) = self.cluster.step()?;
        determinism::advance(EPOCH + self.cluster.now());
        self.injector.step(&mut self.cluster, ended);
        self.steps += 1;
        self.invariants.damaged = self.injector.damaged();
        self.invariants.check(&self.cluster, self.injector.destroyed());
        for (group, term, leader) in self.invariants.elected.drain(..) {
            let name = &self.cluster.host(leader).name;
            let what = match group {
                GroupId::CLUSTER => format!("{name} leads in term {term}"),
                GroupId(group) => format!("{name} leads group {group} in term {term}"),
            };
            self.injector.note(self.cluster.now(), what);
        }
        if let Some(observer) = &self.observer {
            observer.observe(&self.cluster);
        }
        if self.steps.is_multiple_of(STEPS_BETWEEN_STATE_CHECKS) {
            self.invariants.check_states(&self.cluster);
            self.record_rules();
            self.out_of_memory = self.out_of_memory.take().or_else(|| pressure::out_of_memory(&self.cluster));
            if let Some((line, origin)) = self.progress_line.as_mut().zip(self.injector.origin) {
                line.update(self.cluster.now().saturating_sub(origin));
            }
        }
        for jumps in &mut self.time_jumps {
            jumps.observe(&self.cluster, &self.pool.recorder);
        }
        self.note_health();
        Ok(is_finished)
    }

    /// Adds the counts that are known only at the end.
    fn count_coverage(&self, events: &[Event]) {
        let coverage = &self.cluster.coverage;
        for host in &self.cluster.hosts {
            coverage.add(&syncs::counter(&host.name), host.world.disk().syncs());
        }
        let raised = self.rules > RulesVersion::OLDEST_SERVED;
        coverage.add("cluster: rules raised", u64::from(raised));
        workload::count_ends(events, coverage);
    }

    fn note_health(&mut self) {
        if let Some(progress) = &mut self.progress {
            progress.observe(&self.cluster, &self.injector, &self.pool.recorder);
        }
    }

    fn configure_and_write_back_disks(&mut self) {
        for host in &self.cluster.hosts[self.configured_disks..] {
            host.world.disk().configure(self.disk);
        }
        self.configured_disks = self.cluster.hosts.len();
        if !self.disk.sync && self.steps.is_multiple_of(self.disk.writeback_millis) {
            for host in &self.cluster.hosts {
                host.world.disk().write_back();
            }
        }
    }

    /// Records new rules versions in the history. If one node has applied them, all will.
    fn record_rules(&mut self) {
        let groups = self.cluster.indexes().filter_map(|at| self.cluster.group(at));
        let rules = groups.map(|group| group.read(|state| state.cluster().rules)).max();
        if let Some(rules) = rules.filter(|rules| *rules > self.rules) {
            self.rules = rules;
            let number = rules.0;
            self.pool.recorder.note(EventKind::Rules { number });
        }
    }

    /// Lets the clients create their queues, and starts the scenario's clock. Returns whether they did so in time.
    fn set_up(&mut self) -> anyhow::Result<bool> {
        while !self.pool.start.is_set_up() && self.cluster.now() < SET_UP_TIMEOUT {
            self.step()?;
        }
        let now = self.cluster.now();
        self.pool.begin(now);
        self.injector.origin = Some(now);
        self.injector.note(now, "the scenario begins".to_owned());
        Ok(self.pool.start.is_set_up())
    }

    fn drive(&mut self, until: Duration, surprises: bool) -> anyhow::Result<(Verdict, String, u64)> {
        while self.cluster.now() < until {
            self.step()?;
        }
        self.injector.heal(&mut self.cluster, surprises);
        // Nodes may have been killed for good.
        self.note_health();
        let lost = self.injector.refused().len();
        // A node that refuses undamaged data is a violation itself.
        if lost * 2 >= self.cluster.hosts.len() && self.injector.violations.is_empty() {
            let reason = format!("{lost} nodes refuse their damaged data: there is no majority left");
            return Ok((Verdict::unknown(reason), String::new(), 0));
        }
        let mut violations: Vec<String> = Vec::new();
        if !self.wait_until_settled()? {
            violations.push(format!(
                "liveness: the nodes did not agree within {SETTLE_TIMEOUT:?} after everything was healed: {}",
                self.cluster
                    .unsettled_queue_group(&self.injector.gone())
                    .unwrap_or_else(|| self.cluster.describe_positions())
            ));
        } else if !self.wait_until_drained()? {
            violations.push(format!(
                "liveness: the queues were not drained within {:?} after everything was healed",
                self.pool.drain_limit(self.quiet)
            ));
        } else {
            self.pool.note_drained();
        }
        let judged = judge(&self.pool.recorder.history()?);
        if matches!(judged, Judged::Unknown(_)) && violations.is_empty() {
            return Ok(verdict(judged, Vec::new()));
        }
        let events = self.pool.recorder.events();
        violations.extend(workload::missed_queue(&events));
        violations.extend(self.progress.take().into_iter().flat_map(|it| it.violations));
        violations.extend(pressure::with_full_disks(&events, &self.injector.faults));
        violations.extend(self.out_of_memory.take());
        if let Some(until) = self.backpressure_until {
            violations.extend(pressure::with_backpressure(&events, &self.injector.faults, until));
        }
        self.invariants.check_states(&self.cluster);
        violations.splice(0..0, panics().iter().map(|panic| format!("panic: {panic}")));
        violations.splice(0..0, self.injector.violations.drain(..));
        violations.splice(0..0, self.invariants.take_violations());
        let violations = violations.iter().map(|text| violation(text));
        Ok(verdict(judged, violations.collect()))
    }

    /// Whether the nodes agree in time.
    fn wait_until_settled(&mut self) -> anyhow::Result<bool> {
        let until = self.cluster.now() + SETTLE_TIMEOUT;
        self.pool.begin_drain(self.quiet);
        while !self.cluster.is_settled(&self.injector.gone())
            || self.cluster.unsettled_queue_group(&self.injector.gone()).is_some()
        {
            if self.cluster.now() > until {
                return Ok(false);
            }
            self.step()?;
        }
        // Now all nodes have applied the same entries, and no drained queue hides differences.
        self.invariants.check_states(&self.cluster);
        Ok(true)
    }

    /// Whether receivers drain the queues in time.
    fn wait_until_drained(&mut self) -> anyhow::Result<bool> {
        let until = self.cluster.now() + self.pool.drain_limit(self.quiet);
        while !self.step()? {
            if self.cluster.now() > until {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
