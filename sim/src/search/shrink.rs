//! `cargo sim shrink`: reduces a failed run to the shortest time, and the fewest faults and calls, that break the
//! same guarantee.

mod story;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use indicatif::{ProgressBar, ProgressStyle};
use zonemq_history::event::{Event, EventKind, Operation};
use zonemq_report::{Verdict, Violation};
use zonemq_scenario::Planned;

use crate::args::ShrinkArgs;
use crate::case::{Calls, Case, FAILURE_EXTENSION, check_output};
use crate::faults;

/// Working times to try, in seconds.
const LENGTHS: [f64; 9] = [0.5, 1.0, 2.0, 3.0, 5.0, 8.0, 12.0, 20.0, 30.0];

/// Number of timings to try for a case without half of the remaining items, and the minimum for each case. Removing
/// half of a case is worth more attempts than removing one call.
const MAX_TIMINGS: usize = 64;
const MIN_TIMINGS: usize = 6;

/// A call: its client, its number there, and its time in milliseconds.
type CallName = (String, u64, u64);

/// Reduces the given case, and writes the result to a file.
pub(crate) fn shrink(args: &ShrinkArgs) -> anyhow::Result<ExitCode> {
    let case = Case::of(&args.case)?;
    // An error in the scenario must not look like a run that passes.
    case.scenario()?;
    let out = args.out.clone().unwrap_or_else(|| case.default_file());
    // This command writes failure files, so it may overwrite one to shrink it further.
    if !out.ends_with(FAILURE_EXTENSION) {
        check_output(Path::new(&out))?;
    }
    let folder = tempfile::tempdir().context("no folder for the tries")?;
    let bar = ProgressBar::new_spinner().with_style(
        ProgressStyle::with_template("{spinner} {elapsed} {msg}").context("the template of the progress bar")?,
    );
    let mut shrinker = Shrinker {
        program: std::env::current_exe().context("this program's own file is not known")?,
        folder: folder.path().to_owned(),
        tries: AtomicU64::new(0),
        deadline: Instant::now() + Duration::from_secs(args.within_seconds),
        enough: args.enough,
        jobs: crate::parallel::count(None),
        guarantee: String::new(),
        bar,
    };
    let first = shrinker.attempt(&case)?;
    let wanted = args.guarantee.as_ref().or(first.violations.first().map(|it| &it.promise));
    let Some(guarantee) = wanted.filter(|it| first.violation_of(it).is_some()) else {
        let broken: BTreeSet<&str> = first.violations.iter().map(|it| &*it.promise).collect();
        match Vec::from_iter(broken).join(", ") {
            others if others.is_empty() => bail!(NotBroken::Passes(case.title())),
            others => bail!(NotBroken::BreaksOthers(case.title(), others)),
        }
    };
    shrinker.guarantee.clone_from(guarantee);
    let before = size(&case, &first.calls)?;
    let mut small = shrinker.run(case)?;
    let is_cut_short = !shrinker.is_small_enough(&small)? && Instant::now() >= shrinker.deadline;
    let last = shrinker.attempt(&small)?;
    let after = size(&small, &last.calls)?;
    let violation = last.violation_of(guarantee).context("the shrunk run does not repeat its failure")?;
    let story = story::of(&small, &last.events, violation)?;
    small.write(Path::new(&out), &story)?;
    small.file = Some(out.clone());
    shrinker.bar.finish_and_clear();
    println!("{}", story.join("\n"));
    println!("replay: {}", small.command_line("replay"));
    if is_cut_short {
        println!(
            "time ran out after {} s, so it may shrink further: {} --guarantee '{guarantee}' --out {out}",
            args.within_seconds,
            small.command_line("shrink")
        );
    }
    println!(
        "shrunk from {} faults and {} calls to {} and {} in {} runs: {out}",
        before.0,
        before.1,
        after.0,
        after.1,
        shrinker.tries.load(Ordering::Relaxed)
    );
    Ok(ExitCode::SUCCESS)
}

/// A run that does not break the guarantee that is to stay broken.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotBroken {
    #[error("{0} breaks no guarantee: there is nothing to shrink")]
    Passes(String),
    #[error("{0} does not break this guarantee: choose one of {1}")]
    BreaksOthers(String, String),
}

/// The number of faults and calls in a case.
fn size(case: &Case, calls: &[CallName]) -> anyhow::Result<(usize, usize)> {
    Ok((fault_numbers(case)?.len(), calls.len()))
}

