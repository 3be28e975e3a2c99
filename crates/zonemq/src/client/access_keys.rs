//! Creates access keys in a cluster.

use zonemq_admin::requests::KeyChange;
use zonemq_keys::{AccessKey, Sealer, Secret};
use zonemq_operator::AdminRequest;
use zonemq_world::real::RealWorld;
use zonemq_world::{Random, World};

use super::operator_request::ask;
use crate::failure::Failure;
use crate::options::ClusterArgs;

/// Length of a secret, which is the same as for AWS.
const SECRET_DIGITS: usize = 40;

pub(crate) fn new_key() -> AccessKey {
    let world = RealWorld::new();
    let random = || world.random().next_u128();
    let mut secret = format!("{:032x}{:032x}", random(), random());
    secret.truncate(SECRET_DIGITS);
    AccessKey { id: format!("ZMQ{:017X}", random() >> 60), secret: Secret::new(secret) }
}

/// Stores the key of a user in an account. Without a policy, it may do everything there.
pub(crate) async fn add(
    operator: &ClusterArgs,
    key: &AccessKey,
    (user, account): (&str, &str),
    policy: Option<String>,
) -> Result<(), Failure> {
    let mut nonce = [0; 12];
    nonce.copy_from_slice(&RealWorld::new().random().next_u128().to_le_bytes()[..12]);
    // Only the nodes can decrypt it.
    let sealed_secret = Sealer::of_cluster(&operator.key()?).seal(&key.id, key.secret.expose().as_bytes(), nonce);
    let create = KeyChange::Create {
        id: key.id.clone(),
        user: user.to_owned(),
        account: account.to_owned(),
        sealed_secret,
        policy,
    };
    ask(operator, &AdminRequest::change_key(&create)).await.map(drop)
}
