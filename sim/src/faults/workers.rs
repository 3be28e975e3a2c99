//! Faults that stop or slow the workers of a scenario, or make their work fail.

use std::time::Duration;

use zonemq_recording::micros;
use zonemq_scenario::{Kind, NO_DURATION, Planned};

use super::injector::Injector;
use crate::cluster::Cluster;

impl Injector {
    /// Ends the faults of workers in the report at `now`, if they were planned to last longer.
    pub(super) fn end_faults_of_workers(&mut self, now: Duration) {
        let end = micros(self.scenario_time(now));
        let all = self.faults.iter_mut();
        for fault in all.filter(|it| Kind::named(&it.kind).is_some_and(Kind::hits_workers)) {
            fault.to = fault.to.min(end);
        }
    }

    /// Only records a fault of workers. The workers know the plan, and apply the fault themselves at its time.
    pub(super) fn note_fault_of_workers(&mut self, cluster: &Cluster, planned: &Planned) {
        let number = planned.number;
        let kind = planned.fault.kind.to_string();
        if planned.lasts.is_zero() {
            return self.hits.miss(number, &kind, NO_DURATION);
        }
        let what = planned.describe_for_workers();
        let lasts = planned.lasts.as_secs_f64();
        let words = format!("[{number}] {what} for {lasts:.2} s");
        self.note(cluster.now(), words.clone());
        self.hits.hit(number);
        cluster.coverage.add(&format!("fault: {kind}"), 1);
        self.faults.push(zonemq_report::Fault {
            number: Some(number),
            kind,
            words,
            nodes: Vec::new(),
            from: micros(planned.at),
            to: micros(planned.at + planned.lasts),
        });
    }
}
