//! Decoded requests and their responses, and rejected requests and their errors.

use std::collections::BTreeSet;

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use serde_json::Value;
use zonemq_queue::ids::QueueKey;
use zonemq_sqs::shared::caller_of;
use zonemq_sqs::{Defaults, Denial, Identity, OutcomeCode};

use crate::protocol::{Output, Protocol};
use crate::question::{DIMENSION, DataQuery, Invalid, NAMESPACE, Question};
use crate::series::{Gap, Samples, Series, applies_to_queue, statistic};

/// The most results in a page of `ListMetrics`, as in AWS.
pub const METRICS_PER_PAGE: u16 = 500;

type Parse = fn(&Value) -> Result<Question, Invalid>;
const OPERATIONS: [(&str, Parse); 3] = [
    ("ListMetrics", |input| Ok(Question::list(input))),
    ("GetMetricStatistics", Question::statistics),
    ("GetMetricData", Question::data),
];

/// A valid request.
#[derive(Clone, Debug)]
pub struct Call {
    /// The validated input of the request.
    pub question: Question,
    operation: &'static str,
    protocol: Protocol,
    account: String,
    region: String,
}

/// A rejected request.
#[derive(Clone, Debug)]
pub struct Failure {
    protocol: Protocol,
    status: StatusCode,
    /// The error's name in the JSON and CBOR protocols, and its code in the Query protocol.
    names: [&'static str; 2],
    message: String,
    is_unsupported: bool,
}

/// Decodes a request for which [`is_cloudwatch_request`](crate::is_cloudwatch_request) is true.
pub fn decode(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> Result<Call, Failure> {
    let protocol = Protocol::of(request);
    let (name, input) = protocol.read(request);
    let Some((operation, parse)) = OPERATIONS.into_iter().find(|(known, _)| *known == name) else {
        let message = "This server is zonemq, which has only ListMetrics, GetMetricStatistics and GetMetricData of CloudWatch. \
                       It stores no metrics of others, and has no alarms.";
        return Err(Failure {
            is_unsupported: true,
            ..Failure::new(protocol, StatusCode::BAD_REQUEST, ["InvalidAction"; 2], message)
        });
    };
    let input = input.filter(Value::is_object).ok_or_else(|| Invalid::Value("The request cannot be read.".to_owned()));
    let question = input.and_then(|input| parse(&input)).map_err(|invalid| Failure::invalid(protocol, invalid))?;
    let caller = caller_of(request, defaults, identity);
    Ok(Call { question, operation, protocol, account: caller.account, region: caller.region })
}

fn text(text: &str) -> Output {
    Output::Text(text.to_owned())
}

impl Call {
    /// The name of the operation.
    pub fn operation(&self) -> &'static str {
        self.operation
    }

    /// The queue with this name in the caller's account and region.
    pub fn queue(&self, name: &str) -> QueueKey {
        QueueKey { account: self.account.clone(), region: self.region.clone(), name: name.to_owned() }
    }

    /// The queues whose samples the call needs, each with the seconds between two samples.
    pub fn wanted_samples(&self) -> BTreeSet<(String, u64)> {
        let wanted = |series: &Series| Some((series.source.as_ref().ok()?.0.clone(), series.resolution()));
        match &self.question {
            Question::List { .. } | Question::ListOtherNamespace => BTreeSet::new(),
            Question::Statistics { series, .. } => wanted(series).into_iter().collect(),
            Question::Data { queries, .. } => queries.iter().filter_map(|it| wanted(&it.series)).collect(),
        }
    }

    /// The response to `ListMetrics` for as many of these queues as fit into a page.
    pub fn list(&self, queues: &[String], has_more: bool, request_id: &str) -> Response<Bytes> {
        let names = if let Question::List { metrics, .. } = &self.question { metrics.as_slice() } else { &[] };
        let metric = |queue: &str, name: &str| {
            let dimension = Output::Fields(vec![("Name", text(DIMENSION)), ("Value", text(queue))]);
            Output::Fields(vec![
                ("Namespace", text(NAMESPACE)),
                ("MetricName", text(name)),
                ("Dimensions", Output::List(vec![dimension])),
            ])
        };
        let mut count = 0;
        let fitting = queues.iter().take_while(|queue| {
            count += names.iter().filter(|name| applies_to_queue(name, queue)).count();
            count <= METRICS_PER_PAGE.into()
        });
        let (queues, rest) = queues.split_at(fitting.count());
        let metrics = queues.iter().flat_map(|queue| {
            names.iter().filter(|name| applies_to_queue(name, queue)).map(|name| metric(queue, name))
        });
        let mut fields = vec![("Metrics", Output::List(metrics.collect()))];
        fields.extend(queues.last().filter(|_| has_more || !rest.is_empty()).map(|last| ("NextToken", text(last))));
        self.protocol.write(self.operation, Output::Fields(fields), request_id)
    }

    /// The response to `GetMetricStatistics` or `GetMetricData`, from the [samples that it
    /// needs](Call::wanted_samples).
    pub fn data(&self, samples: &Samples, request_id: &str) -> Response<Bytes> {
        let fields = match &self.question {
            Question::List { .. } | Question::ListOtherNamespace => Vec::new(),
            Question::Statistics { series, statistics } => {
                let unit = series.source.as_ref().map_or("None", |(_, metric)| metric.unit);
                let point = |(at, values): (u64, Vec<u64>)| {
                    let numbers = statistics.iter().map(|name| (*name, Output::Number(statistic(name, &values))));
                    Output::Fields(
                        [("Timestamp", Output::Time(at)), ("Unit", text(unit))].into_iter().chain(numbers).collect(),
                    )
                };
                let points = series.periods(samples).into_iter().map(point);
                vec![("Label", text(&series.name)), ("Datapoints", Output::List(points.collect()))]
            }
            Question::Data { queries, is_ascending } => {
                let gaps: BTreeSet<Gap> = queries.iter().filter_map(|it| it.series.gap(samples)).collect();
                let results = queries.iter().map(|query| result(query, samples, *is_ascending));
                vec![("MetricDataResults", Output::List(results.collect())), ("Messages", messages(gaps))]
            }
        };
        self.protocol.write(self.operation, Output::Fields(fields), request_id)
    }

    /// The response if a policy denies the caller a queue.
    pub fn denied(&self, why: &str, request_id: &str) -> Response<Bytes> {
        Failure::of_denial(self.protocol, Denial::Access, why).into_response(request_id)
    }

    /// The response if no leader answers.
    pub fn unavailable(&self, why: &str, request_id: &str) -> Response<Bytes> {
        Failure::of_denial(self.protocol, Denial::Undecided, why).into_response(request_id)
    }
}

fn messages(gaps: impl IntoIterator<Item = Gap>) -> Output {
    let message = |Gap(code, why)| Output::Fields(vec![("Code", text(code)), ("Value", Output::Text(why))]);
    Output::List(gaps.into_iter().map(message).collect())
}

fn result(query: &DataQuery, samples: &Samples, is_ascending: bool) -> Output {
    let mut periods: Vec<_> = query.series.periods(samples).into_iter().collect();
    if !is_ascending {
        periods.reverse();
    }
    let values = periods.iter().map(|(_, values)| Output::Number(statistic(query.statistic, values)));
    Output::Fields(vec![
        ("Id", text(&query.id)),
        ("Label", text(&query.label)),
        ("Timestamps", Output::List(periods.iter().map(|(at, _)| Output::Time(*at)).collect())),
        ("Values", Output::List(values.collect())),
        ("StatusCode", text("Complete")),
        ("Messages", messages(query.series.gap(samples))),
    ])
}

impl Failure {
    fn new(protocol: Protocol, status: StatusCode, names: [&'static str; 2], message: &str) -> Failure {
        Failure { protocol, status, names, message: message.to_owned(), is_unsupported: false }
    }

    fn invalid(protocol: Protocol, invalid: Invalid) -> Failure {
        let is_unsupported = matches!(invalid, Invalid::Unsupported(_));
        let (names, message) = match invalid {
            Invalid::Missing(name) => (
                ["MissingRequiredParameterException", "MissingParameter"],
                format!("The parameter {name} is required."),
            ),
            Invalid::Value(message) | Invalid::Unsupported(message) => {
                (["InvalidParameterValueException", "InvalidParameterValue"], message)
            }
        };
        Failure { is_unsupported, ..Failure::new(protocol, StatusCode::BAD_REQUEST, names, &message) }
    }

    /// Rejects a request regardless of its operation.
    pub fn denied(request: &Request<Bytes>, denial: Denial, why: &str) -> Failure {
        Failure::of_denial(Protocol::of(request), denial, why)
    }

    fn of_denial(protocol: Protocol, denial: Denial, why: &str) -> Failure {
        let (status, code) = match denial {
            Denial::Access => (StatusCode::FORBIDDEN, "AccessDenied"),
            Denial::UnknownKey => (StatusCode::FORBIDDEN, "InvalidClientTokenId"),
            Denial::Signature => (StatusCode::FORBIDDEN, "SignatureDoesNotMatch"),
            Denial::IncompleteSignature => (StatusCode::BAD_REQUEST, "IncompleteSignature"),
            Denial::Throttled => (StatusCode::BAD_REQUEST, "Throttling"),
            Denial::Undecided => (StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
        };
        Failure::new(protocol, status, [code; 2], why)
    }

    /// Whether the request is for a part of CloudWatch that zonemq does not have.
    pub fn is_unsupported(&self) -> bool {
        self.is_unsupported
    }

    /// The error in the protocol of the request.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        let mut response = self.protocol.write_error(self.status, self.names, &self.message, request_id);
        response.extensions_mut().insert(OutcomeCode(self.names[1]));
        response
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn page_of_metrics_ends_only_before_it_would_exceed_500() {
        let page = |input: Value, queues: usize| {
            let call = Call {
                question: Question::list(&input),
                operation: "ListMetrics",
                protocol: Protocol::Json,
                account: String::new(),
                region: String::new(),
            };
            let queues: Vec<_> = (1..=queues).map(|it| format!("q{it}")).collect();
            let page: Value = serde_json::from_slice(call.list(&queues, false, "").body()).unwrap();
            (page["Metrics"].as_array().unwrap().len(), page["NextToken"].clone())
        };
        let one = json!({"MetricName": "NumberOfMessagesSent"});
        assert_eq!(page(one, 500), (500, Value::Null));
        assert_eq!(page(json!({}), 70), (490, Value::Null));
        assert_eq!(page(json!({}), 72), (497, json!("q71")));
    }
}
