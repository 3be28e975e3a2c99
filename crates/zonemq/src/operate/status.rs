//! `zonemq status`: shows the state of each node, with advice.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use zonemq_admin::diagnosis::{GroupState, NextStep};
use zonemq_admin::prediction::names;

use crate::client::status::queue_groups::{members, state};
use crate::client::status::queue_names::add_queue_names;
use crate::client::status::second_try::{SECOND_TIMEOUT, ask_patiently};
use crate::client::status::{ClusterStatus, faults};
use crate::client::view::View;
use crate::failure::Failure;
use crate::http::Client;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::copies::{self, CopyStatus};
use crate::local::{router, stopped_nodes};
use crate::operate::backup::new_cluster::paused_webhooks;
use crate::options::EndpointArgs;
use crate::terminal::diagnosis;
use crate::terminal::output::{print_line, styled_text};
use crate::terminal::paragraph::{for_terminal, width};
use crate::terminal::table::Fitted;

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) cluster: EndpointArgs,
    /// Print JSON in a stable format
    #[arg(long)]
    pub(crate) json: bool,
}

const MINISTACK_RUNS: &str = "MiniStack serves the other services.";
const MINISTACK_HAS_ENDED: &str = "MiniStack has ended, so calls of other services fail. Its log is ministack.log in the data folder. `zonemq down` and `zonemq up` start it again.";

#[derive(Serialize)]
struct StatusOutput<'s> {
    #[serde(flatten)]
    status: &'s ClusterStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    ministack: Option<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    copies: Vec<&'s CopyStatus>,
}

pub(crate) async fn run(args: StatusArgs) -> Result<(), Failure> {
    let local = DataFolder::named_by(&args.cluster);
    let data_option = args.cluster.data.as_option();
    let same_cluster = args.cluster.endpoint.as_ref().map_or(data_option, |it| format!(" --endpoint {it}"));
    let view = View::of(&args.cluster.into()).await?;
    let side_requests = async {
        let folder = local.as_ref().map(|(folder, _)| folder);
        tokio::join!(faults::active(&view, folder), regional(local.as_ref()))
    };
    let stopped = local.as_ref().map_or_else(Vec::new, stopped_with_data);
    let (status, (faults, regional)) = tokio::join!(ask_patiently(&view, &stopped), side_requests);
    let mut status = status?;
    add_queue_names(&view, &mut status.diagnosis).await;
    status.add_largest_queues(&view).await;
    status.add_spread_names(&view).await;
    status.add_names_of_troubled_spread_queues(&view).await;
    let ministack = local.as_ref().and_then(is_ministack_running);
    let copies = local.as_ref().map_or_default(|(folder, _)| copies::read(folder));
    if args.json {
        let output = StatusOutput {
            status: &status,
            ministack: ministack.map(|is_running| if is_running { "running" } else { "ended" }),
            copies: copies.iter().map(|it| &it.status).collect(),
        };
        print_line!("{}", serde_json::to_string_pretty(&output)?);
    } else {
        styled_text(&format!("{}\n\n", table(&status)));
        if !status.queue_groups.is_empty() {
            print_line!("{}\n", table_of_groups(&status));
        }
        if let Some(table) = copies::table(&copies) {
            print_line!("{table}\n");
        }
        print_line!("{}.", status.diagnosis.describe().summary);
        if !faults.is_empty() {
            let faults = faults.join("; ");
            let heal = format!("zonemq fault heal{same_cluster}");
            print_line!("{}", for_terminal(&format!("Injected faults: {faults}. `{heal}` undoes them.")));
        }
        // A node that a fault has stopped needs no replacement, as long as it has its data.
        status.diagnosis.next_steps.retain(|step| match step {
            NextStep::Replace { node, .. } => !stopped.contains(node),
            NextStep::Investigate { nodes } => !nodes.iter().all(|node| stopped.contains(node)),
            _ => true,
        });
        let is_stopped =
            |(folder, cluster): &(DataFolder, Cluster)| folder.living(&cluster.nodes).is_ok_and(|it| it.is_empty());
        if stopped.is_empty() && local.as_ref().is_some_and(is_stopped) {
            print_line!("No node runs: `zonemq up{same_cluster}` starts the cluster.");
        } else {
            diagnosis::print(&status.diagnosis, view.endpoint());
        }
        let webhooks = status.paused_webhooks.map(|count| paused_webhooks(count, &same_cluster));
        let ministack =
            ministack.map(|is_running| if is_running { MINISTACK_RUNS } else { MINISTACK_HAS_ENDED }.to_owned());
        for sentence in webhooks.into_iter().chain(regional).chain(ministack).chain(remarks(&status)) {
            print_line!("{}", for_terminal(&sentence));
        }
    }
    Ok(())
}

/// `None` unless the nodes of a local cluster run, and `MiniStack` should too.
fn is_ministack_running((folder, cluster): &(DataFolder, Cluster)) -> Option<bool> {
    let others = &cluster.other_services;
    let is_expected = others.other_services_bridged
        && !others.other_services_on_demand
        && !folder.living(&cluster.nodes).ok()?.is_empty();
    is_expected.then_some(folder.ministack_pid().ok()?.is_some())
}

