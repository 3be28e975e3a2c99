//! The cluster key, and the keys and secrets that are derived from it. This crate does no I/O: the caller reads the
//! files.

mod body_key;
mod cluster_key;
mod console_pass;
mod kms_keys;
mod router_key;
mod seal;
mod secret;

pub use body_key::{DataKey, MasterKey, WrongKey};
pub use cluster_key::{AccessKey, ClusterKey, InvalidClusterKey, Purpose, ROOT_KEY_PREFIX};
pub use console_pass::{Passes, TokenPurpose};
pub use kms_keys::{InvalidKmsKeys, KmsKey, KmsKeys, master_key_name};
pub use router_key::RouterKey;
pub use seal::{Sealer, UnsealError};
pub use secret::Secret;
