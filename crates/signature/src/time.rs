//! Times in signatures: `20260102T030405Z`.

use std::fmt;

use time::{Date, Month, UtcDateTime};

/// Seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnixSeconds(pub u64);

impl UnixSeconds {
    /// Parses `20260102T030405Z`.
    pub(crate) fn parse(text: &str) -> Option<UnixSeconds> {
        let (date, time) = text.split_once('T')?;
        let time = time.strip_suffix('Z')?;
        if date.len() != 8 || time.len() != 6 {
            return None;
        }
        let number = |text: &str, from, to| -> Option<u8> {
            let digits: &str = text.get(from..to)?;
            let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
            is_number.then(|| digits.parse().ok())?
        };
        let year = i32::from(number(date, 0, 2)?) * 100 + i32::from(number(date, 2, 4)?);
        let month = Month::try_from(number(date, 4, 6)?).ok()?;
        let date = Date::from_calendar_date(year, month, number(date, 6, 8)?).ok()?;
        let moment = date.with_hms(number(time, 0, 2)?, number(time, 2, 4)?, number(time, 4, 6)?);
        let seconds = moment.ok()?.as_utc().unix_timestamp();
        seconds.try_into().ok().map(UnixSeconds)
    }
}

impl fmt::Display for UnixSeconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = i64::try_from(self.0).unwrap_or(i64::MAX);
        let moment = UtcDateTime::from_unix_timestamp(seconds).unwrap_or(UtcDateTime::MAX);
        let (year, month, day) = moment.to_calendar_date();
        let (hour, minute, second) = moment.as_hms();
        let month = u8::from(month);
        write!(f, "{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}Z")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_timestamps_round_trip_through_text() {
        for (seconds, text) in [
            (0, "19700101T000000Z"),
            (951_782_400, "20000229T000000Z"),
            (1_440_938_160, "20150830T123600Z"),
            (4_107_542_399, "21000228T235959Z"),
        ] {
            assert_eq!(UnixSeconds(seconds).to_string(), text);
            assert_eq!(UnixSeconds::parse(text), Some(UnixSeconds(seconds)));
        }
    }

    #[test]
    fn invalid_times_are_rejected() {
        for text in [
            "",
            "20150830T123600",
            "20150830 123600Z",
            "20151330T123600Z",
            "20150830T243600Z",
            "2015083éT12360Z",
            "+0150830T123600Z",
            "19691231T235959Z",
        ] {
            assert_eq!(UnixSeconds::parse(text), None, "{text}");
        }
    }
}
