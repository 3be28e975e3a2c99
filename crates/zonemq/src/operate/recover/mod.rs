//! `zonemq recover`: brings back the groups that have permanently lost their majority.
//!
//! 1. Each node reports its replicas in `/admin/status`, from which `admin/src/diagnosis/` derives the state of each group.
//! 2. The command requests a plan from one node (`node/src/admin/recovery.rs`), shows it, and asks
//!    (`operator/src/recovery.rs`, which the simulator runs too). The plan is a pure function of these reports,
//!    and of the nodes that the operator declares destroyed.
//! 3. It repeats the request until all groups serve. Each time, the node plans anew and takes the steps that are possible,
//!    so no progress is stored. It takes none that the command has not shown. The cluster's own group comes first.
//! 4. The node with the longest log of a group makes itself its only voter (`raft/src/recovery/forced_recovery.rs`).
//! 5. The destroyed nodes are removed, and the groups get their voters back as in any other membership change.

mod cluster;
mod from_node;

use std::path::PathBuf;

use clap::Args;
use zonemq_admin::diagnosis::RecoveryRequest;

use crate::client::status::ask_all;
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::{CaArgs, ClusterArgs, DataArgs, EndpointArgs, KeyArgs, node_name};
use crate::terminal::diagnosis::print;

#[derive(Args, Debug)]
#[command(after_help = "Exit codes: 0 if all groups serve requests, 1 if not, 2 if nothing was changed")]
pub(crate) struct RecoverArgs {
    /// Node whose data to keep, for example `n1`, without a question. Without it, each group keeps its longest log
    #[arg(value_name = "NODE", value_parser = node_name)]
    from: Option<u64>,

    /// Nodes that never return with their data, for example `n2,n3`. They are removed from the cluster. All other
    /// nodes must respond
    #[arg(long, value_name = "NODES", value_parser = node_name, value_delimiter = ',', conflicts_with = "from")]
    destroyed: Vec<u64>,

    /// Queue groups of which no node has data any more, for example `2,5`. They begin anew, without their queues,
    /// topics and messages
    #[arg(long, value_name = "GROUPS", value_delimiter = ',', conflicts_with = "from")]
    abandon_group: Vec<u32>,

    /// Do not ask before the plan is carried out
    #[arg(long, short)]
    yes: bool,

    #[command(flatten)]
    data: DataArgs,

    /// URL of any node, in a cluster on several machines. Run the command on that machine, or with the cluster key
    #[arg(long, value_name = "URL")]
    endpoint: Option<String>,

    #[command(flatten)]
    key: KeyArgs,

    #[command(flatten)]
    tls: CaArgs,

    /// Data folder of a stopped node, or a copy of it, to convert into that of NODE, a voter that is lost
    #[arg(long, value_name = "FOLDER", requires = "from", conflicts_with_all = ["endpoint", "data"])]
    copy: Option<PathBuf>,
}

pub(crate) async fn run(args: RecoverArgs) -> Result<(), Failure> {
    if let Some((copy, voter)) = args.copy.as_ref().zip(args.from) {
        return from_node::promote(copy, voter).await;
    }
    let operator =
        ClusterArgs { at: EndpointArgs { data: args.data, endpoint: args.endpoint, tls: args.tls }, key: args.key };
    let view = View::of(&operator).await?;
    operator.announce().await?;
    let Some(from) = args.from else {
        let request = RecoveryRequest {
            destroyed: args.destroyed.into_iter().collect(),
            abandon_groups: args.abandon_group.into_iter().collect(),
            ..RecoveryRequest::default()
        };
        return cluster::recover(&operator, &view, request, args.yes).await;
    };
    from_node::print_given_up(&view, from).await?;
    let result = match &operator.at.endpoint {
        Some(endpoint) => from_node::recover_one(&view.client, endpoint, from).await,
        None => from_node::recover_local(&operator.at.data, from).await,
    };
    let diagnosis = ask_all(&view).await?.diagnosis;
    // Recovering from one node does not bring back a queue group whose voters are other nodes than those that have lost
    // their data.
    match &diagnosis.groups[..] {
        [own, _, ..] if own.state.serves() && diagnosis.needs_recovery() => cluster::finish(&view).await,
        [_, _, ..] if result.is_ok() && diagnosis.silent.is_empty() => cluster::finish(&view).await,
        [_, _, ..] => result.map(|()| print(&diagnosis, view.endpoint())),
        _ => result,
    }
}
