//! Golden bytes of commands and refusals for access keys, as in logs and snapshots.

use zonemq_queue::cluster::access_keys::{AccessKeyCommand, AccessKeyError, KeyStatus};
use zonemq_queue::command::{Command, CommandError};

use crate::codec::encode;

#[test]
fn encoding_of_access_key_commands_is_stable() {
    let id = || "k".to_owned();
    let asked: [(AccessKeyCommand, &[u8]); 9] = [
        (
            AccessKeyCommand::Create {
                id: id(),
                user: "u".to_owned(),
                account: "0".to_owned(),
                sealed_secret: vec![7, 8],
            },
            b"\x1a\0\x01k\x01u\x010\x02\x07\x08",
        ),
        (AccessKeyCommand::SetStatus { id: id(), status: KeyStatus::Inactive }, b"\x1a\x01\x01k\x01"),
        (AccessKeyCommand::Delete { id: id() }, b"\x1a\x02\x01k"),
        (AccessKeyCommand::Get { id: id() }, b"\x1a\x03\x01k"),
        (AccessKeyCommand::InitWrappedKey { wrapped_key: vec![9] }, b"\x1a\x04\x01\x09"),
        (AccessKeyCommand::AddWrappedKey { wrapped_key: vec![9] }, b"\x1a\x05\x01\x09"),
        (AccessKeyCommand::RequireSignatures, b"\x1a\x06"),
        (AccessKeyCommand::InitSecret { name: "s".to_owned(), sealed: vec![9] }, b"\x1a\x07\x01s\x01\x09"),
        (
            AccessKeyCommand::CreateWithPolicy {
                id: id(),
                user: "u".to_owned(),
                account: "0".to_owned(),
                sealed_secret: vec![7, 8],
                policy: "{}".to_owned(),
            },
            b"\x1a\x08\x01k\x01u\x010\x02\x07\x08\x02{}",
        ),
    ];
    for (command, bytes) in asked {
        assert_eq!(encode(&Command::AccessKey(Box::new(command))), bytes);
    }
    for (number, refusal) in (0..).zip([
        AccessKeyError::DoesNotExist,
        AccessKeyError::Exists,
        AccessKeyError::TooMany,
        AccessKeyError::TooManySecrets,
    ]) {
        assert_eq!(encode(&CommandError::from(refusal)), [31, number]);
    }
}
