//! Golden bytes of everything that is stored or sent. Before you change one, make sure how nodes of the previous
//! release read it.

mod access_keys;
mod members;
pub(crate) mod queue_groups;
mod topics;
mod wire;

use std::assert_matches;
use std::collections::BTreeMap;

use bytes::Bytes;
use openraft::EntryPayload;
use zonemq_queue::cluster::rules::{Build, RulesVersion};
use zonemq_queue::command::{Batch, Command, CommandError, Cooldown, Outcome, Reply, Request};
use zonemq_queue::ids::{MessageId, MessageKey, MoveTaskId, QueueKey, RequestId, SessionId};
use zonemq_queue::message::{
    AttributeContent, AttributeValue, Content, ContentLocation, LoggedMessage, NewMessage, SentMessage,
};
use zonemq_queue::messages::identity::Identity;
use zonemq_queue::queues::attributes::{
    AttributeChanges, Change, DeduplicationScope, FifoThroughputLimit, RedriveAllowPolicy, RedrivePolicy,
};
use zonemq_queue::state::State;
use zonemq_queue::state::snapshot::SnapshotAssembly;
use zonemq_queue::testing;
use zonemq_queue::time::{Millis, Seconds};

use super::*;
use crate::storage::entry::{self, EntryKind, EntrySummary};
use crate::types::{LogEntry, LogId, Payload};

pub(crate) fn batch() -> Batch {
    let message = NewMessage {
        content: Content {
            body: Bytes::from_static(b"body"),
            attributes: BTreeMap::from([(
                "a".to_owned(),
                AttributeValue {
                    data_type: "Binary".to_owned(),
                    value: AttributeContent::Binary(Bytes::from_static(&[1, 2])),
                },
            )]),
            trace_header: None,
            sender_id: "me".to_owned(),
            deduplication_id: None,
        },
        delay: Some(Seconds(5)),
        message_group: None,
    };
    Batch {
        stamp: Millis(1_000),
        nonce: 7,
        requests: vec![Request {
            id: RequestId { session: SessionId(3), sequence: 4 },
            finished_below: 2,
            requester: None,
            max_bytes: None,
            decisions: None,
            command: Command::SendMessages {
                queue: QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q".to_owned() },
                messages: vec![message],
            },
        }],
    }
}

#[test]
fn batch_encoding_is_stable() {
    let expected = [
        251, 232, 3, 7, 1, 3, 4, 2, 7, 1, b'0', 1, b'r', 1, b'q', 1, 4, b'b', b'o', b'd', b'y', 1, 1, b'a', 6, b'B',
        b'i', b'n', b'a', b'r', b'y', 1, 2, 1, 2, 0, 2, b'm', b'e', 0, 1, 5, 0,
    ];
    assert_eq!(encode(&batch()), expected);
    assert_eq!(decode::<Batch>(&expected).unwrap(), batch());
}

/// A batch as a leader writes it whose random numbers count up from 5.
pub(crate) fn encode_batch(batch: Batch) -> Payload {
    let mut drawn = 4;
    entry::encode_batch(batch, || {
        drawn += 1;
        identity(drawn)
    })
}

fn identity(drawn: u64) -> Identity {
    Identity::drawn(drawn.into(), drawn + 1)
}

/// The content of the one message of [`batch`], and its checksum.
const CONTENT: [u8; 28] = [
    4, b'b', b'o', b'd', b'y', 1, 1, b'a', 6, b'B', b'i', b'n', b'a', b'r', b'y', 1, 2, 1, 2, 0, 2, b'm', b'e', 0,
    0x5c, 0x21, 0x79, 0x1f,
];

#[test]
fn log_entry_encoding_is_stable() {
    let expected: [&[u8]; 5] = [
        // A batch, and the length of its head.
        &[1, 38, 0, 0, 0],
        &[251, 232, 3, 7, 1, 3, 4, 2, 2, 1, b'0', 1, b'r', 1, b'q', 1],
        // The identity: a random UUID, and the secret.
        &[254, 5, 0, 0, 0, 0, 0, 0, 128, 0, 64, 0, 0, 0, 0, 0, 0, 6],
        &[1, 5, 0, 28],
        &CONTENT,
    ];
    let payload = encode_batch(batch());
    assert_eq!(payload.0, expected.concat());
    let (read, logged) = entry::decode_batch(&payload, 9).unwrap();
    assert_eq!(read, batch());
    let location = ContentLocation { index: 9, offset: 43, length: 28 };
    let message = LoggedMessage { identity: identity(5), content: location };
    assert_eq!(logged, [message]);
    assert!(entry::is_content(&entry::slice(&payload, location).unwrap()));
}

