//! The input of a run: a scenario, a seed, and the faults and calls to leave out. Reduced failures are stored in this
//! format.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use zonemq_bug_injection::Bug;
use zonemq_scenario::{Network, Scenario};
use zonemq_workload::Seeded;

use crate::args::CaseArgs;
use crate::search::syncs::FailingSync;

pub(crate) const FAILURE_EXTENSION: &str = ".failure.toml";
const DEFAULT_SEED: u64 = 1;

/// The calls to make for each client: their numbers, and the earliest time of each in milliseconds. With these times,
/// leaving out a call does not shift the others.
pub(crate) type Calls = BTreeMap<String, Vec<(u64, u64)>>;

/// Reads a file or a pipe in any encoding that editors write.
pub(crate) fn read(file: impl AsRef<Path>) -> std::io::Result<String> {
    const MAX_BYTES: u64 = 256 << 20;
    let mut limited = std::fs::File::open(file)?.take(MAX_BYTES + 1);
    let mut bytes = Vec::new();
    limited.read_to_end(&mut bytes)?;
    if limited.limit() == 0 {
        return Err(std::io::Error::other("it is longer than 256 MiB"));
    }
    zonemq_scenario::decode_text(&bytes)
}

/// A bundled scenario, or the content of a file.
pub(crate) fn scenario(name: &str) -> anyhow::Result<Scenario> {
    let scenario = zonemq_scenario::load(name, |file| read(file))?;
    scenario.check_targets(&scenario.cluster.places())?;
    scenario.check_times()?;
    zonemq_workload::check_expectations(&scenario)?;
    Ok(scenario)
}

/// The complete input of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Case {
    /// A bundled scenario, or a file.
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    /// Varies the timing of the same events: latencies and decisions of clients.
    pub(crate) timing: Option<u64>,
    /// The name of an injected bug.
    pub(crate) plant: Option<String>,
    /// The number of Raft groups over which queues and topics are spread; `None` if the cluster has one group.
    pub(crate) queue_groups: Option<u32>,
    /// Whether each queue is spread at a random moment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) spread: bool,
    /// Working time of clients, if it differs from the scenario.
    pub(crate) seconds: Option<f64>,
    /// Numbers of the faults to inject; `None` means all.
    pub(crate) faults: Option<Vec<usize>>,
    /// Calls to make, in addition to those that create and drain queues; `None` means all.
    pub(crate) calls: Option<Calls>,
    /// A sync call of a node that fails.
    pub(crate) failing_sync: Option<FailingSync>,
    /// The file from which this case was read.
    #[serde(skip)]
    pub(crate) file: Option<String>,
}

/// An output file that must not be written.
#[derive(Debug, thiserror::Error)]
#[error("the output would replace {}: choose another file for it", .0.display())]
pub(crate) struct ReplacesSource(PathBuf);

/// Refuses an output that would replace a scenario, a lesson or a failure.
pub(crate) fn check_output(output: &Path) -> Result<(), ReplacesSource> {
    let is_source = |real: PathBuf| real.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
    if output.canonicalize().is_ok_and(is_source) {
        return Err(ReplacesSource(output.to_owned()));
    }
    Ok(())
}

impl Case {
    /// Creates a case from the command line: a scenario with a seed, or a failure file.
    pub(crate) fn of(args: &CaseArgs) -> anyhow::Result<Case> {
        if !args.scenario.ends_with(FAILURE_EXTENSION) {
            return Ok(Case {
                scenario: args.scenario.clone(),
                seed: args.seed.unwrap_or(DEFAULT_SEED),
                timing: None,
                plant: args.plant.map(|bug| bug.as_str().to_owned()),
                queue_groups: args.groups.queue_groups,
                spread: args.groups.spread,
                seconds: args.duration.or(args.seconds),
                faults: args.only.clone(),
                calls: None,
                failing_sync: args.failing_sync.clone(),
                file: None,
            });
        }
        let has_other_options = args.seed.is_some()
            || args.only.is_some()
            || args.plant.is_some()
            || args.groups.queue_groups.is_some()
            || args.duration.or(args.seconds).is_some()
            || args.failing_sync.is_some();
        if has_other_options {
            bail!("a failure's file says by itself what its seed, length, faults and bug are: leave them out");
        }
        let path = &args.scenario;
        let text = read(path).with_context(|| format!("{path} cannot be read"))?;
        let case: Case = toml::from_str(&text).with_context(|| format!("{path} is wrong"))?;
        Ok(Case { file: Some(path.clone()), ..case })
    }

