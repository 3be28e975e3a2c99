//! `zonemq wait`: returns when the application has finished its work, so that a test can check the result.

use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use serde::Deserialize;
use tokio::time::{Instant, sleep};
use zonemq_report::application::Ending;

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::copies::{self, CopyReport, State};
use crate::options::{ClusterArgs, DurationArg, queue_name};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The queues with messages come first, so one page shows whether there are any.
const PAGE: usize = 500;
/// The maximum number of reasons in the error.
const MAX_REASONS: usize = 10;

#[derive(Args, Debug)]
pub(crate) struct WaitArgs {
    /// Queues that must be empty [default: all but dead-letter queues]
    #[arg(value_name = "QUEUE", value_parser = queue_name)]
    queues: Vec<String>,
    /// How long nothing may happen. Raise it above the longest pause of your application, such as that between two polls of
    /// an outbox
    #[arg(long, value_name = "TIME", default_value = "1s")]
    quiet: DurationArg,
    /// Fail after this time
    #[arg(long, value_name = "TIME", default_value = "2m")]
    timeout: DurationArg,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Deserialize)]
struct Page {
    queues: Vec<Queue>,
}

#[derive(Deserialize)]
struct Queue {
    name: String,
    visible: u64,
    in_flight: u64,
    delayed: u64,
    #[serde(default)]
    dead_letter_sources: Vec<String>,
}

pub(crate) async fn run(args: WaitArgs) -> Result<(), Failure> {
    // An error in the options ends the command at once, and an outage of the cluster does not.
    View::of(&args.cluster).await?;
    let folder = DataFolder::named_by(&args.cluster.at).map(|(folder, _)| folder);
    let began = Instant::now();
    let (mut last_activity, mut quiet_since) = (0, began);
    loop {
        let mut reasons = match queues(&args.cluster).await {
            Ok(queues) => busy_queues(&queues, &args.queues)?,
            Err(why) => vec![format!("the queues are unknown: {why}")],
        };
        let copies = folder.as_ref().map_or_default(copies::read);
        reasons.extend(copies.iter().filter_map(busy_copy));
        // A message can come and go between two looks at its queue.
        let activity = copies.iter().map(|it| it.activity).sum();
        if std::mem::replace(&mut last_activity, activity) != activity || !reasons.is_empty() {
            quiet_since = Instant::now();
        } else if quiet_since.elapsed() >= args.quiet.0 {
            return Ok(());
        }
        if began.elapsed() >= args.timeout.0 {
            reasons.truncate(MAX_REASONS);
            let why =
                if reasons.is_empty() { format!("it was never quiet for {}", args.quiet) } else { reasons.join("; ") };
            return Err(anyhow!("the work has not ended within {}: {why}", args.timeout).into());
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn queues(cluster: &ClusterArgs) -> Result<Vec<Queue>, Failure> {
    let view = View::of(cluster).await?;
    let page = view.get_text(best_node(&view).await?, &format!("/admin/queues?limit={PAGE}")).await?;
    Ok(serde_json::from_str::<Page>(&page)?.queues)
}

/// A sentence for each awaited queue that has messages. Fails if a named queue does not exist.
fn busy_queues(queues: &[Queue], named: &[String]) -> Result<Vec<String>, Failure> {
    let is_missing = |name: &&String| queues.len() < PAGE && queues.iter().all(|it| it.name != **name);
    if let Some(name) = named.iter().find(is_missing) {
        return Err(Failure::Usage(format!("there is no queue {name}: `zonemq peek` lists the queues")));
    }
    let is_awaited =
        |it: &&Queue| if named.is_empty() { it.dead_letter_sources.is_empty() } else { named.contains(&it.name) };
    let busy = queues.iter().filter(is_awaited).filter(|it| it.visible + it.in_flight + it.delayed > 0);
    let sentences = busy.map(|Queue { name, visible, in_flight, delayed, .. }| {
        format!("{name} has {visible} available, {in_flight} in flight and {delayed} delayed")
    });
    Ok(sentences.collect())
}

/// Why a copy may still act. One that a fault has killed, or that keeps ending, is not waited for.
fn busy_copy(copy: &CopyReport) -> Option<String> {
    match copy.status.state {
        State::Starting | State::Restarting => Some(format!("{} is {}", copy.status.name, copy.status.state)),
        State::Running if copy.is_busy => Some(format!("{} is at work", copy.status.name)),
        State::Paused if copy.paused_work.as_ref().is_some_and(Ending::has_messages) => {
            Some(format!("{} is paused during its work", copy.status.name))
        }
        _ => None,
    }
}
