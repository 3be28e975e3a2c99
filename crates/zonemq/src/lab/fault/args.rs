//! Subcommands and options of `zonemq fault`.

use std::num::NonZero;
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches, Parser, Subcommand};
use zonemq_faults::chaos::Behaviour;
use zonemq_scenario::{Kind, Links, Target};

use crate::client::chaos;
use crate::failure::Failure;
use crate::options::{ClusterArgs, DurationArg, queue_name};

const TARGETS: &str = "\
Targets are `n2`, `leader`, `follower`, `any`, `minority`, `leader-minority`, `majority`, `zone:a`, `leader-zone`, `all`,
or a list of these. Links are `n1-n2`, 'n1->n3' for one direction, or targets, meaning their links to the rest.
A fault of a zone also hits the processes of --procfile there. `kill worker` and `pause worker.1` hit only these.";

/// Arguments of `zonemq fault`.
#[derive(Debug, Parser)]
#[command(after_help = TARGETS)]
pub(crate) struct FaultArgs {
    #[command(subcommand)]
    pub(crate) command: FaultCommand,
}

impl FaultArgs {
    /// Parses the arguments of `zonemq fault`, for example `kill leader`.
    pub(crate) fn parse_words(words: &str) -> Result<FaultCommand, Failure> {
        let words = std::iter::once("fault").chain(words.split(' '));
        let parsed = FaultArgs::try_parse_from(words);
        Ok(parsed.map_err(anyhow::Error::from)?.command)
    }
}

/// The subcommands that inject a fault, without the options that they share.
#[derive(Debug, Subcommand)]
pub(crate) enum Injection {
    /// Disconnect groups of zones or nodes from each other, for example `a b,c` or 'a|b,c'. Nodes that are in no
    /// group reach all others
    Partition {
        /// Two or more groups; `rest` is all other nodes
        #[arg(required = true, num_args = 1..)]
        sides: Vec<String>,
    },
    /// Disconnect nodes from all other nodes. Their clients still reach them
    Isolate {
        /// Links such as `n1-n2` or `n1->n3`, or nodes, meaning their links to the rest
        target: Links,
    },
    /// Disconnect links. As with TCP, data that is sent meanwhile arrives when the link works again
    Cut {
        /// Links such as `n1-n2` or `n1->n3`, or nodes, meaning their links to the rest
        links: Links,
    },
    /// Slow links down, in each given direction
    #[command(aliases = ["delay", "jitter", "loss", "slow-link"])]
    Slow {
        /// Links such as `n1-n2` or `n1->n3`, or nodes, meaning their links to the rest
        links: Links,
        #[command(flatten)]
        slowdown: Slowdown,
    },
    /// Lose all data on links without an error, while connections stay open
    HalfOpen {
        /// Links such as `n1-n2` or `n1->n3`, or nodes, meaning their links to the rest
        links: Links,
    },
    /// Close and reject the connections that are opened in each given direction, as a firewall does
    Refuse {
        /// Links such as `n1-n2` or `n1->n3`, or nodes, meaning their links to the rest
        links: Links,
    },
    /// Make each fsync slower
    SlowDisk {
        /// Nodes, for example `n2`, `leader` or `zone:a`
        target: Target,
        /// Additional time for each fsync, for example `500ms`
        #[arg(long, value_parser = lasts)]
        fsync: DurationArg,
    },
    /// Limit how much the disk writes
    #[command(aliases = Kind::ThrottledDisk.aliases())]
    ThrottledDisk {
        /// Nodes, for example `n2`, `leader` or `zone:a`
        target: Target,
        /// Bandwidth of each node's disk
        #[arg(long, value_name = "BYTES")]
        bytes_per_second: NonZero<u64>,
    },
    /// Leave no space on the disk
    #[command(aliases = Kind::DiskFull.aliases())]
    DiskFull {
        /// Nodes, for example `n2`, `leader` or `zone:a`
        target: Target,
    },
    /// Disconnect nodes from their clients, but not from other nodes
    #[command(aliases = Kind::CutClients.aliases())]
    CutClients {
        /// Nodes, for example `n2`, `leader` or `zone:a`
        target: Target,
    },
    /// Process requests of clients, and lose the responses
    LoseResponses {
        /// Nodes, for example `n2`, `leader` or `zone:a`
        target: Target,
    },
    /// Do one thing that AWS is allowed to do, in a local cluster that requires no signatures
    Chaos {
        /// What to do
        #[arg(value_parser = chaos::behaviours())]
        behaviour: Behaviour,
        /// Name of a queue or topic [default: all]
        name: Option<String>,
    },
    /// Let calls of a service behind --other-services fail, as if it were unavailable
    FailService {
        /// For example `dynamodb` or `s3`. An uncommon one is `service:NAME`, with its name in signatures
        #[arg(value_parser = service)]
        service: String,
        /// Share of the calls that fail
        #[arg(long, value_parser = share, default_value = "100%")]
        share: f64,
    },
    /// Pause the process with SIGSTOP; its connections stay open
    Pause {
        /// Nodes or processes, for example `n2`, `leader`, `zone:a` or `worker.1`
        #[arg(value_parser = Target::parse_with_processes)]
        target: Target,
    },
    /// Kill the process with SIGKILL
    #[command(aliases = Kind::Kill.aliases())]
    Kill {
        /// Nodes or processes, for example `n2`, `leader`, `zone:a` or `worker.1`
        #[arg(value_parser = Target::parse_with_processes)]
        target: Target,
    },
    /// Kill the processes of --procfile in some zones, and leave the nodes running
    StopWorkers {
        /// `all`, or zones such as `zone:a`
        target: Target,
    },
}

