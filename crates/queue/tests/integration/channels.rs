//! Channels between groups, whose deliveries and acknowledgements are lost, repeated and late. Two models say what must
//! happen: a cluster with one group, and a list of all that was sent.

use bytes::Bytes;
use proptest::prelude::*;
use proptest::sample::Index;
use zonemq_queue::channels::{Acknowledgement, Delivery, GroupCommand};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, CommandError, Cooldown, Outcome, Reply};
use zonemq_queue::ids::{GroupId, MoveTaskId};
use zonemq_queue::message::{Content, NewMessage};
use zonemq_queue::queues::attributes::{AttributeChanges, Change, RedrivePolicy};
use zonemq_queue::testing::{self, queue_key, topic_key};
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::command::{Part, Publication};

use crate::groups::{Groups, create_topic, subscribe};

const QUEUE_GROUPS: u32 = 12;
/// Dead letters go along this chain, and move tasks take them from its end to the queue before.
const CHAIN: [&str; 3] = ["first", "second", "last"];
const SUBSCRIBERS: [&str; 3] = ["first", "copies", "spare"];
/// The dead-letter queue of a subscription whose queue does not exist.
const UNDELIVERED: &str = "undelivered";
const QUEUES: [&str; 6] = ["last", "second", "first", "copies", "spare", UNDELIVERED];

/// What happens between the groups.
#[derive(Clone, Debug)]
enum Network {
    /// A leader reads the next delivery of a channel.
    Read(Index),
    /// After an answer without refusals, the leader reads the next delivery without logging an acknowledgement.
    ReadOn(Index),
    /// A delivery that was read at any time arrives, perhaps again.
    Deliver(Index),
    /// An answer that was given at any time arrives, perhaps again.
    Acknowledge(Index),
    Snapshots,
}

/// An action of a client.
#[derive(Clone, Debug)]
enum Step {
    Publish { message_group: u8 },
    Receive { queue: Index, max: u8 },
    Move,
    Purge(Index),
    Pass { millis: u64 },
}

fn network() -> impl Strategy<Value = Vec<Network>> {
    let event = prop_oneof![
        4 => any::<Index>().prop_map(Network::Read),
        3 => any::<Index>().prop_map(Network::ReadOn),
        4 => any::<Index>().prop_map(Network::Deliver),
        3 => any::<Index>().prop_map(Network::Acknowledge),
        1 => Just(Network::Snapshots),
    ];
    prop::collection::vec(event, 0..5)
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..3_u8).prop_map(|message_group| Step::Publish { message_group }),
        8 => (any::<Index>(), 1..4_u8).prop_map(|(queue, max)| Step::Receive { queue, max }),
        1 => Just(Step::Move),
        1 => any::<Index>().prop_map(Step::Purge),
        4 => (500..1500_u64).prop_map(|millis| Step::Pass { millis }),
    ]
}

struct Cluster {
    groups: Groups,
    /// The ending of the queue names: `.fifo`, or nothing.
    ending: &'static str,
    now: Millis,
    requests: u64,
    published: Vec<Bytes>,
    deliveries: Vec<Delivery>,
    answers: Vec<(GroupId, Acknowledgement)>,
}

impl Cluster {
    fn new(queue_groups: u32, is_fifo: bool) -> Cluster {
        let mut cluster = Cluster {
            groups: Groups::new(RulesVersion::NEWEST, queue_groups),
            ending: if is_fifo { ".fifo" } else { "" },
            now: Millis(0),
            requests: 0,
            published: Vec::new(),
            deliveries: Vec::new(),
            answers: Vec::new(),
        };
        for queue in QUEUES {
            let next = CHAIN.iter().skip_while(|it| **it != queue).nth(1);
            let redrive_policy = next
                .map(|next| RedrivePolicy { dead_letter_queue: queue_key(&cluster.name(next)), max_receive_count: 1 });
            let create = testing::create_queue_with(
                queue_key(&cluster.name(queue)),
                AttributeChanges {
                    visibility_timeout: Some(Seconds(1)),
                    redrive_policy: redrive_policy.map(Change::Set),
                    ..AttributeChanges::default()
                },
            );
            cluster.execute(create).unwrap();
        }
        let topic = cluster.name("news");
        cluster.execute(create_topic(&topic)).unwrap();
        for queue in SUBSCRIBERS {
            cluster.execute(subscribe(&topic, &cluster.name(queue), None)).unwrap();
        }
        let missing = cluster.name("absent");
        let undelivered = cluster.name(UNDELIVERED);
        cluster.execute(subscribe(&topic, &missing, Some(&undelivered))).unwrap();
        cluster
    }

