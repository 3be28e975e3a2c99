//! Golden bytes of commands and refusals for members, as in logs and snapshots.

use zonemq_queue::cluster::members::{MemberCommand, MemberError, NodeAddresses, NodeRole};
use zonemq_queue::command::{Command, CommandError};

use crate::codec::encode;

#[test]
fn encoding_of_member_commands_is_stable() {
    let addresses = || NodeAddresses { zone: "z".to_owned(), api: "a:1".to_owned(), peer: "p:2".to_owned() };
    let asked: [(MemberCommand, &[u8]); 4] = [
        (MemberCommand::Bootstrap { nodes: vec![(1, addresses())] }, b"\x1b\0\x01\x01\x01z\x03a:1\x03p:2"),
        (MemberCommand::Join { disk: 7, addresses: addresses() }, b"\x1b\x01\x07\x01z\x03a:1\x03p:2"),
        (MemberCommand::Move { node: 4, addresses: addresses() }, b"\x1b\x02\x04\x01z\x03a:1\x03p:2"),
        (
            MemberCommand::Change {
                revision: 5,
                wanted: vec![
                    (1, Some(NodeRole::Voter)),
                    (2, Some(NodeRole::Learner)),
                    (3, Some(NodeRole::Drained)),
                    (4, None),
                ],
            },
            b"\x1b\x03\x05\x04\x01\x01\0\x02\x01\x01\x03\x01\x02\x04\0",
        ),
    ];
    for (command, bytes) in asked {
        assert_eq!(encode(&Command::Member(Box::new(command))), bytes);
    }
    let refusals: [(MemberError, &[u8]); 5] = [
        (MemberError::NotBootstrapped, &[34, 0]),
        (MemberError::Unknown(9), &[34, 1, 9]),
        (MemberError::TooMany, &[34, 2]),
        (MemberError::ChangedMeanwhile, &[34, 3]),
        (MemberError::NoVoter, &[34, 4]),
    ];
    for (refusal, bytes) in refusals {
        assert_eq!(encode(&CommandError::from(refusal)), bytes);
    }
}
