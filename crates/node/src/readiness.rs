//! Makes health checks fail, and requests wait, until the queue file (`--queues`) has been applied. So a client that only
//! waits for an open port, or for any response, also finds all queues of the file.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use crate::config::NodeConfig;
use crate::config::setup::{SetupProgress, SetupStage};

/// The reason that `/health` gives while the queue file is being applied, if the node has no other problem.
pub const FILE_IS_PENDING: &str = "the queues and topics of the file are being created";

/// The progress of the node's setup. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Readiness {
    pub(crate) progress: watch::Sender<SetupProgress>,
    has_file: bool,
    request_timeout: Duration,
}

impl Readiness {
    pub(crate) fn new(config: &NodeConfig) -> Readiness {
        Readiness {
            progress: watch::Sender::new(config.setup.progress.clone()),
            has_file: config.setup.file.is_some(),
            request_timeout: config.request_timeout,
        }
    }

    pub(crate) fn is_file_pending(&self) -> bool {
        self.has_file && self.progress.borrow().stage == SetupStage::File
    }

    /// Waits until the queue file has been applied, but no longer than the request timeout.
    pub(crate) async fn until_file_applied(&self) -> Result<(), &'static str> {
        let mut progress = self.progress.subscribe();
        let applied = progress.wait_for(|progress| progress.stage != SetupStage::File);
        let applied = timeout(self.request_timeout, applied).await;
        applied.map(drop).map_err(|_| FILE_IS_PENDING)
    }
}