#[test]
fn batches_of_the_old_format_without_message_ids_can_be_read() {
    let written: [&[u8]; 3] =
        [&[1, 20, 0, 0, 0], &[251, 232, 3, 7, 1, 3, 4, 2, 0, 1, b'0', 1, b'r', 1, b'q', 1, 1, 5, 0, 28], &CONTENT];
    let payload = Payload(written.concat().into());
    let (read, logged) = entry::decode_batch(&payload, 9).unwrap();
    assert_eq!(read, batch());
    let location = ContentLocation { index: 9, offset: 25, length: 28 };
    assert_eq!(logged, batch().logged_at([location]));
    let seen =
        EntrySummary::of(&LogEntry { log_id: LogId::new_term_index(1, 9), payload: EntryPayload::Normal(payload) });
    let EntryKind::Batch { message_ids, .. } = seen.kind else {
        panic!("a batch, not {:?}", seen.kind);
    };
    assert_eq!(message_ids, [logged[0].identity.id.to_string()]);
}

#[test]
fn log_entries_round_trip_with_headers_of_any_length() {
    let send = batch().requests.remove(0);
    for tag_bytes in [0, 1, 10_000] {
        let tags = BTreeMap::from([("k".to_owned(), "v".repeat(tag_bytes))]);
        let queue = queue();
        let tag = Request { command: Command::TagQueue { queue, tags }, ..send.clone() };
        let mut batch = batch();
        batch.requests.extend([tag, send.clone()]);
        let payload = encode_batch(batch.clone());
        let (read, logged) = entry::decode_batch(&payload, 9).unwrap();
        assert_eq!(read, batch);
        let identities: Vec<Identity> = logged.iter().map(|message| message.identity).collect();
        assert_eq!(identities, [identity(5), identity(6)]);
    }
}

#[test]
fn truncated_log_entries_are_rejected() {
    let payload = encode_batch(batch()).0;
    for length in 0..payload.len() {
        let short = Payload(payload.slice(..length));
        assert!(entry::decode_batch(&short, 1).is_err(), "{length}");
    }
}

#[test]
fn reply_encoding_is_stable() {
    let sent: Reply = Ok(Outcome::Sent(vec![
        Ok(SentMessage { id: MessageId(1), sequence_number: None }),
        Err(CommandError::MessageTooLong { limit: 9 }),
    ]));
    assert_eq!(encode(&sent), [0, 4, 2, 0, 1, 0, 1, 7, 9]);
    let missing: Reply = Err(CommandError::QueueDoesNotExist);
    assert_eq!(encode(&missing), [1, 0]);
}

#[test]
fn trailing_bytes_are_rejected() {
    let mut bytes = encode(&batch());
    bytes.push(0);
    assert_matches!(decode::<Batch>(&bytes), Err(DecodeError::TrailingBytes(1)));
}

#[test]
fn truncated_values_are_rejected() {
    let bytes = encode(&batch());
    for length in 0..bytes.len() {
        assert!(decode::<Batch>(&bytes[..length]).is_err(), "{length}");
    }
}

#[test]
fn impossible_lengths_are_rejected_before_allocation() {
    // A byte string of 2^63 bytes.
    let bytes = [253, 255, 255, 255, 255, 255, 255, 255, 127];
    assert!(decode::<Bytes>(&bytes).is_err());
}

fn queue() -> QueueKey {
    QueueKey { account: "0".to_owned(), region: "r".to_owned(), name: "q".to_owned() }
}

