//! Injects the faults of a scenario while the command runs, and collects what the run has shown.

use std::time::Duration;

use anyhow::Context;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_workload::{Recorder, Stopwatch};

use super::experiment::Experiment;
use super::ledger::Ledger;
use super::leftovers;
use super::recording::{Clock, Recording};
use super::results::{self, Findings};
use super::summary::Summary;
use super::traffic::Requests;
use crate::application::supervisor::Seen;
use crate::failure::Failure;
use crate::http::now_millis;
use crate::lab::fault;
use crate::lab::run::fault_driver::FaultDriver;
use crate::lab::run::messages;
use crate::lab::run::observer::{Observations, Observer};
use crate::lab::run::test_cluster::TestCluster;
use crate::local::copies;
use crate::terminal::stop_signal::StopSignal;

/// The capacity of the channel for requests that are not in the ledger yet.
const WAITING_REQUESTS: usize = 256;

/// One run of an experiment.
pub(in crate::with) struct Play<'p> {
    experiment: &'p Experiment,
    test_cluster: &'p TestCluster,
    faults: FaultDriver<'p>,
    clock: watch::Sender<Clock>,
    recorder: Recorder,
    recording: JoinSet<Recording>,
    took: Duration,
    /// What the nodes did, if the run is measured.
    watched: Option<Observations>,
}

impl<'p> Play<'p> {
    /// Plans the faults. Also returns the channel for the traffic, which must be closed before [`Self::finish`].
    pub(in crate::with) async fn prepare(
        experiment: &'p Experiment,
        test_cluster: &'p TestCluster,
    ) -> Result<(Play<'p>, mpsc::Sender<Seen>), Failure> {
        let faults = FaultDriver::prepare(&experiment.scenario, experiment.seed, test_cluster).await?;
        let (clock, time) = watch::channel(Clock::BeforeCommand);
        let elapsed = move || time.borrow().origin().map_or(Duration::ZERO, |it| it.elapsed());
        let (sender, traffic) = mpsc::channel(WAITING_REQUESTS);
        let mut recording = JoinSet::new();
        let empty = Recording {
            clock: clock.clone(),
            targets: experiment.scenario.fault.iter().map(|it| it.target.clone()).collect(),
            ledger: Ledger::default(),
            requests: experiment.is_measured().then(Requests::default),
        };
        recording.spawn(empty.run(traffic));
        let recorder = Recorder::new(Stopwatch::new(elapsed));
        Ok((
            Play { experiment, test_cluster, faults, clock, recorder, recording, took: Duration::ZERO, watched: None },
            sender,
        ))
    }

    /// Injects the faults until the command has ended, and returns its result.
    pub(in crate::with) async fn during<T>(&mut self, command: impl Future<Output = T>) -> T {
        let TestCluster { folder, cluster, data, .. } = self.test_cluster;
        let observer = self.experiment.is_measured().then(|| Observer::begin(folder, &cluster.nodes, &self.recorder));
        self.clock.send_replace(Clock::BeforeFirstRequest);
        let injecting = async {
            if self.clock.subscribe().wait_for(|it| it.origin().is_some()).await.is_ok() {
                self.faults.run(&self.recorder, |_| {}).await;
                // An error can be ignored: the attempt after the command fails too, and reports it.
                let _ = fault::heal_quietly(data).await;
            }
            std::future::pending().await
        };
        let result = tokio::select! {
            result = command => result,
            never = injecting => never,
        };
        self.took = self.recorder.elapsed();
        self.watched = observer.map(Observer::end);
        result
    }

    /// When the scenario's clock began, in milliseconds since 1970.
    pub(in crate::with) fn began_millis(&self) -> Option<u64> {
        let elapsed = self.clock.borrow().origin()?.elapsed();
        now_millis().checked_sub(elapsed.as_millis().try_into().ok()?)
    }

    /// Undoes the faults, looks into the queues, and evaluates the requests.
    pub(in crate::with) async fn finish(mut self, stop: &mut StopSignal) -> Result<Findings, Failure> {
        let recording = self.recording.join_next().await.context("the requests were not recorded")?;
        let Recording { ledger, requests, .. } = recording.context("the requests were not recorded")?;
        let clock = self.experiment.is_measured().then_some(&self.recorder);
        let leftovers = tokio::select! {
            found = leftovers::of(self.test_cluster, clock) => found.map_err(|it| it.to_string()),
            () = stop.received() => Err("the command was interrupted".to_owned()),
        };
        let interruptions = copies::published(&self.test_cluster.folder).iter().map(|it| it.interruptions).sum();
        let summary = Summary { faults: &self.faults, ledger: &ledger, interruptions, leftovers };
        let lines = summary.lines();
        let mut timeline = None;
        if let Some((watched, requests)) = self.watched.zip(requests) {
            let rpcs = match self.experiment.outputs.report {
                Some(_) => messages::recorded(&self.test_cluster.cluster.nodes, &self.recorder).await,
                None => Ok(Vec::new()),
            };
            let run = (self.took, watched, rpcs);
            timeline = Some(results::timeline(self.experiment, self.test_cluster, &summary, requests, run));
        }
        Ok(Findings { lines, timeline, faults: self.faults.executed })
    }
}
