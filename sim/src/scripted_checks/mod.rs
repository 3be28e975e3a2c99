//! `cargo sim groups`: checks that follow a script, because no scenario can express them. For example, the judge
//! accepts no loss, so it cannot check a recovery, and it does not see the size of a log.

mod abandoned_home;
mod access_keys;
mod bad_link;
mod bursts;
mod dead_letter_poll;
mod deposed_leader;
mod disturbed_recovery;
mod interrupted_copy;
mod leaders;
mod operator;
mod outage;
mod queue_time;
mod quiet_group;
mod recovery;
mod recovery_session;
mod regional;
mod round_trips;
mod slow_transfer;
mod slow_zone;
mod spread_queues;
mod stalled_publish;
mod unreachable_leader;
mod waiting_receivers;

use std::process::ExitCode;

use clap::ValueEnum;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::args::{ExploreArgs, GroupCheck, GroupCheckArgs, GroupsArgs};
use crate::report::trace::Trace;
use crate::search::explore;
use crate::{case, run};

/// Runs one check, with one seed or many.
pub(crate) fn check(args: &GroupCheckArgs) -> anyhow::Result<ExitCode> {
    if let Some(seeds) = args.seeds.clone() {
        let name = args.check.to_possible_value().map_or_default(|it| it.get_name().to_owned());
        let groups = GroupsArgs { queue_groups: None, spread: false };
        let all = ExploreArgs { scenario: name, seeds, keep_going: true, twice: false, groups, jobs: None };
        return explore::explore("groups", &all);
    }
    args.trace.as_deref().map(case::check_output).transpose()?;
    let trace = args.trace.as_deref().map(|path| Trace::begin(Some(path))).transpose()?;
    tracing_subscriber::registry().with(trace.as_ref().map(Trace::layer)).init();
    if let Some(bug) = args.plant {
        zonemq_bug_injection::inject(bug);
    }
    run::watch_panics();
    let mut violations = match args.check {
        GroupCheck::Recovery => recovery::check(args.seed)?,
        GroupCheck::SilentDuringRecovery => disturbed_recovery::check_silent_node(args.seed)?,
        GroupCheck::SourceLostDuringRecovery => disturbed_recovery::check_lost_source(args.seed)?,
        GroupCheck::QuietGroup => quiet_group::check(args.seed)?,
        GroupCheck::Outage => outage::check(args.seed)?,
        GroupCheck::Backup => outage::check_backups(args.seed)?,
        GroupCheck::DeletedKey => access_keys::check_deleted(args.seed)?,
        GroupCheck::KeysWithCutLink => access_keys::check_cut_link(args.seed)?,
        GroupCheck::QueueTime => queue_time::check(args.seed)?,
        GroupCheck::InterruptedCopy => interrupted_copy::check(args.seed)?,
        GroupCheck::StalledPublish => stalled_publish::check(args.seed)?,
        GroupCheck::DeposedLeader => deposed_leader::check(args.seed)?,
        GroupCheck::WaitingReceivers => waiting_receivers::check(args.seed)?,
        GroupCheck::DeadLetterPoll => dead_letter_poll::check(args.seed)?,
        GroupCheck::RoundTrips => round_trips::check(args.seed)?,
        GroupCheck::Bursts => bursts::check(args.seed)?,
        GroupCheck::BadLink => bad_link::check(args.seed)?,
        GroupCheck::ResumedReceives => regional::check_resumed_receives(args.seed)?,
        GroupCheck::ResumedInPartitions => regional::check_resumed_in_partitions(args.seed)?,
        GroupCheck::Repeats => regional::check_repeats(args.seed)?,
        GroupCheck::OtherCluster => regional::check_other_cluster(args.seed)?,
        GroupCheck::SlowReaders => regional::check_slow_readers(args.seed)?,
        GroupCheck::Balance => regional::check_balance(args.seed)?,
        GroupCheck::SlowTransfer => slow_transfer::check(args.seed)?,
        GroupCheck::SlowZone => slow_zone::check(args.seed)?,
        GroupCheck::UnreachableLeader => unreachable_leader::check(args.seed)?,
        GroupCheck::SpreadQueues => spread_queues::check(args.seed)?,
        GroupCheck::AbandonedHome => abandoned_home::check(args.seed)?,
    };
    trace.as_ref().map(Trace::finish).transpose()?;
    violations.extend(run::panics().iter().map(|panic| format!("panic: {panic}")));
    if violations.is_empty() {
        println!("pass: seed {}", args.seed);
        return Ok(ExitCode::SUCCESS);
    }
    println!("violation: seed {}", args.seed);
    violations.dedup();
    for violation in violations {
        println!("  {violation}");
    }
    Ok(ExitCode::FAILURE)
}