    /// The case's scenario, with the cluster, the network and the switches that the seed chooses.
    pub(crate) fn scenario(&self) -> anyhow::Result<Scenario> {
        let mut scenario = scenario(&self.scenario)?;
        if scenario.workload.drawn && scenario.cluster.is_unset() {
            scenario.cluster = scenario.cluster.draw(&mut Seeded::new(self.seed, "cluster"));
            if scenario.network == Network::default() {
                scenario.network = Network::draw(&mut Seeded::new(self.seed, "network"));
            }
        }
        scenario.cluster.draw_switches(&mut Seeded::new(self.seed, "switches"));
        if scenario.workload.drawn && self.seed.is_multiple_of(4) {
            scenario.random = None;
        }
        if !scenario.run.surprises && !scenario.workload.drawn {
            scenario.network.cut.get_or_insert_default();
        }
        Ok(scenario)
    }

    /// Writes the case to a file for `replay` and `shrink`, below these lines as a comment.
    pub(crate) fn write(&self, path: &Path, comment: &[String]) -> anyhow::Result<()> {
        let comment = comment.iter().map(|line| format!("# {}\n", line.replace(char::is_control, " ")));
        let text = comment.chain([toml::to_string(self)?]).collect::<String>();
        std::fs::write(path, text).with_context(|| format!("{} cannot be written", path.display()))
    }

    /// The default file of a failure.
    pub(crate) fn default_file(&self) -> String {
        let name = Path::new(&self.scenario).file_stem().unwrap_or_default();
        format!("{}-{}{FAILURE_EXTENSION}", name.display(), self.seed)
    }

    /// The seed of all random decisions except the plan of faults.
    pub(crate) fn random_seed(&self) -> u64 {
        self.seed.wrapping_add(self.timing.unwrap_or(0) << 32)
    }

    pub(crate) fn bug(&self) -> anyhow::Result<Option<Bug>> {
        let Some(name) = &self.plant else {
            return Ok(None);
        };
        let bug = Bug::named(name).with_context(|| format!("there is no bug {name}"))?;
        Ok(Some(bug))
    }

    /// Describes the scenario and the run.
    pub(crate) fn title(&self) -> String {
        format!("{} with seed {}", self.scenario, self.seed)
    }

    /// The command line that gives the run to a subcommand, such as `replay`.
    pub(crate) fn command_line(&self, subcommand: &str) -> String {
        // Users of a package have no clone of the repository, so `cargo sim` would not work for them.
        let program = std::env::var_os("CARGO").map_or("zonemq-sim", |_| "cargo sim");
        let command = format!("{program} {subcommand}");
        if let Some(file) = &self.file {
            return format!("{command} {file}");
        }
        let mut line = format!("{command} {} --seed {}", self.scenario, self.seed);
        if let Some(bug) = &self.plant {
            line = format!("{line} --plant {bug}");
        }
        if let Some(groups) = self.queue_groups {
            line = format!("{line} --queue-groups {groups}");
        }
        if self.spread {
            line += " --spread";
        }
        if let Some(faults) = &self.faults {
            let numbers: Vec<String> = faults.iter().map(ToString::to_string).collect();
            line = format!("{line} --only {}", numbers.join(","));
        }
        if let Some(seconds) = self.seconds {
            line = format!("{line} --seconds {seconds}");
        }
        if let Some(failing) = &self.failing_sync {
            line = format!("{line} --failing-sync {failing}");
        }
        line
    }
}
