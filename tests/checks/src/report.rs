//! Prints the results of a check, and compares each with its target.

use std::fmt::Display;
use std::time::Duration;

/// The results of one check. Each is printed at once, so a long check that fails late still shows its earlier results.
#[derive(Debug)]
pub struct Report {
    figures: u32,
    missed: Vec<String>,
}

impl Report {
    /// Prints the title and the header of the table.
    pub fn begin(title: &str) -> Report {
        println!("{title}");
        line("check", "figure", "seen", "");
        Report { figures: 0, missed: Vec::new() }
    }

    /// Adds a result with its target, and whether it meets the target.
    pub fn figure(&mut self, check: &str, figure: impl Display, seen: impl Display, holds: bool) {
        self.figures += 1;
        let seen = seen.to_string();
        line(check, &figure.to_string(), &seen, if holds { "ok" } else { "MISSED" });
        if !holds {
            self.missed.push(format!("{check}: {figure}, seen {seen}"));
        }
    }

    /// Adds a figure that must have exactly the expected value.
    pub fn equal<T: Display + PartialEq + Copy>(&mut self, check: &str, expected: T, seen: T) {
        self.figure(check, expected, seen, seen == expected);
    }

    /// Adds a number with its upper limit.
    pub fn at_most(&mut self, check: &str, limit: f64, seen: f64, unit: &str) {
        let figure = format!("at most {} {unit}", Short(limit));
        let holds = seen <= limit;
        self.figure(check, figure, format!("{} {unit}", Short(seen)), holds);
    }

    /// Adds a result that has no target.
    pub fn note(&mut self, check: &str, seen: impl Display) {
        line(check, "-", &seen.to_string(), "");
    }

    /// One line for each missed target.
    pub fn missed(&self) -> &[String] {
        &self.missed
    }

    /// Prints the verdict, and returns whether all targets were met. A report without results fails.
    pub fn end(&self) -> bool {
        let figures = self.figures;
        let missed = self.missed.len();
        if missed == 0 && figures > 0 {
            println!("All {figures} figures hold.");
        } else {
            println!("{missed} of {figures} figures were missed.");
        }
        missed == 0 && figures > 0
    }
}

fn line(check: &str, figure: &str, seen: &str, verdict: &str) {
    println!("{check:<52} {figure:<24} {seen:<24} {verdict}");
}

/// A number with decimals only if it is below ten.
struct Short(f64);

impl Display for Short {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let digits = if self.0.abs() < 10.0 { 2 } else { 0 };
        write!(f, "{:.digits$}", self.0)
    }
}

#[expect(clippy::cast_precision_loss, reason = "far below 2^52 bytes")]
pub fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

/// A count per second.
#[expect(clippy::cast_precision_loss, reason = "far below 2^52 messages")]
pub fn rate(count: u64, took: Duration) -> f64 {
    count as f64 / took.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_passes_only_if_it_has_results_and_all_meet_their_targets() {
        let mut report = Report::begin("a check");
        assert!(!report.end());
        report.at_most("size", 2.0, 2.0, "MiB");
        assert!(report.end());
        report.at_most("size", 2.0, 2.1, "MiB");
        assert!(!report.end());
        assert_eq!(report.missed(), ["size: at most 2.00 MiB, seen 2.10 MiB"]);
    }
}
