//! Runs a trigger for each event source mapping that `MiniStack` has for a queue. The bridge also lists the queue with the
//! asynchronous calls of a function as such a mapping, and each pipe that reads a queue.
//!
//! A long poll names the mappings that are served, and returns when others are enabled. The bridge holds back its response
//! to a client that disables a mapping until a poll no longer names it. So a mapping must be named for as long as its
//! trigger can still receive.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};
use zonemq_admin::functions::title;
use zonemq_trigger::{Batching, Mapping, Source};

use super::running::{Connection, GRACE, Outcome, Triggers};
use crate::failure::Failure;
use crate::local::bridge::{self, Bridge};
use crate::terminal::output::print_error;

/// The time within which a stopped trigger ends its open receive, a long poll of one second. Its calls can take longer.
const RECEIVE_ENDS_IN: Duration = Duration::from_millis(1500);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// A missing queue is reported only after this time, because a reset deletes queues shortly before their mappings.
const REPORT_AFTER: Duration = Duration::from_secs(3);

/// An enabled mapping, as the bridge describes it. Times are in seconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct EnabledMapping {
    /// This field must come first, so that mappings are sorted as the bridge sorts them.
    id: String,
    function: String,
    account: String,
    region: String,
    queue: String,
    batch_size: usize,
    window: u64,
    partial_failures: bool,
    concurrency: usize,
}

/// The triggers of `MiniStack`. They stop if this is dropped.
pub(crate) struct Mappings {
    stop: watch::Sender<bool>,
    has_ended: watch::Receiver<bool>,
    task: Option<JoinHandle<Outcome>>,
}

/// Starts and stops triggers as the bridge's mappings change. All triggers share its fields.
#[derive(Clone)]
struct Supervisor {
    bridge: Bridge,
    connection: Connection,
    is_quiet: bool,
    stop: watch::Receiver<bool>,
}

impl Mappings {
    /// Starts and stops triggers as the bridge's mappings change. Prints nothing if `is_quiet`, and does nothing
    /// without a bridge.
    pub(crate) fn follow(bridge: Option<Bridge>, connection: &Connection, is_quiet: bool) -> Mappings {
        let stop = watch::Sender::new(false);
        let (ended, has_ended) = watch::channel(false);
        let task = bridge.map(|bridge| {
            let mut connection = connection.clone();
            connection.caller = Some(bridge.http.clone());
            let supervisor = Supervisor { bridge, connection, is_quiet, stop: stop.subscribe() };
            tokio::spawn(supervisor.run(ended))
        });
        Mappings { stop, has_ended, task }
    }

    /// Returns when `MiniStack` has ended, and never if there is none.
    pub(crate) async fn ministack_ended(&self) {
        if self.has_ended.clone().wait_for(|it| *it).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Stops receiving, and waits a few seconds for the open calls.
    pub(crate) async fn stop_soon(self) -> Outcome {
        self.stop.send_replace(true);
        match self.task {
            Some(task) => task.await.unwrap_or_default(),
            None => Outcome::default(),
        }
    }
}

impl Supervisor {
    async fn run(self, ended: watch::Sender<bool>) -> Outcome {
        // A trigger stops when the sender of its mapping is dropped.
        let mut served: BTreeMap<EnabledMapping, (oneshot::Sender<()>, JoinHandle<Outcome>)> = BTreeMap::new();
        let mut outcome = Outcome::default();
        let mut stopping = Vec::new();
        loop {
            let named: Vec<&EnabledMapping> = served.keys().collect();
            let enabled: Vec<EnabledMapping> = tokio::select! {
                () = self.stopped() => break,
                enabled = self.bridge.call("mappings", &named) => match enabled {
                    Ok(enabled) => enabled,
                    Err(error) if bridge::has_ended(&error) => {
                        ended.send_replace(true);
                        break;
                    }
                    Err(_) => {
                        sleep(RETRY_PAUSE).await;
                        continue;
                    }
                },
            };
            let gone = served.extract_if(.., |it, _| !enabled.contains(it));
            let (gone, deadline): (Vec<_>, _) =
                (gone.map(|(_, (_, task))| task).collect(), Instant::now() + RECEIVE_ENDS_IN);
            for mut task in gone {
                match timeout_at(deadline, &mut task).await {
                    Ok(ended_with) => outcome = outcome.and(ended_with.unwrap_or_default()),
                    Err(_) => stopping.push(task),
                }
            }
            for mapping in enabled {
                served.entry(mapping).or_insert_with_key(|mapping| {
                    let (keep, removed) = oneshot::channel();
                    (keep, tokio::spawn(self.clone().serve(mapping.clone(), removed)))
                });
            }
        }
        stopping.extend(served.into_values().map(|(_, task)| task));
        for task in stopping {
            outcome = outcome.and(task.await.unwrap_or_default());
        }
        outcome
    }

    async fn stopped(&self) {
        // An error means that the sender is gone, which stops the triggers too.
        let _ = self.stop.clone().wait_for(|it| *it).await;
    }

    /// Runs the trigger of one mapping, as soon as its queue exists.
    async fn serve(self, mapping: EnabledMapping, mut removed: oneshot::Receiver<()>) -> Outcome {
        let triggers = tokio::select! {
            triggers = self.wait_until_ready(&mapping) => triggers,
            _ = &mut removed => return Outcome::default(),
        };
        let running = triggers.quiet_if(self.is_quiet).start();
        let _ = removed.await;
        // The calls of a mapping that is removed may take their time, unless the cluster stops.
        running
            .stop(async {
                self.stopped().await;
                sleep(GRACE).await;
            })
            .await
    }

    async fn wait_until_ready(&self, mapping: &EnabledMapping) -> Triggers {
        let mut report_at = (!self.is_quiet).then_some(Instant::now() + REPORT_AFTER);
        loop {
            match self.check(mapping).await {
                Ok(triggers) => return triggers,
                Err(why) if report_at.take_if(|at| *at <= Instant::now()).is_some() => {
                    print_error!("{}: paused, because {why}", title(&mapping.function));
                }
                Err(_) => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn check(&self, enabled: &EnabledMapping) -> Result<Triggers, Failure> {
        let url = self.bridge.url(&format!("mapping/{}", enabled.id));
        let mapping = Mapping {
            queue: enabled.queue.clone(),
            owner: Some(enabled.account.clone()),
            url: url.parse().map_err(Failure::usage)?,
            source: Source::Queue(Batching {
                size: enabled.batch_size,
                window: Duration::from_secs(enabled.window),
                partial_failures: enabled.partial_failures,
            }),
            concurrency: enabled.concurrency,
            timeout: None,
            returns_nothing: false,
        };
        let mut connection = self.connection.clone();
        connection.sqs.region.clone_from(&enabled.region);
        Triggers::check([(Some(enabled.function.clone()), mapping)], &connection).await
    }
}
