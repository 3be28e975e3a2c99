//! Three RabbitMQ nodes with quorum queues. A publisher confirm is sent once a majority has synced the message.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures_util::StreamExt;
use lapin::options::{
    BasicAckOptions, BasicConsumeOptions, BasicPublishOptions, BasicQosOptions, ConfirmSelectOptions,
    QueueDeclareOptions, QueueDeleteOptions,
};
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties, Consumer};

use crate::bad_day::{Broker, NODES, QUEUE};
use crate::load::{self, Arrival, Load, Measured, Receiver, Sender};
use crate::servers::{Server, free_port};

/// `delivery_mode` of AMQP. Quorum queues persist all messages anyway.
const PERSISTENT: u8 = 2;

/// The cluster, which stops when this is dropped.
pub(crate) struct RabbitMq {
    nodes: Vec<Server>,
    /// The port mapper, through which the nodes find each other.
    _epmd: Server,
    erlang: Erlang,
    ports: Vec<u16>,
    connections: Option<usize>,
}

impl RabbitMq {
    /// Starts it with all its files in a new folder.
    pub(crate) async fn start(
        installation: &Installation,
        folder: &Path,
        connections: Option<usize>,
    ) -> anyhow::Result<RabbitMq> {
        let erlang = Erlang::new(installation, folder)?;
        let mut epmd = erlang.command("epmd");
        epmd.args(["-port", &erlang.epmd_port.to_string()]);
        epmd.args(["-address", "127.0.0.1"]);
        let epmd = Server::start(epmd, &folder.join("epmd.log"))?;
        let mut nodes = Vec::new();
        let mut ports = Vec::new();
        for number in 1..=NODES {
            let port = free_port()?;
            let home = folder.join(format!("rabbit{number}"));
            fs::create_dir_all(&home)?;
            fs::write(home.join("rabbitmq.conf"), configuration(port))?;
            let mut command = erlang.command(erlang.scripts.join("rabbitmq-server"));
            command
                .env("RABBITMQ_NODENAME", node_name(number))
                .env("RABBITMQ_CONFIG_FILE", home.join("rabbitmq.conf"))
                .env("RABBITMQ_ENABLED_PLUGINS_FILE", home.join("plugins"))
                .env("RABBITMQ_MNESIA_BASE", &home)
                .env("RABBITMQ_LOG_BASE", &home)
                .env("RABBITMQ_DIST_PORT", free_port()?.to_string())
                .env(
                    "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
                    "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
                )
                // Makes the script `exec` the node instead of waiting for it.
                .env("RUNNING_UNDER_SYSTEMD", "true");
            nodes.push(Server::start(command, &home.join("node.log"))?);
            ports.push(port);
        }
        for node in &mut nodes {
            node.prints("Server startup complete").await?;
        }
        let rabbitmq = RabbitMq { nodes, _epmd: epmd, erlang, ports, connections };
        rabbitmq.erlang.ctl(&["await_online_nodes", &NODES.to_string()])?;
        // Shows that replication is really measured.
        rabbitmq.leader().await?;
        Ok(rabbitmq)
    }

    /// Runs the load on new queues, whose leaders are on the node that the clients use.
    pub(crate) async fn measure(&self, load: &Load, body: &[u8]) -> anyhow::Result<Measured> {
        let control = self.connect(0).await?;
        let channel = control.create_channel().await?;
        for queue in 0..load.queues {
            declare(&channel, &load.queue_of(queue)).await?;
        }
        let mut connections = Vec::new();
        for _ in 0..self.connections.unwrap_or(usize::MAX).min(load.in_flight) {
            let (connection, channel) = self.confirming_channel(0).await?;
            // For each consumer.
            channel.basic_qos(1, BasicQosOptions::default()).await?;
            connections.push((connection, channel));
        }
        let mut publishers = Vec::new();
        let mut receivers = Vec::new();
        for (client, (connection, channel)) in (0..load.in_flight).zip(connections.iter().cycle()) {
            let queue = load.queue_of(client).into();
            if client < load.senders() {
                publishers.push(Publisher { _connection: connection.clone(), channel: channel.clone(), queue });
            } else {
                let options = BasicConsumeOptions::default();
                receivers.push(channel.basic_consume(queue, "".into(), options, FieldTable::default()).await?);
            }
        }
        let measured = load::run(publishers, receivers, load, body, &self.pids()).await;
        // They close in the background, with their channels.
        drop(connections);
        for queue in 0..load.queues {
            channel.queue_delete(load.queue_of(queue).into(), QueueDeleteOptions::default()).await?;
        }
        measured
    }

