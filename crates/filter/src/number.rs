//! Numbers in filter policies: up to ±10^9, with five decimal places.

use serde_json::Number;

const MAX_MAGNITUDE: f64 = 1e9;
const SCALE: f64 = 1e5;

/// A fixed-point number in units of 0.00001.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Decimal(i64);

impl Decimal {
    /// Returns nothing for numbers outside of ±10^9.
    pub(crate) fn of(number: &Number) -> Option<Decimal> {
        let number = number.as_f64().filter(|number| number.abs() <= MAX_MAGNITUDE)?;
        #[expect(clippy::cast_possible_truncation, reason = "it is below 10^15")]
        Some(Decimal((number * SCALE).round() as i64))
    }
}

/// Whether two numbers are equal, such as `100` and `100.0`. Outside of ±10^9, for example for account ids, they must
/// also be written in the same way.
pub(crate) fn are_same(one: &Number, other: &Number) -> bool {
    match (Decimal::of(one), Decimal::of(other)) {
        (Some(one), Some(other)) => one == other,
        (None, None) => one == other,
        _ => false,
    }
}
