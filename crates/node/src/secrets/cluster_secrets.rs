//! Secrets that all nodes of the cluster share. Each is created when it is first needed, and stored encrypted in the
//! replicated state.

use std::sync::Arc;
use std::time::Duration;

use zonemq_keys::Secret;
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::state::State;
use zonemq_world::World;

use super::context::SecretsContext;

/// The first pause between the rounds of [`wrap_for_all_keys`]. It doubles each time, up to [`LONGEST_PAUSE`].
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The cluster's secret of this name. If there is none, `make` creates it, and the first one in the log is used by
/// all nodes. `None` if the cluster has no key or no majority.
pub(crate) async fn secret(
    node: &SecretsContext,
    name: &str,
    make: impl FnOnce() -> Vec<u8>,
) -> Option<Secret<Vec<u8>>> {
    let keyring = &node.keyring;
    let stored = |state: &State| state.access_keys().secret(name).map(<[u8]>::to_vec);
    if let Some(sealed) = node.groups.cluster().read(stored) {
        return keyring.decrypt(name, &sealed);
    }
    if !keyring.has_cluster_key() {
        return None;
    }
    node.dispatcher.until_bootstrapped().await;
    ensure_key(node).await;
    let command = AccessKeyCommand::InitSecret {
        name: name.to_owned(),
        sealed: keyring.encrypt(name, &make(), node.world.random())?,
    };
    let command = Command::AccessKey(Box::new(command));
    match node.dispatcher.execute(command, None).await {
        Ok(Ok(Outcome::Secret(sealed))) => keyring.decrypt(name, &sealed),
        _ => None,
    }
}

/// Tries to create the key that encrypts secrets, if there is none. After a failure, the keyring stays locked.
pub(crate) async fn ensure_key(node: &SecretsContext) {
    if node.keyring.is_unlocked() {
        return;
    }
    if let Some(command) = node.keyring.new_key(node.world.random()) {
        let command = Command::AccessKey(Box::new(command));
        if let Ok(Ok(Outcome::WrappedKeys(wrapped_keys))) = node.dispatcher.execute(command, None).await {
            node.keyring.unwrap_key(&wrapped_keys);
        }
    }
}

/// A background task that stores a copy of the key for secrets under each cluster key of this node (see
/// `encryption/keyring.rs`). Logs an error if none of this node's keys decrypts the data.
pub(crate) async fn wrap_for_all_keys(node: Arc<SecretsContext>) {
    let mut pause = SHORTEST_PAUSE;
    let mut reported = None;
    loop {
        node.dispatcher.peers.ticks().sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 2);
        let missing = node.keyring.missing_key(node.config.last_key.as_ref());
        if let Some(missing) = missing.as_ref().filter(|_| missing != reported) {
            let effect = if node.config.is_key_lost {
                "stored messages cannot be received, and new ones are not encrypted"
            } else {
                "it serves no clients"
            };
            tracing::error!("this node lacks {missing}: {effect}");
        }
        reported = missing;
        let has_key = node.groups.cluster().read(|state: &State| !state.access_keys().wrapped_keys().is_empty());
        let command = has_key.then(|| node.keyring.wrap_for_missing_key(node.world.random()));
        if let Some(command) = command.flatten() {
            // If this fails, the next round tries again.
            let command = Command::AccessKey(Box::new(command));
            let _ = node.dispatcher.execute(command, None).await;
        }
    }
}
