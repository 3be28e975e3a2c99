//! Changes of access keys take effect in all queue groups. Each check returns its violations.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use zonemq_admin::requests::KeyChange;
use zonemq_faults::{LinkRule, Passage};
use zonemq_keys::{AccessKey, Sealer, Secret};
use zonemq_operator::AdminRequest;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};
use zonemq_workload::Credentials;

use super::operator::{Operator, Request, sqs};
use crate::cluster::signatures::{self, cluster_key};
use crate::cluster::software::Layout;
use crate::cluster::{Crash, HostIndex};
use crate::script::Scripted;

const GROUP: GroupId = GroupId(1);
pub(super) const KEY: &str = "USERKEY";

/// An access key is deleted while one node of a queue group is down. Then the cluster's own group loses its majority,
/// and the nodes of the queue group are restarted. The group must go on serving, and the key must stay deleted.
pub(super) fn check_deleted(seed: u64) -> anyhow::Result<Vec<String>> {
    let mut operator = Operator::in_three_zones(with_signatures(seed)?, 2, 2)?;
    let hosts = operator.hosts_of(GROUP);
    let queue = operator.name_in(GROUP)?;
    let stopped = operator.cluster.leader_of(GROUP).context("the group has no leader")?;
    operator.contact = *hosts.iter().find(|it| **it != stopped).context("it has one voter")?;
    operator.sqs("CreateQueue", &queue, json!({}))?;

    let root = operator.credentials.clone().context("clients sign")?;
    let user = create_key(&mut operator)?;
    ensure!(is_accepted(&mut operator, &user, stopped, &queue)?, "the key does not work");
    operator.pass(Duration::from_secs(2))?;

    operator.cluster.crash(stopped, Crash::Process);
    let delete = AdminRequest::change_key(&KeyChange::Delete { id: KEY.to_owned() });
    operator.retry_until_ok(operator.contact, &delete)?;
    operator.pass(Duration::from_secs(1))?;
    for host in operator.cluster.indexes() {
        operator.cluster.crash(host, Crash::Process);
    }
    operator.restart(&hosts, Duration::ZERO)?;

    let mut violations = Vec::new();
    // Long enough for the node with the old keys to get its leadership back.
    for round in 0..12 {
        operator.pass(Duration::from_secs(1))?;
        for host in &hosts {
            let name = operator.cluster.host(*host).name.clone();
            if is_accepted(&mut operator, &user, *host, &queue)? {
                violations.push(format!("access keys: {name} has accepted a deleted key"));
            }
            if round == 11 && !is_accepted(&mut operator, &root, *host, &queue)? {
                violations.push(format!("availability: {name} does not serve a group with a majority"));
            }
        }
    }
    violations.extend(operator.invariants.take_violations());
    Ok(violations)
}

/// The leader of a queue group keeps its majority, but gets no entries of the cluster's own group.
pub(super) fn check_cut_link(seed: u64) -> anyhow::Result<Vec<String>> {
    let layout = Layout { queue_groups: 3, takes_detours: true, ..Store::default().into() };
    let mut violations = Vec::new();
    for script in [create, enable, delete, create_with_full_disk] {
        let mut operator = Operator::start(with_signatures(seed)?, Size::default(), layout)?;
        let result = script(&mut operator).context("access keys");
        violations.extend(operator.violations(result));
    }
    Ok(violations)
}

fn create(operator: &mut Operator) -> anyhow::Result<()> {
    let (group, _) = cut_between_leaders(operator)?;
    let user = create_key(operator)?;
    ensure!(accepted_by(operator, &user, group)? == 3, "a new key is refused");
    Ok(())
}

fn enable(operator: &mut Operator) -> anyhow::Result<()> {
    let user = create_key(operator)?;
    change_key(operator, &KeyChange::Disable { id: KEY.to_owned() })?;
    let (group, _) = cut_between_leaders(operator)?;
    change_key(operator, &KeyChange::Enable { id: KEY.to_owned() })?;
    ensure!(accepted_by(operator, &user, group)? == 3, "an enabled key is refused");
    Ok(())
}

