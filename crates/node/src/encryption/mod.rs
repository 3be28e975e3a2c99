//! Encryption of message bodies and of the secrets that all nodes share.

pub(crate) mod cipher;
pub(crate) mod keyring;
pub(crate) mod message_bodies;
