//! An access key is deleted while one node of a queue group is down. Then the cluster's own group loses its majority,
//! and the nodes of the queue group are restarted. The group must go on serving, and the key must stay deleted.

use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use zonemq_keys::{AccessKey, Sealer, Secret};
use zonemq_raft::GroupId;
use zonemq_workload::Credentials;

use super::operator::{Operator, sqs};
use crate::cluster::Crash;
use crate::script::Scripted;
use crate::signatures::{self, cluster_key};

const GROUP: GroupId = GroupId(1);
const KEYS: &str = "/admin/keys";

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let seed = (seed.saturating_mul(64)..u64::MAX)
        .find(|seed| signatures::draw(*seed).is_some())
        .context("no seed has signatures")?;
    let mut operator = Operator::in_three_zones(seed, 2, 2)?;
    let (hosts, queue) = (operator.hosts_of(GROUP), operator.name_in(GROUP)?);
    let away = operator
        .cluster
        .leader_of(GROUP)
        .context("the group has no leader")?;
    operator.contact = *hosts
        .iter()
        .find(|it| **it != away)
        .context("it has one voter")?;
    operator.sqs("CreateQueue", &queue, json!({}))?;

    let key = AccessKey {
        id: "DELETED".to_owned(),
        secret: Secret::new("secret".to_owned()),
    };
    let sealed = Sealer::of_cluster(&cluster_key()).seal(&key.id, b"secret", [0; 12]);
    let create = json!({"action": "create", "id": key.id, "user": "u", "account": "000000000000", "sealed_secret": sealed});
    operator.retry_until_ok(operator.contact, KEYS, &create)?;
    let root = operator.credentials.clone().context("clients sign")?;
    let user = Credentials {
        key,
        ..root.clone()
    };
    let is_accepted = |operator: &mut Operator, by: &Credentials, host| {
        operator.credentials = Some(by.clone());
        let response = operator.ask(
            host,
            sqs("SendMessage", &queue, json!({"MessageBody": "m"})),
        );
        response.map(|response| response.is_ok())
    };
    anyhow::ensure!(
        is_accepted(&mut operator, &user, away)?,
        "the key does not work"
    );
    operator.pass(Duration::from_secs(2))?;

    operator.cluster.crash(away, Crash::Process);
    operator.retry_until_ok(
        operator.contact,
        KEYS,
        &json!({"action": "delete", "id": "DELETED"}),
    )?;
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
            if is_accepted(&mut operator, &user, *host)? {
                violations.push(format!("access keys: {name} has accepted a deleted key"));
            }
            if round == 11 && !is_accepted(&mut operator, &root, *host)? {
                violations.push(format!(
                    "availability: {name} does not serve a group with a majority"
                ));
            }
        }
    }
    violations.extend(operator.invariants.take_violations());
    Ok(violations)
}
