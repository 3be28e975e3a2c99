//! The starting point of all trials: three nodes with data, one of which is down.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::pin;
use std::task::{Context as Waiting, Poll, Waker};
use std::time::Duration;

use anyhow::{Context, bail};
use zonemq_raft::{DiskCheck, GroupStatus};
use zonemq_scenario::{Size, Store};
use zonemq_sim_determinism as determinism;

use super::setup::{SetupHandle, Step};
use crate::cluster::builds::Builds;
use crate::cluster::software::Cause;
use crate::cluster::{Cluster, Crash, HostIndex};
use crate::invariants::Invariants;
use crate::report::observer::Observer;
use crate::run;
use crate::script::Scripted;
use crate::world::{EPOCH, recorder};

/// Maximum time to wait for any state.
const TIMEOUT: Duration = Duration::from_secs(30);
/// After this time, there are snapshots, and data that they replace is deleted.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// Pause before a node that stopped by itself is restarted, like a supervisor.
const SUPERVISOR_PAUSE: Duration = Duration::from_secs(1);
const STEPS_BETWEEN_STATE_CHECKS: u64 = 250;

/// These settings produce full segments, summaries, retained parts and snapshots from a few dozen messages. The scrub
/// only starts after a node is up to date, so damage found at the start and by the scrub can be counted separately.
const STORE: Store = Store {
    segment_bytes: 18 << 10,
    snapshot_log_bytes: 2 << 10,
    scrub_pause_millis: 1_000,
    memory_bytes: 1 << 30,
    first_node_memory_bytes: None,
};

/// The state of the simulation.
pub(super) struct Fixture {
    pub(super) cluster: Cluster,
    pub(super) setup: SetupHandle,
    pub(super) invariants: Invariants,
    observer: Observer,
    /// The node whose data is damaged.
    pub(super) damaged: HostIndex,
    /// That node's Raft status before it was stopped.
    pub(super) before: Option<GroupStatus>,
    /// The data that could be read from that node's disk before the damage.
    pub(super) intact: DiskCheck,
    /// Nodes that will be restarted, with their times.
    restarts: BTreeMap<HostIndex, Duration>,
    /// Why nodes cannot start any more.
    pub(super) refusals: Vec<String>,
    steps: u64,
}

impl Scripted for Fixture {
    fn now(&self) -> Duration {
        self.cluster.now()
    }

    fn step(&mut self) -> anyhow::Result<()> {
        let (_, ended) = self.cluster.step()?;
        let now = self.cluster.now();
        determinism::advance(EPOCH + now);
        for (index, end) in ended {
            let name = &self.cluster.host(index).name;
            if end.cause == Cause::RefusedData {
                self.refusals.push(format!("{name} {}", end.reason));
            } else {
                self.restarts.insert(index, now + SUPERVISOR_PAUSE);
            }
        }
        let due = |(index, at): (&HostIndex, &Duration)| (*at <= now).then_some(*index);
        for index in self.restarts.iter().filter_map(due).collect::<Vec<_>>() {
            self.restarts.remove(&index);
            self.cluster.restart(index);
        }
        let destroyed = BTreeSet::from([self.damaged]);
        self.invariants.check(&self.cluster, &destroyed);
        self.steps += 1;
        if self.steps.is_multiple_of(STEPS_BETWEEN_STATE_CHECKS) {
            self.invariants.check_states(&self.cluster);
        }
        Ok(())
    }
}

impl Fixture {
    /// Runs all steps of the setup with an election between them, and kills the node.
    pub(super) fn play(node: &str, seed: u64, observer: Observer) -> anyhow::Result<Fixture> {
        run::watch_panics();
        let sim = run::simulation(seed);
        let size = Size::default();
        let mut cluster = Cluster::start(sim, seed, size, STORE.into(), 1, Builds::Newest, recorder);
        let damaged = cluster
            .indexes()
            .find(|index| cluster.host(*index).name == node)
            .with_context(|| format!("there is no node {node}: say n1, n2 or n3"))?;
        let setup = SetupHandle::start(&mut cluster, seed);
        let mut fixture = Fixture {
            cluster,
            setup,
            invariants: Invariants::default(),
            observer,
            damaged,
            before: None,
            intact: DiskCheck::default(),
            restarts: BTreeMap::new(),
            refusals: Vec::new(),
            steps: 0,
        };
        let steps = [Step::First, Step::Second, Step::Third, Step::Fourth];
        for step in steps {
            fixture.settle()?;
            fixture.setup.begin(step);
            if !fixture.until(TIMEOUT, |fixture| fixture.setup.is_done(step))? {
                bail!("the client does not come to the end of {step:?}");
            }
            fixture.pass(SETTLE_TIME)?;
            if step != Step::Fourth {
                fixture.depose_leader()?;
            }
        }
        fixture.settle()?;
        let group = fixture.cluster.group(damaged).context("the node is down")?;
        fixture.before = Some(group.status());
        fixture.intact = fixture.inspect(damaged)?.context("the disk does not answer")?;
        fixture.cluster.crash(damaged, Crash::Process);
        // The others continue, so there is a leader when the node restarts.
        let leads = |fixture: &Fixture| fixture.cluster.leader().is_some();
        if !fixture.until(TIMEOUT, leads)? {
            bail!("there is no leader without the node");
        }
        fixture.pass(SETTLE_TIME)?;
        Ok(fixture)
    }

    /// Waits until all nodes follow a leader and have applied all committed entries.
    pub(super) fn settle(&mut self) -> anyhow::Result<()> {
        let is_settled = |fixture: &Fixture| fixture.cluster.is_settled(&BTreeSet::new());
        if self.until(TIMEOUT, is_settled)? {
            return Ok(());
        }
        bail!("the nodes do not settle: {}", self.cluster.describe_positions())
    }

    /// Kills the leader, and restarts it after another one is elected.
    pub(super) fn depose_leader(&mut self) -> anyhow::Result<()> {
        let leader = self.cluster.leader().context("nobody leads")?;
        self.cluster.crash(leader, Crash::Process);
        if !self.until(TIMEOUT, |fixture| fixture.cluster.leader().is_some())? {
            bail!("nobody is elected: {}", self.cluster.describe_positions());
        }
        self.cluster.restart(leader);
        self.settle()
    }

    /// The data that can be read from a node's own disk; `None` while it is down.
    pub(super) fn inspect(&mut self, index: HostIndex) -> anyhow::Result<Option<DiskCheck>> {
        let Some(group) = self.cluster.group(index) else {
            return Ok(None);
        };
        self.wait_for(async move { group.check_disk().await })
    }

    /// Polls a future of a node from outside of its host.
    fn wait_for<T>(&mut self, future: impl Future<Output = T>) -> anyhow::Result<Option<T>> {
        let mut future = pin!(future);
        let end = self.cluster.now() + TIMEOUT;
        while self.cluster.now() < end {
            let mut waiting = Waiting::from_waker(Waker::noop());
            if let Poll::Ready(output) = future.as_mut().poll(&mut waiting) {
                return Ok(Some(output));
            }
            self.step()?;
        }
        Ok(None)
    }

    /// Warnings of the damaged node since the last call.
    pub(super) fn take_warnings(&self) -> Vec<String> {
        let logs = self.observer.take_logs().into_iter();
        let node_logs = logs.filter(|line| line.node == self.damaged.0);
        let warnings = node_logs.filter(|line| {
            let storage_crates = ["zonemq_wal", "zonemq_raft"];
            storage_crates.iter().any(|name| line.text.starts_with(name))
        });
        warnings.map(|line| line.text).collect()
    }
}
