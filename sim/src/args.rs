//! The command line.

use std::num::NonZero;
use std::path::PathBuf;

use clap::Parser;
use zonemq_bug_injection::Bug;

use crate::search::syncs::FailingSync;

/// Run a simulated zonemq cluster with faults, and judge whether it keeps its guarantees
#[derive(Debug, Parser)]
#[command(
    name = "zonemq-sim",
    version,
    after_help = "Exit codes: 0 if all guarantees were kept, 1 if one was broken, 2 if the run does not show it, 3 if the simulator failed"
)]
pub(crate) enum Args {
    /// Run a scenario with one seed
    Run(RunArgs),
    /// Repeat a run: the same as `run`
    Replay(RunArgs),
    /// Reduce a failed run to the fewest faults and requests that still fail
    Shrink(ShrinkArgs),
    /// Run a scenario with many seeds, on all cores
    Explore(ExploreArgs),
    /// Flip each bit that a node has stored, one at a time, and check that the damage is reported and repaired
    Flips(FlipsArgs),
    /// Repeat a scenario for each call that makes data durable, with only that call failing
    Syncs(SyncsArgs),
    /// Check what no scenario shows: recoveries, the diagnosis, and the space that data takes
    Groups(GroupCheckArgs),
    /// Inject one bug after the other, and count the seeds until each is found
    Bugs(BugsArgs),
    /// Check that each kind of fault takes effect, in its own scenario kind:NAME
    Faults {
        /// Seed of all random choices
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Count the instructions that a message costs, over all nodes
    Instructions(InstructionsArgs),
    /// Run all lessons, and check that each one shows what its texts say
    Lecture(LectureArgs),
    /// Run a lesson or a script of the sandbox, and judge it
    Play(PlayArgs),
    /// List the bundled scenarios
    List,
    /// Explain what a scenario shows
    Explain {
        /// Bundled scenario, or a file that ends in .toml
        scenario: String,
    },
}

/// The options that identify a run: its scenario, its seed, and changes to them.
#[derive(Debug, clap::Args)]
pub(crate) struct CaseArgs {
    /// Bundled scenario, a file that ends in .toml, or a failure that ends in .failure.toml
    pub(crate) scenario: String,
    /// Seed of all random choices [default: 1]
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Let clients work for this time, for example `10s`, instead of the time in the scenario
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) duration: Option<f64>,
    /// The same as a number of seconds
    #[arg(long, conflicts_with = "duration")]
    pub(crate) seconds: Option<f64>,
    /// Run only the faults with these numbers
    #[arg(long, value_delimiter = ',')]
    pub(crate) only: Option<Vec<usize>>,
    /// Inject a bug into the nodes: `bugs --help` lists them
    #[arg(long, value_parser = bug)]
    pub(crate) plant: Option<Bug>,
    #[command(flatten)]
    pub(crate) groups: GroupsArgs,
    /// Let one sync call of a node fail: n1:17 is the 17th call of n1
    #[arg(long, value_name = "NODE:NUMBER")]
    pub(crate) failing_sync: Option<FailingSync>,
}

/// The options of `run` and `replay`.
#[derive(Debug, clap::Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) case: CaseArgs,
    /// Print all faults, and what they did
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Print no faults and no figures, which take time to collect
    #[arg(long)]
    pub(crate) brief: bool,
    /// Record the complete log at the finest level, and print its hash
    #[arg(long)]
    pub(crate) trace_hash: bool,
    /// Write the complete log to this file
    #[arg(long)]
    pub(crate) trace: Option<PathBuf>,
    /// Write a report for the browser to this file
    #[arg(long)]
    pub(crate) report: Option<PathBuf>,
    /// Write the requests of clients and their results to this file, for `zonemq check`
    #[arg(long)]
    pub(crate) history: Option<PathBuf>,
    /// Write the verdict to this file as JSON, for `shrink`
    #[arg(long, hide = true)]
    pub(crate) verdict: Option<PathBuf>,
}

/// The options of `shrink`.
#[derive(Debug, clap::Args)]
pub(crate) struct ShrinkArgs {
    #[command(flatten)]
    pub(crate) case: CaseArgs,
    /// File for the reduced failure [default: a name with the scenario and the seed]
    #[arg(long)]
    pub(crate) out: Option<String>,
    /// The guarantee that must stay broken, such as "no loss" [default: the first one that the run names]
    #[arg(long, value_name = "NAME")]
    pub(crate) guarantee: Option<String>,
    /// Stop after this time
    #[arg(long, default_value_t = 300)]
    pub(crate) within_seconds: u64,
    /// Stop when at most this many faults and requests are left
    #[arg(long, default_value_t = 0)]
    pub(crate) enough: usize,
}

