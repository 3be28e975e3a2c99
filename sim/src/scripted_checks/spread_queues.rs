//! The moments in the life of a spread queue that random runs hardly reach: receivers that wait while it is spread, a
//! partition that comes late, a hand-over that takes minutes, a publish while its home is slow, a node that remembers a
//! deleted queue, and the loss of a group.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use zonemq_faults::{LinkRule, Passage};
use zonemq_operator::AdminRequest;
use zonemq_raft::GroupId;

use super::operator::{Operator, Pending, Request, sqs};
use crate::cluster::HostIndex;
use crate::script::Scripted;

/// With six nodes, these two groups have no node in common.
const HOME: GroupId = GroupId(1);
const OTHER: GroupId = GroupId(2);
const SECOND: Duration = Duration::from_secs(1);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    operator.contact = operator.hosts_of(HOME)[0];
    let standard = operator.name_in(HOME)?;
    let fifo = Fifo { queue: format!("{standard}.fifo"), group: operator.message_group_of(OTHER)? };
    let result = waiting_receivers(&mut operator, &standard)
        .context("long poll")
        .and_then(|()| group_stalled(&mut operator, &standard).context("group stalled"))
        .and_then(|()| late_partition(&mut operator).context("late partition"))
        .and_then(|()| fifo.hand_over(&mut operator).context("hand-over"))
        .and_then(|()| fifo.slow_home(&mut operator).context("slow home"))
        .and_then(|()| fifo.name_used_again(&mut operator).context("name used again"))
        .and_then(|()| group_lost(&mut operator, &standard).context("group lost"));
    Ok(operator.violations(result))
}

/// Each message reaches a receiver within a second, whichever partition takes it.
fn waiting_receivers(operator: &mut Operator, queue: &str) -> anyhow::Result<()> {
    operator.sqs("CreateQueue", queue, json!({}))?;
    let input = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 43_200});
    let receive = |at: usize| operator.begin(HostIndex(4 + at % 2), sqs("ReceiveMessage", queue, input.clone()));
    let mut receivers: Vec<Pending> = (0..12).map(receive).collect();
    operator.pass(SECOND)?;
    operator.spread(queue)?;
    while !receivers.is_empty() {
        // A node sends to the partition that it leads.
        let leader = operator.cluster.leader_of([OTHER, HOME][receivers.len() % 2]);
        let send = sqs("SendMessage", queue, json!({"MessageBody": "wanted"}));
        operator.ask(leader.context("there is no leader")?, send)??;
        let mut response = None;
        operator.until(SECOND, |_| {
            let mut all = receivers.iter_mut().enumerate();
            response = all.find_map(|(at, it)| Some((at, it.try_recv().ok()?)));
            response.is_some()
        })?;
        let (at, response) = response.context("a message was available for a second, and no receiver got it")?;
        ensure!(response?["Messages"][0]["Body"] == "wanted", "a receiver got nothing");
        receivers.remove(at);
        operator.pass(SECOND / 4)?;
    }
    Ok(())
}

/// Sends to a partition that cannot commit keep at most one waiting receiver from the messages of the other partition.
fn group_stalled(operator: &mut Operator, queue: &str) -> anyhow::Result<()> {
    let leader_of = |group| operator.cluster.leader_of(group).context("there is no leader");
    let stalled = leader_of(HOME)?;
    let healthy = leader_of(OTHER)?;
    let input = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 43_200});
    let receive = |host| operator.begin(host, sqs("ReceiveMessage", queue, input.clone()));
    let mut receivers: Vec<Pending> = operator.hosts_of(OTHER).into_iter().map(receive).collect();
    operator.pass(SECOND)?;
    delay_disks_of_home(operator, 2 * SECOND);
    let send = || sqs("SendMessage", queue, json!({"MessageBody": "m"}));
    let _stalled_send = operator.begin(stalled, send());
    operator.pass(SECOND)?;
    for _ in 0..2 {
        operator.ask(healthy, send())??;
    }
    operator.pass(SECOND / 2)?;
    receivers.retain_mut(|it| it.try_recv().is_err());
    ensure!(receivers.len() == 1, "{} of three receivers wait beside two messages", receivers.len());
    delay_disks_of_home(operator, Duration::ZERO);
    let last = operator.finish(receivers.remove(0))??;
    ensure!(last["Messages"][0].is_object(), "the last receiver got nothing");
    operator.pass(2 * SECOND)
}

