//! The client of a lesson on its simulated host, and its requests as part of a recording.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use zonemq_admin::requests::MemberChange;
use zonemq_lessons::{Action, ClientNotes, Queue};
use zonemq_operator::AdminRequest;
use zonemq_workload::{CallError, Contacts, LessonClient, Names, Recorder, Stopwatch};

use crate::cluster::Cluster;
use crate::cluster::admin_client;
use crate::world::{self, SimNetwork};

/// The timeout of a membership change. It is longer than a node tries to reach a majority.
const CHANGE_WITHIN: Duration = Duration::from_secs(10);

/// A task for the client.
pub(super) enum Task {
    Connect(SocketAddr),
    Create(Vec<Queue>, SocketAddr),
    Perform(Action, Contacts),
    /// A request of the operator for a membership change.
    Change(SocketAddr, MemberChange),
    Drain(Contacts),
}

/// A task, and where to report the client's notes and the result.
pub(super) type Order = (Task, oneshot::Sender<(ClientNotes, Result<(), CallError>)>);

/// Starts the client. Returns the channel for its tasks, and its history.
pub(super) fn start(cluster: &mut Cluster) -> anyhow::Result<(mpsc::UnboundedSender<Order>, Recorder)> {
    let (orders, mut waiting) = mpsc::unbounded_channel::<Order>();
    let host = cluster.clients().first().context("no host for clients")?;
    let name = host.name.clone();
    let network = SimNetwork::new(&cluster.fabric, host.ip);
    let stopwatch = Stopwatch::new(world::elapsed);
    let mut client = LessonClient::new(network.clone(), cluster.credentials.clone(), Names::default(), stopwatch);
    let history = client.history.clone();
    cluster.sim.client(name, async move {
        while let Some((task, done)) = waiting.recv().await {
            let result = match task {
                Task::Connect(at) => client.connect(at).await,
                Task::Create(queues, at) => client.create_queues(&queues, at).await,
                Task::Perform(act, contacts) => client.perform(&act, contacts).await,
                Task::Drain(contacts) => client.drain(contacts).await,
                Task::Change(at, change) => {
                    let request = AdminRequest::change_members(&change);
                    let changed = timeout(CHANGE_WITHIN, admin_client::send(&network, at, &request)).await;
                    changed
                        .unwrap_or_else(|_| Err(anyhow!("the leader does not answer")))
                        .map(drop)
                        .map_err(|error| CallError::Failed(error.to_string()))
                }
            };
            // Nobody waits any more after a timeout.
            let _ = done.send((client.notes.clone(), result));
        }
        // Otherwise, the simulation would end with the client.
        std::future::pending().await
    });
    Ok((orders, history))
}

/// The requests that were made since `before`, for a recording that begins at `start`.
pub(super) fn requests(before: &ClientNotes, mut now: ClientNotes, start: Duration) -> ClientNotes {
    now.sent.drain(..before.sent.len());
    now.asked.drain(..before.asked.len());
    now.changes.drain(..before.changes.len());
    let times = now
        .sent
        .iter_mut()
        .flat_map(|it| [&mut it.began, &mut it.ended])
        .chain(now.asked.iter_mut().flat_map(|it| [&mut it.began, &mut it.ended]))
        .chain(now.changes.iter_mut().map(|it| &mut it.ended));
    for time in times {
        *time = time.saturating_sub(start);
    }
    now
}
