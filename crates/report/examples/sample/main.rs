//! Prints a page to look at: `sample > page.html`. `sample large` is the largest run that a page must handle, `sample
//! pass` a run without a counterexample, `sample empty` one in which nothing happened, and `sample application` that of
//! an application, whose clients are in no zone of the cluster.

use std::io::Write as _;

use zonemq_report::{Timeline, Verdict, render};

mod sample_run;

fn main() -> std::io::Result<()> {
    let timeline = match std::env::args().nth(1).as_deref() {
        None => sample_run::leader_kill(sample_run::Size::Readable),
        Some("large") => sample_run::leader_kill(sample_run::Size::Large),
        Some("pass") => Timeline { verdict: Verdict::Pass, ..sample_run::leader_kill(sample_run::Size::Readable) },
        Some("application") => {
            let mut run = sample_run::leader_kill(sample_run::Size::Readable);
            run.verdict = Verdict::NotJudged;
            for call in &mut run.calls {
                "regional".clone_into(&mut call.zone);
            }
            run
        }
        Some("empty") => Timeline::default(),
        Some(other) => {
            return Err(std::io::Error::other(format!("no sample is named {other}")));
        }
    };
    std::io::stdout().write_all(render(&timeline).as_bytes())
}
