//! `zonemq scale` turns queue groups on in a running cluster, and `zonemq spread` spreads one queue over them.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use clap::Args;
use zonemq_admin::refusals::RefusalCode;
use zonemq_admin::requests::ScaleRequest;
use zonemq_admin::responses::{DEFAULT_QUEUE_GROUPS, Scale, SpreadQueue};
use zonemq_node::Spreading;
use zonemq_operator::{AdminRequest, CallError, Transport};

use crate::client::operator_request::parsed;
use crate::client::status::ask_all;
use crate::client::status::scale::spreading_rule;
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::{ClusterArgs, account, queue_groups, queue_name};
use crate::terminal::confirmation::confirm;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::paragraph::for_terminal;

/// How long a command waits for the next step of its change. The first group needs about 20 syncs until it has a leader.
const STEP_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Args, Debug)]
pub(crate) struct ScaleArgs {
    /// Number of queue groups, which cannot be changed later [default: 12, which is enough for 18 nodes]
    #[arg(long, value_name = "COUNT", value_parser = queue_groups())]
    queue_groups: Option<u32>,
    /// Which eligible queues get a partition in every queue group: `busy` ones once there are six nodes, `all`, or
    /// none
    #[arg(long, value_name = "BUSY|ALL|ON-REQUEST", default_value_t = Spreading::Busy)]
    spread_queues: Spreading,
    /// Do not ask before the groups are created
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Args, Debug)]
#[command(
    after_help = "The queue stays spread until it is deleted. Its counts and changes then need all queue groups."
)]
pub(crate) struct SpreadArgs {
    /// Name of a standard queue, or of a high-throughput FIFO queue
    #[arg(value_parser = queue_name)]
    queue: String,
    /// Region of the queue, if there are several with this name
    #[arg(long, value_parser = queue_name)]
    region: Option<String>,
    /// Account of the queue, if there are several with this name
    #[arg(long, value_parser = account)]
    account: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn scale(args: ScaleArgs) -> Result<(), Failure> {
    args.cluster.announce().await?;
    if !args.yes && ask_all(&View::of(&args.cluster).await?).await?.queue_groups.is_empty() {
        let count = args.queue_groups.unwrap_or(DEFAULT_QUEUE_GROUPS);
        print_line!(
            "{}",
            for_terminal(&format!(
                "The cluster gets {count} queue groups. This cannot be undone, and their number cannot be changed. With more \
             than three nodes, a backup then needs several of them. Clients continue meanwhile."
            ))
        );
        if !confirm()? {
            return Err(anyhow!("nothing was changed").into());
        }
    }
    let request =
        AdminRequest::scale(ScaleRequest { queue_groups: args.queue_groups, spread_queues: Some(args.spread_queues) });
    let answer = until_done(&args.cluster, &request).await?;
    let scale: Scale = parsed(&answer)?;
    let rule = spreading_rule(scale.spread_queues, scale.is_large);
    print_line!("{}", for_terminal(&format!("The cluster has {} queue groups. {rule}", scale.queue_groups)));
    Ok(())
}

pub(crate) async fn spread(args: SpreadArgs) -> Result<(), Failure> {
    args.cluster.announce().await?;
    let request = AdminRequest::spread(&args.queue, args.region.as_deref(), args.account.as_deref());
    let answer = until_done(&args.cluster, &request).await?;
    let SpreadQueue { queue, groups } = parsed(&answer)?;
    print_line!("{queue} has a partition in each of {} groups. `zonemq status` shows their nodes.", groups.len());
    Ok(())
}

/// Sends a request again for as long as the change that it has begun makes progress, and prints each step.
async fn until_done(cluster: &ClusterArgs, request: &AdminRequest) -> Result<String, Failure> {
    let mut transport = cluster.transport()?;
    let mut steps = BTreeSet::new();
    let mut progressed = Instant::now();
    loop {
        let step = match transport.send(request).await? {
            Ok(answer) => return Ok(answer),
            Err(refused) if refused.code == Some(RefusalCode::InProgress) => refused.sentence,
            Err(refused) => return Err(CallError::<Failure>::Refused(refused).into()),
        };
        // A step that was seen before is no progress, so groups that keep losing their leaders end the wait too.
        if steps.insert(step.clone()) {
            print_error!("waiting: {step}");
            progressed = Instant::now();
        } else if progressed.elapsed() > STEP_TIMEOUT {
            let seconds = STEP_TIMEOUT.as_secs();
            return Err(anyhow!(
                "no progress for {seconds} s: {step}. The change continues by itself: see `zonemq status`"
            )
            .into());
        }
    }
}
