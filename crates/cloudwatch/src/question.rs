//! Validates the input of each operation.

use std::collections::BTreeSet;

use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::series::{METRICS, Metric, STATISTICS, Series, applies_to_queue};

pub(crate) const NAMESPACE: &str = "AWS/SQS";
pub(crate) const DIMENSION: &str = "QueueName";
const MAX_QUERIES: usize = 500;

/// Why an input is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Invalid {
    Missing(&'static str),
    Value(String),
    /// The input uses a feature of CloudWatch that zonemq lacks.
    Unsupported(String),
}

/// The validated input of a call.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub enum Question {
    /// `ListMetrics`, for one queue or all. `metrics` is empty if the filter matches none.
    List { queue: Option<String>, after: Option<String>, metrics: Vec<&'static str> },
    /// `ListMetrics` for another namespace, which is empty unless another emulator has it.
    ListOtherNamespace,
    /// `GetMetricStatistics`
    Statistics { series: Series, statistics: Vec<&'static str> },
    /// `GetMetricData`
    Data { queries: Vec<DataQuery>, is_ascending: bool },
}

/// One query of `GetMetricData`.
#[derive(Clone, Debug)]
pub struct DataQuery {
    pub(crate) id: String,
    pub(crate) label: String,
    pub(crate) series: Series,
    pub(crate) statistic: &'static str,
}

fn text<'i>(input: &'i Value, name: &'static str) -> Result<&'i str, Invalid> {
    input[name].as_str().ok_or(Invalid::Missing(name))
}

fn list<'i>(input: &'i Value, name: &str) -> &'i [Value] {
    input[name].as_array().map_or(&[], Vec::as_slice)
}

/// Seconds since 1970, from a number or from a text.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "earlier times are 0")]
fn seconds(input: &Value, name: &'static str) -> Result<u64, Invalid> {
    let parsed = match &input[name] {
        Value::Null => return Err(Invalid::Missing(name)),
        Value::String(text) => {
            OffsetDateTime::parse(text, &Rfc3339).ok().map(|it| it.unix_timestamp().max(0).unsigned_abs())
        }
        number => number.as_f64().map(|it| it as u64),
    };
    parsed.ok_or_else(|| Invalid::Value(format!("The parameter {name} is not a time.")))
}

fn statistic(name: &Value) -> Result<&'static str, Invalid> {
    let known = STATISTICS.into_iter().find(|known| name == known);
    known.ok_or_else(|| {
        Invalid::Unsupported(format!("zonemq has the statistics {}, and not {name}.", STATISTICS.join(", ")))
    })
}

fn check_namespace(namespace: &str) -> Result<(), Invalid> {
    match namespace {
        NAMESPACE => Ok(()),
        other => Err(Invalid::Unsupported(format!(
            "zonemq has only metrics of the namespace {NAMESPACE}, and not of {other}."
        ))),
    }
}

/// `metric` has the name and the dimensions, `metric_stat` the period and the unit, and `input` the times.
fn series(metric: &Value, metric_stat: &Value, input: &Value) -> Result<Series, Invalid> {
    check_namespace(text(metric, "Namespace")?)?;
    let name = text(metric, "MetricName")?.to_owned();
    let period = match &metric_stat["Period"] {
        Value::Null => return Err(Invalid::Missing("Period")),
        Value::String(text) => text.parse().ok(),
        number => number.as_u64(),
    };
    let period = period.filter(|it| [5, 10, 20, 30].contains(it) || (*it > 0 && it % 60 == 0));
    let period = period
        .ok_or_else(|| Invalid::Value("The parameter Period must be 5, 10, 20, 30 or a multiple of 60.".to_owned()))?;
    let (start, end) = (seconds(input, "StartTime")?, seconds(input, "EndTime")?);
    if start >= end {
        return Err(Invalid::Value("The parameter StartTime must be less than the parameter EndTime.".to_owned()));
    }
    Ok(Series {
        source: source(&name, list(metric, "Dimensions"), metric_stat["Unit"].as_str()),
        name,
        period,
        start,
        end,
    })
}

