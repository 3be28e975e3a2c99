//! Settings of the node that affect how requests are decoded.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use zonemq_queue::command::Cooldown;

/// Settings for [`crate::decode`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Defaults {
    /// The account of callers whose access key is not an account id: `000000000000`.
    pub account: String,
    /// The region of requests that do not name one: `us-east-1`.
    pub region: String,
    /// The public URL of the service, for proxies that change the host name or add a path. Without a trailing slash:
    /// `https://queues.example/sqs`. By default, it follows from each request.
    pub public_url: Option<String>,
    /// The host in the `SigningCertURL` of messages from topics. Default: AWS's own host.
    pub certificate_host: Option<String>,
    /// The address on which the service listens. Needed for clients that omit the port in the `Host` header.
    pub address: Option<SocketAddr>,
    /// Whether AWS's waiting times of 60 seconds apply, after DeleteQueue and between purges.
    pub cooldown: Cooldown,
    /// Whether the server is for tests. It then accepts queue URLs of emulators, such as `/queue/orders`, and the
    /// attribute `QueueName`.
    pub is_for_tests: bool,
    /// Whether the server is for development or tests. Its topics then accept an `ArchivePolicy`, a
    /// `DataProtectionPolicy` and subscriptions of e-mail addresses, which have no effect.
    pub is_for_development: bool,
    /// Whether another emulator runs Lambda functions beside the server, so that they can be subscribed to topics.
    pub has_functions: bool,
    /// The queues whose ARN may have any region and account, as in ElasticMQ, unless signatures are required.
    pub found_by_name: QueueNames,
}

/// A set of queue names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum QueueNames {
    /// No name.
    #[default]
    None,
    /// These names.
    Only(Arc<BTreeSet<String>>),
    /// Every name.
    All,
}

impl QueueNames {
    /// Whether the set has this name.
    pub fn contains(&self, name: &str) -> bool {
        match self {
            QueueNames::None => false,
            QueueNames::Only(names) => names.contains(name),
            QueueNames::All => true,
        }
    }
}

impl Default for Defaults {
    fn default() -> Self {
        Defaults {
            account: "000000000000".to_owned(),
            region: "us-east-1".to_owned(),
            public_url: None,
            certificate_host: None,
            address: None,
            cooldown: Cooldown::Off,
            is_for_tests: false,
            is_for_development: false,
            has_functions: false,
            found_by_name: QueueNames::None,
        }
    }
}
