//! The limits that a scenario sets for its figures, and whether a run has kept them.

use serde::{Deserialize, Serialize};
use zonemq_plot::Limit;

use crate::figures::Figure;
use crate::measurements::Measurements;
use crate::parts::Part;
use crate::queue_figures::first_exceeded;

/// The exit code of a run that has kept all guarantees, but missed an expectation.
pub const EXPECTATION_MISSED: u8 = 4;

/// The limits of one figure, and its value in a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Expectation {
    /// The key of the figure. For a queue or tenant, the key is a path, as in `queues.billing.backlog_peak`.
    pub figure: String,
    pub min: Option<f64>,
    pub max: Option<f64>,
    /// `None` if the run has not measured it, or if it is a time that never came. The expectation is then missed.
    pub value: Option<f64>,
    pub met: bool,
    /// When `backlog_peak` or `oldest_age_millis` first exceeded `max`, which is when an alarm would fire.
    #[serde(default)]
    pub first_exceeded_millis: Option<f64>,
    /// The value and its limits in a sentence.
    pub words: String,
}

impl Expectation {
    /// Compares a figure of a run with its limits.
    pub fn check(figure: &str, min: Option<f64>, max: Option<f64>, run: &Measurements) -> Self {
        let (part, key) = Part::split(figure);
        let value = Figure::named(key).and_then(|it| it.of_part(run, part));
        let mut result = Expectation::of(figure, min, max, value);
        if let Some((queue, max)) = run.messages_of(part).zip(max)
            && let Some(at) = first_exceeded(queue, key, max)
        {
            result.first_exceeded_millis = Some(at.round());
            result.words = format!("{}; it first exceeded {max} at {:.1} s", result.words, at / 1e3);
        }
        result
    }

    /// The result for a figure that was not measured.
    pub fn unmeasured(figure: &str, min: Option<f64>, max: Option<f64>) -> Self {
        Expectation::of(figure, min, max, None)
    }

    fn of(figure: &str, min: Option<f64>, max: Option<f64>, value: Option<f64>) -> Self {
        let is_within = |value| min.is_none_or(|it| value >= it) && max.is_none_or(|it| value <= it);
        let limits = [("at least", min), ("at most", max)].into_iter();
        let limits = limits.filter_map(|(words, limit)| Some(format!("{words} {}", limit?)));
        let limits = limits.collect::<Vec<_>>().join(" and ");
        let value_text = match value {
            None => "could not be measured".to_owned(),
            Some(value) if value.is_infinite() => "is never reached".to_owned(),
            Some(value) => format!("is {value}"),
        };
        let value = value.filter(|it| it.is_finite());
        Expectation {
            figure: figure.to_owned(),
            min,
            max,
            value,
            met: value.is_some_and(is_within),
            first_exceeded_millis: None,
            words: format!("{figure} {value_text}, and should be {limits}"),
        }
    }

    /// The line for a terminal.
    pub fn line(&self) -> String {
        let result = if self.met { "met" } else { "missed" };
        format!("expectation {result}: {}", self.words)
    }
}

/// The lines that a chart of a figure draws for these expectations. Its values are `divisor` times smaller than the figure's.
pub(crate) fn limits<'e>(
    expectations: impl IntoIterator<Item = &'e Expectation>,
    (key, divisor): (&str, f64),
    parts: &[Option<Part<'_>>],
) -> Vec<Limit> {
    let mut limits: Vec<Limit> = Vec::new();
    for expectation in expectations {
        let (part, expected_key) = Part::split(&expectation.figure);
        // With a single queue, that queue's figures equal the overall figures.
        let is_drawn = expected_key == key && (part.is_none() || parts.contains(&part) || parts == [None]);
        let subject = part.map_or(String::new(), |it| format!("{}: ", it.1));
        for (words, value) in [("at least", expectation.min), ("at most", expectation.max)] {
            let Some(value) = value.filter(|_| is_drawn).map(|it| it / divisor) else {
                continue;
            };
            let name = format!("{subject}expected {words} {value}");
            if limits.iter().all(|it| it.name != name) {
                limits.push(Limit { value, name });
            }
        }
    }
    limits
}
