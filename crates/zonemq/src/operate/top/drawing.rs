//! Draws the state of the cluster as text.

use std::fmt::Write;

use zonemq_admin::diagnosis::{Diagnosis, GroupState};

use super::events::{ClusterView, Fault, Seen};
use super::queues::QueuePage;
use crate::terminal::paragraph::{for_terminal, width};
use crate::terminal::style::{WITHOUT_MAJORITY, one_line};
use crate::terminal::table::Fitted;

pub(super) fn drawn(cluster: &ClusterView, queues: &QueuePage) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = draw(&mut out, cluster, queues);
    out
}

fn draw(out: &mut String, cluster: &ClusterView, shown: &QueuePage) -> std::fmt::Result {
    let seen = || cluster.nodes.iter().filter_map(|node| node.seen.as_ref());
    let leader = cluster.leader().map(|(_, seen)| seen);
    writeln!(out, "{}\n", nodes(cluster, leader))?;
    if cluster.best().is_none() {
        return writeln!(out, "No node responds to n{}.", cluster.from);
    }
    if let Some(diagnosis) = &cluster.diagnosis {
        for sentence in groups(diagnosis) {
            writeln!(out, "{}", for_terminal(&sentence))?;
        }
    }
    writeln!(out, "\n{}", queues(shown))?;
    if let Some(why) = &shown.incomplete {
        writeln!(out, "{}", for_terminal(why))?;
    }
    let others = shown.all.saturating_sub(shown.queues.len());
    if others > 0 {
        writeln!(out, "and {others} more queues; {} need attention", shown.attention)?;
    }
    let mut faults: Vec<&Fault> = seen().flat_map(|seen| &seen.faults).collect();
    faults.sort_by_key(|fault| fault.number);
    faults.dedup_by_key(|fault| fault.number);
    for Fault { number, words, left_millis } in faults {
        let words = one_line(words, 60);
        match left_millis {
            Some(left) => writeln!(out, "fault #{number}: {words}, {} s left", left.div_ceil(1000))?,
            None => writeln!(out, "fault #{number}: {words}, until it is undone")?,
        }
    }
    Ok(())
}

/// The diagnosis in a few lines: the queues below need their room.
fn groups(diagnosis: &Diagnosis) -> Vec<String> {
    let description = diagnosis.describe();
    let by_state = GroupState::ALL.iter().filter_map(|state| {
        let groups = diagnosis.groups.iter().filter(|it| it.group > 0 && it.state == *state);
        let groups: Vec<String> = groups.map(|it| it.group.to_string()).collect();
        (!groups.is_empty()).then(|| format!("Queue groups {state}: {}.", groups.join(", ")))
    });
    let mut lines = vec![format!("{}.", description.summary)];
    lines.extend(by_state.chain(description.next_steps.into_iter().take(1)));
    lines
}

fn nodes(cluster: &ClusterView, leader: Option<&Seen>) -> String {
    let header = &["node", "zone", "role", "term", "last log", "durable", "committed", "applied", "behind"];
    let mut rows = Vec::new();
    for node in &cluster.nodes {
        let mut row = vec![format!("n{}", node.id), node.zone.clone()];
        let Some(seen) = &node.seen else {
            let why = node.why.as_deref().unwrap_or_default();
            tracing::debug!(node = node.id, why, "does not respond");
            row.push("no answer".to_owned());
            rows.push(row);
            continue;
        };
        let behind = leader.map(|leader| {
            let behind = leader.last_log_index.saturating_sub(seen.last_log_index);
            behind.to_string()
        });
        row.push(match seen.hears_majority {
            Some(false) => WITHOUT_MAJORITY.to_owned(),
            _ => seen.role.as_str().to_owned(),
        });
        let numbers = [seen.term, seen.last_log_index, seen.durable_index, seen.committed_index, seen.applied_index];
        row.extend(numbers.map(|number| number.to_string()));
        row.push(behind.unwrap_or_else(|| "-".to_owned()));
        rows.push(row);
    }
    Fitted { header, rows, optional: &["durable", "last log"], wrapped: None }.render(width())
}

/// The width of a queue's name. Names can have 80 characters, but the numbers beside them are more important.
const QUEUE_CHARS: usize = 24;

/// The width of a reason, which can be long because it can name message groups.
const REASON_CHARS: usize = 80;

fn queues(shown: &QueuePage) -> String {
    let header = &[
        "queue",
        "group",
        "available",
        "in flight",
        "delayed",
        "sent/s",
        "received/s",
        "deleted/s",
        "oldest",
        "why messages wait",
    ];
    let rows = shown.queues.iter().map(|queue| {
        let oldest = queue.oldest_age_seconds.map(|age| format!("{age} s"));
        vec![
            one_line(&queue.name, QUEUE_CHARS),
            queue.group.to_string(),
            queue.visible.to_string(),
            queue.in_flight.to_string(),
            queue.delayed.to_string(),
            format!("{:.1}", queue.sent_per_second),
            format!("{:.1}", queue.received_per_second),
            format!("{:.1}", queue.deleted_per_second),
            oldest.unwrap_or_else(|| "-".to_owned()),
            one_line(&queue.reason, REASON_CHARS),
        ]
    });
    let mut optional = vec!["received/s", "delayed", "deleted/s", "sent/s", "in flight", "oldest"];
    let has_groups = shown.queues.iter().any(|it| it.group > 0);
    optional.insert(if has_groups { optional.len() } else { 0 }, "group");
    Fitted { header, rows: rows.collect(), optional: &optional, wrapped: Some("why messages wait") }.render(width())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn top_shows_nodes_queues_and_faults() {
        let cluster: ClusterView = serde_json::from_str(
            r#"{"from":1,"nodes":[
                {"id":1,"zone":"a","why":null,"seen":{"role":"leader","term":4,"last_log_index":12,
                 "durable_index":12,"committed_index":11,"applied_index":10,
                 "faults":[{"number":2,"words":"cut n1-n2","left_millis":1500}]}},
                {"id":2,"zone":"b","why":"it does not answer","seen":null}]}"#,
        )
        .unwrap();
        let queues: QueuePage = serde_json::from_str(
            r#"{"all":900,"attention":3,"queues":[{"name":"work","visible":3,"in_flight":1,"delayed":0,
                "oldest_age_seconds":7,"sent_per_second":12.5,"received_per_second":0,
                "deleted_per_second":0,"reason":"nobody has received for 26 min"}]}"#,
        )
        .unwrap();
        let drawn = drawn(&cluster, &queues);
        for part in [
            "leader",
            "no answer",
            "work",
            "7 s",
            "12.5",
            "nobody has received for 26 min",
            "and 899 more queues; 3 need attention",
            "fault #2: cut n1-n2, 2 s left",
        ] {
            assert!(drawn.contains(part), "{part} in {drawn}");
        }
    }
}
