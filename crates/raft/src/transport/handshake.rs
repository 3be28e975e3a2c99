//! The greeting between two nodes: the first frame on a connection, in both directions. The nodes identify themselves,
//! and tell which versions of the protocol they support.
//!
//! ```text
//! magic | oldest protocol | newest protocol | length | field | field | ...
//! field:  tag | length | value
//! ```
//!
//! The part up to the length never changes. New fields can be added at any time, because a reader skips fields that it
//! does not know.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use zonemq_world::Address;

use crate::disk_times::DiskTime;
use crate::notes::ClusterId;
use crate::transport::identity::Incarnation;
use crate::transport::link_security::VerifiedIdentity;
use crate::types::NodeId;

const MAGIC: &[u8; 8] = b"zonemqPR";
/// The oldest protocol version that this release supports. Versions up to 5 had another greeting.
const OLDEST_PROTOCOL: u16 = 6;
const NEWEST_PROTOCOL: u16 = 6;

/// How much of an unknown cluster's name is logged.
const MAX_QUOTED_CHARACTERS: usize = 64;

const CLUSTER: u16 = 1;
const FROM: u16 = 2;
const TO: u16 = 3;
/// No value: the addressee was removed from the cluster.
const REMOVED: u16 = 4;
/// The address of the sender, as `host:port`.
const SENDER_ADDRESS: u16 = 5;
/// The [`Incarnation`] of the sender's process. Only in answers.
const INCARNATION: u16 = 6;
/// The address at which the addressee is known, if it differs from the one that it announces.
const KNOWN_AT: u16 = 7;
/// The id of the cluster that the sender's data belongs to.
const CLUSTER_ID: u16 = 8;
/// The latest [`DiskTime`] that the sender has received from the addressee.
const LAST_DISK_TIME: u16 = 9;
/// No value: the sender has no data from which it could know its cluster.
const EMPTY: u16 = 10;
/// The server's number for this connection, by which it asks for renewals of [leases](zonemq_requests::Lease). Only in answers.
const CONNECTION: u16 = 11;

/// The first message of each side of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Greeting {
    oldest: u16,
    newest: u16,
    cluster: String,
    pub(crate) from: NodeId,
    to: NodeId,
    /// Whether the addressee is still a member.
    pub(crate) status: MemberStatus,
    /// The address of the sender, which the addressee may not know yet.
    pub(crate) at: Option<Address>,
    /// The incarnation of the sender's process.
    pub(crate) incarnation: Option<Incarnation>,
    /// The address at which the addressee is known, if it differs from the one that it announces.
    pub(crate) known_at: Option<Address>,
    /// The id of the cluster that the sender's data belongs to, if it is known.
    pub(crate) cluster_id: Option<ClusterId>,
    /// The latest disk time that the sender has received from the addressee.
    pub(crate) heard: Option<DiskTime>,
    /// Whether the sender has no data from which it could know its cluster.
    pub(crate) is_empty: bool,
    pub(crate) connection: Option<u64>,
}

/// Whether a node belongs to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberStatus {
    /// A member, as far as the sender knows.
    Member,
    /// Removed for good.
    Removed,
}

/// Why two nodes cannot talk to each other.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum GreetingError {
    #[error("the node runs an older release: run the same release of zonemq on all nodes")]
    OlderRelease,
    #[error("the greeting is incomplete")]
    Malformed,
    #[error(
        "node {from} supports protocols {oldest} to {newest}, this node {OLDEST_PROTOCOL} to {NEWEST_PROTOCOL}: run \
         the same release of zonemq on all nodes"
    )]
    Protocol { from: NodeId, oldest: u16, newest: u16 },
    #[error("node {from} belongs to cluster {theirs:?}, and this node to cluster {ours:?}")]
    Cluster { from: NodeId, theirs: String, ours: String },
    #[error("node {from} tried to reach node {to}, but this is node {me}")]
    Addressee { from: NodeId, to: NodeId, me: NodeId },
    #[error("node {proven} claims to be node {from}")]
    OtherNode { from: NodeId, proven: NodeId },
    #[error("node {from} was removed from this cluster")]
    Removed { from: NodeId },
    #[error(
        "node {from} has data of another cluster with the same name. If one of the two was restored from a backup \
         file, `zonemq status` shows what to do. Otherwise one was started with --bootstrap and an empty data \
         directory although the cluster existed: start it again with an empty directory and without --bootstrap"
    )]
    OtherCluster { from: NodeId },
    #[error(
        "node {from} belongs to a cluster that was restored from a backup file, and calls from another address than \
         this empty node has for it: that cluster may be a copy of this one"
    )]
    UnknownCopy { from: NodeId },
}

