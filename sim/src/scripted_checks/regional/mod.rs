//! Checks with clients at the regional address.

mod repeats;
mod slow_readers;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use zonemq_admin::requests::KeyChange;
use zonemq_bug_injection::{Limit, make_small};
use zonemq_faults::{LinkRule, Passage};
use zonemq_queue::state::State;
use zonemq_raft::GroupId;
use zonemq_scenario::ClientAddress;
use zonemq_world::millis;

use super::access_keys::{KEY, change_key, create_key, with_signatures};
use super::operator::{Operator, Pending, Request, arn, sqs};
use crate::cluster::{Copy, HostIndex, Source};
use crate::script::Scripted;
use crate::world::SimRandom;

pub(super) use repeats::check_repeats;
pub(super) use slow_readers::check_slow_readers;

const SECOND: Duration = Duration::from_secs(1);
const QUEUE: &str = "q";
/// One message for each partition.
const MESSAGES: usize = 4;

/// A cluster with one queue behind a router.
struct Region {
    operator: Operator,
    router: SocketAddr,
}

/// A waiting receive outlasts its node, takes messages once, and leaves no waiting receive on that node. Returns the
/// violations.
pub(super) fn check_resumed_receives(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut region =
        Region::start(Operator::in_three_zones(seed, 1, if seed.is_multiple_of(3) { 0 } else { 3 })?, None)?;
    let mut result = Ok(());
    if seed % 3 == 1 {
        region.operator.spread(QUEUE)?;
        result = region.restarted_node().context("restarted node");
    }
    let result = result
        .and_then(|()| region.lost_response().context("lost response"))
        .and_then(|()| region.lost_reset(SECOND).context("lost reset after a move"))
        .and_then(|()| region.lost_reset(SECOND / 10).context("lost reset"))
        .and_then(|()| region.slow_commit().context("slow commit"))
        .and_then(|()| region.failover().context("failover"));
    let mut violations = region.operator.violations(result);
    drop(region);
    let mut region = Region::start(Operator::in_three_zones(seed, 2, 2)?, None)?;
    let result = region.pending_dead_letter().context("pending dead letter");
    violations.extend(region.operator.violations(result));
    drop(region);
    let operator = Operator::in_three_zones(with_signatures(seed)?, 1, 0)?;
    let mut region = Region::start(operator, None)?;
    let result = region.refused_after_move().context("refused after a move");
    violations.extend(region.operator.violations(result));
    Ok(violations)
}

/// A receive from a spread queue that moves to another node succeeds only with all messages that it has taken.
pub(super) fn check_resumed_in_partitions(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut violations = Vec::new();
    for nodes_per_zone in [1, 2] {
        let mut region = Region::start(Operator::in_three_zones(seed, nodes_per_zone, 4)?, None)?;
        region.operator.spread(QUEUE)?;
        let result = if nodes_per_zone == 1 {
            (4..14)
                .try_for_each(|step| region.overlap(SECOND * step / 20))
                .context("overlap")
                .and_then(|()| (10..15).try_for_each(|step| region.slow_link(SECOND * step / 10)).context("slow link"))
        } else {
            region.lost_partition().context("lost partition")
        };
        violations.extend(region.operator.violations(result));
    }
    Ok(violations)
}

/// A restored copy runs at one of the router's addresses, and gets no message.
pub(super) fn check_other_cluster(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 1, 0)?;
    operator.create_queue(QUEUE, &json!({}))?;
    let (to, mut file) = oneshot::channel();
    operator.ask(operator.contact, Request::Backup(to))??;
    let copy = Copy { source: Source::File(file.try_recv()?), nodes: vec![1], names_original: false };
    let foreign_node = operator.cluster.start_beside("copy", copy)[0].api;
    operator.pass(2 * SECOND)?;
    let mut region = Region::start(operator, Some(foreign_node))?;
    let result = region.sends_stay_in_cluster().context("one cluster");
    Ok(region.operator.violations(result))
}

/// The backlog of a spread queue is divided among six nodes.
pub(super) fn check_balance(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut region = Region::start(Operator::in_three_zones(seed, 2, 4)?, None)?;
    region.operator.spread(QUEUE)?;
    let pause = SimRandom::new(seed, "rate").draw(|rng| rng.random_range(0..40));
    let result = region.fill(Duration::from_millis(pause)).context("balance");
    Ok(region.operator.violations(result))
}