/// The queue and the metric that a request names, or a sentence that says why there is no such metric. That sentence is
/// not returned as an error, because CloudWatch reports no error for a metric that does not exist.
fn source(name: &str, dimensions: &[Value], unit: Option<&str>) -> Result<(String, Metric), String> {
    let known = METRICS.into_iter().find(|it| it.name == name);
    let metric = known
        .ok_or_else(|| format!("The metric {name} is not offered by zonemq. ListMetrics names those that are."))?;
    let queue = match dimensions {
        [dimension] if dimension["Name"] == DIMENSION => dimension["Value"].as_str(),
        _ => None,
    };
    let restriction = match queue {
        None => format!("with the single dimension {DIMENSION}"),
        Some(queue) if !applies_to_queue(name, queue) => "for FIFO queues".to_owned(),
        Some(_) if unit.is_some_and(|it| it != metric.unit) => {
            format!("in the unit {}", metric.unit)
        }
        Some(queue) => return Ok((queue.to_owned(), metric)),
    };
    Err(format!("The metric {name} is offered only {restriction}."))
}

impl Question {
    pub(crate) fn list(input: &Value) -> Question {
        let has_other_name = input["MetricName"].as_str().is_some_and(|name| METRICS.iter().all(|it| it.name != name));
        if input["Namespace"].as_str().map_or(has_other_name, |it| it != NAMESPACE) {
            return Question::ListOtherNamespace;
        }
        let filters = list(input, "Dimensions");
        let can_match = filters.iter().all(|filter| filter["Name"] == DIMENSION);
        let names = METRICS.into_iter().map(|metric| metric.name);
        Question::List {
            queue: filters.iter().find_map(|filter| filter["Value"].as_str()).map(str::to_owned),
            after: input["NextToken"].as_str().map(str::to_owned),
            metrics: names
                .filter(|name| can_match && input["MetricName"].as_str().is_none_or(|it| it == *name))
                .collect(),
        }
    }

    pub(crate) fn statistics(input: &Value) -> Result<Question, Invalid> {
        let series = series(input, input, input)?;
        let names = list(input, "Statistics").iter().chain(list(input, "ExtendedStatistics"));
        let mut statistics = names.map(statistic).collect::<Result<Vec<_>, _>>()?;
        statistics.sort_unstable();
        statistics.dedup();
        if statistics.is_empty() {
            return Err(Invalid::Missing("Statistics"));
        }
        Ok(Question::Statistics { series, statistics })
    }

    pub(crate) fn data(input: &Value) -> Result<Question, Invalid> {
        let given = list(input, "MetricDataQueries");
        let is_sqs_query = |query: &Value| query["MetricStat"]["Metric"]["Namespace"] == NAMESPACE;
        Question::queries(given, input).map_err(|invalid| match invalid {
            // Reject the request here. If it were passed on, another emulator would answer that the queues have no
            // data.
            Invalid::Unsupported(why) if given.iter().any(is_sqs_query) => Invalid::Value(why),
            other => other,
        })
    }

    fn queries(given: &[Value], input: &Value) -> Result<Question, Invalid> {
        if !(1..=MAX_QUERIES).contains(&given.len()) {
            return Err(Invalid::Value(format!(
                "The parameter MetricDataQueries must have 1 to {MAX_QUERIES} queries."
            )));
        }
        let mut queries = Vec::new();
        let mut ids = BTreeSet::new();
        for query in given {
            if !query["Expression"].is_null() {
                return Err(Invalid::Unsupported(
                    "zonemq has no metric math: ask for each metric with MetricStat.".to_owned(),
                ));
            }
            if !query["AccountId"].is_null() {
                return Err(Invalid::Unsupported(
                    "zonemq answers only for the account of the caller: leave out AccountId.".to_owned(),
                ));
            }
            let metric_stat = &query["MetricStat"];
            let series = series(&metric_stat["Metric"], metric_stat, input)?;
            let id = text(query, "Id")?;
            if !ids.insert(id) {
                return Err(Invalid::Value(format!("Each query needs an Id of its own, but two have {id}.")));
            }
            let data_query = DataQuery {
                id: id.to_owned(),
                label: query["Label"].as_str().unwrap_or(&series.name).to_owned(),
                statistic: statistic(&metric_stat["Stat"])?,
                series,
            };
            let is_returned = query["ReturnData"] != false && query["ReturnData"] != "false";
            queries.extend(is_returned.then_some(data_query));
        }
        Ok(Question::Data { queries, is_ascending: input["ScanBy"] == "TimestampAscending" })
    }
}
