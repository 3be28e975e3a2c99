//! Runs triggers in this process, and passes on what they report: to the terminal, and to the nodes.

use std::net::SocketAddr;
use std::num::NonZero;
use std::pin::pin;
use std::time::Duration;

use anyhow::anyhow;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_admin::functions::{FunctionState, title};
use zonemq_keys::{AccessKey, Secret};
use zonemq_trigger::{Mapping, Memory, Service, SqsError, StartError, Totals, Trigger};

use super::reports::{Poster, Reports};
use crate::client::operator::local_client;
use crate::failure::Failure;
use crate::http::{self, Client};
use crate::local::cluster::{ANY_KEY, Cluster, DataFolder};
use crate::local::{memory_limit, router};
use crate::terminal::output::print_error;

/// The time for open calls when a server stops. Docker kills a container after twice as long.
pub(super) const GRACE: Duration = Duration::from_secs(5);
/// The time in which the triggers of `MiniStack` release the messages of the calls that they abandon.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// How triggers reach a cluster: SQS for messages, and the nodes for reports.
#[derive(Clone)]
pub(crate) struct Connection {
    pub(super) sqs: Service,
    client: Client,
    /// The URL of each node, for reports.
    nodes: Vec<String>,
    /// The client that calls functions, if their server is the bridge to `MiniStack`.
    pub(super) caller: Option<reqwest::Client>,
}

impl Connection {
    /// Says that the cluster ends with its triggers, which lets them stop sooner.
    pub(crate) fn temporary(mut self) -> Connection {
        self.sqs.is_temporary = true;
        self
    }
}

/// SQS at the URLs of these nodes, with the key and the trust of this client.
pub(crate) fn connection(client: &Client, nodes: Vec<String>, region: &str) -> Result<Connection, Failure> {
    // Even where any key is accepted, the signature names the region.
    let any_key = || AccessKey { id: ANY_KEY.to_owned(), secret: Secret::new(ANY_KEY.to_owned()) };
    let sqs = Service {
        http: client.pool()?.clone(),
        endpoints: nodes.clone(),
        key: client.key().cloned().unwrap_or_else(any_key),
        region: region.to_owned(),
        is_temporary: false,
        now: http::now,
        memory: Memory::new(memory_limit::default_budget(NonZero::<u64>::MIN).batches_bytes()),
    };
    let client = client.clone();
    Ok(Connection { sqs, client, nodes, caller: None })
}

/// SQS of a local cluster: at `only_address` if it is given, or else at its regional address and then at each node.
pub(crate) fn local_connection(
    folder: &DataFolder,
    cluster: &Cluster,
    only_address: Option<SocketAddr>,
) -> Result<Connection, Failure> {
    let url = |address| http::url(address, "");
    let nodes = cluster.nodes.iter().map(|node| url(node.api)).collect();
    let mut local = connection(&local_client(folder), nodes, &cluster.service.region)?;
    local.sqs.memory = Memory::new(cluster.memory_budget()?.batches_bytes());
    if only_address.is_some() {
        local.sqs.endpoints.clear();
    }
    let first = only_address.or_else(|| router::running(folder, cluster));
    local.sqs.endpoints.splice(..0, first.map(url));
    Ok(local)
}

/// Triggers that can start.
pub(crate) struct Triggers {
    /// The triggers, each with the prefix of the lines that it prints.
    all: Vec<(String, Trigger)>,
    reports: watch::Sender<Reports>,
    poster: Poster,
    is_quiet: bool,
    is_of_ministack: bool,
}

/// Running triggers. They are cancelled if this is dropped.
pub(crate) struct Running {
    stop: watch::Sender<bool>,
    tasks: JoinSet<Totals>,
    /// Stops after the triggers, so that it posts their last calls.
    poster: (watch::Sender<bool>, JoinSet<()>),
    reports: watch::Sender<Reports>,
    is_of_ministack: bool,
}

/// The totals and the final states of triggers that have stopped.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The sum of all totals, except for triggers whose open calls were given up.
    pub(crate) totals: Totals,
    pub(crate) has_given_up_calls: bool,
    /// One sentence for each function that has failed.
    pub(crate) failures: Vec<String>,
    pub(crate) states: Vec<FunctionState>,
    /// The warnings that quiet triggers have not printed, one line each.
    pub(crate) unprinted_warnings: Vec<String>,
}

impl Outcome {
    pub(crate) fn and(mut self, other: Outcome) -> Outcome {
        self.totals += other.totals;
        self.has_given_up_calls |= other.has_given_up_calls;
        self.failures.extend(other.failures);
        self.states.extend(other.states);
        self.unprinted_warnings.extend(other.unprinted_warnings);
        self
    }
}

