//! The nodes of a cluster and how to reach them: from the data folder of a local cluster, or from a node at
//! `--endpoint`.

use std::time::Instant;

use anyhow::anyhow;
use nix::unistd::Pid;
use zonemq_admin::responses::Status;

use crate::client::operator::{key_for_node, local_client};
use crate::failure::Failure;
use crate::http::{self, Client, no_response};
use crate::local::cluster::{Cluster, DataFolder};
use crate::options::ClusterArgs;

/// The nodes of a cluster, and how to send them requests.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub(crate) cluster: String,
    /// Ordered by id.
    pub(crate) nodes: Vec<ViewedNode>,
    /// The node at `--endpoint`.
    named: Option<u64>,
    /// Signs requests, and trusts the CA of the cluster.
    pub(crate) client: Client,
}

#[derive(Clone, Debug)]
pub(crate) struct ViewedNode {
    pub(crate) id: u64,
    pub(crate) zone: String,
    /// Address for clients, according to the cluster.
    pub(crate) api: String,
    /// URL at which this command reaches the node.
    base_url: String,
    pub(crate) process: Process,
}

/// State of a node's process, as far as it is known without a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Process {
    /// The process is running on this machine.
    Lives(Pid),
    /// The process has ended. Another process may use its port.
    Ended,
    /// The process may run on another machine.
    Unknown,
}

impl View {
    /// The cluster in the data folder, or at the endpoint.
    pub(crate) async fn of(args: &ClusterArgs) -> Result<View, Failure> {
        let Some(endpoint) = &args.at.endpoint else {
            let (folder, cluster) = DataFolder::existing(&args.at.data.data)?;
            return Ok(View::local(&folder, &cluster)?);
        };
        let endpoint = endpoint.trim_end_matches('/');
        let client = Client::of_endpoint(endpoint, args.at.tls.ca.as_deref())?;
        let began = Instant::now();
        let status: Status = client
            .get(&format!("{endpoint}/admin/status"))
            .await
            .map_err(|error| no_response(endpoint, error))?
            .json()
            .map_err(|_| anyhow!("{endpoint} is not a zonemq node"))?;
        // The named node is called at `endpoint`, not at its listed address: it may grant more access at 127.0.0.1.
        let (scheme, _) = endpoint.split_once("://").unwrap_or_default();
        let nodes = status.members.into_iter().map(|member| ViewedNode {
            base_url: if member.id == status.id { endpoint.to_owned() } else { format!("{scheme}://{}", member.api) },
            id: member.id,
            zone: member.zone,
            api: member.api,
            process: Process::Unknown,
        });
        Ok(View {
            cluster: status.cluster,
            nodes: nodes.collect(),
            named: Some(status.id),
            client: client
                .after_first_request(began.elapsed())
                .signing(key_for_node(status.pid, args.key.cluster_key.as_deref())),
        })
    }

    /// A local cluster as it is now.
    pub(crate) fn local(folder: &DataFolder, cluster: &Cluster) -> anyhow::Result<View> {
        let nodes = cluster.nodes.iter().map(|node| {
            Ok(ViewedNode {
                id: node.id,
                zone: node.zone.clone(),
                api: node.api.to_string(),
                base_url: http::url(node.api, ""),
                process: match folder.node_pid(node)? {
                    Some(pid) => Process::Lives(pid),
                    None => Process::Ended,
                },
            })
        });
        Ok(View {
            cluster: cluster.name.clone(),
            nodes: nodes.collect::<anyhow::Result<_>>()?,
            named: None,
            client: local_client(folder),
        })
    }

    /// The node at `--endpoint`. The other nodes may accept requests only from their own machines.
    pub(crate) fn named(&self) -> Option<&ViewedNode> {
        self.nodes.iter().find(|node| self.named == Some(node.id))
    }

    /// The URL in `--endpoint`.
    pub(crate) fn endpoint(&self) -> Option<&str> {
        self.named().map(|node| node.base_url.as_str())
    }

    /// Requests a path from a node that is known to respond, and returns the body. An error response becomes a
    /// [`Failure`] with its text.
    pub(crate) async fn get_text(&self, node: &ViewedNode, path: &str) -> Result<String, Failure> {
        let response = self.client.patient().get(&node.url(path)).await;
        let response = response.map_err(|error| no_response(&node.base_url, error))?;
        if !response.status.is_success() {
            return Err(Failure::Usage(response.message()));
        }
        Ok(response.text)
    }

    /// Like [`Self::get_text`], but first checks that the node responds, so that a paused or dead node fails quickly.
    pub(crate) async fn get_text_if_alive(&self, node: &ViewedNode, path: &str) -> Result<String, Failure> {
        node.check_alive(&self.client).await?;
        self.get_text(node, path).await
    }
}

impl ViewedNode {
    /// Fails unless the node responds at once.
    pub(crate) async fn check_alive(&self, client: &Client) -> anyhow::Result<()> {
        let response = client.get(&self.url("/health/live")).await;
        response.map(drop).map_err(|error| no_response(&self.base_url, error))
    }

    /// The URL of one of the node's own paths.
    pub(crate) fn url(&self, path: &str) -> String {
        format!("{}{path}", self.base_url)
    }
}
