//! Counts the results of all bit flips.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use super::stored::{BitPosition, DataKind};
use super::trial::{DetectedAt, Outcome};
use crate::report::HARNESS_FAILED;

impl Outcome {
    /// Whether no data was lost, the node is repaired, and necessary reports were made.
    pub(super) fn is_good(&self) -> bool {
        !self.is_unreported && self.lost.is_empty() && self.unrepaired.is_empty() && self.failure.is_none()
    }
}

/// Numbers of trials by result.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    flipped: u64,
    harmless: u64,
    at_start: u64,
    by_scrub: u64,
    repaired: u64,
    unreported: u64,
    lost: u64,
    unrepaired: u64,
    failures: u64,
}

impl Tally {
    fn add(&mut self, outcome: &Outcome) {
        let count_if = u64::from;
        self.flipped += 1;
        if outcome.failure.is_some() {
            self.failures += 1;
            return;
        }
        match outcome.notice {
            DetectedAt::Never => self.harmless += count_if(outcome.is_good()),
            DetectedAt::AtStart => self.at_start += 1,
            DetectedAt::ByScrub => self.by_scrub += 1,
        }
        self.repaired += count_if(outcome.notice != DetectedAt::Never && outcome.is_good());
        self.unreported += count_if(outcome.is_unreported);
        self.lost += count_if(!outcome.lost.is_empty());
        self.unrepaired += count_if(!outcome.unrepaired.is_empty());
    }

    /// The number of failed trials. A trial can be both lost and not repaired.
    fn bad(&self) -> u64 {
        self.flipped - self.harmless - self.repaired
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { flipped, harmless, at_start, by_scrub, repaired, .. } = self;
        let bad = self.bad();
        write!(f, "{flipped:>8} {harmless:>8} {at_start:>8} {by_scrub:>8} {repaired:>8} {bad:>5}")
    }
}

const COLUMNS: &str = " flipped harmless at start by scrub repaired   bad";

/// Numbers of trials by result: in total, per file, and per kind of data.
#[derive(Debug, Default)]
pub(super) struct Counts {
    all: Tally,
    reported_again: u64,
    drained: u64,
    files: BTreeMap<PathBuf, Tally>,
    /// By whether the node skips the data when it starts, and by the kind of data.
    kinds: BTreeMap<(bool, DataKind), Tally>,
}

impl Counts {
    pub(super) fn add(&mut self, place: &BitPosition, outcome: &Outcome) {
        self.all.add(outcome);
        let file = self.files.entry(place.file.clone()).or_default();
        file.add(outcome);
        let kind = (!place.is_read, place.kind);
        self.kinds.entry(kind).or_default().add(outcome);
        self.drained += u64::from(outcome.is_drained);
        self.reported_again += u64::from(outcome.is_reported_again);
    }

    pub(super) fn bad(&self) -> u64 {
        self.all.bad()
    }

    pub(super) fn trials(&self) -> u64 {
        self.all.flipped
    }

    pub(super) fn exit_code(&self) -> u8 {
        if self.all.lost > 0 || self.all.unrepaired > 0 || self.all.unreported > 0 {
            1
        } else if self.all.failures > 0 {
            HARNESS_FAILED
        } else {
            0
        }
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{COLUMNS}")?;
        for (file, tally) in &self.files {
            writeln!(f, "{tally}  {}", file.display())?;
        }
        writeln!(f, "{COLUMNS}")?;
        for ((is_skipped, kind), tally) in &self.kinds {
            let suffix = if *is_skipped { ", in segments that the start passes over" } else { "" };
            writeln!(f, "{tally}  {kind}{suffix}")?;
        }
        let Tally { flipped, harmless, at_start, by_scrub, repaired, unreported, lost, unrepaired, failures } =
            self.all;
        let reported_again = self.reported_again;
        let drained = self.drained;
        let noticed = at_start + by_scrub;
        write!(
            f,
            "{flipped} bits flipped, one at a time: {harmless} harmless, {noticed} noticed \
             ({at_start} at the start, {by_scrub} by the scrub), {repaired} repaired, {unreported} \
             wanted and never noticed, {lost} lost, {unrepaired} not repaired, {failures} failures \
             of the simulator; after {reported_again} the next start told again of damage that no \
             longer matters; {drained} times all messages were received through the node"
        )
    }
}
