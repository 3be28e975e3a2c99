//! A diagnosis in words, for `zonemq status`, `member status` and `recover`.

use zonemq_node::diagnosis::{Diagnosis, GroupDiagnosis};

use super::output::print_line;

/// Prints the groups that do not serve, with their queues, and what to do. Prints nothing if the cluster is whole.
pub(crate) fn print(diagnosis: &Diagnosis) {
    for group in diagnosis.outages() {
        let has_queue_groups = diagnosis.groups.len() > 1;
        print_line!(
            "{}.{}",
            capitalized(&group.to_string()),
            consequence(group, has_queue_groups)
        );
    }
    for step in &diagnosis.next_steps {
        print_line!("{step}");
    }
}

pub(crate) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map(|first| first.to_ascii_uppercase())
        .into_iter()
        .chain(letters)
        .collect()
}

fn consequence(group: &GroupDiagnosis, has_queue_groups: bool) -> String {
    let own = match group.group {
        0 if has_queue_groups => " Members and access keys cannot be changed.",
        0 => " No message can be sent or received.",
        _ => "",
    };
    let Some(affected) = group.affected.as_ref().filter(|it| it.queues > 0) else {
        return own.to_owned();
    };
    let (names, all) = (affected.queue_names.join(", "), affected.queues);
    let queues = match all.saturating_sub(affected.queue_names.len() as u64) {
        0 => names,
        _ if names.is_empty() => all.to_string(),
        more => format!("{names} and {more} more"),
    };
    format!(
        "{own} Unavailable queues: {queues}. Messages: {}.",
        affected.messages
    )
}
