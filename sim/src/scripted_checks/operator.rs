//! A simulated cluster, and one client whose requests follow a script.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use zonemq_admin::diagnosis::{RecoveryPlan, RecoveryRequest};
use zonemq_faults::LinkRule;
use zonemq_operator::AdminRequest;
use zonemq_queue::directory::Directory;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::spread::Spread;
use zonemq_queue::state::State;
use zonemq_raft::GroupId;
use zonemq_scenario::{Size, Store};
use zonemq_sim_determinism as determinism;
use zonemq_workload::{CallError, Client, Credentials, Names};
use zonemq_world::World;

use crate::cluster::admin_client::{download_backup, send};
use crate::cluster::builds::Builds;
use crate::cluster::joining::JoinRequest;
use crate::cluster::software::{Cause, Layout};
use crate::cluster::{Cluster, Crash, HostIndex};
use crate::invariants::Invariants;
use crate::run;
use crate::script::Scripted;
use crate::world::{EPOCH, SimDisk, SimNetwork, recorder};

/// Maximum time for a request, or until the cluster is in a wanted state.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Checking the invariants costs more than a step of idle nodes.
const STEPS_BETWEEN_CHECKS: u128 = 20;

pub(super) enum Request {
    Sqs(&'static str, Value),
    Sns(String),
    /// A request to `/admin`. Its result is the body of the response, as text.
    Admin(AdminRequest),
    /// Downloads a backup, and sends its bytes to this channel.
    Backup(oneshot::Sender<Vec<u8>>),
}

/// A request that is under way. Dropping a pending receive disconnects its client.
pub(super) type Pending = oneshot::Receiver<anyhow::Result<Value>>;

struct Order {
    node: SocketAddr,
    request: Request,
    credentials: Option<Credentials>,
    reply: oneshot::Sender<anyhow::Result<Value>>,
}

/// A cluster and its scripted client. Each method that waits for something advances the simulation.
pub(super) struct Operator {
    pub(super) cluster: Cluster,
    pub(super) invariants: Invariants,
    /// Hosts whose disks were replaced.
    pub(super) emptied: BTreeSet<HostIndex>,
    /// The node that gets the requests of clients.
    pub(super) contact: HostIndex,
    /// The credentials with which requests are signed.
    pub(super) credentials: Option<Credentials>,
    /// Hosts that will never run again.
    pub(super) gone: BTreeSet<HostIndex>,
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
        for (host, end) in ended {
            ensure!(end.cause == Cause::Removed, "a node has stopped: {end:?}");
            self.gone.insert(host);
        }
        if self.now().as_millis().is_multiple_of(STEPS_BETWEEN_CHECKS) {
            self.invariants.check(&self.cluster, &self.emptied);
        }
        Ok(())
    }
}

impl Operator {
    /// Starts a cluster in three zones, and waits for its queue groups.
    pub(super) fn in_three_zones(seed: u64, nodes_per_zone: u8, queue_groups: u32) -> anyhow::Result<Operator> {
        let store = Store::default();
        Operator::start(seed, Size { nodes_per_zone, ..Size::default() }, Layout { queue_groups, ..store.into() })
    }

