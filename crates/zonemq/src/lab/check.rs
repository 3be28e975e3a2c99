//! `zonemq check`: judges a recorded history of client requests.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use serde_json::{Value, json};
use zonemq_history::{UnknownField, Verdict, judge, read, unknown_fields};
use zonemq_policy::likely_meant;

use crate::files::text_file;
use crate::terminal::output::{print_error, print_line};

/// Options of `zonemq check`.
#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Exit codes: 0 if all guarantees were kept, 1 if one was broken, 2 if the history does not show it, 3 if the file is not a history"
)]
pub(crate) struct CheckArgs {
    /// File with one JSON event per line, for example from `zonemq run --history FILE`
    pub(crate) history: PathBuf,
    /// Print the verdict as JSON
    #[arg(long)]
    json: bool,
}

/// The largest history, which has over a million requests. The judge needs twice this much memory for them.
const MAX_BYTES: u64 = 512 << 20;
const MAX_WARNINGS: usize = 50;

/// Exit code if guarantees were broken.
const VIOLATED: u8 = 1;
/// Exit code if the verdict is unknown.
const UNKNOWN: u8 = 2;
/// Exit code if the file is not a history.
const UNREADABLE: u8 = 3;

/// Prints the verdict. The exit code is 0 if all guarantees were kept.
pub(crate) fn run(args: &CheckArgs) -> ExitCode {
    let verdict = match judge_file(&args.history) {
        Ok(verdict) => verdict,
        Err(error) => {
            print_error!("{error:#}");
            return UNREADABLE.into();
        }
    };
    match &verdict {
        _ if args.json => print_line!("{:#}", as_json(&verdict)),
        Verdict::Pass(summary) => print_line!("pass: {summary}"),
        Verdict::Violated(summary, violations) => {
            for violation in violations {
                print_line!("violation of {violation}");
            }
            print_line!("{} guarantees broken: {summary}", violations.len());
        }
        Verdict::Unknown(why) => print_line!("unknown: {why}"),
    }
    match verdict {
        Verdict::Pass(_) => ExitCode::SUCCESS,
        Verdict::Violated(..) => VIOLATED.into(),
        Verdict::Unknown(_) => UNKNOWN.into(),
    }
}

/// The keys have the same names as in `zonemq run --json`.
fn as_json(verdict: &Verdict) -> Value {
    let (name, summary, violations, reason) = match verdict {
        Verdict::Pass(summary) => ("pass", Some(summary), &[][..], None),
        Verdict::Violated(summary, broken) => ("violation", Some(summary), &broken[..], None),
        Verdict::Unknown(why) => ("unknown", None, &[][..], Some(why)),
    };
    let violations =
        violations.iter().map(|it| json!({"promise": it.invariant.as_str(), "story": it.story, "at": it.at}));
    json!({
        "verdict": name,
        "reason": reason,
        "violations": violations.collect::<Value>(),
        "summary": summary.map(ToString::to_string),
    })
}

fn judge_file(path: &Path) -> anyhow::Result<Verdict> {
    let shown = path.display();
    let mut reported = BTreeSet::new();
    let warn = |(line, number): (String, u64)| {
        for field in unknown_fields(&line) {
            if reported.len() < MAX_WARNINGS && reported.insert(field.clone()) {
                let UnknownField { name, known } = field;
                let hint = match likely_meant(&name, known.iter().map(String::as_str)) {
                    Some(meant) => format!("did you mean \"{meant}\"?"),
                    None => format!("the known ones are {}", known.join(", ")),
                };
                print_error!("warning: {shown}, line {number}: the unknown field \"{name:.80}\" is ignored: {hint}");
            }
        }
        line
    };
    let history = text_file::with_lines(path, MAX_BYTES, |lines| read(lines.zip(1..).map(warn)))
        .with_context(|| format!("{shown} cannot be read"))?
        .with_context(|| format!("{shown} is not a history"))?;
    Ok(judge(&history))
}