    async fn connect(&self, node: usize) -> anyhow::Result<Connection> {
        let address = format!("amqp://guest:guest@127.0.0.1:{}/%2f", self.ports[node]);
        let connection = Connection::connect(&address, ConnectionProperties::default()).await;
        connection.context("RabbitMQ takes no connection")
    }

    async fn confirming_channel(&self, node: usize) -> anyhow::Result<(Arc<Connection>, Channel)> {
        let connection = self.connect(node).await?;
        let channel = connection.create_channel().await?;
        channel.confirm_select(ConfirmSelectOptions::default()).await?;
        Ok((Arc::new(connection), channel))
    }
}

impl Broker for RabbitMq {
    async fn leader(&self) -> anyhow::Result<usize> {
        self.waiting().await?;
        let listed = self.erlang.ctl(&["list_queues", "--silent", "type", "leader", "online"])?;
        let leads = |node: &usize| listed.starts_with(&format!("quorum\t{}", node_name(node + 1)));
        let is_whole = listed.matches("rabbit").count() == 1 + NODES;
        let leader = (0..NODES).find(leads).filter(|_| is_whole);
        leader.with_context(|| format!("the queue of RabbitMQ does not have {NODES} members: {listed}"))
    }

    async fn sender(&self, node: usize) -> anyhow::Result<impl Sender + use<>> {
        let (connection, channel) = self.confirming_channel(node).await?;
        Ok(Publisher { _connection: connection, channel, queue: QUEUE.into() })
    }

    async fn waiting(&self) -> anyhow::Result<u64> {
        let connection = self.connect(0).await?;
        declare(&connection.create_channel().await?, QUEUE).await
    }

    fn kill(&mut self, node: usize) -> Instant {
        self.nodes[node].kill()
    }

    fn restart(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Server::restart)
    }

    fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(Server::pid).collect()
    }
}

struct Publisher {
    /// It closes when it is dropped.
    _connection: Arc<Connection>,
    channel: Channel,
    queue: ShortString,
}

impl Sender for Publisher {
    async fn send(&mut self, body: Bytes, batch: usize) -> anyhow::Result<()> {
        let this = &*self;
        let body = &body;
        let publishes = (0..batch).map(|_| async move {
            let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
            let options = BasicPublishOptions::default();
            let publish = this.channel.basic_publish("".into(), this.queue.clone(), options, body, properties);
            ensure!(publish.await?.await?.is_ack(), "a publish was not confirmed");
            Ok(())
        });
        let publishes: Vec<_> = publishes.collect();
        futures_util::future::try_join_all(publishes).await.map(drop)
    }
}

impl Receiver for Consumer {
    async fn receive(&mut self) -> anyhow::Result<Arrival> {
        let delivery = self.next().await.context("the consumer has ended")??;
        let arrival = Arrival::of(&delivery.data);
        delivery.ack(BasicAckOptions::default()).await?;
        Ok(arrival)
    }
}

/// Creates a queue unless it exists, and returns the number of its messages.
async fn declare(channel: &Channel, queue: &str) -> anyhow::Result<u64> {
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    let size = i32::try_from(NODES)?;
    arguments.insert("x-quorum-initial-group-size".into(), AMQPValue::LongInt(size));
    let durable = QueueDeclareOptions::durable();
    let queue = channel.queue_declare(queue.into(), durable, arguments);
    Ok(queue.await?.message_count().into())
}

