//! The tables `[subscribers.NAME]` and `[tenants.NAME]`. A key that one of them leaves out has its value from `[workers]`,
//! `[queue]` or `[arrivals]`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Burst, DEAD_PREFIX, Source, Work, WorkQueue, Workers, listed, number, percent, rate};

const MAX_SUBSCRIBERS: usize = 20;
const MAX_TENANTS: usize = 100;
const MAX_WORKERS: u64 = 1_000;
/// The longest name. With a run's prefixes and `.fifo`, it still fits into the name of a queue.
const MAX_NAME_BYTES: usize = 40;

/// The name of a subscriber or a tenant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Name(String);

impl TryFrom<String> for Name {
    type Error = String;

    fn try_from(name: String) -> Result<Name, String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.bytes().all(is_allowed) {
            return Err(format!("a name has 1 to {MAX_NAME_BYTES} letters, digits, hyphens and underscores"));
        }
        Ok(Name(name))
    }
}

/// A queue that is subscribed to the topic, with its workers.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with the name of a subscriber, as in [subscribers.billing]")]
pub(crate) struct Subscriber {
    workers: Option<Within<1, MAX_WORKERS>>,
    work_millis: Option<Within<0, 600_000>>,
    work: Option<Work>,
    fail_percent: Option<Percent>,
    visibility_seconds: Option<Within<1, 300>>,
    max_receives: Option<Within<0, 1_000>>,
}

/// A customer of the application, whose jobs share the queues with those of others.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with the name of a tenant, as in [tenants.quiet]")]
pub(crate) struct Tenant {
    per_second: Option<Rate>,
    burst: Option<Bursts>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
struct Within<const MIN: u64, const MAX: u64>(#[serde(deserialize_with = "number::<_, MIN, MAX>")] u64);

#[derive(Clone, Copy, Debug, Deserialize)]
struct Percent(#[serde(deserialize_with = "percent")] f64);

#[derive(Clone, Copy, Debug, Deserialize)]
struct Rate(#[serde(deserialize_with = "rate")] f64);

#[derive(Clone, Debug, Deserialize)]
struct Bursts(#[serde(deserialize_with = "listed")] Vec<Burst>);

/// The queue of each subscriber, or only `defaults` if there are no subscribers.
pub(super) fn queues(
    defaults: WorkQueue,
    is_fifo: bool,
    subscribers: &BTreeMap<Name, Subscriber>,
) -> Result<Vec<WorkQueue>, String> {
    if subscribers.is_empty() {
        return Ok(vec![defaults]);
    }
    let queues = subscribers.iter().map(|(Name(name), overrides)| WorkQueue {
        name: format!("{name}{}", if is_fifo { ".fifo" } else { "" }),
        workers: Workers {
            count: overrides.workers.map_or(defaults.workers.count, |it| it.0),
            work_millis: overrides.work_millis.map_or(defaults.workers.work_millis, |it| it.0),
            work: overrides.work.unwrap_or(defaults.workers.work),
            fail_percent: overrides.fail_percent.map_or(defaults.workers.fail_percent, |it| it.0),
        },
        visibility_seconds: overrides.visibility_seconds.map_or(defaults.visibility_seconds, |it| it.0),
        max_receives: overrides.max_receives.map_or(defaults.max_receives, |it| it.0),
    });
    let queues: Vec<WorkQueue> = queues.collect();
    let workers: u64 = queues.iter().map(|it| it.workers.count).sum();
    if queues.len() > MAX_SUBSCRIBERS || workers > MAX_WORKERS {
        Err(format!("a scenario has at most {MAX_SUBSCRIBERS} subscribers, with {MAX_WORKERS} workers in all"))
    } else if queues.iter().any(|it| it.name.starts_with(DEAD_PREFIX)) {
        Err(format!("names that begin with {DEAD_PREFIX} are those of dead-letter queues: rename that subscriber"))
    } else {
        Ok(queues)
    }
}

/// The source of each tenant, or only `defaults` if there are no tenants.
pub(super) fn sources(defaults: Source, tenants: &BTreeMap<Name, Tenant>) -> Result<Vec<Source>, String> {
    if tenants.is_empty() {
        return Ok(vec![defaults]);
    } else if tenants.len() > MAX_TENANTS {
        return Err(format!("a scenario has at most {MAX_TENANTS} tenants"));
    }
    let sources = tenants.iter().map(|(Name(name), overrides)| Source {
        tenant: Some(name.clone()),
        per_second: overrides.per_second.map_or(defaults.per_second, |it| it.0),
        burst: overrides.burst.as_ref().map_or(&defaults.burst, |it| &it.0).clone(),
    });
    Ok(sources.collect())
}