fn delete(operator: &mut Operator) -> anyhow::Result<()> {
    let user = create_key(operator)?;
    let (group, _) = cut_between_leaders(operator)?;
    change_key(operator, &KeyChange::Delete { id: KEY.to_owned() })?;
    ensure!(accepted_by(operator, &user, group)? == 0, "a deleted key is accepted");
    Ok(())
}

/// The only node that can take over has a full disk, and so avoids leadership.
fn create_with_full_disk(operator: &mut Operator) -> anyhow::Result<()> {
    let (group, outdated) = cut_between_leaders(operator)?;
    let mut others = operator.cluster.others(outdated).into_iter();
    let third = others.find(|it| *it != operator.contact).context("there are two nodes")?;
    operator.disk(third).set_faults(|faults| faults.is_full = true);
    operator.pass(Duration::from_secs(5))?;
    create_key(operator)?;
    let leads = |it: &Operator| it.cluster.leader_of(group) == Some(outdated);
    ensure!(!operator.until(Duration::from_secs(10), leads)?, "the node with the old keys leads");
    Ok(())
}

/// Cuts the link between the cluster's leader, which becomes the contact, and the leader of a queue group. Returns
/// that group, which gets a queue, and its leader.
fn cut_between_leaders(operator: &mut Operator) -> anyhow::Result<(GroupId, HostIndex)> {
    operator.contact = operator.cluster.leader().context("there is no leader")?;
    let (group, leader) = operator
        .groups()
        .into_iter()
        .filter_map(|group| Some((group, operator.cluster.leader_of(group)?)))
        .find(|(_, leader)| *leader != operator.contact)
        .context("one node leads all groups")?;
    let queue = operator.name_in(group)?;
    operator.create_queue(&queue, &json!({}))?;
    operator.set_link([operator.contact, leader], LinkRule::passing(Passage::Held));
    // Wait until requests take the detour.
    operator.pass(Duration::from_secs(2))?;
    Ok((group, leader))
}

/// A seed whose cluster requires signatures.
pub(super) fn with_signatures(seed: u64) -> anyhow::Result<u64> {
    (seed.saturating_mul(64)..u64::MAX).find(|seed| signatures::draw(*seed).is_some()).context("no seed has signatures")
}

pub(super) fn create_key(operator: &mut Operator) -> anyhow::Result<Credentials> {
    let key = AccessKey { id: KEY.to_owned(), secret: Secret::new("secret".to_owned()) };
    let sealed = Sealer::of_cluster(&cluster_key()).seal(KEY, b"secret", [0; 12]);
    let create = AdminRequest::change_key(&KeyChange::Create {
        id: KEY.to_owned(),
        user: "u".to_owned(),
        account: "000000000000".to_owned(),
        sealed_secret: sealed,
        policy: None,
    });
    operator.retry_until_ok(operator.contact, &create)?;
    let root = operator.credentials.clone().context("clients sign")?;
    Ok(Credentials { key, ..root })
}

pub(super) fn change_key(operator: &mut Operator, change: &KeyChange) -> anyhow::Result<()> {
    let change = Request::Admin(AdminRequest::change_key(change));
    operator.ask(operator.contact, change)?.map(drop)
}

/// The number of nodes that accept a send to the queue of a group.
fn accepted_by(operator: &mut Operator, signer: &Credentials, group: GroupId) -> anyhow::Result<usize> {
    let queue = operator.name_in(group)?;
    let hosts = operator.cluster.indexes();
    hosts.map(|host| is_accepted(operator, signer, host, &queue).map(usize::from)).sum()
}

fn is_accepted(operator: &mut Operator, signer: &Credentials, host: HostIndex, queue: &str) -> anyhow::Result<bool> {
    let previous = operator.credentials.replace(signer.clone());
    let response = operator.ask(host, sqs("SendMessage", queue, json!({"MessageBody": "m"})));
    operator.credentials = previous;
    Ok(response?.is_ok())
}