fn node_name(number: usize) -> String {
    format!("rabbit{number}@localhost")
}

fn configuration(port: u16) -> String {
    let nodes = (1..=NODES).map(|number| {
        let name = node_name(number);
        format!("cluster_formation.classic_config.nodes.{number} = {name}\n")
    });
    format!(
        "listeners.tcp.default = 127.0.0.1:{port}\n\
         cluster_formation.peer_discovery_backend = classic_config\n\
         {}log.console = true\nlog.file = false\n",
        nodes.collect::<String>()
    )
}

/// The paths and the environment of the unpacked Erlang and RabbitMQ.
struct Erlang {
    scripts: PathBuf,
    path: OsString,
    home: PathBuf,
    epmd_port: u16,
}

impl Erlang {
    fn new(installation: &Installation, folder: &Path) -> anyhow::Result<Erlang> {
        let home = folder.join("home");
        fs::create_dir_all(&home)?;
        // Nodes authenticate each other with this cookie. Without it, each would create its own.
        let cookie = fs::read_to_string("/proc/sys/kernel/random/uuid")?;
        let file = home.join(".erlang.cookie");
        fs::write(&file, cookie.trim())?;
        fs::set_permissions(&file, Permissions::from_mode(0o400))?;
        let own_path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::iter::once(installation.erlang.clone()).chain(std::env::split_paths(&own_path));
        Ok(Erlang {
            scripts: installation.rabbitmq.join("sbin"),
            path: std::env::join_paths(path)?,
            home,
            epmd_port: free_port()?,
        })
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command
            // Mnesia may write there.
            .current_dir(&self.home)
            .env("PATH", &self.path)
            // The cookie is in this folder.
            .env("HOME", &self.home)
            .env("ERL_CRASH_DUMP_SECONDS", "0")
            .env("ERL_EPMD_PORT", self.epmd_port.to_string())
            .env("ERL_EPMD_ADDRESS", "127.0.0.1")
            // Ignores the configuration of this machine.
            .env("RABBITMQ_CONF_ENV_FILE", "/dev/null");
        command
    }

    fn ctl(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = self.command(self.scripts.join("rabbitmqctl"));
        command.args(["--node", &node_name(1)]).args(arguments);
        let output = command.output().context("rabbitmqctl cannot be started")?;
        ensure!(output.status.success(), "rabbitmqctl: {output:?}");
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// The folder of RabbitMQ, and that of Erlang's programs.
pub(crate) struct Installation {
    rabbitmq: PathBuf,
    erlang: PathBuf,
}

impl Installation {
    /// Debian's packages, unpacked into this folder.
    pub(crate) fn of_debian(tools: &Path) -> anyhow::Result<Installation> {
        Ok(Installation {
            rabbitmq: entry_of(&tools.join("usr/lib/rabbitmq/lib"), "rabbitmq")?,
            erlang: tools.join("usr/lib/erlang/bin"),
        })
    }

    /// An environment with the package `rabbitmq-server` of conda-forge.
    pub(crate) fn of_conda(prefix: &Path) -> Installation {
        Installation { rabbitmq: prefix.join("lib/rabbitmq"), erlang: prefix.join("lib/erlang/bin") }
    }

    /// The version, which is in the name of the core plugin.
    pub(crate) fn version(&self) -> anyhow::Result<String> {
        let plugin = entry_of(&self.rabbitmq.join("plugins"), "rabbit-")?;
        let name = plugin.file_name().unwrap_or_default().to_string_lossy();
        Ok(name.trim_start_matches("rabbit-").to_owned())
    }
}

/// The entry of a folder whose name has this beginning.
fn entry_of(folder: &Path, beginning: &str) -> anyhow::Result<PathBuf> {
    let missing = || format!("{} has no {beginning}*", folder.display());
    let mut entries = fs::read_dir(folder).with_context(missing)?.flatten();
    let entry = entries.find(|it| it.file_name().to_string_lossy().starts_with(beginning));
    Ok(entry.with_context(missing)?.path())
}