impl Greeting {
    pub(crate) fn new(cluster: &str, from: NodeId, to: NodeId) -> Greeting {
        Greeting {
            oldest: OLDEST_PROTOCOL,
            newest: NEWEST_PROTOCOL,
            cluster: cluster.to_owned(),
            from,
            to,
            status: MemberStatus::Member,
            at: None,
            incarnation: None,
            known_at: None,
            cluster_id: None,
            heard: None,
            is_empty: false,
            connection: None,
        }
    }

    /// Adds the address of the sender.
    pub(crate) fn listening_at(self, at: Option<Address>) -> Greeting {
        Greeting { at, ..self }
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Returns the answer to this greeting.
    pub(crate) fn answer(&self) -> Greeting {
        Greeting::new(&self.cluster, self.to, self.from)
    }

    /// Returns the answer to a node that was removed.
    pub(crate) fn answer_to_removed(&self) -> Greeting {
        Greeting { status: MemberStatus::Removed, ..self.answer() }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut fields = BytesMut::new();
        for (tag, value) in
            [(CLUSTER, self.cluster.as_bytes()), (FROM, &self.from.to_be_bytes()), (TO, &self.to.to_be_bytes())]
        {
            fields.put_u16(tag);
            fields.put_u32(length_of(value));
            fields.put_slice(value);
        }
        for (tag, is_set) in [(REMOVED, self.status == MemberStatus::Removed), (EMPTY, self.is_empty)] {
            if is_set {
                fields.put_u16(tag);
                fields.put_u32(0);
            }
        }
        for (tag, address) in [(SENDER_ADDRESS, &self.at), (KNOWN_AT, &self.known_at)] {
            let Some(address) = address else { continue };
            let address = address.to_string();
            fields.put_u16(tag);
            fields.put_u32(length_of(address.as_bytes()));
            fields.put_slice(address.as_bytes());
        }
        if let Some(Incarnation(incarnation)) = self.incarnation {
            fields.put_u16(INCARNATION);
            fields.put_u32(8);
            fields.put_u64(incarnation);
        }
        if let Some(cluster_id) = self.cluster_id {
            fields.put_u16(CLUSTER_ID);
            fields.put_u32(16);
            fields.put_u128(cluster_id);
        }
        for (tag, number) in [(LAST_DISK_TIME, self.heard), (CONNECTION, self.connection)] {
            let Some(number) = number else { continue };
            fields.put_u16(tag);
            fields.put_u32(8);
            fields.put_u64(number);
        }
        let mut bytes = BytesMut::new();
        bytes.put_slice(MAGIC);
        bytes.put_u16(self.oldest);
        bytes.put_u16(self.newest);
        bytes.put_u32(length_of(&fields));
        bytes.put(fields);
        bytes.freeze()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Result<Greeting, GreetingError> {
        let magic = bytes.split_off(..MAGIC.len());
        if magic != Some(MAGIC) {
            return Err(GreetingError::OlderRelease);
        }
        let malformed = |_| GreetingError::Malformed;
        let oldest = bytes.try_get_u16().map_err(malformed)?;
        let newest = bytes.try_get_u16().map_err(malformed)?;
        let length = bytes.try_get_u32().map_err(malformed)? as usize;
        let mut fields = bytes.get(..length).ok_or(GreetingError::Malformed)?;
        let mut cluster = None;
        let mut from = None;
        let mut to = None;
        let mut status = MemberStatus::Member;
        let mut at = None;
        let mut known_at = None;
        let mut incarnation = None;
        let mut cluster_id = None;
        let mut heard = None;
        let mut is_empty = false;
        let mut connection = None;
        while !fields.is_empty() {
            let tag = fields.try_get_u16().map_err(malformed)?;
            let length = fields.try_get_u32().map_err(malformed)? as usize;
            let value = fields.split_off(..length);
            let value = value.ok_or(GreetingError::Malformed)?;
            match tag {
                CLUSTER => cluster = String::from_utf8(value.to_vec()).ok(),
                FROM => from = value.try_into().ok().map(NodeId::from_be_bytes),
                TO => to = value.try_into().ok().map(NodeId::from_be_bytes),
                REMOVED => status = MemberStatus::Removed,
                EMPTY => is_empty = true,
                SENDER_ADDRESS => at = address(value),
                KNOWN_AT => known_at = address(value),
                INCARNATION => incarnation = value.try_into().ok().map(u64::from_be_bytes),
                CLUSTER_ID => cluster_id = value.try_into().ok().map(ClusterId::from_be_bytes),
                LAST_DISK_TIME => heard = value.try_into().ok().map(DiskTime::from_be_bytes),
                CONNECTION => connection = value.try_into().ok().map(u64::from_be_bytes),
                _ => {}
            }
        }
        let parsed = cluster.zip(from).zip(to);
        let ((cluster, from), to) = parsed.ok_or(GreetingError::Malformed)?;
        Ok(Greeting {
            oldest,
            newest,
            cluster,
            from,
            to,
            status,
            at,
            incarnation: incarnation.map(Incarnation),
            known_at,
            cluster_id,
            heard,
            is_empty,
            connection,
        })
    }

    /// Checks that the sender is the node that its connection was authenticated for, if any.
    pub(crate) fn check_proven(&self, proven: VerifiedIdentity) -> Result<(), GreetingError> {
        let from = self.from;
        match proven {
            VerifiedIdentity::Node(proven) if proven != from => Err(GreetingError::OtherNode { from, proven }),
            VerifiedIdentity::Node(_) | VerifiedIdentity::Nothing => Ok(()),
        }
    }

    /// Checks that the greeting is for node `me` of `cluster`, in a supported version.
    pub(crate) fn check(&self, cluster: &str, me: NodeId) -> Result<(), GreetingError> {
        let from = self.from;
        if self.newest < OLDEST_PROTOCOL || NEWEST_PROTOCOL < self.oldest {
            Err(GreetingError::Protocol { from, oldest: self.oldest, newest: self.newest })
        } else if self.cluster != cluster {
            Err(GreetingError::Cluster {
                from,
                theirs: self.cluster.chars().take(MAX_QUOTED_CHARACTERS).collect(),
                ours: cluster.to_owned(),
            })
        } else if self.to != me {
            let to = self.to;
            Err(GreetingError::Addressee { from, to, me })
        } else {
            Ok(())
        }
    }
}

fn address(value: &[u8]) -> Option<Address> {
    str::from_utf8(value).ok()?.parse().ok()
}

/// The length of a field or of all fields. A greeting is far shorter than 4 GiB.
fn length_of(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A greeting of node 1 to node 2 in the cluster `blue`.
    const GOLDEN: [&[u8]; 5] = [
        b"zonemqPR\0\x06\0\x06",
        b"\0\0\0\x26",
        b"\0\x01\0\0\0\x04blue",
        b"\0\x02\0\0\0\x08\0\0\0\0\0\0\0\x01",
        b"\0\x03\0\0\0\x08\0\0\0\0\0\0\0\x02",
    ];

    #[test]
    fn handshake_encoding_is_stable() {
        let greeting = Greeting::new("blue", 1, 2);
        assert_eq!(greeting.encode(), GOLDEN.concat());
        assert_eq!(Greeting::decode(&GOLDEN.concat()), Ok(greeting));
    }

    /// The greeting names every field, so a new field does not compile without its sample.
    #[test]
    fn wire_format_of_a_greeting_with_all_fields_is_stable() {
        let greeting = Greeting {
            oldest: 6,
            newest: 7,
            cluster: "blue".to_owned(),
            from: 1,
            to: 2,
            status: MemberStatus::Removed,
            at: "a:1".parse().ok(),
            incarnation: Some(Incarnation(3)),
            known_at: "b:2".parse().ok(),
            cluster_id: Some(4),
            heard: Some(5),
            is_empty: true,
            connection: Some(6),
        };
        let parts: [&[u8]; 8] = [
            b"zonemqPR\0\x06\0\x07\0\0\0\x84",
            &GOLDEN[2..].concat(),
            b"\0\x04\0\0\0\0\0\x0a\0\0\0\0",
            b"\0\x05\0\0\0\x03a:1\0\x07\0\0\0\x03b:2",
            b"\0\x06\0\0\0\x08\0\0\0\0\0\0\0\x03",
            b"\0\x08\0\0\0\x10\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x04",
            b"\0\x09\0\0\0\x08\0\0\0\0\0\0\0\x05",
            b"\0\x0b\0\0\0\x08\0\0\0\0\0\0\0\x06",
        ];
        assert_eq!(greeting.encode(), parts.concat());
        assert_eq!(Greeting::decode(&parts.concat()), Ok(greeting));
    }

    #[test]
    fn handshake_reports_the_removal_of_a_node_in_an_optional_field() {
        let greeting = Greeting { status: MemberStatus::Removed, ..Greeting::new("blue", 1, 2) };
        let [start, _, cluster, from, to] = GOLDEN;
        let bytes = [start, b"\0\0\0\x2c", cluster, from, to, b"\0\x04\0\0\0\0"].concat();
        assert_eq!(greeting.encode(), bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
    }

    #[test]
    fn handshake_announces_the_address_in_an_optional_field() {
        let greeting = Greeting { at: "n1:9424".parse().ok(), ..Greeting::new("blue", 1, 2) };
        let [start, _, cluster, from, to] = GOLDEN;
        let at = b"\0\x05\0\0\0\x07n1:9424";
        let bytes = [start, b"\0\0\0\x33", cluster, from, to, at].concat();
        assert_eq!(greeting.encode(), bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
    }

    #[test]
    fn handshake_response_contains_the_incarnation_and_the_known_address() {
        let greeting = Greeting {
            incarnation: Some(Incarnation(7)),
            known_at: "n2:9424".parse().ok(),
            ..Greeting::new("blue", 1, 2)
        };
        let [start, _, cluster, from, to] = GOLDEN;
        let known_at = b"\0\x07\0\0\0\x07n2:9424";
        let incarnation = b"\0\x06\0\0\0\x08\0\0\0\0\0\0\0\x07";
        let bytes = [start, b"\0\0\0\x41", cluster, from, to, known_at, incarnation].concat();
        assert_eq!(greeting.encode(), bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
    }

    #[test]
    fn handshake_contains_the_cluster_id() {
        let greeting = Greeting { cluster_id: Some(5), ..Greeting::new("blue", 1, 2) };
        let [start, _, cluster, from, to] = GOLDEN;
        let cluster_id = b"\0\x08\0\0\0\x10\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x05";
        let bytes = [start, b"\0\0\0\x3c", cluster, from, to, cluster_id].concat();
        assert_eq!(greeting.encode(), bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
    }

    #[test]
    fn handshake_contains_the_last_disk_timestamp_of_the_peer() {
        let greeting = Greeting { heard: Some(5), ..Greeting::new("blue", 1, 2) };
        let [start, _, cluster, from, to] = GOLDEN;
        let heard = b"\0\x09\0\0\0\x08\0\0\0\0\0\0\0\x05";
        let bytes = [start, b"\0\0\0\x34", cluster, from, to, heard].concat();
        assert_eq!(greeting.encode(), bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
    }

    #[test]
    fn unknown_handshake_fields_are_skipped() {
        let [start, _, cluster, from, to] = GOLDEN;
        let unknown = b"\0\x63\0\0\0\x03new";
        let longer = [start, b"\0\0\0\x2f", cluster, unknown, from, to, b"more"].concat();
        assert_eq!(
            Greeting::decode(&longer),
            Ok(Greeting::new("blue", 1, 2)),
            "an unknown field, and something behind the fields"
        );
    }

    #[test]
    fn invalid_or_truncated_handshakes_are_rejected() {
        // The greeting of earlier releases: the version, the cluster, and the two nodes.
        let older = b"\x05\x04blue\x01\x02";
        assert_eq!(Greeting::decode(older), Err(GreetingError::OlderRelease));
        let complete = GOLDEN.concat();
        for length in 0..complete.len() {
            assert!(Greeting::decode(&complete[..length]).is_err(), "{length}");
        }
    }

    #[test]
    fn handshakes_for_another_cluster_or_node_are_rejected() {
        let greeting = Greeting::new("blue", 1, 2);
        assert_eq!(greeting.check("blue", 2), Ok(()));
        assert_eq!(greeting.answer().check("blue", 1), Ok(()));
        let refused = |cluster, me| greeting.check(cluster, me).unwrap_err().to_string();
        assert!(refused("green", 2).contains("green"));
        assert!(refused("blue", 3).contains("node 3"));
        let name = "a line\n".repeat(100);
        let other_cluster = Greeting::new(&name, 1, 2).check("blue", 2);
        let message = other_cluster.unwrap_err().to_string();
        assert!(!message.contains('\n') && message.len() < 200, "{message}");
    }

    #[test]
    fn releases_without_a_common_protocol_refuse_each_other() {
        let speaks = |oldest, newest| {
            let greeting = Greeting { oldest, newest, ..Greeting::new("blue", 1, 2) };
            greeting.check("blue", 2)
        };
        assert_eq!(speaks(OLDEST_PROTOCOL - 1, OLDEST_PROTOCOL), Ok(()));
        assert_eq!(speaks(NEWEST_PROTOCOL, NEWEST_PROTOCOL + 1), Ok(()));
        assert!(speaks(1, OLDEST_PROTOCOL - 1).is_err());
        assert!(speaks(NEWEST_PROTOCOL + 1, NEWEST_PROTOCOL + 9).is_err());
    }
}