/// While a slow group has not created its partition, receives get the messages of the home, and empty ones end in time.
fn late_partition(operator: &mut Operator) -> anyhow::Result<()> {
    let mut names = (0..1_000).map(|number| format!("late-{number}"));
    let queue = names.find(|it| operator.is_home(HOME, it)).context("no name belongs to the home")?;
    operator.sqs("CreateQueue", &queue, json!({}))?;
    for _ in 0..6 {
        operator.sqs("SendMessage", &queue, json!({"MessageBody": "m"}))?;
    }
    let slow = operator.hosts_of(OTHER);
    operator.set_sync_delay(&slow, 8 * SECOND);
    // The response would wait for the partition.
    let spread = Request::Admin(AdminRequest::spread(&queue, None, None));
    let _spreading = operator.begin(operator.contact, spread);
    operator.pass(SECOND)?;
    let start = operator.now();
    for (number, wait_seconds) in [0, 0, 0, 1, 1, 1, 0, 1].into_iter().enumerate() {
        let input = json!({"WaitTimeSeconds": wait_seconds, "VisibilityTimeout": 43_200});
        let response = operator.sqs("ReceiveMessage", &queue, input)?;
        ensure!(
            response["Messages"][0].is_object() == (number < 6),
            "of six messages, receive {number} got {response}"
        );
    }
    ensure!(operator.now() < start + 3 * SECOND, "receives have waited for the missing partition");
    ensure!(matches!(operator.views_of(&queue)[..], [_, Some(_), None]), "the partition was not late");
    operator.set_sync_delay(&slow, Duration::ZERO);
    operator.pass(10 * SECOND)?;
    operator.settle()
}

fn delay_disks_of_home(operator: &Operator, delay: Duration) {
    operator.set_sync_delay(&operator.hosts_of(HOME), delay);
}

/// While one group has no majority, the other partition takes sends within five seconds, and serves them.
fn group_lost(operator: &mut Operator, queue: &str) -> anyhow::Result<()> {
    // In the zone of the home's leader, no send would go to the other partition.
    let leader = operator.cluster.leader_of(HOME);
    let mut followers = operator.hosts_of(HOME).into_iter();
    operator.contact = followers.find(|it| Some(*it) != leader).context("the home has no follower")?;
    let down = &operator.hosts_of(OTHER)[..2];
    operator.kill(down);
    let end = operator.now() + 5 * SECOND;
    let send = |operator: &mut Operator, body| operator.sqs("SendMessage", queue, json!({"MessageBody": body}));
    for _ in 0..4 {
        // Some of these sends go to the group that is down, until the node learns of its failure.
        send(operator, "early").or_else(|_| send(operator, "early"))?;
    }
    ensure!(operator.now() < end, "sends have failed for more than five seconds");
    for _ in 0..4 {
        send(operator, "later")?;
    }
    let received = operator.receive_all(queue)?;
    ensure!(received.len() == 8, "of eight messages, {received:?} were received");
    let describe =
        |operator: &mut Operator, name| operator.sqs("GetQueueAttributes", queue, json!({"AttributeNames": [name]}));
    describe(operator, "QueueArn")?;
    ensure!(describe(operator, "All").is_err(), "the counts lack a partition");

    ensure!(
        operator.sqs("DeleteQueue", queue, json!({})).is_err(),
        "a deletion that a partition does not know has succeeded"
    );
    let early = operator.sqs("CreateQueue", queue, json!({}));
    ensure!(
        early.is_err_and(|error| format!("{error:#}").contains("QueueDeletedRecently")),
        "the name can be used again while a partition of the deleted queue exists"
    );
    operator.restart(down, Duration::ZERO)?;
    operator.settle()?;
    operator.wait_for("the deletion arrives", |it| it.views_of(queue).iter().all(Option::is_none))?;
    operator.pass(SECOND)?;
    operator.sqs("CreateQueue", queue, json!({})).map(drop)
}

/// A high-throughput FIFO queue, and one of its message groups.
pub(super) struct Fifo {
    pub(super) queue: String,
    pub(super) group: String,
}

impl Fifo {
    /// The message group stays at home while it has messages there, and its deduplication ids for five minutes more.
    fn hand_over(&self, operator: &mut Operator) -> anyhow::Result<()> {
        self.create(operator, 30)?;
        self.send(operator, "first")?;
        operator.spread(&self.queue)?;
        self.send(operator, "second")?;
        operator.invariants.check_states(&operator.cluster);
        advance_clock(operator, 301)?;
        let third = self.send(operator, "third")?;
        operator.invariants.check_states(&operator.cluster);
        advance_clock(operator, 31)?;
        self.expect(operator, &["first", "second", "third"])?;

        ensure!(self.send(operator, "third")? == third, "deduplication: a duplicate was accepted");
        let number = |sent: &Value| sent["SequenceNumber"].as_str().map(str::to_owned);
        let fourth = self.send(operator, "fourth")?;
        let (earlier, later) = (number(&third), number(&fourth));
        ensure!(later > earlier, "sequence numbers: {later:?} follows {earlier:?}");
        advance_clock(operator, 301)?;
        let has_ended =
            |it: &Operator| it.views_of(&self.queue).iter().all(|it| it.is_some_and(|it| !it.is_handing_over));
        operator.wait_for("the hand-over ends", has_ended)?;
        self.send(operator, "fifth")?;
        advance_clock(operator, 31)?;
        self.expect(operator, &["fourth", "fifth"])
    }

