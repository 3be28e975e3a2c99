//! The command line, with all subcommands.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::application::host::HostArgs;
use crate::lab::bench::BenchArgs;
use crate::lab::check::CheckArgs;
use crate::lab::compare::CompareArgs;
use crate::lab::fault::FaultArgs;
use crate::lab::learn::LearnArgs;
use crate::lab::play::PlayArgs;
use crate::lab::run::RunArgs;
use crate::lab::sandbox::SandboxArgs;
use crate::lab::sweep::SweepArgs;
use crate::operate::backup::{BackupArgs, RestoreArgs, WebhooksArgs};
use crate::operate::check_store::CheckStoreArgs;
use crate::operate::events::EventsArgs;
use crate::operate::health::HealthArgs;
use crate::operate::keys::KeysArgs;
use crate::operate::logs::LogsArgs;
use crate::operate::member::MemberArgs;
use crate::operate::peek::PeekArgs;
use crate::operate::policy::PolicyArgs;
use crate::operate::recover::RecoverArgs;
use crate::operate::scale::{ScaleArgs, SpreadArgs};
use crate::operate::send::{PublishArgs, SendArgs};
use crate::operate::status::StatusArgs;
use crate::operate::top::TopArgs;
use crate::operate::trace::TraceArgs;
use crate::operate::trigger::TriggerArgs;
use crate::operate::up::UpArgs;
use crate::operate::wait::WaitArgs;
use crate::options::{ClusterArgs, DataArgs, EndpointArgs};
use crate::server::args::NodeArgs;
use crate::server::router::RouterArgs;
use crate::testing::container::ContainerArgs;
use crate::testing::test_server::TestArgs;
use crate::with::WithArgs;

/// Version, commit and build profile, for people.
const BUILD: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("ZONEMQ_BUILD"), ")");

/// A message queue that speaks Amazon SQS and SNS, replicated across availability zones.
#[derive(Debug, Parser)]
#[command(name = "zonemq", version = BUILD, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a local cluster for development and tests
    Up(UpArgs),
    /// Run a command, for example a test suite, with a temporary cluster
    With(WithArgs),
    /// Run a server for tests, in a container or as a service of a CI job
    Test(TestArgs),
    /// Wait until the queues are empty, and the application is idle
    Wait(WaitArgs),
    /// Show the output of the application's processes, and of functions
    Logs(LogsArgs),
    /// Send a message to a queue, and print its id
    Send(SendArgs),
    /// Publish a message to a topic, and print its id
    Publish(PublishArgs),
    /// Call a function with the messages of a queue, as AWS Lambda does
    Trigger(TriggerArgs),
    /// Show the state of each node, and what to do about an outage
    Status(StatusArgs),
    /// Watch nodes, queues and active faults in the terminal
    Top(TopArgs),
    /// List the queues, or show the messages of one without receiving them
    Peek(PeekArgs),
    /// Find a message on all nodes, or follow related events
    Trace(TraceArgs),
    /// Describe topics, queues and contracts as an AsyncAPI document
    Events(EventsArgs),
    /// Stop the local cluster, and keep its data
    Down(DataArgs),
    /// Back up a running cluster into one file, or copy the folder of a stopped node
    Backup(BackupArgs),
    /// Restore a backup file as a new cluster, or the folder of a node
    Restore(RestoreArgs),
    /// Let a restored cluster call the HTTP endpoints of its original
    Webhooks(WebhooksArgs),
    /// Recover from the loss of a majority, with the data that is left
    Recover(RecoverArgs),
    /// Run one node of a cluster, or a single node
    Node(Box<NodeArgs>),
    /// Serve one address that passes requests to a working node
    Router(RouterArgs),
    /// Add, replace, drain and remove nodes
    Member(MemberArgs),
    /// Turn queue groups on in a running cluster, so that more nodes make it faster
    Scale(ScaleArgs),
    /// Give a queue a partition in every queue group
    Spread(SpreadArgs),
    /// Create a cluster key, with which nodes authenticate each other
    ClusterKey,
    /// Print a link that opens the web console
    Console(ClusterArgs),
    /// Explain access policies
    Policy(PolicyArgs),
    /// Manage the access keys of clients
    Keys(KeysArgs),
    /// Inject faults into a cluster, and undo them
    Fault(FaultArgs),
    /// Verify the log and snapshots of a stopped node, or a backup file
    CheckStore(CheckStoreArgs),
    /// Print the CA certificate of the cluster for TLS clients
    Ca(EndpointArgs),
    /// Measure the performance of the local cluster, or of any SQS server
    Bench(BenchArgs),
    /// Learn how a replicated queue works, in lessons on the local cluster
    Learn(LearnArgs),
    /// Break a simulated cluster in the browser, with or without a rule of Raft
    Sandbox(SandboxArgs),
    /// Run a script of the sandbox, and judge whether all guarantees were kept
    Play(PlayArgs),
    /// Run a scenario of clients and faults, and judge whether all guarantees were kept
    Run(RunArgs),
    /// Repeat a scenario with different values, and plot rate, latency and gaps
    Sweep(SweepArgs),
    /// Show the reports of runs side by side
    Compare(CompareArgs),
    /// Judge a recorded history of client requests
    Check(CheckArgs),
    /// Check whether a node accepts requests
    Health(HealthArgs),
    /// Print a completion script for your shell
    Completions {
        /// Name of the shell
        shell: Shell,
    },
    /// Run a server for tests, or a node if settings or data ask for one: the default of the container image
    #[command(hide = true)]
    Container(ContainerArgs),
    /// Call the functions of the queue file for a local cluster that runs in the background
    #[command(hide = true)]
    Functions(DataArgs),
    /// Serve the regional address of a local cluster, and supervise the processes of its Procfile
    #[command(hide = true)]
    Application(HostArgs),
    /// Write a man page for each command
    #[command(hide = true)]
    ManualPages {
        /// Folder for the pages
        folder: PathBuf,
    },
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }
}
