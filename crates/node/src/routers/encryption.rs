//! Decides on which connections a node believes what a router says about its callers.
//!
//! Whoever reads a caller's header on the network can reuse it, and whoever can write there can add requests to a link.
//! So a router on another machine must encrypt its connection with the cluster key. TLS with the node's certificate is
//! not enough, because any client can open such a connection.

use std::net::SocketAddr;
use std::sync::Once;

use zonemq_edge::local_request::is_this_machine;
use zonemq_edge::plain_http::PlainHttp;
use zonemq_edge::protocols::Encryption;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_raft::LinkKey;

use crate::config::NodeConfig;

/// The rules of 0.8.0, whose routers cannot encrypt. They are served until the cluster leaves these rules.
const RULES_OF_PLAIN_ROUTERS: RulesVersion = RulesVersion(18);
const _: () = assert!(RulesVersion::OLDEST_SERVED.0 == RULES_OF_PLAIN_ROUTERS.0, "delete the exception for 0.8.0");

/// The error for a router on another machine whose connection is not encrypted with the cluster key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a router on another machine must encrypt its connections with the cluster key: upgrade it to 0.9.0 or later")]
pub(crate) struct Unencrypted;

/// The encryption that a node requires of routers.
pub(crate) struct RouterEncryption {
    /// Whether the operator has declared the network trusted, with `--cluster-key none`.
    trusts_network: bool,
    warning: Once,
}

impl RouterEncryption {
    pub(crate) fn new(config: &NodeConfig) -> RouterEncryption {
        let accepts_plain_peers = config.link_keys.iter().any(|it| matches!(it, LinkKey::None));
        let trusts_network = accepts_plain_peers && config.plain_http == PlainHttp::FromAnywhere;
        RouterEncryption { trusts_network, warning: Once::new() }
    }

    /// Admits a router's connection from `peer`. `rules` returns the rules version of the cluster.
    pub(crate) fn check(
        &self,
        peer: SocketAddr,
        encryption: Encryption,
        rules: impl FnOnce() -> RulesVersion,
    ) -> Result<(), Unencrypted> {
        if encryption == Encryption::ClusterKey || is_this_machine(peer) || self.trusts_network {
            return Ok(());
        } else if encryption != Encryption::None || rules() != RULES_OF_PLAIN_ROUTERS {
            return Err(Unencrypted);
        }
        self.warning.call_once(|| {
            tracing::warn!(
                router = %peer.ip(),
                "a router does not encrypt its connections: upgrade it after the nodes, and before the cluster \
                 switches to rules 19, which refuse it"
            );
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_router_on_another_machine_needs_the_encryption_of_the_cluster_key_except_during_the_upgrade() {
        let required = RouterEncryption { trusts_network: false, warning: Once::new() };
        let admitted = |ip: [u8; 4], rules| {
            let all = [Encryption::None, Encryption::Certificate, Encryption::ClusterKey];
            all.map(|it| required.check((ip, 1).into(), it, || rules).is_ok())
        };
        assert_eq!(admitted([127, 0, 0, 1], RulesVersion::NEWEST), [true, true, true]);
        assert_eq!(admitted([10, 0, 0, 1], RulesVersion::NEWEST), [false, false, true]);
        assert_eq!(admitted([10, 0, 0, 1], RulesVersion::FIRST), [false, false, true], "a node without data");
        assert_eq!(admitted([10, 0, 0, 1], RulesVersion(18)), [true, false, true]);
    }
}