fn one_of_each_command() -> Vec<Command> {
    let queue = queue();
    vec![
        testing::create_queue(queue.clone()),
        Command::DeleteQueue { queue: queue.clone() },
        Command::GetQueueUrl { queue: queue.clone() },
        Command::ListQueues {
            account: "0".to_owned(),
            region: "r".to_owned(),
            prefix: String::new(),
            after: None,
            limit: 1,
        },
        Command::GetQueueAttributes { queue: queue.clone() },
        Command::SetQueueAttributes { queue: queue.clone(), changes: Box::default() },
        Command::PurgeQueue { queue: queue.clone(), cooldown: Cooldown::Off },
        Command::SendMessages { queue: queue.clone(), messages: Vec::new() },
        testing::receive(queue.clone(), 1),
        Command::DeleteMessages { queue: queue.clone(), handles: Vec::new() },
        Command::ChangeMessageVisibilities { queue: queue.clone(), changes: Vec::new() },
        Command::AdvanceClock { millis: 60_000 },
        Command::TagQueue { queue: queue.clone(), tags: BTreeMap::from([("k".to_owned(), "v".to_owned())]) },
        Command::UntagQueue { queue: queue.clone(), keys: Vec::new() },
        Command::ListQueueTags { queue: queue.clone() },
        Command::AddPermission {
            queue: queue.clone(),
            label: "l".to_owned(),
            accounts: vec!["1".to_owned()],
            actions: vec!["*".to_owned()],
        },
        Command::RemovePermission { queue: queue.clone(), label: "other".to_owned() },
        Command::ListDeadLetterSourceQueues { queue: queue.clone(), after: None, limit: 1 },
        Command::StartMessageMoveTask { source: queue.clone(), destination: None, max_per_second: Some(1) },
        Command::ListMessageMoveTasks { source: queue.clone(), limit: 1 },
        Command::CancelMessageMoveTask { source: queue.clone(), task: MoveTaskId(9) },
        Command::MoveMessages { source: queue, task: MoveTaskId(1) },
    ]
}

#[test]
fn command_variant_numbers_are_stable() {
    let mut commands = one_of_each_command();
    let build = Build { release: "0.1.0".to_owned(), knows: RulesVersion(1) };
    commands.push(Command::RegisterNode { node: 1, build });
    commands.push(Command::RaiseRules { to: RulesVersion(2) });
    for (number, command) in commands.iter().enumerate() {
        assert_eq!(usize::from(encode(command)[0]), number, "{command:?}");
    }
    let chosen = || (queue(), vec![(MessageKey(1), MessageId(2))]);
    let (queue, messages) = chosen();
    let returned = Command::ReturnDeadLetters { queue, messages };
    let (queue, messages) = chosen();
    let deleted = Command::DeleteMessagesById { queue, messages };
    assert_eq!([encode(&returned)[0], encode(&deleted)[0]], [28, 31]);
}

#[test]
fn error_variant_numbers_are_stable() {
    let refusals = [
        CommandError::QueueDoesNotExist,
        CommandError::QueueNameExists { attribute: String::new() },
        CommandError::ReceiptHandleIsInvalid,
        CommandError::MessageDoesNotExist,
        CommandError::MessageNotInflight,
        CommandError::VisibilityBeyondLimit,
        CommandError::OverLimit,
        CommandError::MessageTooLong { limit: 0 },
        CommandError::RequestAbandoned,
        CommandError::QueueDeletedRecently,
        CommandError::PurgeQueueInProgress,
        CommandError::DeduplicationIdMissing,
        CommandError::ReceiptHandleHasExpired,
        CommandError::ThroughputLimitNeedsGroupScope,
        CommandError::DeadLetterQueueDoesNotExist,
        CommandError::DeadLetterQueueOfOtherType,
        CommandError::DeadLetterQueueNotAllowed,
        CommandError::TooManyTags,
        CommandError::PermissionExists,
        CommandError::PermissionDoesNotExist,
        CommandError::TooManyPermissions,
        CommandError::MoveSourceDoesNotExist,
        CommandError::MoveDestinationDoesNotExist,
        CommandError::MoveSourceIsNotDeadLetterQueue,
        CommandError::MoveDestinationOfOtherType,
        CommandError::MoveTaskIsRunning,
        CommandError::MoveTaskDoesNotExist,
    ];
    for (number, refusal) in refusals.iter().enumerate() {
        assert_eq!(usize::from(encode(refusal)[0]), number, "{refusal:?}");
    }
}

