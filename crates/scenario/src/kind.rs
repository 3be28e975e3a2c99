//! All kinds of faults in one table. A row describes a kind, and has its names and the properties that the simulator
//! and `zonemq run` need. These two are the engines that run scenarios. Scenarios, lessons and `zonemq fault` all take
//! the names from here.
//!
//! The simulator injects faults in `sim/src/faults/`. For real processes, `crates/zonemq/src/lab/run/steps.rs`
//! translates them into commands.

use std::fmt;
use std::ops::RangeInclusive;

use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Deserializer, de};

use crate::unknown_kind::UnknownKind;

/// Three days. Queues keep messages for four days. If all nodes restart while most clocks are wrong, queues use the
/// wrong time, but must not delete messages yet.
const MAX_CLOCK_JUMP_MILLIS: f64 = 3.0 * 24.0 * 3_600_000.0;

/// Generates the enum and the table of properties from the same rows.
macro_rules! kinds {
    ($($(#[$documentation:meta])+ $kind:ident $(| $alias:literal)*: $properties:expr,)+) => {
        /// A kind of fault. `amount` is its strength, if it has one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
        #[serde(rename_all = "kebab-case", remote = "Self")]
        pub enum Kind {
            $($(#[$documentation])+ $(#[serde(alias = $alias)])* $kind,)+
        }

        impl Kind {
            /// All kinds.
            pub const ALL: [Kind; PROPERTIES.len()] = [$(Kind::$kind),+];
        }

        /// In the order of the enum.
        const PROPERTIES: &[Properties] = &[$($properties),+];
        const ALIASES: &[&[&str]] = &[$(&[$($alias),*]),+];
    };
}

// Each row has the name of the kind and its aliases, the engines that support it, and the counters that prove its
// effect in the simulator: one of them is enough.
kinds! {
    /// The process is killed, and restarted at the end; `amount`: several processes are killed within this many
    /// milliseconds, in random order.
    Kill | "crash": both_engines(&["node: crashes"]).amount(millis(0.0, 0.0)),
    /// The machine loses power, and all data that was not synced.
    PowerLoss | "cut-power" | "power-failure": simulator(&["disk: unsynced bytes lost", "disk: unsynced names lost"]),
    /// The machine loses power, but some sectors of data that was not synced remain.
    TornPowerLoss: simulator(&["disk: writes torn"]),
    /// The process is killed repeatedly; `amount`: interval in milliseconds.
    RestartStorm: both_engines(&["node: crashes"]).amount(millis(100.0, 1500.0)),
    /// All nodes are restarted one by one; `amount`: downtime of each in milliseconds.
    RollingRestart: both_engines(&["node: crashes"]).amount(millis(100.0, 2000.0)),
    /// The machine is paused: its disk and network do nothing.
    Pause: both_engines(&["disk: milliseconds stalled"]),
    /// Disk and network of the machine are slow; `amount`: milliseconds.
    SlowNode: both_engines(&["disk: operations delayed"]).amount(millis(5.0, 200.0)),

    /// The target and other nodes do not reach each other. Clients reach all nodes.
    Isolate | "cut": both_engines(PARTITION_COUNTERS).or_links(),
    /// Neither nodes nor clients reach the target.
    IsolateFromAll: both_engines(PARTITION_COUNTERS),
    /// A partition into two random halves.
    Halves: both_engines(PARTITION_COUNTERS),
    /// Each node reaches only its two neighbors.
    Ring: both_engines(PARTITION_COUNTERS),
    /// A partition into two halves that only one node connects.
    Bridge: both_engines(PARTITION_COUNTERS),
    /// A partition in which each node is alone.
    AllApart: both_engines(PARTITION_COUNTERS),
    /// The target receives nothing from other nodes, but they receive its messages.
    CutInbound: both_engines(PARTITION_COUNTERS),
    /// Other nodes receive nothing from the target, but it receives their messages.
    CutOutbound: both_engines(PARTITION_COUNTERS),
    /// Clients do not reach the target.
    CutClients | "clients-only": both_engines(PARTITION_COUNTERS),
    /// Responses of the target to clients are lost.
    LoseResponses: both_engines(&["network: packets swallowed"]),
    /// All packets are lost for ever, but connections stay open.
    HalfOpen: both_engines(&["network: packets swallowed"]).or_links(),
    /// Higher latency; `amount`: milliseconds.
    Delay: both_engines(&["network: packets delayed"]).or_links().amount(millis(5.0, 400.0)),
    /// Random latency; `amount`: maximum in milliseconds.
    Jitter: both_engines(&["network: packets delayed"]).or_links().amount(millis(5.0, 200.0)),
    /// Packets are lost and sent again; `amount`: share of the packets.
    Loss: both_engines(&["network: packets lost"]).or_links().amount(share(0.01, 0.3)),
    /// Less bandwidth; `amount`: bytes per second.
    SlowLink: both_engines(&["network: bytes throttled"]).or_links().amount(rate(20_000.0, 1_000_000.0)),

    /// fsync reports an error, and does not write the data.
    SyncError: simulator(&["disk: syncs failed"]),
    /// Writes fail.
    WriteError: simulator(&["disk: writes failed"]),
    /// Reads fail.
    ReadError: simulator(&["disk: reads failed"]),
    /// The disk is full.
    DiskFull | "full-disk": both_engines(&["disk: writes refused for lack of space"]),
    /// The disk is almost full; `amount`: free bytes of the first node of the target. Each further node has twice as
    /// many as the one before.
    SmallDisk: simulator(&["disk: writes refused for lack of space"])
        .amount(Amount { unit: "bytes", possible: 0.0..=1e12, by_chance: (50_000.0, 1_000_000.0) }),
    /// Slower operations; `amount`: milliseconds.
    SlowDisk: both_engines(&["disk: operations delayed"]).amount(millis(2.0, 300.0)),
    /// One bit on the disk flips, and the node is restarted.
    BitFlip: simulator(&["disk: bits flipped"]).destroys_durable_data(),
    /// One write goes to a wrong place, and the node is restarted.
    MisdirectedWrite: simulator(&["disk: writes misdirected"]).destroys_durable_data(),
    /// The node restarts with an empty disk; `amount`: share of the target.
    DiskReplaced: simulator(&["disk: replaced"]).destroys_durable_data().amount(share(0.01, 1.0)),
    /// The node restarts with an old state of its disk; `amount`: age in milliseconds. The state is older if other
    /// nodes could not notice the loss otherwise.
    DiskRolledBack: simulator(&["disk: rolled back"]).destroys_durable_data().amount(millis(100.0, 10_000.0)),
    /// A new node replaces one of the target permanently. The old node is down until the fault ends, or continues to
    /// run if `amount` is above 0.5.
    NodeReplaced: simulator(&["node: joined"]).amount(share(0.01, 1.0)),
    /// A new node joins in a new zone; `amount`: its bandwidth in bytes per second until the fault ends.
    NodeAdded: simulator(&["node: joined"]).amount(rate(2_000.0, 2_000_000.0)),
    /// The node that joined last is removed.
    NodeRemoved: simulator(&["node: to be removed"]),
    /// All nodes are stopped, and restarted with other addresses.
    AddressesChanged: simulator(&["node: addresses changed"]),

    /// The wall clock is set forward, or back if `amount` is negative; `amount`: milliseconds, at most a year.
    ClockJump: simulator(&["clock: wrong readings"]).amount(Amount {
        unit: "milliseconds",
        possible: -3.2e10..=3.2e10,
        by_chance: (-MAX_CLOCK_JUMP_MILLIS, MAX_CLOCK_JUMP_MILLIS),
    }),
    /// The wall clock runs too fast, or too slow if `amount` is negative; `amount`: microseconds per second.
    ClockDrift: simulator(&["clock: wrong readings"]).amount(Amount {
        unit: "microseconds per second",
        possible: -1e6..=1e6,
        by_chance: (-200_000.0, 200_000.0),
    }),
    /// The disk has less bandwidth; `amount`: bytes per second.
    ThrottledDisk | "throttle-disk": both_engines(&["disk: milliseconds throttled"]).amount(rate(20_000.0, 2_000_000.0)),

    /// The node stops, and a file loses its end.
    FileTruncated: simulator(&["disk: files truncated"]).destroys_durable_data(),
    /// The node stops, and a file disappears.
    FileLost: simulator(&["disk: files lost"]).destroys_durable_data(),
    /// The node stops, and a block of a file is filled with zeros.
    BlockZeroed: simulator(&["disk: blocks zeroed"]).destroys_durable_data(),
    /// The node stops, and a block of a file is filled with foreign bytes.
    BlockOverwritten: simulator(&["disk: blocks overwritten"]).destroys_durable_data(),
    /// The node stops, and writes that its disk has confirmed are undone.
    WritesDropped: simulator(&["disk: confirmed writes dropped"]).destroys_durable_data(),
    /// One of [`Kind::FILE_DAMAGES`], which the seed chooses.
    FileDamaged: simulator(&["disk: files damaged"]).destroys_durable_data(),

    /// The workers in the target's zones stop, and their work in progress is lost.
    StopWorkers: both_engines(&["fault: stop-workers"]),
    /// They work more slowly; `amount`: how many times as long a job takes.
    SlowWorkers: both_engines(&["fault: slow-workers"])
        .amount(Amount { unit: "times as long", possible: 1.0..=1e6, by_chance: (2.0, 10.0) }),
    /// Their work fails at its end, as during an outage of their database; `amount`: share of the work, by default all.
    FailWorkers: both_engines(&["fault: fail-workers"]).amount(share(1.0, 1.0)),

    /// Calls of the service in the target fail, as if it were unavailable; `amount`: share of the calls, by default all.
    /// Only a command makes such calls, so the simulator refuses it.
    FailService: both_engines(&[]).amount(share(1.0, 1.0)),

    /// A firewall rejects or drops the connections that are opened in the direction of a link.
    Refuse: both_engines(&["network: connects refused", "network: connects blocked"]).or_links(),
}

const PARTITION_COUNTERS: &[&str] = &["network: packets held", "network: packets swallowed"];

/// The properties of a kind of fault.
struct Properties {
    runs_on_processes: bool,
    evidence: &'static [&'static str],
    applies_to_links: bool,
    destroys_durable_data: bool,
    amount: Option<Amount>,
}

/// The possible strengths of a kind of fault.
#[derive(Clone, Debug, PartialEq)]
pub struct Amount {
    /// The unit, in words.
    pub unit: &'static str,
    /// Values that a scenario may set.
    pub possible: RangeInclusive<f64>,
    /// Minimum and maximum of random values, if the scenario sets none.
    pub by_chance: (f64, f64),
}

/// A kind that only the simulator supports: real processes share this machine's power, disk and clock.
const fn simulator(evidence: &'static [&'static str]) -> Properties {
    Properties {
        runs_on_processes: false,
        evidence,
        applies_to_links: false,
        destroys_durable_data: false,
        amount: None,
    }
}

/// A kind that `zonemq run` can also inject into real processes.
const fn both_engines(evidence: &'static [&'static str]) -> Properties {
    Properties { runs_on_processes: true, ..simulator(evidence) }
}

impl Properties {
    const fn or_links(self) -> Properties {
        Properties { applies_to_links: true, ..self }
    }

    const fn destroys_durable_data(self) -> Properties {
        Properties { destroys_durable_data: true, ..self }
    }

    const fn amount(self, amount: Amount) -> Properties {
        Properties { amount: Some(amount), ..self }
    }
}

const fn millis(min: f64, max: f64) -> Amount {
    Amount { unit: "milliseconds", possible: 0.0..=600_000.0, by_chance: (min, max) }
}

const fn share(min: f64, max: f64) -> Amount {
    Amount { unit: "as a share", possible: 0.0..=1.0, by_chance: (min, max) }
}

const fn rate(min: f64, max: f64) -> Amount {
    Amount { unit: "bytes per second", possible: 1.0..=1e12, by_chance: (min, max) }
}

impl Kind {
    /// The ways in which one file of a stopped node is damaged.
    pub const FILE_DAMAGES: [Kind; 5] =
        [Kind::FileTruncated, Kind::FileLost, Kind::BlockZeroed, Kind::BlockOverwritten, Kind::WritesDropped];

    /// Whether it stops a node, and damages one of its files.
    pub fn damages_a_file(self) -> bool {
        self == Kind::FileDamaged || Kind::FILE_DAMAGES.contains(&self)
    }

    /// Whether it happens to the workers of a scenario, and not to nodes.
    pub fn hits_workers(self) -> bool {
        matches!(self, Kind::StopWorkers | Kind::SlowWorkers | Kind::FailWorkers)
    }

    fn properties(self) -> &'static Properties {
        &PROPERTIES[self as usize]
    }

    /// The kind with this name or alias.
    pub fn named(name: &str) -> Option<Kind> {
        Kind::deserialize(StrDeserializer::<Error>::new(name)).ok()
    }

    /// The other names that are accepted for it.
    pub fn aliases(self) -> &'static [&'static str] {
        ALIASES[self as usize]
    }

    /// Its name, followed by its aliases.
    pub fn names(self) -> impl Iterator<Item = String> {
        let aliases = self.aliases().iter().map(ToString::to_string);
        std::iter::once(self.to_string()).chain(aliases)
    }

    /// Whether it can be injected into real processes, not only into simulated nodes.
    pub fn runs_on_processes(self) -> bool {
        self.properties().runs_on_processes
    }

    /// Whether it is known to do nothing if it ends at once. A killed process still has to start again.
    pub fn needs_duration(self) -> bool {
        self.runs_on_processes() && !matches!(self, Kind::Kill | Kind::RestartStorm | Kind::RollingRestart)
    }

    /// The simulator's counters that prove the effect: one of them is enough.
    pub fn evidence(self) -> &'static [&'static str] {
        self.properties().evidence
    }

    /// Whether a link between two nodes can be the target.
    pub fn applies_to_links(self) -> bool {
        self.properties().applies_to_links
    }

    /// Whether it can destroy durable data. Only one node may ever have such faults, because no replicated log survives
    /// the loss of two copies of three.
    pub fn destroys_durable_data(self) -> bool {
        self.properties().destroys_durable_data
    }

    /// How it splits these nodes, whatever its target: partitions, each with groups that do not reach each other. In a
    /// small cluster, a group can be empty.
    pub fn partitions<T: Copy>(self, nodes: &[T]) -> Vec<Vec<Vec<T>>> {
        let halves = |nodes: &[T]| {
            let (one, other) = nodes.split_at(nodes.len() / 2);
            vec![vec![one.to_vec(), other.to_vec()]]
        };
        let pair = |(one, other): (usize, usize)| vec![vec![nodes[one]], vec![nodes[other]]];
        let count = nodes.len();
        match self {
            Kind::Halves => halves(nodes),
            Kind::Bridge => halves(nodes.get(1..).unwrap_or_default()),
            Kind::AllApart => vec![nodes.iter().map(|node| vec![*node]).collect()],
            // Three nodes are all neighbors, so one link is cut instead.
            Kind::Ring if count == 3 => vec![pair((0, 1))],
            Kind::Ring => (0..count)
                .flat_map(|one| (one + 2..count).map(move |other| (one, other)))
                .filter(|(one, other)| other - one != count - 1)
                .map(pair)
                .collect(),
            _ => Vec::new(),
        }
    }

    /// The meaning of `amount`; `None` if it has none.
    pub fn amount(self) -> Option<&'static Amount> {
        self.properties().amount.as_ref()
    }

    /// Minimum and maximum of a random `amount`.
    pub fn amounts(self) -> (f64, f64) {
        self.amount().map_or((0.0, 0.0), |amount| amount.by_chance)
    }
}

/// Replaces serde's error for an unknown name, which would list all kinds.
impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Kind, D::Error> {
        let name = String::deserialize(from)?;
        Kind::named(&name).ok_or_else(|| de::Error::custom(UnknownKind(&name)))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Scenarios use the variant's name in kebab-case.
        for (at, letter) in format!("{self:?}").char_indices() {
            if letter.is_uppercase() && at > 0 {
                f.write_str("-")?;
            }
            write!(f, "{}", letter.to_ascii_lowercase())?;
        }
        Ok(())
    }
}
