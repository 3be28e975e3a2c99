//! `zonemq health`: checks whether a node accepts requests. Containers use its exit code, because they have no other
//! HTTP client.

use std::path::PathBuf;

use clap::Args;

use crate::failure::Failure;
use crate::http::{self, Client, no_response};
use crate::local::cluster::DataFolder;
use crate::options::CaArgs;
use crate::terminal::output::print_line;

const DEFAULT_ENDPOINT: &str = "http://127.0.0.1:9324";

/// Options of `zonemq health`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Exit codes: 0 if the node accepts requests, 1 if not")]
pub(crate) struct HealthArgs {
    /// URL of the node [default: `http://127.0.0.1:9324`, or the temporary cluster of `zonemq with`]
    #[arg(long, value_name = "URL", env = "ZONEMQ_ENDPOINT")]
    endpoint: Option<String>,
    /// Data folder of a local cluster, whose first node is asked
    #[arg(long, value_name = "FOLDER")]
    data: Option<PathBuf>,
    #[command(flatten)]
    tls: CaArgs,
}

pub(crate) async fn run(args: HealthArgs) -> Result<(), Failure> {
    let endpoint = match (args.endpoint, args.data) {
        (None, Some(data)) => {
            let (_, cluster) = DataFolder::existing(&data)?;
            cluster.nodes.first().map(|it| http::url(it.api, ""))
        }
        (endpoint, _) => endpoint.or_else(of_temporary_cluster),
    };
    let endpoint = endpoint.as_deref().unwrap_or(DEFAULT_ENDPOINT);
    let url = format!("{}/health", endpoint.trim_end_matches('/'));
    let client = Client::of_endpoint(endpoint, args.tls.ca.as_deref())?;
    let response = client.get(&url).await.map_err(|error| no_response(&url, error))?;
    let body = response.message();
    if response.status.is_success() {
        print_line!("{body}");
        Ok(())
    } else {
        Err(Failure::Runtime(anyhow::anyhow!("{body}")))
    }
}

/// The node to which `zonemq with` leads SDKs. In a container, the same variable names the folder of a single node.
fn of_temporary_cluster() -> Option<String> {
    let data = PathBuf::from(std::env::var_os("ZONEMQ_DATA")?);
    let (_, cluster) = DataFolder::existing(&data).ok()?;
    let first = cluster.nodes.first().filter(|_| cluster.temporary)?;
    Some(http::url(first.api, ""))
}