#[test]
fn encoding_of_settings_is_stable() {
    let attributes = AttributeChanges {
        delay: Some(Seconds(1)),
        maximum_message_size: Some(2),
        message_retention_period: Some(Seconds(3)),
        receive_message_wait_time: Some(Seconds(4)),
        visibility_timeout: Some(Seconds(5)),
        content_based_deduplication: Some(true),
        deduplication_scope: Some(DeduplicationScope::MessageGroup),
        fifo_throughput_limit: Some(FifoThroughputLimit::PerMessageGroupId),
        sqs_managed_sse_enabled: Some(false),
        kms_master_key_id: Some(Change::Set("k".to_owned())),
        kms_data_key_reuse_period: Some(Seconds(6)),
        policy: Some(Change::Remove),
        redrive_policy: Some(Change::Set(RedrivePolicy { dead_letter_queue: queue(), max_receive_count: 7 })),
        redrive_allow_policy: Some(Change::Set(RedriveAllowPolicy::ByQueue(vec![queue()]))),
    };
    let expected = [
        1, 1, 1, 2, 1, 3, 1, 4, 1, 5, 1, 1, 1, 1, 1, 1, 1, 0, 1, 0, 1, b'k', 1, 6, 1, 1, 1, 0, 1, b'0', 1, b'r', 1,
        b'q', 7, 1, 0, 2, 1, 1, b'0', 1, b'r', 1, b'q',
    ];
    assert_eq!(encode(&attributes), expected);
    assert_eq!(decode::<AttributeChanges>(&expected).unwrap(), attributes);
}

#[test]
fn states_round_trip_through_snapshots() {
    let mut state = State::default();
    let mut apply = |sequence, command| {
        let mut batch = batch();
        batch.requests[0].id.sequence = sequence;
        batch.requests[0].command = command;
        let payload = encode_batch(batch);
        let (batch, logged) = entry::decode_batch(&payload, sequence).unwrap();
        state.apply(&batch, &logged);
    };
    let send = batch().requests.remove(0).command;
    let mut commands = one_of_each_command();
    let create = commands.remove(0);
    let receive = commands.remove(7);
    let advance = commands.remove(9);
    // Two messages, one of them in flight, and remembered replies.
    for (sequence, command) in (2..).zip([create, send.clone(), advance, receive, send]) {
        apply(sequence, command);
    }
    // A FIFO queue with remembered deduplication ids, the other queue as its dead-letter queue, and a move task.
    let fifo = QueueKey { name: "f.fifo".to_owned(), ..queue() };
    let mut in_fifo = batch().requests.remove(0).command;
    if let Command::SendMessages { queue, messages } = &mut in_fifo {
        *queue = fifo.clone();
        messages[0].message_group = Some("g".to_owned());
        messages[0].content.deduplication_id = Some("d".to_owned());
    }
    let source = QueueKey { name: "s".to_owned(), ..queue() };
    let policy = RedrivePolicy { dead_letter_queue: queue(), max_receive_count: 1 };
    let create = |queue: &QueueKey, redrive_policy| {
        testing::create_queue_with(queue.clone(), AttributeChanges { redrive_policy, ..AttributeChanges::default() })
    };
    let receive = Command::ReceiveMessages {
        queue: fifo.clone(),
        max_messages: 1,
        visibility_timeout: None,
        wait_time: None,
        attempt_id: Some("a".to_owned()),
    };
    let settings = [create(&fifo, None), in_fifo, receive, create(&source, Some(Change::Set(policy)))];
    let kept = commands.into_iter().filter(|command| {
        matches!(
            command,
            Command::TagQueue { .. } | Command::AddPermission { .. } | Command::StartMessageMoveTask { .. }
        )
    });
    for (sequence, command) in (10..).zip(settings.into_iter().chain(kept)) {
        apply(sequence, command);
    }
    assert_eq!(state.running_move_tasks().count(), 1);
    let mut assembly = SnapshotAssembly::default();
    for piece in state.clone().into_chunks() {
        let piece = decode(&encode(&piece)).unwrap();
        assembly.push(piece).unwrap();
    }
    let read = assembly.finish().unwrap();
    assert_eq!(read.hash(), state.hash());
    assert_eq!(read, state);
    let (_, described) = read.queues().find(|(key, _)| **key == queue()).unwrap();
    assert_eq!((described.in_flight, described.delayed), (1, 1));
}
