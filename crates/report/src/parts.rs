//! A part is a queue or a tenant of an application. Each part has its own figures, such as its backlog.

use std::collections::{BTreeMap, BTreeSet};

use crate::measurements::Measurements;
use crate::queue::QueueMeasurements;

/// A queue or a tenant, with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part<'n>(pub PartKind, pub &'n str);

/// The ways in which the messages of a run are divided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "plain data")]
pub enum PartKind {
    Queue,
    Tenant,
}

impl PartKind {
    pub(crate) const ALL: [PartKind; 2] = [PartKind::Queue, PartKind::Tenant];

    /// `queue` or `tenant`.
    pub fn name(self) -> &'static str {
        match self {
            PartKind::Queue => "queue",
            PartKind::Tenant => "tenant",
        }
    }

    pub(crate) fn title(self) -> &'static str {
        match self {
            PartKind::Queue => "Queue",
            PartKind::Tenant => "Tenant",
        }
    }
}

impl<'n> Part<'n> {
    /// Splits a path such as `queues.billing.backlog_peak` into its part, if it has one, and the key of its figure.
    pub fn split(path: &'n str) -> (Option<Part<'n>>, &'n str) {
        let with_part = PartKind::ALL.into_iter().find_map(|kind| {
            let (name, key) = path.strip_prefix(kind.name())?.strip_prefix("s.")?.rsplit_once('.')?;
            Some((Some(Part(kind, name)), key))
        });
        with_part.unwrap_or((None, path))
    }
}

impl Measurements {
    /// The queues that have figures of their own.
    pub fn queue_names(&self) -> Vec<&str> {
        self.queues.keys().map(String::as_str).collect()
    }

    pub(crate) fn parts_of(&self, kind: PartKind) -> &BTreeMap<String, QueueMeasurements> {
        match kind {
            PartKind::Queue => &self.queues,
            PartKind::Tenant => &self.tenants,
        }
    }

    /// The measurements of a part, or of all queues together if `part` is `None`.
    pub(crate) fn messages_of(&self, part: Option<Part<'_>>) -> Option<&QueueMeasurements> {
        match part {
            Some(Part(kind, name)) => self.parts_of(kind).get(name),
            None => self.queue.as_ref(),
        }
    }
}

/// The parts of these runs, for each kind that has several. A single part is left out, because its figures equal the
/// overall figures.
pub(crate) fn divisions<'m>(runs: &(impl Iterator<Item = &'m Measurements> + Clone)) -> Vec<(PartKind, Vec<Part<'m>>)> {
    let division = |kind| {
        let names: BTreeSet<&String> = runs.clone().flat_map(|run| run.parts_of(kind).keys()).collect();
        (names.len() > 1).then(|| (kind, names.into_iter().map(|name| Part(kind, name)).collect()))
    };
    PartKind::ALL.into_iter().filter_map(division).collect()
}

/// The parts of [`divisions`] in one list.
pub(crate) fn parts<'m>(runs: &(impl Iterator<Item = &'m Measurements> + Clone)) -> Vec<Part<'m>> {
    divisions(runs).into_iter().flat_map(|(_, parts)| parts).collect()
}
