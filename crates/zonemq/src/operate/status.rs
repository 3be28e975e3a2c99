//! `zonemq status`: shows the state of each node, with advice.

use clap::Args;
use comfy_table::Table;
use zonemq_node::prediction::names;
use zonemq_node::responses::QueueGroup;

use crate::client::status::queue_groups::{members, nodes_for_a_backup, state};
use crate::client::status::{ClusterStatus, ask_all};
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::EndpointArgs;
use crate::terminal::output::{print_line, styled_text};
use crate::terminal::table;

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) cluster: EndpointArgs,
    /// Print JSON in a stable format
    #[arg(long)]
    pub(crate) json: bool,
}

pub(crate) async fn run(args: StatusArgs) -> Result<(), Failure> {
    let status = ask_all(&View::of(&args.cluster.into()).await?).await?;
    if args.json {
        let text = serde_json::to_string_pretty(&status).map_err(anyhow::Error::from)?;
        print_line!("{text}");
    } else {
        styled_text(&format!("{}\n", table(&status)));
        if !status.queue_groups.is_empty() {
            print_line!("{}", table_of_groups(&status.queue_groups));
            if let Some(nodes) = nodes_for_a_backup(&status.queue_groups) {
                print_line!(
                    "A backup of {} has all queue groups, up to date.",
                    names(&nodes)
                );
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
        for advice in status.advice() {
            print_line!("{advice}");
        }
        if let Some(rules) = status.rules_advice() {
            print_line!("{rules}");
        }
    }
    Ok(())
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

fn table_of_groups(groups: &[QueueGroup]) -> Table {
    let mut table = table::with_header([
        "queue group",
        "leader",
        "voters",
        "term",
        "committed",
        "messages",
        "state",
    ]);
    for group in groups {
        let voters: Vec<String> = members(group).iter().map(|id| format!("n{id}")).collect();
        table.add_row([
            group.group.to_string(),
            group
                .leader
                .map_or_else(|| "-".to_owned(), |id| format!("n{id}")),
            voters.join(" "),
            group.term.to_string(),
            group.committed_index.to_string(),
            group.messages.to_string(),
            state(group),
        ]);
    }
    table
}