/// The faults that begin no later than the moment at which the clients stop.
fn planned_faults(case: &Case) -> anyhow::Result<Vec<Planned>> {
    let mut planned = faults::plan(&case.scenario()?, case);
    let busy = case.seconds.map(Duration::from_secs_f64);
    planned.retain(|planned| busy.is_none_or(|busy| planned.at <= busy));
    Ok(planned)
}

fn fault_numbers(case: &Case) -> anyhow::Result<Vec<usize>> {
    Ok(planned_faults(case)?.iter().map(|it| it.number).collect())
}

/// The result of an attempt.
struct Attempt {
    violations: Vec<Violation>,
    events: Vec<Event>,
    /// The calls while clients worked, ordered by time.
    calls: Vec<CallName>,
}

impl Attempt {
    fn violation_of(&self, guarantee: &str) -> Option<&Violation> {
        self.violations.iter().find(|it| it.promise == guarantee)
    }
}

struct Shrinker {
    program: PathBuf,
    folder: PathBuf,
    tries: AtomicU64,
    deadline: Instant,
    enough: usize,
    jobs: usize,
    /// The guarantee that the case must still break.
    guarantee: String,
    bar: ProgressBar,
}

impl Shrinker {
    fn run(&self, mut case: Case) -> anyhow::Result<Case> {
        let length = case.seconds.unwrap_or(case.scenario()?.run.seconds.as_secs_f64());
        // Most failures need a fault, so the lengths that end before the first one are tried last.
        let first_fault = planned_faults(&case)?.first().map_or(0.0, |it| it.at.as_secs_f64());
        self.shorten(&mut case, |seconds| first_fault < seconds && seconds < length)?;
        let faults = fault_numbers(&case)?;
        let faults = self.minimize(&mut case, faults, |case, faults| {
            case.faults = Some(faults.to_vec());
        })?;
        if faults.is_empty() {
            self.shorten(&mut case, |seconds| seconds <= first_fault.min(length))?;
        }
        // With other faults, clients make other calls.
        let calls = match &case.calls {
            None => self.attempt(&case)?.calls,
            Some(kept) => {
                kept.iter().flat_map(|(client, calls)| calls.iter().map(|(n, at)| (client.clone(), *n, *at))).collect()
            }
        };
        let clients: BTreeSet<String> = calls.iter().map(|(client, ..)| client.clone()).collect();
        let calls_of = |clients: &[String]| -> Vec<CallName> {
            let kept = calls.iter().filter(|(client, ..)| clients.contains(client));
            kept.cloned().collect()
        };
        let clients = clients.into_iter().collect();
        let clients = self.minimize(&mut case, clients, |case, clients| {
            case.calls = Some(by_client(&calls_of(clients)));
        })?;
        let mut calls = calls_of(&clients);
        loop {
            let before = calls.len();
            calls = self.minimize(&mut case, calls, |case, calls| {
                case.calls = Some(by_client(calls));
            })?;
            if calls.len() == before {
                break;
            }
        }
        let faults = case.faults.clone().unwrap_or_default();
        self.minimize(&mut case, faults, |case, faults| {
            case.faults = Some(faults.to_vec());
        })?;
        Ok(case)
    }

    /// Takes the shortest of these lengths that still fails, if any does.
    fn shorten(&self, case: &mut Case, is_tried: impl Fn(f64) -> bool) -> anyhow::Result<()> {
        let lengths = LENGTHS.into_iter().filter(|it| is_tried(*it));
        let cases = lengths.map(|seconds| Case { seconds: Some(seconds), ..case.clone() });
        for batch in cases.collect::<Vec<_>>().chunks(self.jobs) {
            if let Some((_, shorter)) = self.first_that_fails(batch, MIN_TIMINGS)? {
                *case = shorter;
                break;
            }
        }
        Ok(())
    }

    /// Removes items: first long ranges, then single ones.
    fn minimize<T: Clone>(
        &self,
        case: &mut Case,
        mut items: Vec<T>,
        set_items: impl Fn(&mut Case, &[T]),
    ) -> anyhow::Result<Vec<T>> {
        let mut length = items.len();
        while length > 0 {
            let timings = (MAX_TIMINGS * length / items.len().max(1)).max(MIN_TIMINGS);
            let mut at = 0;
            while at < items.len() && !self.is_done(case)? {
                self.bar.set_message(format!("{} left", items.len()));
                // Several candidates are tried in parallel. The first that still fails is used.
                let tried: Vec<(usize, Vec<T>)> = (0..self.jobs)
                    .map(|step| at + step * length)
                    .filter(|from| *from < items.len())
                    .map(|from| {
                        let until = (from + length).min(items.len());
                        (from, [&items[..from], &items[until..]].concat())
                    })
                    .collect();
                let case_with = |(_, items): &(usize, Vec<T>)| {
                    let mut case = case.clone();
                    set_items(&mut case, items);
                    case
                };
                let cases: Vec<Case> = tried.iter().map(case_with).collect();
                if let Some((place, smaller)) = self.first_that_fails(&cases, timings)? {
                    *case = smaller;
                    (at, items) = tried.into_iter().nth(place).unwrap_or_default();
                } else {
                    at += self.jobs * length;
                }
            }
            length /= 2;
        }
        Ok(items)
    }

