//! `cargo sim bugs`: injects bugs and counts the seeds until each is found, because a judge that finds nothing would
//! pass everything.

use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::Context;
use parking_lot::Mutex;
use zonemq_bug_injection::Bug;

use crate::args::BugsArgs;
use crate::parallel;

/// The exit code of a run that broke a guarantee.
const BROKEN: i32 = 1;

/// The result for a bug.
struct Detection {
    bug: Bug,
    /// The seed that found it, and the start of the verdict.
    caught: Option<(u64, String)>,
    /// Seeds that do not pass without the bug either, and so prove nothing.
    failed_controls: Vec<u64>,
}

/// The result of one run.
struct Outcome {
    code: Option<i32>,
    /// The start of the verdict.
    violation: String,
}

/// Whether a run has the bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trial {
    Injected,
    Control,
}

/// Searches for all selected bugs. Fails if one is not found.
pub(crate) fn find_bugs(args: &BugsArgs) -> anyhow::Result<ExitCode> {
    let bugs = if args.bugs.is_empty() { Bug::ALL.to_vec() } else { args.bugs.clone() };
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let bar = parallel::progress(bugs.len() as u64, "bugs")?;

    let detections: Mutex<Vec<Detection>> = Mutex::default();
    parallel::for_each(args.jobs, bugs.iter(), |&bug| {
        let detection = detect(bug, args.seeds, |seed, trial| run(&program, &arguments(bug, seed, trial)));
        // A whole search takes long, and may be interrupted.
        if bar.is_hidden() {
            let result = if detection.caught.is_some() { "found" } else { "not found" };
            eprintln!("{}: {result}", bug.as_str());
        }
        bar.inc(1);
        let mut detections = detections.lock();
        detections.push(detection);
    });
    bar.finish_and_clear();
    let mut detections = detections.into_inner();
    detections.sort_by_key(|detection| detection.bug);
    Ok(print_results(&detections))
}

/// Finds the first seed that breaks a guarantee with the bug, and passes without it.
fn detect(bug: Bug, seeds: u64, run: impl Fn(u64, Trial) -> Option<Outcome>) -> Detection {
    // A lesson has no seed, so all its runs are the same.
    let seeds = if is_lesson(bug) { seeds.min(1) } else { seeds };
    let mut failed_controls = Vec::new();
    let caught = (1..=seeds).find_map(|seed| {
        let broken = run(seed, Trial::Injected).filter(|it| it.code == Some(BROKEN))?;
        if run(seed, Trial::Control).is_some_and(|it| it.code == Some(0)) {
            return Some((seed, broken.violation));
        }
        failed_controls.push(seed);
        None
    });
    Detection { bug, caught, failed_controls }
}

fn is_lesson(bug: Bug) -> bool {
    scenario_for(bug).starts_with("play ")
}

/// The arguments of the simulator, separated by spaces.
fn arguments(bug: Bug, seed: u64, trial: Trial) -> String {
    let scenario = scenario_for(bug);
    // A lesson names its bug by the rule that it removes. The lesson's file can remove a rule too, so the control run
    // must override that.
    if let Some((lesson, _)) = scenario.split_once(" --without ") {
        return match trial {
            Trial::Injected => scenario.to_owned(),
            Trial::Control => format!("{lesson} --without nothing"),
        };
    }
    let command = match scenario {
        FLIPS => "flips --stride 4001 --jobs 1".to_owned(),
        check if check.starts_with("groups ") => check.to_owned(),
        _ if needs_queue_groups(bug) => format!("run --brief {scenario} --queue-groups 3"),
        _ if needs_spread_queues(bug) => {
            format!("run --brief {scenario} --queue-groups 3 --spread")
        }
        _ => format!("run --brief {scenario}"),
    };
    match trial {
        Trial::Injected => format!("{command} --seed {seed} --plant {}", bug.as_str()),
        Trial::Control => format!("{command} --seed {seed}"),
    }
}

fn run(program: &Path, arguments: &str) -> Option<Outcome> {
    let output = Command::new(program).args(arguments.split(' ')).output().ok()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let mut lines = stdout.lines();
    // The first line contains the run, or the bit.
    lines.find(|line| line.starts_with("violation: ") || line.starts_with("bit "));
    Some(Outcome { code: output.status.code(), violation: lines.next().unwrap_or_default().trim().to_owned() })
}

