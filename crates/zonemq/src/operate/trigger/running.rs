//! Runs triggers in this process, and prints what they report.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::anyhow;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_keys::{AccessKey, Secret};
use zonemq_trigger::{Mapping, Service, SqsError, StartError, Totals, Trigger};

use crate::client::operator::local_client;
use crate::failure::Failure;
use crate::http::{self, Client};
use crate::local::cluster::{ANY_KEY, Cluster, DataFolder};
use crate::local::router;
use crate::terminal::output::print_error;

/// The time for open calls when a server stops. Docker kills a container after twice as long.
const GRACE: Duration = Duration::from_secs(5);

/// SQS at these endpoints, with the key and the trust of this client.
pub(crate) fn service(
    client: &Client,
    endpoints: Vec<String>,
    region: &str,
) -> Result<Service, Failure> {
    // Even where any key is accepted, the signature names the region.
    let any_key = || AccessKey {
        id: ANY_KEY.to_owned(),
        secret: Secret::new(ANY_KEY.to_owned()),
    };
    Ok(Service {
        http: client.pool()?.clone(),
        endpoints,
        key: client.key().cloned().unwrap_or_else(any_key),
        region: region.to_owned(),
        now: http::now,
    })
}

/// SQS of a local cluster: at this `only` address, or else at its regional address and then at each node.
pub(crate) fn local_service(
    folder: &DataFolder,
    cluster: &Cluster,
    only: Option<SocketAddr>,
) -> Result<Service, Failure> {
    let nodes = cluster.nodes.iter().map(|node| node.api);
    let all = router::running(folder, cluster).into_iter().chain(nodes);
    let addresses = only.map_or_else(|| all.collect(), |it| vec![it]);
    let endpoints = addresses.into_iter().map(|it| http::url(it, ""));
    service(
        &local_client(folder),
        endpoints.collect(),
        &cluster.service.region,
    )
}

/// Triggers that can start, each with the name that begins its lines.
pub(crate) struct Triggers(Vec<(String, Trigger)>);

/// Triggers at work. They are cancelled if this is dropped.
pub(crate) struct Running {
    stop: watch::Sender<bool>,
    tasks: JoinSet<Totals>,
}

impl Triggers {
    /// Fails if a queue does not exist, or does not fit the settings.
    pub(crate) async fn check(
        mappings: impl IntoIterator<Item = (String, Mapping)>,
        service: &Service,
    ) -> Result<Triggers, Failure> {
        let mut triggers = Vec::new();
        for (name, mapping) in mappings {
            let caller = Client::trusting(&mapping.url.origin(), None)?
                .pool()?
                .clone();
            let trigger = Trigger::new(mapping, service.clone(), caller).await;
            let trigger = trigger.map_err(|error| match error {
                StartError::Queue(SqsError::Unavailable(..)) => anyhow!("{name}: {error}").into(),
                StartError::Queue(SqsError::NoQueue(_)) => Failure::Usage(format!(
                    "{error} in {}: create it first, or give its ARN if it is in another region",
                    service.region
                )),
                StartError::Queue(SqsError::Rejected(..)) => Failure::Usage(format!(
                    "{name}: {error} If the cluster requires signatures, add --cluster-key"
                )),
                StartError::Setting(_) => Failure::Usage(format!("{name}: {error}")),
            })?;
            triggers.push((name, trigger));
        }
        Ok(Triggers(triggers))
    }

    pub(crate) fn start(self) -> Running {
        let (stop, mut tasks) = (watch::Sender::new(false), JoinSet::new());
        for (name, trigger) in self.0 {
            let (stop, (sender, mut notices)) = (stop.subscribe(), mpsc::channel(1));
            let printing = async move {
                while let Some(notice) = notices.recv().await {
                    print_error!("{name}: {notice}");
                }
            };
            tasks.spawn(async { tokio::join!(trigger.run(stop, sender), printing).0 });
        }
        Running { stop, tasks }
    }
}

impl Running {
    /// Receives no more, and waits for the open calls. `None` if the `limit` comes first.
    pub(crate) async fn stop(self, limit: impl Future<Output = ()>) -> Option<Totals> {
        self.stop.send_replace(true);
        let each = tokio::select! {
            each = self.tasks.join_all() => Some(each),
            () = limit => None,
        };
        for url in zonemq_trigger::busy_emulators() {
            print_error!(
                "warning: the emulator at {url} still works on a call, and exits if another process calls it meanwhile: \
                 restart it, or wait for the function"
            );
        }
        let mut totals = Totals::default();
        for one in each? {
            totals += one;
        }
        Some(totals)
    }

    /// The same before a server stops, which waits for a few seconds at most.
    pub(crate) async fn stop_soon(self) -> Option<Totals> {
        self.stop(tokio::time::sleep(GRACE)).await
    }
}
