//! Decides whether clients must sign their requests: by the node's options, or else by the setting that was recorded
//! when the cluster was created.
//!
//! The record is in the replicated state, which a node knows only once it has applied its log. So a node on a network
//! requires signatures from its start, and stops if it turns out that its cluster does not.

use std::sync::Arc;

use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::command::Command;
use zonemq_queue::state::State;
use zonemq_raft::{CopyState, Group};

use crate::config::{Authentication, IfUnrecorded};
use crate::encryption::keyring::is_current;
use crate::routing::dispatcher::Dispatcher;

/// Whether signatures are required.
#[derive(Debug)]
pub(crate) struct Requirement {
    pub(super) mode: Authentication,
    pub(super) cluster: Arc<Group>,
}

impl Requirement {
    pub(super) fn holds(&self) -> bool {
        self.mode.requires_signatures(&self.cluster)
    }

    /// Whether the record may be among the entries that a node has yet to apply, after it has joined or restarted.
    pub(super) fn may_be_unknown(&self) -> bool {
        matches!(self.mode, Authentication::AsBootstrapped(_)) && self.cluster.read(State::is_new) && {
            let status = self.cluster.status();
            status.copy != CopyState::Complete || !(self.holds() || is_current(&status))
        }
    }

    /// Records that a new cluster requires signatures, if this node is configured to ask for that. This must precede the
    /// cluster's first queue, topic or queue group.
    pub(super) async fn record(&self, dispatcher: &Dispatcher) -> Result<(), String> {
        if self.mode != Authentication::AsBootstrapped(IfUnrecorded::RecordOrStop)
            || self.cluster.read(|it| is_recorded(it) || !it.is_new())
        {
            return Ok(());
        }
        let require = Command::AccessKey(Box::new(AccessKeyCommand::RequireSignatures));
        match dispatcher.execute(require, None).await {
            Ok(_) => Ok(()),
            Err(unavailable) => Err(unavailable.to_string()),
        }
    }

    /// Resolves if the node must stop, because it relies on a record that its cluster does not have and will not get.
    pub(crate) async fn until_missing(&self) {
        let can_record = match self.mode {
            Authentication::AsBootstrapped(IfUnrecorded::RecordOrStop) => true,
            Authentication::AsBootstrapped(IfUnrecorded::Stop) => false,
            _ => return std::future::pending().await,
        };
        let is_decided = |state: &State| is_recorded(state) || !state.is_new();
        let cluster = &self.cluster;
        cluster.wait_for(|status| cluster.read(is_decided) || (!can_record && is_current(status))).await;
        if cluster.read(is_recorded) {
            std::future::pending::<()>().await;
        }
    }
}

fn is_recorded(state: &State) -> bool {
    state.access_keys().requires_signatures()
}
