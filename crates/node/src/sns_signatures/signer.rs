//! Signing key and recent signatures of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, OnceCell, Semaphore};
use tokio::time::Instant;
use zonemq_queue::ids::TopicKey;
use zonemq_sqs::shared::SignatureVersion;

use super::key::SigningKey;
use super::signature_cache::SignatureCache;
use crate::secrets::context::SecretsContext;

/// This many signatures are computed at once, or one for each thread of the node if that is more.
const MIN_CONCURRENT: usize = 2;

/// Signs messages on this node.
#[derive(Debug)]
pub(crate) struct Signer {
    pub(super) node: Arc<SecretsContext>,
    /// The cluster's signing key, loaded or created on first use.
    pub(super) key: OnceCell<Arc<SigningKey>>,
    pub(super) cache: SignatureCache,
    pub(super) permits: Semaphore,
    /// The signature versions of topics of which this node has no replica, and when they were asked for.
    pub(super) versions: Mutex<BTreeMap<TopicKey, (Instant, SignatureVersion)>>,
}

impl Signer {
    pub(crate) fn new(node: Arc<SecretsContext>) -> Signer {
        let threads = Handle::current().metrics().num_workers();
        Signer {
            node,
            key: OnceCell::new(),
            cache: SignatureCache::default(),
            permits: Semaphore::new(threads.max(MIN_CONCURRENT)),
            versions: Mutex::default(),
        }
    }
}
