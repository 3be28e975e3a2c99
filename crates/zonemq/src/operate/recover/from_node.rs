//! `zonemq recover NODE`: nodes that have lost their data continue with that of one node.

use std::fs;
use std::path::Path;
use std::time::Duration;

use ::http::StatusCode;
use anyhow::{Context, anyhow};
use zonemq_admin::diagnosis::{GivenUp, capitalized, group_name};
use zonemq_operator::AdminRequest;
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use crate::client::operator::local_client;
use crate::client::status::ask_directly;
use crate::client::view::View;
use crate::failure::Failure;
use crate::files::durable_file::ignore_missing;
use crate::files::folder_owner;
use crate::files::identity::Identity;
use crate::files::node_folder::{joined_file, lock_stopped, store_folder};
use crate::http::{self, Client, no_response};
use crate::local::cluster::DataFolder;
use crate::operate::check_store;
use crate::options::DataArgs;
use crate::terminal::confirmation::name_cluster;
use crate::terminal::output::print_line;

/// A node asks all others before it accepts.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a node needs no recovery.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NothingLost {
    Complete,
    BeingFilled,
}

/// The response of a node.
enum RecoverAnswer {
    /// The node continues with the data of the given node.
    Accepts,
    /// The node has all data, or is receiving it from a leader.
    NothingLost(NothingLost, String),
    /// The node cannot recover from the given node.
    Refuses(String),
}

/// Prints the data that damaged logs lose if their groups continue with the data of this node.
pub(super) async fn print_given_up(view: &View, from: u64) -> Result<(), Failure> {
    let statuses = ask_directly(view).await?;
    let replicas = || statuses.iter().flat_map(|status| status.replicas.iter().flatten().map(|it| (status.id, it)));
    for (_, kept) in replicas().filter(|(node, it)| *node == from && it.leader.is_none()) {
        let group_replicas = replicas().filter(|(_, it)| it.group == kept.group);
        if let Some(given_up) = GivenUp::of(group_replicas, kept.last_log.1) {
            print_line!("{} has no leader. {given_up}", capitalized(&group_name(kept.group)));
        }
    }
    Ok(())
}

/// Asks the node at this URL to recover.
pub(super) async fn recover_one(client: &Client, endpoint: &str, from: u64) -> Result<(), Failure> {
    match request_recovery(client, endpoint.trim_end_matches('/'), from).await? {
        RecoverAnswer::Accepts => {
            print_line!("{endpoint} continues with the data of n{from}.");
            Ok(())
        }
        RecoverAnswer::NothingLost(_, reason) => {
            print_line!("{endpoint} needs no recovery: {reason}.");
            Ok(())
        }
        RecoverAnswer::Refuses(reason) => Err(Failure::Usage(format!("{endpoint} cannot recover: {reason}"))),
    }
}

/// Asks all nodes of a local cluster to recover. Each knows whether it has lost data.
pub(super) async fn recover_local(data: &DataArgs, from: u64) -> Result<(), Failure> {
    let (folder, cluster) = DataFolder::existing(&data.data)?;
    let mut living = folder.living(&cluster.nodes)?;
    if !living.iter().any(|(node, _)| node.id == from) {
        return Err(Failure::Usage(format!(
            "n{from} is not running: start it first, because the cluster is to continue with its data"
        )));
    }
    // The other nodes ask this one for its data.
    living.sort_by_key(|(node, _)| node.id != from);
    let client = local_client(&folder);
    let mut recovered = 0;
    let mut complete = 0;
    let mut being_filled = 0;
    for (node, _) in living {
        let name = node.name();
        let url = http::url(node.api, "");
        match request_recovery(&client, &url, from).await? {
            RecoverAnswer::Accepts => {
                recovered += 1;
                print_line!("{name} continues with the data of n{from}.");
            }
            RecoverAnswer::NothingLost(why, reason) => {
                match why {
                    NothingLost::Complete => complete += 1,
                    NothingLost::BeingFilled => being_filled += 1,
                }
                print_line!("{name} needs no recovery: {reason}.");
            }
            RecoverAnswer::Refuses(reason) => print_line!("{name} was not changed: {reason}."),
        }
    }
    if recovered > 0 {
        print_line!("Before you start a node that is down now, empty its data folder: its data is no longer valid.");
        return Ok(());
    }
    if being_filled > 0 {
        return Ok(());
    }
    if complete == cluster.nodes.len() {
        print_line!("No node has lost data, so nothing was changed.");
        return Ok(());
    }
    Err(Failure::usage("no running node could be recovered: first start the nodes that have lost their data"))
}

/// Converts the data folder of a stopped node to that of a lost voter.
pub(super) async fn promote(folder: &Path, voter: u64) -> Result<(), Failure> {
    let shown = folder.display();
    let owner =
        Identity::read(folder)?.ok_or_else(|| Failure::Usage(format!("{shown} is not the data folder of a node")))?;
    name_cluster(&owner.cluster, format_args!("in {shown}"));
    let world = RealWorld::new();
    let _held = lock_stopped(folder, world.disk())?;
    let store = store_folder(folder);
    let refused = |why: &dyn std::fmt::Display| Failure::Usage(format!("{shown}: {why}"));
    let stored = check_store::read(store.clone()).await?;
    let stored = stored.map_err(|error| refused(&error))?;
    let mut members = stored.group.members.iter();
    let (_, addresses) =
        members.find(|(id, _)| *id == voter).ok_or_else(|| refused(&format!("this cluster has no node n{voter}")))?;
    let inherited = stored.inherit(&world, &store, voter).await;
    inherited.map_err(|error| refused(&error))?;
    let joined = joined_file(folder);
    ignore_missing(fs::remove_file(&joined)).with_context(|| format!("{} cannot be removed", joined.display()))?;
    let identity = Identity { id: voter, zone: addresses.zone.clone(), cluster: owner.cluster };
    identity.write(world.disk(), folder)?;
    folder_owner::give_files(folder)?;
    print_line!("{shown} is now the data folder of n{voter}. Data that only n{voter} had is discarded.");
    Ok(())
}

async fn request_recovery(client: &Client, node: &str, from: u64) -> Result<RecoverAnswer, Failure> {
    let request = AdminRequest::recover_from(from);
    let url = format!("{node}{}", request.path);
    let answer = client
        .with_timeout(RESPONSE_TIMEOUT)
        .send(request.method.clone(), &url, request.body())
        .await
        .map_err(|error| no_response(&url, error))?;
    let status = answer.status;
    let nothing_lost = answer.headers.get("zonemq-nothing-lost");
    let nothing_lost = nothing_lost.map(|state| match state.as_bytes() {
        b"being-filled" => NothingLost::BeingFilled,
        _ => NothingLost::Complete,
    });
    let reason = answer.message();
    match status {
        StatusCode::NO_CONTENT => Ok(RecoverAnswer::Accepts),
        StatusCode::CONFLICT => Ok(match nothing_lost {
            Some(why) => RecoverAnswer::NothingLost(why, reason),
            None => RecoverAnswer::Refuses(reason),
        }),
        _ => Err(anyhow!("{url} responds with {status}: {reason}").into()),
    }
}
