//! The command line, with all subcommands.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::lab::bench::BenchArgs;
use crate::lab::check::CheckArgs;
use crate::lab::compare::CompareArgs;
use crate::lab::fault::FaultArgs;
use crate::lab::learn::LearnArgs;
use crate::lab::run::RunArgs;
use crate::lab::sweep::SweepArgs;
use crate::operate::backup::{BackupArgs, RestoreArgs};
use crate::operate::check_store::CheckStoreArgs;
use crate::operate::container::ContainerArgs;
use crate::operate::events::EventsArgs;
use crate::operate::health::HealthArgs;
use crate::operate::keys::KeysArgs;
use crate::operate::member::MemberArgs;
use crate::operate::peek::PeekArgs;
use crate::operate::policy::PolicyArgs;
use crate::operate::recover::RecoverArgs;
use crate::operate::status::StatusArgs;
use crate::operate::test_server::TestArgs;
use crate::operate::top::TopArgs;
use crate::operate::trace::TraceArgs;
use crate::operate::up::UpArgs;
use crate::operate::with::WithArgs;
use crate::options::{ClusterArgs, DataArgs, EndpointArgs};
use crate::server::args::NodeArgs;

/// Version, commit and build profile, for people.
const BUILD: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("ZONEMQ_BUILD"), ")");

/// A message queue that speaks Amazon SQS, replicated across availability zones.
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
    /// Show the role, term and log position of each node
    Status(StatusArgs),
    /// Watch nodes, queues and active faults in the terminal
    Top(TopArgs),
    /// Show the messages of a queue without receiving them
    Peek(PeekArgs),
    /// Find a message on all nodes, or follow related events
    Trace(TraceArgs),
    /// Describe topics, queues and contracts as an AsyncAPI document
    Events(EventsArgs),
    /// Stop the local cluster, and keep its data
    Down(DataArgs),
    /// Copy the data folder of a stopped node, and verify the copy
    Backup(BackupArgs),
    /// Copy a backup into the data folder of a node, and verify the copy
    Restore(RestoreArgs),
    /// Recover from the loss of a majority, with the data of one node
    Recover(RecoverArgs),
    /// Run one node of a cluster, or a single node
    Node(Box<NodeArgs>),
    /// Add, replace, drain and remove nodes
    Member(MemberArgs),
    /// Create a cluster key, with which nodes authenticate each other: `zonemq cluster-key > cluster.key`
    ClusterKey,
    /// Print a link that opens the web console
    Console(ClusterArgs),
    /// Explain access policies
    Policy(PolicyArgs),
    /// Manage the access keys of clients
    Keys(KeysArgs),
    /// Inject faults into a cluster, and undo them
    Fault(FaultArgs),
    /// Verify all data that a stopped node has stored
    CheckStore(CheckStoreArgs),
    /// Print the CA certificate of the cluster for TLS clients: `zonemq ca > ca.pem`
    Ca(EndpointArgs),
    /// Measure the performance of the local cluster, or of any SQS server
    Bench(BenchArgs),
    /// Learn how a replicated queue works, in lessons on the local cluster
    Learn(LearnArgs),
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
    /// Write a man page for each command
    #[command(hide = true)]
    ManualPages {
        /// Folder for the pages
        folder: PathBuf,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
    }
}
