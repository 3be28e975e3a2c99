//! The other emulator while `up` runs: `MiniStack` with the triggers of its functions, or one at a URL.

use std::process::ExitStatus;
use std::time::Duration;

use ::http::StatusCode;
use anyhow::{Context, anyhow};
use serde::de::IgnoredAny;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use zonemq_ministack::how_to_install;

use crate::failure::Failure;
use crate::http::{self, Client};
use crate::local::bridge::Bridge;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::launch::Lifetime;
use crate::local::ministack;
use crate::operate::trigger::mappings::Mappings;
use crate::operate::trigger::running::local_connection;
use crate::options::Auth;
use crate::options::service::ServiceArgs;
use crate::terminal::output::{error_text, print_error};

/// A container of another emulator can take minutes to start.
const EMULATOR_TIMEOUT: Duration = Duration::from_mins(10);
const REPORT_WAIT_AFTER: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const QUEUES_ONLY_ADVICE: &str = "`--other-services none` starts the queues alone";

/// Fails if `MiniStack` is missing, has another version, or must not run with these settings.
pub(super) async fn check(service: &ServiceArgs, is_temporary: bool) -> Result<(), Failure> {
    if service.auth == Some(Auth::On) {
        return Err(Failure::Usage(format!(
            "MiniStack cannot run while clients must sign, as with --auth on or `up --listen`: it checks no signatures, so \
             each of its callers could use all queues. Add --auth off to accept that. {QUEUES_ONLY_ADVICE}"
        )));
    }
    // The bridge checks the version too, but by then the nodes have run, and may have switched stored data to newer rules.
    // A temporary cluster has no such data, so it saves the time.
    let python = ministack::python().map_err(|why| with_advice(why, is_temporary))?;
    if !is_temporary {
        python.check_version().await.map_err(|why| with_advice(why.into(), is_temporary))?;
    }
    Ok(())
}

/// Adds advice to a failure of `MiniStack`: a cluster that keeps its data can start its queues alone.
fn with_advice(failure: Failure, is_temporary: bool) -> Failure {
    match failure {
        _ if is_temporary => failure,
        Failure::Usage(why) => Failure::Usage(format!("{why}. {QUEUES_ONLY_ADVICE}")),
        other => anyhow!("{other}. {QUEUES_ONLY_ADVICE}").into(),
    }
}

/// The process of `MiniStack` and its triggers. Without `MiniStack`, all methods do nothing.
pub(super) struct OtherServices {
    folder: DataFolder,
    lifetime: Lifetime,
    is_temporary: bool,
    /// The task that waits for the process. The set is empty if none runs.
    process: JoinSet<Result<ExitStatus, zonemq_ministack::Error>>,
    mappings: Option<Mappings>,
}

impl OtherServices {
    /// Starts `MiniStack` before the nodes, which need its address.
    pub(super) fn start(
        folder: &DataFolder,
        cluster: &mut Cluster,
        lifetime: Lifetime,
    ) -> Result<OtherServices, Failure> {
        let mut others = OtherServices {
            folder: folder.clone(),
            lifetime,
            is_temporary: cluster.temporary,
            process: JoinSet::new(),
            mappings: None,
        };
        let launch = ministack::prepare(folder, cluster, lifetime);
        match launch.map_err(|why| with_advice(why, cluster.temporary))? {
            Some(launch) => drop(others.process.spawn(launch.run())),
            None if folder.ministack().has_state() => {
                print_error!("MiniStack does not run, and its state is kept for `--other-services ministack`");
            }
            None => {}
        }
        Ok(others)
    }

