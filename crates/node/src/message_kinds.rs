//! The kinds of messages between nodes that are not addressed to one Raft group.
//!
//! A frame has a group id, but no field for a kind. So each kind is sent to a reserved id that no real group has, and
//! a node refuses an id that it does not know. The numbers are part of the wire protocol: never change one.

use zonemq_raft::GroupId;

/// The special messages of [`Peers::forward`](zonemq_raft::Peers::forward). With the id of a real group, the message is a
/// request for that group's leader instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Forwarded {
    /// A node's report on its groups and its disk. The answer is the receiver's own report.
    Report = u32::MAX,
    RecoveryOrder = u32::MAX - 1,
    /// A request that the node is to pass on to a leader.
    Relay = u32::MAX - 2,
}

impl Forwarded {
    pub(crate) fn id(self) -> GroupId {
        GroupId(self as u32)
    }

    pub(crate) fn of(id: GroupId) -> Option<Forwarded> {
        let all = [Self::Report, Self::RecoveryOrder, Self::Relay];
        all.into_iter().find(|kind| kind.id() == id)
    }
}

/// The special queries of [`Peers::inspect`](zonemq_raft::Peers::inspect). With the id of a real group, the query is about
/// the node itself instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Query {
    Groups = u32::MAX,
    /// Asks for the latencies of the node's disk and links. The request is empty.
    Times = u32::MAX - 1,
}

impl Query {
    pub(crate) fn id(self) -> GroupId {
        GroupId(self as u32)
    }

    pub(crate) fn of(id: GroupId) -> Option<Query> {
        let all = [Self::Groups, Self::Times];
        all.into_iter().find(|kind| kind.id() == id)
    }
}