impl Region {
    fn start(mut operator: Operator, foreign_node: Option<SocketAddr>) -> anyhow::Result<Region> {
        if operator.cluster.seed % 2 == 1 {
            // No request fits into a frame, so the router uses HTTP. The limit stays set for later clusters of this
            // run.
            make_small([(Limit::BytesInAFrame, 1)].into());
        }
        operator.create_queue(QUEUE, &json!({}))?;
        let nodes = operator.cluster.hosts.iter().map(|it| it.api).chain(foreign_node).collect();
        let router = operator.cluster.start_router(nodes, ClientAddress::Regional, None);
        operator.pass(SECOND)?;
        Ok(Region { operator, router })
    }

    fn sqs(&mut self, action: &'static str, input: Value) -> anyhow::Result<Value> {
        self.operator.finish(self.operator.begin_at(self.router, sqs(action, QUEUE, input)))?
    }

    /// Returns the leader, which is the node that the router uses. The operator uses another node from now on.
    fn routed_node(&mut self) -> anyhow::Result<HostIndex> {
        self.operator.settle()?;
        self.operator.pass(3 * SECOND)?;
        let leader = self.operator.cluster.leader().context("there is no leader")?;
        self.operator.contact = self.operator.cluster.others(leader)[0];
        Ok(leader)
    }

    fn set_link(&self, node: HostIndex, requests: Passage, responses: Passage) {
        let fabric = &self.operator.cluster.fabric;
        let node = self.operator.cluster.host(node).ip;
        fabric.set(self.router.ip(), node, LinkRule::passing(requests));
        fabric.set(node, self.router.ip(), LinkRule::passing(responses));
    }

    fn begin_long_poll(&mut self, seconds: u64) -> anyhow::Result<Pending> {
        let input = json!({"WaitTimeSeconds": seconds, "VisibilityTimeout": 3_600});
        let receiver = self.operator.begin_at(self.router, sqs("ReceiveMessage", QUEUE, input));
        self.operator.pass(SECOND)?;
        Ok(receiver)
    }

    fn send_directly(&mut self, body: &str) -> anyhow::Result<()> {
        self.operator.sqs("SendMessage", QUEUE, json!({"MessageBody": body}))?;
        self.operator.pass(SECOND / 10)
    }

    fn expect(&mut self, receiver: Pending, body: &str) -> anyhow::Result<()> {
        let began = self.operator.now();
        let response = self.operator.finish(receiver)??;
        let took = self.operator.now().saturating_sub(began);
        ensure!(
            response["Messages"][0]["Body"] == body && took < 2 * SECOND,
            "after {took:?}, the receiver of {body:?} got {response}"
        );
        Ok(())
    }

    fn lost_response(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let receiver = self.begin_long_poll(20)?;
        self.set_link(node, Passage::Open, Passage::Held);
        self.send_directly("first")?;
        self.send_directly("second")?;
        self.expect(receiver, "first")?;
        self.set_link(node, Passage::Open, Passage::Open);
        let rest = self.operator.receive_all(QUEUE)?;
        ensure!(rest == ["second"], "the queue has {rest:?}");
        Ok(())
    }

    /// The first attempt takes a message, and the next node refuses the receive, whose access key is deleted by then.
    fn refused_after_move(&mut self) -> anyhow::Result<()> {
        let user = create_key(&mut self.operator)?;
        let node = self.routed_node()?;
        let root = self.operator.credentials.replace(user);
        let receiver = self.begin_long_poll(20)?;
        self.operator.credentials = root;
        self.set_link(node, Passage::Open, Passage::Held);
        self.send_directly("taken")?;
        let id = KEY.to_owned();
        change_key(&mut self.operator, &KeyChange::Delete { id })?;
        let response = self.operator.finish(receiver)?;
        let is_undecided = |it: &anyhow::Error| it.to_string().contains("may have taken effect");
        ensure!(response.as_ref().is_err_and(is_undecided), "the receiver got {response:?}");
        Ok(())
    }