    fn name(&self, stem: &str) -> String {
        format!("{stem}{}", self.ending)
    }

    fn execute(&mut self, command: Command) -> Reply {
        self.execute_in(self.groups.home_of(&command), command)
    }

    fn execute_in(&mut self, group: GroupId, command: Command) -> Reply {
        self.requests += 1;
        let id = (self.requests, self.requests);
        match self.groups.apply(group, self.now, id, command).0? {
            Outcome::Sending(sending) => Ok(sending.outcome),
            outcome => Ok(outcome),
        }
    }

    fn publish(&mut self, body: Bytes, message_group: u8) -> Reply {
        let is_fifo = !self.ending.is_empty();
        let message = NewMessage {
            content: Content {
                deduplication_id: is_fifo.then(|| self.requests.to_string()),
                ..testing::content(body.clone())
            },
            delay: None,
            message_group: is_fifo.then(|| message_group.to_string()),
        };
        let part = Part::Message;
        let reply = self.execute(Command::Publish {
            topic: Box::new(topic_key(&self.name("news"))),
            messages: vec![Publication { message, part }],
        });
        self.published.extend(reply.is_ok().then_some(body));
        reply
    }

    /// Returns what the client sees, without ids.
    fn step(&mut self, step: &Step) -> String {
        match step {
            Step::Publish { message_group } => {
                let body = format!("{:03}", self.published.len());
                self.publish(body.into(), *message_group).unwrap();
            }
            Step::Receive { queue, max } => {
                return self.receive(CHAIN[queue.index(CHAIN.len())], *max);
            }
            Step::Move => self.move_back(),
            Step::Purge(queue) => {
                let queue = queue_key(&self.name(CHAIN[queue.index(CHAIN.len())]));
                let cooldown = Cooldown::Off;
                self.execute(Command::PurgeQueue { queue, cooldown }).unwrap();
            }
            Step::Pass { millis } => self.now.0 += millis,
        }
        String::new()
    }

    fn receive(&mut self, queue: &str, max_messages: u8) -> String {
        let reply = self.execute(testing::receive(queue_key(&self.name(queue)), max_messages));
        let Ok(Outcome::Received(messages)) = reply else {
            panic!("{reply:?}");
        };
        let messages = messages.into_iter().map(|it| {
            let times = (it.sent_at, it.first_received_at, it.receive_count);
            let origin = (it.message_group, it.sequence_number, it.dead_letter_source);
            format!("{:?} {times:?} {origin:?}", it.content.body)
        });
        messages.collect()
    }

    /// Starts a task unless one is running, and lets the latest one go on.
    fn move_back(&mut self) {
        let source = queue_key(&self.name("last"));
        let _ = self.execute(Command::StartMessageMoveTask {
            source: source.clone(),
            destination: None,
            max_per_second: None,
        });
        let state = &self.groups.by_number[&self.groups.directory.group_of_queue(&source)].state;
        let task: MoveTaskId = state.running_move_tasks().next().expect("it runs").1;
        self.execute(Command::MoveMessages { source, task }).unwrap();
    }

    /// The next delivery of each channel that has items.
    fn waiting(&self) -> Vec<Delivery> {
        let groups = || self.groups.directory.groups();
        let pairs = groups().flat_map(|from| groups().map(move |to| (from, to)));
        let deliveries = pairs.filter_map(|(from, to)| self.groups.next_delivery(from, to));
        deliveries.collect()
    }

