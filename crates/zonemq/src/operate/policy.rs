//! `zonemq policy explain`: shows whether a request is allowed, and which statement decides.

use std::net::IpAddr;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::client::operator_request::ask_at;
use crate::failure::Failure;
use crate::options::{ClusterArgs, account};
use crate::terminal::output::print_line;

const PATH: &str = "/admin/policy";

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
    /// Account of the queue
    #[arg(long, default_value = "000000000000", value_parser = account)]
    queue_account: String,
    /// Region of the queue
    #[arg(long, default_value = "us-east-1")]
    region: String,
    #[command(flatten)]
    operator: ClusterArgs,
}

pub(crate) async fn run(args: PolicyArgs) -> Result<(), Failure> {
    let PolicyCommand::Explain(args) = args.command;
    let action = args.action.strip_prefix("sqs:").unwrap_or(&args.action);
    let mut question = json!({
        "account": args.account,
        "user": args.user,
        "address": args.address,
        "action": format!("sqs:{action}"),
        "queue": args.queue,
        "queue_account": args.queue_account,
        "region": args.region,
    });
    if args.tls {
        // Older nodes reject this field.
        question["tls"] = true.into();
    }
    print_line!(
        "{}",
        ask_at(PATH, &args.operator, Some(question))
            .await?
            .trim_end()
    );
    Ok(())
}
