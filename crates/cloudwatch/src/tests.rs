mod properties;

use std::assert_matches;
use std::collections::BTreeMap;

use serde_json::json;

use crate::protocol::Protocol;
use crate::question::{Invalid, Question};
use crate::{Flow, Sample};

fn statistics(period: u64, namespace: &str) -> Result<Question, Invalid> {
    Question::statistics(&json!({
        "Namespace": namespace, "MetricName": "NumberOfMessagesSent", "Period": period, "Statistics": ["Sum"],
        "Dimensions": [{ "Name": "QueueName", "Value": "orders" }], "StartTime": 70, "EndTime": "1970-01-01T00:10:00Z",
    }))
}

#[test]
fn period_keeps_its_other_minutes_if_one_is_missing_and_a_message_says_so() {
    let Ok(Question::Statistics { series, .. }) = statistics(120, "AWS/SQS") else {
        panic!("it is valid");
    };
    let sample = |(minute, sent): (u64, Option<u64>)| Sample {
        start: 60 * minute,
        depth: None,
        flow: sent.map(|sent| Flow { sent, received: 0, deleted: 0, duplicates: 0, is_complete: true }),
    };
    // Minute 3 was not counted, and minute 6 is missing.
    let minutes = [(0, Some(9)), (1, Some(1)), (2, Some(2)), (3, None), (4, Some(4)), (5, Some(5)), (7, Some(7))];
    let samples = BTreeMap::from([(("orders".to_owned(), 60), minutes.map(sample).to_vec())]);
    assert_eq!(series.periods(&samples), [(60, vec![1, 2]), (180, vec![4]), (300, vec![5]), (420, vec![7])].into());
    let gap = |minutes: &[(u64, Option<u64>)]| {
        let samples = minutes.iter().copied().map(sample).collect();
        series.gap(&[(("orders".to_owned(), 60), samples)].into()).map(|it| it.0)
    };
    assert_eq!(gap(&minutes[..4]), Some("IncompleteRecords"));
    assert_eq!(gap(&minutes[..3]), None);
    assert_eq!(gap(&[]), Some("NoRecords"));
    assert_eq!(series.gap(&BTreeMap::new()).unwrap().0, "QueueDoesNotExist");
}

#[test]
fn other_namespace_is_unsupported_and_an_odd_period_is_invalid() {
    assert_matches!(statistics(60, "AWS/S3"), Err(Invalid::Unsupported(_)));
    assert_matches!(statistics(90, "AWS/SQS"), Err(Invalid::Value(_)));
}

#[test]
fn call_with_a_metric_of_a_queue_is_not_left_to_another_emulator() {
    let of_queue = json!({ "Id": "q", "MetricStat": { "Metric": { "Namespace": "AWS/SQS" } } });
    let math = json!({ "Id": "e", "Expression": "2 * q" });
    let ask = |queries| Question::data(&json!({ "MetricDataQueries": queries }));
    assert_matches!(ask(json!([math])), Err(Invalid::Unsupported(_)));
    assert_matches!(ask(json!([math, of_queue])), Err(Invalid::Value(_)));
}

#[test]
fn two_queries_with_the_same_id_are_rejected() {
    let metric = json!({ "Namespace": "AWS/SQS", "MetricName": "NumberOfMessagesSent" });
    let query = |id| json!({ "Id": id, "MetricStat": { "Metric": metric, "Period": 60, "Stat": "Sum" } });
    let ask = |ids: [&'static str; 2]| {
        Question::data(&json!({ "MetricDataQueries": ids.map(query), "StartTime": 0, "EndTime": 60 }))
    };
    assert!(ask(["a", "b"]).is_ok());
    assert_matches!(ask(["a", "a"]), Err(Invalid::Value(_)));
}

#[test]
fn long_error_messages_of_cloudwatch_are_shortened() {
    for protocol in [Protocol::Query, Protocol::Json, Protocol::Cbor] {
        let response = protocol.write_error(http::StatusCode::BAD_REQUEST, ["A", "B"], &"x".repeat(100_000), "1");
        assert!((1_000..1_300).contains(&response.body().len()), "{} bytes", response.body().len());
    }
}
