//! Decides whether clients must sign requests, as in half of the runs. A node whose clock is far off then rejects all
//! of them.

use rand::RngExt;
use zonemq_keys::ClusterKey;
use zonemq_signature::UnixSeconds;
use zonemq_workload::Credentials;

use crate::world::{self, EPOCH, SimRandom};

/// The cluster key of all simulated clusters.
pub(crate) fn cluster_key() -> ClusterKey {
    ClusterKey::new([7; 32])
}

/// The credentials of clients; `None` if they need not sign.
pub(crate) fn draw(seed: u64) -> Option<Credentials> {
    let random = SimRandom::new(seed, "signatures");
    let sign = random.draw(|rng| rng.random_bool(0.5));
    sign.then(|| Credentials {
        key: cluster_key().root_key(),
        region: "us-east-1".to_owned(),
        now: || UnixSeconds((EPOCH + world::elapsed()).as_secs()),
    })
}
