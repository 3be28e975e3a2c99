//! `cargo sim groups`: checks of queue groups that no scenario can make. The judge accepts no loss, so it cannot follow
//! a recovery, and it does not see the size of a log.

mod operator;
mod quiet_group;
mod recovery;

use std::process::ExitCode;

use crate::args::{GroupCheck, GroupCheckArgs};
use crate::run;

/// Runs one check with one seed.
pub(crate) fn check(args: &GroupCheckArgs) -> anyhow::Result<ExitCode> {
    if let Some(bug) = args.plant {
        zonemq_bug_injection::inject(bug);
    }
    run::watch_panics();
    let mut violations = match args.check {
        GroupCheck::Recovery => recovery::check(args.seed)?,
        GroupCheck::QuietGroup => quiet_group::check(args.seed)?,
    };
    violations.extend(run::panics().iter().map(|panic| format!("panic: {panic}")));
    if violations.is_empty() {
        println!("pass: seed {}", args.seed);
        return Ok(ExitCode::SUCCESS);
    }
    println!("violation: seed {}", args.seed);
    for violation in violations {
        println!("  {violation}");
    }
    Ok(ExitCode::FAILURE)
}
