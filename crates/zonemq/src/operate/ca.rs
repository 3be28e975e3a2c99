//! `zonemq ca`: prints the CA certificate of the cluster, which TLS clients need.

use std::fmt::Write;
use std::time::Duration;

use anyhow::anyhow;
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use crate::failure::Failure;
use crate::files::durable_file;
use crate::http::{Client, url};
use crate::local::cluster::{CA_VARIABLES, Cluster, DataFolder};
use crate::options::EndpointArgs;
use crate::terminal::output::{print_error, text};

const PATH: &str = "/admin/ca";
/// A cluster that has just started needs to elect a leader first.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) async fn run(args: EndpointArgs) -> Result<(), Failure> {
    let nodes = match args.endpoint {
        Some(endpoint) => vec![format!("{}{PATH}", endpoint.trim_end_matches('/'))],
        None => ca_urls(&DataFolder::existing(&args.data.data)?.1),
    };
    let client = Client::trusting(nodes.first().map_or("", String::as_str), args.tls.ca.as_deref())?;
    text(&ask(&client, &nodes).await?);
    print_error!("save this certificate with `zonemq ca > ca.pem`, and set these variables for clients:");
    for variable in CA_VARIABLES {
        print_error!("export {variable}=$PWD/ca.pem");
    }
    Ok(())
}

/// Saves the certificate in the file to which the environment variables of a local cluster refer.
pub(crate) async fn save(folder: &DataFolder, cluster: &Cluster) -> Result<(), Failure> {
    let certificate = ask(&Client::default(), &ca_urls(cluster)).await?;
    durable_file::write(RealWorld::new().disk(), &folder.ca_file(), &certificate)?;
    Ok(())
}

fn ca_urls(cluster: &Cluster) -> Vec<String> {
    let nodes = cluster.nodes.iter();
    nodes.map(|node| url(node.api, PATH)).collect()
}

/// Sends the request to the first node that responds.
async fn ask(client: &Client, ca_urls: &[String]) -> Result<String, Failure> {
    let mut errors = String::new();
    for page_url in ca_urls {
        let answer = match client.with_timeout(TIMEOUT).get(page_url).await {
            Ok(answer) => answer,
            Err(error) => {
                let _ = write!(errors, "; {page_url}: {error:#}");
                continue;
            }
        };
        return match answer.status {
            status if status.is_success() => Ok(answer.text),
            status if status.is_client_error() => Err(Failure::Usage(answer.message())),
            _ => Err(anyhow!(answer.message()).into()),
        };
    }
    Err(anyhow!("no node responds{errors}").into())
}
