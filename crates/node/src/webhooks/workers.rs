//! Manages the workers of all subscribed web servers while this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;
use zonemq_queue::ids::{SubscriptionId, TopicKey};
use zonemq_queue::state::State;
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::endpoint::Confirmation;
use zonemq_raft::Leadership;
use zonemq_world::World;

use super::hosts::Hosts;
use super::tls::Tls;
use super::worker::Worker;
use crate::node_state::NodeState;

/// Pause between checks for new subscriptions.
const PAUSE: Duration = Duration::from_millis(250);

/// By subscription and confirmation state: each new subscription of a server needs a new confirmation.
type Workers = BTreeMap<(TopicKey, SubscriptionId), (Confirmation, AbortHandle)>;

/// Runs until the group ends.
pub(crate) async fn run<W: World>(node: Arc<NodeState<W>>) {
    let mut leadership = node.groups.with_all_queues().group.leadership();
    let tls = Arc::new(Tls::default());
    let me = node.config.id;
    let leads = |now: &Leadership| now.leader == Some(me);
    while leadership.wait_for(leads).await.is_ok() {
        let hosts = Hosts::new(node.config.open_files, tls.clone());
        // Workers end when this is dropped.
        let mut tasks = JoinSet::new();
        let mut workers = Workers::new();
        while leads(&leadership.borrow()) {
            update_workers(&node, &hosts, &mut workers, &mut tasks);
            hosts.clean_up();
            tokio::select! {
                () = sleep(PAUSE) => {}
                changed = leadership.changed() => if changed.is_err() { return },
            }
            // Finished workers.
            while tasks.try_join_next().is_some() {}
        }
    }
}

/// Starts workers for new subscriptions, and stops those of deleted ones.
fn update_workers<W: World>(
    node: &Arc<NodeState<W>>,
    hosts: &Hosts,
    workers: &mut Workers,
    tasks: &mut JoinSet<()>,
) {
    let subscribers: Vec<Subscriber> = node
        .groups
        .with_all_queues()
        .group
        .read(|state| state.topics().webhooks().collect());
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
        let ended = node.groups.with_all_queues().group.read(ended);
        if let Some(ended) = ended
            && let Some(server) = &ended.web_server
        {
            let worker = Worker::new(node.clone(), hosts.of(&server.url), &ended);
            tasks.spawn(worker.notify_end(ended));
        }
    }
}