    /// Waits until `MiniStack` answers, and starts the triggers, for which init scripts may wait.
    pub(super) async fn until_ready(&mut self, cluster: &Cluster) -> Result<(), Failure> {
        let bridge = Bridge::of(&self.folder, cluster)?;
        let Some(bridge) = bridge.filter(|_| !cluster.other_services.other_services_on_demand) else {
            return Ok(());
        };
        let failure = match bridge.call::<IgnoredAny>("ready", &()).await {
            Ok(_) => {
                let connection = local_connection(&self.folder, cluster, None)?;
                self.mappings = Some(Mappings::follow(Some(bridge), &connection, false));
                return Ok(());
            }
            Err(error) if error.downcast_ref().is_some_and(reqwest::Error::is_timeout) => {
                error.context("MiniStack did not start").into()
            }
            Err(_) => self.start_failure().await,
        };
        Err(with_advice(failure, self.is_temporary))
    }

    async fn start_failure(&mut self) -> Failure {
        let ended = self.ended().await;
        if self.lifetime == Lifetime::Detached {
            // A detached process has printed the reason only to its log.
            error_text(&std::fs::read_to_string(self.folder.ministack().log()).unwrap_or_default());
        }
        match ended {
            Ok(status) if status.code() == Some(Failure::USAGE.into()) => Failure::usage("MiniStack did not start"),
            Ok(status) => anyhow!("MiniStack did not start ({status}). {}", how_to_install()).into(),
            Err(error) => error.context("MiniStack did not start").into(),
        }
    }

    /// Waits until the process of `MiniStack` ends. Never returns if there is none.
    async fn ended(&mut self) -> anyhow::Result<ExitStatus> {
        match self.process.join_next().await {
            Some(ended) => Ok(ended.context("cannot wait for MiniStack")??),
            None => std::future::pending().await,
        }
    }

    /// Returns when `MiniStack` ends, but only in a server for tests, which must then stop. Other clusters only print
    /// the failure: `up` goes on, and `with` stops the cluster itself after its command.
    pub(super) async fn failed(&mut self, cluster: &Cluster) -> Failure {
        let how = self.ended().await.map_or_else(|error| format!("{error:#}"), |it| it.to_string());
        let failure = anyhow!("MiniStack has ended ({how})");
        if cluster.audience.is_test_server() {
            return failure.into();
        } else if cluster.temporary {
            print_error!("{failure}");
        } else {
            print_error!("{failure}. The queues go on, and the next `zonemq up` starts it again");
        }
        std::future::pending().await
    }

    pub(super) async fn stop_triggers(&mut self) {
        if let Some(mappings) = self.mappings.take() {
            mappings.stop_soon().await;
        }
    }

    /// Stops the triggers and `MiniStack`. Call this while the nodes still run, since they take its last events. Fails
    /// if `MiniStack` has lost something.
    pub(super) async fn stop(&mut self) -> anyhow::Result<()> {
        self.stop_triggers().await;
        let is_saving = !self.is_temporary && ministack::is_running(&self.folder)?;
        if is_saving {
            ministack::stop(&self.folder).await?;
        }
        self.process.shutdown().await;
        if is_saving {
            self.folder.ministack().check_stop()?;
        }
        Ok(())
    }
}

/// Waits until the emulator at a URL responds, so that init scripts can call it.
pub(super) async fn until_emulator_responds(cluster: &Cluster) -> Result<(), Failure> {
    let others = &cluster.other_services;
    let Some(address) = others.other_services.as_ref().filter(|_| !others.other_services_bridged) else {
        return Ok(());
    };
    let client = Client::default().with_timeout(REPORT_WAIT_AFTER);
    let url = http::url(address, "/_localstack/health");
    let began = Instant::now();
    let mut is_reported = false;
    // An emulator without this path answers with a client error, or takes it for a bucket.
    while !client.get(&url).await.is_ok_and(|it| it.status != StatusCode::SERVICE_UNAVAILABLE) {
        if began.elapsed() > EMULATOR_TIMEOUT {
            return Err(anyhow!("the emulator at {address} does not respond, so the init scripts cannot run").into());
        } else if began.elapsed() > REPORT_WAIT_AFTER && !std::mem::replace(&mut is_reported, true) {
            print_error!("the init scripts wait for the emulator at {address}");
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
