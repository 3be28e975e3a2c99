//! Rounds, records and tables of both benchmarks: the one against the reference server, and `tests/peers`.
//!
//! Machines are noisy, so all cases take turns in each round, each ratio compares two runs of one round, and the result
//! is the median of the rounds.

use std::fs;
use std::path::{self, PathBuf};

use anyhow::Context;
use serde::Serialize;
use tempfile::TempDir;

/// Shown for a value that was not measured.
pub const NOTHING: &str = "-";

/// Where the record of a benchmark is stored.
#[derive(Debug, clap::Args)]
pub struct RecordArgs {
    /// The file for all results. The servers store their data in the same folder, so it must be on the disk that you
    /// want to measure
    #[arg(long, value_name = "FILE")]
    pub record: PathBuf,
    /// The revision of the source code, for the record
    #[arg(long, default_value = "", hide_default_value = true)]
    pub revision: String,
}

impl RecordArgs {
    /// A folder for the servers, beside the record. Its path is absolute, because some change their working directory.
    pub fn data_folder(&self) -> anyhow::Result<TempDir> {
        let record = path::absolute(&self.record)?;
        let beside = record.parent().context("the record has no folder")?;
        let folder = fs::create_dir_all(beside).and_then(|()| tempfile::tempdir_in(beside));
        folder.with_context(|| format!("{} cannot be written", beside.display()))
    }

    /// Writes the record, and prints its tables.
    pub fn save(&self, record: &impl Serialize, tables: &str) -> anyhow::Result<()> {
        let file = self.record.display();
        fs::write(&self.record, serde_json::to_string_pretty(record)? + "\n")
            .with_context(|| format!("{file} cannot be written"))?;
        println!("{tables}\nAll results are in {file}.");
        Ok(())
    }
}

/// The values of those rounds that have a finite one.
pub fn per_round(rounds: u32, value: impl Fn(u32) -> Option<f64>) -> Vec<f64> {
    let values = (0..rounds).filter_map(value);
    values.filter(|value| value.is_finite()).collect()
}

/// `None` for no values.
pub fn median(values: &[f64]) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable_by(f64::total_cmp);
    let middle = sorted.len() / 2;
    let upper = *sorted.get(middle)?;
    if sorted.len() % 2 == 1 { Some(upper) } else { Some(f64::midpoint(sorted[middle - 1], upper)) }
}

pub fn print_progress(round: u32, case: &str, rate: f64, errors: u64) {
    let round = round + 1;
    eprintln!("round {round}  {case:<52} {rate:>9.0} messages/s  {errors} errors");
}

/// The line that explains why a run is excluded. Without errors, the reason is a change of the leader.
pub fn excluded(round: u32, case: &str, errors: u64, first_error: Option<&str>) -> String {
    let why = match (errors, first_error) {
        (0, _) => "another node led after it".to_owned(),
        (_, Some(first)) => format!("{errors} errors, the first: {first}"),
        (_, None) => format!("{errors} errors"),
    };
    format!("{case}, round {}, does not count: {why}", round + 1)
}

/// The lines of a table. The names in `header` are separated by `|`. Columns after the first are aligned to the right.
pub fn table(header: &str, rows: impl Iterator<Item = Vec<String>>) -> Vec<String> {
    let header = header.split('|').map(str::to_owned).collect();
    let rows: Vec<Vec<String>> = [header].into_iter().chain(rows).collect();
    let cell = |(column, text): (usize, &String)| {
        let widths = rows.iter().map(|row| row[column].chars().count());
        let width = widths.max().unwrap_or(0);
        match column {
            0 => format!("{text:<width$}"),
            _ => format!("  {text:>width$}"),
        }
    };
    let line = |row: &Vec<String>| row.iter().enumerate().map(cell).collect();
    rows.iter().map(line).chain([String::new()]).collect()
}

pub fn shown(value: Option<f64>, digits: usize) -> String {
    value.map_or_else(|| NOTHING.to_owned(), |value| format!("{value:.digits$}"))
}

/// The lowest and the highest value.
pub fn range(values: &[f64]) -> String {
    let [least, most] = [f64::min, f64::max].map(|of| values.iter().copied().reduce(of));
    format!("{} to {}", shown(least, 2), shown(most, 2))
}