    /// Whether the time is over, or the case is small enough.
    fn is_done(&self, case: &Case) -> anyhow::Result<bool> {
        Ok(self.is_small_enough(case)? || Instant::now() >= self.deadline)
    }

    fn is_small_enough(&self, case: &Case) -> anyhow::Result<bool> {
        let calls = case.calls.as_ref();
        let calls = calls.map(|calls| calls.values().map(Vec::len).sum::<usize>());
        Ok(match calls {
            Some(calls) => calls + fault_numbers(case)?.len() <= self.enough,
            None => false,
        })
    }

    /// Tries all cases with their current timing, then with the next one, and so on, because leaving out items shifts
    /// all later ones. Returns the index of the first case that fails, with its result.
    fn first_that_fails(&self, cases: &[Case], timings: usize) -> anyhow::Result<Option<(usize, Case)>> {
        let tries: Vec<(usize, Case)> = (0..timings as u64)
            .flat_map(|later| cases.iter().enumerate().map(move |case| (later, case)))
            // Without calls, there are no guarantees to break.
            .filter(|(_, (_, case))| case.calls.as_ref().is_none_or(|calls| !calls.is_empty()))
            .map(|(later, (place, case))| {
                let timing = match later {
                    0 => case.timing,
                    later => Some(case.timing.unwrap_or(0) + later),
                };
                let case = case.clone();
                (place, Case { timing, ..case })
            })
            .collect();
        for batch in tries.chunks(self.jobs) {
            if Instant::now() >= self.deadline {
                break;
            }
            let attempts: Vec<anyhow::Result<Attempt>> = std::thread::scope(|scope| {
                let threads: Vec<_> = batch.iter().map(|(_, case)| scope.spawn(|| self.attempt(case))).collect();
                let joined = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
                joined.map(|tried| tried.unwrap_or_else(|_| bail!("a try panicked"))).collect()
            });
            for (tried, attempt) in batch.iter().zip(attempts) {
                if attempt?.violation_of(&self.guarantee).is_some() {
                    return Ok(Some(tried.clone()));
                }
            }
        }
        Ok(None)
    }

    /// Runs a case in its own process.
    fn attempt(&self, case: &Case) -> anyhow::Result<Attempt> {
        let number = self.tries.fetch_add(1, Ordering::Relaxed);
        let [file, history, verdict] =
            ["failure.toml", "jsonl", "json"].map(|end| self.folder.join(format!("{number}.{end}")));
        case.write(&file, &[])?;
        Command::new(&self.program)
            .args(["replay", "--brief"])
            .arg(&file)
            .args([Path::new("--history"), &history, Path::new("--verdict"), &verdict])
            .output()
            .context("a try was not run")?;
        // A try in which the simulator itself fails leaves no files, and breaks nothing.
        let [history, verdict] = [history, verdict].map(|file| {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let _ = std::fs::remove_file(file);
            text
        });
        let events: Vec<Event> = history.lines().flat_map(serde_json::from_str).collect();
        Ok(Attempt {
            violations: match serde_json::from_str(&verdict) {
                Ok(Verdict::Violation { violations }) => violations,
                _ => Vec::new(),
            },
            calls: calls_in(&events),
            events,
        })
    }
}

fn by_client(calls: &[CallName]) -> Calls {
    let mut clients = Calls::new();
    for (client, number, at) in calls {
        let calls = clients.entry(client.clone()).or_default();
        calls.push((*number, *at));
    }
    clients
}

/// The calls of a history before all faults were undone, except those that create queues, numbered per client as in
/// [`zonemq_workload::CallFilter`].
fn calls_in(events: &[Event]) -> Vec<CallName> {
    let mut calls: Vec<CallName> = Vec::new();
    let mut numbers = std::collections::BTreeMap::<String, u64>::new();
    for Event { at, kind } in events {
        if *kind == EventKind::Healed {
            break;
        }
        if let EventKind::Invoke { client, operation, .. } = kind
            && !matches!(operation, Operation::CreateQueue { .. })
        {
            let number = numbers.entry(client.clone()).or_default();
            *number += 1;
            calls.push((client.clone(), *number, at / 1000));
        }
    }
    calls
}
