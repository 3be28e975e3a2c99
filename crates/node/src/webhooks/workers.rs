//! Manages the workers of the HTTP endpoints that are subscribed to topics of the groups that this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout_at;
use zonemq_queue::ids::{SubscriptionId, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::endpoint::Confirmation;
use zonemq_raft::Leadership;

use super::context::WebhookContext;
use super::hosts::Hosts;
use super::tls::Tls;
use super::worker::Worker;
use crate::leader::service::LeaderService;

/// Pause between checks for new subscriptions.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The running worker of each subscription, with the confirmation state for which it was started. When that state changes,
/// the worker is replaced.
type Workers = BTreeMap<(TopicKey, SubscriptionId), (Confirmation, AbortHandle)>;

/// Starts and stops workers while this node leads any group. Runs until the cluster's own Raft group has stopped.
pub(crate) async fn run(node: Arc<WebhookContext>) {
    let mut leadership = node.groups.cluster().leadership();
    let mut group_changes = node.groups.news.subscribe();
    let tls = Arc::new(Tls::default());
    loop {
        let hosts = Hosts::new(node.config.open_files, node.config.memory_budget, tls.clone());
        // The workers are aborted when this set is dropped.
        let mut tasks = JoinSet::new();
        let mut workers = Workers::new();
        while led_groups(&node).next().is_some() {
            update_workers(&node, &hosts, &mut workers, &mut tasks);
            hosts.clean_up();
            let next = node.dispatcher.peers.ticks().next(CHECK_INTERVAL);
            if let Ok(false) = timeout_at(next, any_change(&mut leadership, &mut group_changes)).await {
                return;
            }
            // Remove the workers that have finished.
            while tasks.try_join_next().is_some() {}
        }
        drop((tasks, hosts));
        if !any_change(&mut leadership, &mut group_changes).await {
            return;
        }
    }
}

/// The groups that this node leads.
fn led_groups(node: &WebhookContext) -> impl Iterator<Item = Arc<LeaderService>> {
    let replicas = node.groups.replicas();
    replicas.filter(|it| it.group.leadership().borrow().leader == Some(node.config.id))
}

/// Waits for a change of any leader. Returns `false` if the cluster's own group has ended.
async fn any_change(leadership: &mut watch::Receiver<Leadership>, group_changes: &mut watch::Receiver<()>) -> bool {
    tokio::select! {
        biased;
        changed = leadership.changed() => changed.is_ok(),
        changed = group_changes.changed() => changed.is_ok(),
    }
}

/// Whether deliveries to a URL are paused, because this cluster was restored from a backup and the endpoint belongs to the
/// original. Also true while this node has applied no entry of the cluster's own group, and cannot tell.
fn is_paused(node: &WebhookContext, url: &str) -> bool {
    let cluster = node.groups.cluster();
    cluster.applied_index() == 0 || cluster.read(|state| state.access_keys().is_webhook_paused(url))
}

/// Whether this subscription comes from the queue file, which also confirms it. Unlike the subscription of a client, it
/// has no record of an address at which the service was called.
fn is_from_queue_file(node: &WebhookContext, service: &LeaderService, subscriber: &Subscriber, url: &str) -> bool {
    let file = node.config.setup.file.as_ref();
    let topic = &subscriber.topic;
    let definition = file.and_then(|it| it.topics.get(&topic.name));
    let has_no_caller = |state: &State| state.topics().called_at(topic, subscriber.id).is_none();
    definition.is_some_and(|it| it.subscribers.contains_key(url)) && service.group.read(has_no_caller)
}

/// Starts workers for new subscriptions, and stops those of deleted ones.
fn update_workers(node: &Arc<WebhookContext>, hosts: &Hosts, workers: &mut Workers, tasks: &mut JoinSet<()>) {
    let mut subscribers: Vec<(Arc<LeaderService>, Subscriber)> = Vec::new();
    // A new leader may not have applied a confirmation yet, and would ask for it again.
    let is_current = |it: &Arc<LeaderService>| it.group.status().applied_term == it.group.term();
    for service in led_groups(node).filter(is_current) {
        let with_service = |it| (service.clone(), it);
        service.group.read(|state| subscribers.extend(state.topics().webhooks().map(with_service)));
    }
    let mut previous_workers = std::mem::take(workers);
    for (service, subscriber) in subscribers {
        let Some(server) = &subscriber.http_endpoint else {
            continue;
        };
        if is_paused(node, server.url.unmasked())
            || !subscriber.is_confirmed() && is_from_queue_file(node, &service, &subscriber, server.url.unmasked())
        {
            continue;
        }
        let key = (subscriber.topic.clone(), subscriber.id);
        match previous_workers.remove(&key) {
            Some(known) if known.0 == server.confirmation => {
                workers.insert(key, known);
            }
            other => {
                if let Some((_, task)) = other {
                    task.abort();
                }
                let host = hosts.of(server.url.unmasked());
                let worker = Worker::new(node.clone(), service, host, &subscriber);
                workers.insert(key, (server.confirmation.clone(), tasks.spawn(worker.run())));
            }
        }
    }
    for ((topic, id), (_, task)) in previous_workers {
        task.abort();
        let ended = |state: &State| state.topics().ended(&topic, id);
        let ended = led_groups(node).find_map(|service| Some((service.group.read(ended)?, service)));
        if let Some((ended, service)) = ended
            && let Some(server) = &ended.http_endpoint
        {
            let worker = Worker::new(node.clone(), service, hosts.of(server.url.unmasked()), &ended);
            tasks.spawn(worker.notify_end(ended));
        }
    }
}
