//! The JSON file with the results of a benchmark. Fields are only added, so that earlier files can still be compared.

use std::fs;
use std::path::Path;

use anyhow::Context;
use serde::{Deserialize, Serialize};

use super::cases::Scale;
use super::figures::{Figure, Run};
use super::machine::Machine;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The output of `git describe`.
    pub revision: String,
    /// `release` or `debug`. Results of a debug build are not meaningful.
    pub profile: String,
    pub machine: Machine,
    pub scale: Scale,
    pub figures: Vec<Figure>,
    /// All runs, in chronological order.
    pub runs: Vec<Run>,
}

impl Record {
    pub fn read(file: &Path) -> anyhow::Result<Record> {
        let text = fs::read_to_string(file);
        let text = text.with_context(|| format!("{} cannot be read", file.display()))?;
        serde_json::from_str(&text).with_context(|| format!("{} is no record of this set", file.display()))
    }

    /// The median of a measure, if it was measured.
    pub fn median(&self, measure: &str) -> Option<f64> {
        let mut figures = self.figures.iter();
        figures.find(|figure| figure.measure == measure)?.median
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::speed::figures::{figures, tests::run};
    use crate::speed::rounds::RecordArgs;

    #[test]
    fn benchmark_record_round_trips_through_its_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("bench").join("record.json");
        let runs = vec![run(0, "64 send", 70.0)];
        let record = Record {
            revision: "abc".to_owned(),
            profile: "release".to_owned(),
            machine: Machine::default(),
            scale: Scale::quick(),
            figures: figures(&runs),
            runs,
        };
        let args = RecordArgs { record: file.clone(), revision: String::new() };
        args.data_folder().expect("created");
        args.save(&record, "").expect("written");
        assert_eq!(Record::read(&file).expect("read"), record);
        assert!(Record::read(folder.path()).is_err());
    }
}