/// A fault with its options. Scenarios and lessons inject the same faults without these options.
#[derive(Debug)]
pub(crate) struct InjectArgs {
    pub(crate) fault: Injection,
    pub(super) options: FaultOptions,
}

impl Subcommand for InjectArgs {
    fn augment_subcommands(command: Command) -> Command {
        Injection::augment_subcommands(command).mut_subcommands(|fault| {
            // The options would replace the description with their own.
            let about = fault.get_about().cloned().unwrap_or_default();
            FaultOptions::augment_args(fault).about(about)
        })
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Injection::has_subcommand(name)
    }
}

impl FromArgMatches for InjectArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<InjectArgs, clap::Error> {
        let options = matches.subcommand().map_or(matches, |(_, options)| options);
        Ok(InjectArgs {
            fault: Injection::from_arg_matches(matches)?,
            options: FaultOptions::from_arg_matches(options)?,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|parsed| *self = parsed)
    }
}

/// Subcommands of `zonemq fault`.
#[derive(Debug, Subcommand)]
pub(crate) enum FaultCommand {
    // This comes first, because it adds its options to all subcommands that exist by then.
    #[command(flatten)]
    Inject(InjectArgs),
    /// Resume a paused process with SIGCONT
    Resume {
        /// Nodes or processes, for example `n2`, `leader`, `zone:a` or `worker.1`
        #[arg(value_parser = Target::parse_with_processes)]
        target: Target,
        #[command(flatten)]
        flags: ChangeFlags,
    },
    /// Start a stopped node again, or restart a running one
    Restart {
        /// Nodes or processes, for example `n2`, `leader`, `zone:a` or `worker.1`
        #[arg(value_parser = Target::parse_with_processes)]
        target: Target,
        #[command(flatten)]
        group: GroupArgs,
        #[command(flatten)]
        flags: ChangeFlags,
    },
    /// Undo one fault by its number
    Undo {
        /// Number of the fault, as `zonemq fault status` shows it
        number: u64,
        /// Wait until the time of the fault is over
        #[arg(long, hide = true)]
        when_due: bool,
        #[command(flatten)]
        flags: ChangeFlags,
    },
    /// Undo all faults, resume paused nodes, and restart stopped ones
    Heal {
        #[command(flatten)]
        flags: ChangeFlags,
    },
    /// List active faults with their remaining time
    Status {
        /// Print JSON in a stable format
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

/// Options of commands that inject a fault.
#[derive(Args, Clone, Debug)]
pub(crate) struct FaultOptions {
    /// Undo the fault after this time, for example `10s`
    #[arg(long = "for", value_name = "TIME", value_parser = lasts)]
    pub(crate) lasts: Option<DurationArg>,
    #[command(flatten)]
    pub(crate) group: GroupArgs,
    #[command(flatten)]
    pub(crate) flags: ChangeFlags,
}

/// The Raft group that a command is about. By default, it is the cluster's own.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct GroupArgs {
    /// In a cluster with queue groups: roles such as `leader`, and the prediction, are about the group of this queue
    #[arg(long, value_name = "NAME", value_parser = queue_name)]
    pub(crate) queue: Option<String>,
}

/// Options of commands that inject or undo faults.
#[derive(Args, Clone, Debug)]
pub(crate) struct ChangeFlags {
    /// Predict the effect, but do not inject the fault
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not wait to see the effect
    #[arg(long)]
    pub(crate) no_watch: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// How to slow a link down.
#[derive(Args, Clone, Copy, Debug, Default)]
#[group(required = true, multiple = true)]
pub(crate) struct Slowdown {
    /// Additional latency, for example `200ms`. A request and its response are both delayed
    #[arg(long, value_parser = lasts)]
    pub(crate) latency: Option<DurationArg>,
    /// Maximum of an additional random latency
    #[arg(long, value_parser = lasts)]
    pub(crate) jitter: Option<DurationArg>,
    /// Share of packets to lose, for example `5%`. TCP sends them again after a pause of 200 ms, which doubles each
    /// time a packet is lost again
    #[arg(long, value_parser = share)]
    pub(crate) loss: Option<f64>,
    /// Maximum bandwidth
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) bytes_per_second: Option<u64>,
}

/// A duration of at most a day, which is also the limit of nodes.
fn lasts(text: &str) -> Result<DurationArg, String> {
    const MAX_DURATION: Duration = Duration::from_hours(24);
    let time: DurationArg = text.parse()?;
    if time.0 > MAX_DURATION {
        return Err("faults last at most 24h".to_owned());
    }
    Ok(time)
}

fn service(text: &str) -> Result<String, String> {
    let Ok(Target::Service(name)) = text.parse() else {
        return Err("expected a service such as dynamodb, or service:NAME".to_owned());
    };
    zonemq_faults::check_service(&name, 1.0).map_err(|why| why.to_string())?;
    Ok(name)
}

fn share(text: &str) -> Result<f64, String> {
    let number = text.strip_suffix('%');
    let percent: Option<f64> = number.and_then(|number| number.parse().ok());
    percent
        .filter(|percent| *percent > 0.0 && *percent <= 100.0)
        .map(|percent| percent / 100.0)
        .ok_or_else(|| "expected a percentage such as 5%, up to 100%".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_duration_is_positive_and_at_most_24_hours() {
        assert_eq!(lasts("24h"), Ok(DurationArg(Duration::from_hours(24))));
        for wrong in ["25h", "0s", "10", "s"] {
            assert!(lasts(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn command_line_accepts_every_name_of_the_faults_that_it_has() {
        let slow = "n1-n2 --latency 5ms";
        for (kind, arguments, command) in [
            (Kind::Kill, "n1", "Kill"),
            (Kind::Pause, "n1", "Pause"),
            (Kind::CutClients, "n1", "CutClients"),
            (Kind::LoseResponses, "n1", "LoseResponses"),
            (Kind::HalfOpen, "n1-n2", "HalfOpen"),
            (Kind::Delay, slow, "Slow"),
            (Kind::Jitter, slow, "Slow"),
            (Kind::Loss, slow, "Slow"),
            (Kind::SlowLink, slow, "Slow"),
            (Kind::DiskFull, "n1", "DiskFull"),
            (Kind::SlowDisk, "n1 --fsync 5ms", "SlowDisk"),
            (Kind::ThrottledDisk, "n1 --bytes-per-second 5", "ThrottledDisk"),
        ] {
            for name in kind.names() {
                let parsed = FaultArgs::parse_words(&format!("{name} {arguments} --for 1s"));
                let parsed = format!("{:?}", parsed.expect(&name));
                assert!(parsed.contains(&format!("fault: {command} {{")), "{parsed}");
            }
        }
        // These are two subcommands, because only `cut` takes the whole cluster.
        for name in Kind::Isolate.names() {
            for target in ["n1", "n1-n2"] {
                FaultArgs::parse_words(&format!("{name} {target}")).expect(&name);
            }
        }
    }

    #[test]
    fn fault_probability_is_parsed_as_a_percentage() {
        assert_eq!(share("5%"), Ok(0.05));
        for wrong in ["5", "0%", "101%", "%", "-1%"] {
            assert!(share(wrong).is_err(), "{wrong}");
        }
    }
}