    fn deliver(&mut self, delivery: Delivery) -> (GroupId, Acknowledgement) {
        let from = delivery.from;
        match self.execute(Command::Deliver(Box::new(delivery))) {
            Ok(Outcome::Delivered(answer)) => (from, *answer),
            other => panic!("{other:?}"),
        }
    }

    fn acknowledge(&mut self, (sender, answer): (GroupId, Acknowledgement)) {
        let command = Command::Group(Box::new(GroupCommand::Acknowledge(answer)));
        self.execute_in(sender, command).unwrap();
    }

    fn play(&mut self, events: &[Network]) {
        for event in events {
            match event {
                Network::Read(which) => self.deliveries.extend(pick(*which, &self.waiting())),
                Network::ReadOn(which) => {
                    let answer = pick(*which, &self.answers).filter(|(_, it)| it.refused.is_empty());
                    let next = answer.and_then(|(from, it)| self.groups.delivery_after(from, it.by, it.end));
                    self.deliveries.extend(next);
                }
                Network::Deliver(which) => {
                    let answer = pick(*which, &self.deliveries).map(|it| self.deliver(it));
                    self.answers.extend(answer);
                }
                Network::Acknowledge(which) => {
                    if let Some(answer) = pick(*which, &self.answers) {
                        self.acknowledge(answer);
                    }
                }
                Network::Snapshots => self.groups.restore_from_snapshots(),
            }
        }
    }

    fn drain_channels(&mut self) {
        while let Some(delivery) = self.waiting().pop() {
            let answer = self.deliver(delivery);
            self.acknowledge(answer);
        }
    }

    /// In the order of arrival.
    fn bodies_in(&self, queue: &str) -> Vec<Bytes> {
        let queue = queue_key(&self.name(queue));
        let group = &self.groups.by_number[&self.groups.directory.group_of_queue(&queue)];
        let messages = group.state.peek(&queue, None, usize::MAX).unwrap();
        let contents = messages.iter().map(|it| group.read(it.content).unwrap());
        contents.map(|content| content.body).collect()
    }
}

/// Picks one of the last few elements, because older ones no longer have any effect.
fn pick<T: Clone>(which: Index, all: &[T]) -> Option<T> {
    let last = &all[all.len().saturating_sub(6)..];
    (!last.is_empty()).then(|| which.get(last).clone())
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 48,
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn many_raft_groups_behave_like_one_once_cross_group_deliveries_are_done(
        is_fifo: bool,
        steps in prop::collection::vec((step(), network()), 1..80),
    ) {
        let (mut one, mut many) = (Cluster::new(0, is_fifo), Cluster::new(QUEUE_GROUPS, is_fifo));
        for (step, network) in steps {
            prop_assert_eq!(many.step(&step), one.step(&step));
            many.play(&network);
            many.drain_channels();
            for queue in QUEUES {
                prop_assert_eq!(many.bodies_in(queue), one.bodies_in(queue), "{}", queue);
            }
        }
    }

    #[test]
    fn cross_group_messages_arrive_once_and_in_order_despite_any_lag(
        is_fifo: bool,
        steps in prop::collection::vec((step(), network()), 1..80),
    ) {
        let mut many = Cluster::new(QUEUE_GROUPS, is_fifo);
        for (step, network) in steps.iter().filter(|it| !matches!(it.0, Step::Purge(_))) {
            many.step(step);
            many.play(network);
            for queue in ["copies", "spare", UNDELIVERED] {
                prop_assert!(many.published.starts_with(&many.bodies_in(queue)), "{}", queue);
            }
        }
        many.drain_channels();
        for queue in ["copies", "spare", UNDELIVERED] {
            prop_assert_eq!(&many.bodies_in(queue), &many.published, "{}", queue);
        }
        let mut along_the_chain = CHAIN.map(|queue| many.bodies_in(queue)).concat();
        along_the_chain.sort();
        prop_assert_eq!(along_the_chain, many.published);
    }
}

