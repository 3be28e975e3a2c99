//! Starts the functions of the queue file, once the cluster is ready.

use zonemq_world::World;
use zonemq_world::real::RealWorld;

use super::UpArgs;
use crate::failure::Failure;
use crate::files::durable_file;
use crate::local::cluster::{Cluster, DataFolder};
use crate::operate::trigger::detached;
use crate::operate::trigger::running::{Running, Triggers, local_connection};
use crate::setup::queue_file::Functions;
use crate::terminal::output::print_error;

/// Returns the triggers if they run in this process.
pub(super) async fn start(
    args: &UpArgs,
    functions: &Functions,
    folder: &DataFolder,
    cluster: &Cluster,
) -> Result<Option<Running>, Failure> {
    let file = folder.functions_file();
    if args.is_internal() {
        return Ok(None);
    } else if !functions.is_empty() {
        durable_file::write(RealWorld::new().disk(), &file, &serde_json::to_string(functions)?)?;
    } else if std::fs::remove_file(&file).is_ok() && args.setup.queues.is_none() {
        print_error!("warning: the functions of the last start are not called: add --queues with their file");
    }
    let connection = local_connection(folder, cluster, None)?;
    let triggers = Triggers::check(functions.mappings(), &connection).await?;
    if !args.detach {
        return Ok(Some(triggers.start()));
    }
    let mut logs = folder.functions_log().display().to_string();
    if cluster.other_services.other_services_bridged {
        logs = format!("{logs} and {}", folder.ministack().log().display());
    } else if functions.is_empty() {
        return Ok(None);
    }
    detached::start(folder).await?;
    print_error!("failed calls of functions are reported in {logs}");
    Ok(None)
}
