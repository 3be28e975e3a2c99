//! The leader of a spread queue's home group is cut off from the cluster's leader. The home group lacks the queue,
//! although the same node's replica of the cluster's own group lists it. If the queue was deleted, its messages must
//! not hold up their channel. If the home was abandoned, they must wait until the queue is restored, and the cut must
//! not delay that.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use zonemq_admin::diagnosis::RecoveryRequest;
use zonemq_faults::{LinkRule, Passage};
use zonemq_raft::GroupId;

use super::operator::Operator;
use super::spread_queues::Fifo;
use crate::cluster::HostIndex;
use crate::invariants::Invariants;
use crate::script::Scripted;

/// With six nodes, the topic's group and the home group have no node in common.
const TOPIC_GROUP: GroupId = GroupId(1);
const HOME: GroupId = GroupId(2);
const SECOND: Duration = Duration::from_secs(1);

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    let fifo = Fifo { queue: operator.name_in(HOME)? + ".fifo", group: operator.message_group_of(HOME)? };
    let result = check_deleted_queue(&mut operator, &fifo)
        .context("deleted")
        .and_then(|()| check_abandoned_home(&mut operator, &fifo).context("abandoned"));
    Ok(operator.violations(result))
}

fn check_deleted_queue(operator: &mut Operator, fifo: &Fifo) -> anyhow::Result<()> {
    let publish = subscribe(operator, fifo)?;
    let other = operator.name_in(HOME)?;
    operator.create_queue(&other, &json!({}))?;
    let leader = operator.cluster.leader_of(HOME);
    let link = cut_off(operator, leader.context("the home has no leader")?)?;
    operator.sqs("DeleteQueue", &fifo.queue, json!({}))?;
    // The home remembers a deletion for a minute.
    operator.pass(61 * SECOND)?;
    operator.create_queue(&other, &json!({}))?;
    operator.sns(&format!("{publish}&MessageDeduplicationId=1&Message=late"))?;
    let topic = operator.name_in(TOPIC_GROUP)?;
    let to_other = operator.subscribe(&topic, &other)?;
    operator.sns(&format!("{to_other}&Message=behind"))?;
    expect_message(operator, &other, "behind")?;
    operator.set_link(link, LinkRule::default());
    operator.settle()
}

fn check_abandoned_home(operator: &mut Operator, fifo: &Fifo) -> anyhow::Result<()> {
    let publish = subscribe(operator, fifo)?;
    let lost = operator.hosts_of(HOME);
    let mut request = RecoveryRequest {
        destroyed: operator.cluster.voters_of(HOME).into_iter().collect(),
        execute: true,
        ..RecoveryRequest::default()
    };
    let violations = operator.invariants.take_violations();
    ensure!(violations.is_empty(), "{violations:?}");
    operator.kill(&lost);
    operator.gone.extend(&lost);
    operator.pass(6 * SECOND)?;
    // The cluster's own group has lost its majority too, and continues first.
    operator.recovery_plan(operator.contact, &request)?;
    operator.pass(6 * SECOND)?;
    operator.sns(&format!("{publish}&MessageDeduplicationId=2&Message=waiting"))?;
    request.abandon_groups = [HOME.0].into();
    request.execute = false;
    let plan = operator.recovery_plan(operator.contact, &request)?;
    let node = plan.continued.first().context("the plan is empty")?.node;
    let successor = operator.cluster.hosts_of(&[node])[0];
    let link = cut_off(operator, successor)?;
    request.execute = true;
    operator.recovery_plan(operator.contact, &request)?;
    operator.pass(10 * SECOND)?;
    ensure!(operator.views_of(&fifo.queue).iter().all(Option::is_some), "the queue is not restored");
    expect_message(operator, &fifo.queue, "waiting")?;
    operator.set_link(link, LinkRule::default());
    operator.wait_for("the home has its voters again", |it| it.hosts_of(HOME).len() == 3 && it.is_settled())?;
    // A recovery gives up committed entries and voters, so the invariants begin anew when it has ended.
    operator.invariants = Invariants::default();
    operator.pass(SECOND)
}

/// Creates, spreads and subscribes the queue. Returns the beginning of a publish.
fn subscribe(operator: &mut Operator, fifo: &Fifo) -> anyhow::Result<String> {
    fifo.create(operator, 0)?;
    operator.spread(&fifo.queue)?;
    let topic = operator.name_in(TOPIC_GROUP)? + ".fifo";
    let publish = operator.subscribe(&topic, &fifo.queue)?;
    operator.settle()?;
    Ok(format!("{publish}&MessageGroupId={}", fifo.group))
}

/// Cuts and returns the link between a host and the cluster's leader. The contact reaches both.
fn cut_off(operator: &mut Operator, host: HostIndex) -> anyhow::Result<[HostIndex; 2]> {
    let link = [host, operator.cluster.leader().context("there is no leader")?];
    ensure!(link[0] != link[1], "one node leads both groups");
    operator.contact =
        operator.hosts_of(TOPIC_GROUP).into_iter().find(|it| !link.contains(it)).context("there is no third node")?;
    operator.set_link(link, LinkRule::passing(Passage::Held));
    // Wait until requests take the detour.
    operator.pass(3 * SECOND)?;
    Ok(link)
}

fn expect_message(operator: &mut Operator, queue: &str, body: &str) -> anyhow::Result<()> {
    let input = json!({"WaitTimeSeconds": 20});
    let response = operator.sqs("ReceiveMessage", queue, input)?;
    ensure!(response["Messages"][0]["Body"] == body, "the message {body:?} has not arrived");
    Ok(())
}