    /// Starts a cluster of any size and layout, and waits for its queue groups.
    pub(super) fn start(seed: u64, size: Size, layout: Layout) -> anyhow::Result<Operator> {
        let sim = run::simulation(seed);
        let mut cluster = Cluster::start(sim, seed, size, layout, 1, Builds::Newest, recorder);
        let host = cluster.clients().first().context("no host for clients")?;
        let name = host.name.clone();
        let network = SimNetwork::new(&cluster.fabric, host.ip);
        let (orders, waiting) = mpsc::unbounded_channel();
        let serving = serve(network, waiting);
        cluster.sim.client(name, serving);
        let mut operator = Operator {
            credentials: cluster.credentials.clone(),
            gone: BTreeSet::new(),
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

    /// The broken invariants, and the error of a script.
    pub(super) fn violations(&mut self, result: anyhow::Result<()>) -> Vec<String> {
        let mut violations = self.invariants.take_violations();
        violations.extend(result.err().map(|error| format!("{error:#}")));
        violations
    }

    /// The hosts of a group's voters.
    pub(super) fn hosts_of(&self, group: GroupId) -> Vec<HostIndex> {
        self.cluster.hosts_of(&Vec::from_iter(self.cluster.voters_of(group)))
    }

    pub(super) fn disk(&self, host: HostIndex) -> &SimDisk {
        self.cluster.host(host).world.disk()
    }

    /// The size of all files on a host.
    pub(super) fn stored_bytes(&self, host: HostIndex) -> usize {
        self.disk(host).files().iter().map(|(_, it)| it.len()).sum()
    }

    /// A name that belongs to this group, for a queue or a topic.
    pub(super) fn name_in(&self, group: GroupId) -> anyhow::Result<String> {
        let belongs_to_group = |name: &String| self.is_home(group, name);
        let mut names = (0..1_000).map(|number| format!("name-{number}"));
        names.find(belongs_to_group).context("no name belongs to the group")
    }

    pub(super) fn is_home(&self, group: GroupId, queue: &str) -> bool {
        let key = QueueKey::of_arn(&arn("sqs", queue));
        key.is_some_and(|key| self.directory.group_of_queue(&key).0 == group.0)
    }

    /// The groups that hold queues.
    pub(super) fn groups(&self) -> Vec<GroupId> {
        self.directory.groups().map(|group| GroupId(group.0)).collect()
    }

    /// Whether all replicas of all groups are where they belong, and up to date.
    pub(super) fn is_settled(&self) -> bool {
        let Operator { cluster, gone, .. } = self;
        let is_placed = || cluster.placement().is_some_and(|it| it.is_empty() != self.directory.is_in_force());
        cluster.is_settled(gone) && is_placed() && cluster.unsettled_queue_group(gone).is_none()
    }

    pub(super) fn settle(&mut self) -> anyhow::Result<()> {
        self.wait_for("the groups settle", Operator::is_settled)
    }

    /// Waits for a condition that is expensive to check.
    pub(super) fn wait_for(&mut self, what: &str, condition: impl Fn(&Operator) -> bool) -> anyhow::Result<()> {
        let is_due = |it: &Operator| it.now().as_millis().is_multiple_of(STEPS_BETWEEN_CHECKS);
        ensure!(self.until(TIMEOUT, |it| is_due(it) && condition(it))?, "not within {TIMEOUT:?}: {what}");
        Ok(())
    }

    /// Starts a new machine, and waits until its node runs.
    pub(super) fn add_node(&mut self, zone: &str) -> anyhow::Result<HostIndex> {
        let host = self.cluster.join(zone.to_owned(), JoinRequest::Stay);
        self.wait_for("a node joins", |it| it.cluster.group(host).is_some())?;
        Ok(host)
    }

    /// Kills the nodes on these hosts.
    pub(super) fn kill(&mut self, hosts: &[HostIndex]) {
        for host in hosts {
            self.cluster.crash(*host, Crash::Process);
        }
    }

    /// Kills the nodes on these hosts, and starts them again after a pause.
    pub(super) fn restart(&mut self, hosts: &[HostIndex], pause: Duration) -> anyhow::Result<()> {
        self.kill(hosts);
        self.pass(pause)?;
        for host in hosts {
            self.cluster.restart(*host);
        }
        Ok(())
    }

    /// Makes each sync of these hosts take this much longer.
    pub(super) fn set_sync_delay(&self, hosts: &[HostIndex], delay: Duration) {
        for host in hosts {
            self.disk(*host).set_faults(|faults| faults.delay = delay);
        }
    }

    /// Sets the rule for the link between two hosts, in both directions.
    pub(super) fn set_link(&self, hosts: [HostIndex; 2], rule: LinkRule) {
        let [one, other] = hosts.map(|it| self.cluster.host(it).ip);
        self.cluster.fabric.set(one, other, rule);
        self.cluster.fabric.set(other, one, rule);
    }

    /// Sets the rule for the links between these hosts and all other nodes, in both directions.
    pub(super) fn set_links(&self, hosts: &[HostIndex], rule: LinkRule) {
        for inside in hosts {
            for outside in self.cluster.indexes().filter(|it| !hosts.contains(it)) {
                self.set_link([*inside, outside], rule);
            }
        }
    }

    /// Sends a request without waiting for its response.
    pub(super) fn begin(&self, node: HostIndex, request: Request) -> Pending {
        self.begin_at(self.cluster.host(node).api, request)
    }

    /// Sends a request to any address, without waiting for its response.
    pub(super) fn begin_at(&self, node: SocketAddr, request: Request) -> Pending {
        let (reply, pending) = oneshot::channel();
        let credentials = self.credentials.clone();
        // If the client has ended, waiting for the response fails.
        let _ = self.orders.send(Order { node, request, credentials, reply });
        pending
    }

    /// The response, or why there is none.
    pub(super) fn finish(&mut self, mut pending: Pending) -> anyhow::Result<anyhow::Result<Value>> {
        let mut response = None;
        self.until(TIMEOUT + Duration::from_secs(1), |_| {
            response = pending.try_recv().ok();
            response.is_some()
        })?;
        response.context("there is no response")
    }

    pub(super) fn ask(&mut self, node: HostIndex, request: Request) -> anyhow::Result<anyhow::Result<Value>> {
        self.finish(self.begin(node, request))
    }

    /// Calls an operation of SQS with this queue. It must succeed.
    pub(super) fn sqs(&mut self, action: &'static str, queue: &str, input: Value) -> anyhow::Result<Value> {
        self.ask(self.contact, sqs(action, queue, input))?.context(action)
    }

    /// Creates a queue with these attributes. It must succeed.
    pub(super) fn create_queue(&mut self, queue: &str, attributes: &Value) -> anyhow::Result<()> {
        let input = json!({"Attributes": attributes});
        self.sqs("CreateQueue", queue, input).map(drop)
    }

    /// Repeats a request after server errors, as an SDK does. It must succeed.
    pub(super) fn until_served(&mut self, request: impl Fn() -> Request) -> anyhow::Result<Value> {
        let end = self.now() + TIMEOUT;
        loop {
            match self.ask(self.contact, request())? {
                Err(error) if self.now() < end && matches!(error.downcast_ref(), Some(CallError::Unknown(_))) => {}
                response => return response,
            }
        }
    }

    /// Gives a queue a partition in each group. It must succeed.
    pub(super) fn spread(&mut self, queue: &str) -> anyhow::Result<()> {
        let response = self.ask(self.contact, Request::Admin(AdminRequest::spread(queue, None, None)))?;
        response.map(drop).context("spread")
    }

    /// Each group's record of a spread queue, beginning with the cluster's own group.
    pub(super) fn views_of(&self, queue: &str) -> Vec<Option<Spread>> {
        let key = QueueKey::of_arn(&arn("sqs", queue));
        let view = |group| {
            let leader = self.cluster.replica(self.cluster.leader_of(group)?, group)?;
            leader.read(|state| state.spread_of(key.as_ref()?))
        };
        self.directory.all_groups().map(|group| view(GroupId(group.0))).collect()
    }

    /// A message group that this queue group owns.
    pub(super) fn message_group_of(&self, owner: GroupId) -> anyhow::Result<String> {
        let mut names = (0..1_000).map(|number| format!("g{number}"));
        names.find(|name| self.directory.owner_of(name).0 == owner.0).context("the group owns no message group")
    }

    /// Calls an operation of SNS. It must succeed.
    pub(super) fn sns(&mut self, form: &str) -> anyhow::Result<()> {
        let response = self.ask(self.contact, Request::Sns(form.to_owned()))?;
        response.map(drop).with_context(|| form.to_owned())
    }

    /// Creates a topic, and subscribes a queue with raw delivery. Returns the beginning of a publish.
    pub(super) fn subscribe(&mut self, topic: &str, queue: &str) -> anyhow::Result<String> {
        let names = Names::default();
        self.sns(&names.topic_creation(topic))?;
        self.sns(&names.subscription(topic, queue, Some(("RawMessageDelivery", "true"))))?;
        Ok(format!("Action=Publish&TopicArn={}", arn("sns", topic)))
    }

    /// Advances the clock of the queues.
    pub(super) fn advance_clock(&mut self, seconds: u64) -> anyhow::Result<()> {
        self.retry_until_ok(self.contact, &AdminRequest::advance_clock(seconds * 1000))
    }

    /// Repeats a request of the operator until the node accepts it.
    pub(super) fn retry_until_ok(&mut self, node: HostIndex, request: &AdminRequest) -> anyhow::Result<()> {
        let end = self.cluster.now() + TIMEOUT;
        while let Err(refusal) = self.ask(node, Request::Admin(request.clone()))? {
            ensure!(self.cluster.now() < end, "{}: {refusal}", request.path);
            self.pass(Duration::from_millis(200))?;
        }
        Ok(())
    }

    /// The plan of a recovery, of which the node also takes one step if the request says so.
    pub(super) fn recovery_plan(&mut self, node: HostIndex, request: &RecoveryRequest) -> anyhow::Result<RecoveryPlan> {
        let response = self.ask(node, Request::Admin(AdminRequest::recovery(request)))??;
        Ok(serde_json::from_str(response.as_str().context("a response is text")?)?)
    }

    /// Receives all messages of a queue, and returns their bodies in alphabetical order.
    pub(super) fn receive_all(&mut self, queue: &str) -> anyhow::Result<Vec<String>> {
        let input = json!({"MaxNumberOfMessages": 10, "VisibilityTimeout": 3_600});
        let mut bodies = Vec::new();
        let is_empty =
            |it: &Operator| it.cluster.replicas().iter().all(|(_, it)| it.read(State::messages_in_channels) == 0);
        self.wait_for("the channels are empty", is_empty)?;
        loop {
            let response = self.sqs("ReceiveMessage", queue, input.clone())?;
            let Some(messages) = response["Messages"].as_array().filter(|it| !it.is_empty()) else {
                bodies.sort();
                return Ok(bodies);
            };
            bodies.extend(messages.iter().filter_map(|it| it["Body"].as_str()).map(str::to_owned));
        }
    }
}

/// A call of SQS with this queue.
pub(super) fn sqs(action: &'static str, queue: &str, mut input: Value) -> Request {
    if action == "CreateQueue" {
        input["QueueName"] = queue.into();
    } else {
        input["QueueUrl"] = format!("http://zonemq/000000000000/{queue}").into();
    }
    Request::Sqs(action, input)
}

/// The ARN of a queue or topic.
pub(super) fn arn(service: &str, name: &str) -> String {
    format!("arn:aws:{service}:us-east-1:000000000000:{name}")
}

async fn serve(network: SimNetwork, mut orders: mpsc::UnboundedReceiver<Order>) -> turmoil::Result {
    while let Some(Order { node, request, credentials, mut reply }) = orders.recv().await {
        let network = network.clone();
        let is_receive = matches!(request, Request::Sqs("ReceiveMessage", _));
        let response = async move {
            let mut client = Client::new(network.clone(), vec![node], 0, credentials);
            Ok(match request {
                Request::Sqs(action, input) => client.call(action, &input, TIMEOUT).await?,
                Request::Sns(form) => client.ask_topics(&form, TIMEOUT).await?.into(),
                Request::Admin(request) => send(&network, node, &request).await?.into(),
                Request::Backup(to) => {
                    // The operator may have stopped waiting.
                    let _ = to.send(download_backup(&network, node).await?);
                    Value::Null
                }
            })
        };
        tokio::task::spawn_local(async move {
            let response = tokio::select! {
                biased;
                response = timeout(TIMEOUT, response) => response,
                () = reply.closed(), if is_receive => return,
            };
            // The operator may have stopped waiting.
            let _ = reply.send(response.unwrap_or_else(|_| Err(anyhow!("no response"))));
        });
    }
    Ok(())
}
