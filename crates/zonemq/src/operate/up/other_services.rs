//! `MiniStack` and the triggers of its functions, while `up` runs.

use anyhow::anyhow;

use crate::failure::Failure;
use crate::local::bridge::Bridge;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::ministack::Ministack;
use crate::operate::trigger::mappings::Mappings;
use crate::operate::trigger::running::local_connection;
use crate::terminal::output::print_error;

/// Does nothing for a cluster without `MiniStack`.
pub(super) struct OtherServices {
    ministack: Option<Ministack>,
    mappings: Option<Mappings>,
}

impl OtherServices {
    /// Starts `MiniStack` before the nodes, which need its address.
    pub(super) async fn start(
        folder: &DataFolder,
        cluster: &mut Cluster,
    ) -> Result<OtherServices, Failure> {
        Ok(OtherServices {
            ministack: Ministack::start_for(folder, cluster).await?,
            mappings: None,
        })
    }

    /// Waits until `MiniStack` answers, and starts the triggers, for which init scripts may wait.
    pub(super) async fn until_ready(
        &mut self,
        folder: &DataFolder,
        cluster: &Cluster,
    ) -> Result<(), Failure> {
        if let Some((ministack, bridge)) = self.ministack.as_mut().zip(Bridge::of(folder, cluster)?)
        {
            ministack.until_ready(&bridge).await?;
            let connection = local_connection(folder, cluster, None)?;
            self.mappings = Some(Mappings::follow(Some(bridge), &connection, false));
        }
        Ok(())
    }

    /// Returns if `MiniStack` ends, and the cluster must stop for that. `with` stops its command first, and then the cluster.
    pub(super) async fn failed(&mut self, cluster: &Cluster) -> Failure {
        if let Some(ministack) = &mut self.ministack {
            let failure = anyhow!("MiniStack has ended ({})", ministack.ended().await);
            if cluster.audience.is_of_tests() {
                return failure.into();
            }
            print_error!("{failure}");
        }
        std::future::pending().await
    }

    pub(super) async fn stop_triggers(&mut self) {
        if let Some(mappings) = self.mappings.take() {
            mappings.stop_soon().await;
        }
    }
}
