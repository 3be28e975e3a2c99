//! An acknowledged change of a setting or permission holds for all later requests, until it is changed again.

use super::{Report, format_time};
use crate::event::{Operation, Outcome};
use crate::history::{Call, End};
use crate::messages::Messages;
use crate::verdict::Invariant;

pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    let calls = messages.history.calls();
    let is_change = |call: &&Call| matches!(call.operation, Operation::Change { .. });
    let changes: Vec<&Call> = calls.iter().filter(is_change).collect();
    for probe in calls {
        let (Operation::Probe { queue, setting }, End::Ok(Outcome::Probed { on: seen })) =
            (&probe.operation, &probe.end)
        else {
            continue;
        };
        let changes_to = |on: bool| {
            let queue = queue.clone();
            let setting = setting.clone();
            let wanted = Operation::Change { queue, setting, on };
            let all = changes.iter();
            all.filter(move |it| it.operation == wanted && it.may_have_effect())
        };
        let contrary = changes_to(!seen).rfind(|it| it.ended_at < probe.invoked_at);
        let since = contrary.map_or(0, |it| it.invoked_at);
        let is_explained = (contrary.is_none() && !seen)
            || changes_to(*seen).any(|it| it.invoked_at < probe.ended_at && it.logged_by >= since);
        if !is_explained {
            let [found, expected] = if *seen { ["on", "off"] } else { ["off", "on"] };
            report.add(
                Invariant::Settings,
                probe.ended_at,
                &[],
                format!(
                    "{setting} of {queue} was {expected} since {}, and a request of {} from {} on found it {found}",
                    format_time(contrary.map_or(0, |it| it.ended_at)),
                    probe.client,
                    format_time(probe.invoked_at),
                ),
            );
        }
    }
}
