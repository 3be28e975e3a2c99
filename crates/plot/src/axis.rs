//! Maps numbers to positions on an axis, and chooses its labels.

/// A logarithmic axis draws all smaller values at this value.
const MIN_LOGARITHMIC_VALUE: f64 = 0.001;

/// The range of an axis, and its labels.
#[derive(Clone, Debug)]
pub struct Axis {
    min: f64,
    max: f64,
    is_logarithmic: bool,
    pub(crate) ticks: Vec<(f64, String)>,
}

impl Axis {
    /// A linear axis that includes zero and these values, and ends at round numbers. For an infinite value, it has
    /// one more step, which is labelled "never".
    pub fn linear(values: impl IntoIterator<Item = f64>) -> Axis {
        const STEPS: f64 = 6.0;
        let mut has_never = false;
        let values = values.into_iter().inspect(|it| has_never |= it.is_infinite());
        let (min, max) = range(values.chain([0.0]));
        let rough_step = (max - min) / STEPS;
        let power = 10_f64.powf(rough_step.log10().floor());
        let mut steps = [1.0, 2.0, 5.0].into_iter().map(|factor| factor * power);
        let step = steps.find(|step| *step >= rough_step).unwrap_or(10.0 * power);
        let ticks = whole_numbers(min / step, max / step).map(|number| number * step);
        let never = has_never.then(|| (((max / step).ceil() + 1.0) * step, "never".to_owned()));
        Axis::labelled(ticks.map(|tick| (tick, format_tick(tick))).chain(never).collect())
    }

    /// A linear axis for the values of a setting. If they are whole numbers, so are its labels: there are no 2.5 zones.
    pub fn of_setting(values: &[f64]) -> Axis {
        let mut axis = Axis::linear(values.iter().copied());
        let is_whole = |value: &f64| (value - value.round()).abs() < 1e-9;
        if values.iter().all(is_whole) {
            axis.ticks.retain(|(tick, _)| is_whole(tick));
        }
        axis
    }

    /// A logarithmic axis that covers these values with whole powers of ten.
    pub fn logarithmic(values: impl IntoIterator<Item = f64>) -> Axis {
        let (min, max) = range(values.into_iter().map(exponent));
        let ticks = whole_numbers(min, max).map(|power| 10_f64.powf(power));
        Axis {
            min: min.floor(),
            max: max.ceil(),
            is_logarithmic: true,
            ticks: ticks.map(|tick| (tick, format_tick(tick))).collect(),
        }
    }

    /// A linear axis from the smallest to the largest of these values, each with its label.
    pub fn labelled(ticks: Vec<(f64, String)>) -> Axis {
        let (min, max) = range(ticks.iter().map(|(value, _)| *value));
        Axis { min, max, is_logarithmic: false, ticks }
    }

    /// An axis with these names at the values 0, 1, 2 and so on, and a margin at both ends.
    pub fn categories(names: impl IntoIterator<Item = String>) -> Axis {
        let ticks: Vec<_> = (0_u32..).map(f64::from).zip(names).collect();
        Axis { min: -0.5, max: ticks.last().map_or(0.0, |(last, _)| *last) + 0.5, is_logarithmic: false, ticks }
    }

    /// The position of a value, if the axis is drawn from `from` to `to`.
    pub(crate) fn coordinate(&self, value: f64, from: f64, to: f64) -> f64 {
        let value = if self.is_logarithmic { exponent(value) } else { value };
        let part = (value - self.min) / (self.max - self.min);
        from + part.clamp(0.0, 1.0) * (to - from)
    }
}

fn exponent(value: f64) -> f64 {
    value.max(MIN_LOGARITHMIC_VALUE).log10()
}

/// A range that contains all finite values, and is never empty.
fn range(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let ranges = values.filter(|value| value.is_finite()).map(|value| (value, value));
    let range = ranges.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)));
    let (min, max) = range.unwrap_or_default();
    (min, if max > min { max } else { min + 1.0 })
}

/// The whole numbers that enclose a range, and all between them.
fn whole_numbers(min: f64, max: f64) -> impl Iterator<Item = f64> {
    let numbers = (0..=u8::MAX).map(move |count| min.floor() + f64::from(count));
    numbers.take_while(move |number| *number <= max.ceil())
}

/// Formats a number for an axis: `12k`, `0.5`.
fn format_tick(value: f64) -> String {
    let (value, unit) = if value.abs() >= 1e6 {
        (value / 1e6, "M")
    } else if value.abs() >= 1e3 {
        (value / 1e3, "k")
    } else {
        (value, "")
    };
    let digits = format!("{value:.5}");
    let digits = digits.trim_end_matches('0').trim_end_matches('.');
    format!("{digits}{unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(axis: &Axis) -> Vec<&str> {
        axis.ticks.iter().map(|(_, label)| label.as_str()).collect()
    }

    #[test]
    fn axis_has_few_ticks_at_round_numbers() {
        let ticks = |value| labels(&Axis::linear([value])).join(" ");
        assert_eq!(ticks(72_000.0), "0 20k 40k 60k 80k");
        assert_eq!(ticks(1.0), "0 0.2 0.4 0.6 0.8 1");
        assert_eq!(ticks(0.0), ticks(1.0));
        assert_eq!(ticks(2_400_000.0), "0 500k 1M 1.5M 2M 2.5M");
        assert_eq!(ticks(-1_900.0), "-2k -1.5k -1k -500 0");
    }

    #[test]
    fn setting_has_fractions_on_its_axis_only_if_its_values_do() {
        let ticks = |values| labels(&Axis::of_setting(values)).join(" ");
        assert_eq!(ticks(&[2.0, 3.0]), "0 1 2 3");
        assert_eq!(ticks(&[1.5, 3.0]), "0 0.5 1 1.5 2 2.5 3");
    }

    #[test]
    fn a_logarithmic_axis_spans_whole_powers_of_ten() {
        let axis = Axis::logarithmic([0.4, 31.0]);
        assert_eq!(labels(&axis), ["0.1", "1", "10", "100"]);
        let positions = [0.1, 100.0].map(|value| format_tick(axis.coordinate(value, 100.0, 0.0)));
        assert_eq!(positions, ["100", "0"]);
    }
}