    /// A send does not overtake a publish, although the home is too slow to pass anything on before the publish is
    /// answered.
    fn slow_home(&self, operator: &mut Operator) -> anyhow::Result<()> {
        let topic = operator.name_in(OTHER)? + ".fifo";
        let publish = operator.subscribe(&topic, &self.queue)?;
        let near_owner = operator.hosts_of(OTHER)[0];
        let contact = std::mem::replace(&mut operator.contact, near_owner);
        delay_disks_of_home(operator, 2 * SECOND);
        operator.sns(&format!("{publish}&MessageGroupId={}&MessageDeduplicationId=p&Message=published", self.group))?;
        self.send(operator, "sent")?;
        delay_disks_of_home(operator, Duration::ZERO);
        operator.contact = contact;
        operator.pass(5 * SECOND)?;
        advance_clock(operator, 31)?;
        self.expect(operator, &["published", "sent"])
    }

    /// A node that knows only the deleted queue, whose hand-over has ended, must not bypass the hand-over of the new
    /// queue.
    fn name_used_again(&self, operator: &mut Operator) -> anyhow::Result<()> {
        let leader = |it: &Operator, group| it.cluster.leader_of(group).context("a group has no leader");
        while leader(operator, GroupId::CLUSTER)? == leader(operator, HOME)? {
            operator.restart(&[leader(operator, HOME)?], 2 * SECOND)?;
            operator.pass(10 * SECOND)?;
            operator.settle()?;
        }
        let mut others = operator.hosts_of(OTHER).into_iter();
        let other_leader = leader(operator, OTHER)?;
        let stale = others.find(|it| *it != other_leader).context("the group has no follower")?;
        let link = [stale, leader(operator, GroupId::CLUSTER)?];
        operator.set_link(link, LinkRule::passing(Passage::Held));
        operator.sqs("DeleteQueue", &self.queue, json!({}))?;
        self.create(operator, 0)?;
        self.send(operator, "first")?;
        operator.spread(&self.queue)?;
        let contact = std::mem::replace(&mut operator.contact, stale);
        self.send(operator, "second")?;
        operator.contact = contact;
        operator.set_link(link, LinkRule::default());
        operator.invariants.check_states(&operator.cluster);
        self.expect(operator, &["first", "second"])?;
        operator.settle()
    }

    pub(super) fn create(&self, operator: &mut Operator, delay_seconds: u32) -> anyhow::Result<()> {
        let attributes = json!({
            "FifoQueue": "true",
            "ContentBasedDeduplication": "true",
            "DeduplicationScope": "messageGroup",
            "FifoThroughputLimit": "perMessageGroupId",
            "DelaySeconds": delay_seconds.to_string(),
        });
        operator.create_queue(&self.queue, &attributes)
    }

    fn send(&self, operator: &mut Operator, body: &str) -> anyhow::Result<Value> {
        operator.sqs("SendMessage", &self.queue, json!({"MessageBody": body, "MessageGroupId": self.group}))
    }

    /// Receives and deletes all messages, which must be these.
    fn expect(&self, operator: &mut Operator, bodies: &[&str]) -> anyhow::Result<()> {
        let mut received = Vec::new();
        while let Some(message) = operator.sqs("ReceiveMessage", &self.queue, json!({}))?["Messages"].get(0) {
            received.push(message["Body"].clone());
            operator.sqs("DeleteMessage", &self.queue, json!({"ReceiptHandle": message["ReceiptHandle"]}))?;
        }
        ensure!(received == bodies, "group order: {received:?} were received instead of {bodies:?}");
        Ok(())
    }
}

/// Advances the queue time, with a pause before and after, because leaders check their hand-overs only once a second.
fn advance_clock(operator: &mut Operator, seconds: u64) -> anyhow::Result<()> {
    operator.pass(2 * SECOND)?;
    operator.advance_clock(seconds)?;
    operator.pass(2 * SECOND)
}
