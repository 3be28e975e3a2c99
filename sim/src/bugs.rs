//! `cargo sim bugs`: injects bugs and counts the seeds until each is found, because a judge that finds nothing would
//! pass everything.

use std::process::{Command, ExitCode};

use anyhow::Context;
use parking_lot::Mutex;
use zonemq_bug_injection::Bug;

use crate::args::BugsArgs;
use crate::jobs;

/// The exit code of a run that broke a guarantee.
const BROKEN: i32 = 1;

/// The result for a bug.
struct Detection {
    bug: Bug,
    /// The seed that found it, and the start of the verdict.
    caught: Option<(u64, String)>,
}

/// Searches for all selected bugs. Fails if one is not found.
pub(crate) fn find_bugs(args: &BugsArgs) -> anyhow::Result<ExitCode> {
    let bugs = if args.bugs.is_empty() {
        Bug::ALL.to_vec()
    } else {
        args.bugs.clone()
    };
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let bar = jobs::progress(bugs.len() as u64, "bugs")?;

    let detections: Mutex<Vec<Detection>> = Mutex::default();
    jobs::for_each(args.jobs, bugs.iter(), |&bug| {
        let caught = (1..=args.seeds).find_map(|seed| {
            let mut command = Command::new(&program);
            match scenario_for(bug) {
                lesson if lesson.starts_with("play ") => command.args(lesson.split(' ')),
                FLIPS => command.args(["flips", "--stride", "4001", "--jobs", "1"]),
                check if check.starts_with("groups ") => command.args(check.split(' ')),
                scenario if needs_queue_groups(bug) => {
                    command.args(["run", "--brief", scenario, "--queue-groups", "3"])
                }
                scenario if needs_spread_queues(bug) => command.args([
                    "run",
                    "--brief",
                    scenario,
                    "--queue-groups",
                    "3",
                    "--spread",
                ]),
                scenario => command.args(["run", "--brief", scenario]),
            };
            // A lesson names its bug by the rule that it removes.
            if !scenario_for(bug).starts_with("play ") {
                command.args(["--plant", bug.as_str(), "--seed", &seed.to_string()]);
            }
            let output = command.output().ok()?;
            let stdout = String::from_utf8_lossy(&output.stdout);
            let mut lines = stdout.lines();
            // The first line contains the run, or the bit.
            lines.find(|line| line.starts_with("violation: ") || line.starts_with("bit "));
            let violation = lines.next().unwrap_or_default();
            let violation = violation.trim().to_owned();
            (output.status.code() == Some(BROKEN)).then_some((seed, violation))
        });
        bar.inc(1);
        let mut detections = detections.lock();
        detections.push(Detection { bug, caught });
    });
    bar.finish_and_clear();
    let mut detections = detections.into_inner();
    detections.sort_by_key(|detection| detection.bug);
    Ok(print_results(&detections))
}

fn print_results(detections: &[Detection]) -> ExitCode {
    println!("{:<32} {:<24} {:>6}  caught by", "bug", "scenario", "seeds");
    for Detection { bug, caught } in detections {
        let (name, scenario) = (bug.as_str(), scenario_for(*bug));
        match caught {
            Some((seed, violation)) => println!("{name:<32} {scenario:<24} {seed:>6}  {violation}"),
            None => println!("{name:<32} {scenario:<24}      -  it got away"),
        }
    }
    let caught = detections
        .iter()
        .filter(|detection| detection.caught.is_some())
        .count();
    println!("{caught} of {} bugs caught", detections.len());
    println!(
        "`cargo sim run SCENARIO --plant BUG --seed N` shows how, where N is the number of seeds. \
         Except in `applications`, bugs of queue groups need `--queue-groups 3` as well, and those of partitions also \
         `--spread`"
    );
    if caught == detections.len() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Not a scenario, but a command of the simulator, like those that begin with `groups`.
const FLIPS: &str = "flips";

fn needs_queue_groups(bug: Bug) -> bool {
    matches!(
        bug,
        Bug::ChannelRepeats
            | Bug::ChannelSkips
            | Bug::RefusalForgotten
            | Bug::DirectoryDisagrees
            | Bug::RemovedBeforeAdded
            | Bug::ReturnsWithoutItsVote
    )
}

fn needs_spread_queues(bug: Bug) -> bool {
    matches!(
        bug,
        Bug::RetryInAnotherPartition | Bug::PurgeSkipsAPartition | Bug::CopySkipped
    )
}

/// The scenario that can reveal a bug.
fn scenario_for(bug: Bug) -> &'static str {
    match bug {
        Bug::SyncSkipped => "power-loss-of-all",
        Bug::SyncErrorIgnored | Bug::DirectorySyncSkipped => "failing-disks",
        Bug::DamageCutOff => "bit-rot",
        Bug::RepairNotKept => FLIPS,
        Bug::NumbersReusedAfterRecovery => "groups recovery",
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
        Bug::OutdatedKeysServe => "groups deleted-key",
        Bug::ReplayLosesTime | Bug::RestartIgnoresLag => "groups queue-time",
        Bug::CopyStartsOver => "groups interrupted-copy",
        Bug::DeduplicatedByArrival => "groups stalled-publish",
        Bug::LateReplyConfirmsLeader => "groups deposed-leader",
        Bug::GoneReceiverWaitsOn | Bug::LongPollUnderANewId => "groups waiting-receivers",
        Bug::EmptyReplyRepeated => "groups dead-letter-poll",
        Bug::PollWithoutEnd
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
        | Bug::NameReusedEarly
        | Bug::QueueIdIgnored => "groups spread-queues",
        Bug::LeadershipNotConfirmed => "play stale-read --without confirm-leadership",
        Bug::EqualElectionTimeouts => "play split-vote --without vary-timeouts",
        Bug::SnapshotNotSent => "play snapshot --without send-snapshots",
        Bug::ReturnsToSlowZone => "groups slow-zone",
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
        | Bug::PurgeSkipsAPartition
        | Bug::CopySkipped
        | Bug::BatchKeepsTheFirst => "everything",
    }
}
