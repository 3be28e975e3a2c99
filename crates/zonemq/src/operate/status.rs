//! `zonemq status`: shows the state of each node, with advice.

use std::time::Duration;

use clap::Args;
use comfy_table::Table;
use zonemq_node::diagnosis::{Diagnosis, GroupDiagnosis, GroupState};

use crate::client::status::queue_groups::{members, state};
use crate::client::status::{ClusterStatus, ask_all, best_node};
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::EndpointArgs;
use crate::terminal::output::{print_line, styled_text};
use crate::terminal::{diagnosis, table};

/// The node waits a second for those that are silent.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) cluster: EndpointArgs,
    /// Print JSON in a stable format
    #[arg(long)]
    pub(crate) json: bool,
}

pub(crate) async fn run(args: StatusArgs) -> Result<(), Failure> {
    let view = View::of(&args.cluster.into()).await?;
    let mut status = ask_all(&view).await?;
    add_queue_names(&view, &mut status.diagnosis).await;
    if args.json {
        let text = serde_json::to_string_pretty(&status).map_err(anyhow::Error::from)?;
        print_line!("{text}");
    } else {
        styled_text(&format!("{}\n", table(&status)));
        if !status.queue_groups.is_empty() {
            print_line!("{}", table_of_groups(&status));
            match &status.diagnosis.backup {
                Some(backup) => print_line!("{backup}"),
                None if status.diagnosis.outages().next().is_some() => {}
                None => print_line!(
                    "A backup would now stop a group: no node with its data can be spared."
                ),
            }
        }
        for node in &status.nodes {
            if let (Some(false), Some(term)) = (node.hears_majority, node.term) {
                print_line!(
                    "n{} leads in term {term}, but has no connection to a majority: it cannot accept requests.",
                    node.id
                );
            }
            if let Some(missing) = node.missing_data() {
                print_line!("{missing}");
            }
        }
        for sentence in status.disk_advice() {
            print_line!("{sentence}");
        }
        diagnosis::print(&status.diagnosis);
        if let Some(rules) = status.rules_advice() {
            print_line!("{rules}");
        }
    }
    Ok(())
}

/// Only the operator's paths name queues. If this command may not read them, it shows their number.
async fn add_queue_names(view: &View, diagnosis: &mut Diagnosis) {
    let has_queues = |it: &GroupDiagnosis| it.affected.as_ref().is_some_and(|it| it.queues > 0);
    if !diagnosis.outages().any(has_queues) {
        return;
    }
    let asked = async {
        let url = best_node(view).await.ok()?.url("/admin/diagnosis");
        let response = view
            .client
            .with_timeout(DIAGNOSIS_TIMEOUT)
            .get(&url)
            .await
            .ok()?;
        response.json::<Diagnosis>().ok()
    };
    let named = asked.await.map(|it| it.groups).unwrap_or_default();
    for (group, named) in diagnosis
        .groups
        .iter_mut()
        .zip(named)
        .filter(|(group, _)| has_queues(group))
    {
        group.affected = named.affected.or(group.affected.take());
    }
}

fn table(status: &ClusterStatus) -> Table {
    let number = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let mut table = table::with_header([
        "node",
        "zone",
        "API address",
        "role",
        "term",
        "last log",
        "committed",
        "applied",
        "release",
        "pid",
    ]);
    for node in &status.nodes {
        table.add_row([
            format!("n{}", node.id),
            node.zone.clone(),
            node.api.clone(),
            node.shown_role().to_owned(),
            number(node.term),
            number(node.last_log_index),
            number(node.committed_index),
            number(node.applied_index),
            node.release.clone().unwrap_or_else(|| "-".to_owned()),
            node.pid
                .map_or_else(|| "-".to_owned(), |pid| pid.to_string()),
        ]);
    }
    table
}

fn table_of_groups(status: &ClusterStatus) -> Table {
    let mut table = table::with_header([
        "queue group",
        "leader",
        "voters",
        "term",
        "committed",
        "messages",
        "state",
    ]);
    for (group, found) in status
        .queue_groups
        .iter()
        .zip(status.diagnosis.groups.iter().skip(1))
    {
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
            if is_reported {
                number.to_string()
            } else {
                "-".to_owned()
            }
        };
        let affected = found.affected.as_ref().map(|it| it.messages.to_string());
        table.add_row([
            group.group.to_string(),
            group
                .leader
                .map_or_else(|| "-".to_owned(), |id| format!("n{id}")),
            voters.join(" "),
            reported(group.term),
            reported(group.committed_index),
            affected.unwrap_or_else(|| reported(group.messages)),
            state,
        ]);
    }
    table
}
