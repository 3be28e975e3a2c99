//! `zonemq policy explain`: shows whether a request is allowed, and which statement decides.

use std::net::IpAddr;

use clap::{Args, Subcommand};
use serde_json::json;
use zonemq_admin::requests::PolicyQuestion;
use zonemq_admin::responses::Status;
use zonemq_operator::AdminRequest;

use crate::client::operator_request::{ask, parsed};
use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::options::{ClusterArgs, account};
use crate::terminal::output::{print_error, print_line};

/// Subcommands of `zonemq policy`.
#[derive(Args, Debug)]
pub(crate) struct PolicyArgs {
    #[command(subcommand)]
    command: PolicyCommand,
}

#[derive(Debug, Subcommand)]
enum PolicyCommand {
    /// Show whether a request is allowed, and which statement of the policy decides
    Explain(ExplainArgs),
}

#[derive(Args, Debug)]
struct ExplainArgs {
    /// Name of the queue
    queue: String,
    /// Operation as policies name it, for example `SendMessage`
    action: String,
    /// User of the access key, as `zonemq keys list` shows it [default: a request without a signature]
    #[arg(long)]
    user: Option<String>,
    /// Account of the caller
    #[arg(long, default_value = "000000000000", value_parser = account)]
    account: String,
    /// IP address of the caller
    #[arg(long, value_name = "ADDRESS")]
    address: Option<IpAddr>,
    /// The caller uses TLS
    #[arg(long)]
    tls: bool,
    /// Account of the queue [default: that of a local cluster, or 000000000000]
    #[arg(long, value_parser = account)]
    queue_account: Option<String>,
    /// Region of the queue [default: that of the cluster]
    #[arg(long)]
    region: Option<String>,
    #[command(flatten)]
    operator: ClusterArgs,
}

pub(crate) async fn run(args: PolicyArgs) -> Result<(), Failure> {
    let PolicyCommand::Explain(args) = args.command;
    let action = args.action.strip_prefix("sqs:").unwrap_or(&args.action);
    let action = format!("sqs:{action}");
    let statement = json!({ "Statement": { "Action": action } });
    for warning in zonemq_node::unknown_actions(&statement.to_string()) {
        print_error!("warning: {warning}");
    }
    let explain = async |account: Option<String>, region: Option<String>| {
        let account = args.queue_account.clone().or(account);
        let region = args.region.clone().or(region);
        let question = PolicyQuestion {
            account: args.account.clone(),
            user: args.user.clone(),
            address: args.address,
            tls: args.tls,
            action: action.clone(),
            queue: args.queue.clone(),
            queue_account: account.unwrap_or_else(|| "000000000000".to_owned()),
            region: region.unwrap_or_else(|| "us-east-1".to_owned()),
        };
        ask(&args.operator, &AdminRequest::explain_policy(&question)).await
    };
    let status: Status = parsed(&ask(&args.operator, &AdminRequest::status()).await?)?;
    let account = DataFolder::named_by(&args.operator.at).map(|(_, it)| it.service.account);
    let answer = match explain(account, status.region).await {
        // Also try the default region and account: clients with default settings create their queues there, whatever
        // the cluster has.
        Err(missing @ Failure::Usage(_)) => explain(None, None).await.map_err(|_| missing)?,
        answer => answer?,
    };
    print_line!("{}", answer.trim_end());
    Ok(())
}
