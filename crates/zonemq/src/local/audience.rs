//! Who can connect to a local cluster.

use serde::{Deserialize, Serialize};

/// Who can connect to the nodes of a local cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Audience {
    #[default]
    ThisMachine,
    /// Everybody who reaches this machine.
    Network,
    LocalTests,
    /// Everybody, and callers from private networks may do what only test servers allow.
    Tests,
}

impl Audience {
    /// Whether other machines can connect.
    pub(crate) fn is_remote(self) -> bool {
        matches!(self, Audience::Network | Audience::Tests)
    }

    /// Whether it is a server for tests, which runs until it is told to stop.
    pub(crate) fn is_of_tests(self) -> bool {
        matches!(self, Audience::LocalTests | Audience::Tests)
    }
}
