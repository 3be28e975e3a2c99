//! Distinguishes the node's own paths, such as `/health`, from those of SQS and SNS.

/// The prefix of the path of the certificate with which messages of topics are signed, as on AWS.
pub const SNS_CERTIFICATE_PREFIX: &str = "/SimpleNotificationService";

/// Prefixes of the node's own paths. Paths of SQS begin with an account, or are empty.
const OWN_PREFIXES: [&str; 8] = [
    "/health",
    "/metrics",
    "/admin/",
    "/console",
    "/_localstack/health",
    "/_localstack/init",
    "/_aws/sqs/messages",
    SNS_CERTIFICATE_PREFIX,
];

/// Whether a path is the node's own, and not one of SQS and SNS.
pub fn is_own_path(path: &str) -> bool {
    OWN_PREFIXES.iter().any(|own| path.starts_with(own))
}

/// Whether a path for which [`is_own_path`] holds merely begins with the same letters as one of the node's paths, as that
/// of an S3 bucket `healthcare` does.
pub(crate) fn only_resembles_own_path(path: &str) -> bool {
    debug_assert!(is_own_path(path), "the path begins like one of the node's own paths");
    !path.starts_with(SNS_CERTIFICATE_PREFIX)
        && OWN_PREFIXES.iter().all(|own| own.split('/').nth(1) != path.split('/').nth(1))
}
