//! Errors that prevent a node from starting, or force it to stop.

use std::io;
use std::path::PathBuf;

use zonemq_admin::responses::MissingKey;
use zonemq_edge::listener::ListenError;
use zonemq_raft::{DuplicateNode, GroupError, HostError, LinkKeyError, UnsupportedRules};
use zonemq_wal::{OpenError, WalFailed};

/// Why a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address is in use, or does not belong to this machine.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The list of members does not contain this node.
    #[error("node n{0} is missing in its list of members: add it, with its addresses")]
    NotAMember(u64),
    /// The node has learned in an earlier run that it was removed from its cluster. The path is the marker file that says
    /// so.
    #[error(
        "{}. Only if this folder has the last copy of the data, delete {}, and start it away from clients",
        NodeFailure::NoMember, .0.display()
    )]
    NoMember(PathBuf),
    /// Another process already runs as this node.
    #[error(transparent)]
    DuplicateNode(#[from] DuplicateNode),
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The Raft group cannot start.
    #[error(transparent)]
    Group(GroupError),
    /// The cluster uses a rules version (a behaviour of the state machine) that only a later release knows.
    #[error(transparent)]
    UnsupportedRules(UnsupportedRules),
    /// A key for links to peers is invalid.
    #[error("the keys for links to peers cannot be used: {0}")]
    LinkKeys(LinkKeyError),
    /// TLS for clients cannot be set up.
    #[error("TLS for clients cannot be set up: {0}")]
    Tls(rustls::Error),
    /// The operating system refuses another thread.
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
}

impl From<GroupError> for StartError {
    fn from(error: GroupError) -> Self {
        match error {
            GroupError::UnsupportedRules(newer) => StartError::UnsupportedRules(newer),
            error => StartError::Group(error),
        }
    }
}

impl From<HostError> for StartError {
    fn from(error: HostError) -> Self {
        match error {
            HostError::Thread(refusal) => StartError::Thread(refusal),
            error @ HostError::Log(_) => StartError::Group(GroupError::Store(error.into())),
        }
    }
}

/// Why a node must not run with its settings on the data that it has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnsafeSettings {
    /// Other machines can connect, and nothing says whether they must sign.
    #[error(
        "this node listens on a network, and would accept requests without a signature. Start it with --auth on and a \
         --cluster-key, or with --auth off if anybody who reaches it may use all queues. The variable is ZONEMQ_AUTH"
    )]
    Unauthenticated,
    /// No key of the node decrypts its data.
    #[error(
        "this node lacks {0}: name its file with --cluster-key. If that key is lost for good, start all nodes with \
         --cluster-key-lost and a new --cluster-key: encrypted messages then cannot be received, and new ones are not encrypted"
    )]
    MissingKey(MissingKey),
}

/// Why a running node must stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeFailure {
    /// The node cannot read or write its data.
    #[error("{0}")]
    Disk(String),
    /// The cluster has switched to a rules version that only a later release knows.
    #[error("{0}")]
    UnsupportedRules(String),
    /// The node was removed from the cluster for good. Requests in progress are still served.
    #[error("this node was removed from its cluster. To join again, start it with an empty folder and --join")]
    NoMember,
    /// Another process runs as the same node.
    #[error(transparent)]
    DuplicateNode(DuplicateNode),
    /// The node was started with `--bootstrap` although its cluster exists. The number is the id of a member of that
    /// cluster.
    #[error(
        "this node was started with --bootstrap and an empty folder, and created a cluster that already existed: n{0} \
         is a member. Start this node with an empty folder and without --bootstrap"
    )]
    BootstrappedTwice(u64),
    /// The data folder was removed or replaced.
    #[error("{0}")]
    Removed(String),
}

impl From<&WalFailed> for NodeFailure {
    fn from(failure: &WalFailed) -> Self {
        match failure {
            WalFailed::Removed(_) => NodeFailure::Removed(failure.to_string()),
            WalFailed::Disk(_) | WalFailed::Closed => NodeFailure::Disk(failure.to_string()),
        }
    }
}
