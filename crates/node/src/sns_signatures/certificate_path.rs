//! The URL path of the certificate.

use super::key::SigningKey;

/// Common prefix of all paths of the certificate.
pub(crate) const PATH_PREFIX: &str = "/SimpleNotificationService";

pub(super) fn path_of(key: &SigningKey) -> String {
    format!("{PATH_PREFIX}-{}.pem", key.fingerprint)
}
