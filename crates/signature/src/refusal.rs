//! Errors in signatures, with AWS's messages.

use crate::time::UnixSeconds;

/// Why a signature was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum Refusal {
    /// A required part of the signature is missing or duplicated.
    #[error("{0}")]
    Incomplete(String),
    /// The signature is too old. This limits replay attacks.
    #[error("Signature expired: {signed} is now earlier than {earliest} ({now} - 15 min.)")]
    Expired {
        /// The time at which the request was signed.
        signed: UnixSeconds,
        /// The earliest time of signing that is accepted.
        earliest: UnixSeconds,
        /// The time on this node.
        now: UnixSeconds,
    },
    /// The signature is from the future: the clock of the client or of this node is wrong.
    #[error("Signature not yet current: {signed} is still later than {latest} ({now} + 15 min.)")]
    NotYetCurrent {
        /// The time at which the request was signed.
        signed: UnixSeconds,
        /// The latest time of signing that is accepted.
        latest: UnixSeconds,
        /// The time on this node.
        now: UnixSeconds,
    },
    /// The signature does not match the secret or the request. The error contains the text that this node expected to
    /// be signed, which helps to find proxies that rewrite host or path. It contains no secret.
    #[error(
        "The request signature we calculated does not match the signature you provided. Check your AWS Secret \
         Access Key and signing method. Consult the service documentation for details.\n\nThe Canonical String \
         for this request should have been\n'{canonical_request}'\n\nThe String-to-Sign should have been\n\
         '{string_to_sign}'\n"
    )]
    Mismatch { canonical_request: String, string_to_sign: String },
    /// The signature is for another service or region, or does not cover the host.
    #[error("{0}")]
    Scope(String),
}
