//! Starts the regional address of `up`, and the processes of `--procfile` behind it.

use crate::application::plan::Plan;
use crate::application::procfile::Procfile;
use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::launch::Lifetime;
use crate::local::{copies, router};
use crate::terminal::output::{print_error, print_line};

/// Starts the router, which also supervises the copies of a Procfile. These wait for [`start_copies`].
pub(super) async fn start_router(
    procfile: Option<&Procfile>,
    folder: &DataFolder,
    cluster: &Cluster,
    lifetime: Lifetime,
) -> Result<(), Failure> {
    let Some(address) = cluster.regional else {
        return Ok(());
    };
    let earlier = Plan::forget(folder)?;
    if let Some(procfile) = procfile {
        Plan::prepare(procfile, folder, cluster, &earlier).await?.save(folder)?;
        return Ok(router::start(folder, cluster, address, lifetime).await?);
    }
    if !earlier.copies.is_empty() {
        print_error!("warning: the processes of the last start do not run: add --procfile with their file");
    }
    if let Err(error) = router::start(folder, cluster, address, lifetime).await {
        print_error!("there is no regional address, so use those of the nodes: {error:#}");
    }
    Ok(())
}

pub(super) async fn start_copies(folder: &DataFolder) -> Result<(), Failure> {
    for warning in copies::start(folder).await? {
        print_error!("{warning}");
    }
    Ok(())
}

/// Prints the copies, if there are any, and the folder that they share.
pub(super) fn print_copies(folder: &DataFolder) {
    if let Some(table) = copies::table(&copies::read(folder)) {
        print_line!("{table}\nThe processes share ZONEMQ_RUN_DIR={}.\n", folder.run_folder().display());
    }
}
