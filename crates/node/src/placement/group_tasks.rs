//! Starts the background tasks for the queues of one group.

use std::sync::Arc;

use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use zonemq_queue::time::Millis;
use zonemq_raft::EntryEvents;
use zonemq_world::{AnyWorld, Clock, World};

use crate::cluster_query::history_exchange;
use crate::leader::service::LeaderService;
use crate::leader::{expirations, message_moves};
use crate::queue_readings;
use crate::routing::channel_delivery;
use crate::routing::dispatcher::Dispatcher;
use crate::spread::busy_queues;

/// The capacity of the channel that carries the events of applied entries to the group's service.
pub(crate) const WAITING_EVENTS: usize = 1024;

/// Spawns the tasks of one replica into `tasks`. `events` delivers the events of the entries that the replica applies.
pub(crate) fn start(
    world: &AnyWorld,
    dispatcher: &Dispatcher,
    service: &Arc<LeaderService>,
    events: mpsc::Receiver<EntryEvents>,
    tasks: &mut JoinSet<()>,
) {
    let me = dispatcher.me;
    tasks.spawn(service.clone().wake_receivers(me, events));
    tasks.spawn(note_terms(me, world.clone(), service.clone()));
    service.begin_history();
    let has_led = Arc::new(Notify::new());
    tasks.spawn(queue_readings::keep_history(service.clone(), has_led.clone()));
    tasks.spawn(history_exchange::run(dispatcher.peers.clone(), service.clone(), has_led));
    let ticks = dispatcher.peers.ticks();
    tasks.spawn(message_moves::run(me, ticks, service.clone()));
    tasks.spawn(expirations::run(me, ticks, service.clone()));
    tasks.spawn(channel_delivery::run(dispatcher.clone(), service.clone()));
    tasks.spawn(busy_queues::run(dispatcher.clone(), service.clone()));
}

/// Records the leader of each term, until the group ends.
async fn note_terms(me: u64, world: AnyWorld, service: Arc<LeaderService>) {
    let mut leadership = service.group.leadership();
    // If another node is known as the leader at the start, that comes from the disk, which does not say when its term
    // began. So that term is not recorded.
    let stored = Some(*leadership.borrow()).filter(|it| it.leader.is_some_and(|it| it != me));
    loop {
        let known = *leadership.borrow_and_update();
        if stored.is_none_or(|it| it.term != known.term) {
            service.statistics.terms.note(me, known, Millis(world.clock().now_millis()));
        }
        if leadership.changed().await.is_err() {
            return;
        }
    }
}