/// The options of `explore`.
#[derive(Debug, clap::Args)]
pub(crate) struct ExploreArgs {
    /// Bundled scenario, or a file that ends in .toml
    pub(crate) scenario: String,
    /// Range of seeds, without the last one: 0..100
    #[arg(long, default_value = "0..100", value_parser = seeds)]
    pub(crate) seeds: std::ops::Range<u64>,
    /// Continue after a failure, and count failures
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Run each seed twice, and compare the complete logs
    #[arg(long)]
    pub(crate) twice: bool,
    #[command(flatten)]
    pub(crate) groups: GroupsArgs,
    /// Number of parallel runs [default: the number of CPU cores]
    #[arg(long, short)]
    pub(crate) jobs: Option<usize>,
}

/// The Raft groups of a cluster.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct GroupsArgs {
    /// Divide queues and topics among this many Raft groups
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) queue_groups: Option<u32>,
    /// Spread each queue over them at a random moment. FIFO queues become high-throughput ones
    #[arg(long, requires = "queue_groups")]
    pub(crate) spread: bool,
}

/// The options of `flips`.
#[derive(Debug, clap::Args)]
pub(crate) struct FlipsArgs {
    /// Node whose data to damage
    #[arg(long, default_value = "n1")]
    pub(crate) node: String,
    /// Seed of all random choices
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Flip only each nth bit
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) stride: u64,
    /// Skip this many bits at the beginning
    #[arg(long, default_value_t = 0)]
    pub(crate) offset: u64,
    /// Flip only bits of files whose names end in this way, for example `.summary`. Can be repeated
    #[arg(long)]
    pub(crate) file: Vec<String>,
    /// Flip only the bit with this number, and print what the node reports
    #[arg(long, conflicts_with_all = ["stride", "offset", "file"])]
    pub(crate) bit: Option<u64>,
    /// Inject a bug into the nodes: `bugs --help` lists them
    #[arg(long, value_parser = bug)]
    pub(crate) plant: Option<Bug>,
    /// Number of parallel trials [default: the number of CPU cores]
    #[arg(long, short)]
    pub(crate) jobs: Option<usize>,
}

/// The options of `syncs`.
#[derive(Debug, clap::Args)]
pub(crate) struct SyncsArgs {
    /// Bundled scenario, or a file that ends in .toml
    #[arg(default_value = "sync-calls")]
    pub(crate) scenario: String,
    /// Only calls of this node [default: of all nodes]
    #[arg(long)]
    pub(crate) node: Option<String>,
    /// Seed of all random choices
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Fail only each nth call
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) stride: u64,
    /// Inject a bug into the nodes: `bugs --help` lists them
    #[arg(long, value_parser = bug)]
    pub(crate) plant: Option<Bug>,
    /// Number of parallel runs [default: the number of CPU cores]
    #[arg(long, short)]
    pub(crate) jobs: Option<usize>,
}

