//! Switches chaos on in a local cluster, and reads the nodes' reports. Chaos is a behaviour that AWS permits but rarely
//! shows, such as a duplicate delivery.

use ::http::Method;
use anyhow::Context;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use zonemq_admin::responses::FaultList;
use zonemq_faults::chaos::{Behaviour, Report, Rule};
use zonemq_faults::{Effect, Fault};

use super::operator::local_client;
use crate::failure::Failure;
use crate::http;
use crate::local::cluster::{Cluster, DataFolder};

/// Parses the name of a behaviour. The help lists all of them.
pub(crate) fn behaviours() -> impl TypedValueParser<Value = Behaviour> {
    let values = Behaviour::ALL.map(|it| PossibleValue::new(it.name()).help(it.description()));
    let named =
        |name: String| Behaviour::ALL.into_iter().find(|it| it.name() == name).ok_or("there is no such behaviour");
    PossibleValuesParser::new(values).try_map(named)
}

/// The description and the effect of the fault.
pub(crate) fn fault(rule: Rule) -> (String, Vec<Effect>) {
    let words = format!("chaos {} {}", rule.behaviour, rule.queue.as_deref().unwrap_or_default());
    (words.trim_end().to_owned(), vec![Effect::Chaos(rule)])
}

/// Switches a behaviour on in a new cluster.
pub(crate) async fn switch_on(folder: &DataFolder, cluster: &Cluster, rule: Rule) -> Result<(), Failure> {
    let (words, effects) = fault(rule);
    let fault = Fault { number: 0, words, effects, left_millis: None, keeps_leaders: false, forbids_detours: false };
    let json = serde_json::to_string(&fault).context("the fault cannot be written")?;
    let client = local_client(folder);
    for node in &cluster.nodes {
        let response = client.send(Method::POST, &http::url(node.api, "/admin/faults"), json.clone()).await?;
        if !response.status.is_success() {
            return Err(Failure::Usage(response.message()));
        }
    }
    Ok(())
}

/// The merged reports of all nodes that respond, and whether every node has responded. A test may have stopped some.
pub(crate) async fn report(folder: &DataFolder, cluster: &Cluster) -> (Report, bool) {
    let client = local_client(folder);
    let mut reports = Vec::new();
    for node in &cluster.nodes {
        let response = client.get(&http::url(node.api, "/admin/chaos")).await;
        reports.extend(response.and_then(|response| response.json::<Report>()).ok());
    }
    let all_responded = reports.len() == cluster.nodes.len();
    // A finding counts as proven only if one node has got all requests. Otherwise the client may have corrected its
    // mistake at another node.
    let can_prove = all_responded && reports.iter().filter(|it| it.requests > 0).count() <= 1;
    let mut merged = Report::default();
    for mut report in reports {
        for finding in &mut report.findings {
            finding.is_proven &= can_prove;
        }
        merged.merge(report);
    }
    (merged, all_responded)
}

/// Whether the first node says that no behaviour is on.
pub(crate) async fn is_off(folder: &DataFolder, cluster: &Cluster) -> bool {
    let url = http::url(cluster.first_address(), "/admin/faults");
    let response = local_client(folder).get(&url).await;
    response.and_then(|it| it.json::<FaultList>()).is_ok_and(|list| {
        let mut effects = list.faults.iter().flat_map(|fault| &fault.effects);
        !effects.any(|effect| effect.chaos().is_some())
    })
}
