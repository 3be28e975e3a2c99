//! Calls functions with the messages of queues and topics. The crate `zonemq-trigger` does that for one function.
//!
//! 1. `zonemq trigger` has the settings of its function as options, and a queue file in its table `functions`
//!    (`setup/queue_file/functions.rs`). For a function behind a topic, the file gets a queue that is subscribed to the topic.
//! 2. Triggers run in the process of the command (`running.rs`): `trigger`, `up`, `test` or the image's. `with` runs them
//!    itself and not in its `up`, so that their requests take the same way as those of its command.
//! 3. `up --detach` leaves a process for them (`detached.rs`).
//! 4. The state of each function and its failed calls are posted to the nodes (`reports.rs`).
//! 5. The event source mappings of `MiniStack` come and go while a cluster runs, and so do their triggers (`mappings.rs`).

pub(crate) mod detached;
pub(crate) mod mappings;
mod reports;
pub(crate) mod running;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use serde_json::Value;
use zonemq_trigger::{Batching, FunctionUrl, Mapping, Source};

use self::running::{Connection, Triggers, connection, local_connection};
use crate::client::view::View;
use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::options::{ClusterArgs, account, queue_name, seconds};
use crate::terminal::output::{print_error, print_line};
use crate::terminal::stop_signal::StopSignal;

const ABOUT_THE_CALLS: &str = "\
It posts Lambda's event to the URL, deletes the messages that have succeeded, and prints a line for each failed batch. \
Failed messages return after their visibility timeout. Nothing is received while the URL does not answer. At Ctrl-C, open \
calls can finish.";

#[derive(Args, Debug)]
#[command(after_help = ABOUT_THE_CALLS)]
pub(crate) struct TriggerArgs {
    /// Name of the queue, or its ARN if it has another region or account
    #[arg(value_parser = queue)]
    queue: QueueArg,
    /// Where the function is called, usually `http://HOST:PORT/2015-03-31/functions/NAME/invocations`
    #[arg(long)]
    url: FunctionUrl,
    /// Most messages in one call: up to 10,000 with a window, and otherwise up to 10
    #[arg(long, value_name = "COUNT", default_value_t = Batching::default().size)]
    batch_size: usize,
    /// Seconds for which a batch waits for more messages, up to 300. Not for FIFO queues
    #[arg(long, value_name = "SECONDS", value_parser = seconds, default_value_t = 0)]
    window: u32,
    /// Keep only the messages that the response lists in batchItemFailures, as with ReportBatchItemFailures
    #[arg(long)]
    partial_failures: bool,
    /// Most calls at a time
    #[arg(long, value_name = "COUNT", default_value_t = 1)]
    concurrency: usize,
    /// Seconds after which a call has failed [default: the queue's visibility timeout, and at least 3]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    timeout: Option<u32>,
    /// The handler has no result, as in .NET, so an empty response of SAM is a success instead of a timeout
    #[arg(long)]
    returns_nothing: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Clone, Debug)]
struct QueueArg {
    name: String,
    region: Option<String>,
    owner: Option<String>,
}

fn queue(text: &str) -> Result<QueueArg, String> {
    let (name, region, owner) = match text.split(':').collect::<Vec<_>>()[..] {
        ["arn", _, "sqs", region, owner, name] => (name, Some(region.to_owned()), Some(account(owner)?)),
        [name] => (name, None, None),
        _ => return Err("expected the name or the ARN of a queue".to_owned()),
    };
    let name = queue_name(name)?;
    Ok(QueueArg { name, region, owner })
}

/// Runs until it is stopped.
pub(crate) async fn run(args: TriggerArgs) -> Result<(), Failure> {
    let QueueArg { name, region, owner } = args.queue;
    let mapping = Mapping {
        queue: name.clone(),
        owner,
        url: args.url.clone(),
        source: Source::Queue(Batching {
            size: args.batch_size,
            window: Duration::from_secs(args.window.into()),
            partial_failures: args.partial_failures,
        }),
        concurrency: args.concurrency,
        timeout: args.timeout.map(|it| Duration::from_secs(it.into())),
        returns_nothing: args.returns_nothing,
    };
    mapping.check().map_err(Failure::usage)?;
    let mut connection = connection_of(&args.cluster).await?;
    connection.sqs.region = region.unwrap_or(connection.sqs.region);
    let triggers = Triggers::check([(None, mapping)], &connection).await?;
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    print_line!("Calling {} with the messages of {name}. Stop it with Ctrl-C.", args.url);
    let running = triggers.start();
    stop.received().await;
    print_error!("stopping after the open calls. A second Ctrl-C ends them at once");
    let outcome = running.stop(stop.received()).await;
    if outcome.has_given_up_calls {
        return Err(anyhow!("the messages of the open calls return after their visibility timeout").into());
    }
    print_line!("Deliveries of messages: {} succeeded, {} failed.", outcome.totals.succeeded, outcome.totals.failed);
    Ok(())
}

/// The regional address of `zonemq with`, whose router is known only to the command's environment.
fn address_under_with(cluster: &Cluster) -> Option<SocketAddr> {
    let url = std::env::var("AWS_ENDPOINT_URL_SQS").ok()?;
    let address: SocketAddr = url.split_once("://")?.1.parse().ok()?;
    let is_started_by_with = cluster.temporary && !cluster.audience.is_test_server();
    (is_started_by_with && address != cluster.first_address()).then_some(address)
}

/// The node at `--endpoint` is asked first, and the other nodes after it has failed.
async fn connection_of(args: &ClusterArgs) -> Result<Connection, Failure> {
    if args.at.endpoint.is_none() {
        let (folder, cluster) = DataFolder::existing(&args.at.data.data)?;
        if folder.living(&cluster.nodes)?.is_empty() {
            return Err(anyhow!("no node of the cluster is running: start it with `zonemq up`").into());
        }
        return local_connection(&folder, &cluster, address_under_with(&cluster));
    }
    let view = View::of(args).await?;
    let named = view.named().context("the node is not a member of its cluster")?;
    let status: Value = serde_json::from_str(&view.get_text(named, "/admin/status").await?)?;
    let others = view.nodes.iter().filter(|it| it.id != named.id);
    let endpoints = std::iter::once(named).chain(others).map(|it| it.url(""));
    let region = status["region"].as_str().unwrap_or("us-east-1");
    connection(&view.client, endpoints.collect(), region)
}
