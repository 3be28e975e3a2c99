//! Three nodes in this process, with queue groups whose leaders are on all of them.

use std::net::{SocketAddr, TcpListener};

use bytes::Bytes;
use serde_json::Value;
use tempfile::TempDir;
use zonemq_node::{Node, StartError};
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::QueueKey;
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::real::RealWorld;
use zonemq_world::{AnyWorld, Clock, World};

use crate::config::{ACCOUNT, QUEUE_GROUPS, REGION, cluster_key, config};

pub(crate) struct Cluster {
    nodes: Vec<Node>,
    api: SocketAddr,
    client: reqwest::Client,
    _folder: TempDir,
}

impl Cluster {
    /// The queues or topics of each pair are in different groups.
    pub(crate) async fn start(apart: &[(&str, &str)]) -> Cluster {
        for (one, other) in apart {
            assert_ne!(group_of(one), group_of(other), "{one}, {other}");
        }
        loop {
            match Cluster::on_free_ports().await {
                // Another test has taken a port in the meantime.
                Err(StartError::Listen { .. }) => {}
                started => return started.expect("new nodes").until_bootstrapped().await,
            }
        }
    }

    async fn on_free_ports() -> Result<Cluster, StartError> {
        let folder = tempfile::tempdir().unwrap();
        let listeners = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let addresses = listeners.map(|listener| listener.local_addr().unwrap());
        let mut nodes = Vec::new();
        for id in 1..=3 {
            let config = config(id, addresses.as_chunks().0, folder.path());
            nodes.push(Node::start(AnyWorld::new(RealWorld::new()), config).await?);
        }
        Ok(Cluster { nodes, api: addresses[0], client: http_client(), _folder: folder })
    }

    async fn until_bootstrapped(self) -> Cluster {
        for node in &self.nodes {
            let group = node.groups().swap_remove(0);
            group.wait_for(|_| group.read(|state| state.directory().is_in_force())).await;
        }
        self
    }

    /// Stops all replicas of the group that holds this name.
    pub(crate) async fn stop_group_of(&self, name: &str) {
        for node in &self.nodes {
            node.groups()[group_of(name)].stop().await;
        }
    }

    /// The token of the only subscription of an HTTP endpoint to a topic.
    pub(crate) async fn token_of(&self, topic: &str) -> String {
        let group = self.nodes[0].groups().swap_remove(group_of(topic));
        let server = || group.read(|state| state.topics().webhooks().next()?.http_endpoint);
        group.wait_for(|_| server().is_some()).await;
        server().unwrap().token.to_string()
    }

    pub(crate) async fn stop(self) {
        futures_util::future::join_all(self.nodes.into_iter().map(Node::shutdown)).await;
    }

    /// The response to `GetMetricData`, and the number of entries that the logs of all groups got meanwhile.
    pub(crate) async fn metric_data(&self, input: Value) -> (Value, u64) {
        let entries = || -> u64 {
            let last = |group: usize| self.nodes.iter().map(|it| it.groups()[group].status().last_log_index).max();
            (0..self.nodes[0].groups().len()).filter_map(last).sum()
        };
        let request = http::Request::post(format!("http://{}/", self.api))
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", "GraniteServiceVersion20100801.GetMetricData");
        let before = entries();
        let text = self.signed(request, "monitoring", input.to_string()).await;
        (serde_json::from_str(&text.unwrap()).unwrap(), entries() - before)
    }

    pub(crate) fn url(&self, queue: &str) -> String {
        format!("http://{}/{ACCOUNT}/{queue}", self.api)
    }

    /// The response to an SQS request, or its error code and message.
    pub(crate) async fn sqs(&self, action: &str, input: Value) -> Result<Value, String> {
        let request = http::Request::post(format!("http://{}/", self.api))
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", format!("AmazonSQS.{action}"));
        let text = self.signed(request, "sqs", input.to_string()).await?;
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    /// The status of the response to a request without a signature.
    pub(crate) async fn unsigned(&self) -> u16 {
        let request = self.client.post(format!("http://{}/", self.api)).body("Action=ListQueues");
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        request.send().await.unwrap().status().as_u16()
    }

    /// The XML of the response to an SNS request, or that of its error.
    pub(crate) async fn sns(&self, action: &str, input: &[(&str, &str)]) -> Result<String, String> {
        let request = http::Request::post(format!("http://{}/", self.api))
            .header("content-type", "application/x-www-form-urlencoded");
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("Action", action).extend_pairs(input);
        self.signed(request, "sns", form.finish()).await
    }

    /// A request of the operator: `POST` if there is a body.
    pub(crate) async fn admin(&self, path: &str, body: Option<Value>) -> String {
        self.try_admin(path, body).await.unwrap()
    }

    /// The same for a request that may be refused.
    pub(crate) async fn try_admin(&self, path: &str, body: Option<Value>) -> Result<String, String> {
        let method = if body.is_some() { "POST" } else { "GET" };
        let request = http::Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.api))
            .header("content-type", "application/json");
        let body = body.map_or_default(|body| body.to_string());
        self.signed(request, "zonemq", body).await
    }

    async fn signed(&self, request: http::request::Builder, service: &str, body: String) -> Result<String, String> {
        let request = request.header("host", self.api.to_string());
        let mut request = request.body(Bytes::from(body)).unwrap();
        let signature = Signature { key: &cluster_key().root_key(), region: REGION, service };
        let now = UnixSeconds(RealWorld::new().clock().now_millis() / 1000);
        signature.add_to(&mut request, now);
        let response = self.client.execute(request.try_into().unwrap()).await.unwrap();
        let is_success = response.status().is_success();
        let text = response.text().await.unwrap();
        if is_success { Ok(text) } else { Err(text) }
    }
}

pub(crate) fn queue_arn(name: &str) -> String {
    format!("arn:aws:sqs:{REGION}:{ACCOUNT}:{name}")
}

pub(crate) fn topic_arn(name: &str) -> String {
    format!("arn:aws:sns:{REGION}:{ACCOUNT}:{name}")
}

fn group_of(name: &str) -> usize {
    let queue = QueueKey::of_arn(&queue_arn(name)).unwrap();
    Directory::new(QUEUE_GROUPS).group_of_queue(&queue).0 as usize
}

/// reqwest has no default provider of cryptography in this workspace.
fn http_client() -> reqwest::Client {
    #[expect(deprecated, reason = "as in the node")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    reqwest::Client::builder().tls_certs_only([]).build().unwrap()
}
