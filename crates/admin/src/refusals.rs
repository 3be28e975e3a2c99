//! Machine-readable reasons for which a node refuses a recovery or a change of members. The body of such a response is
//! a sentence for people, so the code is sent in headers.

/// The header with the [`RefusalCode`].
pub const CODE_HEADER: &str = "zonemq-refusal";
/// The header with the ids of the nodes that a refusal is about, separated by commas.
pub const NODES_HEADER: &str = "zonemq-refusal-nodes";

/// The reason for a refusal. The names are part of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalCode {
    /// The node responds, although the request says that it is destroyed, or has lost its disk.
    NodeResponds,
    /// The nodes are silent, and not all of them were declared destroyed.
    NotDeclared,
    /// No node that responds has any data.
    NoData,
    /// A majority of the voters does not respond.
    NoMajority,
    /// The node that was asked is still receiving its data.
    CatchingUp,
    /// A group must be recovered first.
    NeedsRecovery,
    /// The node is not a member.
    UnknownNode,
    /// The node belongs to another zone.
    WrongZone,
    /// The named node is running at an address that the joining node wants to use.
    AddressInUse,
    /// The change would be unsafe, or does not fit the role of its node.
    ImpossibleChange,
    /// The change has begun, and continues by itself. The body of the response describes its progress.
    InProgress,
}

impl RefusalCode {
    /// All codes.
    pub const ALL: [RefusalCode; 11] = [
        RefusalCode::NodeResponds,
        RefusalCode::NotDeclared,
        RefusalCode::NoData,
        RefusalCode::NoMajority,
        RefusalCode::CatchingUp,
        RefusalCode::NeedsRecovery,
        RefusalCode::UnknownNode,
        RefusalCode::WrongZone,
        RefusalCode::AddressInUse,
        RefusalCode::ImpossibleChange,
        RefusalCode::InProgress,
    ];

    /// The value of the header.
    pub fn as_str(self) -> &'static str {
        match self {
            RefusalCode::NodeResponds => "node-responds",
            RefusalCode::NotDeclared => "not-declared",
            RefusalCode::NoData => "no-data",
            RefusalCode::NoMajority => "no-majority",
            RefusalCode::CatchingUp => "catching-up",
            RefusalCode::NeedsRecovery => "needs-recovery",
            RefusalCode::UnknownNode => "unknown-node",
            RefusalCode::WrongZone => "wrong-zone",
            RefusalCode::AddressInUse => "address-in-use",
            RefusalCode::ImpossibleChange => "impossible-change",
            RefusalCode::InProgress => "in-progress",
        }
    }

    /// The code with this header value. `None` for a code of a later release.
    pub fn named(name: &str) -> Option<RefusalCode> {
        RefusalCode::ALL.into_iter().find(|it| it.as_str() == name)
    }
}