#[test]
fn test_queues_are_in_different_raft_groups() {
    let cluster = Cluster::new(QUEUE_GROUPS, false);
    let group = |name| cluster.groups.directory.group_of_queue(&queue_key(name));
    let pairs = [
        ("news", "first"),
        ("first", "second"),
        ("second", "last"),
        ("news", "copies"),
        ("news", "absent"),
        ("news", UNDELIVERED),
    ];
    for (from, to) in pairs {
        assert_ne!(group(from), group(to), "{from}, {to}");
    }
}

#[test]
fn rolled_back_group_delivers_new_messages_without_repeating_old_ones() {
    let mut many = Cluster::new(QUEUE_GROUPS, false);
    let sender = many.groups.directory.group_of_topic(&topic_key("news"));
    many.publish("kept".into(), 0).unwrap();
    let earlier = many.groups.by_number[&sender].state.clone();
    for lost in ["lost", "gone"] {
        many.publish(lost.into(), 0).unwrap();
    }
    many.drain_channels();

    many.groups.by_number.get_mut(&sender).unwrap().state = earlier;
    many.now.0 += 1;
    for new in ["new", "next"] {
        many.publish(new.into(), 0).unwrap();
    }
    many.drain_channels();
    for queue in ["copies", UNDELIVERED] {
        let mut bodies = many.bodies_in(queue);
        bodies.sort();
        bodies.dedup_by(|one, other| queue == UNDELIVERED && one == other);
        assert_eq!(bodies, ["gone", "kept", "lost", "new", "next"], "{queue}");
    }
}

#[test]
fn publish_is_rejected_atomically_while_a_cross_group_channel_is_full() {
    let mut many = Cluster::new(QUEUE_GROUPS, false);
    let body = Bytes::from(vec![b'x'; 256 << 10]);
    for _ in 0..256 {
        many.publish(body.clone(), 0).unwrap();
    }
    assert_eq!(many.publish(body.clone(), 0), Err(CommandError::ChannelFull));
    many.drain_channels();
    many.publish(body, 0).unwrap();
    many.drain_channels();
    for queue in SUBSCRIBERS {
        assert_eq!(many.bodies_in(queue).len(), 257);
    }
}

#[test]
fn dead_letter_moves_and_move_tasks_pause_while_a_cross_group_channel_is_full() {
    let mut many = Cluster::new(QUEUE_GROUPS, false);
    for _ in 0..300 {
        many.publish(vec![b'x'; 256 << 10].into(), 0).unwrap();
        many.drain_channels();
    }
    // Each receive moves one letter, and delivers the next message.
    let receive_all = |many: &mut Cluster, queue| {
        for _ in 0..301 {
            many.receive(queue, 1);
            many.now.0 += 1_000;
        }
    };
    receive_all(&mut many, "first");
    assert_eq!(many.bodies_in("first").len(), 300 - 256);
    for queue in ["first", "second", "second"] {
        many.drain_channels();
        receive_all(&mut many, queue);
    }
    many.drain_channels();
    many.move_back();
    assert_eq!(many.bodies_in("last").len(), 300 - 256);
    many.drain_channels();
    many.move_back();
    many.drain_channels();
    assert_eq!(many.bodies_in("second").len(), 300);
}

#[test]
fn receiving_group_adopts_the_newer_rules_version_of_a_delivery() {
    let mut many = Cluster::new(QUEUE_GROUPS, false);
    many.publish("new".into(), 0).unwrap();
    let delivery = many.waiting().pop().unwrap();
    let receiver = delivery.to;
    many.groups = Groups::new(RulesVersion(3), QUEUE_GROUPS);
    many.deliver(delivery);
    let state = &many.groups.by_number[&receiver].state;
    assert_eq!(state.cluster().rules, RulesVersion::NEWEST);
}
