//! A simulated cluster with queue groups, and one client that makes one request after the other.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::QueueKey;
use zonemq_raft::GroupId;
use zonemq_scenario::Size;
use zonemq_sim_determinism as determinism;
use zonemq_workload::{Client, Credentials};

use crate::builds::Builds;
use crate::cluster::{Cluster, HostIndex};
use crate::invariants::Invariants;
use crate::joining::post_as_operator;
use crate::run;
use crate::script::Scripted;
use crate::software::Layout;
use crate::world::{EPOCH, SimNetwork, recorder};

/// Maximum time for a request, or until the cluster is in a wanted state.
const TIMEOUT: Duration = Duration::from_secs(40);

enum Request {
    Sqs(&'static str, Value),
    Sns(String),
    Admin(&'static str, Value),
}

type Order = (SocketAddr, Request, oneshot::Sender<anyhow::Result<Value>>);

/// Runs the simulation while it waits for something.
pub(super) struct Operator {
    pub(super) cluster: Cluster,
    pub(super) invariants: Invariants,
    /// Hosts whose disks were replaced.
    pub(super) emptied: BTreeSet<HostIndex>,
    /// The node that gets the requests of clients.
    pub(super) contact: HostIndex,
    directory: Directory,
    orders: mpsc::UnboundedSender<Order>,
}

impl Scripted for Operator {
    fn now(&self) -> Duration {
        self.cluster.now()
    }

    fn step(&mut self) -> anyhow::Result<()> {
        let (_, ended) = self.cluster.step()?;
        determinism::advance(EPOCH + self.cluster.now());
        ensure!(ended.is_empty(), "a node has stopped: {ended:?}");
        self.invariants.check(&self.cluster, &self.emptied);
        Ok(())
    }
}

impl Operator {
    /// Starts a cluster, and waits for its queue groups.
    pub(super) fn start(seed: u64, size: Size, layout: Layout) -> anyhow::Result<Operator> {
        let sim = run::simulation(seed);
        let mut cluster = Cluster::start(sim, seed, size, layout, 1, Builds::Newest, recorder);
        let host = cluster.clients().first().context("no host for clients")?;
        let (name, network) = (host.name.clone(), SimNetwork::new(&cluster.fabric, host.ip));
        let (orders, waiting) = mpsc::unbounded_channel();
        let serving = serve(network, cluster.credentials.clone(), waiting);
        cluster.sim.client(name, serving);
        let mut operator = Operator {
            cluster,
            invariants: Invariants::default(),
            emptied: BTreeSet::new(),
            contact: HostIndex(0),
            directory: Directory::new(layout.queue_groups),
            orders,
        };
        operator.settle()?;
        Ok(operator)
    }

    /// A name that belongs to this group, for a queue or a topic.
    pub(super) fn name_in(&self, group: GroupId) -> anyhow::Result<String> {
        let is_there = |name: &String| {
            let key = QueueKey::of_arn(&arn("sqs", name));
            key.is_some_and(|key| self.directory.group_of_queue(&key).0 == group.0)
        };
        let mut names = (0..1_000).map(|number| format!("name-{number}"));
        names.find(is_there).context("no name belongs to the group")
    }

    /// Waits until all replicas of all groups are up to date.
    pub(super) fn settle(&mut self) -> anyhow::Result<()> {
        let none = BTreeSet::new();
        let is_settled = self.until(TIMEOUT, |Operator { cluster, .. }| {
            let is_placed = cluster.placement().is_some_and(|it| !it.is_empty());
            is_placed && cluster.is_settled(&none) && cluster.unsettled_queue_group(&none).is_none()
        })?;
        ensure!(is_settled, "the groups do not settle");
        Ok(())
    }

    /// The response, or why there is none.
    fn ask(&mut self, node: HostIndex, request: Request) -> anyhow::Result<anyhow::Result<Value>> {
        let (reply, mut replied) = oneshot::channel();
        let order = (self.cluster.host(node).api, request, reply);
        let sent = self.orders.send(order);
        sent.map_err(|_| anyhow!("the client has ended"))?;
        let mut response = None;
        self.until(TIMEOUT, |_| {
            response = replied.try_recv().ok();
            response.is_some()
        })?;
        response.context("there is no response")
    }

    /// Calls an operation of SQS with this queue. It must succeed.
    pub(super) fn sqs(
        &mut self,
        action: &'static str,
        queue: &str,
        mut input: Value,
    ) -> anyhow::Result<Value> {
        if action == "CreateQueue" {
            input["QueueName"] = queue.into();
        } else {
            input["QueueUrl"] = format!("http://zonemq/000000000000/{queue}").into();
        }
        self.ask(self.contact, Request::Sqs(action, input))?
            .context(action)
    }

    /// Calls an operation of SNS. It must succeed.
    pub(super) fn sns(&mut self, form: &str) -> anyhow::Result<()> {
        let response = self.ask(self.contact, Request::Sns(form.to_owned()))?;
        response.map(drop).with_context(|| form.to_owned())
    }

    /// Repeats a request of the operator until the node accepts it.
    pub(super) fn retry_until_ok(
        &mut self,
        node: HostIndex,
        path: &'static str,
        input: &Value,
    ) -> anyhow::Result<()> {
        let end = self.cluster.now() + TIMEOUT;
        while let Err(refusal) = self.ask(node, Request::Admin(path, input.clone()))? {
            ensure!(self.cluster.now() < end, "{path}: {refusal}");
            self.pass(Duration::from_millis(200))?;
        }
        Ok(())
    }

    /// Receives all messages of a queue, and returns their bodies in alphabetical order.
    pub(super) fn receive_all(&mut self, queue: &str) -> anyhow::Result<Vec<String>> {
        let input =
            json!({"MaxNumberOfMessages": 10, "VisibilityTimeout": 3_600, "WaitTimeSeconds": 2});
        let mut bodies = Vec::new();
        loop {
            let response = self.sqs("ReceiveMessage", queue, input.clone())?;
            let Some(messages) = response["Messages"].as_array().filter(|it| !it.is_empty()) else {
                bodies.sort();
                return Ok(bodies);
            };
            bodies.extend(
                messages
                    .iter()
                    .filter_map(|it| it["Body"].as_str())
                    .map(str::to_owned),
            );
        }
    }
}

/// The ARN of a queue or topic.
pub(super) fn arn(service: &str, name: &str) -> String {
    format!("arn:aws:{service}:us-east-1:000000000000:{name}")
}

async fn serve(
    network: SimNetwork,
    credentials: Option<Credentials>,
    mut orders: mpsc::UnboundedReceiver<Order>,
) -> turmoil::Result {
    while let Some((node, request, reply)) = orders.recv().await {
        let mut client = Client::new(network.clone(), vec![node], 0, credentials.clone());
        let response = async {
            Ok(match request {
                Request::Sqs(action, input) => client.call(action, &input, TIMEOUT).await?,
                Request::Sns(form) => client.ask_topics(&form, TIMEOUT).await?.into(),
                Request::Admin(path, input) => {
                    post_as_operator(&network, node, path, &input).await?.into()
                }
            })
        };
        // The operator may have stopped waiting.
        let _ = reply.send(response.await);
    }
    Ok(())
}
