//! Property tests: the three protocols agree, and each damaged request gets a response or a client error.

use bytes::Bytes;
use http::Request;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};
use zonemq_sqs::{Defaults, Identity};

use crate::series::{METRICS, STATISTICS};
use crate::{Call, Failure, Flow, Sample, decode};

/// An operation with a valid input.
fn valid() -> impl Strategy<Value = (&'static str, Value)> {
    let metric = (select(METRICS.map(|it| it.name).to_vec()), "[a-c&=+ä ]{1,4}").prop_map(|(name, queue)| {
        let dimensions = json!([{ "Name": "QueueName", "Value": queue }]);
        json!({ "Namespace": "AWS/SQS", "MetricName": name, "Dimensions": dimensions })
    });
    let period = select(&[5, 30, 60, 3600][..]);
    let parts = (0..3, metric, period, select(&STATISTICS[..]), 0..60, 1..12);
    parts.prop_map(|(operation, mut metric, period, statistic, minute, count)| {
        let (start, end) = (format!("1970-01-01T00:{minute:02}:00Z"), "1970-01-01T02:00:00+01:00");
        match operation {
            0 => ("ListMetrics", metric),
            1 => {
                metric["StartTime"] = json!(start);
                metric["EndTime"] = json!(end);
                metric["Period"] = json!(period);
                metric["Statistics"] = json!([statistic]);
                ("GetMetricStatistics", metric)
            }
            _ => {
                let form = json!({ "Metric": metric, "Period": period, "Stat": statistic });
                let query = |id| json!({ "Id": format!("q{id}"), "MetricStat": form, "ReturnData": id != 1 });
                let queries: Vec<_> = (0..count).map(query).collect();
                let input = json!({ "MetricDataQueries": queries, "StartTime": start, "EndTime": end });
                ("GetMetricData", input)
            }
        }
    })
}

/// The path and the value of each text, number and boolean. Members of lists are counted from 0.
fn leaves(path: &str, value: &Value) -> Vec<(String, Value)> {
    let below = |name: String, inner| leaves(&format!("{path}/{name}"), inner);
    match value {
        Value::Object(fields) => fields.iter().flat_map(|(name, it)| below(name.clone(), it)).collect(),
        Value::Array(items) => items.iter().enumerate().flat_map(|(at, it)| below(at.to_string(), it)).collect(),
        leaf => vec![(path.to_owned(), leaf.clone())],
    }
}

/// The request in the Query, JSON and CBOR protocols.
fn requests(operation: &str, input: &Value) -> [Request<Bytes>; 3] {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.append_pair("Action", operation);
    for (path, value) in leaves("", input) {
        let part = |it: &str| it.parse().map_or(it.to_owned(), |at: usize| format!("member.{}", at + 1));
        let name: Vec<_> = path.split('/').skip(1).map(part).collect();
        let text = value.as_str().map_or(value.to_string(), str::to_owned);
        form.append_pair(&name.join("."), &text);
    }
    let mut cbor = Vec::new();
    ciborium::into_writer(input, &mut cbor).expect("written");
    let service = "GraniteServiceVersion20100801";
    [
        Request::post("/").body(form.finish().into()),
        Request::post("/").header("x-amz-target", format!("{service}.{operation}")).body(input.to_string().into()),
        Request::post(format!("/service/{service}/operation/{operation}")).body(cbor.into()),
    ]
    .map(|request| request.expect("a request"))
}

fn decoded(request: &Request<Bytes>) -> Result<Call, Failure> {
    decode(request, &Defaults::default(), &Identity::Unverified)
}

fn assert_answered(request: &Request<Bytes>) {
    let call = match decoded(request) {
        Ok(call) => call,
        Err(failure) => return assert_eq!(failure.into_response("id").status(), 400),
    };
    let sample = |minute: u64| Sample {
        start: 60 * minute,
        depth: None,
        flow: Some(Flow { sent: minute, received: 1, deleted: 1, duplicates: 0, is_complete: true }),
    };
    let wanted = call.wanted_samples().into_iter();
    let samples = wanted.map(|key| (key, [0, 1, 59].map(sample).to_vec()));
    assert_eq!(call.data(&samples.collect(), "id").status(), 200);
    assert_eq!(call.list(&["a".to_owned()], true, "id").status(), 200);
}

fn odd_value() -> impl Strategy<Value = Value> {
    let largest_period = u64::MAX / 60 * 60;
    let edges = json!([null, true, 0, -1, 0.5, 1e300, u64::MAX, largest_period, [], [[1]], { "member": 1 }, "9999-12-31T23:59:59Z"]);
    let edges = edges.as_array().cloned().expect("a list");
    prop_oneof![3 => select(edges), 1 => "(?s).{0,6}".prop_map(Value::from)]
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 500,
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn metrics_request_asks_the_same_in_all_protocols((operation, input) in valid()) {
        let [query, json, cbor] = requests(operation, &input)
            .map(|request| format!("{:?}", decoded(&request).expect("it is valid").question));
        prop_assert_eq!(&query, &json);
        prop_assert_eq!(&cbor, &json);
    }

    #[test]
    fn metrics_request_with_odd_values_is_answered_or_rejected(
        (operation, mut input) in valid(),
        changes in prop::collection::vec((any::<Index>(), odd_value()), 1..3),
    ) {
        let paths = leaves("", &input);
        for (which, value) in changes {
            *input.pointer_mut(&which.get(&paths).0).expect("a leaf") = value;
        }
        requests(operation, &input).iter().for_each(assert_answered);
    }

    #[test]
    fn metrics_request_with_damaged_bytes_is_answered_or_rejected(
        (operation, input) in valid(),
        edits in prop::collection::vec((any::<Index>(), 0..4_usize, any::<u8>()), 1..4),
    ) {
        for request in requests(operation, &input) {
            assert_answered(&request.map(|body| {
                let mut bytes = body.to_vec();
                for (at, removed, byte) in &edits {
                    let at = at.index(bytes.len());
                    bytes.splice(at..bytes.len().min(at + removed), [*byte]);
                }
                bytes.into()
            }));
        }
    }
}
