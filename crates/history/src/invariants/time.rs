//! Delays, retention and purges.

use super::{Report, clock_error, format_time};
use crate::event::Operation;
use crate::history::End;
use crate::messages::Messages;
use crate::verdict::Invariant;

/// Microseconds that queue time can lose when the leader changes: each leader learns it from entries that it may
/// apply a tenth of a second late.
pub(super) const FAILOVER_DRIFT_MICROS: u64 = 500_000;

/// Messages are not delivered during their delay, or after their retention period.
pub(super) fn check(messages: &Messages<'_>, report: &mut Report) {
    for (body, message) in &messages.by_body {
        let ([send], Some(first)) = (message.sends.as_slice(), message.deliveries.first()) else {
            continue;
        };
        let settings = messages.settings(send.queue);
        let delay = match send.message.delay_millis {
            Some(message_delay) if !settings.fifo => message_delay,
            Some(_) | None => settings.delay_millis,
        };
        let advanced = messages.advanced_between(send.call.invoked_at, first.call.ended_at);
        let max_elapsed = first.call.ended_at.saturating_sub(send.call.invoked_at) + advanced;
        let delay_micros = delay * 1000;
        if max_elapsed + clock_error(delay_micros) < delay_micros && first.queue == send.queue {
            report.add(
                Invariant::Delay,
                first.call.ended_at,
                &[body],
                format!(
                    "message {body} was sent from {} on with a delay of {}, and delivered by {}",
                    format_time(send.call.invoked_at),
                    format_time(delay_micros),
                    format_time(first.call.ended_at),
                ),
            );
        }
        let Some(retention) = settings.retention_millis else {
            continue;
        };
        let retention_micros = retention * 1000;
        let max_age = retention_micros + clock_error(retention_micros) + FAILOVER_DRIFT_MICROS;
        let late = message.deliveries.iter().find(|delivered| {
            let advanced = messages
                .advances
                .iter()
                .filter(|(call, _)| {
                    matches!(call.end, End::Ok(_))
                        && call.invoked_at > send.call.ended_at
                        && call.ended_at < delivered.call.invoked_at
                })
                .map(|(_, millis)| millis * 1000)
                .sum::<u64>();
            let min_elapsed = delivered.call.invoked_at.saturating_sub(send.call.ended_at) + advanced;
            delivered.queue == send.queue && min_elapsed > max_age
        });
        if let Some(late) = late {
            report.add(
                Invariant::Retention,
                late.call.ended_at,
                &[body],
                format!(
                    "message {body} was accepted by {}, kept for {}, and delivered from {} on",
                    format_time(send.call.ended_at),
                    format_time(retention_micros),
                    format_time(late.call.invoked_at),
                ),
            );
        }
    }
}

/// Messages that were in the queue at a purge are not delivered afterwards.
pub(super) fn check_purges(messages: &Messages<'_>, report: &mut Report) {
    for purge in &messages.purges {
        if !matches!(purge.call.end, End::Ok(_)) {
            continue;
        }
        // A purge skips a Raft group that it cannot reach, unless that group has a partition of the queue.
        let is_spread = messages.history.calls().iter().any(|call| {
            matches!(&call.operation, Operation::Spread { queue } if queue == purge.queue)
                && call.may_have_effect()
                && call.ended_at < purge.call.invoked_at
        });
        let includes_channels = is_spread || messages.history.reaches_all_groups(purge.call);
        for (body, message) in &messages.by_body {
            let was_there = message.sends.iter().any(|send| {
                send.queue == purge.queue
                    && send.call.ended_at < purge.call.invoked_at
                    && (includes_channels || !send.message.published)
            });
            let is_only_send = message.sends.len() == 1;
            let later_delivery = message
                .deliveries
                .iter()
                .find(|delivered| delivered.queue == purge.queue && delivered.call.invoked_at > purge.call.ended_at);
            // If the message may have been in another queue during the purge, nothing is certain.
            let comes_back = messages.may_be_moved_to(purge.queue, u64::MAX);
            let is_elsewhere = message.deliveries.iter().any(|it| it.queue != purge.queue);
            let stayed = !comes_back && !is_elsewhere;
            if let Some(later_delivery) = later_delivery
                && was_there
                && is_only_send
                && stayed
            {
                report.add(
                    Invariant::Purge,
                    later_delivery.call.ended_at,
                    &[body],
                    format!(
                        "message {body} was in the queue {} when it was purged at {}, and was \
                         delivered to {} at {}",
                        purge.queue,
                        format_time(purge.call.ended_at),
                        later_delivery.call.client,
                        format_time(later_delivery.call.ended_at),
                    ),
                );
            }
        }
    }
}
