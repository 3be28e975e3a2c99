//! The results of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::Event;
use zonemq_report::{Fault, Measurements, Node, RoleChange, Verdict};
use zonemq_workload::{ClientPool, calls};

use crate::faults::LogLine;

/// What has happened in a run.
pub(crate) struct Finished {
    pub(crate) verdict: Verdict,
    pub(crate) happened: Vec<LogLine>,
    pub(crate) summary: String,
    /// For each queue of a drawn application, the features that it has really had.
    pub(crate) features: Vec<String>,
    /// Acknowledged messages that are lost.
    pub(crate) lost: u64,
    pub(crate) warnings: Vec<String>,
    /// Requests of clients and their results.
    pub(crate) events: Vec<Event>,
    pub(crate) coverage: BTreeMap<String, u64>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) faults: Vec<Fault>,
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
        (self.pool).measure(&mut measurements, &self.client_zones, self.busy);
        measurements
    }
}
