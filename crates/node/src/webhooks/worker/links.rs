//! Chooses the address in the confirmation and unsubscribe links that an HTTP endpoint gets.
//!
//! Normally that is the address at which the subscriber has called the service. But an init script or a test calls
//! `localhost`, and for an endpoint in another container, `localhost` is the endpoint itself. Such an endpoint gets the
//! address at which it can reach this node instead.

use axum::http::Uri;
use zonemq_edge::origin_check::is_this_machine;
use zonemq_queue::topics::endpoint::HttpEndpoint;
use zonemq_sqs::shared::Links;

use super::Worker;
use crate::config::ClientTls;
use crate::webhooks::server_address::Server;

impl Worker {
    /// Returns the links for this endpoint. A failure to resolve its name is not cached, since its container may not have
    /// started yet.
    pub(super) async fn links(&self, endpoint: &HttpEndpoint) -> &Links {
        // Links with `https` on a node without TLS lead to a proxy, which is not at the node's address.
        let is_behind_proxy =
            self.links.endpoint.starts_with("https:") && matches!(self.node.config.tls, ClientTls::Off);
        if self.node.config.public_url.is_some()
            || is_behind_proxy
            || !may_reach_wrong_machine(&self.links.endpoint, endpoint.url.unmasked())
        {
            return &self.links;
        }
        let find = async || {
            let server = Server::find(&self.node, &endpoint.url).await.map_err(drop)?;
            let mut links = self.links.clone();
            if let Some(node_address) = server.address_of_node(&self.node) {
                let (scheme, _) = self.links.endpoint.split_once("://").unwrap_or_default();
                links.endpoint = format!("{scheme}://{node_address}");
            }
            Ok::<_, ()>(links)
        };
        let reachable = self.reachable_links.get_or_try_init(find).await;
        reachable.unwrap_or(&self.links)
    }
}

/// Whether links to `called_at` may lead the endpoint to the wrong machine: that address is local, and the endpoint is not.
fn may_reach_wrong_machine(called_at: &str, endpoint: &str) -> bool {
    let host = |url: &str| {
        let uri = url.parse::<Uri>().ok();
        uri.and_then(|it| Some(it.host()?.trim_matches(['[', ']']).to_ascii_lowercase())).unwrap_or_default()
    };
    let is_local = |host: &str| {
        let names = ["localhost.localstack.cloud", "localhost.floci.io"];
        is_this_machine(host) || names.iter().any(|it| host.ends_with(it)) || host == "0.0.0.0"
    };
    // A name such as host.docker.internal is the container's host, where `localhost` reaches the published port.
    let is_host_of_container = |host: &str| host.starts_with("host.") && host.rsplit('.').next() == Some("internal");
    let endpoint = host(endpoint);
    is_local(&host(called_at)) && !is_local(&endpoint) && !is_host_of_container(&endpoint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_localhost_are_replaced_only_for_endpoints_on_other_machines() {
        for (called_at, endpoint, is_replaced) in [
            ("http://localhost:4566", "http://app:8080/hook", true),
            ("http://[::1]:4566", "http://user:secret@10.0.0.3/", true),
            ("http://localhost.localstack.cloud:4566", "http://app/", true),
            ("http://queues:4566", "http://app:8080/hook", false),
            ("http://localhost:4566", "http://127.0.0.1:8080/", false),
            ("http://localhost:4566", "http://host.docker.internal:8080/", false),
        ] {
            assert_eq!(may_reach_wrong_machine(called_at, endpoint), is_replaced, "{called_at} {endpoint}");
        }
    }
}
