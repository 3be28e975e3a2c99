//! Manages the workers of the web servers that are subscribed to topics of the groups that this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;
use zonemq_queue::ids::{SubscriptionId, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::endpoint::Confirmation;
use zonemq_raft::{Group, Leadership};
use zonemq_world::World;

use super::hosts::Hosts;
use super::tls::Tls;
use super::worker::Worker;
use crate::node_state::NodeState;

/// Pause between checks for new subscriptions.
const PAUSE: Duration = Duration::from_millis(250);

/// By subscription and confirmation state: each new subscription of a server needs a new confirmation.
type Workers = BTreeMap<(TopicKey, SubscriptionId), (Confirmation, AbortHandle)>;

/// Runs until a group ends.
pub(crate) async fn run<W: World>(node: Arc<NodeState<W>>) {
    let groups = node.groups.with_queues();
    let mut leaderships: Vec<_> = groups.map(|it| it.group.leadership()).collect();
    let tls = Arc::new(Tls::default());
    loop {
        let hosts = Hosts::new(node.config.open_files, tls.clone());
        // Workers end when this is dropped.
        let mut tasks = JoinSet::new();
        let mut workers = Workers::new();
        while led(&node).next().is_some() {
            update_workers(&node, &hosts, &mut workers, &mut tasks);
            hosts.clean_up();
            if let Ok(false) = timeout(PAUSE, any_change(&mut leaderships)).await {
                return;
            }
            // Finished workers.
            while tasks.try_join_next().is_some() {}
        }
        drop((tasks, hosts));
        if !any_change(&mut leaderships).await {
            return;
        }
    }
}

/// The groups with topics that this node leads.
fn led<W: World>(node: &NodeState<W>) -> impl Iterator<Item = &Arc<Group>> {
    let groups = node.groups.with_queues().map(|service| &service.group);
    groups.filter(|group| group.leadership().borrow().leader == Some(node.config.id))
}

/// Waits for a change of any leader. Returns `false` if a group has ended.
async fn any_change(leaderships: &mut [watch::Receiver<Leadership>]) -> bool {
    let changes = leaderships.iter_mut().map(|it| Box::pin(it.changed()));
    select_all(changes).await.0.is_ok()
}

/// Starts workers for new subscriptions, and stops those of deleted ones.
fn update_workers<W: World>(
    node: &Arc<NodeState<W>>,
    hosts: &Hosts,
    workers: &mut Workers,
    tasks: &mut JoinSet<()>,
) {
    let mut subscribers: Vec<Subscriber> = Vec::new();
    for group in led(node) {
        group.read(|state| subscribers.extend(state.topics().webhooks()));
    }
    let mut before = std::mem::take(workers);
    for subscriber in subscribers {
        let Some(server) = &subscriber.web_server else {
            continue;
        };
        let key = (subscriber.topic.clone(), subscriber.id);
        match before.remove(&key) {
            Some(known) if known.0 == server.confirmation => {
                workers.insert(key, known);
            }
            other => {
                if let Some((_, task)) = other {
                    task.abort();
                }
                let host = hosts.of(&server.url);
                let worker = Worker::new(node.clone(), host, &subscriber);
                workers.insert(
                    key,
                    (server.confirmation.clone(), tasks.spawn(worker.run())),
                );
            }
        }
    }
    for ((topic, id), (_, task)) in before {
        task.abort();
        let ended = |state: &State| state.topics().ended(&topic, id);
        let ended = led(node).find_map(|group| group.read(ended));
        if let Some(ended) = ended
            && let Some(server) = &ended.web_server
        {
            let worker = Worker::new(node.clone(), hosts.of(&server.url), &ended);
            tasks.spawn(worker.notify_end(ended));
        }
    }
}
