//! `zonemq health`: checks whether a node accepts requests. Containers use its exit code, because they have no other
//! HTTP client.

use clap::Args;

use crate::failure::Failure;
use crate::http::{Client, no_response};
use crate::options::CaArgs;
use crate::terminal::output::print_line;

/// Options of `zonemq health`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Exit codes: 0 if the node accepts requests, 1 if not")]
pub(crate) struct HealthArgs {
    /// URL of the node
    #[arg(
        long,
        value_name = "URL",
        default_value = "http://127.0.0.1:9324",
        env = "ZONEMQ_ENDPOINT"
    )]
    pub(crate) endpoint: String,
    #[command(flatten)]
    tls: CaArgs,
}

pub(crate) async fn run(args: HealthArgs) -> Result<(), Failure> {
    let url = format!("{}/health", args.endpoint.trim_end_matches('/'));
    let client = Client::trusting(&args.endpoint, args.tls.ca.as_deref())?;
    let response = client
        .get(&url)
        .await
        .map_err(|error| no_response(&url, error))?;
    let body = response.message();
    if response.status.is_success() {
        print_line!("{body}");
        Ok(())
    } else {
        Err(Failure::Runtime(anyhow::anyhow!("{body}")))
    }
}