/// The options of `groups`.
#[derive(Debug, clap::Args)]
pub(crate) struct GroupCheckArgs {
    /// What to check
    pub(crate) check: GroupCheck,
    /// Seed of all random choices
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Run a range of seeds on all cores, without the last one: 0..100
    #[arg(long, value_parser = seeds, conflicts_with_all = ["seed", "plant", "trace"])]
    pub(crate) seeds: Option<std::ops::Range<u64>>,
    /// Write the complete log to this file
    #[arg(long)]
    pub(crate) trace: Option<PathBuf>,
    /// Inject a bug into the nodes: `bugs --help` lists them
    #[arg(long, value_parser = bug)]
    pub(crate) plant: Option<Bug>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum GroupCheck {
    /// After the loss of a majority, each published message still reaches a queue of another group once
    Recovery,
    /// A recovery ends although another node is silent for a moment
    SilentDuringRecovery,
    /// A recovery whose source loses its disk deletes no folder with the last copy of a group
    SourceLostDuringRecovery,
    /// A group with few messages does not keep the log of a busy one
    QuietGroup,
    /// After nodes are destroyed, the diagnosis is true, and following it makes the cluster whole
    Outage,
    /// A backup during faults is complete, and neither its copy nor a removed node harms the original
    Backup,
    /// A deleted access key stays deleted while the cluster's own group is down
    DeletedKey,
    /// Access keys can be changed while the link between two leaders is cut
    KeysWithCutLink,
    /// The queue time does not fall behind with moves, and does not jump ahead with a restart
    QueueTime,
    /// A copy continues after changes of the leader
    InterruptedCopy,
    /// A FIFO publish that waits in a channel does not prolong its deduplication
    StalledPublish,
    /// A deposed leader that gets late replies does not say that a queue is empty
    DeposedLeader,
    /// Each waiting receiver gets one message, although others leave and leaders fail
    WaitingReceivers,
    /// A long poll that moves a dead letter to another group gets the next message, and ends in time
    DeadLetterPoll,
    /// Spread queues keep their order, wake their receivers, and outlast the loss of a group
    SpreadQueues,
    /// Behind a cut link, messages wait for a spread queue whose home was abandoned, but not for a deleted one
    AbandonedHome,
    /// A transfer of leadership takes one election, although disks are slow
    SlowTransfer,
    /// Between distant zones, a send and a delivery take one round trip
    RoundTrips,
    /// On slow disks and between distant zones, a burst that can commit in time is not throttled
    Bursts,
    /// Leadership leaves a slow zone once, and stays where it is if all links are alike
    SlowZone,
    /// A leader behind a firewall gives way once. A firewall at a follower or at all nodes moves no leader
    UnreachableLeader,
    /// A follower serves its clients over a slow, narrow or cut link, and what it has given up stays so
    BadLink,
    /// A waiting receive at the regional address outlasts its node, and takes messages once
    ResumedReceives,
    /// Such a receive from a spread queue takes no messages that its response leaves out
    ResumedInPartitions,
    /// A request that the regional router repeats takes effect once, also while its queue is being spread
    Repeats,
    /// The regional router sends nothing to a restored copy of its cluster
    OtherCluster,
    /// Clients that read large responses slowly make no message stale at the regional address
    SlowReaders,
    /// A spread queue fills all nodes alike through one address
    Balance,
}

/// The options of `bugs`.
#[derive(Debug, clap::Args)]
#[command(after_help = known_bugs())]
pub(crate) struct BugsArgs {
    /// Names of the bugs [default: all]
    #[arg(value_parser = bug)]
    pub(crate) bugs: Vec<Bug>,
    /// Give up on a bug after this many seeds
    #[arg(long, default_value_t = 200)]
    pub(crate) seeds: u64,
    /// Number of parallel hunts [default: the number of CPU cores]
    #[arg(long, short)]
    pub(crate) jobs: Option<usize>,
}

/// The options of `instructions`.
#[derive(Debug, clap::Args)]
pub(crate) struct InstructionsArgs {
    /// Fail if the count is over 5 % larger than in this file
    #[arg(long, value_name = "FILE")]
    pub(crate) recorded: Option<PathBuf>,
    /// The program that counts
    #[arg(long, default_value = "valgrind", env = "VALGRIND")]
    pub(crate) valgrind: PathBuf,
    /// Let the nodes record nothing for the console, to see what that costs
    #[arg(long)]
    pub(crate) without_recording: bool,
    /// Only let clients send for this simulated time, and print the number of messages
    #[arg(long, hide = true)]
    pub(crate) work_for_millis: Option<u64>,
}

/// The options of `lecture`.
#[derive(Debug, clap::Args)]
pub(crate) struct LectureArgs {
    /// Names of the lessons [default: all]
    pub(crate) lessons: Vec<String>,
    /// Write the recordings to this folder, from which the next build of zonemq takes them
    #[arg(long, value_name = "FOLDER")]
    pub(crate) out: Option<PathBuf>,
}

/// The options of `play`.
#[derive(Debug, clap::Args)]
pub(crate) struct PlayArgs {
    /// Bundled lesson, or a file
    pub(crate) script: String,
    /// Switch off this rule of Raft instead of the one in the file, or `nothing`
    #[arg(long, value_name = "RULE")]
    pub(crate) without: Option<String>,
    /// Grade the script as the answer to this bundled exercise, or to the one in this file
    #[arg(long, conflicts_with = "without")]
    pub(crate) exercise: Option<String>,
    /// Print the recording and the verdict as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Print all that the page of the sandbox needs, as JSON
    #[arg(long, hide = true)]
    pub(crate) for_page: bool,
    /// Try a written rule in only one script: 0 is the file itself, and the prepared ones follow
    #[arg(long, hide = true)]
    pub(crate) trial: Option<usize>,
    /// Fail if the nodes have recorded anything else than the simulator has seen
    #[arg(long, hide = true)]
    pub(crate) check_recording: bool,
}

fn bug(name: &str) -> Result<Bug, String> {
    Bug::named(name).ok_or_else(|| "there is no bug with this name".to_owned())
}

/// A time with a unit, in seconds.
fn duration(text: &str) -> Result<f64, &'static str> {
    let units = [("ms", 1.0), ("s", 1e3), ("m", 6e4), ("h", 3.6e6)];
    let seconds = units.into_iter().find_map(|(unit, millis)| {
        let number: NonZero<u32> = text.strip_suffix(unit)?.parse().ok()?;
        Some(f64::from(number.get()) * millis / 1e3)
    });
    seconds.ok_or("expected a time such as 10s, 500ms or 12h")
}

fn known_bugs() -> String {
    let lines = Bug::ALL.iter().map(|bug| format!("  {:<32} {}\n", bug.as_str(), bug.explanation()));
    format!("Bugs:\n{}", lines.collect::<String>())
}

fn seeds(text: &str) -> Result<std::ops::Range<u64>, String> {
    let parsed = text.split_once("..").and_then(|(first, end)| {
        let range = first.parse().ok()?..end.parse().ok()?;
        (!range.is_empty()).then_some(range)
    });
    parsed.ok_or_else(|| "expected a range such as 0..100".to_owned())
}
