//! Events as the scripts print them.

use zonemq_queue::command::Event;
use zonemq_queue::topics::report::{CopyResult, DeliveryReport};

pub(crate) fn print_event(event: &Event) -> String {
    match event {
        Event::Visible { count, .. } => format!("{count} became visible"),
        Event::VisibleAt { stamp, .. } => format!("next message visible at {} ms", stamp.0),
        Event::QueueDeleted { queue } => format!("{} is gone", queue.name),
        Event::QueueSpread { queue } => format!("{} is spread", queue.name),
        Event::Published { queue, .. } => format!("{} got a message of a topic", queue.name),
        Event::PublishedAgain { .. } => "the topic drops a duplicate".to_owned(),
        Event::FannedOut(report) => print_report(report),
        Event::Moved(moved) => format!("a message moved from {} to {}", moved.from.name, moved.to.name),
        Event::Appended { to, end } => format!("item {end} for group {}", to.0),
        Event::Deduplicated { queue } => format!("a duplicate for {} is dropped", queue.name),
        Event::Dropped { queue, .. } => format!("a message for {} is dropped", queue.name),
        Event::ClockAdvanced => "the clock was advanced".to_owned(),
    }
}

fn print_report(report: &DeliveryReport) -> String {
    let results = report.results.iter().map(|(_, result)| match result {
        CopyResult::Rejected(queue, why) => format!("{} {why}", queue.name),
        CopyResult::Duplicate(_) => "Duplicate".to_owned(),
        CopyResult::Filtered(_) => "Filtered".to_owned(),
        other => format!("{other:?}"),
    });
    format!("copies: [{}]", results.collect::<Vec<_>>().join("; "))
}
