//! The output of `zonemq up` when the cluster is ready.

use std::time::Duration;

use serde_json::json;

use crate::client::status::ClusterStatus;
use crate::failure::Failure;
use crate::http;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::launch::Lifetime;
use crate::local::router;
use crate::options::Auth;
use crate::terminal::output::print_line;
use crate::terminal::table;

pub(super) fn print_welcome(
    folder: &DataFolder,
    cluster: &Cluster,
    status: &ClusterStatus,
    took: Duration,
) -> Result<(), Failure> {
    let regional = router::running(folder, cluster);
    if let Some(address) = regional {
        print_line!("Regional address: {}. It passes each request to a node that works.\n", cluster.endpoint(address));
    }
    let mut table = table::with_header(["node", "zone", "API address", "role", "data folder"]);
    for (node, state) in cluster.nodes.iter().zip(&status.nodes) {
        table.add_row([
            node.name(),
            node.zone.clone(),
            format!("http://{}", node.api),
            state.shown_role().to_owned(),
            folder.node_folder(node).display().to_string(),
        ]);
    }
    print_line!("{table}");
    print_line!(
        "Ready in {:.2} s. For AWS SDKs and the AWS CLI (version 1 also needs --endpoint-url):\n",
        took.as_secs_f64()
    );
    let address = regional.unwrap_or(cluster.first_address());
    // Without this variable, SDKs would call the other services at AWS.
    if cluster.other_services.other_services.is_some() {
        print_line!("export AWS_ENDPOINT_URL={}", cluster.endpoint(address));
    }
    let variables = cluster.sdk_variables(folder, address)?;
    let variables: Vec<String> = variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let (endpoints, others) = variables.split_at(3);
    for line in endpoints.chunks(1).chain(others.chunks(2)) {
        print_line!("export {}", line.join(" "));
    }
    print_line!("");
    Ok(())
}

/// Suggests the next commands.
pub(super) fn print_next(folder: &DataFolder, cluster: &Cluster, data_option: &str, lifetime: Lifetime) {
    match lifetime {
        Lifetime::Detached => print_line!("Stop it with `zonemq down{data_option}`."),
        Lifetime::FollowsUp => print_line!("Stop it with Ctrl-C."),
    }
    let shown = if cluster.service.auth == Some(Auth::On) {
        format!("To open the console in a browser, run `zonemq console{data_option}`")
    } else {
        let address = router::running(folder, cluster).unwrap_or(cluster.first_address());
        format!("Open the console at http://{address}/console")
    };
    print_line!(
        "{shown}. To watch the cluster here, run `zonemq top{data_option}`; for lessons, `zonemq learn{data_option}`."
    );
}

/// Prints one line of JSON, which is a stable format.
pub(super) fn print_json(folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<()> {
    let nodes = cluster.nodes.iter().map(|node| {
        json!({
            "id": node.id,
            "zone": node.zone,
            "endpoint": http::url(node.api, ""),
        })
    });
    let output = json!({
        "endpoint": http::url(cluster.nodes[0].api, ""),
        "regional_endpoint": router::running(folder, cluster).map(|it| http::url(it, "")),
        "region": cluster.service.region,
        "account": cluster.service.account,
        "data": folder.path(),
        "nodes": nodes.collect::<Vec<_>>(),
    });
    print_line!("{}", serde_json::to_string(&output)?);
    Ok(())
}
