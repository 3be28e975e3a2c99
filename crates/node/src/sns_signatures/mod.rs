//! SNS message signatures, by which receivers verify the origin of a message.
//!
//! The cluster has one key, which is generated for the first signed message. A message is signed when it is first
//! read on a node, and the signature is cached for other receivers. Signing costs a hundred times what the message
//! does, so it runs outside of the threads that serve requests, with limited concurrency.

pub(crate) mod certificate_endpoint;
pub(crate) mod key;
mod messages;
mod signature_cache;
pub(crate) mod signer;
