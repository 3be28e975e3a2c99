//! Golden bytes of what clusters with queue groups store: commands, deliveries and snapshots.

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::{MemberCommand, MemberError, NodeAddresses};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, CommandError, Outcome};
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::{GroupId, QueueId, QueueKey};
use zonemq_queue::message::ContentLocation;
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use zonemq_queue::spread::Spreading;
use zonemq_queue::state::State;
use zonemq_queue::testing;
use zonemq_queue::time::{Millis, Seconds};

use super::{batch, queue};
use crate::codec::encode;
use crate::notes::Note;

fn of_group(command: GroupCommand) -> Command {
    Command::Group(Box::new(command))
}

fn place(revision: u64) -> Command {
    let placement = vec![vec![1]];
    Command::Member(Box::new(MemberCommand::Place { revision, placement }))
}

#[test]
fn encoding_of_commands_for_queue_groups_is_stable() {
    let group = GroupId(2);
    let directory = Directory::new(6);
    let commands: [(Command, &[u8]); 11] = [
        (place(5), &[27, 4, 5, 1, 1, 1]),
        (of_group(GroupCommand::SetDirectory { group, directory }), &[29, 0, 2, 6, 0]),
        (of_group(GroupCommand::QueueFound(queue())), b"\x1d\x02\x010\x01r\x01q"),
        (of_group(GroupCommand::FollowClock(7)), &[29, 3, 7]),
        (of_group(GroupCommand::BeginDirectory), &[29, 4]),
        (of_group(GroupCommand::RequireKeys { from: 1, to: 2 }), &[29, 5, 1, 2]),
        (of_group(GroupCommand::SetSpreading(Spreading::Busy)), &[29, 6, 1]),
        (of_group(GroupCommand::InitSpreading(Spreading::All)), &[29, 7, 2]),
        (of_group(GroupCommand::Spread(queue())), b"\x1d\x08\x010\x01r\x01q"),
        (of_group(GroupCommand::EndHandOver(queue(), QueueId(3))), b"\x1d\x09\x010\x01r\x01q\x03"),
        (of_group(GroupCommand::RestoreSpread(queue(), None)), b"\x1d\x0a\x010\x01r\x01q\x00"),
    ];
    for (command, bytes) in commands {
        assert_eq!(encode(&command), bytes);
    }
    let refusals: [(CommandError, &[u8]); 4] = [
        (MemberError::Bootstrapping.into(), &[34, 5]),
        (MemberError::InvalidPlacement.into(), &[34, 6]),
        (CommandError::ChannelFull, &[35]),
        (CommandError::NeedsDirectory, &[36]),
    ];
    for (refusal, bytes) in refusals {
        assert_eq!(encode(&refusal), bytes);
    }
    assert_eq!(encode(&Note::ReplicaRemoved), [4]);
}

/// Applies a batch with these commands, which send at most one message. Returns the last outcome.
fn apply(state: &mut State, session: u64, commands: Vec<Command>) -> Outcome<ContentLocation> {
    let requests = (1..).zip(commands).map(|(sequence, command)| testing::request(session, sequence, 1, command));
    let batch = Batch { stamp: Millis(1_000 * session), nonce: session.into(), requests: requests.collect() };
    let place = ContentLocation { index: session, offset: 0, length: 4 };
    let logged = batch.logged_at(std::iter::repeat(place));
    let replies = state.apply(&batch, &logged).replies.into_iter();
    let mut replies: Vec<_> = replies.map(Result::unwrap).collect();
    replies.pop().unwrap()
}

fn checksum(state: &State) -> u32 {
    let chunks = state.clone().into_chunks().flat_map(|chunk| encode(&chunk));
    crc32c::crc32c(&chunks.collect::<Vec<u8>>())
}

