//! A diagnosis in words, which the terminal and the console show alike.

use serde::{Deserialize, Serialize};

use super::cluster::Diagnosis;
use super::group::{GroupDiagnosis, GroupState, group_name};
use super::spread_queues::first_names;
use crate::responses::Contents;

/// A diagnosis in words. Field names are part of the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The state of the cluster in a few words.
    pub summary: String,
    /// For each group that does not serve: why not, and which queues that affects.
    pub outages: Vec<String>,
    /// Which spread queues have unavailable partitions, and which of their changes have not reached all groups.
    #[serde(default)]
    pub spread_queues: Vec<String>,
    /// What to do, in this order.
    pub next_steps: Vec<String>,
}

impl Diagnosis {
    /// Describes the diagnosis in words.
    pub fn describe(&self) -> Description {
        let outage = |group: &GroupDiagnosis| {
            format!("{}.{}", capitalized(&group.to_string()), consequence(group, self.groups.len() > 1))
        };
        let partitions = self.unavailable_partitions.iter().map(ToString::to_string);
        Description {
            summary: self.summary(),
            outages: self.outages().map(outage).collect(),
            spread_queues: partitions.chain(self.pending_changes.sentences()).collect(),
            next_steps: self.next_steps.iter().map(ToString::to_string).collect(),
        }
    }

    fn summary(&self) -> String {
        let unknown = self.outages().filter(|it| it.group > 0 && it.state == GroupState::Unknown).count();
        let down = self.outages().filter(|it| it.group > 0).count() - unknown;
        let total = self.groups.len().saturating_sub(1);
        let verb = if down == 1 { "is" } else { "are" };
        match (self.outages().next(), down, unknown) {
            (None, ..) if !self.pending_changes.is_empty() => {
                "Available, but a change has not reached all queue groups".to_owned()
            }
            (None, ..) if self.groups.iter().all(|it| it.state == GroupState::Available) => "Available".to_owned(),
            (None, ..) => "Available, but degraded".to_owned(),
            (Some(own_group), 0, 0) => {
                let subject = if total == 0 { "The cluster".to_owned() } else { capitalized(&group_name(0)) };
                let verb_of_state = if own_group.state == GroupState::Unknown { "may be" } else { "is" };
                format!("{subject} {verb_of_state} unavailable")
            }
            (_, 0, _) => format!("{unknown} of {total} queue groups may be unavailable"),
            (_, _, 0) => format!("{down} of {total} queue groups {verb} unavailable"),
            _ => format!("{down} of {total} queue groups {verb} unavailable, and {unknown} may be"),
        }
    }
}

/// The text with a capital at its beginning.
pub fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

fn consequence(group: &GroupDiagnosis, has_queue_groups: bool) -> String {
    let cluster_effect = match group.group {
        _ if group.state == GroupState::Unknown => "",
        0 if has_queue_groups => " Members and access keys cannot be changed.",
        0 => " No message can be sent or received.",
        _ => "",
    };
    let Some(affected) = group.affected.as_ref().filter(|it| it.queues > 0) else {
        return cluster_effect.to_owned();
    };
    // Spread queues are named once, and not for each of their groups.
    let mut names = affected.queue_names.clone();
    names.retain(|name| !name.ends_with(Contents::PARTITION_MARK));
    let queues = match affected.queues.saturating_sub(affected.partitions) {
        0 => String::new(),
        count => format!(" Unavailable queues: {}.", first_names(&names, count)),
    };
    format!("{cluster_effect}{queues} Messages: {}.", affected.messages)
}