/// The nodes of a local cluster that a fault has stopped, and whose folders still exist.
fn stopped_with_data((folder, cluster): &(DataFolder, Cluster)) -> Vec<u64> {
    let faults = stopped_nodes::read(folder).stopped;
    let nodes = cluster
        .nodes
        .iter()
        .filter(|node| faults.iter().any(|it| it.nodes.contains(&node.id)) && folder.node_folder(node).exists());
    nodes.map(|node| node.id).collect()
}

/// Where the router of a running local cluster passes requests, in a sentence.
async fn regional(local: Option<&(DataFolder, Cluster)>) -> Option<String> {
    let (folder, cluster) = local?;
    let address = cluster.regional?;
    let state = if router::running(folder, cluster).is_some() {
        match Client::default().with_timeout(SECOND_TIMEOUT).status(address).await {
            Ok(node) => format!("passes requests to n{}", node.id),
            Err(_) => "has a running router, but no node answered through it in time".to_owned(),
        }
    } else if folder.living(&cluster.nodes).ok()?.is_empty() {
        return None;
    } else {
        "has no router: `zonemq fault heal` starts it again".to_owned()
    };
    Some(format!("The regional address {} {state}.", cluster.endpoint(address)))
}

/// The sentences that are printed after the diagnosis.
fn remarks(status: &ClusterStatus) -> Vec<String> {
    let mut remarks = Vec::new();
    if !status.unreachable.is_empty() {
        let nodes = names(&status.unreachable);
        remarks.push(format!(
            "Asked through the node at --endpoint, because their API addresses do not respond from here: {nodes}."
        ));
    }
    for node in &status.nodes {
        if let (Some(false), Some(term)) = (node.hears_majority, node.term) {
            remarks.push(format!(
                "n{} leads in term {term}, but has no connection to a majority: it cannot accept requests.",
                node.id
            ));
        }
        remarks.extend(status.missing_data(node));
    }
    for hand_over in &status.hand_overs {
        let group_suffix = match hand_over.group {
            0 => String::new(),
            group => format!(" of queue group {group}"),
        };
        remarks.push(format!(
            "Leadership{group_suffix} left the slow n{} for n{} {} s ago: {}.",
            hand_over.from,
            hand_over.to,
            hand_over.seconds_ago,
            hand_over.reason()
        ));
    }
    remarks.extend(status.disk_advice());
    remarks.extend(status.memory_advice());
    remarks.extend(status.clock_advice());
    remarks.extend(status.scale_advice());
    if !status.queue_groups.is_empty() && status.diagnosis.outages().next().is_none() {
        let none = || "A backup of folders would now stop a group: no node with its data can be spared.".to_owned();
        remarks.push(status.diagnosis.backup.as_ref().map_or_else(none, ToString::to_string));
    }
    let mut releases: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for node in &status.nodes {
        if let Some(release) = &node.release {
            releases.entry(release).or_default().push(node.id);
        }
    }
    remarks.extend(releases.iter().map(|(release, nodes)| format!("Release {release} runs on {}.", names(nodes))));
    remarks.extend(status.rules_advice());
    remarks
}

fn table(status: &ClusterStatus) -> String {
    let number = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let header = &["node", "zone", "API address", "role", "term", "last log", "committed", "applied", "pid"];
    let rows = status.nodes.iter().map(|node| {
        vec![
            format!("n{}", node.id),
            node.zone.clone(),
            node.api.clone(),
            node.shown_role().to_owned(),
            number(node.term),
            number(node.last_log_index),
            number(node.committed_index),
            number(node.applied_index),
            node.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string()),
        ]
    });
    Fitted { header, rows: rows.collect(), optional: &["last log", "applied", "pid"], wrapped: None }.render(width())
}

fn table_of_groups(status: &ClusterStatus) -> String {
    let mut rows = Vec::new();
    let header = &["group", "leader", "voters", "term", "committed", "messages", "state"];
    for (group, found) in status.queue_groups.iter().zip(status.diagnosis.groups.iter().skip(1)) {
        let state = match (found.state, &found.reason) {
            (GroupState::Degraded, Some(reason)) => format!("degraded: {reason}"),
            (GroupState::Available, _) => format!("available: {}", state(group)),
            // The reason follows below the table.
            (other, _) => other.to_string(),
        };
        // Without a report of a leader, only the diagnosis knows the group.
        let is_reported = !group.voters.is_empty();
        let mut voters = Vec::from_iter(found.members.all_voters());
        if is_reported || voters.is_empty() {
            voters = members(group);
        }
        let voters: Vec<String> = voters.iter().map(|id| format!("n{id}")).collect();
        let reported = |number: u64| {
            if is_reported { number.to_string() } else { "-".to_owned() }
        };
        let affected = found.affected.as_ref().map(|it| it.messages.to_string());
        rows.push(vec![
            group.group.to_string(),
            group.leader.map_or_else(|| "-".to_owned(), |id| format!("n{id}")),
            voters.join(" "),
            reported(group.term),
            reported(group.committed_index),
            affected.unwrap_or_else(|| reported(group.messages)),
            state,
        ]);
    }
    Fitted { header, rows, optional: &["committed", "term"], wrapped: Some("state") }.render(width())
}
