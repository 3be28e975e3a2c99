//! `zonemq compare`: shows the reports of runs side by side.

use std::path::PathBuf;

use clap::Args;
use zonemq_report::Comparison;

use crate::failure::Failure;
use crate::files::report_file;
use crate::terminal::output::print_line;
use crate::terminal::table;

/// Options of `zonemq compare`.
#[derive(Args, Clone, Debug)]
pub(crate) struct CompareArgs {
    /// Two to six reports of `zonemq run --report FILE`, or of single runs of a sweep
    #[arg(required = true, num_args = 2..=6)]
    reports: Vec<PathBuf>,
    /// Write a page with the curves of all runs to this file
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
}

/// Prints the figures of the runs, and writes the page.
pub(crate) fn run(args: &CompareArgs) -> Result<(), Failure> {
    if let Some(output) = &args.report {
        report_file::check_output(output, &args.reports)?;
    }
    let mut runs = Vec::new();
    for path in &args.reports {
        runs.push((path.display().to_string(), report_file::read(path)?));
    }
    let comparison = Comparison::of_files(runs);
    let figures = comparison.table();
    let mut table = table::with_header(figures.header);
    table::align_numbers(table.add_rows(figures.rows), 1);
    print_line!("{table}");
    if let Some(path) = &args.report {
        report_file::write(path, &comparison.page())?;
        print_line!("{} shows the runs in a browser.", path.display());
    }
    Ok(())
}