impl Triggers {
    /// Prepares a trigger for each mapping. Fails if a queue does not exist, or does not fit the settings. A function
    /// without a name is known by its URL.
    pub(crate) async fn check(
        mappings: impl IntoIterator<Item = (Option<String>, Mapping)>,
        connection: &Connection,
    ) -> Result<Triggers, Failure> {
        let service = &connection.sqs;
        let mut all = Vec::new();
        let mut functions = Vec::new();
        for (function, mapping) in mappings {
            let name = function.as_deref().map_or_else(|| mapping.queue.clone(), title);
            let function = function.unwrap_or_else(|| mapping.url.function_name());
            let caller = match &connection.caller {
                Some(caller) => caller.clone(),
                None => Client::trusting(&mapping.url.origin(), None)?.pool()?.clone(),
            };
            let trigger = Trigger::new(mapping, service.clone(), caller).await;
            let mut trigger = trigger.map_err(|error| match error {
                StartError::Queue(SqsError::Unavailable(..)) => anyhow!("{name}: {error}").into(),
                StartError::Queue(SqsError::NoQueue(_)) => Failure::Usage(format!(
                    "{error} in {}: create it first, or give its ARN if it is in another region",
                    service.region
                )),
                StartError::Queue(SqsError::Rejected(..)) => {
                    Failure::Usage(format!("{name}: {error} If the cluster requires signatures, add --cluster-key"))
                }
                StartError::Setting(_) => Failure::Usage(format!("{name}: {error}")),
            })?;
            if connection.caller.is_some() {
                trigger.trust_server();
            }
            functions.push((function, trigger.queue_arn().to_owned()));
            all.push((name, trigger));
        }
        let reports = watch::Sender::new(Reports::of(functions.into_iter()));
        let poster = Poster::new(connection.client.clone(), &connection.nodes, reports.clone());
        Ok(Triggers { all, reports, poster, is_quiet: false, is_of_ministack: connection.caller.is_some() })
    }

    /// Prints nothing if `is_quiet`, and leaves the warnings in the [`Outcome`].
    pub(crate) fn quiet_if(self, is_quiet: bool) -> Triggers {
        Triggers { is_quiet, ..self }
    }

    pub(crate) fn start(self) -> Running {
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        let mut poster = (watch::Sender::new(false), JoinSet::new());
        if !self.all.is_empty() {
            poster.1.spawn(self.poster.run(poster.0.subscribe()));
        }
        for (at, (name, trigger)) in self.all.into_iter().enumerate() {
            let stop = stop.subscribe();
            let (sender, mut notices) = mpsc::channel(1);
            let reports = self.reports.clone();
            let is_quiet = self.is_quiet;
            let passing_on = async move {
                while let Some(notice) = notices.recv().await {
                    reports.send_modify(|it| it.note(at, &notice));
                    if !is_quiet && notice.is_news() {
                        print_error!("{name}: {notice}");
                    } else if notice.is_warning() {
                        let line = format!("{name}: {notice}");
                        reports.send_modify(|it| it.unprinted_warnings.push(line));
                    }
                }
            };
            tasks.spawn(async { tokio::join!(trigger.run(stop, sender), passing_on).0 });
        }
        Running { stop, tasks, poster, reports: self.reports, is_of_ministack: self.is_of_ministack }
    }
}

impl Running {
    /// Stops receiving, and waits for the open calls until the `limit`.
    pub(crate) async fn stop(self, limit: impl Future<Output = ()>) -> Outcome {
        self.stop.send_replace(true);
        let mut tasks = pin!(self.tasks.join_all());
        let finished = tokio::select! {
            finished = &mut tasks => Some(finished),
            () = limit => None,
        };
        drop(self.stop);
        if finished.is_none() && self.is_of_ministack {
            let _ = tokio::time::timeout(RELEASE_TIMEOUT, tasks).await;
        }
        let (stop, poster) = self.poster;
        stop.send_replace(true);
        poster.join_all().await;
        for url in zonemq_trigger::busy_emulators() {
            print_error!(
                "warning: the emulator at {url} still works on a call, and exits if another process calls it meanwhile: \
                 restart it, or wait for the function"
            );
        }
        let mut totals = Totals::default();
        for trigger_totals in finished.iter().flatten() {
            totals += *trigger_totals;
        }
        let reports = self.reports.borrow();
        Outcome {
            totals,
            has_given_up_calls: finished.is_none(),
            failures: reports.summary(),
            states: reports.states(),
            unprinted_warnings: reports.unprinted_warnings.clone(),
        }
    }

    /// Like [`Self::stop`], with [`GRACE`] as the limit, for a server that is stopping.
    pub(crate) async fn stop_soon(self) -> Outcome {
        self.stop(tokio::time::sleep(GRACE)).await
    }
}
