//! Decides when to warn that a certificate expires soon, or has expired.

use std::time::Duration;

use zonemq_edge::tls::certificate::Validity;

/// Programs renew certificates earlier. So the warning starts in the last fifth of the lifetime, but at most two
/// weeks before the end.
const LIFETIME_DIVISOR: u32 = 5;
const MAX_WARNING_PERIOD: Duration = Duration::from_hours(14 * 24);
const REMINDER_INTERVAL: Duration = Duration::from_hours(24);

/// The problem with a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    Near,
    Past,
}

/// Repeats each warning once a day.
#[derive(Debug, Default)]
pub(crate) struct ExpiryReminder {
    last: Option<LastWarning>,
}

#[derive(Debug)]
struct LastWarning {
    validity: Validity,
    expiry: Expiry,
    at: Duration,
}

impl ExpiryReminder {
    /// Returns the warning that is due at `now`, the time since the Unix epoch.
    pub(crate) fn due(&mut self, validity: Validity, now: Duration) -> Option<Expiry> {
        let expiry = expiry(validity, now)?;
        let was_warned = self.last.as_ref().is_some_and(|warning| {
            warning.validity == validity && warning.expiry == expiry && now < warning.at + REMINDER_INTERVAL
        });
        if was_warned {
            return None;
        }
        let at = now;
        self.last = Some(LastWarning { validity, expiry, at });
        Some(expiry)
    }
}

fn expiry(validity: Validity, now: Duration) -> Option<Expiry> {
    let lifetime = validity.until.saturating_sub(validity.from);
    let warning_period = MAX_WARNING_PERIOD.min(lifetime / LIFETIME_DIVISOR);
    match validity.until.checked_sub(now) {
        None => Some(Expiry::Past),
        Some(left) if left < warning_period => Some(Expiry::Near),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn days(count: u64) -> Duration {
        Duration::from_hours(24 * count)
    }

    const ISSUED: Duration = days(20_000);
    const SECOND: Duration = Duration::from_secs(1);
    const HOUR: Duration = Duration::from_hours(1);

    fn valid_for(lifetime: Duration) -> Validity {
        Validity { from: ISSUED, until: ISSUED + lifetime }
    }

    #[test]
    fn expiry_warning_starts_in_the_last_fifth_of_validity_and_at_most_14_days_ahead() {
        for (lifetime, quiet) in [(90, 76), (365, 351), (10, 8)] {
            let validity = valid_for(days(lifetime));
            let quiet = ISSUED + days(quiet);
            assert_eq!(expiry(validity, quiet), None, "{lifetime}");
            assert_eq!(expiry(validity, quiet + SECOND), Some(Expiry::Near), "{lifetime}");
            assert_eq!(expiry(validity, validity.until), Some(Expiry::Near));
            assert_eq!(expiry(validity, validity.until + SECOND), Some(Expiry::Past));
        }
    }

    #[test]
    fn expiry_warning_repeats_daily_and_at_once_on_expiry_or_a_new_certificate() {
        let mut reminder = ExpiryReminder::default();
        let (old, new) = (valid_for(days(90)), valid_for(days(91)));
        let first = ISSUED + days(88) + HOUR;
        assert_eq!(reminder.due(old, first), Some(Expiry::Near));
        assert_eq!(reminder.due(old, first + 23 * HOUR), None);
        assert_eq!(reminder.due(old, first + 24 * HOUR), Some(Expiry::Near));
        assert_eq!(reminder.due(old, old.until + HOUR), Some(Expiry::Past));
        assert_eq!(reminder.due(old, old.until + 2 * HOUR), None);
        assert_eq!(reminder.due(new, old.until + 2 * HOUR), Some(Expiry::Near));
    }
}