    /// The receive moves to a node that has just restarted, and has heard of no partition yet.
    fn restarted_node(&mut self) -> anyhow::Result<()> {
        // Only from a snapshot does a node know at once that the queue is spread.
        self.operator.create_queue("filler", &json!({}))?;
        for _ in 0..8 {
            let input = json!({"MessageBody": "f".repeat(100_000)});
            self.operator.sqs("SendMessage", "filler", input)?;
        }
        self.routed_node()?;
        let next = self.operator.contact;
        let receiver = self.begin_long_poll(20)?;
        let others = self.operator.cluster.others(next);
        for other in &others {
            self.set_link(*other, Passage::Open, Passage::Held);
        }
        self.send_directly("taken")?;
        self.operator.set_links(&[next], LinkRule::passing(Passage::Held));
        self.operator.restart(&[next], Duration::ZERO)?;
        self.operator.pass(SECOND)?;
        self.operator.set_links(&[next], LinkRule::passing(Passage::Open));
        self.operator.pass(SECOND)?;
        self.expect(receiver, "taken")?;
        for other in others {
            self.set_link(other, Passage::Open, Passage::Open);
        }
        Ok(())
    }

    /// The first node never learns that its receiver has hung up. Unless the receive has already moved to another node,
    /// only its lease ends it.
    fn lost_reset(&mut self, hangs_up_after: Duration) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let receiver = self.begin_long_poll(20)?;
        self.set_link(node, Passage::Held, Passage::Held);
        self.operator.pass(hangs_up_after)?;
        drop(receiver);
        self.operator.pass(SECOND)?;
        self.set_link(node, Passage::Open, Passage::Open);
        self.operator.pass(SECOND)?;
        let next = self.begin_long_poll(20)?;
        self.send_directly("third")?;
        self.expect(next, "third")
    }

    /// The wait ends at the second node, while the first attempt still waits for its entry behind a slow one.
    fn slow_commit(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let all: Vec<HostIndex> = self.operator.cluster.indexes().collect();
        // After a slow commit, a request waits for the entry in flight.
        self.operator.set_sync_delay(&all, SECOND / 3);
        let tags = || json!({"Tags": {"any": "entry"}});
        self.operator.sqs("TagQueue", QUEUE, tags())?;
        let receiver = self.begin_long_poll(2)?;
        let mut begin = |action, input, sync_delay| {
            self.operator.set_sync_delay(&all, sync_delay);
            let request = sqs(action, QUEUE, input);
            let pending = self.operator.begin(self.operator.contact, request);
            self.operator.pass(SECOND / 20).map(|()| pending)
        };
        let _ahead = begin("TagQueue", tags(), SECOND * 3 / 2)?;
        let send = begin("SendMessage", json!({"MessageBody": "slow"}), SECOND / 3)?;
        self.set_link(node, Passage::Held, Passage::Held);
        self.operator.finish(send)??;
        self.operator.set_sync_delay(&all, Duration::ZERO);
        let response = self.operator.finish(receiver)??;
        self.set_link(node, Passage::Open, Passage::Open);
        let rest = self.operator.receive_all(QUEUE)?;
        ensure!(
            (response["Messages"][0]["Body"] == "slow") != (rest == ["slow"]),
            "the receiver got {response}, and the queue has {rest:?}"
        );
        Ok(())
    }

    /// The router leaves a node that was isolated for a moment, and whose lease is still valid when messages arrive.
    fn overlap(&mut self, isolated_for: Duration) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let receiver = self.begin_long_poll(20)?;
        self.operator.set_links(&[node], LinkRule::passing(Passage::Held));
        self.operator.pass(isolated_for)?;
        self.set_link(node, Passage::Held, Passage::Held);
        self.operator.set_links(&[node], LinkRule::passing(Passage::Open));
        self.operator.pass(SECOND / 3)?;
        let hosts: Vec<HostIndex> = self.operator.cluster.indexes().collect();
        self.send_to_partitions(&hosts)?;
        self.expect(receiver, "m")?;
        self.expect_rest(node)
    }

    /// The first attempt is still on a slow link, and so has a long lease, when the next one takes a message.
    fn slow_link(&mut self, latency: Duration) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let others = self.operator.cluster.others(node);
        for other in &others {
            self.set_link(*other, Passage::Held, Passage::Held);
        }
        let slow = LinkRule { latency_millis: millis(latency), ..LinkRule::default() };
        self.operator.set_links(&[node], slow);
        // The node's groups elect other leaders. Until the new leaders have measured the node's links, they try to hand
        // leadership back, which stalls their groups for seconds.
        self.operator.pass(20 * SECOND)?;
        let receiver = self.begin_long_poll(20)?;
        self.operator.pass(5 * SECOND)?;
        self.send_to_partitions(&others)?;
        // The node hears of the messages just before its lease ends.
        self.operator.pass(latency.saturating_sub(SECOND * 3 / 10))?;
        self.set_link(node, Passage::Held, Passage::Held);
        for other in others {
            self.set_link(other, Passage::Open, Passage::Open);
        }
        let response = self.operator.finish(receiver)??;
        ensure!(response["Messages"][0]["Body"] == "m", "the receiver got {response}");
        self.operator.pass(5 * SECOND)?;
        self.operator.set_links(&[node], LinkRule::default());
        self.expect_rest(node)
    }

    fn send_to_partitions(&mut self, hosts: &[HostIndex]) -> anyhow::Result<()> {
        let sends: [Pending; MESSAGES] = std::array::from_fn(|at| {
            let send = sqs("SendMessage", QUEUE, json!({"MessageBody": "m"}));
            self.operator.begin(hosts[at % hosts.len()], send)
        });
        for send in sends {
            self.operator.finish(send)??;
        }
        Ok(())
    }

    /// Lets the router reach this node again. Exactly one message of `send_to_partitions` must have been taken.
    fn expect_rest(&mut self, node: HostIndex) -> anyhow::Result<()> {
        self.set_link(node, Passage::Open, Passage::Open);
        let rest = self.operator.receive_all(QUEUE)?.len();
        ensure!(rest == MESSAGES - 1, "one of {MESSAGES} messages was received, and {rest} are left");
        Ok(())
    }

    /// The next node cannot know whether the first one has reached a partition.
    fn lost_partition(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let mut voters = self.operator.hosts_of(GroupId(1));
        voters.retain(|it| *it != node);
        self.operator.kill(&voters[..2]);
        self.operator.pass(4 * SECOND)?;
        let receiver = self.begin_long_poll(20)?;
        self.set_link(node, Passage::Held, Passage::Held);
        let response = self.operator.finish(receiver)?;
        ensure!(
            response.as_ref().is_err_and(|it| it.to_string().contains("cannot tell")),
            "the receiver got {response:?}"
        );
        Ok(())
    }

    /// The first attempt has taken a message, and waits for a dead letter to arrive in a group that is down.
    fn pending_dead_letter(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let operator = &mut self.operator;
        let other = GroupId(if operator.is_home(GroupId(1), QUEUE) { 2 } else { 1 });
        let dead = operator.name_in(other)?;
        operator.create_queue(&dead, &json!({}))?;
        let policy = json!({"deadLetterTargetArn": arn("sqs", &dead), "maxReceiveCount": 1});
        let attributes = json!({"Attributes": {"RedrivePolicy": policy.to_string()}});
        self.sqs("SetQueueAttributes", attributes)?;
        self.send_directly("poison")?;
        self.sqs("ReceiveMessage", json!({"VisibilityTimeout": 0}))?;
        self.send_directly("good")?;
        let mut voters = self.operator.hosts_of(other);
        voters.retain(|it| *it != node);
        self.operator.kill(&voters[..2]);
        // The request uses an idle connection.
        self.set_link(node, Passage::Open, Passage::Held);
        let receiver = self.begin_long_poll(20)?;
        self.expect(receiver, "good")
    }

    fn failover(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let receiver = self.begin_long_poll(20)?;
        self.operator.set_links(&[node], LinkRule::passing(Passage::Held));
        self.operator.pass(4 * SECOND)?;
        self.operator.kill(&[node]);
        self.send_directly("fourth")?;
        self.expect(receiver, "fourth")
    }

    fn sends_stay_in_cluster(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        self.sqs("SendMessage", json!({"MessageBody": "before"}))?;
        self.operator.kill(&[node]);
        self.operator.pass(SECOND / 5)?;
        self.sqs("SendMessage", json!({"MessageBody": "during"}))?;
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(stored == ["before", "during"], "of two acknowledged messages, the original has {stored:?}");
        Ok(())
    }

    fn fill(&mut self, pause: Duration) -> anyhow::Result<()> {
        let entries: Vec<Value> = (0..10).map(|id| json!({"Id": id.to_string(), "MessageBody": "m"})).collect();
        for _ in 0..300 {
            self.sqs("SendMessageBatch", json!({"Entries": entries}))?;
            self.operator.pass(pause)?;
        }
        self.operator.settle()?;
        let mut stored = [0; 6];
        for (host, group) in self.operator.cluster.replicas() {
            stored[host.0] += group.read(State::messages);
        }
        let mean = stored.iter().sum::<u64>() / 6;
        ensure!(stored.iter().all(|it| it * 10 <= mean * 13), "the nodes have {stored:?} messages");
        Ok(())
    }
}
