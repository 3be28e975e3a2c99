//! Describes the faults of a run for its report: those of the plan, and *surprises*, which are unplanned kills and
//! upgrades.

use std::time::Duration;

use zonemq_recording::micros;
use zonemq_scenario::Fault;

use super::injector::Injector;
use crate::cluster::{Cluster, HostIndex};

impl Injector {
    /// Notes that a fault of the plan, with this number and duration, begins now on these hosts.
    pub(super) fn name_fault(
        &mut self,
        cluster: &Cluster,
        (number, lasts): (usize, Duration),
        Fault { kind, target, amount }: &Fault,
        hosts: &[HostIndex],
    ) {
        let names: Vec<&str> = hosts.iter().map(|it| cluster.host(*it).name.as_str()).collect();
        let names = names.join(" ");
        let seconds = lasts.as_secs_f64();
        // Kinds without an amount have zero.
        let amount = if amount.abs() > 0.0 { format!(", amount {amount:.2}") } else { String::new() };
        let words = format!("[{number}] {kind} of {target} ({names}) for {seconds:.2} s{amount}");
        let now = cluster.now();
        self.faults.push(zonemq_report::Fault {
            number: Some(number),
            kind: kind.to_string(),
            words: words.clone(),
            nodes: hosts.iter().map(|host| host.0).collect(),
            from: micros(self.scenario_time(now)),
            to: micros(self.scenario_time(now + lasts)),
        });
        self.note(now, words);
    }

    /// Notes that a host is stopped now, outside of the plan: for the time `lasts`, or for ever. The description is the
    /// host's name followed by `what`.
    pub(super) fn name_surprise(
        &mut self,
        cluster: &Cluster,
        (kind, what): (&str, &str),
        host: HostIndex,
        lasts: Option<Duration>,
    ) {
        let now = cluster.now();
        let words = format!("{} {what}", cluster.host(host).name);
        self.surprises.push(zonemq_report::Fault {
            number: None,
            kind: kind.to_owned(),
            words: format!("[surprise] {words}"),
            nodes: vec![host.0],
            from: micros(self.scenario_time(now)),
            to: lasts.map_or(u64::MAX, |it| micros(self.scenario_time(now + it))),
        });
        self.note(now, words);
    }
}