fn print_results(detections: &[Detection]) -> ExitCode {
    println!("{:<32} {:<24} {:>6}  caught by", "bug", "scenario", "seeds");
    for Detection { bug, caught, failed_controls } in detections {
        let name = bug.as_str();
        let scenario = scenario_for(*bug);
        match caught {
            Some((seed, violation)) => println!("{name:<32} {scenario:<24} {seed:>6}  {violation}"),
            None => println!("{name:<32} {scenario:<24}      -  it got away"),
        }
        if !failed_controls.is_empty() {
            println!("  control run failed: the seeds {failed_controls:?} do not pass without the bug either");
        }
    }
    let caught = detections.iter().filter(|detection| detection.caught.is_some()).count();
    println!("{caught} of {} bugs caught", detections.len());
    println!(
        "`cargo sim run SCENARIO --plant BUG --seed N` shows how, where N is the number of seeds. \
         Except in `applications`, bugs of queue groups need `--queue-groups 3` as well, and those of partitions also \
         `--spread`"
    );
    if caught == detections.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The simulator's command `flips`. [`scenario_for`] returns it, and the `groups` commands, in place of a scenario.
const FLIPS: &str = "flips";

fn needs_queue_groups(bug: Bug) -> bool {
    matches!(
        bug,
        Bug::ChannelRepeats
            | Bug::ChannelSkips
            | Bug::PurgeSkipsAPartition
            | Bug::RefusalForgotten
            | Bug::DirectoryDisagrees
            | Bug::RemovedBeforeAdded
            | Bug::ReturnsWithoutItsVote
    )
}

fn needs_spread_queues(bug: Bug) -> bool {
    matches!(bug, Bug::RetryInAnotherPartition | Bug::RefusedAfterAnAttempt | Bug::CopySkipped)
}

/// The scenario that can reveal a bug.
fn scenario_for(bug: Bug) -> &'static str {
    match bug {
        Bug::SyncSkipped => "power-loss-of-all",
        Bug::SyncErrorIgnored | Bug::DirectorySyncSkipped => "failing-disks",
        Bug::DamageCutOff => "bit-rot",
        Bug::LostEndUnnoticed | Bug::LastWriteNotCopied => "disk-damaged",
        Bug::MemoryNotLimited => "memory-fills",
        Bug::OverloadNotRefused => "overload",
        Bug::WindowTakenForCapacity => "groups bursts",
        Bug::RefusedAfterAnAttempt => "overload-in-groups",
        Bug::LateRequestExecuted => "groups bad-link",
        Bug::LeaseIgnored | Bug::ResumedUnderANewId | Bug::ResumedOvertakesAttempt => "groups resumed-receives",
        Bug::RepeatedUnderANewId
        | Bug::RepeatSkipsTheHome
        | Bug::LateAttemptLeavesTheHome
        | Bug::RefusalOfRepeatPassedOn => "groups repeats",
        Bug::RouterMixesClusters => "groups other-cluster",
        Bug::RouterWaitsWithMessages => "groups slow-readers",
        Bug::NearestPartitionFills => "groups balance",
        Bug::RepairNotKept => FLIPS,
        Bug::NumbersReusedAfterRecovery => "groups recovery",
        Bug::RecoveryStopsHalfway => "groups silent-during-recovery",
        Bug::RecoveryDeletesLastCopy => "groups source-lost-during-recovery",
        Bug::IdleGroupKeepsTheLog => "groups quiet-group",
        Bug::RecoveredFromShorterLog
        | Bug::RefusalCountsAsAnswer
        | Bug::MissingPartitionRefuses
        | Bug::RecoveredHomePrevails
        | Bug::HalfDoneLooksDone => "groups outage",
        Bug::RestoredFolderCallsOriginal
        | Bug::RemovalForgotten
        | Bug::EmptyNodeJoinsCopy
        | Bug::BackupOfDifferentMoments
        | Bug::RestoreKeepsClusterId => "groups backup",
        Bug::ForgottenQueueLooksDeleted => "groups abandoned-home",
        Bug::SuccessorRunsTwice => "groups slow-transfer",
        Bug::OutdatedKeysServe => "groups deleted-key",
        Bug::OutdatedLeaderStays => "groups keys-with-cut-link",
        Bug::ReplayLosesTime | Bug::RestartIgnoresLag | Bug::SkippedTimeAges => "groups queue-time",
        Bug::CopyStartsOver => "groups interrupted-copy",
        Bug::DeduplicatedByArrival => "groups stalled-publish",
        Bug::LateReplyConfirmsLeader | Bug::ReadNotConfirmed | Bug::ReadFromLease => "groups deposed-leader",
        Bug::GoneReceiverWaitsOn | Bug::LongPollUnderANewId => "groups waiting-receivers",
        Bug::EmptyReplyRepeated | Bug::UnreadableLetterReturns => "groups dead-letter-poll",
        Bug::PollWithoutEnd
        | Bug::PurgeSkipsAPartition
        | Bug::HomeForwardsLetters
        | Bug::UnheardPartitionSkipped
        | Bug::AcknowledgementRepeated => "applications",
        Bug::DelayedGroupPassedOn
        | Bug::HandOverEndsWithMessages
        | Bug::HandOverForgetsDuplicates
        | Bug::PartitionStartsAtZero
        | Bug::HomeKeepsReceivers
        | Bug::WaitNotRenewed
        | Bug::OwnerNotAwaited
        | Bug::MissingPartitionAwaited
        | Bug::NameReusedEarly
        | Bug::QueueIdIgnored => "groups spread-queues",
        Bug::LeadershipNotConfirmed => "play stale-read --without confirm-leadership",
        Bug::EqualElectionTimeouts => "play split-vote --without vary-timeouts",
        Bug::SnapshotNotSent => "play snapshot --without send-snapshots",
        Bug::NoPreVote => "play partial-partition --without pre-vote",
        Bug::ReturnsToSlowZone => "groups slow-zone",
        Bug::UnreachableLeaderStays => "groups unreachable-leader",
        Bug::EmptyNodeVotes | Bug::DirectoryDisagrees => "disk-replaced",
        Bug::OlderDiskUnnoticed => "disk-rolled-back",
        Bug::VoteNotAwaited | Bug::AppendAcknowledgedAtOnce => "slow-votes",
        Bug::AnsweredBeforeCommitted | Bug::RetryInAnotherPartition => "leader-in-the-minority",

        Bug::LeaderRestored | Bug::RuleWithoutGate | Bug::RaisedByMajority => "leader-restart",
        Bug::ClockOfTheReplica
        | Bug::SnapshotWithoutDeduplication
        | Bug::SnapshotWithoutRequestIds
        | Bug::RequestIdsForgotten
        | Bug::RetryUnderANewId => "leader-kill",
        Bug::StampWithoutBound => "leader-clock-ahead",
        Bug::IdUsedAgain | Bug::RemovedBeforeAdded | Bug::ReturnsWithoutItsVote => "three-to-five",
        Bug::PromotedTooEarly | Bug::JointLeftBehind => "node-replaced",
        Bug::FanOutForgetsOne => "topics",
        Bug::ChannelRepeats | Bug::ChannelSkips | Bug::RefusalForgotten => "between-queues",
        Bug::RetentionIgnored => "retention",
        Bug::ReceivesElsewhereCount | Bug::BackToTheFront | Bug::VoteIgnoresLog => "swarm",
        Bug::ReceiveHidesNothing
        | Bug::ReceiveCountStays
        | Bug::OldHandleWorks
        | Bug::DeleteOnlyAnswers
        | Bug::DelayIgnored
        | Bug::PurgeMissesInFlight
        | Bug::GroupLockLost
        | Bug::GroupOrderReversed
        | Bug::SequenceNumberReused
        | Bug::DeduplicationForgottenOnDelete
        | Bug::DeadLetterTooEarly
        | Bug::DeadLetterLost
        | Bug::DeadLetterCopied
        | Bug::MoveCopies
        | Bug::MoveLoses
        | Bug::CopySkipped
        | Bug::BatchKeepsTheFirst => "everything",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bug_is_caught_only_by_a_seed_that_passes_without_it() {
        let run = |seed, trial| {
            let code = match (seed, trial) {
                (1, _) | (5, Trial::Control) => 0,
                (3, Trial::Control) => 2,
                (4, Trial::Control) => return None,
                _ => BROKEN,
            };
            Some(Outcome { code: Some(code), violation: "lost".to_owned() })
        };
        assert_eq!(detect(Bug::SyncSkipped, 4, run).caught, None);
        let detection = detect(Bug::SyncSkipped, 9, run);
        assert_eq!(detection.caught, Some((5, "lost".to_owned())));
        assert_eq!(detection.failed_controls, [2, 3, 4]);
    }

    #[test]
    fn control_run_differs_only_by_the_bug() {
        for bug in [Bug::SyncSkipped, Bug::CopySkipped, Bug::RepairNotKept] {
            let control = arguments(bug, 7, Trial::Control);
            let expected = format!("{control} --plant {}", bug.as_str());
            assert_eq!(arguments(bug, 7, Trial::Injected), expected);
        }
        let lesson = arguments(Bug::SnapshotNotSent, 1, Trial::Control);
        assert_eq!(lesson, "play snapshot --without nothing");
    }
}
