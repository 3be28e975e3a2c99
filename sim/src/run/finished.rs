//! The results of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::Event;
use zonemq_report::{Fault, Measurements, Node, RoleChange, Verdict};
use zonemq_workload::{ClientPool, calls};

use crate::cluster::builds::Builds;
use crate::faults::LogLine;

/// The verdict, the history and the figures of a finished run.
pub(crate) struct Finished {
    pub(crate) verdict: Verdict,
    pub(crate) happened: Vec<LogLine>,
    pub(crate) summary: String,
    /// For each queue of a drawn application, the features that have had an effect on it.
    pub(crate) features: Vec<String>,
    /// Acknowledged messages that are lost.
    pub(crate) lost: u64,
    pub(crate) warnings: Vec<String>,
    /// Requests of clients and their results.
    pub(crate) events: Vec<Event>,
    pub(crate) coverage: BTreeMap<String, u64>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) faults: Vec<Fault>,
    /// Kills and upgrades of nodes that are not in the plan. The figures of faults leave them out.
    pub(crate) surprises: Vec<Fault>,
    /// How the seed has changed the nodes, in sentences.
    pub(crate) conditions: Vec<String>,
    /// The zone of each client.
    pub(crate) client_zones: BTreeMap<String, String>,
    /// The simulated time at which the scenario began. All other times count from there.
    pub(crate) origin: Duration,
    pub(crate) simulated: Duration,
    pub(crate) wall: Duration,
    pub(crate) pool: ClientPool,
    /// The time for which the clients worked.
    pub(crate) busy: Duration,
}

impl Finished {
    /// The figures of the run.
    pub(crate) fn measurements(&self, roles: &[RoleChange]) -> Measurements {
        let calls = calls(&self.events, &self.client_zones);
        let mut measurements = Measurements::of(&calls, roles, &self.faults);
        measurements.lost = Some(self.lost);
        self.pool.measure(&mut measurements, &self.client_zones, self.busy);
        measurements
    }
}

/// Sentences about the builds of a run, and about the limits that its seed has made small.
pub(super) fn conditions(builds: &Builds, small_limits: &[String]) -> Vec<String> {
    let limits = (!small_limits.is_empty())
        .then(|| format!("The seed has made limits of the nodes small: {}.", small_limits.join("; ")));
    builds.describe().into_iter().chain(limits).collect()
}
