//! Checks the settings of a node against its replicated state, as soon as the node has applied enough of its log.

use super::context::StatusContext;
use crate::errors::UnsafeSettings;

/// Resolves only if the node must stop.
pub(crate) async fn until_unsafe(node: &StatusContext) -> UnsafeSettings {
    tokio::select! {
        biased;
        key = node.keyring.until_key_is_missing(&node.config) => UnsafeSettings::MissingKey(key),
        () = node.authenticator.requirement.until_missing() => UnsafeSettings::Unauthenticated,
    }
}