/// The state of a group whose queue has a dead letter for group 1, and the command that delivers it.
pub(crate) fn dead_letter_on_its_way() -> (State, Command) {
    let address = NodeAddresses { zone: "z".to_owned(), api: "a:1".to_owned(), peer: "p:2".to_owned() };
    let send = batch().requests.remove(0).command;
    let Command::SendMessages { queue, messages } = send.clone() else {
        panic!("{send:?}");
    };
    let dead_letter_queue = QueueKey { name: "elsewhere".to_owned(), ..queue.clone() };
    let redrive_policy = Some(Change::Set(RedrivePolicy { dead_letter_queue, max_receive_count: 1 }));
    let receive = Command::ReceiveMessages {
        queue: queue.clone(),
        max_messages: 1,
        visibility_timeout: Some(Seconds(0)),
        wait_time: None,
        attempt_id: None,
    };
    let mut commands: Vec<Command> = (2..=9).map(|to| Command::RaiseRules { to: RulesVersion(to) }).collect();
    commands.extend([
        Command::Member(Box::new(MemberCommand::Bootstrap { nodes: vec![(1, address)] })),
        testing::create_queue(queue.clone()),
        place(1),
        of_group(GroupCommand::BeginDirectory),
        Command::SetQueueAttributes {
            queue,
            changes: Box::new(AttributeChanges { redrive_policy, ..AttributeChanges::default() }),
        },
        send,
    ]);
    let mut sender = State::default();
    apply(&mut sender, 1, commands);
    for session in [1_000, 2_000] {
        apply(&mut sender, session, vec![receive.clone()]);
    }
    let delivery = sender.next_delivery(GroupId(1), 0).unwrap();
    let delivery = delivery.map_contents(|_| Some(messages[0].content.clone()));
    (sender, Command::Deliver(Box::new(delivery)))
}

/// The dead-letter queue does not exist in the other group.
#[test]
fn snapshots_and_deliveries_of_queue_groups_are_stable() {
    let (mut sender, delivery) = dead_letter_on_its_way();
    let mut receiver = State::default();
    let group = GroupId(1);
    let directory = sender.directory().clone();
    let mut sums = vec![checksum(&sender), crc32c::crc32c(&encode(&delivery))];
    let begin = of_group(GroupCommand::SetDirectory { group, directory });
    let Outcome::Delivered(answer) = apply(&mut receiver, 3_000, vec![begin, delivery]) else {
        panic!("a delivery is acknowledged");
    };
    let acknowledge = of_group(GroupCommand::Acknowledge(*answer));
    assert_eq!(encode(&acknowledge), [29, 1, 1, 1, 1, 0, 0]);
    apply(&mut sender, 4_000, vec![acknowledge]);
    sums.extend([checksum(&receiver), checksum(&sender)]);
    assert_eq!(sums, [2_253_140_269, 3_260_901_194, 2_948_455_401, 344_996_297]);
}

#[test]
fn snapshots_and_deliveries_of_spread_queues_are_stable() {
    let mut home = dead_letter_on_its_way().0;
    let mut partition = State::default();
    let raise = |to| Command::RaiseRules { to: RulesVersion(to) };
    let mut commands: Vec<Command> = (10..=12).map(raise).collect();
    commands.extend([of_group(GroupCommand::SetSpreading(Spreading::Busy)), of_group(GroupCommand::Spread(queue()))]);
    apply(&mut home, 3_000, commands);
    let group = GroupId(1);
    let directory = home.directory().clone();
    let delivery = home.next_delivery(group, 0).unwrap().map_contents(|_| None);
    let delivery = Command::Deliver(Box::new(delivery));
    let mut sums = vec![checksum(&home), crc32c::crc32c(&encode(&delivery))];
    let begin = of_group(GroupCommand::SetDirectory { group, directory });
    apply(&mut partition, 4_000, vec![begin, delivery]);
    assert!(partition.spread_of(&queue()).is_some());
    sums.push(checksum(&partition));
    assert_eq!(sums, [3_702_345_644, 2_819_669_680, 2_357_696_568]);
}
