//! Dates in policies: the W3C profile of ISO 8601, or seconds since 1970.

use time::{Date, Month, UtcDateTime};

/// Larger numbers are rejected, so that calculations cannot overflow.
const MAX_SECONDS: f64 = 1e15;

/// Parses `2026-01-02T03:04:05Z`, its shorter forms, `20260102T030405Z` or a number of seconds. Returns seconds since
/// 1970.
pub(crate) fn seconds(text: &str) -> Option<f64> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        let seconds = text.parse::<f64>().ok();
        return seconds.filter(|seconds| *seconds < MAX_SECONDS);
    }
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let days = days(date)?;
    let seconds = if time.is_empty() {
        // A date cannot end with a `T`.
        (!text.ends_with('T')).then_some(0.0)?
    } else {
        time_of_day(time)?
    };
    Some(f64::from(days) * 86_400.0 + seconds)
}

/// Parses `2026-01-02`, `2026-01` or `20260102` into days since 1970.
fn days(date: &str) -> Option<i32> {
    let parts: Vec<&str> = match date.len() {
        8 => vec![date.get(..4)?, date.get(4..6)?, date.get(6..)?],
        _ => date.split('-').collect(),
    };
    let (year, month, day) = match parts[..] {
        [year, month, day] => (number(year, 4)?, number(month, 2)?, number(day, 2)?),
        [year, month] => (number(year, 4)?, number(month, 2)?, 1),
        _ => return None,
    };
    let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
    let date = Date::from_calendar_date(year.try_into().ok()?, month, day.try_into().ok()?);
    Some(date.ok()?.to_julian_day() - UtcDateTime::UNIX_EPOCH.to_julian_day())
}

/// Parses `03:04:05.6+01:00`, `03:04Z` or `030405Z` into seconds since midnight UTC.
fn time_of_day(time: &str) -> Option<f64> {
    let zone_start = time.find(['Z', '+', '-'])?;
    let (time, zone) = time.split_at_checked(zone_start)?;
    let (time, fraction) = match time.split_once('.') {
        Some((time, digits)) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
            (time, format!("0.{digits}").parse::<f64>().ok()?)
        }
        Some(_) => return None,
        None => (time, 0.0),
    };
    let parts: Vec<&str> = match time.len() {
        6 => vec![time.get(..2)?, time.get(2..4)?, time.get(4..)?],
        _ => time.split(':').collect(),
    };
    let (hour, minute, second) = match parts[..] {
        [hour, minute, second] => (number(hour, 2)?, number(minute, 2)?, number(second, 2)?),
        [hour, minute] => (number(hour, 2)?, number(minute, 2)?, 0),
        _ => return None,
    };
    let utc_offset = match zone.split_at_checked(1)? {
        ("Z", "") => 0.0,
        (sign, zone) => {
            let (hours, minutes) = zone.split_once(':')?;
            let seconds = number(hours, 2)? * 3_600 + number(minutes, 2)? * 60;
            f64::from(seconds) * if sign == "-" { -1.0 } else { 1.0 }
        }
    };
    let is_valid = hour < 24 && minute < 60 && second <= 60;
    let seconds = f64::from(hour * 3_600 + minute * 60 + second);
    is_valid.then_some(seconds + fraction - utc_offset)
}

/// Parses a number with exactly this many digits.
fn number(digits: &str, length: usize) -> Option<u32> {
    let is_number = digits.len() == length && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_dates_are_parsed_in_all_supported_formats() {
        let second = 1_767_323_045.0;
        for (text, wanted) in [
            ("2026-01-02T03:04:05Z", second),
            ("20260102T030405Z", second),
            ("1767323045", second),
            ("2026-01-02T03:04:05.25Z", second + 0.25),
            ("2026-01-02T05:04:05+02:00", second),
            ("2026-01-01T23:34:05-03:30", second),
            ("2026-01-02T03:04Z", second - 5.0),
            ("2026-01-02", 1_767_312_000.0),
            ("2026-01", 1_767_225_600.0),
            ("1969-12-31T23:59:59Z", -1.0),
        ] {
            assert_eq!(seconds(text), Some(wanted), "{text}");
        }
    }

    #[test]
    fn invalid_dates_are_rejected() {
        for text in [
            "2026-01-02T",
            "2026-01-02T03Z",
            "2026-01-02T03:04:05",
            "2026-13-02",
            "2026-1-2",
            "tomorrow",
            "é026-01-02",
            "2026-01-02T03:04:05é",
            "99999999999999999999",
        ] {
            assert_eq!(seconds(text), None, "{text}");
        }
    }
}
