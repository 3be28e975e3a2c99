//! Names the variables that `zonemq node` reads, but a local cluster does not.

use super::image;
use crate::terminal::output::print_error;

/// `ZONEMQ_CLUSTER_KEY` and `ZONEMQ_CA` are left out, because commands for other clusters need them.
const ONLY_OF_NODES: &[&str] = &[
    "ZONEMQ_ADMIN_FROM",
    "ZONEMQ_ADVERTISE",
    "ZONEMQ_BOOTSTRAP",
    "ZONEMQ_BOOTSTRAP_ON",
    "ZONEMQ_CLUSTER",
    "ZONEMQ_ENABLE_FAULTS",
    "ZONEMQ_ID",
    "ZONEMQ_JOIN",
    "ZONEMQ_KMS_KEYS",
    "ZONEMQ_LISTEN",
    "ZONEMQ_LISTEN_PEERS",
    "ZONEMQ_LOG_FORMAT",
    "ZONEMQ_MEMBERS",
    "ZONEMQ_METRICS_ALL_QUEUES",
    "ZONEMQ_METRICS_FROM",
    "ZONEMQ_RAISE_RULES",
    "ZONEMQ_REQUIRE_TLS",
    "ZONEMQ_SHUTDOWN_DELAY",
    "ZONEMQ_THREADS",
    "ZONEMQ_TLS_CERT",
    "ZONEMQ_TLS_KEY",
    "ZONEMQ_ZONE",
];

/// Prints those that are set, with `more` that this command ignores. The settings of the image are not the user's.
pub(crate) fn name(more: &[&str]) {
    let is_set = |name: &&&str| {
        std::env::var(name).is_ok_and(|value| {
            !value.is_empty() && !image::SETTINGS.contains(&(**name, value.as_str()))
        })
    };
    for name in ONLY_OF_NODES.iter().chain(more).filter(is_set) {
        let hint = if *name == "ZONEMQ_KMS_KEYS" {
            ": use --kms-keys"
        } else {
            ""
        };
        print_error!("{name} is ignored, because it is not for local clusters{hint}");
    }
}
