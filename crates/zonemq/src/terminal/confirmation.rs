//! Names the cluster, and asks, before a step that cannot be undone.

use std::fmt::Display;
use std::io::{self, IsTerminal};

use anyhow::Context;

use super::output::{print_error, print_line, prompt};
use crate::failure::Failure;

/// Names the cluster on standard error, because programs read the output of these commands.
pub(crate) fn name_cluster(name: &str, place: impl Display) {
    print_error!("this command applies to the cluster {name} {place}");
}

/// Whether the user types yes. Without any input, the error names `--yes`.
pub(crate) fn confirm() -> Result<bool, Failure> {
    prompt("Type yes to continue: ").context("the terminal was closed")?;
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer).context("the answer cannot be read")?;
    if !io::stdin().is_terminal() {
        print_line!("{}", answer.trim());
    }
    if read == 0 {
        return Err(Failure::usage("there was no answer, so nothing was changed: add --yes"));
    }
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "yes" | "y"))
}
