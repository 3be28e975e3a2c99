//! `zonemq bench`: measures the performance of the local cluster, or of any SQS server.

mod args;
mod progress;
mod table;

use anyhow::{Context, anyhow};
use zonemq_bench::{BenchError, EndReason, Endpoint, Results, plot};
use zonemq_workload::Credentials;
use zonemq_world::{Random, World, real::RealWorld};

pub(crate) use args::BenchArgs;

use crate::failure::Failure;
use crate::files::report_file;
use crate::http;
use crate::local::cluster::DataFolder;
use crate::terminal::output::{self, print_error, print_line};
use crate::terminal::stop_signal::StopSignal;
use progress::Display;

pub(crate) async fn run(args: BenchArgs) -> Result<(), Failure> {
    if let Some(file) = &args.plot {
        report_file::check_output(file, &args.tls.ca)?;
    }
    let (local, credentials) = if args.endpoints.is_empty() { living_nodes(&args)? } else { (Vec::new(), None) };
    // A unique name, so that parallel runs do not share queues.
    let run = format!("{:08x}", RealWorld::new().random().next_u64() >> 32);
    let mut options = args.options(local, run);
    options.trust = http::trust(&options.endpoints, args.tls.ca.as_deref())?;
    if let Some(Credentials { key, region, .. }) = credentials {
        options.credentials = zonemq_bench::Credentials { access_key: key.id, secret: Some(key.secret), region };
    }
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let mut display = Display::new(options.duration);
    let ran = zonemq_bench::run(&options, stop.received(), |progress| display.show(progress)).await;
    display.clear();
    let results = ran.map_err(failure)?;

    if let Some(file) = &args.plot {
        report_file::write(file, &plot::svg(&results))?;
    }
    if args.json {
        print_line!("{}", serde_json::to_string_pretty(&results)?);
    } else {
        output::text(&table::render(&results));
    }
    for queue in &results.left_behind {
        print_error!("the queue {queue} could not be deleted");
    }
    all_failed(&results)
}

/// The endpoints with their process ids, and the credentials to sign with.
type Target = (Vec<(Endpoint, u32)>, Option<Credentials>);

/// The running nodes of the local cluster, and the credentials that it requires.
fn living_nodes(args: &BenchArgs) -> Result<Target, Failure> {
    let (folder, cluster) = DataFolder::existing(&args.data.data)?;
    let living = folder.living(&cluster.nodes)?;
    if living.is_empty() {
        return Err(Failure::Usage(format!(
            "the cluster in {} is not running: start it with `zonemq up`, or name another server with \
             --endpoint",
            folder.path().display()
        )));
    }
    let nodes = living.into_iter().map(|(node, pid)| {
        let url = format!("http://{}", node.api);
        let endpoint = url.parse().context("a node has an invalid address")?;
        Ok((endpoint, pid.as_raw().unsigned_abs()))
    });
    let nodes = nodes.collect::<anyhow::Result<_>>()?;
    Ok((nodes, cluster.credentials(&folder)?))
}

fn failure(error: BenchError) -> Failure {
    match error {
        BenchError::Options(_) => Failure::Usage(error.to_string()),
        BenchError::Unreachable { .. }
        | BenchError::TooManyOpenFiles { .. }
        | BenchError::Refused { .. }
        | BenchError::NoSqs { .. }
        | BenchError::NotFilled { .. }
        | BenchError::StoppedEarly
        | BenchError::Threads(_) => Failure::Runtime(error.into()),
    }
}

/// Fails if no request succeeded.
fn all_failed(results: &Results) -> Result<(), Failure> {
    let nothing = results.operations().next().is_none() && results.empty_receives == 0;
    match &results.first_error {
        Some(error) if nothing && results.ended != EndReason::Interrupted => {
            Err(anyhow!("all requests failed, the first one with: {error}").into())
        }
        _ => Ok(()),
    }
}
